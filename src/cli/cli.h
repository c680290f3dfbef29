/*
 * What every file of the command line shares: the verb table's row, the options of one invocation, exit codes and
 * errors.
 *
 * The command line reaches the engine only through the public API. A verb prints results on standard output and
 * everything else on standard error, and answers an exit code; nothing but main() ends the process.
 */
#ifndef CLI_CLI_H
#define CLI_CLI_H

#ifndef _GNU_SOURCE
#define _GNU_SOURCE 1 /* pipe2, pidfd, POSIX names under -std=c17; include this header first */
#endif

#include "base/base.h"
#include "flowfabric/flowfabric.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#define CLI_PRINTF(format_at, first) __attribute__((format(printf, format_at, first)))
#define CLI_COUNT(array) (sizeof(array) / sizeof((array)[0]))

/* Exit codes (doc/reference/cli.md). */
enum cli_exit {
  CLI_OK = 0,
  CLI_REFUSED = 1,       /* the engine refused the operation, or something did not succeed */
  CLI_USAGE = 2,         /* the command line is wrong */
  CLI_MISSING = 3,       /* what was asked for does not exist */
  CLI_AUTH = 4,          /* no right to it */
  CLI_UNREACHABLE = 5,   /* the store failed, is busy or did not answer in time */
  CLI_NOT_COMPLETED = 6, /* the execution waited for ended other than completed */
  CLI_INTERRUPTED = 130
};

enum { CLI_LIMIT = 50 }; /* the default number of rows of a list on a terminal */
enum cli_format { CLI_TABLE, CLI_JSON, CLI_JSONL, CLI_DOT /* graphs only */ };

/* One option of a verb: --name, and -letter when letter is not 0. value is what its argument is called, NULL for a
 * flag. */
struct cli_option {
  const char *name;
  char letter;
  const char *value;
  const char *help; /* NULL hides an option that is accepted, but has no effect */
};

/* An option can have two spellings, such as --queue and --lane, and its row may use either. These
 * return the documented spelling, and the alias or NULL. */
const char *cli_option_name(const struct cli_option *option);
const char *cli_option_alias(const struct cli_option *option);

struct cli;

/* One verb. run gets argv[0] = the verb's name. */
struct cli_verb {
  const char *name;
  const char *summary;              /* one line, no full stop */
  const char *usage;                /* what follows `ff ` */
  const char *examples;             /* lines, the part of the help people read first */
  const char *notes;                /* more lines, may be NULL */
  const struct cli_option *options; /* ended by a row without a name; NULL = none */
  const char *words; /* fixed words its first argument may be, for completion; may be NULL */
  int (*run)(struct cli *cli, int argc, char **argv);
  bool watches;   /* --watch: it only looks, so that it can look again and again */
  bool storeless; /* it opens no store that could be named: a profile means nothing to it */
  const char *alias; /* another name that runs it; may be NULL */
};

/* Who named the store. */
enum cli_url_from { CLI_URL_DEFAULT, CLI_URL_ENVIRONMENT, CLI_URL_OPTION };

struct cli_profiles;

/* One invocation. */
struct cli {
  const char *commit; /* this program was built from; "" = nobody knows */
  const struct cli_verb *verb;
  const char *url; /* NULL = the durable default file */
  enum cli_url_from url_from;
  const char *profile;            /* --profile */
  struct cli_profiles *profiles;  /* holds the texts of the one that was taken */
  char *token;                    /* its token, for its URL; NULL = $FF_API_TOKEN. Never shown */
  enum cli_format format;
  bool format_given;
  bool wide; /* -o wide: the table for people, with every column and nothing cut */
  bool quiet, verbose, yes, watch;
  const char *namespace_; /* NULL = any, or none */
  int64_t timeout_ms;     /* -1 = not given */
  struct ff_engine *engine;
  bool read_only; /* the engine was opened with mode=ro */
  bool owner_hangs; /* who owns the file does not answer */
  const char *looked_into; /* several stores, when an id was in none of them; NULL = only url */
  int64_t away_at; /* when the store was last found to be away; monotonic ms, 0 = never */
};

/* "0.1.0 (1a2b3c4d5e6f)", or the number alone. */
const char *cli_version(const struct cli *cli, char *out, size_t out_size);
/* Takes the passwords of URLs out of what others see of this process. argv still has them. */
void cli_hide_secrets(int argc, char **argv);

