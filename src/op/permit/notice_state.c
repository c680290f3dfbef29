/*
 * The stored state of a notice: see notice_state.h.
 */
#include "op/permit/notice_state.h"

#include "op/limit/limit.h"
#include "op/limit/permit.h"

enum ff_rc notice_state_load(struct tx *tx, struct ff_str name, struct notice_state *s) {
  *s = (struct notice_state){.name = arena_text(tx_arena(tx), name)};
  TRY(tx_get_shard_notice(tx, &(struct shard_notice){.name = s->name}, &s->row));
  if (!s->row) return FF_OK;
  limit_state_decode(s->row->sent_in, s->delivery.sent_in, sizeof s->delivery.sent_in);
  s->delivery.pending = s->row->pending;
  s->acknowledged = s->row->acknowledged;
  s->next_due_at = s->row->next_due_at;
  return FF_OK;
}

void notice_state_save(struct tx *tx, const struct notice_state *s) {
  struct shard_notice key = {.name = s->name};
  struct shard_notice *row =
      s->row ? tx_edit_shard_notice(tx, s->row) : tx_insert_shard_notice(tx, &key);
  size_t sent_size = s->delivery.pending ? sizeof s->delivery.sent_in : 0;
  row->pending = (uint32_t)s->delivery.pending;
  row->sent_in = limit_state_encode(tx_arena(tx), s->delivery.sent_in, sent_size);
  row->acknowledged = s->acknowledged;
  row->next_due_at = s->next_due_at;
}

void notice_state_delete(struct tx *tx, const struct notice_state *s) {
  if (s->row) tx_delete_shard_notice(tx, s->row);
}
