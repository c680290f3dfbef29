/*
 * Reading a flow file: its members one after the other, every mistake named where it is.
 *
 * Nothing is submitted from here. What concerns several steps at once is in graph.c.
 */
#include "graph.h"

#include "cli/args.h"
#include "cli/run/place.h"
#include "base/text_file.h"
#include "cli/input/yaml.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

static struct ff_str shown(struct ff_str text) {
  return text.len > 64 ? (struct ff_str){text.ptr, 64} : text;
}

static bool unknown(struct run_reader *r, const struct json *member, const char *expected) {
  struct ff_str key = shown(member->key);
  return run_wrong(r, member->key_offset, "unknown field \"%.*s\"; expected %s", (int)key.len,
                   key.ptr, expected);
}

/* ---- scalars ---- */

/* The text of a value as it is written; YAML's plain words are texts to a shell. */
static bool take_text(struct run_reader *r, const struct json *v, const char *expected,
                      struct ff_str *out) {
  switch (v->type) {
  case JSON_TRUE: *out = (struct ff_str){"true", 4}; return true;
  case JSON_FALSE: *out = (struct ff_str){"false", 5}; return true;
  case JSON_NUMBER:
  case JSON_STRING: *out = v->text; break;
  default:
    return run_wrong(r, v->offset, "expected %s, got %s", expected, cli_json_type_name(v->type));
  }
  if (!memchr(out->ptr, 0, out->len)) return true;
  return run_wrong(r, v->offset, "expected %s, got a string that contains a NUL character",
                   expected);
}

static bool take_words(struct run_reader *r, const struct json *v, const char *expected,
                       struct ff_str *out) {
  if (!take_text(r, v, expected, out)) return false;
  for (size_t i = 0; i < out->len; i++)
    if (!strchr(" \t\r\n", out->ptr[i])) return true;
  return run_wrong(r, v->offset, "expected %s, got only whitespace", expected);
}

static bool check_variable(struct run_reader *r, const struct json *member) {
  bool ok = member->key.len > 0 && member->key.len <= 256;
  for (size_t i = 0; ok && i < member->key.len; i++) {
    char c = member->key.ptr[i];
    ok = c == '_' || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') ||
         (i && c >= '0' && c <= '9');
  }
  if (ok && member->key.len >= 3 && memcmp(member->key.ptr, "FF_", 3) == 0)
    return run_wrong(r, member->key_offset,
                     "variable names that start with FF_ are reserved; choose another name");
  struct ff_str key = shown(member->key);
  return ok || run_wrong(r, member->key_offset,
                         "expected a variable name (letters, digits and _), got \"%.*s\"",
                         (int)key.len, key.ptr);
}

static bool take_env(struct run_reader *r, const struct json *v, struct ff_pairs *out) {
  if (v->type != JSON_OBJECT) return run_wrong_type(r, v, "a mapping of NAME: VALUE");
  struct ff_pair *items = arena_zalloc(&r->file->arena, (v->count + 1) * sizeof(*items));
  size_t count = 0;
  for (const struct json *m = v->first; m; m = m->next) {
    if (!check_variable(r, m) || !take_text(r, m, "a string value", &items[count].value))
      continue;
    items[count++].key = m->key;
  }
  *out = (struct ff_pairs){items, count};
  return count == v->count;
}

/* ---- needs ---- */

static bool take_need(struct run_reader *r, struct flow_step *step, const struct json *v) {
  if (v->type != JSON_STRING && v->type != JSON_NUMBER)
    return run_wrong(r, v->offset, "\"needs\" expects step names, got %s",
                     cli_json_type_name(v->type));
  for (size_t i = 0; i < step->need_count; i++)
    if (step->needs[i].name.len == v->text.len &&
        memcmp(step->needs[i].name.ptr, v->text.ptr, v->text.len) == 0)
      return run_wrong(r, v->offset, "\"%.*s\" is listed twice in \"needs\"",
                       (int)shown(v->text).len, v->text.ptr);
  step->needs[step->need_count++] = (struct flow_need){.name = v->text, .offset = v->offset};
  return true;
}

