/*
 * What starting a flow file does to the runs of its stored versions: see versions.h.
 */
#include "versions.h"

#include <string.h>

static bool is_leftover(const struct run *run, const struct stored_step *s) {
  return !s->is_finished && strcmp(s->flow_id.text, run->flow_id) != 0;
}

int flow_versions_check_idle(const struct run *run, const struct flow_versions *versions) {
  for (size_t i = 0; i < versions->all.count; i++) {
    const struct stored_step *s = &versions->all.items[i];
    char name[256];
    if (is_leftover(run, s) && s->worker.len && !run_worker_is_dead(run, s->worker))
      return cli_error(CLI_REFUSED,
                       "step \"%s\" of an earlier version of %s is still running; wait for it, or "
                       "stop that `ff flow run`",
                       cli_line(s->name, name, sizeof name), run->file.name);
  }
  return CLI_OK;
}

int flow_versions_cancel_earlier(const struct run *run, const struct flow_versions *versions) {
  const char *cancelled = "";
  for (size_t i = 0; i < versions->all.count; i++) {
    const struct stored_step *s = &versions->all.items[i];
    struct ff_cancel_flow_args args = FF_ARGS(cancel_flow);
    struct ff_error error = {0};
    if (!is_leftover(run, s) || strcmp(s->flow_id.text, cancelled) == 0) continue;
    cancelled = s->flow_id.text;
    args.flow_id = ff_text(cancelled);
    args.cancellation_policy = ff_text("cancel_all");
    args.reason = ff_text(FLOW_REPLACED);
    args.wait = FF_flow_wait_wait_indefinite;
    /* A concurrent `ff flow run`, or an operator, may have cancelled it already. */
    if (ff_cancel_flow(run->cli->engine, &args, NULL, &error) != FF_OK &&
        error.code != FF_CODE_flow_already_terminal)
      return cli_fail_about(run->cli, cancelled, &error);
  }
  return CLI_OK;
}

int flow_versions_dismiss_failures(const struct run *run, const struct flow_versions *versions) {
  for (size_t i = 0; !versions->is_stored && i < versions->newest.count; i++) {
    const struct stored_step *s = &versions->newest.items[i];
    struct ff_dismiss_run_args args = FF_ARGS(dismiss_run);
    struct ff_error error = {0};
    if (!s->has_failed) continue;
    args.execution_id = ff_text(s->id.text);
    args.reason = ff_text(FLOW_REPLACED);
    /* It may have been retried or deleted meanwhile. */
    enum ff_rc rc = ff_dismiss_run(run->cli->engine, &args, NULL, &error);
    if (rc != FF_OK && rc != FF_NOT_FOUND && error.code != FF_CODE_execution_not_eligible)
      return cli_fail_about(run->cli, s->id.text, &error);
  }
  return CLI_OK;
}

int flow_record_definitions(struct run *run, const struct flow_versions *versions) {
  for (size_t i = 0; versions->is_stored && i < versions->newest.count; i++) {
    const struct stored_step *s = &versions->newest.items[i];
    const struct run_line *line = run_find(run, s->id.text);
    struct ff_set_execution_tag_args args = FF_ARGS(set_execution_tag);
    struct ff_error error = {0};
    char definition[DEFINITION_SIZE];
    if (s->definition.len || !line) continue;
    if (s->was_rerun && s->is_completed) continue; /* see find_replaced_input */
    flow_step_definition(run, line->job, definition);
    args.execution_id = ff_text(s->id.text);
    args.key = ff_text(TAG_DEFINITION);
    args.value = ff_text(definition);
    if (ff_set_execution_tag(run->cli->engine, &args, NULL, &error) != FF_OK)
      return cli_fail_about(run->cli, s->id.text, &error);
  }
  return CLI_OK;
}
