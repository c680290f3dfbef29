/*
 * Lists and counts the runs that match a search and the other filters.
 *
 * The runs that the text names by key or ID come first. The index then supplies candidates, and query_executions
 * filters them. Either side can be the rare one, so each continues from the other's next match.
 */
#include "engine/executor/read.h"
#include "engine/executor/state.h"
#include "engine/search/search.h"
#include "op/query/query.h"
#include "op/values/values.h"

enum { NAMED_MAX = 1000, CANDIDATES_MIN = 128, COUNTED_MAX = 500, PAGE_US = 100000 };
#define NAMED_CURSOR "k" /* precedes a cursor among the named runs */

struct search_page {
  struct engine *e;
  struct arena *arena;
  struct ff_query_executions_args filter; /* its cursor is the current position */
  struct query_prep prep;
  int64_t from_ms; /* the creation time at that position */
  struct ff_executions named;
  struct ff_execution *runs;
  struct ff_run_details *details;
  struct ff_query_executions_result view;
};

bool search_is_needed(const void *args) {
  const struct ff_query_executions_args *a = args;
  return a->search.len && !a->search_hits.count;
}

static uint32_t capacity_of(const struct search_page *p) {
  return p->prep.limit - (uint32_t)p->view.executions.count;
}

static enum ff_rc move_to_cursor(struct search_page *p, struct ff_str cursor,
                                 struct ff_error *error) {
  p->filter.cursor = cursor;
  p->prep = (struct query_prep){0};
  TRY(op_infos[OP_query_executions].code->prepare(&p->e->config, &p->filter, &p->prep, p->arena,
                                                  error));
  p->from_ms = p->prep.after ? p->prep.start_at : p->filter.newest_first ? INT64_MAX : 0;
  return FF_OK;
}

/* Moves to the position before all runs of that millisecond. */
static void move_to_time(struct search_page *p, int64_t created_at) {
  struct exec_id edge = {0};
  struct ff_id id;
  if (p->filter.newest_first) {
    edge.partition = (uint16_t)(p->e->config.flow_partitions - 1);
    memset(edge.uuid.b, 0xff, sizeof edge.uuid.b);
  }
  exec_id_format(edge, &id);
  p->filter.cursor = arena_printf(p->arena, "%lld:%s", (long long)created_at, id.text);
  p->from_ms = created_at;
}

/* Adds the matches to the page, and sets the page's cursor if they don't all fit. */
static enum ff_rc add_matches(struct search_page *p, struct ff_query_executions_args args,
                              struct ff_error *error) {
  struct ff_query_executions_result found;
  args.limit = capacity_of(p);
  TRY(read_step(p->e, OP_query_executions, &args, &found, p->arena, error));
  for (size_t i = 0; i < found.executions.count; i++)
    p->runs[p->view.executions.count++] = found.executions.items[i];
  for (size_t i = 0; i < found.details.count; i++)
    p->details[p->view.details.count++] = found.details.items[i];
  p->view.next_cursor = found.next_cursor;
  return FF_OK;
}

/* ---- runs that the text names ---- */

static enum ff_rc find_named(struct search_page *p, struct ff_error *error) {
  struct ff_query_executions_args args = {.size = sizeof args,
                                          .namespace_ = p->filter.namespace_,
                                          .search = p->filter.search,
                                          .limit = NAMED_MAX};
  struct ff_query_executions_result found;
  TRY(read_step(p->e, OP_query_executions, &args, &found, p->arena, error));
  p->named = found.executions;
  return FF_OK;
}

static enum ff_rc add_named(struct search_page *p, struct ff_str cursor, struct ff_error *error) {
  struct ff_query_executions_args args = p->filter;
  args.cursor = cursor;
  if (p->named.count) TRY(add_matches(p, args, error));
  if (p->view.next_cursor.len)
    p->view.next_cursor =
        arena_printf(p->arena, NAMED_CURSOR TEXT_FMT, TEXT_ARG(p->view.next_cursor));
  return FF_OK;
}

static bool is_named(const struct search_page *p, const struct ff_id *id) {
  for (size_t i = 0; i < p->named.count; i++)
    if (!strcmp(p->named.items[i].execution_id.text, id->text)) return true;
  return false;
}

/* ---- runs that contain the words ---- */

static struct ff_strs format_unnamed(struct search_page *p, const struct search_candidates *found) {
  struct ff_str *ids = ARENA_ARRAY(p->arena, struct ff_str, found->ids.count + 1);
  size_t count = 0;
  for (uint32_t i = 0; i < found->ids.count; i++) {
    struct ff_id id;
    exec_id_format(found->ids.items[i], &id);
    if (!is_named(p, &id)) ids[count++] = arena_text(p->arena, ff_text(id.text));
  }
  return (struct ff_strs){ids, count};
}

/* Moves to the next run that matches the other filters. *has_more is false if there is none. */
static enum ff_rc skip_to_match(struct search_page *p, bool *has_more, struct ff_error *error) {
  struct ff_query_executions_args args = p->filter;
  struct ff_query_executions_result found;
  args.search = (struct ff_str){0};
  args.limit = 1;
  args.with_details = false;
  TRY(read_step(p->e, OP_query_executions, &args, &found, p->arena, error));
  *has_more = found.executions.count || found.next_cursor.len;
  if (found.executions.count) move_to_time(p, found.executions.items[0].created_at);
  else if (*has_more) TRY(move_to_cursor(p, found.next_cursor, error));
  return FF_OK;
}

