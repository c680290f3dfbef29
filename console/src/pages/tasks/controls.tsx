// The status and the buttons of a task, for the list and for the task's own page.
import { setTaskPaused } from '../../api/runs';
import type { Task } from '../../api/types';
import { isFlowTask } from '../../lib/format';
import { ActionButton, DialogButton } from '../../ui/actions';
import { StatusBadge } from '../../ui/status';
import { StartRunDialog } from './start';

export const workerCount = (task: Task) => task.deployments.reduce((sum, { workers }) => sum + workers, 0);

/** `task` is undefined if no worker has registered the task. */
export function TaskStatus({ name, task }: { name: string; task: Task | undefined }) {
  if (!task && isFlowTask(name)) return <StatusBadge status="queued" label="Built in" />;
  if (!task) return <StatusBadge status="queued" label="Not registered" />;
  if (task.paused || task.queue_paused)
    return <StatusBadge status="paused" label={task.paused ? 'Paused' : 'Queue paused'} />;
  return workerCount(task) ? (
    <StatusBadge status="ok" label="Active" />
  ) : (
    <StatusBadge status="warning" label="No worker" />
  );
}

export const TaskButtons = ({ name, task }: { name: string; task: Task | undefined }) => (
  <>
    {task && (
      <ActionButton
        scope="operate"
        subject={name}
        action={() => setTaskPaused(name, !task.paused)}
        done={task.paused ? `Resumed ${name}` : `Paused ${name}. Its runs wait until you resume it.`}
      >
        {task.paused ? 'Resume' : 'Pause'}
      </ActionButton>
    )}
    {!isFlowTask(name) && (
      <DialogButton scope="submit" subject={name} dialog={<StartRunDialog task={name} />}>
        Start run…
      </DialogButton>
    )}
  </>
);
