/*
 * The requests and responses of /v1/runs (runs.def, doc/reference/http.md). server/runs.c makes the engine calls.
 *
 * Inputs, results and signal values are passed through verbatim, and never re-encoded.
 */
#ifndef WIRE_RUNS_H
#define WIRE_RUNS_H

#include "flowfabric/calendar.h"
#include "flowfabric/invocation.h"
#include "flowfabric/message.h"
#include "flowfabric/operate.h"
#include "flowfabric/run.h"
#include "flowfabric/step.h"
#include "flowfabric/why.h"
#include "op/args/worker.h"
#include "wire/wire.h"

enum run_name {
#define RUN(name, method, path, op, about) RUN_##name,
#define MEMBER(...)
#include "wire/runs.def"
#undef RUN
#undef MEMBER
  RUNS
};

enum run_place { RUN_BODY, RUN_QUERY, RUN_ALL };
enum run_type {
  RUN_WHEN, RUN_SEQ,
  RUN_TEXT, RUN_JSON, RUN_PLAIN, RUN_LENGTH, RUN_POLICY, RUN_YES, RUN_NUMBER, RUN_NAMES, RUN_TAGS,
  RUN_TAG, RUN_WORD, RUN_UNTIL, RUN_SIGNAL, RUN_PAGE, RUN_BATCH, RUN_TIME, RUN_ORDER, RUN_TYPES
};
#define RUN_NUMBER_MAX 9000
#define RUN_PAGE_MAX 1000 /* runs in a list or a batch */

struct run_member {
  enum run_name route;
  enum run_place place;
  const char *name; /* `name!` = required */
  enum run_type type;
  uint32_t name_len; /* with the `!` */
  const char *argument, *others, *about;
};
struct run_route {
  enum run_name name;
  const char *id, *method, *path, *op, *about;
};
extern const struct run_route run_routes[RUNS];
/* Returns a route's next field, or NULL after the last. Start with *at = 0. */
const struct run_member *run_member_next(const struct run_route *, size_t *at);
/* The field's name without the `!`. */
struct ff_str run_member_name(const struct run_member *);
/* Returns NULL if the route has no such field in that place. */
const struct run_member *run_member_find(const struct run_route *, enum run_place,
                                         struct ff_str name);

/* Whether the path belongs to this API, for any method. *route is the matching route. If it is NULL, *allow lists
 * the methods of the path, or is "" for an unknown path. */
bool runs_own(struct ff_str method, struct ff_str path, const struct run_route **route,
              const char **allow, const char **template);

/* ---- requests ---- */

struct run_request {
  const struct run_route *route;
  struct ff_str run;  /* the ID or key in the path, if any */
  struct ff_str kind; /* the task that the key belongs to */
  struct ff_str subject; /* of a submitted run; it becomes a tag */
  void *args;         /* the operation's arguments, except the execution ID */
  uint64_t wait_ms;   /* 0 = don't wait */
  bool plain;         /* the input is plain text, and so is a result without an encoding */
  struct ff_str start_at, expires, signal_key; /* of a submission, as written */
  struct ff_str end_at;                        /* of a schedule, which has start_at too */
  struct ff_strs task_defaults;
  bool has_priority;
  bool has_request; /* the signal fields of the submission describe a request */
  bool checks_input;
  bool dry_run, oldest_first;
  const char *dismissed; /* the word that this filter adds to `status`, or NULL */
  bool without_input; /* or, of steps, without results */
  /* Of a batch: for each of its bodies NULL, or why it is not among the items of `args`. */
  const struct ff_error **rejected;
  size_t batch_count;
  uint32_t given; /* a bit for each TEXT member of the route that has a value */
};
/* Parses a request into the arena. The result also points into the given strings. On failure, sets the error and a
 * status of 400, 409 or 422. */
bool run_request_read(const struct run_route *, struct ff_str path, struct ff_str query,
                      struct ff_str body, struct arena *, struct run_request *, int *status,
                      struct ff_error *) MUST_USE;
