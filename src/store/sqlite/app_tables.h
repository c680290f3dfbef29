/*
 * The tables that an application has added to a store's SQLite file.
 */
#ifndef STORE_SQLITE_APP_TABLES_H
#define STORE_SQLITE_APP_TABLES_H

#include "store/store.h"

enum { APP_TABLE_NAME_MAX = 64 };

/* Finds such a table that would be lost if `replacement` took the place of `store`, because the replacement
 * lacks it or some of its rows. `name` is empty if there is none. */
enum ff_rc store_sqlite_find_lost_table(struct store *store, struct store *replacement,
                                        char name[APP_TABLE_NAME_MAX], struct ff_error *) MUST_USE;

#endif
