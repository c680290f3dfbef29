// One flow: the graph of its steps, its critical path, and its pending approvals.
import { useState } from 'preact/hooks';
import { call, decodeBase64, get, type ApiError } from '../../api/http';
import { useQuery } from '../../api/live';
import { describeRun, retryRun } from '../../api/runs';
import { serverNow } from '../../lib/clock';
import { count, duration, plainId, plural, reasonLine, taskName } from '../../lib/format';
import { link, route, runLink } from '../../lib/route';
import { appearanceOf, isFailure, statusLabel, STATUSES_OF_STATE } from '../../lib/status';
import { Dialog, DialogButton, Field } from '../../ui/actions';
import { Card, Empty, Loaded, Note, Page } from '../../ui/layout';
import { StatusBadge, StatusIcon } from '../../ui/status';
import { Table, type Column } from '../../ui/table';
import { Elapsed } from '../../ui/time';
import { ApprovalButtons, awaitsFlowApproval, FLOW_QUESTION, type Approval } from '../approve';
import { assignRows, criticalPath, dependenciesOf, type Edge, type Member } from './layout';
import { loadFlow, type Flow } from './list';

/** A question takes two requests. The rows of further approvals link to their runs. */
const QUESTIONS_LOADED = 50;
const MAX_QUESTION_LENGTH = 1024;
const PATH_NAMES = 12;
const NODE = { width: 170, height: 38, columnPitch: 215, rowPitch: 48 };

interface FlowData {
  flow: Flow;
  members: Member[];
  edges: Edge[];
  /** The graph omits some members. */
  more?: boolean;
  approvals: Approval[];
}

const nameOf = (member: Member) => taskName({ task: member.execution_kind, tags: member.tags }) || '–';

function statusOf(member: Member): string {
  if (member.public_state === 'waiting_children') return 'awaiting_dependencies';
  return member.status || STATUSES_OF_STATE[member.public_state]?.[0] || member.public_state;
}

/** The question of a flow's step is its input. */
async function loadApproval(member: Member, abort: AbortSignal): Promise<Approval[]> {
  const { execution_id } = member;
  const [execution, input] = await Promise.all([
    describeRun(execution_id, abort),
    call<{ input_payload?: string; payload_encoding?: string }>('read_execution_context', { execution_id }, abort),
  ]);
  if (!execution || !awaitsFlowApproval(execution)) return [];
  const text = /^(text|utf-?8|text\/plain)$/.test(input.payload_encoding ?? '') && decodeBase64(input.input_payload);
  const question = text && text.length <= MAX_QUESTION_LENGTH ? text : FLOW_QUESTION;
  return [
    { run: { id: plainId(execution_id), task: nameOf(member) }, question, waitpoint: execution.current_waitpoint_id },
  ];
}

const isAsking = (member: Member) => member.status === 'awaiting_approval';
const needsAttention = (member: Member) => Number(isFailure(member.status) || isAsking(member));

async function loadFlowData(id: string, abort: AbortSignal): Promise<FlowData> {
  const flow = /^[0-9a-f-]{36}$/i.test(id) && (await loadFlow(id, abort));
  if (!flow) throw new Error(`No flow has the ID “${id}”. Choose one from the list of flows.`);
  type Graph = Pick<FlowData, 'members' | 'edges' | 'more'> & { statuses: string[] };
  const { statuses, ...graph } = await get<Graph>(`v1/flows/${id}/graph`, abort);
  const members = graph.members.map((member, i) => ({ ...member, status: statuses[i] }));
  const asking = members.filter(isAsking).slice(0, QUESTIONS_LOADED);
  const approvals = await Promise.all(asking.map((member) => loadApproval(member, abort)));
  return { flow, ...graph, members, approvals: approvals.flat() };
}

/** A node has room for two lines. Names that are alike mostly differ in their end. */
const shorten = (name: string) => name.replace(/^(.{9}).{2,}(.{20})$/su, '$1…$2');

