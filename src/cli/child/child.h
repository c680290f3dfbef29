/*
 * A supervised command, which runs in its own process group and is watched, stopped and reaped here.
 *
 * Callers choose its descriptors and decide when it must stop, but never fork, signal or wait themselves. The thread
 * that starts a command must outlive it, because the parent-death signal is tied to that thread.
 */
#ifndef CLI_CHILD_CHILD_H
#define CLI_CHILD_CHILD_H

#include "descendants.h"
#include "guard.h"

#include "base/os/socket.h"

#include <stdatomic.h>

enum { CHILD_GRACE_MS = 5000 }; /* from TERM to KILL */
/* How long a command's background processes may outlive it, and the permanent failure that follows. */
enum { CHILD_LEFTOVER_MS = 10000, CHILD_LEFTOVER_STATUS = 70 };
#define CHILD_LEFTOVER_REASON \
  "killed background processes that outlived the command by 10 s; end it with wait, or kill them"

/* ---- environment.c ---- */

/* A command's environment variables, allocated in the arena. */
struct child_environment {
  char **all; /* NULL-terminated after child_environment_inherit */
  size_t used, capacity;
  struct arena *arena;
};
/* Sets or replaces a variable. With a prefix, `name` may be any string, and characters that are invalid in a
 * variable name become `_`. */
void child_environment_set(struct child_environment *environment, const char *prefix,
                           struct ff_str name, struct ff_str value);
/* Prepends a directory to the command's PATH. */
void child_environment_add_path(struct child_environment *environment, const char *folder);
/* Adds our own variables, except tokens, variables that are already set, and those of an enclosing command. */
void child_environment_inherit(struct child_environment *environment, const struct cli *cli);

/* ---- starting ---- */

struct child_program {
  const char *path;  /* searched for in $PATH unless it contains '/' */
  char *const *argv; /* NULL-terminated */
  char *const *environment;
  /* Its descriptors 0 to 3. Each must be above 3, or -1, which means /dev/null for 0 and inherited otherwise. */
  int files[4];
  bool shielded; /* run under an intermediate parent process (shield.h) */
};

struct child {
  pid_t pid;
  int pidfd; /* -1 if the kernel doesn't support it */
  const struct guard *guard;
  char mark[DESCENDANTS_MARK_SIZE];
  int lifeline; /* our end; -1 = closed */
  int64_t leftovers_since; /* monotonic ms since which only background processes run; 0 = not yet */
  bool exited, killed;
  bool had_leftovers; /* its background processes were killed after CHILD_LEFTOVER_MS */
  atomic_int awaited_count; /* while other threads keep it above 0, those processes have no time limit */
  atomic_bool ending; /* asked to stop; other threads may read this */
  int64_t kill_at; /* monotonic ms; INT64_MAX = never */
};

/* Opens a pipe to a command. Both ends are above 3, and ours is nonblocking. Sets errno on failure. */
bool child_pipe(int *ours, int *theirs, bool we_read);
ssize_t child_read(int fd, void *bytes, size_t size); /* from our end */
void child_close(int *fd); /* sets *fd to -1 */

/* Returns 0 or an errno value. The caller still owns the descriptors. Without a guard, the command stays in our
 * process group and is stopped with it. */
int child_start(struct child *child, const struct guard *guard,
                const struct child_program *program);
/* Whether the failure was a temporary lack of resources, so that a retry may succeed. */
bool child_may_start_later(int failed);

/* ---- while it runs ---- */

/* Our end of one of the command's pipes; -1 = closed. `take` reads or writes as much as it can, and closes the pipe
 * when it is done. */
struct child_stream {
  int *fd;
  short events;
  void (*take)(void *user);
};
struct child_care {
  const struct child_stream *streams;
  size_t count; /* at most 4 */
  int wake[2];  /* readable while the command should stop; -1 = none */
  /* Called before each wait, and may call child_end. Returns when to call it again if nothing happens, in monotonic
   * ms; INT64_MAX = never. */
  int64_t (*look)(void *user);
  void *user;
};

/* Waits for the command and its descendants, drains its pipes and reaps it. Returns the status from waitpid. If
 * background processes had to be stopped, a status of 0 becomes an exit with CHILD_LEFTOVER_STATUS. */
int child_watch(struct child *child, const struct child_care *care);
/* Asks all its processes to stop, and kills them after the grace period. Later calls can only shorten that period. */
void child_end(struct child *child, int64_t grace_ms);
/* Kills all its processes without warning. */
void child_kill(struct child *child);

#endif
