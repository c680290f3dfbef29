// Applies one action to many runs. The dialog first shows which runs it affects, and for a retry, which steps repeat.
import { useEffect, useState } from 'preact/hooks';
import type { ApiError } from '../../api/http';
import {
  cancelRun,
  changePriority,
  dismissRun,
  pauseRun,
  previewRetry,
  readServerTime,
  retryNow,
  retryRun,
  unpauseRun,
  type RetryOptions,
} from '../../api/runs';
import type { Scope } from '../../api/session';
import type { RetryPlan, Run } from '../../api/types';
import { filterToFlags, filterToParameters, type Filter } from '../../lib/filter';
import { asSentence, count, errorLine, plural, runName } from '../../lib/format';
import { DISMISSALS, displayStatus, summarizeCounts, UNFINISHED, UNSUCCESSFUL, type Status } from '../../lib/status';
import { Dialog, Field, parseWholeNumber, type Outcome } from '../../ui/actions';
import { Command } from '../../ui/copy';
import { Alert } from '../../ui/layout';
import { StatusIcon } from '../../ui/status';
import { PlanSummary } from '../run/retry';
import { PAGE_SIZE, previewSelection, readPages, type LargeSelection } from './selection';
import { reasonToSpare } from './spared';

const CONCURRENCY = 4;
const PROGRESS_INTERVAL_MS = 100;
/** With these HTTP statuses, the server rejects one run. Other errors are likely to affect every run. */
const REJECTIONS = [400, 404, 409];
const RUNS_LISTED = 6;
const IDS_IN_COMMAND = 5;
export const MAX_PRIORITY = 9000;

/** A result that is a string is the reason for which the action had no effect on the run. */
type Change = (run: Run) => Promise<unknown>;

interface BulkAction {
  button: string;
  verb: string;
  done: string;
  scope: Scope;
  /** The action skips runs with any other status. */
  statuses: readonly Status[];
  command?: string[];
  /** Validates the dialog's fields. */
  prepare: (field: (name: string) => string, target: Target, previewedAt?: number) => Change;
  /** Set if the action is a retry or a rerun, whose plans the dialog shows. */
  retryOptions?: RetryOptions;
  takesReason?: boolean;
  note?: string;
}

export type BulkActionName = 'retry' | 'rerun' | 'retryNow' | 'dismiss' | 'pause' | 'unpause' | 'priority' | 'cancel';

function retryWith(options: RetryOptions): Pick<BulkAction, 'scope' | 'command' | 'prepare' | 'retryOptions'> {
  const retryOptions = { ...options, skip_replaced: true };
  return {
    scope: 'operate',
    command: [options.rerun ? 'rerun' : 'retry'],
    prepare:
      () =>
      ({ id, finished_at }) =>
        retryRun(id, { ...retryOptions, finished_at }),
    retryOptions,
  };
}

/** A started run keeps changing between running and waiting, so that doesn't count as a change. */
function cancellableStatuses(run: Run, target: Target): string {
  const selected = target.filter?.status ?? target.status;
  const statuses = target.runs && !run.started_at ? [run.status, 'scheduled', 'queued', 'throttled'] : UNFINISHED;
  return selected || statuses.join();
}

/** The reasons for which the server leaves a run out of a bulk retry. */
const SKIP_REASONS: Record<string, string> = {
  ...DISMISSALS,
  completed: 'already completed',
  retried: 'already retried',
  expired: 'expired before starting',
  deadline_passed: 'the deadline is a date that has passed',
  parent_completed: 'the parent has completed or was deleted',
  blocked_child: "a child run can't resume",
  undeclared_undo: "the failure handler didn't declare what it undid",
  undo_key_mismatch: 'an undo matched no step',
  unknown_undo: "an undo names a step that the run doesn't have",
  retried_after_cleanup: 'a cleanup step may have undone earlier steps',
  handler: 'the failure handler must complete first',
  key_taken: 'another unfinished run has the key',
  ancestor: 'the parent must be retried instead',
  needs_option: 'later steps followed the failure, so choose the steps to repeat on the page of each run',
};

