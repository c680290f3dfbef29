/*
 * cpu_time COMMAND…: runs a test and prints the CPU time of all its processes for report.py.
 *
 * Unlike time(1), it also counts detached processes, such as embedded servers, if they exit before
 * the test does.
 */
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

static double seconds(struct timeval time) {
  return (double)time.tv_sec + (double)time.tv_usec / 1e6;
}

int main(int argc, char **argv) {
  if (argc < 2) {
    fputs("usage: cpu_time COMMAND [ARGS]\n", stderr);
    return 2;
  }
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  pid_t test = fork();
  if (test == 0) execvp(argv[1], argv + 1);
  if (test <= 0) {
    perror(argv[1]);
    return 127;
  }
  int status = 0;
  for (pid_t exited = 0; exited != test;) {
    exited = wait(&status);
    if (exited < 0) {
      perror("wait");
      return 127;
    }
  }
  while (waitpid(-1, NULL, WNOHANG) > 0) continue;
  struct rusage usage;
  getrusage(RUSAGE_CHILDREN, &usage);
  if (WIFSIGNALED(status)) printf("\n%s was killed by signal %d", argv[1], WTERMSIG(status));
  printf("\nCPU time: %.2f s\n", seconds(usage.ru_utime) + seconds(usage.ru_stime));
  return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
}
