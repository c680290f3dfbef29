// Queues, and the limits, budgets and quotas that hold runs back.
import { call } from '../../api/http';
import { overview, REFRESH, useQuery } from '../../api/live';
import { setQueueState } from '../../api/runs';
import { isUnlimited } from '../../api/session';
import { duration } from '../../lib/format';
import { runsLink } from '../../lib/route';
import { statusLabel, type Status } from '../../lib/status';
import { ActionButton, Dialog, DialogButton } from '../../ui/actions';
import { BACKLOG, isLowerBound } from '../../ui/backlog';
import { Card, Empty, Loaded, Note, Page } from '../../ui/layout';
import { StatusBadge } from '../../ui/status';
import { CountLink, Table, type Column } from '../../ui/table';
import { None } from '../../ui/time';
import { Budgets, Quotas } from './budgets';
import { Limits } from './limits';
import { TimeToDrain, TrendChart } from './trend';

interface Queue {
  lane_id: string;
  state: string;
}

const COUNTED: Status[] = [...BACKLOG, 'running', 'retrying'];

const DrainDialog = ({ queue }: { queue: string }) => (
  <Dialog
    title={`Drain queue ${queue}?`}
    confirm="Drain queue"
    danger
    onSubmit={async () => (await setQueueState(queue, 'draining'), `Queue ${queue} is draining`)}
  >
    <p>
      New submissions to this queue will fail until you resume it, and its scheduled runs will be skipped. Workers
      continue with the runs that are already queued.
    </p>
    <p>To hold runs without rejecting new ones, pause the queue instead.</p>
  </Dialog>
);

function QueueButtons({ lane_id: queue, state }: Queue) {
  const isActive = state === 'active';
  return (
    <>
      <ActionButton
        scope="operate"
        subject={queue}
        action={() => setQueueState(queue, isActive ? 'paused' : 'active')}
        done={isActive ? `Paused queue ${queue}. Its runs wait until you resume it.` : `Resumed queue ${queue}`}
      >
        {isActive ? 'Pause' : 'Resume'}
      </ActionButton>
      {state !== 'draining' && (
        <DialogButton scope="operate" subject={queue} dialog={<DrainDialog queue={queue} />}>
          Drain…
        </DialogButton>
      )}
    </>
  );
}

function queueColumns(): Column<Queue>[] {
  const { backlog } = overview.value ?? {};
  const trendOf = ({ lane_id }: Queue) => backlog?.trends?.find(({ queue }) => queue === lane_id);
  const countColumn = (name: string, statuses: Status[]): Column<Queue> => ({
    name,
    cell: ({ lane_id: queue }) => {
      const counts = backlog?.queues?.find((entry) => entry.queue === queue)?.counts;
      return (
        <CountLink
          value={statuses.reduce((sum, status) => sum + (counts?.[status] ?? 0), 0)}
          more={isLowerBound(statuses)}
          href={runsLink({ queue, status: statuses.join() })}
        />
      );
    },
    class: 'number',
  });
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
        <a class="truncate" href={runsLink({ queue })}>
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
    { ...countColumn('Backlog', BACKLOG), hint: 'The runs that are queued, throttled or paused.' },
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
    ...COUNTED.map((status) => countColumn(statusLabel(status), [status])),
    { name: 'Actions', cell: (queue) => <QueueButtons {...queue} />, class: 'actions' },
  ];
}

export function QueuesPage() {
  const queues = useQuery(
    'queues',
    (abort) => call<{ lanes: Queue[] }>('list_lanes', { limit: 1000 }, abort),
    REFRESH.seldom,
  );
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
        {isLowerBound(COUNTED) && <Note>A + marks a lower bound, because there are too many such runs to count.</Note>}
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
