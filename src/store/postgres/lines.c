/*
 * Sends a listing of ready lines (record/ready.h), and reads its result.
 */
#include "store/postgres/transaction.h"

static struct postgres_param lanes_as_array(struct postgres_session *c, struct ff_strs lanes) {
  const struct field *name = &record_infos[RECORD_KIND_lane].fields[0];
  struct buffer *b = &c->out[0];
  buffer_clear(b);
  postgres_put_array(b, postgres_type_oid(name), (uint32_t)lanes.count);
  for (size_t i = 0; i < lanes.count; i++)
    postgres_put_field(b, name, &(struct lane){.lane_id = lanes.items[i]});
  return postgres_param_copy(c, b->ptr, b->len);
}

/* PostgreSQL parses every element of an array, even if the statement never reads it. */
struct postgres_param postgres_lanes_as_text(struct postgres_session *c, struct ff_strs lanes) {
  struct buffer *b = &c->out[0];
  buffer_clear(b);
  for (size_t i = 0; i < lanes.count; i++) {
    if (i) buffer_append_char(b, '\n');
    buffer_append_text(b, lanes.items[i]);
  }
  return postgres_param_copy(c, b->ptr, b->len);
}

uint32_t postgres_lines_ask(struct postgres_session *c, const struct ready_listing *listing,
                            bool expects_none) {
  unsigned which = expects_none ? POSTGRES_LIST_IDLE_LINES : POSTGRES_LIST_LINES;
  if (c->windows) which = POSTGRES_LIST_ROOTS;
  struct postgres_param lanes =
      (which == POSTGRES_LIST_IDLE_LINES ? postgres_lanes_as_text : lanes_as_array)(c,
                                                                                    listing->lanes);
  return postgres_pipe_add(c, POSTGRES_ST_FIXED(which), &lanes, 1);
}

void postgres_lines_add_check(struct postgres_session *c, struct postgres_guard *guard,
                              struct ff_strs lanes) {
  struct postgres_param param = postgres_lanes_as_text(c, lanes);
  *postgres_guard_add(c, guard, POSTGRES_ST_FIXED(POSTGRES_PROVE_NO_LINES)) = param;
}

static struct ff_str text_at(const PGresult *rows, int row, int column) {
  return text_of(PQgetvalue(rows, row, column), (size_t)PQgetlength(rows, row, column));
}

static int64_t number_at(const PGresult *rows, int row, int column) {
  return PQgetisnull(rows, row, column) ? 0 : postgres_get_i64(PQgetvalue(rows, row, column));
}

struct ready_line postgres_read_line(const PGresult *rows, int row) {
  return (struct ready_line){.lane_id = text_at(rows, row, 0),
                             .required = text_at(rows, row, 1),
                             .task = text_at(rows, row, 2),
                             .is_root = PQgetisnull(rows, row, 2),
                             .kind_offer = (uint8_t)number_at(rows, row, 3),
                             .attempt_state = (uint8_t)number_at(rows, row, 4),
                             .priority = (int32_t)number_at(rows, row, 5),
                             .created_at = number_at(rows, row, 6)};
}

void postgres_lines_read(const PGresult *rows, struct arena *arena, struct record_scan *scan) {
  ready_listing_reset(scan);
  for (int row = 0; row < PQntuples(rows); row++) {
    struct ready_line line = postgres_read_line(rows, row);
    (void)ready_listing_add(scan->listing, &line, arena);
  }
}
