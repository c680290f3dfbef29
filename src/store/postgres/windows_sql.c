/*
 * The statements that find, update and scan windows (windows.h).
 *
 * A statement that finds windows also returns its own snapshot, because a later statement could have another one.
 * enum window_row describes the rows.
 */
#include "store/postgres/sql.h"

#define LINE_COLUMNS "lane_id,required_capabilities,execution_kind,kind_offer,attempt_state"
#define LINE_RESULT                                                                   \
  "lane_id,required_capabilities,coalesce(execution_kind,''),kind_offer::int8," \
  "attempt_state::int8,priority::int8"
#define NO_LINE "NULL,NULL,NULL,0,0,0"
#define XMAX "pg_snapshot_xmax(pg_current_snapshot())"

static void append_ready_runs(const char *schema, struct buffer *out) {
  buffer_append_c(out, " FROM ");
  postgres_table(out, schema, "execution", "");
  buffer_printf(out, " t WHERE eligibility_state=%d AND ", FF_eligibility_state_eligible_now);
}

/* A snapshot doesn't list its own transaction, which can still write stamps. */
static void append_snapshot(struct buffer *out) {
  buffer_printf(out,
                " UNION ALL SELECT " NO_LINE
                ",id::text::int8,0,%d,0,NULL FROM ("
                "SELECT pg_snapshot_xip(pg_current_snapshot()) UNION ALL "
                "SELECT pg_current_xact_id_if_assigned()) o(id) WHERE id IS NOT NULL "
                "UNION ALL SELECT " NO_LINE "," XMAX "::text::int8,0,%d,0,NULL",
                WINDOW_ROW_OPEN_TRANSACTION, WINDOW_ROW_XMAX);
}

/* Each step of the recursion seeks the line's next priority, or else the next line. */
static void append_search(const char *schema, struct buffer *out) {
  static const char first_run[] =
      "SELECT " POSTGRES_LINE_OF_ROW " AS key,priority,created_at," POSTGRES_STAMP
      ",\"partition\",id," LINE_COLUMNS;
  static const char in_order[] = " ORDER BY 1,2 DESC,3 LIMIT 1)";
  buffer_printf(out, "WITH RECURSIVE head AS ((%s", first_run);
  append_ready_runs(schema, out);
  buffer_printf(out, "true%s UNION ALL SELECT n.* FROM head p,LATERAL ((%s", in_order, first_run);
  append_ready_runs(schema, out);
  buffer_printf(out, POSTGRES_LINE_OF_ROW "=p.key AND priority<p.priority%s UNION ALL (%s",
                in_order, first_run);
  append_ready_runs(schema, out);
  buffer_printf(out,
                POSTGRES_LINE_OF_ROW ">p.key%s LIMIT 1) n) (SELECT " LINE_RESULT
                                     ",created_at,(SELECT created_at",
                in_order);
  append_ready_runs(schema, out);
  buffer_printf(out,
                POSTGRES_LINE_OF_ROW
                "=head.key AND priority=head.priority ORDER BY created_at DESC LIMIT 1),"
                "%d::int8," POSTGRES_STAMP
                "::text::int8,int4send(\"partition\")||uuid_send(id) FROM head LIMIT %d)",
                WINDOW_ROW_WINDOW, WINDOWS_MAX + 1);
}

/* What follows FROM. $1 is the old snapshot's xmax, and $2 has its open transactions. A restored run can have any
 * stamp, so the first range ends at the present. */
static void append_new_runs(const char *schema, struct buffer *out) {
  buffer_append_c(out, "(SELECT $1::int8::text::xid8," XMAX
                       " UNION ALL SELECT id::text::xid8,id::text::xid8 FROM unnest($2::int8[]) id"
                       ") unseen(low,high),LATERAL (SELECT priority,created_at," LINE_COLUMNS);
  append_ready_runs(schema, out);
  buffer_append_c(out, POSTGRES_HAS_STAMP " AND " POSTGRES_STAMP
                                          " BETWEEN low AND high ORDER BY " POSTGRES_STAMP
                                          " OFFSET 0) r");
}

