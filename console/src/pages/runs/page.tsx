// The list of runs: status tabs, the filter from the search box, and a bar for acting on the selected runs.
import { useState } from 'preact/hooks';
import { REFRESH, useQuery } from '../../api/live';
import { countRuns, listRuns, type RunPage, type StatusCounts } from '../../api/runs';
import { isUnlimited, may } from '../../api/session';
import type { Run } from '../../api/types';
import {
  checkQuery,
  filterFromQuery,
  filterToFlags,
  filterToParameters,
  filterToText,
  foldsChildren,
  type Filter,
} from '../../lib/filter';
import { atLeast, count } from '../../lib/format';
import { link, navigate, route, runsLink } from '../../lib/route';
import { STATUSES, statusLabel, total, type Status } from '../../lib/status';
import { DialogButton } from '../../ui/actions';
import { Empty, Loaded, Note, Page, Pager, Tabs } from '../../ui/layout';
import { NoMatches } from '../../ui/paging';
import { BULK_ACTIONS, BulkDialog, type BulkActionName } from './bulk';
import { CreatedMenu, OrderMenu } from './controls';
import { formatSort, listSortedRuns, parseSort, type SortedPage } from './sort';
import { RunTable } from './table';

const PAGE_SIZE = 50;
const PERMANENT_TABS: Status[] = ['running', 'queued', 'failed', 'completed'];

/** One tab lists both the parents that await children and the steps of flows that await dependencies. */
const tabLabel = (status?: Status) =>
  status === 'awaiting_children' ? 'Awaiting other runs' : statusLabel(status ?? 'all');

function StatusTabs({ filter, counted }: { filter: Filter; counted?: StatusCounts }) {
  const { counts, more = [] } = counted ?? {};
  // The permanent tabs come first, so that they stay in place while the others come and go.
  const shown = new Set([
    ...PERMANENT_TABS,
    ...STATUSES.filter((status) => counts?.[status] || filter.status === status),
  ]);
  const tabs = [undefined, ...shown].map((status) => ({
    label: tabLabel(status),
    href: runsLink({ ...filter, status }),
    current: filter.status === status,
    count: counts && atLeast(total(counts, status && [status]), status ? more.includes(status) : more.length > 0),
  }));
  return <Tabs label="Status" tabs={tabs} />;
}

function SelectableRuns({ page, filter, counted }: { page: RunPage; filter: Filter; counted?: StatusCounts }) {
  const [chosen, setChosen] = useState(new Map<string, Run>());
  const [selectedAt, setSelectedAt] = useState<number>();
  const [allMatching, setAllMatching] = useState(false);
  const clear = () => (setChosen(new Map()), setAllMatching(false));
  const setSelected = (runs: Run[], selected: boolean) => {
    const next = new Map(chosen);
    runs.forEach((run) => (selected ? next.set(run.id, run) : next.delete(run.id)));
    setChosen(next);
    if (selected) setSelectedAt(performance.now());
    setAllMatching(false);
  };
  const runs = [...chosen.values()].map((old) => page.runs.find((run) => run.id === old.id) ?? old);
  const filtered = (filter.status?.split(',') as Status[] | undefined) ?? STATUSES;
  const matching = atLeast(
    Math.max(total(counted?.counts, filtered), page.runs.length),
    counted?.more?.some((status) => filtered.includes(status)),
  );
  const mayMatch = (status: Status) => counted?.counts[status] || counted?.more?.includes(status);
  const statuses = allMatching ? filtered.filter(mayMatch) : runs.map((run) => run.status);
  const applies = (name: BulkActionName) =>
    // A rerun is never offered beside a retry, so that completed runs are not rerun by accident.
    name === 'rerun'
      ? statuses.every((status) => status === 'completed')
      : statuses.some((status) => BULK_ACTIONS[name].statuses.includes(status));
  const isOldestFirst = filter.order === 'oldest';
  const sortLink = (
    <a
      href={runsLink({ ...filter, sort: undefined, order: isOldestFirst || filter.sort ? undefined : 'oldest' })}
      title="Sort by creation"
    >
      Created {!filter.sort && (isOldestFirst ? '↑' : '↓')}
    </a>
  );
  const ids = new Set((allMatching ? page.runs : runs).map((run) => run.id));
  const selection = may('submit') || may('operate') ? { ids, set: setSelected } : undefined;
  return (
    <>
      {runs.length > 0 && (
        <div class="selection-bar" role="group" aria-label="Selected runs">
          <b>{allMatching ? `All ${matching}` : count(runs.length)} selected</b>
          {!allMatching && page.next && counted && (
            <button class="link" onClick={() => setAllMatching(true)}>
              Select all {matching} matching
            </button>
          )}
          <div class="actions">
            {(Object.keys(BULK_ACTIONS) as BulkActionName[]).filter(applies).map((name) => (
              <DialogButton
                key={name}
                scope={BULK_ACTIONS[name].scope}
                dialog={
                  <BulkDialog
                    action={name}
                    target={allMatching ? { filter } : { runs, status: filter.status, selectedAt }}
                    onDone={clear}
                  />
                }
              >
                {BULK_ACTIONS[name].button}
              </DialogButton>
            ))}
            <button onClick={clear}>Clear</button>
          </div>
        </div>
      )}
      <RunTable
        runs={page.runs}
        selection={selection}
        createdHeader={sortLink}
        sorting={[
          parseSort(filter.sort),
          (sort) => navigate(runsLink({ ...filter, sort: formatSort(sort), order: undefined })),
        ]}
      />
    </>
  );
}

