/*
 * Runs a script on three shards, in memory or on a Valkey Cluster. test/README.md explains how a script
 * marks the expected differences.
 */
#ifndef TEST_SCRIPT_SHARDED_H
#define TEST_SCRIPT_SHARDED_H

#include <stdbool.h>

/* Prints the failures and the expected differences to standard error. */
bool run_sharded(const char *path, bool on_cluster, bool shows_transcript);

#endif
