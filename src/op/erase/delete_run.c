/*
 * erase_run_page and end_erasure: delete a run that is marked as erased, and then its mark.
 */
#include "op/create/reused_id.h"
#include "op/erase/names.h"
#include "op/erase/purge.h"
#include "op/op.h"

static enum ff_rc erase_page(struct tx *tx, const void *args, const void *prep, void *result,
                             struct ff_error *e) {
  const struct erasure *key = ((const struct erase_run_page_args *)args)->key;
  const struct execution *x = NULL;
  (void)prep, (void)result, (void)e;
  TRY(tx_get_execution(tx, &(struct execution){.partition = key->partition, .id = key->id}, &x));
  if (!x || !x->erasing) return FF_OK;
  enum ff_rc worst = erased_run_forget_limits(tx, x);
  tx_note(reused_id_reserve_generations(tx, x), &worst);
  tx_note(execution_delete(tx, x, true), &worst);
  return worst;
}

const struct op_code op_code_erase_run_page = {.run = erase_page};

static enum ff_rc end_erasure(struct tx *tx, const void *args, const void *prep, void *result,
                              struct ff_error *e) {
  const struct erasure *listed = ((const struct end_erasure_args *)args)->key;
  const struct erasure *stored = NULL;
  (void)prep, (void)result, (void)e;
  TRY(tx_get_erasure(tx, listed, &stored));
  if (!stored) return FF_OK;
  bool was_repeated =
      stored->is_subject ? stored->subject.len > 0 : stored->head.version != listed->head.version;
  if (!was_repeated) tx_delete_erasure(tx, stored);
  return FF_OK;
}

const struct op_code op_code_end_erasure = {.run = end_erasure};
