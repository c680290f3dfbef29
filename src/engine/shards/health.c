/*
 * The states of members, and the probe that maintains them: see health.h.
 */
#include "engine/common/clock.h"
#include "engine/common/log.h"
#include "engine/executor/internal.h"
#include "engine/executor/state.h"
#include "engine/shards/claims.h"
#include "engine/shards/membership.h"
#include "engine/shards/open.h"
#include "store/calls.h"

enum {
  PROBE_INTERVAL_MS = 500,
  RETRY_MS = 200,
  OPENER_POLL_MS = 10,
  INSPECT_INTERVAL_MS = 10000,
  SILENT_MIN_MS = 1000,
  SILENCES_PER_TIMEOUT = 30,
  /* A member that hasn't responded for this many times silent_ms is not merely slow. */
  GIVE_UP_FACTOR = 10,
  LARGE_COMMIT_FACTOR = 5,
  SLOW_MEMORY_MS = 30000
};

static_assert(METRIC_cause_WORDS == SHARD_STATES - 1, "each unhealthy state has a label");

static const struct {
  const char *cause, *description;
} states[SHARD_STATES] = {
    [SHARD_HEALTHY] = {"none", "is available again"},
    [SHARD_FULL] = {"full", "is full (free memory or disk space on its primary)"},
    [SHARD_NO_REPLICA] = {"no_replica", "has too few replicas to confirm writes (add a replica)"},
    [SHARD_SILENT] = {"silent", "is not responding (check its primary and replicas)"},
    [SHARD_UNREACHABLE] = {"unreachable", "is unreachable (restart or replace its primary)"},
    [SHARD_EMPTIED] = {"emptied", "has lost its data (" MEMBERSHIP_ADVICE ")"}};

static int64_t now_of(const struct shard *shard) { return engine_now(&shard->shards->front); }
static bool is_remote(const struct shard *shard) { return shard->shards->home->engine->is_remote; }

static int64_t give_up_ms(const struct shard *shard) {
  return GIVE_UP_FACTOR * shard->health.silent_ms;
}

/* ---- asking ---- */

bool shard_is_down(const struct shard *shard) { return shard->health.state >= SHARD_NO_REPLICA; }

bool shard_is_readable(const struct shard *shard) {
  return shard->is_open && shard->health.state < SHARD_SILENT;
}

bool shard_accepts_new_runs(const struct shard *shard) {
  return shard->health.state == SHARD_HEALTHY;
}

bool shards_are_all_down(const struct shards *shards) {
  for (uint32_t i = 0; i < shards->count; i++)
    if (!shard_is_down(&shards->members[i])) return false;
  return true;
}

bool shard_is_skipped(const struct shard *shard) {
  return shard_is_down(shard) && !shards_are_all_down(shard->shards);
}

enum ff_rc shard_error(const struct shard *shard, struct ff_error *error) {
  enum shard_state state = shard->health.state;
  /* The shard may have recovered since the caller checked it. */
  (void)error_set(error, FF_CODE_transport, "shard %s %s", shard->name,
                  state == SHARD_HEALTHY ? "was unavailable during the call (retry the call)"
                                         : states[state].description);
  error_context(error, "shard", "%s", shard->name);
  error_context(error, "cause", "%s", states[state].cause);
  return FF_TRANSPORT;
}

bool shard_is_given_up(const struct shard *shard) {
  return is_remote(shard) && shard_is_skipped(shard) &&
         now_of(shard) - give_up_ms(shard) >= shard->health.down_since;
}

enum ff_rc shard_check_usable(const struct shard *shard, struct ff_error *error) {
  if (shard_is_readable(shard)) return FF_OK;
  if (shard->is_open && shard->health.state != SHARD_EMPTIED && !shard_is_given_up(shard))
    return FF_OK;
  return shard_error(shard, error);
}

struct ff_str shards_describe_unhealthy(const struct engine *e, struct arena *arena) {
  struct ff_str text = TEXT_LIT("");
  for (uint32_t i = 0; executor_of(e)->shard && i <= e->config.shard_count; i++) {
    const struct shard *shard = &executor_of(e)->shard->shards->members[i];
    enum shard_state state = shard->health.state;
    if (state == SHARD_HEALTHY) continue;
    text = arena_printf(arena, "%s%sshard %s %s", text.ptr, text.len ? "; " : "", shard->name,
                        states[state].description);
  }
  return text;
}

