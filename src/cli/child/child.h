/*
 * A command under our care, whoever starts it: in a process group of its own, watched until it ends, told to end,
 * killed and reaped.
 *
 * The verbs say what is on its descriptors and when it is to end; nobody else forks, signals or waits. The parent-death
 * signal belongs to the thread that forked: it must outlive the command.
 */
#ifndef CLI_CHILD_CHILD_H
#define CLI_CHILD_CHILD_H

#include "guard.h"

#include "base/os/socket.h"

#include <stdatomic.h>

enum { CHILD_GRACE_MS = 5000 }; /* from TERM to KILL */

/* ---- environment.c ---- */

/* The variables of a command; the arena holds them. */
struct child_environment {
  char **all; /* ended by NULL once child_environment_inherit was called */
  size_t used, capacity;
  struct arena *arena;
};
/* Sets the variable; what was set before under its name is gone. With a prefix the rest may be any text: characters
 * that no variable's name has become `_`. */
void child_environment_set(struct child_environment *environment, const char *prefix,
                           struct ff_str name, struct ff_str value);
/* Puts a folder in front of those in which the command finds programs. */
void child_environment_add_path(struct child_environment *environment, const char *folder);
/* Adds our own variables, but for those that are set, those of a command around us, and tokens. */
void child_environment_inherit(struct child_environment *environment, const struct cli *cli);

/* ---- starting ---- */

struct child_program {
  const char *path;  /* without a '/' $PATH finds it */
  char *const *argv; /* ended by NULL */
  char *const *environment;
  int files[4]; /* what it has as 0 to 3, all of them above 3; -1: /dev/null as 0, else as we have it */
  bool shielded; /* its parent is another process than ours (shield.h) */
};

struct child {
  pid_t pid;
  int pidfd; /* -1: the kernel has none */
  const struct guard *guard;
  bool exited, killed;
  atomic_bool ending; /* it was told to end; others may look */
  int64_t kill_at; /* monotonic ms; INT64_MAX = never */
};

/* A pipe between us and a command, both ends above 3; ours never blocks. False with errno. */
bool child_pipe(int *ours, int *theirs, bool we_read);
ssize_t child_read(int fd, void *bytes, size_t size); /* from our end */
void child_close(int *fd); /* which becomes -1 */

/* 0, or errno of why it does not run; the descriptors stay the caller's. Without a guard it stays in our group, and is
 * ended with it. */
int child_start(struct child *child, const struct guard *guard,
                const struct child_program *program);
/* Whether the same start may work later: the system lacks something for now. */
bool child_may_start_later(int failed);

/* ---- while it runs ---- */

/* One of our ends of its pipes; -1 = closed. take reads or writes what can be, and closes it at its end. */
struct child_stream {
  int *fd;
  short events;
  void (*take)(void *user);
};
struct child_care {
  const struct child_stream *streams;
  size_t count; /* at most 4 */
  int wake[2];  /* readable for as long as there is a reason to end the command; -1 = none */
  /* Called before each wait: may call child_end. Answers when to be called again though nothing happens, monotonic ms;
   * INT64_MAX = never. */
  int64_t (*look)(void *user);
  void *user;
};

/* Until it has ended; kills what it leaves running in its group, takes what is still in its pipes, and reaps it.
 * Answers the status of waitpid. */
int child_watch(struct child *child, const struct child_care *care);
/* Tells all of its group to end, and kills it when the grace is over. Again: may only shorten that. */
void child_end(struct child *child, int64_t grace_ms);
/* Kills all of its group, which hears nothing before. */
void child_kill(struct child *child);

#endif
