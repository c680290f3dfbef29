# FlowFabric: one library, one command line, tests. Layers are object libraries; tool/check-layers holds who may include whom.
# As a part of another project (add_subdirectory, FetchContent) it offers flowfabric::flowfabric, flowfabric::static and the modules.
cmake_minimum_required(VERSION 4.4)
project(flowfabric VERSION 0.7.0 LANGUAGES C)
include(GNUInstallDirs)
include(CMakePackageConfigHelpers)
include(CheckPIESupported)
enable_testing()

set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS ON) # gnu23: POSIX calls are declared; no trigraphs
set(CMAKE_C_VISIBILITY_PRESET hidden)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
if(DEFINED ENV{FF_GO_MODULE}) # set by ./dev dist, so that `ff init go` imports the hosted module
  set_source_files_properties(src/cli/admin/init.c PROPERTIES COMPILE_DEFINITIONS
    "FF_GO_MODULE=\"$ENV{FF_GO_MODULE}\"")
endif()
if(APPLE OR WIN32)
  include(cmake/macos_windows.cmake)
  return()
endif()
check_pie_supported(LANGUAGES C)

set(FF_SANITIZE "" CACHE STRING "sanitizers, for example address,undefined")
option(FF_PURITY "run every operation twice and compare its writes" OFF)
option(FF_FUZZ "build the fuzzers with libFuzzer (clang), nothing else of the tests" OFF)
option(FF_COVERAGE "instrument for coverage" OFF)
option(FF_HARDEN "stack protector, fortified C library, full RELRO; wants optimisation" OFF)
option(FF_LTO "link-time optimisation" OFF)
option(FF_LTO_PROGRAMS "of ff and ff-server, too" ON)
option(FF_PRECOMPILE "precompile the most used headers, which is faster but hides missing includes" OFF)
option(FF_TESTS "tests are part of `all`; else of the target `tests` only" ON)
option(FF_STATIC "ff needs nothing of the system but its kernel, and has ff-server and the stores inside" OFF)
if(FF_STATIC)
  set(CMAKE_FIND_LIBRARY_SUFFIXES .a)
  set(CMAKE_C_LINK_OPTIONS_PIE -static-pie)
  string(APPEND CMAKE_EXE_LINKER_FLAGS " -s -Wl,--gc-sections")
  include(CheckLinkerFlag) # a tenth of the size: small relocations, as lld and as GNU ld call them; no tables for exceptions
  foreach(flag --pack-dyn-relocs=relr -z,pack-relative-relocs --no-eh-frame-hdr,-T,${PROJECT_SOURCE_DIR}/cmake/no_unwinding.ld)
    string(MAKE_C_IDENTIFIER "FF_HAS_${flag}" known)
    check_linker_flag(C "-Wl,${flag}" ${known})
    if(${known})
      string(APPEND CMAKE_EXE_LINKER_FLAGS " -Wl,${flag}")
    endif()
  endforeach()
endif()

option(FF_TEST_NEXT "the program after this one, with a format of its own (src/record/records.def)" OFF)
if(FF_TEST_NEXT)
  add_compile_definitions(FF_TEST_NEXT)
endif()

set(CMAKE_FIND_PACKAGE_TARGETS_GLOBAL ON) # who links the static library links what it needs
set(for_programs)
if(PROJECT_IS_TOP_LEVEL)
  set(for_programs REQUIRED)
endif()
find_package(Threads REQUIRED)
find_package(PkgConfig REQUIRED)
pkg_check_modules(SQLITE REQUIRED IMPORTED_TARGET GLOBAL sqlite3>=3.40)
pkg_check_modules(NETTLE REQUIRED IMPORTED_TARGET GLOBAL nettle>=3.8)
pkg_check_modules(SSL ${for_programs} IMPORTED_TARGET libssl>=3.0 libcrypto>=3.0)
pkg_check_modules(YAML ${for_programs} IMPORTED_TARGET yaml-0.1)
pkg_check_modules(LIBPQ IMPORTED_TARGET libpq>=15)
pkg_check_modules(HIREDIS IMPORTED_TARGET hiredis>=0.14)
pkg_check_modules(CMOCKA IMPORTED_TARGET cmocka)
if(FF_STATIC) # what these libraries need themselves
  foreach(library ${SQLITE_STATIC_LIBRARIES} ${SSL_STATIC_LIBRARIES})
    string(APPEND CMAKE_C_STANDARD_LIBRARIES " -l${library}")
  endforeach()
