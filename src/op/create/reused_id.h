/*
 * Chooses the first generation of a run whose ID may have belonged to a deleted run (op/execution/generation.h).
 *
 * Erasure can't wait until the clock has passed a run's last generation, as retention does. It leaves a key that
 * expires at that time instead. The key is stored like a request ID, so that every release removes it.
 */
#ifndef OP_CREATE_REUSED_ID_H
#define OP_CREATE_REUSED_ID_H

#include "op/execution/execution.h"
#include "op/tx/key_name.h"

/* The name of that key, for key_declare. */
struct key_name reused_id_reservation(struct arena *, struct exec_id);
/* Call it before deleting a run. */
enum ff_rc reused_id_reserve_generations(struct tx *, const struct execution *) MUST_USE;
/* Call it after run_create. */
enum ff_rc reused_id_start_generation(struct tx *, struct execution *) MUST_USE;

#endif
