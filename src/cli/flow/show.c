/*
 * ff flow show: steps by levels, each below what it needs, the members of a matrix as one.
 *
 * Names and needs are tags of the members, written by `ff flow run`; a flow of other making shows its members by id and
 * kind, below those that its edges say they need.
 */
#include "show.h"

#include "cli/args.h"
#include "cli/output/out.h"
#include "cli/output/reasons.h"
#include "cli/output/status.h"
#include "cli/output/style.h"
#include "cli/inspect/watch.h"
#include "cli/run/versions.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { SPARSE = 8 }; /* members among so many others are read one by one */
enum { WATCH_MS = 500, LEVEL_MAX = 40, NOT_BEGUN = FF_public_state_COUNT };

/* A step as it is shown: what its members have in common. */
struct row {
  struct ff_str name, needs; /* needs: names with a space between them */
  size_t needs_room;
  struct ff_str kind;        /* of a member without a name */
  size_t members, ended, active, failed;
  uint8_t state;        /* enum ff_public_state, or NOT_BEGUN */
  const char *status;   /* set only for people */
  int64_t started, completed;
  struct ff_id id;      /* of the member that says most: one that failed, asks, or runs */
  char detail[320];
  int level;            /* -1: not known yet */
  int deepest;          /* while it is found out: the level below the deepest need so far, */
  size_t need_at;       /* and where in `needs` the next one begins */
  size_t place;         /* in the order of the file */
};

struct graph {
  struct arena arena;
  struct row *rows;
  size_t count, capacity;
  uint32_t *places; /* 1 + the index of a row, by the hash of its name; a power of 2 */
  size_t place_count;
  char store[240]; /* " --url …" when that was given: hints need it, too */
  bool unnamed; /* some have no names: edges say what they need */
  int64_t until; /* so long the store is waited for; monotonic ms, 0 = not */
};

static struct ff_str keep(struct graph *g, struct ff_str text) {
  char *out = arena_zalloc(&g->arena, text.len + 1);
  if (text.len) memcpy(out, text.ptr, text.len);
  return (struct ff_str){out, text.len};
}

/* Where the row of that name is, or would be. Rows lie in the order they were made, until they are arranged. */
static uint32_t *place_of(const struct graph *g, const char *name, size_t len) {
  size_t at = run_hash(name, len) & (g->place_count - 1);
  for (; g->places[at]; at = (at + 1) & (g->place_count - 1)) {
    const struct ff_str *found = &g->rows[g->places[at] - 1].name;
    if (found->len == len && memcmp(found->ptr, name, len) == 0) break;
  }
  return &g->places[at];
}

static struct row *find(struct graph *g, const char *name, size_t len) {
  uint32_t index = g->count ? *place_of(g, name, len) : 0;
  return index ? &g->rows[index - 1] : NULL;
}

static void make_places(struct graph *g) {
  free(g->places);
  g->place_count = 2 * g->capacity;
  g->places = cli_alloc(g->place_count * sizeof(*g->places));
  memset(g->places, 0, g->place_count * sizeof(*g->places));
  for (size_t i = 0; i < g->count; i++)
    *place_of(g, g->rows[i].name.ptr, g->rows[i].name.len) = (uint32_t)i + 1;
}

static struct row *add_row(struct graph *g, struct ff_str name, struct ff_str needs) {
  if (g->count == g->capacity) {
    g->capacity = g->capacity ? g->capacity * 2 : 64;
    g->rows = cli_grow(g->rows, g->capacity * sizeof(*g->rows));
    make_places(g);
  }
  g->rows[g->count] = (struct row){.name = keep(g, name),
                                   .needs = keep(g, needs),
                                   .state = NOT_BEGUN,
                                   .level = -1,
                                   .place = g->count};
  uint32_t *place = place_of(g, name.ptr, name.len);
  if (!*place) *place = (uint32_t)g->count + 1;
  return &g->rows[g->count++];
}

static void graph_fini(struct graph *g) {
  free(g->rows);
  free(g->places);
  arena_fini(&g->arena);
}

/* ---- what a row says ---- */

/* The member people want to hear of first stands for all. */
static int weight(uint8_t state) {
  switch (state) {
  case FF_public_state_failed:
  case FF_public_state_expired: return 6;
  case FF_public_state_suspended: return 5;
  case FF_public_state_active: return 4;
  case FF_public_state_cancelled: return 3;
  case FF_public_state_completed: return 1;
  case FF_public_state_skipped: return 1;
  case NOT_BEGUN: return 0;
  default: return 2;
  }
}