endif()

# ---- how everything is compiled ----
add_library(ff_options INTERFACE)
target_include_directories(ff_options INTERFACE ${PROJECT_SOURCE_DIR}/include ${PROJECT_SOURCE_DIR}/src)
target_compile_options(ff_options INTERFACE -Wall -Wextra -Wshadow -Wstrict-prototypes -Wmissing-prototypes -Wundef
  -Wvla -Wformat=2 -fno-omit-frame-pointer)
# cmocka's and sqlite's headers and our tables use designated initialisers sparsely on purpose
target_compile_options(ff_options INTERFACE -Wno-missing-field-initializers)
if(FF_PURITY)
  target_compile_definitions(ff_options INTERFACE FF_DEBUG_PURITY=1)
endif()
if(FF_SANITIZE)
  target_compile_options(ff_options INTERFACE -fsanitize=${FF_SANITIZE} -fno-sanitize-recover=all)
  target_link_options(ff_options INTERFACE -fsanitize=${FF_SANITIZE})
endif()
if(FF_SANITIZE MATCHES "undefined" AND PROJECT_IS_TOP_LEVEL)
  set(CMAKE_C_LINK_OPTIONS_PIE -no-pie) # relocating UBSan's tables takes a third of the time that a program needs to start
endif()
if(FF_FUZZ)
  target_compile_options(ff_options INTERFACE -fsanitize=fuzzer-no-link)
endif()
if(FF_COVERAGE)
  target_compile_options(ff_options INTERFACE --coverage)
  target_link_options(ff_options INTERFACE --coverage)
endif()
if(FF_HARDEN)
  target_compile_options(ff_options INTERFACE -fstack-protector-strong -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2)
  target_link_options(ff_options INTERFACE -Wl,-z,relro,-z,now,-z,noexecstack)
endif()
if(FF_LTO AND CMAKE_C_COMPILER_ID STREQUAL "GNU")
  # Fat objects, so that the installed archive also links without LTO and by other compilers. Clang has none: no LTO there.
  target_compile_options(ff_options INTERFACE -flto=auto -ffat-lto-objects)
  target_link_options(ff_options INTERFACE -flto=auto)
  set(CMAKE_AR ${CMAKE_C_COMPILER_AR})
  set(CMAKE_RANLIB ${CMAKE_C_COMPILER_RANLIB})
endif()

# More than a hundred programs are linked with the tests: by a quick linker. What is installed gets the usual one.
# Not by mold: version 1.10 begins RELRO at .tbss, which in one layout of 256 is in no mapped page, and that program does not load.
if(PROJECT_IS_TOP_LEVEL AND FF_TESTS AND NOT FF_FUZZ AND NOT FF_LTO) # lld has not gcc's LTO
  include(CheckLinkerFlag)
  foreach(linker lld gold)
    check_linker_flag(C -fuse-ld=${linker} FF_HAS_${linker})
    if(FF_HAS_${linker})
      add_link_options(-fuse-ld=${linker})
      break()
    endif()
  endforeach()
endif()

include(cmake/console.cmake)
include(cmake/operations.cmake)
include(cmake/quick_sanitizers.cmake)

