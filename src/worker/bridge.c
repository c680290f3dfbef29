/*
 * From a webhook to a signal: who knocks must show the token of the waitpoint itself (WK-41).
 */
#include "base/error.h"
#include "base/hash/hmac.h"
#include "base/ids/ids.h"
#include "flowfabric/runtime.h"

#include <string.h>

/* `{fp:N}` of an execution id; what is none goes on as it is, and is refused as that. */
static struct ff_str partition_of(struct ff_str execution_id, char out[16]) {
  struct exec_id id;
  if (exec_id_parse(execution_id, "execution_id", UINT16_MAX + 1, &id, NULL) != FF_OK)
    return execution_id;
  snprintf(out, 16, "{fp:%u}", id.partition);
  return ff_text(out);
}

enum ff_rc ff_bridge_signal(struct ff_engine *engine, const struct ff_deliver_signal_args *args,
                            struct ff_deliver_signal_result *result, struct ff_error *error) {
  struct ff_read_waitpoint_token_args read = FF_ARGS(read_waitpoint_token);
  struct ff_read_waitpoint_token_result own;
  struct ff_str shown = args->waitpoint_token;
  char partition[16];
  read.partition = partition_of(args->execution_id, partition);
  read.waitpoint_id = args->waitpoint_id;
  TRY(ff_read_waitpoint_token(engine, &read, &own, error));
  bool known = own.token.len > 0;
  bool same = known && own.token.len == shown.len &&
              secret_equal(own.token.ptr, shown.ptr, shown.len);
  ff_clear(&own);
  if (!known) return error_set(error, FF_CODE_waitpoint_not_found, NULL);
  if (!same) return error_set(error, FF_CODE_invalid_token, NULL);
  return ff_deliver_signal(engine, args, result, error);
}