static void explain(const struct graph *g, struct row *row, const struct ff_execution *e) {
  char text[300];
  struct ff_str reason = cli_reason(cli_run_reason(e));
  const char *line = reason.len ? memchr(reason.ptr, '\n', reason.len) : NULL;
  if (line) reason.len = (size_t)(line - reason.ptr);
  row->detail[0] = '\0';
  if (e->public_state == FF_public_state_suspended)
    snprintf(row->detail, sizeof(row->detail), "ff approve %s%s",
             cli_id(e->execution_id.text, (char[FF_ID_MAX]){0}), g->store);
  else if (e->lifecycle_phase == FF_lifecycle_phase_terminal &&
           e->public_state != FF_public_state_completed)
    snprintf(row->detail, sizeof(row->detail), "%s", cli_line(reason, text, sizeof(text)));
  else if (e->public_state == FF_public_state_delayed && e->retry_count)
    snprintf(row->detail, sizeof(row->detail), "tried %" PRIu32 " times", e->total_attempt_count);
}

static void add_member(struct graph *g, const struct ff_execution *e, size_t place) {
  struct ff_str name = run_tag(e->tags, TAG_STEP);
  bool named = name.len > 0;
  if (!named) name = ff_text(e->execution_id.text);
  const char *values = memchr(name.ptr, ' ', name.len);
  size_t len = values ? (size_t)(values - name.ptr) : name.len;
  struct row *row = find(g, name.ptr, len);
  if (!row) row = add_row(g, (struct ff_str){name.ptr, len}, run_tag(e->tags, TAG_NEEDS));
  if (!named) row->kind = keep(g, e->execution_kind), g->unnamed = true;
  if (!row->members || place < row->place) row->place = place;
  bool ended = e->lifecycle_phase == FF_lifecycle_phase_terminal;
  row->members++;
  row->ended += ended;
  row->active += e->public_state == FF_public_state_active;
  row->failed += weight(e->public_state) == 6;
  if (e->started_at && (!row->started || e->started_at < row->started))
    row->started = e->started_at;
  if (e->completed_at > row->completed) row->completed = e->completed_at;
  if (row->members > 1 && weight(e->public_state) <= weight(row->state)) return;
  row->state = e->public_state;
  row->id = e->execution_id;
  row->status = cli_status_word(e, NULL);
  explain(g, row, e);
}

/* ---- levels ---- */

/* The next name of `needs`; false at its end. */
static bool next_need(struct ff_str needs, size_t *at, struct ff_str *name) {
  if (*at >= needs.len) return false;
  const char *start = needs.ptr + *at, *space = memchr(start, ' ', needs.len - *at);
  *name = (struct ff_str){start, space ? (size_t)(space - start) : needs.len - *at};
  *at += name->len + 1;
  return true;
}

/* 1 + the deepest of what it needs. What could not be: a cycle ends at the row it began with. A chain may be as long as
 * the flow: `path` has room for all rows. */
static void find_level(struct graph *g, struct row *row, struct row **path) {
  size_t length = 0;
  struct ff_str name;
  if (row->level < 0) path[length++] = row;
  while (length) {
    row = path[length - 1];
    row->level = 0;
    if (next_need(row->needs, &row->need_at, &name)) {
      struct row *need = find(g, name.ptr, name.len);
      if (need && need->level < 0) path[length++] = need;
      else if (need && need->level >= row->deepest) row->deepest = need->level + 1;
      continue;
    }
    row->level = row->deepest;
    length--;
    if (length && row->level >= path[length - 1]->deepest)
      path[length - 1]->deepest = row->level + 1;
  }
}

/* "waits for a, b": what has not ended of what it needs. */
static void say_waiting(struct graph *g, struct row *row) {
  size_t used = 0;
  struct ff_str name;
  for (size_t at = 0; next_need(row->needs, &at, &name) && used + 80 < sizeof(row->detail);) {
    const struct row *need = find(g, name.ptr, name.len);
    if (need && need->state != NOT_BEGUN && need->ended == need->members) continue;
    used += (size_t)snprintf(row->detail + used, sizeof(row->detail) - used, "%s%.*s",
                             used                      ? ", "
                             : row->state == NOT_BEGUN ? "after "
                                                       : "waits for ",
                             name.len > 60 ? 60 : (int)name.len, name.ptr);
  }
}

