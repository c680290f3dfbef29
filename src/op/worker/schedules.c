/*
 * The schedules of a task: see schedules.h.
 */
#include "op/worker/schedules.h"

#include "base/lines.h"
#include "op/schedule/schedule.h"
#include "op/worker/definition.h"

/* Leaves room for names that belong to other sources. */
enum { SLOTS_MAX = 2 * TASK_SCHEDULES_MAX, SPARE_SLOTS = 2 };

struct slot {
  struct ff_str name;
  struct schedule key;
  const struct schedule *stored;
  bool usable;        /* free, or one of this task's */
  struct ff_str line; /* what it is to hold; absent = nothing */
};

/* A name that would be too long is cut at a character boundary, and a hash keeps it unique. */
static struct ff_str slot_name(struct arena *arena, struct ff_str task, uint32_t index) {
  enum { SUFFIX_MAX_BYTES = 12 };
  char hash[9];
  if (!index) return task;
  if (task.len <= NAME_MAX_BYTES - SUFFIX_MAX_BYTES)
    return arena_printf(arena, TEXT_FMT "#%u", TEXT_ARG(task), index + 1);
  hash_xor8hex(task.ptr, task.len, hash);
  task.len = NAME_MAX_BYTES - SUFFIX_MAX_BYTES;
  while ((task.ptr[task.len] & 0xc0) == 0x80) task.len--;
  return arena_printf(arena, TEXT_FMT "-%s#%u", TEXT_ARG(task), hash, index + 1);
}

static enum ff_rc load_slot(struct tx *tx, struct ff_str task, uint32_t index, struct slot *slot) {
  *slot = (struct slot){.name = slot_name(tx_arena(tx), task, index)};
  slot->key =
      schedule_key(tx_arena(tx), tx_config(tx)->flow_partitions, (struct ff_str){0}, slot->name);
  TRY(tx_get_schedule(tx, &slot->key, &slot->stored));
  const struct schedule *s = slot->stored;
  slot->usable = !s || (schedule_belongs_to_task(s) && text_equal(s->execution_kind, task));
  return FF_OK;
}

static bool has_times(const struct schedule *s, struct ff_str line) {
  struct ff_pair times = line_pair(line);
  return s && text_equal(s->expression, times.key) && text_equal(s->zone, times.value);
}

static bool is_occupied(const struct slot *slot) {
  return slot->stored && !slot->stored->withdrawn_at;
}

enum slot_choice { SAME_TIMES, ANY_STORED, ANY_SLOT, SLOT_CHOICES };

static bool assign(struct slot *slots, uint32_t count, struct ff_str line,
                   enum slot_choice choice) {
  for (struct slot *slot = slots; slot < slots + count; slot++) {
    if (!slot->usable || slot->line.len) continue;
    if (choice == SAME_TIMES && !has_times(slot->stored, line)) continue;
    if (choice == ANY_STORED && !is_occupied(slot)) continue;
    slot->line = line;
    return true;
  }
  return false;
}

/* 0 if the engine has not computed it. The schedule scanner then does. */
static int64_t next_time(struct schedule_starts starts, struct ff_pair times) {
  for (size_t i = 0; i < starts.count; i++) {
    const struct ff_task_schedule *s = &starts.items[i].schedule;
    if (text_equal(s->cron, times.key) && text_equal(s->zone, times.value))
      return starts.items[i].next_at;
  }
  return 0;
}

static enum ff_rc store_slot(struct tx *tx, const struct registered_task *task,
                             const struct slot *slot, struct schedule_starts starts,
                             struct ff_error *e) {
  const struct op_code *code = &op_code_store_schedule;
  struct ff_pair times = line_pair(slot->line);
  struct ff_put_schedule_args put = {.size = sizeof put,
                                     .name = slot->name,
                                     .expression = times.key,
                                     .zone = times.value,
                                     .lane_id = task->lane_id,
                                     .execution_kind = task->name,
                                     .input_payload = {"{}", 2},
                                     .payload_encoding = TEXT_LIT("json"),
                                     .source = TEXT_LIT("task")};
  struct store_schedule_args args = {sizeof args, &put, next_time(starts, times), 1};
  struct store_schedule_result result = {0};
  const struct schedule *stored;
  void *prep = arena_zalloc(tx_arena(tx), code->prep_size);
  TRY(code->prepare(tx_config(tx), &args, prep, tx_arena(tx), e));
  TRY(code->run(tx, &args, prep, &result, e));
  TRY(tx_get_schedule(tx, &slot->key, &stored));
  if (stored->orphaned != task->orphaned) tx_edit_schedule(tx, stored)->orphaned = task->orphaned;
  return FF_OK;
}

/* Returns whether the schedule stays in its slot as withdrawn. */
static bool withdraw_schedule(struct tx *tx, const struct schedule *stored, bool is_fallback,
                              struct schedule_changes *changes) {
  int64_t now = tx_clock(tx, tx_now(tx));
  if (stored->withdrawn_at) return schedule_can_return(stored, now);
  if (!is_fallback) return false;
  struct schedule *s = tx_edit_schedule(tx, stored);
  s->withdrawn_at = now;
  schedule_settle(s, false, now);
  changes->withdrawn = lines_prepend(tx_arena(tx), changes->withdrawn, s->name);
  return true;
}

enum ff_rc schedules_mark_substitutes(struct tx *tx, const struct schedule_changes *changes) {
  if (!changes->has_added) return FF_OK;
  for (struct ff_str rest = changes->withdrawn, name; lines_next(&rest, &name);) {
    struct slot slot;
    TRY(load_slot(tx, name, 0, &slot));
    if (slot.stored) tx_edit_schedule(tx, slot.stored)->had_substitute = 1;
  }
  return FF_OK;
}

enum ff_rc schedules_follow(struct tx *tx, struct registered_task *task, struct ff_str wanted,
                            struct schedule_starts starts, bool is_fallback,
                            struct schedule_changes *changes, struct ff_error *e) {
  struct ff_strs lines = lines_split(tx_arena(tx), wanted);
  struct slot slots[SLOTS_MAX];
  bool placed[TASK_SCHEDULES_MAX] = {false};
  enum ff_rc worst = FF_OK;
  if (lines.count > TASK_SCHEDULES_MAX) lines.count = TASK_SCHEDULES_MAX;
  /* The first name is always looked at, because the released Python SDK may have used it. */
  uint32_t count = lines.count ? (uint32_t)lines.count + SPARE_SLOTS : 1;
  if (count < task->schedule_slots) count = task->schedule_slots;
  if (count > SLOTS_MAX) count = SLOTS_MAX;
  for (uint32_t i = 0; i < count; i++) tx_note(load_slot(tx, task->name, i, &slots[i]), &worst);
  TRY(worst);
  for (enum slot_choice choice = SAME_TIMES; choice < SLOT_CHOICES; choice++)
    for (size_t i = 0; i < lines.count; i++)
      placed[i] = placed[i] || assign(slots, count, lines.items[i], choice);
  task->schedule_slots = 0;
  for (uint32_t i = 0; i < count; i++) {
    if (slots[i].line.len) {
      changes->has_added |= !is_occupied(&slots[i]);
      tx_note(store_slot(tx, task, &slots[i], starts, e), &worst);
      task->schedule_slots = i + 1;
    } else if (slots[i].usable && slots[i].stored) {
      if (withdraw_schedule(tx, slots[i].stored, is_fallback, changes))
        task->schedule_slots = i + 1;
      else tx_delete_schedule(tx, slots[i].stored);
    }
  }
  return worst;
}
