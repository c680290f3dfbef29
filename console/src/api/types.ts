// The API's responses, as far as the console uses them. Times are milliseconds since the epoch.
import type { Status } from '../lib/status';

export type Counts = Partial<Record<Status, number>>;

export interface Failure {
  type?: string;
  message?: string;
  /** JSON text. Only `parseWithError` sets it. */
  detailsText?: string;
}

export interface RunName {
  id: string;
  task?: string;
  key?: string;
  tags?: Record<string, string>;
}

export interface Run extends RunName {
  status: Status;
  /** The low-level state. */
  state: string;
  queue?: string;
  parent?: string;
  flow?: string;
  priority?: number;
  attempt: number;
  max_attempts?: number;
  child_count?: number;
  finished_child_count?: number;
  throttled_by?: string;
  step?: { name: string; key?: string; attempts?: number; max_attempts?: number };
  error?: Failure;
  /** The original exception, if a step or a child caused the failure. */
  cause?: Failure;
  reason?: string;
  /** Why an unsuccessful run is no longer wanted. */
  dismissed?: string;
  progress?: { percent?: number; message?: string };
  approvals?: { name: string; key?: string; question: string; asked_at: number; due_at?: number }[];
  created_at: number;
  started_at?: number;
  finished_at?: number;
  resumes_at?: number;
  retrying_since?: number;
}

export interface RunWarning {
  code: string;
  run: string;
  step?: string;
  key?: string;
  message: string;
  remedy: string;
}

export interface RunDetails extends Run {
  /** The run itself is paused, rather than its task or queue. */
  paused?: boolean;
  paused_at?: number;
  dismiss_reason?: string;
  warnings?: RunWarning[];
  why?: string;
  unread_signals?: { name: string; count: number };
  ancestors?: RunName[];
  retained_until?: number;
  limits?: string[];
  derived_limits?: string[];
  share?: string;
  worker?: string;
  subject?: string;
  /** The ID of the published event that last started or woke the run. */
  event?: string;
}

export interface Step {
  name: string;
  key?: string;
  kind: 'step' | 'sleep' | 'signal' | 'child';
  status: string;
  seq?: number;
  /** Listed only for approvals. */
  result?: unknown;
  attempts?: number;
  error?: Failure;
  signal?: string;
  /** The name and subject of the published event that it listens for. `by` is then the ID of the event. */
  event?: string;
  subject?: string;
  question?: string;
  by?: string;
  actor?: string;
  approvers?: string[];
  comment?: string;
  child?: string;
  unused?: boolean;
  undo?: 'started' | 'completed';
  started_at?: number;
  finished_at?: number;
  due_at?: number;
}

export interface ListedApproval {
  run: string;
  task?: string;
  run_key?: string;
  name: string;
  key?: string;
  question?: string;
  asked_at: number;
  due_at?: number;
  approvers?: string[];
}

export interface Answered extends ListedApproval {
  /** Absent if the answer is encrypted. */
  answer?: 'approved' | 'rejected' | 'timed_out';
  by?: string;
  actor?: string;
  comment?: string;
  answered_at: number;
}

export interface RetryPlan {
  outcome: 'retry' | 'skip' | 'reject';
  reason?: string;
  message?: string;
  /** The server recommends that option. */
  failed_steps?: boolean;
  /** A lease was lost, so a step may have started without being listed. */
  uncertain?: boolean;
  kept?: number;
  repeated?: number;
  fresh?: boolean;
  from_step?: string;
  from_key?: string;
  /** The first failed step, if `from_step` is a later one. */
  alternative_step?: string;
  alternative_key?: string;
  warnings?: RunWarning[];
  more?: boolean;
  runs: (RunName & {
    parent?: string;
    action: 'resume' | 'restart' | 'blocked';
    /** Why a blocked child can't resume. */
    reason?: string;
    kept?: number;
    repeated?: number;
    kept_steps?: { name: string; count: number }[];
    repeated_steps?: { name: string; key?: string; status: string }[];
  })[];
}

export type QueueState = 'active' | 'paused' | 'draining' | 'disabled';

