/*
 * The times that cron expressions match. Covers individual DST transitions and invalid expressions, and compares
 * thousands of generated expressions with a reference that steps through each minute using the C library's time zones.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <time.h>

#include <cmocka.h>

#include "base/time/cron.h"

static struct arena arena;

/* ---- DST transitions ---- */

static int64_t utc(const char *text) {
  struct tm tm = {0};
  assert_int_equal(sscanf(text, "%d-%d-%dT%d:%dZ", &tm.tm_year, &tm.tm_mon, &tm.tm_mday,
                          &tm.tm_hour, &tm.tm_min),
                   5);
  tm.tm_year -= 1900, tm.tm_mon--;
  return (int64_t)timegm(&tm) * 1000;
}

static struct cron read_cron(const char *text) {
  struct cron cron;
  struct ff_error error = {0};
  if (cron_parse(ff_text(text), &cron, &error) != FF_OK) fail_msg("%s", error.detail);
  return cron;
}

static struct zone read_zone(const char *name) {
  struct zone zone;
  struct ff_error error = {0};
  if (zone_load(ff_text(name), &arena, &zone, &error) != FF_OK) fail_msg("%s", error.detail);
  return zone;
}

/* Counts the matches in [from, until). */
static unsigned count(const char *text, const char *place, const char *from, const char *until) {
  struct cron cron = read_cron(text);
  struct zone zone = read_zone(place);
  unsigned n = 0;
  for (int64_t at = utc(from) - 1; cron_next(&cron, &zone, at, &at) && at < utc(until);) n++;
  return n;
}

static void assert_next(const char *text, const char *place, const char *after,
                        const char *wanted) {
  struct cron cron = read_cron(text);
  struct zone zone = read_zone(place);
  int64_t next = 0;
  assert_true(cron_next(&cron, &zone, utc(after), &next));
  if (next == utc(wanted)) return;
  fail_msg("%s in %s behind %s is %lld, and not %s", text, place, after, (long long)next, wanted);
}

static void what_a_gap_skips_comes_at_its_end(void **state) {
  (void)state;
  assert_next("30 2 * * *", "Europe/Berlin", "2021-03-27T12:00Z", "2021-03-28T01:00Z");
  assert_next("30 2 * * *", "Europe/Berlin", "2021-03-28T01:00Z", "2021-03-29T00:30Z");
  assert_next("15 2 * * *", "Australia/Lord_Howe", "2021-10-02T12:00Z", "2021-10-02T15:30Z");
  assert_next("0 0 * * *", "America/Santiago", "2021-09-04T12:00Z", "2021-09-05T04:00Z");
  /* The four skipped times and 03:00 all fall on one instant. */
  assert_int_equal(count("*/15 2 * * *", "Europe/Berlin", "2021-03-27T23:00Z", "2021-03-28T22:00Z"),
                   1);
  assert_next("*/15 2 * * *", "Europe/Berlin", "2021-03-27T12:00Z", "2021-03-28T01:00Z");
  assert_int_equal(count("0 2,3 * * *", "Europe/Berlin", "2021-03-27T23:00Z", "2021-03-28T22:00Z"),
                   1);
  /* Samoa had no 30 December. */
  assert_next("0 12 * * *", "Pacific/Apia", "2011-12-29T22:00Z", "2011-12-30T22:00Z");
  assert_int_equal(count("0 12 30 12 *", "Pacific/Apia", "2011-12-01T00:00Z", "2012-02-01T00:00Z"),
                   0);
}

static void what_clocks_show_twice_comes_once(void **state) {
  (void)state;
  assert_next("30 2 * * *", "Europe/Berlin", "2021-10-30T12:00Z", "2021-10-31T00:30Z");
  assert_next("30 2 * * *", "Europe/Berlin", "2021-10-31T00:30Z", "2021-11-01T01:30Z");
  assert_next("30 1 * * *", "America/New_York", "2021-11-06T12:00Z", "2021-11-07T05:30Z");
  assert_next("30 1 * * *", "America/New_York", "2021-11-07T05:30Z", "2021-11-08T06:30Z");
  assert_next("0 0 * * *", "America/Havana", "2021-11-06T12:00Z", "2021-11-07T04:00Z");
  assert_next("0 0 * * *", "America/Havana", "2021-11-07T04:00Z", "2021-11-08T05:00Z");
}

