/*
 * Other processes on this machine: see process.h.
 */
#include "base/process.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

enum { STAT_THREADS = 20, STAT_START = 22 };

static bool read_small_file(const char *path, char *text, size_t size) {
  int fd = open(path, O_RDONLY | O_CLOEXEC);
  if (fd < 0) return false;
  ssize_t len = read(fd, text, size - 1);
  close(fd);
  if (len > 0) text[len] = '\0';
  return len > 0;
}

static char this_machine[96];
static pthread_once_t this_machine_once = PTHREAD_ONCE_INIT;

/* As the worker protocol defines it. Stays empty on systems without /proc. */
static void identify_machine(void) {
  char boot_id[64];
  struct stat pid_namespace;
  if (!read_small_file("/proc/sys/kernel/random/boot_id", boot_id, sizeof boot_id)) return;
  if (stat("/proc/self/ns/pid", &pid_namespace) != 0) return;
  snprintf(this_machine, sizeof this_machine, "%.*s/%llu", (int)strcspn(boot_id, "\n"), boot_id,
           (unsigned long long)pid_namespace.st_ino);
}

bool process_is_local(struct ff_str machine) {
  pthread_once(&this_machine_once, identify_machine);
  return machine.len && text_equal_c(machine, this_machine);
}

/* `fields` starts at field 3, after the command name. */
static struct ff_str stat_field(const char *fields, int number) {
  for (int i = 3; i < number && *fields; i++) {
    fields += strcspn(fields, " ");
    fields += *fields == ' ';
  }
  return text_of(fields, strcspn(fields, " "));
}

bool process_identify_self(struct process_identity *out) {
  char text[1024];
  pthread_once(&this_machine_once, identify_machine);
  if (!this_machine[0] || !read_small_file("/proc/self/stat", text, sizeof text)) return false;
  const char *name_end = strrchr(text, ')');
  if (!name_end || !name_end[1]) return false;
  struct ff_str start = stat_field(name_end + 2, STAT_START);
  snprintf(out->machine, sizeof out->machine, "%s", this_machine);
  snprintf(out->start_time, sizeof out->start_time, TEXT_FMT, TEXT_ARG(start));
  return true;
}

bool process_has_exited(int pid, const char *start_time) {
  char path[40], text[1024];
  snprintf(path, sizeof path, "/proc/%d/stat", pid);
  /* /proc may hide the processes of other users. */
  if (!read_small_file(path, text, sizeof text)) return kill(pid, 0) != 0 && errno == ESRCH;
  const char *name_end = strrchr(text, ')');
  if (!name_end || !name_end[1]) return false;
  const char *fields = name_end + 2;
  struct ff_str start = stat_field(fields, STAT_START), threads = stat_field(fields, STAT_THREADS);
  /* A process whose main thread has exited looks like a zombie, although other threads run. */
  bool is_zombie = (*fields == 'Z' || *fields == 'X') &&
                   (text_equal_c(threads, "1") || text_equal_c(threads, "0"));
  return is_zombie || (start.len && *start_time && !text_equal_c(start, start_time));
}
