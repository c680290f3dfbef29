/*
 * The status of a run, including the pauses and limits that hold it back.
 */
#ifndef OP_LIMIT_RUN_STATUS_H
#define OP_LIMIT_RUN_STATUS_H

#include "op/execution/status.h"

/* The status that users see. With FF_MISS, *status is the best guess so far. */
enum ff_rc run_status(struct tx *, const struct execution *, uint8_t *status) MUST_USE;
/* The same as a word, which is empty if the run is NULL or being erased. */
enum ff_rc run_status_word(struct tx *, const struct execution *, struct ff_str *word) MUST_USE;

/* The queue that users see. As in a claim, an unfinished run without a queue follows its task, even if
 * that was registered or moved later. With FF_MISS, *queue is the stored queue. */
enum ff_rc run_queue(struct tx *, const struct execution *, struct ff_str *queue) MUST_USE;

/* The limit that holds the run back; absent if none does. */
enum ff_rc run_throttled_by(struct tx *, const struct execution *, struct ff_str *limit) MUST_USE;

#endif