/* Runs that were created in the same second share a window. */
static void append_new_windows(const char *schema, struct buffer *out) {
  buffer_printf(out,
                "SELECT " LINE_RESULT
                ",min(created_at),max(created_at),%d::int8,0::int8,NULL::bytea FROM ",
                WINDOW_ROW_WINDOW);
  append_new_runs(schema, out);
  buffer_append_c(out, " GROUP BY " LINE_COLUMNS ",priority,created_at/1000");
}

/* The lanes of $3 must have no new run, and those of $4 no node. Both have one lane on each line. */
void postgres_new_runs_sql(const char *schema, struct buffer *out) {
  buffer_append_c(out, "EXISTS(SELECT FROM ");
  append_new_runs(schema, out);
  buffer_append_c(out,
                  " WHERE lane_id=ANY(string_to_array($3::text,chr(10)))) OR "
                  "EXISTS(SELECT FROM ");
  postgres_table(out, schema, "queue", "");
  buffer_append_c(out, " WHERE lane_id>'') AND EXISTS(SELECT FROM ");
  postgres_table(out, schema, "queue", "");
  buffer_append_c(out, " WHERE lane_id=ANY(string_to_array($4::text,chr(10))))");
}

/* $3 to $7 are the lines. $8 and $9 have each line's first and last subscript in $10 to $12, the old windows. */
static void append_first_runs(const char *schema, struct buffer *out) {
  buffer_printf(out,
                " UNION ALL SELECT " NO_LINE
                ",created_at,i,%d,0,NULL FROM unnest($3::text[],$4::text[],$5::int2[],$6::text[],"
                "$7::int2[],$8::int8[],$9::int8[]) k(p1,p2,p3,p4,p5,low,high),LATERAL ("
                "SELECT * FROM generate_series(low,high) i,LATERAL (SELECT created_at",
                WINDOW_ROW_FIRST_RUN);
  append_ready_runs(schema, out);
  buffer_printf(out,
                "%s AND priority=($10::int8[])[i]::int4 AND created_at BETWEEN ($11::int8[])[i] "
                "AND ($12::int8[])[i] ORDER BY created_at LIMIT 1) w LIMIT 1) f",
                postgres_line_condition(true));
}

/* $1 to $3 are the windows, $4 is the limit, and $5 to $8 are the position to start after. The range's prefix follows.
 * The nested loop keeps the windows in order, and locks no run beyond the limit. */
static void append_scan(const char *schema, bool is_one_line, struct buffer *out) {
  buffer_append_c(out,
                  "SELECT r.* FROM unnest($1::int8[],$2::int8[],$3::int8[]) w(p,low,high),"
                  "LATERAL (SELECT ");
  postgres_fresh_columns(out, RECORD_KIND_execution, "t");
  append_ready_runs(schema, out);
  if (is_one_line)
    buffer_append_c(out, POSTGRES_LINE_OF_ROW "=" POSTGRES_LINE_KEY(
                             "$9::text", "$10::text", "$11::int2", "$12::text", "$13::int2"));
  else buffer_append_c(out, "lane_id=$9::text AND required_capabilities=$10::text");
  buffer_append_c(out,
                  " AND priority=w.p::int4 AND created_at BETWEEN w.low AND w.high AND "
                  "(w.p<$5::int4 OR (created_at,\"partition\",id)>($6::int8,$7::int4,$8::uuid)) "
                  "ORDER BY created_at,\"partition\",id FOR NO KEY UPDATE OF t SKIP LOCKED) r "
                  "LIMIT $4::int8");
}

void postgres_windows_sql(const char *schema, enum postgres_fixed_statement which,
                          struct buffer *out) {
  if (which == POSTGRES_SCAN_LINE_WINDOWS || which == POSTGRES_SCAN_LANE_WINDOWS) {
    append_scan(schema, which == POSTGRES_SCAN_LINE_WINDOWS, out);
    return;
  }
  if (which == POSTGRES_FIND_WINDOWS) {
    append_search(schema, out);
  } else {
    append_new_windows(schema, out);
    append_first_runs(schema, out);
  }
  append_snapshot(out);
}
