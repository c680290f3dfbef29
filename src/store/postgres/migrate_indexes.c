/*
 * Building indexes with CREATE INDEX CONCURRENTLY: see migrate_indexes.h.
 *
 * Each statement stands alone and needs no session state, so it also works through a transaction pooler.
 */
#include "store/postgres/migrate_indexes.h"

#include "store/own_objects.h"

#define DOING "build an index"

enum index_state { MISSING, VALID, BUILDING, ABANDONED };

const char postgres_indexes_sql[] =
    "SELECT c.relname,x.indisvalid,EXISTS(SELECT 1 FROM pg_stat_progress_create_index p WHERE "
    "p.index_relid=c.oid AND p.datname=current_database()) FROM pg_index x JOIN pg_class c ON "
    "c.oid=x.indexrelid JOIN pg_namespace n ON n.oid=c.relnamespace WHERE n.nspname=$1";

static const char *const tag_indexes[] = {"event_earlier_tag_1", "event_earlier_tag_2",
                                          "event_earlier_tag_3"};
_Static_assert(ARRAY_LEN(tag_indexes) == TAG_EVENTS_EARLIER_MAX, "each distance has an index");

static const char *name_of(unsigned index) {
  if (index >= POSTGRES_FIRST_TAG_INDEX) return tag_indexes[index - POSTGRES_FIRST_TAG_INDEX];
  if (index == POSTGRES_STAMP_INDEX) return "execution_stamp";
  return index == POSTGRES_LINE_INDEX ? "execution_line" : index_infos[index].name;
}

static bool is_kept(unsigned index) {
  if (index == INDEX_execution_ready) return false;
  return index >= INDEX_COUNT || index_is_kept(index);
}

void postgres_index_ddl(const char *schema, unsigned index, bool concurrently, struct buffer *out) {
  if (!is_kept(index)) return;
  buffer_printf(out, "CREATE INDEX %s \"%s\" ON ", concurrently ? "CONCURRENTLY" : "IF NOT EXISTS",
                name_of(index));
  if (index >= POSTGRES_FIRST_TAG_INDEX) {
    unsigned distance = index - POSTGRES_FIRST_TAG_INDEX + 1;
    postgres_table(out, schema, "event", "");
    buffer_printf(out, "((event_id-%u)) WHERE " POSTGRES_EARLIER_TAGS ">=%u;\n", distance,
                  distance);
    return;
  }
  if (index == POSTGRES_STAMP_INDEX) {
    postgres_table(out, schema, "execution", "");
    buffer_printf(out,
                  "(" POSTGRES_STAMP ") WHERE eligibility_state=%d AND " POSTGRES_HAS_STAMP ";\n",
                  FF_eligibility_state_eligible_now);
    return;
  }
  enum index_id declared = postgres_declared_index(index);
  const struct index_info *info = &index_infos[declared];
  unsigned joined = index == POSTGRES_LINE_INDEX ? info->prefix_count : 0;
  postgres_table(out, schema, record_infos[info->kind].name,
                 postgres_index_is_aside(declared) ? "_fixed" : "");
  buffer_append_char(out, '(');
  if (joined) buffer_append_c(out, POSTGRES_LINE_OF_ROW);
  for (unsigned i = joined; i < postgres_index_key_count(declared); i++) {
    buffer_printf(out, "%s\"%s\"", i ? "," : "", info->parts[i].field->name);
    if (info->parts[i].descending) buffer_append_c(out, " DESC");
  }
  buffer_append_c(out, ")" INDEX_STORAGE);
  postgres_append_index_condition(out, info, " WHERE ", "");
  buffer_append_c(out, ";\n");
}

static enum index_state state_of(const PGresult *indexes, const char *name) {
  for (int row = 0; row < PQntuples(indexes); row++) {
    if (strcmp(PQgetvalue(indexes, row, 0), name) != 0) continue;
    if (PQgetvalue(indexes, row, 1)[0] == 't') return VALID;
    return PQgetvalue(indexes, row, 2)[0] == 't' ? BUILDING : ABANDONED;
  }
  return MISSING;
}

/* Uses a connection of its own, because it disables the timeouts. */
static enum ff_rc run_without_timeout(struct postgres_store *s, const char *sql,
                                      struct ff_error *e) {
  PGconn *conn;
  enum ff_rc rc = FF_OK;
  TRY(postgres_connect(s, &conn, e));
  if (!postgres_link(conn)->pooled)
    rc = postgres_run(s, conn, "SET statement_timeout=0;SET lock_timeout=0", DOING, NULL, e);
  if (!rc && !postgres_link(conn)->pooled && PQserverVersion(conn) >= 170000)
    rc = postgres_run(s, conn, "SET transaction_timeout=0", DOING, NULL, e);
  if (!rc) rc = postgres_run(s, conn, sql, DOING, NULL, e);
  PQfinish(conn);
  return rc;
}

static enum ff_rc drop_index(struct postgres_store *s, const char *name, struct ff_error *e) {
  struct buffer sql;
  buffer_init(&sql);
  buffer_append_c(&sql, "DROP INDEX CONCURRENTLY IF EXISTS ");
  postgres_table(&sql, s->target.schema, name, "");
  enum ff_rc rc = run_without_timeout(s, sql.ptr, e);
  buffer_fini(&sql);
  return rc;
}

