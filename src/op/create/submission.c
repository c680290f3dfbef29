/*
 * Turns a row that the SQL function `submit` has written (store/postgres/submit.c) into its run, in the commit that
 * deletes the row. A row that another engine has processed, or that a user has deleted, creates no run.
 *
 * The function cannot record a key itself: until the application committed, every engine that was given the same key
 * would wait. So the key is checked and recorded here, and `submit` looks for rows that are still waiting.
 */
#include "op/create/submission.h"

#include "base/hash/md5.h"
#include "op/create/reused_id.h"
#include "op/create/run_create.h"
#include "op/create/submit.h"
#include "op/create/supersede.h"
#include "op/create/sql_order.h"
#include "op/publish/cancel_on.h"
#include "op/task/task.h"
#include "op/values/value_types.h"
#include "op/values/values.h"

#define KEY_PREFIX "key:" /* of the argument execution_id, which carries the key */
#define KEY_NAMES_MAX 4

static struct exec_id id_of_row(const struct submission *row) {
  return (struct exec_id){row->partition, row->execution_id};
}

/* Returns the object without its field `name`, and that field's value in *taken, or NULL. */
static const struct json *take_field(const struct json *object, const char *name,
                                     struct arena *arena, const struct json **taken) {
  *taken = object->type == JSON_OBJECT ? json_member(object, name) : NULL;
  if (!*taken) return object;
  struct json *rest = ARENA_NEW(arena, struct json);
  *rest = *object;
  rest->count--;
  const struct json **link = &rest->first;
  for (const struct json *field = object->first; field != *taken; field = field->next) {
    struct json *copy = ARENA_NEW(arena, struct json);
    *copy = *field;
    *link = copy;
    link = &copy->next;
  }
  *link = (*taken)->next;
  return rest;
}

/* The arguments that `submit` has and `create_execution` lacks. */
static enum ff_rc prepare_options(const struct json *json, struct parsed_submission *out,
                                  struct arena *arena, struct ff_error *e) {
  struct ff_submit_args a = {.size = sizeof a};
  TRY(values_parse_json(op_infos[OP_submit].args, &a, json, arena, e));
  struct task_options options = {
      .extra_limits = a.extra_limits, .definition = a.definition, .trace = a.trace};
  /* The function sets this window if it has checked the rule. Its earlier revisions ignore both fields. */
  int64_t window_ms = out->prep.policy.dedup_window_ms;
  if (out->args.idempotency_key.len && (uint64_t)window_ms == (a.unique_ms ? a.unique_ms : 1)) {
    out->unique_until = a.unique_ms ? FF_unique_until_elapsed : a.unique_until;
    out->unique_ms = a.unique_ms;
  }
  return task_options_prepare(&options, &out->prep, arena, e);
}

/* The submitter's transaction has committed, so the run is created without its types if they are invalid. */
static void set_input_types(const struct json *types, struct ff_create_execution_args *a,
                            struct arena *arena) {
  struct buffer text;
  struct ff_str encoding;
  buffer_init(&text);
  json_write(&text, types);
  if (value_types_encode(buffer_text(&text), "input_types", arena, &encoding, NULL) == FF_OK &&
      encoding_check(encoding, "input_types", NULL) == FF_OK)
    a->payload_encoding = encoding;
  buffer_fini(&text);
}

enum ff_rc submission_parse(const struct op_config *config, const struct submission *row,
                            struct arena *arena, struct parsed_submission *out,
                            struct ff_error *e) {
  const struct json *json, *options, *types = NULL;
  struct json_error problem;
  struct ff_create_execution_args *a = &out->args;
  *out = (struct parsed_submission){.args.size = sizeof *a, .prep.id = id_of_row(row)};
  out->submitted_at = row->submitted_at;
  if (!json_parse(row->arguments, arena, &json, &problem))
    return error_field(e, FF_CODE_invalid_input, "arguments", "%s at byte %zu", problem.message,
                       problem.offset);
  json = take_field(json, "submit_options", arena, &options);
  TRY(values_parse_json(op_infos[OP_create_execution].args, a, json, arena, e));
  size_t skip = strlen(KEY_PREFIX);
  bool has_key = a->execution_id.len > skip && memcmp(a->execution_id.ptr, KEY_PREFIX, skip) == 0;
  a->idempotency_key =
      has_key ? text_of(a->execution_id.ptr + skip, a->execution_id.len - skip) : text_of(NULL, 0);
  const uint8_t *micro = a->input_payload.ptr;
  if (a->input_payload.len == 2) out->microsecond = (uint16_t)(micro[0] << 8 | micro[1]);
  a->input_payload = row->payload;
  if (options) options = take_field(options, "input_types", arena, &types);
  if (types) set_input_types(types, a, arena);
  TRY(create_check(config, ORIGIN_SQL, a, &out->prep, arena, e));
  return options ? prepare_options(options, out, arena, e) : FF_OK;
}

