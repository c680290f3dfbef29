/*
 * Between a flow file and the machinery of `ff run`: reads it, draws it, or runs it.
 */
#include "run.h"

#include "cli/connect/store.h"
#include "cli/run/versions.h"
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

static bool has_store(struct cli *cli) {
  char path[4096];
  cli_choose_run_store(cli);
  return !cli_store_path(cli, path, sizeof path) || access(path, F_OK) == 0;
}

static int show_dry_run(struct run *run) {
  struct flow_versions versions;
  struct kept_work *kept;
  int code = CLI_OK;
  if (has_store(run->cli) && cli_open_silently(run->cli, CLI_READ)) {
    code = flow_versions_find(run, &versions);
    if (code == CLI_OK) flow_advance_if_stale(run, &versions);
    if (code == CLI_OK) code = flow_choose_kept(run, &versions, &kept);
  } else if (has_store(run->cli)) {
    cli_note(run->cli, "ff: note: cannot read the store, so it is unknown which steps are kept");
  }
  return code == CLI_OK ? cli_flow_show_plan(run->cli, run->plan) : code;
}

/* A step can be rerun while the flow is running. */
static int check_results_are_current(struct run *run) {
  struct flow_versions versions;
  int code = flow_versions_find(run, &versions);
  if (code != CLI_OK || !flow_advance_if_stale(run, &versions)) return code;
  return cli_error(CLI_REFUSED, "some results of %s are out of date; run the same command again",
                   run->file.name);
}

int cli_flow_run(struct run *run, const char *file, bool dry_run) {
  struct flow_plan plan;
  int code = flow_file_load(run->cli, file, run->flow_key, &run->file, &plan);
  if (code != CLI_OK) return code;
  run->plan = &plan;
  code = dry_run ? show_dry_run(run) : check_capabilities(run, &plan);
  if (code == CLI_OK && !dry_run) code = run_start(run);
  if (code == CLI_OK && !dry_run) code = check_results_are_current(run);
  run->plan = NULL;
  return code;
}

static bool is_id(const char *text) {
  return strlen(text) == 36 && strspn(text, "0123456789abcdefABCDEF-") == 36;
}

static int show_file(struct cli *cli, const char *name, const char *key, bool watch) {
  struct flow_plan plan;
  struct run run = {.cli = cli, .plan = &plan, .flow_key = key};
  struct flow_versions versions;
  int code = flow_file_load(cli, name, key, &run.file, &plan);
  if (code == CLI_OK) {
    code = has_store(cli) ? cli_open(cli, watch ? CLI_WATCH : CLI_READ) : CLI_MISSING;
    if (code == CLI_OK) code = flow_versions_find(&run, &versions);
    if (code == CLI_OK)
      code = versions.is_stored ? cli_flow_show(cli, run.flow_id, watch) : CLI_MISSING;
    if (code == CLI_MISSING) {
      cli_note(cli, "ff: note: this flow has not started, or the file has changed since it ran");
      code = cli_flow_show_plan(cli, &plan);
    }
  }
  run_file_fini(&run.file);
  return code;
}

int cli_flow_show_named(struct cli *cli, const char *which, const char *key, bool watch) {
  if (!is_id(which)) return show_file(cli, which, key, watch);
  int code = cli_open_of(cli, watch ? CLI_WATCH : CLI_READ, which);
  if (code == CLI_OK) code = cli_flow_show(cli, which, watch);
  return code == CLI_MISSING ? cli_error(code, "%s: no such flow", which) : code;
}
