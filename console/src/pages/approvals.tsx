// Pending approvals, oldest first, and the latest answers.
import { call, decodeBase64, get } from '../api/http';
import { overview, useQuery } from '../api/live';
import { describeRun, listAnswers, listRuns, runPath } from '../api/runs';
import type { Answered, Run, RunName } from '../api/types';
import { describeSender } from '../lib/actor';
import { atLeast, plainId, runName, taskName } from '../lib/format';
import { runLink, runsLink } from '../lib/route';
import { Card, Empty, Loaded, Note, Page } from '../ui/layout';
import { StatusBadge } from '../ui/status';
import { Table, type Column } from '../ui/table';
import { RelativeTime, Time } from '../ui/time';
import { ApprovalButtons, approversOf, FLOW_QUESTION, type Approval } from './approve';

const MAX_PENDING = 100;
const MAX_ANSWERED = 25;
const MAX_QUESTION_LENGTH = 1024;

/** The question of a flow's step is its input. */
export async function loadFlowApproval(run: RunName, abort: AbortSignal): Promise<Approval[]> {
  const args = { execution_id: run.id };
  const [execution, input] = await Promise.all([
    describeRun(run.id, abort),
    call<{ input_payload?: string; payload_encoding?: string }>('read_execution_context', args, abort),
  ]);
  const text = /^(text|utf-?8|text\/plain)$/.test(input.payload_encoding ?? '') && decodeBase64(input.input_payload);
  const question = text && text.length <= MAX_QUESTION_LENGTH ? text : FLOW_QUESTION;
  return execution?.current_waitpoint_id ? [{ run, question, execution }] : [];
}

const askedAt = ({ step, execution }: Approval) => step?.asked_at ?? execution!.last_transition_at;

/** A run can ask for an approval while it is running, so the waits of steps are listed apart from the runs' status. */
async function loadPending(abort: AbortSignal) {
  const [{ waits, more }, page, listed] = await Promise.all([
    call<{ waits: { execution_id: string }[]; more: boolean }>(
      'list_waits',
      { questions: true, limit: MAX_PENDING },
      abort,
    ),
    listRuns({ status: 'awaiting_approval', order: 'oldest' }, MAX_PENDING, abort),
    get<{ approvals: Pick<Answered, 'run' | 'name' | 'key' | 'approvers'>[] }>(
      `v1/approvals?limit=${MAX_PENDING}`,
      abort,
    ),
  ]);
  const unlisted = [...new Set(waits.map((wait) => plainId(wait.execution_id)))].filter(
    (id) => !page.runs.some((run) => run.id === id),
  );
  const runs = [
    ...page.runs,
    ...(await Promise.all(unlisted.map((id) => get<Run>(`${runPath(id)}?input=false`, abort)))),
  ];
  const listedFor = ({ id }: Run) => listed.approvals.filter(({ run }) => run === id);
  const approvals = await Promise.all(
    runs.map(
      async (run) =>
        run.approvals?.map((step): Approval => ({
          run,
          step,
          question: step.question,
          approvers: approversOf(step, listedFor(run)),
        })) ?? loadFlowApproval(run, abort),
    ),
  );
  const all = approvals.flat().sort((a, b) => askedAt(a) - askedAt(b));
  return { approvals: all.slice(0, MAX_PENDING), more: more || Boolean(page.next) || all.length > MAX_PENDING };
}

function PendingApproval({ approval }: { approval: Approval }) {
  const { run, step, question, approvers } = approval;
  return (
    <li>
      <div>
        <p>{question}</p>
        <small>
          <a href={runLink(run.id)}>{runName(run)}</a>
          {run.key && ` · ${taskName(run)}`} · Asked <RelativeTime at={askedAt(approval)} />
          {step?.due_at && (
            <>
              {' '}
              · Times out <RelativeTime at={step.due_at} />
            </>
          )}
          {approvers && ` · Approvers: ${approvers.join(', ')}`}
        </small>
      </div>
      <div class="actions">
        <ApprovalButtons approval={approval} />
      </div>
    </li>
  );
}

const ANSWERS = {
  approved: ['completed', 'Approved'],
  rejected: ['cancelled', 'Rejected'],
  timed_out: ['timed_out', 'Timed out'],
  encrypted: ['skipped', 'Encrypted'],
};

const ANSWERED_COLUMNS: Column<Answered>[] = [
  {
    name: 'Run',
    cell: (row) => (
      <a class="name" href={runLink(row.run)}>
        {row.run_key || (row.task === 'ff-approval' && row.name) || row.task || row.run}
      </a>
    ),
    class: 'title',
  },
  {
    name: 'Answer',
    cell: (row) => {
      const [status, label] = ANSWERS[row.answer ?? 'encrypted'];
      return <StatusBadge status={status} label={label} />;
    },
    class: 'status',
  },
  {
    name: 'Question',
    cell: (row) => (
      <>
        <div class="clamp">{row.question}</div>
        {row.comment && <small class="clamp">“{row.comment}”</small>}
      </>
    ),
    class: 'fill',
  },
  {
    name: 'By',
    cell: (row) => <div class="name">{describeSender(row)}</div>,
  },
  { name: 'Answered', cell: (row) => <Time at={row.answered_at} />, class: 'number' },
];

export function ApprovalsPage() {
  const pending = useQuery('pending', loadPending);
  const answered = useQuery('answered', (abort) => listAnswers(MAX_ANSWERED, abort));
  const { approvals_count = 0, more_approvals } = overview.value?.attention ?? {};
  return (
    <Page title="Approvals" command={['list', '--status', 'awaiting_approval']}>
      <Card title="Pending">
        <Loaded query={pending}>
          {({ approvals, more }) => (
            <>
              {approvals.length ? (
                <ul class="approvals">
                  {approvals.map((approval) => (
                    <PendingApproval key={JSON.stringify([approval.run.id, approval.step])} approval={approval} />
                  ))}
                </ul>
              ) : (
                <Empty>No pending approvals.</Empty>
              )}
              {more && (
                <Note>
                  Showing the oldest {approvals.length} of {atLeast(approvals_count, more_approvals)}.{' '}
                  <a href={runsLink({ status: 'awaiting_approval', children: 'show' })}>View all as runs</a>
                </Note>
              )}
            </>
          )}
        </Loaded>
      </Card>
      <Card title="Recently answered">
        <Loaded query={answered}>
          {({ approvals }) =>
            approvals.length ? (
              <Table
                label="Answers"
                rows={approvals}
                columns={ANSWERED_COLUMNS}
                rowKey={(row) => JSON.stringify(row)}
              />
            ) : (
              <Empty>No answers yet.</Empty>
            )
          }
        </Loaded>
      </Card>
    </Page>
  );
}
