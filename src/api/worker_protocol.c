/*
 * See worker_protocol.h.
 */
#include "api/worker_protocol.h"

#include "op/command/outcome_digest.h"

enum ff_rc api_register_as_worker(struct ff_engine *engine,
                                  const struct ff_register_tasks_args *args,
                                  struct ff_register_tasks_result *result, struct ff_error *error) {
  if (engine->client) return client_register_worker(engine->client, args, result, error);
  return ff_register_tasks(engine, args, result, error);
}

struct ff_str api_outcome_digest(const struct ff_history_step *step, struct arena *arena) {
  struct outcome_digest digest =
      outcome_digest_of(step->kind, step->state, step->seq, step->value, TEXT_LIT(""));
  return arena_text(arena, ff_text(digest.text));
}
