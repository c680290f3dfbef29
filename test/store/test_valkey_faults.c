/*
 * Valkey and Redis when things break: connections cut at every request, a killed and restarted
 * server, functions that are gone, lost writes, messages for what is set up wrongly.
 */
#include "flowfabric/flowfabric.h"
#include "test/store/lost_connections.h"

#include <hiredis/hiredis.h>
#include <stdlib.h>
#include <unistd.h>

static redisContext *dial(void) {
  redisContext *c = redisConnect("127.0.0.1", server.port[0]);
  assert_false(c->err);
  freeReplyObject(redisCommand(c, "AUTH %s", server.password));
  return c;
}

/* A command of words separated by single spaces; behind a bar the rest is one word. */
static void run(const char *command) {
  const char *words[24];
  size_t sizes[24], count = 0;
  for (const char *p = command; *p; count++) {
    bool rest = *p == '|';
    assert_true(count < ARRAY_LEN(words));
    words[count] = p + rest;
    sizes[count] = rest ? strlen(p + 1) : strcspn(p, " ");
    p += rest + sizes[count];
    p += *p == ' ';
  }
  redisContext *c = dial();
  redisReply *r = redisCommandArgv(c, (int)count, words, sizes);
  if (!r || r->type == REDIS_REPLY_ERROR) fail_msg("%s: %s", command, r ? r->str : c->errstr);
  freeReplyObject(r);
  redisFree(c);
}

/* ---- what the server loses ---- */

/* Of a row as it is stored. */
static void delete_row(const char *prefix, const struct execution *x) {
  char head[64];
  uint8_t key[128];
  int n = snprintf(head, sizeof head, "{%s}:execution:", prefix);
  memcpy(key, head, (size_t)n);
  size_t size = (size_t)n + record_key_encode(RECORD_KIND_execution, x, key + n);
  redisContext *c = redisConnect("127.0.0.1", server.port[0]);
  freeReplyObject(redisCommand(c, "AUTH %s", server.password));
  redisReply *r = redisCommand(c, "DEL %b", key, size);
  assert_int_equal(r->integer, 1);
  freeReplyObject(r);
  redisFree(c);
}

static uint32_t warnings;
static char warned[700];
static void warn(void *user, const char *text) {
  (void)user;
  warnings++;
  snprintf(warned, sizeof warned, "%s", text);
}

/* After a fail-over to a server that never had them, or somebody's FLUSH. */
static void functions_are_loaded_again(void **state) {
  (void)state;
  struct place p;
  char url[256];
  url_on(server.port[0], "functions", "", url, sizeof url);
  place_open(&p, url, NULL);
  for (uint32_t n = 1; n <= 3; n++) {
    run("FUNCTION FLUSH SYNC");
    insert_one(&p, n);
    run("FUNCTION FLUSH SYNC");
    struct record_scan s = {
        .index = INDEX_execution_created, .from = numbered(0), .limit = 10};
    int64_t now;
    assert_fine(store_fetch(p.reader, &arena, NULL, 0, &s, 1, &now, &error));
    assert_int_equal(s.count, n);
  }
  place_close(&p);
}

/* A user who may not load functions works with scripts, which a restart forgets. */
static void scripts_serve_where_functions_may_not(void **state) {
  (void)state;
  struct place p;
  char url[256];
  run("ACL SETUSER app on >app-secret ~{acl}* &ff_* +@read +@write +@connection +@pubsub "
      "+@scripting -function -fcall -fcall_ro +info +time +config|get +wait");
  snprintf(url, sizeof url, "redis://app:app-secret@127.0.0.1:%u?prefix=acl", server.port[0]);
  place_open(&p, url, NULL);
  insert_one(&p, 1);
  run("SCRIPT FLUSH");
  insert_one(&p, 2);
  assert_true(is_there(&p, numbered(1)));
  check_hints(url);
  place_close(&p);
  snprintf(url, sizeof url, "redis://app:app-secret@127.0.0.1:%u?prefix=other", server.port[0]);
  assert_refused(try_open(url), FF_CODE_config, "lacks a permission");
}

