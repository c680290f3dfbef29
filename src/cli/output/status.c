/*
 * See status.h.
 */
#include "status.h"

#include "run_details.h"

/* The most likely status of a run in this state, or the state if no status is likely. */
static const char *nearest_status(uint8_t public_state) {
  switch (public_state) {
    case FF_public_state_waiting:
    case FF_public_state_resumable: return "queued";
    case FF_public_state_rate_limited: return "throttled";
    case FF_public_state_waiting_children: return "awaiting_children";
    case FF_public_state_active: return "running";
    case FF_public_state_expired: return "timed_out";
    default: return ff_word(FF_WORD_public_state, public_state);
  }
}

const char *cli_status_word(const struct ff_execution *x, const struct ff_run_details *details) {
  if (x->flow_id.text[0] && x->public_state == FF_public_state_waiting_children)
    return CLI_AWAITING_DEPENDENCIES;
  return details && details->status ? ff_word(FF_WORD_run_status, details->status)
                                    : nearest_status(x->public_state);
}

bool cli_state_is_ambiguous(uint8_t public_state) {
  return public_state != FF_public_state_active && public_state < FF_public_state_completed;
}

/* Ignores a run that has since started or finished, because the caller reports an earlier moment. */
const char *cli_read_status(struct cli *cli, const char *id, uint8_t public_state) {
  struct ff_describe_run_result run;
  const char *word = nearest_status(public_state);
  if (!cli_state_is_ambiguous(public_state)) return word;
  if (cli_describe_run(cli, id, false, &run, &(struct ff_error){0}) != FF_OK) return word;
  if (run.outcome != FF_outcome_none && cli_state_is_ambiguous(run.execution.public_state))
    word = cli_status_word(&run.execution, &run.details);
  ff_clear(&run);
  return word;
}

struct ff_str cli_run_reason(const struct ff_execution *run) {
  bool cancelled = run->public_state == FF_public_state_cancelled;
  return cancelled ? run->cancellation_reason : run->failure_reason;
}
