/*
 * Encoding and decoding packed steps: see step_pack.h.
 */
#include "record/step_pack.h"

#include "base/error.h"
#include "base/json/json.h"

#include <stdlib.h>

struct item {
  struct ff_str texts[STEP_PACK_RESULT + 1];
  int64_t numbers[STEP_PACK_POSITIONS];
};

/* sql_append_packed_step must produce the same fields. */
static void expand(const struct item *item, uint16_t partition, struct uuid run, struct step *s) {
  struct ff_str result = item->texts[STEP_PACK_RESULT];
  record_init(RECORD_KIND_step, s);
  s->head.version = 1;
  s->partition = partition;
  s->execution_id = run;
  s->generation = (uint32_t)item->numbers[STEP_PACK_GENERATION];
  s->name = item->texts[STEP_PACK_NAME];
  s->step_key = item->texts[STEP_PACK_KEY];
  s->state = FF_step_state_done;
  s->tries = 1;
  s->attempt_index = (uint32_t)item->numbers[STEP_PACK_ATTEMPT_INDEX];
  s->saved = (uint64_t)item->numbers[STEP_PACK_SAVED];
  s->behind = (uint64_t)item->numbers[STEP_PACK_BEHIND];
  s->began_at = item->numbers[STEP_PACK_BEGAN_AT];
  s->ended_at = add_saturating(s->began_at, item->numbers[STEP_PACK_TOOK_MS]);
  s->result = (struct ff_bytes){result.ptr, result.len};
  s->result_size = result.len;
  s->result_encoding = TEXT_LIT("json");
}

static bool can_store_text(struct ff_str text) {
  return text.ptr && text.len <= STEP_PACK_MAX_BYTES && text_is_utf8(text) &&
         !memchr(text.ptr, 0, text.len);
}

/* Comparing whole records keeps a step with any other field out of the pack, including fields that are added later. */
static bool append_step(struct buffer *out, const struct step *s) {
  if (s->head.version != 1 || s->began_at < 0 || s->ended_at < s->began_at) return false;
  struct item item = {.texts = {s->name, s->step_key, text_of(s->result.ptr, s->result.len)},
                      .numbers = {[STEP_PACK_GENERATION] = s->generation,
                                  [STEP_PACK_ATTEMPT_INDEX] = s->attempt_index,
                                  [STEP_PACK_SAVED] = (int64_t)s->saved,
                                  [STEP_PACK_BEHIND] = (int64_t)s->behind,
                                  [STEP_PACK_BEGAN_AT] = s->began_at,
                                  [STEP_PACK_TOOK_MS] = s->ended_at - s->began_at}};
  struct step expanded;
  expand(&item, s->partition, s->execution_id, &expanded);
  if (!record_equal(RECORD_KIND_step, s, &expanded)) return false;
  for (unsigned i = 0; i < STEP_PACK_POSITIONS; i++) {
    buffer_append_char(out, i ? ',' : '[');
    if (i > STEP_PACK_RESULT) buffer_append_i64(out, item.numbers[i]);
    else if (can_store_text(item.texts[i])) json_write_text(out, item.texts[i]);
    else return false;
  }
  buffer_append_char(out, ']');
  return true;
}

struct ff_str step_pack_extend(const struct step_pack *pack, struct ff_str encoded,
                               uint32_t encoded_count, struct arena *arena) {
  if (encoded_count >= pack->count || !text_starts_with(encoded, "[")) encoded_count = 0;
  struct buffer out;
  bool fits = pack->count > 0;
  buffer_init(&out);
  for (uint32_t i = 0; fits && i < pack->count - encoded_count; i++) {
    buffer_append_char(&out, i ? ',' : '[');
    fits = append_step(&out, pack->steps[pack->count - 1 - i]) && out.len < STEP_PACK_MAX_BYTES;
  }
  buffer_append_char(&out, encoded_count ? ',' : ']');
  if (encoded_count) buffer_append(&out, encoded.ptr + 1, encoded.len - 1);
  fits = fits && out.len <= STEP_PACK_MAX_BYTES;
  struct ff_str text = fits ? arena_text(arena, buffer_text(&out)) : (struct ff_str){0};
  buffer_fini(&out);
  return text;
}

