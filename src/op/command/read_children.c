/*
 * The read_children command: lists the children of one step name with their inputs.
 *
 * A worker sends it if the inputs of a list differ from those of an earlier invocation, and then matches the items to
 * the children. The server can't do that itself, because inputs may be encrypted.
 */
#include "op/command/command.h"
#include "op/execution/erasing.h"
#include "op/invocation/history.h"
#include "op/retry/child_resume.h"
#include "op/step/dismissal.h"
#include "op/tx/vec.h"

enum { PAGE_CHILDREN = 1000, STEPS_EXPECTED = 64 };

struct child_place {
  struct ff_str key;
  struct uuid id;
};
typedef VEC(struct child_place) child_places;

static enum ff_rc check_name(struct command_check *check) {
  return step_check_name(check->args->name, check->args->key, check->e);
}

static enum ff_rc find_children_with_steps(struct tx *tx, const struct execution *parent,
                                           struct ff_str name, child_places *out) {
  struct step from = step_key_of(parent, name, TEXT_LIT(""));
  struct tx_scan scan;
  if (!parent->step_count) return FF_OK;
  TRY(tx_scan_open(tx, INDEX_step_by_execution, &from, true, STEPS_EXPECTED, &scan));
  for (;;) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct step *s = record;
    if (!s || s->generation != parent->generation || !text_equal(s->name, name)) return FF_OK;
    struct child_place place = {s->step_key, s->child_id};
    if (!uuid_is_nil(place.id)) VEC_PUSH(tx_arena(tx), *out, place);
  }
}

/* The generation of a child that resumes only with an equal input has the flag CHILD_CLEARED, so it doesn't match. */
static bool can_resume(const struct execution *run, const struct execution *parent,
                       struct ff_str name) {
  return uuid_equal(run->parent_id, parent->id) && run->created_at >= parent->created_at &&
         run->parent_generation == parent->generation && text_equal(run->parent_step, name) &&
         !run->replaced && !run->erasing;
}

/* A retry deletes the steps of unsuccessful children, so only the family's ID range leads to them. */
static enum ff_rc find_children_without_steps(struct tx *tx, const struct execution *parent,
                                              struct ff_str name, child_places *out) {
  struct execution from = {.partition = parent->partition};
  struct tx_scan scan;
  enum ff_rc worst = FF_OK;
  if (!parent->replay_count || !parent->child_count) return FF_OK;
  memcpy(from.id.b, parent->id.b, FAMILY_PREFIX_BYTES);
  TRY(tx_scan_open(tx, INDEX_execution_by_id, &from, true, STEPS_EXPECTED, &scan));
  for (;;) {
    const void *record = NULL;
    TRY(tx_scan_next(&scan, &record));
    const struct execution *run = record;
    if (!run || !family_has_same_prefix(run->id, parent->id)) return worst;
    if (!can_resume(run, parent, name)) continue;
    struct step key = step_key_of(parent, name, run->parent_key);
    struct child_place place = {key.step_key, run->id};
    const struct step *s = NULL;
    tx_note(tx_get_step(tx, &key, &s), &worst);
    if (!s) VEC_PUSH(tx_arena(tx), *out, place);
  }
}

static enum ff_rc view_child(struct history_reader *reader, uint16_t partition,
                             struct child_place place, struct started_child *out) {
  struct execution key = {.partition = partition, .id = place.id};
  const struct execution *child = NULL;
  *out = (struct started_child){.key = place.key, .is_input_unknown = true};
  TRY(tx_get_execution(reader->tx, &key, &child));
  if (!child || child->erasing) return FF_OK;
  out->task = child->execution_kind;
  if (child_has_changed_input(child)) return FF_OK;
  enum ff_rc rc = view_payload(reader->tx, child, &out->input);
  reader->pending += rc == FF_MISS;
  TRY(rc);
  reader->loaded++;
  reader->loaded_bytes += out->input.len;
  reader->bytes += out->input.len;
  out->input_encoding = child->payload_encoding;
  out->is_input_unknown = false;
  return FF_OK;
}

static enum ff_rc read_children(struct command_call *call) {
  struct tx *tx = call->tx;
  struct history_reader reader = {.tx = tx};
  struct fence fence = fence_of_handle(&call->prep->handle);
  const struct execution *parent = NULL;
  child_places places = {0};
  TRY(execution_load(tx, call->prep->handle.execution, &parent, call->e));
  TRY(fence_check(tx, parent, &fence, FENCE_FULL, call->e));
  enum ff_rc worst = find_children_with_steps(tx, parent, call->args->name, &places);
  tx_note(find_children_without_steps(tx, parent, call->args->name, &places), &worst);
  TRY(worst);
  struct started_child *page = ARENA_ARRAY(tx_arena(tx), struct started_child, PAGE_CHILDREN);
  uint64_t next = call->args->read_children.position;
  size_t count = 0;
  while (next < places.count && count < PAGE_CHILDREN && history_has_room(&reader))
    tx_note(view_child(&reader, parent->partition, places.items[next++], &page[count++]), &worst);
  call->result->children = (struct started_children){page, count};
  call->result->more = next < places.count;
  return worst;
}

const struct command_code command_read_children = {check_name, read_children};
