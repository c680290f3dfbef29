/*
 * Ours against test/vectors.json: Z-1 … Z-5, Z-7 … Z-9.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "op/execution/execution.h"
#include "op/stream/stream.h"
#include "op/values/token.h"
#include "op/values/values.h"
#include "test/lib/vectors.h"
#include "wire/rest/named_route.h"

static struct arena arena;
static struct ff_error error;

static struct ff_bytes octets(const struct json *v, const char *name) {
  struct ff_str hex = vector_text(v, name);
  uint8_t *out = arena_alloc(&arena, hex.len / 2 + 1);
  assert_true(hex_decode(hex, out));
  return (struct ff_bytes){out, hex.len / 2};
}

static struct uuid uuid_of(const struct json *v, const char *name) {
  struct uuid u;
  assert_true(uuid_parse(vector_text(v, name), &u));
  return u;
}

static void assert_text(const struct json *v, const char *name, struct ff_str got) {
  if (!text_equal(vector_text(v, name), got))
    fail_msg("%s: wanted " TEXT_FMT ", got " TEXT_FMT, name, TEXT_ARG(vector_text(v, name)),
             TEXT_ARG(got));
}

/* The detail begins with the cause; absent or null: it must pass. */
static void assert_cause(const struct json *v, enum ff_rc rc, const char *skip) {
  struct ff_str cause = vector_text(v, "cause");
  if (!cause.ptr) {
    if (rc != FF_OK) fail_msg(TEXT_FMT ": %s", TEXT_ARG(vector_text(v, "text")), error.detail);
    return;
  }
  assert_int_equal(rc, FF_VALIDATION);
  assert_true(strncmp(error.detail, skip, strlen(skip)) == 0);
  if (strncmp(error.detail + strlen(skip), cause.ptr, cause.len) != 0)
    fail_msg("wanted " TEXT_FMT ", got %s", TEXT_ARG(cause), error.detail);
}

/* ---- Z-1 ---- */

static void tokens(void **state) {
  (void)state;
  for (const struct json *v = vector_list("tokens"); v; v = v->next) {
    struct buffer message;
    uint8_t digest[HMAC_SIZE];
    char hex[2 * HMAC_SIZE + 1];
    struct ff_str kid = vector_text(v, "kid");
    struct ff_bytes rest = octets(v, "message_hex");
    buffer_init(&message);
    buffer_append_text(&message, kid);
    buffer_append_char(&message, ':');
    buffer_append(&message, rest.ptr, rest.len);
    struct ff_bytes all = {message.ptr, message.len};
    assert_true(hmac_sha256(octets(v, "secret_hex"), all, digest));
    hex_encode(digest, HMAC_SIZE, hex);
    assert_text(v, "token", arena_printf(&arena, TEXT_FMT ":%s", TEXT_ARG(kid), hex));
    buffer_fini(&message);
  }
  for (const struct json *v = vector_list("waitpoint_tokens"); v; v = v->next) {
    struct exec_id execution;
    struct token_text token;
    assert_int_equal(exec_id_parse(vector_text(v, "execution_id"), "", 65536, &execution, &error),
                     FF_OK);
    assert_true(token_mint(vector_text(v, "kid"), octets(v, "secret_hex"), execution,
                           uuid_of(v, "waitpoint_id"), &token));
    assert_text(v, "token", text_of(token.text, token.len));
  }
}

/* ---- Z-2, Z-3, Z-4 ---- */

static void ids(void **state) {
  (void)state;
  struct exec_id id;
  struct ff_id text;
  for (const struct json *v = vector_list("execution_ids"); v; v = v->next) {
    assert_int_equal(exec_id_parse(vector_text(v, "text"), "", 65536, &id, &error), FF_OK);
    exec_id_format(id, &text);
    assert_text(v, "id", ff_text(text.text));
    assert_int_equal(id.partition, vector_number(v, "partition"));
  }
  for (const struct json *v = vector_list("bad_execution_ids"); v; v = v->next)
    assert_cause(v, exec_id_parse(vector_text(v, "text"), "", 65536, &id, &error), "");
}

static void partitions(void **state) {
  (void)state;
  for (const struct json *v = vector_list("partitions"); v; v = v->next) {
    uint32_t count = (uint32_t)vector_number(v, "count");
    struct ff_str lane = vector_text(v, "lane");
    assert_int_equal(lane.ptr ? partition_of_lane(lane, count)
                              : partition_of_uuid(uuid_of(v, "uuid"), count),
                     vector_number(v, "partition"));
  }
}

static void hashes(void **state) {
  (void)state;
  for (const struct json *v = vector_list("hashes"); v; v = v->next) {
    struct ff_str text = vector_text(v, "text");
    char folded[9];
    uint64_t hash = hash_fnv1a64(text.ptr, text.len);
    assert_text(v, "fnv1a64", arena_printf(&arena, "%016llx", (unsigned long long)hash));
    hash_xor8hex(text.ptr, text.len, folded);
    assert_text(v, "capability_hash", ff_text(folded));
  }
}

/* ---- Z-5 ---- */

