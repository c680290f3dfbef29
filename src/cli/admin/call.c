/*
 * ff call: any operation by its name, its arguments as name=value or as JSON objects.
 *
 * Arguments are written into the struct the operation describes; parsing them needs no knowledge of an operation.
 */
#include "cli/admin/trim.h"
#include "cli/args.h"
#include "cli/input/json.h"
#include "cli/operation.h"
#include "cli/output/out.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#define STDIN_MAX_BYTES (64u << 20)

struct call {
  struct cli *cli;
  struct arena arena;
};

static int wrong(const struct call *call, const struct ff_field *field, const char *expected) {
  return cli_usage(call->cli, "%s expects %s", field->name, expected);
}

/* A number as text into an integer member. */
static int set_number(struct call *call, const struct ff_field *field, void *at,
                      struct ff_str text) {
  char digits[40];
  char *end;
  if (!text.len || text.len >= sizeof(digits)) return wrong(call, field, "a whole number");
  cli_str(text, digits, sizeof(digits));
  if (field->type == FF_FIELD_U64) {
    errno = 0;
    unsigned long long value = strtoull(digits, &end, 10);
    if (errno || *end || digits[0] < '0' || digits[0] > '9')
      return wrong(call, field, "a whole number from 0 to 2^64-1");
    *(uint64_t *)at = value;
    return CLI_OK;
  }
  int64_t low = field->type == FF_FIELD_I64   ? INT64_MIN
                : field->type == FF_FIELD_I32 ? INT32_MIN
                                              : 0;
  int64_t high = field->type == FF_FIELD_I64   ? INT64_MAX
                 : field->type == FF_FIELD_I32 ? INT32_MAX
                                               : UINT32_MAX;
  int64_t value;
  if (!cli_parse_number(digits, low, high, &value))
    return wrong(call, field, "a whole number in the range of its type");
  if (field->type == FF_FIELD_I64) *(int64_t *)at = value;
  else if (field->type == FF_FIELD_I32) *(int32_t *)at = (int32_t)value;
  else *(uint32_t *)at = (uint32_t)value;
  return CLI_OK;
}

/* `has_…` stands right before its number: naming the number is enough. */
static bool is_presence(const struct ff_field *field) {
  return field->type == FF_FIELD_BOOL && strncmp(field->name, "has_", 4) == 0;
}

static void set_presence(const struct ff_struct *description, const struct ff_field *field,
                         unsigned char *values) {
  if (field > description->fields && is_presence(field - 1))
    *(bool *)(values + field[-1].offset) = true;
}

static int set_word(struct call *call, const struct ff_field *field, void *at, struct ff_str text) {
  int value = ff_word_parse((enum ff_word_enum)field->words, text);
  if (value < 0) return wrong(call, field, "one of the values that `ff ops OPERATION` lists");
  *(uint8_t *)at = (uint8_t)value;
  return CLI_OK;
}

static int set_bytes(struct call *call, const struct ff_field *field, void *at, struct ff_str text,
                     bool base64) {
  struct ff_bytes bytes = {text.ptr, text.len};
  if (base64) {
    unsigned char *decoded;
    size_t size;
    if (!cli_base64_decode(text.ptr, text.len, &decoded, &size))
      return wrong(call, field, "base64");
    void *copy = arena_zalloc(&call->arena, size + 1);
    memcpy(copy, decoded, size);
    free(decoded);
    bytes = (struct ff_bytes){copy, size};
  }
  memcpy(at, &bytes, sizeof(bytes));
  return CLI_OK;
}

/* "a,b,c" */
static void set_list_of_texts(struct call *call, void *at, struct ff_str text) {
  size_t count = text.len ? 1 : 0, used = 0;
  for (size_t i = 0; i < text.len; i++) count += text.ptr[i] == ',';
  struct ff_str *items = arena_zalloc(&call->arena, (count + 1) * sizeof(*items));
  for (size_t start = 0; used < count; used++) {
    const char *comma = memchr(text.ptr + start, ',', text.len - start);
    size_t len = comma ? (size_t)(comma - text.ptr) - start : text.len - start;
    items[used] = (struct ff_str){text.ptr + start, len};
    start += len + 1;
  }
  struct ff_strs list = {items, count};
  memcpy(at, &list, sizeof(list));
}

static int set_double(struct call *call, const struct ff_field *field, void *at,
                      struct ff_str text) {
  char digits[64];
  char *end;
  if (!text.len || text.len >= sizeof(digits)) return wrong(call, field, "a number");
  cli_str(text, digits, sizeof(digits));
  double value = strtod(digits, &end);
  if (*end || !isfinite(value)) return wrong(call, field, "a number");
  *(double *)at = value;
  return CLI_OK;
}