/* Checks `start_at`, and adds it to the arguments of an edit. */
enum ff_rc run_request_apply_edit(const struct run_request *, struct ff_error *) MUST_USE;
/* Checks `start_at` and `end_at`, and adds them to the arguments of a schedule. */
enum ff_rc run_request_apply_bounds(const struct run_request *, struct ff_error *) MUST_USE;
/* Checks `start_at` and `expires`, and adds them to the arguments of a submission. */
enum ff_rc run_request_apply_start(const struct run_request *, struct arena *,
                                   struct ff_error *) MUST_USE;
/* Marks which options of a debounced submission replace those of its run. */
enum ff_rc run_request_apply_debounce(const struct run_request *, struct arena *,
                                      struct ff_error *) MUST_USE;
/* The `parent` filter if it is a key or the start of an ID, and otherwise an absent string. */
struct ff_str run_parent_to_resolve(const struct ff_query_executions_args *);
/* Rewrites an engine error to name the request's field instead of the operation's argument. */
void run_error_name(const struct run_request *, struct ff_error *);

/* ---- responses: `begin`, then any fields, then a closing brace ---- */

void run_write_begin(struct buffer *, struct ff_str execution_id, int public_state, int status);
void run_write_created(struct buffer *, bool created);
void run_write_progress(struct buffer *, bool has_percent, uint32_t percent, struct ff_str message);
/* Everything but the input, the result and `why`. */
void run_write_details(struct buffer *, const struct ff_execution *, const struct ff_run_details *);
/* `input` and `result` are verbatim JSON, text or `…_base64`. plain: a value without an encoding is text. */
/* Appends the types of a value as a field. Returns false if its encoding has none. */
bool run_write_types(struct buffer *out, const char *name, struct ff_str encoding);
/* Appends the field `original` to an error object, unless it would equal the error's own type and message. */
void run_write_original_error(struct buffer *out, struct ff_str type, struct ff_str message);
void run_write_input(struct buffer *, struct ff_bytes, struct ff_str encoding);
void run_write_event_value(struct buffer *, struct ff_bytes, struct ff_str encoding);
void run_write_result(struct buffer *, struct ff_bytes, struct ff_str encoding, bool plain);
bool run_is_plain(struct ff_str encoding);
/* These three write a whole object. */
void run_write_steps(struct buffer *, const struct ff_list_steps_result *);
/* Appends the fields `actor` and `approvers` of the step or approval at this index. */
void run_write_access(struct buffer *, struct ff_wait_access_list, size_t index);
void run_write_list(struct buffer *, const struct ff_query_executions_result *);
void run_write_batch(struct buffer *, const struct run_request *,
                     const struct ff_submit_many_result *);
void run_write_id(struct buffer *, const char *name, struct ff_str execution_id); /* in its plain form */

/* runs_message.c. The first writes a whole object, and the second adds fields. */
void run_write_values(struct buffer *, const struct ff_read_values_args *,
                      const struct ff_read_values_result *);
void run_write_reply(struct buffer *, const struct ff_read_reply_result *);

void run_write_cursor(struct buffer *, struct ff_str cursor); /* the field `next` */
/* worker_responses.c. Each writes a whole object. */
void run_write_history(struct buffer *, const struct run_history *);
void run_write_histories(struct buffer *, struct run_histories, struct ff_str cursor);

/* runs_schedule.c. The writers append a whole object. */
void run_complete_schedule(const struct run_request *);
void run_write_scheduled(struct buffer *, const struct ff_put_schedule_result *);
void run_write_unscheduled(struct buffer *, const struct ff_delete_schedule_result *);

/* runs_operate.c. The first two add fields, and the others write a whole object. */
void run_write_cause(struct buffer *, const struct ff_run_details *);
void run_write_context(struct buffer *, const struct ff_describe_run_result *);
void run_write_why(struct buffer *, const struct ff_why_result *);
void run_write_counts(struct buffer *, const struct ff_count_runs_result *);
void run_write_warnings(struct buffer *, struct ff_run_warnings);
void run_write_preview(struct buffer *, const struct ff_preview_retry_result *);
void run_write_attempts(struct buffer *, const struct ff_list_step_attempts_result *);
void run_write_approvals(struct buffer *, const struct ff_list_approvals_result *);

#endif
