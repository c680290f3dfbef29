// Registered workers, and the runs that are on a worker now.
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

interface Worker {
  namespace?: string;
  worker_id: string;
  worker_instance_id: string;
  lanes: string[];
  capabilities: string[];
  last_heartbeat_ms: number;
  registered_at_ms: number;
  host?: string;
  pid?: number;
  sdk?: string;
  app?: string;
  slots?: number;
  tasks?: string[];
  running: number;
}

async function loadWorkers(abort: AbortSignal): Promise<Worker[]> {
  const [{ workers, details }, { executions }] = await Promise.all([
    call<{ workers: Worker[]; details?: Partial<Worker>[] }>('list_workers', { limit: 1000 }, abort),
    call<{ executions: Execution[] }>('query_executions', { public_state: 'active', limit: 1000 }, abort),
  ]);
  return workers.map((worker, i) => ({
    ...worker,
    ...details?.[i],
    running: executions.filter((execution) => execution.worker_instance_id === worker.worker_instance_id).length,
  }));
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

const COLUMNS: Column<Worker>[] = [
  {
    name: 'Worker',
    cell: ({ host, pid, app, sdk, worker_id, worker_instance_id }) => (
      <>
        <div class="truncate" title={worker_instance_id}>
          {host ? [host, pid].filter(Boolean).join(':') : worker_instance_id}
        </div>
        <small class="truncate">{[app, sdk].filter(Boolean).join(' · ') || worker_id}</small>
      </>
    ),
    class: 'title',
  },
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
  return (
    <Page title="Workers" command={['workers']}>
      <div class="card">
        <Loaded query={workers}>
          {(rows) =>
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
