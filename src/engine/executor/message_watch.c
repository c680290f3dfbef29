/*
 * Which commits wake a call of read_values or read_reply, and which records a waiting call is given.
 *
 * Many callers can wait on one busy run, so a commit wakes only the calls whose record it has
 * written. The run's own record wakes them when the run finishes.
 */
#include "engine/executor/run_watch.h"
#include "engine/executor/waiters.h"
#include "op/stream/run_stream.h"

bool watch_is_for_message(enum op_id op) { return op == OP_read_values || op == OP_read_reply; }

static bool awaits_value(const struct call *c, const void *record) {
  if (c->op != OP_read_values) return false;
  const struct ff_read_values_args *a = c->args;
  const struct exposed_value *value = record;
  return !text_present(a->name) || text_equal(a->name, value->name);
}

static bool awaits_reply(const struct call *c, const void *record) {
  if (c->op != OP_read_reply) return false;
  const struct ff_read_reply_args *a = c->args;
  const struct inbound_request *request = record;
  return !request->open_seq && text_equal(a->idempotency_key, request->request_key) &&
         text_equal(a->name, request->name);
}

static bool reads_stream(const struct call *c, const void *record) {
  (void)record;
  return c->op == OP_read_run_stream;
}

static void give_write(struct engine *e, struct exec_id run,
                       bool (*awaits)(const struct call *, const void *record),
                       const struct record_write *w) {
  for (struct call *c = watch_bucket(e, run)->first; c; c = c->next)
    if (c->watched.partition == run.partition && uuid_equal(c->watched.uuid, run.uuid) &&
        awaits(c, w->record))
      watch_cache_add_write(&c->watch_cache, w);
}

void watches_give_writes(struct engine *e, const struct record_changes *changes) {
  for (struct call *c = watch_bucket(e, (struct exec_id){0})->first; c; c = c->next)
    if (c->run_watch) run_watch_add_commit(c, changes);
  for (uint32_t i = 0; i < changes->write_count; i++) {
    const struct record_write *w = &changes->writes[i];
    const struct inbound_request *request = w->record;
    const struct execution *run = w->record;
    const struct stream *stream = w->record;
    const struct frame *frame = w->record;
    if (w->record_kind == RECORD_KIND_inbound_request)
      give_write(e, (struct exec_id){request->partition, request->execution_id}, awaits_reply, w);
    else if (w->record_kind == RECORD_KIND_execution && run->has_stream)
      give_write(e, execution_id_of(run), reads_stream, w);
    else if (w->record_kind == RECORD_KIND_stream && stream->attempt_index == RUN_STREAM_ATTEMPT)
      give_write(e, (struct exec_id){stream->partition, stream->execution_id}, reads_stream, w);
    else if (w->record_kind == RECORD_KIND_frame && frame->attempt_index == RUN_STREAM_ATTEMPT)
      give_write(e, (struct exec_id){frame->partition, frame->execution_id}, reads_stream, w);
  }
}

void watches_take_for_message(struct engine *e, enum record_kind kind, const void *record,
                              struct call_list *taken) {
  if (kind == RECORD_KIND_exposed_value) {
    const struct exposed_value *value = record;
    struct exec_id run = {value->partition, value->execution_id};
    watches_take_if(e, run, awaits_value, record, taken);
  } else if (kind == RECORD_KIND_inbound_request) {
    const struct inbound_request *request = record;
    struct exec_id run = {request->partition, request->execution_id};
    watches_take_if(e, run, awaits_reply, record, taken);
  }
}
