/*
 * create_execution and submit: checks of L-50 … L-54, effects L-55 … L-60.
 *
 * Writes the execution, its payload, policy and idempotency records, and one event per tag. It
 * never registers a lane: that is a step of its own before this one (OC-1), and op_create_needs says
 * which.
 */
#include "op/create/create.h"
#include "op/access/access.h"
#include "op/create/debounce_options.h"
#include "op/create/moved_key.h"
#include "op/create/run_create.h"
#include "op/create/submission.h"
#include "op/create/submit.h"
#include "op/execution/expiry.h"
#include "op/execution/policy_fields.h"
#include "op/execution/policy_record.h"
#include "op/execution/rewrite.h"
#include "op/execution/tag_rows.h"
#include "op/execution/task_and_queue.h"
#include "op/flow/flow.h"
#include "op/values/place.h"
#include "op/task/task.h"
#include "op/values/value_types.h"

enum { PRIORITY_MAX = 9000 }; /* PO-9 */

/* ---- arguments ---- */

static struct ff_str lane_or_default(struct ff_str lane) {
  return text_present(lane) ? lane : TEXT_LIT("default");
}

static int64_t from_now(int64_t now, uint64_t length_ms) {
  return add_saturating(now, length_ms > INT64_MAX ? INT64_MAX : (int64_t)length_ms);
}

static struct ff_create_execution_args submit_as_create(const struct ff_submit_args *a,
                                                        int64_t now) {
  uint64_t delay_ms = a->debounce_ms ? a->debounce_ms : a->delay_ms;
  return (struct ff_create_execution_args){
      .size = sizeof(struct ff_create_execution_args),
      .namespace_ = a->namespace_,
      .lane_id = a->lane_id,
      .execution_kind = a->execution_kind,
      .input_payload = a->input_payload,
      .payload_encoding = a->payload_encoding,
      .priority = a->priority,
      .creator_identity = a->creator_identity,
      .idempotency_key = a->idempotency_key,
      .tags = a->tags,
      .policy = a->policy,
      .delay_until = delay_ms ? from_now(now, delay_ms) : a->delay_until,
      .deadline_at = a->deadline_ms ? from_now(now, a->deadline_ms) : a->deadline_at,
  };
}

static enum ff_rc check_tags(struct ff_pairs tags, struct ff_error *e) {
  size_t total = 0;
  for (size_t i = 0; i < tags.count; i++) {
    TRY(text_check(tags.items[i].key, "tags", NAME_MAX_BYTES, e));
    TRY(text_check(tags.items[i].value, "tags", TAG_VALUE_MAX_BYTES, e));
    total += tags.items[i].key.len + tags.items[i].value.len;
  }
  if (total > TAGS_MAX_BYTES)
    return error_field(e, FF_CODE_invalid_input, "tags",
                       "the keys and values of all tags total %zu bytes, which exceeds the limit "
                       "of %d; remove or shorten some tags", total, TAGS_MAX_BYTES);
  return FF_OK;
}

enum ff_rc create_check(const struct op_config *config, enum run_origin origin,
                        const struct ff_create_execution_args *a, struct create_prep *p,
                        struct arena *arena, struct ff_error *e) {
  run_choose_queue(origin, a, p);
  TRY(lane_check(p->lane, "lane_id", e));
  TRY(text_check(a->namespace_, "namespace", NAME_MAX_BYTES, e));
  TRY(text_check(a->execution_kind, "execution_kind", NAME_MAX_BYTES, e));
  TRY(encoding_check(a->payload_encoding, "payload_encoding", e));
  TRY(text_check(a->creator_identity, "creator_identity", NAME_MAX_BYTES, e));
  TRY(text_check(a->idempotency_key, "idempotency_key", NAME_MAX_BYTES, e));
  TRY(check_tags(a->tags, e));
  if (a->input_payload.len > config->max_input_payload_bytes) {
    enum ff_rc rc = error_field(e, FF_CODE_payload_too_large, "input_payload",
                                "%zu bytes exceeds the limit of %llu; store the input elsewhere "
                                "and pass a reference to it", a->input_payload.len,
                                (unsigned long long)config->max_input_payload_bytes);
    error_context(e, "limit_bytes", "%llu", (unsigned long long)config->max_input_payload_bytes);
    return rc;
  }
  if (a->policy.len > RUN_POLICY_MAX_BYTES)
    return error_field(e, FF_CODE_invalid_input, "policy", "%zu bytes exceeds the limit of %d",
                       a->policy.len, RUN_POLICY_MAX_BYTES);
  p->policy_bytes = a->policy.len;
  return policy_parse(a->policy, arena, &p->policy, e);
}

