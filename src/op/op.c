/*
 * The operation table, with each row's code, field tables and struct sizes. tool/opgen derives the
 * rows and the field tables from the public headers.
 *
 * Data only. Rows the engine runs itself have no code; internal steps have no descriptions.
 */
#include "op/op.h"

#include "op_fields.h"

/* The record in a declared task. None of its numbers is a time. */
#define TYPE_OF_TEXT FF_FIELD_TEXT
#define TYPE_OF_U8 FF_FIELD_BOOL
#define TYPE_OF_U32 FF_FIELD_U32
#define TYPE_OF_U64 FF_FIELD_U64
#define TYPE_OF_I64 FF_FIELD_U64
#define DESCRIBE(type, name, flags, words) \
  {#name, TYPE_OF_##type, offsetof(struct task_definition, name), -1, NULL},
static const struct ff_field definition_fields[] = {RECORD_task_definition(DESCRIBE)};
const struct ff_struct op_internal_task_definition = {
    "task_definition", sizeof(struct task_definition), ARRAY_LEN(definition_fields),
    definition_fields};

#define DECLARE_TX(name) extern const struct op_code op_code_##name;
#define DECLARE_READER(name) extern const struct op_code op_code_##name;
#define DECLARE_ENGINE(name)
#define OP(name, class_, how, summary) DECLARE_##how(name)
#define CALL(name, public_name, class_, how) DECLARE_##how(name)
#define STEP(name, how) DECLARE_##how(name)
OP_TABLE(OP)
OP_WORKER_CALLS(CALL)
OP_STEPS(STEP)
#undef OP
#undef CALL
#undef STEP

#define CODE_TX(name) &op_code_##name
#define CODE_READER(name) &op_code_##name
#define CODE_ENGINE(name) NULL
#define STEP_CLASS_TX FF_OPERATION_WRITE
#define STEP_CLASS_READER FF_OPERATION_READ

#define OP(op, class, run_by, text)                              \
  [OP_##op] = {.name = #op,                                      \
               .summary = text,                                  \
               .class_ = FF_OPERATION_##class,                   \
               .how = OP_HOW_##run_by,                           \
               .code = CODE_##run_by(op),                        \
               .args = &op_args_##op,                            \
               .result = &op_result_##op,                        \
               .args_size = sizeof(struct ff_##op##_args),       \
               .result_size = sizeof(struct ff_##op##_result)},
#define CALL(op, public_name, class, run_by)                     \
  [OP_##op] = {.name = #public_name,                             \
               .class_ = FF_OPERATION_##class,                   \
               .how = OP_HOW_##run_by,                           \
               .code = CODE_##run_by(op),                        \
               .args = &op_internal_##op##_args,                 \
               .result = &op_internal_##op##_result,             \
               .args_size = sizeof(struct op##_args),            \
               .result_size = sizeof(struct op##_result)},
#define STEP(op, run_by)                                         \
  [OP_##op] = {.name = #op,                                      \
               .class_ = STEP_CLASS_##run_by,                    \
               .how = OP_HOW_##run_by,                           \
               .code = CODE_##run_by(op),                        \
               .args_size = sizeof(struct op##_args),            \
               .result_size = sizeof(struct op##_result)},
const struct op_info op_infos[OP_ALL_COUNT] = {OP_TABLE(OP) OP_WORKER_CALLS(CALL) OP_STEPS(STEP)};
