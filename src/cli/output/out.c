/*
 * Aligned tables, and the times in them.
 */
#include "out.h"

#include "cli/args.h"
#include "reasons.h"
#include "style.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

void cli_table_init(struct cli_table *table, const char *const *headings, size_t columns) {
  *table = (struct cli_table){.columns = columns};
  cli_table_add(table, headings);
}

void cli_table_add(struct cli_table *table, const char *const *cells) {
  if (table->count + table->columns > table->capacity) {
    table->capacity = table->capacity ? table->capacity * 2 : 64 * table->columns;
    table->cells = cli_grow(table->cells, table->capacity * sizeof(*table->cells));
  }
  for (size_t i = 0; i < table->columns; i++)
    table->cells[table->count++] = cli_clean_copy(cells[i] && *cells[i] ? cells[i] : "-");
}

void cli_table_fini(struct cli_table *table) {
  for (size_t i = 0; i < table->count; i++) free(table->cells[i]);
  free(table->cells);
  free(table->printed_widths);
  *table = (struct cli_table){0};
}

void cli_show(FILE *out, const char *name, const char *value) {
  if (!value || !*value) return;
  char *clean = cli_clean_copy(value);
  const char *color = strcmp(name, "status") == 0 ? cli_status_color(out, clean) : NULL;
  cli_plain_ids(clean);
  fprintf(out, "%-16s  %s%s%s\n", name, color ? color : "", clean, color ? CLI_COLOR_END : "");
  free(clean);
}

const char *cli_time_text(int64_t ms, char out[32]) {
  time_t seconds = (time_t)(ms / 1000);
  struct tm parts;
  out[0] = '\0';
  if (ms && localtime_r(&seconds, &parts)) strftime(out, 32, "%Y-%m-%d %H:%M:%S", &parts);
  return out;
}

const char *cli_detail(struct ff_str detail, char *out, size_t out_size) {
  static const char digits[] = "0123456789";
  enum { MS_DIGITS = 13 };
  char raw[1024], time[32];
  size_t used = 0;
  out[0] = '\0';
  cli_line(detail, raw, sizeof(raw));
  if (strstr(raw, "suspended: waitpoint ") == raw) /* ends with its reason */
    return cli_line(cli_reason(ff_text(strrchr(raw, ' ') + 1)), out, out_size);
  for (const char *at = raw; *at && used < out_size;) {
    size_t number = strspn(at, digits), text = number ? number : strcspn(at, digits);
    bool is_time = number == MS_DIGITS && at > raw && at[-1] == ' ';
    int len = (int)(is_time ? strlen(cli_time_text(strtoll(at, NULL, 10), time)) : text);
    used += (size_t)snprintf(out + used, out_size - used, "%.*s", len, is_time ? time : at);
    at += text;
  }
  return out;
}

const char *cli_span_text(int64_t ms, char out[32]) {
  long long seconds = (ms + 500) / 1000;
  if (ms < 0) ms = seconds = 0;
  if (ms < 1000) snprintf(out, 32, "%lldms", (long long)ms);
  else if (ms < 10000)
    snprintf(out, 32, "%lld.%llds", (long long)ms / 1000, (long long)ms % 1000 / 100);
  else if (seconds < 60) snprintf(out, 32, "%llds", seconds);
  else if (seconds < 3600) snprintf(out, 32, "%lldm%02llds", seconds / 60, seconds % 60);
  else snprintf(out, 32, "%lldh%02lldm", seconds / 3600, seconds % 3600 / 60);
  return out;
}
