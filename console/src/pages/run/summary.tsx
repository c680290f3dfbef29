// The top of the run page: one sentence about the run's status, the way forward, and the run's details.
import { call } from '../../api/http';
import { limitLabel, REFRESH, useQuery } from '../../api/live';
import { unpauseRun } from '../../api/runs';
import { isUnlimited } from '../../api/session';
import type { RunDetails, Step } from '../../api/types';
import { now } from '../../lib/clock';
import { capitalize, count, duration, errorLine, reasonLine, stepName, taskName, workerName } from '../../lib/format';
import { rewordSentence } from '../../lib/reasons';
import { link, runLink, runsLink } from '../../lib/route';
import { appearanceOf, DISMISSALS, displayStatus, isFinished, summarizeCounts } from '../../lib/status';
import { ActionButton, DialogButton } from '../../ui/actions';
import { CopyButton } from '../../ui/copy';
import { Facts, type Fact } from '../../ui/layout';
import { RunId } from '../../ui/run-id';
import { formatTime, RelativeTime, Time } from '../../ui/time';
import { ApprovalButtons, approversOf, awaitsFlowApproval, FLOW_QUESTION } from '../approve';
import { EditLimitDialog } from '../queues/limits';
import { attemptLabel } from '../runs/table';
import { failureHandlerLinks } from './after-failure';
import type { Payload, RunData } from './data';
import { StartButtons } from './edit';
import { describeRunning, describeTimeSpent, timeSpent } from './time-spent';

const Due = ({ text, at }: { text: string; at: number | undefined }) =>
  at ? (
    <>
      {' '}
      {text} <RelativeTime at={at} />.
    </>
  ) : null;

export function countByStatus(steps: Step[]): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const { status, kind } of steps) {
    const label = kind === 'child' && status === 'waiting' ? 'in progress' : status;
    counts[label] = (counts[label] ?? 0) + 1;
  }
  return counts;
}

const flowQuestion = (input: Payload) => (!input.isJson && input.text) || FLOW_QUESTION;

/** Mentions the running time if the run spent most of its life, and at least a second, without a worker. */
function describeCompletion(data: RunData): string {
  const total = data.run.finished_at! - data.run.created_at;
  const spent = timeSpent(data, data.run.finished_at!);
  const wasIdle = total - spent.running > Math.max(1000, spent.running);
  return `Completed in ${duration(total)}${wasIdle ? ` (${describeRunning(spent)})` : ''}`;
}

/** An answer or a signal with a misspelled name is stored without an error. */
function UnreadSignal({ run }: { run: RunDetails }) {
  const { name, count: unread = 0 } = run.unread_signals ?? {};
  const others = unread > 1 && ` and ${count(unread - 1)} more`;
  return name ? (
    <p class="warning">
      The run received “{name}”{others}, but no step is waiting for that name. It may be misspelled, or meant for a
      later step.
    </p>
  ) : null;
}

function Sentence({ data }: { data: RunData }) {
  const { run, steps, execution, input } = data;
  const error = errorLine(run.cause ?? run.error ?? { message: run.reason });
  const inStep = run.step ? ` in step ${stepName(run.step)}` : '';
  const approval = run.approvals?.[0];
  const children = steps.filter((step) => step.kind === 'child');
  if (run.paused && run.status === 'running') return <>Pausing after the running steps have finished</>;
  if (run.paused) return <>{capitalize(rewordSentence(run.why ?? 'paused'))}</>;
  if (run.status === 'completed') return <>{describeCompletion(data)}</>;
  if (run.status === 'failed')
    return (
      <>
        Failed{inStep}: {error}
      </>
    );
  if (run.status === 'cancelled') return <>Cancelled{run.reason && `: ${reasonLine(run.reason)}`}</>;
  if (run.status === 'retrying')
    return (
      <>
        Attempt {attemptLabel(run)} failed{inStep}.<Due text="Next attempt" at={run.resumes_at} />{' '}
        <span class="muted">{error}</span>
      </>
    );
  if (approval)
    return (
      <>
        {approval.question}
        <span class="muted">
          <Due text="Times out" at={approval.due_at} />
        </span>
      </>
    );
  if (awaitsFlowApproval(execution)) return <>{flowQuestion(input)}</>;
  if (run.status === 'sleeping')
    return (
      <>
        Sleeping.
        <Due text="Wakes" at={run.resumes_at} />
      </>
    );
  if (run.status === 'running')
    return (
      <>
        Running{run.worker && ` on ${workerName(run.worker)}`}
        {run.why?.match(/ in isolation after [^;]*/)?.[0]}
      </>
    );
  if (displayStatus(run) === 'awaiting_dependencies') return <>Waiting for earlier steps of its flow</>;
  if (run.status === 'awaiting_children' && children.length && !data.hasMoreSteps)
    return <>Waiting for child runs: {summarizeCounts(countByStatus(children))}</>;
  const why = capitalize(rewordSentence(reasonLine(run.why ?? run.reason ?? run.status)));
  return <>{run.throttled_by ? why.replace(run.throttled_by, limitLabel) : why}</>;
}

