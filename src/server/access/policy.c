/*
 * Parses an access file. It rejects anything that it does not understand, because a misspelled limit would otherwise
 * leave a token unlimited.
 */
#include "server/access/policy.h"

#include "base/hash/hmac.h"
#include "base/json/json.h"
#include "server/server.h"
#include "wire/http.h"

#include <ctype.h>
#include <stdlib.h>

enum { ITEMS_MAX = 1000, TEXT_MAX_BYTES = 256, TOKEN_NAME_MAX_BYTES = 64, SHOWN_MAX_BYTES = 48 };
#define ALPHANUMERIC "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

struct parser {
  struct access_policy *policy;
  struct arena *arena;
  const char *place; /* the entry that errors name */
  struct ff_error *error;
};

static bool same_text(struct ff_str a, struct ff_str b) {
  return a.len == b.len && secret_equal(a.ptr, b.ptr, a.len);
}

__attribute__((format(printf, 2, 3))) static enum ff_rc reject(const struct parser *p,
                                                               const char *format, ...) {
  va_list args;
  va_start(args, format);
  struct ff_str problem = arena_vprintf(p->arena, format, args);
  va_end(args);
  (void)error_set(p->error, FF_CODE_config, "%s: %s", p->place, problem.ptr);
  return FF_CONFIG;
}

static const char *quote(const struct parser *p, struct ff_str text) {
  struct buffer json;
  buffer_init(&json);
  json_write_text(&json, text_cut(text, SHOWN_MAX_BYTES));
  const char *quoted = arena_text(p->arena, buffer_text(&json)).ptr;
  buffer_fini(&json);
  return quoted;
}

/* ---- values ---- */

static enum ff_rc check_fields(const struct parser *p, const struct json *object,
                               const char *const *known) {
  if (object->type != JSON_OBJECT) return reject(p, "must be an object");
  for (const struct json *field = object->first; field; field = field->next) {
    const char *const *name = known;
    while (*name && !same_text(field->key, ff_text(*name))) name++;
    if (!*name) return reject(p, "unknown field %s", quote(p, field->key));
    for (const struct json *earlier = object->first; earlier != field; earlier = earlier->next)
      if (same_text(earlier->key, field->key)) return reject(p, "%s is repeated", *name);
  }
  return FF_OK;
}

static enum ff_rc check_list(const struct parser *p, const struct json *list, const char *field) {
  if (!list) return reject(p, "%s is required", field);
  if (list->type != JSON_ARRAY) return reject(p, "%s must be a list", field);
  if (list->count <= ITEMS_MAX) return FF_OK;
  return reject(p, "%s must have at most %d items, got %zu", field, ITEMS_MAX, list->count);
}

/* The result is NUL-terminated. */
static enum ff_rc read_text(const struct parser *p, const struct json *value, const char *field,
                            struct ff_str *out) {
  *out = TEXT_LIT("");
  if (!value) return reject(p, "%s is required", field);
  if (value->type != JSON_STRING || !value->text.len || value->text.len > TEXT_MAX_BYTES)
    return reject(p, "%s must be a string of 1 to %d bytes", field, TEXT_MAX_BYTES);
  *out = arena_text(p->arena, value->text);
  return FF_OK;
}

static bool consists_of(struct ff_str text, const char *characters) {
  return strspn(text.ptr, characters) == text.len;
}

static enum ff_rc read_hashes(const struct parser *p, const struct json *object, const char *field,
                              const struct access_entry *token) {
  const struct json *list = json_member(object, field);
  TRY(check_list(p, list, field));
  size_t index = 0;
  for (const struct json *item = list->first; item; item = item->next, index++) {
    struct access_hash hash = {.token = token};
    if (item->type != JSON_STRING || item->text.len != 2 * sizeof hash.digest ||
        !hex_decode(item->text, hash.digest))
      return reject(p, "%s[%zu] must be a SHA-256 hash of 64 hex digits; see `ff access new`",
                    field, index);
    p->policy->hashes[p->policy->hash_count++] = hash;
  }
  return FF_OK;
}

/* ---- tokens and groups ---- */

