/*
 * The sliding windows of a rate limit. These are pure functions over two fields of the limit's record: the definition
 * `per`, such as "60000=500", and the counters `starts`.
 *
 * A window is divided into 32 slices. `starts` has one block for each window, with big-endian numbers: the window's
 * duration (8 bytes), the index of its newest slice since the epoch (8 bytes), and the number of starts in that slice
 * and in each of the 32 before it (4 bytes each).
 *
 * Rules:
 * - The layout of a block is part of the stored format.
 * - The count covers 33 slices, which always include a whole window, so no interval of that duration exceeds the
 *   maximum. In exchange, capacity returns up to about one slice late.
 * - A window never moves backwards. If the stored slice is newer than `now`, it remains the newest.
 * - If a duration is redefined, the new window takes over the counts of the longest old window that is at most four
 *   times as long. Without such a window, it starts empty.
 *
 * Costs: a limit stores 148 bytes for each of its windows, of which it has at most WINDOWS_MAX. Neither space nor time
 * depends on the rate.
 */
#include "op/limit/window.h"

#include "base/error.h"

enum { SLICES = 32, KEPT = SLICES + 1, BLOCK = 16 + 4 * KEPT };
_Static_assert(BLOCK == 148, "blocks are stored, and each store's merge rules parse them");

struct window {
  int64_t length_ms, newest; /* `newest` is the index of a slice */
  uint64_t max;
  uint32_t starts[KEPT]; /* the newest first */
};

/* ---- the definition ---- */

static const struct {
  char unit;
  int64_t ms;
} units[] = {{'d', 86400000}, {'h', 3600000}, {'m', 60000}, {'s', 1000}};

static bool is_gap(char c) { return c == ',' || c == ' '; }

static bool read_number(struct ff_str *text, uint64_t *out) {
  size_t i = 0;
  *out = 0;
  for (; i < text->len && text->ptr[i] >= '0' && text->ptr[i] <= '9'; i++) {
    if (*out > UINT32_MAX) return false;
    *out = *out * 10 + (uint64_t)(text->ptr[i] - '0');
  }
  *text = text_of(text->ptr + i, text->len - i);
  return i > 0;
}

static int64_t read_unit(struct ff_str *text) {
  for (size_t i = 0; text->len && i < ARRAY_LEN(units); i++) {
    if (text->ptr[0] != units[i].unit) continue;
    *text = text_of(text->ptr + 1, text->len - 1);
    return units[i].ms;
  }
  return 0;
}

/* `1m=500` */
static bool read_window(struct ff_str *text, int64_t *length_ms, uint64_t *max) {
  uint64_t number;
  if (!read_number(text, &number)) return false;
  int64_t unit_ms = read_unit(text);
  if (!unit_ms || !number || number > (uint64_t)(WINDOW_LENGTH_MAX_MS / unit_ms)) return false;
  *length_ms = (int64_t)number * unit_ms;
  if (!text->len || text->ptr[0] != '=') return false;
  *text = text_of(text->ptr + 1, text->len - 1);
  return read_number(text, max) && *max && *max <= UINT32_MAX &&
         (!text->len || is_gap(text->ptr[0]));
}

static void skip_gaps(struct ff_str *text) {
  while (text->len && is_gap(text->ptr[0])) *text = text_of(text->ptr + 1, text->len - 1);
}

enum ff_rc windows_parse(struct ff_str text, const char *field, struct arena *arena,
                         struct ff_str *out, struct ff_error *e) {
  struct ff_str rest = text;
  uint32_t count = 0;
  *out = (struct ff_str){NULL, 0};
  for (skip_gaps(&rest); rest.len; skip_gaps(&rest), count++) {
    int64_t length_ms;
    uint64_t max;
    if (!read_window(&rest, &length_ms, &max))
      return error_field(e, FF_CODE_invalid_input, field,
                         "invalid rate \"" TEXT_FMT
                         "\": use WINDOW=COUNT, such as 1m=500 or "
                         "1h=100,1d=1000, with a count of at least 1 and a window of at most 366 "
                         "days",
                         TEXT_ARG(text));
    if (count == WINDOWS_MAX)
      return error_field(e, FF_CODE_invalid_input, field, "a rate can have at most %d windows",
                         WINDOWS_MAX);
    *out = arena_printf(arena, TEXT_FMT "%s%lld=%llu", TEXT_ARG(*out), count ? " " : "",
                        (long long)length_ms, (unsigned long long)max);
  }
  return FF_OK;
}

/* Reads the next window of a stored definition, which was validated earlier. */
static bool next_window(struct ff_str *per, struct window *w) {
  uint64_t length_ms = 0;
  if (!per->len) return false;
  const char *at = per->ptr, *end = per->ptr + per->len;
  for (; at < end && *at != '='; at++) length_ms = length_ms * 10 + (uint64_t)(*at - '0');
  w->length_ms = (int64_t)length_ms;
  w->max = 0;
  for (at++; at < end && *at != ' '; at++) w->max = w->max * 10 + (uint64_t)(*at - '0');
  at += at < end;
  *per = at < end ? text_of(at, (size_t)(end - at)) : text_of(end, 0);
  return w->length_ms > 0;
}

struct ff_str windows_print(struct ff_str per, struct arena *arena) {
  struct ff_str out = {NULL, 0};
  for (struct window w; next_window(&per, &w);) {
    size_t i = 0;
    while (i + 1 < ARRAY_LEN(units) && w.length_ms % units[i].ms) i++;
    out = arena_printf(arena, TEXT_FMT "%s%lld%c=%llu", TEXT_ARG(out), out.len ? " " : "",
                       (long long)(w.length_ms / units[i].ms), units[i].unit,
                       (unsigned long long)w.max);
  }
  return out;
}

