// Sorts the list of runs. The server orders runs only by creation, so the browser sorts the newest matches.
import { listRuns, type RunPage } from '../../api/runs';
import type { Run } from '../../api/types';
import { serverNow } from '../../lib/clock';
import { sortRows, type Sort } from '../../ui/table';

export const MAX_SORTED = 1000;
const MAX_REQUESTS = 5;

/** The keys are the values of `sort` in the page's URL. A leading minus sign there reverses the order. */
export const RUN_SORTS = {
  key: { name: 'Key or ID', sortBy: (run: Run) => run.key ?? run.tags?.['flow.step'] ?? run.id },
  status: { name: 'Status', sortBy: (run: Run) => run.status },
  task: { name: 'Task', sortBy: (run: Run) => run.task ?? '' },
  time: {
    name: 'Total time',
    sortBy: (run: Run) => (run.started_at ? (run.finished_at ?? serverNow()) - run.started_at : -1),
  },
};

export function parseSort(text: string | undefined) {
  const [, column] = Object.entries(RUN_SORTS).find(([key]) => text === key || text === `-${key}`) ?? [];
  return column && { ...column, sign: text!.startsWith('-') ? -1 : 1 };
}

export function formatSort(sort: Sort | undefined) {
  const [key] = Object.entries(RUN_SORTS).find(([, { name }]) => name === sort?.name) ?? [];
  return key && (sort!.sign < 0 ? `-${key}` : key);
}

export interface SortedPage extends RunPage {
  /** The number of runs that were sorted, if there may be more matches. */
  sortedOnly?: number;
}

/** `after` is the number of runs on the earlier pages. */
export async function listSortedRuns(
  parameters: URLSearchParams,
  sortText: string,
  pageSize: number,
  abort: AbortSignal,
  after: string,
): Promise<SortedPage> {
  const sort = parseSort(sortText);
  if (!sort) throw new Error(`Unknown sort “${sortText}”. Use one of: ${Object.keys(RUN_SORTS).join(', ')}.`);
  if (!/^\d*$/.test(after)) throw new Error(`Invalid value “${after}” for after. Enter a number of runs to skip.`);
  const runs: Run[] = [];
  let page: RunPage = { runs, next: '' };
  for (let requests = 0; page.next !== undefined && runs.length < MAX_SORTED && requests < MAX_REQUESTS; requests++) {
    page = await listRuns(parameters, MAX_SORTED - runs.length, abort, page.next);
    runs.push(...page.runs);
  }
  const end = Number(after) + pageSize;
  return {
    ...page,
    runs: sortRows(runs, sort.sortBy, sort.sign).slice(Number(after), end),
    next: end < runs.length ? `${end}` : undefined,
    sortedOnly: page.next ? runs.length : undefined,
  };
}
