/*
 * ff submit: stores one execution.
 */
#include "cli/args.h"
#include "cli/control/unknown_task.h"
#include "cli/flow/build.h"
#include "cli/operation.h"
#include "cli/output/out.h"
#include "cli/output/run_details.h"
#include "cli/output/style.h"
#include "cli/inspect/watch.h"

#include <stdlib.h>
#include <string.h>

enum {
  LANE,
  PAYLOAD,
  ENCODING,
  PRIORITY,
  TAG,
  KEY,
  DELAY,
  DEADLINE,
  POLICY,
  LIMIT,
  SHARE,
  ID,
  FLOW,
  WAIT,
  ON_CONFLICT,
  UNIQUE_UNTIL,
  DEBOUNCE,
  MAX_WAIT,
  START_AT,
  EXPIRES,
  CHECK_INPUT
};

static const struct cli_option options[] = {
    [LANE] = {"queue", 'l', "QUEUE", "queue to submit to"},
    [PAYLOAD] = {"payload", 'p', "DATA", "input: a string, @FILE, or - for standard input"},
    [ENCODING] = {"encoding", 0, "NAME", "name of the input's format, stored with the run"},
    [PRIORITY] = {"priority", 0, "N", "0 to 9000; higher priorities start first"},
    [TAG] = {"tag", 't', "KEY=VALUE", "add a tag (repeatable)"},
    [KEY] = {"key", 'k', "KEY", "idempotency key"},
    [DELAY] = {"delay", 0, "WHEN", "don't start before this time"},
    [DEADLINE] = {"deadline", 0, "WHEN", "expire the run if it has not finished by this time"},
    [POLICY] = {"policy", 0, "JSON", "retry, timeout and routing policy: JSON or @FILE"},
    [LIMIT] = {"limit", 0, "NAME",
               "count against a limit, such as openai or tenant:acme (up to 4)"},
    [SHARE] = {"share", 0, "NAME", "share for fair scheduling within the queue"},
    [ID] = {"id", 0, "RUN", "use this run ID instead of generating one"},
    [FLOW] = {"flow", 0, "FLOW", "add the run to this flow (see `ff help edge`)"},
    [WAIT] = {"wait", 'w', NULL, "wait for the run to finish and print its result"},
    [ON_CONFLICT] = {"on-conflict", 0, "ACTION",
                     "if a run has the key: use_existing, replace or reject"},
    [UNIQUE_UNTIL] = {"unique-until", 0, "UNTIL",
                      "started, finished, resolved or a duration"},
    [DEBOUNCE] = {"debounce", 0, "DURATION", "start when submissions with the key pause this long"},
    [MAX_WAIT] = {"max-wait", 0, "DURATION", "longest delay that --debounce can cause"},
    [START_AT] = {"start-at", 0, "WHEN", "the same as --delay"},
    [EXPIRES] = {"expires", 0, "WHEN", "expire the run if it has not started by this time"},
    [CHECK_INPUT] = {"check-input", 0, NULL, "reject an input that doesn't fit the task"},
    {NULL, 0, NULL, NULL},
};

struct submission {
  struct ff_create_execution_args args;
  struct cli_pairs tags;
  char *payload, *policy;
  struct ff_str limits[5]; /* one more than there may be */
  size_t limit_count;
  struct ff_str share;
  const char *flow; /* NULL = none */
  bool wait, checks_input;
  uint64_t delay_ms, deadline_ms;
  struct ff_submit_args unique; /* the options for a repeated key */
  bool has_unique, has_priority;
  const char *start_at, *expires;
};

/* A length is sent as the date it comes to, too, for servers that know only those; a date has none. */
static bool parse_time(const char *text, int64_t *at, uint64_t *length_ms) {
  int64_t ms = 0;
  if (!cli_parse_time(text, at)) return false;
  if (*text != '@') (void)cli_parse_duration(*text == '+' ? text + 1 : text, &ms);
  *length_ms = (uint64_t)ms;
  return true;
}

