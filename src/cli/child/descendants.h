/*
 * The processes of a command that are outside its process group, as `timeout` and its tool are.
 *
 * A command gets the internal variable DESCENDANTS_VARIABLE, whose value is "GUARD.COMMAND.FD". A process belongs to
 * the command if it has inherited that value and is still in our session, so only `setsid` detaches a process. A
 * session per command would be simpler, but the command would lose the terminal.
 *
 * FD is the lifeline, a pipe that the command's processes inherit. Its end shows that none is left, without a search.
 * A shell writes to the lifeline when its command is over and it only waits for background jobs (run/background.h).
 */
#ifndef CLI_CHILD_DESCENDANTS_H
#define CLI_CHILD_DESCENDANTS_H

#include <stdbool.h>
#include <sys/types.h>

#define DESCENDANTS_VARIABLE "_FF_COMMAND"

enum { DESCENDANTS_MARK_SIZE = 64 };

/* Writes a new command's variable to `mark`, and returns a copy of `environment` that has it. Free it with free(). */
char **descendants_mark(char mark[DESCENDANTS_MARK_SIZE], pid_t guard, int lifeline,
                        char *const *environment);
bool descendants_are_running(const char *mark);
/* Signals the command's own group and the groups of its descendants. */
void descendants_signal(const char *mark, pid_t group, int number);
/* Kills the descendants of all commands that were started with this guard. */
void descendants_kill_all(pid_t guard, pid_t session);

#endif
