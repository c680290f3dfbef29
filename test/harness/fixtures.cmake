# Builds that tests share. CTest finishes a fixture first, so its time doesn't count toward a test's timeout.
file(GLOB recorded_archives CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR}/released released/*/*.tar.gz)
list(TRANSFORM recorded_archives REPLACE "/.*" "" OUTPUT_VARIABLE recorded_releases)
list(REMOVE_DUPLICATES recorded_releases)
set(fixture_names typescript go console previous ${recorded_releases})

# ff_fixture(NAME COMMAND…)
function(ff_fixture name)
  add_test(NAME fixture/${name} COMMAND cpu_time ${ARGN})
  set_tests_properties(fixture/${name} PROPERTIES FIXTURES_SETUP ${name} LABELS fixture TIMEOUT 7200 COST 10000
    PROCESSORS 3 ENVIRONMENT "${environment}" SKIP_RETURN_CODE 77)
endfunction()

ff_fixture(typescript ${CMAKE_CURRENT_SOURCE_DIR}/typescript/run.sh ${CMAKE_BINARY_DIR}/typescript build)
ff_fixture(go ${CMAKE_CURRENT_SOURCE_DIR}/go/run.sh ${CMAKE_BINARY_DIR}/go build)
ff_fixture(console sh ${CMAKE_CURRENT_SOURCE_DIR}/console/install.sh ${CMAKE_BINARY_DIR}/console)
ff_fixture(previous ${CMAKE_SOURCE_DIR}/tool/previous-release)
foreach(release ${recorded_releases})
  ff_fixture(${release} ${CMAKE_SOURCE_DIR}/tool/previous-release ${release})
endforeach()

# ff_find_release_fixtures(COMMAND…): if the command's script uses tool/previous-release, adds the releases that the
# script or its arguments name to `fixtures`. Other needs are rows of tiers.txt.
function(ff_find_release_fixtures)
  if(NOT "${ARGN}" MATCHES "(^|;)(/[^;]*\\.py)(;|$)")
    return()
  endif()
  file(READ ${CMAKE_MATCH_2} script)
  if(script MATCHES "previous[-_]release")
    foreach(release ${recorded_releases})
      if(release IN_LIST ARGN OR script MATCHES "[\"']${release}[\"']")
        list(APPEND fixtures ${release})
      endif()
    endforeach()
    set(fixtures ${fixtures} PARENT_SCOPE)
  endif()
endfunction()
