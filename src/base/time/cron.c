/*
 * The parser of cron expressions: see cron.h.
 *
 * It accepts the syntax of Vixie cron and cronie, `0/5`, and Quartz's `L` and `#`. Its `W` and `?` and random ranges
 * (`~`) are rejected with an error that names them.
 */
#include "base/time/cron.h"

#define TEXT_MAX_BYTES 256
#define SHOWN 32        /* bytes of an invalid part that an error shows */
#define NUMBER_CAP 1000 /* larger numbers are read as this one, which is beyond every field */

enum { MINUTE, HOUR, DAY, MONTH, WEEKDAY, FIELDS };

static const char *const month_names[] = {"january",  "february", "march",  "april",     "may",
                                          "june",     "july",     "august", "september", "october",
                                          "november", "december", NULL};
static const char *const day_names[] = {"sunday",   "monday", "tuesday",  "wednesday",
                                        "thursday", "friday", "saturday", NULL};

static const struct field {
  const char *name;
  unsigned low, high;
  const char *const *names; /* the first is `low` */
  const char *expected;
} fields[FIELDS] = {
    {"minute", 0, 59, NULL, "expected a number from 0 to 59"},
    {"hour", 0, 23, NULL, "expected a number from 0 to 23"},
    {"day of month", 1, 31, NULL, "expected a number from 1 to 31"},
    {"month", 1, 12, month_names, "expected a number from 1 to 12 or a name from jan to dec"},
    {"day of week", 0, 7, day_names, "expected a number from 0 to 7 or a name from sun to sat"}};

static const struct {
  const char *name, *fields;
} nicknames[] = {{"@yearly", "0 0 1 1 *"}, {"@annually", "0 0 1 1 *"}, {"@monthly", "0 0 1 * *"},
                 {"@weekly", "0 0 * * 0"}, {"@daily", "0 0 * * *"},    {"@midnight", "0 0 * * *"},
                 {"@hourly", "0 * * * *"}};

static int shown(struct ff_str part) { return part.len < SHOWN ? (int)part.len : SHOWN; }

/* ---- splitting text ---- */

/* Returns the text before the first `mark`. *text becomes the rest, or absent if there is no mark. */
static struct ff_str cut(struct ff_str *text, char mark) {
  const char *at = text->len ? memchr(text->ptr, mark, text->len) : NULL;
  struct ff_str part = at ? text_of(text->ptr, (size_t)(at - text->ptr)) : *text;
  *text = at ? text_of(at + 1, text->len - part.len - 1) : text_of(NULL, 0);
  return part;
}

static bool is_space(char c) { return c == ' ' || c == '\t'; }

/* Returns the next space-separated word, which is empty at the end of the text. */
static struct ff_str next_word(struct ff_str *text) {
  size_t from = 0, to;
  while (from < text->len && is_space(text->ptr[from])) from++;
  for (to = from; to < text->len && !is_space(text->ptr[to]);) to++;
  struct ff_str word = text_of(text->ptr + from, to - from);
  *text = text_of(text->ptr + to, text->len - to);
  return word;
}

static bool contains(struct ff_str text, char c) {
  return text.len && memchr(text.ptr, c, text.len);
}

static bool read_number(struct ff_str text, unsigned *out) {
  *out = 0;
  for (size_t i = 0; i < text.len; i++) {
    if (text.ptr[i] < '0' || text.ptr[i] > '9') return false;
    *out = *out * 10 + (unsigned)(text.ptr[i] - '0');
    if (*out > NUMBER_CAP) *out = NUMBER_CAP;
  }
  return text.len > 0;
}

/* ---- one field ---- */

/* A number, or a name that is spelled out or shortened to three letters or more. */
static bool read_value(const struct field *f, struct ff_str text, unsigned *out) {
  if (read_number(text, out)) return *out >= f->low && *out <= f->high;
  for (unsigned i = 0; f->names && f->names[i] && text.len >= 3; i++) {
    size_t same = 0; /* `| 0x20` is never 0, so this stops at the end of the name */
    while (same < text.len && (text.ptr[same] | 0x20) == f->names[i][same]) same++;
    *out = f->low + i;
    if (same == text.len) return true;
  }
  return false;
}