struct ff_str step_pack_encode(const struct step_pack *pack, struct arena *arena) {
  return step_pack_extend(pack, TEXT_LIT(""), 0, arena);
}

/* Every save decodes the pack, so it is read token by token instead of being parsed into a tree. */
struct reader {
  struct json_cursor cursor;
  char *strings; /* the free part of a buffer that is as long as the pack */
};

static bool skip_byte(struct reader *r, char byte) {
  if (json_peek(&r->cursor) != byte) return false;
  r->cursor.at++;
  return true;
}

static bool read_string(struct reader *r, struct ff_str *out) {
  if (json_peek(&r->cursor) != '"' || !json_decode_string(&r->cursor, false, r->strings, &out->len))
    return false;
  out->ptr = r->strings;
  r->strings += out->len + 1;
  return true;
}

static bool read_number(struct reader *r, int64_t *out) {
  struct json_cursor *c = &r->cursor;
  if (json_peek(c) < 0) return false;
  struct ff_str digits = text_of(c->text.ptr + c->at, 0);
  while (c->at + digits.len < c->text.len && (unsigned)(digits.ptr[digits.len] - '0') <= 9)
    digits.len++;
  c->at += digits.len;
  return parse_i64(digits, out);
}

static bool read_item(struct reader *r, struct item *item) {
  for (unsigned i = 0; i <= STEP_PACK_RESULT; i++)
    if (!skip_byte(r, i ? ',' : '[') || !read_string(r, &item->texts[i])) return false;
  for (unsigned i = STEP_PACK_RESULT + 1; i < STEP_PACK_POSITIONS; i++)
    if (!skip_byte(r, ',') || !read_number(r, &item->numbers[i])) return false;
  if (!skip_byte(r, ']')) return false;
  return item->numbers[STEP_PACK_GENERATION] <= UINT32_MAX &&
         item->numbers[STEP_PACK_ATTEMPT_INDEX] <= UINT32_MAX;
}

static int compare_keys(const void *left, const void *right) {
  const struct step *a = *(const struct step *const *)left, *b = *(const struct step *const *)right;
  if (a->generation != b->generation) return a->generation < b->generation ? -1 : 1;
  int order = text_compare(a->name, b->name);
  return order ? order : text_compare(a->step_key, b->step_key);
}

static bool read_steps(const struct execution *x, struct arena *arena, struct step_pack *out) {
  struct reader r = {{.text = x->packed_steps}, arena_alloc(arena, x->packed_steps.len + 1)};
  if (x->step_count > STEP_PACK_MAX_STEPS || !skip_byte(&r, '[')) return false;
  while (out->count < x->step_count) {
    struct item item;
    if ((out->count && !skip_byte(&r, ',')) || !read_item(&r, &item)) return false;
    struct step *s = arena_alloc(arena, sizeof *s);
    expand(&item, x->partition, x->id, s);
    size_t at = x->step_count - ++out->count;
    out->steps[at] = s;
    for (size_t i = at + 1; i < x->step_count; i++)
      if (compare_keys(&out->steps[i], &out->steps[at]) == 0) return false;
  }
  return skip_byte(&r, ']') && json_expect_end(&r.cursor);
}

enum ff_rc step_pack_decode(const struct execution *x, struct arena *arena, struct step_pack *out,
                            struct ff_error *e) {
  out->count = 0;
  if (!text_present(x->packed_steps) || read_steps(x, arena, out)) return FF_OK;
  out->count = 0;
  return error_field(e, FF_CODE_corruption, "packed_steps",
                     "execution: packed_steps: cannot be parsed");
}

void step_pack_sort(struct step_pack *pack) {
  qsort(pack->steps, pack->count, sizeof *pack->steps, compare_keys);
}
