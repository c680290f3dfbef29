// Registered workers, recently crashed ones, and the runs that are on a worker now.
import { call } from '../api/http';
import { useQuery } from '../api/live';
import { listRuns } from '../api/runs';
import type { Execution } from '../api/types';
import { count } from '../lib/format';
import { link, runsLink } from '../lib/route';
import { Card, Empty, Loaded, Page } from '../ui/layout';
import { Table, type Column } from '../ui/table';
import { Time } from '../ui/time';
import { Meter } from './queues/limits';
import { RunTable } from './runs/table';

const TASKS_LISTED = 12;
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
}

async function loadWorkers(abort: AbortSignal): Promise<Listing> {
  const [{ workers, details, versions, lost }, { executions }] = await Promise.all([
    call<Listing>('list_workers', { limit: 1000 }, abort),
    call<{ executions: Execution[] }>('query_executions', { public_state: 'active', limit: 1000 }, abort),
  ]);
  const live = workers.map((worker, i) => ({
    ...worker,
    ...details?.[i],
    version: versions?.[i],
    running: executions.filter((execution) => execution.worker_instance_id === worker.worker_instance_id).length,
  }));
  return { workers: live, lost };
}

function Abilities({ tasks = [], lanes, capabilities }: Worker) {
  return (
    <div class="tags">
      {tasks.slice(0, TASKS_LISTED).map((task) => (
        <a class="tag" href={link('tasks', task)}>
          {task}
        </a>
      ))}
      {tasks.length > TASKS_LISTED && <small>and {count(tasks.length - TASKS_LISTED)} more</small>}
      {!tasks.length && <span class="truncate">Queues: {lanes.join(', ')}</span>}
      {capabilities.length > 0 && <small>Capabilities: {capabilities.join(', ')}</small>}
    </div>
  );
}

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
];

const COLUMNS: Column<Worker>[] = [
  ...IDENTITY_COLUMNS,
  { name: 'Tasks', cell: (worker) => <Abilities {...worker} />, class: 'fill' },
  {
    name: 'Running',
    cell: ({ running, slots }) => (slots ? <Meter used={running} max={slots} unit="slots" /> : count(running)),
  },
  { name: 'Last seen', cell: (worker) => <Time at={worker.last_heartbeat_ms} />, class: 'number' },
  { name: 'Started', cell: (worker) => <Time at={worker.registered_at_ms} />, class: 'number optional' },
];

export function WorkersPage() {
  const workers = useQuery('workers', loadWorkers);
  const running = useQuery('running', (abort) => listRuns({ status: 'running' }, RUNS_LISTED, abort));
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
      </div>
      {lost.length > 0 && (
        <Card title="Recently crashed">
          <Table
            label="Crashed workers"
            rows={lost}
            columns={LOST_COLUMNS}
            rowKey={(row) => `${row.worker_instance_id}/${row.lost_at}`}
          />
        </Card>
      )}
      <Card
        title="Running now"
        tools={<a href={runsLink({ status: 'running', children: 'show' })}>All running runs</a>}
      >
        <Loaded query={running}>
          {({ runs }) => (runs.length ? <RunTable runs={runs} /> : <Empty>Nothing is running.</Empty>)}
        </Loaded>
      </Card>
    </Page>
  );
}
