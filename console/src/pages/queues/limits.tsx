// Concurrency and rate limits. `name:*` is a pattern that applies to each key, unless a key overrides it.
import { useState } from 'preact/hooks';
import { call } from '../../api/http';
import { overview, REFRESH, useQuery } from '../../api/live';
import { count, plural, rateLimit } from '../../lib/format';
import { runsLink } from '../../lib/route';
import { Dialog, DialogButton, Field, parseWholeNumber } from '../../ui/actions';
import { Card, Empty, Loaded } from '../../ui/layout';
import { StatusBadge } from '../../ui/status';
import { Table, type Column } from '../../ui/table';
import { None, RelativeTime } from '../../ui/time';

const MAX_BOUND = 999_999_999;

interface Bounds {
  max_running: number;
  max_open: number;
  per?: string;
}

interface Limit extends Bounds {
  limit: string;
  defined: boolean;
  inherited?: boolean;
  running: number;
  open: number;
  waits: boolean;
  room_at: number;
}

const loadLimits = async (abort?: AbortSignal) =>
  (await call<{ limits: Limit[] }>('list_limits', { limit: 1000 }, abort)).limits;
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

function LimitFields({ bounds }: { bounds: Bounds }) {
  return (
    <>
      <Field label="Running" hint="runs on a worker at once; empty for unlimited">
        <input name="running" inputMode="numeric" defaultValue={`${bounds.max_running || ''}`} />
      </Field>
      <Field label="In progress" hint="started and unfinished runs, including waiting ones">
        <input name="open" inputMode="numeric" defaultValue={`${bounds.max_open || ''}`} />
      </Field>
      <Field label="Rate" hint="starts in a window, such as 1m=500,1h=9000">
        <input name="per" defaultValue={bounds.per} />
      </Field>
    </>
  );
}

export function EditLimitDialog({ name }: { name: string }) {
  const limits = useQuery(name, loadLimits, REFRESH.onAction);
  const [editsPattern, setEditsPattern] = useState(false);
  const limit = limits.data?.find((entry) => entry.limit === name);
  const pattern = limit && patternOf(limit, limits.data!);
  const target = editsPattern ? pattern : limit;
  const save = async (field: (name: string) => string) => {
    const bound = (fieldName: string, label: string) =>
      parseWholeNumber(field(fieldName).trim() || '0', label, MAX_BOUND);
    const [running, open, per] = [
      bound('running', 'number of running runs'),
      bound('open', 'number of runs in progress'),
      field('per').trim(),
    ];
    const before = target!;
    // The server keeps the untouched bounds, so that saving does not undo a concurrent change to them.
    const untouched = {
      running: running === before.max_running,
      open: open === before.max_open,
      per: per === (before.per ?? ''),
    };
    const keep_bounds = Object.entries(untouched).flatMap(([bound, isSame]) => (isSame && before.defined ? bound : []));
    const changed = Object.entries({ running, open, per }).filter(
      ([bound, value]) => value && !keep_bounds.includes(bound),
    );
    await call('set_limit', { limit: before.limit, ...Object.fromEntries(changed), keep_bounds });
    const after = (await loadLimits().catch(() => [])).find((entry) => entry.limit === before.limit);
    return `Changed ${before.limit}${after ? ` from ${describeBounds(before)} to ${describeBounds(after)}` : ''}`;
  };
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
    <Dialog title={`Edit limit ${name}`} confirm="Save" disabled={!target} onSubmit={save}>
      <Loaded query={limits}>
        {() =>
          target ? (
            <>
              <p>Currently {describeBounds(target)}.</p>
              {pattern && limit.inherited && (
                <div role="radiogroup" aria-label="Apply to">
                  {choice(false, `Override for ${name} only. Later changes to ${pattern.limit} won't apply to it.`)}
                  {choice(true, `Change ${pattern.limit} for every key without an override.`)}
                </div>
              )}
              <LimitFields bounds={target} />
            </>
          ) : (
            <p>
              This limit is not among the first 1,000. Change it with <code>ff limit set</code>.
            </p>
          )
        }
      </Loaded>
    </Dialog>
  );
}

const RemoveOverrideDialog = ({ limit, pattern }: { limit: Limit; pattern: Limit }) => (
  <Dialog
    title={`Remove the override of ${limit.limit}?`}
    confirm="Remove override"
    onSubmit={async () => (
      await call('delete_limit', { limit: limit.limit }),
      `${limit.limit} follows ${pattern.limit}`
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
  const held = overview.value?.incidents?.find((incident) => incident.limit === limit.limit)?.count;
  if (!held && (!limit.waits || isPattern(limit))) return <None />;
  return (
    <>
      <a href={runsLink({ status: 'throttled', limit: limit.limit })}>{held ? plural(held, 'run') : 'View runs'}</a>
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
            subject={limit.limit}
            dialog={<RemoveOverrideDialog limit={limit} pattern={pattern} />}
          >
            Remove override…
          </DialogButton>
        )}
        <DialogButton scope="admin" subject={limit.limit} dialog={<EditLimitDialog name={limit.limit} />}>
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
          {limit.limit} {overridden(limit) && <span class="tag">override</span>}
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

export function Limits() {
  const limits = useQuery('limits', loadLimits, REFRESH.seldom);
  const table = (all: Limit[]) => {
    // A name of which only the keys have bounds would be noise beside them.
    const shown = all.filter(
      (limit) => !limit.defined || limit.max_running || limit.max_open || limit.per || limit.limit.includes(':'),
    );
    if (!shown.length)
      return (
        <Empty>
          No limits. To allow two concurrent runs, for example: <code>ff limit set openai --running 2</code>
        </Empty>
      );
    const rows = shown.sort((a, b) => Number(b.waits) - Number(a.waits));
    return <Table label="Limits" rows={rows} columns={limitColumns(all)} rowKey={(limit) => limit.limit} />;
  };
  return (
    <Card title="Limits">
      <Loaded query={limits}>{table}</Loaded>
    </Card>
  );
}
