/*
 * GET /v1/audit: lists the stored audit entries.
 */
#include "op/describe.h"
#include "server/endpoint.h"
#include "wire/audit.h"

/* The query is parsed again after its run has been found, because no memory outlives a call. */
static void list_entries(struct connection *c, const struct ff_resolve_run_result *found) {
  struct ff_list_audit_entries_args args = FF_ARGS(list_audit_entries);
  struct ff_resolve_run_args find = FF_ARGS(resolve_run);
  struct ff_error e = {.retry_after_ms = -1};
  if (audit_read_query(request_query(c), &c->loop->arena, &args, &e) != FF_OK) {
    answer_error(c, &e);
  } else if (args.execution_id.len && !found) {
    find.run = args.execution_id;
    request_call_as(c, &op_descriptions[OP_resolve_run], &find);
  } else {
    if (found) args.execution_id = ff_text(found->execution_id.text);
    request_call(c, &args);
  }
}

static void begin(struct connection *c, struct ff_str body) {
  (void)body;
  list_entries(c, NULL);
}

static void answered(struct connection *c, const struct exchange *x) {
  struct buffer *body = &c->loop->scratch;
  if (op_described_by(x->op) == OP_resolve_run) {
    list_entries(c, (const void *)x->result);
    return;
  }
  buffer_clear(body);
  audit_write_list(body, (const void *)x->result);
  answer_begin(c, 200, buffer_text(body), "Cache-Control: no-store\r\n");
}

const struct endpoint audit_endpoints[] = {
    {"GET", "/v1/audit", "list_audit_entries", SCOPE_ADMIN, ROUTE_LIMIT_C, .begin = begin,
     .answered = answered, .failed = answer_error},
    {.path = NULL},
};
