/*
 * See settle.h.
 */
#include "op/execution/settle.h"

#include "base/lines.h"

/* One line stands for all leases that have no line of their own. No worker can move its time. */
enum { SHARED_EPOCH = 0 };
enum { LEASES_MAX = 64 }; /* further leases use SHARED_EPOCH */

struct unsettled_lease {
  uint64_t epoch;
  int64_t at;
};

static bool next_lease(struct ff_str *rest, struct unsettled_lease *out) {
  struct ff_str line;
  return lines_next(rest, &line) && parse_u64(line_pair(line).key, &out->epoch) &&
         parse_i64(line_pair(line).value, &out->at);
}

static void add_lease(struct tx *tx, struct execution *x, uint64_t epoch, int64_t at) {
  if (at <= tx_now(tx)) return;
  struct ff_str line =
      arena_printf(tx_arena(tx), "%llu\t%lld", (unsigned long long)epoch, (long long)at);
  x->unsettled = lines_prepend(tx_arena(tx), x->unsettled, line);
}

int64_t lease_settles_at(const struct execution *x, uint64_t epoch) {
  struct unsettled_lease lease;
  for (struct ff_str rest = x->unsettled; next_lease(&rest, &lease);)
    if (lease.epoch == epoch) return lease.at;
  return 0;
}

void lease_set_settles_at(struct tx *tx, struct execution *x, uint64_t epoch, int64_t at) {
  struct ff_str rest = x->unsettled;
  int64_t shared_at = 0;
  int count = 0;
  x->unsettled = (struct ff_str){0};
  for (struct unsettled_lease lease; next_lease(&rest, &lease);) {
    if (lease.epoch == epoch) continue;
    if (lease.epoch != SHARED_EPOCH && ++count < LEASES_MAX)
      add_lease(tx, x, lease.epoch, lease.at);
    else if (lease.at > shared_at) shared_at = lease.at;
  }
  add_lease(tx, x, SHARED_EPOCH, shared_at);
  add_lease(tx, x, epoch, at);
}

bool execution_is_settled(const struct tx *tx, const struct execution *x) {
  struct unsettled_lease lease;
  for (struct ff_str rest = x->unsettled; next_lease(&rest, &lease);)
    if (lease.at > tx_now(tx)) return false;
  return true;
}
