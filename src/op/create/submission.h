/*
 * Runs submitted by the SQL function `submit`, and the keys that they share with every other client.
 */
#ifndef OP_CREATE_SUBMISSION_H
#define OP_CREATE_SUBMISSION_H

#include "op/create/create.h"
#include "op/create/idempotency.h"

/* A row of the kind submission, parsed and validated. */
struct parsed_submission {
  struct ff_create_execution_args args; /* delay_until is a time of the clock */
  struct create_prep prep;
  int64_t submitted_at; /* a time of the clock too */
  uint16_t microsecond; /* within submitted_at */
  uint8_t unique_until;
  uint64_t unique_ms;
};
enum ff_rc submission_parse(const struct op_config *, const struct submission *, struct arena *,
                            struct parsed_submission *out, struct ff_error *) MUST_USE;

/* The namespace under which other clients find the run's key. For SQL's "default", that is the one without a name. */
struct ff_str submission_key_namespace(const struct op_config *, const struct execution *);

/* Where SQL may have put the run of a key without recording the key. Only PostgreSQL has such runs. */
struct submission_ids {
  bool possible;
  struct exec_id of_key;  /* of a row that no engine, or an engine of 6aa13a2f, has processed */
  struct exec_id of_lane; /* of everything that the function of 6aa13a2f has submitted */
};
void submission_ids_of(const struct op_config *, const struct key_name *, struct ff_str lane,
                       struct submission_ids *out);
void submission_declare_ids(struct declare *, const struct submission_ids *);
/* The run that SQL has submitted under a key that nothing holds; *found stays nil if there is none. A waiting row
 * becomes its run now, so that the id is valid when the caller gets it. FF_MISS. */
enum ff_rc submission_find(struct tx *, const struct key_name *, const struct submission_ids *,
                           struct exec_id *found, struct ff_error *) MUST_USE;
/* Whether the run has released its key, and a committed row is about to take it. */
enum ff_rc submission_follows(struct tx *, const struct execution *, bool *follows) MUST_USE;

#endif
