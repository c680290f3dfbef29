/*
 * The stores that a verb may mean when nobody names one, for those who open or serve them.
 */
#ifndef CLI_CONNECT_STORE_H
#define CLI_CONNECT_STORE_H

#include "cli/cli.h"

/* The file that ff_open(NULL) opens. False when no variable names a directory. */
bool cli_default_file(char *out, size_t out_size);
/* The default file was opened: cli->url says where it is. */
void cli_name_default_store(struct cli *cli);
/* Whether a command without a URL would use an existing store instead of creating one. */
bool cli_has_default_store(void);
/* Where work that belongs to this directory is kept; NULL = nothing can be kept here: in the default file. */
const char *cli_own_store(void);
/* The directory that this directory's own store lies in. 0, or errno. */
int cli_make_own_store(void);

/* ---- served.c ---- */
/* With those above it. How many were made, so that nothing is left behind. */
int cli_make_directories(char *path);
enum { CLI_STORE_URL_MAX = 4200 };
/* The records of an `ff dev`: descriptors, -1 = none; and how many directories were made for them. */
struct cli_announced {
  int here, elsewhere, made;
};
/* Tells other verbs which store is served here and where, until cli_withdraw. */
struct cli_announced cli_announce(const char *store_url, const char *server_url);
void cli_withdraw(const struct cli_announced *announced);
/* What is served in this directory, and the server that has it. */
bool cli_find_served(char store_url[CLI_STORE_URL_MAX], char server_url[CLI_STORE_URL_MAX]);
/* What this user serves in any directory. */
void cli_each_served(void (*each)(void *user, const char *store_url), void *user);

/* ---- embedded.c ---- */
/* Keeps the embedded server of this SQLite file running, or waits for it to exit if it is stopping. */
void cli_hold_embedded_server(const char *path);
void cli_release_embedded_server(void);

/* ---- store.c, open.c ---- */
/* Opens without a word, CLI_WATCH without ever owning it. */
bool cli_open_silently(struct cli *cli, enum cli_access access);
/* 1 = there is such an execution or flow, 0 = there is not, -1 = nothing could be learned. */
int cli_look_for(struct ff_engine *engine, const char *id);

#endif
