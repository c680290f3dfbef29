/*
 * See orphans.h.
 */
#include "base/os/orphans.h"

#ifdef __linux__
#include <dirent.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

/* Returns the ID of a matching child that has exited, 0 if all are running, or -1 if there is none. */
static int peek_child(idtype_t type, int pid) {
  siginfo_t info = {0};
  return waitid(type, (id_t)pid, &info, WEXITED | WNOHANG | WNOWAIT) == 0 ? info.si_pid : -1;
}

void os_adopt_orphans(void) { (void)prctl(PR_SET_CHILD_SUBREAPER, 1); }

void os_reap_children(int except) {
  for (int pid; (pid = peek_child(P_ALL, 0)) > 0 && pid != except;) waitpid(pid, NULL, WNOHANG);
}

size_t os_list_children(int *pids, size_t capacity) {
  size_t count = 0;
  DIR *processes = peek_child(P_ALL, 0) < 0 ? NULL : opendir("/proc");
  if (!processes) return 0;
  for (const struct dirent *entry; count < capacity && (entry = readdir(processes));) {
    int pid = (int)strtol(entry->d_name, NULL, 10);
    if (pid > 0 && peek_child(P_PID, pid) >= 0 && getsid(pid) == getsid(0)) pids[count++] = pid;
  }
  closedir(processes);
  return count;
}
#else
void os_adopt_orphans(void) {}

void os_reap_children(int except) { (void)except; }

size_t os_list_children(int *pids, size_t capacity) {
  (void)pids, (void)capacity;
  return 0;
}
#endif
