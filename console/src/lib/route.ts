// The current page, as `#/page/subject?query`. Everything that a page shows is in its URL, so that it can be shared.
import { computed, signal } from '@preact/signals';
import { plainId } from './format';
import { STATUSES_OF_STATE } from './status';

export interface Route {
  page: string;
  subject: string;
  query: URLSearchParams;
}

const RENAMED_PAGES = new Map(
  Object.entries({
    executions: 'runs',
    execution: 'runs',
    flow: 'flows',
    people: 'approvals',
    lanes: 'queues',
    budgets: 'queues',
    health: 'system',
  }),
);
const RENAMED_FILTERS = new Map(
  Object.entries({ state: 'status', kind: 'task', lane: 'queue', newer: 'created', ended: 'finished' }),
);

/** Translates the filters of an `#/executions` link. Its cursor has no equivalent, so the list starts at the top. */
function renameFilters(query: URLSearchParams): URLSearchParams {
  const statusesOf = (state: string) => (Object.hasOwn(STATUSES_OF_STATE, state) ? STATUSES_OF_STATE[state] : state);
  const renamed = new URLSearchParams({ children: 'show' });
  for (const [name, value] of query) {
    const newValue = name === 'state' ? [...new Set(value.split(',').flatMap(statusesOf))].join() : value;
    if (name !== 'after') renamed.append(RENAMED_FILTERS.get(name) ?? name, newValue);
  }
  return renamed;
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

function parseRoute(hash: string): Route {
  const [, page, subject = '', search] = /^#?\/?([^/?]*)(?:\/([^?]*))?(?:\?(.*))?$/s.exec(hash)!;
  const query = new URLSearchParams(search);
  return {
    page: RENAMED_PAGES.get(page) ?? page,
    subject: decode(subject),
    query: page === 'executions' && !subject ? renameFilters(query) : query,
  };
}

const hash = signal(location.hash);
export const syncRoute = () => void (hash.value = location.hash);
addEventListener('hashchange', syncRoute);
export const route = computed(() => parseRoute(hash.value));

export type LinkQuery = Record<string, string | string[] | undefined>;

export function link(page: string, subject = '', query: LinkQuery = {}): string {
  const pairs = Object.entries(query).flatMap(([name, values]) => [values].flat().map((value) => [name, value]));
  const search = new URLSearchParams(pairs.filter(([, value]) => value) as string[][]).toString();
  return `#/${page}${subject && `/${encodeURIComponent(subject)}`}${search && `?${search}`}`;
}

export const runLink = (id: string, query?: LinkQuery) => link('runs', plainId(id), query);
export const runsLink = (filter: LinkQuery) => link('runs', '', filter);
export const navigate = (to: string) => void (location.hash = to);
