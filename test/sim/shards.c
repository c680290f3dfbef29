/*
 * Simulates a sharded store whose engines crash between any two commits (shard_world.h).
 *
 * usage: shards [FIRST_SEED [COUNT]]. A single seed prints a trace.
 */
#include "test/lib/seed.h"
#include "test/sim/shard_world.h"

#include <stdio.h>
#include <stdlib.h>

enum { SEEDS = 200, SEEDS_SOAK = 2000 };

int main(int argc, char **argv) {
  unsigned long long first = test_first_seed(), count = getenv("FF_SOAK") ? SEEDS_SOAK : SEEDS;
  unsigned long long commits = 0, crashes = 0;
  if (argc > 1) first = strtoull(argv[1], NULL, 10);
  if (argc > 1) count = argc > 2 ? strtoull(argv[2], NULL, 10) : 1;
  for (uint64_t seed = first; seed < first + count; seed++) {
    struct world world = {.seed = seed, .traces = count == 1};
    world_simulate(&world);
    commits += world.commits;
    crashes += world.crashes;
  }
  /* In these histories, a shard forgets a loan, and a stale claim deletes a node that was created again. */
  static const uint64_t regressions[] = {1068, 5575};
  for (size_t i = 0; argc == 1 && i < ARRAY_LEN(regressions); i++)
    world_simulate(&(struct world){.seed = regressions[i]});
  printf("%llu seeds passed, with %llu commits and %llu crashes\n", count, commits, crashes);
  printf("cases: %llu tried, 0 failed\n", count);
  return count > 1 && !crashes;
}
