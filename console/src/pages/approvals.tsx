// Pending approvals, oldest first, and the latest answers.
import { get } from '../api/http';
import { useQuery } from '../api/live';
import { mayReadAudit } from '../api/session';
import type { Answered, ListedApproval } from '../api/types';
import { describeSender } from '../lib/actor';
import { isFlowTask, runName, taskName } from '../lib/format';
import { link, runLink } from '../lib/route';
import { Card, Empty, Loaded, Note, Page } from '../ui/layout';
import { NoMatches, usePages } from '../ui/paging';
import { StatusBadge } from '../ui/status';
import { Table, type Column } from '../ui/table';
import { RelativeTime, Time } from '../ui/time';
import { ApprovalButtons, FLOW_QUESTION } from './approve';

const PAGE_SIZE = 100;
const MAX_ANSWERED = 25;

function loadPending(after: string | undefined, abort: AbortSignal) {
  const query = new URLSearchParams({ limit: `${PAGE_SIZE}`, ...(after && { after }) });
  return get<{ approvals: ListedApproval[]; next?: string }>(`v1/approvals?${query}`, abort);
}

const loadAnswers = (abort: AbortSignal) =>
  get<{ approvals: Answered[]; more?: boolean }>(`v1/approvals?state=answered&limit=${MAX_ANSWERED}`, abort);

/** The approval of a flow has the name of its step. */
const runOf = ({ run: id, task = '', run_key: key, name }: ListedApproval) => ({
  id,
  task,
  key,
  tags: isFlowTask(task) ? { 'flow.step': name } : undefined,
});

function PendingApproval({ listed }: { listed: ListedApproval }) {
  const { question = FLOW_QUESTION, asked_at, due_at, approvers } = listed;
  const run = runOf(listed);
  return (
    <li>
      <div>
        <p>{question}</p>
        <small>
          <a href={runLink(run.id)}>{runName(run)}</a>
          {run.key && ` · ${taskName(run)}`} · Asked <RelativeTime at={asked_at} />
          {due_at && (
            <>
              {' '}
              · Times out <RelativeTime at={due_at} />
            </>
          )}
          {approvers && ` · Approvers: ${approvers.join(', ')}`}
        </small>
      </div>
      <div class="actions">
        <ApprovalButtons approval={{ run, question, step: listed, approvers }} />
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
        {runName(runOf(row))}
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
  const pending = usePages('after', loadPending);
  const answered = useQuery('answered', loadAnswers);
  return (
    <Page title="Approvals" command={['list', '--status', 'awaiting_approval']}>
      <Card title="Pending">
        <Loaded query={pending}>
          {({ approvals, next }) =>
            approvals.length ? (
              <ul class="approvals">
                {approvals.map((listed) => (
                  <PendingApproval key={JSON.stringify(listed)} listed={listed} />
                ))}
              </ul>
            ) : next || pending.isLaterPage ? (
              <NoMatches items="approvals on this page" next={next} />
            ) : (
              <Empty>No pending approvals.</Empty>
            )
          }
        </Loaded>
        {pending.pager}
      </Card>
      <Card title="Recently answered">
        <Loaded query={answered}>
          {({ approvals, more }) =>
            approvals.length ? (
              <Table
                label="Answers"
                rows={approvals}
                columns={ANSWERED_COLUMNS}
                rowKey={(row) => JSON.stringify(row)}
              />
            ) : (
              !more && <Empty>No answers yet.</Empty>
            )
          }
        </Loaded>
        {answered.data?.more && (
          <Note>
            Older answers are in the history of each run
            {mayReadAudit() && (
              <>
                , and in the <a href={link('audit')}>audit log</a>
              </>
            )}
            .
          </Note>
        )}
      </Card>
    </Page>
  );
}
