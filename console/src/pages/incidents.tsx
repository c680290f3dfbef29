// What needs attention, grouped by cause. Each row has its remedy.
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { getText } from '../api/http';
import { REFRESH, useQuery } from '../api/live';
import { listRuns, parseWithError, pauseTask, resumeTask, runPath, setQueueState } from '../api/runs';
import type { Incident, Overview, Run } from '../api/types';
import { filterToParameters, type Filter } from '../lib/filter';
import {
  atLeast,
  capitalize,
  count,
  duration,
  firstLine,
  plural,
  rateLimit,
  reasonLine,
  taskLabel,
  withoutModule,
} from '../lib/format';
import { link, runLink, runsLink } from '../lib/route';
import { ActionButton, DialogButton } from '../ui/actions';
import { Icon } from '../ui/icon';
import { Card, Empty, Loaded, Note } from '../ui/layout';
import { StatusBadge } from '../ui/status';
import { RelativeTime } from '../ui/time';
import { ErrorDetails } from '../ui/value';
import { describeLoop, loopTasks, useLoops, type EventDetails } from './events/data';
import { isOfHandler, useParentIncidents } from './incident-families';
import { EditLimitDialog } from './queues/limits';
import { BulkDialog } from './runs/bulk';
import { skipReason } from './schedules';

interface Row {
  status: string;
  label?: string;
  title: string;
  href: string;
  detail?: ComponentChildren;
  at?: number;
  remedy?: ComponentChildren;
  /** Selects the runs whose error the row can expand to show. */
  failures?: Filter;
}

type Exhausted = Overview['attention']['full'][number];
const ROWS_OF_EACH_CAUSE = 5;
const PARTIAL_CHECKS: Record<string, string> = {
  failures: 'Failures are still being counted.',
  unfinished: 'Some retrying or throttled runs have not been checked.',
  stuck: 'Not every run has been checked for being stuck.',
  budgets: 'Some budgets or quotas have not been checked.',
};

const LinkButton = ({ href, children }: { href: string; children: string }) => (
  <a class="button" href={href}>
    {children}
  </a>
);

const Usage = ({ of }: { of: Exhausted }) => (
  <>
    {of.per
      ? `Rate limit of ${rateLimit(of.per)} reached`
      : `${count(of.used)} of ${count(of.limit)} ${of.dimension === 'open' ? 'in progress' : (of.dimension ?? '')}`}
    {of.room_at && (
      <>
        , next slot <RelativeTime at={of.room_at} />
      </>
    )}
  </>
);

const runCount = ({ count: n = 0, more }: Incident) => (more ? `${atLeast(n, more)} runs` : plural(n, 'run'));

const filterOf = ({ cause, task, error_type: error }: Incident): Filter => ({
  status: cause,
  task,
  error: error || 'none',
  finished: cause === 'retrying' ? undefined : '1h',
  dismissed: cause === 'retrying' ? undefined : 'no',
  children: 'show',
});

/** `children` are the incidents of the child runs that caused this one. */
function errorRow(incident: Incident, children: Incident[] = []): Row {
  const { cause, task, error_type: error, message, at } = incident;
  const isRetrying = cause === 'retrying';
  const isHandler = isOfHandler(incident);
  const filter = filterOf(incident);
  const what = reasonLine(error) || (cause === 'timed_out' ? 'timeout' : 'failure');
  const title = `${atLeast(incident.count ?? 0, incident.more)} × ${what}${task ? ` in ${taskLabel(task)}` : ''}`;
  const dialog = <BulkDialog action={isRetrying ? 'retryNow' : 'retry'} target={{ filter }} />;
  // A child is best retried through its parent, which has its own row if it failed too. A handler must go first.
  const remedy =
    incident.children && !isRetrying && !isHandler ? (
      <LinkButton href={runsLink(filter)}>View child runs</LinkButton>
    ) : (
      <>
        {!isRetrying && !isHandler && (
          <DialogButton scope="submit" subject={title} dialog={<BulkDialog action="dismiss" target={{ filter }} />}>
            Dismiss…
          </DialogButton>
        )}
        <DialogButton scope="operate" subject={title} dialog={dialog}>
          {isRetrying ? 'Retry now…' : 'Retry…'}
        </DialogButton>
      </>
    );
  const line = withoutModule(reasonLine(message));
  const detail = (
    <>
      {children.map((child) => (
        <a class="children-link" href={runsLink(filterOf(child))}>
          from {runCount(child)} of {child.task}
        </a>
      ))}{' '}
      {error && line.startsWith(`${error}: `) ? line.slice(error.length + 2) : line}
    </>
  );
  return { status: cause, title, href: runsLink(filter), detail, at, remedy, failures: message ? filter : undefined };
}

