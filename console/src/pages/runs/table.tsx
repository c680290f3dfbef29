// A list of runs, with the key first and children folded under their parent.
import type { ComponentChildren } from 'preact';
import { useRef, useState } from 'preact/hooks';
import { limitLabel, useQuery } from '../../api/live';
import { countRuns, listRuns, type RunPage } from '../../api/runs';
import type { Run, Step } from '../../api/types';
import { errorLine, firstLine, reasonLine, runName, stepName, taskName } from '../../lib/format';
import { runLink, runsLink } from '../../lib/route';
import { displayStatus, isFinished, STATUSES, summarizeCounts, urgency } from '../../lib/status';
import { Icon } from '../../ui/icon';
import { Empty, Loaded, Note } from '../../ui/layout';
import { RunId } from '../../ui/run-id';
import { StatusBadge, StatusIcon } from '../../ui/status';
import { Table, type Column, type SortState } from '../../ui/table';
import { Elapsed, RelativeTime, Time } from '../../ui/time';
import { loadSteps } from '../run/data';
import { RUN_SORTS } from './sort';

const CHILDREN_SHOWN = 5;

/** "3 of 11". While a step is retried, the attempts that count are the step's. */
export function attemptLabel(run: Run): string {
  const [attempt, max] = run.step?.attempts
    ? [run.step.attempts, run.step.max_attempts]
    : [run.attempt + 1, run.max_attempts];
  return max && max >= attempt ? `${attempt} of ${max}` : `${attempt}`;
}

const Tags = ({ tags = {} }: Pick<Run, 'tags'>) => (
  <>
    {Object.entries(tags)
      .filter(([name]) => name !== 'flow.step')
      .map((pair) => (
        <span class="tag">{pair.join('=')}</span>
      ))}
  </>
);

const Until = ({ text, at }: { text: string; at?: number }) =>
  at ? (
    <>
      {text} <RelativeTime at={at} />
    </>
  ) : null;

function RunSummary({ run }: { run: Run }) {
  const { status, progress, resumes_at } = run;
  const error = run.cause ?? run.error;
  if (status === 'retrying')
    return (
      <>
        Attempt {attemptLabel(run)} failed
        <Until text=", next" at={resumes_at} />. {error && errorLine(error)}
      </>
    );
  if (status === 'failed' && error) return <>{errorLine(error)}</>;
  if (isFinished(status) && run.reason) return <>{reasonLine(run.reason)}</>;
  if (run.approvals?.length) return <>{firstLine(run.approvals[0].question)}</>;
  if (run.throttled_by) return <>Held by limit {limitLabel(run.throttled_by)}</>;
  if (displayStatus(run) === 'awaiting_dependencies') return <>Waiting for earlier steps of its flow</>;
  if (status === 'sleeping') return <Until text="Wakes" at={resumes_at} />;
  if (status === 'scheduled') return <Until text="Starts" at={resumes_at} />;
  if (status === 'awaiting_signal' && resumes_at) return <Until text="Times out" at={resumes_at} />;
  if (status === 'running' && progress)
    return (
      <>
        <progress max={100} value={progress.percent ?? 0} aria-label="Progress" /> {progress.message}
      </>
    );
  return <Tags tags={run.tags} />;
}

/** Fills the list with failures first, then unfinished children, then completed ones. */
async function loadChildren(parent: string, abort: AbortSignal) {
  const { counts, more } = await countRuns({ parent }, abort);
  const runs: Run[] = [];
  for (const level of [2, 1, 0]) {
    const status = STATUSES.filter((status) => counts[status] && urgency(status) === level).join();
    if (status && runs.length < CHILDREN_SHOWN)
      runs.push(...(await listRuns({ parent, status }, CHILDREN_SHOWN - runs.length, abort)).runs);
  }
  return { runs, summary: summarizeCounts(counts, more) };
}

/** Names a child by its key, or else by the step that started it. */
function Children({ parent }: { parent: string }) {
  const stepOf = useRef(new Map<string | undefined, Step | undefined>()).current;
  const children = useQuery(parent, async (abort) => {
    const loaded = await loadChildren(parent, abort);
    const unnamed = loaded.runs.filter(({ id, key }) => !key && !stepOf.has(id));
    const steps = unnamed.length ? (await loadSteps(parent, abort)).steps : [];
    for (const { id } of unnamed) stepOf.set(id, undefined); // so that a child without a step is looked up only once
    for (const step of steps) stepOf.set(step.child, step);
    return loaded;
  });
  const nameOf = ({ id, key }: Run) => key ?? (stepOf.get(id) ? stepName(stepOf.get(id)!) : <RunId id={id} />);
  return (
    <Loaded query={children}>
      {({ runs, summary }) => (
        <ul class="children" aria-label="Child runs">
          {runs.map((run) => (
            <li key={run.id}>
              <StatusIcon status={displayStatus(run)} />
              <a href={runLink(run.id)}>{nameOf(run)}</a>
              {stepOf.get(run.id)?.name !== run.task && <span class="name">{taskName(run)}</span>}
              <span class="truncate muted">
                <RunSummary run={run} />
              </span>
            </li>
          ))}
          <li>
            <a href={runsLink({ parent })}>All children: {summary || 'none stored'}</a>
          </li>
        </ul>
      )}
    </Loaded>
  );
}

