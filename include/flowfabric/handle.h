/*
 * The worker's proof of ownership: a plain value to keep, copy, store and hand back.
 */
#ifndef FLOWFABRIC_HANDLE_H
#define FLOWFABRIC_HANDLE_H

#include "flowfabric/base.h"

#ifdef __cplusplus
extern "C" {
#endif

#define FF_HANDLE_OPAQUE_MAX 508

/* A cookie: clients never look inside. kind is an enum ff_handle_kind, backend an enum ff_backend;
 * len 0 means absent. */
struct ff_handle {
  uint8_t backend;
  uint8_t kind;
  uint16_t len;
  uint8_t opaque[FF_HANDLE_OPAQUE_MAX];
};

/* The proof of ownership as single values: all three or none (ID-14, HD-7). lease_epoch 0 =
 * absent. */
struct ff_fence {
  struct ff_str lease_id;
  uint64_t lease_epoch;
  struct ff_str attempt_id;
};

/* The id of the handle's execution, for logs and traces; "" when it is no handle. Any thread. */
FF_API void ff_handle_execution(const struct ff_handle *handle, struct ff_id *out);

#ifdef __cplusplus
}
#endif
#endif
