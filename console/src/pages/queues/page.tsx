// Queues, and the limits, budgets and quotas that hold runs back.
import { call } from '../../api/http';
import { overview, REFRESH, useQuery } from '../../api/live';
import { setQueueState } from '../../api/runs';
import { isUnlimited } from '../../api/session';
import { duration } from '../../lib/format';
import { runsLink } from '../../lib/route';
import { statusLabel, type Status } from '../../lib/status';
import { ActionButton, Dialog, DialogButton } from '../../ui/actions';
import { Card, Empty, Loaded, Note, Page } from '../../ui/layout';
import { StatusBadge } from '../../ui/status';
import { CountLink, Table, type Column } from '../../ui/table';
import { None } from '../../ui/time';
import { Budgets, Quotas } from './budgets';
import { Limits } from './limits';

interface Queue {
  lane_id: string;
  state: string;
}

const COUNTED: Status[] = ['running', 'queued', 'retrying', 'throttled', 'paused'];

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
  const { backlog, lanes } = overview.value ?? {};
  const countColumn = (status: Status): Column<Queue> => ({
    name: statusLabel(status),
    cell: ({ lane_id: queue }) => (
      <CountLink
        value={backlog?.queues?.find((entry) => entry.queue === queue)?.counts[status]}
        href={runsLink({ queue, status })}
      />
    ),
    class: 'number',
  });
  const longestWait = ({ lane_id }: Queue) => {
    const counted = backlog?.waits?.find((entry) => entry.queue === lane_id);
    // `lanes` covers a backlog of any size, but its `default` also has the runs of other queues.
    const lane = lanes?.find((entry) => entry.lane === lane_id && entry.waiting && lane_id !== 'default');
    return counted || lane ? duration(Math.max(counted?.oldest_ms ?? 0, lane?.oldest_ms ?? 0)) : <None />;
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
    ...COUNTED.map(countColumn),
    {
      name: 'Longest wait',
      hint: 'The age of the oldest run that is waiting now.',
      cell: longestWait,
      class: 'number',
    },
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
        {overview.value?.backlog?.more && (
          <Note>The backlog is too large to count, so its figures are lower bounds.</Note>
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
