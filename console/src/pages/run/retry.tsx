// The retry preview: which results are kept and which steps repeat, in the run and its children.
import { useState } from 'preact/hooks';
import { REFRESH, useQuery } from '../../api/live';
import { previewRetry, retryRun, type RetryOptions } from '../../api/runs';
import type { RetryPlan, RunDetails, Step } from '../../api/types';
import { capitalize, count, plural, runName, stepName } from '../../lib/format';
import { runLink } from '../../lib/route';
import { Dialog } from '../../ui/actions';
import { Command } from '../../ui/copy';
import { Loaded } from '../../ui/layout';
import { RunId } from '../../ui/run-id';
import { StatusIcon } from '../../ui/status';
import { handledRun } from './after-failure';
import { loadSteps } from './data';
import { Warnings } from './warnings';

const NAMES_LISTED = 8;
const CHILDREN_NAMED = 3;

type PlannedRun = RetryPlan['runs'][number];

const sum = (numbers: (number | undefined)[]) => numbers.reduce<number>((total, n) => total + (n ?? 0), 0);
const mayRepeatEffect = ({ status }: { status: string }) => status === 'completed' || status === 'interrupted';
const repeatsCompletedWork = (plan: RetryPlan) =>
  plan.runs.some((run) => run.action === 'restart' || run.repeated_steps?.some((step) => step.status === 'completed'));

interface Tally {
  name: string;
  status: string;
  count: number;
  /** The child runs that have the step. Empty for a step of the retried run. */
  children: PlannedRun[];
}

/** Names each child by its key, or else by the step of its parent that started it. */
function ChildLinks({ runs }: { runs: PlannedRun[] }) {
  const named = runs.slice(0, CHILDREN_NAMED);
  const parents = [...new Set(named.flatMap(({ key, parent }) => (!key && parent ? [parent] : [])))];
  const steps = useQuery(
    parents.join(),
    async (abort) =>
      (await Promise.all(parents.map((parent) => loadSteps(parent, abort)))).flatMap(({ steps }) => steps),
    REFRESH.onAction,
  );
  const nameOf = ({ id, key }: PlannedRun) => {
    const step = steps.data?.find(({ child }) => child === id);
    return key || (step ? stepName(step) : <RunId id={id} />);
  };
  return (
    <>
      in {runs.length > 1 ? 'child runs' : 'child run'}{' '}
      {named.map((run, i) => (
        <>
          {i > 0 && ', '}
          <a href={runLink(run.id)}>{nameOf(run)}</a>
        </>
      ))}
      {runs.length > named.length && ` and ${count(runs.length - named.length)} more`}
    </>
  );
}

function StepTally({ steps, label }: { steps: Tally[]; label: string }) {
  const merged = new Map<string, Tally>();
  for (const step of steps) {
    const key = JSON.stringify([step.name, step.status, step.children.length]);
    const tally = merged.get(key) ?? { ...step, count: 0, children: [] };
    tally.count += step.count;
    tally.children.push(...step.children);
    merged.set(key, tally);
  }
  return (
    <ul aria-label={label}>
      {[...merged.values()].slice(0, NAMES_LISTED).map((step) => (
        <li>
          <StatusIcon status={step.status} />
          <span>
            {step.name}{' '}
            <small>
              {['interrupted', 'undone'].includes(step.status) && `${step.status} `}
              {step.count > 1 && `× ${count(step.count)} `}
              {step.children.length > 0 && <ChildLinks runs={[...new Set(step.children)]} />}
            </small>
          </span>
        </li>
      ))}
      {merged.size > NAMES_LISTED && <li class="muted">and {plural(merged.size - NAMES_LISTED, 'other step')}</li>}
    </ul>
  );
}

/** Summarizes the plans of one or many retries. */
export function PlanSummary({ plans }: { plans: RetryPlan[] }) {
  const runs = plans.flatMap((plan) => plan.runs.map((run, i) => ({ ...run, inChild: i > 0 })));
  const kept = runs.flatMap((run) =>
    (run.kept_steps ?? []).map((step) => ({ ...step, status: 'completed', children: run.inChild ? [run] : [] })),
  );
  const repeated = runs.flatMap((run) =>
    (run.repeated_steps ?? []).map((step) => ({ ...step, count: 1, children: run.inChild ? [run] : [] })),
  );
  const repeatedCount = sum(plans.map((plan) => plan.repeated));
  const keptCount = sum(plans.map((plan) => plan.kept));
  const children = (action: string) => runs.filter((run) => run.inChild && run.action === action).length;
  const blocked = runs.find((run) => run.action === 'blocked');
  const isTruncated = plans.some((plan) => plan.more);
  const warnings = (
    <>
      <Warnings warnings={plans.flatMap((plan) => plan.warnings ?? [])} own={plans.length > 1 ? '' : runs[0]?.id} />
      {plans.some((plan) => plan.uncertain) && (
        <p class="warning">A worker lost its lease, so a step that had just started may repeat.</p>
      )}
    </>
  );
  if (!keptCount && !repeatedCount && runs.length === plans.length)
    return (
      <>
        <p>No steps are saved, so {plans.length > 1 ? 'each' : 'the'} run starts from the beginning.</p>
        {warnings}
      </>
    );
  return (
    <>
      <div class="plan">
        <div>
          <h3>Keeps {keptCount ? plural(keptCount, 'result') : 'no results'}</h3>
          <StepTally steps={kept} label="Kept results" />
        </div>
        <div>
          <h3>Repeats {repeatedCount ? plural(repeatedCount, 'step') : 'no saved steps'}</h3>
          <StepTally
            steps={repeated.sort((a, b) => Number(mayRepeatEffect(b)) - Number(mayRepeatEffect(a)))}
            label="Repeated steps"
          />
        </div>
      </div>
      {plans.some(repeatsCompletedWork) && (
        <p class="warning">Completed steps will run again, so their side effects, such as a payment, can repeat.</p>
      )}
      {repeated.some((step) => step.status === 'interrupted') && (
        <p class="warning">Interrupted steps will run again. Their side effects may already have happened.</p>
      )}
      {isTruncated && (
        <p class="warning">There are too many child runs to list, so more steps than these may run again.</p>
      )}
      {warnings}
      {blocked && (
        <p class="warning">
          The child run <a href={runLink(blocked.id)}>{runName(blocked)}</a> can't resume, so retry it first:{' '}
          {blocked.reason}
        </p>
      )}
      <p>
        {children('resume') > 0 &&
          `Resumes ${isTruncated ? 'at least ' : ''}${plural(children('resume'), 'child run')}. `}
        {children('restart') > 0 && `Restarts ${plural(children('restart'), 'child run')} from the beginning. `}
        {repeated.some((step) => step.status === 'undone') && 'Undone steps run again with new idempotency keys. '}
        Unfinished steps and code outside steps always run.
      </p>
    </>
  );
}