static bool take_names(struct run_reader *r, struct flow_step *step, const struct json *v) {
  size_t room = v->type == JSON_ARRAY ? v->count : 1;
  step->needs = arena_zalloc(&r->file->arena, (room + 1) * sizeof(*step->needs));
  step->need_count = 0;
  if (v->type != JSON_ARRAY) return take_need(r, step, v);
  if (!v->count) return run_wrong(r, v->offset, "expected step names, got an empty list");
  bool ok = true;
  for (const struct json *m = v->first; m; m = m->next) ok = take_need(r, step, m) && ok;
  return ok;
}

static bool take_policy(struct run_reader *r, struct flow_step *step, const struct json *v) {
  static const char expected[] = "all_of, any_of, or quorum with of (and optionally cancel_rest)";
  const struct json *names = NULL, *quorum = NULL;
  bool ok = true;
  for (const struct json *m = v->first; m; m = m->next) {
    bool list = text_equal_c(m->key, "all_of") || text_equal_c(m->key, "any_of") ||
                text_equal_c(m->key, "of");
    if (list && names)
      ok = run_wrong(r, m->key_offset, "\"needs\" accepts only one of all_of, any_of and of");
    else if (list) {
      names = m;
      if (text_equal_c(m->key, "any_of")) step->policy = FLOW_ANY_OF;
      else if (text_equal_c(m->key, "of")) step->policy = FLOW_QUORUM;
    } else if (text_equal_c(m->key, "quorum")) {
      quorum = m;
      ok = run_take_integer(r, m, FLOW_MEMBERS_MAX, &step->quorum) && ok;
    } else if (text_equal_c(m->key, "cancel_rest")) {
      step->cancel_rest = m->type == JSON_TRUE;
      if (m->type != JSON_TRUE && m->type != JSON_FALSE)
        ok = run_wrong_type(r, m, "true or false");
    } else {
      ok = unknown(r, m, expected);
    }
  }
  if (!names) return run_wrong(r, v->offset, "\"needs\" expects %s", expected);
  if ((quorum != NULL) != (step->policy == FLOW_QUORUM))
    return run_wrong(r, v->offset,
                     "\"quorum\" and \"of\" must be used together, as in "
                     "{quorum: 2, of: [a, b, c]}");
  if (step->cancel_rest && step->policy == FLOW_ALL_OF)
    return run_wrong(r, v->offset,
                     "\"cancel_rest\" requires any_of or quorum, because all_of needs every step");
  return take_names(r, step, names) && ok;
}

static bool take_needs(struct run_reader *r, struct flow_step *step, const struct json *v) {
  step->needs_offset = v->offset;
  return v->type == JSON_OBJECT ? take_policy(r, step, v) : take_names(r, step, v);
}

/* ---- matrix ---- */

static bool take_matrix(struct run_reader *r, struct flow_step *step, const struct json *v) {
  struct ff_str text;
  if (v->type != JSON_OBJECT || !v->count)
    return run_wrong_type(r, v, "a mapping of NAME: [VALUE, ...]");
  bool ok = true;
  size_t count = 1;
  for (const struct json *m = v->first; m; m = m->next) {
    ok = check_variable(r, m) && ok;
    if (m->type != JSON_ARRAY || !m->count)
      ok = run_wrong_type(r, m, "a list of at least one value");
    for (const struct json *value = m->first; value; value = value->next)
      ok = take_text(r, value, "a string as a matrix value", &text) && ok;
    count = count * (m->count ? m->count : 1);
    if (count > FLOW_MEMBERS_MAX)
      return run_wrong(r, m->key_offset, "the matrix has more than %d combinations",
                       FLOW_MEMBERS_MAX);
  }
  if (ok) step->matrix = v;
  return ok;
}

/* ---- a step ---- */