/* ---- the stored counters ---- */

static uint64_t get(const uint8_t *at, unsigned bytes) {
  uint64_t n = 0;
  for (unsigned i = 0; i < bytes; i++) n = n << 8 | at[i];
  return n;
}

static void put(uint8_t *at, uint64_t n, unsigned bytes) {
  for (unsigned i = 0; i < bytes; i++) at[i] = (uint8_t)(n >> (8 * (bytes - 1 - i)));
}

static int64_t slice_ms(const struct window *w) { return (w->length_ms + SLICES - 1) / SLICES; }

/* Returns the block with the window's duration. If the definition has changed, returns the longest block whose slices
 * are fine enough for this window, or NULL. */
static const uint8_t *block_for(const struct window *w, struct ff_bytes kept) {
  const uint8_t *longest = NULL;
  for (size_t at = 0; at + BLOCK <= kept.len; at += BLOCK) {
    const uint8_t *block = (const uint8_t *)kept.ptr + at;
    uint64_t length_ms = get(block, 8);
    if (length_ms == (uint64_t)w->length_ms) return block;
    bool fits = length_ms && length_ms <= 4 * (uint64_t)w->length_ms;
    if (fits && (!longest || length_ms > get(longest, 8))) longest = block;
  }
  return longest;
}

/* Converts slices of another duration. Each start is assumed to have happened as late as possible. */
static void load_other(struct window *w, const uint8_t *block, int64_t now) {
  int64_t other_ms = slice_ms(&(struct window){.length_ms = (int64_t)get(block, 8)});
  uint64_t newest = get(block + 8, 8), present = (uint64_t)(now / other_ms);
  if (newest > present) newest = present;
  for (int64_t i = 0; i < KEPT; i++) {
    int64_t end = ((int64_t)newest - i + 1) * other_ms - 1;
    int64_t at = end < now ? w->newest - end / slice_ms(w) : 0;
    if (at < KEPT) w->starts[at] += (uint32_t)get(block + 16 + 4 * i, 4);
  }
}

/* Loads the counters, shifted to `now`. After the clock was stopped, `now` may be earlier than the newest slice. */
static void load(struct window *w, struct ff_bytes kept, int64_t now) {
  const uint8_t *block = block_for(w, kept);
  int64_t slice = now / slice_ms(w);
  memset(w->starts, 0, sizeof w->starts);
  w->newest = slice;
  if (!block) return;
  if ((int64_t)get(block, 8) != w->length_ms) {
    load_other(w, block, now);
    return;
  }
  int64_t newest = (int64_t)get(block + 8, 8), passed = slice - newest;
  if (passed < 0) w->newest = newest;
  for (int64_t i = 0; i < KEPT; i++) {
    int64_t at = passed > 0 ? i + passed : i;
    if (at < KEPT) w->starts[at] = (uint32_t)get(block + 16 + 4 * i, 4);
  }
}

static uint64_t total(const struct window *w) {
  uint64_t n = 0;
  for (int i = 0; i < KEPT; i++) n += w->starts[i];
  return n;
}

/* The time when enough starts have left the window to allow `more` + 1 new ones. INT64_MAX means never. */
static int64_t free_at(const struct window *w, uint32_t more) {
  uint64_t n = total(w) + more;
  if (n < w->max) return 0;
  if (more >= w->max) return w->max ? (w->newest + KEPT) * slice_ms(w) : INT64_MAX;
  int oldest = KEPT - 1;
  for (; oldest >= 0 && n >= w->max; oldest--) n -= w->starts[oldest];
  return (w->newest - oldest - 1 + KEPT) * slice_ms(w);
}

int64_t windows_free_at(struct ff_str per, struct ff_bytes starts, int64_t now, uint32_t more) {
  int64_t latest = 0;
  for (struct window w; next_window(&per, &w);) {
    load(&w, starts, now);
    int64_t at = free_at(&w, more);
    if (at > latest) latest = at;
  }
  return latest;
}

struct ff_bytes windows_add(struct ff_str per, struct ff_bytes starts, int64_t now,
                            struct arena *arena) {
  return windows_add_many(per, starts, now, 1, arena);
}

struct ff_bytes windows_add_many(struct ff_str per, struct ff_bytes starts, int64_t now,
                                 uint32_t count, struct arena *arena) {
  uint8_t *kept = arena_alloc(arena, (size_t)BLOCK * WINDOWS_MAX);
  size_t len = 0;
  for (struct window w; len < (size_t)BLOCK * WINDOWS_MAX && next_window(&per, &w); len += BLOCK) {
    load(&w, starts, now);
    w.starts[0] += count;
    put(kept + len, (uint64_t)w.length_ms, 8);
    put(kept + len + 8, (uint64_t)w.newest, 8);
    for (int i = 0; i < KEPT; i++) put(kept + len + 16 + 4 * i, w.starts[i], 4);
  }
  return (struct ff_bytes){kept, len};
}

int64_t windows_capacity(struct ff_str per, struct ff_bytes starts, int64_t now) {
  int64_t least = INT64_MAX;
  for (struct window w; next_window(&per, &w);) {
    load(&w, starts, now);
    int64_t left = (int64_t)w.max - (int64_t)total(&w);
    if (left < least) least = left;
  }
  return least;
}

bool windows_count_any(struct ff_str per, struct ff_bytes starts, int64_t now) {
  for (struct window w; next_window(&per, &w);) {
    load(&w, starts, now);
    if (total(&w)) return true;
  }
  return false;
}
