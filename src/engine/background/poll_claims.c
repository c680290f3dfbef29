/*
 * Checks whether there can be work for the waiting claims (poll.h).
 *
 * A trial runs one claim of each kind on a reader session and discards its changes. If every range
 * that it reads is empty, the result cannot change until one of those ranges or rows does, so later
 * polls only probe them. Entries that a claim skips can become claimable by time alone, so the real
 * claims are retried for as long as there are any.
 */
#include "engine/background/poll.h"
#include "engine/executor/read.h"
#include "engine/executor/state.h"
#include "record/ready.h"

enum { KINDS_MAX = 64, BACKOFF_POLLS = 5 };

/* What the waiting claims read when they last found no work. The scanner thread owns it. */
struct claim_poll {
  bool is_valid;
  uint64_t claims_hash;
  uint32_t backoff;     /* polls until the next trial */
  struct buffer probes; /* struct store_probe, with the values that were read */
  struct arena keys;
};

static void free_poll(void *state) {
  struct claim_poll *poll = state;
  buffer_fini(&poll->probes);
  arena_fini(&poll->keys);
}

const struct module claim_poll_module = {.state_size = sizeof(struct claim_poll),
                                         .fini = free_poll};

static struct ff_str copy_name(struct ff_str name, struct arena *arena, uint64_t *hash) {
  *hash = hash_mix64(*hash + hash_fnv1a64(name.ptr, name.len));
  return arena_text(arena, name);
}

static struct ff_strs copy_names(struct ff_strs names, struct arena *arena, uint64_t *hash) {
  struct ff_str *items = ARENA_ARRAY(arena, struct ff_str, names.count + 1);
  *hash = hash_mix64(*hash + names.count);
  for (size_t i = 0; i < names.count; i++) items[i] = copy_name(names.items[i], arena, hash);
  return (struct ff_strs){items, names.count};
}

/* Returns a hash of the arguments that decide what the claim reads. */
static uint64_t copy_claim(const struct acquire_args *claim, struct arena *arena,
                           struct acquire_args *copy) {
  uint64_t hash = 0;
  *copy = (struct acquire_args){.size = sizeof *copy,
                                .worker_id = arena_text(arena, claim->worker_id),
                                .worker_instance_id = arena_text(arena, claim->worker_instance_id),
                                .lease_ttl_ms = claim->lease_ttl_ms,
                                .max = 1,
                                .batches = claim->batches};
  copy->lane_ids = copy_names(claim->lane_ids, arena, &hash);
  copy->kinds = copy_names(claim->kinds, arena, &hash);
  copy->capabilities = copy_name(claim->capabilities, arena, &hash);
  return hash;
}

/* Copies one waiting claim of each kind, up to KINDS_MAX. The hash ignores their order. */
static uint32_t copy_waiting(struct engine *e, struct arena *arena, struct acquire_args *copies,
                             uint64_t *hash) {
  const struct call *kinds[KINDS_MAX];
  uint32_t count = 0;
  engine_lock(e);
  for (const struct call *c = executor_of(e)->waiters.claims.first; c && count < KINDS_MAX;
       c = c->next) {
    uint32_t k = 0;
    while (k < count && !claims_are_alike(kinds[k], c)) k++;
    if (k < count) continue;
    kinds[count++] = c;
    *hash += copy_claim(c->requests[0].args, arena, &copies[k]);
  }
  engine_unlock(e);
  return count;
}

static void save_range_probe(struct claim_poll *poll, enum index_id index, const void *from) {
  struct store_probe range = {.is_range = true, .index = index, .value = PROBE_NOTHING};
  range.key = record_copy(index_infos[index].kind, from, &poll->keys);
  buffer_append(&poll->probes, &range, sizeof range);
}

static void save_lane_probes(struct claim_poll *poll, struct ff_strs lanes) {
  for (size_t i = 0; i < lanes.count; i++) {
    save_range_probe(poll, INDEX_execution_eligible_in_lane,
                     &(struct execution){.lane_id = lanes.items[i]});
    save_range_probe(poll, INDEX_queue_by_lane, &(struct queue){.lane_id = lanes.items[i]});
  }
}

static void save_probes(void *user, const struct read_loads *loads) {
  struct claim_poll *poll = user;
  for (const struct record_get *g = loads->gets; g < loads->gets + loads->get_count; g++) {
    struct store_probe row = {.kind = g->kind,
                              .key = record_copy(g->kind, g->key, &poll->keys),
                              .value = probe_value_of(g)};
    buffer_append(&poll->probes, &row, sizeof row);
  }
  for (const struct record_scan *s = loads->scans; s < loads->scans + loads->scan_count; s++) {
    if (s->listing) save_lane_probes(poll, s->listing->lanes);
    else save_range_probe(poll, s->index, s->from);
    if (s->listing ? s->listing->count : s->count) poll->is_valid = false;
  }
}

static void run_trial(struct engine *e, const struct acquire_args *claims, uint32_t count,
                      struct arena *arena) {
  struct claim_poll *poll = modules_of(e)->claim_poll;
  struct read *reads = ARENA_ARRAY(arena, struct read, count);
  buffer_clear(&poll->probes);
  arena_reset(&poll->keys);
  poll->is_valid = true;
  for (uint32_t i = 0; i < count; i++)
    reads[i] =
        (struct read){.op = OP_acquire, .args = &claims[i], .user = poll, .on_loaded = save_probes};
  read_batch_run(e, reads, count, arena);
  for (uint32_t i = 0; i < count; i++)
    if (reads[i].rc != FF_OK || reads[i].wrote) poll->is_valid = false;
  if (!poll->is_valid) poll->backoff = BACKOFF_POLLS;
}

static bool is_unchanged(struct engine *e, const struct buffer *saved, struct arena *arena) {
  const struct store_probe *before = (const void *)saved->ptr;
  struct store_probe *probes = arena_copy(arena, before, saved->len);
  uint32_t count = (uint32_t)(saved->len / sizeof *probes);
  if (!reader_probe(e, probes, count)) return false;
  for (uint32_t i = 0; i < count; i++)
    if (probes[i].value != before[i].value) return false;
  return true;
}

static bool may_have_work(struct engine *e, struct arena *arena) {
  struct claim_poll *poll = modules_of(e)->claim_poll;
  struct acquire_args *claims = ARENA_ARRAY(arena, struct acquire_args, KINDS_MAX);
  uint64_t hash = 0;
  uint32_t count = copy_waiting(e, arena, claims, &hash);
  if (!count || count == KINDS_MAX) return count > 0;
  if (poll->backoff) poll->backoff--;
  else if (!poll->is_valid || hash != poll->claims_hash) run_trial(e, claims, count, arena);
  else poll->is_valid = is_unchanged(e, &poll->probes, arena);
  poll->claims_hash = hash;
  return !poll->is_valid;
}

void poll_claims(struct engine *e) {
  struct arena arena;
  arena_init(&arena);
  e->due->claim_poll = false;
  if (may_have_work(e, &arena)) {
    engine_lock(e);
    claims_poll(e);
    engine_unlock(e);
    writes_wake(e);
  }
  arena_fini(&arena);
}
