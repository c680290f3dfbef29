/*
 * Parses requests to /v1/runs according to runs.def. Unknown fields are rejected, with a suggestion of the field that
 * was probably meant.
 */
#include "base/time/duration.h"
#include "base/ids/ids.h"
#include "base/json/json_scan.h"
#include "flowfabric/control.h"
#include "flowfabric/lifecycle.h"
#include "flowfabric/publish.h"
#include "op/execution/meant.h"
#include "op/execution/policy_fields.h"
#include "op/publish/subject.h"
#include "op/values/value_types.h"
#include "op/values/values.h"
#include "wire/route.h"
#include "wire/runs.h"

#define WAIT_MAX_MS 3600000 /* the maximum of wait_execution */
#define REPLY_WAIT_MS 30000
#define SHOWN_MAX 60
#define LISTED_MAX 165 /* bytes of field names, so that the list fits into an error's detail */
#define OPTION_MAX_BYTES (1 << 20) /* of a member that is parsed: only values may be larger */
/* A route has at most 32 fields (member_bit), so the first 33 of a longer body include an invalid one. */
#define BODY_FIELDS_MAX 33

struct reading {
  struct run_request *out;
  const struct ff_struct *args;
  struct arena *arena;
  struct ff_error *error;
};

/* A value from the body or the query string. */
struct value {
  enum json_type type;
  struct ff_str text; /* the unescaped string, or the digits */
  struct ff_str raw;  /* verbatim */
};