/* Why `value` is not a value of the field. Syntax of other schedulers gets advice of its own. */
static const char *explain_bad_value(const struct field *f, struct ff_str value) {
  char last = value.len ? value.ptr[value.len - 1] : '\0';
  if (contains(value, '~') || text_equal_c(value, "H"))
    return "random values are not supported; use a fixed value and give the schedule a jitter";
  if (text_equal_c(value, "?")) return "'?' is not supported; use *";
  if (f == &fields[DAY] && last == 'W')
    return "W is not supported; list the candidate days, and check the date in the task";
  return f->expected;
}

static bool is_letter_l(char c) { return c == 'L' || c == 'l'; }

/* `L` or `L-2`. Returns NULL, or why the item is invalid. */
static const char *read_last_day(struct ff_str item, struct cron *out) {
  unsigned before = 0;
  struct ff_str letter = cut(&item, '-');
  if (letter.len != 1 || (text_present(item) && (!read_number(item, &before) || before > 30)))
    return "expected L for the last day, or L-1 to L-30 for the days before it";
  out->days_before_last |= UINT32_C(1) << before;
  return NULL;
}

/* `fri#2`, `fri#L` or `5L`. Returns NULL, or why the item is invalid. */
static const char *read_nth_weekday(struct ff_str item, struct cron *out) {
  unsigned weekday = 0, nth = 0;
  struct ff_str week = item, day = cut(&week, '#');
  if (!text_present(week)) week = text_of(day.ptr + --day.len, 1);
  bool is_last = week.len == 1 && is_letter_l(*week.ptr);
  if (!read_value(&fields[WEEKDAY], day, &weekday) ||
      !(is_last || (read_number(week, &nth) && nth >= 1 && nth <= 5)))
    return "expected one day followed by #1 to #5 or #L, such as fri#2";
  out->nth_weekdays |= UINT64_C(1) << (weekday % 7 * 8 + nth);
  return NULL;
}

/* One item of a list: `*`, `2` or `2-5`, with an optional step. Returns NULL, or why the item is invalid. */
static const char *read_item(const struct field *f, struct ff_str item, uint64_t *bits,
                             struct cron *out) {
  unsigned low = f->low, high = f->high, step = 1;
  if (!item.len) return "the list has an empty item";
  if (f == &fields[DAY] && is_letter_l(*item.ptr)) return read_last_day(item, out);
  if (f == &fields[WEEKDAY] && (contains(item, '#') || is_letter_l(item.ptr[item.len - 1])))
    return read_nth_weekday(item, out);
  struct ff_str step_text = item, to = cut(&step_text, '/');
  if (!text_equal_c(to, "*")) {
    struct ff_str from = cut(&to, '-');
    if (!read_value(f, from, &low)) return explain_bad_value(f, from);
    if (text_present(to) && !read_value(f, to, &high)) return explain_bad_value(f, to);
    if (!text_present(to) && !text_present(step_text)) high = low;
    /* `1/2` ends on Saturday: it must not reach Sunday by its second number, 7. */
    if (!text_present(to) && f == &fields[WEEKDAY] && low < 7 && high == 7) high = 6;
    if (f == &fields[WEEKDAY] && high == 0 && low > 0) high = 7; /* mon-sun */
    if (high < low) return "a range must not end before it starts; use a list of two ranges";
  }
  if (text_present(step_text) && (!read_number(step_text, &step) || !step))
    return "the step after '/' must be a whole number of at least 1";
  for (; low <= high; low += step) *bits |= (uint64_t)1 << low;
  return NULL;
}

static enum ff_rc read_field(const struct field *f, struct ff_str text, uint64_t *bits,
                             struct cron *out, struct ff_error *e) {
  *bits = 0;
  for (struct ff_str rest = text; text_present(rest);) {
    struct ff_str item = cut(&rest, ','), quoted = item.len ? item : text;
    const char *problem = read_item(f, item, bits, out);
    if (problem)
      return error_field(e, FF_CODE_invalid_input, "expression",
                         "expression: invalid %s '%.*s': %s", f->name, shown(quoted), quoted.ptr,
                         problem);
  }
  return FF_OK;
}

/* ---- the whole expression ---- */

