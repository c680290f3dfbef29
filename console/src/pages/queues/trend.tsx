// The chart of a queue's recent backlog, and whether the queue will catch up. The server computes both.
import type { Trend } from '../../api/types';
import { count, duration } from '../../lib/format';
import { None } from '../../ui/time';

const [WIDTH, HEIGHT] = [80, 26];
/** A shorter history fills only the right part of the chart. */
const SPAN_MIN_MS = 60_000;

export function TrendChart({ trend }: { trend?: Trend }) {
  if (!trend || trend.samples.length < 2) return <None />;
  const { samples, direction } = trend;
  const [oldestMs, first] = samples[0];
  const peak = Math.max(1, ...samples.map(([, size]) => size));
  const x = (ageMs: number) => (WIDTH * (1 - ageMs / Math.max(oldestMs, SPAN_MIN_MS))).toFixed(1);
  const line = samples.map(([ageMs, size]) => `${x(ageMs)},${(HEIGHT - 1 - ((HEIGHT - 2) * size) / peak).toFixed(1)}`);
  const [newestMs, last] = samples[samples.length - 1];
  const label = `From ${count(first)} to ${count(last)} runs in the last ${duration(oldestMs)}, at most ${count(peak)}`;
  return (
    <svg class={`trend trend-${direction}`} width={WIDTH} height={HEIGHT} role="img" aria-label={label}>
      <title>{label}</title>
      <polygon points={`${x(oldestMs)},${HEIGHT} ${line.join(' ')} ${x(newestMs)},${HEIGHT}`} />
      <polyline points={line.join(' ')} />
    </svg>
  );
}

export function TimeToDrain({ trend }: { trend?: Trend }) {
  if (!trend || trend.direction === 'empty') return <None />;
  const { direction, drain_ms: ms = 0, more } = trend;
  const rate = `${count(trend.per_minute ?? 0)}/min`;
  // An estimate has no seconds once it exceeds a minute.
  const unit = ms > 60_000 ? 60_000 : 10_000;
  const [text, detail] = {
    draining: [`About ${duration(Math.ceil(ms / unit) * unit)}`, `−${rate}`],
    growing: ['Growing', `+${rate}`],
    steady: ['Not shrinking'],
    stalled: ['Stalled', 'no runs are starting'],
    throttled: ['Held by a limit'],
    paused: ['Paused'],
    unknown: [more ? 'Unknown' : 'Measuring…'],
  }[direction];
  return (
    <span class={`stacked outlook trend-${direction}`}>
      <span>{text}</span> {detail && <small class="muted">{detail}</small>}
    </span>
  );
}
