/*
 * Audited actions. The server's log lines and the stored entries both come from an audit_action,
 * which is derived from the field tables of an operation. No operation needs audit code of its own.
 */
#ifndef OP_AUDIT_AUDIT_H
#define OP_AUDIT_AUDIT_H

#include "op/op.h"

enum { AUDIT_DETAILS_MAX = 16 };

struct audit_action {
  enum op_id op;
  const char *subject_field; /* the name of the field that `subject` comes from; NULL = none */
  struct ff_str subject;
  struct exec_id run;                        /* nil = none */
  struct ff_pair details[AUDIT_DETAILS_MAX]; /* the keys are static and end with a NUL */
  size_t detail_count;
  /* If nonzero, several requests of one commit carry this action, and store one entry together. */
  uint64_t shared_id;
};

/* Whether a call of a public operation is audited, according to its property .audit. */
bool audit_applies(enum op_id, const void *args, bool with_submissions);
/* Copies the strings that it needs into the arena. The arguments may be invalid. */
void audit_describe(enum op_id, const void *args, struct arena *, struct audit_action *out);
/* The same for one item of a batch operation. */
void audit_describe_item(enum op_id, const struct ff_struct *, const void *item, struct arena *,
                         struct audit_action *out);
/* Adds the outcome and the created run from a result, or from one slot of a batch's result. */
void audit_add_result(struct audit_action *, const struct ff_struct *, const void *result,
                      struct arena *);
/* Does nothing if the action already has this key. */
void audit_add_detail(struct audit_action *, const char *key, struct ff_str value);
void audit_add_answer(struct audit_action *, struct ff_bytes payload);
/* The subject as people see it, with a run's ID in its plain form. */
struct ff_str audit_subject(const struct audit_action *, struct arena *);

/* Stages the entry for a successful operation, unless the operation has changed nothing. */
enum ff_rc audit_record(struct tx *, const struct audit_action *, const void *result) MUST_USE;

#endif
