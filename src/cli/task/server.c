/*
 * The socket that serves the commands of tasks, its connections, and their tasks: see server.h.
 */
#include "server.h"

#include "base/os/process.h"
#include "base/os/wait.h"
#include "base/os/wakeup.h"
#include "cli/args.h"
#include "cli/folder.h"
#include "cli/output/out.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* ---- tasks ---- */

void task_begin(struct task *task, struct task_server *server, struct ff_job *job,
                struct child *child) {
  *task = (struct task){.server = server, .job = job, .child = child};
  pthread_mutex_init(&task->steps_lock, NULL);
  pthread_mutex_lock(&server->lock);
  task->number = ++server->last;
  task->next = server->tasks;
  server->tasks = task;
  pthread_mutex_unlock(&server->lock);
}

void task_set_environment(const struct task *task, struct child_environment *environment) {
  const struct task_server *server = task->server;
  char value[sizeof server->folder + 32];
  if (server->serves) {
    snprintf(value, sizeof value, "%" PRIu64 ":%s/task", task->number, server->folder);
    child_environment_add_path(environment, server->folder);
  } else {
    snprintf(value, sizeof value, "0:%s", strerror(server->failed));
  }
  child_environment_set(environment, "", ff_text("FF_TASK"), ff_text(value));
}

/* Shuts down the task's connections, and returns whether any remain. Call with the lock held. */
static bool is_asking(const struct task *task) {
  bool asking = false;
  for (struct task_call *call = task->server->calls; call; call = call->next) {
    if (call->task != task) continue;
    os_shutdown(call->fd, SHUT_RDWR);
    asking = true;
  }
  return asking;
}

void task_end(struct task *task) {
  struct task_server *server = task->server;
  pthread_mutex_lock(&server->lock);
  struct task **at = &server->tasks;
  while (*at != task) at = &(*at)->next;
  *at = task->next;
  task->ended = true;
  while (is_asking(task)) pthread_cond_wait(&server->idle, &server->lock);
  pthread_mutex_unlock(&server->lock);
  pthread_mutex_destroy(&task->steps_lock);
}

/* ---- calls ---- */

static bool find_task(struct task_call *call, uint64_t number) {
  struct task_server *server = call->server;
  pthread_mutex_lock(&server->lock);
  struct task *task = server->tasks;
  while (task && task->number != number) task = task->next;
  call->task = task;
  if (task) task->child->awaited_count++;
  pthread_mutex_unlock(&server->lock);
  return task != NULL;
}

static void drop_unstarted_step(struct task_call *call, const struct task_message *asked) {
  int code = (int)task_message_number(asked, "exit");
  task_note_failure(call, code, code != TASK_TRY_LATER, task_message_text(asked, "why"));
  pthread_mutex_lock(&call->server->lock);
  call->runs = false;
  pthread_mutex_unlock(&call->server->lock);
}

static void take_message(struct task_call *call, const struct task_message *asked,
                         struct task_message *answer) {
  const char *what = task_message_text(asked, "ask");
  if (!call->task) {
    cli_line(ff_text(task_message_text(asked, "name")), call->name, sizeof call->name);
    call->may_fail = task_message_number(asked, "may_fail");
    cli_str(ff_text(task_message_text(asked, "within")), call->within, sizeof call->within);
    call->input_pipe = task_message_number(asked, "input_pipe");
    call->output_pipe = task_message_number(asked, "output_pipe");
  }
  if (!call->task && !find_task(call, (uint64_t)task_message_number(asked, "task")))
    task_message_add(answer, "state", "gone");
  else if (strcmp(what, "step") == 0) task_step_begin(call, asked, answer);
  else if (strcmp(what, "retry") == 0 && call->runs) task_step_retry(call, answer);
  else if (strcmp(what, "end") == 0 && call->runs) task_step_end(call, asked, answer);
  else if (strcmp(what, "nested") == 0)
    task_message_add_number(answer, "nested", task_has_nested_step(call));
  else if (strcmp(what, "not_started") == 0) drop_unstarted_step(call, asked);
  else if (strcmp(what, "wait") == 0) task_wait(call, asked, answer);
  else {
    task_message_add(answer, "state", "refused");
    task_message_add(answer, "why", "the worker is too old to support this command; upgrade it");
  }
}

static void note_cut_step(struct task_call *call) {
  if (!call->task || !call->task->child->ending) return;
  pthread_mutex_lock(&call->server->lock);
  call->task->cut_step = true;
  pthread_mutex_unlock(&call->server->lock);
}

