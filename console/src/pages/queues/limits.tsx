// Concurrency and rate limits. `name:*` is a pattern that applies to each key, unless a key overrides it.
import { useState } from 'preact/hooks';
import { call } from '../../api/http';
import { overview, REFRESH, useQuery } from '../../api/live';
import { atLeast, count, plural, rateLimit } from '../../lib/format';
import { route, runsLink } from '../../lib/route';
import { Dialog, DialogButton, editedFields, Field, parseBound, type Submit } from '../../ui/actions';
import { FilterForm } from '../../ui/filter-form';
import { Card, Empty, Loaded, Note } from '../../ui/layout';
import { mergeLists, NoMatches, usePages, ViewTabs } from '../../ui/paging';
import { StatusBadge } from '../../ui/status';
import { Table, type Column } from '../../ui/table';
import { None, RelativeTime } from '../../ui/time';

const MAX_BOUND = 999_999_999;
const PAGE_SIZE = 200;

interface Bounds {
  max_running: number;
  max_open: number;
  per?: string;
}

interface Limit extends Bounds {
  limit: string;
  /** The name to show, which has the text of a hashed key. */
  label: string;
  defined: boolean;
  inherited?: boolean;
  running: number;
  open: number;
  waits: boolean;
  room_at: number;
}

async function listLimits(args: object, abort: AbortSignal) {
  type Page = { limits: Limit[]; labels?: string[]; next_cursor?: string };
  const { limits, labels, next_cursor } = await call<Page>('list_limits', { limit: PAGE_SIZE, ...args }, abort);
  return { limits: limits.map((one, i) => ({ ...one, label: labels?.[i] || one.limit })), next: next_cursor };
}

const isPattern = (limit: Limit) => limit.limit.endsWith(':*');
const patternOf = (limit: Limit, all: Limit[]) =>
  all.find((other) => other !== limit && other.limit === `${limit.limit.split(':')[0]}:*` && limit.limit.includes(':'));

function describeBounds({ max_running, max_open, per }: Bounds): string {
  const parts = [
    max_running && `${count(max_running)} running`,
    max_open && `${count(max_open)} in progress`,
    rateLimit(per),
  ];
  return parts.filter(Boolean).join(', ') || 'unlimited';
}

export function Meter({ used, max, unit }: { used: number; max: number; unit: string }) {
  if (!max)
    return (
      <div>
        {count(used)} {unit}, no limit
      </div>
    );
  return (
    <div class="usage">
      <span class={used >= max ? 'meter warn' : 'meter busy'} aria-hidden="true">
        <i style={{ width: `${Math.min(100, (100 * used) / max)}%` }} />
      </span>
      {count(used)} of {count(max)} {unit}
    </div>
  );
}

const fieldsOf = ({ max_running, max_open, per = '' }: Bounds) => ({
  running: `${max_running || ''}`,
  open: `${max_open || ''}`,
  per,
});

function LimitFields({ bounds }: { bounds: Bounds }) {
  const { running, open, per } = fieldsOf(bounds);
  return (
    <>
      <Field label="Running" hint="runs on a worker at once; empty for unlimited">
        <input name="running" inputMode="numeric" defaultValue={running} />
      </Field>
      <Field label="In progress" hint="started and unfinished runs, including waiting ones">
        <input name="open" inputMode="numeric" defaultValue={open} />
      </Field>
      <Field label="Rate" hint="starts in a window, such as 1m=500,1h=9000">
        <input name="per" defaultValue={per} />
      </Field>
    </>
  );
}

async function saveLimit(shown: Limit, field: (name: string) => string): Promise<string> {
  const { limit, label } = shown;
  const bounds = {
    running: parseBound(field('running'), 'number of running runs', MAX_BOUND),
    open: parseBound(field('open'), 'number of runs in progress', MAX_BOUND),
    per: field('per').trim() || undefined,
  };
  const edited = editedFields(fieldsOf(shown), field);
  if (!edited.length) return 'Nothing was changed';
  const byOutcome = await call<Record<string, { before: Limit; after: Bounds }>>('edit_limit', {
    limit,
    ...Object.fromEntries(edited.map((name) => [name, bounds[name]])),
    remove: edited.filter((name) => !bounds[name]),
    expected: fieldsOf(shown),
  });
  const [{ before, after }] = Object.values(byOutcome);
  if (!before.defined) return `Defined ${label}`;
  return `Changed ${label} from ${describeBounds(before)} to ${describeBounds(after)}`;
}

