// The status and the buttons of a task, for the list and for the task's own page.
import { pauseTask, resumeTask } from '../../api/runs';
import type { Task } from '../../api/types';
import { isFlowTask } from '../../lib/format';
import { ActionButton, DialogButton } from '../../ui/actions';
import { StatusBadge } from '../../ui/status';
import { StartRunDialog } from './start';

/** `task` is undefined if no worker has registered the task. */
export function TaskStatus({ name, task }: { name: string; task: Task | undefined }) {
  if (!task && isFlowTask(name)) return <StatusBadge status="queued" label="Built in" />;
  if (!task) return <StatusBadge status="queued" label="Not registered" />;
  if (task.paused) return <StatusBadge status="paused" />;
  if (task.queue_state !== 'paused' && !task.workers) return <StatusBadge status="warning" label="No worker" />;
  if (task.queue_state !== 'active') return <StatusBadge status="paused" label={`Queue ${task.queue_state}`} />;
  return <StatusBadge status="ok" label="Active" />;
}

export const TaskButtons = ({ name, task }: { name: string; task: Task | undefined }) => (
  <>
    {task && (
      <ActionButton
        scope="operate"
        subject={name}
        action={() => (task.paused ? resumeTask(name, task.paused_at) : pauseTask(name))}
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