# ---- layers, inner first ----
set(layers base record op wire store engine client api worker server open)
set(objects)
foreach(layer ${layers})
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS src/${layer}/*.c)
  list(FILTER sources EXCLUDE REGEX "/store/(postgres|valkey|linked|hints\\.|recall[._]|tree_cache\\.)") # modules
  list(FILTER sources EXCLUDE REGEX "/os/(windows|bundled)/|/os/posix/user\\.c") # other systems; ff alone
  list(FILTER sources EXCLUDE REGEX "/base/net/tls\\.c") # needs libssl: see below
  if(sources)
    add_library(ff_${layer} OBJECT ${sources})
    target_link_libraries(ff_${layer} PUBLIC ff_options Threads::Threads PkgConfig::SQLITE PkgConfig::NETTLE)
    list(APPEND objects $<TARGET_OBJECTS:ff_${layer}>)
  endif()
endforeach()

# ff_exports(SHARED_OBJECT): ff_… alone, and nothing that it needs is missing.
function(ff_exports target)
  set(map ${PROJECT_SOURCE_DIR}/cmake/exports.map)
  set_property(TARGET ${target} APPEND PROPERTY LINK_DEPENDS ${map})
  target_link_options(${target} PRIVATE -Wl,--version-script=${map})
  if(NOT FF_SANITIZE)
    target_link_options(${target} PRIVATE -Wl,-z,defs)
  endif()
endfunction()

# The archive for users is one object in which ff_… alone is global: no name of ours meets one of theirs. It is machine code alone,
# good for every compiler. Our own programs and tests look inside: they are linked with the parts.
set(whole ${PROJECT_BINARY_DIR}/made/flowfabric.o)
separate_arguments(flags NATIVE_COMMAND "${CMAKE_C_FLAGS}")
list(FILTER flags EXCLUDE REGEX "^-f(sanitize|lto)") # the objects have what these ask for
if(CMAKE_C_COMPILER_ID STREQUAL "GNU")
  if(CMAKE_C_FLAGS MATCHES "-flto" AND NOT CMAKE_C_FLAGS MATCHES "-ffat-lto-objects")
    list(APPEND flags -flinker-output=nolto-rel)
  else()
    list(APPEND flags -fno-lto)
  endif()
endif()
add_custom_command(OUTPUT ${whole} DEPENDS ${objects} COMMAND_EXPAND_LISTS VERBATIM
  COMMAND ${CMAKE_C_COMPILER} ${flags} -r -nostdlib ${objects} -o ${whole}
  COMMAND ${CMAKE_OBJCOPY} --localize-hidden -R .gnu.lto_* -R .gnu.debuglto_* -N __gnu_lto_slim ${whole})
add_library(flowfabric_archive STATIC ${whole})
set_target_properties(flowfabric_archive PROPERTIES OUTPUT_NAME flowfabric EXPORT_NAME static LINKER_LANGUAGE C)
add_library(flowfabric_static STATIC ${objects})
set_target_properties(flowfabric_static PROPERTIES OUTPUT_NAME flowfabric_parts)

add_library(flowfabric SHARED ${objects})
set_target_properties(flowfabric PROPERTIES VERSION ${PROJECT_VERSION} SOVERSION 0)
ff_exports(flowfabric)
add_library(flowfabric::static ALIAS flowfabric_archive) # as the installed package calls them
add_library(flowfabric::flowfabric ALIAS flowfabric)
foreach(library flowfabric flowfabric_archive flowfabric_static)
  target_include_directories(${library} PUBLIC
    $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include> $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
  target_link_libraries(${library} PRIVATE $<BUILD_INTERFACE:ff_options>)
endforeach()
foreach(library flowfabric_archive flowfabric_static)
  target_link_libraries(${library} PUBLIC PkgConfig::SQLITE PkgConfig::NETTLE Threads::Threads m)
endforeach()
target_link_libraries(flowfabric PRIVATE PkgConfig::SQLITE PkgConfig::NETTLE Threads::Threads m)

# ---- modules: with copies of their own of base and record, and a library that only they need ----
# The library finds them by FF_MODULE_DIR, beside itself, or where they are installed (base/module.h).
set(FF_MODULE_DIR ${CMAKE_INSTALL_LIBDIR}/flowfabric)
file(RELATIVE_PATH module_from_bin ${CMAKE_INSTALL_FULL_BINDIR} ${CMAKE_INSTALL_FULL_LIBDIR}/flowfabric)
set_source_files_properties(src/base/module.c PROPERTIES COMPILE_DEFINITIONS
  "FF_MODULE_INSTALLED=\"${CMAKE_INSTALL_FULL_LIBDIR}/flowfabric\";FF_MODULE_FROM_BIN=\"${module_from_bin}\"")
add_library(ff_inner STATIC $<TARGET_OBJECTS:ff_base> $<TARGET_OBJECTS:ff_record>)
if(PROJECT_IS_TOP_LEVEL)
  add_custom_target(modules)
endif()
# ff_module(NAME PACKAGE SOURCE…)
function(ff_module name package)
  add_library(ff_module_${name} MODULE ${ARGN})
  set_target_properties(ff_module_${name} PROPERTIES PREFIX "" OUTPUT_NAME flowfabric-${name}
    LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR})
  target_link_libraries(ff_module_${name} PRIVATE ff_inner ff_options PkgConfig::NETTLE Threads::Threads)
  ff_exports(ff_module_${name})
  if(PROJECT_IS_TOP_LEVEL)
    add_dependencies(modules ff_module_${name})
    install(TARGETS ff_module_${name} LIBRARY DESTINATION ${FF_MODULE_DIR} COMPONENT ${package})
  endif()
endfunction()

# TLS: our programs and the store of Valkey are linked with it, for others it is a module (base/net/tls.h).
if(SSL_FOUND)
  add_library(ff_tls OBJECT src/base/net/tls.c)
  target_link_libraries(ff_tls PUBLIC ff_options PkgConfig::SSL)
  ff_module(tls libflowfabric0 $<TARGET_OBJECTS:ff_tls>)
  target_link_libraries(ff_module_tls PRIVATE PkgConfig::SSL)
endif()

add_library(ff_store_shared OBJECT EXCLUDE_FROM_ALL src/store/answer.c src/store/format.c src/store/hints.c
  src/store/log_cursor.c src/store/mark_value.c src/store/pack.c src/store/recall.c src/store/recall_rows.c src/store/sql.c src/store/btree.c
  src/store/slab.c src/store/tree_cache.c)
target_link_libraries(ff_store_shared PRIVATE ff_options PkgConfig::NETTLE Threads::Threads)

# ff_store_module(NAME LIBRARY…), of src/store/NAME and what stores share: nothing when a library's target does not exist.
function(ff_store_module name)
  file(GLOB sources CONFIGURE_DEPENDS src/store/${name}/*.c)
  foreach(library ${ARGN})
    if(NOT TARGET ${library})
      message(STATUS "store module ${name}: ${library} is missing, not built")
      set(sources)
    endif()
  endforeach()
  if(NOT sources OR FF_FUZZ)
    return()
  endif()
  ff_module(${name} flowfabric-${name} ${sources})
  target_link_libraries(ff_module_${name} PRIVATE ff_store_shared ${ARGN})
endfunction()

include(cmake/embed.cmake)
ff_store_module(postgres PkgConfig::LIBPQ)
ff_store_module(valkey PkgConfig::HIREDIS ff_tls)
if(TARGET ff_module_valkey)
  target_include_directories(ff_module_valkey PRIVATE ${PROJECT_BINARY_DIR}/made)
endif()

if(NOT PROJECT_IS_TOP_LEVEL)
  return()
endif()

# ---- what the two programs have and the library has not; the commit is looked at by every build ----
set(commit ${PROJECT_BINARY_DIR}/made/commit.c)
add_custom_target(commit BYPRODUCTS ${commit} VERBATIM COMMENT ""
  COMMAND ${CMAKE_COMMAND} -DSOURCE=${PROJECT_SOURCE_DIR} -DOUT=${commit} -P ${PROJECT_SOURCE_DIR}/cmake/commit.cmake)
add_library(ff_program OBJECT ${commit} src/program/program.c)
target_link_libraries(ff_program PRIVATE ff_options PkgConfig::SQLITE)
add_dependencies(ff_program commit)

# ---- command line: public headers only; fuzzers use its readers ----
file(GLOB_RECURSE cli_sources CONFIGURE_DEPENDS src/cli/*.c)
file(GLOB bench_sources CONFIGURE_DEPENDS bench/*.c)
list(FILTER cli_sources EXCLUDE REGEX "/main.c$|/src/cli/bundled/")
add_library(ff_cli_parts STATIC ${cli_sources} ${bench_sources} src/base/os/posix/user.c)
target_include_directories(ff_cli_parts PRIVATE ${PROJECT_SOURCE_DIR})
target_link_libraries(ff_cli_parts PUBLIC flowfabric_static ff_options PkgConfig::YAML)
add_executable(ff src/cli/main.c)
target_link_libraries(ff PRIVATE ff_cli_parts ff_tls ff_program)
include(cmake/step_launcher.cmake)

# ---- ff-server: the library has the HTTP server, and src/daemon the program around it; tests link its parts ----
file(GLOB_RECURSE daemon_sources CONFIGURE_DEPENDS src/daemon/*.c)
list(FILTER daemon_sources EXCLUDE REGEX "/src/daemon/(main|await)\\.c$")
add_library(ff_server_parts STATIC ${daemon_sources})
target_link_libraries(ff_server_parts PUBLIC flowfabric_static ff_options)
add_executable(ff-server src/daemon/main.c src/daemon/await.c)
target_link_libraries(ff-server PRIVATE ff_server_parts ff_tls ff_program)
if(FF_STATIC) # `ff ff-server …`: both carry the same libraries, which are most of them
  add_library(ff_server_main OBJECT src/daemon/main.c src/daemon/await.c)
  target_compile_definitions(ff_server_main PRIVATE main=ff_server_main)
  set_source_files_properties(src/daemon/main.c PROPERTIES COMPILE_OPTIONS -Wno-missing-prototypes)
  target_link_libraries(ff_server_main PRIVATE ff_options)
  target_compile_definitions(ff PRIVATE FF_HAS_SERVER)
  target_link_libraries(ff PRIVATE ff_server_main ff_server_parts)
  include(cmake/static_sqlite.cmake)
  include(cmake/static_stores.cmake)
  include(cmake/static_notices.cmake)
endif()

if(FF_PRECOMPILE)
  target_precompile_headers(ff_op PRIVATE src/op/op.h)
  target_precompile_headers(ff_engine REUSE_FROM ff_op)
  target_precompile_headers(ff_cli_parts PRIVATE src/cli/cli.h)
endif()

ff_hot(ff_base ff_record ff_store)
ff_cold(ff_api ff_client ff_worker ff_open ff_cli_parts ff_server_parts)

if(FF_LTO AND NOT FF_LTO_PROGRAMS)
  foreach(program ff ff-server)
    target_link_libraries(${program} PRIVATE -fno-lto) # behind what ff_options says
  endforeach()
endif()

# A program per file that has a main; the other files of the folder are a library for all of them. Sets `programs`.
function(ff_programs folder)
  file(GLOB sources CONFIGURE_DEPENDS ${folder}/*.c)
  set(mains)
  set(shared)
  foreach(source ${sources})
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${source})
    file(STRINGS ${source} main REGEX "^int main\\(")
    if(main)
      list(APPEND mains ${source})
    else()
      list(APPEND shared ${source})
    endif()
  endforeach()
  if(shared)
    add_library(${folder}_parts STATIC ${shared})
    target_link_libraries(${folder}_parts PRIVATE flowfabric_static ff_options ${ARGN})
    list(PREPEND ARGN ${folder}_parts)
  endif()
  set(names)
  foreach(source ${mains})
    get_filename_component(name ${source} NAME_WE)
    add_executable(${name} ${source})
    target_link_libraries(${name} PRIVATE ${ARGN} flowfabric_static ff_options)
    list(APPEND names ${name})
  endforeach()
  ff_cold(${names})
  set(programs ${names} PARENT_SCOPE)
endfunction()

if(NOT FF_FUZZ)
  file(GLOB examples CONFIGURE_DEPENDS examples/*.c)
  foreach(example ${examples})
    get_filename_component(name ${example} NAME_WE)
    add_executable(${name} ${example})
    target_link_libraries(${name} PRIVATE flowfabric ff_options)
  endforeach()
endif()
# tests start servers and look into them: they want the client libraries
if((CMOCKA_FOUND AND LIBPQ_FOUND AND HIREDIS_FOUND) OR FF_FUZZ)
  if(FF_TESTS)
    add_subdirectory(test)
  else()
    add_subdirectory(test EXCLUDE_FROM_ALL)
  endif()
  add_dependencies(tests flowfabric_archive)
endif()

include(cmake/install.cmake)
