/*
 * A process between us and a command, so that a command that keeps killing its parent kills only this process.
 *
 * A shield costs an extra start of our program, so a command's first attempt runs without one.
 */
#ifndef CLI_CHILD_SHIELD_H
#define CLI_CHILD_SHIELD_H

#include <stdbool.h>

/* Returns the arguments that make this program run `path` with argv. Free them with free(). Returns NULL if the
 * program has not called shield_is_meant. */
char **shield_arguments(const char *path, char *const *argv);
/* Whether the arguments came from shield_arguments. Call this first in main(). */
bool shield_is_meant(int argc, char **argv);
/* Runs the command, and exits in the same way as it did. */
int shield_run(char **argv);

#endif
