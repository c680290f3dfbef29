/*
 * Runs a script on a memory store with three shards. test/README.md explains how a script marks the
 * expected differences.
 */
#ifndef TEST_SCRIPT_SHARDED_H
#define TEST_SCRIPT_SHARDED_H

#include <stdbool.h>

/* Prints the failures to standard error. */
bool run_sharded(const char *path, bool shows_transcript);

#endif
