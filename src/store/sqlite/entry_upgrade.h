/*
 * Converts redo log entries that an earlier release wrote to this program's record layout.
 *
 * A program stores the description of its layout (entry_layout.h) in the meta table before it logs its first entry.
 * Any later program finds the description there after a crash, by the hash at the start of each entry.
 */
#ifndef STORE_SQLITE_ENTRY_UPGRADE_H
#define STORE_SQLITE_ENTRY_UPGRADE_H

#include "store/sqlite/entry_layout.h"
#include "store/sqlite/transaction.h"

struct entry_upgrader {
  struct sqlite_store *store;
  const struct entry_layout *layout; /* of the last entry that needed converting, or NULL */
  uint64_t layout_id;
  struct arena arena; /* owns the layout */
  struct buffer converted;
};

void entry_upgrader_init(struct entry_upgrader *upgrader, struct sqlite_store *store);
void entry_upgrader_fini(struct entry_upgrader *upgrader);
/* Leaves an entry with this program's layout as it is. Replaces any other with a converted copy, which is valid until
 * the next call. */
enum ff_rc entry_upgrade(struct entry_upgrader *upgrader, struct ff_bytes *entry,
                         struct ff_error *e) MUST_USE;
/* Appends the converted entry to `out`. Returns false if the entry is malformed. */
bool entry_convert(const struct entry_layout *layout, struct ff_bytes entry, struct buffer *out);

/* Stores this program's description unless the database has it. The session must sync its commits. */
enum ff_rc entry_layout_save(struct sqlite_session *session, struct ff_error *e) MUST_USE;

#endif
