// Every task that is registered or has recent runs, with its statistics, backlog and workers.
import { useState } from 'preact/hooks';
import { get } from '../../api/http';
import { overview, useQuery } from '../../api/live';
import type { Counts, Stats, Task, Totals } from '../../api/types';
import { count, percent, taskLabel } from '../../lib/format';
import { link, runsLink } from '../../lib/route';
import { total, type Status } from '../../lib/status';
import { Empty, Loaded, Note, Page } from '../../ui/layout';
import { currentPeriod, failuresIn, finishedIn, percentile, PeriodTabs, useStats } from '../../ui/stats';
import { CountLink, Table, type Column } from '../../ui/table';
import { None } from '../../ui/time';
import { isLowerBound } from '../../ui/backlog';
import { TaskButtons, TaskStatus } from './controls';

/** Runs that could be running now, or will be once their backoff ends. */
const BACKLOG: Status[] = ['queued', 'retrying', 'throttled', 'paused'];

interface Row {
  name: string;
  task?: Task;
  totals?: Totals;
  counts?: Counts;
}

async function loadTasks(abort: AbortSignal): Promise<Task[]> {
  const tasks: Task[] = [];
  for (let after: string | undefined = ''; after !== undefined;) {
    const query = new URLSearchParams({ limit: '1000', ...(after && { after }) });
    const page: { tasks: Task[]; next?: string } = await get(`v1/tasks?${query}`, abort);
    tasks.push(...page.tasks);
    after = page.next;
  }
  return tasks;
}

function mergeRows(tasks: Task[], stats: Stats | undefined): Row[] {
  const rows = new Map<string, Row>();
  const add = (name: string, fields: Omit<Row, 'name'>) =>
    name && rows.set(name, { ...rows.get(name), name, ...fields });
  for (const task of tasks) add(task.name, { task });
  for (const totals of stats?.tasks ?? []) add(totals.task, { totals });
  for (const { task, counts } of overview.value?.backlog?.tasks ?? []) add(task, { counts });
  return [...rows.values()].sort((a, b) => a.name.localeCompare(b.name));
}

function FailureRate({ name, totals }: Row) {
  if (!totals || !finishedIn(totals)) return <None />;
  if (!failuresIn(totals)) return <span class="muted">0%</span>;
  return (
    <a class="bad" href={runsLink({ task: name, status: 'failed,timed_out', finished: currentPeriod() })}>
      {percent(failuresIn(totals), finishedIn(totals))}
    </a>
  );
}

const COLUMNS: Column<Row>[] = [
  {
    name: 'Task',
    sortBy: ({ name }) => taskLabel(name),
    cell: ({ name }) => (
      <a class="name" href={link('tasks', name)}>
        {taskLabel(name)}
      </a>
    ),
    class: 'title',
  },
  { name: 'Status', cell: ({ name, task }) => <TaskStatus name={name} task={task} />, class: 'status' },
  {
    name: 'Finished',
    sortBy: ({ totals }) => (totals ? finishedIn(totals) : 0),
    cell: ({ totals }) => (totals && finishedIn(totals) ? count(finishedIn(totals)) : <None />),
    class: 'number',
  },
  {
    name: 'Failure rate',
    sortBy: ({ totals }) => (totals && finishedIn(totals) ? failuresIn(totals) / finishedIn(totals) : -1),
    cell: (row) => <FailureRate {...row} />,
    class: 'number',
  },
  {
    name: 'p50',
    sortBy: ({ totals }) => totals?.duration?.p50_ms ?? -1,
    cell: ({ totals }) => (totals?.duration?.count ? percentile(totals.duration, 'p50_ms') : <None />),
    class: 'number',
  },
  {
    name: 'p95',
    sortBy: ({ totals }) => totals?.duration?.p95_ms ?? -1,
    cell: ({ totals }) => (totals?.duration?.count ? percentile(totals.duration, 'p95_ms') : <None />),
    class: 'number',
  },
  {
    name: 'Backlog',
    sortBy: ({ counts }) => total(counts, BACKLOG),
    cell: ({ name, counts }) => (
      <CountLink
        value={total(counts, BACKLOG)}
        more={isLowerBound(BACKLOG)}
        href={runsLink({ task: name, status: BACKLOG.join() })}
      />
    ),
    class: 'number',
  },
  {
    name: 'Workers',
    cell: ({ task }) => (task ? <CountLink value={task.workers} href={link('workers')} /> : <None />),
    class: 'number',
  },
  { name: 'Actions', cell: (row) => <TaskButtons name={row.name} task={row.task} />, class: 'actions' },
];

export function TasksPage() {
  const [search, setSearch] = useState('');
  const tasks = useQuery('tasks', loadTasks);
  const stats = useStats();
  const actions = (
    <>
      <input
        type="search"
        aria-label="Filter tasks"
        placeholder="Filter tasks"
        onInput={(event) => setSearch(event.currentTarget.value)}
      />
      <PeriodTabs />
    </>
  );
  const table = (registered: Task[], loaded: Stats) => {
    const rows = mergeRows(registered, loaded).filter(({ name }) =>
      taskLabel(name).toLowerCase().includes(search.toLowerCase()),
    );
    if (!rows.length)
      return (
        <Empty>{search ? 'No matching tasks.' : 'No tasks yet. A worker registers its tasks when it starts.'}</Empty>
      );
    return (
      <>
        <Table label="Tasks" rows={rows} columns={COLUMNS} rowKey={(row) => row.name} />
        {isLowerBound(BACKLOG) && <Note>A + marks a lower bound, because there are too many such runs to count.</Note>}
      </>
    );
  };
  return (
    <Page title="Tasks" actions={actions} command={['tasks']}>
      <div class="card">
        <Loaded query={tasks}>
          {(registered) => <Loaded query={stats}>{(loaded) => table(registered, loaded)}</Loaded>}
        </Loaded>
      </div>
    </Page>
  );
}
