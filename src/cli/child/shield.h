/*
 * A process between a command and us: a command that ends its parent, again and again, ends this one.
 *
 * It costs a start of our program, so commands that run for the first time have none.
 */
#ifndef CLI_CHILD_SHIELD_H
#define CLI_CHILD_SHIELD_H

#include <stdbool.h>

/* What this program gets to run `path` with argv; free() it. NULL in a program that does not begin with the question
 * below. */
char **shield_arguments(const char *path, char *const *argv);
/* Whether these are such arguments: asked first of all. */
bool shield_is_meant(int argc, char **argv);
/* Runs the command, and ends as it has ended. */
int shield_run(char **argv);

#endif
