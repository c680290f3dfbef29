/*
 * See variables.h.
 */
#include "open/variables.h"

#include "base/error.h"
#include "base/scanners.def"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

extern char **environ;

/* clang-format off */
static const char *const data_settings[] = {
    "FF_URL", "FF_STORE_URL", "FF_BACKEND", "FF_POSTGRES_URL", "FF_SQLITE_PATH", "FF_DATA_DIR",
    "FF_RETENTION_MS", "FF_OUTBOX_RETENTION_MS", "FF_AUDIT_RETENTION_MS", "FF_ENCRYPTION_KEYS",
    NULL};
#define X(id, name, interval_ms, variable) variable,
static const char *const other_settings[] = {
    SCANNERS(X)
    /* the store */
    "FF_HOST", "FF_PORT", "FF_TLS", "FF_SQLITE_POOL_SIZE", "FF_SQLITE_SYNCHRONOUS", "FF_MODULE_DIR",
    /* the engine */
    "FF_LANES", "FF_FLOW_PARTITIONS", "FF_BUDGET_PARTITIONS", "FF_QUOTA_PARTITIONS", "FF_SEARCH",
    "FF_RECREATE_SHARDS", "FF_AUTO_RECLAIM_DELAY_MS", "FF_LEASE_RENEWED_EVENTS", "FF_TEST_CLOCK",
    "FF_WAITPOINT_HMAC_SECRET", "FF_WAITPOINT_HMAC_GRACE_MS", "FF_MAX_CONCURRENT_STREAM_OPS",
    "FF_MAX_CONCURRENT_TAIL", "FF_RESUME_FIRST" /* asks for the default */,
    /* the server */
    "FF_LISTEN_ADDR", "FF_API_TOKEN", "FF_API_TOKEN_HASHES", "FF_ACCESS_FILE", "FF_CORS_ORIGINS",
    "FF_MAX_CONNECTIONS", "FF_MAX_EVENT_STREAMS", "FF_WORKER_THREADS", "FF_SHUTDOWN_GRACE_MS",
    "FF_LOG", "FF_LOG_FORMAT", "FF_METRICS", "FF_CONSOLE", "FF_BASE_PATH", "FF_AUDIT",
    "FF_TLS_CERT", "FF_TLS_KEY",
    /* clients */
    "FF_PROFILE", "FF_TLS_CA", "FF_WORKER_HEALTH_ADDR", NULL};
#undef X
/* A misspelling leaves a safeguard on, so these are never suggested. */
static const char *const unsafe_settings[] = {"FF_DEV_MODE", "FF_ALLOW_UNAUTHENTICATED", NULL};
/* clang-format on */

static bool is_listed(struct ff_str name, const char *const *settings) {
  while (*settings && !text_equal_c(name, *settings)) settings++;
  return *settings;
}

bool variable_is_setting(struct ff_str name) {
  return is_listed(name, data_settings) || is_listed(name, other_settings) ||
         is_listed(name, unsafe_settings);
}

/* Other programs use the prefix for feature flags, and FF_BLOG is not a misspelling of FF_LOG. */
static size_t tolerated_edits(const char *setting) {
  size_t len = strlen(setting) - strlen("FF_");
  return len > strlen("BACKEND") ? 2 : len == strlen("BACKEND") || strcmp(setting, "FF_URL") == 0;
}

/* NULL if the name resembles no setting, or only settings that are set as well. */
static const char *find_intended_setting(struct ff_str name, const char *const *settings) {
  char upper[EDIT_DISTANCE_MAX_LEN];
  const char *closest = NULL;
  size_t fewest = SIZE_MAX;
  if (name.len > sizeof upper) return NULL;
  for (size_t i = 0; i < name.len; i++) upper[i] = (char)toupper((unsigned char)name.ptr[i]);
  for (size_t i = 0; settings[i]; i++) {
    size_t edits = text_edit_distance(ff_text(settings[i]), text_of(upper, name.len), true);
    if (edits <= tolerated_edits(settings[i]) && edits < fewest)
      closest = settings[i], fewest = edits;
  }
  return closest && !getenv(closest) ? closest : NULL;
}

enum ff_rc variables_reject_misspelled(enum variables_scope scope, struct ff_error *error) {
  for (char **entry = environ; entry && *entry; entry++) {
    if (strncasecmp(*entry, "FF_", 3) != 0) continue;
    struct ff_str name = text_of(*entry, strcspn(*entry, "="));
    if (variable_is_setting(name)) continue;
    const char *setting = find_intended_setting(name, data_settings);
    if (!setting && scope == VARIABLES_ALL) setting = find_intended_setting(name, other_settings);
    if (!setting) continue;
    char field[EDIT_DISTANCE_MAX_LEN + 1];
    snprintf(field, sizeof field, TEXT_FMT, TEXT_ARG(name));
    return error_field(error, FF_CODE_config, field,
                       "%s is not a setting; rename it to %s, or unset it", field, setting);
  }
  return FF_OK;
}
