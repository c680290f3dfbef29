/*
 * The terminal, or the console on Windows.
 */
#ifndef BASE_OS_TERMINAL_H
#define BASE_OS_TERMINAL_H

#include "base/os/os.h"

/* 0 means unknown. */
struct os_terminal_size {
  size_t columns, rows;
};
struct os_terminal_size os_terminal_size(int fd);

enum { OS_KEY_NONE = -1, OS_KEY_END = -2 };

/* Reads standard input key by key and without echo. False if it is not a terminal. */
bool os_keys_begin(void);
void os_keys_end(void);
/* The next key, OS_KEY_NONE after a timeout or a signal, or OS_KEY_END. It only sleeps if
 * os_keys_begin has failed. */
int os_keys_read(int timeout_ms);

#endif
