/*
 * Recognizes a submission that a client has sent again because the response was lost (RN-20, RN-21).
 *
 * A version 7 UUID becomes the id of the new run, so the usual submission stores nothing extra. A submission that may
 * return an existing run needs one of the forms of enum request_memory as well.
 */
#include "op/create/submit.h"
#include "op/values/digest.h"

enum { RECENT_REQUESTS_MAX = 16 };
#define REQUEST_RECORD_MS INT64_C(86400000)
#define SIGNAL_KEY_MS (7 * REQUEST_RECORD_MS) /* senders of webhooks retry for days */

/* An entry of kind_key.recent_requests, newest first. */
struct recent_request {
  uint8_t hash[8];
  struct uuid run;
};

/* Absent unless the request ID carries one. ff_submit_args is an array element, so it cannot gain a field. */
static struct ff_str key_after(const struct ff_submit_args *a, const char *prefix) {
  struct ff_str id = a->request_id;
  bool has_key = text_present(a->signal_name) && text_starts_with(id, prefix);
  return has_key ? text_of(id.ptr + strlen(prefix), id.len - strlen(prefix)) : text_of(NULL, 0);
}

struct ff_str submit_request_key(const struct ff_submit_args *a) {
  return key_after(a, FF_REQUEST_KEY_PREFIX);
}

static struct ff_str signal_key_of(const struct ff_submit_args *a) {
  struct ff_str request_key = submit_request_key(a);
  return request_key.ptr ? request_key : key_after(a, FF_SIGNAL_KEY_PREFIX);
}

enum ff_rc request_id_check(const struct ff_submit_args *a, struct ff_error *e) {
  struct ff_str key = signal_key_of(a);
  if (!key.ptr) return text_check(a->request_id, "request_id", REQUEST_ID_MAX_BYTES, e);
  if (!key.len) return error_field(e, FF_CODE_invalid_input, "signal_key", "must not be empty");
  return text_check(key, "signal_key", NAME_MAX_BYTES, e);
}

/* The parts are hashed, because together they can exceed the size of a key. */
static struct ff_str name_signal_key(const struct ff_submit_args *a, struct arena *arena) {
  struct ff_str space = text_present(a->namespace_) ? a->namespace_ : TEXT_LIT("");
  struct ff_str id = a->request_id;
  if (submit_request_key(a).ptr) /* as in send_request, each name has its own keys */
    id = arena_printf(arena, "%zu:" TEXT_FMT TEXT_FMT, a->signal_name.len, TEXT_ARG(a->signal_name),
                      TEXT_ARG(id));
  return sha256_hex(arena, arena_printf(arena, "%zu:" TEXT_FMT "%zu:" TEXT_FMT TEXT_FMT, space.len,
                                        TEXT_ARG(space), a->idempotency_key.len,
                                        TEXT_ARG(a->idempotency_key), TEXT_ARG(id)));
}

static enum request_memory choose_memory(const struct ff_submit_args *a, bool names_run) {
  if (signal_key_of(a).ptr) return REQUEST_SIGNAL_KEY;
  if (text_present(a->signal_name)) return REQUEST_RECORD;
  bool always_creates =
      !text_nonempty(a->idempotency_key) || a->on_conflict == FF_on_conflict_replace;
  if (always_creates) return names_run ? REQUEST_NONE : REQUEST_RECORD;
  return submit_has_key_options(a) ? REQUEST_RECENT : REQUEST_NONE;
}

void request_id_prepare(const struct ff_submit_args *a, struct submit_prep *p,
                        struct arena *arena) {
  struct uuid id;
  if (!text_nonempty(a->request_id)) return;
  bool names_run = uuid_parse(a->request_id, &id) && id.b[6] >> 4 == 7;
  if (names_run) p->requested_id = id;
  p->request_memory = (uint8_t)choose_memory(a, names_run);
  p->request_name =
      p->request_memory == REQUEST_SIGNAL_KEY ? name_signal_key(a, arena) : a->request_id;
}

static struct key_name record_name(const struct ff_submit_args *a, const struct submit_prep *p) {
  return (struct key_name){p->create.id.partition, true, TEXT_LIT(KEY_NAMESPACE_OF_REQUESTS),
                           p->request_name,
                           text_present(a->execution_kind) ? a->execution_kind : TEXT_LIT("")};
}

static struct recent_request recent_of(struct ff_str request_id, struct uuid run) {
  struct recent_request recent = {.run = run};
  uint64_t hash = hash_fnv1a64(request_id.ptr, request_id.len);
  for (size_t i = 0; i < sizeof recent.hash; i++) recent.hash[i] = (uint8_t)(hash >> 8 * i);
  return recent;
}

