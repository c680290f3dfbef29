/*
 * Sends the engine's messages to the log callback. Without one, warnings and errors go to stderr.
 */
#include "engine/common/log.h"

#include "engine/common/thread.h"

#include <stdarg.h>
#include <stdio.h>

void engine_log(const struct engine *e, enum ff_log_level level, const char *format, ...) {
  char message[512];
  va_list args;
  va_start(args, format);
  vsnprintf(message, sizeof message, format, args);
  va_end(args);
  if (e->options.open.log) e->options.open.log(e->options.open.log_user, level, message);
  else if (level <= FF_LOG_WARN)
    fprintf(stderr, "flowfabric: %s: %s\n", level == FF_LOG_ERROR ? "error" : "warning", message);
}

void scan_log_failure(const struct engine *e, enum scanner_id scanner,
                      const struct ff_error *error) {
  if (outage_was_logged(error)) return; /* one line for all of them */
  engine_log(e, FF_LOG_WARN, "%s: %s: %s", scanner_infos[scanner].name, ff_code_name(error->code),
             error->detail);
}
