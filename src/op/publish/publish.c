/*
 * publish_event: stores an event, and a delivery that lists its subscribers. It reads no listener,
 * so its cost doesn't depend on their number.
 */
#include "base/lines.h"
#include "op/access/access.h"
#include "op/values/digest.h"
#include "op/publish/relay.h"
#include "op/publish/subscriptions.h"
#include "op/values/value_types.h"

enum { VALUE_MAX_BYTES = 65536, TRAIL_NAMES_MAX = 16 };

struct publish_prep {
  struct event_topic topic;
  struct exec_id id; /* the UUID is nil unless a key or a request ID determines it */
  struct exec_id run;
  struct publish_context context;
};

void publish_set_context(void *prep, const struct publish_context *context) {
  struct publish_prep *p = prep;
  p->context = *context;
  p->run = (struct exec_id){0};
}

static enum ff_rc check_arguments(const struct ff_publish_event_args *a, struct ff_error *e) {
  TRY(event_check_name(a->name, "name", e));
  TRY(event_check_subject(a->subject, e));
  TRY(text_check(a->key, "key", NAME_MAX_BYTES, e));
  TRY(text_check(a->request_id, "request_id", REQUEST_ID_MAX_BYTES, e));
  TRY(text_check(a->trace, "trace", TRACE_MAX_BYTES, e));
  TRY(encoding_check(a->value_encoding, "value_encoding", e));
  if (a->value.len <= VALUE_MAX_BYTES) return FF_OK;
  return error_field(e, FF_CODE_invalid_input, "value",
                     "%zu bytes exceeds the limit of %d; store the data elsewhere and publish a "
                     "reference to it",
                     a->value.len, VALUE_MAX_BYTES);
}

static enum ff_rc prepare(const struct op_config *config, const void *args, void *prep,
                          struct arena *arena, struct ff_error *e) {
  const struct ff_publish_event_args *a = args;
  struct publish_prep *p = prep;
  TRY(check_arguments(a, e));
  if (a->run.len) TRY(exec_id_parse(a->run, "run", UINT16_MAX + 1, &p->run, e));
  /* A run of another store can publish too. */
  if (p->run.partition >= config->flow_partitions) p->run = (struct exec_id){0};
  p->topic = event_topic_key(config, event_topic_id(arena, a->name, a->subject));
  p->id.partition = p->topic.partition;
  struct ff_str key = a->key.len ? a->key : a->request_id;
  if (key.len)
    p->id.uuid = sha256_uuid(arena_printf(arena, TEXT_FMT "\t" TEXT_FMT "\t%s\t" TEXT_FMT,
                                          TEXT_ARG(a->name), TEXT_ARG(a->subject),
                                          a->key.len ? "key" : "request", TEXT_ARG(key)));
  return FF_OK;
}

static void declare(struct declare *d, const void *args, const void *prep) {
  const struct ff_publish_event_args *a = args;
  const struct publish_prep *p = prep;
  struct published_event event = {.partition = p->id.partition, .id = p->id.uuid};
  declare_get(d, RECORD_KIND_event_topic, &p->topic);
  declare_get(d, RECORD_KIND_event_subscription, &(struct event_subscription){.name = a->name});
  if (!uuid_is_nil(event.id)) declare_get(d, RECORD_KIND_published_event, &event);
  if (!uuid_is_nil(p->run.uuid)) declare_execution(d, p->run);
}

static enum ff_rc record_cause(struct tx *tx, struct published_event *event,
                               const struct publish_prep *p) {
  struct execution key = {.partition = p->run.partition, .id = p->run.uuid};
  const struct execution *x = p->context.run;
  const struct published_event *cause = p->context.cause;
  if (!uuid_is_nil(key.id)) TRY(tx_get_execution(tx, &key, &x));
  if (!access_sees_run(tx, x)) return FF_OK;
  event->run_partition = x->partition;
  event->run_id = x->id;
  event->run_task = x->execution_kind;
  if (!cause) TRY(event_find(tx, (struct exec_id){x->last_event_partition, x->last_event}, &cause));
  if (!cause) return FF_OK;
  event->cause_partition = cause->partition;
  event->cause_id = cause->id;
  event->depth = cause->depth + (cause->depth < UINT32_MAX);
  /* A chain that keeps inventing names counts as a loop too. */
  bool is_full = lines_split(tx_arena(tx), cause->trail).count >= TRAIL_NAMES_MAX;
  event->trail = is_full ? cause->trail : lines_prepend(tx_arena(tx), cause->trail, cause->name);
  event->in_loop = is_full || lines_contain(event->trail, event->name);
  return FF_OK;
}

