// Approves or rejects the approval of a step, or a flow's step that is suspended until it is approved.
import { call, get, post } from '../api/http';
import { runPath } from '../api/runs';
import { isApprover, may, storeUserName } from '../api/session';
import type { Execution, Run, RunName, Step } from '../api/types';
import { DAY, firstLine, runName } from '../lib/format';
import { Dialog, DialogButton, Field } from '../ui/actions';
import { NameField } from '../ui/name-field';

export const FLOW_QUESTION = 'Allow this run to continue?';

export interface Approval {
  run: RunName;
  question: string;
  /** Exactly one of `step` and `execution` is set. */
  step?: { name: string; key?: string; asked_at: number; due_at?: number };
  execution?: Execution;
  approvers?: string[];
}

/** Looks a pending approval up among the steps or approvals of its run. */
export const approversOf = (pending: Approval['step'], steps: Pick<Step, 'name' | 'key' | 'approvers'>[]) =>
  steps.find(({ name, key }) => name === pending?.name && key === pending.key)?.approvers;

/** Has no `Accepted` if the signal was a duplicate. */
export interface Delivery {
  Accepted?: { effect: string };
}

export const awaitsFlowApproval = (execution: Execution) =>
  execution.public_state === 'suspended' && execution.blocking_reason === 'waiting_for_approval';

export function describeDelivery(done: string, { Accepted }: Delivery): string {
  if (Accepted?.effect === 'resume_condition_satisfied') return done;
  return `${done}. The run is waiting for ${Accepted?.effect.startsWith('appended') ? 'more responses' : 'a different signal'}.`;
}

/** Answers are delivered by name, so a late answer would go to the next approval with that name, unread. */
async function checkStillPending(id: string, step: NonNullable<Approval['step']>) {
  const { approvals = [] } = await get<Run>(`${runPath(id)}?input=false`);
  const next = approvals.find(({ name }) => name === step.name);
  if (next && (next.key ?? '') === (step.key ?? '') && next.asked_at === step.asked_at) return;
  if (
    approvals.some(({ name, key = '' }) => name === step.name && key === (step.key ?? '') && key !== (next?.key ?? ''))
  )
    throw new Error(`This run has an earlier approval named “${step.name}”. Answer that one first.`);
  throw new Error('This approval is no longer pending. It has already been answered or has timed out.');
}

async function sendAnswer({ run, step, execution }: Approval, approve: boolean, by: string, comment: string) {
  const done = `${approve ? 'Approved' : 'Rejected'} ${runName(run)}`;
  if (!by) throw new Error('Enter your name.');
  storeUserName(by);
  if (step) {
    await checkStillPending(run.id, step);
    await post(`${runPath(run.id)}/approve`, { name: step.name, reject: !approve, by, comment: comment || undefined });
    return done;
  }
  const delivery = await call<Delivery>('deliver_approval_signal', {
    execution_id: execution!.execution_id,
    lane_id: execution!.lane_id,
    waitpoint_id: execution!.current_waitpoint_id,
    signal_name: approve ? 'approved' : 'rejected',
    idempotency_suffix: by,
    source_identity: by,
    comment: comment || undefined,
    signal_dedup_ttl_ms: DAY,
  });
  if (!delivery.Accepted) throw new Error(`${by} has already responded. Each name counts only once.`);
  return describeDelivery(done, delivery);
}

function AnswerDialog({ approval, verb }: { approval: Approval; verb: 'Approve' | 'Reject' }) {
  return (
    <Dialog
      title={`${verb} ${runName(approval.run)}?`}
      confirm={verb}
      danger={verb === 'Reject'}
      onSubmit={(field) => sendAnswer(approval, verb === 'Approve', field('by').trim(), field('comment').trim())}
    >
      <blockquote>{approval.question}</blockquote>
      <NameField />
      <Field label="Comment" hint="optional">
        <input name="comment" />
      </Field>
    </Dialog>
  );
}

export function ApprovalButtons({ approval }: { approval: Approval }) {
  const scope = approval.step ? 'submit' : 'operate';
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
