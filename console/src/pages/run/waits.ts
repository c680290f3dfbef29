// What a run was waiting for when it was suspended. Events don't record that, so it is derived from the steps.
import { get } from '../../api/http';
import { REFRESH, useQuery } from '../../api/live';
import { runPath } from '../../api/runs';
import type { RunEvent, Step } from '../../api/types';
import { stepName } from '../../lib/format';
import type { RunData } from './data';

/** A retry repeats the failed step first, so only the first few steps after it are worth a request each. */
const REPEATED_STEPS_READ = 3;

export interface Wait {
  text: string;
  detail?: string;
  /** Replaces "Resumed" when the wait ends. */
  resumed?: string;
}

export const isSuspension = (event: RunEvent) => event.lease_event === 'released' && event.reason === 'worker_delay';

/** A retry of the run clears the failed step. This returns each of its earlier backoffs as a step that was retrying. */
export function useClearedBackoffs({ run, events, steps }: RunData): Step[] {
  const retries = events
    .filter((event) => event.operator_event === 'replayed' || event.lease_event === 'replay_initiated')
    .map(({ at }) => at);
  const lastRetry = retries.at(-1) ?? -Infinity;
  const repeated = events.some((event) => isSuspension(event) && event.at <= lastRetry)
    ? steps
        .filter(({ kind, started_at = 0 }) => kind === 'step' && started_at >= retries[0])
        .sort((a, b) => a.started_at! - b.started_at!)
        .slice(0, REPEATED_STEPS_READ)
    : [];
  const load = async ({ name, key }: Step, abort: AbortSignal): Promise<Step[]> => {
    const query = new URLSearchParams({ step: name, ...(key && { key }) });
    const { attempts = [] } = await get<{ attempts?: { finished_at: number }[] }>(
      `${runPath(run.id)}/attempts?${query}`,
      abort,
    );
    return attempts.slice(1).flatMap(({ finished_at }, i) => {
      const started_at = attempts[i].finished_at;
      const spansRetry = retries.some((at) => at >= started_at && at < finished_at);
      return spansRetry ? [] : { name, key, kind: 'step', status: 'retrying', started_at, finished_at };
    });
  };
  const { data = [] } = useQuery(
    JSON.stringify([run.id, retries.length, repeated.map(stepName)]),
    async (abort) => (await Promise.all(repeated.map((step) => load(step, abort)))).flat(),
    REFRESH.onAction,
  );
  return data;
}

/** If several steps were open, chooses one in the order in which the server chooses a run's status. */
export function describeWait(at: number, steps: Step[]): Wait {
  const open = steps.filter(
    ({ started_at = Infinity, finished_at = Infinity }) => started_at <= at && at <= finished_at,
  );
  const signal = open.find((step) => step.signal);
  const event = open.find((step) => step.event)?.event;
  const retrying = open.find(
    ({ kind, status, attempts = 0 }) => kind === 'step' && (status === 'retrying' || attempts > 1),
  );
  const throttled = open.find((step) => step.status === 'throttled');
  const sleep = open.find((step) => step.kind === 'sleep');
  if (open.some((step) => step.question)) return { text: 'Awaiting approval' };
  if (signal) return { text: `Awaiting ${takesRequest(signal) ? 'request' : 'signal'} ${signal.signal}` };
  if (event) return { text: `Awaiting event ${event}` };
  if (open.some((step) => step.kind === 'child')) return { text: 'Waiting for child runs' };
  if (retrying) {
    const name = stepName(retrying);
    const isAlone = open.every((step) => stepName(step) === name);
    return {
      text: `Step ${name} failed`,
      detail: 'waiting to retry',
      resumed: isAlone ? `Retrying step ${name}` : undefined,
    };
  }
  if (throttled) return { text: `Step ${stepName(throttled)} held by a limit` };
  return sleep ? { text: 'Sleeping', detail: `in step ${stepName(sleep)}`, resumed: 'Woke up' } : { text: 'Suspended' };
}

/** The SDKs name a wait for a signal after the signal, and a wait for a request `request NAME`. */
export const takesRequest = ({ name, signal }: Pick<Step, 'name' | 'signal'>) =>
  name !== signal && name.startsWith('request ');
