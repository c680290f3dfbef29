/*
 * Which time zone data is in use: the files of the system or the table built into the program.
 *
 * A folder named by TZDIR always wins. Otherwise the newer release wins, so that updating either the program or the
 * system is enough. Files of an unknown release count as the newer ones.
 */
#ifndef BASE_TIME_ZONE_DATA_H
#define BASE_TIME_ZONE_DATA_H

#include "base/base.h"

struct zone_data {
  bool built_in;
  char version[16]; /* such as "2026f"; empty if the files do not name their release */
  int64_t dated_s;  /* the release is at least this old; 0 if the version is unknown */
};

/* TZDIR, or the usual folder of the system. */
const char *zone_data_folder(void);
/* Reads the first line of a file on every call, so that an update is seen without a restart. */
struct zone_data zone_data_in_use(void);

#endif
