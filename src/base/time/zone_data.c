/*
 * Finds the release of the system's time zone data and compares it with the built-in one: see zone_data.h.
 */
#define _GNU_SOURCE /* secure_getenv */

#include "base/time/zone_data.h"

#include "base/time/zone.h"
#include "base/time/zones_version.h"

#include <stdlib.h>
#include <sys/stat.h>

#define SYSTEM_FOLDER "/usr/share/zoneinfo"
#define PATH_MAX_BYTES 4096
#define YEAR_DIGITS 4

static const char *chosen_folder(void) {
  const char *chosen = secure_getenv("TZDIR"); /* as in the C library */
  return chosen && *chosen ? chosen : NULL;
}

const char *zone_data_folder(void) {
  const char *chosen = chosen_folder();
  return chosen ? chosen : SYSTEM_FOLDER;
}

static FILE *open_in_folder(const char *name) {
  char path[PATH_MAX_BYTES];
  int len = snprintf(path, sizeof path, "%s/%s", zone_data_folder(), name);
  return len > 0 && (size_t)len < sizeof path ? fopen(path, "rbe") : NULL;
}

static bool folder_has_zones(void) {
  FILE *file = open_in_folder("Europe/London");
  if (file) fclose(file);
  return file != NULL;
}

/* A version names only its year. The time of its file narrows that down, unless packaging has reset that time. */
static void set_release(struct zone_data *data, const char *version, int64_t modified_s) {
  int64_t year;
  if (strspn(version, "0123456789") != YEAR_DIGITS) return;
  if (!parse_i64(text_of(version, YEAR_DIGITS), &year)) return;
  int64_t first_s = date_to_days((struct date){year, 1, 1}) * DAY_S;
  int64_t last_s = date_to_days((struct date){year, 12, 31}) * DAY_S;
  snprintf(data->version, sizeof data->version, "%s", version);
  data->dated_s = modified_s >= first_s && modified_s < last_s ? modified_s : last_s;
}

static struct zone_data read_folder_release(void) {
  struct zone_data data = {.built_in = false};
  char version[sizeof data.version];
  struct stat status;
  FILE *file = open_in_folder("tzdata.zi");
  if (!file) return data;
  if (fscanf(file, "# version %15[0-9a-z]", version) == 1 && fstat(fileno(file), &status) == 0)
    set_release(&data, version, status.st_mtime);
  fclose(file);
  return data;
}

struct zone_data zone_data_in_use(void) {
  struct zone_data files = read_folder_release(), table = {.built_in = true};
  set_release(&table, ZONES_VERSION, ZONES_MODIFIED_S);
  if (!files.version[0]) return folder_has_zones() ? files : table;
  return chosen_folder() || strcmp(files.version, table.version) >= 0 ? files : table;
}
