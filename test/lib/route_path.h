/*
 * Paths of named routes with ids of things that need not exist.
 */
#ifndef TEST_LIB_ROUTE_PATH_H
#define TEST_LIB_ROUTE_PATH_H

#include "wire/rest/named_route.h"

/* Appends the path of a route, every {…} filled with something of the right form. */
void route_path(const struct route *, struct buffer *path);

#endif
