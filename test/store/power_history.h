/*
 * A random history of a SQLite store, for simulated power losses.
 *
 * A history is a series of boots. Each boot recovers the files, runs a workload and records all file operations. The
 * memory store gets the same writes, and so defines what a cut at each position of that recording may leave. One of
 * the cuts provides the files for the next boot.
 */
#ifndef TEST_STORE_POWER_HISTORY_H
#define TEST_STORE_POWER_HISTORY_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "test/lib/sqlite_fixture.h"
#include "test/lib/vfs_fault.h"

enum { POWER_COMMITS_MAX = 1024, POWER_CUTS_MAX = 256 };

struct power_commit {
  uint64_t started, acknowledged; /* positions in the recording */
  uint64_t digest;                /* of the memory store after this commit */
};

struct power_history {
  uint64_t seed, random;
  bool without_wal;
  bool flushes_in_background; /* if so, a seed's positions vary between runs */
  struct fixture disk;
  struct store *model;
  struct store_session *model_writer, *model_reader;
  struct ff_error error;

  /* Of the current boot. The first commit stands for the recovered contents. */
  uint64_t booted_at, restored_at;
  struct power_commit commits[POWER_COMMITS_MAX];
  uint64_t cuts[POWER_CUTS_MAX];
  uint32_t commit_count, cut_count;
};

/* What all histories have exercised. */
extern struct power_totals {
  uint32_t cuts, evictions, idle_periods, wraps;
} power_totals;

static inline uint32_t power_draw(uint64_t *random, uint64_t below) {
  *random = hash_mix64(*random + 1);
  return (uint32_t)((*random >> 32) % below);
}

#define POWER_MUST(h, call)                                                               \
  do {                                                                                    \
    if ((call) != FF_OK)                                                                  \
      fail_msg("FF_SEED=%llu: %s: %s", (unsigned long long)(h)->seed, #call, (h)->error.detail); \
  } while (0)

/* ---- power_history.c ---- */
void power_history_init(struct power_history *, uint64_t seed);
void power_url(const struct power_history *, char url[256]);
/* A hash of all records. It is 0 for an empty store. */
uint64_t power_digest(struct power_history *, struct store_session *reader);
void power_start_recording(struct power_history *);
/* Opens the store with random sizes for its cache and write-ahead log. */
void power_open_store(struct power_history *);
/* Opens the store, and copies its records into a new model. */
void power_boot(struct power_history *);
void power_note_commit(struct power_history *, uint64_t started);
/* Plans a cut at the current position, and `count` more at random positions since `from`. */
void power_plan_cuts(struct power_history *, uint64_t from, uint32_t count);
/* Fails the test unless the files recover to a valid database, which stays open. */
void power_recover_image(struct fixture *image, bool without_wal, const char *label);
/* Closes the store, checks the planned cuts, and replaces the files with those of a random cut. */
void power_check_cuts(struct power_history *);

/* ---- power_workload.c ---- */
void power_run_steps(struct power_history *, uint32_t count);
/* Writes large values until the redo log overwrites its own earlier entries. */
void power_wrap_log(struct power_history *);

/* ---- power_callers.c ---- */
/* Cuts the power under an engine whose concurrent callers submit, cancel and erase runs. */
void power_check_concurrent_callers(uint64_t seed);

#endif
