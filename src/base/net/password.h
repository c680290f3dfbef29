/*
 * Keeps the passwords of URLs out of everything that is printed, also when a URL is malformed.
 */
#ifndef BASE_NET_PASSWORD_H
#define BASE_NET_PASSWORD_H

#include <stdbool.h>
#include <stddef.h>

/* Copies a URL without its password and without parameters that hold a secret. Returns `out`. */
const char *password_strip_url(const char *url, char *out, size_t size);

/* Removes, in place, the passwords of any URLs and `password=` settings that a message quotes. */
void password_strip_message(char *message);

/* Whether a password with an unencoded `/` or `?` seems to run past the host. A parser would then take parts of it for
 * the host, the port, the database or a parameter, so none of them may be shown. */
bool password_overruns_host(const char *url);

/* Whether something given as a file name is a URL instead. */
bool path_is_url(const char *path);

#endif