static enum ff_rc create_prepare(const struct op_config *config, const void *args, void *prep,
                                 struct arena *arena, struct ff_error *e) {
  const struct ff_create_execution_args *a = args;
  struct create_prep *p = prep;
  TRY(exec_id_parse(a->execution_id, "execution_id", config->flow_partitions, &p->id, e));
  p->allows_undefined = true;
  TRY(create_check(config, ORIGIN_LOW_LEVEL, a, p, arena, e));
  return policy_reject_unknown(a->policy, arena, e);
}

static struct key_name name_of_key(const struct ff_create_execution_args *a,
                                   const struct create_prep *p) {
  bool of_kind = p->key_by_kind;
  return (struct key_name){
      .partition = p->id.partition,
      .of_kind = of_kind,
      .namespace_ = text_present(a->namespace_) ? a->namespace_ : TEXT_LIT(""),
      .key = a->idempotency_key,
      .kind = of_kind && text_present(a->execution_kind) ? a->execution_kind : TEXT_LIT("")};
}

/* The name that this key has in the other scope, which is the task or the queue. */
static struct key_name other_name(const struct op_config *config,
                                  const struct ff_create_execution_args *a,
                                  const struct create_prep *p) {
  struct create_prep other = {.key_by_kind = !p->key_by_kind};
  other.id.partition = other.key_by_kind ? key_partition(a->idempotency_key, config)
                                         : partition_of_lane(p->lane, config->flow_partitions);
  return name_of_key(a, &other);
}

/* For a run outside flows. A task's key is found without the lane, because it decides the run's partition. */
static void place_by_key(const struct op_config *config, const struct ff_create_execution_args *a,
                         bool is_key_of_task, struct submit_prep *p) {
  bool has_key = text_nonempty(a->idempotency_key);
  p->create.key_by_kind = is_key_of_task && has_key;
  p->create.id.partition = p->create.key_by_kind
                               ? key_partition(a->idempotency_key, config)
                               : partition_of_lane(p->create.lane, config->flow_partitions);
  if (has_key) p->key = name_of_key(a, &p->create);
  /* The router has chosen the shard, so that one queue spreads over all of them. */
  if (!p->create.key_by_kind)
    p->create.id.partition = config_own_partition(config, p->create.id.partition);
  if (!has_key) return;
  p->other = other_name(config, a, &p->create);
  submission_ids_of(config, &p->key, p->create.lane, &p->from_sql);
}

void submit_scope_key_to_queue(const struct op_config *config, const struct ff_submit_args *args,
                               struct submit_prep *p) {
  if (!p->create.key_by_kind) return;
  struct ff_create_execution_args a = submit_as_create(args, 0);
  place_by_key(config, &a, false, p);
}

enum ff_rc submit_prepare(const struct op_config *config, const void *args, void *prep,
                          struct arena *arena, struct ff_error *e) {
  const struct ff_submit_args *submit = args;
  struct ff_create_execution_args a = submit_as_create(args, 0);
  struct submit_prep *p = prep;
  enum run_origin origin = submit->offer_by_kind ? ORIGIN_SUBMIT : ORIGIN_LOW_LEVEL;
  TRY(create_check(config, origin, &a, &p->create, arena, e));
  struct task_options options = {submit->limits, submit->extra_limits, submit->share,
                                 submit->definition, submit->trace};
  TRY(task_options_prepare(&options, &p->create, arena, e));
  TRY(submit_check_options(submit, p, e));
  if (text_present(submit->signal_name))
    TRY(encoding_check(submit->signal_encoding, "signal_encoding", e));
  request_id_prepare(submit, p, arena);
  p->create.delay_lasts = submit->delay_ms || submit->debounce_ms;
  p->create.deadline_lasts = submit->deadline_ms != 0;
  if (!text_present(submit->flow_id) && !submit->join) {
    place_by_key(config, &a, submit->execution_kind.len || submit_has_key_options(submit), p);
    return FF_OK;
  }
  TRY(flow_id_parse(submit->flow_id, config, &p->flow, e));
  p->create.id.partition = p->flow.partition;
  p->key = name_of_key(&a, &p->create);
  return FF_OK;
}