static int take_unique_option(struct cli *cli, struct submission *s, int option,
                              const char *value) {
  int64_t ms = 0;
  int word = ff_word_parse(option == ON_CONFLICT ? FF_WORD_on_conflict : FF_WORD_unique_until,
                           ff_text(value));
  s->has_unique = true;
  if (option == ON_CONFLICT) {
    s->unique.on_conflict = (uint8_t)word;
    if (word >= 0) return CLI_OK;
    return cli_usage(cli, "--on-conflict expects use_existing, replace or reject, got '%s'", value);
  }
  bool named = word > FF_unique_until_none && word != FF_unique_until_elapsed;
  if (option != UNIQUE_UNTIL) named = false;
  if (!named && (!cli_parse_duration(value, &ms) || ms <= 0))
    return cli_usage(cli, "--%s expects %sa duration such as 30s, got '%s'", options[option].name,
                     option == UNIQUE_UNTIL ? "started, finished, resolved or " : "", value);
  if (option == DEBOUNCE) s->unique.debounce_ms = (uint64_t)ms;
  if (option == MAX_WAIT) s->unique.debounce_max_ms = (uint64_t)ms;
  if (option != UNIQUE_UNTIL) return CLI_OK;
  s->unique.unique_until = (uint8_t)(named ? word : FF_unique_until_elapsed);
  s->unique.unique_ms = (uint64_t)ms;
  return CLI_OK;
}

static int take_option(struct cli *cli, struct submission *s, int option, const char *value) {
  struct ff_create_execution_args *a = &s->args;
  int64_t number;
  size_t size = 0;
  int code = CLI_OK;
  switch (option) {
    case LANE: a->lane_id = ff_text(value); break;
    case PAYLOAD:
      free(s->payload);
      s->payload = NULL;
      code = cli_read_value(cli, "the payload", value, &s->payload, &size);
      a->input_payload = (struct ff_bytes){s->payload, size};
      break;
    case CHECK_INPUT: s->checks_input = true; break;
    case ENCODING: a->payload_encoding = ff_text(value); break;
    case PRIORITY:
      if (!cli_parse_number(value, 0, 9000, &number))
        return cli_usage(cli, "--priority expects a number from 0 to 9000, got '%s'", value);
      a->priority = (int32_t)number;
      s->has_priority = true;
      break;
    case TAG:
      if (!cli_pairs_add(&s->tags, value))
        return cli_usage(cli, "--tag expects KEY=VALUE, got '%s'", value);
      break;
    case KEY: a->idempotency_key = ff_text(value); break;
    case DELAY:
      if (!parse_time(value, &a->delay_until, &s->delay_ms))
        return cli_usage(cli,
                         "--delay expects a duration or time such as 10s, @1700000000000 or "
                         "2027-03-28T01:00:00Z, got '%s'",
                         value);
      break;
    case DEADLINE:
      if (!parse_time(value, &a->deadline_at, &s->deadline_ms))
        return cli_usage(cli,
                         "--deadline expects a duration or time such as 10s, @1700000000000 or "
                         "2027-03-28T01:00:00Z, got '%s'",
                         value);
      break;
    case POLICY:
      free(s->policy);
      s->policy = NULL;
      code = cli_read_value(cli, "the policy", value, &s->policy, &size);
      if (code != CLI_OK) break;
      a->policy = (struct ff_str){s->policy, size};
      code = cli_check_policy(cli, a->policy);
      break;
    case LIMIT:
      if (s->limit_count < CLI_COUNT(s->limits)) s->limits[s->limit_count++] = ff_text(value);
      break;
    case SHARE: s->share = ff_text(value); break;
    case ID: a->execution_id = ff_text(value); break;
    case FLOW: s->flow = value; break;
    case START_AT: s->start_at = value; break;
    case EXPIRES: s->expires = value; break;
    case WAIT: s->wait = true; break;
    default: code = take_unique_option(cli, s, option, value);
  }
  return code;
}

static int apply_start_at(struct cli *cli, struct submission *s) {
  if (s->args.delay_until || s->unique.debounce_ms)
    return cli_usage(cli, "--start-at cannot be combined with --delay or --debounce");
  if (parse_time(s->start_at, &s->args.delay_until, &s->delay_ms)) return CLI_OK;
  return cli_usage(cli, "--start-at expects a time such as 2027-03-28T01:00:00Z, got '%s'",
                   s->start_at);
}

