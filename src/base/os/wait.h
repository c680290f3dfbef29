/*
 * Threads, and waits with a timeout that is independent of the wall clock.
 */
#ifndef BASE_OS_WAIT_H
#define BASE_OS_WAIT_H

#include "base/os/os.h"

#include <pthread.h>

/* pthread_create, but the default stack is as large on every system as it is on Linux. */
int os_thread_create(pthread_t *, const pthread_attr_t *, void *(*run)(void *), void *user);
/* Lowers the priority of the calling thread. Only Linux does this. */
void os_thread_lower_priority(int nice);

/* Initializes a condition variable for os_cond_wait_until. */
void os_cond_init(pthread_cond_t *);
/* `until_us` is a value of clock_monotonic_us. Returns false after a timeout. */
bool os_cond_wait_until(pthread_cond_t *, pthread_mutex_t *, int64_t until_us);

/* Takes the lock for writing. Returns false after a timeout. */
bool os_write_lock_within(pthread_rwlock_t *, int64_t timeout_ms);

/* Sleeps if *word equals `expected`, until it is woken or the timeout (-1: none) expires. Returns true
 * if it was woken. It may return early, so check the word again. */
bool os_word_wait(uint32_t *word, uint32_t expected, int64_t timeout_us);
/* Wakes the thread that sleeps on the word. The memory of the word may have been freed. */
void os_word_wake(uint32_t *word);
/* The same for several threads. A wake-up reaches those that share one of its bits. */
void os_word_wait_bits(uint32_t *word, uint32_t expected, uint32_t bits);
void os_word_wake_bits(uint32_t *word, uint32_t bits);

#endif
