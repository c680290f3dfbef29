/*
 * Tests which formats can share a store, and that the records never change without a new format.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/error.h"
#include "record/record.h"
#include "store/format.h"
#include "store/store.h"

static void who_may_work(void **state) {
  (void)state;
  static const struct {
    struct store_format own, stored;
    bool same;
    enum store_fit fit;
  } cases[] = {
      {{4, 4}, {0, 0}, false, STORE_ADDS}, /* an empty store */
      {{4, 4}, {4, 4}, true, STORE_FITS},
      {{4, 4}, {4, 4}, false, STORE_ADDS},  /* only derived data differs */
      {{4, 4}, {2, 2}, true, STORE_FITS},   /* older, and nothing to change yet */
      {{4, 4}, {2, 2}, false, STORE_WAITS}, /* its programs support no other format */
      {{5, 4}, {4, 4}, false, STORE_ADDS},
      {{5, 4}, {3, 3}, false, STORE_WAITS},
      {{4, 4}, {5, 4}, false, STORE_FITS}, /* the older program continues */
      {{4, 4}, {6, 4}, false, STORE_FITS},
      {{4, 4}, {6, 5}, false, STORE_BEYOND},
      {{4, 4}, {6, 5}, true, STORE_BEYOND},
  };
  for (size_t i = 0; i < ARRAY_LEN(cases); i++)
    assert_int_equal(store_fit(cases[i].own, cases[i].stored, cases[i].same), cases[i].fit);
}

static void says_what_to_do(void **state) {
  (void)state;
  struct ff_error e;
  struct store_format own = {5, 5}, older = {4, 4}, newer = {6, 6}, none = {0, 0};
  (void)store_fit_error(STORE_WAITS, "db", own, older, &e);
  assert_int_equal(e.code, FF_CODE_unavailable);
  assert_string_equal(ff_error_context_get(&e, "waits_for"), "schema");
  assert_non_null(strstr(e.detail, "ff schema upgrade"));
  (void)store_fit_error(STORE_BEYOND, "db", own, newer, &e);
  assert_int_equal(e.code, FF_CODE_schema_too_new);
  assert_null(ff_error_context_get(&e, "waits_for"));
  (void)store_fit_error(STORE_ADDS, "db", own, none, &e);
  assert_non_null(strstr(e.detail, "has not been created yet"));
}

/* The format of the engine that is connected beside this one; -1 = the store cannot tell. */
static int connected_format;

static enum ff_rc list_programs(struct store *store,
                                void (*each)(void *, const struct ff_program *), void *user,
                                struct ff_error *e) {
  (void)store;
  if (connected_format < 0) return error_set(e, FF_CODE_unavailable, NULL);
  each(user, &(struct ff_program){.format = 6});
  each(user, &(struct ff_program){.format = (uint32_t)connected_format});
  return FF_OK;
}

static void upgrades_unasked_only_without_older_engines(void **state) {
  (void)state;
  static const struct store_vtable vtable = {.programs = list_programs};
  struct store store = {.vtable = &vtable};
  struct store_format own = {6, 6}, stored = {5, 5};
  for (connected_format = -1; connected_format <= 7; connected_format++)
    assert_int_equal(store_can_upgrade_unasked(&store, own, stored), connected_format >= 6);
  assert_false(store_can_upgrade_unasked(&store, own, (struct store_format){4, 4}));
}

/* ---- the tables ---- */

static uint64_t with_text(uint64_t hash, const char *text) {
  return hash_mix64(hash ^ hash_fnv1a64(text, strlen(text)));
}

/* Only OPEN fields may gain words that older programs don't know. */
static uint64_t with_words(uint64_t hash, const struct field *f) {
  if (f->type != FIELD_ENUM || (f->flags & FIELD_OPEN)) return hash;
  for (int i = 0; ff_word((enum ff_word_enum)f->words, i); i++)
    hash = with_text(hash, ff_word((enum ff_word_enum)f->words, i));
  return hash;
}

static unsigned index_since(const struct index_info *info) {
  unsigned since = info->when_field ? field_since(info->when_field) : 0;
  for (unsigned i = 0; i < info->part_count; i++)
    if (field_since(info->parts[i].field) > since) since = field_since(info->parts[i].field);
  return since;
}

/* A hash of what all formats have in common. A mismatch means that a field, kind or index was added, removed or
 * changed without a new format. See records.def for what to do. Change this number only if older programs can't work
 * with the change. */
#define COMMON UINT64_C(0xfe23ec3aa5ae62d3)

static void changes_have_a_format(void **state) {
  (void)state;
  uint64_t hash = RECORD_OLDEST;
  for (unsigned kind = 0; kind < RECORD_KIND_COUNT; kind++)
    for (unsigned i = 0; i < record_infos[kind].field_count; i++) {
      const struct field *f = &record_infos[kind].fields[i];
      assert_true(field_since(f) <= RECORD_FORMAT);
      if (field_since(f)) continue;
      hash = with_text(with_text(hash, record_infos[kind].name), f->name);
      hash = with_words(hash_mix64(hash ^ (uint64_t)f->type << 16 ^ f->flags), f);
    }
  for (unsigned i = 0; i < INDEX_COUNT; i++) {
    const struct index_info *info = &index_infos[i];
    if (index_since(info) || i == INDEX_execution_eligible_in_lane) continue; /* not stored */
    hash = hash_mix64(with_text(hash, info->name) ^ info->when_value ^ (uint64_t)info->when << 8);
    for (unsigned k = 0; k < info->part_count; k++)
      hash = with_text(hash, info->parts[k].field->name);
  }
  if (hash != COMMON) print_message("COMMON is 0x%llx now\n", (unsigned long long)hash);
  assert_true(hash == COMMON);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(who_may_work),
      cmocka_unit_test(says_what_to_do),
      cmocka_unit_test(upgrades_unasked_only_without_older_engines),
      cmocka_unit_test(changes_have_a_format),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