const flagsOf = ({ from_step, from_key, fresh, force, failed_steps }: RetryOptions) => [
  ...(failed_steps ? ['--failed-steps'] : []),
  ...(from_step ? ['--from', from_step] : []),
  ...(from_key ? ['--from-key', from_key] : []),
  ...(fresh ? ['--fresh'] : []),
  ...(force ? ['--force'] : []),
];

export function RetryDialog({ run, from }: { run: RunDetails; from?: Step }) {
  const rerun = run.status === 'completed';
  const verb = rerun ? 'Rerun' : 'Retry';
  const [mode, setMode] = useState<'fresh' | 'failed_steps'>();
  const fresh = mode === 'fresh';
  const [force, setForce] = useState<true>();
  const common = { force, rerun, finished_at: run.finished_at };
  const chosen: RetryOptions = {
    ...common,
    ...(mode ? { [mode]: true } : { from_step: from?.name, from_key: from?.key }),
  };
  const preview = useQuery(`${mode} ${force}`, (abort) => previewRetry(run.id, chosen, abort), REFRESH.onAction);
  const plan = preview.data;
  // The server chooses a step if the run continued after a failure, and a fresh start after cleanup.
  const suggested = { from_step: plan?.from_step, from_key: plan?.from_key, fresh: plan?.fresh, ...common };
  const options = (plan?.from_step || plan?.fresh) && !fresh ? suggested : chosen;
  const isRejected = plan?.outcome === 'reject' && plan.reason !== 'needs_option';
  const needsForce = isRejected && plan.reason !== 'completed' && plan.reason !== 'retried';
  const fromName = options.from_step && stepName({ name: options.from_step, key: options.from_key });
  const parent = !handledRun(run) && run.ancestors?.at(-1);
  return (
    <Dialog
      title={`${verb} ${runName(run)}${fromName ? ` from step ${fromName}` : ''}?`}
      confirm={verb}
      disabled={!plan || isRejected}
      danger={
        plan &&
        (Boolean(plan.warnings) ||
          repeatsCompletedWork(plan) ||
          plan.runs.some((run) => run.repeated_steps?.some(mayRepeatEffect)))
      }
      onSubmit={async (_, request_id) => (await retryRun(run.id, { ...options, request_id }), `${verb} requested`)}
    >
      {isRejected && <p class="warning">{capitalize(plan.message ?? '')}</p>}
      {plan?.alternative_step ? (
        <p>
          The retry keeps the earlier failure of step{' '}
          {stepName({ name: plan.alternative_step, key: plan.alternative_key })}, which the task handled. To repeat
          everything from that step, select it in the timeline.
        </p>
      ) : (
        fromName && !from && <p>The run continued after step {fromName} failed, so the retry starts from that step.</p>
      )}
      {plan?.fresh && (
        <p class="warning">The run cleaned up after its cancellation, so it starts over without its saved results.</p>
      )}
      <Loaded query={preview}>{() => <PlanSummary plans={[plan!]} />}</Loaded>
      {verb === 'Rerun' && <p>The current result moves to the run's list of attempts.</p>}
      {parent && (
        <p>
          This does not retry the parent. If the parent has failed, retry{' '}
          <a href={runLink(parent.id)}>{runName(parent)}</a> to resume both.
        </p>
      )}
      {!from && !plan?.fresh && verb === 'Retry' && (
        <label class="checkbox">
          <input
            type="checkbox"
            checked={mode === 'failed_steps'}
            onChange={() => setMode(mode === 'failed_steps' ? undefined : 'failed_steps')}
          />
          Retry only failed steps{plan?.failed_steps && ' (recommended)'}
        </label>
      )}
      {!from && !plan?.fresh && (
        <label class="checkbox">
          <input type="checkbox" checked={fresh} onChange={() => setMode(fresh ? undefined : 'fresh')} />
          Discard all saved results and start over
        </label>
      )}
      {(force ||
        needsForce ||
        preview.error.includes('max_replay_count') ||
        (fresh && preview.error.includes('with force'))) && (
        <label class="checkbox">
          <input type="checkbox" checked={force} onChange={() => setForce(force ? undefined : true)} />
          {verb} anyway{fresh && ', and skip any failed undo'}
        </label>
      )}
      {plan && <Command args={[rerun ? 'rerun' : 'retry', run.id, ...flagsOf(options)]} />}
    </Dialog>
  );
}
