// The actor is the caller that the server authenticated. `by` is only the name that the caller sent.

export const emailOf = (actor = '') => (actor.startsWith('user:') ? actor.slice('user:'.length) : undefined);

/** The actor comes first, so that a claimed name can neither imitate it nor push it out of view. */
export function describeSender({ by, actor }: { by?: string; actor?: string }): string | undefined {
  if (!actor || actor === 'local') return by;
  return !by || by === emailOf(actor) ? actor : `${actor} as “${by}”`;
}