static void *serve(void *user) {
  struct task_call *call = user;
  struct task_server *server = call->server;
  for (bool more = true; more;) {
    struct task_message asked = {0}, answered = {0};
    more = task_message_receive(call->fd, &asked);
    if (more) {
      take_message(call, &asked, &answered);
      more = task_message_send(call->fd, &answered);
      if (!more || strcmp(task_message_text(&answered, "state"), "gone") == 0) note_cut_step(call);
    }
    task_message_fini(&asked);
    task_message_fini(&answered);
  }
  if (call->runs) { /* only this thread changes `runs` */
    note_cut_step(call);
    task_note_failure(call, TASK_KILLED, false, "it was killed before its result was saved");
  }
  pthread_mutex_lock(&server->lock);
  struct task_call **at = &server->calls;
  while (*at != call) at = &(*at)->next;
  *at = call->next;
  if (call->task) call->task->child->awaited_count--;
  close(call->fd);
  free(call);
  pthread_cond_broadcast(&server->idle);
  pthread_mutex_unlock(&server->lock);
  return NULL;
}

/* If no thread can be started, closes the connection so that the client doesn't hang. */
static void take_call(struct task_server *server, int fd) {
  struct task_call *call = cli_alloc(sizeof *call);
  pthread_t thread;
  *call = (struct task_call){.server = server, .fd = fd};
  pthread_mutex_lock(&server->lock);
  bool served = os_thread_create(&thread, NULL, serve, call) == 0;
  if (served) {
    pthread_detach(thread);
    call->next = server->calls;
    server->calls = call;
  } else {
    close(fd);
    free(call);
  }
  pthread_mutex_unlock(&server->lock);
}

/* Until stop_fd is signaled. */
static void *listen_to_calls(void *user) {
  struct task_server *server = user;
  for (;;) {
    struct pollfd fds[] = {{server->stop_fd, POLLIN, 0}, {server->fd, POLLIN, 0}};
    (void)os_poll(fds, CLI_COUNT(fds), -1);
    if (fds[0].revents) return NULL;
    int fd = os_accept(server->fd, NULL);
    if (fd >= 0) (void)os_socket_set_blocking(fd);
    if (fd >= 0) take_call(server, fd);
    else if (errno != EAGAIN && errno != ECONNABORTED) cli_sleep_ms(100); /* out of descriptors */
  }
}

/* ---- the server ---- */

void task_server_init(struct task_server *server) {
  *server = (struct task_server){0};
  pthread_mutex_init(&server->lock, NULL);
  pthread_cond_init(&server->idle, NULL);
  if (!folder_make("ff-run", server->folder, sizeof server->folder)) server->failed = errno;
}

/* Creates a link named `ff` to this executable. */
static bool link_program(const struct task_server *server) {
  char program[4096], link[sizeof server->folder + 8];
  if (!os_executable_path(program, sizeof program)) return false;
  snprintf(link, sizeof link, "%s/ff", server->folder);
#ifdef FF_LAUNCHER_FROM_BIN /* step/launcher.c starts faster. In a build directory, it is next to ff. */
  static const char *const folders[] = {".", FF_LAUNCHER_FROM_BIN};
  for (size_t i = 0; strcmp(strrchr(program, '/'), "/ff") == 0 && i < CLI_COUNT(folders); i++) {
    char launcher[2 * sizeof program];
    snprintf(launcher, sizeof launcher, "%.*s%s/ff-step", (int)strlen(program) - 2, program,
             folders[i]);
    if (access(launcher, X_OK) == 0) return symlink(launcher, link) == 0;
  }
#endif
  return symlink(program, link) == 0;
}

static bool begin_to_listen(struct task_server *server) {
  char path[sizeof server->folder + 8];
  snprintf(path, sizeof path, "%s/task", server->folder);
  server->fd = os_unix_listen(path);
  if (server->fd < 0) return false;
  server->stop_fd = os_wakeup_open();
  if (server->stop_fd >= 0) {
    errno = os_thread_create(&server->thread, NULL, listen_to_calls, server);
    if (!errno) return true;
  }
  server->failed = errno;
  os_wakeup_close(server->stop_fd);
  child_close(&server->fd);
  return false;
}

void task_server_start(struct task_server *server) {
  if (!server->folder[0]) return;
  server->serves = link_program(server) && begin_to_listen(server);
  if (!server->serves && !server->failed) server->failed = errno;
}

void task_server_fini(struct task_server *server) {
  if (server->serves) {
    os_wakeup_signal(server->stop_fd);
    pthread_join(server->thread, NULL);
    os_wakeup_close(server->stop_fd);
    child_close(&server->fd);
    pthread_mutex_lock(&server->lock);
    for (struct task_call *call = server->calls; call; call = call->next)
      os_shutdown(call->fd, SHUT_RDWR);
    while (server->calls) pthread_cond_wait(&server->idle, &server->lock);
    pthread_mutex_unlock(&server->lock);
  }
  server->serves = false;
  folder_remove(server->folder);
  server->folder[0] = '\0';
}
