// Applies one action to many runs. The dialog first shows which runs it affects, and for a retry, which steps repeat.
import { useEffect, useState } from 'preact/hooks';
import type { ApiError } from '../../api/http';
import {
  cancelRun,
  changePriority,
  dismissRun,
  listRuns,
  pauseRun,
  previewRetry,
  retryNow,
  retryRun,
  unpauseRun,
  type RetryOptions,
} from '../../api/runs';
import type { Scope } from '../../api/session';
import type { RetryPlan, Run } from '../../api/types';
import { filterToFlags, filterToParameters, type Filter } from '../../lib/filter';
import { count, errorLine, plural, runName } from '../../lib/format';
import { DISMISSALS, displayStatus, summarizeCounts, UNFINISHED, UNSUCCESSFUL, type Status } from '../../lib/status';
import { Dialog, Field, parseWholeNumber } from '../../ui/actions';
import { Command } from '../../ui/copy';
import { Alert } from '../../ui/layout';
import { StatusIcon } from '../../ui/status';
import { PlanSummary } from '../run/retry';

const MAX_RUNS = 10_000;
const CONCURRENCY = 4;
const RUNS_LISTED = 6;
const IDS_IN_COMMAND = 5;
export const MAX_PRIORITY = 9000;

interface BulkAction {
  button: string;
  verb: string;
  done: string;
  scope: Scope;
  /** The action skips runs with any other status. */
  statuses: readonly Status[];
  command?: string[];
  /** Validates the dialog's fields, and returns the function that changes one run. */
  prepare: (field: (name: string) => string, target: Target) => (id: string) => Promise<unknown>;
  takesReason?: boolean;
  note?: string;
}

export type BulkActionName = 'retry' | 'rerun' | 'retryNow' | 'dismiss' | 'pause' | 'unpause' | 'priority' | 'cancel';

const retryOptionsOf = ({ filter, parent = filter?.parent, withExpired }: Target): RetryOptions => ({
  skip_replaced: true,
  skip_abandoned: !parent || parent === 'none',
  skip_expired: !withExpired,
  keep_start: true,
});
const RETRY: Pick<BulkAction, 'scope' | 'command' | 'prepare'> = {
  scope: 'operate',
  command: ['retry'],
  prepare: (_field, target) => (id) => retryRun(id, retryOptionsOf(target)),
};

/** The reasons for which the server leaves a run out of a bulk retry. */
const SKIP_REASONS: Record<string, string> = {
  ...DISMISSALS,
  expired: 'expired before starting',
  blocked_child: "a child run can't resume",
  undeclared_undo: "the failure handler didn't declare what it undid",
  undo_key_mismatch: 'an undo matched no step',
  handler: 'the failure handler must complete first',
  key_taken: 'another unfinished run has the key',
  ancestor: 'the parent must be retried instead',
  needs_option: 'later steps followed the failure, so choose the steps to repeat on the page of each run',
};

export const BULK_ACTIONS: Record<BulkActionName, BulkAction> = {
  retry: { ...RETRY, button: 'Retry…', verb: 'Retry', done: 'Retried', statuses: UNSUCCESSFUL },
  rerun: {
    ...RETRY,
    button: 'Rerun…',
    verb: 'Rerun',
    done: 'Reran',
    statuses: ['completed'],
    note: 'The current result of each run moves to its list of attempts.',
  },
  retryNow: {
    button: 'Retry now…',
    verb: 'Retry',
    done: 'Retried',
    scope: 'operate',
    statuses: ['retrying'],
    command: ['retry', '--now'],
    prepare: () => retryNow,
  },
  dismiss: {
    button: 'Dismiss…',
    verb: 'Dismiss',
    done: 'Dismissed',
    scope: 'submit',
    statuses: UNSUCCESSFUL,
    command: ['dismiss'],
    prepare: (field) => (id) => dismissRun(id, field('reason')),
    takesReason: true,
    note: 'A dismissed run keeps its status, but incidents and bulk retries leave it out.',
  },
  pause: {
    button: 'Pause…',
    verb: 'Pause',
    done: 'Paused',
    scope: 'operate',
    statuses: UNFINISHED,
    command: ['pause'],
    prepare: (field) => (id) => pauseRun(id, field('reason')),
    takesReason: true,
    note: 'Running steps finish first. Timers, deadlines and started child runs continue.',
  },
  unpause: {
    button: 'Unpause…',
    verb: 'Unpause',
    done: 'Unpaused',
    scope: 'operate',
    statuses: ['paused'],
    command: ['unpause'],
    prepare: () => unpauseRun,
    note: 'This does not resume a paused task or queue.',
  },
  priority: {
    button: 'Change priority…',
    verb: 'Change the priority of',
    done: 'Changed the priority of',
    scope: 'submit',
    statuses: UNFINISHED.filter((status) => status !== 'running'),
    prepare: (field) => {
      const priority = parseWholeNumber(field('priority'), 'priority', MAX_PRIORITY);
      return (id) => changePriority(id, priority);
    },
  },
  cancel: {
    button: 'Cancel…',
    verb: 'Cancel',
    done: 'Cancelled',
    scope: 'submit',
    statuses: UNFINISHED,
    command: ['cancel'],
    prepare: (field) => (id) => cancelRun(id, field('reason')),
    takesReason: true,
  },
};

