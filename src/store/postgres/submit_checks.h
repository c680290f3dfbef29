/*
 * The argument checks of the SQL function `submit`.
 */
#ifndef STORE_POSTGRES_SUBMIT_CHECKS_H
#define STORE_POSTGRES_SUBMIT_CHECKS_H

#include "base/base.h"

/* Appends a PL/pgSQL block that sets the variable `invalid` to "FIELD: PROBLEM" for the first invalid argument. The
 * caller substitutes @schema. */
void postgres_submit_checks(struct buffer *out);

#endif