static bool reject_field(const struct reading *r, struct ff_str field, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
static bool reject_field(const struct reading *r, struct ff_str field, const char *format, ...) {
  va_list list;
  va_start(list, format);
  struct ff_str detail = arena_vprintf(r->arena, format, list);
  va_end(list);
  (void)error_field(r->error, FF_CODE_invalid_input, arena_text(r->arena, field).ptr,
                    TEXT_FMT "%s" TEXT_FMT, TEXT_ARG(field), field.len ? ": " : "",
                    TEXT_ARG(detail));
  return false;
}

/* How much of a value an error shows, in whole UTF-8 characters. */
static int shown_length(struct ff_str value) { return (int)text_cut(value, SHOWN_MAX).len; }

static bool reject_type(const struct reading *r, const struct run_member *m, const char *expected,
                        struct ff_str raw) {
  return reject_field(r, run_member_name(m), "expected %s, got %.*s", expected, shown_length(raw),
                      raw.ptr);
}

/* ---- fields ---- */

static void *argument_at(const struct reading *r, const char *name) {
  const struct ff_field *f = values_field(r->args, ff_text(name));
  INVARIANT(f);
  return (char *)r->out->args + f->offset;
}

/* Sets the payload for the worker, and its encoding. */
static bool set_payload(const struct reading *r, const struct run_member *m, struct ff_str octets,
                        const char *encoding) {
  struct ff_bytes *payload = argument_at(r, m->argument);
  if (payload->ptr)
    return reject_field(r, run_member_name(m), "send either `input` or `text`, not both");
  *payload = (struct ff_bytes){octets.ptr ? octets.ptr : "", octets.len};
  struct ff_str *stored_encoding = argument_at(r, "payload_encoding");
  if (!stored_encoding->ptr || m->type == RUN_PLAIN) *stored_encoding = ff_text(encoding);
  r->out->plain = m->type == RUN_PLAIN;
  return true;
}

/* The types become part of the encoding, whether they come before or after their value. */
static bool set_types(const struct reading *r, struct ff_str field, struct ff_str types,
                      struct ff_str *encoding) {
  struct ff_error e;
  return value_types_encode(types, "types", r->arena, encoding, &e) == FF_OK ||
         reject_field(r, field, "%s", e.detail);
}

static bool set_policy(const struct reading *r, const struct run_member *m, struct ff_str raw) {
  const struct json *policy = NULL;
  struct json_error problem;
  struct ff_str name = run_member_name(m);
  if (!json_parse(raw, r->arena, &policy, &problem))
    return reject_field(r, name, "%s", problem.message);
  if (policy->type != JSON_OBJECT)
    return reject_type(r, m, "an object such as {\"retry_policy\": {\"max_retries\": 3}}", raw);
  struct ff_str unknown = policy_find_unknown(policy, r->arena);
  if (!unknown.ptr) {
    *(struct ff_str *)argument_at(r, m->argument) = raw;
    return true;
  }
  struct ff_str meant = meant_policy(unknown);
  struct ff_str path = arena_printf(r->arena, "policy." TEXT_FMT, TEXT_ARG(unknown));
  return meant.ptr
             ? reject_field(r, path, "unknown field; did you mean policy." TEXT_FMT "?",
                            TEXT_ARG(meant))
             : reject_field(r, path, "unknown field; see doc/reference/policies.md for all fields");
}

static bool set_length(const struct reading *r, const struct run_member *m, struct ff_str text) {
  bool waits = !*m->argument;
  uint64_t *ms = waits ? &r->out->wait_ms : argument_at(r, m->argument);
  if (!duration_parse(text, ms))
    return reject_field(r, run_member_name(m),
                        "invalid duration `%.*s`; use a value such as \"20s\", \"5m\" or \"1h30m\"",
                        shown_length(text), text.ptr);
  if (waits && *ms > WAIT_MAX_MS)
    return reject_field(r, run_member_name(m), "must be at most 1h, got `%.*s`", shown_length(text),
                        text.ptr);
  if (r->out->route->name == RUN_edit)
    ((struct ff_edit_run_args *)r->out->args)->has_delay_ms = true;
  /* The engine reads 0 as an absent option. */
  if (!*ms && strncmp(m->argument, "debounce", 8) == 0)
    return reject_field(r, run_member_name(m), "must be at least 1ms, got `%.*s`",
                        shown_length(text), text.ptr);
  return true;
}

static bool set_until(const struct reading *r, const struct run_member *m, struct ff_str text) {
  struct ff_submit_args *submit = r->out->args;
  int word = ff_word_parse(FF_WORD_unique_until, text);
  bool named = word > FF_unique_until_none && word != FF_unique_until_elapsed;
  if (named) submit->unique_until = (uint8_t)word;
  if (named || (duration_parse(text, &submit->unique_ms) && submit->unique_ms)) return true;
  return reject_field(
      r, run_member_name(m),
      "expected \"started\", \"finished\", \"resolved\" or a duration such as \"1h\", "
      "got `%.*s`",
      shown_length(text), text.ptr);
}

static bool set_word(const struct reading *r, const struct run_member *m, struct ff_str text) {
  enum ff_word_enum words = (enum ff_word_enum)values_field(r->args, ff_text(m->argument))->words;
  int word = ff_word_parse(words, text);
  if (word >= 0) {
    *(uint8_t *)argument_at(r, m->argument) = (uint8_t)word;
    return true;
  }
  struct ff_str all = ff_text(ff_word(words, 0));
  for (int i = 1; ff_word(words, i); i++)
    all = arena_printf(r->arena, TEXT_FMT ", %s", TEXT_ARG(all), ff_word(words, i));
  return reject_field(r, run_member_name(m), "expected one of " TEXT_FMT ", got `%.*s`",
                      TEXT_ARG(all), shown_length(text), text.ptr);
}

static bool set_page(const struct reading *r, const struct run_member *m, struct ff_str text) {
  uint64_t number;
  if (!parse_u64(text, &number) || number < 1 || number > RUN_PAGE_MAX)
    return reject_field(r, run_member_name(m), "expected an integer from 1 to %d, got `%.*s`",
                        RUN_PAGE_MAX, shown_length(text), text.ptr);
  *(uint32_t *)argument_at(r, m->argument) = (uint32_t)number;
  return true;
}

static bool set_time(const struct reading *r, const struct run_member *m, struct ff_str text) {
  int64_t *at = argument_at(r, m->argument);
  if (!parse_i64(text, at) || *at < 0)
    return reject_field(
        r, run_member_name(m),
        "expected milliseconds since the Unix epoch, such as 1790000000000, got `%.*s`",
        shown_length(text), text.ptr);
  if (!*at && strstr(m->argument, "_to")) *at = 1; /* the engine reads 0 as an absent bound */
  return true;
}

static bool set_when(const struct reading *r, const struct run_member *m, const struct value *v) {
  struct ff_str *text = strcmp(m->name, "expires") == 0 ? &r->out->expires : &r->out->start_at;
  if (strcmp(m->name, "end_at") == 0) text = &r->out->end_at;
  *text = v->type == JSON_STRING && v->text.len ? v->text : v->raw;
  return true;
}

static bool set_seq(const struct reading *r, const struct run_member *m, struct ff_str text) {
  return parse_u64(text, argument_at(r, m->argument)) ||
         reject_field(r, run_member_name(m), "expected the `seq` of a step, got `%.*s`",
                      shown_length(text), text.ptr);
}

static bool set_order(const struct reading *r, const struct run_member *m, struct ff_str text) {
  r->out->oldest_first = text_equal_c(text, "oldest");
  return r->out->oldest_first || text_equal_c(text, "newest") ||
         reject_field(r, run_member_name(m), "expected newest or oldest, got `%.*s`",
                      shown_length(text), text.ptr);
}

static bool set_tags(const struct reading *r, const struct run_member *m, struct ff_str raw) {
  const struct json *object = NULL;
  struct json_error problem;
  if (!json_parse_nul(raw, r->arena, &object, &problem) || object->type != JSON_OBJECT)
    return reject_type(r, m, "an object of strings such as {\"tenant\": \"acme\"}", raw);
  struct ff_pair *tags = ARENA_ARRAY(r->arena, struct ff_pair, object->count + 1);
  size_t count = 0;
  for (const struct json *tag = object->first; tag; tag = tag->next) {
    if (tag->type != JSON_STRING) return reject_type(r, m, "an object of strings", raw);
    if (!tag->key.len) return reject_field(r, run_member_name(m), "a tag's key must not be empty");
    tags[count++] = (struct ff_pair){tag->key, tag->text};
  }
  *(struct ff_pairs *)argument_at(r, m->argument) = (struct ff_pairs){tags, count};
  return true;
}

static void append_tag(const struct reading *r, struct ff_pairs *tags, struct ff_str key,
                       struct ff_str value) {
  struct ff_pair *all = ARENA_ARRAY(r->arena, struct ff_pair, tags->count + 1);
  if (tags->count) memcpy(all, tags->items, tags->count * sizeof *all);
  all[tags->count] = (struct ff_pair){key, value};
  *tags = (struct ff_pairs){all, tags->count + 1};
}

static bool add_tag(const struct reading *r, const struct run_member *m, struct ff_str text) {
  struct ff_pairs *tags = argument_at(r, m->argument);
  const char *equals = text.len ? memchr(text.ptr, '=', text.len) : NULL;
  if (!equals || equals == text.ptr)
    return reject_field(r, run_member_name(m), "expected KEY=VALUE, got `%.*s`", shown_length(text),
                        text.ptr);
  size_t key_len = (size_t)(equals - text.ptr);
  append_tag(r, tags, text_of(text.ptr, key_len), text_of(equals + 1, text.len - key_len - 1));
  return true;
}

static bool read_string(const struct reading *r, struct ff_str raw, struct ff_str *text) {
  const struct json *parsed = NULL;
  struct json_error problem;
  if (raw.ptr[0] != '"' || !json_parse_nul(raw, r->arena, &parsed, &problem)) return false;
  *text = parsed->text;
  return true;
}

static bool set_signal(const struct reading *r, const struct run_member *m, struct ff_str object) {
  static const char expected[] = "an object such as {\"name\": \"message\", \"value\": \"hi\"}";
  struct ff_submit_args *submit = r->out->args;
  struct ff_str key, raw, name;
  bool is_request = strcmp(m->name, "request") == 0;
  if (submit->signal_name.ptr && is_request != r->out->has_request)
    return reject_field(r, TEXT_LIT("request"), "cannot be combined with signal");
  r->out->has_request = is_request;
  if (object.ptr[0] != '{') return reject_type(r, m, expected, object);
  for (struct json_cursor c = {.text = object}; json_next_field(&c, &key, &raw);) {
    if (!read_string(r, key, &name)) return reject_type(r, m, expected, object);
    struct ff_str path = arena_printf(r->arena, "%s.%.*s", m->name, shown_length(name), name.ptr);
    struct ff_str *text = text_equal_c(name, "name")  ? &submit->signal_name
                          : text_equal_c(name, "by")  ? &submit->signal_sender
                          : text_equal_c(name, "key") ? &r->out->signal_key
                                                      : NULL;
    if (text_equal_c(name, "value")) {
      submit->signal_payload = (struct ff_bytes){raw.ptr, raw.len};
      if (!submit->signal_encoding.ptr) submit->signal_encoding = TEXT_LIT("json");
    } else if (text_equal_c(name, "value_types")) {
      if (!text_equal_c(raw, "null") && !set_types(r, path, raw, &submit->signal_encoding))
        return false;
    } else if (!text) {
      return reject_field(r, path,
                          "unknown field; valid fields are name, value, by, value_types, key");
    } else if (!text_equal_c(raw, "null") && !read_string(r, raw, text)) {
      return reject_field(r, path, "expected a string, got %.*s", shown_length(raw), raw.ptr);
    }
  }
  if (!submit->signal_name.ptr)
    return reject_field(r, arena_printf(r->arena, "%s.name", m->name), "is required");
  return !is_request || r->out->signal_key.ptr ||
         reject_field(r, TEXT_LIT("request.key"), "is required, because it identifies the reply");
}

static bool set_batch(const struct reading *, const struct run_member *, struct ff_str array);

static bool set_yes(const struct reading *r, const struct run_member *m, const struct value *v) {
  bool in_query = m->place == RUN_QUERY;
  bool yes = in_query ? text_equal_c(v->text, "true") : v->type == JSON_TRUE;
  bool no = in_query ? text_equal_c(v->text, "false") : v->type == JSON_FALSE;
  if (strcmp(m->name, "dismissed") == 0) {
    yes |= text_equal_c(v->text, "yes"); /* as in `ff list` */
    no |= text_equal_c(v->text, "no");
    r->out->dismissed = yes ? "dismissed" : "not_dismissed";
  } else if (in_query) r->out->without_input = no;
  else if (strcmp(m->name, "dry_run") == 0) r->out->dry_run = yes;
  else if (strcmp(m->name, "rerun") == 0) *(bool *)argument_at(r, m->argument) = !yes;
  else *(*m->argument ? (bool *)argument_at(r, m->argument) : &r->out->checks_input) = yes;
  return yes || no || reject_type(r, m, "true or false", in_query ? v->text : v->raw);
}

static bool set_number(const struct reading *r, const struct run_member *m, const struct value *v) {
  uint64_t number;
  if (v->type != JSON_NUMBER || !parse_u64(v->text, &number) || number > RUN_NUMBER_MAX)
    return reject_field(r, run_member_name(m), "expected an integer from 0 to %d, got %.*s",
                        RUN_NUMBER_MAX, shown_length(v->raw), v->raw.ptr);
  *(int32_t *)argument_at(r, m->argument) = (int32_t)number;
  r->out->has_priority |= strcmp(m->argument, "priority") == 0;
  return true;
}

static bool set_names(const struct reading *r, const struct run_member *m, struct ff_str raw) {
  const struct json *array = NULL;
  struct json_error problem;
  if (!json_parse_nul(raw, r->arena, &array, &problem) || array->type != JSON_ARRAY)
    return reject_type(r, m, "an array of strings such as [\"openai\"]", raw);
  struct ff_str *items = ARENA_ARRAY(r->arena, struct ff_str, array->count + 1);
  size_t count = 0;
  for (const struct json *item = array->first; item; item = item->next) {
    if (item->type != JSON_STRING) return reject_type(r, m, "an array of strings", raw);
    items[count++] = item->text;
  }
  struct ff_strs *names = *m->argument ? argument_at(r, m->argument) : &r->out->task_defaults;
  *names = (struct ff_strs){items, count};
  return true;
}

static uint32_t member_bit(const struct run_route *route, const struct run_member *m) {
  size_t first = 0;
  return 1u << (m - run_member_next(route, &first));
}

/* The other spelling of a member, if the request has given it a value. */
static const struct run_member *given_alias(const struct run_request *request,
                                            const struct run_member *m) {
  const struct run_member *other;
  for (size_t at = 0; (other = run_member_next(request->route, &at));)
    if (other != m && request->given & member_bit(request->route, other) &&
        strcmp(other->argument, m->argument) == 0)
      return other;
  return NULL;
}

static bool set_text(const struct reading *r, const struct run_member *m, struct ff_str text) {
  struct ff_str *value = *m->argument ? argument_at(r, m->argument) : &r->out->kind;
  if (strcmp(m->name, "subject") == 0) value = &r->out->subject;
  const struct run_member *alias = value->ptr ? given_alias(r->out, m) : NULL;
  if (alias && !text_equal(*value, text))
    return reject_field(r, run_member_name(m),
                        "`%.*s` contradicts its alias `" TEXT_FMT
                        "`, which is `%.*s`; send only one",
                        shown_length(text), text.ptr, TEXT_ARG(run_member_name(alias)),
                        shown_length(*value), value->ptr);
  *value = text;
  r->out->given |= member_bit(r->out->route, m);
  return true;
}

static bool set(const struct reading *r, const struct run_member *m, const struct value *v) {
  if (m->type == RUN_JSON) return set_payload(r, m, v->raw, "json");
  if (v->type == JSON_NULL) return true; /* absent */
  if (m->type == RUN_TYPES)
    return r->out->plain || set_types(r, run_member_name(m), v->raw.ptr ? v->raw : v->text,
                                      argument_at(r, m->argument));
  if (m->type == RUN_POLICY) return set_policy(r, m, v->raw);
  if (m->type == RUN_WHEN) return set_when(r, m, v);
  if (m->type == RUN_NUMBER) return set_number(r, m, v);
  if (m->type == RUN_NAMES) return set_names(r, m, v->raw);
  if (m->type == RUN_TAGS) return set_tags(r, m, v->raw);
  if (m->type == RUN_SIGNAL) return set_signal(r, m, v->raw);
  if (m->type == RUN_BATCH) return set_batch(r, m, v->raw);
  if (m->type == RUN_YES) return set_yes(r, m, v);
  if (m->type == RUN_TIME) return set_time(r, m, v->type == JSON_STRING ? v->text : v->raw);
  if (m->type == RUN_LENGTH && v->type != JSON_STRING)
    return reject_type(r, m, "a duration string such as \"20s\"", v->raw);
  if (v->type != JSON_STRING) return reject_type(r, m, "a string", v->raw);
  if (m->type == RUN_LENGTH) return set_length(r, m, v->text);
  if (m->type == RUN_UNTIL) return set_until(r, m, v->text);
  if (m->type == RUN_WORD) return set_word(r, m, v->text);
  if (m->type == RUN_SEQ) return set_seq(r, m, v->text);
  if (m->type == RUN_PAGE) return set_page(r, m, v->text);
  if (m->type == RUN_ORDER) return set_order(r, m, v->text);
  if (m->type == RUN_TAG) return add_tag(r, m, v->text);
  if (m->type == RUN_PLAIN) return set_payload(r, m, v->text, "text");
  return set_text(r, m, v->text);
}

/* ---- names ---- */

static size_t nearest_of(const struct run_member *m, struct ff_str name) {
  size_t near = meant_distance(name, run_member_name(m));
  if (meant_distance(name, ff_text(m->argument)) == 0) near = 0;
  for (const char *at = m->others; *at; at += strcspn(at, " "), at += strspn(at, " "))
    if (meant_distance(name, text_of(at, strcspn(at, " "))) == 0) near = 0;
  return near;
}

static bool refuse_name(const struct reading *r, enum run_place place, struct ff_str name) {
  enum run_place other = place == RUN_BODY ? RUN_QUERY : RUN_BODY;
  const struct run_member *m, *meant = NULL;
  if (run_member_find(r->out->route, other, name))
    return reject_field(r, name, "must be sent in the %s",
                        other == RUN_BODY ? "body" : "query string");
  struct buffer all;
  size_t nearest = MEANT_NOT;
  bool is_cut = false;
  buffer_init(&all);
  for (size_t at = 0; (m = run_member_next(r->out->route, &at));) {
    if (m->place != place) continue;
    size_t near = nearest_of(m, name);
    if (near < nearest) nearest = near, meant = m;
    is_cut = all.len > LISTED_MAX;
    if (is_cut) continue;
    buffer_printf(&all, "%s" TEXT_FMT, all.len ? ", " : "", TEXT_ARG(run_member_name(m)));
  }
  if (is_cut) buffer_append_c(&all, " and others");
  struct ff_str policy = r->out->route->name == RUN_submit ? meant_policy(name) : TEXT_LIT("");
  if (meant)
    (void)reject_field(r, name, "unknown field; did you mean `" TEXT_FMT "`?",
                       TEXT_ARG(run_member_name(meant)));
  else if (policy.len)
    (void)reject_field(r, name, "unknown field; did you mean policy." TEXT_FMT "?",
                       TEXT_ARG(policy));
  else if (all.len) (void)reject_field(r, name, "unknown field; valid fields are %s", all.ptr);
  else (void)reject_field(r, name, "unknown field");
  buffer_fini(&all);
  return false;
}

/* ---- the query ---- */

static bool take_query(const struct reading *r, struct ff_str query) {
  struct ff_str key, raw;
  while (route_next_query(&query, &key, &raw)) {
    struct value v = {.type = JSON_STRING};
    struct ff_str name;
    if (!route_decode(key, true, r->arena, &name) || !route_decode(raw, true, r->arena, &v.text))
      return reject_field(r, TEXT_LIT(""), "the query string is not valid percent-encoded UTF-8");
    const struct run_member *m = run_member_find(r->out->route, RUN_QUERY, name);
    if (name.len && !m) return refuse_name(r, RUN_QUERY, name);
    /* A second value would silently replace the first filter. */
    bool filters = m && (m->route == RUN_list || m->route == RUN_counts);
    if (filters && r->out->given & member_bit(r->out->route, m))
      return reject_field(r, name, "appears more than once%s",
                          text_equal_c(name, "status") ? "; separate statuses with commas" : "");
    if (m && !set(r, m, &v)) return false;
  }
  return true;
}

/* ---- the body ---- */

/* Only a key with an escape sequence needs decoding, and a copy. */
static bool read_key(const struct reading *r, struct ff_str key, struct ff_str *name) {
  const struct json *parsed = NULL;
  struct json_error problem;
  *name = text_of(key.ptr + 1, key.len - 2);
  if (!memchr(key.ptr, '\\', key.len)) return true;
  if (!json_parse_nul(key, r->arena, &parsed, &problem))
    return reject_field(r, TEXT_LIT(""), "%s", problem.message);
  *name = parsed->text;
  return true;
}

/* Values that are passed through are not parsed again. */
static bool take_member(const struct reading *r, struct ff_str key, struct ff_str raw,
                        uint32_t *seen) {
  const struct json *parsed = NULL;
  struct json_error problem;
  struct value v = {.raw = raw};
  struct ff_str name;
  if (!read_key(r, key, &name)) return false;
  const struct run_member *m = run_member_find(r->out->route, RUN_BODY, name);
  if (!m) return refuse_name(r, RUN_BODY, name);
  uint32_t bit = member_bit(r->out->route, m);
  if (*seen & bit) return reject_field(r, name, "appears more than once");
  *seen |= bit;
  bool holds_values = m->type == RUN_JSON || m->type == RUN_SIGNAL || m->type == RUN_BATCH;
  bool is_value = holds_values || (m->type == RUN_PLAIN && raw.ptr[0] == '"');
  if (!is_value && raw.len > OPTION_MAX_BYTES)
    return reject_field(r, name, "must be at most %d bytes, got %zu", OPTION_MAX_BYTES, raw.len);
  if (!holds_values && m->type != RUN_POLICY && m->type != RUN_TYPES) {
    if (!json_parse_nul(raw, r->arena, &parsed, &problem))
      return reject_field(r, name, "%s", problem.message);
    v.type = parsed->type;
    v.text = parsed->text;
  } else if (text_equal_c(raw, "null")) {
    v.type = JSON_NULL;
  } else {
    v.type = JSON_OBJECT;
  }
  return set(r, m, &v);
}

static bool take_members(const struct reading *r, const struct ff_pair *fields, size_t count) {
  uint32_t seen = 0;
  for (size_t i = 0; i < count; i++)
    if (!take_member(r, fields[i].key, fields[i].value, &seen)) return false;
  return true;
}

static bool check_required(const struct reading *r) {
  const struct run_member *m;
  for (size_t at = 0; (m = run_member_next(r->out->route, &at));) {
    if (m->name[strlen(m->name) - 1] != '!') continue;
    if (!text_present(*(const struct ff_str *)argument_at(r, m->argument)))
      return reject_field(r, run_member_name(m), "is required");
  }
  return true;
}

/* If the body is not an object, the caller has probably forgotten quotes or the body itself. */
static bool take_body(const struct reading *r, struct ff_str body, int *status) {
  bool is_blank = json_peek(&(struct json_cursor){.text = body}) < 0;
  size_t first = 0;
  const struct run_member *m = run_member_next(r->out->route, &first);
  struct json_error problem;
  struct ff_str value = TEXT_LIT("{}");
  struct ff_pair fields[BODY_FIELDS_MAX];
  size_t count = 0;
  if (is_blank && m->place == RUN_ALL) return true;
  bool has_fields = m->place != RUN_ALL && json_split_object(body, fields, BODY_FIELDS_MAX, &count);
  if (!is_blank && !has_fields && !json_scan_all(body, &value, &problem))
    return reject_field(r, TEXT_LIT(""), "the body is not valid JSON: line %zu, column %zu: %s",
                        problem.line, problem.column, problem.message);
  *status = 422;
  if (m->place == RUN_ALL) return set(r, m, &(struct value){.type = JSON_OBJECT, .raw = value});
  if (value.ptr[0] != '{' && m->place == RUN_QUERY)
    return reject_field(r, TEXT_LIT(""), "this request takes no body");
  if (value.ptr[0] != '{')
    return reject_field(r, TEXT_LIT(""), "the body must be an object such as {\"" TEXT_FMT "\": …}",
                        TEXT_ARG(run_member_name(m)));
  return take_members(r, fields, count) && check_required(r);
}

/* What the request has called an argument, else its first name; absent if no member sets it. */
static struct ff_str given_name(const struct run_request *request, const char *argument) {
  const struct run_member *m;
  struct ff_str name = {NULL, 0};
  for (size_t at = 0; (m = run_member_next(request->route, &at));) {
    if (!*m->argument || strcmp(m->argument, argument) != 0) continue;
    if (request->given & member_bit(request->route, m)) return run_member_name(m);
    if (!name.ptr) name = run_member_name(m);
  }
  return name;
}

/* A signal's key replaces the request ID, because it identifies a repeated request too. */
static struct ff_str signal_request_id(const struct run_request *request, struct arena *arena) {
  struct ff_str key = request->signal_key;
  struct ff_str prefix =
      ff_text(request->has_request ? FF_REQUEST_KEY_PREFIX : FF_SIGNAL_KEY_PREFIX);
  char *id = arena_alloc(arena, prefix.len + key.len);
  memcpy(id, prefix.ptr, prefix.len);
  memcpy(id + prefix.len, key.ptr, key.len); /* with any NUL, which the engine rejects */
  return text_of(id, prefix.len + key.len);
}

/* A key identifies one run of its task. A run without a queue goes to any worker that defines the task. */
static bool choose_kind(const struct reading *r) {
  struct ff_submit_args *submit = r->out->args;
  submit->offer_by_kind = submit->with_status = true;
  if (r->out->signal_key.ptr) submit->request_id = signal_request_id(r->out, r->arena);
  if (run_request_apply_start(r->out, r->arena, r->error) != FF_OK) return false;
  if (run_request_apply_debounce(r->out, r->arena, r->error) != FF_OK) return false;
  if (r->out->subject.len) {
    if (event_check_subject(r->out->subject, r->error) != FF_OK) return false;
    if (!text_equal(subject_of_tags(submit->tags), r->out->subject)) /* the SDKs send both */
      append_tag(r, &submit->tags, TEXT_LIT(FF_SUBJECT_TAG), r->out->subject);
  }
  if (text_present(submit->idempotency_key) && !submit->idempotency_key.len)
    return reject_field(r, TEXT_LIT("key"),
                        "must not be empty; omit the field if the run has no key");
  return submit->execution_kind.len ||
         reject_field(r, given_name(r->out, "execution_kind"), "must not be empty");
}

/* ---- batches ---- */

static bool take_item(const struct reading *r, struct ff_str body) {
  struct ff_pair fields[BODY_FIELDS_MAX];
  size_t count;
  if (!json_split_object(body, fields, BODY_FIELDS_MAX, &count))
    return reject_field(r, TEXT_LIT("runs"), "expected an object such as {\"task\": …}, got %.*s",
                        shown_length(body), body.ptr);
  if (!take_members(r, fields, count)) return false;
  if (r->out->wait_ms) return reject_field(r, TEXT_LIT("wait"), "cannot be used in a batch");
  if (r->out->checks_input)
    return reject_field(r, TEXT_LIT("check_input"), "cannot be used in a batch");
  if (!((const struct ff_submit_args *)r->out->args)->execution_kind.ptr)
    return reject_field(r, TEXT_LIT("task"), "is required");
  return choose_kind(r);
}

static bool set_batch(const struct reading *r, const struct run_member *m, struct ff_str array) {
  struct ff_str *bodies = arena_alloc(r->arena, RUN_PAGE_MAX * sizeof *bodies), raw;
  size_t count = 0, valid = 0;
  if (array.ptr[0] != '[') return reject_type(r, m, "an array of runs", array);
  for (struct json_cursor c = {.text = array}; json_next_element(&c, &raw); count++)
    if (count < RUN_PAGE_MAX) bodies[count] = raw;
  if (count > RUN_PAGE_MAX)
    return reject_field(r, run_member_name(m), "must contain at most %d runs, got %zu",
                        RUN_PAGE_MAX, count);
  const struct ff_struct *args = values_field(r->args, ff_text(m->argument))->fields;
  struct ff_submit_args *items = ARENA_ARRAY(r->arena, struct ff_submit_args, count + 1);
  r->out->rejected = ARENA_ARRAY(r->arena, const struct ff_error *, count + 1);
  r->out->batch_count = count;
  for (size_t i = 0; i < count; i++) {
    struct run_request item = {.route = &run_routes[RUN_submit], .args = &items[valid]};
    items[valid] = (struct ff_submit_args){.size = sizeof *items};
    if (take_item(&(struct reading){&item, args, r->arena, r->error}, bodies[i])) valid++;
    else r->out->rejected[i] = arena_copy(r->arena, r->error, sizeof *r->error);
  }
  *(struct ff_submit_list *)argument_at(r, m->argument) = (struct ff_submit_list){items, valid};
  return true;
}

/* ---- a whole request ---- */

/* Turns `after` back into the engine's cursor. The engine rejects anything else. */
static void complete_list(struct ff_query_executions_args *list, struct arena *arena) {
  struct ff_str after = list->cursor;
  const char *separator = after.len ? memchr(after.ptr, '_', after.len) : NULL;
  size_t time_len = separator ? (size_t)(separator - after.ptr) : 0;
  struct exec_id id;
  struct ff_id usual;
  list->with_details = true;
  if (!separator || exec_id_parse(text_of(separator + 1, after.len - time_len - 1), "after",
                                  UINT16_MAX + 1, &id, NULL) != FF_OK)
    return;
  exec_id_format(id, &usual);
  list->cursor = arena_printf(arena, "%.*s:%s", (int)time_len, after.ptr, usual.text);
}

struct ff_str run_parent_to_resolve(const struct ff_query_executions_args *filter) {
  struct exec_id id;
  bool is_id = exec_id_parse(filter->parent, "parent", UINT16_MAX + 1, &id, NULL) == FF_OK;
  return is_id || text_equal_c(filter->parent, "none") ? text_of(NULL, 0) : filter->parent;
}

static void complete_histories(struct ff_query_executions_args *list, struct arena *arena) {
  complete_list(list, arena);
  list->with_details = false;
  list->newest_first = true;
  list->status = TEXT_LIT(
      "scheduled,queued,throttled,paused,running,sleeping,retrying,"
      "awaiting_signal,awaiting_approval,awaiting_children");
}

bool run_request_read(const struct run_route *route, struct ff_str path, struct ff_str query,
                      struct ff_str body, struct arena *arena, struct run_request *out, int *status,
                      struct ff_error *e) {
  const struct ff_struct *args = ff_operation_find(ff_text(route->op))->args;
  struct reading r = {out, args, arena, e};
  *out = (struct run_request){.route = route, .args = arena_zalloc(arena, args->size)};
  memcpy(out->args, &args->size, sizeof args->size);
  *status = 400;
  if (strstr(route->path, "{run}")) {
    out->run = route_param(route->path, path, TEXT_LIT("run"), arena);
    if (!out->run.len)
      return reject_field(&r, TEXT_LIT(""), "the path is not valid percent-encoded UTF-8");
  }
  if (strstr(route->path, "{name}"))
    *(struct ff_str *)argument_at(&r, "name") =
        route_param(route->path, path, TEXT_LIT("name"), arena);
  if (route->name == RUN_request) out->wait_ms = REPLY_WAIT_MS;
  if (route->name == RUN_retry || route->name == RUN_replay) {
    struct ff_replay_execution_args *retry = out->args;
    retry->reject_completed = retry->reject_unwanted = true;
  }
  if (!take_query(&r, query)) return false;
  if (route->name == RUN_value) {
    struct ff_read_values_args *read = out->args;
    read->max_wait_ms = out->wait_ms;
    if (!read->name.len)
      return reject_field(&r, TEXT_LIT("name"), "is not valid percent-encoded UTF-8");
  }
  if (strcmp(route->method, "POST") == 0 && !take_body(&r, body, status)) return false;
  if (route->name == RUN_batch && !out->rejected)
    return reject_field(&r, TEXT_LIT("runs"), "is required");
  if (route->name == RUN_list) {
    *(bool *)argument_at(&r, "newest_first") = !out->oldest_first;
    complete_list(out->args, arena);
  }
  if (route->name == RUN_edit) return run_request_apply_edit(out, e) == FF_OK;
  if (route->name == RUN_histories) complete_histories(out->args, arena);
  if (route->name == RUN_schedule || route->name == RUN_unschedule) run_complete_schedule(out);
  if (route->name == RUN_schedule) return run_request_apply_bounds(out, e) == FF_OK;
  if (route->name == RUN_steps && out->without_input)
    *(struct ff_str *)argument_at(&r, "omit") = TEXT_LIT("results");
  if (route->name != RUN_submit || choose_kind(&r)) return true;
  if (e->code == FF_CODE_schema_upgrade_required) *status = 409;
  else if (strcmp(e->field, "subject") == 0) *status = 400; /* as for the engine's own checks */
  return false;
}

/* Arguments that are only a part of a member. */
static struct ff_str nested_name(const char *argument) {
  static const char *const names[][2] = {{"signal_payload", "signal.value"},
                                         {"signal_sender", "signal.by"},
                                         {"signal_key", "signal.key"},
                                         {"unique_ms", "unique_until"},
                                         {"execution_kind", "task"}};
  for (size_t i = 0; i < ARRAY_LEN(names); i++)
    if (strcmp(argument, names[i][0]) == 0) return ff_text(names[i][1]);
  return (struct ff_str){NULL, 0};
}

void run_error_name(const struct run_request *request, struct ff_error *e) {
  struct ff_str name = given_name(request, e->field);
  if (!name.ptr) name = nested_name(e->field);
  if (request->route->name == RUN_list && strcmp(e->field, "cursor") == 0)
    snprintf(e->detail, sizeof e->detail, "must be the `next` of the previous page");
  if (!e->detail[0] && e->code == FF_CODE_execution_not_active)
    snprintf(e->detail, sizeof e->detail, "the run has already finished");
  if (!e->detail[0] && e->code == FF_CODE_execution_not_terminal)
    snprintf(e->detail, sizeof e->detail, "the run has not finished; wait for it or cancel it");
  if (strcmp(e->field, "execution_id") == 0) snprintf(e->field, sizeof e->field, "run");
  if (name.ptr) snprintf(e->field, sizeof e->field, TEXT_FMT, TEXT_ARG(name));
  if (request->has_request && text_starts_with(name, "signal")) {
    size_t skipped = strlen("signal");
    snprintf(e->field, sizeof e->field, "request%.*s", (int)(name.len - skipped),
             name.ptr + skipped);
  }
  if (text_starts_with(ff_text(e->detail), "must be at most")) {
    struct ff_error given = *e;
    snprintf(e->detail, sizeof e->detail, "%.64s %.160s", given.field, given.detail);
  }
}