function Graph({ members, edges }: FlowData) {
  const dependencies = dependenciesOf(members, edges);
  const path = criticalPath(members, dependencies);
  const rows = assignRows(members, dependencies);
  const left = (i: number) => members[i].level * NODE.columnPitch;
  const top = (i: number) => rows[i] * NODE.rowPitch;
  const curve = ({ from, to }: Edge) => {
    const [x1, y1, x2, y2] = [
      left(from) + NODE.width,
      top(from) + NODE.height / 2,
      left(to),
      top(to) + NODE.height / 2,
    ];
    return `M${x1} ${y1}C${(x1 + x2) / 2} ${y1} ${(x1 + x2) / 2} ${y2} ${x2} ${y2}`;
  };
  const width = Math.max(...members.map((_, i) => left(i))) + NODE.width;
  const height = Math.max(...rows) * NODE.rowPitch + NODE.height;
  const names = path.slice(0, PATH_NAMES).map((i) => nameOf(members[i]));
  return (
    <Card title="Graph">
      <div class="graph" tabIndex={0} role="group" aria-label="Graph of the steps">
        <div style={{ width: `${width}px`, height: `${height}px` }}>
          <svg width={width} height={height} aria-hidden="true">
            <path d={edges.map(curve).join('')} />
            <path
              class="critical"
              d={path
                .slice(1)
                .map((to, i) => curve({ from: path[i], to }))
                .join('')}
            />
          </svg>
          {members.map((member, i) => (
            <a
              key={member.execution_id}
              class={`${appearanceOf(statusOf(member))[1]} ${path.length > 1 && path.includes(i) ? 'critical' : ''}`}
              href={runLink(member.execution_id)}
              style={{ left: `${left(i)}px`, top: `${top(i)}px`, width: `${NODE.width}px`, height: `${NODE.height}px` }}
              title={`${nameOf(member)}: ${statusLabel(statusOf(member))}`}
            >
              <StatusIcon status={statusOf(member)} />
              <span class="clamp">{shorten(nameOf(member))}</span>
            </a>
          ))}
        </div>
      </div>
      {path.length > 1 && (
        <Note>
          Critical path ({duration((members[path.at(-1)!].completed_at || serverNow()) - members[path[0]].created_at)}):{' '}
          {names.join(' → ')}
          {path.length > names.length && ` → ${path.length - names.length} more`}
        </Note>
      )}
    </Card>
  );
}

function Steps({ flow, members, more, approvals }: FlowData) {
  const [search, setSearch] = useState('');
  const approvalOf = (member: Member) => approvals.find(({ run }) => run.id === plainId(member.execution_id));
  const columns: Column<Member>[] = [
    {
      name: 'Step',
      cell: (member) => (
        <a class="name" href={runLink(member.execution_id)}>
          {nameOf(member)}
        </a>
      ),
      class: 'title',
    },
    { name: 'Status', cell: (member) => <StatusBadge status={statusOf(member)} />, class: 'status' },
    {
      name: 'Details',
      cell: (member) => (
        <div class="truncate muted">{approvalOf(member)?.question ?? reasonLine(member.failure_reason)}</div>
      ),
      class: 'fill',
    },
    {
      name: 'Duration',
      cell: (member) => <Elapsed from={member.started_at} to={member.completed_at} />,
      class: 'number',
    },
    {
      name: 'Actions',
      cell: (member) =>
        approvalOf(member) ? (
          <ApprovalButtons approval={approvalOf(member)!} />
        ) : (
          isAsking(member) && (
            <a class="button" href={runLink(member.execution_id)}>
              Review
            </a>
          )
        ),
      class: 'actions',
    },
  ];
  const rows = members
    .filter((member) =>
      `${nameOf(member)} ${statusLabel(statusOf(member))}`.toLowerCase().includes(search.toLowerCase()),
    )
    .sort((a, b) => needsAttention(b) - needsAttention(a) || a.level - b.level);
  const filter = (
    <input
      type="search"
      aria-label="Filter steps"
      placeholder="Filter by name or status"
      onInput={(event) => setSearch(event.currentTarget.value)}
    />
  );
  return (
    <Card title="Steps" tools={filter}>
      {rows.length ? (
        <Table label="Steps" rows={rows} columns={columns} rowKey={(member) => member.execution_id} />
      ) : (
        <Empty>No matching steps.</Empty>
      )}
      {more && (
        <Note>
          This page covers only {count(members.length)} of the flow's {count(flow.node_count)} steps. To list all steps,
          run <code>ff flow members {flow.flow_id}</code>.
        </Note>
      )}
    </Card>
  );
}