static void without_an_hour_real_time_counts(void **state) {
  (void)state;
  assert_int_equal(count("0 * * * *", "Europe/Berlin", "2021-03-27T23:00Z", "2021-03-28T22:00Z"),
                   23);
  assert_int_equal(count("0 * * * *", "Europe/Berlin", "2021-10-30T22:00Z", "2021-10-31T23:00Z"),
                   25);
  assert_int_equal(count("0 */1 * * *", "Europe/Berlin", "2021-10-30T22:00Z", "2021-10-31T23:00Z"),
                   24);
}

/* ---- fields ---- */

static void days_are_those_of_cron(void **state) {
  (void)state;
  static const char *const days[] = {"03", "10", "13", "17", "24"};
  char wanted[32];
  struct cron cron = read_cron("0 0 13 * 5");
  int64_t at = utc("2021-08-31T12:00Z");
  for (size_t i = 0; i < ARRAY_LEN(days); i++) {
    snprintf(wanted, sizeof wanted, "2021-09-%sT00:00Z", days[i]);
    assert_true(cron_next(&cron, &zone_utc, at, &at));
    assert_int_equal(at, utc(wanted));
  }
  /* If a day field starts with `*`, both must match. This is the first Friday with an odd date. */
  assert_next("0 0 */2 * fri", "UTC", "2021-09-04T00:00Z", "2021-09-17T00:00Z");
}

static void assert_same(const char *a, const char *b) {
  struct cron first = read_cron(a), second = read_cron(b);
  assert_memory_equal(&first, &second, sizeof first);
}

static void one_expression_has_several_forms(void **state) {
  (void)state;
  assert_same("0 0 * * 7", "0 0 * * sun");
  assert_same("0 0 * * 7", "@weekly");
  assert_same("0 0 * * 5-7", "0 0 * * FRI-Sun");
  assert_same("00 09 * JAN,mar-May *", "\t0  9 * 1,3,4,5 * ");
  assert_same("5-20/5 * * * *", "5,10,15,20 * * * *");
  assert_same("*/60 * * * *", "0 * * * *");
  assert_same("*/90 */24 * * *", "0 0 * * *");
  assert_same("*/99999999999 * * 2-5/12 *", "0 * * 2 *");
  assert_same("0/5 * * * *", "*/5 * * * *");
  assert_same("7/20 * * mar/4 *", "7,27,47 * * 3,7,11 *");
  assert_same("0 0 * * 1/2", "0 0 * * mon,wed,fri");
  assert_same("0 0 * * 7/2", "0 0 * * 0");
  assert_same("005 0 * January-SEPT tues,Thursday", "5 0 * 1-9 2,4");
  assert_same("@hourly", "0 * * * *");
  assert_same("@yearly", "@annually");
  assert_same("@daily", "@midnight");
  assert_same("every 90s", " every  90s ");
  assert_same("every 120s", "every 2m");
}

static void assert_split(const char *text, const char *given, const char *expression,
                         const char *zone) {
  struct ff_str rest = ff_text(text), name = ff_text(given);
  assert_int_equal(cron_split_zone(&rest, &name, NULL), FF_OK);
  assert_true(text_equal_c(rest, expression));
  assert_true(text_equal_c(name, zone));
}

static void a_prefix_names_the_zone(void **state) {
  (void)state;
  assert_split("CRON_TZ=Asia/Tokyo 0 9 * * *", "", "0 9 * * *", "Asia/Tokyo");
  assert_split(" TZ=\"Asia/Tokyo\"\t @daily", "UTC", "@daily", "Asia/Tokyo");
  assert_split("TZ=Asia/Tokyo every 5m", "Asia/Tokyo", "every 5m", "Asia/Tokyo");
  assert_split(" 0 9 * * *", "Asia/Seoul", " 0 9 * * *", "Asia/Seoul");
  struct ff_str text = TEXT_LIT("TZ= 0 9 * * *"), zone = {0};
  struct ff_error error;
  assert_int_equal(cron_split_zone(&text, &zone, &error), FF_VALIDATION);
  assert_non_null(strstr(error.detail, "TZ= must be followed by a time zone"));
}

