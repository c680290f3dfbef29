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

static void a_program_stops_only_after_a_raise_beyond_its_format(void **state) {
  (void)state;
  static const struct {
    struct store_format stored;
    bool same;
    enum store_fit fit;
  } cases[] = {
      {{0, 0}, false, STORE_ADDS},                                /* an empty store */
      {{4, 4}, true, STORE_FITS},    {{4, 4}, false, STORE_ADDS}, /* only derived data differs */
      {{2, 2}, true, STORE_FITS}, /* older, and nothing to change yet */
      {{3, 3}, false, STORE_ADDS},   {{6, 4}, false, STORE_FITS}, /* the older program continues */
      {{6, 5}, false, STORE_BEYOND}, {{6, 5}, true, STORE_BEYOND},
  };
  for (size_t i = 0; i < ARRAY_LEN(cases); i++)
    assert_int_equal(store_fit(4, cases[i].stored, cases[i].same), cases[i].fit);
}

static void adding_parts_never_locks_out_the_last_release(void **state) {
  (void)state;
  assert_int_equal(store_format_after((struct store_format){0, 0}).oldest, RECORD_FORMAT);
  for (int64_t format = 2; format <= RECORD_OLDEST; format++) {
    struct store_format after = store_format_after((struct store_format){format, format});
    assert_int_equal(after.format, RECORD_FORMAT);
    /* A store that needs an online index build must not look as if it had its indexes. */
    assert_int_equal(after.oldest, format < FIRST_ONLINE_FORMAT ? RECORD_OLDEST : format);
  }
}

static void says_what_to_do(void **state) {
  (void)state;
  struct ff_error e;
  struct store_format newer = {RECORD_FORMAT + 1, RECORD_FORMAT + 1};
  (void)store_fit_error(STORE_ADDS, "db", (struct store_format){4, 4}, &e);
  assert_int_equal(e.code, FF_CODE_unavailable);
  assert_string_equal(ff_error_context_get(&e, "waits_for"), "schema");
  assert_non_null(strstr(e.detail, "ff schema upgrade"));
  (void)store_fit_error(STORE_BEYOND, "db", newer, &e);
  assert_int_equal(e.code, FF_CODE_schema_too_new);
  assert_null(ff_error_context_get(&e, "waits_for"));
  (void)store_fit_error(STORE_ADDS, "db", (struct store_format){0, 0}, &e);
  assert_non_null(strstr(e.detail, "has not been created yet"));
}

/* The format of the engine that is connected beside this one; -1 = the store cannot tell. */
static int connected_format;

static enum ff_rc list_programs(struct store *store,
                                void (*each)(void *, const struct ff_program *), void *user,
                                struct ff_error *e) {
  (void)store;
  if (connected_format < 0) return error_set(e, FF_CODE_unavailable, NULL);
  each(user, &(struct ff_program){.format = RECORD_FORMAT, .version = "", .address = ""});
  each(user, &(struct ff_program){.format = (uint32_t)connected_format,
                                  .version = "0.5.0",
                                  .address = "2001:db8:aaaa:bbbb:cccc:dddd:eeee:ffff"});
  return FF_OK;
}

static const struct store_vtable vtable = {.programs = list_programs};

