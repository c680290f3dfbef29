/*
 * ff approve: answers a pending approval. The engine chooses the approval.
 */
#include "cli/args.h"
#include "cli/operation.h"
#include "cli/output/out.h"
#include "cli/output/reasons.h"
#include "cli/output/style.h"
#include "question.h"

#include <unistd.h>

enum { BY, REJECT, WAITPOINT, COMMENT, NAME, KEY, ASKED_AT };

static const struct cli_option options[] = {
    [BY] = {"by", 0, "NAME", "name of the approver (default: your user name)"},
    [REJECT] = {"reject", 0, NULL, "reject instead of approving"},
    [WAITPOINT] = {"waitpoint", 0, "UUID",
                   "waitpoint to signal (default: the run's current waitpoint)"},
    [COMMENT] = {"comment", 0, "TEXT", "comment to store with the answer"},
    [NAME] = {"name", 0, "NAME", "approval to answer; required if several are pending"},
    [KEY] = {"key", 0, "KEY", "answer only the approval with this key"},
    [ASKED_AT] = {"asked-at", 0, "MS", "answer only the approval with this asked_at"},
    {NULL, 0, NULL, NULL},
};

/* The JSON is that of the signal which carried the answer. */
static void print_json(const struct ff_answer_approval_result *r) {
  struct ff_deliver_approval_signal_result delivered = {
      .outcome = FF_outcome_accepted, .signal_id = r->signal_id, .effect = r->effect};
  if (r->outcome == FF_outcome_duplicate)
    delivered = (struct ff_deliver_approval_signal_result){.outcome = r->outcome,
                                                           .existing_signal_id = r->signal_id};
  if (r->signal_id.text[0]) cli_print_json("deliver_approval_signal", &delivered);
  else cli_print_json("send_signal", &(struct ff_send_signal_result){.outcome = r->outcome});
}

static void print_answer(struct cli *cli, const char *id, const struct ff_answer_approval_args *a,
                         const struct ff_answer_approval_result *r) {
  char name[160];
  if (r->outcome == FF_outcome_resumed) {
    cli_print_line("%s %s of run %s", a->reject ? "Rejected" : "Approved",
                   cli_line(r->name, name, sizeof name), cli_id(id, (char[FF_ID_MAX]){0}));
    cli_note_pause(cli, id);
    return;
  }
  const char *effect = r->effect ? cli_reason_c(ff_word(FF_WORD_signal_effect, r->effect)) : "";
  cli_print_line("%s  %s", ff_word(FF_WORD_outcome, r->outcome),
                 r->outcome == FF_outcome_duplicate ? r->signal_id.text : effect);
  fflush(stdout);
  cli_note(cli, "ff: note: this answer did not resume the run; see `ff why RUN`");
}

static int parse_option(struct cli *cli, struct ff_answer_approval_args *call, int option,
                        const char *value) {
  if (option == BY) call->sender = ff_text(value);
  else if (option == WAITPOINT) call->waitpoint_id = ff_text(value);
  else if (option == COMMENT) call->comment = ff_text(value);
  else if (option == NAME) call->name = ff_text(value);
  else if (option == KEY) call->key = ff_text(value);
  else if (option == REJECT) call->reject = true;
  else if (!cli_parse_number(value, 1, INT64_MAX, &call->asked_at))
    return cli_usage(cli, "--asked-at expects milliseconds since the Unix epoch, got '%s'", value);
  return CLI_OK;
}

/* The run may have asked another question since the user last looked. `seen` owns the strings that `call` gets. */
static int confirm_question(struct cli *cli, struct ff_answer_approval_args *call,
                            struct ff_describe_run_result *seen) {
  struct ff_describe_run_args args = *FF_WITH(describe_run, .execution_id = call->execution_id);
  struct ff_error error = {0};
  char question[1024];
  bool is_chosen = call->name.ptr || call->key.ptr || call->asked_at || call->waitpoint_id.ptr;
  if (is_chosen || cli->yes || !isatty(STDIN_FILENO) || !isatty(STDOUT_FILENO)) return CLI_OK;
  if (ff_describe_run(cli->engine, &args, seen, &error) != FF_OK)
    return cli_fail_about(cli, call->execution_id.ptr, &error);
  if (seen->details.approvals.count != 1) return CLI_OK; /* the engine explains the problem */
  const struct ff_pending_approval *pending = seen->details.approvals.items;
  call->name = pending->name;
  call->key = pending->key;
  call->asked_at = pending->asked_at;
  cli_close(cli); /* so that others can write to a SQLite file in the meantime */
  int code = cli_confirm(cli, "%s \"%s\"", call->reject ? "reject" : "approve",
                         cli_line(pending->question, question, sizeof question));
  return code == CLI_OK ? cli_open(cli, CLI_WRITE) : code;
}

static int answer(struct cli *cli, const char *id, const struct ff_answer_approval_args *call) {
  struct ff_answer_approval_result result;
  struct ff_error error = {0};
  if (ff_answer_approval(cli->engine, call, &result, &error) != FF_OK)
    return cli_fail_about(cli, id, &error);
  if (cli->format == CLI_TABLE) print_answer(cli, id, call, &result);
  else print_json(&result);
  ff_clear(&result);
  return CLI_OK;
}

static int run_approve(struct cli *cli, int argc, char **argv) {
  char own_name[32];
  struct ff_answer_approval_args call =
      *FF_WITH(answer_approval, .sender = ff_text(cli_own_name(own_name)));
  struct ff_describe_run_result seen = {0};
  struct cli_args args;
  int option = 0;
  int code = CLI_OK;
  cli_args_init(&args, cli, argc, argv);
  while (code == CLI_OK && (option = cli_args_next(&args)) >= 0)
    code = parse_option(cli, &call, option, args.value);
  if (code != CLI_OK) return code;
  if (option != CLI_ARGS_END) return cli_args_stop(option);
  if (args.word_count != 1) return cli_usage(cli, "approve expects one run ID or key");
  if (!call.sender.len) return cli_usage(cli, "--by expects a name");
  if (call.name.ptr && call.waitpoint_id.ptr)
    return cli_usage(cli, "--name cannot be combined with --waitpoint");
  const char *id = args.words[0];
  code = cli_open_execution(cli, CLI_WRITE, &id);
  if (code != CLI_OK) return code;
  call.execution_id = ff_text(id);
  code = confirm_question(cli, &call, &seen);
  if (code == CLI_OK) code = answer(cli, id, &call);
  ff_clear(&seen);
  return code;
}

const struct cli_verb cli_verb_approve = {
    .name = "approve",
    .summary = "approve or reject a run that is waiting for approval",
    .usage = "approve RUN [--name NAME] [--key KEY] [--by NAME] [--reject] [--comment TEXT]",
    .examples =
        "ff approve RUN\n"
        "ff approve RUN --by ann --reject",
    .notes =
        "If a step of the run has asked a question, as `ff ask` does, the step receives\n"
        "the answer \"yes\" or \"no\". If several are pending, choose one with --name.\n"
        "If the run asks in a loop, pass --key so that no later question gets the answer.\n"
        "On a terminal, ff shows the question and asks you to confirm, unless you choose\n"
        "the approval or pass --yes.\n"
        "\n"
        "If the run is suspended on a waitpoint, the waitpoint receives the signal\n"
        "\"approved\" or \"rejected\" from the source operator:NAME. Repeated approvals\n"
        "under the same name count once.",
    .options = options,
    .run = run_approve,
};