function throttledRow(incident: Incident, full: Exhausted[]): Row {
  const { limit = '', label = limit } = incident;
  const usage = full.find(({ kind, name }) => kind === 'limit' && name === limit);
  return {
    status: 'throttled',
    title: `${runCount(incident)} held by ${label || 'a quota or budget'}`,
    href: runsLink({ status: 'throttled', limit, children: 'show' }),
    detail: usage && <Usage of={usage} />,
    remedy: limit && (
      <DialogButton scope="admin" subject={label} dialog={<EditLimitDialog name={limit} />}>
        Raise limit…
      </DialogButton>
    ),
  };
}

function pausedRow(incident: Incident): Row {
  const { task, queue = '', paused_at } = incident;
  const subject = task ? `task ${task}` : `queue ${queue}`;
  const resume = () =>
    task ? resumeTask(task, paused_at) : setQueueState({ lane_id: queue, state: 'paused', paused_at }, 'active');
  return {
    status: 'paused',
    title: `${capitalize(subject)} is paused`,
    href: runsLink(task ? { status: 'paused', task } : { status: 'paused', queue }),
    detail: `${runCount(incident)} waiting`,
    remedy: (
      <ActionButton scope="operate" subject={subject} action={resume} done={`Resumed ${subject}`}>
        Resume
      </ActionButton>
    ),
  };
}

const noWorkerRow = (incident: Incident): Row => ({
  status: 'warning',
  label: 'No worker',
  title: `${runCount(incident)} ${incident.task ? `of ${taskLabel(incident.task)} ` : ''}waiting for a worker in queue ${incident.queue}`,
  href: runsLink({ status: 'queued', task: incident.task, queue: incident.queue }),
  detail: `Longest wait: ${duration(incident.oldest_ms ?? 0)}`,
  remedy: <LinkButton href={link('workers')}>View workers</LinkButton>,
});

const growingRow = (incident: Incident): Row => ({
  status: 'warning',
  label: 'Backlog',
  title: `The backlog of queue ${incident.queue} keeps growing`,
  href: runsLink({ status: 'queued,throttled', queue: incident.queue }),
  detail: `${runCount(incident)}, and ${count(incident.per_minute ?? 0)} more each minute`,
  remedy: <LinkButton href={link('queues')}>View queues</LinkButton>,
});

const oldSnapshotRow = (incident: Incident): Row => ({
  status: 'warning',
  label: 'Database',
  title: `PostgreSQL has held a snapshot for ${duration(incident.oldest_ms ?? 0)}`,
  href: link('system'),
  detail: "Vacuum can't remove old rows until the transaction ends.",
  remedy: <LinkButton href={link('system')}>Find the transaction</LinkButton>,
});

function stuckRow(incident: Incident): Row {
  const { task, queue, run = '' } = incident;
  const href = runLink(run);
  const message = capitalize(incident.message ?? '');
  return {
    status: 'warning',
    label: incident.cause === 'undo_incomplete' ? 'Not undone' : 'Stuck',
    title: `${runCount(incident)} ${task ? `of ${taskLabel(task)}` : `in queue ${queue}`}`,
    href,
    detail: <span title={message}>{message}</span>,
    remedy: <LinkButton href={href}>View oldest run</LinkButton>,
  };
}

