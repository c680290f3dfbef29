/*
 * Distinguishes FlowFabric's views and indexes from those that users have added to a SQL store, which an upgrade must
 * not drop.
 */
#ifndef STORE_OWN_OBJECTS_H
#define STORE_OWN_OBJECTS_H

#include "record/record.h"

#include <string.h>

static inline bool store_is_own_view(const char *name) {
  if (strncmp(name, "v_", 2) != 0) return false;
  for (unsigned kind = 0; kind < RECORD_KIND_COUNT; kind++)
    if (strcmp(name + 2, record_infos[kind].name) == 0) return true;
  return false;
}

/* When you remove an index from indexes.def, add its name here so that migrations drop it. */
static const char *const store_retired_indexes[] = {"execution_lease_expired", "execution_offered"};

static inline bool store_is_own_index(const char *name) {
  for (unsigned index = 0; index < INDEX_COUNT; index++)
    if (strcmp(name, index_infos[index].name) == 0) return true;
  for (size_t i = 0; i < ARRAY_LEN(store_retired_indexes); i++)
    if (strcmp(name, store_retired_indexes[i]) == 0) return true;
  return false;
}

#endif
