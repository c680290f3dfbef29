#!/bin/sh
# The summary of `./dev ci` detects the skips of each test framework, failed stages and missing results.
. "$(dirname "$0")/../lib.inc"

cat >skip.c <<'END'
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>
static void skipped(void **state) { skip(); }
static const struct CMUnitTest tests[] = {cmocka_unit_test(skipped)};
int main(void) { return cmocka_run_group_tests(tests, NULL, NULL); }
END
cc skip.c -lcmocka -o skip 2>err || fail 'skip.c does not compile'
printf 'import pytest\ndef test_it(): pytest.importorskip("not_installed")\n' >test_skip.py
echo 'require("node:test").test("it", { skip: true }, () => {});' >skip.cjs
cat >CTestTestfile.cmake <<END
set(cpu_time "$FF_MODULE_DIR/test/cpu_time")
add_test(passes \${cpu_time} printf "\\\\377\\\\033")
add_test(killed \${cpu_time} sh -c "kill -9 \$\$")
add_test(missing ./missing)
add_test(whole \${cpu_time} sh -c "exit 77")
set_tests_properties(whole PROPERTIES SKIP_RETURN_CODE 77)
add_test(cmocka ./skip)
add_test(pytest sh -c "python3 -m pytest -q test_skip.py")
add_test(sdk/python/listed sh -c "python3 -m pytest -q test_skip.py")
add_test(node node --test --test-reporter=spec skip.cjs)
add_test(cargo echo "test result: ok. 1 passed; 0 failed; 1 ignored; 0 measured")
END

# reports STATUS LAST_LINE ARGS…
reports() {
  status=$1 summary=$2
  shift 2
  "$SOURCE_DIR/test/harness/report.py" "$@" >out 2>err
  equal "$? $(tail -n 1 out)" "$status $summary" 'the exit status and summary'
}

reports 1 '0 passed, 1 failed, 0 skipped' .
ctest --output-junit results.xml >out 2>err
reports 1 '6 passed, 2 failed, 6 skipped' .
reports 1 '2 passed, 7 failed, 1 skipped' . --strict --times 3
has out 'killed by signal 9'

ctest --output-junit results.xml -R passes >out 2>err
stage() { "$SOURCE_DIR/test/harness/stage.py" "$@" >out 2>err; }
stage demo 4 echo hello
has out hello
install -D -t demo/1/dev results.xml
reports 0 '2 passed, 0 failed, 0 skipped' --stages demo demo
stage check 9 sh -c 'echo badly formatted; false'
reports 1 '1 passed, 1 failed, 0 skipped' --stages demo check
has out 'FAILED: sh -c'

# A failed test hides neither another stage's failure nor a failed build in its own stage.
stage slow 9 false
ctest --output-junit results.xml -R killed >out 2>err
install -D -t slow/1/dev results.xml
reports 1 '0 passed, 2 failed, 0 skipped' --stages check slow
echo optimized >slow/failed-builds
reports 1 '0 passed, 3 failed, 0 skipped' --stages check slow
has out 'FAILED: build (optimized)'

# The logs of a failed test outlive its folder.
TMPDIR=$PWD python3 -B -c 'import servers
with servers.temporary_folder() as work:
    (work / "server.log").write_text("the cause")
    assert False' 2>err
has ff-test-logs-*/server.log 'the cause'
