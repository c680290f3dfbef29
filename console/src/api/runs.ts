// Reading and changing runs, and the tasks and queues that they belong to.
import { rawFields } from '../lib/json';
import type { Status } from '../lib/status';
import { call, get, post, type ApiError } from './http';
import { userName } from './session';
import type { Counts, Execution, Failure, Queue, QueueState, RetryPlan, Run, RunDetails, Task } from './types';

export interface RunPage {
  runs: Run[];
  next?: string;
  /** What a search for words has covered. */
  searched?: 'keys' | 'tags' | 'payloads';
  search_behind_ms?: number;
}

export interface StatusCounts {
  counts: Counts;
  /** The statuses whose count is a lower bound. */
  more?: Status[];
}

export interface RetryOptions {
  from_step?: string;
  from_key?: string;
  fresh?: boolean;
  force?: boolean;
  failed_steps?: boolean;
  /** Marks a bulk retry, in which the server skips runs that are no longer wanted. */
  skip_replaced?: boolean;
  /** The server rejects a run that has finished again after this time. */
  finished_at?: number;
  /** Without this option, the server rejects a run that has completed. */
  rerun?: boolean;
  request_id?: string;
}

type Parameters = URLSearchParams | Record<string, string>;
const SEARCH_PATIENCE_MS = 1000;

export const runPath = (idOrKey: string) => `v1/runs/${encodeURIComponent(idOrKey)}`;

/** Parses a run, a step or an attempt, and keeps every digit in the details of its error. */
export function parseWithError<T extends { error?: Failure }>(json: string): T {
  const parsed = JSON.parse(json) as T;
  if (parsed.error) parsed.error.detailsText = rawFields(rawFields(json).get('error')!).get('details');
  return parsed;
}

/** The server examines a bounded number of runs for each page, so this continues past empty pages for a while. */
export async function listRuns(parameters: Parameters, limit: number, abort: AbortSignal, after = '') {
  const query = new URLSearchParams(parameters);
  const deadline = performance.now() + SEARCH_PATIENCE_MS;
  query.set('limit', String(limit));
  for (let page: RunPage; ; after = page.next) {
    if (after) query.set('after', after);
    page = await get<RunPage>(`v1/runs?${query}`, abort);
    if (page.runs.length || !page.next || performance.now() > deadline) return page;
  }
}

export function countRuns(parameters: Parameters, abort: AbortSignal) {
  const query = new URLSearchParams(parameters);
  query.delete('status');
  query.delete('order');
  return get<StatusCounts>(`v1/counts?${query}`, abort);
}

/** The low-level view of a run. Returns undefined if the run doesn't exist. */
export const describeRun = async (execution_id: string, abort: AbortSignal) =>
  (await call<{ execution: Execution } | null>('describe_execution', { execution_id }, abort))?.execution;

export const readServerTime = async (abort: AbortSignal) =>
  (await call<{ now_ms: number }>('server_time_ms', {}, abort)).now_ms;

/** The name for a run's history. It is cut so that it never exceeds the server's limit of 512 bytes. */
const actor = () => [...userName()].slice(0, 128).join('') || 'console';

export const previewRetry = (id: string, options: RetryOptions, abort: AbortSignal) =>
  post<RetryPlan>(`${runPath(id)}/retry`, { ...options, dry_run: true }, abort);
export const retryRun = (id: string, options: RetryOptions = {}) =>
  post(`${runPath(id)}/retry`, { ...options, by: actor() });
/** The server rejects a backoff that began after `retrying_since`. */
export const retryNow = (run: Run, retrying_since = run.retrying_since) =>
  post(`${runPath(run.id)}/retry-now`, { retrying_since });
/** With `status`, the server rejects a run whose status isn't in that comma-separated list. */
export const cancelRun = (id: string, reason: string, status?: string) =>
  post(`${runPath(id)}/cancel`, { reason: reason || 'Cancelled from the console', status });
export const pauseRun = (id: string, reason: string) => post(`${runPath(id)}/pause`, { reason });
/** The server rejects a pause that began after `paused_at`. */
export const unpauseRun = (run: RunDetails, paused_at = run.paused_at) =>
  post<Run>(`${runPath(run.id)}/unpause`, { paused_at });
export const dismissRun = ({ id, finished_at }: Run, reason: string) =>
  post(`${runPath(id)}/dismiss`, { reason, finished_at });
export const editRun = (id: string, changes: object | string) => post(`${runPath(id)}/edit`, changes);
export const changePriority = (id: string, priority: number) =>
  call('change_priority', { execution_id: id, new_priority: priority, source_identity: actor() });

const taskPath = (name: string) => `v1/tasks/${encodeURIComponent(name)}`;

export const pauseTask = (name: string) => post(`${taskPath(name)}/pause`);
export const resumeTask = (name: string, paused_at: number | undefined) =>
  post(`${taskPath(name)}/resume`, { paused_at });
export const setQueueState = ({ lane_id, state: expected_state, paused_at }: Queue, state: QueueState) =>
  call('set_lane_state', { lane_id, expected_state, paused_at, state });

/** Returns null if no worker has registered the task. */
export const findTask = (name: string, abort: AbortSignal) =>
  get<Task>(taskPath(name), abort).catch((error: ApiError) => (error.status === 404 ? null : Promise.reject(error)));