static enum ff_rc find_candidates(struct search_page *p, struct search_candidates *found,
                                  struct ff_error *error) {
  uint32_t wanted = capacity_of(p) + 1;
  *found = (struct search_candidates){.from_ms = p->from_ms,
                                      .wanted = wanted > CANDIDATES_MIN ? wanted : CANDIDATES_MIN,
                                      .catches_up = !p->view.searched.len};
  TRY(search_find_candidates(p->e, &p->filter, found, p->arena, error));
  p->view.searched = found->searched;
  if (found->behind_ms > p->view.search_behind_ms) p->view.search_behind_ms = found->behind_ms;
  return FF_OK;
}

static enum ff_rc add_hits(struct search_page *p, struct search_candidates *found,
                           struct ff_error *error) {
  int64_t until_us = p->e->options.manual ? INT64_MAX : clock_monotonic_us() + PAGE_US;
  for (;;) {
    struct ff_query_executions_args args = p->filter;
    args.search = (struct ff_str){0};
    args.search_hits = format_unnamed(p, found);
    if (!capacity_of(p) && (args.search_hits.count || found->has_more)) break;
    if (args.search_hits.count) TRY(add_matches(p, args, error));
    bool has_more = found->has_more;
    if (p->view.next_cursor.len || !has_more) return FF_OK;
    move_to_time(p, found->next_ms);
    TRY(skip_to_match(p, &has_more, error));
    if (!has_more) return FF_OK;
    if (!capacity_of(p) || clock_monotonic_us() > until_us) break;
    TRY(find_candidates(p, found, error));
  }
  if (!p->filter.cursor.len) move_to_time(p, p->from_ms);
  p->view.next_cursor = p->filter.cursor;
  return FF_OK;
}

/* ---- the operations ---- */

static enum ff_rc read_page(struct search_page *p, struct ff_error *error) {
  struct ff_str cursor = p->filter.cursor;
  struct search_candidates found;
  bool is_in_named = text_starts_with(cursor, NAMED_CURSOR);
  if (is_in_named)
    cursor = text_of(cursor.ptr + strlen(NAMED_CURSOR), cursor.len - strlen(NAMED_CURSOR));
  TRY(move_to_cursor(p, is_in_named ? (struct ff_str){0} : cursor, error));
  p->view.executions.items = p->runs = ARENA_ARRAY(p->arena, struct ff_execution, p->prep.limit);
  p->view.details.items = p->details = ARENA_ARRAY(p->arena, struct ff_run_details, p->prep.limit);
  TRY(find_named(p, error));
  if (is_in_named || !cursor.len) TRY(add_named(p, cursor, error));
  TRY(find_candidates(p, &found, error));
  return p->view.next_cursor.len ? FF_OK : add_hits(p, &found, error);
}

enum ff_rc search_list_runs(struct engine *e, const void *args, void *result,
                            struct ff_error *error) {
  struct arena arena;
  struct search_page page = {e, &arena, *(const struct ff_query_executions_args *)args};
  arena_init(&arena);
  enum ff_rc rc = read_page(&page, error);
  if (rc == FF_OK)
    values_deep_copy(op_infos[OP_query_executions].result, &page.view, result,
                     (struct ff_memory **)result);
  arena_fini(&arena);
  return rc;
}

static enum ff_rc count_page(struct search_page *p, struct ff_count_runs_result *out,
                             struct ff_error *error) {
  struct ff_count_runs_args args = {sizeof args, p->filter};
  p->filter.cursor = args.filter.cursor = args.filter.search = (struct ff_str){0};
  p->filter.limit = COUNTED_MAX;
  p->filter.newest_first = true;
  p->filter.with_details = false;
  TRY(read_page(p, error));
  size_t count = p->view.executions.count;
  struct ff_str *ids = ARENA_ARRAY(p->arena, struct ff_str, count + 1);
  for (size_t i = 0; i < count; i++) ids[i] = ff_text(p->runs[i].execution_id.text);
  args.filter.search_hits = (struct ff_strs){ids, count};
  if (count) TRY(read_step(p->e, OP_count_runs, &args, out, p->arena, error));
  if (p->view.next_cursor.len || p->view.search_behind_ms)
    count_mark_partial(out, p->prep.filter.statuses ? p->prep.filter.statuses : UINT32_MAX,
                       p->arena);
  return FF_OK;
}

enum ff_rc search_count_runs(struct engine *e, const struct ff_count_runs_args *args, void *result,
                             struct ff_error *error) {
  struct arena arena;
  struct search_page page = {e, &arena, args->filter};
  struct ff_count_runs_result view = {0};
  arena_init(&arena);
  enum ff_rc rc = count_page(&page, &view, error);
  if (rc == FF_OK)
    values_deep_copy(op_infos[OP_count_runs].result, &view, result, (struct ff_memory **)result);
  arena_fini(&arena);
  return rc;
}
