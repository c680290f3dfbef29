// One flow: the graph of its steps, its critical path, and its pending approvals.
import { call, get, type ApiError } from '../../api/http';
import { useQuery } from '../../api/live';
import { retryRun } from '../../api/runs';
import type { Execution } from '../../api/types';
import { serverNow } from '../../lib/clock';
import { duration, plainId, plural, reasonLine, taskName } from '../../lib/format';
import { link, route, runLink } from '../../lib/route';
import { appearanceOf, isFailure, statusLabel, STATUSES_OF_STATE } from '../../lib/status';
import { Dialog, DialogButton, Field } from '../../ui/actions';
import { Card, Empty, Loaded, Note, Page } from '../../ui/layout';
import { StatusBadge, StatusIcon } from '../../ui/status';
import { Table, type Column } from '../../ui/table';
import { Elapsed } from '../../ui/time';
import { loadFlowApproval } from '../approvals';
import { ApprovalButtons, awaitsFlowApproval, type Approval } from '../approve';
import { assignRows, criticalPath, dependenciesOf, type Edge, type Member } from './layout';
import { loadFlow, type Flow } from './list';

const STEPS_LISTED = 200;
const PATH_NAMES = 12;
const NODE = { width: 170, height: 38, columnPitch: 215, rowPitch: 48 };

interface FlowData {
  flow: Flow;
  members: Member[];
  edges: Edge[];
  approvals: Approval[];
}

const nameOf = (member: Member) => taskName({ task: member.execution_kind, tags: member.tags }) || '–';

function statusOf(member: Member): string {
  if (awaitsFlowApproval(member)) return 'awaiting_approval';
  if (member.public_state === 'waiting_children') return 'awaiting_dependencies';
  return member.status ?? STATUSES_OF_STATE[member.public_state]?.[0] ?? member.public_state;
}

async function addDetails(member: Member, abort: AbortSignal) {
  type Described = { execution: Execution; details: { status: string } } | null;
  const run = await call<Described>('describe_run', { execution_id: member.execution_id }, abort);
  Object.assign(member, run?.execution, { status: run?.details.status });
}

async function loadFlowData(id: string, abort: AbortSignal): Promise<FlowData> {
  const flow = /^[0-9a-f-]{36}$/i.test(id) && (await loadFlow(id, abort));
  if (!flow) throw new Error(`No flow has the ID “${id}”. Choose one from the list of flows.`);
  const graph = await get<Pick<FlowData, 'members' | 'edges'>>(`v1/flows/${id}/graph`, abort);
  // The graph doesn't say why a step is waiting or has failed.
  const unexplained = ['suspended', 'failed', 'delayed', 'rate_limited', 'waiting'].flatMap((state) =>
    graph.members.filter(({ public_state }) => public_state === state),
  );
  await Promise.all(unexplained.slice(0, STEPS_LISTED).map((member) => addDetails(member, abort)));
  const asking = graph.members.slice(0, STEPS_LISTED).filter(awaitsFlowApproval);
  const approvals = await Promise.all(
    asking.map((member) => loadFlowApproval({ id: plainId(member.execution_id), task: nameOf(member) }, abort)),
  );
  return { flow, ...graph, approvals: approvals.flat() };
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

function Steps({ flow, members, approvals }: FlowData) {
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
      cell: (member) => approvalOf(member) && <ApprovalButtons approval={approvalOf(member)!} />,
      class: 'actions',
    },
  ];
  return (
    <Card title="Steps">
      <Table
        label="Steps"
        rows={members.slice(0, STEPS_LISTED).sort((a, b) => a.level - b.level)}
        columns={columns}
        rowKey={(member) => member.execution_id}
      />
      {members.length > STEPS_LISTED && (
        <Note>
          Showing the first {STEPS_LISTED} steps. To list all steps, run <code>ff flow members {flow.flow_id}</code>.
        </Note>
      )}
    </Card>
  );
}

const wasAlreadyRetried = ({ code, reason }: ApiError) => code === 'execution_not_terminal' || reason === 'completed';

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
        await retryRun(plainId(step.execution_id));
        retried++;
      } catch (error) {
        if (!wasAlreadyRetried(error as ApiError)) throw error;
      }
    }
    const skipped = failed.length - retried;
    return `Retried ${plural(retried, 'failed step')}${skipped ? `. Skipped ${plural(skipped, 'step')}: already retried.` : ''}`;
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