export interface Selection {
  ids: ReadonlySet<string>;
  set: (runs: Run[], selected: boolean) => void;
}

function selectColumn(runs: Run[], { ids, set }: Selection): Column<Run> {
  const checkbox = (label: string, subset: Run[]) => (
    <input
      type="checkbox"
      aria-label={label}
      checked={subset.every((run) => ids.has(run.id))}
      onChange={(event) => set(subset, event.currentTarget.checked)}
    />
  );
  return {
    name: 'Select',
    header: (
      <>
        <span class="sr-only">Select</span>
        {checkbox('Select all on this page', runs)}
      </>
    ),
    cell: (run) => checkbox(`Select ${runName(run)}`, [run]),
    class: 'select',
  };
}

interface RunTableProps {
  runs: Run[];
  selection?: Selection;
  createdHeader?: ComponentChildren;
  sorting?: SortState;
}

export function RunTable(props: RunTableProps) {
  const { runs, selection } = props;
  const [unfolded, setUnfolded] = useState<string[]>([]);
  const toggle = (id: string) =>
    setUnfolded(unfolded.includes(id) ? unfolded.filter((other) => other !== id) : [...unfolded, id]);
  const nameCell = (run: Run) => (
    <div class="run-name">
      <a class={(run.key ?? run.tags?.['flow.step']) ? 'name' : 'truncate'} href={runLink(run.id)}>
        {run.key ?? run.tags?.['flow.step'] ?? <RunId id={run.id} />}
      </a>
      {run.child_count ? (
        <button
          class="icon-button"
          aria-label={`Children of ${runName(run)}`}
          title="Child runs"
          aria-expanded={unfolded.includes(run.id)}
          onClick={() => toggle(run.id)}
        >
          <Icon name="chevron" />
        </button>
      ) : null}
      {run.parent && (
        <a class="tag" href={runLink(run.parent)} title="Open the parent run">
          child
        </a>
      )}
    </div>
  );
  const columns: (Column<Run> | false)[] = [
    selection ? selectColumn(runs, selection) : false,
    { ...RUN_SORTS.key, cell: nameCell, class: 'title' },
    {
      ...RUN_SORTS.status,
      cell: (run) => (
        <>
          <StatusBadge status={displayStatus(run)} />
          {run.dismissed && <small> dismissed</small>}
        </>
      ),
      class: 'status',
    },
    {
      ...RUN_SORTS.task,
      cell: (run) => <div class="name">{run.tags?.['flow.step'] ? 'Flow step' : run.task}</div>,
    },
    {
      name: 'Details',
      cell: (run) => (
        <div class="truncate muted">
          <RunSummary run={run} />
        </div>
      ),
      class: 'fill',
    },
    {
      ...RUN_SORTS.time,
      hint: 'From the first start to the finish, including waits. Open a run to see its running time.',
      cell: (run) => <Elapsed from={run.started_at} to={run.finished_at} />,
      class: 'number optional',
    },
    { name: 'Created', header: props.createdHeader, cell: (run) => <Time at={run.created_at} />, class: 'number' },
  ];
  const childRow = (run: Run) =>
    unfolded.includes(run.id) && (
      <tr class="nested">
        <td colSpan={columns.filter(Boolean).length}>
          <Children parent={run.id} />
        </td>
      </tr>
    );
  return (
    <Table
      label="Runs"
      rows={runs}
      columns={columns}
      rowKey={(run) => run.id}
      after={childRow}
      sorting={props.sorting}
    />
  );
}

/** The first page of the list at `href`. A page can be empty although older runs match. */
export function FirstRuns({ page: { runs, next }, href, empty }: { page: RunPage; href: string; empty: string }) {
  if (!runs.length && !next) return <Empty>{empty}</Empty>;
  return (
    <>
      {runs.length > 0 && <RunTable runs={runs} />}
      {next && (
        <Note>
          {runs.length ? `Showing the newest ${runs.length}.` : 'None of the newest runs match.'}{' '}
          <a href={href}>Show older runs too</a>
        </Note>
      )}
    </>
  );
}