static int set_json(struct call *call, const struct ff_field *field, void *at,
                    const struct json *value);

/* What has members or items, as JSON. */
static int set_json_text(struct call *call, const struct ff_field *field, void *at,
                         struct ff_str text) {
  struct json_error error;
  const struct json *value = cli_json_parse(&call->arena, text.ptr, text.len, &error);
  if (value) return set_json(call, field, at, value);
  return cli_usage(call->cli, "invalid JSON for %s at column %zu: %s", field->name,
                   error.offset + 1, error.message);
}

/* name=value of the command line. */
static int set_text(struct call *call, const struct ff_field *field, void *at, struct ff_str text) {
  switch (field->type) {
  case FF_FIELD_BOOL:
    if (text.len == 4 && memcmp(text.ptr, "true", 4) == 0) *(bool *)at = true;
    else if (text.len == 5 && memcmp(text.ptr, "false", 5) == 0) *(bool *)at = false;
    else return wrong(call, field, "true or false");
    return CLI_OK;
  case FF_FIELD_I32:
  case FF_FIELD_U32:
  case FF_FIELD_I64:
  case FF_FIELD_U64: return set_number(call, field, at, text);
  case FF_FIELD_F64: return set_double(call, field, at, text);
  case FF_FIELD_TEXT:
    memcpy(at, &text, sizeof(text));
    return field->words == FF_FIELD_POLICY ? cli_check_policy(call->cli, text) : CLI_OK;
  case FF_FIELD_BYTES: return set_bytes(call, field, at, text, false);
  case FF_FIELD_WORD: return set_word(call, field, at, text);
  case FF_FIELD_STRS:
    if (text.len && text.ptr[0] == '[') return set_json_text(call, field, at, text);
    set_list_of_texts(call, at, text);
    return CLI_OK;
  default: return set_json_text(call, field, at, text);
  }
}

static int set_struct(struct call *call, const struct ff_struct *description, void *at,
                      const struct json *object);

/* A word of a handle, which HTTP writes with a capital letter; -1 when it is none. */
static int handle_word(const struct json *handle, const char *name, enum ff_word_enum words) {
  const struct json *member = json_member(handle, name);
  char word[24];
  if (!member || member->type != JSON_STRING || member->text.len >= sizeof(word)) return -1;
  cli_str(member->text, word, sizeof(word));
  word[0] = (char)tolower((unsigned char)word[0]);
  return ff_word_parse(words, ff_text(word));
}

static int set_handle(struct call *call, const struct ff_field *field, void *at,
                      const struct json *value) {
  const struct json *opaque = json_member(value, "opaque");
  int backend = handle_word(value, "backend", FF_WORD_backend);
  int kind = handle_word(value, "kind", FF_WORD_handle_kind);
  unsigned char *bytes;
  size_t size;
  if (backend < 0 || kind < 0 || !opaque || opaque->type != JSON_STRING)
    return wrong(call, field, "a handle returned by an earlier operation");
  if (!cli_base64_decode(opaque->text.ptr, opaque->text.len, &bytes, &size))
    return wrong(call, field, "a handle whose opaque field is base64");
  struct ff_handle handle = {.backend = (uint8_t)backend, .kind = (uint8_t)kind};
  bool fits = size && size <= sizeof(handle.opaque);
  if (fits) memcpy(handle.opaque, bytes, size);
  handle.len = fits ? (uint16_t)size : 0;
  free(bytes);
  memcpy(at, &handle, sizeof(handle));
  return fits ? CLI_OK : wrong(call, field, "a handle returned by an earlier operation");
}

static int set_pairs(struct call *call, const struct ff_field *field, void *at,
                     const struct json *value) {
  struct ff_pair *items = arena_zalloc(&call->arena, (value->count + 1) * sizeof(*items));
  struct ff_pairs pairs = {items, value->count};
  for (const struct json *member = value->first; member; member = member->next, items++) {
    if (member->type != JSON_STRING) return wrong(call, field, "an object of strings");
    *items = (struct ff_pair){member->key, member->text};
  }
  memcpy(at, &pairs, sizeof(pairs));
  return CLI_OK;
}

static int set_strings(struct call *call, const struct ff_field *field, void *at,
                       const struct json *value) {
  struct ff_str *items = arena_zalloc(&call->arena, (value->count + 1) * sizeof(*items));
  struct ff_strs list = {items, value->count};
  for (const struct json *item = value->first; item; item = item->next) {
    if (item->type != JSON_STRING) return wrong(call, field, "an array of strings");
    *items++ = item->text;
  }
  memcpy(at, &list, sizeof(list));
  return CLI_OK;
}