export function EditLimitDialog({ name }: { name: string }) {
  const query = useQuery(name, (abort) => listLimits({ name }, abort), REFRESH.onAction);
  const [editsPattern, setEditsPattern] = useState(false);
  const limits = query.data?.limits ?? [];
  const limit = limits.find((entry) => entry.limit === name);
  const pattern = limit && patternOf(limit, limits);
  const target = editsPattern ? pattern : limit;
  const label = limit?.label ?? name;
  const save: Submit = (field) => saveLimit(target!, field);
  const choice = (forPattern: boolean, label: string) => (
    <label class="checkbox">
      <input
        type="radio"
        name="target"
        checked={editsPattern === forPattern}
        onChange={() => setEditsPattern(forPattern)}
      />
      {label}
    </label>
  );
  return (
    <Dialog title={`Edit limit ${label}`} confirm="Save" disabled={!target} onSubmit={save}>
      <Loaded query={query}>
        {() =>
          target ? (
            <>
              <p>
                {target.defined
                  ? `Currently ${describeBounds(target)}.`
                  : "This limit isn't defined, so its runs wait."}
              </p>
              {pattern && limit.inherited && (
                <div role="radiogroup" aria-label="Apply to">
                  {choice(false, `Override for ${label} only. Later changes to ${pattern.limit} won't apply to it.`)}
                  {choice(true, `Change ${pattern.limit} for every key without an override.`)}
                </div>
              )}
              <LimitFields bounds={target} />
            </>
          ) : (
            <p>This limit no longer exists.</p>
          )
        }
      </Loaded>
    </Dialog>
  );
}

const RemoveOverrideDialog = ({ limit, pattern }: { limit: Limit; pattern: Limit }) => (
  <Dialog
    title={`Remove the override of ${limit.label}?`}
    confirm="Remove override"
    onSubmit={async () => (
      await call('edit_limit', { limit: limit.limit, remove: ['running', 'open', 'per'], expected: fieldsOf(limit) }),
      `${limit.label} follows ${pattern.limit}`
    )}
  >
    <p>
      The limit changes from {describeBounds(limit)} to {describeBounds(pattern)}, and follows {pattern.limit}.
    </p>
  </Dialog>
);

function LimitStatus({ limit }: { limit: Limit }) {
  const { running, max_running, open, max_open, waits } = limit;
  if (!limit.defined) return <StatusBadge status="queued" label="Not defined" />;
  if (isPattern(limit)) return <StatusBadge status="queued" label="Per key" />;
  const isFull = waits || (max_running && running >= max_running) || (max_open && open >= max_open);
  return isFull ? <StatusBadge status="throttled" label="Full" /> : <StatusBadge status="ok" label="Available" />;
}

function LimitUsage({ limit }: { limit: Limit }) {
  if (isPattern(limit)) return <>Each key: {describeBounds(limit)}</>;
  return (
    <>
      {(limit.max_running > 0 || !limit.defined) && (
        <Meter used={limit.running} max={limit.max_running} unit="running" />
      )}
      {limit.max_open > 0 && <Meter used={limit.open} max={limit.max_open} unit="in progress" />}
      {limit.per && <div>Rate: {rateLimit(limit.per)}</div>}
    </>
  );
}

function ThrottledRuns({ limit }: { limit: Limit }) {
  const { count: held, more } = overview.value?.incidents?.find((incident) => incident.limit === limit.limit) ?? {};
  if (!held && (!limit.waits || isPattern(limit))) return <None />;
  return (
    <>
      <a href={runsLink({ status: 'throttled', limit: limit.limit })}>
        {!held ? 'View runs' : more ? `${atLeast(held, more)} runs` : plural(held, 'run')}
      </a>
      {limit.room_at > 0 && (
        <small>
          {' '}
          next slot <RelativeTime at={limit.room_at} />
        </small>
      )}
    </>
  );
}

