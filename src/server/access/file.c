/*
 * Loads and reloads the access file. It compares the contents, because modification times and notifications miss a
 * swapped symbolic link or two writes in the same instant.
 */
#include "server/access/file.h"

#include "base/park.h"
#include "base/text_file.h"
#include "base/thread.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>

enum { POLL_US = 500000 };

struct access_file {
  struct buffer path;
  const struct auth *auth;
  pthread_mutex_t lock; /* keeps `policy` alive while a reference to it is taken */
  _Atomic(struct access_policy *) policy;
  struct buffer text; /* as last read, valid or not */
  struct buffer valid_text;
  const char *read_problem;
  atomic_bool reload_failed;
  const struct log *log;
  bool is_watched;
  pthread_t thread;
  struct park stop;
};

/* Returns NULL, or why the file cannot be read. Opening a pipe would block. */
static const char *read_contents(const char *path, struct buffer *out) {
  struct stat status;
  char chunk[4096];
  if (stat(path, &status) != 0) return strerror(errno);
  if (!S_ISREG(status.st_mode)) return "not a regular file";
  FILE *stream = fopen(path, "rb");
  if (!stream) return strerror(errno);
  for (size_t size = sizeof chunk; size == sizeof chunk && out->len <= ACCESS_FILE_MAX_BYTES;) {
    size = fread(chunk, 1, sizeof chunk, stream);
    buffer_append(out, chunk, size);
  }
  const char *problem = ferror(stream) ? "input/output error" : NULL;
  (void)fclose(stream);
  return problem;
}

/* Invalid contents stay in the buffer, where revoke_absent_hashes searches them. The parser rejects a file that is too
 * large. */
static const char *decode_contents(struct buffer *contents) {
  if (!contents->len || contents->len > ACCESS_FILE_MAX_BYTES) return NULL;
  const char *problem = text_file_decode(&contents->ptr, &contents->len);
  contents->capacity = contents->len + 1;
  return problem;
}

/* Returns whether the file has changed. */
static bool reread(struct access_file *file) {
  struct buffer text;
  buffer_init(&text);
  errno = 0;
  const char *problem = read_contents(buffer_text(&file->path).ptr, &text);
  /* A lack of descriptors or memory must not revoke tokens. */
  if (problem && file->policy && (errno == EMFILE || errno == ENFILE || errno == ENOMEM)) {
    buffer_fini(&text);
    return false;
  }
  if (!problem) problem = decode_contents(&text);
  bool changed =
      !problem != !file->read_problem || !text_equal(buffer_text(&text), buffer_text(&file->text));
  buffer_fini(&file->text);
  file->text = text;
  file->read_problem = problem;
  return changed;
}

/* A variable would keep such a token valid and unlimited, whatever the file says. */
static enum ff_rc reject_shared_hashes(const struct auth *auth, const struct access_policy *policy,
                                       struct ff_error *error) {
  for (size_t i = 0; i < auth->count; i++) {
    const struct access_hash *hash = access_policy_find(policy, auth->tokens[i].digest);
    if (hash)
      return error_set(error, FF_CODE_config,
                       "%s: repeats a hash of FF_API_TOKEN or FF_API_TOKEN_HASHES",
                       hash->token ? hash->token->caller->actor.ptr : "proxy");
  }
  return FF_OK;
}

static void publish_policy(struct access_file *file, struct access_policy *policy) {
  pthread_mutex_lock(&file->lock);
  policy = atomic_exchange(&file->policy, policy);
  pthread_mutex_unlock(&file->lock);
  access_policy_release(policy);
}

static enum ff_rc load(struct access_file *file, struct ff_error *error) {
  if (file->read_problem)
    return error_set(error, FF_CODE_config, "cannot read the file: %s", file->read_problem);
  struct access_policy *policy = access_policy_parse(buffer_text(&file->text), error);
  enum ff_rc rc = policy ? reject_shared_hashes(file->auth, policy, error) : FF_CONFIG;
  if (rc != FF_OK) {
    access_policy_release(policy);
    return rc;
  }
  publish_policy(file, policy);
  buffer_clear(&file->valid_text);
  buffer_append_text(&file->valid_text, buffer_text(&file->text));
  return FF_OK;
}

