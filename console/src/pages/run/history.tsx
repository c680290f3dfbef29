// Who did what to a run, and when.
import { call } from '../../api/http';
import { REFRESH, useQuery } from '../../api/live';
import { mayReadAudit } from '../../api/session';
import type { Answered, RunEvent, Step } from '../../api/types';
import { describeSender } from '../../lib/actor';
import { count, firstLine, reasonLine, runName, workerName } from '../../lib/format';
import { link } from '../../lib/route';
import { statusLabel } from '../../lib/status';
import { Card, Note } from '../../ui/layout';
import { formatTime } from '../../ui/time';
import { MAX_EVENTS, type RunData } from './data';
import { describeWait, isSuspension, takesRequest, useClearedBackoffs } from './waits';

interface Entry {
  at: number;
  text: string;
  detail?: string;
}

const RELEASES: Record<string, string> = {
  failed_retry_scheduled: 'Attempt failed',
  suspend: 'Awaiting signal or approval',
  waiting_children: 'Waiting for child runs',
  begin_again: 'Continued as new',
  auto_reclaimed: 'Worker lost',
};
const LABELS: Record<string, string> = {
  released: 'Released by the worker',
  expired: 'Timed out',
  revoked: 'Lease revoked',
  reclaimed: 'Taken over by another worker',
  replay_initiated: 'Retry or rerun requested',
  replayed: 'Retry or rerun requested',
  success: 'Completed',
  signal_satisfied: 'Signal received',
  signal_appended: 'Signal received',
  signal_buffered: 'Signal received early and stored',
  signal_deduped: 'Duplicate signal ignored',
};
/** A reason that is one identifier only repeats the event. */
const isCode = (reason: string) => /^[a-z_]+$/.test(reason);

const MAX_ANSWERS = 1000;
/** The answers that the SDKs treat as an approval. */
const YES = ['yes', 'y', 'ok', 'true', 'approve', 'approved'];
const isYes = (answer: unknown) => YES.includes(String(answer).trim().toLowerCase());
function describeAnswer(answer: unknown): string {
  if (typeof answer === 'object' && answer && '$jwe' in answer) return 'Answered';
  return isYes(answer) ? 'Approved' : 'Rejected';
}
const isAcceptedSignal = (event: RunEvent) => ['satisfied', 'buffered'].includes(event.signal_delivery);

/** An event doesn't name its signal, so the answer to a flow's approval is looked up among the run's answers. */
function useAnswers({ run, events }: RunData): Answered[] {
  const signals = events.filter(isAcceptedSignal).length;
  const args = { execution_id: run.id, state: 'answered', limit: MAX_ANSWERS };
  const load = async (abort: AbortSignal) => {
    if (!signals) return [];
    type Result = { approvals: Answered[]; access?: { actor?: string }[] };
    const { approvals, access } = await call<Result>('list_approvals', args, abort);
    return approvals.map((answer, i) => ({ ...answer, actor: access?.[i]?.actor }));
  };
  return useQuery(`${run.id} ${signals}`, load, REFRESH.onAction).data ?? [];
}

function describeEvent(event: RunEvent, answers: Answered[]): Entry {
  const { at, reason = '', lease_event, source_identity } = event;
  const found = isAcceptedSignal(event) && answers.find((one) => one.answered_at === at && one.by === source_identity);
  if (found) {
    const by = describeSender(found);
    const detail = [by && `by ${by}`, found.comment].filter(Boolean).join(' · ');
    return { at, text: statusLabel(found.answer ?? 'answered'), detail };
  }
  const signal = event.signal_delivery === 'none' ? 'none' : `signal_${event.signal_delivery}`;
  const word =
    [event.operator_event, event.completion, signal, lease_event].find((w) => w && w !== 'none') ?? 'changed';
  const label = word === 'expired' && lease_event === word ? 'Worker lost' : (LABELS[word] ?? statusLabel(word));
  const [, from, to] = /^{"old_priority":(-?\d+),"new_priority":(-?\d+)/.exec(event.details ?? '') ?? [];
  const details = [
    to && `from ${from} to ${to}`,
    source_identity && `by ${reasonLine(source_identity)}`,
    !isCode(reason) && reasonLine(reason),
  ];
  return { at, text: (word === 'released' && RELEASES[reason]) || label, detail: details.filter(Boolean).join(' · ') };
}

function entriesOf({ run, events, steps, attempts }: RunData, answers: Answered[], cleared: Step[]): Entry[] {
  const parent = run.ancestors?.at(-1);
  const created = { at: run.created_at, text: 'Created', detail: parent && `by ${runName(parent)}` };
  const allSteps = [...steps, ...cleared];
  let lastWorker: string | undefined;
  let resumed: string | undefined;
  const describeStart = ({ at, worker_instance_id: worker }: RunEvent): Entry => {
    const detail = worker && worker !== lastWorker ? `on ${workerName(worker)}` : undefined;
    lastWorker = worker;
    const index = attempts.find((attempt) => attempt.started_at === at)?.attempt_index;
    const text = index === undefined ? (resumed ?? 'Resumed') : index ? `Attempt ${index + 1} started` : 'Started';
    resumed = undefined;
    return { at, detail, text };
  };
  const describe = (event: RunEvent): Entry => {
    if (event.lease_event === 'acquired') return describeStart(event);
    if (!isSuspension(event)) return describeEvent(event, answers);
    const wait = describeWait(event.at, allSteps);
    resumed = wait.resumed;
    return { at: event.at, ...wait };
  };
  const fromEvents = events.filter((event) => event.lease_event !== 'renewed' && !event.tag_key).map(describe);
  const fromSteps = steps
    .filter((step) => step.kind === 'signal')
    .flatMap((step): Entry[] => {
      const { name, question, event, signal, status, result, comment, started_at, finished_at } = step;
      const by = describeSender(step);
      const awaited = event ? `Event ${event}` : `${takesRequest({ name, signal }) ? 'Request' : 'Signal'} ${signal}`;
      const answer = question ? describeAnswer(result) : `${awaited} received`;
      const detail = [by && !event && `by ${by}`, comment].filter(Boolean).join(' · ');
      return [
        question ? { at: started_at!, text: 'Approval requested', detail: firstLine(question) } : [],
        status === 'completed' ? { at: finished_at!, text: answer, detail } : [],
        status === 'timed_out'
          ? { at: finished_at!, text: question ? 'Approval timed out' : `${awaited} timed out` }
          : [],
      ].flat();
    });
  return [created, ...fromSteps, ...fromEvents].sort((a, b) => a.at - b.at);
}

export function History({ data }: { data: RunData }) {
  const answers = useAnswers(data);
  const cleared = useClearedBackoffs(data);
  return (
    <Card
      title="History"
      tools={mayReadAudit() && <a href={link('audit', '', { run: data.run.id })}>View in audit log</a>}
    >
      <ol class="history" tabIndex={0} aria-label="Events">
        {entriesOf(data, answers, cleared).map(({ at, text, detail }) => (
          <li>
            <time title={formatTime(at, 'full')}>{formatTime(at, 'dayAndSecond')}</time>
            <span>
              {text} <span class="muted">{detail}</span>
            </span>
          </li>
        ))}
      </ol>
      {data.events.length >= MAX_EVENTS && <Note>Showing the first {count(MAX_EVENTS)} events.</Note>}
    </Card>
  );
}