/** `parent` is the filter of the list from which the runs were selected. */
type Target = ({ filter: Filter; runs?: undefined } | { runs: Run[]; filter?: undefined }) & {
  parent?: string;
  withExpired?: boolean;
};

interface Batch {
  runs: Run[];
  /** More runs match than one batch holds. */
  truncated: boolean;
  plans?: RetryPlan[];
  resumedByParent?: number;
  /** The reason for each run that the server would not retry. */
  skipped?: string[];
}

async function forEachConcurrently<T>(items: T[], abort: AbortSignal, handle: (item: T) => Promise<unknown>) {
  const queue = items.values();
  const work = async () => {
    for (const item of queue) if (!abort.aborted) await handle(item);
  };
  await Promise.all(Array.from({ length: CONCURRENCY }, work));
}

/** Restricts a filter to the statuses that the action applies to. */
const narrowFilter = (filter: Filter, { statuses }: BulkAction): Filter => ({
  ...filter,
  status: statuses.filter((status) => filter.status?.split(',').includes(status) ?? true).join(),
});

async function findRuns(target: Target, action: BulkAction, abort: AbortSignal): Promise<Batch> {
  if (target.runs) return { runs: target.runs.filter((run) => action.statuses.includes(run.status)), truncated: false };
  const parameters = filterToParameters(narrowFilter(target.filter, action));
  const runs = new Map<string, Run>();
  let next: string | undefined;
  do {
    const page = await listRuns(parameters, 1000, abort, next);
    page.runs.forEach((run) => runs.set(run.id, run));
    next = page.next;
  } while (next && runs.size < MAX_RUNS);
  return { runs: [...runs.values()].slice(0, MAX_RUNS), truncated: Boolean(next) || runs.size > MAX_RUNS };
}

/** Asks the server for the plan of each run, and leaves out the children that a retried parent will resume. */
async function planRetries(batch: Batch, options: RetryOptions, abort: AbortSignal): Promise<Batch> {
  const plans = new Map<string, RetryPlan>();
  const skipped = new Map<string, string>();
  await forEachConcurrently(batch.runs, abort, async ({ id }) => {
    try {
      const plan = await previewRetry(id, options, abort);
      if (plan.reason) skipped.set(id, SKIP_REASONS[plan.reason] ?? plan.reason);
      else plans.set(id, plan);
    } catch (error) {
      if (![400, 404, 409].includes((error as ApiError).status)) throw error;
      skipped.set(id, 'the server rejects the retry, so open each run for details');
    }
  });
  const descendants = new Set([...plans.values()].flatMap((plan) => plan.runs.slice(1).map((run) => run.id)));
  const roots = batch.runs.filter((run) => !descendants.has(run.id) && !plans.get(run.parent ?? '')?.more);
  const runs = roots.filter((run) => plans.has(run.id));
  return {
    runs,
    truncated: batch.truncated,
    plans: runs.map((run) => plans.get(run.id)!),
    resumedByParent: batch.runs.length - roots.length,
    skipped: roots.flatMap((run) => skipped.get(run.id) ?? []),
  };
}

function countEach(words: string[]): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const word of words) counts[word] = (counts[word] ?? 0) + 1;
  return counts;
}

const describeSkips = ({ skipped = [] }: Batch) =>
  Object.entries(countEach(skipped)).map(([reason, n]) => `${plural(n, 'run')}: ${reason}.`);

function commandFor(action: BulkAction, target: Target, runs: Run[]): string[] | null {
  const { filter } = target;
  // `--queue default` would also change the runs that are shown under their task's queue.
  const flags = filter && filter.queue !== 'default' ? filterToFlags(narrowFilter(filter, action)) : null;
  if (filter?.queue) flags?.push('--include-task-queue');
  const selector = flags ?? (runs.length <= IDS_IN_COMMAND && runs.map((run) => run.id));
  const options =
    action !== BULK_ACTIONS.retry ? [] : [...(target.withExpired ? [] : ['--skip-expired']), '--keep-start'];
  return action.command && selector ? [...action.command, ...selector, ...options] : null;
}

