/*
 * Erases secrets from the command line, which other users can read in the process list.
 */
#include "args.h"

#include <string.h>

/* Returns the start of the part of a URL that contains a password, or NULL if there is none. */
static char *secret_of(char *argument) {
  char *host = strstr(argument, "://");
  return host && (strchr(host, '@') || strstr(host, "password")) ? host + 3 : NULL;
}

void cli_hide_secrets(int argc, char **argv) {
  for (int i = 1; i < argc; i++) {
    char *shown = argv[i], *secret = secret_of(shown);
    if (!secret) continue;
    size_t size = strlen(shown) + 1;
    argv[i] = memcpy(cli_alloc(size), shown, size);
    memset(secret, 0, strlen(secret)); /* hides its length too */
  }
}
