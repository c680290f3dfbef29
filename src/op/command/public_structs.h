/*
 * Converts between the worker protocol's structs (op/args/worker.h) and those of the public operations
 * apply_commands, register_tasks and watch_runs. Every `op` here is the internal operation.
 *
 * The public structs are frozen, because programs were compiled against them. A new field of the protocol doesn't
 * get a public form, and needs no change here.
 */
#ifndef OP_COMMAND_PUBLIC_STRUCTS_H
#define OP_COMMAND_PUBLIC_STRUCTS_H

#include "op/op.h"

/* For a program that calls a public operation. Replaces *args with a struct that points into them and the arena. */
enum ff_rc args_from_public(enum op_id op, const void **args, struct arena *,
                            struct ff_error *) MUST_USE;
/* `out` gets its own memory. */
void result_to_public(enum op_id op, const void *result, void *out);

/* For a server that forwards a worker's request as a public operation. Fails if a field has no public form. */
enum ff_rc args_to_public(enum op_id op, const void **args, struct arena *,
                          struct ff_error *) MUST_USE;
/* `args` are from args_to_public, and their strings need not be valid. `out` gets its own memory. */
void result_from_public(enum op_id op, const void *args, const void *result, void *out);

#endif
