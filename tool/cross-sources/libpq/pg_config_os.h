/*
 * Selects PostgreSQL's header for the target system.
 */
#ifndef TOOL_CROSS_SOURCES_LIBPQ_PG_CONFIG_OS_H
#define TOOL_CROSS_SOURCES_LIBPQ_PG_CONFIG_OS_H

#ifdef _WIN32
#include "port/win32.h"
#else
#include "port/darwin.h"
#endif

#endif
