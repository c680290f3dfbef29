/** A narrow container cuts off only the end, so the visible part is a prefix that `ff` and the search box accept. */
export const RunId = ({ id }: { id: string }) => (
  <span class="id run-id" title={id}>
    {id}
  </span>
);
