/*
 * The insides of `ff dev`: a server of its own process, and a worker with a small flow to look at.
 */
#ifndef CLI_DEV_DEV_H
#define CLI_DEV_DEV_H

#include "cli/child/child.h"
#include "cli/connect/store.h"

#include <pthread.h>
#include <sys/types.h>

/* What was asked for. */
struct dev_options {
  const char *store_url, *lanes; /* lanes: with commas between them; NULL = default */
  int64_t port;                  /* 0 = any free one */
  bool port_given;
  char token[CLI_SERVED_TOKEN_SIZE]; /* "" if the server needs none */
};

struct dev_server {
  struct cli *cli;
  struct child child; /* pid 0 = none */
  int log_fd;     /* what it writes to its standard error */
  char url[40];   /* "" until it listens */
  char line[512]; /* the beginning of the line it is writing */
  size_t len;
};

/* Starts ff-server and waits until it listens; stop_fd is readable when it shall not go on. CLI_OK, or
 * the exit code after the error was printed. */
int dev_server_start(struct dev_server *server, const struct dev_options *options,
                     const struct guard *guard, int stop_fd);
/* Takes what the server has written: warnings and errors are shown, with -v all of it. False: it has
 * ended. */
bool dev_server_relay(struct dev_server *server);
/* Lets it finish what is under way; when stop_fd is readable, ends it at once. */
void dev_server_stop(struct dev_server *server, int stop_fd);

/* If another process has the file open and shares it, prints the URL of that process's console and waits until stop_fd
 * is readable. False if there is no such process. */
bool dev_join(const struct cli *cli, const struct dev_options *options, int stop_fd, int *code);

struct dev_demo {
  struct cli *cli; /* its engine is the client of the server */
  struct ff_runtime *runtime;
  pthread_t thread;
  struct ff_id flow_id;
  int64_t begun; /* monotonic ms */
  bool over;     /* there is nothing more to tell of the flow */
};

/* A worker on the lane `demo` and a flow of four steps for it. */
int dev_demo_start(struct dev_demo *demo);
/* Looks at the flow and says when it has ended. */
void dev_demo_look(struct dev_demo *demo);
/* Answers what waits as `greet` in the lane `default`, unless somebody else works there. */
void dev_demo_greet(const struct dev_demo *demo);
void dev_demo_stop(struct dev_demo *demo);

#endif