/* ---- keys ---- */

/* The SQL function's default namespace is "default", and that of the other clients is none. */
static bool is_default_namespace(struct ff_str name) {
  return !name.len || text_equal_c(name, "default");
}

struct ff_str submission_key_namespace(const struct op_config *config, const struct execution *x) {
  bool may_be_from_sql =
      x->key_from_sql || (config->backend == FF_backend_postgres && !x->key_mark);
  bool has_none = may_be_from_sql ? is_default_namespace(x->namespace_) : !x->namespace_.len;
  return has_none ? TEXT_LIT("") : x->namespace_;
}

/* Every name under which another client may have recorded the key: by kind, or by lane. */
static uint32_t list_key_names(const struct op_config *config, const struct parsed_submission *s,
                               struct key_name out[KEY_NAMES_MAX]) {
  struct ff_str key = s->args.idempotency_key, kind = s->args.execution_kind;
  bool is_default = is_default_namespace(s->args.namespace_);
  struct ff_str namespaces[] = {is_default ? TEXT_LIT("") : s->args.namespace_,
                                TEXT_LIT("default")};
  uint16_t lane_partition = partition_of_lane(s->prep.lane, config->flow_partitions);
  uint32_t count = 0;
  for (unsigned i = 0; key.len && i < 1u + is_default; i++) {
    out[count++] = (struct key_name){s->prep.id.partition, true, namespaces[i], key, kind};
    out[count++] = (struct key_name){lane_partition, false, namespaces[i], key, TEXT_LIT("")};
  }
  return count;
}

/* Whether the entry stands for a run of this kind. A purged run counts as one of this kind. */
static enum ff_rc is_held(struct tx *tx, const struct parsed_submission *s,
                          const struct key_name *name, const struct key_entry *entry, bool *held) {
  const struct execution *x = NULL;
  *held = false;
  if (!entry->record) return FF_OK;
  TRY(key_holds(tx, name, entry, held));
  if (!*held || name->of_kind) return FF_OK;
  struct execution at = {.partition = name->partition, .id = entry->execution_id};
  TRY(tx_get_execution(tx, &at, &x));
  *held = !x || text_equal(x->execution_kind, s->args.execution_kind);
  return FF_OK;
}

/* An SQL run also records its key under "default". Other clients and retries update only the original, which therefore
 * decides. Before format 9 a run doesn't show that it came from SQL, so only the rules of the two records do. */
static enum ff_rc is_copy(struct tx *tx, const struct key_entry *entry,
                          const struct key_entry *original, bool *copy) {
  const struct execution *x = NULL;
  *copy = original->unique_until && !entry->unique_until;
  if (*copy || !original->record || !entry->record) return FF_OK;
  struct execution at = {.partition = entry->run_partition, .id = entry->execution_id};
  TRY(tx_get_execution(tx, &at, &x));
  *copy = x && x->key_from_sql;
  return FF_OK;
}

/* Every other ID is a UUIDv7, which starts with the time of the submission. */
static bool has_id_from_key(const struct parsed_submission *s) {
  enum { TIME_BYTES = 6 };
  struct uuid timed = uuid_v7(s->submitted_at, 0, 0);
  return memcmp(timed.b, s->prep.id.uuid.b, TIME_BYTES) != 0;
}

