/*
 * Who is there: workers announce themselves and what they can do, are heard of, and leave or are
 * declared dead.
 *
 *   cc registry.c $(pkg-config --cflags --libs flowfabric) -o registry && ./registry
 */
#include "example.h"

static struct ff_str me;

static struct ff_register_worker_result announce(struct ff_strs capabilities) {
  struct ff_str lanes[] = {ff_text("video")};
  struct ff_register_worker_result result;
  call(ff_register_worker, &result, .worker_id = ff_text("encoder"), .worker_instance_id = me,
       .lanes = {lanes, 1}, .capabilities = capabilities, .liveness_ttl_ms = 10000,
       .namespace_ = ff_text("demo"));
  return result;
}

static struct ff_heartbeat_worker_result heartbeat(void) {
  struct ff_heartbeat_worker_result result;
  call(ff_heartbeat_worker, &result, .worker_instance_id = me, .namespace_ = ff_text("demo"));
  return result;
}

static uint8_t mark_dead(void) {
  struct ff_mark_worker_dead_result result;
  call(ff_mark_worker_dead, &result, .worker_instance_id = me, .namespace_ = ff_text("demo"),
       .reason = ff_text("disk failed"));
  uint8_t outcome = result.outcome;
  ff_clear(&result);
  return outcome;
}

/* How many workers are there, and what the first one can do. */
static size_t list(size_t *capabilities) {
  struct ff_list_workers_result result;
  call(ff_list_workers, &result, .namespace_ = ff_text("demo"), .limit = 100);
  size_t count = result.workers.count;
  *capabilities = count ? result.workers.items[0].capabilities.count : 0;
  ff_clear(&result);
  return count;
}

int main(void) {
  struct ff_str can[] = {ff_text("gpu"), ff_text("h264")};
  struct ff_id instance;
  size_t capabilities;
  open_store("sqlite:registry.db");
  ff_new_uuid(&instance);
  me = ff_text(instance.text);

  struct ff_register_worker_result first = announce((struct ff_strs){can, 1});
  step(first.outcome == FF_outcome_registered, "a worker registers with a GPU capability");
  struct ff_register_worker_result second = announce((struct ff_strs){can, 2});
  step(second.outcome == FF_outcome_refreshed, "the worker registers again and adds H.264");
  step(list(&capabilities) == 1 && capabilities == 2,
       "the worker is listed once, with both capabilities");
  struct ff_heartbeat_worker_result beat = heartbeat();
  step(beat.outcome == FF_outcome_refreshed && beat.next_expiry_ms >= second.next_expiry_ms,
       "a heartbeat extends its registration");
  step(mark_dead() == FF_outcome_marked, "an operator marks the worker as dead");
  step(mark_dead() == FF_outcome_not_registered, "marking it again changes nothing");
  step(list(&capabilities) == 0, "the list is empty");
  struct ff_heartbeat_worker_result late = heartbeat();
  step(late.outcome == FF_outcome_not_registered, "its next heartbeat returns not_registered");
  ff_clear(&first);
  ff_clear(&second);
  ff_clear(&beat);
  ff_clear(&late);
  ff_close(engine);
  return 0;
}
