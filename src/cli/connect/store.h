/*
 * The stores that a command can use when none is named, for the code that opens or serves them.
 */
#ifndef CLI_CONNECT_STORE_H
#define CLI_CONNECT_STORE_H

#include "cli/cli.h"

/* The file that ff_open(NULL) opens. False when no variable names a directory. */
bool cli_default_file(char *out, size_t out_size);
/* Sets cli->url to the default file, after that file was opened. */
void cli_name_default_store(struct cli *cli);
/* The store for this directory's runs. NULL if nothing can be stored here, which selects the default file. */
const char *cli_own_store(void);
/* Creates the directory for this directory's own store, with a .gitignore. Returns 0 or an errno value. */
int cli_make_own_store(void);
/* Removes that directory if it has only the .gitignore. */
void cli_remove_own_store_if_empty(void);

/* ---- served.c ---- */
/* Creates a directory and its parents. Returns how many were created, so that they can be removed later. */
int cli_make_directories(char *path);
enum { CLI_STORE_URL_MAX = 4200, CLI_SERVED_TOKEN_SIZE = 65 };
/* The descriptors of an `ff dev`'s records (-1 = none), and the number of directories created for them. */
struct cli_announced {
  int here, elsewhere, made;
};
/* Announces this directory's store and server to other commands, until cli_withdraw. The token may be empty. */
struct cli_announced cli_announce(const char *store_url, const char *server_url, const char *token);
void cli_withdraw(const struct cli_announced *announced);
/* Finds the store that is served in this directory, and its server. */
bool cli_find_served(char store_url[CLI_STORE_URL_MAX], char server_url[CLI_STORE_URL_MAX]);
/* Returns the token of that server, or "" if it needs none. The string is valid until the next call. */
const char *cli_served_token(void);
/* Calls `each` for every store that this user serves, in any directory. */
void cli_each_served(void (*each)(void *user, const char *store_url), void *user);

/* ---- embedded.c ---- */
/* Keeps the embedded server of this SQLite file running, or waits for it to exit if it is stopping. */
void cli_hold_embedded_server(const char *path);
void cli_release_embedded_server(void);

/* ---- store.c, open.c ---- */
/* Opens the store without printing anything. CLI_WATCH never takes ownership of it. */
bool cli_open_silently(struct cli *cli, enum cli_access access);
/* Whether another process serves this engine. */
bool cli_is_remote(const struct ff_engine *engine);
/* Returns 1 if the run or flow exists, 0 if it doesn't, and -1 if the lookup failed. */
int cli_look_for(struct ff_engine *engine, const char *id);

#endif