/* ---- changing the state ---- */

static void export_state(const struct shard *shard) {
  unsigned name = metric_name(METRIC_LABEL_shard, ff_text(shard->name));
  for (unsigned cause = 0; cause < METRIC_cause_WORDS; cause++)
    metric_set(METRIC_shard_unhealthy, name, cause, shard->health.state == cause + 1);
}

static void track_start(_Atomic int64_t *since, bool is_active, int64_t now) {
  if (!is_active) *since = INT64_MAX;
  else if (*since == INT64_MAX) *since = now;
}

/* Does nothing if the current state is worse than `replaces`. */
static void change_state(struct shard *shard, enum shard_state replaces, enum shard_state state) {
  struct shard_health *h = &shard->health;
  pthread_mutex_lock(&h->lock);
  bool changes = h->state != state && h->state <= replaces;
  if (changes) {
    h->state = state;
    track_start(&h->unhealthy_since, state != SHARD_HEALTHY, now_of(shard));
    track_start(&h->down_since, shard_is_down(shard), now_of(shard));
    h->rejects_commands_since = INT64_MAX;
    export_state(shard);
  }
  pthread_mutex_unlock(&h->lock);
  if (!changes) return;
  for (uint32_t i = 0; state == SHARD_FULL && i < shard->shards->count; i++)
    shard->shards->members[i].health.is_suspect = true; /* it may be on the same primary */
  if (is_remote(shard) && state >= SHARD_SILENT) routes_abandon_parts(&shard->shards->view);
  if (state != SHARD_HEALTHY) shard_duty_due(shard, &h->probe_at, now_of(shard));
  if (is_remote(shard))
    engine_log(&shard->shards->front, state == SHARD_HEALTHY ? FF_LOG_INFO : FF_LOG_WARN,
               "shard %s %s", shard->name, states[state].description);
}

static void worsen(struct shard *shard, enum shard_state state) {
  change_state(shard, state, state);
}

/* An error such as a newer schema concerns the whole store, and callers must see it. */
static enum shard_state state_after(const struct ff_error *error) {
  if (membership_is_lost(error)) return SHARD_EMPTIED;
  if (error->code == FF_CODE_store_full) return SHARD_FULL;
  return error->code == FF_CODE_transport ? SHARD_UNREACHABLE : SHARD_HEALTHY;
}

void shard_note_error(struct shard *shard, const struct ff_error *error) {
  enum shard_state state = state_after(error);
  if (state == SHARD_HEALTHY || shard == &shard->shards->view || shard_is_down(shard)) return;
  if (store_classify(shard->engine->store, error) == STORE_FAILURE_NO_REPLICA)
    state = SHARD_NO_REPLICA;
  if (state != SHARD_UNREACHABLE || shard->engine->store->time.unreachable) {
    worsen(shard, state);
    return;
  }
  shard->health.is_suspect = true; /* after a failed commit, the probe decides */
  shard_duty_due(shard, &shard->health.probe_at, now_of(shard));
}

void shard_note_failed_open(struct shard *shard, const struct ff_error *error) {
  change_state(shard, SHARD_EMPTIED, membership_is_lost(error) ? SHARD_EMPTIED : SHARD_UNREACHABLE);
}

void shard_note_slow_open(struct shard *shard) { worsen(shard, SHARD_SILENT); }

/* ---- silence ---- */

static void note_response(struct shard *shard, int64_t began_at) {
  int64_t now = now_of(shard), took_ms = now - began_at;
  if (took_ms < shard->health.silent_ms / 2 || took_ms > give_up_ms(shard)) return;
  shard->health.slow_response_ms = took_ms;
  shard->health.slow_response_at = now;
}

enum ff_rc shard_apply(struct shard *shard, struct store_session *writer, struct store_group *group,
                       uint32_t count, struct ff_error *error) {
  int64_t began_at = now_of(shard);
  shard->health.commits_in_flight++;
  enum ff_rc rc = store_apply(writer, group, count, error);
  shard->health.commits_in_flight--;
  shard->health.commits_ended += count;
  if (rc == FF_OK && group->outcome != STORE_UNKNOWN) note_response(shard, began_at);
  return rc;
}

