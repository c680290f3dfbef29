// One task: its statistics, its definition and its latest runs.
import { useQuery } from '../../api/live';
import { findTask, listRuns } from '../../api/runs';
import type { Task } from '../../api/types';
import { duration, isFlowTask, plural, taskLabel } from '../../lib/format';
import { link, route, runsLink } from '../../lib/route';
import { Card, Empty, Facts, Loaded, Page, type Fact } from '../../ui/layout';
import { currentPeriod, DurationHistogram, PeriodTabs, StatTiles, ThroughputChart, useStats } from '../../ui/stats';
import { FirstRuns } from '../runs/table';
import { TaskButtons, TaskStatus } from './controls';

const RECENT_RUNS = 10;

const definitionOf = (task: Task): Fact[] => [
  ['Queue', <a href={link('queues')}>{task.queue}</a>],
  ['Workers', <a href={link('workers')}>{plural(task.workers, 'worker')}</a>],
  ['Live definitions', task.deployments.length > 1 && task.deployments.length],
  ['App', task.app],
  ['Retries', `${task.retries}`],
  ['Timeout', task.timeout_ms && duration(task.timeout_ms)],
  ['Deadline', task.deadline_ms && duration(task.deadline_ms)],
  ['Retention', task.retention_ms && duration(task.retention_ms)],
  ['Limits', task.limits.join(', ')],
  ['Schedules', task.schedules.map(({ cron, zone = 'UTC' }) => `${cron} (${zone})`).join(', ')],
  ['Input', Object.keys(task.input_schema?.properties ?? {}).join(', ')],
];

export function TaskPage() {
  const name = route.value.subject;
  const definition = useQuery(name, (abort) => findTask(name, abort));
  const recent = useQuery(name, (abort) => listRuns({ task: name }, RECENT_RUNS, abort));
  const stats = useStats(name);
  const task = definition.data ?? undefined;
  const histogram = stats.data?.duration_histogram ?? [];
  return (
    <Page
      title={taskLabel(name)}
      breadcrumb={<a href={link('tasks')}>Tasks</a>}
      badge={definition.data !== undefined && <TaskStatus name={name} task={task} />}
      actions={
        <>
          <PeriodTabs />
          <TaskButtons name={name} task={task} />
        </>
      }
      command={stats.data && ['stats', '--period', currentPeriod(), '--', name]}
    >
      <section class="card" aria-label="Throughput">
        <Loaded query={stats}>
          {(loaded) => (
            <>
              <StatTiles total={loaded.total} task={name} />
              <ThroughputChart stats={loaded} task={name} />
            </>
          )}
        </Loaded>
      </section>
      <div class="split even">
        <Card title="Duration">
          {histogram.length ? (
            <DurationHistogram buckets={histogram} />
          ) : (
            <Empty>No runs finished in this period.</Empty>
          )}
        </Card>
        <Card title="Definition">
          <Loaded query={definition}>
            {(found) =>
              found ? (
                <Facts facts={definitionOf(found)} />
              ) : isFlowTask(name) ? (
                <Empty>
                  Each flow file defines its own steps. See the <a href={link('flows')}>list of flows</a>.
                </Empty>
              ) : (
                <Empty>
                  No worker has registered “{name}”. Check the name in the <a href={link('tasks')}>list of tasks</a>.
                </Empty>
              )
            }
          </Loaded>
        </Card>
      </div>
      <Card title="Recent runs" tools={<a href={runsLink({ task: name })}>All runs</a>}>
        <Loaded query={recent}>
          {(page) => <FirstRuns page={page} href={runsLink({ task: name })} empty="No runs yet." />}
        </Loaded>
      </Card>
    </Page>
  );
}
