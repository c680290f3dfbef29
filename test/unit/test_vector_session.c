/*
 * Z-6, Z-7, Z-8: the session of test/vectors.json, request after request, against our server.
 */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "op/values/values.h"
#include "test/lib/schema_check.h"
#include "test/lib/server_world.h"
#include "test/lib/vectors.h"

static struct arena arena;

/* ---- what answers have given, by name ---- */

static struct {
  struct ff_str name;
  const struct json *value;
} kept[32];
static size_t kept_count;

/* A member or an element by its JSON pointer (RFC 6901; no name of ours has `~`). */
static const struct json *at_pointer(const struct json *value, struct ff_str pointer) {
  for (size_t i = 0, end; i < pointer.len; i = end) {
    for (end = ++i; end < pointer.len && pointer.ptr[end] != '/';) end++;
    struct ff_str part = text_of(pointer.ptr + i, end - i);
    uint64_t index = 0;
    bool list = value->type == JSON_ARRAY;
    assert_true(!list || parse_u64(part, &index));
    value = value->first;
    while (value && (list ? index-- > 0 : !text_equal(value->key, part))) value = value->next;
    assert_non_null(value);
  }
  return value;
}

static void keep(const struct json *answer, const struct json *names) {
  for (const struct json *n = names ? names->first : NULL; n; n = n->next) {
    size_t i = 0;
    while (i < kept_count && !text_equal(kept[i].name, n->key)) i++;
    assert_true(i < ARRAY_LEN(kept));
    kept_count += i == kept_count;
    kept[i].name = n->key;
    kept[i].value = at_pointer(answer, n->text);
  }
}

/* `${name}`: in a path the text, in a body (quoted) the value. */
static struct ff_str filled(struct ff_str text, bool path) {
  struct buffer out;
  buffer_init(&out);
  for (size_t i = 0; i < text.len; i++) {
    size_t skip = path ? 2 : 3;
    if (text.len - i < skip || memcmp(text.ptr + i, path ? "${" : "\"${", skip) != 0) {
      buffer_append_char(&out, text.ptr[i]);
      continue;
    }
    const char *name = text.ptr + i + skip, *end = memchr(name, '}', text.len - i - skip);
    assert_non_null(end);
    size_t k = 0;
    while (k < kept_count && !text_equal(kept[k].name, text_of(name, (size_t)(end - name)))) k++;
    assert_true(k < kept_count);
    if (path) buffer_append_text(&out, kept[k].value->text);
    else json_write(&out, kept[k].value);
    i = (size_t)(end - text.ptr) + !path;
  }
  struct ff_str result = arena_text(&arena, buffer_text(&out));
  buffer_fini(&out);
  return result;
}

/* ---- comparing ---- */

static bool varies(const struct json *list, const char *pointer) {
  for (const struct json *v = list ? list->first : NULL; v; v = v->next)
    if (text_equal_c(v->text, pointer)) return true;
  return false;
}

static void assert_same(const struct json *wanted, const struct json *got, const struct json *list,
                        const char *pointer) {
  char inner[256];
  if (wanted->type != got->type || wanted->count != got->count)
    fail_msg("`%s` has another type or another number of members:\n%s", pointer, reply.text);
  const struct json *g = got->first;
  size_t index = 0;
  for (const struct json *w = wanted->first; w; w = w->next, index++) {
    if (wanted->type == JSON_ARRAY) {
      snprintf(inner, sizeof inner, "%s/%zu", pointer, index);
      assert_same(w, g, list, inner);
      g = g->next;
      continue;
    }
    snprintf(inner, sizeof inner, "%s/" TEXT_FMT, pointer, TEXT_ARG(w->key));
    for (g = got->first; g && !text_equal(g->key, w->key);) g = g->next;
    if (!g) fail_msg("no `%s`:\n%s", inner, reply.text);
    assert_same(w, g, list, inner);
  }
  bool scalar = wanted->type == JSON_STRING || wanted->type == JSON_NUMBER;
  if (scalar && !varies(list, pointer) && !text_equal(wanted->text, got->text))
    fail_msg("`%s` is " TEXT_FMT ", not " TEXT_FMT ":\n%s", pointer, TEXT_ARG(got->text),
             TEXT_ARG(wanted->text), reply.text);
}

