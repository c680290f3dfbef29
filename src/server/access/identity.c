/*
 * See identity.h.
 */
#include "server/access/identity.h"

#include "server/access/file.h"
#include "server/impl.h"
#include "wire/json_writer.h"

#include <stdlib.h>

enum { USER_MAX_BYTES = ACTOR_MAX_BYTES - (sizeof "user:" - 1), SCOPE_SETS = 32 };
_Static_assert((SCOPE_ALL | SCOPE_OPERATE) < SCOPE_SETS, "credential.required has a bit for each");

static const struct denial accepted = {0, NULL};
static const struct denial no_token = {401, "missing or invalid Authorization header"};

/* ---- the groups of a user ---- */

static uint64_t fingerprint_groups(const struct access_policy *policy, const struct caller *user) {
  uint64_t sum = 0;
  for (size_t i = 0; i < policy->group_count; i++)
    if (caller_in_group(user, policy->groups[i].name)) sum += policy->groups[i].fingerprint;
  return sum;
}

/* A group counts only if it has every scope that the request has required, so that the scopes of one group never apply
 * to the tasks of another. */
static bool group_counts(const struct request *r, const struct access_entry *group) {
  if (!caller_in_group(r->caller, group->name)) return false;
  for (unsigned asks = 0; asks < SCOPE_SETS; asks++)
    if (r->credential.required >> asks & 1 && !(group->scopes & asks)) return false;
  return true;
}

/* Gives the request the scopes and the limits of the groups that count. */
static void apply_groups(struct request *r, const struct access_policy *policy) {
  struct name_limits *limits = heap_zalloc((policy->group_count + 1) * sizeof *limits);
  struct caller user = {.actor = r->caller->actor, .groups = r->caller->groups, .limits = limits};
  bool is_limited = true;
  r->scopes = 0;
  for (size_t i = 0; i < policy->group_count; i++) {
    const struct access_entry *group = &policy->groups[i];
    if (!group_counts(r, group)) continue;
    r->scopes |= group->scopes;
    limits[user.limit_count++] = group->limits;
    is_limited &= group->is_limited;
  }
  if (!user.limit_count) user.limit_count = 1; /* empty lists, which match nothing */
  if (!is_limited) user.limit_count = 0;
  user.may_operate = scopes_operate(r->scopes);
  const struct caller *narrowed = caller_new(&user);
  caller_release(r->caller);
  r->caller = narrowed;
  free(limits);
}

/* Whether the user has the scope for every run that the request can reach. */
static bool groups_have(const struct request *r, const struct access_policy *policy,
                        unsigned asks) {
  bool all_have = true;
  for (size_t i = 0; i < policy->group_count; i++) {
    const struct access_entry *group = &policy->groups[i];
    if (!group_counts(r, group)) continue;
    if (group->scopes & asks && !group->is_limited) return true;
    all_have &= (group->scopes & asks) != 0;
  }
  return all_have && r->credential.state == CREDENTIAL_VALID;
}

/* ---- authentication ---- */

static struct ff_strs split_groups(struct ff_str header, struct arena *arena) {
  struct ff_str *items = ARENA_ARRAY(arena, struct ff_str, header.len / 2 + 1);
  size_t count = 0;
  for (size_t at = 0; at < header.len; at++) {
    struct ff_str name = text_of(header.ptr + at, 0);
    for (; at < header.len && header.ptr[at] != ','; at++) name.len++;
    while (name.len && strchr(" \t", name.ptr[0])) name = text_of(name.ptr + 1, name.len - 1);
    while (name.len && strchr(" \t", name.ptr[name.len - 1])) name.len--;
    if (name.len) items[count++] = name;
  }
  return (struct ff_strs){items, count};
}