/* Commands that `ff help` lists under one heading. */
struct cli_group {
  const char *title;
  const struct cli_verb *verbs[16]; /* ended by NULL */
};
const struct cli_group *cli_groups(size_t *count);
/* The verbs in the order help shows them; *count receives how many. */
const struct cli_verb *const *cli_verbs(size_t *count);
const struct cli_verb *cli_verb_find(const char *name);
/* The options every verb takes, ended by a row without a name. */
extern const struct cli_option cli_global_options[];

extern const struct cli_verb cli_verb_submit, cli_verb_get, cli_verb_list, cli_verb_events,
    cli_verb_search, cli_verb_stats, cli_verb_erase, cli_verb_discard,
    cli_verb_wait, cli_verb_result, cli_verb_attempts, cli_verb_cancel, cli_verb_replay,
    cli_verb_priority,
    cli_verb_lanes, cli_verb_workers, cli_verb_flow, cli_verb_run, cli_verb_doctor, cli_verb_bench,
    cli_verb_ops,
    cli_verb_call,
    cli_verb_version, cli_verb_help, cli_verb_completion, cli_verb_suspended, cli_verb_signal,
    cli_verb_approve, cli_verb_token, cli_verb_secret, cli_verb_tail, cli_verb_summary,
    cli_verb_stream, cli_verb_value, cli_verb_request,
    cli_verb_tasks, cli_verb_limit, cli_verb_budget, cli_verb_quota, cli_verb_work,
    cli_verb_why, cli_verb_backup, cli_verb_restore, cli_verb_move, cli_verb_dev, cli_verb_init,
    cli_verb_top, cli_verb_profiles, cli_verb_state, cli_verb_input, cli_verb_tags, cli_verb_hold,
    cli_verb_pause, cli_verb_unpause, cli_verb_edit,
    cli_verb_access, cli_verb_release_hold, cli_verb_revoke, cli_verb_resume, cli_verb_edge,
    cli_verb_leases, cli_verb_claim_test, cli_verb_step, cli_verb_steps,
    cli_verb_sleep, cli_verb_ask, cli_verb_receive, cli_verb_send, cli_verb_schedule,
    cli_verb_audit, cli_verb_publish, cli_verb_published, cli_verb_dismiss;
extern const struct cli_verb cli_verb_block, cli_verb_unblock, cli_verb_reclaim, cli_verb_scanners,
    cli_verb_capabilities, cli_verb_config, cli_verb_schema, cli_verb_export, cli_verb_import,
    cli_verb_compact, cli_verb_retry, cli_verb_rerun, cli_verb_logs, cli_verb_mcp, cli_verb_open,
    cli_verb_ready;

/* `ff bench`; bench/ defines it. */
int cli_bench(struct cli *cli, int argc, char **argv);
/* Lists tags, prints the one of a KEY, or sets KEY=VALUE words; of a flow or of an execution (part.c). */
int cli_tags(struct cli *cli, bool flow, const char *id, char **words, int count);

/* ---- errors: each prints `ff: …` on standard error and answers the exit code ---- */

/* What the engine said: `ff: <code>: <detail>` with the field at fault and a hint. */
int cli_fail(const struct cli *cli, const struct ff_error *error);
/* The same with the subject (an id, a file) in front. */
int cli_fail_about(const struct cli *cli, const char *subject, const struct ff_error *error);
/* The exit code an error stands for. */
int cli_exit_of(const struct ff_error *error);
/* A wrong command line; names the help to read. */
int cli_usage(const struct cli *cli, const char *format, ...) CLI_PRINTF(2, 3);
/* The same for a first argument that is not among the command's `words`. */
int cli_unknown_subcommand(const struct cli *cli, const char *name);
/* There is no such execution. */
int cli_missing(const struct cli *cli, const char *execution_id);
/* A list is empty, of `what`: a note that names the store. */
void cli_none(const struct cli *cli, const char *what);
/* Anything else; `code` is the exit code to answer. */
int cli_error(int code, const char *format, ...) CLI_PRINTF(2, 3);
/* A line for people on standard error, unless -q. */
void cli_note(const struct cli *cli, const char *format, ...) CLI_PRINTF(2, 3);
/* The same for an answer that is not whole: with -q, too, unless so much was asked for. */
void cli_partial(const struct cli *cli, bool asked, const char *format, ...) CLI_PRINTF(3, 4);
enum { CLI_PROGRESS_RUNS = 5000 }; /* a bulk change reports its progress after this many runs */
/* Asks before something destructive or bulk. CLI_OK = go on. Without a terminal and without --yes: CLI_USAGE. */
int cli_confirm(const struct cli *cli, const char *format, ...) CLI_PRINTF(2, 3);

