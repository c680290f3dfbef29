/*
 * A preloaded library that shifts a program's clock by $CLOCK_OFFSET seconds, or by the current value in the file
 * $CLOCK. It keeps the leases and retention of an old store valid (check.py), and lets tests change the clock of a
 * running program (test/e2e).
 *
 * $SUITE_CLOCK_OFFSET (tool/with-clock-offset) is added to both. A test that preloads its own copy of this file
 * replaces the suite's copy in LD_PRELOAD, so the offset is still applied once.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/time.h>
#include <time.h>

/* Read once, because tests change or clear their environment while other threads read the clock. */
static long suite_offset(void) {
  static _Atomic long seconds;
  static _Atomic int known;
  if (!known) {
    const char *text = getenv("SUITE_CLOCK_OFFSET");
    seconds = text ? strtol(text, NULL, 10) : 0;
    known = 1;
  }
  return seconds;
}

__attribute__((constructor)) static void read_suite_offset(void) { (void)suite_offset(); }

/* ctest replaces ASAN_OPTIONS, so this cannot be set in the environment. */
const char *__asan_default_options(void);
const char *__asan_default_options(void) { return "verify_asan_link_order=0"; }

static long offset(void) {
  const char *fixed = getenv("CLOCK_OFFSET"), *name = getenv("CLOCK");
  FILE *f = name ? fopen(name, "re") : NULL;
  long seconds = fixed ? strtol(fixed, NULL, 10) : 0;
  if (f) {
    if (fscanf(f, "%ld", &seconds) != 1) seconds = 0;
    fclose(f);
  }
  return seconds + suite_offset();
}

int clock_gettime(clockid_t clock, struct timespec *out) {
  static int (*real)(clockid_t, struct timespec *);
  if (!real) real = (int (*)(clockid_t, struct timespec *))dlsym(RTLD_NEXT, "clock_gettime");
  int rc = real(clock, out);
  if (!rc && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)) out->tv_sec += offset();
  return rc;
}

time_t time(time_t *out) {
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  if (out) *out = now.tv_sec;
  return now.tv_sec;
}

int gettimeofday(struct timeval *restrict out, void *restrict zone) {
  (void)zone;
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  out->tv_sec = now.tv_sec;
  out->tv_usec = now.tv_nsec / 1000;
  return 0;
}

/* ---- waiting until a time of day: the kernel compares the deadline with the real clock ---- */

/* A condition variable does not reveal its clock. Monotonic deadlines count from boot, so they are far smaller. */
static struct timespec real_deadline(const struct timespec *deadline) {
  enum { YEAR_2001 = 1000000000 };
  struct timespec real = *deadline;
  if (real.tv_sec > YEAR_2001) real.tv_sec -= offset();
  return real;
}

#define REAL(name)                    \
  static __typeof__(name) *real;      \
  if (!real) real = (__typeof__(name) *)dlsym(RTLD_NEXT, #name)

int pthread_cond_timedwait(pthread_cond_t *restrict cond, pthread_mutex_t *restrict mutex,
                           const struct timespec *restrict deadline) {
  REAL(pthread_cond_timedwait);
  struct timespec until = real_deadline(deadline);
  return real(cond, mutex, &until);
}

int pthread_cond_clockwait(pthread_cond_t *restrict cond, pthread_mutex_t *restrict mutex,
                           clockid_t clock, const struct timespec *restrict deadline) {
  REAL(pthread_cond_clockwait);
  struct timespec until = real_deadline(deadline);
  return real(cond, mutex, clock, &until);
}

int pthread_timedjoin_np(pthread_t thread, void **result, const struct timespec *deadline) {
  REAL(pthread_timedjoin_np);
  struct timespec until = real_deadline(deadline);
  return real(thread, result, &until);
}

int sem_timedwait(sem_t *restrict semaphore, const struct timespec *restrict deadline) {
  REAL(sem_timedwait);
  struct timespec until = real_deadline(deadline);
  return real(semaphore, &until);
}