/* What was right when a store was opened is not a mistake later: who waits for the server goes on. */
static void a_password_that_is_changed_back(void **state) {
  (void)state;
  struct place p;
  const void *record;
  char url[256];
  run("ACL SETUSER once on >first ~* &* +@all");
  snprintf(url, sizeof url, "redis://once:first@127.0.0.1:%u?prefix=once", server.port[0]);
  place_open(&p, url, NULL);
  insert_one(&p, 1);
  run("ACL SETUSER once resetpass >second");
  run("CLIENT KILL USER once");
  while (load(p.reader, numbered(1), &record) == FF_OK ||
         !strstr(error.detail, "check the user name"))
    usleep(10000);
  assert_int_equal(error.code, FF_CODE_transport);
  assert_refused(try_open(url), FF_CODE_config, "check the user name and password");
  run("ACL SETUSER once >first");
  assert_true(is_there(&p, numbered(1)));
  place_close(&p);
}

/* A fail-over that lost writes: noticed once, and nothing that was lost is taken for new. */
static void lost_writes_are_noticed(void **state) {
  (void)state;
  struct place p;
  char url[256];
  uint16_t port;
  struct cut_proxy *proxy = cut_proxy_start(server.port[0], &port);
  struct store_options options = {.warn = warn};
  url_on(port, "losses", "", url, sizeof url);
  place_open(&p, url, &options);
  warnings = 0;
  struct event event, *events[] = {&event};
  record_init(RECORD_KIND_event, &event);
  event.execution_id = numbered(1)->id;
  struct record_write write = {RECORD_INSERT, RECORD_KIND_execution, numbered(1), 0};
  struct store_group group = {.changes.writes = &write,
                              .changes.write_count = 1,
                              .changes.events = (const struct event *const *)events,
                              .changes.event_count = 1,
                              .changes.valid_until = INT64_MAX};
  assert_fine(store_apply(p.writer, &group, 1, &error));
  assert_int_equal(group.outcome, STORE_APPLIED);
  const void *read;
  enum store_outcome outcome;
  assert_fine(load(p.writer, numbered(1), &read));
  run("DEL {losses}/event/last {losses}/event {losses}/index/event_by_execution "
      "{losses}/key/execution {losses}/index/execution_created {losses}/index/execution_by_lane "
      "{losses}/index/execution_eligible");
  const struct execution *x = numbered(1);
  delete_row("losses", x);
  cut_proxy_drop(proxy);
  struct execution *next = record_copy(RECORD_KIND_execution, read, &arena);
  next->head.version = 2;
  assert_fine(write_one(p.writer, RECORD_UPDATE, next, 1, &outcome));
  assert_int_not_equal(outcome, STORE_APPLIED);
  assert_false(is_there(&p, numbered(1)));
  assert_int_equal(warnings, 1);
  assert_non_null(strstr(warned, "lost acknowledged writes"));
  assert_null(strstr(warned, server.password));
  insert_one(&p, 1);
  place_close(&p);
  cut_proxy_stop(proxy);
}

static void append_event(struct place *p) {
  struct event event, *events[] = {&event};
  record_init(RECORD_KIND_event, &event);
  event.execution_id = numbered(1)->id;
  struct store_group group = {.changes.events = (const struct event *const *)events,
                              .changes.event_count = 1,
                              .changes.valid_until = INT64_MAX};
  assert_fine(store_apply(p->writer, &group, 1, &error));
  assert_int_equal(group.outcome, STORE_APPLIED);
}