static int by_level(const void *a, const void *b) {
  const struct row *x = a, *y = b;
  if (x->level != y->level) return x->level < y->level ? -1 : 1;
  return x->place < y->place ? -1 : x->place > y->place;
}

static void arrange(struct graph *g) {
  struct row **path = cli_alloc((g->count + 1) * sizeof(*path));
  for (size_t i = 0; i < g->count; i++) {
    struct row *row = &g->rows[i];
    find_level(g, row, path);
    if (row->state == NOT_BEGUN || row->state == FF_public_state_waiting_children)
      say_waiting(g, row);
  }
  free(path);
  if (g->count) qsort(g->rows, g->count, sizeof(*g->rows), by_level);
}

/* ---- printing ---- */

static const char *state_text(const struct row *row, char out[80]) {
  const char *word = row->state == NOT_BEGUN ? "-"
                     : row->status           ? row->status
                                             : ff_word(FF_WORD_public_state, row->state);
  if (row->members < 2 || row->state == NOT_BEGUN) return word;
  if (row->ended == row->members) snprintf(out, 80, "%s", word);
  else snprintf(out, 80, "%s, %zu of %zu finished", word, row->ended, row->members);
  return out;
}

static void print_table(const struct graph *g) {
  const char *const headings[] = {"STEP", "STATUS", "TIME", "DETAIL"};
  struct cli_table table;
  int64_t now = cli_now_ms();
  cli_table_init(&table, headings, CLI_COUNT(headings));
  for (size_t i = 0; i < g->count; i++) {
    const struct row *row = &g->rows[i];
    char name[300], kind[64], state[80], span[32] = "";
    int indent = row->level < LEVEL_MAX ? row->level * 2 : LEVEL_MAX * 2;
    int used = snprintf(name, sizeof(name), "%*s%.*s", indent, "", (int)row->name.len,
                        row->name.ptr);
    if (row->kind.len)
      snprintf(name + used, sizeof(name) - (size_t)used, " %s",
               cli_line(row->kind, kind, sizeof(kind)));
    if (row->members > 1) snprintf(name + used, sizeof(name) - (size_t)used, " x%zu", row->members);
    if (row->started)
      cli_span_text((row->ended == row->members ? row->completed : now) - row->started, span);
    const char *cells[] = {name, state_text(row, state), span[0] ? span : NULL,
                           row->detail[0] ? row->detail : NULL};
    cli_table_add(&table, cells);
  }
  cli_table_print(&table, stdout);
}

static void print_text(const char *name, struct ff_str text) {
  printf(",\"%s\":", name);
  cli_json_text(stdout, text.ptr, text.len);
}

static void print_json(const struct graph *g, const char *flow_id, const char *state) {
  printf("{\"flow_id\":%s%s%s,\"state\":\"%s\",\"steps\":[", flow_id ? "\"" : "",
         flow_id ? flow_id : "null", flow_id ? "\"" : "", state);
  for (size_t i = 0; i < g->count; i++) {
    const struct row *row = &g->rows[i];
    printf("%s{\"level\":%d", i ? "," : "", row->level);
    print_text("name", row->name);
    print_text("needs", row->needs);
    printf(",\"state\":\"%s\",\"members\":%zu,\"ended\":%zu,\"active\":%zu,\"failed\":%zu",
           row->state == NOT_BEGUN ? "not_begun"
                                              : ff_word(FF_WORD_public_state, row->state),
           row->members, row->ended, row->active, row->failed);
    printf(",\"started_at\":%" PRId64 ",\"completed_at\":%" PRId64 ",\"execution_id\":\"%s\"",
           row->started, row->completed, row->id.text);
    print_text("detail", ff_text(row->detail));
    putchar('}');
  }
  puts("]}");
}

/* Names may be any text. */
static void print_quoted(struct ff_str text) {
  char *name = cli_copy(text.ptr, text.len);
  putchar('"');
  for (const char *at = cli_clean(name); *at; at++) {
    if (*at == '"' || *at == '\\') putchar('\\');
    putchar(*at);
  }
  putchar('"');
  free(name);
}

