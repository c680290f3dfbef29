// Statistics: the period selector, the totals and the charts.
import type { TargetedKeyboardEvent } from 'preact';
import { useState } from 'preact/hooks';
import { get } from '../api/http';
import { useQuery } from '../api/live';
import type { Latency, Stats, Totals } from '../api/types';
import { formatTimeRange } from '../lib/filter';
import { count, duration, HOUR, percent, plural } from '../lib/format';
import { link, route, runsLink } from '../lib/route';
import { BacklogTile } from './backlog';
import { Tabs } from './layout';
import { formatTime } from './time';

const PERIODS = new Map(Object.entries({ '1h': '1 hour', '24h': '24 hours', '7d': '7 days' }));
export const currentPeriod = () => route.value.query.get('period') ?? '1h';

export function PeriodTabs() {
  const { page, subject } = route.value;
  const tabs = [...PERIODS].map(([period, label]) => ({
    label,
    href: link(page, subject, { period }),
    current: period === currentPeriod(),
  }));
  return <Tabs label="Period" tabs={tabs} compact />;
}

/** The server omits the total of a period without runs. */
const NO_RUNS: Totals = { completed: 0, failed: 0, timed_out: 0, retried: 0 };

export function useStats(task = '') {
  const period = currentPeriod();
  const query = new URLSearchParams({ period, ...(task && { task }) });
  return useQuery(`${query}`, async (abort) => {
    if (!PERIODS.has(period)) throw new Error(`Unknown period “${period}”. Use 1h, 24h or 7d.`);
    const stats = await get<Omit<Stats, 'total'> & Partial<Stats>>(`v1/stats?${query}`, abort);
    return { total: NO_RUNS, ...stats };
  });
}

export const failuresIn = (totals: Totals) => totals.failed + totals.timed_out;
export const finishedIn = (totals: Totals) => totals.completed + failuresIn(totals);
export const percentile = (latency: Latency | undefined, name: 'p50_ms' | 'p95_ms') =>
  latency?.count ? duration(latency[name]) : '–';

export function StatTiles({ total, task }: { total: Totals; task?: string }) {
  const failed = failuresIn(total);
  const median = (latency?: Latency) => (latency?.count ? `p50 ${duration(latency.p50_ms)}` : '');
  const tiles = [
    ['Completed', count(total.completed), ''],
    ['Failed', count(failed), total.retried ? plural(total.retried, 'retry', 'retries') : ''],
    ['Failure rate', percent(failed, finishedIn(total)), ''],
    ['Duration p95', percentile(total.duration, 'p95_ms'), median(total.duration)],
    ['Queue delay p95', percentile(total.queue_delay, 'p95_ms'), median(total.queue_delay)],
  ];
  return (
    <dl class="tiles">
      {tiles.map(([name, value, note]) => (
        <div key={name} class={name === 'Failed' && failed ? 'bad' : undefined}>
          <dt>{name}</dt>
          <dd>
            <b>{value}</b> <small>{note}</small>
          </dd>
        </div>
      ))}
      <BacklogTile task={task} />
    </dl>
  );
}

/** The top of the axis: an even, round number at or above `value`. */
function axisTop(value: number): number {
  const magnitude = 10 ** Math.floor(Math.log10(Math.max(1, value)));
  return [1, 2, 3, 4, 6, 8, 10].map((n) => n * magnitude).find((n) => n >= value && n % 2 === 0)!;
}

/** Completed and failed runs in each interval. A bar opens its runs, and the arrow keys move between bars. */
export function ThroughputChart({ stats, task }: { stats: Stats; task?: string }) {
  const { series, interval_ms } = stats;
  const [active, setActive] = useState<number | null>(null);
  const top = axisTop(Math.max(...series.map(finishedIn)));
  const timeStyle = interval_ms > HOUR ? 'dayAndMinute' : 'minute';
  const describe = (point: Stats['series'][number]) =>
    `${formatTime(point.at, timeStyle)}: ${count(point.completed)} completed, ${count(failuresIn(point))} failed`;
  const height = (runs: number) => ({ height: runs ? `max(2px, ${(100 * runs) / top}%)` : 0 });
  const moveFocus = (event: TargetedKeyboardEvent<HTMLElement>) => {
    const bar = event.target as HTMLElement;
    const next = { ArrowLeft: bar.previousElementSibling, ArrowRight: bar.nextElementSibling }[event.key];
    (next as HTMLElement | undefined)?.focus();
  };
  const ticks = [0, 1, 2, 3].map((quarter) => Math.floor((quarter * series.length) / 4));
  return (
    <div class="chart">
      <div class="legend" aria-hidden="true">
        <span class="good">Completed</span>
        <span class="bad">Failed</span>
        <div>
          {active !== null && series[active]
            ? describe(series[active])
            : `Runs per ${interval_ms === 60_000 ? 'minute' : duration(interval_ms)}`}
        </div>
      </div>
      <div class="axis-y" aria-hidden="true">
        {[top, top / 2, 0].map((value) => (
          <span>{count(value)}</span>
        ))}
      </div>
      <div
        class="bars"
        role="group"
        aria-label="Finished runs"
        onKeyDown={moveFocus}
        onMouseLeave={() => setActive(null)}
      >
        {series.map((point, i) => (
          <a
            key={point.at}
            href={runsLink({ task, finished: formatTimeRange(point.at, point.at + interval_ms), children: 'show' })}
            aria-label={describe(point)}
            tabIndex={i === series.length - 1 ? 0 : -1}
            onMouseEnter={() => setActive(i)}
            onFocus={() => setActive(i)}
            onBlur={() => setActive(null)}
          >
            <i class="good" style={height(point.completed)} />
            <i class="bad" style={height(failuresIn(point))} />
          </a>
        ))}
      </div>
      <div class="axis-x" aria-hidden="true">
        {ticks.map((i) => (
          <span style={{ left: `${(100 * i) / series.length}%` }}>
            {series[i] && formatTime(series[i].at, interval_ms > HOUR ? 'day' : 'minute')}
          </span>
        ))}
      </div>
    </div>
  );
}

const MAX_HISTOGRAM_ROWS = 8;

/** The bounds of the server's buckets are consecutive powers of two. Adjacent buckets share a row if there are many. */
export function DurationHistogram({ buckets }: { buckets: NonNullable<Stats['duration_histogram']> }) {
  const size = Math.ceil(buckets.length / MAX_HISTOGRAM_ROWS);
  const rows = Array.from({ length: Math.ceil(buckets.length / size) }, (_, i) => {
    const merged = buckets.slice(i * size, (i + 1) * size);
    const label = `${duration(Math.floor(merged[0].below_ms / 2))} to ${duration(merged.at(-1)!.below_ms)}`;
    return { label, runs: merged.reduce((sum, bucket) => sum + bucket.count, 0) };
  });
  const most = Math.max(...rows.map(({ runs }) => runs));
  return (
    <ul class="histogram">
      {rows.map(({ label, runs }) => (
        <li key={label}>
          <span>{label}</span>
          <span>
            <i style={{ width: runs ? `max(2px, ${(100 * runs) / most}%)` : 0 }} />
          </span>
          <span>{count(runs)}</span>
        </li>
      ))}
    </ul>
  );
}
