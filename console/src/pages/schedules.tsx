// Schedules, with their next run, the outcome of their last run, and the runs that they skipped.
import { call } from '../api/http';
import { REFRESH, useQuery } from '../api/live';
import { absoluteTime, count, duration, plural, toLocalField } from '../lib/format';
import { link, route, runLink } from '../lib/route';
import { isFailure } from '../lib/status';
import { ActionButton, Dialog, DialogButton, editedFields, Field, openDialog, type Submit } from '../ui/actions';
import { FilterForm } from '../ui/filter-form';
import { Empty, Facts, Loaded, Note, Page } from '../ui/layout';
import { mergeLists, NoMatches, usePages, ViewTabs } from '../ui/paging';
import { StatusBadge } from '../ui/status';
import { Table, type Column } from '../ui/table';
import { formatTime, None, RelativeTime } from '../ui/time';

const PAGE_SIZE = 100;
/** The server stores this many records of skipped runs. */
const SKIPS_STORED = 20;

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
  jitter_ms: number;
  orphaned: boolean;
  /** Empty if the last run has been deleted. */
  lastStatus: string;
}

interface ScheduleDetails {
  schedule: Schedule;
  start_at?: number;
  end_at?: number;
  skips: { at: number; reason: string; from: number; until: number; count: number }[];
}

const SKIP_REASONS: Record<string, string> = {
  missed: 'FlowFabric or its store was unavailable',
  overlap: 'Previous run had not finished',
  paused: 'Schedule was paused',
  refused: 'Queue was draining',
};
export const skipReason = (reason: string) => SKIP_REASONS[reason] ?? reason;

const identify = ({ namespace, name }: Schedule) => ({ namespace, name });
const useDetails = (schedule: Schedule) =>
  useQuery('details', (abort) => call<ScheduleDetails>('get_schedule', identify(schedule), abort), REFRESH.onAction);

function DetailsDialog({ schedule }: { schedule: Schedule }) {
  return (
    <Dialog title={`Schedule ${schedule.name}`}>
      <Loaded query={useDetails(schedule)}>
        {({ schedule: { execution_kind, jitter_ms }, start_at, end_at, skips }) => (
          <>
            <Facts
              facts={[
                ['Task', execution_kind],
                ['Starts', start_at && formatTime(start_at, 'full')],
                ['Ends', end_at ? formatTime(end_at, 'full') : 'Never'],
                ['Jitter', jitter_ms && `Up to ${duration(jitter_ms)}`],
              ]}
            />
            <h3>{skips.length < SKIPS_STORED ? 'Recently skipped runs' : `The last ${SKIPS_STORED} skips`}</h3>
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
              {!skips.length && <li>No skipped runs are stored.</li>}
            </ul>
          </>
        )}
      </Loaded>
    </Dialog>
  );
}

const fieldsOf = ({ schedule: { expression, zone = '' }, start_at, end_at }: ScheduleDetails) => ({
  expression,
  zone,
  start_at: start_at ? toLocalField(start_at) : '',
  end_at: end_at ? toLocalField(end_at) : '',
});

function EditDialog({ schedule }: { schedule: Schedule }) {
  const details = useDetails(schedule);
  const initial = details.data && fieldsOf(details.data);
  const save: Submit = async (field) => {
    // The time 0 removes a date.
    const valueOf = (name: string) =>
      name.endsWith('_at') ? new Date(field(name) || 0).getTime() : field(name).trim();
    const edited = editedFields(initial!, field);
    if (!edited.length) return 'Nothing was changed';
    await call('edit_schedule', {
      ...identify(schedule),
      ...Object.fromEntries(edited.map((name) => [name, valueOf(name)])),
      expected: { ...initial, start_at: `${details.data!.start_at || ''}`, end_at: `${details.data!.end_at || ''}` },
    });
    return `Saved ${schedule.name}`;
  };
  const dateField = (name: 'start_at' | 'end_at', label: string) => (
    <Field label={label} hint={`optional, in ${Intl.DateTimeFormat().resolvedOptions().timeZone}`}>
      <input name={name} type="datetime-local" max="9999-12-31T23:59" defaultValue={initial![name]} />
    </Field>
  );
  return (
    <Dialog title={`Edit schedule ${schedule.name}`} confirm="Save" disabled={!initial} onSubmit={save}>
      {schedule.source && (
        <p class="warning">This schedule is defined in code or in a file. The next deploy can overwrite your change.</p>
      )}
      <Loaded query={details}>
        {() => (
          <>
            <Field label="Expression" hint="such as 30 2 * * * or every 10m">
              <input name="expression" defaultValue={initial!.expression} required />
            </Field>
            <Field label="Time zone" hint="such as Europe/Berlin">
              <input name="zone" defaultValue={initial!.zone} placeholder="UTC" />
            </Field>
            {dateField('start_at', 'Starts')}
            {dateField('end_at', 'Ends')}
          </>
        )}
      </Loaded>
    </Dialog>
  );
}

