/*
 * The command expose, which sets a value unless the write is a replay.
 *
 * Outside steps, a write is identified by the last outcome that the task function had received, and
 * by its position among the writes of that name since then. Counting from the start of the function
 * would not do, because a retry or a deploy can change what comes before. Inside steps nothing is
 * replayed, and the position only detects a command that was sent twice.
 */
#include "op/command/command.h"
#include "op/values/encrypted.h"
#include "op/message/message.h"

enum { DIGESTS_MAX = 32, DIGEST_BYTES = 8 };

static enum ff_rc expose_check(struct command_check *k) {
  const struct command *a = k->args;
  TRY(message_check_name(a->expose.name, "name", k->e));
  TRY(message_check_json(a->expose.value, k->e));
  if (a->expose.position >= INT64_MAX)
    return error_field(k->e, FF_CODE_invalid_input, "position", "must be below 2^63-1, got %llu",
                       (unsigned long long)a->expose.position);
  return command_value_encoding(k, a->expose.value_types, "value_types", &k->prep->encoding);
}

/* ---- writes outside steps ---- */

static uint64_t started_after(const struct command *a, const struct execution *x) {
  return a->started_after < x->steps_saved ? a->started_after : x->steps_saved;
}

static void write_digest(struct ff_str value, uint8_t out[DIGEST_BYTES]) {
  uint64_t hash = hash_fnv1a64(value.ptr, value.len);
  for (int i = 0; i < DIGEST_BYTES; i++) out[i] = (uint8_t)(hash >> 8 * i);
}

static struct ff_strs identities_of_write(const struct command_call *c) {
  return value_identities(tx_arena(c->tx),
                          text_of(c->args->expose.value.ptr, c->args->expose.value.len));
}

static bool follows_same_outcome(const struct command *a, const struct execution *x,
                                 const struct exposed_value *v) {
  return v->generation == x->generation && v->started_after == started_after(a, x);
}

/* How many of the stored digests belong to positions up to and including this write's. */
static size_t digests_through(const struct exposed_value *v, uint64_t position) {
  uint64_t count = v->digests.len / DIGEST_BYTES, later = v->next_position - 1 - position;
  return position < v->next_position && later < count ? (size_t)(count - later) : 0;
}

/* A new attempt can take another path, and expose "done" where the last one exposed "failed". */
static bool differs_from_last_attempt(const struct command_call *c, const struct execution *x,
                                      const struct exposed_value *v) {
  uint8_t digest[DIGEST_BYTES];
  size_t count = digests_through(v, c->args->expose.position);
  if (v->attempt_index == x->attempt_index || !count) return false;
  const uint8_t *stored = v->digests.ptr;
  struct ff_strs identities = identities_of_write(c);
  for (size_t i = 0; i < identities.count; i++) {
    write_digest(identities.items[i], digest);
    if (memcmp(digest, stored + (count - 1) * DIGEST_BYTES, DIGEST_BYTES) == 0) return false;
  }
  return true;
}

static void record_position(struct command_call *c, struct exposed_value *v) {
  const struct command *a = c->args;
  bool continues = a->expose.position && follows_same_outcome(a, c->x, v);
  size_t earlier = continues ? digests_through(v, a->expose.position - 1) : 0;
  size_t kept = earlier < DIGESTS_MAX ? earlier : DIGESTS_MAX - 1;
  const uint8_t *stored = v->digests.ptr;
  uint8_t *digests = arena_alloc(tx_arena(c->tx), (kept + 1) * DIGEST_BYTES);
  if (kept) memcpy(digests, stored + (earlier - kept) * DIGEST_BYTES, kept * DIGEST_BYTES);
  write_digest(identities_of_write(c).items[0], digests + kept * DIGEST_BYTES);
  v->digests = (struct ff_bytes){digests, (kept + 1) * DIGEST_BYTES};
  v->generation = c->x->generation;
  v->attempt_index = c->x->attempt_index;
  v->started_after = c->x->exposed_after = started_after(a, c->x);
  v->next_position = a->expose.position + 1;
}

/* ---- the command ---- */

static bool is_replay(const struct command_call *c, const struct execution *x,
                      const struct exposed_value *v) {
  const struct command *a = c->args;
  if (!a->has_started_after)
    return v && v->lease_epoch == x->current_lease_epoch &&
           a->expose.position < v->next_step_position;
  if (started_after(a, x) < x->exposed_after) return true;
  return v && follows_same_outcome(a, x, v) && a->expose.position < v->next_position &&
         !differs_from_last_attempt(c, x, v);
}

static enum ff_rc expose_run(struct command_call *c) {
  const struct command *a = c->args;
  struct fence fence = fence_of_handle(&c->prep->handle);
  const struct execution *read = NULL;
  const struct exposed_value *stored = NULL;
  TRY(execution_load(c->tx, c->prep->handle.execution, &read, c->e));
  TRY(fence_check(c->tx, read, &fence, FENCE_FULL, c->e));
  struct exposed_value key = {
      .partition = read->partition, .execution_id = read->id, .name = a->expose.name};
  TRY(tx_get_exposed_value(c->tx, &key, &stored));
  if (is_replay(c, read, stored)) return FF_OK;
  if (!stored && read->value_count >= FF_EXPOSED_VALUES_MAX)
    return error_field(c->e, FF_CODE_invalid_input, "name",
                       "cannot expose \"" TEXT_FMT
                       "\", because the run already has %d values, "
                       "which is the limit; combine several values in one object",
                       TEXT_ARG(a->expose.name), FF_EXPOSED_VALUES_MAX);
  c->x = tx_edit_execution(c->tx, read);
  c->x->value_count += !stored;
  execution_touch(c->tx, c->x);
  struct exposed_value *v =
      stored ? tx_edit_exposed_value(c->tx, stored) : tx_insert_exposed_value(c->tx, &key);
  v->data = a->expose.value;
  v->encoding = c->prep->encoding;
  v->updated_at = tx_now(c->tx);
  if (a->has_started_after) {
    record_position(c, v);
  } else {
    v->lease_epoch = c->x->current_lease_epoch;
    v->next_step_position = a->expose.position + 1;
  }
  return FF_OK;
}

const struct command_code command_expose = {expose_check, expose_run};

void command_declare_expose(struct declare *d, const struct command *a, struct exec_id run) {
  struct exposed_value key = {
      .partition = run.partition, .execution_id = run.uuid, .name = a->expose.name};
  declare_get(d, RECORD_KIND_exposed_value, &key);
}
