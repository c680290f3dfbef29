/*
 * See children.h.
 */
#include "children.h"

#include "cli/args.h"
#include "out.h"

#include <stdlib.h>
#include <string.h>

enum { CACHED_PARENTS = 16 };

struct child {
  struct ff_id id;
  char *name, *key;
};

struct parent {
  char id[FF_ID_MAX];
  struct child *children;
  size_t count;
};

static char *copy_text(struct ff_str text) { return cli_copy(text.ptr, text.len); }

static void read_children(const struct cli *cli, const char *id, struct parent *parent) {
  struct ff_list_steps_args args = FF_ARGS(list_steps);
  struct ff_list_steps_result page, previous = {0};
  for (size_t i = 0; i < parent->count; i++) {
    free(parent->children[i].name);
    free(parent->children[i].key);
  }
  parent->count = 0;
  snprintf(parent->id, sizeof parent->id, "%s", id);
  args.execution_id = ff_text(id);
  args.limit = 1000;
  args.omit = ff_text("results");
  while (ff_list_steps(cli->engine, &args, &page, NULL) == FF_OK) {
    ff_clear(&previous);
    previous = page;
    parent->children =
        cli_grow(parent->children, (parent->count + page.steps.count) * sizeof(struct child));
    for (size_t i = 0; i < page.steps.count; i++) {
      const struct ff_step *step = &page.steps.items[i];
      args.after_name = step->name;
      args.after_key = step->key;
      if (step->child_execution_id.text[0])
        parent->children[parent->count++] =
            (struct child){step->child_execution_id, copy_text(step->name), copy_text(step->key)};
    }
    if (!page.more) break;
  }
  ff_clear(&previous);
}

static const struct child *find_child(const struct parent *parent, const char *id) {
  for (size_t i = 0; i < parent->count; i++)
    if (strcmp(parent->children[i].id.text, id) == 0) return &parent->children[i];
  return NULL;
}

/* Siblings are usually listed together, so a small cache saves a read of the parent for each row.
 * A miss reads the parent again, because --watch can show children that started since. */
static const struct child *describe_child(const struct cli *cli, const char *parent,
                                          const char *id) {
  static struct parent cache[CACHED_PARENTS];
  static size_t next;
  size_t at = 0;
  while (at < CACHED_PARENTS && strcmp(cache[at].id, parent) != 0) at++;
  if (at == CACHED_PARENTS) at = next++ % CACHED_PARENTS;
  if (!find_child(&cache[at], id)) read_children(cli, parent, &cache[at]);
  return find_child(&cache[at], id);
}

const char *cli_run_label(const struct cli *cli, const char *id, struct ff_str key,
                          const char *parent, char *out, size_t out_size) {
  const struct child *child = !key.len && *parent ? describe_child(cli, parent, id) : NULL;
  if (!child) return cli_line(key, out, out_size);
  snprintf(out, out_size, "[%s]", *child->key ? child->key : child->name);
  return cli_clean(out);
}

struct ff_id cli_child_of_step(const struct cli *cli, const char *id, struct ff_str name,
                               struct ff_str key) {
  struct ff_read_step_args args = FF_ARGS(read_step);
  struct ff_read_step_result found;
  struct ff_id child = {0};
  args.execution_id = ff_text(id);
  args.name = name;
  args.key = key;
  if (ff_read_step(cli->engine, &args, &found, NULL) != FF_OK) return child;
  child = found.step.child_execution_id;
  ff_clear(&found);
  return child;
}
