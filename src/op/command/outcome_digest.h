/*
 * The digest by which a worker refers to the outcome of a step that takes messages (failover.c).
 *
 * Servers of different versions check each other's digests, so the formula must not change.
 */
#ifndef OP_COMMAND_OUTCOME_DIGEST_H
#define OP_COMMAND_OUTCOME_DIGEST_H

#include "base/base.h"

#include "flowfabric/invocation.h"

struct outcome_digest {
  char text[17];
};

/* Only the value of a wait counts, because only a wait can take another message without a command.
 * `chosen_name` is the name of that message if the wait accepts several, and is otherwise empty. */
static inline struct outcome_digest outcome_digest_of(enum ff_step_kind kind,
                                                      enum ff_history_state state, uint64_t seq,
                                                      struct ff_bytes value,
                                                      struct ff_str chosen_name) {
  struct outcome_digest digest = {""};
  uint64_t hash = hash_mix64(2 * seq + (state == FF_history_state_completed));
  if (kind == FF_step_kind_signal && state == FF_history_state_completed && value.len)
    hash ^= hash_fnv1a64(value.ptr, value.len);
  if (state == FF_history_state_completed && chosen_name.len)
    hash ^= hash_mix64(hash_fnv1a64(chosen_name.ptr, chosen_name.len));
  for (size_t i = 0; i + 1 < sizeof digest.text; i++, hash >>= 4)
    digest.text[i] = "0123456789abcdef"[hash & 15];
  return digest;
}

#endif