static enum ff_rc insert_run(struct tx *tx, const struct parsed_submission *s,
                             struct execution **out, struct ff_error *e) {
  struct ff_create_execution_args args = s->args;
  if (args.delay_until) args.delay_until = tx_from_clock(tx, args.delay_until);
  struct new_run submitted = {.id = s->prep.id,
                              .args = &args,
                              .prep = &s->prep,
                              .submitted_at = tx_from_clock(tx, s->submitted_at)};
  TRY(run_create(tx, &submitted, out, e));
  if (has_id_from_key(s)) TRY(reused_id_start_generation(tx, *out));
  (*out)->tied_runs = (uint16_t)(TIED_BY_SQL | s->microsecond);
  return FF_OK;
}

/* Creates the run unless its id exists or another run holds its key. *run: the one that stands for the row. */
static enum ff_rc create_run(struct tx *tx, const struct parsed_submission *s, struct exec_id *run,
                             struct ff_error *e) {
  struct key_name names[KEY_NAMES_MAX];
  struct key_entry entries[KEY_NAMES_MAX];
  uint32_t count = list_key_names(tx_config(tx), s, names);
  struct execution at = {.partition = s->prep.id.partition, .id = s->prep.id.uuid};
  const struct execution *existing = NULL;
  *run = s->prep.id;
  TRY(tx_get_execution(tx, &at, &existing));
  if (existing) return FF_OK;
  for (uint32_t i = 0; i < count; i++) {
    bool held, skips = false;
    TRY(key_find(tx, &names[i], &entries[i]));
    if (i && names[i].of_kind) TRY(is_copy(tx, &entries[i], &entries[0], &skips));
    if (skips) continue;
    TRY(is_held(tx, s, &names[i], &entries[i], &held));
    if (!held) continue;
    *run = (struct exec_id){names[i].partition, entries[i].execution_id};
    return FF_OK;
  }
  struct execution *x;
  TRY(insert_run(tx, s, &x, e));
  for (uint32_t i = 0; i < count; i++)
    if (names[i].of_kind)
      create_remember_key(tx, x, &names[i], &entries[i], s->prep.policy.dedup_window_ms);
  if (count) TRY(supersede_previous(tx, &entries[0], x));
  return cancel_on_catch_up(tx, x);
}

/* With unique_until, the key follows the rules of `submit`, and the run is stored like that of any other client. */
static enum ff_rc create_unique_run(struct tx *tx, const struct parsed_submission *s,
                                    struct ff_error *e) {
  struct key_name names[KEY_NAMES_MAX] = {0};
  (void)list_key_names(tx_config(tx), s, names);
  struct ff_submit_args args = {.unique_until = s->unique_until, .unique_ms = s->unique_ms};
  struct submit_prep prep = {
      .create = s->prep, .key = names[0], .other = names[1], .unique_until = s->unique_until};
  struct submit submit = {tx, &args, &prep, e};
  struct exec_id holder = {0};
  struct key_entry previous;
  TRY(submit_find_holder(&submit, &holder));
  TRY(submit_apply_earlier_cancellation(&submit, &holder));
  if (!uuid_is_nil(holder.uuid)) return FF_OK;
  TRY(key_find(tx, &prep.key, &previous));
  struct parsed_submission ordinary = *s;
  if (is_default_namespace(s->args.namespace_)) ordinary.args.namespace_ = (struct ff_str){0};
  struct execution *x;
  TRY(insert_run(tx, &ordinary, &x, e));
  x->key_from_sql = 0;
  create_remember_key(tx, x, &prep.key, &previous, DEDUP_WINDOW_DEFAULT_MS);
  TRY(submit_store_key_rule(&submit, x, previous.expires_at));
  TRY(supersede_previous(tx, &previous, x));
  return cancel_on_catch_up(tx, x);
}

/* ---- the ids that the SQL function derives from a key ---- */

/* As PostgreSQL prints a string inside jsonb. */
static void append_json_string(struct buffer *json, struct ff_str text) {
  static const char special[] = "\b\f\n\r\t\"\\", letters[] = "bfnrt\"\\";
  buffer_append_c(json, "\"");
  for (size_t i = 0; i < text.len; i++) {
    char out[8] = {text.ptr[i]};
    const char *at = text.ptr[i] ? strchr(special, text.ptr[i]) : NULL;
    if (at) snprintf(out, sizeof out, "\\%c", letters[at - special]);
    else if ((uint8_t)text.ptr[i] < ' ') snprintf(out, sizeof out, "\\u%04x", (uint8_t)text.ptr[i]);
    buffer_append_c(json, out);
  }
  buffer_append_c(json, "\"");
}