static void add_to_fingerprint(struct access_entry *entry, struct ff_str text) {
  entry->fingerprint = hash_mix64(entry->fingerprint + hash_fnv1a64(text.ptr, text.len));
}

static enum ff_rc read_patterns(const struct parser *p, const struct json *list,
                                struct access_entry *entry, struct ff_strs *out) {
  if (!list) return FF_OK;
  const char *field = arena_text(p->arena, list->key).ptr;
  const char *each = arena_printf(p->arena, "each item of %s", field).ptr;
  TRY(check_list(p, list, field));
  struct ff_str *items = ARENA_ARRAY(p->arena, struct ff_str, list->count + 1);
  *out = (struct ff_strs){items, list->count};
  add_to_fingerprint(entry, arena_printf(p->arena, "%s %zu", field, list->count));
  for (const struct json *item = list->first; item; item = item->next, items++) {
    TRY(read_text(p, item, each, items));
    if (items->len && memchr(items->ptr, '*', items->len - 1))
      return reject(p, "%s: * is allowed only at the end of a name, got %s", field,
                    quote(p, *items));
    add_to_fingerprint(entry, *items);
  }
  entry->is_limited = true;
  return FF_OK;
}

/* `entry` is an item of `list`, whose earlier items are complete. */
static enum ff_rc read_entry(struct parser *p, const struct json *object, const char *const *fields,
                             const struct access_entry *list, struct access_entry *entry) {
  static const struct ff_str any = {"*", 1};
  const struct json *name = json_member(object, "name");
  struct ff_str scopes;
  if (name && name->type == JSON_STRING)
    p->place = arena_printf(p->arena, "%s (%s)", p->place, quote(p, name->text)).ptr;
  TRY(check_fields(p, object, fields));
  TRY(read_text(p, name, "name", &entry->name));
  for (; list != entry; list++)
    if (same_text(list->name, entry->name)) return reject(p, "an earlier entry has this name");
  TRY(read_text(p, json_member(object, "scopes"), "scopes", &scopes));
  entry->fingerprint = entry->scopes = scopes_parse(scopes);
  if (!entry->scopes || scopes.ptr[scopes.len - 1] == '+')
    return reject(p,
                  "invalid scopes %s; join read, submit, work, operate or admin with +, or use "
                  "viewer, operator or administrator",
                  quote(p, scopes));
  add_to_fingerprint(entry, entry->name);
  entry->limits.tasks = entry->limits.queues = (struct ff_strs){&any, 1};
  TRY(read_patterns(p, json_member(object, "tasks"), entry, &entry->limits.tasks));
  TRY(read_patterns(p, json_member(object, "queues"), entry, &entry->limits.queues));
  return read_patterns(p, json_member(object, "events"), entry, &entry->limits.events);
}

static enum ff_rc read_token(struct parser *p, const struct json *object) {
  static const char *const fields[] = {"name",   "hashes", "scopes", "tasks",
                                       "queues", "events", NULL};
  p->place = arena_printf(p->arena, "tokens[%zu]", p->policy->token_count).ptr;
  struct access_entry *token = &p->policy->tokens[p->policy->token_count++];
  TRY(read_entry(p, object, fields, p->policy->tokens, token));
  if (token->name.len > TOKEN_NAME_MAX_BYTES || !consists_of(token->name, ALPHANUMERIC "._-@"))
    return reject(p, "name must have at most %d letters, digits or the characters . _ - @",
                  TOKEN_NAME_MAX_BYTES);
  if (token->name.len == 8 && consists_of(token->name, "0123456789abcdef"))
    return reject(p, "name must not be 8 hex digits, which identify the tokens without a name");
  struct caller caller = {.actor = arena_printf(p->arena, "token:%s", token->name.ptr),
                          .limits = &token->limits,
                          .limit_count = token->is_limited,
                          .may_operate = scopes_operate(token->scopes)};
  token->caller = caller_new(&caller);
  return read_hashes(p, object, "hashes", token);
}

