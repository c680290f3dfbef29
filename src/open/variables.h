/*
 * The names of the environment variables that configure FlowFabric.
 */
#ifndef OPEN_VARIABLES_H
#define OPEN_VARIABLES_H

#include "base/base.h"
#include "flowfabric/error.h"

bool variable_is_setting(struct ff_str name);
/* Fails if the environment has a misspelled setting. The error's field is that variable. */
enum ff_rc variables_reject_misspelled(struct ff_error *) MUST_USE;

#endif
