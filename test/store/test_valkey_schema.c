/*
 * The schema under a Valkey or Redis prefix: working alongside later versions, and building missing indexes.
 */
#include "flowfabric/flowfabric.h"
#include "test/store/faults.h"

#include <hiredis/hiredis.h>
#include <stdlib.h>

static void url_on(const char *prefix, char *out, size_t size) {
  snprintf(out, size, "valkey://default:%s@127.0.0.1:%u?prefix=%s", server.password, server.port[0],
           prefix);
}

static redisContext *dial(void) {
  redisContext *c = redisConnect("127.0.0.1", server.port[0]);
  assert_false(c->err);
  freeReplyObject(redisCommand(c, "AUTH %s", server.password));
  return c;
}

static void store_schema(redisContext *c, const char *prefix, struct ff_str schema) {
  char mark[17];
  snprintf(mark, sizeof mark, "%016llx", (unsigned long long)hash_fnv1a64(schema.ptr, schema.len));
  freeReplyObject(redisCommand(c, "MSET {%s}/schema %b {%s}/schema/mark %s", prefix, schema.ptr,
                               schema.len, prefix, mark));
}

/* Changes the schema's version numbers and adds two execution fields. Returns the number of the first new field. */
static uint32_t make_newer(redisContext *c, const char *prefix, const char *numbers) {
  struct buffer schema;
  redisReply *r = redisCommand(c, "GET {%s}/schema", prefix);
  const char *kinds = strstr(r->str, "kind "), *rest = strstr(kinds, "overflow execution");
  const char *end = strchr(rest, '\n');
  uint32_t fields = 223; /* on the first line */
  for (const char *p = strchr(rest + 9, ' '); p && p < end; p = strchr(p + 1, ' ')) fields++;
  buffer_init(&schema);
  buffer_append_c(&schema, numbers);
  buffer_append(&schema, kinds, (size_t)(end - kinds));
  buffer_append_c(&schema, " later:n note:o");
  buffer_append_c(&schema, end);
  buffer_append_c(&schema, "kind later partition:n\n");
  store_schema(c, prefix, buffer_text(&schema));
  buffer_fini(&schema);
  freeReplyObject(r);
  return fields;
}

/* CP-7: an engine that is too old for the schema stops, even in the middle of its work or if it only reads. */
static void a_newer_schema_stops_who_cannot_go_on(void **state) {
  (void)state;
  struct place p;
  char url[256];
  const void *none;
  enum store_outcome outcome;
  url_on("newer", url, sizeof url);
  place_open(&p, url, NULL);
  insert_one(&p, 1);
  redisContext *c = dial();
  (void)make_newer(c, "newer", "generation 99\noldest 98\n");
  redisFree(c);
  assert_refused(load(p.reader, numbered(1), &none), FF_CODE_schema_too_new, "newer version");
  assert_refused(write_one(p.writer, RECORD_INSERT, numbered(2), 0, &outcome),
                 FF_CODE_schema_too_new, "newer version");
  assert_refused(try_open(url), FF_CODE_schema_too_new, "newer version");
  place_close(&p);
}

/* Additions by a later version don't stop older engines, which preserve unknown fields in the rows that they change. */
static void a_newer_schema_keeps_what_is_added(void **state) {
  (void)state;
  struct place p;
  char url[256];
  const void *record;
  enum store_outcome outcome;
  url_on("added", url, sizeof url);
  place_open(&p, url, NULL);
  insert_one(&p, 1);
  redisContext *c = dial();
  uint32_t number = make_newer(c, "added", "generation 99\noldest 11\n");
  assert_in_range(number, 128, 254);                        /* numbers of two bytes */
  char more[] = {(char)223, 1, 3, (char)number,       1, 7, /* each is wrapped in field 223 */
                 (char)223, 1, 7, (char)(number + 1), 1, 4, 'k', 'e', 'p', 't'};
  redisReply *keys = redisCommand(c, "KEYS {added}:execution:*");
  assert_int_equal(keys->elements, 1);
  freeReplyObject(redisCommand(c, "APPEND %b %b", keys->element[0]->str, keys->element[0]->len,
                               more, sizeof more));
  assert_true(is_there(&p, numbered(1)));
  do { /* the first writer sees a changed mark, and retries */
    assert_fine(load(p.writer, numbered(1), &record));
    struct execution *next = record_copy(RECORD_KIND_execution, record, &arena);
    next->priority++;
    assert_fine(write_one(p.writer, RECORD_UPDATE, next, next->head.version++, &outcome));
  } while (outcome == STORE_CONFLICT);
  redisReply *row = redisCommand(c, "GET %b", keys->element[0]->str, keys->element[0]->len);
  assert_int_equal(row->str[7], 2); /* its version */
  assert_memory_equal(row->str + row->len - sizeof more, more, sizeof more);
  assert_fine(try_open(url));
  freeReplyObject(row);
  freeReplyObject(keys);
  redisFree(c);
  place_close(&p);
}

enum { ROWS = 2500, FAILED = ROWS / 5 };

static void insert_rows(struct place *p) {
  static struct record_write writes[ROWS];
  struct store_group group = {
      .changes.writes = writes, .changes.write_count = ROWS, .changes.valid_until = INT64_MAX};
  for (uint32_t n = 0; n < ROWS; n++) {
    struct execution *x = numbered(n);
    if (n % 5 == 0) x->terminal_outcome = FF_terminal_outcome_failed;
    writes[n] = (struct record_write){RECORD_INSERT, RECORD_KIND_execution, x, 0};
  }
  assert_fine(store_apply(p->writer, &group, 1, &error));
  assert_int_equal(group.outcome, STORE_APPLIED);
}

