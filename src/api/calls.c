/*
 * Every public operation, generated from the operation table, and their results.
 *
 * Nothing here knows what an operation does.
 */
#include "api/api.h"
#include "api/plaintext.h"
#include "op/describe.h"
#include "op/values/values.h"

#include <stdlib.h>

/* A struct so much larger than ours is no later version of it but memory nobody has initialised. */
#define UNKNOWN_MEMBERS_MAX 4096

enum ff_rc api_sized_copy(void *full, size_t full_size, const void *given, uint32_t size,
                          const char *field, struct ff_error *error) {
  if (size < sizeof size || size > full_size + UNKNOWN_MEMBERS_MAX)
    return error_field(error, FF_CODE_invalid_input, field,
                       "invalid size %u; initialize the struct with its INIT macro", size);
  for (size_t i = full_size; i < size; i++)
    if (((const uint8_t *)given)[i] != 0)
      return error_field(error, FF_CODE_invalid_input, field,
                         "the struct sets fields that this version of the library does not "
                         "support; upgrade the library");
  memcpy(full, given, size < full_size ? size : full_size);
  return FF_OK;
}

/* What texts, bytes and lists of every kind begin with. */
struct span {
  const uint8_t *ptr;
  size_t len;
};

_Static_assert(sizeof(struct ff_pair) == 2 * sizeof(struct span), "a pair is two texts");

static struct span span_at(const void *at) {
  struct span span;
  memcpy(&span, at, sizeof span);
  return span;
}

static bool is_hollow(struct span span) { return !span.ptr && span.len; }

static bool any_hollow(const uint8_t *spans, size_t count) {
  for (size_t i = 0; i < count; i++)
    if (is_hollow(span_at(spans + i * sizeof(struct span)))) return true;
  return false;
}

/* The first member that has a length but no memory, NULL when there is none. */
static const struct ff_field *hollow_member(const struct ff_struct *s, const void *values) {
  for (uint32_t i = 0; i < s->field_count; i++) {
    const struct ff_field *f = &s->fields[i], *inner = NULL;
    const uint8_t *at = (const uint8_t *)values + f->offset;
    bool list = f->type == FF_FIELD_STRS || f->type == FF_FIELD_PAIRS || f->type == FF_FIELD_LIST;
    struct span span = {NULL, 0};
    if (list || f->type == FF_FIELD_TEXT || f->type == FF_FIELD_BYTES) span = span_at(at);
    if (is_hollow(span)) return f;
    if (f->type == FF_FIELD_STRS && any_hollow(span.ptr, span.len)) return f;
    if (f->type == FF_FIELD_PAIRS && any_hollow(span.ptr, 2 * span.len)) return f;
    if (f->type == FF_FIELD_STRUCT) inner = hollow_member(f->fields, at);
    if (f->type == FF_FIELD_LIST)
      for (size_t k = 0; k < span.len && !inner; k++)
        inner = hollow_member(f->fields, span.ptr + k * f->fields->size);
    if (inner) return inner;
  }
  return NULL;
}

static enum ff_rc check_spans(const struct ff_struct *s, const void *args, struct ff_error *error) {
  const struct ff_field *f = hollow_member(s, args);
  if (!f) return FF_OK;
  return error_field(error, FF_CODE_invalid_input, f->name,
                     "has a nonzero length but a NULL pointer");
}

/* What a caller has made large is refused when there is no room for it; for the small allocations of a call the
 * process stops (flowfabric/engine.h). A payload is copied a few times on its way to the store. */
#define LARGE_BYTES (256 * 1024)
#define COPIES 4

static enum ff_rc check_room(const struct ff_struct *s, const void *args, struct ff_error *error) {
  size_t size = values_dynamic_size(s, args);
  if (size < LARGE_BYTES) return FF_OK;
  void *volatile room = malloc(COPIES * size);
  bool there_is = room != NULL;
  free(room);
  if (there_is) return FF_OK;
  return error_set(error, FF_CODE_no_memory, "cannot allocate %zu bytes for the arguments", size);
}