struct ff_str op_create_lane(enum op_id op, const void *args) {
  INVARIANT(op == OP_create_execution || op == OP_submit);
  const struct ff_create_execution_args *create = args;
  const struct ff_submit_args *submit = args;
  return lane_or_default(op == OP_submit ? submit->lane_id : create->lane_id);
}

enum ff_rc op_create_needs(enum op_id op, const void *args, struct arena *arena,
                           struct ff_str *lane, struct ff_error *e) {
  const struct ff_create_execution_args *create = args;
  const struct ff_submit_args *submit = args;
  *lane = op_create_lane(op, args);
  struct exec_id id; /* judged first (L-6); its partition is the create's to check */
  if (op == OP_create_execution)
    TRY(exec_id_parse(create->execution_id, "execution_id", UINT16_MAX + 1, &id, e));
  TRY(lane_check(*lane, "lane_id", e));
  struct ff_str policy = op == OP_submit ? submit->policy : create->policy;
  return policy.len ? policy_parse(policy, arena, &(struct policy_facts){0}, e) : FF_OK;
}

/* ---- what is read ---- */

void create_declare_lane(struct declare *d, const struct create_prep *p) {
  struct requirement_set set = {.lane_id = p->lane,
                                .required_capabilities = p->policy.required_capabilities};
  declare_get(d, RECORD_KIND_lane, &(struct lane){.lane_id = p->lane});
  task_declare(d, p->kind);
  policy_record_declare(d, p);
  if (set.required_capabilities.len) declare_get(d, RECORD_KIND_requirement_set, &set);
}

static void declare_common(struct declare *d, const struct ff_create_execution_args *a,
                           const struct create_prep *p) {
  create_declare_lane(d, p);
  if (!text_nonempty(a->idempotency_key)) return;
  struct key_name key = name_of_key(a, p);
  key_declare(d, &key);
}

static void create_declare(struct declare *d, const void *args, const void *prep) {
  const struct create_prep *p = prep;
  declare_execution(d, p->id);
  declare_common(d, args, p);
}

void submit_declare(struct declare *d, const void *args, const void *prep) {
  const struct submit_prep *p = prep;
  create_declare_lane(d, &p->create);
  if (p->key.key.len) key_declare(d, &p->key);
  if (p->other.key.len) key_declare(d, &p->other);
  submission_declare_ids(d, &p->from_sql);
  request_id_declare(d, args, p);
  if (((const struct ff_submit_args *)args)->join) declare_flow(d, p->flow);
}

/* L-54, second half: judged after the duplicate checks, so that a repeat of an accepted create
 * still answers duplicate. An absent lane counts as active: it is registered before a create. */
enum ff_rc create_check_lane(struct tx *tx, struct ff_str lane_id, struct ff_error *e) {
  const struct lane *lane = NULL;
  TRY(tx_get_lane(tx, &(struct lane){.lane_id = lane_id}, &lane));
  if (lane_accepts_runs(lane)) return FF_OK;
  enum ff_lane_state state = lane->lane_state;
  enum ff_rc rc = error_field(e, FF_CODE_lane_not_accepting, "lane_id",
                              "the queue " TEXT_FMT " is %s and does not accept new runs",
                              TEXT_ARG(lane->lane_id), ff_word(FF_WORD_lane_state, state));
  error_context(e, "lane_id", TEXT_FMT, TEXT_ARG(lane->lane_id));
  error_context(e, "state", "%s", ff_word(FF_WORD_lane_state, state));
  return rc;
}