/* SU-4: who has read what was lost still gets everything that comes after it, also from who had seen less of it. */
static void events_go_on_behind_lost_ones(void **state) {
  (void)state;
  static const uint8_t beginning[] = {FF_backend_valkey};
  struct place p, other;
  char url[256];
  uint16_t port;
  const struct event **events;
  struct ff_bytes seen, next;
  const void *record;
  uint32_t count;
  bool dropped;
  struct cut_proxy *proxy = cut_proxy_start(server.port[0], &port);
  url_on(port, "ids", "", url, sizeof url);
  place_open(&p, url, NULL);
  place_open(&other, url, NULL);
  for (int i = 0; i < 2; i++) append_event(&p);
  assert_fine(store_read_log(other.reader, &arena, (struct ff_bytes){beginning, 1}, 9, &events,
                             &count, &seen, &dropped, &error));
  assert_int_equal(count, 2);
  append_event(&p);
  assert_fine(store_read_log(p.reader, &arena, (struct ff_bytes){beginning, 1}, 9, &events, &count,
                             &seen, &dropped, &error));
  assert_int_equal(count, 3);
  run("SET {ids}/event/last 1");
  run("EVAL return(redis.call('HDEL',KEYS[1],struct.pack('>I8',2),struct.pack('>I8',3))) 1 "
      "{ids}/event");
  cut_proxy_drop(proxy);
  assert_false(is_there(&other, numbered(1))); /* reads find back by themselves */
  assert_fine(load(other.writer, numbered(1), &record));
  append_event(&other);
  assert_fine(store_read_log(p.reader, &arena, seen, 9, &events, &count, &next, &dropped, &error));
  assert_int_equal(count, 1);
  assert_true(events[0]->event_id > 3);
  assert_false(dropped);
  assert_fine(store_read_log(p.reader, &arena, (struct ff_bytes){beginning, 1}, 9, &events, &count,
                             &next, &dropped, &error));
  assert_int_equal(count, 2);
  place_close(&p);
  place_close(&other);
  cut_proxy_stop(proxy);
}

static void submit_for_gpu(struct ff_engine *engine, struct ff_str lane) {
  struct ff_submit_args args = FF_ARGS(submit);
  struct ff_submit_result submitted;
  enum ff_rc rc;
  args.lane_id = lane;
  args.policy = TEXT_LIT("{\"routing_requirements\":{\"required_capabilities\":[\"gpu\"]}}");
  do rc = ff_submit(engine, &args, &submitted, &error);
  while (rc == FF_TRANSPORT); /* the connection was lost */
  assert_fine(rc);
  ff_clear(&submitted);
}

/* Claims look through the sets of capabilities that are registered. An engine that had registered one before the
 * fail-over sees to it that work which needs it is found afterwards. */
static void lost_requirements_are_registered_again(void **state) {
  (void)state;
  char url[256];
  uint16_t port;
  struct ff_str lane = TEXT_LIT("lane"), gpu = TEXT_LIT("gpu");
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  struct ff_engine *engine;
  struct ff_claim_task_args claim = FF_ARGS(claim_task);
  struct ff_claim_task_result claimed;
  struct cut_proxy *proxy = cut_proxy_start(server.port[0], &port);
  url_on(port, "needs", "", url, sizeof url);
  assert_fine(ff_open(url, &options, &engine, &error));
  submit_for_gpu(engine, lane);
  run("EVAL return(redis.call('DEL',unpack(redis.call('KEYS','{needs}*requirement_set*')))) 0");
  cut_proxy_drop(proxy);
  submit_for_gpu(engine, lane);
  claim.lane_ids = (struct ff_strs){&lane, 1};
  claim.capabilities = (struct ff_strs){&gpu, 1};
  claim.worker_id = claim.worker_instance_id = TEXT_LIT("worker");
  claim.lease_ttl_ms = 60000;
  claim.max_wait_ms = 20000;
  assert_fine(ff_claim_task(engine, &claim, &claimed, &error));
  assert_int_equal(claimed.outcome, FF_outcome_claimed);
  ff_clear(&claimed);
  ff_close(engine);
  cut_proxy_stop(proxy);
}