static void print_dot(const struct graph *g) {
  static const char *const colors[] = {"gray", "darkgreen", "black", "gray", /* by weight */
                                       "blue", "orange",    "red"};
  puts("digraph flow {\n  rankdir=LR;\n  node [shape=box];");
  for (size_t i = 0; i < g->count; i++) {
    const struct row *row = &g->rows[i];
    char label[400], state[80], text[300];
    int used = snprintf(label, sizeof label, "%s", cli_line(row->kind.len ? row->kind : row->name,
                                                            text, sizeof text));
    if (row->members > 1)
      used += snprintf(label + used, sizeof label - (size_t)used, " x%zu", row->members);
    if (row->state != NOT_BEGUN)
      snprintf(label + used, sizeof label - (size_t)used, ": %s", state_text(row, state));
    fputs("  ", stdout);
    print_quoted(row->name);
    fputs(" [label=", stdout);
    print_quoted(ff_text(label));
    printf(", color=%s];\n", colors[weight(row->state)]);
  }
  for (size_t i = 0; i < g->count; i++) {
    struct ff_str name;
    for (size_t at = 0; next_need(g->rows[i].needs, &at, &name);) {
      fputs("  ", stdout);
      print_quoted(name);
      fputs(" -> ", stdout);
      print_quoted(g->rows[i].name);
      puts(";");
    }
  }
  puts("}");
}

static void print_data(const struct cli *cli, const struct graph *g, const char *flow_id,
                       const char *state) {
  if (cli->format == CLI_DOT) print_dot(g);
  else print_json(g, flow_id, state);
}

int cli_flow_show_plan(const struct cli *cli, const struct flow_plan *plan) {
  struct graph g = {0};
  for (size_t i = 0; i < plan->step_count; i++) {
    const struct flow_step *step = &plan->steps[i];
    char needs[4096] = "";
    size_t used = 0;
    for (size_t n = 0; n < step->need_count && used + FLOW_NAME_MAX + 2 < sizeof(needs); n++)
      used += (size_t)snprintf(needs + used, sizeof(needs) - used, "%s%.*s", n ? " " : "",
                               (int)step->needs[n].name.len, step->needs[n].name.ptr);
    add_row(&g, step->name, ff_text(needs))->members = step->count;
  }
  arrange(&g);
  if (cli->format == CLI_TABLE) print_table(&g);
  else print_data(cli, &g, NULL, "not_begun");
  graph_fini(&g);
  return CLI_OK;
}

/* ---- from the store ---- */

/* Where a page of executions begins that has this one first: the id right before it. */
static void id_before(const char *id, char out[FF_ID_MAX + 1]) {
  snprintf(out, FF_ID_MAX + 1, "%s", id);
  for (char *at = out + strlen(out); at-- > out && *at != ':';) {
    if (*at == '-') continue;
    bool borrows = *at == '0';
    *at = borrows ? 'f' : *at == 'a' ? '9' : (char)(*at - 1);
    if (!borrows) return;
  }
}

/* Members are listed in the order of their ids, and so are the executions of their partition: most come a thousand at a
 * time. *next: the first that is still to be read; *dense: it is worth while to go on so. */
static enum ff_rc add_page(struct cli *cli, struct graph *g, const struct ff_flow_members *members,
                           size_t *next, bool *dense, struct ff_error *error) {
  const char *first = members->items[*next].execution_id.text;
  struct ff_list_executions_args args = FF_ARGS(list_executions);
  struct ff_list_executions_result page;
  char cursor[FF_ID_MAX + 1];
  size_t found = 0;
  id_before(first, cursor);
  args.partition = (struct ff_str){first, strcspn(first, "}") + 1};
  args.cursor = ff_text(cursor);
  args.limit = (uint32_t)(members->count - *next);
  enum ff_rc rc = ff_list_executions(cli->engine, &args, &page, error);
  if (rc != FF_OK) return rc;
  for (size_t i = 0; i < page.executions.count && *next < members->count;) {
    const struct ff_flow_member *m = &members->items[*next];
    int order = strcmp(page.executions.items[i].execution_id.text, m->execution_id.text);
    if (order == 0) add_member(g, &page.executions.items[i], m->seq);
    found += order == 0;
    i += order <= 0;
    *next += order >= 0; /* one that is not among them is gone */
  }
  *dense = found * SPARSE > page.executions.count;
  if (!page.next_cursor.len) *next = members->count;
  ff_clear(&page);
  return FF_OK;
}

