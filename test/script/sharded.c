/*
 * Runs a script on a sharded store: see sharded.h.
 */
#include "test/script/sharded.h"

#include "engine/shards/shards.h"
#include "test/lib/script.h"
#include "test/lib/stores.h"

#include <stdlib.h>

#define DIFFERS "# differs with shards: "
#define ORDERED "# ordered with shards\n"

enum { DEFAULT_PARTITION = 7 }; /* of the step `exec` */
enum { CLUSTER_STORE = TEST_STORES_ALL - 1 };

static bool run_lines(struct script *script, const char *path, FILE *file) {
  char *line = NULL;
  size_t capacity = 0;
  bool has_passed = true, is_ordered = false, may_differ = false;
  for (int number = 1; getline(&line, &capacity, file) >= 0; number++) {
    struct shards *shards = shards_of(script_engine(script));
    if (is_ordered) shards->fixed_placement = shard_of_partition(shards, DEFAULT_PARTITION);
    script_look_ahead(script, file);
    bool differs = !script_line(script, line, number);
    if (differs && may_differ) {
      fprintf(stderr, "%s:%d: differs as expected: %s\n", path, number, script_error(script));
    } else if (differs) {
      fprintf(stderr, "%s:%d: [shards] %s\n    %s", path, number, script_error(script), line);
      has_passed = false;
    }
    is_ordered |= strcmp(line, ORDERED) == 0;
    may_differ = strncmp(line, DIFFERS, strlen(DIFFERS)) == 0;
  }
  free(line);
  return has_passed;
}

/* Each script gets its own prefix. Writes wait for a replica. The long timeout keeps a slow shard
 * from counting as silent. */
static struct script *open_on_cluster(const char *path) {
  static unsigned stores;
  char label[32], place[500], url[600];
  snprintf(label, sizeof label, "shards%u", stores++);
  test_store_place(CLUSTER_STORE, label, "", place, sizeof place);
  snprintf(url, sizeof url, "%s&shards=3&wait=1&timeout_ms=600000", place);
  return script_open_for(url, test_store_backend(CLUSTER_STORE), path);
}

bool run_sharded(const char *path, bool on_cluster, bool shows_transcript) {
  FILE *file = fopen(path, "r");
  if (!file) {
    fprintf(stderr, "cannot read %s\n", path);
    return false;
  }
  struct script *script =
      on_cluster ? open_on_cluster(path) : script_open_for("memory:?shards=3", "memory", path);
  bool has_passed = script && run_lines(script, path, file);
  if (script && shows_transcript) printf("%s", buffer_text(script_transcript(script)).ptr);
  script_close(script);
  fclose(file);
  return has_passed;
}