/* A row deleted and made anew repeats its version; who read the old one is refused all the same. */
static void a_row_made_anew_is_another(void **state) {
  (void)state;
  struct place a, b;
  char url[256];
  const void *old, *none;
  enum store_outcome outcome;
  url_on(server.port[0], "anew", "", url, sizeof url);
  place_open(&a, url, NULL);
  place_open(&b, url, NULL);
  insert_one(&a, 1);
  assert_fine(load(a.writer, numbered(1), &old));
  assert_fine(load(b.writer, numbered(1), &none));
  assert_fine(write_one(b.writer, RECORD_DELETE, numbered(1), 1, &outcome));
  insert_one(&b, 1);
  struct execution *next = record_copy(RECORD_KIND_execution, old, &arena);
  next->head.version = 2;
  assert_fine(write_one(a.writer, RECORD_UPDATE, next, 1, &outcome));
  assert_int_equal(outcome, STORE_CONFLICT);
  place_close(&a);
  place_close(&b);
}

static void count_sent(void *user) { ++*(int *)user; }

/* Who waits for an outcome is told that it is on its way, once, and only of a server that answers soon. */
static void what_is_sent_is_told(void **state) {
  (void)state;
  struct place p;
  char url[256];
  const void *none;
  int sent = 0;
  url_on(server.port[0], "sent", "", url, sizeof url);
  place_open(&p, url, NULL);
  for (uint32_t n = 1; n <= 50; n++) {
    struct record_write write = {
        .kind = RECORD_INSERT, .record_kind = RECORD_KIND_execution, .record = numbered(n)};
    struct store_group group = {.changes.writes = &write,
                                .changes.write_count = 1,
                                .changes.valid_until = INT64_MAX,
                                .sent = count_sent,
                                .sent_user = &sent};
    int before = sent;
    assert_fine(load(p.writer, numbered(n), &none));
    assert_fine(store_apply(p.writer, &group, 1, &error));
    assert_int_equal(group.outcome, STORE_APPLIED);
    assert_in_range(sent - before, 0, 1);
    if (n == 1) assert_int_equal(sent, 1); /* nobody knows yet how slow it is */
  }
  place_close(&p);
}

/* ---- what is set up wrongly ---- */

static void wrong_settings_say_what_to_do(void **state) {
  (void)state;
  char url[320];
  uint16_t port = server.port[0];
  snprintf(url, sizeof url, "valkey://default:wrong-%s@127.0.0.1:%u", server.password, port);
  assert_refused(try_open(url), FF_CODE_config, "check the user name and password");
  snprintf(url, sizeof url, "valkey://127.0.0.1:%u", port);
  assert_refused(try_open(url), FF_CODE_config, "add the user name and password");
  snprintf(url, sizeof url, "valkey://:%s@127.0.0.1:1", server.password);
  assert_refused(try_open(url), FF_CODE_transport, "refused");
  snprintf(url, sizeof url, "valkey://:%s@host.invalid", server.password);
  assert_refused(try_open(url), FF_CODE_transport, "host lookup failed");
  snprintf(url, sizeof url, "valkey://:%s@127.0.0.1:%u/999", server.password, port);
  assert_refused(try_open(url), FF_CODE_config, "lower database number");
  /* A server without TLS waits for the rest of what it takes for a command. */
  snprintf(url, sizeof url, "valkeys://:%s@127.0.0.1:%u?timeout_ms=1000", server.password, port);
  assert_refused(try_open(url), FF_CODE_config, "TLS");
  snprintf(url, sizeof url, "valkey://:%s@127.0.0.1:%u?mode=ro&prefix=nothing", server.password,
           port);
  assert_refused(try_open(url), FF_CODE_unavailable, "has not been created yet");
}

static void an_evicting_server_is_refused(void **state) {
  (void)state;
  char url[256];
  url_on(server.port[0], "policy", "", url, sizeof url);
  run("CONFIG SET maxmemory-policy allkeys-lru");
  assert_refused(try_open(url), FF_CODE_config, "set it to noeviction");
  run("CONFIG SET maxmemory-policy noeviction");
  assert_fine(try_open(url));
}

static void a_full_server_says_so(void **state) {
  (void)state;
  struct place p;
  char url[256];
  const void *none;
  enum store_outcome outcome;
  url_on(server.port[0], "full", "", url, sizeof url);
  place_open(&p, url, NULL);
  run("CONFIG SET maxmemory 1000");
  assert_fine(load(p.writer, numbered(1), &none));
  assert_refused(write_one(p.writer, RECORD_INSERT, numbered(1), 0, &outcome), FF_CODE_store_full,
                 "maxmemory");
  assert_fine(try_open(url)); /* who looks for what takes the room */
  run("CONFIG SET maxmemory 0");
  assert_false(is_there(&p, numbered(1)));
  insert_one(&p, 1);
  place_close(&p);
}

