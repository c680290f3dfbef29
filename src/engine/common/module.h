/*
 * A module is a part of the engine with private state. executor/modules.h lists them.
 *
 * Each engine allocates the state, filled with zeros, before it opens its store. It frees the state after its
 * threads have stopped and its store is closed. The module's header says which threads use the state.
 */
#ifndef ENGINE_COMMON_MODULE_H
#define ENGINE_COMMON_MODULE_H

#include <pthread.h>
#include <stddef.h>

struct module {
  size_t state_size;
  void (*init)(void *state); /* optional */
  void (*fini)(void *state); /* optional */
};

/* For a state whose first field is its mutex. */
static inline void module_init_lock(void *state) { pthread_mutex_init(state, NULL); }
static inline void module_fini_lock(void *state) { pthread_mutex_destroy(state); }

#endif