static enum ff_backend read_handle(const struct json *v, struct ff_handle *h) {
  struct ff_bytes opaque;
  char word[16];
  assert_true(wire_snake(vector_text(v, "backend"), word, sizeof word));
  int backend = ff_word_parse(FF_WORD_backend, ff_text(word));
  assert_true(backend > 0 && base64_decode(vector_text(v, "opaque"), &arena, &opaque));
  *h = (struct ff_handle){.backend = (uint8_t)backend, .len = (uint16_t)opaque.len};
  memcpy(h->opaque, opaque.ptr, opaque.len);
  return (enum ff_backend)backend;
}

static void handles(void **state) {
  (void)state;
  struct ff_handle h, again;
  struct handle_body body;
  struct ff_id id;
  for (const struct json *v = vector_list("handles"); v; v = v->next) {
    enum ff_backend backend = read_handle(v, &h);
    assert_int_equal(handle_decode(&h, backend, 65536, &body, &error), FF_OK);
    exec_id_format(body.execution, &id);
    assert_text(v, "execution_id", ff_text(id.text));
    assert_true(uuid_equal(body.attempt_id, uuid_of(v, "attempt_id")));
    assert_true(uuid_equal(body.lease_id, uuid_of(v, "lease_id")));
    assert_int_equal(body.attempt_index, vector_number(v, "attempt_index"));
    assert_int_equal(body.lease_epoch, vector_number(v, "lease_epoch"));
    assert_int_equal(body.lease_ttl_ms, vector_number(v, "lease_ttl_ms"));
    assert_text(v, "lane_id", body.lane_id);
    assert_text(v, "worker_instance_id", body.worker_instance_id);
    if (vector_number(v, "version") == 1) continue; /* is read, not written (HD-3) */
    handle_encode(&body, backend, FF_handle_kind_fresh, &again);
    assert_int_equal(again.len, h.len);
    assert_memory_equal(again.opaque, h.opaque, h.len);
  }
  for (const struct json *v = vector_list("bad_handles"); v; v = v->next) {
    enum ff_backend backend = read_handle(v, &h);
    assert_cause(v, handle_decode(&h, backend, 65536, &body, &error), "handle_codec: ");
  }
}

/* ---- Z-7, Z-8 ---- */

/* What a route makes of a value of its query; NULL: it is refused. */
static void *asked(const char *path, const char *name, struct ff_str text) {
  struct buffer query;
  struct route_problem problem;
  char allow[64];
  void *args = NULL;
  const struct route *r = route_find(TEXT_LIT("GET"), ff_text(path), allow, sizeof allow);
  buffer_init(&query);
  buffer_printf(&query, "%s=", name);
  for (size_t i = 0; i < text.len; i++) buffer_printf(&query, "%%%02x", (unsigned char)text.ptr[i]);
  struct route_request request = {.path = ff_text(path), .query = buffer_text(&query)};
  bool fine = route_args(&r, &request, &arena, &args, &problem);
  buffer_fini(&query);
  return fine ? args : NULL;
}

static void event_cursors(void **state) {
  (void)state;
  for (const struct json *v = vector_list("event_cursors"); v; v = v->next) {
    struct ff_bytes wanted = octets(v, "octets_hex");
    struct ff_subscribe_completion_args *a =
        asked("/v1/events/completions", "cursor", vector_text(v, "text"));
    assert_non_null(a);
    assert_int_equal(a->cursor.len, wanted.len);
    assert_memory_equal(a->cursor.ptr, wanted.ptr, wanted.len);
  }
}

static void lanes(void **state) {
  (void)state;
  for (const struct json *v = vector_list("lanes"); v; v = v->next)
    assert_cause(v, lane_check(vector_text(v, "text"), "lane_id", &error), "");
}

/* ---- Z-9 ---- */

static void policies(void **state) {
  (void)state;
  for (const struct json *v = vector_list("policies"); v; v = v->next) {
    struct policy_facts facts = {0};
    struct buffer text;
    uint32_t retry = 0;
    buffer_init(&text);
    json_write(&text, json_member(v, "policy"));
    assert_null(strstr(buffer_text(&text).ptr, "null"));
    if (policy_parse(buffer_text(&text), &arena, &facts, &error) != FF_OK)
      fail_msg(TEXT_FMT ": %s", TEXT_ARG(buffer_text(&text)), error.detail);
    const struct json *backoff = json_member(v, "backoff_ms");
    assert_int_equal(facts.retry.present, backoff->type == JSON_ARRAY);
    for (const struct json *ms = backoff->first; ms; ms = ms->next) {
      int64_t wanted;
      assert_true(json_i64(ms, &wanted));
      assert_int_equal(retry_backoff_ms(NULL, &facts.retry, retry++), wanted);
    }
    buffer_fini(&text);
  }
}

static int start(void **state) {
  (void)state;
  arena_init(&arena);
  return 0;
}

static int stop(void **state) {
  (void)state;
  arena_fini(&arena);
  return 0;
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(tokens),        cmocka_unit_test(ids),   cmocka_unit_test(partitions),
      cmocka_unit_test(hashes),        cmocka_unit_test(handles),
      cmocka_unit_test(event_cursors), cmocka_unit_test(lanes), cmocka_unit_test(policies)};
  return cmocka_run_group_tests(tests, start, stop);
}
