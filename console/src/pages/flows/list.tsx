// The list of flows.
import { call } from '../../api/http';
import { REFRESH, useQuery } from '../../api/live';
import { link, route } from '../../lib/route';
import { Empty, Loaded, Page, Pager } from '../../ui/layout';
import { StatusBadge } from '../../ui/status';
import { Table, type Column } from '../../ui/table';
import { Time } from '../../ui/time';

const PAGE_SIZE = 20;

export interface Flow {
  flow_id: string;
  flow_kind: string;
  public_flow_state: string;
  node_count: number;
  created_at: number;
  members_alive: number;
  members_completed: number;
  members_failed: number;
}

export const loadFlow = async (flow_id: string, abort?: AbortSignal) =>
  (await call<{ flow: Flow } | null>('describe_flow', { flow_id }, abort))?.flow;

async function loadFlows(cursor: string, abort: AbortSignal) {
  const args = { limit: PAGE_SIZE, newest_first: true, cursor: cursor || undefined };
  const page = await call<{ flows: { flow_id: string }[]; next_cursor?: string }>('list_flows', args, abort);
  const flows = await Promise.all(page.flows.map(({ flow_id }) => loadFlow(flow_id, abort)));
  return { flows: flows.filter((flow) => flow !== undefined), next: page.next_cursor };
}

const COLUMNS: Column<Flow>[] = [
  {
    name: 'Flow',
    cell: (flow) => (
      <a class="name" href={link('flows', flow.flow_id)}>
        {flow.flow_kind || flow.flow_id}
      </a>
    ),
    class: 'title',
  },
  { name: 'Status', cell: (flow) => <StatusBadge status={flow.public_flow_state} />, class: 'status' },
  {
    name: 'Steps',
    cell: (flow) =>
      `${flow.members_completed} of ${flow.node_count} completed${flow.members_failed ? `, ${flow.members_failed} failed` : ''}`,
    class: 'fill',
  },
  { name: 'Created', cell: (flow) => <Time at={flow.created_at} />, class: 'number' },
];

export function FlowsPage() {
  const after = route.value.query.get('after') ?? '';
  const query = useQuery(after, (abort) => loadFlows(after, abort), after ? REFRESH.onAction : REFRESH.seldom);
  return (
    <Page title="Flows" breadcrumb={<a href={link('runs')}>Runs</a>} command={['flow', 'list']}>
      <div class="card">
        <Loaded query={query}>
          {({ flows, next }) => (
            <>
              {flows.length ? (
                <Table label="Flows" rows={flows} columns={COLUMNS} rowKey={(flow) => flow.flow_id} />
              ) : (
                <Empty>
                  No flows yet. To start one from a flow file: <code>ff flow run FILE</code>
                </Empty>
              )}
              <Pager first={after && link('flows')} next={next && link('flows', '', { after: next })} />
            </>
          )}
        </Loaded>
      </div>
    </Page>
  );
}
