/*
 * The terminal on Linux and macOS.
 */
#include "base/os/terminal.h"

#include <sys/ioctl.h>
#include <sys/select.h>
#include <termios.h>
#include <unistd.h>

static struct termios before;
static bool reads_keys;

struct os_terminal_size os_terminal_size(int fd) {
  struct winsize size;
  if (ioctl(fd, TIOCGWINSZ, &size) != 0) return (struct os_terminal_size){0, 0};
  return (struct os_terminal_size){size.ws_col, size.ws_row};
}

bool os_keys_begin(void) {
  reads_keys = tcgetattr(STDIN_FILENO, &before) == 0;
  if (!reads_keys) return false;
  struct termios keys = before;
  keys.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
  keys.c_cc[VSUSP] = _POSIX_VDISABLE;
#ifdef VDSUSP /* Ctrl-Y suspends too on macOS */
  keys.c_cc[VDSUSP] = _POSIX_VDISABLE;
#endif
  tcsetattr(STDIN_FILENO, TCSANOW, &keys);
  return true;
}

void os_keys_end(void) {
  if (reads_keys) tcsetattr(STDIN_FILENO, TCSANOW, &before);
  reads_keys = false;
}

/* poll() does not support devices on macOS. */
int os_keys_read(int timeout_ms) {
  struct timeval timeout = {timeout_ms / 1000, timeout_ms % 1000 * 1000};
  unsigned char key;
  fd_set input;
  FD_ZERO(&input);
  if (reads_keys) FD_SET(STDIN_FILENO, &input);
  if (select(STDIN_FILENO + 1, &input, NULL, NULL, &timeout) != 1) return OS_KEY_NONE;
  return read(STDIN_FILENO, &key, 1) == 1 ? key : OS_KEY_END;
}
