// The list of published events.
import { REFRESH, useQuery } from '../../api/live';
import { isUnlimited } from '../../api/session';
import { link, route, runLink } from '../../lib/route';
import { FilterForm } from '../../ui/filter-form';
import { Empty, Loaded, Page, Pager } from '../../ui/layout';
import { StatusBadge } from '../../ui/status';
import { Table, type Column } from '../../ui/table';
import { None, Time } from '../../ui/time';
import { listEvents, type PublishedEvent } from './data';

export const DeliveryBadge = ({ event }: { event: PublishedEvent }) =>
  event.delivered ? <StatusBadge status="ok" label="Delivered" /> : <StatusBadge status="running" label="Delivering" />;

export const publisherLink = ({ cause }: PublishedEvent) =>
  cause?.run && <a href={runLink(cause.run)}>{cause.task || cause.run}</a>;

export const subjectLink = ({ subject }: PublishedEvent) =>
  subject && <a href={link('events', '', { subject })}>{subject}</a>;

const COLUMNS: Column<PublishedEvent>[] = [
  {
    name: 'Event',
    cell: ({ id, name }) => (
      <a class="name" href={link('events', id)}>
        {name}
      </a>
    ),
    class: 'title',
  },
  { name: 'Status', cell: (event) => <DeliveryBadge event={event} />, class: 'status' },
  { name: 'Subject', cell: (event) => <div class="name">{subjectLink(event) || <None />}</div> },
  {
    name: 'Published by',
    cell: (event) => (
      <div>
        {publisherLink(event)} {event.loop && <StatusBadge status="retrying" label="Loop" />}
      </div>
    ),
    class: 'fill',
  },
  { name: 'Published', cell: (event) => <Time at={event.published_at} />, class: 'number' },
];

export const EventTable = ({ label, events }: { label: string; events: PublishedEvent[] }) => (
  <Table label={label} rows={events} columns={COLUMNS} rowKey={({ id }) => id} />
);

export function EventsPage() {
  const [name, subject, after] = ['name', 'subject', 'after'].map((field) => route.value.query.get(field) ?? '');
  const pageLink = (cursor?: string) => link('events', '', { name, subject, after: cursor });
  const load = (abort: AbortSignal) => listEvents({ name, subject, after }, abort);
  const query = useQuery(pageLink(after), load, after ? REFRESH.onAction : REFRESH.often);
  return (
    <Page title="Published events" actions={<FilterForm fields={{ name: 'Event name', subject: 'Subject' }} />}>
      <div class="card">
        <Loaded query={query}>
          {({ events, next }) => (
            <>
              {events.length ? (
                <EventTable label="Published events" events={events} />
              ) : name || subject || after ? (
                <Empty>No matching events{next && ' on this page'}. Names and subjects must match exactly.</Empty>
              ) : !isUnlimited() ? (
                <Empty>
                  No events that you may read. Your access is limited, and covers only the events that it names.
                </Empty>
              ) : (
                <Empty>
                  No events yet. To publish one: <code>ff publish user.created --subject user-7</code>
                </Empty>
              )}
              <Pager first={after && pageLink()} next={next && pageLink(next)} />
            </>
          )}
        </Loaded>
      </div>
    </Page>
  );
}