/* ---- profiles (profile.c) ---- */
/* Fills in what --profile or $FF_PROFILE says and the command line does not. Again: nothing. CLI_OK, or the exit code
 * after the error was printed. */
int cli_profile_take(struct cli *cli);
/* Validates the URL and the variables that select a store, and converts cli->url to the store's own form. */
int cli_check_named_store(struct cli *cli);
/* The store's own form of another URL, or the URL itself if it is invalid. */
const char *cli_plain_url(const char *url);
void cli_profile_release(struct cli *cli);
/* Whether a variable ("NAME=value") holds a token, which commands that ff starts must not inherit: FF_API_TOKEN,
 * FF_WAITPOINT_HMAC_SECRET and, with a profile in use, those that any profile names. */
bool cli_holds_token(const struct cli *cli, const char *variable);

/* ---- opening ---- */
/* Where `ff run` keeps its store unless --url says otherwise. */
#define CLI_RUN_DIRECTORY ".flowfabric"
#define CLI_RUN_PATH CLI_RUN_DIRECTORY "/flowfabric.db"
#define CLI_RUN_URL "sqlite:" CLI_RUN_PATH

enum cli_access {
  CLI_READ,  /* falls back to reading beside the process that owns the file */
  CLI_WATCH, /* never owns the file, so that others can work on what is watched; changes nothing in any store */
  CLI_WRITE  /* waits a moment for another short command to let go of the file */
};
/* Opens cli->engine; CLI_OK or the exit code after the error was printed. */
int cli_open(struct cli *cli, enum cli_access access);
/* Like cli_open, but returns the error instead of printing it. */
enum ff_rc cli_try_open(struct cli *cli, enum cli_access access, struct ff_error *error);
/* Which store is meant when none was named: what `ff dev` serves here, else this directory's own, else the default
 * file; for an execution or flow `id` the first of them that has it. Without an id a line says which when others are
 * in use. All that open choose so. */
enum cli_choice {
  CLI_TO_WRITE,
  CLI_TO_READ, /* beside `ff dev` the line also tells of what has ended in this directory's own */
  CLI_TO_SAY   /* and there is one whenever it is not the default store */
};
void cli_choose_store(struct cli *cli, const char *id, enum cli_choice choice);
/* For calls that open a store by themselves: the URL with --timeout in it. Good until the call after the next. */
const char *cli_timed_url(const struct cli *cli, const char *url);
/* As cli_choose_store, for the lines of a job file and the steps of a flow file: this directory's own, where one can
 * be. */
void cli_choose_run_store(struct cli *cli);
/* Chooses so, then opens. Beside the owner it waits a moment for one that is new. */
int cli_open_of(struct cli *cli, enum cli_access how, const char *id);
/* The same for a verb about one execution: instead of its id it may have been given its key, and has the id then
 * (find.c). */
int cli_open_execution(struct cli *cli, enum cli_access how, const char **id);
int cli_take_key(struct cli *cli, const char **id);
bool cli_is_id(const char *word);
/* Calls resolve_run. */
enum ff_rc cli_resolve_run(struct ff_engine *engine, const char *namespace_, const char *name,
                           bool exact, struct ff_id *id, struct ff_error *error);
/* The same for a process that works: scanners run. options as ff_open's. */
int cli_open_worker(struct cli *cli, const struct ff_open_options *options);
/* The same with the word that programs of earlier versions may have to stop. */
int cli_open_upgrade(struct cli *cli);
/* The same, but a file that another process owns and shares will do as well. */
int cli_open_beside(struct cli *cli);
/* What verbs about one execution begin with: exactly one id, and the store opened for reading. *id stays NULL when
 * all is said already, as with --help (read.c). */
int cli_open_for_one(struct cli *cli, int argc, char **argv, const char **id);
void cli_close(struct cli *cli);
/* The URL as it may be shown: no password in it. "the default file" when none was given. */
const char *cli_url_shown(const struct cli *cli, char *out, size_t out_size);
/* What is in it is gone with this process. */
bool cli_store_is_memory(const struct cli *cli);
bool cli_store_is_server(const struct cli *cli);
/* PostgreSQL or Valkey, asked without a server between. */
bool cli_store_is_database(const struct cli *cli);
/* The file behind cli->url in `out`: false when it is not a SQLite file. */
bool cli_store_path(const struct cli *cli, char *out, size_t out_size);

/* ---- help and completion (help.c, completion.c) ---- */
void cli_print_help(FILE *out, const struct cli_verb *verb);
void cli_print_overview(FILE *out);

#endif
