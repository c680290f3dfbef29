/*
 * Detects a submission that no known worker will claim: see unknown_task.h.
 */
#include "unknown_task.h"

#include "cli/output/out.h"

#include <stdlib.h>
#include <unistd.h>

enum { WORKERS_MAX = 1000 };

/* Returns 0 or 1, or -1 after an error. An absent name matches any task. */
static int count_tasks(const struct cli *cli, struct ff_str name) {
  struct ff_list_tasks_args args = FF_ARGS(list_tasks);
  struct ff_list_tasks_result found;
  args.name = name;
  args.limit = 1;
  if (ff_list_tasks(cli->engine, &args, &found, NULL) != FF_OK) return -1;
  int count = (int)found.tasks.count;
  ff_clear(&found);
  return count;
}

/* `ff work` and C workers register queues instead of tasks. */
static bool may_have_queue_worker(const struct cli *cli, struct ff_str task, struct ff_str queue) {
  struct ff_list_workers_args args = FF_ARGS(list_workers);
  struct ff_list_workers_result found;
  args.limit = WORKERS_MAX;
  if (ff_list_workers(cli->engine, &args, &found, NULL) != FF_OK) return true;
  bool has_worker = found.cursor.len > 0;
  for (size_t i = 0; i < found.workers.count; i++) {
    struct ff_strs lanes = found.workers.items[i].lanes;
    if (i < found.details.count && found.details.items[i].tasks.count) continue;
    for (size_t k = 0; k < lanes.count; k++) {
      has_worker |= text_equal(lanes.items[k], queue.len ? queue : task);
      has_worker |= !queue.len && text_equal_c(lanes.items[k], "default");
    }
  }
  ff_clear(&found);
  return has_worker;
}

void cli_note_unknown_task(const struct cli *cli, struct ff_str task, struct ff_str queue) {
  char name[300];
  bool is_script = !isatty(STDERR_FILENO);
  /* A script's token may be allowed only to submit, and the server logs each denied lookup. */
  if (cli->quiet || (is_script && (cli->token || getenv("FF_API_TOKEN")))) return;
  if (count_tasks(cli, task) != 0) return;
  /* Shell scripts routinely fill a queue before they start `ff work`. */
  if (is_script && count_tasks(cli, (struct ff_str){0}) <= 0) return;
  if (may_have_queue_worker(cli, task, queue)) return;
  cli_note(cli,
           "ff: note: no worker has registered the task \"%s\", so the run will wait. Start a "
           "worker, or check the name with `ff tasks`",
           cli_line(task, name, sizeof name));
}
