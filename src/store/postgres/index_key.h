/*
 * The keys and conditions of indexes, on which their definitions and queries must agree.
 *
 * The entries of the indexes of ready runs must stay within PostgreSQL's limit of 2,704 bytes.
 * These indexes must accept every set of required capabilities that fits into the older indexes.
 */
#ifndef STORE_POSTGRES_INDEX_KEY_H
#define STORE_POSTGRES_INDEX_KEY_H

#include "store/sql.h"
#include "store/store.h"

/* execution_line takes the place of execution_ready. It joins the five parts of the prefix into one
 * column, which halves the cost of an insert. Its number follows those of enum index_id. */
enum { POSTGRES_LINE_INDEX = INDEX_COUNT };

static inline unsigned postgres_index_in_use(enum index_id index) {
  return index == INDEX_execution_ready ? (unsigned)POSTGRES_LINE_INDEX : (unsigned)index;
}

static inline enum index_id postgres_declared_index(unsigned index) {
  return index == POSTGRES_LINE_INDEX ? INDEX_execution_ready : (enum index_id)index;
}

/* A line has a hash in place of a long set. No set starts with a comma. convert_to() isn't allowed in an
 * index, so decode() gets the bytes, after the backslashes are doubled. */
#define POSTGRES_CAPABILITIES_KEY(set)                                           \
  "(CASE WHEN octet_length(" set ")>1024 THEN ','||encode(sha256(decode(replace(" set \
  ",chr(92),repeat(chr(92),2)),'escape')),'hex') ELSE coalesce(" set ",'') END)"

/* Lanes and capabilities have no control characters, so different lines have different keys, which sort by lane. A
 * fast hash would be cheaper, but a colliding line could hide another from listings. */
#define POSTGRES_LINE_KEY(lane, task, offer, set, state)                                       \
  "(" lane "||chr(1)||" POSTGRES_CAPABILITIES_KEY(set) "||chr(coalesce(" offer ",0)*8+" state \
  "+1)||coalesce(" task ",''))"
#define POSTGRES_LINE_OF_ROW                                                           \
  POSTGRES_LINE_KEY("lane_id", "execution_kind", "kind_offer", "required_capabilities", \
                    "attempt_state")
#define POSTGRES_LINE_OF_PARAMS \
  POSTGRES_LINE_KEY("$1::text", "$2::text", "$3::int2", "$4::text", "$5::int2")
_Static_assert(FF_attempt_state_COUNT < 8 && FF_kind_offer_COUNT <= 4, "one control character");

/* A run's stamp is the transaction that last put it into a line, or moved it there (windows.h). Inserts use the
 * column's default. The index's condition names the stamp, so that the planner chooses it for no other query. */
#define POSTGRES_STAMP "ready_stamp"
#define POSTGRES_STAMP_COLUMN POSTGRES_STAMP " xid8 NOT NULL DEFAULT pg_current_xact_id()"
#define POSTGRES_HAS_STAMP POSTGRES_STAMP ">'0'"

/* Whether an update of this field can put a run into a line, or move it. */
static inline bool postgres_moves_ready_run(const struct field *field) {
  const struct index_info *info = &index_infos[INDEX_execution_ready];
  for (unsigned i = 0; i < info->part_count; i++)
    if (info->parts[i].field == field) return !(field->flags & FIELD_KEY);
  return field == info->when_field;
}

/* Continues an UPDATE's assignments. Other runs keep their stamp, so that their updates needn't write the indexes. */
static inline void postgres_append_stamp(struct buffer *out, const char *new_eligibility) {
  buffer_printf(out,
                "," POSTGRES_STAMP "=CASE WHEN %s=%d THEN pg_current_xact_id() ELSE " POSTGRES_STAMP
                " END",
                new_eligibility, FF_eligibility_state_eligible_now);
}

/* Appends the expression under which an index stores a column or parameter. */
static inline void postgres_append_index_key(struct buffer *out, enum index_id index, unsigned part,
                                             const char *value) {
  size_t offset = index_infos[index].parts[part].field->offset;
  if (index == INDEX_execution_ready && offset == offsetof(struct execution, required_capabilities))
    buffer_printf(out, POSTGRES_CAPABILITIES_KEY("%s"), value, value, value);
  else sql_append_index_part(out, index, part, "%s", value);
}

/* queue_by_lane omits the node's ID, because listings and probes only ask whether a root has nodes. execution_by_key
 * omits the run's ID, because each row version logs an entry, and a query sorts only the runs of one millisecond.
 * The indexes of tags omit the position, which matters only if two tags of a run have the same hash. */
static inline unsigned postgres_index_key_count(enum index_id index) {
  if (index == INDEX_execution_by_key) return 2;
  bool omits_last = index == INDEX_queue_by_lane || index == INDEX_tag_row_by_key ||
                    index == INDEX_tag_row_by_pair;
  return index_infos[index].part_count - (omits_last ? 1U : 0U);
}

/* Appends `glue` and the condition of a partial index, or nothing for any other index. */
static inline void postgres_append_index_condition(struct buffer *out,
                                                   const struct index_info *info, const char *glue,
                                                   const char *qualifier) {
  if (info->when == INDEX_SET)
    buffer_printf(out, "%s%s\"%s\" IS NOT NULL", glue, qualifier, info->when_field->name);
  if (info->when == INDEX_EQ || info->when == INDEX_ABOVE)
    buffer_printf(out, "%s%s\"%s\"%c%u", glue, qualifier, info->when_field->name,
                  info->when == INDEX_EQ ? '=' : '>', info->when_value);
  if (info->unless_field)
    buffer_printf(out, " AND %s\"%s\"=0", qualifier, info->unless_field->name);
}

#endif