export interface Queue {
  lane_id: string;
  state: QueueState;
  /** When the queue was paused, drained or disabled. */
  paused_at?: number;
}

export interface Task {
  name: string;
  queue: string;
  app?: string;
  paused: boolean;
  paused_at?: number;
  queue_state: QueueState;
  /** The live workers that define the task and serve its queue. */
  workers: number;
  retries: number;
  timeout_ms?: number;
  deadline_ms?: number;
  retention_ms?: number;
  limits: string[];
  schedules: { cron: string; zone?: string }[];
  deployments: { definition: string; workers: number }[];
  input_schema?: Schema;
}

export interface Schema {
  type?: string;
  format?: string;
  contentEncoding?: string;
  description?: string;
  enum?: unknown[];
  anyOf?: Schema[];
  properties?: Record<string, Schema>;
  required?: string[];
}

export interface Latency {
  count: number;
  p50_ms: number;
  p95_ms: number;
}

export interface Totals {
  completed: number;
  failed: number;
  timed_out: number;
  retried: number;
  duration?: Latency;
  queue_delay?: Latency;
}

export interface Stats {
  interval_ms: number;
  total: Totals;
  tasks: (Totals & { task: string })[];
  series: (Totals & { at: number })[];
  duration_histogram?: { below_ms: number; count: number }[];
}

export interface Incident {
  /** A status, `backlog_growing`, `old_snapshot`, or the reason why the runs are stuck. */
  cause: string;
  /** The run that has been stuck longest. Other incidents have none. */
  run?: string;
  count?: number;
  more?: boolean;
  task?: string;
  paused_at?: number;
  queue?: string;
  limit?: string;
  /** The limit's name with the text of its hashed key. */
  label?: string;
  error_type?: string;
  message?: string;
  children?: boolean;
  at?: number;
  oldest_ms?: number;
  per_minute?: number;
}

export interface Trend {
  queue: string;
  size?: number;
  more?: boolean;
  direction: 'empty' | 'paused' | 'unknown' | 'steady' | 'stalled' | 'throttled' | 'growing' | 'draining';
  per_minute?: number;
  drain_ms?: number;
  /** The oldest first. */
  samples: [ageMs: number, size: number][];
}

export interface Overview {
  incidents?: Incident[];
  /** The checks that haven't covered everything. */
  partial?: string[];
  backlog?: {
    tasks?: { task: string; counts: Counts }[];
    queues?: { queue: string; counts: Counts }[];
    waits?: { queue: string; oldest_ms?: number }[];
    throttled_waits?: { queue: string; oldest_ms?: number }[];
    trends?: Trend[];
    more?: boolean;
    lower_bounds?: string[];
  };
  attention: {
    approvals: { question: string; since: number }[];
    approvals_count: number;
    more_approvals: boolean;
    full: {
      kind: 'budget' | 'quota' | 'limit';
      name: string;
      scope?: string;
      dimension?: string;
      used: number;
      limit: number;
      per?: string;
      room_at?: number;
    }[];
    schedules: { name: string; namespace?: string; reason: string; at: number }[];
  };
  newest: unknown[];
}

/* The low-level API uses its own names, and 0 for a time that is not set. */

export interface Execution {
  execution_id: string;
  execution_kind: string;
  version: number;
  replay_count?: number;
  lane_id: string;
  public_state: string;
  blocking_reason: string;
  lifecycle_phase: string;
  current_waitpoint_id?: string;
  worker_instance_id?: string;
  created_at: number;
  started_at: number;
  completed_at: number;
  last_transition_at: number;
  failure_reason?: string;
  tags?: Record<string, string>;
}

export interface Attempt {
  attempt_index: number;
  attempt_state: string;
  started_at: number;
  ended_at: number;
  suspended_at: number;
  resumed_at: number;
  failure_reason?: string;
  failure_category?: string;
}

export interface RunEvent {
  event_id: number;
  at: number;
  lease_event: string;
  lease_epoch: number;
  completion: string;
  operator_event: string;
  signal_delivery: string;
  worker_instance_id?: string;
  source_identity?: string;
  reason?: string;
  /** JSON text. */
  details?: string;
  tag_key?: string;
}
