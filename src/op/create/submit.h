/*
 * What the parts of `submit` share: unique runs and debounce (submit.c), request ids (request_id.c) and signal with
 * start (signal_start.c).
 */
#ifndef OP_CREATE_SUBMIT_H
#define OP_CREATE_SUBMIT_H

#include "op/create/order.h"
#include "op/create/submission.h"
#include "op/flow/flow.h"

/* How a repeat of a request id is recognized (RN-20). */
enum request_memory {
  REQUEST_NONE,   /* there is no id, or the key alone recognizes a repeat */
  REQUEST_RECENT, /* by the last few ids, which are stored with the key, so that the store doesn't grow */
  REQUEST_RECORD, /* by a record of its own, which expires */
  REQUEST_SIGNAL_KEY /* the same, for longer and for each run key (FF_SIGNAL_KEY_PREFIX) */
};

/* The context of the error with which a key's shard redirects a submission to the shard of a moved
 * run (engine/shards/moved_submit.h). Its value is the run's ID. */
#define SUBMIT_MOVED_RUN "moved_run"

/* The result of the submission in the shard of the moved run. */
struct moved_result {
  uint8_t outcome;    /* none if that shard has not been asked */
  struct exec_id run; /* the holder of a duplicate, or else the ID for the new run */
};

struct submit_prep {
  struct create_prep create;
  struct flow_id flow;   /* nil = none */
  struct key_name key;   /* key.key is empty without a key */
  struct key_name other; /* the name that the key has with the other key_by_kind */
  struct submission_ids from_sql;
  struct submit_order order;
  struct moved_result moved;
  uint8_t unique_until; /* as given, or as debounce or a signal implies */
  uint8_t request_memory;
  struct ff_str request_name; /* of its record */
  struct uuid requested_id; /* the request id, if it is a version 7 UUID: a new run gets it as its id */
};

/* A submit in progress. */
struct submit {
  struct tx *tx;
  const struct ff_submit_args *args;
  const struct submit_prep *prep;
  struct ff_error *error;
};

/* Whether this shard has only a moved run of the key, and can't store the key or a new run for it. */
static inline bool submit_is_redirected(const struct submit *s) {
  return s->prep->key.of_kind && !config_owns(tx_config(s->tx), s->prep->key.partition);
}

/* ---- create.c ---- */

/* After submit_prepare, for an item of create_executions, whose key belongs to its queue as in create_execution. */
void submit_scope_key_to_queue(const struct op_config *, const struct ff_submit_args *,
                               struct submit_prep *);
enum ff_rc submit_prepare(const struct op_config *, const void *args, void *prep, struct arena *,
                          struct ff_error *) MUST_USE;
void submit_declare(struct declare *, const void *args, const void *prep);
/* The run that has this key under its other name, or that SQL submitted with it; else *found stays nil. */
enum ff_rc submit_find_elsewhere(const struct submit *, struct exec_id *found) MUST_USE;
/* Creates the run and gives it the key. The caller has checked that the id and the key are free. */
enum ff_rc submit_insert(const struct submit *, struct uuid id, struct execution **) MUST_USE;
/* Gives a staged run that has not started the options that this submission sets. *run may be replaced. */
enum ff_rc submit_replace_options(const struct submit *, struct execution **run) MUST_USE;

/* ---- submit_options.c ---- */

/* Whether the arguments ask for more than the default handling of a repeated key. */
bool submit_has_key_options(const struct ff_submit_args *);
/* Validates these options and the request id, after the other arguments. */
enum ff_rc submit_check_options(const struct ff_submit_args *, struct submit_prep *,
                                struct ff_error *) MUST_USE;

/* ---- submit.c ---- */

/* The run that holds the key; *id stays nil if the key is free. */
enum ff_rc submit_find_holder(const struct submit *, struct exec_id *id) MUST_USE;
/* An earlier event must cancel the holder first, or it would cancel this submission with it. */
enum ff_rc submit_apply_earlier_cancellation(const struct submit *,
                                             struct exec_id *holder) MUST_USE;
/* Stores the rule by which a new run releases the key that it has been given. previous_expiry is 0 for a new key. */
enum ff_rc submit_store_key_rule(const struct submit *, struct execution *,
                                 int64_t previous_expiry) MUST_USE;
/* submit_insert and submit_store_key_rule. */
enum ff_rc submit_create(const struct submit *, struct uuid id, struct execution **) MUST_USE;

/* ---- request_id.c ---- */

/* The key of a request with start. Absent in any other submission. */
struct ff_str submit_request_key(const struct ff_submit_args *);
enum ff_rc request_id_check(const struct ff_submit_args *, struct ff_error *) MUST_USE;
void request_id_prepare(const struct ff_submit_args *, struct submit_prep *, struct arena *);
void request_id_declare(struct declare *, const struct ff_submit_args *,
                        const struct submit_prep *);
/* The run that this request returned when it was first sent; else *id stays nil. */
enum ff_rc request_id_find(const struct submit *, struct exec_id *id) MUST_USE;
enum ff_rc request_id_remember(const struct submit *, struct exec_id id) MUST_USE;

/* ---- signal_start.c ---- */

/* Puts the submission's signal or request into the mailbox of the run that it has created. */
enum ff_rc signal_start_new(const struct submit *, struct execution *) MUST_USE;
/* Sends it to the unfinished run that holds the key. */
enum ff_rc signal_start_existing(const struct submit *, struct exec_id holder) MUST_USE;
/* Passes the unread signals of a run that has just completed on to the next run (RN-32). */
enum ff_rc signal_start_hand_over(struct tx *, struct execution *) MUST_USE;
/* Whether that applies to a run that is about to end. Call it before the run's steps are changed. */
enum ff_rc signal_start_should_hand_over(struct tx *, const struct execution *,
                                         enum ff_terminal_outcome, bool *) MUST_USE;

#endif
