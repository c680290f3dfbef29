// The waterfall of a run's steps. Many steps with one name, such as a fan-out, fold into one row with failures first.
import { Fragment, type ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import type { Attempt, Step } from '../../api/types';
import { agentStepLabel, isBookkeeping } from '../../lib/agent-steps';
import { serverNow } from '../../lib/clock';
import { count, duration, plural, stepName, taskName } from '../../lib/format';
import { runLink } from '../../lib/route';
import { appearanceOf, displayStatus, isFailure, summarizeCounts, urgency } from '../../lib/status';
import { Card, Note } from '../../ui/layout';
import { StatusIcon } from '../../ui/status';
import { type RunData } from './data';
import { StepTime, wasRetried } from './step-time';
import { countByStatus } from './summary';
import { timeScale, type Span } from './time-scale';

const FOLD_ABOVE = 6;
/** An agent's calls read as a conversation, so they stay in order for longer. */
const FOLD_AGENT_ABOVE = 100;
const FAILURES_SHOWN = 5;
const STEPS_PER_CLICK = 50;
const ATTEMPTS_SHOWN = 10;
/** The running time of a retried step costs a request. */
const STEPS_TIMED = 20;

const ATTEMPT_STATUSES: Record<string, string> = {
  started: 'running',
  suspended: 'waiting',
  ended_success: 'completed',
  ended_failure: 'failed',
  ended_cancelled: 'cancelled',
  interrupted_reclaimed: 'failed',
};
export const attemptStatus = (attempt: Attempt) => ATTEMPT_STATUSES[attempt.attempt_state] ?? 'queued';

export function stepStatus({ status, kind, question, undo }: Step): string {
  if (undo === 'completed' && status === 'completed') return 'undone';
  if (status !== 'waiting') return status;
  if (kind === 'signal') return question ? 'awaiting_approval' : 'awaiting_signal';
  return kind === 'sleep' ? 'sleeping' : 'running';
}

const isWait = ({ kind, status }: Step) =>
  kind === 'sleep' || kind === 'signal' || status === 'retrying' || status === 'throttled';

/** Unless the worker has reported a running step, the work since the last saved step gets a row of its own. */
function currentWork({ run, steps, events }: RunData, now: number): Span | undefined {
  const resumedAt = events.findLast((event) => event.lease_event === 'acquired')?.at;
  if (run.status !== 'running' || !steps.length || !resumedAt) return undefined;
  const isLeaseLost = events.some(
    (event) => event.at > resumedAt && ['expired', 'revoked'].includes(event.lease_event),
  );
  if (isLeaseLost || steps.some((step) => step.status === 'running')) return undefined;
  return { from: Math.max(resumedAt, ...steps.map((step) => step.finished_at ?? 0)), to: now };
}

/** The end of an interrupted step is unknown, so it counts as running until its lease ended. */
export function endOf({ events }: RunData, { status, started_at = 0, finished_at }: Step): number | undefined {
  if (finished_at || status !== 'interrupted') return finished_at;
  const stop = events.find(({ at, lease_event, completion }) => at > started_at && endsLease(lease_event, completion));
  return stop?.at;
}

const endsLease = (leaseEvent: string, completion: string) =>
  completion !== 'none' || !['none', 'acquired', 'renewed'].includes(leaseEvent);

function noteOf({ undo, unused, status, attempts = 0, by }: Step): string | undefined {
  if (undo) return undo === 'completed' ? 'undone' : 'undo started';
  if (unused) return 'unused';
  if (status === 'interrupted') return status;
  return attempts > 1 ? `${attempts} attempts` : by && `by ${by}`;
}

interface Scale {
  position: (at: number) => number;
  spanOf: (step: Step) => Span;
}

interface RowProps {
  scale: Scale;
  span: Span;
  status: string;
  name: string;
  note?: ComponentChildren;
  title?: string;
  href?: string;
  selected?: boolean;
  waits?: boolean;
  depth: number;
}

function Row({ scale, span, status, name, note, title, href, selected, waits, depth }: RowProps) {
  const left = scale.position(span.from);
  const bar = { left: `min(${left}%, 100% - 3px)`, width: `${scale.position(span.to) - left}%` };
  const Element = href ? 'a' : 'div';
  return (
    <li>
      <Element class={`row depth-${depth}`} href={href} title={title} aria-current={selected || undefined}>
        <span class="label">
          <StatusIcon status={status} />
          <span class="name">
            {name} {note && <small>{note}</small>}
          </span>
        </span>
        <span class="track">
          <i class={`${appearanceOf(status)[1]} ${waits ? 'waits' : ''}`} style={bar} />
        </span>
        <span class="took">{duration(span.to - span.from)}</span>
      </Element>
    </li>
  );
}

interface StepsProps {
  runId: string;
  steps: Step[];
  scale: Scale;
  selected: Step | undefined;
}

const StepRows = ({ runId, steps, scale, selected, depth = 1 }: StepsProps & { depth?: number }) => (
  <>
    {steps.map((step) => (
      <Row
        key={`${step.name}\n${step.key}`}
        scale={scale}
        span={scale.spanOf(step)}
        status={stepStatus(step)}
        name={agentStepLabel(step) ?? stepName(step)}
        title={agentStepLabel(step) && stepName(step)}
        note={noteOf(step)}
        href={runLink(runId, { step: step.name, key: step.key })}
        selected={step === selected}
        waits={isWait(step)}
        depth={depth}
      />
    ))}
  </>
);

function StepGroup(props: StepsProps) {
  const { scale, selected } = props;
  const [extra, setExtra] = useState(0);
  const steps = props.steps.toSorted((a, b) => urgency(b.status) - urgency(a.status));
  const failures = steps.filter((step) => isFailure(step.status)).length;
  const shown = steps.filter((step, i) => i < Math.min(failures, FAILURES_SHOWN) + extra || step === selected);
  const spans = steps.map(scale.spanOf);
  const span = { from: Math.min(...spans.map(({ from }) => from)), to: Math.max(...spans.map(({ to }) => to)) };
  const hidden = steps.length - shown.length;
  return (
    <>
      <Row
        scale={scale}
        span={span}
        status={stepStatus(steps[0])}
        name={steps[0].name}
        note={`× ${count(steps.length)}`}
        depth={1}
      />
      <li class="group-summary">
        {summarizeCounts(countByStatus(steps))}
        {hidden > 0 && (
          <button class="link" onClick={() => setExtra(extra + STEPS_PER_CLICK)}>
            Show {Math.min(hidden, STEPS_PER_CLICK)} more
          </button>
        )}
      </li>
      <StepRows {...props} steps={shown} depth={2} />
    </>
  );
}

/** Returns the steps in the order in which they started, with each large group at the place of its first step. */
function groupSteps(steps: Step[]): Step[][] {
  const ordered = steps.toSorted(
    (a, b) => (a.started_at ?? 0) - (b.started_at ?? 0) || (a.seq ?? 1e9) - (b.seq ?? 1e9),
  );
  const byName = new Map<string, Step[]>();
  for (const step of ordered) {
    if (!byName.has(step.name)) byName.set(step.name, []);
    byName.get(step.name)!.push(step);
  }
  return ordered.flatMap((step) => {
    const group = byName.get(step.name)!;
    const foldAbove = agentStepLabel(group[0]) ? FOLD_AGENT_ABOVE : FOLD_ABOVE;
    return group.length <= foldAbove ? [[step]] : group[0] === step ? [group] : [];
  });
}

export function Timeline({ data, selected }: { data: RunData; selected: Step | undefined }) {
  const { run, steps, attempts } = data;
  const end = run.finished_at ?? serverNow();
  const spanOf = (step: Step) => ({ from: step.started_at ?? step.finished_at ?? end, to: endOf(data, step) ?? end });
  const spanOfAttempt = (attempt: Attempt) => ({ from: attempt.started_at || end, to: attempt.ended_at || end });
  const whole = { from: run.created_at, to: end };
  const current = currentWork(data, end);
  const working = steps
    .filter((step) => !isWait(step))
    .map(spanOf)
    .concat(current ?? []);
  const { position, shortened } = timeScale(whole, steps.length ? working : attempts.map(spanOfAttempt));
  const scale = { position, spanOf };
  const [showsAll, setShowsAll] = useState(false);
  const shown = steps.filter((step) => showsAll || step === selected || !isBookkeeping(step));
  const groups = groupSteps(shown);
  const timed = groups.filter((group) => group.length === 1 && wasRetried(group[0])).slice(0, STEPS_TIMED);
  const queued = { from: run.created_at, to: attempts[0]?.started_at || end };
  return (
    <Card title="Timeline" tools={shortened && <span class="muted">Long waits are shortened</span>}>
      <ol class="timeline">
        <Row
          scale={scale}
          span={whole}
          status={displayStatus(run)}
          name={taskName(run) || 'Run'}
          title="Show the run's input and result"
          href={runLink(run.id, { view: 'run' })}
          selected={!selected}
          depth={0}
        />
        <Row scale={scale} span={queued} status="queued" name="Queued" waits depth={1} />
        {(attempts.length > 1 || !steps.length) &&
          attempts
            .slice(-ATTEMPTS_SHOWN)
            .map((attempt) => (
              <Row
                key={attempt.attempt_index}
                scale={scale}
                span={spanOfAttempt(attempt)}
                status={attemptStatus(attempt)}
                name={`Attempt ${attempt.attempt_index + 1}`}
                depth={1}
              />
            ))}
        {groups.map((group) => {
          const Rows = group.length > 1 ? StepGroup : StepRows;
          const key = group.length > 1 ? group[0].name : `${group[0].name}\n${group[0].key}`;
          return (
            <Fragment key={key}>
              <Rows runId={run.id} steps={group} scale={scale} selected={selected} />
              {timed.includes(group) && (
                <li class="group-summary">
                  <StepTime data={data} step={group[0]} />
                </li>
              )}
            </Fragment>
          );
        })}
        {current && <Row scale={scale} span={current} status="running" name="In progress" depth={1} />}
        {shown.length < steps.length && (
          <li class="group-summary">
            <button class="link" onClick={() => setShowsAll(true)}>
              Show {plural(steps.length - shown.length, 'bookkeeping step')}
            </button>
          </li>
        )}
      </ol>
      {data.hasMoreSteps && (
        <Note>
          Showing the first {count(steps.length)} steps by name. To list all steps, run <code>ff steps {run.id}</code>.
        </Note>
      )}
    </Card>
  );
}
