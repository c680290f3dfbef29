/*
 * The user's name and browser on Linux and macOS. Only the command line links this file.
 */
#include "base/os/os.h"

#include <pwd.h>
#include <spawn.h>
#include <stdlib.h>
#include <unistd.h>

extern char **environ;

const char *os_user_name(void) {
  const struct passwd *user = getpwuid(geteuid());
  return user && user->pw_name && *user->pw_name ? user->pw_name : NULL;
}

void os_open_browser(const char *url) {
#ifdef __APPLE__
  static char opener[] = "open";
  bool has_desktop = true;
#else
  static char opener[] = "xdg-open";
  bool has_desktop = getenv("DISPLAY") || getenv("WAYLAND_DISPLAY");
#endif
  char *named = getenv("BROWSER");
  char *argv[] = {named && *named ? named : opener, (char *)(uintptr_t)url, NULL};
  pid_t pid;
  if (argv[0] != opener || has_desktop)
    (void)posix_spawnp(&pid, argv[0], NULL, NULL, argv, environ);
}
