/*
 * Describes how a program lays out records in memory, so that a later program can read its redo log.
 *
 * Redo log entries hold packed structs (store/pack.h), which are fast to write but depend on field offsets. Each entry
 * therefore starts with the hash of a description: a line `KIND SIZE` for each kind of record, followed by a line
 * `FIELD TYPE OFFSET` for each of its fields. TYPE is a value of enum field_type. Readers match kinds and fields by
 * name, so later programs may add and reorder both.
 */
#ifndef STORE_SQLITE_ENTRY_LAYOUT_H
#define STORE_SQLITE_ENTRY_LAYOUT_H

#include "store/pack.h"

struct entry_layout;

/* Appends the description of this program's records. */
void entry_layout_describe(struct buffer *out);
/* The hash of that description. */
uint64_t entry_layout_id(void);
/* The description with this hash from a release that did not store it in the database. Absent if there is none. */
struct ff_str entry_layout_released(uint64_t id);

/* Fails with schema_too_new if the description has a kind or field that this program lacks, and with corruption if it
 * is malformed. */
enum ff_rc entry_layout_parse(struct ff_str description, struct arena *arena,
                              const struct entry_layout **out, struct ff_error *e) MUST_USE;
/* This program's number for a kind of the layout, or RECORD_KIND_COUNT if the layout has no such kind. */
enum record_kind entry_layout_kind(const struct entry_layout *layout, unsigned stored_kind);
/* Reads a record that was packed with the layout. Fields that the layout lacks get their defaults. Strings point into
 * `packed`, whose size the caller has checked. Returns NULL if the record is malformed. */
void *entry_layout_unpack(const struct entry_layout *layout, enum record_kind kind,
                          const struct packed *packed, struct arena *arena);

#endif
