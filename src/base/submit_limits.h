/*
 * The size limits of a submission. The operations check them, and the checks of the SQL function `submit` are generated
 * from them (store/postgres/submit_checks.c). If you change one, raise that function's revision.
 */
#ifndef BASE_SUBMIT_LIMITS_H
#define BASE_SUBMIT_LIMITS_H

#define NAME_MAX_BYTES 256 /* tasks, namespaces, keys and tag keys */
#define LANE_MAX_BYTES 64
#define TAG_VALUE_MAX_BYTES 4096
#define TAGS_MAX_BYTES 16384 /* all keys and values together */
#define DEFINITION_MAX_BYTES 64
#define TRACE_MAX_BYTES 256

#define LIMITS_MAX 4 /* of one run */
#define LIMIT_NAME_MAX 64
#define LIMIT_KEY_MAX 128
#define SHARE_MAX_BYTES 128

#define RUN_POLICY_MAX_BYTES 262144
#define RUN_BUDGETS_MAX 64
#define BACKOFF_DELAYS_MAX 100
#define CAPABILITY_TOKENS_MAX 256
#define CAPABILITY_LIST_MAX_BYTES 4096 /* joined with commas */

#endif