static enum ff_rc read_group(struct parser *p, const struct json *object) {
  static const char *const fields[] = {"name", "scopes", "tasks", "queues", "events", NULL};
  p->place = arena_printf(p->arena, "proxy.groups[%zu]", p->policy->group_count).ptr;
  struct access_entry *group = &p->policy->groups[p->policy->group_count++];
  TRY(read_entry(p, object, fields, p->policy->groups, group));
  struct ff_str name = group->name;
  if (!strchr(name.ptr, ',') && name.ptr[0] != ' ' && name.ptr[name.len - 1] != ' ') return FF_OK;
  return reject(p, "name must not contain a comma, or start or end with a space");
}

/* ---- the proxy ---- */

static enum ff_rc read_header_name(const struct parser *p, const struct json *proxy,
                                   const char *field, const char **out) {
  struct ff_str name;
  TRY(read_text(p, json_member(proxy, field), field, &name));
  char *lower = arena_copy(p->arena, name.ptr, name.len + 1);
  for (char *at = lower; *at; at++) *at = (char)tolower((unsigned char)*at);
  *out = lower;
  bool is_secret = http_same(name, PROXY_SECRET_HEADER) || http_same(name, "authorization") ||
                   http_same(name, "cookie");
  if (!is_secret && consists_of(name, ALPHANUMERIC "-_")) return FF_OK;
  return reject(p, "%s must name a header that holds no secret, got %s", field, quote(p, name));
}

static enum ff_rc read_proxy(struct parser *p, const struct json *proxy) {
  static const char *const fields[] = {"secret_hashes", "origin", "user_header",
                                       "groups_header", "groups", NULL};
  const struct json *groups = json_member(proxy, "groups");
  struct ff_str origin;
  p->place = "proxy";
  TRY(check_fields(p, proxy, fields));
  TRY(read_hashes(p, proxy, "secret_hashes", NULL));
  TRY(read_text(p, json_member(proxy, "origin"), "origin", &origin));
  if (!origin_is_valid(origin.ptr))
    return reject(p,
                  "origin must look like https://runs.example, in lower case and without a path "
                  "or a default port, got %s",
                  quote(p, origin));
  p->policy->origin = origin.ptr;
  TRY(read_header_name(p, proxy, "user_header", &p->policy->user_header));
  TRY(read_header_name(p, proxy, "groups_header", &p->policy->groups_header));
  TRY(check_list(p, groups, "groups"));
  p->policy->groups = ARENA_ARRAY(p->arena, struct access_entry, groups->count + 1);
  for (const struct json *item = groups->first; item; item = item->next) TRY(read_group(p, item));
  return FF_OK;
}

/* ---- the file ---- */

/* Like memcmp, but it takes the same time wherever the digests differ. */
static int compare_digests(const void *a, const void *b) {
  int order = 0;
  for (size_t i = 0; i < ACCESS_HASH_BYTES; i++)
    order += !order * (((const uint8_t *)a)[i] - ((const uint8_t *)b)[i]);
  return order;
}

static const char *owner_of(const struct parser *p, const struct access_hash *hash) {
  if (!hash->token) return "proxy";
  size_t index = (size_t)(hash->token - p->policy->tokens);
  return arena_printf(p->arena, "tokens[%zu] (%s)", index, quote(p, hash->token->name)).ptr;
}

static enum ff_rc sort_hashes(struct parser *p) {
  struct access_hash *hashes = p->policy->hashes;
  qsort(hashes, p->policy->hash_count, sizeof *hashes, compare_digests);
  for (size_t i = 1; i < p->policy->hash_count; i++) {
    if (compare_digests(&hashes[i - 1], &hashes[i]) != 0) continue;
    p->place = owner_of(p, &hashes[i]);
    return reject(p, "repeats a hash of %s", owner_of(p, &hashes[i - 1]));
  }
  return FF_OK;
}