/* A repeated header may include a value from the client. Proxies can also join repeated headers with a comma. */
static struct denial read_user(struct request *r, const struct access_policy *policy,
                               const struct http_head *head) {
  struct arena arena;
  bool is_repeated = false;
  struct ff_str user = http_header(head, policy->user_header, &is_repeated);
  if (is_repeated || !user.len || user.len > USER_MAX_BYTES || !text_is_utf8(user) ||
      memchr(user.ptr, ',', user.len))
    return (struct denial){401, "the proxy must send one user of 1 to 256 bytes in `user_header`"};
  struct ff_str groups = http_header(head, policy->groups_header, &is_repeated);
  if (is_repeated || !text_is_utf8(groups))
    return (struct denial){401, "the proxy must send one comma-separated list in `groups_header`"};
  arena_init(&arena);
  struct caller fields = {.actor = arena_printf(&arena, "user:" TEXT_FMT, TEXT_ARG(user)),
                          .groups = split_groups(groups, &arena)};
  r->caller = caller_new(&fields);
  arena_fini(&arena);
  return accepted;
}

/* The message is valid until this thread rejects another origin. */
static struct denial deny_origin(struct ff_str received, const char *expected) {
  enum { SHOWN_MAX_BYTES = 200 };
  static _Thread_local char message[600];
  if (!received.len) received = TEXT_LIT("none");
  else if (!text_is_utf8(received)) received = TEXT_LIT("invalid UTF-8");
  struct ff_str shown[] = {text_cut(ff_text(expected), SHOWN_MAX_BYTES),
                           text_cut(received, SHOWN_MAX_BYTES)};
  snprintf(message, sizeof message,
           "the Origin header must equal `origin` in the access file: expected " TEXT_FMT
           ", got " TEXT_FMT,
           TEXT_ARG(shown[0]), TEXT_ARG(shown[1]));
  return (struct denial){403, message};
}

static struct denial authenticate_user(struct request *r, const struct access_policy *policy,
                                       const struct http_head *head) {
  bool is_repeated = false;
  struct ff_str secret = http_header(head, PROXY_SECRET_HEADER, &is_repeated);
  if (!secret.len) return no_token;
  token_digest(secret, r->credential.digest);
  const struct access_hash *hash = access_policy_find(policy, r->credential.digest);
  if (is_repeated || !hash || hash->token)
    return (struct denial){401, "invalid X-FlowFabric-Proxy-Secret header"};
  struct denial denial = read_user(r, policy, head);
  if (denial.status) return denial;
  r->credential.kind = CREDENTIAL_PROXY;
  r->credential.fingerprint = fingerprint_groups(policy, r->caller);
  apply_groups(r, policy);
  if (!r->scopes) return (struct denial){403, "none of your groups is listed in the access file"};
  if (text_equal_c(head->method, "GET") || text_equal_c(head->method, "HEAD") ||
      text_equal_c(http_header(head, "origin", NULL), policy->origin))
    return accepted;
  return deny_origin(http_header(head, "origin", NULL), policy->origin);
}

struct denial identity_authenticate(struct connection *c, const struct http_head *head) {
  const struct access_policy *policy = c->loop->policy;
  struct request *r = &c->request;
  bool is_repeated = false;
  struct ff_str header = http_header(head, "authorization", &is_repeated);
  if (is_repeated) return no_token;
  if (header.len < 6 || !http_same(text_of(header.ptr, 6), "bearer"))
    return policy && policy->origin ? authenticate_user(r, policy, head) : no_token;
  if (!bearer_digest(header, r->credential.digest)) return no_token;
  const struct access_hash *hash = access_policy_find(policy, r->credential.digest);
  if (hash && hash->token) {
    r->credential.kind = CREDENTIAL_TOKEN;
    r->credential.fingerprint = hash->token->fingerprint;
    r->scopes = hash->token->scopes;
    r->caller = hash->token->caller;
  } else {
    r->scopes = auth_scopes(c->loop->server->options.auth, r->credential.digest, &r->caller);
  }
  caller_retain(r->caller);
  return r->scopes ? accepted : no_token;
}

/* ---- scopes ---- */