/* The engine takes the expiry as a field of the policy. */
static int apply_expires(struct cli *cli, struct submission *s) {
  int64_t value = 0;
  bool is_duration = cli_parse_duration(s->expires + (*s->expires == '+'), &value);
  if (is_duration ? value <= 0 : !cli_parse_time(s->expires, &value))
    return cli_usage(cli, "--expires expects a positive duration or a time such as 10m or "
                          "2027-03-28T01:00:00Z, got '%s'", s->expires);
  if (!is_duration && value <= s->args.delay_until)
    return cli_usage(cli, "--expires must be after the start time, got '%s'", s->expires);
  const char *blanks = " \t\r\n", *given = s->args.policy.len ? s->policy : "{}";
  given += strspn(given, blanks);
  if (*given++ != '{' || strstr(given, "\"start_by\"") || strstr(given, "\"start_within_ms\""))
    return cli_usage(cli, "with --expires, --policy must be a JSON object without an expiry");
  size_t size = strlen(given) + 64;
  char *policy = cli_grow(NULL, size);
  snprintf(policy, size, "{\"%s\":%lld%s%s", is_duration ? "start_within_ms" : "start_by",
           (long long)value, given[strspn(given, blanks)] == '}' ? "" : ",", given);
  free(s->policy);
  s->policy = policy;
  s->args.policy = ff_text(policy);
  return CLI_OK;
}

/* A request ID lets the client repeat the call during a failover. On Valkey it would select the shard, whereas a run
 * without one avoids unhealthy shards. */
static bool can_repeat_submission(struct cli *cli) {
  if (!cli_store_is_server(cli)) return false;
  return strcmp(ff_backend_label(cli->engine), "postgres") == 0;
}

/* submit mints an id, create_execution takes one: the same answer either way. */
static enum ff_rc store(struct cli *cli, const struct submission *s,
                        struct ff_submit_result *result, struct ff_error *error) {
  const struct ff_create_execution_args *a = &s->args;
  if (a->execution_id.ptr) {
    struct ff_create_execution_result created;
    enum ff_rc rc = ff_create_execution(cli->engine, a, &created, error);
    if (rc == FF_OK) {
      *result = (struct ff_submit_result){.outcome = created.outcome,
                                          .execution_id = created.execution_id,
                                          .public_state = created.public_state};
      ff_clear(&created);
    }
    return rc;
  }
  struct ff_submit_args args = s->unique;
  args.namespace_ = a->namespace_;
  args.lane_id = a->lane_id;
  args.execution_kind = a->execution_kind;
  args.input_payload = a->input_payload;
  args.payload_encoding = a->payload_encoding;
  bool resets_priority = args.debounce_ms && s->has_priority && !a->priority;
  args.priority = resets_priority ? -1 : a->priority;
  args.creator_identity = a->creator_identity;
  args.idempotency_key = a->idempotency_key;
  args.tags = a->tags;
  args.policy = a->policy;
  args.delay_until = a->delay_until;
  args.deadline_at = a->deadline_at;
  args.delay_ms = s->delay_ms;
  args.deadline_ms = s->deadline_ms;
  args.limits = (struct ff_strs){s->limits, s->limit_count};
  args.share = s->share;
  args.flow_id = ff_text(s->flow);
  args.join = s->flow != NULL;
  args.offer_by_kind = true;
  if (s->has_unique) return cli_submit_with_options(cli, &args, result, error);
  struct ff_id request_id;
  if (!args.idempotency_key.len && !s->flow && can_repeat_submission(cli)) {
    ff_new_uuid(&request_id);
    args.request_id = ff_text(request_id.text);
  }
  return ff_submit(cli->engine, &args, result, error);
}

static int submit(struct cli *cli, struct submission *s) {
  struct ff_error error = {0};
  struct ff_submit_result result = {0};
  int code = s->flow ? cli_open_of(cli, CLI_WRITE, s->flow) : cli_open(cli, CLI_WRITE);
  if (code != CLI_OK) return code;
  s->args.tags = (struct ff_pairs){s->tags.items, s->tags.count};
  struct ff_check_input_args check = *FF_WITH(check_input, .execution_kind = s->args.execution_kind,
                                              .input_payload = s->args.input_payload);
  if (s->checks_input && ff_check_input(cli->engine, &check, NULL, &error) != FF_OK)
    return cli_fail(cli, &error);
  if (store(cli, s, &result, &error) != FF_OK) return cli_fail(cli, &error);
  struct ff_id id = result.execution_id;
  if (result.outcome == FF_outcome_duplicate) {
    cli_note(cli, s->unique.debounce_ms ? "ff: note: replaced the input of the waiting run"
                                        : "ff: note: this run was already submitted");
    if (s->flow) code = cli_flow_join(cli, s->flow, id.text);
  }
  if (code != CLI_OK) {
    ff_clear(&result);
    return code;
  }
  if (s->wait) {
    cli_note(cli, "%s", id.text);
  } else if (cli->format == CLI_TABLE) {
    puts(id.text);
  } else {
    cli_print_json("submit", &result);
  }
  if (result.outcome != FF_outcome_duplicate)
    cli_note_unknown_task(cli, s->args.execution_kind, s->args.lane_id);
  ff_clear(&result);
  if (!s->wait) return CLI_OK;
  cli_close(cli); /* a worker needs the file more than we do */
  return cli_watch_result(cli, id.text);
}

