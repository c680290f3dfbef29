/*
 * The table of tools. It defines both the schemas that clients see and the checks of arguments.c.
 *
 * Models read the descriptions, so each one says when to use the tool and what it returns.
 */
#include "cli/mcp/mcp.h"

#define ROUTE(name) &run_routes[RUN_##name]
#define REQUIRED true
#define TIME(name, about) \
  {name, MCP_INTEGER, about ", in milliseconds since the Unix epoch.", false, 0, INT64_C(1) << 53}
#define LIMIT(items, most) \
  {"limit", MCP_INTEGER, "Most " items " to return. Fewer are returned if they are large.", \
   false, 1, most}
#define WHICH_RUN \
  {"run", MCP_STRING, "The run's ID, its key, or a unique prefix of its ID.", REQUIRED}, \
  {"task", MCP_STRING, "Selects the task if runs of several tasks have this key."}
#define RETRY_OPTIONS \
  {"from_step", MCP_STRING, "Clears this step and the steps that started after it."}, \
  {"from_key", MCP_STRING, "Key of that step, if it has one."}, \
  {"failed_steps", MCP_BOOLEAN, "Set to true to clear only failed and undone steps."}, \
  {"fresh", MCP_BOOLEAN, "Set to true to clear all steps."}, \
  {"rerun", MCP_BOOLEAN, "Set to true only if the user wants a completed run to run again."}

#define FIELD(name, type) "\"" name "\":{\"type\":\"" type "\"}"
#define PREVIEW FIELD("preview", "object") "," FIELD("hint", "string")
#define RUN_AND_WHY FIELD("run", "object") "," FIELD("why", "string")

