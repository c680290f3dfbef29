/*
 * Controlling a single run: pausing it, and changing its input or start time.
 */
#ifndef FLOWFABRIC_CONTROL_H
#define FLOWFABRIC_CONTROL_H

#include "flowfabric/lifecycle.h"

#ifdef __cplusplus
extern "C" {
#endif

/*
 * Keeps workers from claiming an unfinished run until unpause_run or release_hold. A worker that holds the run is asked
 * to release it after its running steps. Signals are stored, and timers, deadlines and started children continue. The
 * pause ends when the run finishes.
 *
 * Outcomes: held; already_held (the first reason stays).
 *
 * Errors: execution_not_found; execution_not_eligible (the run has finished).
 */
struct ff_pause_run_args {
  uint32_t size;
  struct ff_str execution_id;
  struct ff_str reason; /* up to 1,024 bytes */
};
struct ff_pause_run_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(pause_run, .summary = "Pauses an unfinished run", .class = "write",
             .scopes = "operate", .audit = "always", .required = "execution_id",
             .outcomes = "held already_held", .route = "run");

/*
 * Ends a run's pause or an operator's hold. A paused task or queue still applies to the run.
 *
 * Outcomes: released; noop (the run isn't paused, for example because it has finished).
 *
 * Errors: execution_not_found; execution_not_eligible (the run's flow is cancelled).
 */
struct ff_unpause_run_args {
  uint32_t size;
  struct ff_str execution_id;
};
struct ff_unpause_run_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(unpause_run, .summary = "Lets a paused run continue", .class = "write",
             .scopes = "operate", .audit = "always", .required = "execution_id",
             .outcomes = "released noop", .route = "run");

/*
 * Replaces a run's input, its start time or both. The run keeps its ID, key, signals and pause.
 *
 * Both can change until the run is first claimed. The input can also change after the run has finished unsuccessfully,
 * and a retry then uses it together with the saved steps. The input of an attached child can't change, and neither can
 * that of a run whose failure handler is unfinished or has an incomplete undo. A failure handler can't be edited.
 *
 * Outcome: updated.
 *
 * Errors: execution_not_found; execution_not_eligible; invalid_input (nothing to change, a start time that isn't before
 * the run's expiry and deadline, or a plain input for an encrypted run); payload_too_large.
 */
struct ff_edit_run_args {
  uint32_t size;
  struct ff_str execution_id;
  struct ff_bytes input_payload;              /* absent = keep the input */
  struct ff_str payload_encoding, definition; /* of the new input, as in submit */
  int64_t delay_until;                        /* the new start time; a past time means now */
  bool has_delay_ms;
  uint64_t delay_ms; /* an alternative to delay_until */
};
struct ff_edit_run_result {
  struct ff_memory *memory;
  uint8_t outcome;
};
FF_OPERATION(edit_run, .summary = "Changes the input or start time of a run", .class = "write",
             .scopes = "operate", .audit = "always", .required = "execution_id",
             .outcomes = "updated", .route = "run");

#ifdef __cplusplus
}
#endif

#endif