static void assert_octets(const struct json *step) {
  struct ff_str text = vector_text(step, "answer_base64");
  struct ff_bytes wanted;
  if (!text.ptr) return;
  assert_true(base64_decode(text, &arena, &wanted));
  assert_memory_equal(reply.body, wanted.ptr, wanted.len);
}

static void assert_headers(const struct json *headers) {
  for (const struct json *h = headers ? headers->first : NULL; h; h = h->next) {
    struct ff_str line = arena_printf(&arena, "\r\n" TEXT_FMT ": " TEXT_FMT "\r\n",
                                      TEXT_ARG(h->key), TEXT_ARG(h->text));
    if (!strstr(reply.text, line.ptr)) fail_msg("no%s in\n%s", line.ptr, reply.text);
  }
}

static void run(const struct json *step) {
  struct buffer body;
  struct json_error e;
  const struct json *sent = json_member(step, "body"), *wanted = json_member(step, "answer"), *got;
  struct ff_str path = filled(vector_text(step, "path"), true);
  buffer_init(&body);
  if (sent) json_write(&body, sent);
  struct ff_str line =
      arena_printf(&arena, TEXT_FMT " " TEXT_FMT, TEXT_ARG(vector_text(step, "method")),
                   TEXT_ARG(path));
  assert_ask(line.ptr, sent ? JSON : "", sent ? filled(buffer_text(&body), false).ptr : NULL,
             (int)vector_number(step, "status"), NULL);
  buffer_fini(&body);
  assert_headers(json_member(step, "headers"));
  assert_octets(step);
  if (!wanted) return;
  assert_true(json_parse(arena_text(&arena, ff_text(reply.body)), &arena, &got, &e));
  assert_same(wanted, got, json_member(step, "varies"), "");
  keep(got, json_member(step, "save"));
}

static void session(void **state) {
  (void)state;
  for (const struct json *step = vector_list("session"); step; step = step->next) run(step);
}

/* Answers that take a flow of hundreds or a damaged one: what the server says of them fits. */
static void rare_answers(void **state) {
  (void)state;
  for (const struct json *v = vector_list("answers"); v; v = v->next) {
    struct buffer body;
    char why[256] = "";
    buffer_init(&body);
    json_write(&body, json_member(v, "answer"));
    struct ff_str method = arena_text(&arena, vector_text(v, "method"));
    struct ff_str path = arena_text(&arena, vector_text(v, "path"));
    if (!schema_check_answer(method.ptr, path.ptr, (int)vector_number(v, "status"),
                             buffer_text(&body), why, sizeof why))
      fail_msg("%s", why);
    buffer_fini(&body);
  }
}

#define STREAM "GET /v1/executions/" EID "/attempts/0/stream"

static void stream_positions(void **state) {
  (void)state;
  for (const struct json *v = vector_list("stream_positions"); v; v = v->next) {
    struct ff_str text = vector_text(v, "text");
    struct buffer line;
    for (int tail = 0; tail < 2; tail++) {
      bool fine = json_member(v, tail ? "tail" : "read")->type == JSON_TRUE;
      buffer_init(&line);
      buffer_append_c(&line, tail ? STREAM "/tail?after=" : STREAM "?from=");
      for (size_t i = 0; i < text.len; i++)
        buffer_printf(&line, "%%%02x", (unsigned char)text.ptr[i]);
      buffer_append_char(&line, '\0');
      assert_ask(line.ptr, "", NULL, fine ? 200 : 400, NULL);
      buffer_fini(&line);
    }
  }
}

static int start(void **state) {
  arena_init(&arena);
  return world_open(state);
}

static int stop(void **state) {
  arena_fini(&arena);
  return world_close(state);
}

int main(void) {
#define OPEN(name) cmocka_unit_test_setup_teardown(name, start, stop)
  const struct CMUnitTest tests[] = {OPEN(session), OPEN(rare_answers), OPEN(stream_positions)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