/* ---- effects ---- */

static void set_policy_facts(struct execution *x, const struct policy_facts *f) {
  x->has_policy = f->present;
  x->required_capabilities = f->required_capabilities;
  x->place = f->place;
  x->policy_attempt_timeout_ms = f->attempt_timeout_ms;
  x->policy_auto_reclaim_delay_ms = f->auto_reclaim_delay_ms;
  x->policy_retention_ms = f->retention_ms;
  x->policy_max_reclaim_count = f->max_reclaim_count;
  x->policy_max_replay_count = f->max_replay_count;
  x->budget_ids = f->budget_ids;
  x->quota_policy_id = f->quota_policy_id;
}

static void set_payload(struct tx *tx, struct execution *x, struct ff_bytes payload) {
  if (payload.len <= tx_config(tx)->inline_bytes) {
    x->payload = payload;
    return;
  }
  x->payload_external = 1;
  tx_insert_new_payload(tx, EXECUTION_KEY(payload, execution_id_of(x)))->data = payload;
}

/* L-57: the earlier of the two; a time already past is kept: the tick ends the execution. */
static int64_t deadline_of(const struct ff_create_execution_args *a, const struct policy_facts *f,
                           int64_t now) {
  int64_t of_policy =
      f->execution_deadline_ms > 0 ? add_saturating(now, f->execution_deadline_ms) : 0;
  if (a->deadline_at == 0 || of_policy == 0) return a->deadline_at ? a->deadline_at : of_policy;
  return a->deadline_at < of_policy ? a->deadline_at : of_policy;
}

/* L-56. */
static void enter_queue(struct tx *tx, struct execution *x, int64_t delay_until) {
  struct execution_vector v = {.phase = FF_lifecycle_phase_runnable,
                               .eligibility = FF_eligibility_state_eligible_now,
                               .blocking = FF_blocking_reason_waiting_for_worker,
                               .attempt = FF_attempt_state_pending_first_attempt};
  struct ff_str detail = {0};
  if (delay_until > tx_now(tx)) {
    x->delay_until = delay_until;
    v.eligibility = FF_eligibility_state_not_eligible_until_time;
    v.blocking = FF_blocking_reason_waiting_for_delay;
    detail = arena_printf(tx_arena(tx), "delayed until %lld",
                          (long long)tx_clock(tx, delay_until));
  }
  execution_move(tx, x, v, detail);
}

static bool tags_are_normalized(struct ff_pairs tags) {
  for (size_t i = 0; i < tags.count; i++) {
    if (!text_present(tags.items[i].key) || !text_present(tags.items[i].value)) return false;
    if (i && text_compare(tags.items[i - 1].key, tags.items[i].key) >= 0) return false;
  }
  return true;
}

static void set_tags(struct tx *tx, struct execution *x, struct ff_pairs given) {
  x->tags = tags_encode(tx_arena(tx), given);
  /* unique and sorted (SU-60) */
  struct ff_pairs tags = tags_are_normalized(given) ? given : tags_decode(tx_arena(tx), x->tags);
  tag_rows_add(tx, x, tags);
  for (size_t i = 0; i < tags.count; i++) {
    struct event *event = execution_event(tx, x);
    event->tag_key = tags.items[i].key;
    event->tag_value = tags.items[i].value;
  }
}

/* What a debounced submission can replace, besides the input and the tags. */
static void set_options(struct tx *tx, struct execution *x,
                        const struct ff_create_execution_args *a, const struct create_prep *p) {
  x->lane_id = p->lane;
  /* execution_seal opens the offer. */
  x->kind_offer = p->queue == QUEUE_OF_TASK ? FF_kind_offer_kept : FF_kind_offer_none;
  x->priority = a->priority < 0 ? 0 : a->priority > PRIORITY_MAX ? PRIORITY_MAX : a->priority;
  x->execution_deadline_at = deadline_of(a, &p->policy, tx_now(tx));
  if (a->deadline_at && x->execution_deadline_at == a->deadline_at && !p->deadline_lasts)
    execution_add_date(tx, x, DATE_DEADLINE);
  set_policy_facts(x, &p->policy);
  x->requires_definitions =
      !p->allows_undefined && (x->budget_ids.len || !uuid_is_nil(x->quota_policy_id));
}

