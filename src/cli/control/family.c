/*
 * Families in a bulk retry: see family.h.
 */
#include "family.h"

#include "cli/args.h"
#include "cli/output/out.h"
#include "cli/output/style.h"

#include <stdlib.h>
#include <string.h>

/* Returns whether the table has the ID. Otherwise *slot is the free slot for it. */
static bool find_slot(const struct cli_family *family, const char *id, size_t *slot) {
  uint64_t hash = UINT64_C(14695981039346656037); /* FNV-1a */
  for (const char *at = id; *at; at++) hash = (hash ^ (uint8_t)*at) * UINT64_C(1099511628211);
  for (*slot = hash % family->slots.count;; *slot = (*slot + 1) % family->slots.count) {
    struct ff_id stored;
    cli_spool_get(&family->slots, *slot, &stored);
    if (!stored.text[0]) return false;
    if (strcmp(stored.text, id) == 0) return true;
  }
}

void cli_family_init(struct cli_family *family, const struct cli_spool *ids) {
  if (ids->count < 2) return;
  family->slots.record_size = sizeof(struct ff_id);
  cli_spool_extend(&family->slots, 2 * ids->count + 1);
  for (size_t i = 0; i < ids->count; i++) {
    struct ff_id id;
    size_t slot = 0;
    cli_spool_get(ids, i, &id);
    if (!find_slot(family, cli_plain_ids(id.text), &slot)) cli_spool_set(&family->slots, slot, &id);
  }
}

void cli_family_fini(struct cli_family *family) { cli_spool_fini(&family->slots); }

/* Replaces the ID of a run with its parent's ID, or with an empty string. */
static enum ff_rc read_parent(struct ff_engine *engine, char id[FF_ID_MAX], bool *has_completed,
                              struct ff_error *error) {
  const struct ff_str names[] = {ff_text("parent_execution_id"), ff_text("public_state")};
  struct ff_read_exec_core_fields_args args = FF_ARGS(read_exec_core_fields);
  struct ff_read_exec_core_fields_result read;
  char partition[32], state[32];
  bool braces = strncmp(id, "{fp:", 4) == 0;
  snprintf(partition, sizeof partition, "{fp:%lu}", strtoul(id + (braces ? 4 : 0), NULL, 10));
  args.partition = ff_text(partition);
  args.execution_id = ff_text(id);
  args.names = (struct ff_strs){names, 2};
  enum ff_rc rc = ff_read_exec_core_fields(engine, &args, &read, error);
  *id = '\0';
  if (rc == FF_VALIDATION) return FF_OK; /* the retry itself reports a malformed id */
  if (rc != FF_OK) return rc;
  if (read.fields.count == 2) { /* sorted by name */
    cli_str(read.fields.items[0].value, id, FF_ID_MAX);
    cli_str(read.fields.items[1].value, state, sizeof state);
    *has_completed = strcmp(state, "completed") == 0;
  }
  ff_clear(&read);
  return FF_OK;
}

enum ff_rc cli_family_covers(const struct cli_family *family, struct ff_engine *engine,
                             const char *id, bool fresh, bool *covered, struct ff_error *error) {
  char ancestor[FF_ID_MAX];
  bool has_completed = false;
  size_t slot = 0;
  *covered = false;
  if (!family->slots.count) return FF_OK;
  snprintf(ancestor, sizeof ancestor, "%s", id);
  do {
    enum ff_rc rc = read_parent(engine, ancestor, &has_completed, error);
    if (rc != FF_OK || !*ancestor) return rc;
    *covered = (fresh || !has_completed) && find_slot(family, cli_plain_ids(ancestor), &slot);
  } while (fresh && !*covered);
  return FF_OK;
}
