/*
 * Every route there is, with every state of token, content type and length: what the table says of a
 * route and the order of HT-12 give the status to expect. ask() checks each answer against the OpenAPI
 * document (HT-2, HT-14).
 */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "op/values/values.h"
#include "test/lib/route_path.h"
#include "test/lib/server_world.h"
#include "wire/openapi.h"

#define BODY_SENT_MAX ((size_t)8 << 20) /* e2e/runs/large_values.sh sends a body at the largest limit */

enum shown { TOKEN_NONE, TOKEN_WRONG, TOKEN_OTHER_SCOPE, TOKEN_RIGHT, TOKENS };
enum type { TYPE_JSON, TYPE_NONE, TYPE_OTHER, TYPES };

struct question {
  const struct route *route;
  enum shown token;
  enum type type;
  bool above; /* the limit; else at it */
};

/* Which of two rows is meant the body says, which is looked at last. */
static unsigned asked_of(const struct route *r) {
  const struct route *second = r->params ? route_second(r) : NULL;
  return access_of(ff_operation_find(ff_text(r->op))).asks | (second ? asked_of(second) : 0);
}

/* The first token that has one of these scopes, or that has none of them; NULL: each is so. */
static const char *token_with(unsigned scopes, bool has) {
  static const struct {
    const char *token;
    unsigned scopes;
  } tokens[] = {{READER, SCOPE_READ},
                {WORKER, SCOPE_READ | SCOPE_SUBMIT | SCOPE_WORK},
                {ADMIN, SCOPE_ADMIN}};
  for (size_t i = 0; i < ARRAY_LEN(tokens); i++)
    if (has == ((tokens[i].scopes & scopes) != 0)) return tokens[i].token;
  return NULL;
}

static const char *token_for(const struct question *q) {
  unsigned asks = asked_of(q->route);
  if (q->token == TOKEN_WRONG) return READER "x";
  const char *other = q->token == TOKEN_OTHER_SCOPE ? token_with(asks, false) : NULL;
  return other ? other : token_with(asks, true);
}

/* Its waitpoint token is a credential too (AU-2); it is in the body, which is looked at last. */
static bool takes_waitpoint_token(const struct route *r) {
  return values_field(ff_operation_find(ff_text(r->op))->args, TEXT_LIT("waitpoint_token")) != NULL;
}

/* HT-12: token, scope, length, content type, then the arguments. 0: the operation decides. */
static int expected(const struct question *q) {
  bool in_body = q->token == TOKEN_NONE && takes_waitpoint_token(q->route);
  if (q->token <= TOKEN_WRONG && !in_body) return 401;
  if (q->token == TOKEN_OTHER_SCOPE && token_with(asked_of(q->route), false)) return 403;
  if (q->above) return 413;
  if (q->route->body && q->type != TYPE_JSON) return 415;
  return in_body ? 401 : 0;
}

/* What the operation may say of arguments that are missing and things that do not exist. */
static bool is_fair(const struct route *r, int status) {
  char text[8];
  snprintf(text, sizeof text, " %d ", status);
  if (status == 503 && strstr(r->path, "advance_clock")) return true; /* this engine has none */
  return status == 400 || status == 404 || status == 409 || status == 422 ||
         strstr(r->replies, text) != NULL;
}

/* ---- requests ---- */

/* A body is sent only where it is read: a refusal must not wait for it. */
static void try(const struct question *q, const char *line, char *body) {
  static const char *const types[] = {"Content-Type: application/json\r\n", "",
                                      "Content-Type: text/plain\r\n"};
  char headers[300];
  size_t limit = route_limit_bytes(q->route->limit);
  size_t sent = limit < BODY_SENT_MAX ? limit : BODY_SENT_MAX;
  int wanted = expected(q);
  bool in_body = q->token == TOKEN_NONE && takes_waitpoint_token(q->route);
  bool is_read = !wanted || (wanted == 401 && in_body);
  size_t len = (size_t)snprintf(headers, sizeof headers, "%s", types[q->type]);
  if (q->token != TOKEN_NONE)
    len += (size_t)snprintf(headers + len, sizeof headers - len, "Authorization: Bearer %s\r\n",
                            token_for(q));
  if (!is_read)
    snprintf(headers + len, sizeof headers - len, "Content-Length: %zu\r\n", limit + q->above);
  body[sent] = '\0';
  int got = ask(line, headers, is_read ? body : NULL);
  body[sent] = ' ';
  if (wanted ? got != wanted : !is_fair(q->route, got))
    fail_msg("%s\n%sbody %s the limit of %zu\n-> wanted %d, got %d:\n%s", line, headers,
             q->above ? "above" : "at", limit, wanted, got, reply.text);
}

