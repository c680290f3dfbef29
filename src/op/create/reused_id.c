/*
 * The first generation of a run whose ID may be reused: see reused_id.h.
 */
#include "op/create/reused_id.h"

#include "op/create/idempotency.h"
#include "op/execution/generation.h"
#include "op/execution/inherited.h"

struct key_name reused_id_reservation(struct arena *arena, struct exec_id id) {
  struct ff_id *text = ARENA_NEW(arena, struct ff_id);
  uuid_format_id(id.uuid, text);
  return (struct key_name){id.partition, true, TEXT_LIT(KEY_NAMESPACE_OF_REQUESTS),
                           ff_text(text->text), TEXT_LIT("ff.generation")};
}

enum ff_rc reused_id_reserve_generations(struct tx *tx, const struct execution *x) {
  int64_t until = generation_passes_at(x);
  if (until <= tx_now(tx)) return FF_OK;
  struct key_name name = reused_id_reservation(tx_arena(tx), execution_id_of(x));
  struct key_entry entry;
  TRY(key_find(tx, &name, &entry));
  if (entry.expires_at < until) key_put(tx, &name, &entry, x->id, until);
  return FF_OK;
}

enum ff_rc reused_id_start_generation(struct tx *tx, struct execution *x) {
  struct key_name name = reused_id_reservation(tx_arena(tx), execution_id_of(x));
  struct key_entry entry;
  TRY(key_find(tx, &name, &entry));
  int64_t free_at = entry.expires_at > x->created_at ? entry.expires_at : x->created_at;
  x->generation = generation_at(free_at);
  x->inherited |= INHERITS_RESUBMITTED;
  return FF_OK;
}
