/*
 * Reads the `options` lines of a script: see script.h.
 */
#include "test/lib/script.h"

#include <stdlib.h>

static bool set_option(struct ff_open_options *options, char *assignment) {
  char *equals = strchr(assignment, '=');
  if (!equals) return false;
  *equals = '\0';
  const char *name = assignment;
  long long value = strtoll(equals + 1, NULL, 10);
  if (strcmp(name, "flow_partitions") == 0) options->flow_partitions = (uint32_t)value;
  else if (strcmp(name, "retention_ms") == 0) options->retention_ms = value;
  else if (strcmp(name, "auto_reclaim_delay_ms") == 0) options->auto_reclaim_delay_ms = value;
  else if (strcmp(name, "max_payload_bytes") == 0) options->max_payload_bytes = (uint64_t)value;
  else if (strcmp(name, "event_retention_ms") == 0) options->event_retention_ms = value;
  else if (strcmp(name, "cascade_steps") == 0) options->cascade_steps = (uint32_t)value;
  else if (strcmp(name, "max_stream_ops") == 0) options->max_stream_ops = (uint32_t)value;
  else return false;
  return true;
}

bool script_read_options(const char *path, struct ff_open_options *options) {
  FILE *file = fopen(path, "r");
  if (!file) {
    fprintf(stderr, "cannot read %s\n", path);
    return false;
  }
  char *line = NULL, *rest;
  size_t capacity = 0;
  bool is_valid = true;
  while (is_valid && getline(&line, &capacity, file) >= 0) {
    const char *verb = strtok_r(line, " \n", &rest);
    if (!verb || strcmp(verb, "options") != 0) continue;
    for (char *word; is_valid && (word = strtok_r(NULL, " \n", &rest));) {
      is_valid = set_option(options, word);
      if (!is_valid) fprintf(stderr, "%s: invalid option %s\n", path, word);
    }
  }
  free(line);
  fclose(file);
  return is_valid;
}
