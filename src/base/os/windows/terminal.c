/*
 * The console on Windows.
 */
#include "base/os/terminal.h"

#include "base/os/windows/win32.h"

static bool reads_keys;

struct os_terminal_size os_terminal_size(int fd) {
  CONSOLE_SCREEN_BUFFER_INFO info;
  if (!GetConsoleScreenBufferInfo(win32_handle(fd), &info)) return (struct os_terminal_size){0, 0};
  return (struct os_terminal_size){(size_t)(info.srWindow.Right - info.srWindow.Left + 1),
                                   (size_t)(info.srWindow.Bottom - info.srWindow.Top + 1)};
}

/* Input events are neither echoed nor collected into lines, so the console's mode stays as it is. */
bool os_keys_begin(void) { return reads_keys = isatty(STDIN_FILENO); }

void os_keys_end(void) { reads_keys = false; }

int os_keys_read(int timeout_ms) {
  HANDLE input = win32_handle(STDIN_FILENO);
  INPUT_RECORD record;
  if (!reads_keys) Sleep((DWORD)timeout_ms);
  if (!reads_keys || WaitForSingleObject(input, (DWORD)timeout_ms) == WAIT_TIMEOUT)
    return OS_KEY_NONE;
  if (!ReadConsoleInputW(input, &record, 1, &(DWORD){0})) return OS_KEY_END;
  bool is_key = record.EventType == KEY_EVENT && record.Event.KeyEvent.bKeyDown;
  return is_key ? record.Event.KeyEvent.uChar.UnicodeChar : OS_KEY_NONE;
}