function PauseDialog({ schedule }: { schedule: Schedule }) {
  const pause = async (field: (name: string) => string) => {
    const args = { ...identify(schedule), note: field('note') || undefined };
    const outcome = await call<string>('pause_schedule', args);
    return outcome === 'AlreadySet'
      ? { warning: `Schedule ${schedule.name} was already paused, so its reason is unchanged.` }
      : `Paused ${schedule.name}`;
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
  const { name, paused_at } = schedule;
  const common = { scope: 'submit', subject: name } as const;
  return (
    <>
      <ActionButton
        {...common}
        action={(request_id) => call('run_schedule', { ...identify(schedule), request_id })}
        done={`Submitted a run of ${name}`}
      >
        Run now
      </ActionButton>
      {paused_at ? (
        <ActionButton
          {...common}
          action={() => call('resume_schedule', { ...identify(schedule), paused_at })}
          done={`Resumed ${name}`}
        >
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

function LastRun({ execution_id: id, run_at: at, lastStatus }: Schedule) {
  if (!id) return <None />;
  return (
    <a class="stacked" href={runLink(id)}>
      {lastStatus && <StatusBadge status={lastStatus} />}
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
      onClick={() => openDialog(<DetailsDialog schedule={schedule} />)}
    >
      {count(skipped)}
    </button>
  );
}

/** A line that broke inside a number would show other numbers. */
const breakAfterCommas = (text: string) => text.split(/(?<=,)/).flatMap((part) => [part, <wbr />]);

const COLUMNS: Column<Schedule>[] = [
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
    cell: (schedule) => (
      <div class="stacked">
        <button
          class="link expression"
          title="Show the dates and the skipped runs"
          onClick={() => openDialog(<DetailsDialog schedule={schedule} />)}
        >
          <code class="name">{breakAfterCommas(schedule.expression)}</code>
        </button>
        <small class="name">{schedule.zone ?? 'UTC'}</small>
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
  { name: 'Last run', cell: (schedule) => <LastRun {...schedule} /> },
  { name: 'Skipped', cell: (schedule) => <Skipped schedule={schedule} />, class: 'number' },
  { name: 'Actions', cell: (schedule) => <Buttons schedule={schedule} />, class: 'actions' },
];

async function listSchedules(filter: object, abort: AbortSignal) {
  type Listed = { schedules: Schedule[]; orphaned?: string[]; last_statuses?: string[]; next_cursor?: string };
  const args = { limit: PAGE_SIZE, with_last_runs: true, ...filter };
  const {
    schedules,
    orphaned = [],
    last_statuses = [],
    next_cursor,
  } = await call<Listed>('list_schedules', args, abort);
  return {
    schedules: schedules.map((one, i) => ({
      ...one,
      orphaned: orphaned.includes(one.name),
      lastStatus: last_statuses[i],
    })),
    next: next_cursor,
  };
}

const keyOf = ({ namespace, name }: Schedule) => `${namespace}/${name}`;
const isFailing = ({ orphaned, lastStatus }: Schedule) => Number(orphaned || isFailure(lastStatus));

/** The first page of a long list starts with the failing schedules, and with those that aren't dynamic. */
async function loadSchedules(
  filter: { only?: string; contains?: string },
  cursor: string | undefined,
  abort: AbortSignal,
) {
  const page = await listSchedules({ ...filter, cursor }, abort);
  if (!page.next || filter.only || filter.contains || cursor) return { ...page, hasMoreFailing: false };
  const [failing, fixed] = await Promise.all(
    [{ only: 'failing' }, { omit: 'dynamic' }].map((one) => listSchedules(one, abort)),
  );
  const schedules = mergeLists([failing.schedules, fixed.schedules, page.schedules], keyOf);
  return { schedules, next: page.next, hasMoreFailing: Boolean(failing.next) };
}

export function SchedulesPage() {
  const [only, contains] = ['only', 'name'].map((name) => route.value.query.get(name) ?? undefined);
  const load = (cursor: string | undefined, abort: AbortSignal) => loadSchedules({ only, contains }, cursor, abort);
  const query = usePages('after', load, REFRESH.often, `${only} ${contains}`);
  const actions = (
    <>
      <FilterForm fields={{ name: 'Schedule or task' }} />
      <ViewTabs views={{ failing: 'Failing' }} cursor="after" />
    </>
  );
  return (
    <Page title="Schedules" actions={actions} command={['schedule', 'list']}>
      <div class="card">
        <Loaded query={query}>
          {({ schedules, next }) =>
            schedules.length ? (
              <Table
                label="Schedules"
                rows={schedules.toSorted((a, b) => isFailing(b) - isFailing(a))}
                columns={COLUMNS}
                rowKey={keyOf}
              />
            ) : only || contains || next || query.isLaterPage ? (
              <NoMatches items="schedules" next={next} />
            ) : (
              <Empty>
                No schedules yet. To run a task every night, for example:{' '}
                <code>ff schedule put report '30 2 * * *' report</code>
              </Empty>
            )
          }
        </Loaded>
        {query.data?.hasMoreFailing && <Note>More schedules may be failing. Select “Failing” to list them all.</Note>}
        {query.pager}
      </div>
    </Page>
  );
}
