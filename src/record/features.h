/*
 * Decides whether a feature of features.def may be used on a store.
 *
 * Operations call tx_has_feature or tx_require_feature, and stores call store_has_feature.
 */
#ifndef RECORD_FEATURES_H
#define RECORD_FEATURES_H

#include "record/record.h"

enum format_feature {
#define FEATURE(name, format, kind) FEATURE_##name,
#include "record/features.def"
#undef FEATURE
  FORMAT_FEATURE_COUNT
};

struct feature_info {
  const char *name;
  int format;
  enum { FEATURE_KIND_OFFERED, FEATURE_KIND_INTERNAL } kind;
};

static inline const struct feature_info *feature_info(enum format_feature feature) {
  static const struct feature_info infos[] = {
#define FEATURE(name, format, kind) {#name, format, FEATURE_KIND_##kind},
#include "record/features.def"
#undef FEATURE
      {NULL, 0, FEATURE_KIND_INTERNAL}, /* the list may be empty */
  };
  return &infos[feature];
}

/* SQLite and memory stores have the raised format 0, because no older engine can share them. */
static inline bool feature_is_enabled(enum format_feature feature, int raised_format) {
  return !raised_format || raised_format >= feature_info(feature)->format;
}

#endif
