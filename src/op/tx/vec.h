/*
 * A growable array in an arena.
 */
#ifndef OP_TX_VEC_H
#define OP_TX_VEC_H

#include "base/base.h"

#define VEC(type)             \
  struct {                    \
    type *items;              \
    uint32_t count, capacity; \
  }
/* The old array stays allocated in the arena until the batch ends. */
#define VEC_PUSH(arena, vec, value)                                                    \
  do {                                                                                 \
    if ((vec).count == (vec).capacity) {                                               \
      uint32_t capacity_ = (vec).capacity ? (vec).capacity * 2 : 16;                   \
      void *grown_ = arena_alloc((arena), capacity_ * sizeof *(vec).items);            \
      if ((vec).count) memcpy(grown_, (vec).items, (vec).count * sizeof *(vec).items); \
      (vec).items = grown_;                                                            \
      (vec).capacity = capacity_;                                                      \
    }                                                                                  \
    (vec).items[(vec).count++] = (value);                                              \
  } while (0)

#endif
