# The static `ff` contains the SQLite of tool/fetch-sqlite. Debian's versions have the WAL-reset bug, which can corrupt a
# file that another process checkpoints or writes. The system's header still applies, because SQLite's ABI is stable.
set(sqlite_source ${PROJECT_SOURCE_DIR}/build/sqlite/sqlite3.c)
execute_process(COMMAND ${PROJECT_SOURCE_DIR}/tool/fetch-sqlite RESULT_VARIABLE fetch_status)
if(NOT fetch_status EQUAL 0) # without cargo or a network; ./dev dist has failed earlier
  if(SQLITE_VERSION VERSION_LESS 3.51.3)
    message(WARNING "tool/fetch-sqlite failed, so this ff contains SQLite ${SQLITE_VERSION}, with the WAL-reset bug")
  endif()
  return()
endif()

# The linker takes nothing from the system's archive, because this object already defines every symbol.
add_library(ff_sqlite OBJECT ${sqlite_source})
target_compile_definitions(ff_sqlite PRIVATE SQLITE_ENABLE_FTS5 SQLITE_USE_URI SQLITE_OMIT_LOAD_EXTENSION
  SQLITE_MAX_VARIABLE_NUMBER=250000 SQLITE_SECURE_DELETE HAVE_FDATASYNC HAVE_USLEEP)
target_compile_options(ff_sqlite PRIVATE -w -fstack-protector-strong)
target_link_libraries(ff PRIVATE ff_sqlite)
