// Links an unsuccessful run and the run of its `after_failure` handler, which the API lists as its child.
import { listRuns } from '../../api/runs';
import type { Run, RunDetails } from '../../api/types';
import { runName } from '../../lib/format';
import { runLink } from '../../lib/route';
import { isFailure } from '../../lib/status';
import type { Fact } from '../../ui/layout';

const handlerOf = (task = '') => `${task}.after_failure`;

/** If this is the run of a handler, returns the run whose failure it handles. */
export function handledRun({ task, ancestors }: RunDetails) {
  const parent = ancestors?.at(-1);
  return parent && task === handlerOf(parent.task) ? parent : undefined;
}

export async function findHandler({ id, task, status }: Run, abort: AbortSignal): Promise<Run | undefined> {
  if (!task || !(isFailure(status) || status === 'cancelled')) return undefined;
  return (await listRuns({ parent: id, task: handlerOf(task) }, 1, abort)).runs[0];
}

export function failureHandlerLinks(run: RunDetails, handler: Run | undefined): Fact[] {
  const handled = handledRun(run);
  return [
    ['Failure handler', handler && <a href={runLink(handler.id)}>{runName(handler)}</a>],
    ['Handles the failure of', handled && <a href={runLink(handled.id)}>{runName(handled)}</a>],
  ];
}