export const BULK_ACTIONS: Record<BulkActionName, BulkAction> = {
  retry: { ...retryWith({}), button: 'Retry…', verb: 'Retry', done: 'Retried', statuses: UNSUCCESSFUL },
  rerun: {
    ...retryWith({ rerun: true }),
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
    prepare: (_field, _target, previewedAt) => (run) => retryNow(run, previewedAt),
  },
  dismiss: {
    button: 'Dismiss…',
    verb: 'Dismiss',
    done: 'Dismissed',
    scope: 'submit',
    statuses: UNSUCCESSFUL,
    command: ['dismiss'],
    prepare: (field) => (run) => dismissRun(run, field('reason')),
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
    prepare: (field) => (run) => pauseRun(run.id, field('reason')),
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
    prepare: (_field, _target, previewedAt) => async (run) =>
      (await unpauseRun(run, previewedAt)).status === 'paused' && 'still held by a paused task or queue',
    note: 'This does not resume a paused task or queue.',
  },
  priority: {
    button: 'Change priority…',
    verb: 'Change the priority of',
    done: 'Changed the priority of',
    scope: 'submit',
    statuses: ['queued', 'throttled', 'paused'],
    prepare: (field) => {
      const priority = parseWholeNumber(field('priority'), 'priority', 0, MAX_PRIORITY);
      return (run) => changePriority(run.id, priority);
    },
  },
  cancel: {
    button: 'Cancel…',
    verb: 'Cancel',
    done: 'Cancelled',
    scope: 'submit',
    statuses: UNFINISHED,
    command: ['cancel'],
    prepare: (field, target, previewedAt) => async (run) =>
      (target.filter && (await reasonToSpare(run, target.filter, previewedAt!))) ??
      cancelRun(run.id, field('reason'), cancellableStatuses(run, target)),
    takesReason: true,
  },
};

/** `status` is the filter of the list in which the runs were selected, and `selectedAt` is from `performance.now()`. */
type Target =
  | { filter: Filter; runs?: undefined; status?: undefined }
  | { runs: Run[]; status?: string; selectedAt?: number; filter?: undefined };

interface Batch {
  runs: Run[];
  /** The server's time when the runs of a filter were previewed, or when runs were selected to be unpaused. */
  previewedAt?: number;
  /** Set if these runs are only a sample. */
  large?: LargeSelection;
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
  if (!target.runs) return previewSelection(filterToParameters(narrowFilter(target.filter, action)), abort);
  const runs = target.runs.filter((run) => action.statuses.includes(run.status));
  if (action !== BULK_ACTIONS.unpause || !target.selectedAt) return { runs };
  // A listed run has no `paused_at`, but the user cannot have selected it for a later pause.
  const elapsed = Math.floor(performance.now() - target.selectedAt);
  return { runs, previewedAt: (await readServerTime(abort)) - elapsed };
}

/** The IDs of the runs that a retried ancestor will resume, and of the parents whose plans omit some children. */
const noFamilies = () => ({ descendants: new Set<string>(), largeParents: new Set<string>() });

/**
 * Asks the server for the plan of each run, and leaves out the children that a retried parent will resume.
 * `families` carries those children from one page to the next.
 */
async function planRetries(
  batch: Batch,
  options: RetryOptions,
  abort: AbortSignal,
  families = noFamilies(),
): Promise<Batch> {
  const plans = new Map<string, RetryPlan>();
  const skipped = new Map<string, string>();
  await forEachConcurrently(batch.runs, abort, async ({ id, finished_at }) => {
    try {
      const plan = await previewRetry(id, { ...options, finished_at }, abort);
      if (plan.reason) skipped.set(id, SKIP_REASONS[plan.reason] ?? plan.reason);
      else plans.set(id, plan);
    } catch (error) {
      if (!REJECTIONS.includes((error as ApiError).status)) throw error;
      skipped.set(id, 'the server rejects the retry, so open each run for details');
    }
  });
  const { descendants, largeParents } = families;
  for (const [id, plan] of plans) {
    plan.runs.slice(1).forEach((run) => descendants.add(run.id));
    if (plan.more) largeParents.add(id);
  }
  const roots = batch.runs.filter((run) => !descendants.delete(run.id) && !largeParents.has(run.parent ?? ''));
  const runs = roots.filter((run) => plans.has(run.id));
  return {
    runs,
    large: batch.large,
    plans: runs.map((run) => plans.get(run.id)!),
    resumedByParent: batch.runs.length - roots.length,
    skipped: roots.flatMap((run) => skipped.get(run.id) ?? []),
  };
}

/** The dialog can stay open for minutes, during which a queued run may start. */
async function skipChangedRuns(preview: Batch, filter: Filter, abort: AbortSignal): Promise<Batch> {
  const changed = new Set(preview.runs.map((run) => run.id));
  const parameters = filterToParameters(filter);
  const newest = Math.max(...preview.runs.map((run) => run.created_at));
  const oldest = Math.min(...preview.runs.map((run) => run.created_at));
  parameters.set('created_from', String(oldest)); // an age in the filter has moved since the preview
  parameters.set('created_to', String(newest + 1));
  for await (const page of readPages(parameters, abort)) for (const run of page) changed.delete(run.id);
  return {
    runs: preview.runs.filter((run) => !changed.has(run.id)),
    resumedByParent: preview.resumedByParent,
    skipped: [...(preview.skipped ?? []), ...Array.from(changed, () => 'no longer matching the filter')],
  };
}