/* A number of INFO. */
static uint64_t info(const char *name) {
  redisContext *c = dial();
  redisReply *r = redisCommand(c, "INFO");
  const char *at = strstr(r->str, name);
  uint64_t n = strtoull(at + strlen(name), NULL, 10);
  freeReplyObject(r);
  redisFree(c);
  return n;
}

static bool has_command(const char *name) {
  redisContext *c = dial();
  redisReply *r = redisCommand(c, "COMMAND INFO %s", name);
  bool has = r->type == REDIS_REPLY_ARRAY && r->element[0]->type == REDIS_REPLY_ARRAY;
  freeReplyObject(r);
  redisFree(c);
  return has;
}

static void set_limit(uint64_t bytes) {
  char command[64];
  snprintf(command, sizeof command, "CONFIG SET maxmemory %llu", (unsigned long long)bytes);
  run(command);
}

static void assert_store_check(struct ff_engine *engine, uint8_t status, const char *detail) {
  struct ff_doctor_args args = FF_ARGS(doctor);
  struct ff_doctor_result found;
  assert_fine(ff_doctor(engine, &args, &found, &error));
  const struct ff_check *check = &found.checks.items[0];
  assert_true(found.checks.count > 1); /* it answers */
  if (check->status != status || !strstr(check->detail.ptr, detail))
    fail_msg("%s", check->detail.ptr);
  ff_clear(&found);
}

static enum ff_rc trim(struct ff_engine *engine, uint32_t *count) {
  struct ff_trim_retention_args args = FF_ARGS(trim_retention);
  struct ff_trim_retention_result result;
  args.retention_ms = 1;
  enum ff_rc rc = ff_trim_retention(engine, &args, &result, &error);
  if (rc) return rc;
  *count = result.count;
  ff_clear(&result);
  return rc;
}

/* CL-30: reads go on when the memory is full, so that nothing but the doctor says why the rest does not. */
static void the_doctor_knows_a_full_server(void **state) {
  (void)state;
  char url[256];
  uint32_t count = 0;
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  struct ff_engine *engine;
  struct ff_submit_args submit = FF_ARGS(submit);
  struct ff_submit_result submitted;
  struct ff_cancel_execution_args cancel = FF_ARGS(cancel_execution);
  struct ff_cancel_execution_result cancelled;
  url_on(server.port[0], "doctor", "", url, sizeof url);
  assert_fine(ff_open(url, &options, &engine, &error));
  submit.lane_id = TEXT_LIT("lane");
  assert_fine(ff_submit(engine, &submit, &submitted, &error));
  cancel.execution_id = ff_text(submitted.execution_id.text);
  assert_fine(ff_cancel_execution(engine, &cancel, &cancelled, &error));
  ff_clear(&submitted);
  ff_clear(&cancelled);
  assert_store_check(engine, FF_check_status_ok, "responds in");
  set_limit(2 * info("used_memory:"));
  assert_store_check(engine, FF_check_status_ok, "responds in");
  set_limit(info("used_memory:") * 100 / 95);
  assert_store_check(engine, FF_check_status_warn, "nearly full");
  set_limit(1 << 20);
  assert_store_check(engine, FF_check_status_fail, "of 1.0 MiB used), so the store rejects");
  assert_refused(ff_submit(engine, &submit, &submitted, &error), FF_CODE_store_full,
                 "raise maxmemory");
  assert_fine(trim(engine, &count));
  set_limit(0);
  assert_int_equal(count, 1);
  ff_close(engine);
}

