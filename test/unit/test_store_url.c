/*
 * The forms of a store's URL, and the syntax of environment files.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/net/store_url.h"
#include "daemon/env_file.h"
#include "test/lib/seed.h"

static void urls_are_translated(void **state) {
  static const struct {
    const char *given, *plain;
  } table[] = {
      {"postgresql+psycopg://u:p@db/shop", "postgres://u:p@db/shop"},
      {"postgresql+psycopg2://u:p@/shop?host=/run/postgresql",
       "postgres://u:p@/shop?host=/run/postgresql"},
      {"postgresql+asyncpg://u:p@db/shop?ssl=true", "postgres://u:p@db/shop?sslmode=require"},
      {"postgresql+asyncpg://u@db/shop?ssl=verify-full",
       "postgres://u@db/shop?sslmode=verify-full"},
      {"postgis://u:p@db:5433/shop?schema=jobs\n", "postgres://u:p@db:5433/shop?schema=jobs"},
      {"postgres://u:p%40ss@[::1]:1,db2/shop", "postgres://u:p%40ss@[::1]:1,db2/shop"},
      {"postgres://u:p@s/s?w#d%@db/shop", "postgres://u:p%40s%2Fs%3Fw%23d%25@db/shop"},
      {"postgres://me@corp:p@db/shop", "postgres://me%40corp:p@db/shop"},
      {"postgres://db/shop?user=me@corp&password=a@b",
       "postgres://db/shop?user=me@corp&password=a%40b"},
      {"postgres://u:p@db/shop?application_name=a@b",
       "postgres://u:p@db/shop?application_name=a@b"},
      {"postgresql://u@db/shop?options=-c+lock_timeout%3D5s",
       "postgres://u@db/shop?options=-c%20lock_timeout%3D5s"},
      {"jdbc:postgresql://db/shop?user=u&password=p", "postgres://db/shop?user=u&password=p"},
      {"postgres://u@my-pooler.example:6543/shop", "postgres://u@my-pooler.example:6543/shop"},
      {"redis://cache", "valkey://cache"},
      {"redis://cache/?db=3&socket_timeout=5&prefix=jobs", "valkey://cache/3?prefix=jobs"},
      {"rediss://:p@cache:6380?ssl_cert_reqs=none", "valkeys://:p@cache:6380?tls_insecure=1"},
      {"rediss://u:p@cache/1?ssl_cert_reqs=required&ssl_ca_certs=/ca.pem",
       "valkeys://u:p@cache/1?tls_insecure=0&tls_ca=/ca.pem"},
      {"valkeys://:a/b+c=@cache", "valkeys://:a%2Fb%2Bc%3D@cache"},
      {"host=db dbname = shop password='a \\'b'",
       "postgres:///?host=db&dbname=shop&password=a%20%27b"},
      {"host=web-1/jobs.db", "sqlite:host=web-1/jobs.db"},
      {"data/what?%41", "sqlite:file:data/what%3F%2541"},
      {"HTTPS://ff.example", "https://ff.example"},
  };
  struct arena arena = {0};
  struct store_url store;
  (void)state;
  for (size_t i = 0; i < ARRAY_LEN(table); i++) {
    assert_int_equal(store_url_parse(table[i].given, &arena, &store, NULL), FF_OK);
    assert_string_equal(store.url, table[i].plain);
  }
  arena_fini(&arena);
}

static void append_noise(struct buffer *out, const char *alphabet, uint64_t *random) {
  for (uint64_t count = (*random = hash_mix64(*random)) % 4; count; count--)
    buffer_append_char(out, alphabet[(*random = hash_mix64(*random)) % strlen(alphabet)]);
}

static void any_encoded_password_arrives_unchanged_and_none_is_shown(void **state) {
  uint64_t random = test_first_seed();
  (void)state;
  for (int i = 0; i < 3000; i++) {
    struct arena arena = {0};
    struct buffer password = {0}, encoded = {0};
    struct store_url store;
    struct ff_error error;
    append_noise(&password, "@:/?#&=%+[], ", &random);
    buffer_append_c(&password, "hunter2");
    append_noise(&password, "@:/?#&=%+[], ", &random);
    for (const char *c = password.ptr; *c; c++)
      buffer_printf(&encoded, strchr("hunter2", *c) ? "%c" : "%%%02X", *c);
    const char *url = arena_printf(&arena, "postgres://app:%s@db:1/shop", encoded.ptr).ptr;
    assert_int_equal(store_url_parse(url, &arena, &store, NULL), FF_OK);
    assert_string_equal(store.url, url);
    assert_string_equal(store.name, "postgres://db:1/shop");
    url = arena_printf(&arena, "postgresql://app:%s@db:1/shop", password.ptr).ptr;
    bool is_valid = store_url_parse(url, &arena, &store, &error) == FF_OK;
    if (strstr(is_valid ? store.name : error.detail, "hunter2")) fail_msg("%s", url);
    buffer_fini(&password);
    buffer_fini(&encoded);
    arena_fini(&arena);
  }
}

static void env_files_mean_what_they_mean_to_compose(void **state) {
  static const struct {
    const char *line, *value, *problem;
  } table[] = {
      {"A=shop.db  # backed up nightly", "shop.db", NULL},
      {" export A = a b \t", "a b", NULL},
      {"A=a#b", "a#b", NULL},
      {"A= # nothing", "", NULL},
      {"A=\"a # \\\"b\\\"\\t\\$c\" # d", "a # \"b\"\t$c", NULL},
      {"A='${B} \\n \\' $$'", "${B} \\n ' $$", NULL},
      {"A=a$$b$ 5$", "a$b$ 5$", NULL},
      {"A=it's\\n", "it's\\n", NULL},
      {"A=${TOKEN:-hunter2}", NULL, "${TOKEN} isn't expanded"},
      {"A=\"pa$hunter2\"", NULL, "single quotes"},
      {"A='hunter2", NULL, "no closing quote"},
      {"A='a'hunter2", NULL, "after the closing quote"},
      {"A=hunter2\xc2\xa0", NULL, "no-break space"},
      {"A", NULL, "expected NAME=VALUE"},
  };
  struct arena arena = {0};
  (void)state;
  for (size_t i = 0; i < ARRAY_LEN(table); i++) {
    char *line = arena_copy(&arena, table[i].line, strlen(table[i].line) + 1);
    char *name = NULL, *value = NULL;
    const char *problem = env_file_parse_line(&arena, line, &name, &value);
    bool is_right =
        table[i].problem
            ? problem && strstr(problem, table[i].problem) && !strstr(problem, "hunter2")
            : !problem && strcmp(name, "A") == 0 && strcmp(value, table[i].value) == 0;
    if (!is_right) fail_msg("%s: %s", table[i].line, problem ? problem : value);
  }
  arena_fini(&arena);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(urls_are_translated),
      cmocka_unit_test(any_encoded_password_arrives_unchanged_and_none_is_shown),
      cmocka_unit_test(env_files_mean_what_they_mean_to_compose),
  };
  return cmocka_run_group_tests_name("store_url", tests, NULL, NULL);
}