function limitColumns(all: Limit[]): Column<Limit>[] {
  const overridden = (limit: Limit) => (limit.inherited ? undefined : patternOf(limit, all));
  const buttons = (limit: Limit) => {
    const pattern = overridden(limit);
    return (
      <>
        {pattern && (
          <DialogButton
            scope="admin"
            subject={limit.label}
            dialog={<RemoveOverrideDialog limit={limit} pattern={pattern} />}
          >
            Remove override…
          </DialogButton>
        )}
        <DialogButton scope="admin" subject={limit.label} dialog={<EditLimitDialog name={limit.limit} />}>
          Edit…
        </DialogButton>
      </>
    );
  };
  return [
    {
      name: 'Limit',
      cell: (limit) => (
        <div class="name">
          {limit.label} {overridden(limit) && <span class="tag">override</span>}
        </div>
      ),
      class: 'title',
    },
    { name: 'Status', cell: (limit) => <LimitStatus limit={limit} />, class: 'status' },
    { name: 'Usage', cell: (limit) => <LimitUsage limit={limit} />, class: 'fill' },
    { name: 'Throttled', cell: (limit) => <ThrottledRuns limit={limit} /> },
    { name: 'Actions', cell: buttons, class: 'actions' },
  ];
}

/** The first page of a long list starts with the limits that hold runs. Other pages need the patterns of their keys. */
async function loadLimits(
  filter: { only?: string; contains?: string },
  cursor: string | undefined,
  abort: AbortSignal,
) {
  const { limits, next } = await listLimits({ ...filter, cursor }, abort);
  if (filter.only || filter.contains || cursor) {
    const patterns = await listLimits({ only: 'defined', contains: ':*' }, abort);
    return { limits, next, patterns: [...limits, ...patterns.limits] };
  }
  const waiting = next ? await listLimits({ only: 'waiting' }, abort) : undefined;
  const merged = mergeLists([waiting?.limits ?? [], limits], ({ limit }) => limit);
  return { limits: merged, next, patterns: limits, hasMoreWaiting: Boolean(waiting?.next) };
}

/** A name of which only the keys have bounds would be noise beside them. */
const isWorthListing = ({ limit, defined, max_running, max_open, per }: Limit) =>
  !defined || max_running || max_open || per || limit.includes(':');

export function Limits() {
  const [only, contains] = ['only', 'limit'].map((name) => route.value.query.get(name) ?? undefined);
  const load = (cursor: string | undefined, abort: AbortSignal) => loadLimits({ only, contains }, cursor, abort);
  const query = usePages('limits', load, REFRESH.seldom, `${only} ${contains}`);
  const isPartial = Boolean(only || contains || query.isLaterPage || query.data?.next);
  const tools = isPartial && (
    <>
      <FilterForm fields={{ limit: 'Limit or tenant' }} cursor="limits" />
      <ViewTabs views={{ waiting: 'Holding runs', defined: 'Defined' }} cursor="limits" />
    </>
  );
  return (
    <Card title="Limits" tools={tools}>
      <Loaded query={query}>
        {({ limits, patterns, next }) => {
          const rows = limits.filter(isWorthListing).sort((a, b) => Number(b.waits) - Number(a.waits));
          if (rows.length)
            return (
              <Table label="Limits" rows={rows} columns={limitColumns(patterns)} rowKey={(limit) => limit.limit} />
            );
          if (isPartial) return <NoMatches items="limits" next={next} />;
          return (
            <Empty>
              No limits. To allow two concurrent runs, for example: <code>ff limit set openai --running 2</code>
            </Empty>
          );
        }}
      </Loaded>
      {query.data?.hasMoreWaiting && (
        <Note>More limits may be holding runs. Select “Holding runs” to list them all.</Note>
      )}
      {query.pager}
    </Card>
  );
}
