/*
 * Prints a table for people (style.h).
 */
#ifndef CLI_OUTPUT_TABLE_FIT_H
#define CLI_OUTPUT_TABLE_FIT_H

#include "out.h"

void cli_table_print_fitted(struct cli_table *table, FILE *out);

#endif
