#!/bin/sh
# tool/check-wording finds retired wording in pages, help, messages and docstrings, but not in code or other comments.
. "${SOURCE_DIR:?}/test/e2e/lib.inc"
cat >page.md <<'END'
The `ff verb` example is code.

The run goes
on afterwards.
END
cat >help.c <<'END'
/* A comment for nobody. */
const char *help = "the run fails for "
                   "good";
END
printf '"""The run has\n    ended."""\nraise ValueError("the server is away")\n' >errors.py
cat >run.ts <<'END'
// A comment for nobody.
/** The `verb` fails for
 * good. */
END
printf '// A comment for nobody.\n/// The run is under\n/// way.\n' >run.rs
mkdir -p flowfabric
echo '/* The run goes on. */' >flowfabric/step.h
"$SOURCE_DIR/tool/check-wording" page.md help.c errors.py run.ts run.rs flowfabric/step.h 2>err &&
  fail 'retired wording was accepted'
equal "$(cut -d' ' -f1-3 err)" 'page.md:3: "goes on"
help.c:2: "for good"
errors.py:1: "has ended"
errors.py:3: "is away"
run.ts:2: "for good"
run.rs:2: "under way"
flowfabric/step.h:1: "goes on"'
echo 'The run resumes where it left off.' >good.md
"$SOURCE_DIR/tool/check-wording" good.md >out || fail 'good wording was rejected'
