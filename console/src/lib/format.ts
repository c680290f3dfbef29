// Formats durations, times, numbers and names.
import type { Failure, RunName } from '../api/types';
import { labelEncrypted } from './encrypted';
import { reasonWords } from './reasons';

export const HOUR = 3_600_000;
export const DAY = 24 * HOUR;
const UNITS: [ms: number, name: string][] = [
  [DAY, 'd'],
  [HOUR, 'h'],
  [60_000, 'min'],
  [1000, 's'],
];

/** 850 ms, 4.2 s, 3 min 20 s, 2 h 5 min, 3 d */
export function duration(ms: number): string {
  if (ms < 1000) return `${Math.max(0, Math.round(ms))} ms`;
  if (ms < 10_000) return `${(ms / 1000).toFixed(1)} s`;
  const index = UNITS.findIndex(([size]) => ms >= size);
  const [size, name] = UNITS[index];
  const whole = Math.floor(ms / size);
  const smaller = UNITS[index + 1];
  const rest = smaller && whole < 10 ? Math.floor((ms % size) / smaller[0]) : 0;
  return rest ? `${whole} ${name} ${rest} ${smaller[1]}` : `${whole} ${name}`;
}

/** "in 5 min" or "5 min ago". Future times are rounded, so that a 7-day timeout that was just set reads "in 7 d". */
export function relativeTime(at: number, now: number): string {
  const ms = Math.abs(at - now);
  if (ms < 1500) return 'now';
  const [size, name] = UNITS.find(([size]) => ms >= size)!;
  return at > now ? `in ${Math.round(ms / size)} ${name}` : `${Math.floor(ms / size)} ${name} ago`;
}

const formats = new Map<string, Intl.DateTimeFormat>();
const CLOCK = { hour: '2-digit', minute: '2-digit' } as const;
const DATE = { month: 'short', day: 'numeric' } as const;
const STYLES = {
  minute: CLOCK,
  second: { ...CLOCK, second: '2-digit' },
  millisecond: { ...CLOCK, second: '2-digit', fractionalSecondDigits: 3 },
  day: DATE,
  dayAndMinute: { ...DATE, ...CLOCK },
  dayAndSecond: { ...DATE, ...CLOCK, second: '2-digit' },
  zoned: { ...DATE, ...CLOCK, timeZoneName: 'short' },
  full: { year: 'numeric', ...DATE, ...CLOCK, second: '2-digit', timeZoneName: 'short' },
} as const;
export type TimeStyle = keyof typeof STYLES;

/** Without `timeZone`, uses the browser's. */
export function absoluteTime(at: number, style: TimeStyle, timeZone?: string): string {
  const key = `${style} ${timeZone}`;
  try {
    if (!formats.has(key))
      formats.set(key, new Intl.DateTimeFormat('en', { ...STYLES[style], hourCycle: 'h23', timeZone }));
    return formats.get(key)!.format(at);
  } catch {
    return '–'; // a zone that this browser lacks, or a time beyond its calendar
  }
}

/** The value of a `datetime-local` field. */
export const toLocalField = (at: number) =>
  new Date(at - new Date(at).getTimezoneOffset() * 60_000).toISOString().slice(0, 16);

export const count = (n: number) => n.toLocaleString('en');
export const atLeast = (n: number, more: boolean | undefined) => count(n) + (more ? '+' : '');
export const plural = (n: number, one: string, many = `${one}s`) => `${count(n)} ${n === 1 ? one : many}`;
export const capitalize = (text: string) => text.charAt(0).toUpperCase() + text.slice(1);
export const asSentence = (text: string) => (/[.!?]$/.test(text) ? text : `${text}.`);
export const firstLine = (text = '') => labelEncrypted(text).slice(0, 400).split('\n', 1)[0];
export const reasonLine = (reason?: string) => reasonWords(firstLine(reason));

export function percent(part: number, whole: number): string {
  if (!whole) return '–';
  const value = (100 * part) / whole;
  if (part && value < 0.1) return '<0.1%';
  return `${value % 1 ? Math.min(99.9, value).toFixed(1) : value}%`;
}

export function byteSize(n: number): string {
  if (n < 1024) return `${n} B`;
  return n < 2 ** 20 ? `${(n / 1024).toFixed(1)} KiB` : `${(n / 2 ** 20).toFixed(1)} MiB`;
}

/** "1m=500 1h=9000" becomes "500 per 1m, 9000 per 1h". */
export const rateLimit = (per = '') =>
  Array.from(per.matchAll(/([^\s,=]+)=(\d+)/g), ([, window, starts]) => `${starts} per ${window}`).join(', ');

/** Converts the low-level API's ID to the form that the console and the command line show. */
export const plainId = (id: string) => id.replace(/^\{fp:(\d+)\}:/, '$1.');
export const isRunId = (text: string) => /^\d+\.[0-9a-f-]{36}$/i.test(plainId(text));

/** All steps of flow files share two tasks, and have their names in a tag. */
export const taskName = (run: Omit<RunName, 'id'>) => run.tags?.['flow.step'] || run.task || '';
const FLOW_TASK_LABELS = new Map([
  ['ff-flow', 'Flow steps'],
  ['ff-approval', 'Flow approvals'],
]);
export const isFlowTask = (task: string) => FLOW_TASK_LABELS.has(task);
export const taskLabel = (task: string) => FLOW_TASK_LABELS.get(task) ?? task;
export const runName = (run: RunName) => run.key || taskName(run) || run.id;
export const stepName = (step: { name: string; key?: string }) => (step.key ? `${step.name} ${step.key}` : step.name);

/** The SDKs' workers have IDs of the form `host/pid/random`. */
export const workerName = (id: string) => id.replace(/^([^/]+)\/(\d+)\/[^/]+$/, '$1:$2');

/** Removes the module from the class that starts an error message, as in `shop.errors.Declined: no funds`. */
export const withoutModule = (line: string) => line.replace(/^(?:[a-z_]\w*\.)+(?=[A-Z]\w*(?:: |$))/, '');

/** Removes the last line of a step's error, from which an SDK restores the exception. It isn't meant for people. */
export const withoutSavedFields = (message: string) => message.replace(/\nalso: saved fields .*$/, '');

const STEP_FAILED = /^StepFailed: (.*?): (?=[A-Za-z_][\w.<>]*(?:: |$))/;

/** "KeyError: 'email'", without the traceback. The cause of a `StepFailed` comes first, and then its steps. */
export function errorLine(error: Failure): string {
  const type = reasonWords(error.type);
  let line = withoutModule(reasonLine(error.message));
  const steps: string[] = [];
  for (let wrapper; (wrapper = STEP_FAILED.exec(line)); line = withoutModule(line.slice(wrapper[0].length)))
    steps.push(wrapper[1]);
  if (steps.length) return `${reasonWords(line)} (in ${steps.join(' › ')})`;
  return !type || line.includes(type) ? line : line ? `${type}: ${line}` : type;
}