/* Intervals count from 1970 and ignore DST, so all machines compute the same times. */
static void lengths_are_real_time(void **state) {
  (void)state;
  assert_next("every 90m", "Europe/Berlin", "2021-03-28T00:00Z", "2021-03-28T01:30Z");
  assert_next("every 90m", "Europe/Berlin", "2021-03-28T01:30Z", "2021-03-28T03:00Z");
  struct cron cron = read_cron("every 90s");
  int64_t next;
  assert_true(cron_next(&cron, &zone_utc, 89999, &next) && next == 90000);
  assert_true(cron_next(&cron, &zone_utc, 90000, &next) && next == 180000);
}

static void refused_says_why(void **state) {
  (void)state;
  static const struct {
    const char *text, *word;
  } bad[] = {{"60 * * * *", "minute '60': expected a number from 0 to 59"},
             {"* 24 * * *", "hour '24': expected a number from 0 to 23"},
             {"* * 0 * *", "day of month '0': expected a number from 1 to 31"},
             {"* * l-31 * *", "day of month 'l-31': expected L for the last day"},
             {"* * LW * *", "day of month 'LW': expected L"},
             {"* * 15W * *", "day of month '15W': W is not supported"},
             {"* * ? * *", "day of month '?': '?' is not supported; use *"},
             {"* * * 13 *", "month '13': expected a number from 1 to 12 or a name from jan to dec"},
             {"* * * januaryx *", "month 'januaryx': expected"},
             {"* * * ju *", "month 'ju': expected"},
             {"* * * * 8", "week '8': expected a number from 0 to 7 or a name from sun to sat"},
             {"* * * * 5#6", "day of week '5#6': expected one day followed by #1 to #5 or #L"},
             {"* * * * 5#0", "expected one day"},
             {"* * * * 5#", "expected one day"},
             {"* * * * L", "expected one day"},
             {"* * * * 1-5#2", "expected one day"},
             {"5-2 * * * *", "minute '5-2': a range must not end before it starts"},
             {"0~30 * * * *", "minute '0~30': random values are not supported"},
             {"H/5 * * * *", "minute 'H/5': random values are not supported"},
             {"60/5 * * * *", "minute '60/5': expected a number"},
             {"4294967296 * * * *", "minute '4294967296': expected a number"},
             {"*/0 * * * *", "minute '*/0': the step after '/' must be"},
             {"1,,2 * * * *", "minute '1,,2': the list has an empty item"},
             {"1, * * * *", "minute '1,': the list has an empty item"},
             {"-1 * * * *", "minute '-1': expected a number"},
             {"*/ * * * *", "minute '*/': the step after '/' must be"},
             {"1-2-3 * * * *", "minute '1-2-3': expected a number"},
             {"", "must not be empty"},
             {"* * * *", "but '* * * *' has 4"},
             {"0 0 12 * * 1", "the seconds, use '0 12 * * 1'"},
             {"every 30 minutes", "use 'every 30m'"},
             {"every 2 months", "interval '2': expected"},
             {"@every 5m", "use 'every 5m'"},
             {"5 0 12 * * 1", "has 6; seconds, years and commands are not supported"},
             {"@reboot", "@reboot is not supported"},
             {"@daily 5", "unknown shortcut '@daily 5'; use @yearly"},
             {"every", "interval '': expected one whole number followed by s, m, h or d, from 1s"},
             {"every 90", "interval '90'"},
             {"every 0s", "interval '0s'"},
             {"every 1.5h", "interval '1.5h'"},
             {"every 2921d", "interval '2921d'"},
             {"every 99999999999999999999s", "interval '99999999999999999999s'"},
             {"every 5m 3s", "interval '5m'"}};
  for (size_t i = 0; i < ARRAY_LEN(bad); i++) {
    struct cron cron;
    struct ff_error error = {0};
    assert_int_equal(cron_parse(ff_text(bad[i].text), &cron, &error), FF_VALIDATION);
    assert_string_equal(error.field, "expression");
    if (!strstr(error.detail, bad[i].word)) fail_msg("%s: %s", bad[i].text, error.detail);
  }
}

