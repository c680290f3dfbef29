// Finds the incidents of child runs whose parents failed with the same error, so that one failure is one row.
import { useQuery } from '../api/live';
import { listRuns } from '../api/runs';
import type { Incident, Run } from '../api/types';
import { filterToParameters } from '../lib/filter';

const ERROR_TYPES_EXAMINED = 5;
const RUNS_EXAMINED = 100;

/** Returns no runs if there are too many, because a sample doesn't show that all children have the same parent task. */
async function loadFailures(error: string, abort: AbortSignal): Promise<Run[]> {
  const filter = { status: 'failed', error, finished: '1h', dismissed: 'no' };
  const { runs, next } = await listRuns(filterToParameters(filter), RUNS_EXAMINED, abort);
  return next ? [] : runs;
}

function topmostFailure(run: Run, failures: Run[]): Run {
  const parent = failures.find(({ id }) => id === run.parent);
  return parent ? topmostFailure(parent, failures) : run;
}

/** The API lists a failure handler as a child, but a handler doesn't cause its parent's failure. */
export const isOfHandler = ({ task }: Incident) => task?.endsWith('.after_failure');

/** Maps the incident of child runs to the incident of their failed ancestors, if all children share one. */
export function useParentIncidents(incidents: Incident[]): Map<Incident, Incident> {
  const failed = incidents.filter(({ cause, error_type }) => cause === 'failed' && error_type);
  const alike = (child: Incident) => failed.filter((other) => !other.children && other.error_type === child.error_type);
  const candidates = failed.filter((incident) => incident.children && !isOfHandler(incident) && alike(incident).length);
  const types = [...new Set(candidates.map(({ error_type }) => error_type!))].sort().slice(0, ERROR_TYPES_EXAMINED);
  const { data } = useQuery(JSON.stringify(types), (abort) =>
    Promise.all(types.map((type) => loadFailures(type, abort))),
  );
  const parents = new Map<Incident, Incident>();
  for (const child of candidates) {
    const failures = data?.[types.indexOf(child.error_type!)] ?? [];
    const tasks = failures.filter(({ task }) => task === child.task).map((run) => topmostFailure(run, failures).task);
    const parent = alike(child).find(({ task }) => tasks.length && tasks.every((other) => other === task));
    if (parent) parents.set(child, parent);
  }
  return parents;
}