uint32_t api_forks;

enum ff_rc api_refuse_forked(struct ff_error *error) {
  return error_set(error, FF_CODE_unavailable,
                   "the engine was opened before this process was forked and works only in the "
                   "parent; open a new engine in the child");
}

bool api_in_callback(void) { return engine_in_callback() || client_in_callback(); }

enum ff_rc api_dispatch(struct ff_engine *e, enum op_id op, const void *args, void *result,
                        engine_done_fn *done, void *user, struct ff_error *error) {
  if (e->layers) return layers_dispatch(e, op, args, result, done, user, error);
  void *unwanted = NULL;
  if (!done && !result) result = unwanted = heap_zalloc(op_infos[op].result_size);
  enum ff_rc rc;
  if (e->client)
    rc = done ? client_call_async(e->client, op, args, done, user, error)
              : client_call(e->client, op, args, result, error);
  else
    rc = done ? engine_call_async(e->engine, op, args, done, user, error)
              : engine_call(e->engine, op, args, result, error);
  ff_clear(unwanted);
  free(unwanted);
  return rc;
}

#define X(op, ...) \
  _Static_assert(FF_SIZES(op) >> 16 == sizeof(struct ff_##op##_result), "too large");
OP_TABLE(X)
#undef X

static uint32_t sizes_of(const void *args) {
  uint32_t sizes;
  memcpy(&sizes, args, sizeof sizes);
  return sizes;
}

static uint32_t args_size_of(const void *args) { return sizes_of(args) & 0xffff; }

/* The size of the caller's result, or 0 if the arguments don't state it. */
static uint32_t result_size_of(const void *args) { return sizes_of(args) >> 16; }

/* Only the pointer that every result starts with is known to exist. It is cleared, so that ff_clear is safe. */
static enum ff_rc reject_unsized_result(enum op_id op, void *result, struct ff_error *error) {
  *(struct ff_memory **)result = NULL;
  return error_field(error, FF_CODE_invalid_input, "size",
                     "does not include the size of the result; initialize the arguments of %s "
                     "with FF_ARGS or FF_WITH",
                     op_infos[op].name);
}

_Thread_local enum ff_rc (*api_interceptor)(struct ff_engine *, enum op_id, const void *args,
                                            void *result, struct ff_error *);

/* Arguments of this library's own size are used where they lie; any others are brought to it first. */
static enum ff_rc call_checked(struct ff_engine *engine, enum op_id op, const void *args,
                               bool rejects_plaintext, void *result, engine_done_fn *done,
                               void *user, struct ff_error *error) {
  const struct op_info *info = &op_infos[op];
  uint32_t size = args_size_of(args);
  void *full = NULL;
  enum ff_rc rc = FF_OK;
  if (size != info->args_size) {
    full = heap_zalloc(info->args_size);
    rc = api_sized_copy(full, info->args_size, args, size, "args", error);
    args = full;
  }
  /* Only the server's parser creates the arguments of an internal operation. */
  if (rc == FF_OK && op < OP_COUNT) rc = check_spans(info->args, args, error);
  if (rc == FF_OK && rejects_plaintext) rc = plaintext_reject(op, args, error);
  if (rc == FF_OK) rc = check_room(info->args, args, error);
  if (rc == FF_OK && api_is_left_behind(engine)) rc = api_refuse_forked(error);
  if (rc == FF_OK && !done && api_interceptor)
    rc = api_interceptor(engine, op, args, result, error);
  else if (rc == FF_OK)
    rc = api_dispatch(engine, op, args, result, done, user, error);
  else if (result)
    memset(result, 0, info->result_size);
  free(full);
  return rc;
}

static enum ff_rc call_sized(struct ff_engine *engine, enum op_id op, const void *args,
                             void *result, engine_done_fn *done, void *user,
                             struct ff_error *error) {
  return call_checked(engine, op, args, engine->rejects_plaintext, result, done, user, error);
}

enum ff_rc api_call_for_client(struct ff_engine *engine, enum op_id op, const void *args,
                               engine_done_fn *done, void *user, struct ff_error *error) {
  return call_checked(engine, op, args, false, NULL, done, user, error);
}

enum ff_rc api_check_worker_can_save(const struct ff_engine *engine, struct ff_error *error) {
  if (!engine || !engine->rejects_plaintext) return FF_OK;
  return error_set(error, FF_CODE_config,
                   "FF_ENCRYPTION_KEYS is set, but this worker can't encrypt results; "
                   PLAINTEXT_ADVICE);
}

/* A result of another size than this library's is made beside it; what fits is handed over. */
static enum ff_rc call_blocking(struct ff_engine *engine, enum op_id op, const void *args,
                                void *result, struct ff_error *error) {
  uint32_t size = op_infos[op].result_size, room = result_size_of(args);
  if (!result || room == size)
    return call_sized(engine, op, args, result, NULL, NULL, error);
  if (!room) return reject_unsized_result(op, result, error);
  void *full = heap_zalloc(size);
  enum ff_rc rc = call_sized(engine, op, args, full, NULL, NULL, error);
  memset(result, 0, room);
  memcpy(result, full, room < size ? room : size);
  free(full);
  return rc;
}

/* Carries a typed callback through the untyped engine. */
struct async {
  void (*done)(void);
  void *user;
};

#define X(op, ...)                                                                               \
  enum ff_rc ff_##op(struct ff_engine *engine, const struct ff_##op##_args *args,                \
                     struct ff_##op##_result *result, struct ff_error *error) {                  \
    return call_blocking(engine, OP_##op, args, result, error);                                  \
  }                                                                                              \
  static void done_##op(void *user, enum ff_rc rc, void *result, const struct ff_error *error) { \
    struct async async = *(struct async *)user;                                                  \
    free(user);                                                                                  \
    ((void (*)(void *, enum ff_rc, struct ff_##op##_result *,                                    \
               const struct ff_error *))async.done)(async.user, rc, result, error);              \
  }                                                                                              \
  enum ff_rc ff_##op##_async(                                                                    \
      struct ff_engine *engine, const struct ff_##op##_args *args,                               \
      void (*done)(void *, enum ff_rc, struct ff_##op##_result *, const struct ff_error *),      \
      void *user, struct ff_error *error) {                                                      \
    struct async *async = heap_alloc(sizeof *async);                                             \
    *async = (struct async){(void (*)(void))done, user};                                         \
    enum ff_rc rc = call_sized(engine, OP_##op, args, NULL, done_##op, async, error);            \
    if (rc != FF_OK) free(async);                                                                \
    return rc;                                                                                   \
  }
OP_TABLE(X)
#undef X

enum ff_rc ff_call(struct ff_engine *engine, const struct ff_operation *op, const void *args,
                   void *result, struct ff_error *error) {
  return call_sized(engine, op_described_by(op), args, result, NULL, NULL, error);
}

enum ff_rc ff_call_async(struct ff_engine *engine, const struct ff_operation *op, const void *args,
                         void (*done)(void *, enum ff_rc, void *, const struct ff_error *),
                         void *user, struct ff_error *error) {
  return call_sized(engine, op_described_by(op), args, NULL, done, user, error);
}

bool ff_end_wait(struct ff_engine *engine, const void *user) {
  if (api_is_left_behind(engine)) return false;
  if (engine->layers) return layers_end_wait(engine, user);
  return engine->engine && engine_end_wait(engine->engine, user);
}

void ff_new_uuid(struct ff_id *out) {
  uint64_t random = random_u64();
  uuid_format(uuid_v7(clock_wall_ms(), (uint16_t)(hash_mix64(random) & 0xfff), random), out->text);
}

void ff_clear(void *result) {
  if (!result) return;
  values_free(*(struct ff_memory **)result);
  *(struct ff_memory **)result = NULL;
}

const char *ff_version(void) { return PROGRAM_VERSION; }