static void migrates_unasked_only_without_older_engines(void **state) {
  (void)state;
  struct store store = {.vtable = &vtable};
  struct store_format unraised = {RECORD_OLDEST, 9}, raised = {RECORD_OLDEST, RECORD_OLDEST};
  struct ff_error e;
  char long_name[200] = "";
  memset(long_name, 'x', sizeof long_name - 1);
  for (connected_format = -1; connected_format <= RECORD_FORMAT; connected_format++) {
    assert_int_equal(store_check_may_migrate(&store, "db", raised, false, &e), FF_OK);
    enum ff_rc rc = store_check_may_migrate(&store, long_name, unraised, false, &e);
    /* An application that calls the SQL function submit has no format. */
    assert_int_equal(rc == FF_OK, connected_format == 0 || connected_format >= RECORD_OLDEST);
    if (rc == FF_OK) continue;
    assert_string_equal(ff_error_context_get(&e, "waits_for"), "schema");
    assert_non_null(
        strstr(e.detail, connected_format < 0 ? "with this version" : "0.5.0 at 2001:"));
    assert_non_null(strstr(e.detail, connected_format < 0 ? "can't be listed" : "run `ff schema`"));
  }
  assert_int_equal(store_check_may_migrate(&store, "db", (struct store_format){5, 5}, false, &e),
                   FF_OK);
  assert_int_not_equal(store_check_may_migrate(&store, "db", (struct store_format){5, 5}, true, &e),
                       FF_OK);
  assert_int_not_equal(
      store_check_may_migrate(&store, "db", (struct store_format){4, 4}, false, &e), FF_OK);
}

static void an_engine_stops_if_its_migration_is_undone(void **state) {
  (void)state;
  struct store store = {.vtable = &vtable, .traits.raised_format = RECORD_OLDEST};
  assert_int_equal(store_check_still_migrated(&store, "db", 9, NULL), FF_OK); /* not read yet */
  store.traits.schema_generation = RECORD_FORMAT;
  assert_int_equal(store_check_still_migrated(&store, "db", RECORD_OLDEST, NULL), FF_OK);
  assert_int_equal(store_check_still_migrated(&store, "db", 9, NULL), FF_UNAVAILABLE);
}

/* Engines of RECORD_OLDEST don't maintain an index that is added to RECORD_OLDEST_INDEXES by mistake. */
static void new_indexes_wait_for_the_raise(void **state) {
  (void)state;
  unsigned count = 0;
  for (enum index_id i = 0; i < INDEX_COUNT; i++)
    count += index_is_kept(i) && index_complete_at(i) == RECORD_OLDEST;
  assert_int_equal(count, 84);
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
#define COMMON UINT64_C(0x6b1c2bc32c61979d)

static void changes_have_a_format(void **state) {
  (void)state;
  uint64_t hash = FIRST_ONLINE_FORMAT;
  for (unsigned kind = 0; kind < RECORD_KIND_COUNT; kind++)
    for (unsigned i = 0; i < record_infos[kind].field_count; i++) {
      const struct field *f = &record_infos[kind].fields[i];
      assert_true(field_since(f) <= RECORD_FORMAT);
      if (field_since(f)) continue;
      uint64_t named = with_text(with_text(0, record_infos[kind].name), f->name);
      hash +=
          with_words(hash_mix64(named ^ (uint64_t)f->type << 16 ^ f->flags), f); /* in any order */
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

/* Engines of 0.6.0 send PostgreSQL the columns of format 11 in this order, in types that both releases use. */
static void columns_keep_their_order(void **state) {
  (void)state;
  uint64_t hash = 0;
  for (unsigned kind = 0; kind < RECORD_KIND_COUNT; kind++)
    for (unsigned i = 0; i < record_infos[kind].field_count; i++) {
      const struct field *f = &record_infos[kind].fields[i];
      if (!(f->flags & FIELD_COLD) && field_since(f) <= 11) hash = with_text(hash, f->name);
    }
  assert_int_equal(hash, UINT64_C(0x41dfe38f84df6a9d));
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_program_stops_only_after_a_raise_beyond_its_format),
      cmocka_unit_test(adding_parts_never_locks_out_the_last_release),
      cmocka_unit_test(an_engine_stops_if_its_migration_is_undone),
      cmocka_unit_test(new_indexes_wait_for_the_raise),
      cmocka_unit_test(says_what_to_do),
      cmocka_unit_test(migrates_unasked_only_without_older_engines),
      cmocka_unit_test(changes_have_a_format),
      cmocka_unit_test(columns_keep_their_order),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
