/*
 * Process-wide settings, which a program may change but a library may not.
 */
#include "program/program.h"

#include "base/os/os.h"

#include <sqlite3.h>

void program_begin(void) {
  os_program_begin();
  /* SQLite otherwise takes a global mutex on every allocation, for statistics that we never read. */
  sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0);
}
