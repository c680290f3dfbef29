# Compiling with sanitizers takes about as long as running the tests, so the presets optimize with -Og only.
# These functions adjust that for a target. They do nothing in other builds.

# ff_hot(TARGET…): the tests spend most of their time in this code.
function(ff_hot)
  if(FF_SANITIZE AND CMAKE_BUILD_TYPE STREQUAL "Debug" AND CMAKE_C_FLAGS_DEBUG MATCHES "-Og")
    set_property(TARGET ${ARGN} APPEND PROPERTY COMPILE_OPTIONS -O1)
  endif()
endfunction()

# ff_cold(TARGET…): AddressSanitizer calls its checks instead of inlining them, which compiles faster and runs slower.
function(ff_cold)
  if(FF_SANITIZE MATCHES "address" AND CMAKE_C_COMPILER_ID STREQUAL "GNU")
    set_property(TARGET ${ARGN} APPEND PROPERTY COMPILE_OPTIONS --param=asan-instrumentation-with-call-threshold=0)
  endif()
endfunction()
