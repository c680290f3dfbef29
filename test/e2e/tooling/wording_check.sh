#!/bin/sh
# tool/check-wording finds retired wording in pages, help, messages and the comments of newer files, but not in code.
. "${SOURCE_DIR:?}/test/e2e/lib.inc"
cat >page.md <<'END'
The `ff verb` example is code.

The run goes
on afterwards.
END
cat >help.c <<'END'
/* A comment about a `verb`. */
const char *help = "the run fails for "
                   "good";
END
printf '"""The run has\n    ended."""\nraise ValueError("the server is away")\n' >errors.py
cat >run.ts <<'END'
const verb = 1;
/** The `verb` fails for
 * good. */
END
printf 'mod verb;\n/// The run is under\n/// way.\n' >run.rs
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

cat >new.c <<'END'
/* The run fails for
 * good. */
static const char *refuse(int verb);
static int refuse_large_body(void) { return look("//nobody"); }
END
printf 'package verb\n\t// It is under\n\t// way.\n' >new.go
printf 'verb = "#nobody"  # It has ended.\n' >new.py
printf '#!/bin/sh\n# It goes\n# on.\n' >script
"$SOURCE_DIR/tool/check-wording" new.c new.go new.py script 2>err && fail 'a comment was accepted'
equal "$(cut -d' ' -f1-3 err)" 'new.c:1: "for good"
new.c:3: function "refuse"
new.go:2: "under way"
new.py:1: "has ended"
script:2: "goes on"'