/* The relay has no tasks to start, because this shard starts them. */
static void add_relay(struct tx *tx, const struct event_delivery *delivery) {
  struct event_relay key = {
      .partition = delivery->partition, .topic = delivery->topic, .position = delivery->position};
  struct event_relay *relay = tx_insert_new_event_relay(tx, &key);
  relay->event = delivery->event;
  relay->published_at = delivery->published_at;
  relay->previous = delivery->previous;
  relay->cancels = delivery->cancels;
}

/* Every publisher of a topic writes its record, so positions ascend in the order of commits. */
static enum ff_rc append_to_topic(struct tx *tx, struct published_event *event,
                                  const struct publish_prep *p) {
  const struct event_topic *key = &p->topic;
  const struct event_topic *stored = NULL;
  const struct event_subscription *subscribed = NULL;
  TRY(tx_get_event_topic(tx, key, &stored));
  TRY(tx_get_event_subscription(tx, &(struct event_subscription){.name = event->name},
                                &subscribed));
  struct event_topic *topic =
      stored ? tx_edit_event_topic(tx, stored) : tx_insert_event_topic(tx, key);
  int64_t now = later_position(event_position_at(tx_now(tx)), tx_newest_event(tx));
  now = later_position(now, p->context.newest_position);
  event->topic = key->topic;
  event->position = later_position(now, topic->position) + 1;

  struct event_delivery at = {
      .partition = key->partition, .topic = key->topic, .position = event->position};
  struct event_delivery *delivery = tx_insert_new_event_delivery(tx, &at);
  delivery->event = event->id;
  delivery->published_at = event->published_at;
  delivery->previous = topic->position;
  if (subscribed) delivery->starts = subscription_starts(tx, subscribed);
  if (subscribed && event->subject.len) delivery->cancels = subscription_cancels(tx, subscribed);
  topic->position = event->position;
  if (tx_config(tx)->shard_count) add_relay(tx, delivery);
  return FF_OK;
}

static enum ff_rc run(struct tx *tx, const void *args, const void *prep, void *result,
                      struct ff_error *e) {
  const struct ff_publish_event_args *a = args;
  const struct publish_prep *p = prep;
  struct ff_publish_event_result *r = result;
  const struct published_event *earlier = NULL;
  (void)e;
  TRY(event_find(tx, p->id, &earlier));
  if (earlier && event_expires_at(earlier->position) <= tx_now(tx))
    TRY(event_release_key(tx, &earlier));
  struct published_event key = {.partition = p->id.partition,
                                .id = uuid_is_nil(p->id.uuid) ? tx_mint_uuid(tx) : p->id.uuid};
  exec_id_format_plain(event_id_of(&key), &r->event);
  r->outcome = earlier ? FF_outcome_duplicate : FF_outcome_created;
  if (earlier) return FF_OK;

  struct published_event *event = tx_insert_new_published_event(tx, &key);
  event->name = a->name;
  event->channel = event_channel_id(tx_arena(tx), a->name, a->subject);
  event->published_at = tx_now(tx);
  if (a->subject.len) event->subject = a->subject;
  if (a->key.len) event->idempotency_key = a->key;
  if (a->trace.len) event->trace = a->trace;
  if (a->value.len) {
    event->value = a->value;
    event->encoding = a->value_encoding;
  }
  TRY(record_cause(tx, event, p));
  tx_count(tx, METRIC_events_published, (struct ff_str){0}, 0, 1);
  if (event->in_loop) tx_count(tx, METRIC_events_looped, (struct ff_str){0}, 0, 1);
  return append_to_topic(tx, event, p);
}

const struct op_code op_code_publish_event = {sizeof(struct publish_prep), prepare, declare, run};
