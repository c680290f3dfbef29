/*
 * Finds marked processes in /proc: see process_tree.h.
 */
#include "base/os/process_tree.h"

#include <dirent.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#ifdef __linux__
enum { ANCESTORS_MAX = 64 };
enum mark { MARK_ABSENT, MARK_MATCHES, MARK_DIFFERS };

static FILE *open_process_file(int pid, const char *name) {
  char path[48];
  snprintf(path, sizeof path, "/proc/%d/%s", pid, name);
  return fopen(path, "re");
}

/* Returns 0 if the process has exited. */
static int read_parent(int pid) {
  char text[512];
  FILE *file = open_process_file(pid, "stat");
  if (!file) return 0;
  text[fread(text, 1, sizeof text - 1, file)] = '\0';
  fclose(file);
  const char *name_end = strrchr(text, ')'); /* followed by " STATE PARENT" */
  if (!name_end || strlen(name_end) < 5 || name_end[2] == 'Z') return 0;
  return (int)strtol(name_end + 4, NULL, 10);
}

static enum mark read_mark(int pid, const char *mark) {
  enum mark found = MARK_ABSENT;
  char *variable = NULL;
  size_t capacity = 0, name_len = strcspn(mark, "=") + 1;
  FILE *file = open_process_file(pid, "environ");
  if (!file) return found;
  while (found == MARK_ABSENT && getdelim(&variable, &capacity, '\0', file) > 0)
    if (strncmp(variable, mark, name_len) == 0)
      found = strncmp(variable, mark, strlen(mark)) == 0 ? MARK_MATCHES : MARK_DIFFERS;
  free(variable);
  fclose(file);
  return found;
}

static bool is_marked(int pid, int session, const char *mark) {
  for (int depth = 0; depth < ANCESTORS_MAX && pid > 0 && getsid(pid) == session; depth++) {
    enum mark found = read_mark(pid, mark);
    if (found != MARK_ABSENT) return found == MARK_MATCHES;
    pid = read_parent(pid);
  }
  return false;
}

size_t os_find_marked_groups(int session, const char *mark, int *groups, size_t capacity) {
  size_t count = 0;
  DIR *processes = opendir("/proc");
  if (!processes) return 0;
  for (const struct dirent *entry; count < capacity && (entry = readdir(processes));) {
    int pid = (int)strtol(entry->d_name, NULL, 10);
    int group = is_marked(pid, session, mark) ? getpgid(pid) : 0;
    size_t at = 0;
    while (at < count && groups[at] != group) at++;
    if (group > 1 && at == count) groups[count++] = group;
  }
  closedir(processes);
  return count;
}
#else
size_t os_find_marked_groups(int session, const char *mark, int *groups, size_t capacity) {
  (void)session, (void)mark, (void)groups, (void)capacity;
  return 0;
}
#endif
