// The first page: throughput, what needs attention, and the latest runs.
import { get } from '../api/http';
import { overview, REFRESH, useQuery } from '../api/live';
import { listRuns } from '../api/runs';
import type { Overview } from '../api/types';
import { link } from '../lib/route';
import { commandLine } from '../ui/copy';
import { Card, Loaded, Page } from '../ui/layout';
import { currentPeriod, PeriodTabs, StatTiles, ThroughputChart, useStats } from '../ui/stats';
import { Value } from '../ui/value';
import { Incidents } from './incidents';
import { FirstRuns } from './runs/table';

const RECENT_RUNS = 8;

function GettingStarted() {
  const commands = [
    `${commandLine(['work', 'greet', '--', 'sed', 's/^/Hello /'])} &`,
    commandLine(['submit', 'greet', '-p', 'Ada', '--wait']),
  ];
  return (
    <Card title="Start your first run">
      <div class="card-body">
        <p>There are no runs yet. To start a worker and submit a run, enter these commands in a terminal:</p>
        <Value text={commands.join('\n')} label="Commands" />
      </div>
    </Card>
  );
}

export function OverviewPage() {
  const stats = useStats();
  // The stream usually delivers the overview first. This request reports why if it can't.
  const first = useQuery(
    'overview',
    async (abort) => overview.peek() ?? get<Overview>('v1/overview?failed=false', abort),
    REFRESH.onAction,
  );
  const recent = useQuery('recent', (abort) => listRuns({ parent: 'none' }, RECENT_RUNS, abort));
  const current = overview.value ? { ...first, data: overview.value, error: '' } : first;
  return (
    <Page title="Overview" actions={<PeriodTabs />} command={stats.data && ['stats', '--period', currentPeriod()]}>
      <Loaded query={current}>
        {(data) => (
          <>
            {!data.newest.length && <GettingStarted />}
            <section class="card" aria-label="Throughput">
              <Loaded query={stats}>
                {(loaded) => (
                  <>
                    <StatTiles total={loaded.total} />
                    <ThroughputChart stats={loaded} />
                  </>
                )}
              </Loaded>
            </section>
            <Incidents overview={data} />
            {data.newest.length > 0 && (
              <Card title="Recent runs" tools={<a href={link('runs')}>All runs</a>}>
                <Loaded query={recent}>
                  {(page) => <FirstRuns page={page} href={link('runs')} empty="No runs yet." />}
                </Loaded>
              </Card>
            )}
          </>
        )}
      </Loaded>
    </Page>
  );
}
