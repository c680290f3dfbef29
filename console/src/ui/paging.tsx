// A list that the server returns in pages. Its cursor is in the page's URL.
import { useQuery } from '../api/live';
import { link, route } from '../lib/route';
import { Empty, Pager, Tabs } from './layout';

/** `parameter` names the cursor in the URL, so that one page can have several lists. Other parameters are filters. */
export function usePages<T extends { next?: string }>(
  parameter: string,
  load: (cursor: string | undefined, abort: AbortSignal) => Promise<T>,
  interval?: number,
  filter = '',
) {
  const { page, subject, query } = route.value;
  const cursor = query.get(parameter) ?? undefined;
  const result = useQuery(JSON.stringify([cursor, filter]), (abort) => load(cursor, abort), interval);
  const linkTo = (to?: string) => link(page, subject, { ...Object.fromEntries(query), [parameter]: to });
  const next = result.data?.next;
  return {
    ...result,
    isLaterPage: Boolean(cursor),
    pager: <Pager first={cursor && linkTo()} next={next && linkTo(next)} />,
  };
}

/** The server examines a bounded number of items for each page, so an empty page can be followed by matches. */
export const NoMatches = ({ items, next }: { items: string; next: string | undefined }) => (
  <Empty>{next ? 'No matches so far. Go to the next page to keep searching.' : `No matching ${items}.`}</Empty>
);

/** `views` maps the values of `only` in the page's URL to labels. */
export function ViewTabs({ views, cursor }: { views: Record<string, string>; cursor: string }) {
  const { page, subject, query } = route.value;
  const tabs = Object.entries({ '': 'All', ...views }).map(([only, label]) => ({
    label,
    href: link(page, subject, { ...Object.fromEntries(query), only, [cursor]: undefined }),
    current: only === (query.get('only') ?? ''),
  }));
  return <Tabs label="View" tabs={tabs} compact />;
}

/** Joins lists that overlap. An item stays at its first position. */
export const mergeLists = <T,>(lists: T[][], keyOf: (item: T) => string) => [
  ...new Map(lists.flat().map((item) => [keyOf(item), item])).values(),
];