void request_id_declare(struct declare *d, const struct ff_submit_args *a,
                        const struct submit_prep *p) {
  if (!uuid_is_nil(p->requested_id))
    declare_absent_execution(d, (struct exec_id){p->create.id.partition, p->requested_id});
  if (p->request_memory != REQUEST_RECORD && p->request_memory != REQUEST_SIGNAL_KEY) return;
  struct key_name name = record_name(a, p);
  key_declare(d, &name);
}

static enum ff_rc find_requested_run(const struct submit *s, struct uuid *id) {
  struct execution at = {.partition = s->prep->create.id.partition, .id = s->prep->requested_id};
  const struct execution *x = NULL;
  TRY(tx_get_execution(s->tx, &at, &x));
  if (!x) return FF_OK;
  if (!text_equal(x->execution_kind, s->args->execution_kind) ||
      !text_equal(x->namespace_, s->args->namespace_) ||
      !text_equal(x->idempotency_key, s->args->idempotency_key))
    return error_field(s->error, FF_CODE_invalid_input, "request_id",
                       TEXT_FMT
                       " was already used with another task or key; use a new ID for "
                       "each submission",
                       TEXT_ARG(s->args->request_id));
  *id = x->id;
  return FF_OK;
}

static enum ff_rc find_recent(const struct submit *s, struct uuid *id) {
  struct recent_request wanted = recent_of(s->args->request_id, *id), seen;
  struct key_entry entry;
  TRY(key_find(s->tx, &s->prep->key, &entry));
  if (!entry.record) return FF_OK;
  struct ff_bytes all = ((const struct kind_key *)entry.record)->recent_requests;
  for (size_t at = 0; at + sizeof seen <= all.len; at += sizeof seen) {
    memcpy(&seen, (const uint8_t *)all.ptr + at, sizeof seen);
    if (memcmp(seen.hash, wanted.hash, sizeof seen.hash) == 0) *id = seen.run;
  }
  return FF_OK;
}

enum ff_rc request_id_find(const struct submit *s, struct exec_id *id) {
  id->partition = s->prep->create.id.partition;
  if (!uuid_is_nil(s->prep->requested_id)) TRY(find_requested_run(s, &id->uuid));
  if (!uuid_is_nil(id->uuid) || s->prep->request_memory == REQUEST_NONE) return FF_OK;
  if (s->prep->request_memory == REQUEST_RECENT) return find_recent(s, &id->uuid);
  struct key_name name = record_name(s->args, s->prep);
  struct key_entry entry;
  TRY(key_find(s->tx, &name, &entry));
  const struct kind_key *record = entry.record;
  if (!record || tx_now(s->tx) >= record->expires_at) return FF_OK;
  id->uuid = record->execution_id;
  if (record->run_partition >= 0) id->partition = (uint16_t)record->run_partition;
  return FF_OK;
}

static enum ff_rc remember_recent(const struct submit *s, struct uuid run) {
  struct recent_request newest = recent_of(s->args->request_id, run);
  struct key_entry entry;
  TRY(key_find(s->tx, &s->prep->key, &entry));
  if (!entry.record) return FF_OK;
  struct kind_key *key = tx_edit_kind_key(s->tx, entry.record);
  size_t most = (RECENT_REQUESTS_MAX - 1) * sizeof newest;
  size_t older = key->recent_requests.len < most ? key->recent_requests.len : most;
  uint8_t *all = arena_alloc(tx_arena(s->tx), sizeof newest + older);
  memcpy(all, &newest, sizeof newest);
  if (older) memcpy(all + sizeof newest, key->recent_requests.ptr, older);
  key->recent_requests = (struct ff_bytes){all, sizeof newest + older};
  return FF_OK;
}

static enum ff_rc remember_signal_key(const struct submit *s, struct exec_id id) {
  struct key_name name = record_name(s->args, s->prep);
  struct key_entry entry;
  TRY(key_find(s->tx, &name, &entry));
  key_put(s->tx, &name, &entry, id.uuid, add_saturating(tx_now(s->tx), SIGNAL_KEY_MS));
  TRY(key_find(s->tx, &name, &entry));
  struct kind_key *record = tx_edit_kind_key(s->tx, entry.record);
  record->run_partition = id.partition == name.partition ? -1 : id.partition;
  return FF_OK;
}

enum ff_rc request_id_remember(const struct submit *s, struct exec_id id) {
  if (s->prep->request_memory == REQUEST_SIGNAL_KEY) return remember_signal_key(s, id);
  /* The other forms can only name a run in their own partition. */
  if (s->prep->request_memory == REQUEST_NONE || id.partition != s->prep->create.id.partition)
    return FF_OK;
  if (s->prep->request_memory == REQUEST_RECENT) return remember_recent(s, id.uuid);
  struct key_name name = record_name(s->args, s->prep);
  struct key_entry entry;
  TRY(key_find(s->tx, &name, &entry));
  key_put(s->tx, &name, &entry, id.uuid, add_saturating(tx_now(s->tx), REQUEST_RECORD_MS));
  return FF_OK;
}
