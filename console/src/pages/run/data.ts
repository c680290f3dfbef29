// Loads everything that the run page shows, and reloads it when the run changes.
import { useRef } from 'preact/hooks';
import { ApiError, call, getText } from '../../api/http';
import { REFRESH, usePolling, useQuery, type Query } from '../../api/live';
import { describeRun, parseWithError, runPath } from '../../api/runs';
import type { Attempt, Execution, Run, RunDetails, RunEvent, Step } from '../../api/types';
import { plainId } from '../../lib/format';
import { rawFields, splitJson } from '../../lib/json';
import { isFinished } from '../../lib/status';
import { findHandler } from './after-failure';

const MAX_STEPS = 5000;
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
  hasMoreSteps: boolean;
  /** The run of the `after_failure` handler. */
  handler: Run | undefined;
  attempts: Attempt[];
  events: RunEvent[];
  values: ExposedValue[];
  loadedAt: number;
}

export async function loadSteps(id: string, abort: AbortSignal) {
  const steps: Step[] = [];
  let hasMoreSteps = true;
  while (hasMoreSteps && steps.length < MAX_STEPS) {
    const last = steps.at(-1);
    const query = new URLSearchParams({ results: 'false' });
    if (last) query.set('after', last.name);
    if (last?.key) query.set('after_key', last.key);
    const page = rawFields(await getText(`${runPath(id)}/steps?${query}`, abort));
    steps.push(...splitJson(page.get('steps')!).map(parseWithError<Step>));
    hasMoreSteps = page.get('more') === 'true';
  }
  return { steps, hasMoreSteps };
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
  const body = await getText(path, abort).catch((error: ApiError) => {
    throw error.status === 404 ? notFound : error;
  });
  const run = parseWithError<RunDetails>(body);
  const fields = rawFields(body);
  const execution_id = run.id;
  // Likewise, a handler that finishes during the other reads must still count as unfinished.
  const handler = await findHandler(run, abort);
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
    ...steps,
    handler,
    input: knownInput ?? inputOf(fields),
    result: fields.has('result_base64') ? null : fields.get('result'),
    attempts: attempts?.attempts ?? [],
    events: events?.events ?? [],
    values: exposed?.values ?? [],
    loadedAt: performance.now(),
  };
}

/** A handler marks the run's steps as undone, which doesn't change the run's version. */
async function hasHandlerChanged({ run, handler }: RunData, abort: AbortSignal) {
  if (!handler || handler.status === 'completed') return false;
  return !isFinished(handler.status) || (await findHandler(run, abort))?.finished_at !== handler.finished_at;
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
    if (isStale || isDue || (await hasHandlerChanged(data, abort))) return query.reload();
    if ((await describeRun(data.run.id, abort))?.version !== data.execution.version) query.reload();
  });
  return query;
}
