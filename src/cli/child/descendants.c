/*
 * Marks, finds and signals the descendants of commands: see descendants.h.
 */
#include "descendants.h"

#include "base/os/process_tree.h"
#include "cli/args.h"

#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { GROUPS_MAX = 4096 };

char **descendants_mark(char mark[DESCENDANTS_MARK_SIZE], pid_t guard, int lifeline,
                        char *const *environment) {
  static const char name[] = DESCENDANTS_VARIABLE "=";
  static atomic_uint commands;
  size_t count = 0, used = 0;
  snprintf(mark, DESCENDANTS_MARK_SIZE, "%s%d.%u.%d", name, (int)guard,
           atomic_fetch_add(&commands, 1), lifeline);
  while (environment[count]) count++;
  char **all = cli_alloc((count + 2) * sizeof *all);
  all[used++] = mark;
  for (size_t i = 0; i < count; i++)
    if (strncmp(environment[i], name, sizeof name - 1) != 0) all[used++] = environment[i];
  all[used] = NULL;
  return all;
}

bool descendants_are_running(const char *mark) {
  int group;
  return os_find_marked_groups(getsid(0), mark, &group, 1) > 0;
}

/* The search comes first, because a process with an empty environment is found only while its parent lives. */
void descendants_signal(const char *mark, pid_t group, int number) {
  int groups[GROUPS_MAX];
  size_t count = os_find_marked_groups(getsid(0), mark, groups, GROUPS_MAX);
  kill(-group, number);
  for (size_t i = 0; i < count; i++)
    if (groups[i] != group && groups[i] != getpgrp()) kill(-groups[i], number);
}

void descendants_kill_all(pid_t guard, pid_t session) {
  int groups[GROUPS_MAX];
  char mark[DESCENDANTS_MARK_SIZE];
  snprintf(mark, sizeof mark, DESCENDANTS_VARIABLE "=%d.", (int)guard);
  size_t count = os_find_marked_groups(session, mark, groups, GROUPS_MAX);
  for (size_t i = 0; i < count; i++) kill(-groups[i], SIGKILL);
}
