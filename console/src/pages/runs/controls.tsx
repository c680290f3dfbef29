// The menus above the list of runs, which change its time range and its order.
import type { Filter } from '../../lib/filter';
import { navigate, runsLink } from '../../lib/route';
import { Dialog, Field, openDialog } from '../../ui/actions';

const AGES = {
  '': 'Any time',
  '15m': 'Last 15 minutes',
  '1h': 'Last hour',
  '24h': 'Last 24 hours',
  '7d': 'Last 7 days',
};
const ORDERS = {
  '': 'Newest first',
  oldest: 'Oldest first',
  time: 'Longest first',
  '-time': 'Shortest first',
  key: 'Key, A to Z',
  '-key': 'Key, Z to A',
  task: 'Task, A to Z',
  '-task': 'Task, Z to A',
  status: 'Status, A to Z',
  '-status': 'Status, Z to A',
};

const optionsOf = (labels: Record<string, string>) =>
  Object.entries(labels).map(([value, label]) => (
    <option key={value} value={value}>
      {label}
    </option>
  ));

function RangeDialog({ filter }: { filter: Filter }) {
  const apply = (field: (name: string) => string) => {
    const [from, to] = [field('from'), field('to')];
    if (!from && !to) throw new Error('Enter a start, an end or both.');
    if (from && to && from >= to) throw new Error('Enter an end that is after the start.');
    navigate(runsLink({ ...filter, created: `${from}..${to}` }));
    return Promise.resolve('');
  };
  return (
    <Dialog title="Show runs created in a range" confirm="Apply" onSubmit={apply}>
      <Field label="From" hint="in your time zone">
        <input name="from" type="datetime-local" />
      </Field>
      <Field label="To" hint="leave empty for now">
        <input name="to" type="datetime-local" />
      </Field>
    </Dialog>
  );
}

export function CreatedMenu({ filter }: { filter: Filter }) {
  const { created = '' } = filter;
  const choose = (menu: HTMLSelectElement) => {
    if (menu.value !== 'custom') return navigate(runsLink({ ...filter, created: menu.value }));
    menu.value = created; // until the dialog is confirmed
    openDialog(<RangeDialog filter={filter} />);
  };
  const current = Object.hasOwn(AGES, created) ? {} : { [created]: 'Custom range' };
  return (
    <select aria-label="Time of creation" value={created} onChange={(event) => choose(event.currentTarget)}>
      {optionsOf({ ...AGES, ...current, custom: 'Choose dates…' })}
    </select>
  );
}

export function OrderMenu({ filter }: { filter: Filter }) {
  const choose = (value: string) =>
    navigate(
      runsLink({ ...filter, order: undefined, sort: undefined, [value === 'oldest' ? 'order' : 'sort']: value }),
    );
  const current = filter.sort ?? (filter.order === 'oldest' ? 'oldest' : '');
  return (
    <select aria-label="Order" value={current} onChange={(event) => choose(event.currentTarget.value)}>
      {optionsOf(ORDERS)}
    </select>
  );
}