/** Yields the runs to change. Unless the preview has all of them, it reads and plans one page at a time. */
async function* readBatches(
  preview: Batch,
  target: Target,
  action: BulkAction,
  abort: AbortSignal,
): AsyncGenerator<Batch> {
  if (!preview.large) {
    yield target.filter ? await skipChangedRuns(preview, narrowFilter(target.filter, action), abort) : preview;
    return;
  }
  const families = noFamilies();
  for await (const runs of readPages(preview.large.parameters, abort))
    yield action.retryOptions ? await planRetries({ runs }, action.retryOptions, abort, families) : { runs };
}

function countEach(words: string[], counts: Record<string, number> = {}): Record<string, number> {
  for (const word of words) counts[word] = (counts[word] ?? 0) + 1;
  return counts;
}

const describeSkips = (reasons: Record<string, number>) =>
  Object.entries(reasons).map(([reason, n]) => `${plural(n, 'run')}: ${reason}.`);

interface Tally {
  changed: number;
  skips: Record<string, number>;
  /** The number of runs for which the server rejected the action, and the first such error. */
  rejected: number;
  rejection?: Error;
  /** The rest of the last batch after another error, such as a lost connection, and that error. It ends the action. */
  unconfirmed: Run[];
  outage?: Error;
}

/** An abort stops it after the current requests. */
async function changeRuns(
  batches: AsyncIterable<Batch>,
  change: Change,
  abort: AbortSignal,
  onProgress: (processed: number) => void,
): Promise<Tally> {
  const tally: Tally = { changed: 0, skips: {}, rejected: 0, unconfirmed: [] };
  let [processed, reportedAt] = [0, 0];
  const changeOne = async (run: Run) => {
    if (tally.outage) return void tally.unconfirmed.push(run);
    try {
      const result = await change(run);
      if (typeof result === 'string') countEach([result], tally.skips);
      else tally.changed++;
    } catch (error) {
      if (!REJECTIONS.includes((error as ApiError).status)) {
        tally.unconfirmed.push(run);
        tally.outage ??= error as Error;
        return;
      }
      tally.rejected++;
      tally.rejection ??= error as Error;
    }
    processed++;
    if (performance.now() - reportedAt < PROGRESS_INTERVAL_MS) return;
    reportedAt = performance.now();
    onProgress(processed);
  };
  try {
    for await (const batch of batches) {
      countEach(batch.skipped ?? [], tally.skips);
      processed += (batch.skipped?.length ?? 0) + (batch.resumedByParent ?? 0);
      await forEachConcurrently(batch.runs, abort, changeOne);
      if (tally.outage) break;
    }
  } catch (error) {
    if (!abort.aborted) tally.outage = error as Error;
  }
  return tally;
}

const describeTally = ({ changed, skips, rejected, rejection }: Tally, action: BulkAction, wasStopped: boolean) =>
  [
    `${action.done} ${plural(changed, 'run')}${wasStopped ? ', and then stopped' : ''}.`,
    ...describeSkips(skips).map((text) => `Skipped ${text}`),
    ...(rejection ? [`${plural(rejected, 'run')} could not be changed: ${asSentence(rejection.message)}`] : []),
  ].join(' ');

/** The part of the batch for which the action can be repeated. */
function remainderOf(batch: Batch, { unconfirmed }: Tally): Batch {
  if (batch.large || !unconfirmed.length) return batch;
  const ids = new Set(unconfirmed.map(({ id }) => id));
  const remains = (_: unknown, i: number) => ids.has(batch.runs[i].id);
  return { runs: batch.runs.filter(remains), plans: batch.plans?.filter(remains), previewedAt: batch.previewedAt };
}

function commandFor(action: BulkAction, target: Target, { runs, large }: Batch): string[] | null {
  const { filter } = target;
  // `--queue default` would also change the runs that are shown under their task's queue.
  const flags = filter && filter.queue !== 'default' ? filterToFlags(narrowFilter(filter, action)) : null;
  if (filter?.queue) flags?.push('--include-task-queue');
  const selector = flags ?? (!large && runs.length <= IDS_IN_COMMAND && runs.map((run) => run.id));
  return action.command && selector ? [...action.command, ...selector] : null;
}

