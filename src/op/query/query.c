/*
 * query_executions: executions by filter in creation order, or the newest first.
 *
 * A call looks at a bounded number of rows, so a selective filter may give short pages with a
 * cursor. Which rows, and by what way, is in walk.c.
 */
#include "op/query/query.h"

#include "op/execution/status.h"
#include "op/tx/overlay_impl.h"

enum { QUERY_PAGE_DEFAULT = 50, QUERY_PAGE_MAX = 1000 };
enum { LONG_WALK_ROUNDS_MAX = 50 }; /* leaves enough of READ_ROUNDS_MAX for a short walk */

/* ---- arguments ---- */

static enum ff_rc parse_states(struct ff_str words, uint32_t *states, struct ff_error *e) {
  *states = text_present(words) ? 0 : UINT32_MAX;
  for (size_t start = 0; text_present(words) && start <= words.len;) {
    size_t end = start;
    while (end < words.len && words.ptr[end] != ',') end++;
    struct ff_str word = text_of(words.ptr + start, end - start);
    int state = ff_word_parse(FF_WORD_public_state, word);
    if (state < 0)
      return error_field(e, FF_CODE_invalid_input, "public_state",
                         "unknown state `%.*s`; use a state such as waiting, active or failed",
                         TEXT_ARG(word));
    *states |= UINT32_C(1) << state;
    start = end + 1;
  }
  return FF_OK;
}

struct ff_str query_cursor(int64_t at, const struct execution *x, struct arena *arena) {
  struct ff_id id;
  exec_id_format(execution_id_of(x), &id);
  return arena_printf(arena, "%lld:%s", (long long)at, id.text);
}

/* `<created_at>:<execution id>`, exactly as query_cursor writes it. */
static bool parse_cursor(struct ff_str cursor, uint32_t partitions, struct query_prep *p) {
  const char *colon = memchr(cursor.ptr, ':', cursor.len);
  if (!colon) return false;
  size_t at = (size_t)(colon - cursor.ptr);
  struct ff_str id = text_of(colon + 1, cursor.len - at - 1);
  struct ff_id id_again;
  char again[FF_ID_MAX + 24];
  if (!parse_i64(text_of(cursor.ptr, at), &p->start_at)) return false;
  if (exec_id_parse(id, "cursor", partitions, &p->start, NULL) != FF_OK) return false;
  exec_id_format(p->start, &id_again);
  snprintf(again, sizeof again, "%lld:%s", (long long)p->start_at, id_again.text);
  return text_equal_c(cursor, again);
}

/* The cursor, or the creation bound on that side when it lies behind the cursor. Bounds are [from, to),
 * a start is never in the page. */
static enum ff_rc parse_start(const struct ff_query_executions_args *a, uint32_t partitions,
                              struct query_prep *p, struct ff_error *e) {
  p->after = text_nonempty(a->cursor);
  if (p->after && !parse_cursor(a->cursor, partitions, p))
    return error_field(e, FF_CODE_invalid_input, "cursor",
                       "is not a cursor that query_executions returned");
  if (p->newest_first) {
    if (!a->created_to || (p->after && p->start_at < a->created_to)) return FF_OK;
    p->after = true;
    p->start_at = a->created_to;
    p->start = (struct exec_id){0};
    return FF_OK;
  }
  if (a->created_from <= 0 || (p->after && p->start_at >= a->created_from)) return FF_OK;
  p->after = true;
  p->start_at = a->created_from - 1;
  p->start.partition = UINT16_MAX;
  memset(p->start.uuid.b, 0xff, sizeof p->start.uuid.b);
  return FF_OK;
}

static enum ff_rc query_prepare(const struct op_config *config, const void *args, void *prep,
                                struct arena *arena, struct ff_error *e) {
  const struct ff_query_executions_args *a = args;
  struct query_prep *p = prep;
  (void)arena;
  TRY(text_check(a->namespace_, "namespace", NAME_MAX_BYTES, e));
  if (text_present(a->lane_id)) TRY(lane_check(a->lane_id, "lane_id", e));
  TRY(text_check(a->execution_kind, "execution_kind", NAME_MAX_BYTES, e));
  TRY(parse_states(a->public_state, &p->states, e));
  TRY(run_filter_parse(config, a, &p->filter, e));
  TRY(shortlist_check(config, a, e));
  if (p->filter.statuses) p->states &= run_public_states(p->filter.statuses);
  TRY(text_check(a->tag_key, "tag_key", TAG_KEY_MAX_BYTES, e));
  TRY(text_check(a->tag_value, "tag_value", TAG_VALUE_MAX_BYTES, e));
  if (text_present(a->tag_value) && !text_present(a->tag_key))
    return error_field(e, FF_CODE_invalid_input, "tag_key", "tag_value needs a tag_key");
  p->by_flow = text_present(a->flow_id);
  if (p->by_flow) TRY(uuid_parse_field(a->flow_id, "flow_id", &p->flow.uuid, e));
  p->flow.partition = partition_of_uuid(p->flow.uuid, config->flow_partitions);
  p->rows_max = QUERY_ROWS_MAX;
  p->limit =
      a->limit == 0 ? QUERY_PAGE_DEFAULT : a->limit < QUERY_PAGE_MAX ? a->limit : QUERY_PAGE_MAX;
  p->newest_first = a->newest_first;
  return parse_start(a, config->flow_partitions, p, e);
}

/* ---- query_executions ---- */

static enum ff_rc query_run(struct tx *tx, const void *args, const void *prep, void *result,
                            struct ff_error *e) {
  struct query_prep *p = arena_copy(tx_arena(tx), prep, sizeof *p);
  struct ff_query_executions_result *r = result;
  const struct execution *last = NULL;
  struct read_page page;
  /* Return a short page with a cursor before the read runs out of round trips. */
  if (tx->overlay->round > LONG_WALK_ROUNDS_MAX) p->rows_max = QUERY_ROWS_SHORT;
  TRY(query_walk(tx, args, p, &page, &last, e));
  if (last) r->next_cursor = query_cursor(last->created_at, last, tx_arena(tx));
  enum ff_rc worst = read_page_view(tx, &page, &r->executions, e);
  if (((const struct ff_query_executions_args *)args)->with_details)
    tx_note(run_view_page(tx, &page, &r->details), &worst);
  return worst;
}

const struct op_code op_code_query_executions = {sizeof(struct query_prep), query_prepare,
                                                 query_declare, query_run};
