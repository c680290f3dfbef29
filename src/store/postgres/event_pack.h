/*
 * The table event_pack, whose rows each hold the events of several runs that one commit has claimed
 * or finished. The values that those events share are stored once, and the others in arrays.
 *
 * Each slot of a pack has its own indexed ID column. The event log is then a union that PostgreSQL
 * can read in ID order from any ID, for the engine and for users of v_event. A run's events are
 * found by the range of creation times in a pack, instead of by an index entry for each.
 *
 * Erasing or trimming an event sets its array elements to NULL. An empty pack is deleted.
 */
#ifndef STORE_POSTGRES_EVENT_PACK_H
#define STORE_POSTGRES_EVENT_PACK_H

#include "store/postgres/sql.h"

#define EVENT_PACK_TABLE "event_pack"

/* Both are part of the stored format. */
enum {
  EVENT_PACK_SLOTS = 8,     /* each adds an index, and a branch to every read of the log */
  EVENT_PACK_SPAN_MS = 1000 /* the largest difference between the creation times of a pack's runs */
};

enum event_pack_role {
  PACK_OMITS,  /* the field must be at its default */
  PACK_SHARES, /* it must be equal in all events */
  PACK_LISTS   /* it is an array with an element for each slot */
};
enum event_pack_role postgres_pack_role(const struct field *);

void postgres_pack_ddl(const char *schema, struct buffer *out);

/* Appends a UNION ALL branch for each slot, with an event's fields, `extra_columns`, and whether the
 * slot has an event. */
void postgres_pack_branches(const char *schema, const char *extra_columns, struct buffer *out);
/* A subquery with the rows of the table event and all packed events. It needs an alias. */
void postgres_all_events_source(const char *schema, struct buffer *out);
/* The same for only the packed events of one run. The arguments are SQL expressions. */
void postgres_packed_run_source(const char *schema, const char *created_at, const char *run_id,
                                struct buffer *out);

/* The first parameters of POSTGRES_PACK_INSERT are int8 arrays with an element for each pack. An
 * array for each field that isn't omitted follows. FIRST and LAST are positions in the arrays of
 * listed fields, and start at 1. */
enum { PACK_FIRST, PACK_LAST, PACK_CREATED_FROM, PACK_CREATED_TO, PACK_BOUNDS };
/* For POSTGRES_PACK_INSERT, POSTGRES_PACK_ERASE and POSTGRES_PACK_DELETE_EMPTY. */
void postgres_pack_sql(const char *schema, enum postgres_fixed_statement, struct buffer *out);
/* Appends common table expressions that remove the packed events up to a subquery's ID. */
void postgres_pack_trim_sql(const char *schema, const char *last_id, struct buffer *out);

#endif