/* KIND, and its input where no option has brought it. */
static int take_words(struct cli *cli, struct submission *s, const struct cli_args *args) {
  bool input = args->word_count == 2 && !s->args.input_payload.ptr;
  if (args->word_count != 1 + input)
    return cli_usage(cli, "submit expects a task name and at most one input");
  if (s->flow && s->args.execution_id.ptr)
    return cli_usage(
        cli, "--flow cannot be combined with --id, because the run ID is derived from the flow");
  if ((s->limit_count || s->share.ptr) && s->args.execution_id.ptr)
    return cli_usage(cli, "--limit and --share cannot be combined with --id; set limits and share "
                          "in --policy instead");
  if (s->has_unique && (s->args.execution_id.ptr || !s->args.idempotency_key.len))
    return cli_usage(cli, "--on-conflict, --unique-until, --debounce and --max-wait need --key, "
                          "and cannot be combined with --id");
  s->args.execution_kind = ff_text(args->words[0]);
  return input ? take_option(cli, s, PAYLOAD, args->words[1]) : CLI_OK;
}

static int run(struct cli *cli, int argc, char **argv) {
  struct submission s = {.args = FF_ARGS(create_execution), .unique = FF_ARGS(submit)};
  struct cli_args args;
  cli_args_init(&args, cli, argc, argv);
  int option, code = CLI_OK;
  while (code == CLI_OK && (option = cli_args_next(&args)) >= 0)
    code = take_option(cli, &s, option, args.value);
  if (code == CLI_OK && option == CLI_ARGS_END) {
    s.args.namespace_ = ff_text(cli->namespace_);
    s.args.creator_identity = ff_text("ff");
    code = take_words(cli, &s, &args);
    if (code == CLI_OK && s.start_at) code = apply_start_at(cli, &s);
    if (code == CLI_OK && s.expires) code = apply_expires(cli, &s);
    if (code == CLI_OK) code = submit(cli, &s);
  } else if (code == CLI_OK) {
    code = cli_args_stop(option);
  }
  cli_pairs_fini(&s.tags);
  free(s.payload);
  free(s.policy);
  return code;
}

const struct cli_verb cli_verb_submit = {
    .name = "submit",
    .summary = "submit a run of a task and print its ID",
    .usage = "submit TASK [DATA] [OPTIONS]",
    .examples = "ff submit resize '{\"id\":7}'\n"
                "ff submit import --payload @rows.csv --key import-2025-11-21\n"
                "ff submit reindex '{\"doc\":7}' --key doc-7 --debounce 30s --max-wait 5m\n"
                "ff submit send-code '{\"user\":7}' --expires 5m\n"
                "ff submit report --delay 10m --policy '{\"retry_policy\":{\"max_retries\":5}}'",
    .notes = "DATA is the run's input, the same as --payload. Without --queue, the run goes\n"
             "to the workers that handle TASK.\n"
             "\n"
             "A failed attempt is not retried unless the run has a retry policy. A policy is\n"
             "a JSON object, described in doc/reference/policies.md:\n"
             "\n"
             "  {\"retry_policy\": {\"max_retries\": 5},\n"
             "   \"timeout_policy\": {\"attempt_timeout_ms\": 60000},\n"
             "   \"routing_requirements\": {\"required_capabilities\": [\"gpu\"]}}\n"
             "\n"
             "--key makes submitting idempotent. If you submit the same task with the same\n"
             "key again, in any queue, ff prints the ID of the first run. With --flow or\n"
             "--id, the key is shared by all tasks in the partition of that ID.\n"
             "\n"
             "--on-conflict replace cancels the unfinished run that has the key and submits\n"
             "a new one, and reject fails with duplicate_run. --unique-until releases the key\n"
             "when the run has started or finished, or a duration after it was submitted.\n"
             "With resolved, a failed run holds the key until it is dismissed or deleted.\n"
             "\n"
             "With --debounce, each submission replaces the run's input and restarts its\n"
             "delay, until the run starts. The next submission then creates a new run.\n"
             "\n"
             "WHEN is a duration from now (10s), milliseconds since the Unix epoch\n"
             "(@1700000000000) or an RFC 3339 time (2027-03-28T01:00:00Z). The duration of\n"
             "--expires counts from when the run is due.",
    .options = options,
    .run = run,
};