static void a_replica_only_reads(void **state) {
  (void)state;
  struct place p;
  char url[256], more[300];
  const void *none;
  enum store_outcome outcome;
  url_on(server.port[0], "replica", "", url, sizeof url);
  snprintf(more, sizeof more, "%s&mode=ro", url);
  place_open(&p, url, NULL);
  insert_one(&p, 1);
  run("CONFIG SET replica-serve-stale-data yes");
  run("REPLICAOF 127.0.0.1 1");
  assert_refused(try_open(url), FF_CODE_store_read_only, "connect to the primary");
  assert_fine(load(p.writer, numbered(2), &none));
  assert_refused(write_one(p.writer, RECORD_INSERT, numbered(2), 0, &outcome),
                 FF_CODE_store_read_only, "connect to the primary");
  uint64_t before = info("total_connections_received:");
  assert_true(is_there(&p, numbered(1))); /* where the name leads now, not from what was the primary */
  assert_int_equal(info("total_connections_received:"), before + 2);
  assert_fine(try_open(more));
  assert_true(is_there(&p, numbered(1)));
  run("REPLICAOF NO ONE");
  insert_one(&p, 2);
  place_close(&p);
}

/* What the server does not promise needs consent; what it does is told. */
static void durability_is_what_the_server_says(void **state) {
  (void)state;
  static const struct {
    const char *set, *said;
    bool durable;
  } levels[] = {{"CONFIG SET appendfsync everysec", "appendfsync=everysec", false},
                {"CONFIG SET appendfsync no", "appendfsync=no", false},
                {"CONFIG SET appendonly no", "none (no persistence)", false},
                {"CONFIG SET save |900 1", "none (snapshots alone)", false},
                {"CONFIG SET appendonly yes", "appendfsync=no", false},
                {"CONFIG SET appendfsync always", "fsync (appendfsync=always)", true},
                {"CONFIG SET no-appendfsync-on-rewrite yes",
                 "appendfsync=always, not in rewrites", false},
                {"CONFIG SET no-appendfsync-on-rewrite no", "fsync (appendfsync=always)", true}};
  char url[256], plain[256];
  struct store_options options = {.warn = warn};
  url_on(server.port[0], "levels", "&wait=0", url, sizeof url);
  url_on(server.port[0], "levels", "", plain, sizeof plain);
  for (size_t i = 0; i < ARRAY_LEN(levels); i++) {
    struct store *store;
    warnings = 0;
    run(levels[i].set);
    assert_fine(store_open(ff_text(url), &options, &store, &error));
    if (strncmp(store->traits.durability, levels[i].said, strlen(levels[i].said)) != 0)
      fail_msg("%s: %s", levels[i].set, store->traits.durability);
    assert_int_equal(store->traits.durable, levels[i].durable);
    assert_int_equal(warnings, 0);
    if (levels[i].durable) assert_fine(try_open(plain));
    else assert_refused(try_open(plain), FF_CODE_config, "or add ?wait=0");
    store_close(store);
  }
}

/* wait=…: acknowledged is what the file or so many replicas have; else nobody knows. */
static void waiting_for_durability(void **state) {
  (void)state;
  struct place p;
  char url[256];
  const void *none;
  enum store_outcome outcome;
  url_on(server.port[0], "waits", "&wait=1&timeout_ms=2000", url, sizeof url);
  struct store_options options = {.warn = warn};
  place_open(&p, url, &options);
  assert_fine(load(p.writer, numbered(1), &none));
  assert_refused(write_one(p.writer, RECORD_INSERT, numbered(1), 0, &outcome), FF_CODE_transport,
                 "has 0 replicas");
  assert_int_equal(store_classify(p.store, &error), STORE_FAILURE_NO_REPLICA);
  assert_false(is_there(&p, numbered(1)));
  assert_non_null(strstr(warned, "has 0 replicas"));
  place_close(&p);
  url_on(server.port[0], "waits", "&wait=aof", url, sizeof url);
  if (!has_command("WAITAOF")) {
    assert_refused(try_open(url), FF_CODE_config, "Redis 7.2");
    return;
  }
  run("CONFIG SET appendfsync no");
  assert_refused(try_open(url), FF_CODE_config, "appendfsync everysec or always");
  run("CONFIG SET appendfsync everysec");
  place_open(&p, url, NULL);
  assert_true(p.store->traits.durable);
  insert_one(&p, 2);
  place_close(&p);
  run("CONFIG SET appendonly no");
  assert_refused(try_open(url), FF_CODE_config, "appendonly yes");
  run("CONFIG SET appendonly yes");
  run("CONFIG SET appendfsync always");
}

