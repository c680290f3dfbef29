/*
 * Counts the work of scanners: see counts.h.
 */
#include "engine/common/counts.h"
#include "base/metrics.h"

/* M-3, M-25 */
void count_init(void) {
  for (int i = 0; i < SCANNER_COUNT; i++)
    (void)metric_name(METRIC_LABEL_scanner, ff_text(scanner_infos[i].name));
  static const enum ff_code kinds[] = {FF_CODE_transport, FF_CODE_unavailable, FF_CODE_store_busy,
                                       FF_CODE_store_full, FF_CODE_corruption};
  for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
    (void)metric_name(METRIC_LABEL_kind, ff_text(ff_code_name(kinds[i])));
}

void count_cycle(struct engine *e, enum scanner_id scanner, int64_t now, int64_t began_us) {
  unsigned name = metric_name(METRIC_LABEL_scanner, ff_text(scanner_infos[scanner].name));
  e->counts->scanners[scanner].cycles++;
  e->counts->scanners[scanner].last_started_at = now;
  metric_add(METRIC_scanner_cycle, name, 0, 1);
  metric_add(METRIC_scanner_duration, name, 0, (uint64_t)(clock_monotonic_us() - began_us));
}

void count_scanned(struct engine *e, enum scanner_id scanner, uint32_t processed, uint32_t errors) {
  e->counts->scanners[scanner].processed += processed;
  e->counts->scanners[scanner].errors += errors;
  if (errors) metric_add_to(METRIC_scanner_errors, ff_text(scanner_infos[scanner].name), 0, errors);
}
