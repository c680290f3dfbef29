/*
 * The overlay of a batch on a store with several writers, where rows that were loaded in different rounds can disagree.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "op/tx/overlay.h"

static const struct mail stored = {.head.version = 1, .name = {"message", 7}, .seq = 2};

static bool load_stored(void *user, struct record_get *get, struct record_scan *scan) {
  (void)user, (void)scan;
  get->record = &stored;
  return true;
}

static enum ff_rc read_signal(struct tx *tx, const void *args, const void *prep, void *result,
                              struct ff_error *error) {
  const struct mail *found;
  (void)args, (void)prep, (void)result, (void)error;
  return tx_get_mail(tx, &stored, &found);
}

/* As if the run, which was loaded earlier, showed that this sequence number is free. */
static enum ff_rc add_signal(struct tx *tx, const void *args, const void *prep, void *result,
                             struct ff_error *error) {
  (void)args, (void)prep, (void)result, (void)error;
  tx_insert_new_mail(tx, &stored)->sent_at = 1;
  return FF_OK;
}

static void run(struct overlay *overlay, const struct op_code *code) {
  struct ff_error error;
  uint64_t result;
  bool wrote;
  struct overlay_run request = {.code = code, .result = &result, .company = 1};
  assert_int_equal(overlay_run(overlay, &request, sizeof result, &wrote, &error), FF_OK);
}

static void inserting_a_row_that_another_writer_added_is_a_conflict(void **state) {
  struct arena arena;
  struct record_changes changes;
  (void)state;
  arena_init(&arena);
  const struct op_config config = {.rivals = true};
  const struct overlay_source source = {.load = load_stored};
  struct overlay *overlay = overlay_new(&arena, &config);
  overlay_load_from(overlay, &source);
  overlay_loaded(overlay, &(struct overlay_time){.now = 1});
  run(overlay, &(struct op_code){.run = read_signal});
  run(overlay, &(struct op_code){.run = add_signal});
  assert_true(overlay_collect(overlay, false, &changes));
  assert_int_equal(changes.write_count, 1);
  assert_int_equal(changes.writes[0].kind, RECORD_INSERT);
  assert_false(changes.writes[0].surely_new);
  arena_fini(&arena);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(inserting_a_row_that_another_writer_added_is_a_conflict)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
