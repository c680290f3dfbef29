/*
 * Replaces libpq's own mutexes for Windows, whose names collide with those of mingw-w64.
 */
#ifndef TOOL_CROSS_SOURCES_LIBPQ_PTHREAD_WIN32_H
#define TOOL_CROSS_SOURCES_LIBPQ_PTHREAD_WIN32_H

#include <pthread.h>

#endif
