/*
 * The directory of the system's pg_service.conf. It must be writable only by administrators.
 */
#ifndef TOOL_CROSS_SOURCES_LIBPQ_PG_CONFIG_PATHS_H
#define TOOL_CROSS_SOURCES_LIBPQ_PG_CONFIG_PATHS_H

#ifdef _WIN32
#define SYSCONFDIR "C:/Program Files/Common Files/PostgreSQL"
#else
#define SYSCONFDIR "/etc/postgresql"
#endif

#endif
