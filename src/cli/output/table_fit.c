/*
 * Prints a table. On a terminal, wide columns are cut first, and then columns are dropped from the right. An ID is
 * never cut, because people copy it.
 */
#include "cli/args.h"
#include "out.h"
#include "style.h"

#include <stdlib.h>
#include <string.h>

enum { GAP = 2, CUT_MIN = 12, FIRST_MIN = 4, LAST_MIN = 20, TIME_WIDTH = 19 };

struct column {
  size_t natural, least, width; /* a width of 0 hides it */
  bool has_ids, has_statuses;
};

/* East Asian characters and emoji take two columns, and combining marks none. */
static size_t character_width(const char *text, size_t len) {
  static const uint32_t wide[][2] = {{0x1100, 0x115f},   {0x2e80, 0xa4cf},  {0xac00, 0xd7a3},
                                     {0xf900, 0xfaff},   {0xfe30, 0xfe6f},  {0xff00, 0xff60},
                                     {0x1f300, 0x1faff}, {0x20000, 0x3fffd}};
  uint32_t point = (unsigned char)text[0] & (len > 1 ? 0xffU >> (len + 1) : 0xffU);
  for (size_t i = 1; i < len; i++) point = point << 6 | ((unsigned char)text[i] & 0x3f);
  for (size_t i = 0; i < CLI_COUNT(wide); i++)
    if (point >= wide[i][0] && point <= wide[i][1]) return 2;
  return point < 0x300 || point > 0x36f;
}

/* The width of the longest start of a cleaned text that fits; *len receives its bytes. */
static size_t measure(const char *text, size_t room, size_t *len) {
  size_t width = 0, all = strlen(text);
  for (*len = 0; *len < all;) {
    size_t step = cli_utf8_length(text + *len, all - *len);
    size_t next = width + character_width(text + *len, step);
    if (!step || next > room) break;
    width = next;
    *len += step;
  }
  return width;
}

static void measure_columns(const struct cli_table *table, struct column *columns) {
  for (size_t i = 0, len; i < table->count; i++) {
    struct column *c = &columns[i % table->columns];
    size_t width = measure(cli_plain_ids(table->cells[i]), SIZE_MAX, &len);
    if (width > c->natural) c->natural = width;
    c->has_ids |= table->cells[i][0] != '{' && cli_is_id(table->cells[i]);
  }
  for (size_t i = 0; i < table->columns; i++) {
    struct column *c = &columns[i];
    const char *heading = table->cells[i];
    size_t least = i + 1 == table->columns ? LAST_MIN : CUT_MIN;
    c->has_statuses = strcmp(heading, "STATUS") == 0 || strcmp(heading, "STATE") == 0;
    c->has_ids &= strcmp(heading, "KEY") != 0 && strcmp(heading, "RESULT") != 0;
    bool whole = c->has_ids || c->has_statuses || c->natural <= least || c->natural == TIME_WIDTH;
    c->least = whole ? c->natural : least;
    c->width = c->natural;
  }
}

static size_t total_width(const struct column *columns, size_t count, bool least) {
  size_t total = 0;
  for (size_t i = 0; i < count; i++)
    if (columns[i].width)
      total += (total ? GAP : 0) + (least ? columns[i].least : columns[i].width);
  return total;
}

static void fit(struct column *columns, size_t count, size_t room) {
  for (size_t i = count - 1; i > 0 && total_width(columns, count, true) > room; i--)
    if (!columns[i].has_ids && !columns[i].has_statuses) columns[i].width = 0;
  if (total_width(columns, count, true) > room && !columns->has_ids && columns->least > FIRST_MIN)
    columns->least = FIRST_MIN;
  for (size_t i = 0; i < count; i++)
    if (columns[i].width > room && columns[i].least <= room) columns[i].width = room;
  while (total_width(columns, count, false) > room) {
    struct column *widest = NULL;
    for (struct column *c = columns; c < columns + count; c++)
      if (c->width > c->least && (!widest || c->width >= widest->width)) widest = c;
    if (!widest) return;
    widest->width--;
  }
}

/* Returns the width that it has printed. */
static size_t print_cell(FILE *out, const char *text, size_t room, const char *color) {
  size_t len, width = measure(text, room, &len);
  bool cut = text[len] != '\0';
  if (cut) width = measure(text, room - 1, &len) + 1;
  fprintf(out, "%s%.*s%s%s", color ? color : "", (int)len, text, cut ? "…" : "",
          color ? CLI_COLOR_END : "");
  return width;
}

static void print_rows(const struct cli_table *table, const struct column *columns, FILE *out) {
  size_t padding = 0;
  for (size_t i = table->printed_widths ? table->columns : 0; i < table->count; i++) {
    const struct column *c = &columns[i % table->columns];
    const char *cell = table->cells[i];
    const char *color = i < table->columns ? cli_heading_color(out)
                        : c->has_statuses  ? cli_status_color(out, cell)
                                           : NULL;
    if (c->width) {
      fprintf(out, "%*s", (int)padding, "");
      padding = c->width - print_cell(out, cell, c->width, color) + GAP;
    }
    if ((i + 1) % table->columns) continue;
    fputc('\n', out);
    padding = 0;
  }
}

void cli_table_flush(struct cli_table *table, FILE *out) {
  if (!table->count) return;
  struct column *columns = cli_alloc(table->columns * sizeof *columns);
  size_t room = cli_table_width(out);
  for (size_t i = 0; i < table->columns; i++)
    columns[i] = (struct column){.natural = table->printed_widths ? table->printed_widths[i] : 0};
  measure_columns(table, columns);
  if (room) fit(columns, table->columns, room);
  print_rows(table, columns, out);
  table->printed_widths = cli_grow(table->printed_widths, table->columns * sizeof(size_t));
  for (size_t i = 0; i < table->columns; i++) table->printed_widths[i] = columns[i].natural;
  while (table->count > table->columns) free(table->cells[--table->count]);
  free(columns);
}

void cli_table_print(struct cli_table *table, FILE *out) {
  cli_table_flush(table, out);
  cli_table_fini(table);
}
