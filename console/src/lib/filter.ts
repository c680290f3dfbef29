// A filter of runs, and its four forms: the page's URL, the search box, the API's query and the flags of ff.
import { serverNow } from './clock';
import { DAY, HOUR } from './format';
import { STATUSES } from './status';

/** The filters that the search box accepts as `name:value`, with their descriptions. */
export const TERMS = {
  task: 'Runs of a task',
  status: 'Runs with a status',
  error: 'Error type, such as KeyError',
  tag: 'Tag, such as customer=acme',
  created: 'Age or dates, such as 2h or 2030-01-01..2030-01-31',
  finished: 'Age or dates, such as 2h or 2030-01-01..',
  queue: 'Runs in a queue',
  key: 'Exact key',
  limit: 'Runs throttled by a limit',
  parent: 'Children of the run with this ID or key',
  worker: 'Runs that a worker is running or has lost',
  dismissed: 'Whether a run is dismissed: yes or no',
};
const NAMES = ['q', ...Object.keys(TERMS), 'children', 'order', 'sort'];

export type Filter = { [name in Exclude<keyof typeof TERMS, 'tag'> | 'q' | 'children' | 'order' | 'sort']?: string } & {
  tag?: string[];
};

export function filterFromQuery(query: URLSearchParams): Filter {
  const values = NAMES.map((name) => [name, query.get(name)?.trim() || undefined] as const);
  return { ...Object.fromEntries(values), tag: query.getAll('tag').filter(Boolean) };
}

/** Ignoring part of a link would show, and perhaps cancel, more runs than its author meant. */
export function checkQuery(query: URLSearchParams) {
  for (const name of query.keys()) {
    if (name !== 'after' && !NAMES.includes(name))
      throw new Error(`Unknown filter “${name}”. Use one of: ${NAMES.join(', ')}.`);
    if (name !== 'tag' && query.getAll(name).length > 1)
      throw new Error(`The filter “${name}” appears more than once. Give it a single value.`);
  }
}

/* ---- the search box ---- */

export const formatTerm = (name: string, value: string) =>
  `${name}:${/[\s"]/.test(value) ? JSON.stringify(value) : value}`;

export function filterToText(filter: Filter): string {
  const terms = (Object.keys(TERMS) as (keyof typeof TERMS)[]).flatMap((name) =>
    [filter[name] ?? []].flat().map((value) => formatTerm(name, value)),
  );
  return [...terms, filter.q ?? ''].join(' ').trim();
}

