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

unsigned postgres_check_param_count(unsigned check) {
  if (is_about_rows(check)) return record_infos[kind_of(check)].key_count;
  if (check < POSTGRES_ST_FIXED0) return index_infos[index_of(check)].prefix_count;
  return postgres_reads_lines(check) ? 1 : 4;
}

const struct field *postgres_check_field(unsigned check, unsigned param) {
  if (is_about_rows(check)) return &record_infos[kind_of(check)].fields[param];
  return index_infos[index_of(check)].parts[param].field;
}

void postgres_check_reason(unsigned check, struct buffer *out) {
  if (is_about_rows(check))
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

/* The LIMIT makes the planner look up each key in the index. */
static void append_any_key_found(const char *schema, unsigned check, unsigned first,
                                 struct buffer *out) {
  unsigned count = postgres_check_param_count(check);
  buffer_append_c(out, "EXISTS(SELECT FROM (SELECT ");
  for (unsigned i = 0; i < count; i++)
    buffer_printf(out, "%sunnest($%u::%s[]) p%u", i ? "," : "", first + i,
                  postgres_type(postgres_check_field(check, i)), i + 1);
  if (is_about_rows(check)) {
    for (unsigned i = 0; i < count; i++)
      buffer_printf(out, "%s\"%s\"", i ? "," : ") k(", postgres_check_field(check, i)->name);
    buffer_append_c(out, "),LATERAL (SELECT");
    postgres_key_lookup(schema, kind_of(check), out);
  } else {
    buffer_append_c(out, ") k,LATERAL (");
    postgres_range_head_sql(schema, stored_index_of(check), out);
  }
  buffer_append_c(out, ") found)");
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
