/*
 * ff tasks: lists and shows the tasks that workers have registered, and pauses and resumes them.
 */
#include "cli/args.h"
#include "cli/operation.h"
#include "cli/output/out.h"

#include <stdlib.h>
#include <string.h>

static const struct cli_option options[] = {{NULL, 0, NULL, NULL}};

static const char *state_of(const struct ff_registered_task *task) {
  return task->paused_at ? "paused" : task->lane_paused ? "queue paused" : "active";
}

static uint32_t count_workers(const struct ff_registered_task *task) {
  uint32_t workers = 0;
  for (size_t i = 0; i < task->deployments.count; i++)
    workers += task->deployments.items[i].workers;
  return workers;
}

/* ---- list ---- */

static const char *detail_of(const struct ff_registered_task *task, char out[64]) {
  size_t definitions = task->deployments.count, schedules = task->current.schedules.count;
  out[0] = '\0';
  if (task->orphaned) return "no worker defines it, but its schedules still fire";
  if (definitions > 1) snprintf(out, 64, "%zu definitions are running", definitions);
  else if (schedules) snprintf(out, 64, "%zu schedule%s", schedules, schedules == 1 ? "" : "s");
  return out;
}

static bool has_name(struct ff_strs names, struct ff_str name) {
  for (size_t i = 0; i < names.count; i++)
    if (text_equal(names.items[i], name)) return true;
  return false;
}

/* A worker registers all tasks of its app, even if it polls only some of their queues. */
static bool is_unpolled(const struct ff_task_definition *task,
                        const struct ff_list_workers_result *live) {
  bool is_registered = false;
  if (live->cursor.len) return false;
  for (size_t i = 0; i < live->workers.count && i < live->details.count; i++) {
    struct ff_strs tasks = live->details.items[i].tasks;
    if (tasks.count && !has_name(tasks, task->name)) continue;
    if (has_name(live->workers.items[i].lanes, task->lane_id)) return false;
    is_registered |= tasks.count > 0;
  }
  return is_registered;
}

static void add_row(struct cli_table *table, const struct ff_registered_task *task,
                    const struct ff_list_workers_result *live) {
  bool lacks_worker = is_unpolled(&task->current, live);
  char name[272], queue[80], retries[16], workers[16], detail[64];
  snprintf(retries, sizeof retries, "%u", task->current.retries);
  snprintf(workers, sizeof workers, "%u", lacks_worker ? 0 : count_workers(task));
  const char *cells[] = {cli_line(task->current.name, name, sizeof name),
                         cli_line(task->current.lane_id, queue, sizeof queue),
                         state_of(task),
                         retries,
                         workers,
                         lacks_worker ? "no worker polls its queue" : detail_of(task, detail)};
  cli_table_add(table, cells);
}

static int list_tasks(struct cli *cli, const char *name) {
  static const char *const headings[] = {"TASK", "QUEUE", "STATE", "RETRIES", "WORKERS", "DETAIL"};
  struct ff_list_tasks_args call = FF_ARGS(list_tasks);
  struct cli_pager pager = {cli, "list_tasks", "tasks", &call};
  struct ff_list_workers_args workers = FF_ARGS(list_workers);
  struct ff_list_workers_result live = {0};
  (void)name;
  call.limit = workers.limit = 1000;
  /* A token may be allowed to list tasks but not workers. */
  bool has_workers = ff_list_workers(cli->engine, &workers, &live, NULL) == FF_OK;
  cli_listing_begin(&pager, headings, CLI_COUNT(headings));
  for (const struct ff_registered_task *item; (item = cli_listing_next(&pager));)
    add_row(&pager.table, item, &live);
  if (has_workers) ff_clear(&live);
  return cli_listing_end(&pager, "registered tasks");
}

/* ---- show ---- */

static void show_text(const char *label, struct ff_str text) {
  char line[4200];
  cli_show(stdout, label, cli_line(text, line, sizeof line));
}

static void show_duration(const char *label, uint64_t ms) {
  char text[32];
  if (ms) cli_show(stdout, label, cli_span_text((int64_t)ms, text));
}

static void show_lists(const struct ff_registered_task *task) {
  const struct ff_task_definition *d = &task->current;
  char line[1400], first[1040], second[272];
  for (size_t i = 0; i < d->limits.count; i++) show_text("limit", d->limits.items[i]);
  for (size_t i = 0; i < d->schedules.count; i++) {
    snprintf(line, sizeof line, "%s (%s)",
             cli_line(d->schedules.items[i].cron, first, sizeof first),
             cli_line(d->schedules.items[i].zone, second, sizeof second));
    cli_show(stdout, "schedule", line);
  }
  for (size_t i = 0; i < task->deployments.count; i++) {
    const struct ff_task_deployment *deployment = &task->deployments.items[i];
    snprintf(line, sizeof line, "%u with definition %s", deployment->workers,
             cli_line(deployment->definition, second, sizeof second));
    cli_show(stdout, "workers", line);
  }
  if (!task->deployments.count) cli_show(stdout, "workers", "none");
  if (task->orphaned) cli_show(stdout, "warning", detail_of(task, line));
}

