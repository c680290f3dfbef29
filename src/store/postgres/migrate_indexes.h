/*
 * Builds the missing indexes of existing tables while engines keep writing to them.
 *
 * This happens before the format is raised, so an operation that checks its feature finds them complete.
 */
#ifndef STORE_POSTGRES_MIGRATE_INDEXES_H
#define STORE_POSTGRES_MIGRATE_INDEXES_H

#include "record/tag_events.h"
#include "store/postgres/connection.h"
#include "store/postgres/index_key.h"

/* Equal entries are only dead versions of one row, so deduplicating them would be wasted work. */
#define INDEX_STORAGE " WITH (deduplicate_items=off)"

/* The last indexes are those that the view of events needs (tag_events.c). */
enum {
  POSTGRES_STAMP_INDEX = POSTGRES_LINE_INDEX + 1,
  POSTGRES_FIRST_TAG_INDEX,
  POSTGRES_INDEXES = POSTGRES_FIRST_TAG_INDEX + TAG_EVENTS_EARLIER_MAX
};
static inline enum record_kind postgres_index_kind(unsigned index) {
  if (index >= POSTGRES_FIRST_TAG_INDEX) return RECORD_KIND_event;
  if (index == POSTGRES_STAMP_INDEX) return RECORD_KIND_execution;
  return index_infos[postgres_declared_index(index)].kind;
}

/* Call these two outside a transaction. They set *applied if they change anything. */
enum ff_rc postgres_build_indexes(struct postgres_store *s, PGconn *conn, bool *applied,
                                  struct ff_error *e) MUST_USE;
/* The store must be raised to RECORD_OLDEST. */
enum ff_rc postgres_drop_retired_indexes(struct postgres_store *s, PGconn *conn, bool *applied,
                                         struct ff_error *e) MUST_USE;

/* Lists the indexes of the schema $1: the name, whether it is valid, and whether it is being built. */
extern const char postgres_indexes_sql[];
/* Returns an index of the raised format that is missing or invalid in those rows, or NULL. */
const char *postgres_first_missing_index(const PGresult *indexes, int64_t raised_format);

/* Sets *name to an index of the raised format that is missing or invalid, or else to NULL. Finds none
 * during a build. */
enum ff_rc postgres_find_missing_index(struct postgres_store *s, PGconn *conn,
                                       int64_t raised_format, const char **name,
                                       struct ff_error *e) MUST_USE;

/* Appends the statement that creates an index. */
void postgres_index_ddl(const char *schema, unsigned index, bool concurrently, struct buffer *out);

#endif
