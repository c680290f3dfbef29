/*
 * Reads the stored runs of a file's queues. `ff flow show` needs this on Windows too.
 */
#include "run.h"

#include <stdlib.h>

struct ff_str run_tag(struct ff_pairs tags, const char *key) {
  for (size_t i = 0; i < tags.count; i++)
    if (text_equal_c(tags.items[i].key, key)) return tags.items[i].value;
  return (struct ff_str){0};
}

int run_walk_queue(struct run *run, struct ff_str queue, struct ff_query_executions_args *args,
                   run_visitor *each, void *user) {
  char *cursor = NULL;
  args->lane_id = queue;
  do {
    struct ff_error error = {0};
    struct ff_query_executions_result page;
    args->limit = 1000;
    args->cursor = ff_text(cursor);
    enum ff_rc rc = ff_query_executions(run->cli->engine, args, &page, &error);
    free(cursor);
    if (rc != FF_OK) return cli_fail(run->cli, &error);
    for (size_t i = 0; i < page.executions.count; i++)
      each(user, &page.executions.items[i],
           i < page.details.count ? page.details.items[i].key : (struct ff_str){0});
    cursor = page.next_cursor.len ? cli_copy(page.next_cursor.ptr, page.next_cursor.len) : NULL;
    ff_clear(&page);
  } while (cursor);
  return CLI_OK;
}

int run_walk(struct run *run, struct ff_query_executions_args *args, run_visitor *each,
             void *user) {
  int code = CLI_OK;
  for (uint32_t lane = 0; lane < run->file.lane_count && code == CLI_OK; lane++)
    code = run_walk_queue(run, ff_text(run->file.lanes[lane]), args, each, user);
  return code;
}