function BatchPreview({ batch }: { batch: Batch }) {
  const { runs, plans, resumedByParent } = batch;
  const statuses = countEach(runs.map((run) => run.status));
  return (
    <>
      {plans && runs.length > 0 && <p>By status: {summarizeCounts(statuses)}.</p>}
      {plans && statuses.cancelled && (
        <p class="warning">
          This restarts {plural(statuses.cancelled, 'cancelled run')}. To retry only failures, filter by status:failed.
        </p>
      )}
      {plans && runs.length > 0 && <PlanSummary plans={plans} />}
      {runs.length ? (
        <ul class="boxed-list" aria-label="Affected runs">
          {runs.slice(0, RUNS_LISTED).map((run) => (
            <li key={run.id}>
              <StatusIcon status={displayStatus(run)} />
              <b class="truncate">{runName(run)}</b>
              <span class="truncate muted">
                {run.error ? errorLine(run.cause ?? run.error) : run.key ? run.task : run.id}
              </span>
            </li>
          ))}
          {runs.length > RUNS_LISTED && <li class="muted">and {count(runs.length - RUNS_LISTED)} more</li>}
        </ul>
      ) : (
        <p>This action does not apply to any of these runs.</p>
      )}
      {batch.truncated && (
        <p>Only the first {count(MAX_RUNS)} matching runs are included. Repeat the action for more.</p>
      )}
      {resumedByParent ? (
        <p>Skips {plural(resumedByParent, 'child run')}, because a parent resumes its children.</p>
      ) : null}
      {describeSkips(batch).map((text) => (
        <p key={text}>Skips {text}</p>
      ))}
    </>
  );
}

export function BulkDialog(props: { action: BulkActionName; target: Target; onDone?: () => void }) {
  const action = BULK_ACTIONS[props.action];
  const [abort] = useState(() => new AbortController());
  const [batch, setBatch] = useState<Batch>();
  const [error, setError] = useState('');
  const [progress, setProgress] = useState<number>();
  const [withExpired, setWithExpired] = useState(false);
  const target = { ...props.target, withExpired };
  useEffect(() => () => abort.abort(), []);
  useEffect(() => {
    findRuns(target, action, abort.signal)
      .then((found) =>
        action.prepare === RETRY.prepare ? planRetries(found, retryOptionsOf(target), abort.signal) : found,
      )
      .then(setBatch, (failure: Error) => setError(failure.message));
  }, [withExpired]);

  async function apply(field: (name: string) => string): Promise<string> {
    const change = action.prepare(field, target);
    const failures: string[] = [];
    let finished = 0;
    await forEachConcurrently(batch!.runs, abort.signal, async ({ id }) => {
      await change(id).catch((failure: Error) => failures.push(failure.message));
      setProgress(++finished);
    });
    if (failures.length && failures.length === finished) throw new Error(failures[0]);
    props.onDone?.();
    const failed = failures.length ? ` ${plural(failures.length, 'run')} could not be changed: ${failures[0]}` : '';
    const skipped = describeSkips(batch!).map((text) => ` Skipped ${text}`);
    return `${action.done} ${plural(finished - failures.length, 'run')}.${skipped.join('')}${failed}`;
  }

  const title = `${action.verb} ${batch ? plural(batch.runs.length, 'run') : 'runs'}${props.action === 'retryNow' ? ' now' : ''}`;
  const isCancel = props.action === 'cancel';
  return (
    <Dialog
      title={`${title}?`}
      confirm={title}
      dismiss={progress ? 'Stop' : isCancel ? 'Go back' : undefined}
      danger={isCancel}
      disabled={!batch?.runs.length}
      onSubmit={apply}
    >
      {error ? <Alert>{error}</Alert> : batch ? <BatchPreview batch={batch} /> : <p class="muted loading">Loading…</p>}
      {batch && (withExpired || batch.skipped?.includes(SKIP_REASONS.expired)) && (
        <label class="checkbox">
          <input
            type="checkbox"
            checked={withExpired}
            onChange={() => (setBatch(undefined), setWithExpired(!withExpired))}
          />
          Also start the runs that expired
        </label>
      )}
      {action.note && <p>{action.note}</p>}
      {props.action === 'priority' && (
        <Field label="Priority" hint="0 to 9000, higher starts first">
          <input name="priority" inputMode="numeric" defaultValue="100" />
        </Field>
      )}
      {action.takesReason && (
        <Field label="Reason" hint="optional">
          <input name="reason" />
        </Field>
      )}
      {progress && <progress max={batch!.runs.length} value={progress} aria-label="Progress" />}
      {batch?.runs.length ? <Command args={commandFor(action, target, batch.runs)} /> : null}
    </Dialog>
  );
}
