# The build for macOS and Windows: the programs ff and ff-server, with all stores and libraries linked in. There is no
# library to install, and there are no modules. tool/cross provides the two paths below.
set(FF_SOURCES "" CACHE PATH "the directory with the libraries' sources (tool/fetch-sources)")
set(FF_OPENSSL "" CACHE PATH "the directory with OpenSSL's include/ and its static libraries")
if(NOT FF_SOURCES OR NOT FF_OPENSSL)
  message(FATAL_ERROR "Set FF_SOURCES and FF_OPENSSL, or build with tool/cross. See doc/internals/operating-systems.md.")
endif()
find_library(FF_LIBSSL libssl.a PATHS ${FF_OPENSSL} PATH_SUFFIXES lib NO_DEFAULT_PATH REQUIRED)
find_library(FF_LIBCRYPTO libcrypto.a PATHS ${FF_OPENSSL} PATH_SUFFIXES lib NO_DEFAULT_PATH REQUIRED)
set(os ${PROJECT_SOURCE_DIR}/src/base/os)

# ---- other people's code ----
file(GLOB yaml_sources ${FF_SOURCES}/yaml/src/*.c)
add_library(ff_yaml STATIC ${yaml_sources})
target_include_directories(ff_yaml SYSTEM PUBLIC ${FF_SOURCES}/yaml/include)
target_compile_definitions(ff_yaml PUBLIC YAML_DECLARE_STATIC
  PRIVATE YAML_VERSION_MAJOR=0 YAML_VERSION_MINOR=2 YAML_VERSION_PATCH=5 YAML_VERSION_STRING="0.2.5")

add_library(ff_sqlite OBJECT ${FF_SOURCES}/sqlite/sqlite3.c)
target_compile_definitions(ff_sqlite PRIVATE SQLITE_ENABLE_FTS5 SQLITE_USE_URI SQLITE_OMIT_LOAD_EXTENSION
  SQLITE_MAX_VARIABLE_NUMBER=250000)
if(APPLE)
  target_compile_definitions(ff_sqlite PRIVATE SQLITE_ENABLE_LOCKING_STYLE=0 SQLITE_WITHOUT_ZONEMALLOC)
  target_compile_options(ff_sqlite PRIVATE -include ${os}/bundled/sqlite_sync.h)
endif()

# ---- ours ----
add_library(ff_options INTERFACE)
target_include_directories(ff_options INTERFACE include src ${PROJECT_BINARY_DIR}/made)
target_include_directories(ff_options SYSTEM INTERFACE ${os}/bundled/include ${FF_SOURCES}/sqlite ${FF_OPENSSL}/include)
target_compile_definitions(ff_options INTERFACE FF_BUNDLED)
target_compile_options(ff_options INTERFACE -Wall -Wextra -Wno-missing-field-initializers -Werror=implicit-function-declaration
  -Werror=incompatible-pointer-types -Werror=int-conversion)

file(GLOB_RECURSE sources CONFIGURE_DEPENDS src/*.c)
list(FILTER sources EXCLUDE REGEX "/src/store/(postgres/|valkey/|linked/)|/src/base/module\\.c")
if(WIN32)
  enable_language(RC)
  list(FILTER sources EXCLUDE REGEX "/os/posix/")
  # Running commands needs fork, process groups and a shell. src/cli/bundled reports that to the user.
  list(FILTER sources EXCLUDE REGEX "/src/cli/(child/|task/|work/|step/|folder\\.c)")
  list(FILTER sources EXCLUDE REGEX "/src/cli/run/")
  # Other commands read job files, flow files and their stored runs too.
  foreach(reader background bashism file interpreter kept_progress kept_steps shell undefined_steps versions walk)
    list(APPEND sources ${PROJECT_SOURCE_DIR}/src/cli/run/${reader}.c)
  endforeach()
  target_compile_definitions(ff_options INTERFACE _WIN32_WINNT=0x0A00 WIN32_LEAN_AND_MEAN NOGDI NOMINMAX
    __USE_MINGW_ANSI_STDIO=1 _FILE_OFFSET_BITS=64 _POSIX_THREAD_SAFE_FUNCTIONS
    _X86INTRIN_H_INCLUDED) # windows.h includes the intrinsics, which are unused and slow to parse
  # The compiler checks formats against Microsoft's printf, but the programs use the standard one of mingw-w64.
  target_compile_options(ff_options INTERFACE -mno-ms-bitfields -Wno-format
    -Wno-unused-function) # pthread_atfork discards its handlers
  target_precompile_headers(ff_options INTERFACE ${os}/windows/libc.h) # included before every file
  set(platform_sources ${os}/windows/program.rc)
  set_source_files_properties(${platform_sources} PROPERTIES INCLUDE_DIRECTORIES ${os}/windows
    OBJECT_DEPENDS ${os}/windows/program.manifest)
  set(platform_libraries -static -s -Wl,--stack,8388608 pthread ws2_32 bcrypt crypt32)
else()
  list(FILTER sources EXCLUDE REGEX "/os/windows/|/src/cli/bundled/windows")
  target_compile_options(ff_options INTERFACE -include ${os}/bundled/libc.h -Werror=unguarded-availability)
  set(platform_libraries -Wl,-dead_strip -Wl,-S)
endif()

set(cli_sources ${sources})
set(server_sources ${sources})
set(server_only "/src/daemon/")
list(FILTER cli_sources INCLUDE REGEX "/src/cli/")
list(FILTER server_sources INCLUDE REGEX ${server_only})
list(FILTER sources EXCLUDE REGEX "/src/cli/|${server_only}")

include(cmake/console.cmake)
include(cmake/operations.cmake)
set(commit ${PROJECT_BINARY_DIR}/made/commit.c)
add_custom_target(commit BYPRODUCTS ${commit} VERBATIM COMMENT ""
  COMMAND ${CMAKE_COMMAND} -DSOURCE=${PROJECT_SOURCE_DIR} -DOUT=${commit} -P ${PROJECT_SOURCE_DIR}/cmake/commit.cmake)
add_library(ff_parts OBJECT ${sources} ${commit})
add_dependencies(ff_parts commit)
target_link_libraries(ff_parts PRIVATE ff_options)

include(cmake/macos_windows_stores.cmake)

add_executable(ff ${cli_sources})
add_executable(ff-server ${server_sources})
target_link_libraries(ff PRIVATE ff_yaml)
foreach(program ff ff-server)
  target_sources(${program} PRIVATE ${platform_sources})
  target_link_libraries(${program} PRIVATE ff_parts ff_sqlite ff_postgres ff_valkey ff_options
    ${FF_LIBSSL} ${FF_LIBCRYPTO} ${platform_libraries})
endforeach()
