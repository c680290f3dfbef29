/*
 * Lists of names in one string: see lines.h.
 */
#include "base/lines.h"

#include <stdlib.h>

bool lines_next(struct ff_str *rest, struct ff_str *line) {
  if (!rest->len) return false;
  const char *end = memchr(rest->ptr, '\n', rest->len);
  *line = text_of(rest->ptr, end ? (size_t)(end - rest->ptr) : rest->len);
  size_t step = line->len + (end != NULL);
  *rest = text_of(rest->ptr + step, rest->len - step);
  return true;
}

bool lines_contain(struct ff_str lines, struct ff_str line) {
  for (struct ff_str each; lines_next(&lines, &each);)
    if (text_equal(each, line)) return true;
  return false;
}

struct ff_strs lines_split(struct arena *arena, struct ff_str lines) {
  size_t count = 0;
  for (struct ff_str rest = lines, line; lines_next(&rest, &line);) count++;
  struct ff_str *items = ARENA_ARRAY(arena, struct ff_str, count + 1);
  for (size_t i = 0; i < count; i++) lines_next(&lines, &items[i]);
  return (struct ff_strs){items, count};
}

struct ff_str lines_join(struct arena *arena, struct ff_strs items) {
  size_t size = items.count;
  if (!items.count) return (struct ff_str){0};
  for (size_t i = 0; i < items.count; i++) size += items.items[i].len;
  char *text = arena_alloc(arena, size), *at = text;
  for (size_t i = 0; i < items.count; i++) {
    memcpy(at, items.items[i].ptr, items.items[i].len);
    at += items.items[i].len;
    *at++ = '\n';
  }
  return text_of(text, size - 1);
}

struct ff_str lines_prepend(struct arena *arena, struct ff_str lines, struct ff_str line) {
  if (!lines.len) return line;
  if (lines_contain(lines, line)) return lines;
  return lines_join(arena, (struct ff_strs){(struct ff_str[]){line, lines}, 2});
}

struct ff_pair line_pair(struct ff_str line) {
  const char *tab = line.len ? memchr(line.ptr, '\t', line.len) : NULL;
  if (!tab) return (struct ff_pair){line, TEXT_LIT("")};
  size_t len = (size_t)(tab - line.ptr);
  return (struct ff_pair){text_of(line.ptr, len), text_of(tab + 1, line.len - len - 1)};
}

struct ff_strs names_sort_unique(struct ff_str *items, size_t count) {
  size_t kept = 0;
  if (count > 1) qsort(items, count, sizeof *items, text_compare_items);
  for (size_t i = 0; i < count; i++)
    if (!kept || !text_equal(items[kept - 1], items[i])) items[kept++] = items[i];
  return (struct ff_strs){items, kept};
}