/* In which order things are looked at is the same for every route: all that may be wrong at once is tried with every
 * tenth, and in the soak with each; else one thing at a time. */
static void try_all(const struct route *r, char *body) {
  static unsigned seen;
  bool all = seen++ % 10 == 0 || getenv("FF_SOAK");
  struct buffer line;
  buffer_init(&line);
  buffer_printf(&line, "%s ", r->method);
  route_path(r, &line);
  buffer_append_char(&line, '\0');
  for (int token = 0; token < TOKENS; token++)
    for (int type = 0; type < TYPES; type++)
      for (int above = 0; above < 2; above++)
        if (all || (token != TOKEN_RIGHT) + (type != TYPE_JSON) + above <= 1)
          try(&(struct question){r, (enum shown)token, (enum type)type, above}, line.ptr, body);
  buffer_fini(&line);
}

/* `{}` and blanks. */
static char *body_new(void) {
  size_t size = BODY_SENT_MAX + 1;
  char *body = heap_alloc(size);
  memset(body, ' ', size);
  memcpy(body, "{}", 2);
  return body;
}

/* HT-4, HT-9, HT-10, HT-12; AU-1 … AU-3; U-3 */
static void every_named_route(void **state) {
  size_t count;
  const struct route *routes = route_table(&count);
  char *body = body_new();
  (void)state;
  for (size_t i = 0; i < count; i++) {
    const struct route *r = &routes[i];
    bool second = i && strcmp(r->path, r[-1].path) == 0 && strcmp(r->method, r[-1].method) == 0;
    assert_non_null(strstr("GET POST PUT PATCH DELETE", r->method));
    enum route_limit generic = route_limit_of_operation(ff_operation_find(ff_text(r->op)));
    assert_int_equal(r->limit == ROUTE_LIMIT_V, generic == ROUTE_LIMIT_V);
    if (!second) try_all(r, body);
  }
  free(body);
}

/* U-2, U-78 */
static void every_operation(void **state) {
  size_t count;
  const struct ff_operation *operations = ff_operations(&count);
  char *body = body_new(), path[96];
  (void)state;
  for (size_t i = 0; i < count; i++) {
    const struct ff_operation *op = &operations[i];
    snprintf(path, sizeof path, "/v1/ops/%s", op->name);
    try_all(&(struct route){.method = "POST",
                            .path = path,
                            .limit = route_limit_of_operation(op),
                            .op = op->name,
                            .body = "",
                            .replies = "* 200 -"},
            body);
  }
  free(body);
}

/* What ask() checks answers against is what the server serves. */
static void the_document_is_served(void **state) {
  struct buffer document;
  char length[64];
  (void)state;
  buffer_init(&document);
  openapi_write(&document);
  const char *text = buffer_text(&document).ptr;
  assert_non_null(strstr(text, "\"name\":\"partition\",\"in\":\"query\",\"required\":true,"));
  assert_non_null(strstr(text, "\"required\":[\"new_kid\",\"new_secret_hex\"]}"));
  assert_non_null(
      strstr(buffer_text(&document).ptr,
             "\"summary\":\"Extends a lease, identified by its handle\""));
  snprintf(length, sizeof length, "Content-Length: %zu\r\n", document.len);
  assert_ask("HEAD /v1/openapi.json", AS(READER), NULL, 200, length);
  buffer_fini(&document);
}

int main(void) {
#define GUARDED(name) cmocka_unit_test_setup_teardown(name, world_open_guarded, world_close)
  const struct CMUnitTest tests[] = {GUARDED(every_named_route), GUARDED(every_operation),
                                     GUARDED(the_document_is_served)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