static enum ff_rc add_one(struct cli *cli, struct graph *g, const struct ff_flow_member *m,
                          struct ff_error *error) {
  struct ff_describe_execution_args args = FF_ARGS(describe_execution);
  struct ff_describe_execution_result found;
  args.execution_id = ff_text(m->execution_id.text);
  enum ff_rc rc = ff_describe_execution(cli->engine, &args, &found, error);
  if (rc != FF_OK) return rc;
  if (found.outcome == FF_outcome_ok) add_member(g, &found.execution, m->seq);
  ff_clear(&found);
  return FF_OK;
}

static enum ff_rc add_members(struct cli *cli, struct graph *g,
                              const struct ff_flow_members *members, struct ff_error *error) {
  bool dense = members->count > SPARSE;
  for (size_t next = 0; next < members->count;) {
    bool one = !dense;
    enum ff_rc rc = one ? add_one(cli, g, &members->items[next], error)
                        : add_page(cli, g, members, &next, &dense, error);
    if (rc != FF_OK && !cli_outlast(cli, g->until, error)) return rc;
    if (rc == FF_OK && one) next++;
  }
  return FF_OK;
}

static int read_members(struct cli *cli, const char *flow_id, struct graph *g) {
  struct ff_list_flow_members_args args = FF_ARGS(list_flow_members);
  struct ff_error error = {0};
  struct ff_id cursor = {{0}};
  args.flow_id = ff_text(flow_id);
  args.limit = 1000;
  do {
    struct ff_list_flow_members_result page;
    args.cursor = ff_text(cursor.text);
    while (ff_list_flow_members(cli->engine, &args, &page, &error) != FF_OK)
      if (!cli_outlast(cli, g->until, &error)) return cli_fail_about(cli, flow_id, &error);
    enum ff_rc rc = add_members(cli, g, &page.members, &error);
    cli_str(page.next_cursor, cursor.text, sizeof(cursor.text));
    ff_clear(&page);
    if (rc != FF_OK) return cli_fail_about(cli, flow_id, &error);
  } while (cursor.text[0]);
  return CLI_OK;
}

static void add_need(struct graph *g, const struct ff_edge *edge) {
  struct ff_str up = ff_text(edge->upstream_execution_id.text);
  struct ff_str down = ff_text(edge->downstream_execution_id.text);
  struct row *row = find(g, down.ptr, down.len);
  if (!row) return;
  if (row->needs.len + up.len + 1 > row->needs_room) {
    row->needs_room = 2 * (row->needs.len + up.len + 1);
    char *more = arena_zalloc(&g->arena, row->needs_room);
    if (row->needs.len) memcpy(more, row->needs.ptr, row->needs.len);
    row->needs.ptr = more;
  }
  char *end = (char *)row->needs.ptr + row->needs.len;
  if (row->needs.len) *end++ = ' ';
  memcpy(end, up.ptr, up.len);
  row->needs.len = (size_t)(end - row->needs.ptr) + up.len;
}

static int read_edges(struct cli *cli, const char *flow_id, struct graph *g) {
  struct ff_list_edges_args args = FF_ARGS(list_edges);
  struct ff_error error = {0};
  char cursor[300] = "";
  args.flow_id = ff_text(flow_id);
  do {
    struct ff_list_edges_result page;
    args.cursor = ff_text(cursor);
    while (ff_list_edges(cli->engine, &args, &page, &error) != FF_OK)
      if (!cli_outlast(cli, g->until, &error)) return cli_fail_about(cli, flow_id, &error);
    for (size_t i = 0; i < page.edges.count; i++) add_need(g, &page.edges.items[i]);
    cli_str(page.next_cursor, cursor, sizeof(cursor));
    ff_clear(&page);
  } while (cursor[0]);
  return CLI_OK;
}

/* One that is too long for a column is left out. */
static void name_store(const struct cli *cli, char *out, size_t size) {
  char url[4200], word[8400];
  if (cli->url_from == CLI_URL_DEFAULT) return;
  cli_quoted(cli_url_shown(cli, url, sizeof(url)), word, sizeof(word));
  if (strlen(word) + 8 < size) snprintf(out, size, " --url %.230s", word);
}

