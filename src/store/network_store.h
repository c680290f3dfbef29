/*
 * The part of opening a store that PostgreSQL and Valkey share.
 */
#ifndef STORE_NETWORK_STORE_H
#define STORE_NETWORK_STORE_H

#include "store/store.h"

static inline void network_store_init(struct store *store, const struct store_vtable *vtable,
                                      enum ff_backend backend, uint32_t writers,
                                      const struct store_options *options) {
  store->vtable = vtable;
  store->traits = (struct store_traits){.backend = backend,
                                        .writers = writers,
                                        .shared = true,
                                        .remote = true,
                                        .recalls = true,
                                        .raised_format = RECORD_OLDEST, /* until it is read */
                                        .newest_generation = RECORD_FORMAT};
  store_time_open(&store->time, options);
}

#endif
