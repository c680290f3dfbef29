/*
 * Stops the timers of all engines in this process, so that a waiting call returns only if it is woken. A lost wake-up
 * then hangs the test, instead of being hidden by a poll or a timeout.
 *
 * test/CMakeLists.txt links each program that includes this header with wrappers for engine_now and park_wait.
 */
#ifndef TEST_LIB_TIMERS_H
#define TEST_LIB_TIMERS_H

void timers_stop(void);
void timers_resume(void);

#endif
