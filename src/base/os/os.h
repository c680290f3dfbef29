/*
 * Selects the back end of the operating system layer (doc/internals/operating-systems.md).
 *
 * The headers of this folder include no other header of the project, so every layer can use them.
 * Unless stated otherwise, a function that fails returns -1 or false and sets errno.
 */
#ifndef BASE_OS_OS_H
#define BASE_OS_OS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#if defined(_WIN32)
#define OS_NAME "Windows"
#define OS_PROGRAM_SUFFIX ".exe"
#elif defined(__APPLE__)
#define OS_NAME "macOS"
#define OS_PROGRAM_SUFFIX ""
#else
#define OS_NAME "Linux"
#define OS_PROGRAM_SUFFIX ""
#endif

/* Test builds for Linux (FF_PURITY) contain both back ends. FF_OS_BACKEND=portable selects one. */
#if !defined(__linux__)
#define os_is_portable() true
#elif defined(FF_DEBUG_PURITY)
#define OS_HAS_BOTH_BACK_ENDS 1
bool os_is_portable(void);
#else
#define os_is_portable() false
#endif

/* Call first in main(). On Windows, this selects binary I/O and UTF-8 and sets HOME and TMPDIR. */
void os_program_begin(void);
/* The name of this program, for messages. */
const char *os_program_name(void);
/* The login name of the current user, or NULL. */
const char *os_user_name(void);
/* Fills the buffer, of at most 256 bytes, with random bytes that are suitable for keys. */
bool os_random(void *out, size_t size);
int os_processor_count(void);
/* Switches this thread to the C locale until the result is passed to os_restore_locale. Only Linux
 * needs this, because the programs for other systems never leave the C locale. */
void *os_use_c_locale(void);
void os_restore_locale(void *previous);
/* Raises the limit on open descriptors as far as the system allows. */
void os_raise_descriptor_limit(void);
/* Sends a datagram to systemd, if systemd started this process. Errors are ignored. */
void os_notify_service_manager(const char *text, bool may_block);
/* Opens the URL with $BROWSER or the desktop's browser, if there is one. */
void os_open_browser(const char *url);
#ifdef _WIN32
/* Calls `add` for each certificate in the system's store of trusted roots. */
void os_each_trusted_root(void (*add)(void *user, const uint8_t *der, size_t size), void *user);
#endif

#endif
