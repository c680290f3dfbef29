// The current page, as `#/page/subject?query`. Everything that a page shows is in its URL, so that it can be shared.
import { computed, signal } from '@preact/signals';
import { plainId } from './format';

export interface Route {
  page: string;
  subject: string;
  query: URLSearchParams;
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
  return { page, subject: decode(subject), query: new URLSearchParams(search) };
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
