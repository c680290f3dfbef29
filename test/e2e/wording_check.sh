#!/bin/sh
# tool/check-wording finds retired wording in pages, help and messages, and ignores code and comments.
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
printf '"""A docstring for nobody."""\nraise ValueError("the server is away")\n' >errors.py
"$SOURCE_DIR/tool/check-wording" page.md help.c errors.py 2>err && fail 'retired wording was accepted'
equal "$(cut -d' ' -f1-3 err)" 'page.md:3: "goes on"
help.c:2: "for good"
errors.py:2: "is away"'
echo 'The run resumes where it left off.' >good.md
"$SOURCE_DIR/tool/check-wording" good.md >out || fail 'good wording was rejected'
