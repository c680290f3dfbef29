// Budgets and quotas. Most deployments have none, so their cards appear only if they do.
import { call } from '../../api/http';
import { REFRESH, useQuery } from '../../api/live';
import { count, duration } from '../../lib/format';
import { Dialog, DialogButton, editedFields, Field, parseBound, type Submit } from '../../ui/actions';
import { Card, Loaded } from '../../ui/layout';
import { usePages } from '../../ui/paging';
import { StatusBadge } from '../../ui/status';
import { Table, type Column } from '../../ui/table';
import { RelativeTime, Time } from '../../ui/time';
import { Meter } from './limits';

const PAGE_SIZE = 1000;

interface Budget {
  budget_id: string;
  scope_type?: string;
  scope_id?: string;
  exhausted: boolean;
  usage: { dimension: string; amount: number }[];
  limits: { dimension: string; hard_limit: number; soft_limit: number }[];
  next_reset_at: number;
}

interface Quota {
  quota_policy_id: string;
  max_requests_per_window: number;
  requests_per_window_seconds: number;
  active_concurrency_cap: number;
  active_concurrency: number;
  /** Set if the rate limit is reached. */
  room_at?: number;
}

const budgetName = (budget: Budget) =>
  [budget.scope_type, budget.scope_id].filter(Boolean).join(' ') || budget.budget_id;
const Capacity = ({ full }: { full: boolean }) =>
  full ? <StatusBadge status="throttled" label="Full" /> : <StatusBadge status="ok" label="Available" />;

function EditBudgetDialog({ budget }: { budget: Budget }) {
  const initial = Object.fromEntries(
    budget.limits.map(({ dimension, hard_limit }) => [dimension, `${hard_limit || ''}`]),
  );
  const save: Submit = async (field) => {
    const edited = editedFields(initial, field);
    if (!edited.length) return 'Nothing was changed';
    const limits = budget.limits
      .filter(({ dimension }) => edited.includes(dimension))
      .map((limit) => ({
        ...limit,
        hard_limit: parseBound(field(limit.dimension), `limit for ${limit.dimension}`, Number.MAX_SAFE_INTEGER) ?? 0,
      }));
    const expected = Object.fromEntries(
      limits.flatMap(({ dimension, soft_limit }) => [
        [dimension, initial[dimension]],
        [`soft_limit.${dimension}`, `${soft_limit || ''}`],
      ]),
    );
    await call('update_budget_limits', { budget_id: budget.budget_id, limits, expected });
    return 'Budget saved';
  };
  return (
    <Dialog title={`Edit budget ${budgetName(budget)}`} confirm="Save" onSubmit={save}>
      {budget.limits.map(({ dimension }) => (
        <Field key={dimension} label={dimension} hint="empty for unlimited">
          <input name={dimension} inputMode="numeric" defaultValue={initial[dimension]} />
        </Field>
      ))}
    </Dialog>
  );
}

const Usage = ({ limits, usage }: Budget) => (
  <>
    {limits.map(({ dimension, hard_limit }) => (
      <Meter
        unit={dimension}
        max={hard_limit}
        used={usage.find((entry) => entry.dimension === dimension)?.amount ?? 0}
      />
    ))}
  </>
);

/** The list lacks the number of resets, so the dialog loads and shows the usage that it will reset. */
function ResetBudgetDialog({ budget }: { budget: Budget }) {
  const { budget_id } = budget;
  const load = (abort: AbortSignal) =>
    call<Budget & { reset_count: number }>('get_budget_status', { budget_id }, abort);
  const status = useQuery(budget_id, load, REFRESH.onAction);
  const reset = async () => (
    await call('reset_budget', { budget_id, reset_count: status.data!.reset_count }),
    'Budget reset'
  );
  return (
    <Dialog
      title={`Reset budget ${budgetName(budget)}?`}
      confirm="Reset budget"
      danger
      disabled={!status.data}
      onSubmit={reset}
    >
      <Loaded query={status}>{(current) => <Usage {...current} />}</Loaded>
      <p>Its usage returns to zero, so runs can spend the full budget again. This cannot be undone.</p>
    </Dialog>
  );
}