const SEARCHED = {
  keys: 'Only exact keys and the starts of IDs were searched.',
  tags: (
    <>
      Keys, IDs, tasks, queues, tags and errors were searched, but not inputs and results. To search those too, start
      the server with <code>FF_SEARCH=payloads</code>.
    </>
  ),
  payloads: 'Keys, IDs, tasks, queues, tags, errors, inputs and results were searched.',
};

function NoRuns({ filter, page }: { filter: Filter; page: SortedPage }) {
  if (page.sortedOnly !== undefined) return null;
  if (page.next || !page.searched)
    return page.next || filterToText(filter) ? (
      <NoMatches items="runs" next={page.next} />
    ) : (
      <Empty>No runs yet.</Empty>
    );
  return <Empty>No matching runs. {SEARCHED[page.searched]}</Empty>;
}

export function RunsPage() {
  const { query } = route.value;
  const filter = filterFromQuery(query);
  const after = query.get('after') ?? '';
  const list = useQuery(
    `${query}`,
    async (abort): Promise<SortedPage> => {
      checkQuery(query);
      const parameters = filterToParameters(filter);
      if (filter.sort) return listSortedRuns(parameters, filter.sort, PAGE_SIZE, abort, after);
      return listRuns(parameters, PAGE_SIZE, abort, after);
    },
    after ? REFRESH.onAction : filter.sort ? REFRESH.seldom : REFRESH.often,
  );
  const counts = useQuery(
    runsLink({ ...filter, status: undefined, order: undefined, sort: undefined }),
    async (abort) => countRuns(filterToParameters(filter), abort),
  );
  // Filters come from links, so offer a command only for a filter that the server has accepted.
  const flags = list.data && filterToFlags(filter);
  const actions = (
    <>
      {!filter.parent && (
        <label class="checkbox">
          <input
            type="checkbox"
            checked={!foldsChildren(filter)}
            onChange={(event) =>
              navigate(runsLink({ ...filter, children: event.currentTarget.checked ? 'show' : 'fold' }))
            }
          />
          Include child runs
        </label>
      )}
      <CreatedMenu filter={filter} />
      <OrderMenu filter={filter} />
      {isUnlimited() && (
        <a class="button" href={link('flows')}>
          Flows
        </a>
      )}
    </>
  );
  const clearLink = query.size > 0 && <a href={link('runs')}>Clear filter</a>;
  return (
    <Page title="Runs" badge={clearLink} actions={actions} command={flags && ['list', ...flags]}>
      <div class="card">
        <StatusTabs filter={filter} counted={counts.data} />
        <Loaded query={list}>
          {(page) => (
            <>
              {page.sortedOnly !== undefined && (
                <Note>
                  Only the newest {count(page.sortedOnly)} matching runs are sorted. Add a filter to sort others.
                </Note>
              )}
              {page.search_behind_ms ? (
                <Note>The search index is catching up, so recent runs may be missing.</Note>
              ) : null}
              {page.runs.length ? (
                <SelectableRuns key={`${query}`} page={page} filter={filter} counted={counts.data} />
              ) : (
                <NoRuns filter={filter} page={page} />
              )}
              <Pager first={after && runsLink(filter)} next={page.next && runsLink({ ...filter, after: page.next })} />
            </>
          )}
        </Loaded>
      </div>
    </Page>
  );
}
