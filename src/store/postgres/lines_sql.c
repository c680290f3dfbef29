/*
 * The statements that list the lines of ready runs (record/ready.h). Their parameter has the sorted lanes.
 *
 * Each step of a recursion reads one index entry. It seeks the next line, or the next requested lane if the previous
 * entry was in another lane. Idle lanes therefore cost nothing, and neither do the lines of other lanes.
 */
#include "store/postgres/index_key.h"
#include "store/postgres/sql.h"

#define LANES "($1::text[] COLLATE \"C\")"
#define LAST_LANE LANES "[cardinality($1::text[])]"
#define IS_WANTED "n.lane=" LANES "[width_bucket(n.lane," LANES ")]"
#define LANE_AFTER LANES "[width_bucket(p.lane," LANES ")+1]"
#define NEXT_LANE "CASE WHEN p.wanted THEN p.lane ELSE " LANE_AFTER " END"
#define NO_TEXT "'' COLLATE \"C\""

const char *postgres_line_condition(bool uses_row) {
  if (uses_row)
    return POSTGRES_LINE_OF_ROW "=" POSTGRES_LINE_KEY("k.p1", "k.p2", "k.p3", "k.p4", "k.p5");
  return POSTGRES_LINE_OF_ROW "=" POSTGRES_LINE_OF_PARAMS;
}

static void append_lines(const char *schema, struct buffer *out) {
  buffer_append_c(
      out,
      "WITH RECURSIVE line(lane,key,priority,created_at,task,offer,state,required,wanted) "
      "AS (SELECT " NO_TEXT "," NO_TEXT ",0,0::int8," NO_TEXT ",0::int2,0::int2," NO_TEXT
      ",false UNION ALL SELECT n.*," IS_WANTED
      " FROM line p,LATERAL (SELECT lane_id," POSTGRES_LINE_OF_ROW
      ",priority,created_at,coalesce(execution_kind,''),kind_offer,attempt_state,"
      "required_capabilities FROM ");
  postgres_table(out, schema, "execution", "");
  buffer_printf(out,
                " WHERE eligibility_state=%d AND " POSTGRES_LINE_OF_ROW
                ">CASE WHEN p.wanted THEN p.key ELSE " LANE_AFTER " END AND " POSTGRES_LINE_OF_ROW
                "<" LAST_LANE "||chr(2) ORDER BY 2,3 DESC,4 LIMIT 1) n(lane)),",
                FF_eligibility_state_eligible_now);
}

static void append_roots(const char *schema, struct buffer *out) {
  buffer_append_c(out, "root(lane,required,wanted) AS (SELECT " NO_TEXT "," NO_TEXT
                       ",false "
                       "UNION ALL SELECT n.*," IS_WANTED
                       " FROM root p,LATERAL ("
                       "SELECT lane_id,required_capabilities FROM ");
  postgres_table(out, schema, "queue", "");
  buffer_append_c(out,
                  " WHERE (lane_id,required_capabilities)>=(" NEXT_LANE
                  ",CASE WHEN p.wanted THEN p.required||chr(1) ELSE '' END) AND lane_id<=" LAST_LANE
                  " ORDER BY 1,2 LIMIT 1) n(lane)) ");
}

/* Starting the recursive plan costs more than running it. In a function, it starts only if a run is ready. */
static void append_idle_listing(const char *schema, struct buffer *out) {
  buffer_append_c(out, "SELECT * FROM ");
  postgres_table(out, schema, "ready_lines", "");
  buffer_append_c(out, "(string_to_array($1::text,chr(10))) WHERE EXISTS(SELECT FROM ");
  postgres_table(out, schema, "execution", "");
  buffer_printf(out, " WHERE eligibility_state=%d) OR EXISTS(SELECT FROM ",
                FF_eligibility_state_eligible_now);
  postgres_table(out, schema, "queue", "");
  buffer_append_c(out, " WHERE lane_id>'')");
}

void postgres_lines_sql(const char *schema, unsigned fixed_statement, struct buffer *out) {
  if (fixed_statement == POSTGRES_LIST_IDLE_LINES || fixed_statement == POSTGRES_PROVE_NO_LINES) {
    append_idle_listing(schema, out);
    return;
  }
  if (fixed_statement == POSTGRES_LIST_ROOTS) buffer_append_c(out, "WITH RECURSIVE ");
  else append_lines(schema, out);
  append_roots(schema, out);
  if (fixed_statement != POSTGRES_LIST_ROOTS)
    buffer_append_c(out,
                    "SELECT lane,required,task,offer::int8,state::int8,priority::int8,created_at "
                    "FROM line WHERE wanted UNION ALL ");
  buffer_append_c(
      out, "SELECT lane,required,NULL,0::int8,0::int8,0::int8,0::int8 FROM root WHERE wanted");
}

void postgres_lines_ddl(const char *schema, struct buffer *out) {
  buffer_append_c(out, "CREATE OR REPLACE FUNCTION ");
  postgres_table(out, schema, "ready_lines", "");
  buffer_append_c(out,
                  "(text[]) RETURNS TABLE(lane text,required text,task text,offer int8,state int8,"
                  "priority int8,created_at int8) LANGUAGE plpgsql STABLE "
                  "SET search_path=pg_catalog,pg_temp AS $lines$\n"
                  "#variable_conflict use_column\nBEGIN RETURN QUERY ");
  postgres_lines_sql(schema, POSTGRES_LIST_LINES, out);
  buffer_append_c(out, ";END$lines$;\n");
}
