/*
 * Memory-comparable encodings of primary and index keys, and index membership.
 *
 * memcmp order of the encodings is the declared order in every store: the one definition of
 * "sorted" in the project.
 */
#include "record/key_hash.h"

static uint8_t *put_be(uint8_t *out, uint64_t value, unsigned bytes) {
  uint64_t swapped = __builtin_bswap64(value << (64 - 8 * bytes));
  memcpy(out, &swapped, bytes);
  return out + bytes;
}

static uint8_t *put_bytes(uint8_t *out, const void *ptr, size_t len) {
  if (len) memcpy(out, ptr, len);
  return out + len;
}

/* A text ends in a 0 byte, which no text contains; bytes are not allowed in keys. */
static uint8_t *put_field(uint8_t *out, const struct field *f, const void *record) {
  const uint8_t *at = (const uint8_t *)record + f->offset;
  switch (f->type) {
    case FIELD_U8:
    case FIELD_ENUM: return put_be(out, *at, 1);
    case FIELD_U16: return put_be(out, *(const uint16_t *)(const void *)at, 2);
    case FIELD_U32: return put_be(out, *(const uint32_t *)(const void *)at, 4);
    case FIELD_U64: return put_be(out, *(const uint64_t *)(const void *)at, 8);
    case FIELD_I32:
      return put_be(out, (uint32_t) * (const int32_t *)(const void *)at ^ 0x80000000u, 4);
    case FIELD_I64:
    case FIELD_IDX:
      return put_be(out, (uint64_t) * (const int64_t *)(const void *)at ^ (1ull << 63), 8);
    case FIELD_UUID: return put_bytes(out, at, 16);
    case FIELD_TEXT: {
      const struct ff_str *t = (const void *)at;
      out = put_bytes(out, t->ptr, t->len);
      *out++ = 0;
      return out;
    }
    case FIELD_BYTES: break;
  }
  INVARIANT(!"bytes in a key");
  return out;
}

static size_t field_size(const struct field *f, const void *record) {
  static const uint8_t sizes[] = {
      [FIELD_U8] = 1,   [FIELD_U16] = 2,   [FIELD_U32] = 4, [FIELD_U64] = 8,
      [FIELD_I32] = 4,  [FIELD_I64] = 8,   [FIELD_IDX] = 8, [FIELD_UUID] = 16,
      [FIELD_TEXT] = 0, [FIELD_BYTES] = 0, [FIELD_ENUM] = 1};
  if (f->type == FIELD_TEXT)
    return ((const struct ff_str *)(const void *)((const uint8_t *)record + f->offset))->len + 1;
  return sizes[f->type];
}

size_t record_key_size(enum record_kind kind, const void *record) {
  const struct record_info *info = &record_infos[kind];
  size_t size = 0;
  for (unsigned i = 0; i < info->key_count; i++) size += field_size(&info->fields[i], record);
  return size;
}

size_t index_prefix_size(enum index_id index, const uint8_t *key) {
  const struct index_info *info = &index_infos[index];
  size_t size = 0;
  for (unsigned i = 0; i < info->prefix_count; i++) {
    const struct field *f = info->parts[i].field;
    size += f->type == FIELD_TEXT ? strlen((const char *)key + size) + 1 : field_size(f, NULL);
  }
  return size;
}

size_t record_key_encode(enum record_kind kind, const void *record, uint8_t *out) {
  const struct record_info *info = &record_infos[kind];
  uint8_t *end = out;
  for (unsigned i = 0; i < info->key_count; i++) end = put_field(end, &info->fields[i], record);
  return (size_t)(end - out);
}

static uint64_t hash_bytes(uint64_t h, const uint8_t *at, size_t len) {
  uint64_t word = 0;
  for (; len >= 8; at += 8, len -= 8) {
    memcpy(&word, at, 8);
    h = hash_mix64(h ^ word);
  }
  word = len; /* else a text and the same with a 0 behind it are one */
  if (len) memcpy(&word, at, len);
  return hash_mix64(h ^ word);
}

/* A number, or half a uuid: what a key mostly consists of needs no loops and no calls. */
static uint64_t word_at(const uint8_t *at, size_t size) {
  uint16_t two;
  uint32_t four;
  uint64_t eight;
  switch (size) {
    case 1: return *at;
    case 2: memcpy(&two, at, 2); return two;
    case 4: memcpy(&four, at, 4); return four;
    default: memcpy(&eight, at, 8); return eight;
  }
}

/* No encoding for this: the executor looks a key up dozens of times for each operation. */
uint64_t record_key_hash(enum record_kind kind, const void *record) {
  const struct record_info *info = &record_infos[kind];
  uint64_t h = kind;
  for (unsigned i = 0; i < info->key_count; i++) {
    const struct field *f = &info->fields[i];
    const uint8_t *at = (const uint8_t *)record + f->offset;
    if (f->type == FIELD_UUID) {
      h = hash_mix64(h ^ word_at(at, 8)) + word_at(at + 8, 8);
    } else if (f->type == FIELD_TEXT) {
      const struct ff_str *t = (const void *)at;
      h = hash_bytes(h, (const uint8_t *)t->ptr, t->len);
    } else {
      h = h * 31 + word_at(at, field_size(f, record));
    }
  }
  return hash_mix64(h);
}

bool record_key_equal(enum record_kind kind, const void *a, const void *b) {
  const struct record_info *info = &record_infos[kind];
  for (unsigned i = 0; i < info->key_count; i++) {
    const struct field *f = &info->fields[i];
    const uint8_t *x = (const uint8_t *)a + f->offset, *y = (const uint8_t *)b + f->offset;
    if (f->type == FIELD_TEXT) {
      const struct ff_str *t = (const void *)x, *u = (const void *)y;
      if (!text_equal(*t, *u)) return false;
    } else if (f->type == FIELD_UUID) {
      if (word_at(x, 8) != word_at(y, 8) || word_at(x + 8, 8) != word_at(y + 8, 8)) return false;
    } else {
      size_t size = field_size(f, a);
      if (word_at(x, size) != word_at(y, size)) return false;
    }
  }
  return true;
}

size_t index_key_size(enum index_id index, const void *record, unsigned parts) {
  const struct index_info *info = &index_infos[index];
  size_t size = 0;
  for (unsigned i = 0; i < parts; i++) size += field_size(info->parts[i].field, record);
  return size;
}

size_t index_key_encode(enum index_id index, const void *record, unsigned parts, uint8_t *out) {
  const struct index_info *info = &index_infos[index];
  uint8_t *end = out;
  for (unsigned i = 0; i < parts; i++) {
    uint8_t *start = end;
    end = put_field(end, info->parts[i].field, record);
    if (info->parts[i].descending)
      for (uint8_t *p = start; p < end; p++) *p = (uint8_t) ~*p;
  }
  return (size_t)(end - out);
}

/* Asked about every index of a row at every write: a switch over all kinds would be a jump by a table. */
bool index_may_contain(enum index_id index, const void *record) {
  const struct index_info *info = &index_infos[index];
  if (!info->when_field) return true;
  if (info->when == INDEX_SET) return !field_is_default(info->when_field, record);
  uint8_t word = ((const uint8_t *)record)[info->when_field->offset];
  return info->when == INDEX_EQ ? word == info->when_value : word > info->when_value;
}

bool index_matches(enum index_id index, const void *record) {
  const struct field *unless = index_infos[index].unless_field;
  return index_may_contain(index, record) && (!unless || field_is_default(unless, record));
}
