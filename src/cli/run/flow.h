/*
 * What `ff flow run` adds to `ff run`: a graph instead of lines, results that are handed on, questions to people.
 */
#ifndef CLI_RUN_FLOW_H
#define CLI_RUN_FLOW_H

#include "cli/flow/file.h"
#include "run.h"

/* Creates the flow with all its members, or finds it: the lines get their ids. */
int run_flow_submit(struct run *run);

/* Whether the step is skipped although its dependencies are not lost. A retry by 0.6.0 leaves such steps. */
bool run_flow_is_stranded(const struct run *run, const struct run_line *line);
/* kept_result.c: the handler of the runtime. It passes the steps that must run to run_handle. */
int run_flow_handle(struct ff_job *job, void *run);

/* What an attempt of a step that asks for approval has to do next. */
enum run_answer { RUN_ASKED, RUN_APPROVED, RUN_REJECTED, RUN_NO_ANSWER };
/* Reads the answer; without one the step is suspended until there is. Names are those who answered, one a line; free
 * them. NO_ANSWER: `error` says why. */
enum run_answer run_flow_ask(const struct run_line *line, struct ff_job *job, char **names,
                             struct ff_error *error);
/* The store, for a command that people copy to a shell. */
const char *run_url(const struct run *run, char *out, size_t out_size);
/* Tells people what is asked, and how to answer. */
void run_flow_show_question(struct run *run, const struct run_line *line);

/* ---- results.c: what the steps a step needs have put out, as files ---- */
/* Writes them into a folder of its own, whose path it stores; "" when the step needs nothing. folder_remove removes it.
 * False with errno, or with `error` when the store failed. */
bool run_results_write(struct run *run, const struct run_line *line, char *out, size_t out_size,
                       struct ff_error *error);

#endif
