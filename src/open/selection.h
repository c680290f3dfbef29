/*
 * Which store a program opens if it isn't given one: the store that the environment selects, or else the default file.
 */
#ifndef OPEN_SELECTION_H
#define OPEN_SELECTION_H

#include "base/net/store_url.h"

struct selection {
  const char *variable; /* that selects the store; NULL for the default file */
  struct store_url store;
  bool is_shared_setting; /* the variable is the other program's, so selection_check_file applies */
};

/* A client prefers FF_URL. A server prefers FF_STORE_URL, and ignores an FF_URL that names a server. */
enum selection_role { SELECTION_CLIENT, SELECTION_SERVER };

/* Does no I/O. An empty variable is an error, because it usually comes from a failed substitution. */
enum ff_rc selection_read(enum selection_role, struct arena *, struct selection *out,
                          struct ff_error *) MUST_USE;
/* Fails if a shared setting selects another store than the SQLite file at `path`, and that file has unfinished runs. */
enum ff_rc selection_check_file(const struct selection *, const char *path,
                                struct ff_error *) MUST_USE;
/* The same for the default file. */
enum ff_rc selection_check_default_file(const struct selection *, struct ff_error *) MUST_USE;

/* flowfabric.db in $FF_DATA_DIR, or else in the XDG state directory. */
enum ff_rc selection_default_path(char *path, size_t size, struct ff_error *) MUST_USE;
/* Parses the URL argument of a public function, where NULL stands for the selected store. If that is the default file,
 * it fills in the path and creates the directory. */
enum ff_rc selection_resolve(const char *url, struct arena *, struct store_url *out,
                             struct ff_error *) MUST_USE;

#endif