static int set_list(struct call *call, const struct ff_field *field, void *at,
                    const struct json *value) {
  unsigned char *items = arena_zalloc(&call->arena, (value->count + 1) * field->fields->size);
  struct any_list {
    const void *items;
    size_t count;
  } list = {items, value->count};
  for (const struct json *item = value->first; item;
       item = item->next, items += field->fields->size) {
    if (item->type != JSON_OBJECT) return wrong(call, field, "an array of objects");
    int code = set_struct(call, field->fields, items, item);
    if (code != CLI_OK) return code;
  }
  memcpy(at, &list, sizeof(list));
  return CLI_OK;
}

static int set_json(struct call *call, const struct ff_field *field, void *at,
                    const struct json *value) {
  if (value->type == JSON_NULL) return CLI_OK;
  switch (field->type) {
  case FF_FIELD_BOOL:
    if (value->type != JSON_TRUE && value->type != JSON_FALSE)
      return wrong(call, field, "true or false");
    *(bool *)at = value->type == JSON_TRUE;
    return CLI_OK;
  case FF_FIELD_I32:
  case FF_FIELD_U32:
  case FF_FIELD_I64:
  case FF_FIELD_U64:
    return value->type == JSON_NUMBER ? set_number(call, field, at, value->text)
                                          : wrong(call, field, "a number");
  case FF_FIELD_F64:
    return value->type == JSON_NUMBER ? set_double(call, field, at, value->text)
                                          : wrong(call, field, "a number");
  case FF_FIELD_TEXT:
  case FF_FIELD_WORD:
    return value->type == JSON_STRING ? set_text(call, field, at, value->text)
                                          : wrong(call, field, "a string");
  case FF_FIELD_BYTES:
    return value->type == JSON_STRING ? set_bytes(call, field, at, value->text, true)
                                          : wrong(call, field, "a base64 string");
  case FF_FIELD_STRS:
    return value->type == JSON_ARRAY ? set_strings(call, field, at, value)
                                         : wrong(call, field, "an array");
  case FF_FIELD_PAIRS:
    return value->type == JSON_OBJECT ? set_pairs(call, field, at, value)
                                          : wrong(call, field, "an object");
  case FF_FIELD_HANDLE:
    return value->type == JSON_OBJECT ? set_handle(call, field, at, value)
                                          : wrong(call, field, "an object");
  case FF_FIELD_LIST:
    return value->type == JSON_ARRAY ? set_list(call, field, at, value)
                                         : wrong(call, field, "an array");
  case FF_FIELD_STRUCT:
    return value->type == JSON_OBJECT ? set_struct(call, field->fields, at, value)
                                          : wrong(call, field, "an object");
  default: return wrong(call, field, "no value, because it cannot be set from the command line");
  }
}

/* Structs that begin with their size are the argument structs. */
static void set_size(const struct ff_struct *description, void *at) {
  size_t len = strlen(description->name);
  if (len > 5 && strcmp(description->name + len - 5, "_args") == 0)
    *(uint32_t *)at = description->size;
}

static int set_struct(struct call *call, const struct ff_struct *description, void *at,
                      const struct json *object) {
  set_size(description, at);
  for (const struct json *member = object->first; member; member = member->next) {
    const struct ff_field *field = cli_find_field(description, member->key);
    if (!field)
      return cli_usage(call->cli, "%s has no argument '%.*s'", description->name,
                       (int)member->key.len, member->key.ptr);
    int code = set_json(call, field, (unsigned char *)at + field->offset, member);
    if (code != CLI_OK) return code;
    if (member->type != JSON_NULL) set_presence(description, field, at);
  }
  /* Who says `has_…` beside its number has decided. */
  for (const struct json *member = object->first; member; member = member->next) {
    const struct ff_field *field = cli_find_field(description, member->key);
    if (is_presence(field) && member->type == JSON_FALSE)
      *(bool *)((unsigned char *)at + field->offset) = false;
  }
  return CLI_OK;
}

static int set_object(struct call *call, const struct ff_operation *op, void *values,
                      const char *text, size_t len) {
  struct json_error error;
  const struct json *object = cli_json_parse(&call->arena, text, len, &error);
  if (!object)
    return cli_usage(call->cli, "invalid JSON arguments at column %zu: %s", error.offset + 1,
                     error.message);
  if (object->type != JSON_OBJECT)
    return cli_usage(call->cli, "the arguments must be a JSON object, not %s",
                     cli_json_type_name(object->type));
  return set_struct(call, op->args, values, object);
}

