// One thing done to all that a filter finds: first how many and which, then the deed, then what became of it.
import { useEffect, useState } from 'preact/hooks';
import { call } from '../api';
import { count } from '../format';
import { Command, Dialog, say } from '../parts';
import type { Execution } from '../types';
import { ExecutionTable, find, flagsOf, howMany, searchOf, type Filter } from './executions';

export type Deed = 'cancel' | 'replay' | 'priority';
const AT_ONCE = 4;
/** By words as many as one `ff search` gives. */
const mostOf = (filter: Filter) => (filter.q ? 1000 : 10_000);

/** states: those that it can be done to; usual: those of them that are meant where the filter names none. */
const DEEDS: Record<Deed, { title: string; states: string; usual?: string; done: string }> = {
  cancel: {
    title: 'Cancel',
    states: 'waiting,delayed,rate_limited,waiting_children,active,suspended,resumable',
    done: 'cancelled',
  },
  replay: { title: 'Run again', states: 'failed,expired,cancelled,skipped', done: 'run again' },
  priority: {
    title: 'Change the priority of',
    states: 'waiting,delayed,rate_limited,waiting_children,resumable',
    usual: 'waiting',
    done: 'changed',
  },
};

/** Of the states of a filter those that a deed takes; '': none. What ended well stays, unless it alone is named. */
export function statesOf(deed: Deed, named: string): string {
  const { states, usual = states } = DEEDS[deed];
  if (deed === 'replay' && named === 'completed') return named;
  return (named || usual)
    .split(',')
    .filter((s) => states.split(',').includes(s))
    .join();
}

async function findAll(filter: Filter, abort: AbortSignal, tell: (n: number) => void) {
  const found: Execution[] = [];
  let cursor: string | undefined;
  do {
    const page = await find(filter, cursor ?? '', abort, filter.q ? 100 : 1000);
    found.push(...page.rows);
    cursor = page.next;
    tell(found.length);
  } while (cursor && found.length < mostOf(filter));
  return { all: found.slice(0, mostOf(filter)), more: Boolean(cursor) || found.length > mostOf(filter) };
}

/** Retrying a parent resumes its unsuccessful children, so they need no retry of their own. */
async function isRetriedByParent(x: Execution, selected: Set<string>) {
  if (x.public_state === 'completed' || selected.size < 2) return false;
  const { fields } = await call<{ fields?: { parent_execution_id?: string } }>('read_exec_core_fields', {
    partition: x.execution_id.slice(0, x.execution_id.indexOf('}') + 1),
    execution_id: x.execution_id,
    names: ['parent_execution_id'],
  });
  return selected.has(fields?.parent_execution_id ?? '');
}

async function deedOf(deed: Deed, x: Execution, priority: number, selected: Set<string>) {
  const execution_id = x.execution_id;
  if (deed === 'cancel') return call('cancel_execution', { execution_id, reason: 'from the console' });
  if (deed === 'replay' && (await isRetriedByParent(x, selected))) return;
  if (deed === 'replay') return call('replay_execution', { execution_id });
  return call('change_priority', { execution_id, new_priority: priority });
}

function commandOf(deed: Deed, filter: Filter, priority: number) {
  const all = deed === 'priority' ? ` ${priority}` : '';
  if (!filter.q) return `ff ${deed}${flagsOf(filter)}${all}`;
  const search = searchOf(filter, ` -n ${mostOf(filter)} -o jsonl`);
  return `${search} | jq -r .execution_id | ff ${deed} --stdin --yes${all}`;
}

export function Bulk(props: { deed: Deed; filter: Filter; close: () => void; done: () => void }) {
  const { deed } = props;
  const filter = { ...props.filter, state: statesOf(deed, props.filter.state) }; // for the dialog and its command alike
  const { title, done } = DEEDS[deed];
  const [found, setFound] = useState<Execution[] | null>(null);
  const [more, setMore] = useState(false);
  const [seen, setSeen] = useState(0);
  const [priority, setPriority] = useState(100);
  const [settled, setSettled] = useState(-1); // -1: not begun
  const [problem, setProblem] = useState('');
  const [stop] = useState(() => new AbortController());

  useEffect(() => {
    findAll(filter, stop.signal, setSeen).then(
      ({ all, more }) => (setFound(all), setMore(more)),
      (e: Error) => stop.signal.aborted || setProblem(e.message),
    );
    return () => stop.abort();
  }, []);

  async function begin() {
    const left = [...found!];
    const selected = new Set(left.map((x) => x.execution_id));
    let ended = 0;
    let refused = 0;
    let why = '';
    const work = async () => {
      for (let x = left.shift(); x && !stop.signal.aborted; x = left.shift()) {
        await deedOf(deed, x, priority, selected).catch((e: Error) => {
          refused++;
          why = e.message;
        });
        setSettled(++ended);
      }
    };
    setSettled(0);
    await Promise.all(Array.from({ length: AT_ONCE }, work));
    say(`${howMany(ended - refused)} ${done}${refused ? `; ${count(refused)} refused: ${why}` : ''}`, refused > 0);
    props.done();
    props.close();
  }

  return (
    <Dialog title={`${title} ${found ? howMany(found.length) : '…'}`} close={props.close}>
      {problem && (
        <p class="problem" role="alert">
          {problem}
        </p>
      )}
      {!found && !problem && <p class="dim">Looking: {howMany(seen)} so far</p>}
      {found?.length === 0 && <p>The filter finds none that this can be done to.</p>}
      {found && found.length > 0 && (
        <>
          {more && (
            <p>
              There are more: these are the newest {count(found.length)}.{!filter.q && ' The command takes all.'}
            </p>
          )}
          <ExecutionTable rows={found.slice(0, 6)} />
          {found.length > 6 && <p class="dim">and {count(found.length - 6)} more</p>}
        </>
      )}
      {deed === 'priority' && (
        <label>
          Priority, 0 to 9000, larger runs first
          <input
            type="number"
            min={0}
            max={9000}
            value={priority}
            onInput={(e) => setPriority(e.currentTarget.valueAsNumber || 0)}
          />
        </label>
      )}
      <Command text={commandOf(deed, filter, priority)} />
      {settled >= 0 && <progress max={found!.length} value={settled} aria-label="done so far" />}
      <footer>
        <button onClick={props.close}>{settled >= 0 ? 'Stop here' : 'Leave it'}</button>
        <button class={deed === 'cancel' ? 'danger' : 'main'} disabled={!found?.length || settled >= 0} onClick={begin}>
          {title} {found ? howMany(found.length) : '…'}
        </button>
      </footer>
    </Dialog>
  );
}