const char *request_lacks(const struct connection *c, unsigned asks, char *text, size_t size) {
  const struct request *r = &c->request;
  bool is_user = r->credential.kind == CREDENTIAL_PROXY;
  if (!auth_is_on(c->loop->server->options.auth) && (asks & ~SCOPE_OPERATE) == SCOPE_ADMIN &&
      !c->local)
    return "remote admin operations need a token; set FF_API_TOKEN on the server";
  if (r->scopes & asks && (!is_user || groups_have(r, c->loop->policy, asks))) return NULL;
  snprintf(text, size, "%s the scope %s", is_user ? "your groups lack" : "this token lacks",
           scope_name(asks & SCOPE_OPERATE ? SCOPE_OPERATE : asks));
  return text;
}

const char *request_require(struct connection *c, unsigned asks, char *text, size_t size) {
  struct credential *credential = &c->request.credential;
  if (credential->kind == CREDENTIAL_PROXY && !(credential->required >> asks & 1)) {
    credential->required |= UINT32_C(1) << asks;
    apply_groups(&c->request, c->loop->policy);
  }
  return request_lacks(c, asks, text, size);
}

void identity_answer(struct connection *c) {
  const struct caller *caller = c->request.caller;
  struct buffer *body = &c->loop->scratch;
  char text[80];
  buffer_clear(body);
  buffer_append_char(body, '{');
  if (c->request.route == ROUTE_TOKEN) {
    bool is_required = caller || c->loop->server->options.auth->count;
    buffer_printf(body, "\"required\":%s", is_required ? "true" : "false");
  } else {
    write_text(body, "actor", caller_actor(caller));
    write_open(body, "groups", '[');
    for (size_t i = 0; caller && i < caller->groups.count; i++) {
      write_item(body);
      json_write_text(body, caller->groups.items[i]);
    }
    buffer_printf(body, "],\"limited\":%s", caller_is_limited(caller) ? "true" : "false");
    write_text(body, "cli_url", ff_text(c->loop->server->options.cli_url));
  }
  write_open(body, "scopes", '[');
  for (unsigned scope = SCOPE_READ; scope <= SCOPE_OPERATE; scope *= 2) {
    if (!(c->request.scopes & scope) || (!caller && request_lacks(c, scope, text, sizeof text)))
      continue;
    write_item(body);
    json_write_text(body, ff_text(scope_name(scope)));
  }
  buffer_append_c(body, "]}");
  answer_begin(c, 200, buffer_text(body), "Cache-Control: no-store\r\n");
}

/* ---- reloads ---- */

static void recheck(struct request *r, const struct access_policy *policy) {
  struct credential *credential = &r->credential;
  const struct access_hash *hash = access_policy_find(policy, credential->digest);
  if (!hash) credential->state = CREDENTIAL_REMOVED;
  else if (credential->fingerprint !=
           (hash->token ? hash->token->fingerprint : fingerprint_groups(policy, r->caller)))
    credential->state = CREDENTIAL_CHANGED;
}

void identity_refresh(struct loop *loop) {
  if (!access_file_update(loop->server->options.auth->file, &loop->policy)) return;
  for (struct connection *c = loop->connections; c; c = c->next) {
    bool is_active = c->stream || c->state == CONNECTION_BODY || c->state == CONNECTION_CALL;
    if (!is_active || c->request.credential.kind == CREDENTIAL_NONE) continue;
    recheck(&c->request, loop->policy);
    if (c->request.credential.state == CREDENTIAL_VALID) continue;
    c->request.keep_alive = false;
    connection_gone(c); /* ends its wait, including one that begins later */
  }
}

/* Clients repeat a request after a 503, and it is then checked against the changed entry. */
void identity_end_request(struct connection *c) {
  bool has_responded = c->stream && c->stream->begun;
  events_close(c);
  runs_close(c);
  if (has_responded) {
    c->closing = true;
    c->state = CONNECTION_ANSWER;
  } else if (c->request.credential.state == CREDENTIAL_REMOVED) {
    answer_refuse(c, 401, "the token was removed from the access file",
                  "WWW-Authenticate: Bearer\r\n");
  } else {
    answer_refuse(c, 503, "your entry in the access file has changed; repeat the request",
                  "Retry-After: 1\r\n");
  }
}
