/*
 * Processes, threads and descriptors on Windows.
 */
#include "base/os/process.h"

#include "base/descriptor.h"
#include "base/os/wait.h"
#include "base/os/windows/win32.h"
#include "base/process.h"
#include "base/thread.h"

bool os_executable_path(char *out, size_t size) {
  wchar_t path[PATH_MAX];
  if (!GetModuleFileNameW(NULL, path, PATH_MAX)) return win32_fail() == 0;
  return win32_narrow_path(path, out, size);
}

bool os_pipe(int ends[2]) { return _pipe(ends, 65536, O_BINARY | O_NOINHERIT) == 0; }

/* Backslashes are special only before a quote, where they must be doubled. */
static void append_argument(struct buffer *line, const char *argument) {
  size_t backslashes = 0;
  buffer_append_c(line, line->len ? " \"" : "\"");
  for (const char *at = argument;; at++) {
    if (*at == '"' || !*at)
      for (size_t i = 0; i < backslashes + (*at == '"'); i++) buffer_append_char(line, '\\');
    if (!*at) break;
    buffer_append_char(line, *at);
    backslashes = *at == '\\' ? backslashes + 1 : 0;
  }
  buffer_append_char(line, '"');
}

static wchar_t *command_line(char *const *argv) {
  struct buffer line;
  buffer_init(&line);
  for (; *argv; argv++) append_argument(&line, *argv);
  wchar_t *wide = heap_zalloc((line.len + 1) * sizeof *wide);
  MultiByteToWideChar(CP_UTF8, 0, line.ptr, (int)line.len, wide, (int)line.len);
  buffer_fini(&line);
  return wide;
}

/* The child inherits only these handles. A detached child leaves its parent's job object if the job
 * allows that, because launchers use a job to end all descendants. */
static bool create_process(const wchar_t *program, wchar_t *line, HANDLE files[3], bool detached,
                           PROCESS_INFORMATION *out) {
  SIZE_T size = 0;
  InitializeProcThreadAttributeList(NULL, 1, 0, &size);
  STARTUPINFOEXW start = {{.cb = sizeof start,
                           .dwFlags = STARTF_USESTDHANDLES,
                           .hStdInput = files[0],
                           .hStdOutput = files[1],
                           .hStdError = files[2]},
                          heap_zalloc(size)};
  DWORD flags =
      EXTENDED_STARTUPINFO_PRESENT | CREATE_NEW_PROCESS_GROUP | (detached ? DETACHED_PROCESS : 0);
  bool listed = InitializeProcThreadAttributeList(start.lpAttributeList, 1, 0, &size);
  bool ready = listed && UpdateProcThreadAttribute(start.lpAttributeList, 0,
                                                   PROC_THREAD_ATTRIBUTE_HANDLE_LIST, files,
                                                   3 * sizeof *files, NULL, NULL);
  bool created = false;
  for (int stays = !detached; ready && !created && stays < 2; stays++)
    created = CreateProcessW(program, line, NULL, NULL, TRUE,
                             flags | (stays ? 0 : CREATE_BREAKAWAY_FROM_JOB), NULL, NULL,
                             &start.StartupInfo, out);
  if (!created) (void)win32_fail();
  if (listed) DeleteProcThreadAttributeList(start.lpAttributeList);
  free(start.lpAttributeList);
  return created;
}

/* The process handle stays open, which keeps the ID valid for os_process_wait. */
static int spawn(const char *path, char *const *argv, int out, int err, HANDLE job) {
  wchar_t program[PATH_MAX];
  PROCESS_INFORMATION child;
  HANDLE files[3] = {0}, self = GetCurrentProcess();
  if (!win32_wide_path(path, program)) return -1;
  int fds[] = {open("/dev/null", O_RDONLY), out, err};
  for (int i = 0; i < 3; i++)
    DuplicateHandle(self, win32_handle(fds[i]), self, &files[i], 0, TRUE, DUPLICATE_SAME_ACCESS);
  wchar_t *line = command_line(argv);
  bool created = create_process(program, line, files, !job, &child);
  free(line);
  for (int i = 0; i < 3; i++) CloseHandle(files[i]);
  close(fds[0]);
  if (!created) return -1;
  if (job) AssignProcessToJobObject(job, child.hProcess);
  CloseHandle(child.hThread);
  return (int)child.dwProcessId;
}

int os_spawn_detached(const char *path, char *const *argv, int out, int err) {
  return spawn(path, argv, out, err, NULL);
}

/* The job's handle stays open until this process ends. */
int os_spawn_owned(const char *path, char *const *argv, int out, int err) {
  JOBOBJECT_EXTENDED_LIMIT_INFORMATION limits = {.BasicLimitInformation.LimitFlags =
                                                     JOB_OBJECT_LIMIT_KILL_ON_JOB_CLOSE};
  HANDLE job = CreateJobObjectW(NULL, NULL);
  if (!job) return win32_fail();
  SetInformationJobObject(job, JobObjectExtendedLimitInformation, &limits, sizeof limits);
  return spawn(path, argv, out, err, job);
}

bool os_process_interrupt(int pid) {
  return GenerateConsoleCtrlEvent(CTRL_BREAK_EVENT, (DWORD)pid);
}

void os_process_kill(int pid) {
  HANDLE process = OpenProcess(PROCESS_TERMINATE, FALSE, (DWORD)pid);
  if (!process) return;
  TerminateProcess(process, 137);
  CloseHandle(process);
}

int os_process_wait(int pid) {
  DWORD code = 0;
  HANDLE process = OpenProcess(SYNCHRONIZE | PROCESS_QUERY_LIMITED_INFORMATION, FALSE, (DWORD)pid);
  if (!process) return win32_fail();
  WaitForSingleObject(process, INFINITE);
  GetExitCodeProcess(process, &code);
  CloseHandle(process);
  return (int)code;
}

void os_detach(void) { SetConsoleCtrlHandler(NULL, TRUE); }

/* Only Linux has boot IDs and PID namespaces. */
bool process_is_local(struct ff_str machine) {
  (void)machine;
  return false;
}

bool process_identify_self(struct process_identity *out) {
  (void)out;
  return false;
}

bool process_has_exited(int pid, const char *start_time) {
  (void)start_time;
  HANDLE process = OpenProcess(SYNCHRONIZE, FALSE, (DWORD)pid);
  if (!process) return GetLastError() == ERROR_INVALID_PARAMETER; /* no process has this ID */
  bool has_exited = WaitForSingleObject(process, 0) == WAIT_OBJECT_0;
  CloseHandle(process);
  return has_exited;
}

/* Windows has no signals to block. */
int thread_start(pthread_t *thread, const pthread_attr_t *attributes, void *(*run)(void *),
                 void *user) {
  return os_thread_create(thread, attributes, run, user);
}

/* The C library reserves descriptors 0 to 2 even if the process has no standard files. */
int descriptor_above(int fd) { return fd; }
void descriptor_guard_begin(struct descriptor_guard *guard) { guard->count = 0; }
void descriptor_guard_end(struct descriptor_guard *guard) { (void)guard; }
