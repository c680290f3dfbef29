/*
 * The names of the environment variables that configure FlowFabric.
 */
#ifndef OPEN_VARIABLES_H
#define OPEN_VARIABLES_H

#include "base/base.h"
#include "flowfabric/error.h"

/* An application's environment can have its own FF_ variables, so the library checks only the settings whose
 * misspelling would lose or expose data. */
enum variables_scope { VARIABLES_OF_DATA, VARIABLES_ALL };

bool variable_is_setting(struct ff_str name);
/* Fails if the environment has a misspelled setting. The error's field is that variable. */
enum ff_rc variables_reject_misspelled(enum variables_scope, struct ff_error *) MUST_USE;

#endif
