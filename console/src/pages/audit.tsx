// The audit log: which user or token changed what.
import { get } from '../api/http';
import { REFRESH, useQuery } from '../api/live';
import { link, route, runLink } from '../lib/route';
import { statusLabel } from '../lib/status';
import { FilterForm } from '../ui/filter-form';
import { Empty, Loaded, Page, Pager } from '../ui/layout';
import { RunId } from '../ui/run-id';
import { Table, type Column } from '../ui/table';
import { None, Time } from '../ui/time';

interface Entry {
  id: string;
  at: number;
  actor: string;
  action: string;
  subject?: string;
  run?: string;
  details: Record<string, string | undefined>;
}

/** The operations whose names don't use the console's terms. */
const ACTIONS: Record<string, string | undefined> = {
  await_step: 'Ignore early answers',
  cancel_execution: 'Cancel run',
  replay_execution: 'Retry or rerun',
  deliver_signal: 'Send signal',
  deliver_approval_signal: 'Answer approval',
  set_execution_tag: 'Set tag',
  set_execution_tags: 'Set tags',
  set_lane_state: 'Set queue state',
  put_schedule: 'Save schedule',
};
const DETAIL_NAMES: Record<string, string | undefined> = { lane_id: 'queue', execution_kind: 'task' };

function describeAction({ action, details }: Entry): string {
  const answer = details.answer ?? (action === 'deliver_approval_signal' && details.signal_name); // in older entries
  if (answer) return answer === 'approved' ? 'Approve' : 'Reject';
  return ACTIONS[action] ?? statusLabel(action);
}

const describeDetails = ({ details }: Entry) =>
  Object.entries(details)
    .filter(([name]) => name !== 'answer')
    .map(([name, value]) => `${DETAIL_NAMES[name] ?? name.replaceAll('_', ' ')}: ${value}`)
    .join(' · ');

function Subject({ entry: { subject, run } }: { entry: Entry }) {
  if (!run) return <>{subject ?? <None />}</>;
  return <a href={runLink(run)}>{subject === run ? <RunId id={run} /> : subject}</a>;
}

const COLUMNS: Column<Entry>[] = [
  { name: 'Action', cell: (entry) => <span title={entry.action}>{describeAction(entry)}</span>, class: 'title' },
  {
    name: 'Actor',
    cell: ({ actor }) => (
      <a class="name" href={link('audit', '', { actor })}>
        {actor}
      </a>
    ),
  },
  {
    name: 'Subject',
    cell: (entry) => (
      <div class={entry.run && entry.subject === entry.run ? 'truncate' : 'name'}>
        <Subject entry={entry} />
      </div>
    ),
  },
  {
    name: 'Details',
    cell: (entry) => (
      <div class="clamp muted" title={describeDetails(entry)}>
        {describeDetails(entry)}
      </div>
    ),
    class: 'fill',
  },
  { name: 'Time', cell: ({ at }) => <Time at={at} />, class: 'number' },
];

export function AuditPage() {
  const [actor, run, after] = ['actor', 'run', 'after'].map((field) => route.value.query.get(field) ?? '');
  const pageLink = (cursor?: string) => link('audit', '', { actor, run, after: cursor });
  const load = (abort: AbortSignal) =>
    get<{ entries: Entry[]; next?: string }>(`v1/audit?${new URLSearchParams({ actor, run, after })}`, abort);
  const query = useQuery(pageLink(after), load, after ? REFRESH.onAction : REFRESH.often);
  const command = ['audit', ...(actor ? ['--actor', actor] : []), ...(run ? ['--run', run] : [])];
  return (
    <Page
      title="Audit log"
      actions={<FilterForm fields={{ actor: 'Actor', run: 'Run ID or key' }} />}
      command={command}
    >
      <div class="card">
        <Loaded query={query}>
          {({ entries, next }) => (
            <>
              {entries.length ? (
                <Table label="Audit entries" rows={entries} columns={COLUMNS} rowKey={({ id }) => id} />
              ) : actor || run || after ? (
                <Empty>
                  No matching entries{next && ' on this page'}.
                  {actor && ' Enter the actor in full, as in user:ada@example.com or token:billing.'}
                </Empty>
              ) : (
                <Empty>No entries yet. Approvals, signals, cancellations and other changes appear here.</Empty>
              )}
              <Pager first={after && pageLink()} next={next && pageLink(next)} />
            </>
          )}
        </Loaded>
      </div>
    </Page>
  );
}
