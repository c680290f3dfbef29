/*
 * Whether a file that somebody names is one of a SQLite database in use, here or in another process.
 *
 * Asks by inode, so that links hide nothing, and opens no file that this process has open: closing any
 * descriptor of it would drop the locks of the database.
 */
#ifndef STORE_FILE_USE_H
#define STORE_FILE_USE_H

#include "base/base.h"
#include "flowfabric/error.h"

/* Whether a write failed with this errno for want of room: on the disk, in a quota, or in a file that may not grow. */
bool file_use_no_room(int problem);
/* Before a file is opened for reading: config when this process has it open as a database. */
enum ff_rc file_use_check_read(const char *path, struct ff_error *) MUST_USE;
/* Before a file is written, made or replaced: config when it belongs to a database in use, or would be
 * taken for a part of one. */
enum ff_rc file_use_check_write(const char *path, struct ff_error *) MUST_USE;
/* Before a database is opened under its canonical name: store_busy when it is in use under another one,
 * which gives it another log; config when standard output or errors go to it, or to a file beside it. */
enum ff_rc file_use_check_database(const char *path, struct ff_error *) MUST_USE;
/* Before one is made, or an empty one is opened: corruption when the logs of another one wait for it there. */
enum ff_rc file_use_check_gone(const char *path, struct ff_error *) MUST_USE;
/* Before one is made: config when another one would take it for a part of itself. */
enum ff_rc file_use_check_name(const char *path, struct ff_error *) MUST_USE;
/* Whether some process owns the file, this one included. */
bool file_use_is_owned(const char *canonical);

/* The row of the table `meta` that shows that a database needs its log files (sqlite/alone.c). */
#define LOG_ROW "log_beside"
#define LOG_ROW_WITHOUT_WAL "-2"
#define LOG_ROW_IS(value) "SELECT 1 FROM meta WHERE name='" LOG_ROW "' AND value=" value

#endif