enum ff_rc create_fill(struct tx *tx, struct execution *x, const struct ff_create_execution_args *a,
                       const struct create_prep *p) {
  x->namespace_ = a->namespace_;
  x->execution_kind = a->execution_kind;
  x->kind_part = execution_kind_part(a->execution_kind);
  x->creator_identity = a->creator_identity;
  x->created_at = tx_now(tx);
  x->payload_encoding = a->payload_encoding;
  if (text_nonempty(a->idempotency_key)) x->idempotency_key = a->idempotency_key;
  if (x->idempotency_key.len) {
    x->key_mark = key_mark(x->idempotency_key);
    x->key_from_sql = p->origin == ORIGIN_SQL;
  }
  set_payload(tx, x, a->input_payload);
  set_options(tx, x, a, p);
  enum ff_rc worst = x->has_policy ? policy_record_create(tx, x, p, a->policy) : FF_OK;
  int64_t of_policy = p->policy.delay_until ? tx_from_clock(tx, p->policy.delay_until) : 0;
  enter_queue(tx, x, a->delay_until ? a->delay_until : of_policy);
  if (x->delay_until && !p->delay_lasts) execution_add_date(tx, x, DATE_DELAY);
  expiry_apply(tx, x, &p->policy);
  if (a->tags.count) set_tags(tx, x, a->tags);
  return worst;
}

void create_remember_key(struct tx *tx, const struct execution *x, const struct key_name *key,
                         const struct key_entry *found, int64_t window_ms) {
  if (window_ms <= 0) window_ms = DEDUP_WINDOW_DEFAULT_MS;
  key_put(tx, key, found, x->id, add_saturating(tx_now(tx), window_ms));
  if (!key->of_kind && x->partition != key->partition) key_set_run_partition(tx, key, x->partition);
}

static void answer(struct ff_create_execution_result *r, enum ff_outcome outcome,
                   struct exec_id id) {
  r->outcome = (uint8_t)outcome;
  exec_id_format(id, &r->execution_id);
}

static enum ff_rc create_run(struct tx *tx, const void *args, const void *prep, void *result,
                             struct ff_error *e) {
  const struct ff_create_execution_args *a = args;
  const struct create_prep *p = prep;
  struct ff_create_execution_result *r = result;
  struct exec_id id = p->id;
  bool with_key = text_nonempty(a->idempotency_key);
  struct key_name key = name_of_key(a, p);
  struct key_entry earlier = {0};
  const struct execution *existing = NULL;
  bool held = false;
  if (with_key) TRY(key_find(tx, &key, &earlier));
  if (earlier.record) TRY(key_holds(tx, &key, &earlier, &held));
  if (held) {
    struct exec_id holder = {earlier.run_partition, earlier.execution_id};
    TRY(access_check_duplicate(tx, holder, e));
    answer(r, FF_outcome_duplicate, holder);
    return FF_OK;
  }
  struct execution at = {.partition = id.partition, .id = id.uuid};
  TRY(tx_get_execution(tx, &at, &existing));
  if (existing) {
    TRY(access_check_duplicate(tx, id, e));
    answer(r, FF_outcome_duplicate, id);
    return FF_OK;
  }
  struct execution *x;
  TRY(run_create(tx, &(struct new_run){.id = id, .args = a, .prep = p}, &x, e));
  if (with_key) create_remember_key(tx, x, &key, &earlier, p->policy.dedup_window_ms);
  answer(r, FF_outcome_created, id);
  r->public_state = (uint8_t)execution_public_state(x);
  return FF_OK;
}

/* The same kind, key and lane is a repeat, with or without key_by_kind. *first: nil when it is none. What was purged
 * cannot say what it was, and counts as the same. */
