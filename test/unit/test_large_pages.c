/*
 * Large responses end early, so that a client can't make the server run out of memory. The following pages return the
 * rest.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/base.h"
#include "flowfabric/flowfabric.h"

enum { TASKS = 60, PAYLOAD = 1 << 20, CLAIM = 18 << 20 };
enum { FRAMES = 300, FRAME = 60000, PAGE = 9 << 20 };

static struct ff_engine *engine;
static struct ff_error error;
static char octets[PAYLOAD];

#define CALL(op, result, ...)                                         \
  if (ff_##op(engine, FF_WITH(op, __VA_ARGS__), result, &error) != FF_OK) \
  fail_msg("%s: %s %s", #op, error.field, error.detail)

static int begin(void **state) {
  (void)state;
  return ff_open("memory:", NULL, &engine, &error);
}

static int end(void **state) {
  (void)state;
  ff_close(engine);
  return 0;
}

static void submit(const char *lane, size_t size) {
  struct ff_submit_result made;
  CALL(submit, &made, .lane_id = ff_text(lane), .input_payload = {octets, size});
  ff_clear(&made);
}

/* Returns the number of claimed tasks. */
static size_t claim(const char *name, uint32_t max, struct ff_claim_tasks_result *r) {
  struct ff_str lane = ff_text(name);
  CALL(claim_tasks, r, .lane_ids = {&lane, 1}, .worker_id = ff_text("w"),
       .worker_instance_id = ff_text("w"), .lease_ttl_ms = 600000, .max = max);
  return r->tasks.count;
}

static void claims_end_early(void **state) {
  (void)state;
  for (int i = 0; i < TASKS; i++) submit("large", PAYLOAD);
  size_t all = 0;
  for (size_t count = 1; count; all += count) {
    struct ff_claim_tasks_result r;
    count = claim("large", 1000, &r);
    size_t bytes = 0;
    for (size_t i = 0; i < count; i++) bytes += r.tasks.items[i].input_payload.len;
    assert_in_range(bytes, 0, CLAIM);
    ff_clear(&r);
  }
  assert_int_equal(all, TASKS);
}

static void small_payloads_come_together(void **state) {
  struct ff_claim_tasks_result r;
  (void)state;
  for (int i = 0; i < 500; i++) submit("small", 10000);
  assert_int_equal(claim("small", 1000, &r), 500);
  ff_clear(&r);
}

static void streams_end_early(void **state) {
  struct ff_claim_tasks_result r;
  struct ff_complete_result completed;
  char from[64] = "start";
  (void)state;
  submit("frames", 1);
  assert_int_equal(claim("frames", 1, &r), 1);
  const struct ff_task *task = &r.tasks.items[0];
  for (int i = 0; i < FRAMES; i++) {
    struct ff_append_frame_result done;
    CALL(append_frame, &done, .handle = task->handle, .frame_type = ff_text("t"),
         .bytes = {octets, FRAME});
    ff_clear(&done);
  }
  CALL(complete, &completed, .handle = task->handle);
  ff_clear(&completed);
  size_t all = 0, pages = 0;
  for (bool closed = false; !closed; pages++) {
    struct ff_read_stream_result page;
    CALL(read_stream, &page, .execution_id = ff_text(task->execution_id.text),
         .from = ff_text(from), .to = ff_text("end"), .count_limit = 10000);
    assert_in_range(page.frames.count, 1, PAGE / FRAME);
    struct ff_str last = page.frames.items[page.frames.count - 1].id;
    closed = page.closed_at != 0;
    all += page.frames.count - (pages > 0); /* a page repeats the previous page's last frame */
    snprintf(from, sizeof from, "%.*s", (int)last.len, last.ptr);
    ff_clear(&page);
  }
  assert_int_equal(all, FRAMES);
  assert_in_range(pages, 3, 4);
  ff_clear(&r);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(claims_end_early),
                                     cmocka_unit_test(small_payloads_come_together),
                                     cmocka_unit_test(streams_end_early)};
  return cmocka_run_group_tests(tests, begin, end);
}
