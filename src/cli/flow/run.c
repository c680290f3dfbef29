/*
 * Between a flow file and the machinery of `ff run`: reads it, draws it, or runs it.
 */
#include "run.h"

#include "show.h"

#include <string.h>
#include <unistd.h>

/* A step nobody can run would hold up all behind it. */
static int check_capabilities(const struct run *run, const struct flow_plan *plan) {
  for (size_t i = 0; i < plan->step_count; i++) {
    const struct flow_step *step = &plan->steps[i];
    for (size_t c = 0; c < step->job.capabilities.count; c++) {
      struct ff_str token = step->job.capabilities.items[c];
      if (run_has_capability(run, token)) continue;
      return cli_error(CLI_USAGE,
                       "invalid_input: step \"%.*s\" requires a capability; add --capability "
                       "%.*s",
                       (int)step->name.len, step->name.ptr, (int)token.len, token.ptr);
    }
  }
  return CLI_OK;
}

int cli_flow_run(struct run *run, const char *file, bool dry_run) {
  struct flow_plan plan;
  int code = flow_file_load(run->cli, file, run->flow_key, NULL, &run->file, &plan);
  if (code != CLI_OK) return code;
  if (dry_run) return cli_flow_show_plan(run->cli, &plan);
  code = check_capabilities(run, &plan);
  if (code == CLI_OK) code = interpreter_choose_for_flow(run->cli, &run->shell);
  if (code != CLI_OK) return code;
  run->plan = &plan;
  code = run_start(run);
  run->plan = NULL;
  return code;
}

static bool is_id(const char *text) {
  return strlen(text) == 36 && strspn(text, "0123456789abcdefABCDEF-") == 36;
}

static int show_file(struct cli *cli, const char *name, const char *key, bool watch) {
  struct run_file file;
  struct flow_plan plan;
  char id[37];
  int code = flow_file_load(cli, name, key, NULL, &file, &plan);
  if (code == CLI_OK) {
    flow_file_id(&file, key, id);
    bool unnamed = !cli->url;
    char path[4096];
    cli_choose_run_store(cli);
    bool none = unnamed && cli_store_path(cli, path, sizeof path) && access(path, F_OK) != 0;
    if (!none) code = cli_open(cli, watch ? CLI_WATCH : CLI_READ);
    if (code == CLI_OK) code = none ? CLI_MISSING : cli_flow_show(cli, id, watch);
    if (code == CLI_MISSING) {
      cli_note(cli, "ff: note: this flow has not started, or the file has changed since it ran");
      code = cli_flow_show_plan(cli, &plan);
    }
  }
  run_file_fini(&file);
  return code;
}

int cli_flow_show_named(struct cli *cli, const char *which, const char *key, bool watch) {
  if (!is_id(which)) return show_file(cli, which, key, watch);
  int code = cli_open_of(cli, watch ? CLI_WATCH : CLI_READ, which);
  if (code == CLI_OK) code = cli_flow_show(cli, which, watch);
  return code == CLI_MISSING ? cli_error(code, "%s: no such flow", which) : code;
}
