# The PostgreSQL and Valkey stores for macOS and Windows, with the parts of libpq and hiredis that they use.
include(cmake/embed.cmake)

# ---- libpq ----
set(pg ${FF_SOURCES}/postgresql)
set(libpq fe-auth fe-auth-oauth fe-auth-scram fe-cancel fe-connect fe-exec fe-misc fe-protocol3 fe-secure
  fe-secure-common fe-secure-openssl fe-trace libpq-events pqexpbuffer)
set(common base64 cryptohash_openssl encnames hmac ip jsonapi link-canary md5_common pg_prng saslprep scram-common
  string unicode_norm wchar)
set(port chklocale explicit_bzero inet_net_ntop noblock pg_bitutils pg_strong_random pgstrcasecmp snprintf strerror
  timingsafe_bcmp)
if(WIN32)
  list(APPEND libpq win32)
  list(APPEND port dirmod getpeereid inet_aton open pgsleep strlcat strlcpy win32common win32error win32gai_strerror
    win32gettimeofday win32setlocale win32stat)
endif()
list(TRANSFORM libpq REPLACE ".+" "${pg}/interfaces/libpq/\\0.c")
list(TRANSFORM common REPLACE ".+" "${pg}/common/\\0.c")
list(TRANSFORM port REPLACE ".+" "${pg}/port/\\0.c")
add_library(ff_libpq STATIC ${libpq} ${common} ${port})
target_include_directories(ff_libpq SYSTEM PUBLIC ${pg}/interfaces/libpq ${pg}/include)
target_include_directories(ff_libpq PRIVATE tool/cross-sources/libpq ${FF_OPENSSL}/include)
# With JSONAPI_USE_PQEXPBUFFER, the JSON parser reports a lack of memory instead of exiting.
target_compile_definitions(ff_libpq PRIVATE FRONTEND JSONAPI_USE_PQEXPBUFFER)
target_compile_options(ff_libpq PRIVATE -fno-strict-aliasing -fwrapv -Werror=implicit-function-declaration)
target_link_libraries(ff_libpq PRIVATE ${FF_LIBSSL} ${FF_LIBCRYPTO})
if(WIN32)
  target_sources(ff_libpq PRIVATE tool/cross-sources/libpq/ntdll.c)
  target_include_directories(ff_libpq PRIVATE ${pg}/include/port/win32)
  target_compile_definitions(ff_libpq PRIVATE _POSIX_THREAD_SAFE_FUNCTIONS _X86INTRIN_H_INCLUDED)
  target_precompile_headers(ff_libpq PRIVATE ${pg}/include/c.h) # the Windows headers are slow to parse
  target_link_libraries(ff_libpq PRIVATE secur32 shell32 ws2_32 crypt32)
endif()

# ---- the reply parser of hiredis ----
add_library(ff_hiredis STATIC ${FF_SOURCES}/hiredis/alloc.c ${FF_SOURCES}/hiredis/read.c ${FF_SOURCES}/hiredis/sds.c)
target_include_directories(ff_hiredis SYSTEM INTERFACE ${FF_SOURCES})

# ---- the stores, which src/store/linked/stores.c registers ----
target_sources(ff_parts PRIVATE src/store/linked/stores.c)
set_source_files_properties(src/store/linked/stores.c PROPERTIES COMPILE_DEFINITIONS "FF_LINKS_postgres;FF_LINKS_valkey")
foreach(store postgres valkey)
  file(GLOB store_sources CONFIGURE_DEPENDS src/store/${store}/*.c)
  add_library(ff_${store} OBJECT ${store_sources})
  target_compile_definitions(ff_${store} PRIVATE ff_store_module=ff_store_${store})
  target_link_libraries(ff_${store} PRIVATE ff_options)
endforeach()
target_link_libraries(ff_postgres PUBLIC ff_libpq)
target_link_libraries(ff_valkey PUBLIC ff_hiredis)
