/*
 * Formats the sender of a signal and the approvers of a question.
 */
#ifndef CLI_OUTPUT_ACTOR_H
#define CLI_OUTPUT_ACTOR_H

#include "flowfabric/step.h"

/* The list is empty if no step of the page has an actor or approvers. */
struct ff_wait_access cli_access_at(struct ff_wait_access_list, size_t index);
/* Such as `token:bot as "ada"`. The actor `local` is omitted. The result may be empty. */
const char *cli_sender(struct ff_str claimed, struct ff_str actor, char *out, size_t size);
/* Such as `group:finance or token:bot`. */
const char *cli_approvers(struct ff_strs approvers, char *out, size_t size);

#endif
