// Maps times to positions on the timeline.

export interface Span {
  from: number;
  to: number;
}

/** An idle period takes at most this share of the width that the busy periods take together. */
const MAX_IDLE_SHARE = 0.3;

/**
 * Returns a function from a time to a percentage. Long periods outside the `busy` spans are shortened, because a wait of
 * two days would otherwise squeeze every step into one pixel.
 */
export function timeScale(whole: Span, busy: Span[]): { position: (at: number) => number; shortened: boolean } {
  const gaps: Span[] = [];
  let reached = whole.from;
  for (const span of [...busy.toSorted((a, b) => a.from - b.from), { from: whole.to, to: whole.to }]) {
    if (span.from > reached) gaps.push({ from: reached, to: span.from });
    reached = Math.max(reached, span.to);
  }
  const length = (span: Span) => span.to - span.from;
  const busyTime = length(whole) - gaps.reduce((sum, gap) => sum + length(gap), 0);
  const long = busyTime > 0 ? gaps.filter((gap) => length(gap) > busyTime) : [];
  const offset = (at: number) =>
    long.reduce((sum, gap) => {
      const passed = Math.min(1, Math.max(0, (at - gap.from) / length(gap)));
      return sum - passed * (length(gap) - busyTime * MAX_IDLE_SHARE);
    }, at - whole.from);
  const width = offset(whole.to) || 1;
  return { position: (at) => Math.min(100, Math.max(0, (100 * offset(at)) / width)), shortened: long.length > 0 };
}
