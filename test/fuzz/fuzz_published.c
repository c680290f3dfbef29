/*
 * The body of POST /v1/publish, the cursor of /v1/published and the name of a wait, on any bytes.
 */
#include "fuzz.h"

#include "op/op.h"
#include "op/publish/wait_name.h"
#include "wire/published.h"

const struct ff_str fuzz_seeds[] = {
    SEED("{\"name\":\"a\",\"subject\":\"\\u00e9\",\"key\":\"k\",\"value\":[1],\"value_types\":[],"
         "\"run\":\"7.01a2b237-42a1-7000-8194-d3a84068558c\"}"),
    SEED("1790000000000001_7.01a2b237-42a1-7000-8194-d3a84068558c"),
    SEED("event:order.placed\tuser-7"),
    {NULL, 0}};

static bool is_accepted(enum op_id op, const void *args, struct arena *arena) {
  const struct op_config config = {.flow_partitions = 256};
  const struct op_code *code = op_infos[op].code;
  struct ff_error e = {.rc = FF_OK};
  enum ff_rc rc = code->prepare(&config, args, arena_zalloc(arena, code->prep_size), arena, &e);
  INVARIANT(rc == FF_OK || (rc == FF_VALIDATION && e.field[0]));
  return rc == FF_OK;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  struct ff_str text = text_of((const char *)data, size);
  struct ff_publish_event_args publish;
  struct ff_error e;
  struct arena arena;
  arena_init(&arena);
  if (published_read_request(text, &arena, &publish, &e) == READ_OK &&
      is_accepted(OP_publish_event, &publish, &arena)) {
    struct awaited_event given = {publish.name, publish.subject};
    struct awaited_event parsed = awaited_event_of(awaited_event_signal(&arena, given));
    INVARIANT(text_equal(parsed.name, given.name) && text_equal(parsed.subject, given.subject));
  }
  (void)is_accepted(OP_list_published_events,
                    &(struct ff_list_published_events_args){.cursor = text}, &arena);
  INVARIANT(awaited_event_of(text).name.len <= size);
  arena_fini(&arena);
  return 0;
}
