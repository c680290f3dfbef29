/*
 * The `zones` check of the doctor: see zone_check.h.
 */
#include "engine/doctor/zone_check.h"

#include "base/time/zone.h"
#include "base/time/zone_data.h"
#include "engine/common/base.h"

#define STALE_AFTER_S (366 * (int64_t)DAY_S)

void zone_check(int64_t clock_ms, struct arena *arena, struct ff_check *check) {
  struct zone_data data = zone_data_in_use();
  bool stale = data.dated_s && clock_ms / 1000 - data.dated_s > STALE_AFTER_S;
  const char *advice = data.built_in ? "install a current tzdata package or upgrade FlowFabric"
                                     : "update the tzdata package";
  check->status = stale ? FF_check_status_warn : FF_check_status_ok;
  check->detail = arena_printf(
      arena, "time zone data %s (%s)%s%s", data.version[0] ? data.version : "of an unknown version",
      data.built_in ? "built in" : zone_data_folder(),
      stale ? " is more than a year old, so schedules may follow outdated rules; " : "",
      stale ? advice : "");
}
