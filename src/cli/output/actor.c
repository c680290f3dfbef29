/*
 * Formats actors and approvers: see actor.h.
 */
#include "cli/output/actor.h"

#include "base/base.h"
#include "cli/output/out.h"

enum { JOINED_BYTES = 1024 };

struct ff_wait_access cli_access_at(struct ff_wait_access_list list, size_t index) {
  return index < list.count ? list.items[index] : (struct ff_wait_access){0};
}

const char *cli_sender(struct ff_str claimed, struct ff_str actor, char *out, size_t size) {
  char joined[JOINED_BYTES];
  if (!actor.len || text_equal_c(actor, "local")) return cli_line(claimed, out, size);
  if (!claimed.len) return cli_line(actor, out, size);
  /* The actor comes first, so that a long name cannot push it out of a narrow column. */
  snprintf(joined, sizeof joined, TEXT_FMT " as \"" TEXT_FMT "\"", TEXT_ARG(actor),
           TEXT_ARG(claimed));
  return cli_line(ff_text(joined), out, size);
}

const char *cli_approvers(struct ff_strs approvers, char *out, size_t size) {
  char joined[JOINED_BYTES] = "";
  size_t len = 0;
  for (size_t i = 0; i < approvers.count && len < sizeof joined; i++)
    len += (size_t)snprintf(joined + len, sizeof joined - len, "%s" TEXT_FMT, i ? " or " : "",
                            TEXT_ARG(approvers.items[i]));
  return cli_line(ff_text(joined), out, size);
}
