/*
 * The process and its surroundings on Windows. The manifest makes arguments and variables UTF-8.
 */
#include "base/os/os.h"

#include "base/os/process.h"
#include "base/os/windows/win32.h"

#include <bcrypt.h>
#include <shellapi.h>

static UINT former_code_page;

static void restore_code_page(void) { SetConsoleOutputCP(former_code_page); }

static void set_default_directory(const char *variable, const wchar_t *path) {
  char narrow[PATH_MAX];
  if (!path || !win32_narrow_path(path, narrow, sizeof narrow)) return;
  size_t len = strlen(narrow);
  if (len && narrow[len - 1] == '/') narrow[len - 1] = '\0';
  setenv(variable, narrow, 0);
}

void os_program_begin(void) {
  wchar_t path[PATH_MAX];
  for (int fd = 0; fd <= 2; fd++) {
    DWORD mode;
    (void)_setmode(fd, O_BINARY);
    if (fd && GetConsoleMode(win32_handle(fd), &mode))
      SetConsoleMode(win32_handle(fd), mode | ENABLE_VIRTUAL_TERMINAL_PROCESSING);
  }
  setvbuf(stderr, NULL, _IONBF, 0);
  former_code_page = GetConsoleOutputCP();
  if (former_code_page && SetConsoleOutputCP(CP_UTF8)) atexit(restore_code_page);
  DWORD len = GetEnvironmentVariableW(L"USERPROFILE", path, PATH_MAX);
  if (len && len < PATH_MAX) set_default_directory("HOME", path);
  if (GetTempPathW(PATH_MAX, path)) set_default_directory("TMPDIR", path);
}

const char *os_program_name(void) {
  static _Thread_local char path[PATH_MAX];
  const char *slash = os_executable_path(path, sizeof path) ? strrchr(path, '/') : NULL;
  return slash ? slash + 1 : "?";
}

const char *os_user_name(void) { return getenv("USERNAME"); }

bool os_random(void *out, size_t size) {
  return BCryptGenRandom(NULL, out, (ULONG)size, BCRYPT_USE_SYSTEM_PREFERRED_RNG) == 0;
}

int os_processor_count(void) { return (int)GetActiveProcessorCount(ALL_PROCESSOR_GROUPS); }

/* Sockets are not descriptors here, and have no limit. */
void os_raise_descriptor_limit(void) {}

void os_notify_service_manager(const char *text, bool may_block) { (void)text, (void)may_block; }

void os_open_browser(const char *url) {
  const char *named = getenv("BROWSER");
  if (named) ShellExecuteA(NULL, NULL, named, url, NULL, SW_SHOWNORMAL);
  else ShellExecuteA(NULL, NULL, url, NULL, NULL, SW_SHOWNORMAL);
}
