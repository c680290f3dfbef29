/*
 * Adds an audit entry to the changes that an operation has staged, so that both commit or neither.
 */
#include "op/access/access.h"
#include "op/audit/audit.h"
#include "op/execution/execution.h"
#include "op/tx/overlay_impl.h"

/* The entry must not add a partition to a commit that has one. */
static uint16_t partition_of_change(const struct tx *tx) {
  for (uint32_t i = 0; i < tx->staged.count; i++) {
    const struct slot *slot = tx->staged.items[i];
    const struct record_info *info = &record_infos[slot->kind];
    const char *record = slot->staged ? slot->staged : slot->current;
    uint16_t partition = 0;
    if (info->tag != RECORD_TAG_FP || !record) continue;
    memcpy(&partition, record + info->partition_offset, sizeof partition);
    return partition;
  }
  return 0;
}

/* The arguments of a plain signal don't show that it has answered a question. */
static void add_staged_answer(const struct tx *tx, struct audit_action *action) {
  uint32_t position = 0;
  for (const struct step *s = NULL; (s = tx_next_staged(tx, RECORD_KIND_step, &position));)
    if (s->answered_at && s->state == FF_step_state_done) audit_add_answer(action, s->result);
}

/* Entries are listed by ID. tx_mint_uuid adds the operation's earlier IDs to its sequence number, which would sort the
 * entry after that of the next operation in the same millisecond. */
static struct uuid new_entry_id(struct tx *tx) {
  uint64_t sequence = tx->run->sequence & 0x3ffffff;
  uint64_t position = tx->minted++ & 0xffff;
  uint64_t low = (sequence & 0x3fff) << 48 | position << 32 | (uint32_t)tx_random(tx);
  return uuid_v7(tx_now(tx), (uint16_t)(sequence >> 14), low);
}

enum ff_rc audit_record(struct tx *tx, const struct audit_action *described, const void *result) {
  if (tx_config(tx)->audit_is_off || (!tx->staged.count && !tx->events.count)) return FF_OK;
  struct audit_action action = *described;
  struct audit_entry key = {.partition = partition_of_change(tx), .id = new_entry_id(tx)};
  struct arena *arena = tx_arena(tx);
  if (action.shared_id) {
    const struct audit_entry *staged = NULL;
    key.id = uuid_v7(tx_now(tx), 0, action.shared_id);
    TRY(tx_get_audit_entry(tx, &key, &staged));
    if (staged) return FF_OK;
  }
  bool is_answer = tx->run->code == op_infos[OP_answer_approval].code;
  const struct op_info *info = &op_infos[is_answer ? OP_answer_approval : action.op];
  /* The result of a composite's internal step has no field table. */
  if (result && tx->run->code == info->code) audit_add_result(&action, info->result, result, arena);
  if (action.op == OP_send_signal) add_staged_answer(tx, &action);

  struct audit_entry *entry = tx_insert_new_audit_entry(tx, &key);
  entry->recorded_at = tx_now(tx);
  entry->actor = tx_actor(tx);
  entry->operation = ff_text(op_infos[action.op].name);
  entry->subject = audit_subject(&action, arena);
  entry->run_partition = action.run.partition;
  entry->run_id = action.run.uuid;
  entry->details = tags_encode(arena, (struct ff_pairs){action.details, action.detail_count});
  return FF_OK;
}
