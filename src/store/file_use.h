/*
 * Checks whether a path belongs to a SQLite database that this or another process is using.
 *
 * Files are compared by inode, so links are detected. A file that this process already has open is not opened again,
 * because closing any of its descriptors would release the database's locks.
 */
#ifndef STORE_FILE_USE_H
#define STORE_FILE_USE_H

#include "base/base.h"
#include "flowfabric/error.h"

/* Whether this errno means a full disk, an exceeded quota or a file size limit. */
bool file_use_no_room(int problem);
/* Call before reading a file. Fails with `config` if this process has it open as a database. */
enum ff_rc file_use_check_read(const char *path, struct ff_error *) MUST_USE;
/* Call before writing, creating or replacing a file. Fails with `config` if the file belongs to a database in use, or
 * would be mistaken for a part of one. */
enum ff_rc file_use_check_write(const char *path, struct ff_error *) MUST_USE;
/* Call before opening a database by its canonical name. Fails with store_busy if it is in use under another name, and
 * therefore with another log. Fails with `config` if stdout or stderr is redirected to one of its files. */
enum ff_rc file_use_check_database(const char *path, struct ff_error *) MUST_USE;
/* Call before creating a database or opening an empty one. Fails with `corruption` if another
 * database's logs remain. */
enum ff_rc file_use_check_gone(const char *path, struct ff_error *) MUST_USE;
/* Call before creating a database. Fails with `config` if the name is reserved for a file of another database. */
enum ff_rc file_use_check_name(const char *path, struct ff_error *) MUST_USE;
/* Whether some process owns the file, this one included. */
bool file_use_is_owned(const char *canonical);

/* The row of the table `meta` that shows that a database needs its log files (sqlite/alone.c). */
#define LOG_ROW "log_beside"
#define LOG_ROW_WITHOUT_WAL "-2"
#define LOG_ROW_IS(value) "SELECT 1 FROM meta WHERE name='" LOG_ROW "' AND value=" value

#endif