static enum ff_rc replace_index(struct postgres_store *s, unsigned index, enum index_state state,
                                struct ff_error *e) {
  struct buffer sql;
  if (state != MISSING) TRY(drop_index(s, name_of(index), e));
  buffer_init(&sql);
  postgres_index_ddl(s->target.schema, index, true, &sql);
  enum ff_rc rc = run_without_timeout(s, sql.ptr, e);
  buffer_fini(&sql);
  return rc;
}

static bool needs_build(const PGresult *indexes, unsigned index) {
  return is_kept(index) && state_of(indexes, name_of(index)) != VALID;
}

static bool is_any_being_built(const PGresult *indexes) {
  for (unsigned index = 0; index < POSTGRES_INDEXES; index++)
    if (state_of(indexes, name_of(index)) == BUILDING) return true;
  return false;
}

const char *postgres_first_missing_index(const PGresult *indexes, int64_t raised_format) {
  for (unsigned index = 0; index < POSTGRES_INDEXES; index++) {
    bool is_awaited = index < INDEX_COUNT && index_complete_at(index) > raised_format;
    if (!is_awaited && needs_build(indexes, index)) return name_of(index);
  }
  return NULL;
}

enum ff_rc postgres_find_missing_index(struct postgres_store *s, PGconn *conn,
                                       int64_t raised_format, const char **name,
                                       struct ff_error *e) {
  const char *params[] = {s->target.schema, NULL};
  PGresult *indexes;
  *name = NULL;
  if (raised_format < RECORD_OLDEST || raised_format > RECORD_FORMAT) return FF_OK;
  TRY(postgres_query(s, conn, postgres_indexes_sql, params, "list the indexes", &indexes, e));
  *name = postgres_first_missing_index(indexes, raised_format);
  if (*name && is_any_being_built(indexes)) *name = NULL;
  PQclear(indexes);
  return FF_OK;
}

/* PostgreSQL continues a build after its client has gone, so a repeated upgrade waits for it. */
static enum ff_rc list_after_other_builds(struct postgres_store *s, PGconn *conn,
                                          PGresult **indexes, struct ff_error *e) {
  const char *params[] = {s->target.schema, NULL};
  for (bool has_warned = false;; has_warned = true) {
    TRY(postgres_query(s, conn, postgres_indexes_sql, params, "list the indexes", indexes, e));
    if (!is_any_being_built(*indexes)) return FF_OK;
    PQclear(*indexes);
    if (!has_warned && s->warn)
      s->warn(s->warn_user,
              "waiting for an index that another session is building; "
              "pg_stat_progress_create_index shows its progress");
    TRY(postgres_run(s, conn, "SELECT pg_sleep(0.1)", DOING, NULL, e));
  }
}

/* Another upgrade has created the same index, or the two builds have deadlocked. */
static bool has_lost_race(const struct ff_error *e) {
  const char *state = ff_error_context_get(e, "sqlstate");
  return state && (strcmp(state, "42P07") == 0 || strcmp(state, "40P01") == 0);
}

/* The list is read again after each change, because upgrades can run concurrently. */
enum ff_rc postgres_build_indexes(struct postgres_store *s, PGconn *conn, bool *applied,
                                  struct ff_error *e) {
  enum { RACES_MAX = 50 };
  for (unsigned races = 0;;) {
    PGresult *indexes;
    struct ff_error why;
    unsigned index = 0;
    TRY(list_after_other_builds(s, conn, &indexes, e));
    while (index < POSTGRES_INDEXES && !needs_build(indexes, index)) index++;
    bool is_done = index == POSTGRES_INDEXES;
    enum ff_rc rc =
        is_done ? FF_OK : replace_index(s, index, state_of(indexes, name_of(index)), &why);
    PQclear(indexes);
    if (is_done) return FF_OK;
    *applied |= !rc;
    if (!rc || (has_lost_race(&why) && ++races < RACES_MAX)) continue;
    if (e) *e = why;
    return rc;
  }
}

static enum ff_rc drop_if_present(struct postgres_store *s, const PGresult *indexes,
                                  const char *name, bool *applied, struct ff_error *e) {
  if (state_of(indexes, name) == MISSING) return FF_OK;
  enum ff_rc rc = drop_index(s, name, e);
  *applied |= !rc;
  return rc && has_lost_race(e) ? FF_OK : rc;
}

enum ff_rc postgres_drop_retired_indexes(struct postgres_store *s, PGconn *conn, bool *applied,
                                         struct ff_error *e) {
  const char *params[] = {s->target.schema, NULL};
  PGresult *indexes;
  TRY(postgres_query(s, conn, postgres_indexes_sql, params, "list the indexes", &indexes, e));
  /* execution_line has taken its place (index_key.h). */
  enum ff_rc rc = drop_if_present(s, indexes, name_of(INDEX_execution_ready), applied, e);
  for (size_t i = 0; i < ARRAY_LEN(store_retired_indexes) && !rc; i++)
    rc = drop_if_present(s, indexes, store_retired_indexes[i], applied, e);
  PQclear(indexes);
  return rc;
}
