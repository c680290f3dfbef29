// Run statuses, and how the console shows every kind of status.
import type { Counts, Run } from '../api/types';
import { atLeast, capitalize } from './format';

export const UNFINISHED = [
  'running',
  'queued',
  'retrying',
  'throttled',
  'paused',
  'awaiting_approval',
  'awaiting_signal',
  'awaiting_children',
  'sleeping',
  'scheduled',
] as const;
export const UNSUCCESSFUL = ['failed', 'timed_out', 'cancelled', 'skipped'] as const;
export const STATUSES = [...UNFINISHED, ...UNSUCCESSFUL, 'completed'] as const;
export type Status = (typeof STATUSES)[number];

export const isFinished = (status: Status) => !(UNFINISHED as readonly string[]).includes(status);
export const isFailure = (status: string) => status === 'failed' || status === 'timed_out';
export const statusLabel = (status: string) => capitalize(status.replaceAll('_', ' '));

/** The API's `awaiting_children` also covers a step of a flow that waits for earlier steps and has no children. */
export const displayStatus = ({ status, state, flow }: Run) =>
  flow && status === 'awaiting_children' && state === 'waiting_children' ? 'awaiting_dependencies' : status;

export const DISMISSALS: Record<string, string> = {
  manual: 'dismissed by a user',
  cancelled: 'withdrawn by a cancellation',
  superseded: 'superseded by a newer run',
  parent: 'part of a cancelled or dismissed run',
};

export type Tone = 'good' | 'bad' | 'warn' | 'busy' | 'idle';

/** Each status has an icon as well as a color, so that color is never the only signal. */
const APPEARANCES = {
  running: ['play', 'busy'],
  queued: ['circle', 'idle'],
  retrying: ['retry', 'warn'],
  throttled: ['gauge', 'warn'],
  paused: ['pause', 'warn'],
  awaiting_approval: ['approval', 'warn'],
  awaiting_signal: ['bell', 'idle'],
  awaiting_children: ['branch', 'busy'],
  awaiting_dependencies: ['clock', 'idle'],
  sleeping: ['clock', 'idle'],
  scheduled: ['clock', 'idle'],
  waiting: ['clock', 'idle'],
  failed: ['cross', 'bad'],
  timed_out: ['cross', 'bad'],
  cancelled: ['stop', 'idle'],
  skipped: ['stop', 'idle'],
  interrupted: ['warning', 'warn'],
  undone: ['warning', 'warn'],
  withdrawn: ['stop', 'idle'],
  completed: ['check', 'good'],
  ok: ['check', 'good'],
  warning: ['warning', 'warn'],
} as const;

export const appearanceOf = (status: string) => APPEARANCES[status as keyof typeof APPEARANCES] ?? APPEARANCES.queued;

/** The statuses that each low-level state covers, the most common first. */
export const STATUSES_OF_STATE: Record<string, Status[]> = {
  waiting: ['queued', 'paused'],
  delayed: ['scheduled', 'sleeping', 'retrying', 'awaiting_signal', 'awaiting_approval', 'awaiting_children'],
  rate_limited: ['throttled'],
  waiting_children: ['awaiting_children'],
  active: ['running'],
  suspended: ['awaiting_signal', 'awaiting_approval'],
  resumable: ['queued'],
  expired: ['timed_out'],
};

export const total = (counts: Counts = {}, statuses: readonly Status[] = STATUSES) =>
  statuses.reduce((sum, status) => sum + (counts[status] ?? 0), 0);

/** "1 failed, 49 completed", with failures first. */
export const summarizeCounts = (counts: Record<string, number>, lowerBounds: string[] = []) =>
  Object.entries(counts)
    .filter(([, n]) => n)
    .sort(([a], [b]) => urgency(b) - urgency(a))
    .map(([status, n]) => `${atLeast(n, lowerBounds.includes(status))} ${statusLabel(status).toLowerCase()}`)
    .join(', ');

export const urgency = (status: string) => (isFailure(status) ? 2 : status === 'completed' ? 0 : 1);