/* md5(jsonb_build_array(…)::text)::uuid */
static struct uuid hash_json_array(const struct ff_str *items, size_t count) {
  struct buffer json;
  struct uuid id;
  buffer_init(&json);
  for (size_t i = 0; i < count; i++) {
    buffer_append_c(&json, i ? ", " : "[");
    append_json_string(&json, items[i]);
  }
  buffer_append_c(&json, "]");
  hash_md5((struct ff_bytes){json.ptr, json.len}, id.b);
  buffer_fini(&json);
  return id;
}

void submission_ids_of(const struct op_config *config, const struct key_name *key,
                       struct ff_str lane, struct submission_ids *out) {
  out->possible = key->of_kind && config->backend == FF_backend_postgres;
  if (!out->possible) return;
  struct ff_str space = key->namespace_.len ? key->namespace_ : TEXT_LIT("default");
  struct uuid old = hash_json_array((struct ff_str[]){space, lane, key->kind, key->key}, 4);
  out->of_key.partition = key->partition;
  out->of_key.uuid = hash_json_array((struct ff_str[]){space, key->kind, key->key}, 3);
  out->of_lane.partition = (uint16_t)((old.b[14] * 256u + old.b[15]) % config->flow_partitions);
  out->of_lane.uuid = old;
}

/* The ID of the next run, if of_key belongs to a run that has lost the key. */
static struct exec_id successor_id(const struct key_name *key, const struct key_entry *entry) {
  char run[37], expiry[24];
  uuid_format(entry->execution_id, run);
  snprintf(expiry, sizeof expiry, "%lld", (long long)entry->expires_at);
  struct ff_str items[] = {ff_text(run), ff_text(expiry)};
  return (struct exec_id){key->partition, hash_json_array(items, ARRAY_LEN(items))};
}

void submission_declare_ids(struct declare *d, const struct submission_ids *ids) {
  const struct exec_id both[] = {ids->of_key, ids->of_lane};
  for (size_t i = 0; ids->possible && i < ARRAY_LEN(both); i++) {
    declare_absent_execution(d, both[i]);
    declare_get_absent(d, RECORD_KIND_submission, EXECUTION_KEY(submission, both[i]));
  }
}

/* The row stays for the scanner, which registers its lane. A run that has its key recorded is left to that record,
 * which has expired. */
static enum ff_rc find_at(struct tx *tx, struct exec_id id, struct exec_id *found,
                          struct ff_error *e) {
  const struct execution *x = NULL;
  const struct submission *row = NULL;
  struct parsed_submission parsed;
  TRY(tx_get_execution(tx, &(struct execution){.partition = id.partition, .id = id.uuid}, &x));
  if (x && !text_nonempty(x->idempotency_key)) *found = id;
  if (x) return FF_OK;
  TRY(tx_get_submission(tx, EXECUTION_KEY(submission, id), &row));
  if (!row || row->refused_at) return FF_OK;
  if (submission_parse(tx_config(tx), row, tx_arena(tx), &parsed, NULL) != FF_OK) return FF_OK;
  return create_run(tx, &parsed, found, e);
}

enum ff_rc submission_find(struct tx *tx, const struct key_name *key,
                           const struct submission_ids *ids, struct exec_id *found,
                           struct ff_error *e) {
  struct key_entry entry;
  bool held = false;
  if (!ids->possible) return FF_OK;
  TRY(key_find(tx, key, &entry));
  if (entry.record) TRY(key_holds(tx, key, &entry, &held));
  if (held) return FF_OK;
  TRY(find_at(tx, ids->of_lane, found, e));
  if (uuid_is_nil(found->uuid)) TRY(find_at(tx, ids->of_key, found, e));
  if (!uuid_is_nil(found->uuid) || !entry.record) return FF_OK;
  const struct execution *first = NULL;
  struct execution at = {.partition = ids->of_key.partition, .id = ids->of_key.uuid};
  TRY(tx_get_execution(tx, &at, &first));
  return first ? find_at(tx, successor_id(key, &entry), found, e) : FF_OK;
}

