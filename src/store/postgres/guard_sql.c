/*
 * The SQL of the guard (guard.h). It returns the server's clock, or raises a conflict for the first check that fails.
 */
#include "store/postgres/guard.h"

#include "store/postgres/key_lookup.h"

static bool is_about_rows(unsigned check) { return check < POSTGRES_ST_SCANS; }

static enum record_kind kind_of(unsigned check) {
  return (enum record_kind)(check / POSTGRES_KIND_STATEMENTS);
}

static unsigned stored_index_of(unsigned check) {
  return (check - POSTGRES_ST_SCANS) / POSTGRES_SCAN_STATEMENTS;
}

static enum index_id index_of(unsigned check) {
  return postgres_declared_index(stored_index_of(check));
}

/* Whether the check has one more parameter, with the versions of cached rows or the sizes of cached ranges. */
static bool has_expected_values(unsigned check) {
  if (is_about_rows(check)) return check % POSTGRES_KIND_STATEMENTS == POSTGRES_PROVE_CURRENT;
  return check < POSTGRES_ST_FIXED0 &&
         (check - POSTGRES_ST_SCANS) % POSTGRES_SCAN_STATEMENTS == POSTGRES_SCAN_PROVE_COUNT;
}

enum record_kind postgres_check_kind(unsigned check) {
  return is_about_rows(check) ? kind_of(check) : index_infos[index_of(check)].kind;
}

unsigned postgres_check_field_count(unsigned check) {
  if (is_about_rows(check)) return record_infos[kind_of(check)].key_count;
  return index_infos[index_of(check)].prefix_count;
}

unsigned postgres_check_param_count(unsigned check) {
  if (check < POSTGRES_ST_FIXED0)
    return postgres_check_field_count(check) + has_expected_values(check);
  return postgres_reads_lines(check) ? 1 : 4;
}

const struct field *postgres_check_field(unsigned check, unsigned param) {
  if (is_about_rows(check)) return &record_infos[kind_of(check)].fields[param];
  return index_infos[index_of(check)].parts[param].field;
}

void postgres_check_reason(unsigned check, struct buffer *out) {
  if (has_expected_values(check))
    buffer_printf(out, "the transaction used cached rows of %s that are out of date",
                  record_infos[postgres_check_kind(check)].name);
  else if (is_about_rows(check))
    buffer_printf(out, "the transaction expected a new row in %s, but the row exists",
                  record_infos[kind_of(check)].name);
  else if (check == POSTGRES_ST_FIXED(POSTGRES_PROVE_CACHE))
    buffer_append_c(out, "the transaction used cached data that is out of date");
  else buffer_append_c(out, "the transaction expected an empty queue, but it has runs");
}

/* The parameters are the batch's time, the count of changes or -1, the format and the schema's identity. The check
 * also fails if meta is empty. */
static void append_stale_cache(const char *schema, unsigned first, struct buffer *out) {
  buffer_append_c(out, "NOT EXISTS(SELECT FROM ");
  postgres_table(out, schema, "meta", "");
  buffer_printf(out,
                " WHERE " POSTGRES_CLOCK_MS
                "-%d<$%u::int8 AND ($%u::int8<0 OR changes=$%u::int8) "
                "AND generation=$%u::int8 AND " POSTGRES_SCHEMA_IDENTITY "=$%u::int8)",
                POSTGRES_GUESS_MS, first, first + 1, first + 1, first + 2, first + 3);
}

/* Starts a subquery with a row `k` for each key or prefix. The limit `n` of a range reveals an additional row. */
static void append_keys(unsigned check, unsigned first, struct buffer *out) {
  unsigned count = postgres_check_field_count(check);
  buffer_append_c(out, "EXISTS(SELECT FROM (SELECT ");
  for (unsigned i = 0; i < count; i++)
    buffer_printf(out, "%sunnest($%u::%s[]) p%u", i ? "," : "", first + i,
                  postgres_type(postgres_check_field(check, i)), i + 1);
  if (has_expected_values(check))
    buffer_printf(out, ",unnest($%u::int8[])%s", first + count,
                  is_about_rows(check) ? " expected" : "+1 n");
  buffer_append_c(out, ") k");
  for (unsigned i = 0; i < count && is_about_rows(check); i++)
    buffer_printf(out, "%s\"%s\"%s", i ? "," : "(", postgres_check_field(check, i)->name,
                  i + 1 == count ? ")" : "");
}

/* The LIMIT makes the planner look up each key in the index. */
static void append_any_key_found(const char *schema, unsigned check, unsigned first,
                                 struct buffer *out) {
  append_keys(check, first, out);
  if (is_about_rows(check)) {
    buffer_append_c(out, ",LATERAL (SELECT");
    postgres_key_lookup(schema, kind_of(check), out);
  } else {
    buffer_append_c(out, ",LATERAL (");
    postgres_range_head_sql(schema, stored_index_of(check), out);
  }
  buffer_append_c(out, ") found)");
}

static void append_any_difference(const char *schema, unsigned check, unsigned first,
                                  struct buffer *out) {
  append_keys(check, first, out);
  if (is_about_rows(check)) {
    buffer_append_c(out, " WHERE k.expected<>coalesce((SELECT t.\"version\"");
    postgres_key_lookup(schema, kind_of(check), out);
    buffer_append_c(out, "),0))");
    return;
  }
  /* A cached range of signals omits the marker of a closed question. */
  const char *filter = index_of(check) == INDEX_mail_by_name ? "t.seq>0" : NULL;
  buffer_append_c(out, " WHERE k.n-1<>(SELECT count(*) FROM (");
  postgres_range_rows_sql(schema, index_of(check), filter, out);
  buffer_append_c(out, ") found))");
}

void postgres_guard_sql(const char *schema, const uint16_t *checks, unsigned count,
                        struct buffer *out) {
  unsigned first = 1;
  buffer_append_c(out, "SELECT " POSTGRES_CLOCK_MS ",CASE");
  for (unsigned i = 0; i < count; i++) {
    buffer_append_c(out, " WHEN ");
    if (checks[i] == POSTGRES_ST_FIXED(POSTGRES_PROVE_CACHE)) {
      append_stale_cache(schema, first, out);
    } else if (checks[i] == POSTGRES_ST_FIXED(POSTGRES_PROVE_NO_NEW_RUNS)) {
      INVARIANT(first == 1);
      postgres_new_runs_sql(schema, out);
    } else if (postgres_reads_lines(checks[i])) {
      INVARIANT(first == 1);
      buffer_append_c(out, "EXISTS(");
      postgres_lines_sql(schema, checks[i] - POSTGRES_ST_FIXED0, out);
      buffer_append_char(out, ')');
    } else if (has_expected_values(checks[i])) {
      append_any_difference(schema, checks[i], first, out);
    } else {
      append_any_key_found(schema, checks[i], first, out);
    }
    buffer_append_c(out, " THEN ");
    postgres_table(out, schema, "raise_conflict", "");
    buffer_append_c(out, "('");
    postgres_check_reason(checks[i], out);
    buffer_append_c(out, "')");
    first += postgres_check_param_count(checks[i]);
  }
  buffer_append_c(out, " END");
}
