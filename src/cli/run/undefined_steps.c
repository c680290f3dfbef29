/*
 * Recovers the definitions of steps that 0.6.0 stored: see versions.h.
 *
 * Such a run has its command but not its environment. Its flow's ID is a digest of the file, though. If putting the
 * stored commands back into the file reproduces that ID, nothing else was edited. Otherwise, only the user knows.
 */
#include "versions.h"

#include "cli/flow/build.h"

#include <string.h>

/* The command as a YAML block would have it, without its first indentation and last newline. */
static struct ff_str indent_command(struct arena *arena, struct ff_str command, size_t indent) {
  size_t size = command.len + 1, used = 0;
  for (size_t i = 0; i < command.len; i++) size += command.ptr[i] == '\n' ? indent : 0;
  char *out = arena_zalloc(arena, size);
  while (command.len && command.ptr[command.len - 1] == '\n') command.len--;
  for (size_t i = 0; i < command.len; i++) {
    out[used++] = command.ptr[i];
    if (command.ptr[i] != '\n' || command.ptr[i + 1] == '\n') continue;
    memset(out + used, ' ', indent);
    used += indent;
  }
  return text_of(out, used);
}

/* Leaves the text unchanged if the step's command is not written there literally. */
static struct ff_str restore_command(struct arena *arena, struct ff_str text,
                                     const struct flow_step *step, struct ff_str stored) {
  const char *end = text.ptr + text.len, *at = text.ptr + step->offset + step->name.len;
  const char *newline = step->run.len ? memchr(step->run.ptr, '\n', step->run.len) : NULL;
  size_t first_line = newline ? (size_t)(newline - step->run.ptr) : step->run.len, indent = 0;
  at = first_line && at < end ? memmem(at, (size_t)(end - at), "run", 3) : NULL;
  if (at) at = memmem(at + 3, (size_t)(end - at - 3), step->run.ptr, first_line);
  if (!at) return text;
  while (at - indent > text.ptr && *(at - indent - 1) == ' ') indent++;
  struct ff_str written = indent_command(arena, step->run, indent);
  if (!text_equal(text_cut(text_of(at, (size_t)(end - at)), written.len), written)) return text;
  struct ff_str restored = indent_command(arena, stored, indent);
  return arena_printf(arena, "%.*s" TEXT_FMT "%.*s", (int)(at - text.ptr), text.ptr,
                      TEXT_ARG(restored), (int)(end - at - (ptrdiff_t)written.len),
                      at + written.len);
}

static bool were_only_commands_edited(struct run *run, const struct ff_str *commands,
                                      const char *flow_id) {
  struct run_file restored = run->file;
  struct ff_str text = text_of(run->file.data, run->file.size);
  char id[sizeof run->flow_id];
  for (size_t i = run->plan->step_count; i-- > 0;) { /* backwards, so that the offsets stay valid */
    const struct flow_step *step = &run->plan->steps[i];
    struct ff_str stored = commands[step->first];
    if (!stored.len || text_equal(stored, run->file.jobs[step->first].command)) continue;
    text = restore_command(&run->file.arena, text, step, stored);
  }
  restored.hash = run_hash(text.ptr, text.len);
  flow_file_id(&restored, run->flow_key, id);
  return strcmp(id, flow_id) == 0;
}

static int read_command(struct run *run, const struct stored_step *s, struct ff_str *command) {
  struct ff_read_execution_context_args args = FF_ARGS(read_execution_context);
  struct ff_read_execution_context_result found;
  struct ff_error error = {0};
  args.execution_id = ff_text(s->id.text);
  if (ff_read_execution_context(run->cli->engine, &args, &found, &error) != FF_OK)
    return cli_fail_about(run->cli, s->id.text, &error);
  *command =
      arena_text(&run->file.arena, text_of(found.input_payload.ptr, found.input_payload.len));
  ff_clear(&found);
  return CLI_OK;
}

static int read_users_answer(struct run *run, const char *flow_id, bool *is_same) {
  struct ff_describe_flow_result found;
  char shown[PATH_MAX], url[2 * PATH_MAX];
  int code = cli_flow_find(run->cli, flow_id, &found);
  if (code != CLI_OK) return code;
  *is_same = text_equal_c(run_tag(found.flow.tags, "flow.env"), "same");
  bool is_changed = text_equal_c(run_tag(found.flow.tags, "flow.env"), "changed");
  ff_clear(&found);
  if (*is_same || is_changed) return CLI_OK;
  cli_quoted(cli_url_shown(run->cli, shown, sizeof shown), url, sizeof url);
  return cli_error(CLI_REFUSED,
                   "%s was edited, and the release that ran it didn't record the env of its "
                   "steps. If you changed no env, keep the completed steps with `ff flow tag %s "
                   "flow.env=same --url %s`. To repeat all steps, write flow.env=changed instead. "
                   "Then run the file again",
                   run->file.name, flow_id, url);
}

int flow_recover_definitions(struct run *run, struct stored_steps previous,
                             struct stored_step *const *earlier) {
  size_t count = run->file.job_count;
  struct ff_str *commands = ARENA_ARRAY(&run->file.arena, struct ff_str, count);
  bool *matches = ARENA_ARRAY(&run->file.arena, bool, count), could_keep = false, is_same = true;
  int code = CLI_OK;
  for (size_t i = 0; i < count && code == CLI_OK; i++) {
    const struct run_job *job = &run->file.jobs[i];
    if (!earlier[i] || earlier[i]->definition.len) continue;
    code = read_command(run, earlier[i], &commands[i]);
    struct ff_str needs = flow_needs_text(run, job->step);
    matches[i] = text_equal(commands[i], job->command) &&
                 (needs.len ? text_equal(earlier[i]->needs, needs) : !earlier[i]->needs.len);
    could_keep |= matches[i] && earlier[i]->is_completed;
  }
  if (code != CLI_OK || !could_keep) return code;
  if (!were_only_commands_edited(run, commands, previous.items->flow_id.text))
    code = read_users_answer(run, previous.items->flow_id.text, &is_same);
  for (size_t i = 0; i < count && code == CLI_OK && is_same; i++) {
    char definition[DEFINITION_SIZE];
    if (!matches[i]) continue;
    flow_step_definition(run, &run->file.jobs[i], definition);
    earlier[i]->definition = arena_text(&run->file.arena, ff_text(definition));
  }
  return code;
}
