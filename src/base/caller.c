/*
 * Allocates callers, and holds the current caller of each thread.
 */
#include "base/caller.h"

#include <stdatomic.h>
#include <stdlib.h>

struct counted_caller {
  struct caller caller;
  atomic_uint references;
  struct arena arena;
};

const struct caller caller_anonymous = {.actor = {"anonymous", sizeof "anonymous" - 1}};

static _Thread_local const struct caller *current;

static struct ff_strs copy_names(struct arena *arena, struct ff_strs names) {
  struct ff_str *items = ARENA_ARRAY(arena, struct ff_str, names.count + 1);
  for (size_t i = 0; i < names.count; i++) items[i] = arena_text(arena, names.items[i]);
  return (struct ff_strs){items, names.count};
}

const struct caller *caller_new(const struct caller *fields) {
  struct counted_caller *copy = heap_zalloc(sizeof *copy);
  struct arena *arena = &copy->arena;
  arena_init(arena);
  atomic_init(&copy->references, 1);
  struct name_limits *limits = ARENA_ARRAY(arena, struct name_limits, fields->limit_count + 1);
  for (size_t i = 0; i < fields->limit_count; i++) {
    limits[i].tasks = copy_names(arena, fields->limits[i].tasks);
    limits[i].queues = copy_names(arena, fields->limits[i].queues);
    limits[i].events = copy_names(arena, fields->limits[i].events);
  }
  copy->caller.actor = arena_text(arena, fields->actor);
  copy->caller.groups = copy_names(arena, fields->groups);
  copy->caller.limits = limits;
  copy->caller.limit_count = fields->limit_count;
  copy->caller.may_operate = fields->may_operate;
  return &copy->caller;
}

static struct counted_caller *counted(const struct caller *caller) {
  return caller == &caller_anonymous ? NULL : (struct counted_caller *)caller;
}

const struct caller *caller_retain(const struct caller *caller) {
  struct counted_caller *owner = counted(caller);
  if (owner) atomic_fetch_add_explicit(&owner->references, 1, memory_order_relaxed);
  return caller;
}

void caller_release(const struct caller *caller) {
  struct counted_caller *owner = counted(caller);
  if (!owner || atomic_fetch_sub(&owner->references, 1) > 1) return;
  arena_fini(&owner->arena);
  free(owner);
}

const struct caller *caller_current(void) { return current; }

const struct caller *caller_swap(const struct caller *caller) {
  const struct caller *previous = current;
  current = caller;
  return previous;
}

bool caller_in_group(const struct caller *caller, struct ff_str group) {
  for (size_t i = 0; caller && i < caller->groups.count; i++)
    if (text_equal(caller->groups.items[i], group)) return true;
  return false;
}
