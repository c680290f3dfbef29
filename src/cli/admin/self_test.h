/*
 * `ff doctor --self-test`: checks what the embedded engine needs from this machine, on a temporary store.
 */
#ifndef CLI_ADMIN_SELF_TEST_H
#define CLI_ADMIN_SELF_TEST_H

#include <stdbool.h>

typedef void self_test_report(void *user, const char *check, bool passed, const char *detail);

/* Works in a new directory under `parent`, and removes it afterwards. */
void self_test_run(const char *parent, self_test_report *, void *user);
/* In the second process that self_test_run starts, plays the store's owner and never returns. */
void self_test_serve_if_owner(void);

#endif
