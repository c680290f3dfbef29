/*
 * Checks an input against the parameters that its task declares. See check_input in flowfabric/control.h.
 */
#ifndef OP_TASK_INPUT_CHECK_H
#define OP_TASK_INPUT_CHECK_H

#include "op/tx/tx.h"

/* `definition` is the submitter's, or absent. An input that was written for another definition is not checked. */
enum ff_rc task_check_input(struct tx *, struct ff_str task, struct ff_str definition,
                            struct ff_bytes input, struct ff_error *) MUST_USE;

#endif
