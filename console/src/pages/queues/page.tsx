// Queues, and the limits, budgets and quotas that hold runs back.
import { call } from '../../api/http';
import { overview, REFRESH } from '../../api/live';
import { setQueueState } from '../../api/runs';
import { isUnlimited } from '../../api/session';
import type { Queue } from '../../api/types';
import { duration } from '../../lib/format';
import { runsLink } from '../../lib/route';
import { statusLabel, type Status } from '../../lib/status';
import { ActionButton, Dialog, DialogButton } from '../../ui/actions';
import { BACKLOG, isLowerBound } from '../../ui/backlog';
import { Card, Empty, Loaded, Note, Page } from '../../ui/layout';
import { usePages } from '../../ui/paging';
import { StatusBadge } from '../../ui/status';
import { CountLink, ROWS_PER_CLICK, Table, type Column } from '../../ui/table';
import { None } from '../../ui/time';
import { Budgets, Quotas } from './budgets';
import { Limits } from './limits';
import { TimeToDrain, TrendChart } from './trend';

const PAGE_SIZE = 1000;

interface QueuePage {
  lanes: Queue[];
  pauses?: Pick<Queue, 'lane_id' | 'paused_at'>[];
  next_cursor?: string;
}

const countOf = (queue: string, statuses: Status[]) => {
  const counts = overview.value?.backlog?.queues?.find((entry) => entry.queue === queue)?.counts;
  return statuses.reduce((sum, status) => sum + (counts?.[status] ?? 0), 0);
};

const QueueCount = ({ queue, statuses }: { queue: string; statuses: Status[] }) => (
  <CountLink
    value={countOf(queue, statuses)}
    more={isLowerBound(statuses)}
    href={runsLink({ queue, status: statuses.join() })}
  />
);

/** The size, and below it the runs that a limit or a pause holds back. */
function BacklogCell({ lane_id: queue }: Queue) {
  const total = countOf(queue, BACKLOG);
  const held = (['throttled', 'paused'] as const).filter((status) => countOf(queue, [status]));
  return (
    <span class="stacked backlog-size">
      <QueueCount queue={queue} statuses={BACKLOG} />
      {held.map((status) => (
        <small class="muted">
          {countOf(queue, [status]) === total ? 'all' : <QueueCount queue={queue} statuses={[status]} />} {status}
        </small>
      ))}
    </span>
  );
}

const DrainDialog = ({ queue }: { queue: Queue }) => (
  <Dialog
    title={`Drain queue ${queue.lane_id}?`}
    confirm="Drain queue"
    danger
    onSubmit={async () => (await setQueueState(queue, 'draining'), `Queue ${queue.lane_id} is draining`)}
  >
    <p>
      New submissions to this queue will fail until you resume it, and its scheduled runs will be skipped. Workers
      continue with the runs that are already queued.
    </p>
    <p>To hold runs without rejecting new ones, pause the queue instead.</p>
  </Dialog>
);

function QueueButtons(queue: Queue) {
  const { lane_id: name, state } = queue;
  const isActive = state === 'active';
  return (
    <>
      <ActionButton
        scope="operate"
        subject={name}
        action={() => setQueueState(queue, isActive ? 'paused' : 'active')}
        done={isActive ? `Paused queue ${name}. Its runs wait until you resume it.` : `Resumed queue ${name}`}
      >
        {isActive ? 'Pause' : 'Resume'}
      </ActionButton>
      {state !== 'draining' && (
        <DialogButton scope="operate" subject={name} dialog={<DrainDialog queue={queue} />}>
          Drain…
        </DialogButton>
      )}
    </>
  );
}

function queueColumns(): Column<Queue>[] {
  const { backlog } = overview.value ?? {};
  const trendOf = ({ lane_id }: Queue) => backlog?.trends?.find(({ queue }) => queue === lane_id);
  const longestWait = ({ lane_id }: Queue) => {
    const waits = [...(backlog?.waits ?? []), ...(backlog?.throttled_waits ?? [])]
      .filter(({ queue }) => queue === lane_id)
      .map(({ oldest_ms = 0 }) => oldest_ms);
    if (!waits.length) return <None />;
    return duration(Math.max(...waits)) + (isLowerBound(['queued', 'throttled']) ? '+' : '');
  };
  return [
    {
      name: 'Queue',
      cell: ({ lane_id: queue }) => (
        <a class="name" href={runsLink({ queue })}>
          {queue}
        </a>
      ),
      class: 'title',
    },
    {
      name: 'Status',
      cell: ({ state }) => <StatusBadge status={state === 'active' ? 'ok' : 'paused'} label={statusLabel(state)} />,
      class: 'status',
    },
    { name: 'Backlog', hint: 'The runs that are queued, throttled or paused.', cell: BacklogCell, class: 'number' },
    {
      name: 'Trend',
      hint: 'The size of the backlog over the last 15 minutes at most.',
      cell: (queue) => <TrendChart trend={trendOf(queue)} />,
    },
    {
      name: 'Time to drain',
      hint: 'Estimated from the last two minutes, without paused runs.',
      cell: (queue) => <TimeToDrain trend={trendOf(queue)} />,
    },
    {
      name: 'Longest wait',
      hint: 'How long the oldest queued or throttled run has waited.',
      cell: longestWait,
      class: 'number',
    },
    { name: 'Running', cell: ({ lane_id }) => <QueueCount queue={lane_id} statuses={['running']} />, class: 'number' },
    {
      name: 'Retrying',
      cell: ({ lane_id }) => <QueueCount queue={lane_id} statuses={['retrying']} />,
      class: 'number optional',
    },
    { name: 'Actions', cell: (queue) => <QueueButtons {...queue} />, class: 'actions' },
  ];
}

async function loadQueues(cursor: string | undefined, abort: AbortSignal) {
  const page = await call<QueuePage>('list_lanes', { limit: PAGE_SIZE, cursor }, abort);
  const pausedAt = new Map(page.pauses?.map(({ lane_id, paused_at }) => [lane_id, paused_at]));
  const lanes = page.lanes.map((queue): Queue => ({ ...queue, paused_at: pausedAt.get(queue.lane_id) }));
  const isIdle = ({ lane_id, state }: Queue) => Number(state === 'active' && !countOf(lane_id, BACKLOG));
  // A short list keeps its order, so that its buttons don't move.
  if (lanes.length > ROWS_PER_CLICK) lanes.sort((a, b) => isIdle(a) - isIdle(b));
  return { lanes, next: page.next_cursor };
}

export function QueuesPage() {
  const queues = usePages('queues', loadQueues, REFRESH.seldom);
  const columns = queueColumns();
  return (
    <Page title="Queues & limits" command={['queues']}>
      <Card title="Queues">
        <Loaded query={queues}>
          {({ lanes }) =>
            lanes.length ? (
              <Table label="Queues" rows={lanes} columns={columns} rowKey={(queue) => queue.lane_id} />
            ) : (
              <Empty>No queues yet. A queue is created when you first submit a run to it.</Empty>
            )
          }
        </Loaded>
        {queues.pager}
        {isLowerBound([...BACKLOG, 'running', 'retrying']) && (
          <Note>A + marks a lower bound, because there are too many such runs to count.</Note>
        )}
      </Card>
      {isUnlimited() && (
        <>
          <Limits />
          <Budgets />
          <Quotas />
        </>
      )}
    </Page>
  );
}
