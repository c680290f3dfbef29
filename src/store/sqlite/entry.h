/*
 * Entries of the redo log of a SQLite store: made from a staged apply, read at an opening, put together
 * for the tables.
 */
#ifndef STORE_SQLITE_ENTRY_H
#define STORE_SQLITE_ENTRY_H

#include "store/memory/impl.h"

/* An entry is this head, its writes and its events. Every later release must be able to read this framing. */
struct entry_head {
  uint64_t layout; /* entry_layout_id() of the program that packed the records */
  uint32_t write_count, event_count;
};

/* Its packed record follows, padded to eight bytes; of a deleted one only the key. */
struct entry_write {
  uint64_t base_version;
  uint32_t row;
  uint8_t kind, record_kind;
  uint16_t zero;
};

struct sqlite_entry {
  struct sqlite_entry *next;
  uint64_t sequence; /* in the redo log */
  uint64_t last_event; /* the newest event given before or in it */
  size_t size;
  _Alignas(8) uint8_t bytes[];
};

/* On the heap. The arena is for scratch. */
struct sqlite_entry *sqlite_entry_new(const struct memory_stage *stages, uint32_t stage_count,
                                      struct memory_event *const *events, uint32_t event_count,
                                      struct arena *arena);
/* A copy on the heap of an entry that has this program's layout. */
struct sqlite_entry *sqlite_entry_copy(struct ff_bytes bytes, uint64_t sequence);

/* Receives a part of the changes, which is valid only during the call. Returns false to stop. */
typedef bool (*sqlite_part_fn)(void *user, const struct store_group *part);
/* Unpacks what the tables need of these entries, in parts that fit the processor's cache. With `merges`, each key
 * appears once, which requires that a row number means the same key in all entries. */
void sqlite_entries_unpack(const struct sqlite_entry *first, bool merges, sqlite_part_fn,
                           void *user);

#endif
