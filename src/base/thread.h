/*
 * The library's threads, which must not interfere with the host program's signals.
 */
#ifndef BASE_THREAD_H
#define BASE_THREAD_H

#include <pthread.h>

/* Like pthread_create, but blocks the program's signals in the new thread. Signals for the thread's own faults stay
 * unblocked, because debuggers and crash reporters depend on them. */
int thread_start(pthread_t *thread, const pthread_attr_t *attributes, void *(*run)(void *),
                 void *user);

#endif
