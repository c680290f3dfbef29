/*
 * A record layout and a redo log entry come from files. Each is either rejected or converted, and converting an entry
 * that already has this program's layout changes nothing.
 *
 * An input is a description, a NUL byte and an entry.
 */
#include "fuzz.h"

#include "store/sqlite/entry_upgrade.h"

/* One insert into `setting`, version 1, with the name "a" and the value "xy". */
#define ENTRY                                                                       \
  "\0\0\0\0\0\0\0\0\1\0\0\0\0\0\0\0" "\0\0\0\0\0\0\0\0\7\0\0\0\0\0\0\0"             \
  "\55\0\0\0\5\0\0\0" "\75\0\0\0\0\0\0\0" "\1\0\0\0\0\0\0\0" "\1\0\0\0\0\0\0\0"     \
  "\2\0\0\0\0\0\0\0" "a\0xy\0\0\0\0"
#define VALID_INPUT "setting 48\nname 8 16\nvalue 8 32\n\0" ENTRY

const struct ff_str fuzz_seeds[] = {
    SEED(VALID_INPUT),
    SEED("setting 64\nname 8 32\nvalue 8 48\nevent 24\npartition 1 16\n\0" ENTRY),
    {NULL, 0}};

static void check_round_trip(const struct buffer *entry, struct arena *arena) {
  struct buffer description, again;
  const struct entry_layout *own;
  buffer_init(&description);
  buffer_init(&again);
  entry_layout_describe(&description);
  INVARIANT(entry_layout_parse(text_of(description.ptr, description.len), arena, &own, NULL) == 0);
  INVARIANT(entry_convert(own, (struct ff_bytes){entry->ptr, entry->len}, &again));
  INVARIANT(again.len == entry->len && memcmp(again.ptr, entry->ptr, again.len) == 0);
  buffer_fini(&description);
  buffer_fini(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  const uint8_t *end = size ? memchr(data, 0, size) : NULL;
  if (!end) return 0;
  struct ff_str description = text_of((const char *)data, (size_t)(end - data));
  struct ff_bytes entry = {end + 1, size - description.len - 1};
  const struct entry_layout *layout;
  struct ff_error error;
  struct arena arena;
  struct buffer converted;
  arena_init(&arena);
  buffer_init(&converted);
  bool parsed = entry_layout_parse(description, &arena, &layout, &error) == FF_OK;
  INVARIANT(parsed || error.code == FF_CODE_corruption || error.code == FF_CODE_schema_too_new);
  if (parsed && entry_convert(layout, entry, &converted)) check_round_trip(&converted, &arena);
  else INVARIANT(!text_equal(text_of((const char *)data, size), TEXT_LIT(VALID_INPUT)));
  buffer_fini(&converted);
  arena_fini(&arena);
  return 0;
}
