// A list that the server returns in pages. Its cursor is in the page's URL.
import { useQuery } from '../api/live';
import { link, route } from '../lib/route';
import { Pager } from './layout';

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