/* Removes the index's line from the schema, and adds the line `more`. */
static void change_schema(redisContext *c, const char *index, const char *more) {
  char head[80];
  struct buffer schema;
  redisReply *r = redisCommand(c, "GET {unindexed}/schema");
  snprintf(head, sizeof head, "index %s ", index);
  const char *line = strstr(r->str, head), *end = strchr(line, '\n') + 1;
  buffer_init(&schema);
  buffer_append(&schema, r->str, (size_t)(line - r->str));
  buffer_append_c(&schema, end);
  buffer_append_c(&schema, more);
  freeReplyObject(r);
  store_schema(c, "unindexed", buffer_text(&schema));
  buffer_fini(&schema);
}

static void check_failed(const char *url) {
  struct place p;
  int64_t now;
  struct execution from = {.terminal_outcome = FF_terminal_outcome_failed};
  struct record_scan scan = {.index = INDEX_execution_unsuccessful, .from = &from, .limit = ROWS};
  place_open(&p, url, NULL);
  assert_fine(store_fetch(p.reader, &arena, NULL, 0, &scan, 1, &now, &error));
  assert_int_equal(scan.count, FAILED);
  for (uint32_t i = 0; i < FAILED; i++) assert_int_equal(number_of(scan.records[i]), 5 * i);
  place_close(&p);
}

/* CP-7: rows that were written without an index get their entries, and a stale entry is removed. An interrupted
 * build is finished. */
static void a_missing_index_is_built(void **state) {
  (void)state;
  static const char index[] = "{unindexed}/index/execution_unsuccessful";
  char url[256];
  struct place p;
  enum store_outcome outcome;
  url_on("unindexed", url, sizeof url);
  place_open(&p, url, NULL);
  insert_rows(&p);
  redisContext *c = dial();
  change_schema(c, "execution_unsuccessful", "");
  freeReplyObject(redisCommand(c, "ZREMRANGEBYRANK %s 0 99", index));
  freeReplyObject(redisCommand(c, "ZADD %s 0 left", index));
  assert_refused(write_one(p.writer, RECORD_INSERT, numbered(ROWS), 0, &outcome),
                 FF_CODE_unavailable, "run `ff schema` to upgrade");
  place_close(&p);
  check_failed(url);
  redisReply *entries = redisCommand(c, "ZCARD %s", index);
  assert_int_equal(entries->integer, FAILED);
  freeReplyObject(entries);

  change_schema(c, "execution_unsuccessful", "building execution_unsuccessful\n");
  freeReplyObject(redisCommand(c, "ZREMRANGEBYRANK %s 100 -1", index));
  check_failed(url);
  redisFree(c);
}

static void check_tagged(const char *url) {
  struct place p;
  int64_t now;
  struct event from = {.event_id = 0};
  struct record_scan scan = {.index = INDEX_event_tags, .from = &from, .limit = ROWS};
  place_open(&p, url, NULL);
  assert_fine(store_fetch(p.reader, &arena, NULL, 0, &scan, 1, &now, &error));
  assert_int_equal(scan.count, FAILED);
  for (uint32_t i = 0; i < FAILED; i++)
    assert_int_equal(((const struct event *)scan.records[i])->lease_epoch, 5 * i);
  place_close(&p);
}

/* The same for events, whose index is built from the log. */
static void a_missing_index_of_events_is_built(void **state) {
  (void)state;
  static const char index[] = "{unindexed}/index/event_tags";
  static struct event events[ROWS], *pointers[ROWS];
  struct store_group group = {.changes.events = (const struct event *const *)pointers,
                              .changes.event_count = ROWS,
                              .changes.valid_until = INT64_MAX};
  char url[256];
  struct place p;
  url_on("unindexed", url, sizeof url);
  place_open(&p, url, NULL);
  for (uint32_t n = 0; n < ROWS; n++) {
    record_init(RECORD_KIND_event, pointers[n] = &events[n]);
    events[n].execution_id = numbered(n)->id;
    events[n].lease_epoch = n;
    if (n % 5 == 0) events[n].tag_key = TEXT_LIT("stage");
  }
  assert_fine(store_apply(p.writer, &group, 1, &error));
  assert_int_equal(group.outcome, STORE_APPLIED);
  place_close(&p);
  check_tagged(url);
  redisContext *c = dial();
  change_schema(c, "event_tags", "");
  freeReplyObject(redisCommand(c, "ZREMRANGEBYRANK %s 0 99", index));
  freeReplyObject(redisCommand(c, "ZADD %s 0 left", index));
  check_tagged(url);
  redisReply *entries = redisCommand(c, "ZCARD %s", index);
  assert_int_equal(entries->integer, FAILED);
  freeReplyObject(entries);
  redisFree(c);
}

static const struct CMUnitTest tests[] = {
    cmocka_unit_test(a_newer_schema_stops_who_cannot_go_on),
    cmocka_unit_test(a_newer_schema_keeps_what_is_added),
    cmocka_unit_test(a_missing_index_is_built),
    cmocka_unit_test(a_missing_index_of_events_is_built),
};

int main(void) {
  arena_init(&arena);
  int valkey = test_server(SERVER_VALKEY, tests, ARRAY_LEN(tests)),
      redis = test_server(SERVER_REDIS, tests, ARRAY_LEN(tests));
  arena_fini(&arena);
  return valkey == 1 || redis == 1 ? 1 : valkey ? valkey : redis;
}
