/*
 * Prints a table for people (style.h).
 */
#ifndef CLI_TABLE_FIT_H
#define CLI_TABLE_FIT_H

#include "out.h"

void cli_table_print_fitted(struct cli_table *table, FILE *out);

#endif