static enum ff_rc read_fields(struct ff_str text, struct cron *out, struct ff_error *e) {
  struct ff_str words[FIELDS], rest = text;
  uint64_t bits[FIELDS];
  struct cron relative = {0};
  unsigned count = 0;
  for (struct ff_str word; (word = next_word(&rest)).len; count++)
    if (count < FIELDS) words[count] = word;
  if (!count)
    return error_field(e, FF_CODE_invalid_input, "expression",
                       "must not be empty; use a cron expression such as '30 2 * * *' or an "
                       "interval such as 'every 90s'");
  if (count == FIELDS + 1 && text_equal_c(words[0], "0")) {
    rest = text_of(words[1].ptr, text.len - (size_t)(words[1].ptr - text.ptr));
    if (read_fields(rest, &relative, NULL) == FF_OK)
      return error_field(e, FF_CODE_invalid_input, "expression",
                         "expression: expected 5 fields, but '%.*s' has 6; if its first field is "
                         "the seconds, use '" TEXT_FMT "'",
                         shown(text), text.ptr, TEXT_ARG(rest));
  }
  if (count != FIELDS)
    return error_field(e, FF_CODE_invalid_input, "expression",
                       "expression: expected 5 fields (minute, hour, day of month, month, day of "
                       "week), but '%.*s' has %u; %s",
                       shown(text), text.ptr, count,
                       count > FIELDS ? "seconds, years and commands are not supported, and a time "
                                        "zone belongs in `zone`"
                                      : "you can also use @daily or 'every 90s'");
  for (unsigned i = 0; i < FIELDS; i++)
    TRY(read_field(&fields[i], words[i], &bits[i], &relative, e));
  *out = (struct cron){.minutes = bits[MINUTE],
                       .nth_weekdays = relative.nth_weekdays,
                       .days_before_last = relative.days_before_last,
                       .hours = (uint32_t)bits[HOUR],
                       .days = (uint32_t)bits[DAY],
                       .months = (uint32_t)bits[MONTH],
                       .weekdays = (uint32_t)(bits[WEEKDAY] | bits[WEEKDAY] >> 7) & 0x7f,
                       .any_hour = text_equal_c(words[HOUR], "*"),
                       .either_day = *words[DAY].ptr != '*' && *words[WEEKDAY].ptr != '*'};
  return FF_OK;
}

/* Fails with the equivalent of an interval that other schedulers write as `30 minutes` or `5m`. */
static enum ff_rc suggest_interval(struct ff_str written, struct ff_str rest, struct ff_error *e) {
  static const char *const units[] = {"seconds", "minutes", "hours", "days"};
  struct ff_str number = next_word(&rest), unit = next_word(&rest);
  uint64_t count = 0;
  if (!unit.len && number.len) unit = text_of(number.ptr + --number.len, 1);
  if (!parse_u64(number, &count) || !count || next_word(&rest).len) return FF_OK;
  for (size_t i = 0; i < ARRAY_LEN(units); i++)
    if (unit.len <= strlen(units[i]) && memcmp(unit.ptr, units[i], unit.len) == 0)
      return error_field(e, FF_CODE_invalid_input, "expression",
                         "expression: invalid interval '%.*s'; use 'every %llu%c'", shown(written),
                         written.ptr, (unsigned long long)count, *unit.ptr);
  return FF_OK;
}

/* `90s`: a whole number and its unit. */
static enum ff_rc read_every(struct ff_str text, struct cron *out, struct ff_error *e) {
  static const struct {
    char name;
    uint32_t length_s;
  } units[] = {{'s', 1}, {'m', 60}, {'h', 3600}, {'d', DAY_S}};
  const uint64_t most = (uint64_t)CRON_YEARS * 365 * DAY_S;
  struct ff_str word = next_word(&text);
  uint64_t count = 0, length_s = 0;
  for (size_t i = 0; word.len && i < ARRAY_LEN(units); i++)
    if (word.ptr[word.len - 1] == units[i].name) length_s = units[i].length_s;
  bool whole =
      length_s && parse_u64(text_of(word.ptr, word.len - 1), &count) && !next_word(&text).len;
  if (!whole || count < 1 || count > most / length_s)
    return error_field(e, FF_CODE_invalid_input, "expression",
                       "expression: invalid interval '%.*s': expected one whole number followed by "
                       "s, m, h or d, from 1s to %ud",
                       shown(word), word.ptr, CRON_YEARS * 365u);
  *out = (struct cron){.every_s = (int64_t)(count * length_s)};
  return FF_OK;
}

