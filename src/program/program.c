/*
 * Settings that a program may make for its whole process, and a library may not.
 */
#include "program/program.h"

#include "base/os/os.h"

#include <sqlite3.h>

void program_begin(void) {
  os_program_begin();
  /* SQLite counts every allocation under one mutex: statistics that nobody reads here. */
  sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0);
}