function Remedy({ data: { run, execution, steps, input } }: { data: RunData }) {
  const approval = run.approvals?.[0];
  const failedChild = run.status === 'failed' && steps.find((step) => step.child && step.status === 'failed')?.child;
  const button = (href: string, label: string) => (
    <a class="button" href={href}>
      {label}
    </a>
  );
  const approvers = approversOf(approval, steps);
  if (run.paused)
    return (
      <ActionButton scope="operate" class="primary" action={() => unpauseRun(run)} done="The run is unpaused">
        Unpause
      </ActionButton>
    );
  if (approval) return <ApprovalButtons approval={{ run, step: approval, question: approval.question, approvers }} />;
  if (awaitsFlowApproval(execution))
    return (
      <ApprovalButtons approval={{ run, waitpoint: execution.current_waitpoint_id, question: flowQuestion(input) }} />
    );
  if (failedChild) return button(runLink(failedChild), 'View failed child');
  if (run.throttled_by)
    return (
      <DialogButton scope="admin" dialog={<EditLimitDialog name={run.throttled_by} />}>
        Raise limit…
      </DialogButton>
    );
  if (run.status === 'throttled') return button(link('queues'), 'View limits');
  if (run.status === 'paused') return button(link('tasks', run.task), 'View task');
  if (run.status === 'queued') return button(link('workers'), 'View workers');
  if (displayStatus(run) === 'awaiting_dependencies') return button(link('flows', run.flow), 'View flow');
  return null;
}

const TimeSpent = ({ data }: { data: RunData }) => <>{describeTimeSpent(data, data.run.finished_at ?? now.value)}</>;

interface Spend {
  budget_id: string;
  scope_type?: string;
  scope_id?: string;
  used: { dimension: string; amount: number }[];
}

function useCosts(run: RunDetails): Fact[] {
  const { data } = useQuery(
    `${run.id} ${run.finished_at}`,
    async (abort) => (isUnlimited() ? call<{ spends: Spend[] }>('list_spend', { execution_id: run.id }, abort) : null),
    isFinished(run.status) ? REFRESH.onAction : REFRESH.often,
  );
  return (data?.spends ?? []).map((spend) => [
    `Cost (${[spend.scope_type, spend.scope_id].filter(Boolean).join(' ') || `budget ${spend.budget_id.slice(0, 8)}`})`,
    spend.used.map(({ amount, dimension }) => `${count(amount)} ${dimension}`).join(', '),
  ]);
}

export function Summary({ data }: { data: RunData }) {
  const { run } = data;
  const { progress } = run;
  const tags = Object.entries(run.tags ?? {}).map((pair) => pair.join('='));
  const facts: Fact[] = [
    ['Task', run.task && <a href={link('tasks', run.task)}>{taskName(run)}</a>],
    ['Queue', run.queue && run.queue !== run.task && <a href={runsLink({ queue: run.queue })}>{run.queue}</a>],
    ['Dismissed', run.dismissed && (run.dismiss_reason || capitalize(DISMISSALS[run.dismissed] ?? run.dismissed))],
    ...failureHandlerLinks(run, data.handler),
    ['Subject', run.subject && <a href={link('events', '', { subject: run.subject })}>{run.subject}</a>],
    ['Last event', run.event && <a href={link('events', run.event)}>View event</a>],
    ['Created', <Time at={run.created_at} />],
    ['Time', <TimeSpent data={data} />],
    ['Attempt', run.attempt > 0 && attemptLabel({ ...run, step: undefined })],
    ['Priority', run.priority],
    ['Limits', run.limits?.map(limitLabel).join(', ')],
    ['Approvers', approversOf(run.approvals?.[0], data.steps)?.join(', ')],
    [
      'Progress',
      progress && !isFinished(run.status) && (
        <>
          <progress max={100} value={progress.percent ?? 0} aria-label="Progress" /> {progress.message}
        </>
      ),
    ],
    ['Children', run.child_count && `${count(run.finished_child_count ?? 0)} of ${count(run.child_count)} finished`],
    ...useCosts(run),
    [
      'Tags',
      tags.length > 0 &&
        tags.map((tag) => (
          <a class="tag" href={runsLink({ tag })}>
            {tag}
          </a>
        )),
    ],
    ['Retained until', run.retained_until && formatTime(run.retained_until, 'zoned')],
    [
      'ID',
      <span class="run-name">
        <RunId id={run.id} />
        <CopyButton text={run.id} label="Copy ID" />
      </span>,
    ],
  ];
  return (
    <section class="card" aria-label="Summary">
      <div class={`sentence ${appearanceOf(displayStatus(run))[1]}`}>
        <p class={run.status === 'awaiting_approval' ? undefined : 'clamp'}>
          <Sentence data={data} />
        </p>
        <div class="actions">
          <StartButtons run={run} />
          <Remedy data={data} />
        </div>
      </div>
      <UnreadSignal run={run} />
      <Facts facts={facts} />
    </section>
  );
}
