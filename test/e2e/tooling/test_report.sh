#!/bin/sh
# The summary of `./dev ci` detects the skips of each test framework, failed phases and missing results.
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
echo '0 5 4 3 ./dev demo' >phases
reports 0 '2 passed, 0 failed, 0 skipped' . . --strict --phases phases
echo '1 5 9 3 ./dev check' >>phases
reports 1 '1 passed, 1 failed, 0 skipped' . --strict --phases phases
has out 'FAILED: ./dev check'
