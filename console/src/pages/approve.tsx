// Approves or rejects the approval of a step, or a flow's step that is suspended until it is approved.
import { post, type ApiError } from '../api/http';
import { runPath } from '../api/runs';
import { isApprover, may, storeUserName } from '../api/session';
import type { Execution, RunName, Step } from '../api/types';
import { firstLine, isFlowTask, runName } from '../lib/format';
import { Dialog, DialogButton, Field, type Submit } from '../ui/actions';
import { NameField } from '../ui/name-field';

export const FLOW_QUESTION = 'Allow this run to continue?';
const NO_LONGER_PENDING = 'This approval is no longer pending. It has already been answered or has timed out.';

interface Asked {
  name: string;
  key?: string;
  asked_at: number;
}

export interface Approval {
  run: RunName;
  question: string;
  /** One of `step` and `waitpoint` identifies the question, so that a late answer can't go to the next one. */
  step?: Asked;
  waitpoint?: string;
  approvers?: string[];
}

/** Looks a pending approval up among the steps of its run. */
export const approversOf = (pending: Asked | undefined, steps: Step[]) =>
  steps.find(({ name, key }) => name === pending?.name && key === pending.key)?.approvers;

export const awaitsFlowApproval = (execution: Execution) =>
  execution.public_state === 'suspended' && execution.blocking_reason === 'waiting_for_approval';

function AnswerDialog({ approval, verb }: { approval: Approval; verb: 'Approve' | 'Reject' }) {
  const { run, question, step, waitpoint } = approval;
  const reject = verb === 'Reject';
  const send: Submit = async (field, request_id) => {
    const by = field('by').trim();
    if (!by) throw new Error('Enter your name.');
    storeUserName(by);
    const shown = step ? { name: step.name, key: step.key, asked_at: step.asked_at } : { waitpoint };
    const answer = { ...shown, reject, by, comment: field('comment').trim() || undefined, request_id };
    const { outcome } = await post<{ outcome: string }>(`${runPath(run.id)}/approve`, answer).catch(
      (error: ApiError) => {
        throw error.code === 'waitpoint_closed' ? new Error(NO_LONGER_PENDING) : error;
      },
    );
    if (outcome === 'duplicate') throw new Error(`${by} has already answered. Each answer counts only once.`);
    const done = `${reject ? 'Rejected' : 'Approved'} ${runName(run)}`;
    return outcome === 'accepted' ? `${done}. The run is waiting for more responses.` : done;
  };
  return (
    <Dialog title={`${verb} ${runName(run)}?`} confirm={verb} danger={reject} onSubmit={send}>
      <blockquote>{question}</blockquote>
      <NameField />
      <Field label="Comment" hint="optional">
        <input name="comment" />
      </Field>
    </Dialog>
  );
}

export function ApprovalButtons({ approval }: { approval: Approval }) {
  const scope = approval.waitpoint || isFlowTask(approval.run.task ?? '') ? 'operate' : 'submit';
  const subject = `${runName(approval.run)}: ${firstLine(approval.question)}`;
  if (!isApprover(approval.approvers)) return <span class="muted">You are not an approver</span>;
  if (!may(scope)) return <span class="muted">Needs the operator role</span>;
  return (
    <>
      <DialogButton scope={scope} subject={subject} dialog={<AnswerDialog approval={approval} verb="Reject" />}>
        Reject
      </DialogButton>
      <DialogButton
        scope={scope}
        subject={subject}
        class="primary"
        dialog={<AnswerDialog approval={approval} verb="Approve" />}
      >
        Approve
      </DialogButton>
    </>
  );
}
