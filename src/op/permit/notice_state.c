/*
 * The stored state of a notice: see notice_state.h.
 */
#include "op/permit/notice_state.h"

#include "op/limit/limit.h"
#include "op/limit/permit.h"

static void read_format8(const struct tx *tx, struct notice_state *s) {
  const struct named_limit *l = s->format8_row;
  if (config_is_home(tx_config(tx))) permit_state_decode(l, &s->delivery, sizeof s->delivery);
  else permit_state_decode(l, &s->acknowledged, sizeof s->acknowledged);
  s->next_due_at = l->next_due_at;
}

static void write_format8(struct tx *tx, const struct notice_state *s) {
  struct named_limit *l = limit_edit(tx, s->name, s->format8_row);
  if (config_is_home(tx_config(tx))) permit_state_encode(tx, l, &s->delivery, sizeof s->delivery);
  else permit_state_encode(tx, l, &s->acknowledged, sizeof s->acknowledged);
  l->next_due_at = s->next_due_at;
}

/* Both rows exist if two engines created the notice while the store was being raised. Home then
 * sends it again to the recipients of both. */
static void read_row(struct notice_state *s) {
  struct ff_str sent_in = s->format8_row ? (struct ff_str){NULL, 0} : s->row->sent_in;
  limit_state_decode(sent_in, s->delivery.sent_in, sizeof s->delivery.sent_in);
  s->delivery.pending |= s->row->pending;
  s->acknowledged = s->row->acknowledged;
  if (s->row->next_due_at) notice_state_due_by(s, s->row->next_due_at);
}

static void write_row(struct tx *tx, const struct notice_state *s) {
  struct shard_notice key = {.name = s->name};
  struct shard_notice *row =
      s->row ? tx_edit_shard_notice(tx, s->row) : tx_insert_shard_notice(tx, &key);
  size_t sent_size = s->delivery.pending ? sizeof s->delivery.sent_in : 0;
  row->pending = (uint32_t)s->delivery.pending;
  row->sent_in = limit_state_encode(tx_arena(tx), s->delivery.sent_in, sent_size);
  row->acknowledged = s->acknowledged;
  row->next_due_at = s->next_due_at;
  if (s->format8_row) tx_delete_named_limit(tx, s->format8_row);
}

enum ff_rc notice_state_load(struct tx *tx, struct ff_str name, struct notice_state *s) {
  *s = (struct notice_state){.name = arena_text(tx_arena(tx), name)};
  enum ff_rc worst = tx_get_shard_notice(tx, &(struct shard_notice){.name = s->name}, &s->row);
  tx_note(tx_get_named_limit(tx, &(struct named_limit){.name = s->name}, &s->format8_row), &worst);
  TRY(worst);
  if (s->format8_row) read_format8(tx, s);
  if (s->row) read_row(s);
  return FF_OK;
}

void notice_state_save(struct tx *tx, const struct notice_state *s) {
  if (s->row || tx_has_feature(tx, FEATURE_shard_notices)) write_row(tx, s);
  else write_format8(tx, s);
}

void notice_state_delete(struct tx *tx, const struct notice_state *s) {
  if (s->row) tx_delete_shard_notice(tx, s->row);
  if (s->format8_row) tx_delete_named_limit(tx, s->format8_row);
}
