/*
 * Converts between the worker protocol's structs (op/args/worker.h) and those of the public operations in
 * OP_WORKER_CALLS. Every `op` here is the internal operation.
 *
 * The public structs are frozen, because programs were compiled against them. A new field of the protocol doesn't
 * get a public form, and needs no change here.
 */
#ifndef OP_COMMAND_PUBLIC_STRUCTS_H
#define OP_COMMAND_PUBLIC_STRUCTS_H

#include "op/op.h"

/* Replaces the public arguments in *args with a struct that points into them and the arena. */
enum ff_rc args_from_public(enum op_id op, const void **args, struct arena *,
                            struct ff_error *) MUST_USE;
/* `out` gets its own memory. */
void result_to_public(enum op_id op, const void *result, void *out);

#endif
