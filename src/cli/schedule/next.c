/*
 * ff schedule next: prints the next times that match a cron expression, without opening a store.
 */
#include "schedule.h"

#include "cli/args.h"
#include "cli/output/out.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#define DATE_SIZE 32

/* Formats a time at the given UTC offset. Returns the end of the string. */
static char *put_date(char out[DATE_SIZE], int64_t at_ms, int32_t offset_s) {
  time_t shown = (time_t)(at_ms / 1000) + offset_s;
  struct tm tm;
  return out + strftime(out, DATE_SIZE, "%Y-%m-%dT%H:%M:%S", gmtime_r(&shown, &tm));
}

static void put_offset(char out[8], int32_t offset_s) {
  int minutes = abs(offset_s) / 60;
  snprintf(out, 8, "%c%02d:%02d", offset_s < 0 ? '-' : '+', minutes / 60 % 100, minutes % 60);
}

struct row {
  int64_t at_ms;
  struct ff_str utc, there;
};
static const struct ff_field row_fields[] = {
    {"at_ms", FF_FIELD_I64, offsetof(struct row, at_ms), -1, NULL},
    {"utc", FF_FIELD_TEXT, offsetof(struct row, utc), -1, NULL},
    {"there", FF_FIELD_TEXT, offsetof(struct row, there), -1, NULL},
};
static const struct ff_struct row_struct = {"row", sizeof(struct row), CLI_COUNT(row_fields),
                                            row_fields};

/* Such an expression often comes from Quartz, where 5 is Thursday. */
static bool has_nth_weekday(const char *expression) {
  for (const char *at = expression; *at; at++)
    if (*at == '#' || (*at >= '0' && *at <= '7' && (at[1] == 'L' || at[1] == 'l'))) return true;
  return false;
}

static void print(const struct cli *cli, const struct ff_calendar_time *times, size_t count,
                  bool shows_day) {
  struct cli_list list;
  char utc[DATE_SIZE], there[DATE_SIZE], day[DATE_SIZE] = "";
  if (cli->format != CLI_TABLE) cli_list_begin(&list, cli);
  for (size_t i = 0; i < count; i++) {
    memcpy(put_date(utc, times[i].at_ms, 0), "Z", 2);
    put_offset(put_date(there, times[i].at_ms, times[i].offset_s), times[i].offset_s);
    struct row row = {times[i].at_ms, ff_text(utc), ff_text(there)};
    time_t local = (time_t)(times[i].at_ms / 1000) + times[i].offset_s;
    if (shows_day) strftime(day, sizeof day, "  %A", gmtime_r(&local, &(struct tm){0}));
    if (cli->format == CLI_TABLE) printf("%s  %s%s\n", utc, there, day);
    else cli_list_item(&list, &row_struct, &row);
  }
  if (cli->format != CLI_TABLE) cli_list_end(&list);
}

int cli_schedule_next(const struct cli *cli, const char *expression, const char *zone,
                      int64_t after_ms, int64_t count) {
  struct ff_calendar_time *times = cli_alloc((size_t)count * sizeof *times);
  struct ff_error error = {0};
  int64_t found = 0;
  while (found < count && ff_calendar_next(ff_text(expression), ff_text(zone), after_ms,
                                           &times[found], &error) == FF_OK)
    after_ms = times[found++].at_ms;
  if (found) print(cli, times, (size_t)found, has_nth_weekday(expression));
  free(times);
  return found == count ? CLI_OK : cli_fail(cli, &error);
}
