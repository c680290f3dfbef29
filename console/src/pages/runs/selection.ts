// Reads the runs of a filter one page at a time, so that a bulk action needs the same memory for any number of runs.
import { countRuns, listRuns, readServerTime } from '../../api/runs';
import type { Run } from '../../api/types';
import { total, UNFINISHED, type Status } from '../../lib/status';

export const PAGE_SIZE = 1000;

/** A filter that matches more runs than the preview shows. */
export interface LargeSelection {
  parameters: URLSearchParams;
  /** An estimate from the time of the preview. */
  count: number;
  isLowerBound: boolean;
}

export async function* readPages(parameters: URLSearchParams, abort: AbortSignal): AsyncGenerator<Run[]> {
  let next: string | undefined;
  do {
    const page = await listRuns(parameters, PAGE_SIZE, abort, next);
    yield page.runs;
    next = page.next;
  } while (next);
}

/**
 * Leaves out the runs that are created from now on, so that the action ends. It also leaves out those that finish from
 * now on, so that a retried run isn't selected again when it fails. Parents come before their children.
 */
function freezeSelection(filter: URLSearchParams, statuses: Status[], previewedAt: number) {
  const parameters = new URLSearchParams(filter);
  const isFinished = !UNFINISHED.some((status) => statuses.includes(status));
  for (const name of isFinished ? ['created_to', 'finished_to'] : ['created_to'])
    parameters.set(name, String(Math.min(previewedAt + 1, Number(filter.get(name) ?? Infinity))));
  parameters.set('order', 'oldest');
  return parameters;
}

/** Returns up to a page of runs, the server's time, and `large` if more runs match. */
export async function previewSelection(filter: URLSearchParams, abort: AbortSignal) {
  const runs: Run[] = [];
  for await (const page of readPages(filter, abort)) if (runs.push(...page) > PAGE_SIZE) break;
  const previewedAt = await readServerTime(abort);
  if (runs.length <= PAGE_SIZE) return { runs, previewedAt };
  const statuses = filter.get('status')!.split(',') as Status[];
  const { counts, more = [] } = await countRuns(filter, abort);
  const large: LargeSelection = {
    parameters: freezeSelection(filter, statuses, previewedAt),
    count: Math.max(runs.length, total(counts, statuses)),
    isLowerBound: more.some((status) => statuses.includes(status)),
  };
  return { runs: runs.slice(0, PAGE_SIZE), previewedAt, large };
}