static bool take_member(struct run_reader *r, struct flow_step *step, const struct json *m) {
  if (text_equal_c(m->key, "run"))
    return take_words(r, m, "a shell command", &step->run) &&
           (m->type != JSON_STRING || run_check_shell(r, m));
  if (text_equal_c(m->key, "approve"))
    return take_words(r, m, "the question to ask", &step->approve);
  if (text_equal_c(m->key, "approvals"))
    return run_take_integer(r, m, 100, &step->approvals) &&
           (step->approvals || run_wrong(r, m->offset,
                                         "\"approvals\" expects a number from 1 to 100, got 0"));
  if (text_equal_c(m->key, "needs")) return take_needs(r, step, m);
  if (text_equal_c(m->key, "matrix")) return take_matrix(r, step, m);
  if (text_equal_c(m->key, "env")) return take_env(r, m, &step->env);
  if (text_equal_c(m->key, "retries"))
    return run_take_integer(r, m, RUN_RETRIES_MAX, &step->job.retries);
  if (text_equal_c(m->key, "timeout")) return run_take_timeout(r, &step->job, m);
  if (text_equal_c(m->key, "priority")) return run_take_integer(r, m, 9000, &step->job.priority);
  if (text_equal_c(m->key, "queue") || text_equal_c(m->key, "lane"))
    return run_take_lane(r, &step->job, m);
  if (text_equal_c(m->key, "capabilities")) return run_take_capabilities(r, &step->job, m);
  if (text_equal_c(m->key, "limits")) return run_take_limits(r, &step->job, m);
  if (text_equal_c(m->key, "share")) return run_take_share(r, &step->job, m);
  return unknown(r, m,
                 "run, approve, approvals, needs, matrix, env, retries, timeout, priority, "
                 "queue, capabilities, limits or share");
}