static enum ff_rc read_document(struct parser *p, struct ff_str text) {
  static const char *const fields[] = {"tokens", "proxy", NULL};
  const struct json *root = NULL;
  struct json_error problem;
  if (text.len > ACCESS_FILE_MAX_BYTES)
    return reject(p, "the file must have at most %d bytes", ACCESS_FILE_MAX_BYTES);
  if (!json_parse_last_wins(text, p->arena, &root, &problem)) {
    size_t line = 1;
    for (size_t i = 0; i < problem.offset && i < text.len; i++) line += text.ptr[i] == '\n';
    p->place = arena_printf(p->arena, "line %zu", line).ptr;
    return reject(p, "invalid JSON: %s", problem.message);
  }
  TRY(check_fields(p, root, fields));
  const struct json *tokens = json_member(root, "tokens");
  const struct json *proxy = json_member(root, "proxy");
  p->policy->hashes =
      ARENA_ARRAY(p->arena, struct access_hash, text.len / ACCESS_HASH_BYTES / 2 + 1);
  if (tokens) {
    TRY(check_list(p, tokens, "tokens"));
    p->policy->tokens = ARENA_ARRAY(p->arena, struct access_entry, tokens->count + 1);
    for (const struct json *item = tokens->first; item; item = item->next) TRY(read_token(p, item));
  }
  if (proxy) TRY(read_proxy(p, proxy));
  return sort_hashes(p);
}

struct access_policy *access_policy_parse(struct ff_str text, struct ff_error *error) {
  struct access_policy *policy = heap_zalloc(sizeof *policy);
  struct parser p = {policy, &policy->arena, "top level", error};
  atomic_init(&policy->references, 1);
  arena_init(&policy->arena);
  if (read_document(&p, text) == FF_OK) return policy;
  access_policy_release(policy);
  return NULL;
}

/* The offset of the last byte of the comment that starts the text: 0 if there is none, text.len if it is unclosed. */
static size_t find_comment_end(struct ff_str text) {
  bool is_block = text_starts_with(text, "/*");
  if (!is_block && !text_starts_with(text, "//") && !text_starts_with(text, "#")) return 0;
  const char *end = is_block ? "*/" : "\n";
  size_t len = is_block ? strlen("/*") : 1;
  while (len < text.len && !text_starts_with(text_of(text.ptr + len, text.len - len), end)) len++;
  return is_block && len < text.len ? len + 1 : len;
}

/* Returns the policy's hash that the text starts with, or NULL. */
static const struct access_hash *match_hash(const struct access_policy *policy,
                                            struct ff_str text) {
  uint8_t digest[ACCESS_HASH_BYTES];
  struct ff_str digits = text_of(text.ptr, 0);
  while (digits.len < text.len && isxdigit((unsigned char)text.ptr[digits.len])) digits.len++;
  if (digits.len != 2 * sizeof digest || !hex_decode(digits, digest)) return NULL;
  return access_policy_find(policy, digest);
}

void access_policy_drop_absent_hashes(struct access_policy *policy, struct ff_str text) {
  bool *is_present = ARENA_ARRAY(&policy->arena, bool, policy->hash_count + 1);
  bool in_string = false;
  for (size_t at = 0; at < text.len; at++) {
    if (!in_string) at += find_comment_end(text_of(text.ptr + at, text.len - at));
    if (at == text.len) break;
    if (text.ptr[at] == '\n') in_string = false; /* a missing quote affects only its line */
    if (text.ptr[at] != '"' || (at && text.ptr[at - 1] == '\\')) continue;
    in_string = !in_string;
    const struct access_hash *hash =
        match_hash(policy, text_of(text.ptr + at + 1, text.len - at - 1));
    if (hash) is_present[hash - policy->hashes] = true;
  }
  size_t count = 0;
  for (size_t i = 0; i < policy->hash_count; i++)
    if (is_present[i]) policy->hashes[count++] = policy->hashes[i];
  policy->hash_count = count;
}

struct access_policy *access_policy_retain(struct access_policy *policy) {
  atomic_fetch_add(&policy->references, 1);
  return policy;
}

void access_policy_release(struct access_policy *policy) {
  if (!policy || atomic_fetch_sub(&policy->references, 1) > 1) return;
  for (size_t i = 0; i < policy->token_count; i++) caller_release(policy->tokens[i].caller);
  arena_fini(&policy->arena);
  free(policy);
}

const struct access_hash *access_policy_find(const struct access_policy *policy,
                                             const uint8_t digest[ACCESS_HASH_BYTES]) {
  if (!policy) return NULL;
  return bsearch(digest, policy->hashes, policy->hash_count, sizeof *policy->hashes,
                 compare_digests);
}
