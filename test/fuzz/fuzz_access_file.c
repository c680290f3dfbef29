/*
 * An access file is either rejected with a message, or each of its hashes leads to one entry with its own limits.
 */
#include "fuzz.h"
#include "server/access/policy.h"

#include <stdlib.h>

#define HASH(digit) "\"" digit "123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef\""
#define LIMITS "\"tasks\":[\"billing.*\",\"mail\"],\"queues\":[\"*\"],\"events\":[]"
#define FIRST_HASH HASH("0")
#define SECOND_HASH HASH("1")

const struct ff_str fuzz_seeds[] = {
    SEED("{\"tokens\":[]}"),
    SEED("{\"tokens\":[{\"name\":\"a\",\"hashes\":[" FIRST_HASH "],\"scopes\":\"read+work\"," LIMITS
         "},{\"name\":\"b\",\"hashes\":[" SECOND_HASH "],\"scopes\":\"administrator\"}]}"),
    SEED("{\"proxy\":{\"secret_hashes\":[" FIRST_HASH "," SECOND_HASH "],"
         "\"origin\":\"https://runs.example\",\"user_header\":\"X-User\","
         "\"groups_header\":\"X-Groups\","
         "\"groups\":[{\"name\":\"staff\",\"scopes\":\"viewer\"," LIMITS "}]}}"),
    {NULL, 0}};

static void check_hash(const struct access_policy *policy, const struct access_hash *hash) {
  const struct access_entry *token = hash->token;
  if (access_policy_find(policy, hash->digest) != hash) abort();
  if (!token && !(policy->origin && policy->user_header && policy->groups_header)) abort();
  if (!token) return;
  if (!token->scopes || token->is_limited != caller_is_limited(token->caller)) abort();
  for (size_t i = 0; i < token->limits.tasks.count; i++)
    if (!caller_allows_task(token->caller, token->limits.tasks.items[i])) abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  struct ff_error error = {0};
  struct access_policy *policy = access_policy_parse(text_of((const char *)data, size), &error);
  if (!policy && !error.detail[0]) abort();
  if (!policy) return 0;
  for (size_t i = 0; i < policy->hash_count; i++) check_hash(policy, &policy->hashes[i]);
  access_policy_release(policy);
  return 0;
}
