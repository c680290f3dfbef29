// Loads everything that the run page shows, and reloads it when the run changes.
import { useRef } from 'preact/hooks';
import { ApiError, call, get, request } from '../../api/http';
import { REFRESH, usePolling, useQuery, type Query } from '../../api/live';
import { describeRun, runPath } from '../../api/runs';
import type { Attempt, Execution, RunDetails, RunEvent, Step } from '../../api/types';
import { plainId } from '../../lib/format';
import { rawFields } from '../../lib/json';
import { isFinished } from '../../lib/status';

export const MAX_STEPS = 5000;
export const MAX_EVENTS = 1000;
/** A larger input is loaded once, instead of after every change. */
const LARGE_INPUT = 256 * 1024;
/** The reason for a wait can change without a change to the run, for example when its queue is resumed. */
const WAIT_RELOAD_MS = 4000;

export interface Payload {
  /** Null for binary data. */
  text: string | null | undefined;
  isJson: boolean;
  /** The JSON with which an SDK restores values such as dates. */
  types?: string;
}

export interface ExposedValue {
  name: string;
  /** JSON text. */
  value: string;
  updated_at: number;
}

export interface RunData {
  run: RunDetails;
  execution: Execution;
  input: Payload;
  result: string | null | undefined;
  steps: Step[];
  attempts: Attempt[];
  events: RunEvent[];
  values: ExposedValue[];
  loadedAt: number;
}

export async function loadSteps(id: string, abort: AbortSignal): Promise<Step[]> {
  const steps: Step[] = [];
  for (let more: boolean | undefined = true; more && steps.length < MAX_STEPS;) {
    const last = steps.at(-1);
    const query = new URLSearchParams({ results: 'false' });
    if (last) query.set('after', last.name);
    if (last?.key) query.set('after_key', last.key);
    const page = await get<{ steps: Step[]; more?: boolean }>(`${runPath(id)}/steps?${query}`, abort);
    steps.push(...page.steps);
    more = page.more;
  }
  return steps;
}

function inputOf(fields: Map<string, string>): Payload {
  if (fields.has('text')) return { text: JSON.parse(fields.get('text')!) as string, isJson: false };
  return {
    text: fields.has('input_base64') ? null : fields.get('input'),
    isJson: true,
    types: fields.get('input_types'),
  };
}

/** An input can be edited only before the run starts and after it finishes. */
function reusableInput({ run, input, execution }: RunData, latest?: Execution): Payload | undefined {
  const isUnchanged = latest?.version === execution.version || (run.started_at && !isFinished(run.status));
  return isUnchanged && (input.text?.length ?? 0) > LARGE_INPUT ? input : undefined;
}

async function loadRun(subject: string, previous: RunData | undefined, abort: AbortSignal): Promise<RunData> {
  const notFound = new Error(
    `No run has the ID or key “${subject}”. Finished runs are deleted after their retention period.`,
  );
  // Read the version first, so that a change during the other reads causes another reload.
  const known = previous && (await describeRun(previous.run.id, abort));
  const knownInput = previous && reusableInput(previous, known);
  const path = runPath(previous?.run.id ?? plainId(subject)) + (knownInput ? '?input=false' : '');
  const response = await request(path, { signal: abort }).catch((error: ApiError) => {
    throw error.status === 404 ? notFound : error;
  });
  const body = await response.text();
  const run = JSON.parse(body) as RunDetails;
  const fields = rawFields(body);
  const execution_id = run.id;
  const [execution, steps, attempts, events, exposed] = await Promise.all([
    known ?? describeRun(run.id, abort),
    loadSteps(run.id, abort),
    call<{ attempts: Attempt[] } | null>('list_attempts', { execution_id }, abort),
    call<{ events: RunEvent[] } | null>('list_events', { execution_id, limit: MAX_EVENTS }, abort),
    call<{ values: ExposedValue[] } | null>('read_values', { execution_id }, abort),
  ]);
  if (!execution) throw notFound;
  return {
    run,
    execution,
    steps,
    input: knownInput ?? inputOf(fields),
    result: fields.has('result_base64') ? null : fields.get('result'),
    attempts: attempts?.attempts ?? [],
    events: events?.events ?? [],
    values: exposed?.values ?? [],
    loadedAt: performance.now(),
  };
}

export function useRun(subject: string): Query<RunData> {
  const latest = useRef<RunData>(undefined);
  const query = useQuery(
    subject,
    async (abort) => (latest.current = await loadRun(subject, latest.current, abort)),
    REFRESH.onAction,
  );
  const { data } = query;
  const finished = data && isFinished(data.run.status);
  usePolling(subject, finished ? 5000 : 1000, async (abort) => {
    if (!data) return;
    const isStale = finished !== (data.execution.lifecycle_phase === 'terminal');
    const isDue = !finished && performance.now() - data.loadedAt > WAIT_RELOAD_MS;
    if (isStale || isDue || (await describeRun(data.run.id, abort))?.version !== data.execution.version) query.reload();
  });
  return query;
}