// clang-format off: one field on each line would hide the tools
static const struct mcp_tool tools[] = {
    {"list_tasks", "List tasks",
     "Lists the tasks that workers have registered, with their queues, retries, schedules and "
     "live workers. Pass `task` to get one task with its input's JSON Schema, if any.",
     MCP_READS, true, NULL, 50, FIELD("tasks", "array") "," FIELD("next", "string"),
     mcp_list_tasks,
     {{"task", MCP_STRING, "Returns only this task, with its `input_schema`."},
      LIMIT("tasks", 100),
      {"after", MCP_STRING, "The `next` of the previous page."}}},
    {"search_runs", "Search runs",
     "Lists the runs that match all given filters, newest first, with their statuses, errors and "
     "pending approvals. Use describe_run for a run's stack trace, input, result, steps and logs.",
     MCP_READS, true, ROUTE(list), 20, FIELD("runs", "array") "," FIELD("next", "string"),
     mcp_search_runs,
     {{"q", MCP_STRING, "Words to find in keys, IDs, tasks, tags and errors."},
      {"status", MCP_STRING,
       "One or more of these, separated by commas: scheduled, queued, throttled, paused, running, "
       "sleeping, retrying, awaiting_signal, awaiting_approval, awaiting_children, completed, "
       "failed, cancelled, timed_out, skipped."},
      {"task", MCP_STRING, "Name of the task."},
      {"queue", MCP_STRING, "Name of the queue."},
      {"key", MCP_STRING, "The key that the run was submitted with."},
      {"tag", MCP_STRING, "A tag, as KEY=VALUE."},
      {"parent", MCP_STRING, "ID or key of the parent run, or `none` for runs without a parent."},
      {"error_type", MCP_STRING, "Type of the original error, such as KeyError."},
      TIME("created_from", "Selects runs created at or after this time"),
      TIME("created_to", "Selects runs created before this time"),
      {"order", MCP_STRING, "`newest` (the default) or `oldest`."},
      LIMIT("runs", 100),
      {"after", MCP_STRING, "The `next` of the previous page."}}},
    {"describe_run", "Describe a run",
     "Returns a run with its input, result or error, its steps, the end of its logs, and `why`, a "
     "sentence that explains its status. If `more_steps` is true, continue with list_steps.",
     MCP_READS, true, NULL, 50,
     RUN_AND_WHY "," FIELD("steps", "array") "," FIELD("more_steps", "boolean") ","
         FIELD("logs", "object"),
     mcp_describe_run, {WHICH_RUN}},
    {"list_steps", "List the steps of a run",
     "Lists a run's steps with their results and errors, sorted by name and key. `seq` is the "
     "order in which they were saved. If `more` is true, pass the last step as `after`.",
     MCP_READS, true, ROUTE(steps), 50, FIELD("steps", "array") "," FIELD("more", "boolean"),
     mcp_list_steps,
     {WHICH_RUN, LIMIT("steps", 200),
      {"after", MCP_STRING, "Name of the last step on the previous page."},
      {"after_key", MCP_STRING, "Key of that step, if it has one."}}},
    {"read_logs", "Read the logs of a run",
     "Returns the last lines that one attempt of a run has logged. To read earlier lines, pass "
     "the result's `first_line` as `before`.",
     MCP_READS, true, NULL, 100, FIELD("logs", "object"), mcp_read_logs,
     {WHICH_RUN, LIMIT("lines", 1000),
      {"attempt", MCP_INTEGER, "Attempt, from 0. The default is the latest.", false, 0, INT32_MAX},
      {"before", MCP_INTEGER, "Returns only lines before this line number.", false, 1, INT32_MAX}}},
    {"get_statistics", "Show statistics",
     "Returns throughput, failures, retries and latency percentiles for a recent period, in total "
     "and for each task, busiest first. They can lag by 5 seconds. `runs` counts the stored runs "
     "by status, and its `more` lists the counts that are lower bounds.",
     MCP_READS, true, NULL, 50,
     FIELD("from", "integer") "," FIELD("to", "integer") "," FIELD("total", "object") ","
         FIELD("tasks", "array") "," FIELD("more_tasks", "boolean") "," FIELD("runs", "object"),
     mcp_get_statistics,
     {{"task", MCP_STRING, "Limits the statistics to this task."},
      {"period", MCP_STRING, "How far to look back, such as 15m, 24h or 7d. The default is 1h."}}},
    {"preview_retry", "Preview a retry",
     "Shows which steps and child runs retry_run would keep and which it would repeat, and changes "
     "nothing. If the preview has `from_step`, `from_key` or `fresh`, pass them to retry_run.",
     MCP_READS, true, ROUTE(retry), 100, PREVIEW, mcp_preview_retry, {WHICH_RUN, RETRY_OPTIONS}},
    {"start_run", "Start a run",
     "Submits a run of a task and returns without waiting for it. Get the task's input schema from "
     "list_tasks, and the result from describe_run. Pass a `key` to make the call safe to repeat.",
     MCP_ADDS, false, ROUTE(submit), 0,
     FIELD("created", "boolean") "," FIELD("warning", "string") "," RUN_AND_WHY, mcp_start_run,
     {{"task", MCP_STRING, "Name of the task.", REQUIRED},
      {"input", MCP_ANY, "Any JSON value. For a Python task, an object of its arguments."},
      {"key", MCP_STRING, "Idempotency key. The same task and key return the existing run."},
      {"queue", MCP_STRING, "The default is the task's queue."},
      {"priority", MCP_INTEGER, "Higher priorities start first.", false, 0, RUN_NUMBER_MAX},
      {"delay", MCP_STRING, "How long to wait before the run can start, such as 20s or 1h."},
      {"tags", MCP_OBJECT, "An object of strings that you can search for."}}},
    {"signal_run", "Send a signal",
     "Sends a signal to an unfinished run, which stores it until the task waits for it.",
     MCP_DESTROYS, false, ROUTE(signal), 0, RUN_AND_WHY, mcp_signal_run,
     {WHICH_RUN, {"name", MCP_STRING, "Name of the signal.", REQUIRED},
      {"value", MCP_ANY, "Any JSON value."},
      {"key", MCP_STRING, "Idempotency key. A second signal with the same key is ignored."}}},
    {"approve_run", "Approve or reject",
     "Answers an approval that a run is waiting for. The answer cannot be undone. Approvals are "
     "meant for people, so call this only if the user has made the decision. Pass the `name`, "
     "`key` and `asked_at` of the approval that the user saw, so that no later question gets the "
     "answer.",
     MCP_DESTROYS, false, ROUTE(approve), 0, FIELD("outcome", "string") "," RUN_AND_WHY,
     mcp_approve_run,
     {WHICH_RUN, {"name", MCP_STRING, "Name of the approval. Required if several are pending."},
      {"key", MCP_STRING, "The approval's `key`, if it has one."},
      TIME("asked_at", "Required if the run lists `approvals`. The approval's `asked_at`"),
      {"reject", MCP_BOOLEAN, "Set to true to reject instead of approving."},
      {"comment", MCP_STRING, "Up to 1 KiB of text, shown with the step."}}},
    {"cancel_run", "Cancel a run",
     "Cancels an unfinished run and its attached children. Completed steps are not undone.",
     MCP_DESTROYS, true, ROUTE(cancel), 0, RUN_AND_WHY, mcp_cancel_run,
     {WHICH_RUN, {"reason", MCP_STRING, "Shown with the run."},
      {"status", MCP_STRING, "Cancels only if the run still has this status, such as queued."},
      {"ask", MCP_BOOLEAN, "Set to true to let the task clean up before it finishes."}}},
    {"retry_run", "Retry a run",
     "Retries an unsuccessful run, reusing its completed steps. Steps that run again repeat their "
     "side effects, so call preview_retry first. The result includes the same preview.",
     MCP_DESTROYS, false, ROUTE(retry), 10, PREVIEW "," RUN_AND_WHY,
     mcp_retry_run,
     {WHICH_RUN, RETRY_OPTIONS,
      {"finished_at", MCP_INTEGER,
       "The run's `finished_at` from describe_run or search_runs. The call fails if the run has "
       "finished again since.", REQUIRED, 1, INT64_C(1) << 53}}},
};
// clang-format on

