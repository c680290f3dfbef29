// One published event: its value, the runs that it reached, and the events that led to it.
import { useQuery } from '../../api/live';
import { count, plural } from '../../lib/format';
import { link, route, runLink } from '../../lib/route';
import { CopyButton } from '../../ui/copy';
import { Card, Empty, Facts, Loaded, Note, Page, Pager } from '../../ui/layout';
import { RunId } from '../../ui/run-id';
import { StatusBadge } from '../../ui/status';
import { Table, type Column } from '../../ui/table';
import { Time } from '../../ui/time';
import { Value } from '../../ui/value';
import { describeLoop, loadEvent, type EventDetails, type Receiver } from './data';
import { DeliveryBadge, EventTable, publisherLink, subjectLink } from './list';

const EFFECTS = {
  started: { status: 'running', label: 'Started' },
  woken: { status: 'awaiting_signal', label: 'Woken' },
  cancelled: { status: 'cancelled', label: 'Asked to cancel' },
  skipped: { status: 'warning', label: 'Not started' },
};

const COLUMNS: Column<Receiver>[] = [
  {
    name: 'Task',
    cell: ({ task }) => (
      <a class="name" href={link('tasks', task)}>
        {task}
      </a>
    ),
    class: 'title',
  },
  { name: 'Effect', cell: ({ effect }) => <StatusBadge {...EFFECTS[effect]} />, class: 'status' },
  {
    name: 'Run',
    cell: ({ run }) => (
      <div class="truncate">{run ? <a href={runLink(run)}>{run}</a> : 'Its queue was draining or disabled'}</div>
    ),
    class: 'fill',
  },
  { name: 'Delivered', cell: ({ at }) => <Time at={at} />, class: 'number' },
];

const Summary = ({ event }: { event: EventDetails }) => (
  <section class="card" aria-label="Summary">
    {event.loop && (
      <p class="warning">
        Tasks are triggering each other in a loop: <strong>{describeLoop(event)}</strong>.{' '}
        {plural(event.depth, 'event')} led to this one. If that is a mistake, pause one of the tasks.
      </p>
    )}
    <Facts
      facts={[
        ['Subject', subjectLink(event)],
        ['Published', <Time at={event.published_at} />],
        ['Published by', publisherLink(event)],
        ['Key', event.key],
        [
          'ID',
          <span class="run-name">
            <RunId id={event.id} />
            <CopyButton text={event.id} label="Copy ID" />
          </span>,
        ],
      ]}
    />
  </section>
);

const Receivers = ({ event: { id, receivers, delivered, next }, after }: { event: EventDetails; after: string }) => (
  <Card title="Runs">
    {receivers.length ? (
      <Table label="Runs" rows={receivers} columns={COLUMNS} rowKey={(one) => `${one.effect} ${one.run ?? one.task}`} />
    ) : (
      <Empty>This event has not started, woken or cancelled a run{!delivered && ' yet'}.</Empty>
    )}
    <Pager first={after && link('events', id)} next={next && link('events', id, { after: next })} />
  </Card>
);

const Causes = ({ event: { chain, depth } }: { event: EventDetails }) => (
  <Card title="Events that led to this one">
    <EventTable label="Events that led to this one" events={chain} />
    {depth > chain.length && (
      <Note>
        Showing the last {chain.length} of {count(depth)}.
      </Note>
    )}
  </Card>
);

export function EventPage() {
  const id = route.value.subject;
  const after = route.value.query.get('after') ?? '';
  const query = useQuery(`${id} ${after}`, (abort) => loadEvent(id, { after }, abort));
  return (
    <Page
      title={query.data?.name ?? 'Event'}
      breadcrumb={<a href={link('events')}>Published events</a>}
      badge={query.data && <DeliveryBadge event={query.data} />}
    >
      <Loaded query={query}>
        {(event) => (
          <>
            <Summary event={event} />
            <Card title="Value">
              <div class="card-body">
                <Value text={event.valueText} label="Value" />
              </div>
            </Card>
            <Receivers event={event} after={after} />
            {event.chain.length > 0 && <Causes event={event} />}
          </>
        )}
      </Loaded>
    </Page>
  );
}