const BUDGET_COLUMNS: Column<Budget>[] = [
  {
    name: 'Budget',
    cell: (budget) => (
      <div class="name" title={budget.budget_id}>
        {budgetName(budget)}
      </div>
    ),
    class: 'title',
  },
  { name: 'Status', cell: (budget) => <Capacity full={budget.exhausted} />, class: 'status' },
  { name: 'Usage', cell: (budget) => <Usage {...budget} />, class: 'fill' },
  { name: 'Next reset', cell: (budget) => <Time at={budget.next_reset_at} /> },
  {
    name: 'Actions',
    cell: (budget) => (
      <>
        <DialogButton scope="admin" subject={budgetName(budget)} dialog={<ResetBudgetDialog budget={budget} />}>
          Reset…
        </DialogButton>
        <DialogButton scope="admin" subject={budgetName(budget)} dialog={<EditBudgetDialog budget={budget} />}>
          Edit…
        </DialogButton>
      </>
    ),
    class: 'actions',
  },
];

async function loadBudgets(cursor: string | undefined, abort: AbortSignal) {
  type Page = { budgets: Budget[]; next_cursor?: string };
  const { budgets, next_cursor } = await call<Page>('list_budgets', { limit: PAGE_SIZE, cursor }, abort);
  return { budgets: budgets.sort((a, b) => Number(b.exhausted) - Number(a.exhausted)), next: next_cursor };
}

export function Budgets() {
  const query = usePages('budgets', loadBudgets, REFRESH.seldom);
  if (!query.data?.budgets.length && !query.error && !query.isLaterPage) return null;
  return (
    <Card title="Budgets">
      <Loaded query={query}>
        {({ budgets }) => (
          <Table label="Budgets" rows={budgets} columns={BUDGET_COLUMNS} rowKey={(budget) => budget.budget_id} />
        )}
      </Loaded>
      {query.pager}
    </Card>
  );
}

const isFull = ({ room_at, active_concurrency: running, active_concurrency_cap: cap }: Quota) =>
  Boolean(room_at || (cap && running >= cap));

const QUOTA_COLUMNS: Column<Quota>[] = [
  { name: 'Quota', cell: (quota) => <div class="id truncate">{quota.quota_policy_id}</div>, class: 'title' },
  {
    name: 'Status',
    cell: (quota) => <Capacity full={isFull(quota)} />,
    class: 'status',
  },
  {
    name: 'Usage',
    cell: (quota) => <Meter unit="running" used={quota.active_concurrency} max={quota.active_concurrency_cap} />,
    class: 'fill',
  },
  {
    name: 'Rate',
    cell: ({ max_requests_per_window: starts, requests_per_window_seconds: seconds, room_at }) => (
      <>
        {starts ? `${count(starts)} per ${duration((seconds || 60) * 1000)}` : 'Unlimited'}
        {room_at && (
          <>
            , next slot <RelativeTime at={room_at} />
          </>
        )}
      </>
    ),
  },
];

async function loadQuotas(cursor: string | undefined, abort: AbortSignal) {
  type Page = {
    quota_policies: Quota[];
    full_windows: Pick<Quota, 'quota_policy_id' | 'room_at'>[];
    next_cursor?: string;
  };
  const page = await call<Page>('list_quota_policies', { limit: PAGE_SIZE, cursor }, abort);
  const quotas = page.quota_policies.map((quota) => ({
    ...quota,
    ...page.full_windows.find((full) => full.quota_policy_id === quota.quota_policy_id),
  }));
  return { quotas: quotas.sort((a, b) => Number(isFull(b)) - Number(isFull(a))), next: page.next_cursor };
}

export function Quotas() {
  const query = usePages('quotas', loadQuotas, REFRESH.seldom);
  if (!query.data?.quotas.length && !query.error && !query.isLaterPage) return null;
  return (
    <Card title="Quotas">
      <Loaded query={query}>
        {({ quotas }) => (
          <Table label="Quotas" rows={quotas} columns={QUOTA_COLUMNS} rowKey={(quota) => quota.quota_policy_id} />
        )}
      </Loaded>
      {query.pager}
    </Card>
  );
}