static void never_is_known(void **state) {
  (void)state;
  struct cron cron = read_cron("0 0 30 2 *");
  int64_t next;
  assert_false(cron_next(&cron, &zone_utc, utc("2021-01-01T00:00Z"), &next));
  assert_next("0 0 29 2 *", "Europe/Berlin", "2096-02-28T23:00Z", "2104-02-28T23:00Z");
}

/* ---- comparison with a minute-by-minute reference ---- */

static uint64_t seed;

static unsigned below(unsigned n) {
  seed = hash_mix64(seed);
  return (unsigned)(seed % n);
}

/* A field of [low, high] that is often a star. */
static void make_field(char *out, size_t size, unsigned low, unsigned high, unsigned stars) {
  unsigned a = low + below(high - low + 1), b = a + below(high - a + 1);
  switch (below(10) < stars ? 0 : 1 + below(6)) {
    case 0: snprintf(out, size, "*"); break;
    case 1: snprintf(out, size, "%u", a); break;
    case 2: snprintf(out, size, "%u-%u", a, b); break;
    case 3: snprintf(out, size, "%u,%u", b, a); break;
    case 4: snprintf(out, size, "*/%u", 1 + below(high + 5)); break;
    case 5: snprintf(out, size, "%u/%u", a, 1 + below(high + 5)); break;
    default: snprintf(out, size, "%u-%u/%u", a, b, 1 + below(5)); break;
  }
}

/* Appends a random list item for [low, high], and adds the values that it stands for to *values. */
static void add_item(struct buffer *text, unsigned low, unsigned high, uint64_t *values) {
  unsigned from = low + below(high - low + 1), to = from + below(high - from + 1);
  unsigned form = below(3), step = below(2) ? 1 + below(2 * high) : 0;
  int width = (int)below(4);
  if (form == 0) from = low, to = high, buffer_append_char(text, '*');
  if (form == 1) to = step ? high : from, buffer_printf(text, "%0*u", width, from);
  if (form == 2) buffer_printf(text, "%0*u-%u", width, from, to);
  if (step) buffer_printf(text, "/%0*u", width, step);
  for (unsigned value = from; value <= to; value++)
    if (!step || (value - from) % step == 0) *values |= (uint64_t)1 << value;
}

/* Appends `L-n,` and returns its bit. */
static uint64_t add_last_day(struct buffer *text) {
  unsigned before = below(31);
  buffer_append_char(text, "Ll"[below(2)]);
  if (before) buffer_printf(text, "-%u", before);
  buffer_append_char(text, ',');
  return UINT64_C(1) << before;
}

/* Appends `weekday#n,` or a last weekday, and returns its bit. */
static uint64_t add_nth_weekday(struct buffer *text) {
  unsigned weekday = below(8), nth = below(6);
  if (nth) buffer_printf(text, "%u#%u,", weekday, nth);
  else buffer_printf(text, "%u%sL,", weekday, below(2) ? "#" : "");
  return UINT64_C(1) << (weekday % 7 * 8 + nth);
}

static void fields_mean_the_values_they_were_made_from(void **state) {
  (void)state;
  static const unsigned low[] = {0, 0, 1, 1, 0}, high[] = {59, 23, 31, 12, 6};
  for (unsigned i = 0; i < 5000; i++) {
    uint64_t values[ARRAY_LEN(low)] = {0}, last_days = 0, nth_weekdays = 0;
    struct buffer text;
    buffer_init(&text);
    for (size_t f = 0; f < ARRAY_LEN(low); f++) {
      while (f == 2 && !below(3)) last_days |= add_last_day(&text);
      while (f == 4 && !below(3)) nth_weekdays |= add_nth_weekday(&text);
      for (unsigned left = 1 + below(3); left--; buffer_append_char(&text, left ? ',' : ' '))
        add_item(&text, low[f], high[f], &values[f]);
    }
    buffer_append_char(&text, '\0');
    struct cron cron = read_cron(buffer_text(&text).ptr);
    assert_int_equal(cron.days_before_last, last_days);
    assert_int_equal(cron.nth_weekdays, nth_weekdays);
    uint64_t read[] = {cron.minutes, cron.hours, cron.days, cron.months, cron.weekdays};
    if (memcmp(read, values, sizeof read) != 0) fail_msg("misread: %s", buffer_text(&text).ptr);
    buffer_fini(&text);
  }
}