/* A member that has recently been slow gets more time, or none of its calls would ever finish. */
static int64_t patience_ms(const struct shard *shard) {
  bool was_slow = now_of(shard) - shard->health.slow_response_at < SLOW_MEMORY_MS;
  return shard->health.silent_ms + (was_slow ? 2 * shard->health.slow_response_ms : 0);
}

/* Silence is measured in another member's successful probes instead of time. A paused process or a
 * stall of the whole cluster therefore makes no member silent. */
static void watch_for_silence(struct silence_watch *watch, struct shard *other) {
  const struct shard_health *h = &other->health;
  uint64_t steps = h->probe_steps, probe_steps = h->commits_in_flight ? 1 : steps;
  uint64_t progress = h->commits_ended << 32 ^ probe_steps;
  bool is_stalled = probe_steps % 2 && progress == watch->progress;
  /* If the primary responds and has nothing to wait for, the commit is probably just large. */
  bool responds = steps % 2 == 0 || steps != watch->probe_steps;
  int64_t factor = responds && !h->commits_wait ? LARGE_COMMIT_FACTOR : 1;
  *watch = (struct silence_watch){progress, steps, is_stalled ? watch->stalled_probes + 1 : 0};
  if ((int64_t)watch->stalled_probes * PROBE_INTERVAL_MS >= factor * patience_ms(other))
    change_state(other, h->commits_in_flight ? SHARD_FULL : SHARD_NO_REPLICA, SHARD_SILENT);
  if (is_stalled) other->health.is_suspect = true; /* it may have lost its replicas */
  if (shard_is_skipped(other)) routes_abandon_parts(other);
}

static void watch_other_members(struct shard *shard) {
  struct shards *shards = shard->shards;
  if (now_of(shard) < shard->health.watch_at) return; /* errors cause additional probes */
  shard->health.watch_at = now_of(shard) + PROBE_INTERVAL_MS;
  for (struct shard *other = shards->members; other <= shards->home; other++)
    if (other != shard) watch_for_silence(&shard->health.watches[other->index], other);
}

/* ---- the probe ---- */

/* The probe has its own session, because stuck calls may hold all of the engine's. */
static enum ff_rc read_membership(struct shard *shard, struct ff_error *error) {
  struct shard_health *h = &shard->health;
  enum ff_rc rc = FF_OK;
  if (!h->session) rc = store_session_open(shard->engine->store, STORE_READER, &h->session, error);
  /* A server at its connection limit still serves the open sessions. */
  if (rc != FF_OK) return shard_is_down(shard) ? rc : membership_check(shard->engine, error);
  rc = membership_verify(shard->shards, h->session, error);
  if (rc == FF_OK) return FF_OK;
  store_session_close(h->session); /* a new session reconnects without a backoff */
  h->session = NULL;
  return rc;
}

static enum shard_state inspect_server(struct shard *shard) {
  struct store_use use;
  struct ff_error error;
  if (!shard->engine->is_writable) return SHARD_HEALTHY;
  /* The member has just responded, so it may only be at its connection limit. */
  if (store_room(shard->engine->store, &use, &error) != FF_OK) return SHARD_HEALTHY;
  if (use.is_full) return SHARD_FULL;
  return use.refuses ? SHARD_NO_REPLICA : SHARD_HEALTHY;
}

void shard_inspect(struct shard *shard) {
  int64_t began_at = now_of(shard);
  if (shard_is_readable(shard)) worsen(shard, inspect_server(shard));
  shard->health.inspected_at = began_at;
}

static enum shard_state diagnose(struct shard *shard) {
  struct shard_health *h = &shard->health;
  struct ff_error error;
  int64_t began_at = now_of(shard);
  if (read_membership(shard, &error) != FF_OK) return state_after(&error);
  note_response(shard, began_at);
  bool is_suspect = atomic_exchange(&h->is_suspect, false);
  if (!is_suspect && h->state == SHARD_HEALTHY && began_at < h->inspect_at) return SHARD_HEALTHY;
  h->inspect_at = began_at + INSPECT_INTERVAL_MS;
  return inspect_server(shard);
}

