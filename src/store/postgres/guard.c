/*
 * Collects the checks of a commit, and sends them as one statement (guard.h).
 */
#include "store/postgres/guard.h"

struct postgres_param *postgres_guard_add(struct postgres_session *c, struct postgres_guard *guard,
                                          unsigned check) {
  struct postgres_param *params =
      ARENA_ARRAY(&c->scratch, struct postgres_param, postgres_check_param_count(check));
  INVARIANT(guard->count < POSTGRES_CHECKS_MAX);
  guard->checks[guard->count] = (uint16_t)check;
  guard->params[guard->count++] = params;
  return params;
}

static struct postgres_param *add_with_keys(struct postgres_session *c,
                                            struct postgres_guard *guard, unsigned check,
                                            const void *const *records, uint32_t count) {
  struct postgres_param *params = postgres_guard_add(c, guard, check);
  struct buffer *array = &c->out[0];
  for (unsigned i = 0; i < postgres_check_field_count(check); i++) {
    const struct field *field = postgres_check_field(check, i);
    buffer_clear(array);
    postgres_put_array(array, postgres_type_oid(field), count);
    for (uint32_t k = 0; k < count; k++) postgres_put_field(array, field, records[k]);
    params[i] = postgres_param_copy(c, array->ptr, array->len);
  }
  return params;
}

void postgres_guard_add_keys(struct postgres_session *c, struct postgres_guard *guard,
                             unsigned check, const void *const *records, uint32_t count) {
  if (count) (void)add_with_keys(c, guard, check, records, count);
}

void postgres_guard_add_expected(struct postgres_session *c, struct postgres_guard *guard,
                                 unsigned check, const struct postgres_named *rows,
                                 uint32_t count) {
  if (!count) return;
  const void **records = ARENA_ARRAY(&c->scratch, const void *, count);
  for (uint32_t i = 0; i < count; i++) records[i] = rows[i].record;
  struct postgres_param *params = add_with_keys(c, guard, check, records, count);
  struct buffer *array = &c->out[0];
  buffer_clear(array);
  postgres_put_array(array, OID_INT8, count);
  for (uint32_t i = 0; i < count; i++) postgres_put_i64_element(array, (int64_t)rows[i].version);
  params[postgres_check_field_count(check)] = postgres_param_copy(c, array->ptr, array->len);
}

/* Queues the checks from `first` up to `end` as one statement. */
static uint32_t queue_checks(struct postgres_session *c, const struct postgres_guard *guard,
                             unsigned first, unsigned end, unsigned statement) {
  unsigned total = 0, used = 0;
  for (unsigned i = first; i < end; i++) total += postgres_check_param_count(guard->checks[i]);
  struct postgres_param *params = ARENA_ARRAY(&c->scratch, struct postgres_param, total);
  for (unsigned i = first; i < end; i++)
    for (unsigned k = 0; k < postgres_check_param_count(guard->checks[i]); k++)
      params[used++] = guard->params[i][k];
  struct buffer *sql = &c->out[0];
  buffer_clear(sql);
  if (!c->prepared[statement])
    postgres_guard_sql(c->store->target.schema, guard->checks + first, end - first, sql);
  return postgres_pipe_add_variant(c, statement, sql->ptr, params, (int)total);
}

uint32_t postgres_guard_queue(struct postgres_session *c, const struct postgres_guard *guard) {
  size_t size = guard->count * sizeof *guard->checks;
  unsigned merged =
      guard->count > 1 ? postgres_variant_number(c, POSTGRES_GUARDS, guard->checks, size) : 0;
  if (merged) return queue_checks(c, guard, 0, guard->count, merged);
  uint32_t entry = UINT32_MAX;
  for (unsigned i = 0; i < guard->count; i++)
    entry = queue_checks(c, guard, i, i + 1, guard->checks[i]);
  return entry;
}

bool postgres_check_has_failed(const PGresult *failure, unsigned check) {
  const char *message = PQresultErrorField(failure, PG_DIAG_MESSAGE_PRIMARY);
  struct buffer reason;
  buffer_init(&reason);
  postgres_check_reason(check, &reason);
  bool matches = message && strncmp(message, reason.ptr, reason.len) == 0;
  buffer_fini(&reason);
  return matches;
}
