/*
 * Identifies processes on this machine, and detects that one has exited.
 */
#ifndef BASE_PROCESS_H
#define BASE_PROCESS_H

#include "base/base.h"

enum { PROCESS_START_SIZE = 32 };

/* `machine` and `process_start` of the worker protocol. */
struct process_identity {
  char machine[96], start_time[PROCESS_START_SIZE];
};
/* False on a system without /proc. */
bool process_identify_self(struct process_identity *out);
/* Whether `machine`, as the worker protocol defines it, names this boot and this PID namespace. Needs /proc. */
bool process_is_local(struct ff_str machine);
/* Process ids are reused, so the start time identifies the process. If it is empty, any process with the id counts.
 * On Linux, a zombie has exited. Any doubt counts as alive. */
bool process_has_exited(int pid, const char *start_time);

#endif