/** The quotes enclose the whole value, or the part after the name of a tag. */
function unquote(value: string): string {
  try {
    return value.replace(/^([^\s"=]+=)?(".*)$/s, (_, name = '', quoted: string) => `${name}${JSON.parse(quoted)}`);
  } catch {
    return value;
  }
}

/** A word such as `user:7` is a search word, because keys often contain colons. A later term replaces an earlier one. */
export function filterFromText(text: string): Filter {
  const filter: Filter = {};
  const words: string[] = [];
  for (const [word, name, value] of text.matchAll(/(\w+):((?:[^\s"=]+=)?"(?:\\.|[^"\\])*"|\S*)|\S+/g)) {
    if (!name || !Object.hasOwn(TERMS, name)) words.push(word);
    else if (name === 'tag') (filter.tag ??= []).push(unquote(value));
    else filter[name as 'task'] = unquote(value);
  }
  return { ...filter, q: words.join(' ') };
}

/* ---- the API ---- */

const AGE = /^(\d{1,9})([smhd])$/;
const AGE_UNITS: Record<string, number> = { s: 1000, m: 60_000, h: HOUR, d: DAY };

/** Accepts an age, a date, or two dates or times around `..`. Either end of a range can be left out. */
function timeRange(name: string, text: string): { from?: number; to?: number } {
  const [, amount, unit] = AGE.exec(text) ?? [];
  if (amount) return { from: Math.max(1, serverNow() - Number(amount) * AGE_UNITS[unit]) };
  const invalid = (advice: string) => new Error(`Invalid value “${text}” for ${name}. Enter ${advice}.`);
  const malformed = invalid('a duration, such as 20m or 7d, or dates, such as 2030-01-01..2030-01-31');
  const parse = (end: string, isLast: boolean) => {
    if (!end) return undefined;
    const [, date, day] = /^(\d{4}-\d\d-(\d\d))(?:T|$)/.exec(end) ?? [];
    const time = new Date(end === date ? `${end}T00:00` : end);
    if (end === date && isLast) time.setDate(time.getDate() + 1);
    // Browsers read February 31 as a day in March.
    if (time.getTime() > 0 && new Date(date).getUTCDate() === Number(day)) return time.getTime();
    throw malformed;
  };
  const [first, last = first, extra] = text.split('..');
  if (extra !== undefined || (!first && !last)) throw malformed;
  const [from, to] = [parse(first, false), parse(last, true)];
  if (from && to && from >= to) throw invalid('an end that is after the start, as in 2030-01-01..2030-01-31');
  return { from, to };
}

export const formatTimeRange = (from: number, to: number) =>
  [from, to].map((at) => `${new Date(at).toISOString().slice(0, 16)}Z`).join('..');

/** Children are folded under their parents, unless the filter could be looking for a child. */
export function foldsChildren(filter: Filter): boolean {
  const { children, q, task, error, tag, queue, key, limit, worker, parent } = filter;
  if (parent) return false;
  return children ? children === 'fold' : !(q || task || error || tag?.length || queue || key || limit || worker);
}

function checkChoice(name: string, value: string | undefined, choices: readonly string[]) {
  if (value !== undefined && !choices.includes(value))
    throw new Error(`Unknown ${name} “${value}”. Use one of: ${choices.join(', ')}.`);
}

/** Throws an error that says what to enter if the filter is invalid. */
export function filterToParameters(filter: Filter): URLSearchParams {
  filter.status?.split(',').forEach((status) => checkChoice('status', status, STATUSES));
  checkChoice('value of dismissed', filter.dismissed, ['yes', 'no']);
  checkChoice('order', filter.order, ['newest', 'oldest']);
  checkChoice('value of children', filter.children, ['show', 'fold']);
  const { q, status, task, queue, key, worker, order } = filter;
  const parent = foldsChildren(filter) ? 'none' : filter.parent;
  const values = {
    q,
    status,
    task,
    queue,
    key,
    worker,
    order,
    parent,
    error_type: filter.error,
    throttled_by: filter.limit,
  };
  const parameters = new URLSearchParams();
  for (const [name, value] of Object.entries(values)) if (value) parameters.set(name, value);
  if (filter.dismissed) parameters.set('dismissed', String(filter.dismissed === 'yes'));
  for (const tag of filter.tag ?? []) {
    if (!/^[^=]+=/.test(tag)) throw new Error(`Invalid tag “${tag}”. Enter a name and a value, such as customer=acme.`);
    parameters.append('tag', tag);
  }
  for (const name of ['created', 'finished'] as const) {
    const range = filter[name] ? timeRange(name, filter[name]) : {};
    for (const [end, at] of Object.entries(range)) if (at) parameters.set(`${name}_${end}`, String(at));
  }
  return parameters;
}

/* ---- the command line ---- */

/** Returns null if the flags of ff can't select exactly the same runs. */
export function filterToFlags(filter: Filter): string[] | null {
  const { q, status, task, queue, key, created, finished, tag = [] } = filter;
  if (tag.length > 1 || [created, finished].some((time) => time && !AGE.test(time))) return null;
  return Object.entries({
    search: q,
    status,
    task,
    queue,
    key,
    tag: tag[0],
    'error-type': filter.error,
    'throttled-by': filter.limit,
    worker: filter.worker,
    parent: foldsChildren(filter) ? 'none' : filter.parent,
    dismissed: filter.dismissed,
    newer: created,
    ended: finished,
  }).flatMap(([flag, value]) => (value ? [`--${flag}`, value] : []));
}
