/*
 * Takes the place of the header that PostgreSQL's configure script writes. It covers only the files that
 * cmake/macos_windows_stores.cmake compiles, for 64-bit macOS and mingw-w64. There is no Kerberos, LDAP or translation.
 */
#ifndef TOOL_CROSS_SOURCES_LIBPQ_PG_CONFIG_H
#define TOOL_CROSS_SOURCES_LIBPQ_PG_CONFIG_H

#define PG_VERSION_NUM 190000
#define DEF_PGPORT 5432
#define DEF_PGPORT_STR "5432"
#define PG_KRB_SRVNAM "postgres"
#define BLCKSZ 8192
#define XLOG_BLCKSZ 8192
#define MEMSET_LOOP_LIMIT 1024
#define MAXIMUM_ALIGNOF 8
#define SIZEOF_LONG __SIZEOF_LONG__
#define SIZEOF_LONG_LONG 8
#define SIZEOF_INTMAX_T 8
#define SIZEOF_SIZE_T 8
#define SIZEOF_VOID_P 8
#define HAVE_SOCKLEN_T 1
#define HAVE_INET_PTON 1
#define HAVE_TYPEOF 1
#define pg_restrict __restrict

#define USE_OPENSSL 1
#define HAVE_SSL_CTX_SET_CERT_CB 1
#define HAVE_X509_GET_SIGNATURE_INFO 1
/* Our OpenSSL has no deprecated names. */
#define SSL_get_peer_certificate SSL_get1_peer_certificate

#ifdef _WIN32
#define PG_C_PRINTF_ATTRIBUTE gnu_printf
#define HAVE_CRTDEFS_H 1
/* sslrootcert=system trusts the Windows root store (src/base/net/tls.c). */
#define SSL_CTX_set_default_verify_paths tls_trust_windows_roots
#else
#define PG_C_PRINTF_ATTRIBUTE printf
#define HAVE_DECL_STRLCAT 1
#define HAVE_DECL_STRLCPY 1
#define HAVE_DECL_STRSEP 1
#define HAVE_GETPEEREID 1
#define HAVE_INET_ATON 1
#define HAVE_MKDTEMP 1
#define HAVE_POLL 1
#define HAVE_POLL_H 1
#define HAVE_STRERROR_R 1
#define STRERROR_R_INT 1
#define HAVE_STRINGS_H 1
#define HAVE_XLOCALE_H 1
#endif

#endif