enum ff_rc submission_follows(struct tx *tx, const struct execution *x, bool *follows) {
  struct key_name key = {key_partition(x->idempotency_key, tx_config(tx)), true,
                         submission_key_namespace(tx_config(tx), x), x->idempotency_key,
                         x->execution_kind};
  const struct submission *first = NULL, *next = NULL;
  struct submission_ids ids = {0};
  struct key_entry entry;
  bool held = false;
  *follows = false;
  /* SQL creates no run after its own run. */
  if (x->key_mark && !x->key_from_sql) submission_ids_of(tx_config(tx), &key, x->lane_id, &ids);
  if (!ids.possible) return FF_OK;
  TRY(key_find(tx, &key, &entry));
  if (entry.record) TRY(key_holds(tx, &key, &entry, &held));
  if (held) return FF_OK;
  struct exec_id successor = successor_id(&key, &entry);
  enum ff_rc worst = tx_get_submission(tx, EXECUTION_KEY(submission, ids.of_key), &first);
  tx_note(tx_get_submission(tx, EXECUTION_KEY(submission, successor), &next), &worst);
  *follows = (first && !first->refused_at) || (next && !next->refused_at);
  return worst;
}

/* ---- settle_submission ---- */

struct settle_prep {
  struct parsed_submission parsed; /* of a row that is to be taken */
  struct key_name names[KEY_NAMES_MAX + 1];
  uint32_t name_count;
};

static enum ff_rc settle_prepare(const struct op_config *config, const void *args, void *prep,
                                 struct arena *arena, struct ff_error *e) {
  const struct settle_submission_args *a = args;
  struct settle_prep *p = prep;
  if (a->state != SUBMISSION_TAKEN) return FF_OK;
  TRY(submission_parse(config, a->row, arena, &p->parsed, e));
  p->name_count = list_key_names(config, &p->parsed, p->names);
  if (has_id_from_key(&p->parsed))
    p->names[p->name_count++] = reused_id_reservation(arena, p->parsed.prep.id);
  return FF_OK;
}

static void settle_declare(struct declare *d, const void *args, const void *prep) {
  const struct settle_submission_args *a = args;
  const struct settle_prep *p = prep;
  declare_get(d, RECORD_KIND_submission, EXECUTION_KEY(submission, id_of_row(a->row)));
  if (a->state != SUBMISSION_TAKEN) return;
  declare_execution(d, p->parsed.prep.id);
  create_declare_lane(d, &p->parsed.prep);
  for (uint32_t i = 0; i < p->name_count; i++) key_declare(d, &p->names[i]);
}

static enum ff_rc settle_run(struct tx *tx, const void *args, const void *prep, void *result,
                             struct ff_error *e) {
  const struct settle_submission_args *a = args;
  const struct settle_prep *p = prep;
  const struct submission *s = NULL;
  struct exec_id run;
  (void)result;
  TRY(tx_get_submission(tx, EXECUTION_KEY(submission, id_of_row(a->row)), &s));
  /* A key's row may have been deleted and submitted again, with the same version. */
  if (!s || s->head.version != a->row->head.version || s->submitted_at != a->row->submitted_at)
    return error_set(e, FF_CODE_execution_not_found, "the submission was already processed");
  if (a->state == SUBMISSION_TAKEN) {
    if (p->parsed.unique_until) TRY(create_unique_run(tx, &p->parsed, e));
    else TRY(create_run(tx, &p->parsed, &run, e));
    tx_delete_submission(tx, s);
    return FF_OK;
  }
  struct submission *refused = tx_edit_submission(tx, s);
  refused->due_at = a->again_at ? tx_clock(tx, a->again_at) : 0;
  refused->refused_at = tx_now(tx);
  refused->problem = a->problem;
  return FF_OK;
}

const struct op_code op_code_settle_submission = {sizeof(struct settle_prep), settle_prepare,
                                                  settle_declare, settle_run};
