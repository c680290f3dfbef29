// Schedules, with their next run, the outcome of their last run, and the runs that they skipped.
import { call, get } from '../api/http';
import { REFRESH, useQuery } from '../api/live';
import { runPath } from '../api/runs';
import type { Run } from '../api/types';
import { absoluteTime, count, plainId, plural } from '../lib/format';
import { link, runLink } from '../lib/route';
import { ActionButton, Dialog, DialogButton, Field, openDialog } from '../ui/actions';
import { Empty, Loaded, Note, Page } from '../ui/layout';
import { StatusBadge } from '../ui/status';
import { Table, type Column } from '../ui/table';
import { formatTime, None, RelativeTime } from '../ui/time';

/** Each outcome takes a request, so a long list shows only the first ones. */
const OUTCOMES_LOADED = 50;

interface Schedule {
  namespace?: string;
  name: string;
  expression: string;
  zone?: string;
  execution_kind: string;
  source?: string;
  note?: string;
  next_at: number;
  paused_at: number;
  execution_id?: string;
  run_at: number;
  missed_count: number;
  overlap_count: number;
  paused_count: number;
  refused_count: number;
  orphaned: boolean;
}

interface ScheduleDetails {
  schedule: Record<string, unknown>;
  dynamic?: boolean;
  extra_limits?: string[];
  skips: { at: number; reason: string; from: number; until: number; count: number }[];
}

const SKIP_REASONS: Record<string, string> = {
  missed: 'FlowFabric was not running',
  overlap: 'Previous run had not finished',
  paused: 'Schedule was paused',
  refused: 'Queue was draining',
};
export const skipReason = (reason: string) => SKIP_REASONS[reason] ?? reason;

/** put_schedule replaces the whole definition, so an edit sends these fields back unchanged. */
const KEPT_FIELDS =
  'lane_id execution_kind input_payload payload_encoding priority creator_identity tags policy missed overlap jitter_ms source'.split(
    ' ',
  );

const identify = ({ namespace, name }: Schedule) => ({ namespace, name });
const loadDetails = (schedule: Schedule, abort?: AbortSignal) =>
  call<ScheduleDetails>('get_schedule', identify(schedule), abort);

function SkipsDialog({ schedule }: { schedule: Schedule }) {
  const details = useQuery('skips', (abort) => loadDetails(schedule, abort));
  return (
    <Dialog title={`Skipped runs of ${schedule.name}`}>
      <Loaded query={details}>
        {({ skips }) => (
          <ul class="boxed-list">
            {skips.map((skip) => (
              <li key={`${skip.at} ${skip.from}`}>
                {formatTime(skip.from, 'zoned')}
                <span class="muted">
                  {skipReason(skip.reason)}
                  {skip.count > 1 && ` (${plural(skip.count, 'time')})`}
                </span>
              </li>
            ))}
            {!skips.length && <li>Details of these skipped runs are no longer stored.</li>}
          </ul>
        )}
      </Loaded>
    </Dialog>
  );
}

function EditDialog({ schedule }: { schedule: Schedule }) {
  const save = async (field: (name: string) => string) => {
    const { schedule: stored, dynamic, extra_limits } = await loadDetails(schedule);
    const kept = Object.fromEntries(KEPT_FIELDS.map((name) => [name, stored[name]]));
    await call('put_schedule', {
      ...kept,
      dynamic,
      extra_limits,
      ...identify(schedule),
      expression: field('expression').trim(),
      zone: field('zone').trim() || undefined,
    });
    return `Saved ${schedule.name}`;
  };
  return (
    <Dialog title={`Edit schedule ${schedule.name}`} confirm="Save" onSubmit={save}>
      {schedule.source && (
        <p class="warning">This schedule is defined in code or in a file. The next deploy can overwrite your change.</p>
      )}
      <Field label="Expression" hint="such as 30 2 * * * or every 10m">
        <input name="expression" defaultValue={schedule.expression} required />
      </Field>
      <Field label="Time zone" hint="such as Europe/Berlin">
        <input name="zone" defaultValue={schedule.zone} placeholder="UTC" />
      </Field>
    </Dialog>
  );
}

function PauseDialog({ schedule }: { schedule: Schedule }) {
  const pause = async (field: (name: string) => string) => {
    await call('pause_schedule', { ...identify(schedule), note: field('note') || undefined });
    return `Paused ${schedule.name}`;
  };
  return (
    <Dialog title={`Pause schedule ${schedule.name}?`} confirm="Pause schedule" onSubmit={pause}>
      <p>Runs that are due while the schedule is paused are skipped.</p>
      <Field label="Reason" hint="optional">
        <input name="note" />
      </Field>
    </Dialog>
  );
}

