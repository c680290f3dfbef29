const TAIL_LENGTH = 8;

/** Hides the middle of an ID, because runs that are created together differ only at its end. Copying gets all of it. */
export const RunId = ({ id }: { id: string }) => (
  <span class="id run-id" title={id}>
    <span>{id.slice(0, -TAIL_LENGTH)}</span>
    {id.slice(-TAIL_LENGTH)}
  </span>
);
