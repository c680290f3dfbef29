// Splits the duration of a retried step into running time and backoff.
import { get } from '../../api/http';
import { REFRESH, useQuery } from '../../api/live';
import { runPath } from '../../api/runs';
import type { Step } from '../../api/types';
import { now } from '../../lib/clock';
import { duration } from '../../lib/format';
import { MAX_EVENTS, type RunData } from './data';
import { describeRunning } from './time-spent';

interface EarlierAttempt {
  started_at: number;
  finished_at: number;
  superseded?: boolean;
}

interface Props {
  data: RunData;
  step: Step;
}

export const wasRetried = ({ kind, status, attempts = 0, finished_at }: Step) =>
  kind === 'step' && status !== 'interrupted' && attempts > (finished_at ? 1 : 0);

/**
 * Each retried attempt records its duration, but the last attempt does not. If the run was suspended during the last
 * backoff, that attempt is timed from when the run resumed. Otherwise the sum is a lower bound.
 */
function runningTime({ data: { run, events }, step }: Props, earlier: EarlierAttempt[]) {
  const { started_at = 0, finished_at } = step;
  const failed = earlier.filter((attempt) => !attempt.superseded && attempt.finished_at >= started_at);
  const running = failed.reduce((sum, attempt) => sum + attempt.finished_at - attempt.started_at, 0);
  if (!finished_at) return { running, isExact: failed.length === step.attempts && run.status !== 'running' };
  const resumedAt = events.findLast(({ lease_event, at }) => lease_event === 'acquired' && at <= finished_at)?.at ?? 0;
  const isExact =
    events.length < MAX_EVENTS && failed.length + 1 === step.attempts && resumedAt > failed.at(-1)!.finished_at;
  return { running: running + (isExact ? finished_at - resumedAt : 0), isExact };
}

function useRunningTime({ data, step }: Props) {
  const query = new URLSearchParams({ step: step.name, ...(step.key && { key: step.key }) });
  const path = `${runPath(data.run.id)}/attempts?${query}`;
  const { data: log } = useQuery(
    `${path} ${step.started_at} ${step.attempts}`,
    (abort) => get<{ attempts: EarlierAttempt[] }>(path, abort),
    REFRESH.onAction,
  );
  return log && runningTime({ data, step }, log.attempts);
}

export function StepTime({ data, step }: Props) {
  const time = useRunningTime({ data, step });
  const end = step.finished_at ?? data.run.finished_at ?? now.value;
  const total = end - (step.started_at ?? end);
  if (!time) return <>{duration(total)}</>;
  return <>{`${describeRunning(time)} · ${time.isExact ? '' : 'up to '}${duration(total - time.running)} backoff`}</>;
}