/** One list of rows for each cause, the most urgent first. */
function groupRows({ incidents = [], attention }: Overview, parents: Map<Incident, Incident>): Row[][] {
  const childrenOf = (parent: Incident) => incidents.filter((child) => parents.get(child) === parent);
  const causedBy = (...causes: Incident['cause'][]) => incidents.filter(({ cause }) => causes.includes(cause));
  const { approvals, approvals_count: pending, more_approvals, full, schedules } = attention;
  const approvalRow: Row = {
    status: 'awaiting_approval',
    label: 'Approval',
    title: `${atLeast(pending, more_approvals)} pending ${pending === 1 ? 'approval' : 'approvals'}`,
    href: link('approvals'),
    detail: firstLine(approvals[0]?.question),
    at: approvals[0]?.since,
    remedy: <LinkButton href={link('approvals')}>Review</LinkButton>,
  };
  return [
    causedBy('failed', 'timed_out')
      .filter((incident) => !parents.has(incident))
      .map((incident) => errorRow(incident, childrenOf(incident))),
    causedBy('retrying').map((incident) => errorRow(incident)),
    incidents.filter(({ cause, run }) => run && cause !== 'no_worker').map(stuckRow),
    causedBy('no_worker').map(noWorkerRow),
    causedBy('backlog_growing').map(growingRow),
    causedBy('old_snapshot').map(oldSnapshotRow),
    causedBy('throttled').map((incident) => throttledRow(incident, full)),
    full
      .filter(({ kind }) => kind !== 'limit')
      .map((item) => ({
        status: 'throttled',
        label: 'Exhausted',
        title: `${capitalize(item.kind)} ${item.scope || item.name}`,
        href: link('queues'),
        detail: <Usage of={item} />,
        remedy: (
          <LinkButton href={link('queues')}>{item.kind === 'budget' ? 'Raise or reset' : 'View quota'}</LinkButton>
        ),
      })),
    causedBy('paused').map(pausedRow),
    pending ? [approvalRow] : [],
    schedules.map(({ name, reason, at }) => ({
      status: 'warning',
      label: 'Skipped',
      title: `Schedule ${name} skipped a run`,
      href: link('schedules'),
      detail: skipReason(reason),
      at,
      remedy: <LinkButton href={link('schedules')}>View schedules</LinkButton>,
    })),
  ];
}

/** The overview has only the start of each message, so this loads the whole error of the newest matching run. */
function NewestError({ filter }: { filter: Filter }) {
  const load = async (abort: AbortSignal) => {
    const [run] = (await listRuns(filterToParameters(filter), 1, abort)).runs;
    return run ? parseWithError<Run>(await getText(`${runPath(run.id)}?input=false`, abort)) : null;
  };
  return (
    <div class="part">
      <Loaded query={useQuery(runsLink(filter), load, REFRESH.onAction)}>
        {(run) =>
          run ? <ErrorDetails error={run.error ?? { message: run.reason }} /> : <Empty>No matching runs.</Empty>
        }
      </Loaded>
    </div>
  );
}

function loopRow(event: EventDetails): Row {
  const [task] = loopTasks(event);
  return {
    status: 'retrying',
    label: 'Event loop',
    title: describeLoop(event),
    href: link('events', event.id),
    detail: `${count(event.depth + 1)} events in a row`,
    at: event.published_at,
    remedy: task && (
      <ActionButton scope="operate" subject={task} action={() => pauseTask(task)} done={`Paused ${task}`}>
        Pause first task
      </ActionButton>
    ),
  };
}

function IncidentRow({ row }: { row: Row }) {
  const [expanded, setExpanded] = useState(false);
  return (
    <li>
      <StatusBadge status={row.status} label={row.label} />
      <div class="what">
        <a href={row.href}>{row.title}</a> <span class="truncate muted">{row.detail}</span>
      </div>
      <span class="when muted">
        {row.at && <RelativeTime at={row.at} />}
        {row.failures && (
          <button
            class="icon-button"
            aria-label={`Show the error of ${row.title}`}
            title="Show the error"
            aria-expanded={expanded}
            onClick={() => setExpanded(!expanded)}
          >
            <Icon name="chevron" />
          </button>
        )}
      </span>
      <div class="actions">{row.remedy}</div>
      {expanded && row.failures && <NewestError filter={row.failures} />}
    </li>
  );
}

export function Incidents({ overview }: { overview: Overview }) {
  const [expanded, setExpanded] = useState(false);
  const { loops, caveat } = useLoops();
  const groups = [loops.map(loopRow), ...groupRows(overview, useParentIncidents(overview.incidents ?? []))];
  const rows = groups.flatMap((group) =>
    expanded || group.length === ROWS_OF_EACH_CAUSE + 1 ? group : group.slice(0, ROWS_OF_EACH_CAUSE),
  );
  const caveats = [...(overview.partial ?? []).map((check) => PARTIAL_CHECKS[check]), caveat ?? []].flat();
  const hidden = groups.flat().length - rows.length;
  return (
    <Card title="Needs attention" tools={<span class="muted">Failures of the last hour</span>}>
      {rows.length ? (
        <ul class="incidents">
          {rows.map((row) => (
            <IncidentRow key={row.href + (row.href.includes('?') ? '' : row.title)} row={row} />
          ))}
        </ul>
      ) : (
        <Empty>{caveats.length ? 'Nothing found so far.' : 'Nothing needs attention.'}</Empty>
      )}
      {hidden > 0 && (
        <Note>
          <button class="link" onClick={() => setExpanded(true)}>
            Show {count(hidden)} more
          </button>
        </Note>
      )}
      {caveats.length > 0 && <Note>{caveats.join(' ')}</Note>}
    </Card>
  );
}
