/*
 * Adds the tracking of background jobs to a command: see background.h.
 *
 * Bash drops finished jobs from `jobs`, so each `&` is followed by an assignment that records the job's ID. No
 * addition before the command's end has a newline, so the shell's messages have the right line numbers.
 */
#include "background.h"

#include "cli/child/descendants.h"
#include "shell.h"

#include <string.h>

static const char prologue[] =
    "_ff_jobs=' '; "
    /* Removes the jobs that the arguments name. After %JOB or -n, it is unknown which job was meant. */
    "_ff_forget() { for _ff_p; do case $_ff_p in %*|-n) _ff_jobs=' ';; esac; "
    "case $_ff_jobs in *\" ${_ff_p#-} \"*) "
    "_ff_jobs=\"${_ff_jobs%%\" ${_ff_p#-} \"*} ${_ff_jobs#*\" ${_ff_p#-} \"}\";; esac; done; }; "
    "wait() { _ff_forget \"${@:-%}\"; command wait \"$@\"; }; "
    "disown() { _ff_forget \"${@:-${!:-%}}\"; command disown \"$@\"; }; "
    "kill() { case \"${1-} ${2-}\" in '-0 '*|'-s 0') ;; *) _ff_forget \"$@\";; esac; "
    "command kill \"$@\"; }; "
    /* Whether a job is running, and hasn't detached with setsid. The stat fields are the parent and the session. */
    "_ff_is_attached() { command kill -0 \"$1\" || return 1; "
    "read -r _ff_a <\"/proc/$1/stat\" && read -r _ff_b <\"/proc/$$/stat\" || return 0; "
    "set -- ${_ff_b##*) }; _ff_b=\"$$ $4\"; set -- ${_ff_a##*) }; [ \"$2 $4\" = \"$_ff_b\" ]; }; "
    /* Takes the command's status and a mode, and returns the first failure. Status 143 is that of a job that the
     * command has stopped with another program, such as pkill. */
    "_ff_collect() { set +eux; _ff_s=$1; _ff_ifs=${IFS-' '}; IFS=' '; for _ff_p in $_ff_jobs; do "
    "if [ \"$2\" != all ]; then [ \"$_ff_s\" = 0 ] || break; "
    "while [ \"$2\" = attached ] && _ff_is_attached \"$_ff_p\"; do command -p sleep 0.05; done; "
    "command kill -0 \"$_ff_p\" && continue; fi; "
    "wait \"$_ff_p\"; _ff_a=$?; [ \"$_ff_s\" != 0 ] || [ \"$2$_ff_a\" = finished143 ] || "
    "[ \"$2$_ff_a\" = attached143 ] || _ff_s=$_ff_a; done; "
    "[ \"$2\" != all ] || command wait; IFS=$_ff_ifs; return \"$_ff_s\"; } 2>/dev/null; "
    /* The write starts the time limit for leftover processes. The command's own EXIT trap replaces this one, as it
     * must, because that trap may be about to kill the jobs. */
    "_ff_exit() { set +eux; _ff_a=/dev/fd/${" DESCENDANTS_VARIABLE
    "##*.}; "
    "[ -p \"$_ff_a\" ] && echo >>\"$_ff_a\"; _ff_collect \"$1\" attached; exit $?; } 2>/dev/null; "
    "trap '_ff_exit $?' EXIT; ";
static const char record_job[] = " _ff_jobs=\"${_ff_jobs- }$! \";";

/* Whether the shell is known to read the prologue. */
static bool is_bourne_shell(const char *path) {
  const char *slash = strrchr(path, '/'), *name = slash ? slash + 1 : path;
  return strcmp(name, "sh") == 0 || strcmp(name, "bash") == 0 || strcmp(name, "dash") == 0;
}

static const char *choose_epilogue(bool is_tracked, bool ends_in_background) {
  if (is_tracked) return ends_in_background ? "\n_ff_collect $? all" : "\n_ff_collect $? finished";
  return ends_in_background ? "\nwait \"$!\"; set -- \"$?\"; wait; exit \"$1\"" : "";
}

static char *append(char *end, const char *text, size_t len) {
  memcpy(end, text, len);
  return end + len;
}

struct ff_str background_script(struct arena *arena, const char *shell, struct ff_str command) {
  struct shell_jobs jobs = {0};
  size_t ampersands = 0, copied = 0;
  for (size_t i = 0; i < command.len; i++) ampersands += command.ptr[i] == '&';
  if (ampersands) {
    jobs.ends = arena_zalloc(arena, ampersands * sizeof *jobs.ends);
    shell_find_jobs(command.ptr, command.len, &jobs);
  }
  size_t count = is_bourne_shell(shell) ? jobs.count : 0;
  const char *before = count ? prologue : "";
  const char *after = choose_epilogue(count > 0, jobs.ends_in_background);
  size_t len = strlen(before) + command.len + count * strlen(record_job) + strlen(after);
  char *script = arena_zalloc(arena, len + 1), *end = append(script, before, strlen(before));
  for (size_t i = 0; i < count; copied = jobs.ends[i++]) {
    end = append(end, command.ptr + copied, jobs.ends[i] - copied);
    end = append(end, record_job, strlen(record_job));
  }
  end = append(end, command.ptr + copied, command.len - copied);
  (void)append(end, after, strlen(after));
  return (struct ff_str){script, len};
}
