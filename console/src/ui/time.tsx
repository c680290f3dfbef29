// Times, shown as the user prefers: relative, in the browser's zone or in UTC.
import { signal } from '@preact/signals';
import { now } from '../lib/clock';
import { absoluteTime, duration, relativeTime, type TimeStyle } from '../lib/format';

const PREFERENCE_KEY = 'flowfabric-times';
const preference = signal(localStorage.getItem(PREFERENCE_KEY) ?? 'relative');

/** An absolute time in the preferred zone. */
export const formatTime = (at: number, style: TimeStyle) =>
  absoluteTime(at, style, preference.value === 'utc' ? 'UTC' : undefined);

export const None = () => <span class="muted">–</span>;

/** Always relative, so that it fits into a sentence. */
export const RelativeTime = ({ at }: { at: number }) => (
  <time title={formatTime(at, 'full')}>{relativeTime(at, now.value)}</time>
);

export function Time({ at }: { at: number | undefined }) {
  if (!at) return <None />;
  if (preference.value === 'relative') return <RelativeTime at={at} />;
  return <time title={formatTime(at, 'full')}>{formatTime(at, 'dayAndSecond')}</time>;
}

/** Without `to`, the duration keeps growing. */
export const Elapsed = ({ from, to }: { from: number | undefined; to?: number }) =>
  from ? <>{duration((to || now.value) - from)}</> : <None />;

export function TimePreference() {
  const choose = (value: string) => localStorage.setItem(PREFERENCE_KEY, (preference.value = value));
  return (
    <select aria-label="Time format" value={preference.value} onChange={(event) => choose(event.currentTarget.value)}>
      <option value="relative">Relative times</option>
      <option value="local">Local times</option>
      <option value="utc">UTC times</option>
    </select>
  );
}
