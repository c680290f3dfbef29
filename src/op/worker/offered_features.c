/*
 * The features that workers may use: see offered_features.h.
 */
#include "op/worker/offered_features.h"

/* Levels are stored, so the first two never change. */
enum { FORMAT_OF_LEVEL_ZERO = 7, STANDARD_LEVEL = 3, STANDARD_FORMAT = 11 };

/* Every store has these. SDKs use a feature only if it is listed, so none may be removed. */
static const char *const standard_features[] = {
    "expiry",          "step_lifecycle", "after_failure",      "limit_by",
    "value_types",     "exposed_values", "requests",           "events",
    "encryption",      "approvers",      "native_concurrency", "compensation",
    "failover_checks", "fan_out",        "undoes_all",         "inbox",
    "child_reopening", "clock"};

static bool is_offered(const struct tx *tx, enum format_feature feature) {
  const struct feature_info *info = feature_info(feature);
  return info->kind == FEATURE_KIND_OFFERED && info->format > STANDARD_FORMAT &&
         tx_has_feature(tx, feature);
}

struct ff_strs offered_features_list(struct tx *tx) {
  size_t count = ARRAY_LEN(standard_features);
  struct ff_str *names = ARENA_ARRAY(tx_arena(tx), struct ff_str, count + FORMAT_FEATURE_COUNT);
  for (size_t i = 0; i < count; i++) names[i] = ff_text(standard_features[i]);
  for (enum format_feature feature = 0; feature < FORMAT_FEATURE_COUNT; feature++)
    if (is_offered(tx, feature)) names[count++] = ff_text(feature_info(feature)->name);
  return (struct ff_strs){names, count};
}

uint8_t offered_features_level(const struct tx *tx) {
  int newest = FORMAT_OF_LEVEL_ZERO + STANDARD_LEVEL;
  for (enum format_feature feature = 0; feature < FORMAT_FEATURE_COUNT; feature++)
    if (is_offered(tx, feature) && feature_info(feature)->format > newest)
      newest = feature_info(feature)->format;
  return (uint8_t)(newest - FORMAT_OF_LEVEL_ZERO);
}
