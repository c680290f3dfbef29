/*
 * Compares records by 64-bit words, and then checks only the fields in words that differ.
 */
#include "record/difference.h"

#define WORD sizeof(uint64_t)

union any_record {
#define X(kind, tag) struct kind kind;
  RECORD_KINDS(X)
#undef X
};

static struct word_map {
  uint16_t first_word[COLD_FIELDS + 1], first_field[COLD_FIELDS + 1];
  uint16_t field_at_word[sizeof(union any_record) / WORD]; /* the first one that can overlap it */
} maps[RECORD_KIND_COUNT];

static void __attribute__((constructor)) map_words_to_fields(void) {
  for (unsigned kind = 0; kind < RECORD_KIND_COUNT; kind++) {
    const struct record_info *info = &record_infos[kind];
    struct word_map *map = &maps[kind];
    unsigned count = info->field_count, cold = 0;
    INVARIANT(info->size % WORD == 0);
    for (unsigned word = 0, field = 0; word < info->size / WORD; word++) {
      while (field + 1 < count && info->fields[field + 1].offset <= word * WORD) field++;
      map->field_at_word[word] = (uint16_t)field;
    }
    while (cold < count && !(info->fields[cold].flags & FIELD_COLD)) cold++;
    map->first_field[COLD_FIELDS] = (uint16_t)cold;
    map->first_word[COLD_FIELDS] = (cold < count ? info->fields[cold].offset : info->size) / WORD;
    map->first_word[ALL_FIELDS] = info->fields[0].offset / WORD;
  }
}

static inline uint64_t differing_bits(const char *a, const char *b, size_t word) {
  uint64_t x, y;
  memcpy(&x, a + word * WORD, WORD);
  memcpy(&y, b + word * WORD, WORD);
  return x ^ y;
}

static inline size_t skip_equal_words(const char *a, const char *b, size_t word, size_t end) {
  while (word + 4 <= end && !differing_bits(a, b, word) && !differing_bits(a, b, word + 1) &&
         !differing_bits(a, b, word + 2) && !differing_bits(a, b, word + 3))
    word += 4;
  while (word < end && !differing_bits(a, b, word)) word++;
  return word;
}

void record_list_differences(enum record_kind kind, enum field_scope scope, const void *a,
                             const void *b, struct field_list *out) {
  const struct record_info *info = &record_infos[kind];
  const struct word_map *map = &maps[kind];
  const struct field *fields = info->fields;
  size_t word = map->first_word[scope], end = info->size / WORD;
  unsigned next = map->first_field[scope], field_count = info->field_count, count = 0;
  /* The cold fields are most of a run, and are usually identical. */
  size_t cold = map->first_word[COLD_FIELDS] * WORD;
  if (memcmp((const char *)a + cold, (const char *)b + cold, info->size - cold) == 0)
    end = cold / WORD;
  while ((word = skip_equal_words(a, b, word, end)) < end) {
    if (next < map->field_at_word[word]) next = map->field_at_word[word];
    for (word++; next < field_count && fields[next].offset < word * WORD; next++)
      if ((scope == ALL_FIELDS || fields[next].flags & FIELD_COLD) &&
          !field_equal(&fields[next], a, b))
        out->positions[count++] = (uint16_t)next;
  }
  out->count = count;
}

void record_list_set_fields(enum record_kind kind, enum field_scope scope, const void *record,
                            struct field_list *out) {
  union any_record defaults;
  record_init(kind, &defaults);
  record_list_differences(kind, scope, record, &defaults, out);
}