/* The edit that made the file invalid may have been meant to revoke a token. */
static void revoke_absent_hashes(struct access_file *file) {
  struct access_policy *policy = access_policy_parse(buffer_text(&file->valid_text), NULL);
  INVARIANT(policy);
  access_policy_drop_absent_hashes(policy, buffer_text(&file->text));
  publish_policy(file, policy);
}

static void report_reload(struct access_file *file, const struct ff_error *error) {
  bool loaded = !error;
  file->reload_failed = !loaded;
  struct log_field fields[] = {{"actor", caller_actor(NULL)},
                               {"outcome", ff_text(loaded ? "ok" : "failed")},
                               {"path", buffer_text(&file->path)},
                               {"reason", ff_text(loaded ? "" : error->detail)}};
  log_write(file->log, loaded ? FF_LOG_INFO : FF_LOG_ERROR, "audit", "reload_access_file", fields,
            ARRAY_LEN(fields) - loaded);
}

/* An invalid file counts only if the next poll finds it unchanged, because an editor may still be writing it. */
static void *watch(void *user) {
  struct access_file *file = user;
  struct ff_error error = {.rc = FF_OK};
  bool is_failure_pending = false;
  while (!park_wait(&file->stop, POLL_US)) {
    if (reread(file)) {
      is_failure_pending = load(file, &error) != FF_OK;
      if (!is_failure_pending) report_reload(file, NULL);
    } else if (is_failure_pending) {
      is_failure_pending = false;
      revoke_absent_hashes(file);
      report_reload(file, &error);
    }
  }
  return NULL;
}

struct access_file *access_file_open(const char *path, const struct auth *auth,
                                     struct ff_error *error) {
  struct access_file *file = heap_zalloc(sizeof *file);
  buffer_init(&file->path);
  buffer_init(&file->text);
  buffer_init(&file->valid_text);
  buffer_append_c(&file->path, path);
  pthread_mutex_init(&file->lock, NULL);
  file->auth = auth;
  (void)reread(file);
  if (load(file, error) == FF_OK) return file;
  access_file_close(file);
  return NULL;
}

enum ff_rc access_file_watch(struct access_file *file, const struct log *log,
                             struct ff_error *error) {
  file->log = log;
  file->is_watched = thread_start(&file->thread, NULL, watch, file) == 0;
  if (file->is_watched) return FF_OK;
  return error_set(error, FF_CODE_resource_exhausted,
                   "cannot start the thread that reloads FF_ACCESS_FILE");
}

void access_file_close(struct access_file *file) {
  if (!file) return;
  if (file->is_watched) {
    park_wake(&file->stop, 1);
    pthread_join(file->thread, NULL);
  }
  access_policy_release(file->policy);
  pthread_mutex_destroy(&file->lock);
  buffer_fini(&file->text);
  buffer_fini(&file->valid_text);
  buffer_fini(&file->path);
  free(file);
}

bool access_file_update(struct access_file *file, struct access_policy **held) {
  if (!file || *held == file->policy) return false;
  access_policy_release(*held);
  pthread_mutex_lock(&file->lock);
  *held = access_policy_retain(file->policy);
  pthread_mutex_unlock(&file->lock);
  return true;
}

struct ff_check access_file_check(const struct access_file *file) {
  if (!file->reload_failed)
    return (struct ff_check){TEXT_LIT("access"), FF_check_status_ok,
                             TEXT_LIT("the access file is loaded")};
  return (struct ff_check){
      TEXT_LIT("access"), FF_check_status_fail,
      TEXT_LIT("the access file is invalid or unreadable, so only the earlier tokens whose hashes "
               "remain in it work; fix the error that the server logged as reload_access_file")};
}