function LargeSelectionNote({ large }: { large: LargeSelection }) {
  return (
    <p>
      {large.isLowerBound ? 'At least' : 'About'} {plural(large.count, 'run')} match. The action covers all of them, but
      no runs that are created later. Keep this tab open until it finishes. The details below describe a sample of{' '}
      {count(PAGE_SIZE)} runs.
    </p>
  );
}

function Progress({ processed, batch: { runs, large } }: { processed: number; batch: Batch }) {
  const expected = large?.count ?? runs.length;
  const isKnown = !large?.isLowerBound && processed <= expected;
  return (
    <>
      {isKnown && <progress max={expected} value={processed} aria-label="Progress" />}
      {large && (
        <p>
          Processed {count(processed)} {isKnown ? `of ${plural(expected, 'run')}` : 'so far'}. You can stop now and
          repeat the action later.
        </p>
      )}
    </>
  );
}

function BatchPreview({ batch }: { batch: Batch }) {
  const { runs, plans, resumedByParent, large } = batch;
  const statuses = countEach(runs.map((run) => run.status));
  return (
    <>
      {large && <LargeSelectionNote large={large} />}
      {plans && runs.length > 0 && <p>By status: {summarizeCounts(statuses)}.</p>}
      {plans && runs.length > 0 && <PlanSummary plans={plans} />}
      {runs.length ? (
        <ul class="boxed-list" aria-label="Affected runs">
          {runs.slice(0, RUNS_LISTED).map((run) => (
            <li key={run.id}>
              <StatusIcon status={displayStatus(run)} />
              <b class="name">{runName(run)}</b>
              <span class="truncate muted">
                {run.error ? errorLine(run.cause ?? run.error) : run.key ? run.task : run.id}
              </span>
            </li>
          ))}
          {runs.length > RUNS_LISTED && <li class="muted">and {!large && count(runs.length - RUNS_LISTED)} more</li>}
        </ul>
      ) : (
        <p>This action does not apply to any of {large ? 'the previewed' : 'these'} runs.</p>
      )}
      {resumedByParent ? (
        <p>Skips {plural(resumedByParent, 'child run')}, because a parent resumes its children.</p>
      ) : null}
      {describeSkips(countEach(batch.skipped ?? [])).map((text) => (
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
  const { target } = props;
  useEffect(() => () => abort.abort(), []);
  useEffect(() => {
    findRuns(target, action, abort.signal)
      .then((found) => (action.retryOptions ? planRetries(found, action.retryOptions, abort.signal) : found))
      .then(setBatch, (failure: Error) => setError(failure.message));
  }, []);

  async function apply(field: (name: string) => string): Promise<Outcome> {
    const change = action.prepare(field, target, batch!.previewedAt);
    setProgress(0);
    const tally = await changeRuns(
      readBatches(batch!, target, action, abort.signal),
      change,
      abort.signal,
      setProgress,
    );
    setProgress(undefined);
    const summary = describeTally(tally, action, abort.signal.aborted);
    if (tally.outage) {
      setBatch(remainderOf(batch!, tally));
      throw new Error(
        `${summary} ${asSentence(tally.outage.message)} It is safe to repeat the action for the remaining runs.`,
      );
    }
    if (tally.rejection && !tally.changed) throw tally.rejection;
    props.onDone?.();
    const isComplete = !abort.signal.aborted && !tally.rejection && !Object.keys(tally.skips).length;
    return isComplete ? summary : { warning: summary };
  }

  const subject = batch?.large ? 'all matching runs' : batch ? plural(batch.runs.length, 'run') : 'runs';
  const title = `${action.verb} ${subject}${props.action === 'retryNow' ? ' now' : ''}`;
  const hasRuns = Boolean(batch?.runs.length || batch?.large);
  const isCancel = props.action === 'cancel';
  return (
    <Dialog
      title={`${title}?`}
      confirm={title}
      dismiss={progress !== undefined ? 'Stop' : isCancel ? 'Go back' : undefined}
      stoppable={Boolean(batch?.large) || batch?.runs.length !== 1}
      danger={isCancel}
      disabled={!hasRuns}
      onSubmit={apply}
    >
      {error ? <Alert>{error}</Alert> : batch ? <BatchPreview batch={batch} /> : <p class="muted loading">Loading…</p>}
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
      {progress !== undefined && <Progress processed={progress} batch={batch!} />}
      {hasRuns && <Command args={commandFor(action, target, batch!)} />}
    </Dialog>
  );
}