static int set_standard_input(struct call *call, const struct ff_operation *op, void *values) {
  char *data;
  size_t size;
  const char *problem = cli_read_text("-", STDIN_MAX_BYTES, &data, &size);
  if (problem) return cli_usage(call->cli, "cannot read standard input: %s", problem);
  char *text = arena_zalloc(&call->arena, size + 1); /* values point into it */
  memcpy(text, data, size);
  free(data);
  return set_object(call, op, values, text, size);
}

static int set_argument(struct call *call, const struct ff_operation *op, void *values,
                        const char *word) {
  if (word[0] == '{') return set_object(call, op, values, word, strlen(word));
  if (strcmp(word, "-") == 0) return set_standard_input(call, op, values);
  const char *equals = strchr(word, '=');
  if (!equals)
    return cli_usage(call->cli, "call expects name=value, a JSON object or -, got '%s'", word);
  const struct ff_field *field = cli_find_field(op->args, text_of(word, (size_t)(equals - word)));
  if (!field)
    return cli_usage(call->cli, "%s has no argument '%.*s'; run `ff ops %s` to list its arguments",
                     op->name, (int)(equals - word), word, op->name);
  set_presence(op->args, field, values);
  return set_text(call, field, (unsigned char *)values + field->offset, ff_text(equals + 1));
}

/* `has_…=false` takes back a number, wherever it stands: these words come last. */
static int set_arguments(struct call *call, const struct ff_operation *op, void *values,
                         const struct cli_args *args) {
  for (int last = 0; last <= 1; last++) {
    for (int i = 1; i < args->word_count; i++) {
      if ((strncmp(args->words[i], "has_", 4) == 0) != last) continue;
      int code = set_argument(call, op, values, args->words[i]);
      if (code != CLI_OK) return code;
    }
  }
  return CLI_OK;
}

static int call_operation(struct call *call, const struct ff_operation *op, struct cli_args *args) {
  void *values = arena_zalloc(&call->arena, op->args->size);
  void *result = arena_zalloc(&call->arena, op->result->size);
  set_size(op->args, values);
  int code = set_arguments(call, op, values, args);
  if (code != CLI_OK) return code;
  bool reads = op->class_ == FF_OPERATION_READ;
  code = cli_open(call->cli, op->class_ == FF_OPERATION_WAIT ? CLI_WATCH
                             : reads                         ? CLI_READ
                                                             : CLI_WRITE);
  if (code != CLI_OK) return code;
  struct ff_error error = {0};
  enum ff_rc rc = strcmp(op->name, "trim_retention") == 0
                      ? cli_trim_in_batches(call->cli, values, result, &error)
                      : ff_call(call->cli->engine, op, values, result, &error);
  if (rc != FF_OK) return cli_fail(call->cli, &error);
  cli_json_struct(stdout, op->result, result);
  putchar('\n');
  ff_clear(result);
  return CLI_OK;
}

static int run_call(struct cli *cli, int argc, char **argv) {
  struct call call = {.cli = cli};
  struct cli_args args;
  cli_args_init(&args, cli, argc, argv);
  int code = cli_args_next(&args);
  if (code != CLI_ARGS_END) return cli_args_stop(code);
  if (!args.word_count)
    return cli_usage(cli, "call expects an operation name; run `ff ops` to list the operations");
  const struct ff_operation *op = ff_operation_find(ff_text(args.words[0]));
  if (!op)
    return cli_usage(cli, "unknown operation '%s'; run `ff ops` to list the operations",
                     args.words[0]);
  code = call_operation(&call, op, &args);
  arena_fini(&call.arena);
  return code;
}

const struct cli_verb cli_verb_call = {
    .name = "call",
    .summary = "call a low-level operation and print its result as JSON",
    .usage = "call OPERATION [NAME=VALUE... | JSON | -]",
    .examples = "ff call change_priority execution_id=RUN new_priority=100\n"
                "ff call place_hold execution_id=RUN\n"
                "ff call set_execution_tags execution_id=RUN tags='{\"app.stage\":\"2\"}'\n"
                "ff call complete handle=\"$(jq -c .task.handle claimed.json)\"\n"
                "ff call submit - <arguments.json",
    .notes = "Pass the arguments as NAME=VALUE pairs, as one JSON object, or as - to read a\n"
             "JSON object from standard input. `ff ops OPERATION` lists the arguments of an\n"
             "operation.\n"
             "\n"
             "Write a list of strings as a,b,c or as a JSON array, and a structure as JSON.\n"
             "Bytes are literal in NAME=VALUE and base64 in JSON.\n"
             "\n"
             "For trim_retention, batch_size can exceed 1000. ff then repeats the call until\n"
             "it has deleted that many runs or finds no more.\n"
             "\n"
             "Operations use the low-level names: execution for run, execution kind for\n"
             "task, and lane for queue.",
    .run = run_call,
};
