/*
 * The redo log: what a store has acknowledged and not yet written to its tables.
 *
 * Entries are opaque bytes with consecutive sequence numbers; an entry is on the medium when append
 * has returned, whole or not at all. The log lives beside the database in two files that are written
 * in turn and in place, so that a sync moves no metadata. All input and output goes through SQLite's
 * VFS: what the tests do to a database's files they do to these. One thread at a time may append, and
 * another may release meanwhile.
 *
 * doc/internals/redo-log.md explains the format and recovery.
 */
#ifndef STORE_SQLITE_REDO_H
#define STORE_SQLITE_REDO_H

#include "base/base.h"
#include "flowfabric/error.h"

struct redo;

/* Opens or creates `<database>-redo0` and `<database>-redo1`, with the mode of the database, which exists. vfs: a
 * registered VFS, NULL = the default one. sync false: entries survive the process, not the machine. Appending goes on
 * behind the last whole entry once redo_replay has run. */
enum ff_rc redo_open(const char *vfs, const char *database, bool sync, struct redo **out,
                     struct ff_error *e) MUST_USE;
void redo_close(struct redo *r); /* NULL is fine */

/* Gives every whole entry behind `released` in order, before the first append. A torn last entry was never acknowledged
 * and is ignored. FF_CODE_corruption: entries are missing that a crash cannot have taken, because later ones are
 * there; also when the database is older than its log. The next append gets the sequence behind the last entry, and is
 * above `released`. A new database that begins with a `released` above all earlier ones (the time, say) ignores what a
 * deleted one of its name has left. */
struct redo_reader {
  enum ff_rc (*entry)(void *user, uint64_t sequence, struct ff_bytes entry, struct ff_error *e);
  void *user;
};
enum ff_rc redo_replay(struct redo *r, uint64_t released, const struct redo_reader *reader,
                       struct ff_error *e) MUST_USE;

/* For who reads the database of a living owner: the newest entry there is, acknowledged ones certainly. */
enum ff_rc redo_newest(const char *vfs, const char *database, uint64_t *sequence,
                       struct ff_error *e) MUST_USE;

/* Writes and syncs one entry. An error with redo_usable: the system took none of it (there was no room, a quota was
 * used up), the entry is not there, the next one may try again. After a failed sync it is unknown whether the entry is
 * there; the log then refuses further appends, and what it holds is decided by the next opening. */
enum ff_rc redo_append(struct redo *r, struct ff_bytes entry, uint64_t *sequence,
                       struct ff_error *e) MUST_USE;

bool redo_usable(const struct redo *r);

/* Everything up to `sequence` is in the tables for good: its space may be written again. */
void redo_release(struct redo *r, uint64_t sequence);

/* Overwrites both files with zeros. Every entry must have been released. Only for the thread that appends. */
enum ff_rc redo_wipe(struct redo *r, struct ff_error *e) MUST_USE;

/* Bytes of entries that are not released. */
uint64_t redo_size(const struct redo *r);

#endif