/* The members of a graph are sorted by ID. */
static int compare_with_member(const void *id, const void *member) {
  return strcmp(id, ((const struct ff_drawn_member *)member)->execution_id.text);
}

static bool needs_status(const struct row *row) {
  return row->state != FF_public_state_waiting_children && cli_state_is_ambiguous(row->state);
}

/* Pages of members have only states. Without the graph, a step shows the status that is nearest to its state. */
static void read_statuses(struct cli *cli, const char *flow_id, struct graph *g) {
  struct ff_read_flow_graph_result graph;
  bool is_needed = false;
  for (size_t i = 0; i < g->count; i++) is_needed |= needs_status(&g->rows[i]);
  if (!is_needed ||
      ff_read_flow_graph(cli->engine, FF_WITH(read_flow_graph, .flow_id = ff_text(flow_id)), &graph,
                         NULL) != FF_OK)
    return;
  for (struct row *row = g->rows; row < g->rows + g->count && graph.statuses.count; row++) {
    const struct ff_drawn_member *member =
        bsearch(row->id.text, graph.members.items, graph.statuses.count, sizeof *member,
                compare_with_member);
    if (!member || !needs_status(row) || !cli_state_is_ambiguous(member->public_state)) continue;
    int status =
        ff_word_parse(FF_WORD_run_status, graph.statuses.items[member - graph.members.items]);
    if (status > 0) row->status = ff_word(FF_WORD_run_status, status);
  }
  ff_clear(&graph);
}

/* The trait calls a flow completed even if a failure that was retried later has left steps skipped. */
static const char *state_of_file(const struct ff_flow *flow) {
  bool has_stranded_steps = flow->public_flow_state == FF_flow_public_state_completed &&
                            flow->members_skipped && !flow->members_cancelled_quorum;
  return ff_word(FF_WORD_flow_public_state,
                 has_stranded_steps ? FF_flow_public_state_failed : flow->public_flow_state);
}

/* One look; *over when nothing will change any more. until: how long to wait for a store that is away, 0 = not. */
static int show_once(struct cli *cli, const char *flow_id, bool redraw, int64_t until,
                     bool *over) {
  struct ff_describe_flow_args args = FF_ARGS(describe_flow);
  struct ff_describe_flow_result found;
  struct ff_error error = {0};
  struct graph g = {.until = until};
  char name[220];
  args.flow_id = ff_text(flow_id);
  name_store(cli, g.store, sizeof(g.store));
  while (ff_describe_flow(cli->engine, &args, &found, &error) != FF_OK)
    if (!cli_outlast(cli, until, &error)) return cli_fail_about(cli, flow_id, &error);
  int code = found.outcome == FF_outcome_none ? CLI_MISSING : read_members(cli, flow_id, &g);
  const char *state = g.unnamed ? ff_word(FF_WORD_flow_public_state, found.flow.public_flow_state)
                                : state_of_file(&found.flow);
  if (code == CLI_OK && g.unnamed) code = read_edges(cli, flow_id, &g);
  *over = found.flow.members_alive == 0;
  arrange(&g);
  if (code == CLI_OK && cli->format != CLI_TABLE) {
    print_data(cli, &g, flow_id, state);
  } else if (code == CLI_OK) {
    read_statuses(cli, flow_id, &g);
    if (redraw) fputs("\033[H\033[J", stdout);
    printf("%s  %s  %s\n", flow_id, cli_line(found.flow.flow_kind, name, sizeof(name)), state);
    print_table(&g);
  }
  fflush(stdout);
  ff_clear(&found);
  graph_fini(&g);
  return code;
}

int cli_flow_show(struct cli *cli, const char *flow_id, bool watch) {
  bool over = false, redraw = watch && cli->format == CLI_TABLE && isatty(STDOUT_FILENO);
  int64_t until = cli->timeout_ms < 0 ? INT64_MAX : cli_monotonic_ms() + cli->timeout_ms;
  for (;;) {
    int code = show_once(cli, flow_id, redraw, watch ? until : 0, &over);
    if (code != CLI_OK || !watch || over) return code;
    if (cli_monotonic_ms() >= until) return cli_error(CLI_UNREACHABLE,
                                                      "timeout: the flow has not finished yet");
    cli_sleep_ms(WATCH_MS);
  }
}