static enum ff_rc find_repeated(struct tx *tx, const struct submit_prep *p, struct exec_id *first) {
  struct key_name own = p->key;
  struct key_entry entry, own_entry;
  const struct execution *x = NULL;
  bool held = false;
  TRY(key_find(tx, &p->other, &entry));
  if (!entry.record) return FF_OK;
  if (own.of_kind && moved_key_has_other_task(entry.record, own.kind)) return FF_OK;
  TRY(key_find(tx, &own, &own_entry));
  if (own_entry.record) TRY(key_holds(tx, &own, &own_entry, &held));
  if (held) return FF_OK;
  TRY(key_holds(tx, &p->other, &entry, &held));
  struct execution at = {.partition = entry.run_partition, .id = entry.execution_id};
  TRY(tx_get_execution(tx, &at, &x));
  bool same = !x || (p->other.of_kind ? text_equal(x->lane_id, p->create.lane)
                                      : text_equal(x->execution_kind, own.kind));
  if (held && same) *first = (struct exec_id){entry.run_partition, entry.execution_id};
  return FF_OK;
}

enum ff_rc submit_find_elsewhere(const struct submit *s, struct exec_id *found) {
  const struct submit_prep *p = s->prep;
  found->partition = p->other.partition;
  if (p->other.key.len) TRY(find_repeated(s->tx, p, found));
  if (!p->from_sql.possible || !uuid_is_nil(found->uuid)) return FF_OK;
  return submission_find(s->tx, &p->key, &p->from_sql, found, s->error);
}

enum ff_rc submit_insert(const struct submit *s, struct uuid id, struct execution **out) {
  struct tx *tx = s->tx;
  const struct submit_prep *p = s->prep;
  struct ff_create_execution_args a = submit_as_create(s->args, tx_now(tx));
  const struct flow *flow = NULL;
  struct key_entry earlier = {0};
  if (p->key.key.len) TRY(key_find(tx, &p->key, &earlier));
  struct new_run run = {.id = {p->create.id.partition, id}, .args = &a, .prep = &p->create};
  if (s->args->join) {
    TRY(run_check_queue(tx, &p->create, s->error));
    TRY(flow_load_open(tx, p->flow, &flow, s->error));
    run.flow = tx_edit_flow(tx, flow);
    run.flow->graph_revision++;
    run.flow->last_mutation_at = tx_now(tx);
  }
  TRY(run_create(tx, &run, out, s->error));
  if (p->key.key.len)
    create_remember_key(tx, *out, &p->key, &earlier, p->create.policy.dedup_window_ms);
  return FF_OK;
}

enum ff_rc submit_replace_options(const struct submit *s, struct execution **run) {
  struct tx *tx = s->tx;
  struct execution *x = *run;
  struct create_prep merged = s->prep->create, *p = &merged;
  struct ff_create_execution_args a = submit_as_create(s->args, tx_now(tx));
  execution_move_dates(tx, x);
  bool keeps_limits;
  TRY(debounce_keep_options(tx, x, &a, p, &keeps_limits, s->error));
  bool moves = !text_equal(x->lane_id, p->lane);
  if (moves) TRY(create_check_lane(tx, p->lane, s->error));
  enum ff_rc worst = tags_replace(tx, x, a.tags);
  TRY(execution_rewrite_policy(tx, x, p->policy.present ? a.policy : (struct ff_str){0}));
  TRY(worst);
  if (moves || x->has_policy != p->policy.present ||
      !text_equal(x->required_capabilities, p->policy.required_capabilities))
    x = *run = execution_rewrite(tx, x);
  x->dates &= (uint8_t)~DATE_DEADLINE;
  set_options(tx, x, &a, p);
  bool has_duration = x->execution_deadline_at && !(x->dates & DATE_DEADLINE);
  x->deadline_ms = has_duration ? x->execution_deadline_at - tx_now(tx) : 0;
  /* A deploy may have added limits to the task since the kept ones were accepted. */
  return task_apply_again(tx, x, p, !keeps_limits, s->error);
}

const struct op_code op_code_create_execution = {
    sizeof(struct create_prep), create_prepare, create_declare, create_run};
