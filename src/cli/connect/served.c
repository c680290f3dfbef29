/*
 * Announces the store of a running `ff dev` to the user's other commands. Commands in the same directory read
 * .flowfabric/served and use that store by default. Commands elsewhere read a record next to the default file, and
 * only mention the store.
 *
 * Each `ff dev` locks its records, so records left by a killed process are ignored.
 */
#include "store.h"

#include "cli/args.h"
#include "base/os/file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define HERE CLI_RUN_DIRECTORY "/served"
#define ELSEWHERE "served-" /* followed by the process ID */
enum { URL_MAX = CLI_STORE_URL_MAX, TRIES = 20, PAUSE_MS = 10 };

/* ---- one record ---- */

/* Also checks that the file is still at `path`, because an earlier `ff dev` may have just unlinked it. */
static bool lock_record(int fd, const char *path) {
  struct stat ours, there;
  return os_lock(fd, OS_LOCK_EXCLUSIVE, false) && fstat(fd, &ours) == 0 &&
         stat(path, &there) == 0 && ours.st_ino == there.st_ino;
}

static int write_record(const char *path, const char *store_url, const char *server_url,
                        const char *token) {
  /* Retry, because readers hold the lock briefly. */
  for (int i = 0; i < TRIES; i++) {
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0) return -1;
    if (lock_record(fd, path)) {
      if (ftruncate(fd, 0) == 0 && dprintf(fd, "%s\n%s\n%s\n", store_url, server_url, token) > 0)
        return fd;
      (void)unlink(path);
      close(fd);
      return -1;
    }
    close(fd);
    cli_sleep_ms(PAUSE_MS);
  }
  return -1;
}

/* Reads the URL that commands should open, and the URL and the token of its server. */
static bool read_record(const char *path, char store_url[URL_MAX], char server_url[URL_MAX],
                        char token[CLI_SERVED_TOKEN_SIZE]) {
  struct stat about;
  char text[2 * URL_MAX + CLI_SERVED_TOKEN_SIZE];
  token[0] = '\0';
  int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
  if (fd < 0) return false;
  bool served = fstat(fd, &about) == 0 && S_ISREG(about.st_mode) && about.st_uid == geteuid() &&
                !os_lock(fd, OS_LOCK_SHARED, false) && errno == EWOULDBLOCK;
  ssize_t len = served ? read(fd, text, sizeof text - 1) : 0;
  close(fd);
  text[len > 0 ? len : 0] = '\0';
  return sscanf(text, "%4199[^\n]\n%4199[^\n]\n%64[^\n]", store_url, server_url, token) >= 2;
}

/* ---- the directory of the default file ---- */

static bool find_directory(char path[URL_MAX]) {
  if (!cli_default_file(path, URL_MAX)) return false;
  char *slash = strrchr(path, '/');
  if (slash && slash != path) *slash = '\0';
  return slash && slash != path;
}

int cli_make_directories(char *path) {
  if (access(path, F_OK) == 0) return 0;
  char *slash = strrchr(path, '/');
  int made = 0;
  if (slash && slash != path) {
    *slash = '\0';
    made = cli_make_directories(path);
    *slash = '/';
  }
  return made + (mkdir(path, 0700) == 0);
}

static void remove_directories(char *path, int count) {
  for (char *slash; count-- > 0 && rmdir(path) == 0 && (slash = strrchr(path, '/'));) *slash = '\0';
}

/* ---- announcing ---- */

/* Makes a SQLite path absolute, so that it works from any directory. */
static void make_absolute(const char *store_url, char out[URL_MAX]) {
  char folder[URL_MAX / 2];
  bool relative = strncmp(store_url, "sqlite:", 7) == 0 && !os_path_is_absolute(store_url + 7);
  if (relative && getcwd(folder, sizeof folder))
    snprintf(out, URL_MAX, "sqlite:%s/%.2000s", folder, store_url + 7);
  else snprintf(out, URL_MAX, "%s", store_url);
}

static void name_record(char path[URL_MAX + 32], const char *directory) {
  snprintf(path, URL_MAX + 32, "%s/" ELSEWHERE "%ld", directory, (long)getpid());
}

/* Removes the records of killed processes. */
static void sweep(const char *directory) {
  char path[URL_MAX + 300];
  DIR *all = opendir(directory);
  for (struct dirent *entry; all && (entry = readdir(all));) {
    if (strncmp(entry->d_name, ELSEWHERE, sizeof ELSEWHERE - 1) != 0) continue;
    snprintf(path, sizeof path, "%s/%s", directory, entry->d_name);
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (fd >= 0 && lock_record(fd, path)) (void)unlink(path);
    if (fd >= 0) close(fd);
  }
  if (all) closedir(all);
}

struct cli_announced cli_announce(const char *store_url, const char *server_url,
                                  const char *token) {
  struct cli_announced a = {-1, -1, 0};
  char directory[URL_MAX], path[URL_MAX + 32], url[URL_MAX];
  if (cli_make_own_store() == 0) a.here = write_record(HERE, store_url, server_url, token);
  if (!find_directory(directory)) return a;
  a.made = cli_make_directories(directory);
  sweep(directory);
  name_record(path, directory);
  make_absolute(store_url, url);
  a.elsewhere = write_record(path, url, server_url, "");
  return a;
}

void cli_withdraw(const struct cli_announced *a) {
  char directory[URL_MAX], path[URL_MAX + 32];
  if (a->here >= 0) {
    (void)unlink(HERE);
    close(a->here);
    cli_remove_own_store_if_empty();
  }
  if (!find_directory(directory)) return;
  name_record(path, directory);
  if (a->elsewhere >= 0) {
    (void)unlink(path);
    close(a->elsewhere);
  }
  remove_directories(directory, a->made);
}

/* ---- finding ---- */

bool cli_find_served(char store_url[URL_MAX], char server_url[URL_MAX]) {
  return read_record(HERE, store_url, server_url, (char[CLI_SERVED_TOKEN_SIZE]){0});
}

const char *cli_served_token(void) {
  static char token[CLI_SERVED_TOKEN_SIZE];
  char store_url[URL_MAX], server_url[URL_MAX];
  return read_record(HERE, store_url, server_url, token) ? token : "";
}

void cli_each_served(void (*each)(void *user, const char *store_url), void *user) {
  char directory[URL_MAX], path[URL_MAX + 300], store_url[URL_MAX], server_url[URL_MAX];
  DIR *all = find_directory(directory) ? opendir(directory) : NULL;
  for (struct dirent *entry; all && (entry = readdir(all));) {
    if (strncmp(entry->d_name, ELSEWHERE, sizeof ELSEWHERE - 1) != 0) continue;
    snprintf(path, sizeof path, "%s/%s", directory, entry->d_name);
    if (read_record(path, store_url, server_url, (char[CLI_SERVED_TOKEN_SIZE]){0}))
      each(user, store_url);
  }
  if (all) closedir(all);
}
