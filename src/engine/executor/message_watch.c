/*
 * Which commits wake a call of read_values or read_reply.
 *
 * Many callers can wait on one busy run, so a commit wakes only the calls whose record it has
 * written. The run's own record wakes them when the run finishes.
 */
#include "engine/executor/waiters.h"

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
