# Generates the operation table, field tables, access rules and reply shapes from the public headers (tool/opgen).
# Every target that links ff_options waits for them. The generator runs during the build, so it is compiled for the build
# machine, without the target's toolchain, flags or sanitizers.
if(CMAKE_CROSSCOMPILING)
  find_program(FF_BUILD_CC NAMES $ENV{CC_FOR_BUILD} cc gcc clang NO_CMAKE_FIND_ROOT_PATH REQUIRED
    DOC "the C compiler for programs that run during a cross build")
  set(opgen_compiler ${FF_BUILD_CC})
else()
  separate_arguments(opgen_compiler NATIVE_COMMAND "${CMAKE_C_COMPILER_ARG1}") # as in CC="ccache gcc"
  list(PREPEND opgen_compiler ${CMAKE_C_COMPILER})
endif()

set(made ${PROJECT_BINARY_DIR}/made)
set(opgen_folder ${PROJECT_SOURCE_DIR}/tool/opgen)
set(opgen ${made}/opgen)
if(CMAKE_HOST_WIN32)
  string(APPEND opgen .exe)
endif()
file(MAKE_DIRECTORY ${made})
file(GLOB opgen_sources CONFIGURE_DEPENDS ${opgen_folder}/*.c)
add_custom_command(OUTPUT ${opgen} DEPENDS ${opgen_sources} ${opgen_folder}/opgen.h VERBATIM
  COMMAND ${opgen_compiler} -std=c11 ${opgen_sources} -o ${opgen})

file(GLOB declarations CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/include/flowfabric/*.h)
list(APPEND declarations ${PROJECT_SOURCE_DIR}/src/op/args/worker.h)
if(FF_TEST_NEXT)
  list(APPEND declarations ${PROJECT_SOURCE_DIR}/src/op/next.h)
endif()
add_custom_command(OUTPUT ${made}/operations.stamp VERBATIM
  BYPRODUCTS ${made}/op_table.h ${made}/op_fields.h ${made}/op_access.h ${made}/op_shapes.h
             ${made}/op_routes.h
  DEPENDS ${opgen} ${declarations}
  COMMAND ${opgen} ${made} ${declarations}
  COMMAND ${CMAKE_COMMAND} -E touch ${made}/operations.stamp)
add_custom_target(ff_operations DEPENDS ${made}/operations.stamp)
add_dependencies(ff_options ff_operations)
target_include_directories(ff_options INTERFACE ${made})