/* Usually picks the day of a DST transition, or the day before. */
static int64_t make_day(const char *place) {
  struct zone zone = read_zone(place);
  int64_t day = date_to_days((struct date){1980 + below(100), 1, 1}) + below(365);
  struct zone_span span = zone_span(&zone, day * DAY_S);
  return span.until == INT64_MAX || !below(4) ? day : date_day_of(span.until) - below(2);
}

/* The reference: matches a local minute, as the C library breaks it down. */
static bool names(const struct cron *c, int64_t minute) {
  time_t at = (time_t)minute * 60;
  struct tm tm;
  gmtime_r(&at, &tm);
  bool day = c->days >> tm.tm_mday & 1, weekday = c->weekdays >> tm.tm_wday & 1;
  if (c->days_before_last || c->nth_weekdays) {
    struct tm last = {.tm_year = tm.tm_year, .tm_mon = tm.tm_mon + 1};
    (void)timegm(&last); /* day 0 becomes the last day of the previous month */
    day |= c->days_before_last >> (last.tm_mday - tm.tm_mday) & 1;
    weekday |= c->nth_weekdays >> (8 * tm.tm_wday + 1 + (tm.tm_mday - 1) / 7) & 1;
    weekday |= tm.tm_mday + 7 > last.tm_mday && c->nth_weekdays >> 8 * tm.tm_wday & 1;
  }
  return c->minutes >> tm.tm_min & 1 && c->hours >> tm.tm_hour & 1 &&
         c->months >> (tm.tm_mon + 1) & 1 && (c->either_day ? day || weekday : day && weekday);
}

static int64_t shown_at(int64_t minute) {
  time_t at = (time_t)minute * 60;
  struct tm tm;
  localtime_r(&at, &tm);
  return minute + tm.tm_gmtoff / 60;
}

/* Steps from a day before `day` to two days after it, and compares all matches in the last three days. */
static void walk(const char *text, const char *place, int64_t day) {
  struct cron cron = read_cron(text);
  struct zone zone = read_zone(place);
  int64_t minute = (day - 1) * 1440, from = day * 1440, until = from + 2 * 1440;
  int64_t before = shown_at(minute), latest = before, next;
  bool any = cron_next(&cron, &zone, from * 60000 - 1, &next);
  for (minute++; minute < until; minute++) {
    int64_t now = shown_at(minute), first = now;
    if (now - before > 1 && now - before <= 181) first = before + 1; /* a gap of 3 hours at most */
    before = now;
    bool named = false;
    if (cron.any_hour) first = now;
    else if (first <= latest) first = latest + 1;
    for (int64_t local = first; local <= now && !named; local++) named = names(&cron, local);
    if (now > latest) latest = now;
    if (minute < from) continue;
    if (!below(16)) { /* the result must not depend on the starting point */
      any = cron_next(&cron, &zone, minute * 60000 - 1, &next);
      assert_true(!any || next >= minute * 60000);
    }
    if (named != (any && next == minute * 60000))
      fail_msg("%s in %s at minute %lld: %s", text, place, (long long)minute,
               named ? "named, and not found" : "found, and not named");
    if (named) any = cron_next(&cron, &zone, next, &next);
  }
}