static void wrong_urls_say_what_is_wrong(void **state) {
  (void)state;
  static const struct {
    const char *url, *cause;
  } wrong[] = {
      {"valkey:host", "the form valkey://"},
      {"valkey://h?colour=blue", "unknown parameter `colour`"},
      {"valkey://h?writers=0", "writers must be from 1 to 8"},
      {"valkey://h?writers=9", "writers must be from 1 to 8"},
      {"valkey://h?timeout_ms=x", "timeout_ms must be"},
      {"valkey://h?mode=rx", "mode must be ro or rw"},
      {"valkey://h?prefix=", "prefix must be"},
      {"valkey://h?prefix=a{b", "prefix must be"},
      {"valkey://h?prefix=a%zz", "prefix must be"},
      {"valkey://h?wait=disk", "wait must be"},
      {"valkey://h?wait=17", "wait must be"},
      {"valkey://h?tls=yes", "tls must be 0 or 1"},
      {"valkey://h?tls_ca=", "tls_ca must be"},
      {"valkey://127.0.0.1:1,", "an empty entry"},
      {"valkey://127.0.0.1:1,127.0.0.1:0", "the port must be"},
      {"valkey://h:0", "the port must be"},
      {"valkey://h:65536", "the port must be"},
      {"valkey://h:6379/x", "the database after the host"},
      {"valkey://u:secret%zz@h", "percent-encode"},
      {"valkey://u:a?secret@h", "? as %3F"},
      {"valkey://u:secret/b@h", "/ as %2F"},
      {"valkey://[::1/0", "an IPv6 address"},
      {"valkey://[::1]x/0", "an IPv6 address"},
  };
  for (size_t i = 0; i < ARRAY_LEN(wrong); i++) {
    assert_refused(try_open(wrong[i].url), FF_CODE_config, wrong[i].cause);
    assert_null(strstr(error.detail, "secret"));
  }
}

/* ---- one server after the other ---- */

static const struct CMUnitTest tests[] = {
    cmocka_unit_test(a_restarted_server_is_found_again),
    cmocka_unit_test(wrong_urls_say_what_is_wrong),
    cmocka_unit_test(wrong_settings_say_what_to_do),
    cmocka_unit_test(an_evicting_server_is_refused),
    cmocka_unit_test(a_full_server_says_so),
    cmocka_unit_test(the_doctor_knows_a_full_server),
    cmocka_unit_test(a_replica_only_reads),
    cmocka_unit_test(a_password_that_is_changed_back),
    cmocka_unit_test(waiting_for_durability),
    cmocka_unit_test(durability_is_what_the_server_says),
    cmocka_unit_test(cuts_at_every_request),
    cmocka_unit_test(readers_survive_lost_connections),
    cmocka_unit_test(functions_are_loaded_again),
    cmocka_unit_test(scripts_serve_where_functions_may_not),
    cmocka_unit_test(lost_writes_are_noticed),
    cmocka_unit_test(events_go_on_behind_lost_ones),
    cmocka_unit_test(lost_requirements_are_registered_again),
    cmocka_unit_test(a_row_made_anew_is_another),
    cmocka_unit_test(what_is_sent_is_told),
    cmocka_unit_test(hints_reach_other_processes),
    cmocka_unit_test(subscribers_outlive_their_connections),
};

int main(int argc, char **argv) {
  if (argc > 1) cmocka_set_test_filter(argv[1]);
  arena_init(&arena);
  int valkey = test_server(SERVER_VALKEY, tests, ARRAY_LEN(tests)),
      redis = test_server(SERVER_REDIS, tests, ARRAY_LEN(tests));
  arena_fini(&arena);
  return valkey == 1 || redis == 1 ? 1 : valkey ? valkey : redis;
}
