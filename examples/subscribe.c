/*
 * What can this store do, and what happens on it? Prints the capabilities, then follows the leases
 * of one customer's work among that of others. A subscription is a cursor: keep it, and nothing is
 * missed, whoever dies in between.
 *
 *   cc subscribe.c $(pkg-config --cflags --libs flowfabric) -o subscribe && ./subscribe
 */
#include "example.h"

static void print_capabilities(void) {
  struct ff_capabilities_result can;
  call(ff_capabilities, &can);
  step(can.supports.count > 0, "%.*s %.*s:", FF_SHOW(can.family), FF_SHOW(can.version));
  for (size_t i = 0; i < can.supports.count; i++)
    printf("  %-40.*s %.*s\n", FF_SHOW(can.supports.items[i].key),
           FF_SHOW(can.supports.items[i].value));
  ff_clear(&can);
}

/* From its submission to its end. */
static struct ff_id run(const char *instance) {
  struct ff_pair tag = {ff_text("instance"), ff_text(instance)};
  struct ff_submit_result submitted;
  call(ff_submit, &submitted, .lane_id = ff_text("events"), .tags = {&tag, 1});
  struct ff_claim_task_result claimed = claim("events");
  call(ff_renew, NULL, .handle = claimed.task.handle);
  call(ff_complete, NULL, .handle = claimed.task.handle);
  struct ff_id id = submitted.execution_id;
  ff_clear(&submitted);
  ff_clear(&claimed);
  printf("the run of customer %s completed\n", instance);
  return id;
}

/* What comes behind the cursor, within a moment. */
static struct ff_subscribe_lease_history_result follow(struct ff_bytes cursor) {
  struct ff_subscribe_lease_history_result heard;
  call(ff_subscribe_lease_history, &heard, .cursor = cursor,
       .filter = {.tag_key = ff_text("instance"), .tag_value = ff_text("a")},
       .max_wait_ms = cursor.len ? 200 : 0);
  return heard;
}

int main(void) {
  open_store("sqlite:subscribe.db");
  print_capabilities();
  struct ff_subscribe_lease_history_result heard = follow((struct ff_bytes){0}); /* from now on */
  run("b");
  struct ff_id wanted = run("a");
  run("b");

  static const uint8_t expected[] = {FF_lease_event_acquired, FF_lease_event_renewed,
                                     FF_lease_event_revoked};
  size_t seen = 0, count = 1;
  while (count) {
    struct ff_subscribe_lease_history_result next = follow(heard.next_cursor);
    ff_clear(&heard);
    heard = next;
    count = heard.events.count;
    for (size_t i = 0; i < count; i++, seen++) {
      const struct ff_lease_history_event *e = &heard.events.items[i];
      step(seen < 3 && e->kind == expected[seen] && strcmp(e->execution_id.text, wanted.text) == 0,
           "lease event for customer a: %s", ff_word(FF_WORD_lease_event, e->kind));
    }
  }
  step(seen == 3, "received all 3 events for customer a, and none for customer b");
  ff_clear(&heard);
  ff_close(engine);
  return 0;
}
