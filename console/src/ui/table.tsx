// A table whose rows become cards on a narrow screen.
import { Fragment, type ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { atLeast, count } from '../lib/format';
import { Note } from './layout';

export const ROWS_PER_CLICK = 200;

export interface Column<T> {
  name: string;
  /** Replaces the name in the header. */
  header?: ComponentChildren;
  cell: (row: T) => ComponentChildren;
  /** Makes the column sortable. Text sorts in ascending order first, and numbers in descending order. */
  sortBy?: (row: T) => string | number;
  /** Explains the column in a tooltip. */
  hint?: string;
  /** Any of: title, status, fill, number, actions, select, and optional (hidden on narrow screens). */
  class?: string;
}

export interface Sort {
  /** The column's name. */
  name: string;
  /** 1 for the column's first order, and -1 for the reverse. */
  sign: number;
}

export type SortState = [sort: Sort | undefined, setSort: (sort: Sort | undefined) => void];

interface TableProps<T> {
  label: string;
  rows: readonly T[];
  columns: (Column<T> | false)[];
  rowKey: (row: T) => string;
  /** Replaces the table's own state, for a caller that sorts a longer list. */
  sorting?: SortState;
  /** More rows to show after this row. */
  after?: (row: T) => ComponentChildren;
}

const collator = new Intl.Collator('en', { numeric: true });
const compare = (a: string | number, b: string | number) =>
  typeof a === 'number' ? Number(b) - a : collator.compare(a, String(b));

export const sortRows = <T,>(rows: readonly T[], sortBy: (row: T) => string | number, sign: number) =>
  rows.toSorted((a, b) => sign * compare(sortBy(a), sortBy(b)));

export function Table<T>({ label, rowKey, after, sorting, ...props }: TableProps<T>) {
  const [limit, setLimit] = useState(ROWS_PER_CLICK);
  const ownSorting = useState<Sort>();
  const [sort, setSort] = sorting ?? ownSorting;
  const columns = props.columns.filter((column) => column !== false);
  const sortBy = columns.find(({ name }) => name === sort?.name)?.sortBy;
  const sorted = sortBy ? sortRows(props.rows, sortBy, sort!.sign) : props.rows;
  const rows = sorted.slice(0, limit);
  const isAscending = sortBy && rows.length > 0 && (typeof sortBy(rows[0]) === 'string') === sort!.sign > 0;
  const direction = isAscending ? 'ascending' : 'descending';
  // A third click restores the original order.
  const cycleSort = (name: string) =>
    setSort(sort?.name !== name ? { name, sign: 1 } : sort.sign > 0 ? { name, sign: -1 } : undefined);
  const headerOf = ({ name, ...column }: Column<T>) =>
    column.sortBy ? (
      <button class="link" aria-label={`Sort by ${name}`} onClick={() => cycleSort(name)}>
        {name}
        {name === sort?.name && (isAscending ? ' ↑' : ' ↓')}
      </button>
    ) : (
      (column.header ?? (column.class === 'actions' ? <span class="sr-only">{name}</span> : name))
    );
  return (
    <>
      <table aria-label={label}>
        <thead>
          <tr>
            {columns.map((column) => (
              <th
                key={column.name}
                scope="col"
                class={column.class}
                title={column.hint}
                aria-sort={column.name === sort?.name ? direction : undefined}
              >
                {headerOf(column)}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <Fragment key={rowKey(row)}>
              <tr>
                {columns.map((column) => (
                  <td key={column.name} class={column.class} data-label={column.name}>
                    {column.cell(row)}
                  </td>
                ))}
              </tr>
              {after?.(row)}
            </Fragment>
          ))}
        </tbody>
      </table>
      {sorted.length > limit && (
        <Note>
          Showing {count(limit)} of {count(sorted.length)}.{' '}
          <button class="link" onClick={() => setLimit(limit + ROWS_PER_CLICK)}>
            Show more
          </button>
        </Note>
      )}
    </>
  );
}

/** A count that links to the runs it counts. */
export const CountLink = ({ value = 0, more, href }: { value: number | undefined; more?: boolean; href: string }) =>
  value ? <a href={href}>{atLeast(value, more)}</a> : <span class="muted">{atLeast(0, more)}</span>;
