# ff-step (src/cli/step/launcher.c). Its sources also have code that needs the engine, which the linker must discard.
# Instrumented builds can't discard that code, and use ff for steps.
if(FF_STATIC OR FF_SANITIZE OR FF_COVERAGE OR FF_FUZZ)
  return()
endif()

file(RELATIVE_PATH bin_from_launcher ${CMAKE_INSTALL_FULL_LIBDIR}/flowfabric ${CMAKE_INSTALL_FULL_BINDIR})
set(sources ${cli_sources})
list(FILTER sources INCLUDE REGEX
  "/(step/(launcher|leftovers|step)|task/(client|message)|child/(child|descendants|guard|shield|signals)|args|fail|help|hide|values|text|style|out)\\.c$")
add_executable(ff-step ${sources})
target_compile_definitions(ff-step PRIVATE "FF_BIN_FROM_LAUNCHER=\"${bin_from_launcher}\"")
target_compile_options(ff-step PRIVATE -ffunction-sections -fdata-sections)
target_link_libraries(ff-step PRIVATE -Wl,--gc-sections,--as-needed ff_inner ff_options PkgConfig::NETTLE Threads::Threads m)
add_dependencies(ff-step ff_operations)
add_dependencies(ff ff-step)
install(TARGETS ff-step RUNTIME DESTINATION ${FF_MODULE_DIR} COMPONENT flowfabric)
set_source_files_properties(src/cli/task/server.c PROPERTIES COMPILE_DEFINITIONS
  "FF_LAUNCHER_FROM_BIN=\"${module_from_bin}\"")