/* A name is a file name too, of the results others read. */
static bool check_name(struct run_reader *r, const struct json *m) {
  bool ok = m->key.len > 0 && m->key.len <= FLOW_NAME_MAX && !strchr(".-", m->key.ptr[0]);
  for (size_t i = 0; ok && i < m->key.len; i++) {
    char c = m->key.ptr[i];
    ok = (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') ||
         (c && strchr("_-.", c));
  }
  struct ff_str key = shown(m->key);
  return ok || run_wrong(r, m->key_offset,
                         "expected a step name of 1 to %d letters, digits, '_', '-' or '.' that "
                         "does not start with '-' or '.', got \"%.*s\"",
                         FLOW_NAME_MAX, (int)key.len, key.ptr);
}

static void take_step(struct run_reader *r, struct flow_step *step, const struct json *v) {
  check_name(r, v);
  step->name = v->key;
  step->offset = v->key_offset;
  if (v->type != JSON_OBJECT) {
    run_wrong_type(r, v, "a mapping with run or approve");
    return;
  }
  size_t errors = r->errors;
  for (const struct json *m = v->first; m; m = m->next) take_member(r, step, m);
  if (r->errors != errors) return;
  if (!step->run.ptr && !step->approve.ptr)
    run_wrong(r, v->offset, "step \"%.*s\" must have \"run\" or \"approve\"", (int)step->name.len,
              step->name.ptr);
  if (step->run.ptr && step->approve.ptr)
    run_wrong(r, v->offset,
              "a step cannot have both \"run\" and \"approve\"; move the approval to its own "
              "step and list that step in \"needs\"");
  if (!step->approve.ptr && step->approvals)
    run_wrong(r, v->offset, "\"approvals\" requires \"approve\" in the same step");
  for (const struct json *m = v->first; m; m = m->next)
    if (step->approve.ptr && text_equal_c(m->key, "env"))
      run_wrong(r, m->key_offset, "a step with \"approve\" cannot have \"env\"");
  if (!step->approvals) step->approvals = 1;
  if (step->approve.ptr && step->matrix)
    run_wrong(r, step->matrix->key_offset, "a step with \"approve\" cannot have \"matrix\"");
}

static void take_steps(struct run_reader *r, struct flow_plan *plan, const struct json *v,
                       const struct run_job *usual) {
  if (v->type != JSON_OBJECT || !v->count) {
    run_wrong_type(r, v, "a mapping of NAME: {run: COMMAND}");
    return;
  }
  plan->steps = arena_zalloc(&r->file->arena, v->count * sizeof(*plan->steps));
  for (const struct json *m = v->first; m; m = m->next) {
    struct flow_step *step = &plan->steps[plan->step_count++];
    step->job = *usual;
    take_step(r, step, m);
  }
}

void flow_file_read(struct run_reader *r, bool json, struct flow_plan *plan) {
  struct json_error error = {0};
  struct run_job usual = {.retries = -1};
  const struct json *steps = NULL;
  const struct json *root = json ? cli_json_parse(&r->file->arena, r->text, r->len, &error)
                               : cli_yaml_parse(&r->file->arena, r->text, r->len, &error);
  *plan = (struct flow_plan){0};
  if (!root) {
    run_wrong(r, error.offset, "%s", error.message);
    return;
  }
  if (root->type != JSON_OBJECT) {
    run_wrong(r, root->offset, "expected a mapping with \"steps\", got %s",
              cli_json_type_name(root->type));
    return;
  }
  for (const struct json *m = root->first; m; m = m->next) {
    if (text_equal_c(m->key, "steps")) steps = m;
    else if (text_equal_c(m->key, "name")) take_words(r, m, "a name for the flow", &plan->name);
    else if (text_equal_c(m->key, "env")) take_env(r, m, &plan->env);
    else if (text_equal_c(m->key, "retries"))
      run_take_integer(r, m, RUN_RETRIES_MAX, &usual.retries);
    else if (text_equal_c(m->key, "timeout")) run_take_timeout(r, &usual, m);
    else unknown(r, m, "name, env, retries, timeout or steps");
  }
  if (plan->name.len > 200) run_wrong(r, 0, "the flow's name is longer than 200 bytes");
  if (steps) take_steps(r, plan, steps, &usual);
  else run_wrong(r, root->offset, "the required field \"steps\" is missing");
  flow_graph_check(r, plan);
  if (!r->errors) flow_graph_expand(r, plan);
}

static bool is_json(const char *name) {
  size_t len = strlen(name);
  return len > 5 && strcmp(name + len - 5, ".json") == 0;
}

int flow_file_load(struct cli *cli, const char *name, const char *key, struct run_file *file,
                   struct flow_plan *plan) {
  *file = (struct run_file){.name = name};
  int code = run_file_resolve(cli, name, &file->path);
  if (code != CLI_OK) return code;
  if (!cli_read_file(file->path, FLOW_FILE_MAX, &file->data, &file->size))
    return cli_error(CLI_USAGE, "config: cannot read %s: %s", name,
                     errno == EFBIG ? "the file is larger than 1 MiB" : strerror(errno));
  file->known_path = run_place_find(cli, file->path, "flow", key);
  run_file_lanes(file, "flow", key);
  file->hash = run_hash(file->data, file->size);
  const char *problem = text_file_decode(&file->data, &file->size);
  if (problem) return cli_error(CLI_USAGE, "config: cannot read %s: %s", name, problem);
  struct run_reader reader = {.file = file, .text = file->data, .len = file->size};
  flow_file_read(&reader, is_json(name), plan);
  return run_reader_end(&reader);
}

/* A uuid of the form for values of one's own making (version 8). */
void flow_file_id(const struct run_file *file, const char *key, char out[37]) {
  char text[100];
  snprintf(text, sizeof(text), "+%016" PRIx64 "%016" PRIx64 "%016" PRIx64,
           run_hash(file->known_path, strlen(file->known_path)), file->hash,
           run_hash(key ? key : "", key ? strlen(key) : 0));
  uint64_t high = run_hash(text + 1, strlen(text + 1)), low = run_hash(text, strlen(text));
  snprintf(out, 37, "%08x-%04x-8%03x-%04x-%012" PRIx64, (unsigned)(high >> 32),
           (unsigned)(high >> 16 & 0xffff), (unsigned)(high & 0xfff),
           (unsigned)(0x8000 | (low >> 48 & 0x3fff)), low & 0xffffffffffff);
}