static void show_fields(const struct ff_registered_task *task) {
  const struct ff_task_definition *d = &task->current;
  char line[96], wait[32];
  show_text("task", d->name);
  cli_show(stdout, "state", state_of(task));
  show_text("app", task->app);
  show_text("definition", d->definition);
  cli_show(stdout, "current since", cli_time_text(task->updated_at, line));
  show_text("queue", d->lane_id);
  snprintf(line, sizeof line, "%u", d->retries);
  cli_show(stdout, "retries", line);
  show_text("backoff", d->backoff);
  show_duration("timeout", d->timeout_ms);
  show_duration("deadline", d->deadline_ms);
  show_duration("retention", d->retention_ms);
  show_text("share", d->share);
  show_text("budget", d->budget);
  snprintf(line, sizeof line, "up to %u runs, waiting up to %s", d->batch_size,
           cli_span_text((int64_t)d->batch_wait_ms, wait));
  if (d->batch_size) cli_show(stdout, "batch", line);
  show_lists(task);
  show_text("input", d->input_schema);
}

static int show_task(struct cli *cli, const char *name) {
  struct ff_error error = {0};
  struct ff_list_tasks_args call = FF_ARGS(list_tasks);
  struct ff_list_tasks_result found;
  int code = CLI_OK;
  call.name = ff_text(name);
  if (ff_list_tasks(cli->engine, &call, &found, &error) != FF_OK)
    return cli_fail_about(cli, name, &error);
  if (!found.tasks.count) {
    error = (struct ff_error){.rc = FF_NOT_FOUND,
                              .code = FF_CODE_task_not_found,
                              .retry_after_ms = -1,
                              .detail = "no worker has registered this task"};
    code = cli_fail_about(cli, name, &error);
  } else if (cli->format == CLI_TABLE) {
    show_fields(found.tasks.items);
  } else {
    cli_json_struct(stdout, cli_described("list_tasks", "tasks"), found.tasks.items);
    putchar('\n');
  }
  ff_clear(&found);
  return code;
}

/* ---- pause, resume ---- */

static int set_state(struct cli *cli, const char *name, const char *state) {
  struct ff_set_task_state_args call = FF_ARGS(set_task_state);
  char already[32];
  snprintf(already, sizeof already, "already %s", state);
  call.name = ff_text(name);
  call.state = ff_text(state);
  struct cli_reply reply = {already, FF_outcome_set, state};
  return cli_apply(cli, "set_task_state", &call, name, reply);
}

static int pause_task(struct cli *cli, const char *name) { return set_state(cli, name, "paused"); }
static int resume_task(struct cli *cli, const char *name) { return set_state(cli, name, "active"); }

/* ---- the command ---- */

static const struct subcommand {
  const char *name;
  bool takes_task, writes;
  int (*run)(struct cli *, const char *task);
} subcommands[] = {{"list", false, false, list_tasks},
                   {"show", true, false, show_task},
                   {"pause", true, true, pause_task},
                   {"resume", true, true, resume_task}};

static int run_tasks(struct cli *cli, int argc, char **argv) {
  struct cli_args args;
  const struct subcommand *s = subcommands, *end = subcommands + CLI_COUNT(subcommands);
  cli_args_init(&args, cli, argc, argv);
  int option = cli_args_next(&args);
  if (option != CLI_ARGS_END) return cli_args_stop(option);
  const char *name = args.word_count ? args.words[0] : "list";
  while (s < end && strcmp(s->name, name) != 0) s++;
  if (s == end) return cli_unknown_subcommand(cli, name);
  if (s->takes_task && (args.word_count != 2 || !args.words[1][0]))
    return cli_usage(cli, "tasks %s expects one task name", name);
  if (!s->takes_task && args.word_count > 1) return cli_usage(cli, "tasks list takes no arguments");
  if (s->writes && cli->watch) return cli_usage(cli, "--watch works only with list and show");
  int code = cli_open(cli, s->writes ? CLI_WRITE : CLI_READ);
  return code == CLI_OK ? s->run(cli, s->takes_task ? args.words[1] : NULL) : code;
}

const struct cli_verb cli_verb_tasks = {
    .name = "tasks",
    .summary = "list, show, pause and resume the tasks that workers have registered",
    .usage =
        "tasks [list]\n"
        "       ff tasks show TASK\n"
        "       ff tasks pause TASK\n"
        "       ff tasks resume TASK",
    .examples = "ff tasks\nff tasks -o json",
    .notes =
        "An SDK worker registers its tasks when it starts. Every run of a task then gets\n"
        "the task's queue, retries, timeouts and limits, however it was submitted.\n"
        "\n"
        "No worker claims the runs of a paused task. Runs that are executing continue,\n"
        "and new runs are still accepted. See doc/guides/workers.md#task-definitions.",
    .options = options,
    .words = "list show pause resume",
    .run = run_tasks,
    .watches = true,
};