const wasAlreadyRetried = ({ code, reason }: ApiError) =>
  code === 'execution_not_terminal' || reason === 'completed' || reason === 'retried';

function RetryFlowDialog({ members }: { members: Member[] }) {
  const steps = members
    .filter((member) => isFailure(statusOf(member)) || member.public_state === 'skipped')
    .sort((a, b) => a.level - b.level);
  const retry = async () => {
    // The server revives the skipped steps after them.
    const failed = steps.filter((step) => step.public_state !== 'skipped');
    let retried = 0;
    for (const step of failed) {
      try {
        await retryRun(plainId(step.execution_id), { finished_at: step.completed_at });
        retried++;
      } catch (error) {
        if (!wasAlreadyRetried(error as ApiError)) throw error;
      }
    }
    const skipped = failed.length - retried;
    const done = `Retried ${plural(retried, 'failed step')}`;
    return skipped ? { warning: `${done}. Skipped ${plural(skipped, 'step')}: already retried.` } : done;
  };
  return (
    <Dialog title={`Retry ${plural(steps.length, 'failed or skipped step')}?`} confirm="Retry" onSubmit={retry}>
      <p class="clamp">These steps run again: {steps.map(nameOf).join(', ')}.</p>
      <p>
        Completed steps keep their results. The steps of a flow file run only while <code>ff flow run</code> is running
        for that file.
      </p>
    </Dialog>
  );
}

function CancelFlowDialog({ flow }: { flow: Flow }) {
  const cancel = async (field: (name: string) => string) => {
    const reason = field('reason') || 'Cancelled from the console';
    // The server would also mark a finished flow as cancelled, because a program can still add steps to it.
    if (!(await loadFlow(flow.flow_id))?.members_alive) throw new Error('This flow has already finished.');
    await call('cancel_flow', { flow_id: flow.flow_id, cancellation_policy: 'cancel_all', reason });
    return 'Flow cancelled';
  };
  return (
    <Dialog
      title={`Cancel this flow and its ${plural(flow.members_alive, 'unfinished step')}?`}
      confirm="Cancel flow"
      dismiss="Go back"
      danger
      onSubmit={cancel}
    >
      <Field label="Reason" hint="optional">
        <input name="reason" />
      </Field>
    </Dialog>
  );
}

export function FlowPage() {
  const { subject } = route.value;
  const query = useQuery(subject, (abort) => loadFlowData(subject, abort));
  const { flow, members = [] } = query.data ?? {};
  const actions = flow && (
    <>
      {flow.members_alive > 0 && (
        <DialogButton scope="submit" class="danger" dialog={<CancelFlowDialog flow={flow} />}>
          Cancel flow…
        </DialogButton>
      )}
      {flow.public_flow_state !== 'cancelled' && members.some((member) => isFailure(statusOf(member))) && (
        <DialogButton scope="operate" class="primary" dialog={<RetryFlowDialog members={members} />}>
          Retry failed steps…
        </DialogButton>
      )}
    </>
  );
  return (
    <Page
      title={flow?.flow_kind || 'Flow'}
      breadcrumb={<a href={link('flows')}>Flows</a>}
      badge={flow && <StatusBadge status={flow.public_flow_state} />}
      actions={actions}
      command={flow && ['flow', 'describe', flow.flow_id]}
    >
      <Loaded query={query}>
        {(data) =>
          data.members.length ? (
            <>
              <Graph {...data} />
              <Steps {...data} />
            </>
          ) : (
            <Empty>This flow has no steps yet.</Empty>
          )
        }
      </Loaded>
    </Page>
  );
}
