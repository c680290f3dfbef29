/*
 * The live workers that have registered tasks, and the definitions that they have.
 */
#ifndef OP_TASK_ROSTER_H
#define OP_TASK_ROSTER_H

#include "op/execution/execution.h"

struct roster_entry {
  const struct worker *worker;
  struct ff_strs tasks; /* the lines of worker->tasks */
  uint32_t replicas;    /* of an entry in `versions`, how many workers it stands for */
};
struct roster {
  struct roster_entry *items;
  size_t count;
  /* The first of each group of workers with the same app and task definitions. A group may appear more than once. */
  struct roster_entry *versions;
  size_t version_count;
};

/* register_tasks uses the namespace without a name. */
static inline struct worker roster_key(struct ff_str instance) {
  return (struct worker){.namespace_ = TEXT_LIT(""), .worker_instance_id = instance};
}
void roster_declare(struct declare *);
/* Leaves out the worker named `without`, if that is present. There is room for one roster_add. */
enum ff_rc roster_load(struct tx *, struct ff_str without, struct roster *) MUST_USE;
/* The live workers without registered tasks instead, such as `ff work`. */
enum ff_rc roster_load_taskless(struct tx *, struct ff_str without, struct roster *) MUST_USE;
void roster_add(struct arena *, struct roster *, const struct worker *);
/* Absent if the worker doesn't define the task. */
struct ff_str roster_entry_definition(const struct roster_entry *, struct ff_str task);
/* Counts the workers with this definition of the task, or with any if `definition` is absent. */
uint32_t roster_count(const struct roster *, struct ff_str task, struct ff_str definition);
/* Reads one worker. *definition is absent if the worker is unknown or doesn't define the task. */
enum ff_rc roster_definition_of(struct tx *, struct ff_str instance, struct ff_str task,
                                struct ff_str *definition) MUST_USE;

static inline bool worker_uses_sdk(const struct worker *worker) {
  static const char *const prefixes[] = {"python/", "typescript/", "go/", "flowfabric-c/"};
  for (size_t i = 0; worker && i < ARRAY_LEN(prefixes); i++)
    if (text_starts_with(worker->sdk, prefixes[i])) return true;
  return false;
}

/* A worker that is not live counts as absent, even before its record is deleted. */
static inline bool worker_is_live(const struct worker *w, int64_t now) {
  return w && w->expires_at > now;
}

#endif