static void like_a_walk_through_real_time(void **state) {
  (void)state;
  static const char *const places[] = {"UTC",
                                       "Europe/Berlin",
                                       "America/New_York",
                                       "Australia/Lord_Howe",
                                       "America/Santiago",
                                       "America/Havana",
                                       "Africa/Casablanca",
                                       "Europe/Dublin",
                                       "Asia/Kathmandu",
                                       "Pacific/Apia",
                                       "Pacific/Kwajalein",
                                       "Asia/Gaza",
                                       "America/Nuuk",
                                       "Antarctica/Troll",
                                       "Asia/Tehran",
                                       "America/Sao_Paulo",
                                       "Pacific/Chatham",
                                       "Europe/London",
                                       "Asia/Pyongyang",
                                       "Africa/Cairo"};
  setenv("TZDIR", "/usr/share/zoneinfo", 1); /* the files of the C library, even if they are old */
  unsigned runs = getenv("FF_SOAK") ? 10000 : 400;
  for (unsigned i = 0; i < runs; i++) {
    char minute[16], hour[16], day[16], month[16], weekday[16], text[96];
    const char *place = places[below(ARRAY_LEN(places))];
    make_field(minute, sizeof minute, 0, 59, 1);
    make_field(hour, sizeof hour, 0, below(2) ? 3 : 23, 3); /* DST transitions happen at night */
    make_field(day, sizeof day, 1, 31, 7);
    make_field(month, sizeof month, 1, 12, 8);
    make_field(weekday, sizeof weekday, 0, 7, 7);
    if (!below(8)) snprintf(day, sizeof day, "L,L-%u", below(7));
    if (!below(8)) snprintf(weekday, sizeof weekday, "sun#%c,6L", "12345L"[below(6)]);
    snprintf(text, sizeof text, "%s %s %s %s %s", minute, hour, day, month, weekday);
    setenv("TZ", place, 1);
    tzset();
    walk(text, place, make_day(place));
    arena_reset(&arena);
  }
  unsetenv("TZDIR");
}

/* ---- the built-in zone table ---- */

static struct zone zone_in_program(const char *name) {
  struct zone zone;
  if (!zone_of_table(ff_text(name), &arena, &zone)) fail_msg("%s cannot be read", name);
  return zone;
}

static void machines_without_zones_have_a_copy(void **state) {
  static const char *const names[] = {
#define ZONE(name, rule) name,
#include "base/time/zones.def"
#undef ZONE
  };
  /* Zones whose rules have long been stable. */
  static const char *const same[] = {"Europe/Berlin", "America/New_York", "Australia/Lord_Howe"};
  struct zone none;
  (void)state;
  for (size_t i = 0; i < ARRAY_LEN(names); i++) (void)zone_in_program(names[i]);
  assert_true(ARRAY_LEN(names) > 500);
  setenv("TZDIR", "/usr/share/zoneinfo", 1);
  for (size_t i = 0; i < ARRAY_LEN(same); i++) {
    struct zone file = read_zone(same[i]), copy = zone_in_program(same[i]);
    int64_t end = utc("2026-01-01T00:00Z") / 1000;
    for (int64_t at = utc("2024-01-01T00:00Z") / 1000; at < end; at += 1800)
      assert_int_equal(zone_span(&file, at).offset_s, zone_span(&copy, at).offset_s);
  }
  /* changes that follow the moon: 2025-02-23 02:00Z, back on 2025-04-06 02:00Z */
  struct zone morocco = zone_in_program("Africa/Casablanca");
  assert_int_equal(zone_span(&morocco, utc("2025-02-23T01:59Z") / 1000).offset_s, 3600);
  assert_int_equal(zone_span(&morocco, utc("2025-02-23T02:00Z") / 1000).offset_s, 0);
  assert_int_equal(zone_span(&morocco, utc("2025-04-06T02:00Z") / 1000).offset_s, 3600);
  assert_false(zone_of_table(TEXT_LIT("Europe/Nowhere"), &arena, &none));
  setenv("TZDIR", "/nowhere", 1);
  struct zone berlin = read_zone("Europe/Berlin");
  (void)read_zone("Etc/UTC"); /* common in containers */
  unsetenv("TZDIR");
  assert_int_equal(zone_span(&berlin, utc("2021-07-01T00:00Z") / 1000).offset_s, 7200);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(what_a_gap_skips_comes_at_its_end),
      cmocka_unit_test(what_clocks_show_twice_comes_once),
      cmocka_unit_test(without_an_hour_real_time_counts),
      cmocka_unit_test(days_are_those_of_cron),
      cmocka_unit_test(one_expression_has_several_forms),
      cmocka_unit_test(a_prefix_names_the_zone),
      cmocka_unit_test(fields_mean_the_values_they_were_made_from),
      cmocka_unit_test(lengths_are_real_time),
      cmocka_unit_test(refused_says_why),
      cmocka_unit_test(never_is_known),
      cmocka_unit_test(like_a_walk_through_real_time),
      cmocka_unit_test(machines_without_zones_have_a_copy),
  };
  arena_init(&arena);
  int failed = cmocka_run_group_tests(tests, NULL, NULL);
  arena_fini(&arena);
  return failed;
}
