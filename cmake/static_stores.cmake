# The static `ff` cannot load modules, so the PostgreSQL and Valkey stores are linked into it with their client libraries.
# A store whose static libraries are missing is left out with a warning. tool/fetch-libpq provides those of PostgreSQL.
set(FF_LIBPQ_DIR ${PROJECT_SOURCE_DIR}/build/libpq-${CMAKE_SYSTEM_PROCESSOR} CACHE PATH "static libraries of libpq")

add_library(ff_linked_stores OBJECT src/store/linked/stores.c src/store/linked/name_services.c
  src/store/hints.c src/store/recall.c src/store/recall_rows.c src/store/tree_cache.c)
target_link_libraries(ff_linked_stores PRIVATE ff_options)
target_link_libraries(ff PRIVATE ff_linked_stores)

# ff_link_store(NAME PACKAGE LIBRARY…): PACKAGE is the prefix of pkg_check_modules, for the headers.
function(ff_link_store name package)
  set(archives)
  foreach(library ${ARGN})
    find_library(FF_ARCHIVE_${library} lib${library}.a PATHS ${FF_LIBPQ_DIR} NO_DEFAULT_PATH NO_CMAKE_FIND_ROOT_PATH NO_CACHE)
    find_library(FF_ARCHIVE_${library} lib${library}.a HINTS ${${package}_LIBRARY_DIRS} NO_CACHE) # unless it was found
    if(NOT FF_ARCHIVE_${library} OR NOT ${package}_FOUND)
      message(WARNING "lib${library}.a or its headers are missing, so this ff has no ${name} store")
      return()
    endif()
    list(APPEND archives ${FF_ARCHIVE_${library}})
  endforeach()
  file(GLOB sources CONFIGURE_DEPENDS src/store/${name}/*.c)
  add_library(ff_linked_${name} OBJECT ${sources})
  target_compile_definitions(ff_linked_${name} PRIVATE ff_store_module=ff_store_${name})
  target_include_directories(ff_linked_${name} PRIVATE ${PROJECT_BINARY_DIR}/made ${${package}_INCLUDE_DIRS})
  target_link_libraries(ff_linked_${name} PRIVATE ff_options)
  target_compile_definitions(ff_linked_stores PRIVATE FF_LINKS_${name})
  target_link_libraries(ff PRIVATE ff_linked_${name} ${archives})
endfunction()

ff_link_store(postgres LIBPQ pq pgcommon_shlib pgport_shlib)
ff_link_store(valkey HIREDIS hiredis)
if(TARGET ff_linked_postgres)
  target_sources(ff_linked_postgres PRIVATE src/store/linked/without_kerberos.c)
endif()
