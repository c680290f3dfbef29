/*
 * Matches the lines of a crontab with stored schedules, so that a file that has moved doesn't run its commands twice.
 *
 * A schedule that is taken over keeps its name, and therefore its pause and its next time.
 */
#include "cli/operation.h"
#include "cli/output/out.h"
#include "crontab.h"

#include <string.h>

/* A stored schedule from a crontab whose name no line has. */
struct candidate {
  struct candidate *next;
  struct ff_str name, source, queue, expression, script;
  bool is_taken;
};

struct matching {
  struct ff_str source;
  struct ff_put_schedule_args *lines;
  bool *is_stored; /* for each line */
  size_t count;
  struct candidate *candidates;
};

/* In order of preference. */
enum match { OWN_LINE, OWN_COMMAND, LINE_OF_PATH, MATCH_COUNT };

static struct ff_str script_of(struct ff_bytes input) { return text_of(input.ptr, input.len); }

/* Omits the variables and the shell. */
static struct ff_str command_of(struct ff_str script) {
  const char *start = script.len ? memmem(script.ptr, script.len, " -c '", 5) : NULL;
  return start ? text_of(start, script.len - (size_t)(start - script.ptr)) : script;
}

static bool is_path(struct ff_str source) {
  return source.len &&
         (memchr(source.ptr, '/', source.len) || memchr(source.ptr, '\\', source.len));
}

static struct ff_str queue_or_default(struct ff_str queue) {
  return queue.len ? queue : ff_text("default");
}

static bool has_same_queue(const struct candidate *c, const struct ff_put_schedule_args *line) {
  return text_equal(queue_or_default(c->queue), queue_or_default(line->lane_id));
}

static bool has_same_command(const struct candidate *c, const struct ff_put_schedule_args *line) {
  return text_equal(command_of(c->script), command_of(script_of(line->input_payload)));
}

static bool matches(const struct candidate *c, const struct ff_put_schedule_args *line,
                    enum match match) {
  if (match == LINE_OF_PATH ? !is_path(c->source) : !text_equal(c->source, line->source))
    return false;
  if (match == OWN_COMMAND) return has_same_command(c, line);
  return has_same_queue(c, line) && text_equal(c->expression, line->expression) &&
         text_equal(c->script, script_of(line->input_payload));
}

static int note_schedule(struct cli *cli, struct arena *arena, struct matching *m,
                         const struct ff_schedule *s) {
  struct ff_get_schedule_args get = FF_ARGS(get_schedule);
  struct ff_get_schedule_result found;
  struct ff_error error = {0};
  for (size_t i = 0; i < m->count; i++) {
    if (!text_equal(m->lines[i].name, s->name)) continue;
    m->is_stored[i] = true;
    return CLI_OK;
  }
  get.namespace_ = s->namespace_;
  get.name = s->name;
  if (ff_get_schedule(cli->engine, &get, &found, &error) != FF_OK)
    return error.code == FF_CODE_schedule_not_found ? CLI_OK : cli_fail(cli, &error);
  struct candidate *c = arena_zalloc(arena, sizeof *c);
  *c = (struct candidate){.next = m->candidates,
                          .name = arena_text(arena, s->name),
                          .source = arena_text(arena, s->source),
                          .queue = arena_text(arena, s->lane_id),
                          .expression = arena_text(arena, s->expression),
                          .script = arena_text(arena, script_of(found.schedule.input_payload))};
  m->candidates = c;
  ff_clear(&found);
  return CLI_OK;
}

static int load_candidates(struct cli *cli, struct arena *arena, struct matching *m) {
  struct ff_list_schedules_args list = FF_ARGS(list_schedules);
  struct cli_pager pager = {cli, "list_schedules", "schedules", &list};
  int code = CLI_OK;
  list.omit = ff_text("dynamic");
  list.namespace_ = ff_text(cli->namespace_ ? cli->namespace_ : "");
  list.limit = 1000;
  for (const struct ff_schedule *s; (s = cli_pager_next(&pager));)
    if (code == CLI_OK && text_starts_with(s->name, "cron-") &&
        text_equal(s->execution_kind, m->lines[0].execution_kind))
      code = note_schedule(cli, arena, m, s);
  int listed = cli_pager_end(&pager);
  return code == CLI_OK ? listed : code;
}

static void take_over(struct matching *m, enum match match) {
  for (size_t i = 0; i < m->count; i++)
    for (struct candidate *c = m->candidates; c && !m->is_stored[i]; c = c->next) {
      if (c->is_taken || !matches(c, &m->lines[i], match)) continue;
      m->lines[i].name = c->name;
      m->is_stored[i] = c->is_taken = true;
    }
}

static void warn_if_duplicate(const struct matching *m, const struct candidate *c) {
  char name[300], source[300];
  if (c->is_taken || text_equal(c->source, m->source)) return;
  for (size_t i = 0; i < m->count; i++) {
    if (!has_same_queue(c, &m->lines[i]) || !has_same_command(c, &m->lines[i])) continue;
    cli_error(CLI_OK,
              "warning: a schedule from %s runs the same command as " TEXT_FMT
              ". If that is an earlier copy of this file, run `ff schedule delete %s`%s",
              cli_line(c->source, source, sizeof source), TEXT_ARG(m->lines[i].name),
              cli_line(c->name, name, sizeof name),
              is_path(m->source) ? ", and apply the file with --name from now on" : "");
    return;
  }
}

int crontab_match_stored(struct cli *cli, struct arena *arena, struct ff_str source,
                         struct ff_put_schedule_args *lines, size_t count) {
  if (!count) return CLI_OK;
  struct matching m = {source, lines, arena_zalloc(arena, count * sizeof(bool)), count, NULL};
  int code = load_candidates(cli, arena, &m);
  if (code != CLI_OK) return code;
  for (enum match match = OWN_LINE; match < MATCH_COUNT && !is_path(source); match++)
    take_over(&m, match);
  for (const struct candidate *c = m.candidates; c; c = c->next) warn_if_duplicate(&m, c);
  return CLI_OK;
}
