/*
 * The health of each member of a sharded store, as this engine sees it (doc/internals/shards.md#health).
 *
 * Errors and silence make a member unhealthy. Only its own probe makes it healthy again.
 */
#ifndef ENGINE_SHARDS_HEALTH_H
#define ENGINE_SHARDS_HEALTH_H

#include "store/shard_layout.h"

#include <pthread.h>

struct engine;
struct shard;
struct shards;

/* The order matters: see shard_is_down and shard_is_readable. */
enum shard_state {
  SHARD_HEALTHY,
  SHARD_FULL,
  SHARD_NO_REPLICA,
  SHARD_SILENT,
  SHARD_UNREACHABLE,
  SHARD_EMPTIED,
  SHARD_STATES
};

/* What one member's probe has seen of another member. */
struct silence_watch {
  uint64_t progress, probe_steps;
  uint32_t stalled_probes;
};

struct shard_health {
  pthread_mutex_t lock; /* held while the state changes */
  _Atomic enum shard_state state;
  /* Engine times. INT64_MAX means never. */
  _Atomic int64_t unhealthy_since, down_since, rejects_commands_since, probe_at;
  _Atomic int64_t inspected_at; /* when the latest finished shard_inspect began */
  _Atomic bool is_suspect; /* a commit has failed or stalled since the last probe */
  _Atomic uint32_t commits_in_flight;
  _Atomic uint64_t commits_ended, probe_steps; /* probe_steps is odd while the probe waits */
  _Atomic int64_t slow_response_ms, slow_response_at;
  _Atomic uint32_t late_claims; /* abandoned claims, and releases of their runs, in progress */
  /* from the URL */
  int64_t silent_ms;
  bool commits_wait; /* for a replica or the disk */
  /* owned by the probe */
  struct store_session *session;
  int64_t inspect_at, watch_at;
  struct silence_watch watches[SHARDS_MAX + 1];
};

void health_init(struct shard *shard);
void health_fini(struct shard *shard);
/* The duty. It also opens a shard that was unavailable when the engine started. */
void health_probe(struct shard *shard);

/* ---- reporting ---- */

void shard_note_error(struct shard *shard, const struct ff_error *error);
void shard_note_failed_open(struct shard *shard, const struct ff_error *error);
void shard_note_slow_open(struct shard *shard);
/* Asks the member's server about its memory and replicas, and notes a problem. Blocks. */
void shard_inspect(struct shard *shard);

/* ---- asking ---- */

/* Whether the member can commit nothing. A full member is not down, because it finishes runs. */
bool shard_is_down(const struct shard *shard);
bool shard_is_readable(const struct shard *shard);
bool shard_accepts_new_runs(const struct shard *shard);
bool shards_are_all_down(const struct shards *shards);
/* Whether calls should proceed without the member. If every shard is down, they wait or fail. */
bool shard_is_skipped(const struct shard *shard);
/* Whether the member has been skipped for longer than a slow response or a failover takes. */
bool shard_is_given_up(const struct shard *shard);
/* Fails if even a call that needs this member must not be sent to it. */
enum ff_rc shard_check_usable(const struct shard *shard, struct ff_error *error) MUST_USE;
/* Like shard_check_usable, but first waits for the shard's opener. */
enum ff_rc shard_await_usable(const struct shard *shard, struct ff_error *error) MUST_USE;
/* Sets a transport error that names the member and its state. */
enum ff_rc shard_error(const struct shard *shard, struct ff_error *error);

/* Names the unhealthy members of a member's store, with the causes. Empty if there are none. */
struct ff_str shards_describe_unhealthy(const struct engine *e, struct arena *arena);
/* See engine_owner.apply. */
enum ff_rc shard_apply(struct shard *shard, struct store_session *writer, struct store_group *group,
                       uint32_t count, struct ff_error *error) MUST_USE;

#endif