/* An empty commit waits for the calls that were stuck, and for the replicas. */
static bool confirms_commits(struct engine *e) {
  static const struct relayed_events nothing;
  struct call call = {.op = OP_run_scanner, .acknowledges = true};
  struct ff_error error;
  arena_init(&call.arena);
  call_reserve(&call, 1);
  const struct request *request = call_request(e, &call, OP_confirm_events, &nothing);
  bool has_run = internal_run(e, &call, &error) == FF_OK;
  bool is_confirmed = has_run && (request->rc == FF_OK || request->error.code != FF_CODE_transport);
  arena_fini(&call.arena);
  return is_confirmed;
}

/* Leases survive an outage of the whole store, although its shards return one after another. */
static void restart_outages(struct shards *shards) {
  for (struct shard *shard = shards->members; shard <= shards->home; shard++) {
    int64_t since = shard->health.down_since;
    if (since != INT64_MAX)
      atomic_compare_exchange_strong(&shard->health.down_since, &since, now_of(shard));
  }
}

static void recover(struct shard *shard, enum shard_state state) {
  struct shards *shards = shard->shards;
  struct engine *e = shard->engine;
  if (e->is_remote && e->is_writable && !confirms_commits(e)) return;
  /* A waiting claim would find its own late runs by its request ID, just before their release. */
  if (shard->health.late_claims) return;
  /* It may have missed a pause or a deploy. */
  if (!shard_is_down(shards->home)) definitions_check(shard);
  if (shards_are_all_down(shards)) restart_outages(shards);
  change_state(shard, SHARD_EMPTIED, state);
  claim_waits_hinted(shard);
}

static void probe_open_member(struct shard *shard) {
  shard->health.probe_steps++;
  enum shard_state before = shard->health.state, state = diagnose(shard);
  shard->health.probe_steps++;
  if (state >= SHARD_NO_REPLICA) change_state(shard, SHARD_EMPTIED, state);
  else if (shard_is_down(shard)) recover(shard, state);
  else change_state(shard, before == SHARD_FULL ? SHARD_FULL : SHARD_HEALTHY, state);
  if (is_remote(shard) && !shard_is_down(shard)) watch_other_members(shard);
}

void health_probe(struct shard *shard) {
  struct ff_error error;
  if (shard->is_open || shard_open_late(shard, &error) == FF_OK) probe_open_member(shard);
  else shard_note_failed_open(shard, &error);
  routes_start_postponed_parts(shard);
  if (shard->health.state == SHARD_HEALTHY && !is_remote(shard)) return;
  int64_t delay_ms = !shard->is_open        ? POLL_MS
                     : shard_is_down(shard) ? RETRY_MS
                                            : PROBE_INTERVAL_MS;
  shard_duty_due(shard, &shard->health.probe_at, now_of(shard) + delay_ms);
}

/* `prefix` ends with "=". The result is empty if the URL has no such parameter. */
static struct ff_str url_parameter(const struct shards *shards, const char *prefix) {
  for (const char *at = strchr(shards->url.ptr, '?'); at; at = strchr(at + 1, '&')) {
    if (strncmp(at + 1, prefix, strlen(prefix)) != 0) continue;
    const char *value = at + 1 + strlen(prefix);
    return text_of(value, strcspn(value, "&"));
  }
  return TEXT_LIT("");
}

void health_init(struct shard *shard) {
  struct shard_health *h = &shard->health;
  int64_t timeout_ms;
  if (!parse_i64(url_parameter(shard->shards, "timeout_ms="), &timeout_ms)) timeout_ms = 0;
  h->silent_ms = timeout_ms / SILENCES_PER_TIMEOUT;
  if (h->silent_ms < SILENT_MIN_MS) h->silent_ms = SILENT_MIN_MS;
  h->commits_wait = url_parameter(shard->shards, "wait=").len > 0;
  pthread_mutex_init(&h->lock, NULL);
  h->unhealthy_since = h->down_since = h->rejects_commands_since = INT64_MAX;
  h->probe_at = is_remote(shard) ? now_of(shard) + PROBE_INTERVAL_MS : INT64_MAX;
  export_state(shard);
}

void health_fini(struct shard *shard) {
  store_session_close(shard->health.session);
  pthread_mutex_destroy(&shard->health.lock);
}

enum ff_rc shard_await_usable(const struct shard *shard, struct ff_error *error) {
  struct park pause = {0};
  while (shard->opener.is_awaited && !shard_is_given_up(shard))
    (void)park_wait(&pause, (int64_t)OPENER_POLL_MS * 1000);
  return shard_check_usable(shard, error);
}
