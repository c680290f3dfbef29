// Registered workers, recently crashed ones, and the runs that are on a worker now.
import { useState } from 'preact/hooks';
import { call } from '../api/http';
import { useQuery } from '../api/live';
import { listRuns } from '../api/runs';
import type { Execution } from '../api/types';
import { atLeast, count } from '../lib/format';
import { link, runsLink } from '../lib/route';
import { Card, Empty, Loaded, Note, Page } from '../ui/layout';
import { usePages } from '../ui/paging';
import { Table, type Column } from '../ui/table';
import { Time } from '../ui/time';
import { Meter } from './queues/limits';
import { FirstRuns } from './runs/table';

const PAGE_SIZE = 1000;
/** The server returns this many crashed workers. */
const LOST_LISTED = 20;
const TAGS_LISTED = 12;
const RUNS_LISTED = 20;
const VERSION_DIGITS = 8;
const LOSSES: Record<string, string> = {
  crashed: 'The process exited',
  frozen: 'The process froze',
  expired: 'Heartbeats stopped',
};

interface Identity {
  worker_id?: string;
  worker_instance_id: string;
  host?: string;
  pid?: number;
  sdk?: string;
  app?: string;
  version?: string;
}

interface LostWorker extends Identity {
  reason: string;
  lost_at: number;
}

interface Listing {
  workers: Worker[];
  details?: Partial<Worker>[];
  versions?: string[];
  lost?: LostWorker[];
  cursor?: string;
}

interface Worker extends Identity {
  namespace?: string;
  lanes: string[];
  capabilities: string[];
  last_heartbeat_ms: number;
  registered_at_ms: number;
  slots?: number;
  tasks?: string[];
  running: number;
  /** There are too many running runs to count them all. */
  isLowerBound: boolean;
}

async function loadWorkers(after: string | undefined, abort: AbortSignal) {
  type Active = { executions: Execution[]; next_cursor?: string };
  const [{ workers, details, versions, lost = [], cursor }, { executions, next_cursor }] = await Promise.all([
    call<Listing>('list_workers', { limit: PAGE_SIZE, after }, abort),
    call<Active>('query_executions', { public_state: 'active', limit: PAGE_SIZE }, abort),
  ]);
  const live = workers.map((worker, i) => ({
    ...worker,
    ...details?.[i],
    version: versions?.[i],
    running: executions.filter((execution) => execution.worker_instance_id === worker.worker_instance_id).length,
    isLowerBound: Boolean(next_cursor),
  }));
  return { workers: live, lost, next: cursor };
}

function Tags({ names, linkOf }: { names: string[]; linkOf: (name: string) => string }) {
  const [limit, setLimit] = useState(TAGS_LISTED);
  return (
    <>
      {names.slice(0, limit).map((name) => (
        <a class="tag" href={linkOf(name)}>
          {name}
        </a>
      ))}
      {names.length > limit && (
        <button class="link" onClick={() => setLimit(Infinity)}>
          Show {count(names.length - limit)} more
        </button>
      )}
    </>
  );
}

const Abilities = ({ tasks = [], lanes, capabilities }: Worker) => (
  <>
    {tasks.length > 0 && (
      <div class="tags" role="group" aria-label="Tasks">
        <small>Tasks</small>
        <Tags names={tasks} linkOf={(task) => link('tasks', task)} />
      </div>
    )}
    {lanes.length > 0 && (
      <div class="tags" role="group" aria-label="Queues">
        <small>Queues</small>
        <Tags names={lanes} linkOf={(queue) => runsLink({ queue })} />
      </div>
    )}
    {capabilities.length > 0 && <small>Capabilities: {capabilities.join(', ')}</small>}
  </>
);

function RunningRuns({ worker_instance_id: worker, running, slots, isLowerBound }: Worker) {
  const usage =
    slots && !isLowerBound ? <Meter used={running} max={slots} unit="slots" /> : atLeast(running, isLowerBound);
  return running || isLowerBound ? <a href={runsLink({ worker, status: 'running' })}>{usage}</a> : <>{usage}</>;
}

/** The time spares the server from examining newer runs. */
const lostRunsLink = ({ worker_instance_id: worker, lost_at }: LostWorker) =>
  runsLink({ worker, created: `..${new Date(lost_at + 1).toISOString()}` });

const IDENTITY_COLUMNS: Column<Identity>[] = [
  {
    name: 'Worker',
    cell: ({ host, pid, app, sdk, worker_id, worker_instance_id }) => (
      <>
        <div class="name" title={worker_instance_id}>
          {host ? [host, pid].filter(Boolean).join(':') : worker_instance_id}
        </div>
        <small class="name">{[app, sdk].filter(Boolean).join(' · ') || worker_id}</small>
      </>
    ),
    class: 'title',
  },
  {
    name: 'Version',
    cell: ({ version }) =>
      version && <code title="A hash of the worker’s task definitions">{version.slice(0, VERSION_DIGITS)}</code>,
    class: 'optional',
  },
];

const LOST_COLUMNS: Column<LostWorker>[] = [
  ...IDENTITY_COLUMNS,
  { name: 'Cause', cell: ({ reason }) => LOSSES[reason] ?? reason, class: 'fill' },
  { name: 'When', cell: (worker) => <Time at={worker.lost_at} />, class: 'number' },
  {
    name: 'Actions',
    cell: (worker) => (
      <a class="button" href={lostRunsLink(worker)}>
        View its runs
      </a>
    ),
    class: 'actions',
  },
];

const COLUMNS: Column<Worker>[] = [
  ...IDENTITY_COLUMNS,
  { name: 'Serves', cell: (worker) => <Abilities {...worker} />, class: 'fill' },
  { name: 'Running', cell: (worker) => <RunningRuns {...worker} /> },
  { name: 'Last seen', cell: (worker) => <Time at={worker.last_heartbeat_ms} />, class: 'number' },
  // A worker registers again after an outage, so this is not the start of its process.
  { name: 'Connected', cell: (worker) => <Time at={worker.registered_at_ms} />, class: 'number optional' },
];

export function WorkersPage() {
  const workers = usePages('after', loadWorkers);
  const running = useQuery('running', (abort) => listRuns({ status: 'running' }, RUNS_LISTED, abort));
  const allRunning = runsLink({ status: 'running', children: 'show' });
  const lost = workers.data?.lost ?? [];
  return (
    <Page title="Workers" command={['workers']}>
      <div class="card">
        <Loaded query={workers}>
          {({ workers: rows }) =>
            rows.length ? (
              <Table
                label="Workers"
                rows={rows}
                columns={COLUMNS}
                rowKey={(row) => `${row.namespace}/${row.worker_instance_id}`}
              />
            ) : (
              <Empty>
                No registered workers. A worker can run tasks without registering, and its runs appear below.
              </Empty>
            )
          }
        </Loaded>
        {workers.pager}
      </div>
      {lost.length > 0 && (
        <Card title="Recently crashed">
          <Table
            label="Crashed workers"
            rows={lost}
            columns={LOST_COLUMNS}
            rowKey={(row) => `${row.worker_instance_id}/${row.lost_at}`}
          />
          {lost.length === LOST_LISTED && <Note>Showing the last {LOST_LISTED} crashes.</Note>}
        </Card>
      )}
      <Card title="Running now" tools={<a href={allRunning}>All running runs</a>}>
        <Loaded query={running}>
          {(page) => <FirstRuns page={page} href={allRunning} empty="Nothing is running." />}
        </Loaded>
      </Card>
    </Page>
  );
}