function Buttons({ schedule }: { schedule: Schedule }) {
  const { name } = schedule;
  const common = { scope: 'submit', subject: name } as const;
  return (
    <>
      <ActionButton
        {...common}
        action={() => call('run_schedule', identify(schedule))}
        done={`Submitted a run of ${name}`}
      >
        Run now
      </ActionButton>
      {schedule.paused_at ? (
        <ActionButton {...common} action={() => call('resume_schedule', identify(schedule))} done={`Resumed ${name}`}>
          Resume
        </ActionButton>
      ) : (
        <DialogButton {...common} dialog={<PauseDialog schedule={schedule} />}>
          Pause…
        </DialogButton>
      )}
      <DialogButton {...common} dialog={<EditDialog schedule={schedule} />}>
        Edit…
      </DialogButton>
    </>
  );
}

function LastRun({ id, at, withOutcome }: { id: string; at: number; withOutcome: boolean }) {
  const { data: run } = useQuery(
    `${id} ${withOutcome}`,
    async (abort) => (withOutcome ? get<Run>(`${runPath(id)}?input=false`, abort) : undefined),
    REFRESH.seldom,
  );
  return (
    <a class="stacked" href={runLink(id)}>
      {run && <StatusBadge status={run.status} />}
      <small>
        <RelativeTime at={at} />
      </small>
    </a>
  );
}

function Skipped({ schedule }: { schedule: Schedule }) {
  const skipped = schedule.missed_count + schedule.overlap_count + schedule.paused_count + schedule.refused_count;
  if (!skipped) return <span class="muted">0</span>;
  return (
    <button
      class="link"
      aria-label={`${count(skipped)} skipped runs of ${schedule.name}`}
      onClick={() => openDialog(<SkipsDialog schedule={schedule} />)}
    >
      {count(skipped)}
    </button>
  );
}

const columnsFor = (all: Schedule[]): Column<Schedule>[] => [
  {
    name: 'Schedule',
    cell: ({ name, execution_kind: task, orphaned }) => (
      <>
        <a class="name" href={link('tasks', task)} title={`Task ${task}`}>
          {name}
        </a>
        {orphaned && <small class="warn">No worker defines its task</small>}
      </>
    ),
    class: 'title',
  },
  {
    name: 'When',
    cell: ({ expression, zone = 'UTC' }) => (
      <div class="stacked">
        <code class="name">{expression}</code> <small class="name">{zone}</small>
      </div>
    ),
  },
  {
    name: 'Next run',
    cell: ({ paused_at, next_at, zone = 'UTC', note }) => (
      <div class="stacked">
        {paused_at ? <StatusBadge status="paused" /> : next_at ? <RelativeTime at={next_at} /> : 'Ended'}
        <small class={paused_at ? 'name' : undefined}>
          {paused_at ? note : next_at > 0 && absoluteTime(next_at, 'zoned', zone)}
        </small>
      </div>
    ),
  },
  {
    name: 'Last run',
    cell: (schedule) =>
      schedule.execution_id ? (
        <LastRun
          id={plainId(schedule.execution_id)}
          at={schedule.run_at}
          withOutcome={all.indexOf(schedule) < OUTCOMES_LOADED}
        />
      ) : (
        <None />
      ),
  },
  { name: 'Skipped', cell: (schedule) => <Skipped schedule={schedule} />, class: 'number' },
  { name: 'Actions', cell: (schedule) => <Buttons schedule={schedule} />, class: 'actions' },
];

async function listSchedules(args: object, abort: AbortSignal) {
  type Listed = { schedules: Schedule[]; orphaned?: string[]; next_cursor?: string };
  const { schedules, orphaned = [], next_cursor } = await call<Listed>('list_schedules', args, abort);
  return {
    schedules: schedules.map((one) => ({ ...one, orphaned: orphaned.includes(one.name) })),
    more: Boolean(next_cursor),
  };
}

const keyOf = ({ namespace, name }: Schedule) => `${namespace}/${name}`;

/** Thousands of dynamic schedules must not hide the others. */
async function loadSchedules(abort: AbortSignal) {
  const first = await listSchedules({ limit: 1000 }, abort);
  if (!first.more) return first;
  const others = await listSchedules({ limit: 1000, omit: 'dynamic' }, abort);
  const all = new Map([...others.schedules, ...first.schedules].map((one) => [keyOf(one), one]));
  return { schedules: [...all.values()].slice(0, 1000), more: true };
}

export function SchedulesPage() {
  const query = useQuery('schedules', loadSchedules);
  return (
    <Page title="Schedules" command={['schedule', 'list']}>
      <div class="card">
        <Loaded query={query}>
          {({ schedules, more }) => (
            <>
              {schedules.length ? (
                <Table label="Schedules" rows={schedules} columns={columnsFor(schedules)} rowKey={keyOf} />
              ) : (
                <Empty>
                  No schedules yet. To run a task every night, for example:{' '}
                  <code>ff schedule put report '30 2 * * *' report</code>
                </Empty>
              )}
              {more && (
                <Note>Showing 1,000 schedules, with dynamic ones last. The command below lists all of them.</Note>
              )}
            </>
          )}
        </Loaded>
      </div>
    </Page>
  );
}