static enum ff_rc read_nickname(struct ff_str text, struct cron *out, struct ff_error *e) {
  struct ff_str rest = text, word = next_word(&rest);
  for (size_t i = 0; i < ARRAY_LEN(nicknames) && !next_word(&rest).len; i++)
    if (text_equal_c(word, nicknames[i].name))
      return read_fields(ff_text(nicknames[i].fields), out, e);
  if (text_equal_c(word, "@reboot"))
    return error_field(e, FF_CODE_invalid_input, "expression",
                       "expression: @reboot is not supported because a schedule does not belong to "
                       "one machine; submit a run when your program starts");
  return error_field(e, FF_CODE_invalid_input, "expression",
                     "expression: unknown shortcut '%.*s'; use @yearly, @annually, @monthly, "
                     "@weekly, @daily, @midnight or @hourly",
                     shown(text), text.ptr);
}

static struct ff_str unquote(struct ff_str text) {
  bool quoted = text.len >= 2 && (*text.ptr == '"' || *text.ptr == '\'') &&
                text.ptr[text.len - 1] == *text.ptr;
  return quoted ? text_of(text.ptr + 1, text.len - 2) : text;
}

enum ff_rc cron_split_zone(struct ff_str *expression, struct ff_str *zone, struct ff_error *e) {
  if (!expression->len) return FF_OK;
  struct ff_str rest = *expression, value = next_word(&rest), variable = cut(&value, '=');
  if (!text_present(value) || !(text_equal_c(variable, "CRON_TZ") || text_equal_c(variable, "TZ")))
    return FF_OK;
  value = unquote(value);
  if (!value.len)
    return error_field(e, FF_CODE_invalid_input, "expression",
                       "expression: %.*s= must be followed by a time zone, such as Europe/Berlin",
                       shown(variable), variable.ptr);
  /* The Python SDK sends "UTC" when its caller has not chosen a zone. */
  if (zone->len && !text_equal_c(*zone, "UTC") && !text_equal(*zone, value))
    return error_field(e, FF_CODE_invalid_input, "zone",
                       "zone: '%.*s' conflicts with '%.*s' in the expression; set only one of them",
                       shown(*zone), zone->ptr, shown(value), value.ptr);
  while (rest.len && is_space(*rest.ptr)) rest = text_of(rest.ptr + 1, rest.len - 1);
  *expression = rest;
  *zone = value;
  return FF_OK;
}

enum ff_rc cron_parse(struct ff_str text, struct cron *out, struct ff_error *e) {
  if (text.len > TEXT_MAX_BYTES)
    return error_field(e, FF_CODE_invalid_input, "expression",
                       "expression: must be at most %d bytes, got %zu", TEXT_MAX_BYTES, text.len);
  if (!text.len) text = ff_text("");
  struct ff_str rest = text, first = next_word(&rest);
  struct ff_str unit = rest;
  (void)next_word(&unit);
  if (text_equal_c(first, "@every") || (text_equal_c(first, "every") && next_word(&unit).len))
    TRY(suggest_interval(text, rest, e));
  if (text_equal_c(first, "every")) return read_every(rest, out, e);
  return first.len && *first.ptr == '@' ? read_nickname(text, out, e) : read_fields(text, out, e);
}

int64_t cron_shortest_gap_ms(const struct cron *cron) {
  enum { DAY_MINUTES = 24 * 60 };
  if (cron->every_s) return (cron->every_s < DAY_S ? cron->every_s : DAY_S) * 1000;
  int shortest = DAY_MINUTES, before = -DAY_MINUTES;
  for (int at = 0; at < 2 * DAY_MINUTES; at++) { /* two days, for the gap over midnight */
    if (!(cron->hours >> (at / 60 % 24) & 1) || !(cron->minutes >> (at % 60) & 1)) continue;
    if (at - before < shortest) shortest = at - before;
    before = at;
  }
  return (int64_t)shortest * 60000;
}