const struct mcp_tool *mcp_find_tool(struct ff_str name) {
  for (size_t i = 0; i < ARRAY_LEN(tools); i++)
    if (text_equal_c(name, tools[i].name)) return &tools[i];
  return NULL;
}

static void write_parameter(struct buffer *out, const struct mcp_parameter *parameter) {
  static const char *const types[] = {[MCP_STRING] = "string",
                                      [MCP_INTEGER] = "integer",
                                      [MCP_BOOLEAN] = "boolean",
                                      [MCP_OBJECT] = "object",
                                      [MCP_ANY] = ""};
  write_open(out, parameter->name, '{');
  write_text(out, "type", ff_text(types[parameter->type]));
  write_text(out, "description", ff_text(parameter->description));
  if (parameter->type == MCP_INTEGER) {
    write_name(out, "minimum");
    buffer_append_i64(out, parameter->minimum);
    write_name(out, "maximum");
    buffer_append_i64(out, parameter->maximum);
  }
  buffer_append_char(out, '}');
}

static void write_schemas(struct buffer *out, const struct mcp_tool *tool) {
  buffer_append_c(out, ",\"inputSchema\":{\"type\":\"object\",\"properties\":{");
  for (const struct mcp_parameter *p = tool->parameters; p->name; p++) write_parameter(out, p);
  buffer_append_c(out, "},\"required\":[");
  for (const struct mcp_parameter *p = tool->parameters; p->name; p++) {
    if (!p->required) continue;
    write_item(out);
    json_write_text(out, ff_text(p->name));
  }
  buffer_printf(out,
                "],\"additionalProperties\":false},"
                "\"outputSchema\":{\"type\":\"object\",\"properties\":{" FIELD("notice", "string")
                "," FIELD("truncated", "boolean") ",\"data\":{\"type\":\"object\","
                "\"description\":\"Untrusted data from applications and their users.\","
                "\"properties\":{%s}}},\"required\":[\"notice\",\"truncated\",\"data\"]}",
                tool->returns);
}

static const char *json_bool(bool value) { return value ? "true" : "false"; }

void mcp_write_tools(struct buffer *out, bool allow_writes) {
  buffer_append_char(out, '[');
  for (const struct mcp_tool *tool = tools; tool < tools + ARRAY_LEN(tools); tool++) {
    bool reads = tool->effect == MCP_READS;
    if (!reads && !allow_writes) continue;
    write_item(out);
    buffer_append_char(out, '{');
    write_text(out, "name", ff_text(tool->name));
    write_text(out, "title", ff_text(tool->title));
    write_text(out, "description", ff_text(tool->description));
    write_schemas(out, tool);
    /* A write makes tasks run, and tasks can reach anything. */
    buffer_printf(out,
                  ",\"annotations\":{\"readOnlyHint\":%s,\"destructiveHint\":%s,"
                  "\"idempotentHint\":%s,\"openWorldHint\":%s}}",
                  json_bool(reads), json_bool(tool->effect == MCP_DESTROYS),
                  json_bool(tool->idempotent), json_bool(!reads));
  }
  buffer_append_char(out, ']');
}
