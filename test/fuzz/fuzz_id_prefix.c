/*
 * `id_prefix` on any bytes: it finds exactly the runs whose ID, in one of its three forms, starts with the input. The
 * duration parser gets the same bytes, and must not return a duration above its limit.
 */
#include "fuzz.h"

#include "base/time/duration.h"

#include "flowfabric/flowfabric.h"

#include <ctype.h>

const struct ff_str fuzz_seeds[] = {SEED("7.01a2"),
                                    SEED("7.01a"),
                                    SEED("01A2A08B"),
                                    SEED("01a2a08"),
                                    SEED("{fp:7}:01a2a08b-8"),
                                    SEED("255.ffffffff-ffff-"),
                                    SEED("0.00000000-0000-7000-8000-000000000001"),
                                    SEED("0.0000"),
                                    SEED("1h30m"),
                                    SEED("1.5w"),
                                    {NULL, 0}};

static const char *const runs[][2] = {{"0", "00000000-0000-7000-8000-000000000001"},
                                      {"7", "01a2a08b-8d00-7000-8000-000000000000"},
                                      {"7", "01a2a08b-9000-7000-8000-000000000000"},
                                      {"8", "01a2a08b-8d00-7000-8000-0000000000ff"},
                                      {"255", "ffffffff-ffff-7fff-bfff-ffffffffffff"}};
static struct ff_engine *engine;

static void create_runs(void) {
  struct ff_open_options options = FF_OPEN_OPTIONS_INIT;
  options.no_scanners = true;
  INVARIANT(ff_open("memory:", &options, &engine, NULL) == FF_OK);
  for (size_t i = 0; i < ARRAY_LEN(runs); i++) {
    struct ff_create_execution_args args = FF_ARGS(create_execution);
    struct ff_create_execution_result created;
    char id[FF_ID_MAX];
    snprintf(id, sizeof id, "%s.%s", runs[i][0], runs[i][1]);
    args.execution_id = ff_text(id);
    args.lane_id = ff_text("default");
    INVARIANT(ff_create_execution(engine, &args, &created, NULL) == FF_OK);
    ff_clear(&created);
  }
}

static bool starts(struct ff_str input, const char *head, const char *uuid, size_t least) {
  size_t skip = strlen(head);
  if (input.len < skip + least || input.len > skip + strlen(uuid) || memcmp(input.ptr, head, skip))
    return false;
  for (size_t i = skip; i < input.len; i++)
    if (tolower((unsigned char)input.ptr[i]) != uuid[i - skip]) return false;
  return true;
}

static size_t expected_count(struct ff_str input) {
  size_t count = 0;
  for (size_t i = 0; i < ARRAY_LEN(runs); i++) {
    char plain[16], braced[16];
    snprintf(plain, sizeof plain, "%s.", runs[i][0]);
    snprintf(braced, sizeof braced, "{fp:%s}:", runs[i][0]);
    count += starts(input, plain, runs[i][1], 4) || starts(input, braced, runs[i][1], 4) ||
             starts(input, "", runs[i][1], 8);
  }
  return count;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  struct ff_query_executions_args args = FF_ARGS(query_executions);
  struct ff_query_executions_result page;
  struct ff_error error;
  uint64_t ms;
  if (!size) return 0;
  if (!engine) create_runs();
  args.id_prefix = text_of((const char *)data, size);
  INVARIANT(!duration_parse(args.id_prefix, &ms) || ms <= UINT64_C(3200000000000));
  if (ff_query_executions(engine, &args, &page, &error) != FF_OK) {
    INVARIANT(strcmp(error.field, "id_prefix") == 0 && !expected_count(args.id_prefix));
    return 0;
  }
  INVARIANT(page.executions.count == expected_count(args.id_prefix));
  ff_clear(&page);
  return 0;
}
