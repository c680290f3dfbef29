# Tests, small to large. Folders: unit, store, sim, crash hold programs (one per file with a main; the other files of the folder
# are a library for them); script holds transcripts; e2e shell scripts; fuzz targets. A folder's name is its tests' label; a program that
# starts threads also gets the label `threads`: those run under ThreadSanitizer too.
file(GLOB lib_sources CONFIGURE_DEPENDS lib/*.c)
if(NOT (LIBPQ_FOUND AND HIREDIS_FOUND)) # fuzzers alone
  list(FILTER lib_sources EXCLUDE REGEX "/(cluster|stores)\\.c")
endif()
set(test_libraries PkgConfig::SQLITE)
if(lib_sources)
  # What test/lib looks into a Valkey store with.
  add_library(ff_test STATIC ${lib_sources} ${CMAKE_SOURCE_DIR}/src/store/valkey/row.c
    ${CMAKE_SOURCE_DIR}/src/store/valkey/url.c)
  target_link_libraries(ff_test PUBLIC ff_server_parts flowfabric_static ff_options PkgConfig::SQLITE)
  if(LIBPQ_FOUND AND HIREDIS_FOUND)
    target_link_libraries(ff_test PUBLIC PkgConfig::LIBPQ PkgConfig::HIREDIS)
  endif()
  target_compile_definitions(ff_test PRIVATE "FF_MODULES_BUILT=\"${CMAKE_BINARY_DIR}\"")
  list(PREPEND test_libraries ff_test)
endif()
if(FF_LTO)
  list(APPEND test_libraries -fno-lto) # behind ff_options: a test is linked at once, not optimised once more as a whole
endif()
include_directories(${CMAKE_SOURCE_DIR})
add_custom_target(tests)
add_custom_target(threads) # what has the label `threads`: all that ./dev tsan builds
add_executable(cpu_time harness/cpu_time.c)
add_dependencies(modules cpu_time) # every test needs both
add_dependencies(ff_test cpu_time)
add_dependencies(tests modules)
add_dependencies(threads modules)

set(environment
  "SOURCE_DIR=${CMAKE_SOURCE_DIR}"
  "FF_MODULE_DIR=${CMAKE_BINARY_DIR}"
  "PYTHONPATH=${CMAKE_CURRENT_SOURCE_DIR}"
  "ASAN_OPTIONS=detect_leaks=1:strict_string_checks=1:detect_stack_use_after_return=1:quarantine_size_mb=32"
  "PYTEST_ADDOPTS=-rfEs"
  "UBSAN_OPTIONS=print_stacktrace=1"
  "TSAN_OPTIONS=halt_on_error=1:second_deadlock_stack=1")
if(TARGET ff)
  list(APPEND environment "FF=$<TARGET_FILE:ff>" "FFSERVER=$<TARGET_FILE:ff-server>")
  add_dependencies(tests ff ff-server)
endif()

include(harness/register.cmake)

function(ff_test_folder folder)
  ff_programs(${folder} ${test_libraries} PkgConfig::CMOCKA)
  add_custom_target(tests-${folder} DEPENDS ${programs})
  foreach(name ${programs})
    set(labels ${folder})
    file(STRINGS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/${name}.c threads REGEX "pthread_create\\(|background_stop\\(")
    # Not where the thread is a false server or client, nor where children have threads: ThreadSanitizer lets nobody fork those.
    if(threads AND NOT name MATCHES "^(engines|test_(fork|postgres_faults|postgres_setups|redo|servers|slow_clients|transfer|valkey_cluster|valkey_setups))$")
      list(APPEND labels threads)
      add_dependencies(threads ${name})
    endif()
    file(STRINGS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/${name}.c tiers REGEX "getenv\\(\"FF_SOAK")
    if(tiers)
      list(APPEND labels long)
    endif()
    file(STRINGS ${CMAKE_CURRENT_SOURCE_DIR}/${folder}/${name}.c stops_timers REGEX "test/lib/timers.h")
    if(stops_timers)
      target_link_options(${name} PRIVATE -Wl,--wrap=engine_now,--wrap=park_wait)
    endif()
    ff_test(${folder}/${name} "${labels}" ${name})
    add_dependencies(tests ${name})
  endforeach()
endfunction()

if(NOT FF_FUZZ)
  ff_test_folder(unit)
  if(TARGET test_run_worker)
    target_link_libraries(test_run_worker PRIVATE ff_cli_parts)
  endif()
  ff_test_folder(store)
  if(TARGET test_power_histories)
    target_link_options(test_power_histories PRIVATE -Wl,--wrap=fsync,--wrap=link)
  endif()
  if(TARGET test_hints_fork)
    target_sources(test_hints_fork PRIVATE ${CMAKE_SOURCE_DIR}/src/store/hints.c) # a part of the modules
  endif()
  ff_test_folder(sim)
  ff_test_folder(crash)
  if(TARGET crash)
    foreach(store postgres valkey redis)
      ff_test(crash/on_${store} servers crash --store ${store})
    endforeach()
  endif()
  if(TARGET engines) # needs a store that several processes share
    set_property(TEST crash/engines APPEND PROPERTY LABELS servers)
  endif()
  if(TARGET subscription_audit)
    ff_test(store/subscription_audit_on_servers servers subscription_audit --servers)
  endif()
  if(TARGET differential)
    add_dependencies(tests-sim modules)
    ff_test(sim/differential_on_servers "sim;servers" differential --servers)
    ff_test(sim/differential_on_engines "sim;servers" differential --engines --count 20)
  endif()
  if(TARGET test_dag)
    ff_test(unit/test_dag_on_servers servers test_dag --servers)
  endif()
  if(TARGET sim)
    set_target_properties(sim PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
  endif()

  ff_programs(script ${test_libraries} PkgConfig::CMOCKA)
  if(TARGET run_scripts)
    ff_test_tool(run_scripts) # for docs/test
    foreach(module tls postgres valkey) # loaded while it runs, not linked
      if(TARGET ff_module_${module})
        add_dependencies(run_scripts ff_module_${module})
      endif()
    endforeach()
    file(GLOB scripts CONFIGURE_DEPENDS script/*.ff)
    foreach(script ${scripts})
      get_filename_component(name ${script} NAME_WE)
      ff_test(script/${name} script run_scripts ${script})
    endforeach()
    ff_test(shards/scripts script run_scripts --shards ${CMAKE_CURRENT_SOURCE_DIR}/script)
    ff_test(shards/permits script
      run_scripts --shards ${CMAKE_CURRENT_SOURCE_DIR}/script/shards)
    set(over_tls smoke claim_wait create_executions_bytes list_executions signal stream tail worker)
    list(TRANSFORM over_tls REPLACE "(.+)" "${CMAKE_CURRENT_SOURCE_DIR}/script/\\1.ff")
    ff_test(script/over_tls script run_scripts --tls ${over_tls})
    foreach(part 0 1 2 3)
      ff_test(script/on_servers_${part} servers
        run_scripts --servers ${part}/4 ${CMAKE_CURRENT_SOURCE_DIR}/script)
    endforeach()
  endif()

  if(TARGET ff)
    file(GLOB scripts CONFIGURE_DEPENDS e2e/*.sh e2e/*/*.sh)
    foreach(script ${scripts})
      get_filename_component(name ${script} NAME_WE)
      file(STRINGS ${script} bash LIMIT_COUNT 1 REGEX "^#!.*bash")
      if(bash)
        ff_test(e2e/${name} e2e bash ${script})
      else()
        ff_test(e2e/${name} e2e sh ${script})
      endif()
    endforeach()
    file(GLOB python_scripts CONFIGURE_DEPENDS e2e/*.py e2e/*/*.py)
    list(FILTER python_scripts EXCLUDE REGEX "/e2e/support/")
    foreach(script ${python_scripts})
      get_filename_component(name ${script} NAME_WE)
      string(REGEX REPLACE "py$" sh starter ${script})
      if(NOT starter IN_LIST scripts)
        ff_test(e2e/${name} e2e python3 -B ${script})
        set_property(TEST e2e/${name} APPEND PROPERTY ENVIRONMENT
          "PYTHONPATH=${CMAKE_CURRENT_SOURCE_DIR}:${CMAKE_SOURCE_DIR}/bench:${CMAKE_SOURCE_DIR}/sdk/python")
      endif()
    endforeach()
    ff_test(e2e/rival_retries_large e2e env PYTHONPATH=${CMAKE_CURRENT_SOURCE_DIR}
      python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/e2e/recovery/rival_retries.py 10000)
    set_property(TEST e2e/limited_teams e2e/limited_tokens APPEND PROPERTY ENVIRONMENT FF_DEV_MODE=1)
    file(GLOB examples CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/examples/*.c)
    foreach(example ${examples})
      get_filename_component(name ${example} NAME_WE)
      file(STRINGS ${example} checks_itself REGEX "#include \"example.h\"")
      if(checks_itself)
        ff_test(examples/${name} e2e sh ${CMAKE_CURRENT_SOURCE_DIR}/example.sh ${name})
      endif()
      ff_test_tool(${name})
    endforeach()
    set_property(TEST e2e/step_kills APPEND PROPERTY LABELS crash) # it has a long tier
    set_property(TEST e2e/little_memory e2e/many_schedules e2e/old_snapshots e2e/published_events e2e/requests
      e2e/run_keys e2e/run_stream e2e/shared_limits e2e/step_lifecycle e2e/worker_protocol APPEND PROPERTY LABELS long)
  endif()

  ff_test(dist/install e2e ${CMAKE_CURRENT_SOURCE_DIR}/dist/run.sh)
  ff_test(dist/git_url e2e ${CMAKE_CURRENT_SOURCE_DIR}/dist/git_url.sh)
  set_tests_properties(dist/install dist/git_url PROPERTIES RESOURCE_LOCK static_build) # the second one uses ccache
  ff_test(dist/workflows e2e ${CMAKE_CURRENT_SOURCE_DIR}/dist/workflows.sh)
  ff_test(musl e2e ${CMAKE_SOURCE_DIR}/tool/check-musl)
  ff_test(headers unit sh ${CMAKE_SOURCE_DIR}/tool/check-headers ${CMAKE_SOURCE_DIR}/include)
endif()

# ---- the examples of the manual ----
if(TARGET ff)
  file(GLOB pages CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/doc/*.md ${CMAKE_SOURCE_DIR}/doc/guides/*.md
    ${CMAKE_SOURCE_DIR}/doc/reference/*.md ${CMAKE_SOURCE_DIR}/doc/internals/*.md ${CMAKE_SOURCE_DIR}/*.md
    ${CMAKE_SOURCE_DIR}/test/README.md ${CMAKE_SOURCE_DIR}/sdk/*/README.md)
  foreach(page ${pages})
    file(STRINGS ${page} examples REGEX "^```(sh|console|sql|redis|python)")
    file(STRINGS ${page} installs REGEX "^pip install ") # test/integrations runs these pages
    if(examples AND NOT installs)
      get_filename_component(name ${page} NAME_WE)
      get_filename_component(folder ${page} DIRECTORY)
      if(name STREQUAL "README" AND NOT folder STREQUAL CMAKE_SOURCE_DIR)
        file(RELATIVE_PATH name ${CMAKE_SOURCE_DIR} ${folder})
        string(REPLACE / - name ${name})
      endif()
      ff_test(docs/${name} e2e ${CMAKE_CURRENT_SOURCE_DIR}/docs/examples.py ${page})
    endif()
  endforeach()
  foreach(name ff ff-run)
    ff_test(docs/man_${name} e2e ${CMAKE_CURRENT_SOURCE_DIR}/docs/examples.py ${CMAKE_SOURCE_DIR}/doc/man/${name}.1)
  endforeach()
  ff_test(docs/links e2e ${CMAKE_CURRENT_SOURCE_DIR}/docs/links.py)
  ff_test(docs/website e2e sh ${CMAKE_CURRENT_SOURCE_DIR}/docs/website.sh)
  ff_test(docs/claims e2e ${CMAKE_CURRENT_SOURCE_DIR}/docs/claims.py)
  ff_test(docs/self_test e2e ${CMAKE_CURRENT_SOURCE_DIR}/docs/self_test.py)
  ff_test(docs/mentions e2e ${CMAKE_CURRENT_SOURCE_DIR}/docs/mentions.py)
  ff_test(docs/help e2e ${CMAKE_CURRENT_SOURCE_DIR}/docs/examples.py help)
endif()

# ---- the Python package, and the scenarios for those of any language, on the server of this build ----
if(TARGET ff)
  file(GLOB files CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/sdk/python/tests/test_*.py)
  foreach(file ${files})
    file(STRINGS ${file} needs_libraries REGEX "^([a-z0-9_]+ = )?pytest.importorskip")
    if(needs_libraries) # sdk/python_libraries runs it
      list(REMOVE_ITEM files ${file})
    endif()
  endforeach()
  # A part is one file, or the remaining files whose subjects start with these letters.
  set(python_tests databases large_values package step_limits a-c d-k l-s t-z)
  foreach(part ${python_tests})
    string(REGEX REPLACE "^(.-.)$" "[\\1][^/]*" subject ${part})
    set(chosen ${files})
    list(FILTER chosen INCLUDE REGEX "/test_${subject}\\.py$")
    list(REMOVE_ITEM files ${chosen})
    ff_test(sdk/python/${part} e2e python3 -m pytest -q -p no:cacheprovider -o faulthandler_timeout=300 ${chosen})
  endforeach()
  if(files)
    message(FATAL_ERROR "No part of sdk/python runs ${files}. Start the subject with a lower-case letter.")
  endif()
  list(TRANSFORM python_tests PREPEND sdk/python/)
  ff_test(examples/go_worker e2e ${CMAKE_CURRENT_SOURCE_DIR}/go_worker.sh)
  ff_test(sdk/python_libraries e2e python3 ${CMAKE_SOURCE_DIR}/sdk/python/tests/libraries.py)
  ff_test(sdk/python_exactly_once e2e python3 ${CMAKE_SOURCE_DIR}/sdk/python/tests/libraries.py test_exactly_once.py)
  ff_test(sdk/conformance e2e python3 ${CMAKE_SOURCE_DIR}/sdk/conformance/run.py
    python3 ${CMAKE_SOURCE_DIR}/sdk/conformance/async_driver.py -- python3 ${CMAKE_SOURCE_DIR}/sdk/conformance/driver.py)
  if(FF_PURITY)
    ff_test(portable/sdk/conformance portable python3 -B ${CMAKE_SOURCE_DIR}/sdk/conformance/run.py
      --name "^(steps|lost|signals|cancelled|.* killed between)" python3 -B ${CMAKE_SOURCE_DIR}/sdk/conformance/driver.py)
    set_property(TEST portable/sdk/conformance APPEND PROPERTY ENVIRONMENT FF_OS_BACKEND=portable
      "PYTHONPATH=${CMAKE_SOURCE_DIR}/sdk/python" "FLOWFABRIC_SERVER=$<TARGET_FILE:ff-server>")
  endif()
  ff_test(sdk/event_scenarios e2e python3 ${CMAKE_SOURCE_DIR}/sdk/conformance/run.py --file event_scenarios.json
    python3 ${CMAKE_SOURCE_DIR}/sdk/conformance/async_driver.py -- python3 ${CMAKE_SOURCE_DIR}/sdk/conformance/driver.py)
  ff_test(sdk/worker_rules e2e python3 ${CMAKE_SOURCE_DIR}/sdk/conformance/worker_rules.py
    python3 ${CMAKE_SOURCE_DIR}/sdk/conformance/rules_driver.py)
  list(APPEND python_tests sdk/event_scenarios sdk/worker_rules)
  set(random_programs 120)
  set(program_driver python3 ${CMAKE_SOURCE_DIR}/sdk/conformance/program_driver.py)
  ff_test(sdk/random_programs e2e python3 ${CMAKE_SOURCE_DIR}/sdk/conformance/random_programs.py
    --count ${random_programs} ${program_driver} -- ${program_driver})
  set(sharded_scenarios "^(steps|lost|server killed between|webhooks|receive in)")
  math(EXPR sharded_programs "${random_programs} / 6")
  ff_test(sdk/scenarios_on_shards e2e env CONFORMANCE_SHARDS=3 python3 ${CMAKE_SOURCE_DIR}/sdk/conformance/run.py
    --name ${sharded_scenarios} python3 ${CMAKE_SOURCE_DIR}/sdk/conformance/driver.py)
  ff_test(sdk/all_scenarios_on_shards e2e env CONFORMANCE_SHARDS=3 python3 ${CMAKE_SOURCE_DIR}/sdk/conformance/run.py
    python3 ${CMAKE_SOURCE_DIR}/sdk/conformance/driver.py)
  ff_test(sdk/programs_on_shards e2e env CONFORMANCE_SHARDS=3
    python3 ${CMAKE_SOURCE_DIR}/sdk/conformance/random_programs.py --count ${sharded_programs} ${program_driver})
  list(APPEND python_tests sdk/scenarios_on_shards sdk/all_scenarios_on_shards sdk/programs_on_shards)
  set(sagas 80)
  set(recovery_sagas 45)
  set(saga_driver python3 ${CMAKE_SOURCE_DIR}/sdk/conformance/saga_driver.py)
  ff_test(sdk/sagas e2e python3 ${CMAKE_SOURCE_DIR}/sdk/conformance/saga_programs.py --count ${sagas} ${saga_driver})
  ff_test(sdk/saga_recovery e2e
    python3 ${CMAKE_SOURCE_DIR}/sdk/conformance/recovery_programs.py --count ${recovery_sagas} ${saga_driver})
  ff_test(sdk/behavior_tables e2e python3 ${CMAKE_SOURCE_DIR}/sdk/conformance/behavior_tables.py ${saga_driver})
  ff_test(sdk/default_rules "e2e;long" python3 ${CMAKE_SOURCE_DIR}/sdk/conformance/default_rules.py ${saga_driver})
  list(APPEND python_tests sdk/default_rules)
  set_property(TEST sdk/random_programs sdk/sagas sdk/saga_recovery sdk/behavior_tables ${python_tests} sdk/python_libraries
    sdk/python_exactly_once sdk/conformance APPEND PROPERTY ENVIRONMENT
    "PYTHONPATH=${CMAKE_SOURCE_DIR}/sdk/python" "PYTHONDONTWRITEBYTECODE=1" "FLOWFABRIC_SERVER=$<TARGET_FILE:ff-server>")
endif()

# ---- the integrations, each installed from a wheel into an empty virtualenv ----
if(TARGET ff)
  file(GLOB integrations CONFIGURE_DEPENDS integrations/test_*.py)
  foreach(file ${integrations})
    string(REGEX REPLACE ".*/test_(.*)\\.py" "integrations/\\1" name ${file})
    ff_test(${name} e2e python3 -B -m pytest -q -p no:cacheprovider -k "not wagtail and not more_random" ${file})
  endforeach()
  ff_test(integrations/wagtail e2e python3 -B -m pytest -q -p no:cacheprovider -k wagtail
    ${CMAKE_CURRENT_SOURCE_DIR}/integrations/test_django.py)
endif()

# ---- the Helm chart and the Compose files; these tests install their tools from conda-forge ----
if(TARGET ff)
  foreach(name chart compose)
    ff_test(containers/${name} e2e python3 -B -m containers.${name})
  endforeach()
endif()

# ---- the rows of the migration guide, on the original libraries and on FlowFabric ----
if(TARGET ff)
  ff_test(migration/rows e2e ${CMAKE_CURRENT_SOURCE_DIR}/migration/rows.py)
  foreach(library celery bullmq river)
    ff_test(migration/${library} e2e python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/migration/run.py ${library})
  endforeach()
endif()

# ---- values just below, at and just above each limit, through every client ----
if(TARGET ff)
  add_executable(c_client boundaries/c_client.c)
  target_link_libraries(c_client PRIVATE flowfabric_static ff_options)
  ff_test_tool(c_client)
  # boundary_test(NAME SCRIPT ARGS…)
  function(boundary_test name script)
    ff_test(boundaries/${name} "e2e;long" python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/boundaries/${script} ${ARGN})
    set_property(TEST boundaries/${name} APPEND PROPERTY ENVIRONMENT "FF_C_CLIENT=$<TARGET_FILE:c_client>"
      "PYTHONPATH=${CMAKE_SOURCE_DIR}/sdk/python:${CMAKE_CURRENT_SOURCE_DIR}" "FLOWFABRIC_SERVER=$<TARGET_FILE:ff-server>")
  endfunction()
  foreach(client py py_async py_file py_async_file shell c c_file runs ops)
    boundary_test(${client} run.py ${client})
    if(NOT client MATCHES "^py.*_file$")
      boundary_test(${client}_postgres run.py ${client}@postgres)
      boundary_test(${client}_valkey run.py ${client}@valkey)
    endif()
  endforeach()
  boundary_test(sql run.py sql)
  boundary_test(batches batches.py sqlite)
  boundary_test(sql_batches batches.py postgres sql_all_tags sql_submissions callers_of_one_run)
  boundary_test(connections connections.py configured)
  boundary_test(scanners scanners.py $<TARGET_FILE:run_scripts>)
  boundary_test(batches_postgres batches.py postgres)
  boundary_test(batches_valkey batches.py valkey)
  boundary_test(default_streams connections.py default_streams)
  boundary_test(default_connections connections.py default_connections)
  boundary_test(scanners_on_servers scanners.py $<TARGET_FILE:run_scripts> --servers)
endif()

# ---- URLs, settings and text files, which every program reads in the same way ----
if(TARGET ff)
  add_executable(c_submit connecting/submit.c)
  target_link_libraries(c_submit PRIVATE flowfabric ff_options)
  ff_test_tool(c_submit)
  foreach(name store_urls text_files)
    ff_test(connecting/${name} e2e python3 -B -m connecting.${name})
    set_property(TEST connecting/${name} APPEND PROPERTY ENVIRONMENT "FF_C_SUBMIT=$<TARGET_FILE:c_submit>"
      "PYTHONPATH=${CMAKE_SOURCE_DIR}/sdk/python:${CMAKE_CURRENT_SOURCE_DIR}")
  endforeach()
endif()

# ---- tasks in C; sdk/conformance/README.md lists the scenarios and rules that C omits ----
if(TARGET ff)
  set(conformance ${CMAKE_SOURCE_DIR}/sdk/conformance)
  add_executable(c_driver ${conformance}/driver.c)
  add_executable(c_shop c_tasks/shop.c)
  target_link_libraries(c_driver PRIVATE flowfabric_static ff_options)
  target_link_libraries(c_shop PRIVATE flowfabric ff_options)
  ff_test_tool(c_driver c_shop)
  # c_task_test(NAME PYTHON_ARGS…)
  function(c_task_test name)
    ff_test(c/${name} e2e python3 -B ${ARGN})
    set_property(TEST c/${name} APPEND PROPERTY ENVIRONMENT "FF_C_SHOP=$<TARGET_FILE:c_shop>"
      "PYTHONPATH=${CMAKE_SOURCE_DIR}/sdk/python:${CMAKE_CURRENT_SOURCE_DIR}" "FLOWFABRIC_SERVER=$<TARGET_FILE:ff-server>")
  endfunction()
  set(c_omits "values and requests|receive ")
  set(c_outages "restarted while|faults, seed [23]")
  c_task_test(scenarios ${conformance}/run.py --name "^(?!${c_omits}|.*(${c_outages}))" $<TARGET_FILE:c_driver>)
  c_task_test(outage_scenarios ${conformance}/run.py --name ${c_outages} $<TARGET_FILE:c_driver>)
  c_task_test(mixed_scenarios ${conformance}/run.py --limited --name "^worker killed|without a lane"
    $<TARGET_FILE:c_driver> -- python3 -B ${conformance}/driver.py)
  c_task_test(worker_rules ${conformance}/worker_rules.py
    --name "^(lone_stopping|stopping_worker_starts_no_step|run_replays_if|one_crash|poison_run)" $<TARGET_FILE:c_driver>)
  c_task_test(families -m c_tasks.families)
  c_task_test(takeover -m c_tasks.takeover)
  foreach(store sqlite postgres valkey http)
    c_task_test(saga_${store} -m c_tasks.saga ${store})
  endforeach()
endif()

# ---- the TypeScript SDK; its conformance tests alternate between a Node and a Python worker ----
if(TARGET ff)
  set(typescript ${CMAKE_CURRENT_SOURCE_DIR}/typescript/run.sh ${CMAKE_BINARY_DIR}/typescript)
  foreach(part lint tests scenarios client_scenarios counts store_urls package stacks nextjs frameworks orms ai-releases docs)
    ff_test(typescript/${part} e2e ${typescript} ${part})
  endforeach()
  # CI runs only this part on the debug build, so it borrows the compiled SDK of the other parts.
  ff_test(typescript/loopback e2e
    ${CMAKE_CURRENT_SOURCE_DIR}/typescript/run.sh ${CMAKE_SOURCE_DIR}/build/optimized/typescript loopback)
  ff_test(typescript/programs e2e ${typescript} programs --count ${random_programs})
  ff_test(typescript/event_scenarios e2e ${typescript} scenarios --file event_scenarios.json)
  ff_test(typescript/sagas e2e ${typescript} sagas --count ${sagas})
  ff_test(typescript/saga_recovery e2e ${typescript} saga_recovery --count ${recovery_sagas})
  ff_test(typescript/behavior_tables e2e ${typescript} behavior_tables)
  ff_test(typescript/default_rules "e2e;long" ${typescript} default_rules)
  ff_test(typescript/worker_rules e2e ${typescript} worker_rules)
endif()

# ---- the Go SDK; its scenarios and programs alternate between Go, Python and Node workers ----
if(TARGET ff)
  set(go ${CMAKE_CURRENT_SOURCE_DIR}/go/run.sh ${CMAKE_BINARY_DIR}/go)
  set(go_programs 80)
  set(go_sagas 30)
  set(go_recovery_sagas 25)
  set(go_scenarios "^(?!Valkey|.*seed [23]|server killed while|.*a killed server|1,000)")
  foreach(part tests integration behavior_tables rules counts store_urls install)
    ff_test(go/${part} e2e ${go} ${part})
  endforeach()
  ff_test(go/default_rules "e2e;long" ${go} default_rules)
  ff_test(go/lint "e2e;long" ${go} lint)
  ff_test(go/scenarios e2e ${go} scenarios --name ${go_scenarios})
  ff_test(go/all_scenarios e2e ${go} scenarios)
  ff_test(go/programs e2e ${go} programs --count ${go_programs})
  math(EXPR mixed_programs "${go_programs} / 4")
  ff_test(go/mixed_programs e2e ${go} mixed_programs --count ${mixed_programs})
  ff_test(go/sagas e2e ${go} sagas --count ${go_sagas})
  ff_test(go/saga_recovery e2e ${go} saga_recovery --count ${go_recovery_sagas})
  ff_test(encryption/sdks e2e ${CMAKE_CURRENT_SOURCE_DIR}/encryption/run.sh ${CMAKE_BINARY_DIR})
endif()

# ---- random histories through every route, checked against a model of the documentation ----
if(TARGET ff)
  add_executable(model_server model/model_server.c ../src/daemon/main.c ../src/daemon/await.c)
  target_link_libraries(model_server PRIVATE ff_server_parts ff_tls ff_program ff_options -fno-lto
    -Wl,--wrap=store_open,--wrap=ff_open)
  ff_test_tool(model_server)
  set(histories postgres=16 valkey=9 sqlite=11 shards=7)
  ff_test(model e2e ${CMAKE_CURRENT_SOURCE_DIR}/model/run.sh ${CMAKE_BINARY_DIR} ${histories} --pairs)
  ff_test(engines/model e2e ${CMAKE_CURRENT_SOURCE_DIR}/model/run.sh ${CMAKE_BINARY_DIR} engines=10)
  set(outage env PYTHONPATH=${CMAKE_SOURCE_DIR}/sdk/python:${CMAKE_CURRENT_SOURCE_DIR}
    python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/model/outage.py $<TARGET_FILE:model_server>)
  foreach(store sqlite postgres valkey shards)
    ff_test(outage/${store} e2e ${outage} ${store})
  endforeach()
  set(message_order env PYTHONPATH=${CMAKE_CURRENT_SOURCE_DIR} python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/model/message_order.py)
  ff_test(message_order "e2e;long" ${message_order})
  ff_test(released/rolling_message_order released ${message_order} --upgrade)
endif()

# ---- the scripts, the conformance suite and the model on three shards of a Valkey Cluster with replicas ----
function(ff_cluster_conformance name)
  ff_test(cluster/${name} e2e env -C ${CMAKE_SOURCE_DIR}/sdk/conformance CONFORMANCE_CLUSTER=1 PYTHONDONTWRITEBYTECODE=1
    PYTHONPATH=${CMAKE_SOURCE_DIR}/sdk/python FLOWFABRIC_SERVER=$<TARGET_FILE:model_server> python3 ${ARGN})
endfunction()
if(TARGET ff AND TARGET run_scripts)
  set(cluster_seeds 60)
  foreach(file scenarios event_scenarios)
    ff_cluster_conformance(${file} run.py --file ${file}.json python3 async_driver.py -- python3 driver.py)
  endforeach()
  ff_cluster_conformance(client_scenarios run.py --limited --file client_scenarios.json python3 driver.py)
  ff_cluster_conformance(programs random_programs.py --count ${cluster_seeds} ${program_driver})
  ff_cluster_conformance(sagas saga_programs.py --count ${cluster_seeds} ${saga_driver})
  ff_cluster_conformance(behavior_tables behavior_tables.py ${saga_driver})
  ff_test(cluster/scripts servers
    run_scripts --cluster ${CMAKE_CURRENT_SOURCE_DIR}/script ${CMAKE_CURRENT_SOURCE_DIR}/script/shards)
  ff_test(cluster/model e2e ${CMAKE_CURRENT_SOURCE_DIR}/model/run.sh ${CMAKE_BINARY_DIR} cluster=${cluster_seeds})
endif()

# ---- the Rust crate ----
if(TARGET ff)
  ff_test(sdk/rust "e2e;long" ${CMAKE_SOURCE_DIR}/tool/check-rust test)
endif()

# ---- clients made of openapi.json ----
if(TARGET ff)
  ff_test(clients e2e ${CMAKE_CURRENT_SOURCE_DIR}/clients/check.py)
endif()

# ---- what released programs offered and stored, a folder each ----
if(TARGET ff)
  # Each archive registers its own tests, so no recording can be left out.
  set(released ${CMAKE_CURRENT_SOURCE_DIR}/released)
  foreach(archive ${recorded_archives})
    get_filename_component(release ${archive} DIRECTORY)
    get_filename_component(part ${archive} NAME_WE)
    if(part STREQUAL "store")
      foreach(kind file backup portable)
        ff_test(released/${release}_${kind} released ${released}/check.py ${release} ${kind})
      endforeach()
    elseif(part MATCHES "^(crashed|export|postgres|valkey|sharded)$")
      ff_test(released/${release}_${part} released ${released}/check.py ${release} ${part})
    elseif(part MATCHES "^(in_flight|unraised)_")
      ff_test(released/${release}_python_${part} released ${released}/check_python.py ${release} ${part})
    elseif(part STREQUAL "programs")
      ff_test(released/${release}_offers released ${released}/check.py ${release} offers)
      ff_test(released/${release}_programs released ${released}/programs.sh ${release})
    elseif(part STREQUAL "python")
      foreach(kind api examples old_sdk)
        ff_test(released/${release}_python_${kind} released ${released}/check_python.py ${release} ${kind})
      endforeach()
    elseif(part STREQUAL "go")
      foreach(kind api old_sdk)
        ff_test(released/${release}_go_${kind} "released;long" ${released}/check_go.py ${release} ${kind})
      endforeach()
    else()
      message(FATAL_ERROR "No test reads test/released/${archive}. Register one in test/CMakeLists.txt.")
    endif()
  endforeach()
  ff_test(released/typescript_old_sdk "released;long" env PYTHONPATH=${CMAKE_CURRENT_SOURCE_DIR}:${CMAKE_SOURCE_DIR}/bench
    python3 -B ${released}/check_typescript.py)
  foreach(release fbc84f8a de5a5557 7a71456e a407178e 24dc9d22)
    foreach(store sqlite postgres valkey shards)
      if(release STREQUAL "fbc84f8a" AND store STREQUAL "shards")
        continue()
      endif()
      ff_test(released/every_status_${release}_${store} released
        python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/released/every_status/upgrade.py ${release} ${store})
      set_property(TEST released/every_status_${release}_${store} APPEND PROPERTY ENVIRONMENT
        "PYTHONPATH=${CMAKE_CURRENT_SOURCE_DIR}:${CMAKE_CURRENT_SOURCE_DIR}/released:${CMAKE_SOURCE_DIR}/bench")
    endforeach()
  endforeach()
  set(migration python3 -B ${released}/migration)
  foreach(store postgres valkey sharded)
    foreach(name under_load kills waiting self_raise)
      ff_test(released/migration_${name}_${store} released ${migration}/${name}.py ${store})
    endforeach()
  endforeach()
  foreach(recording postgres_24dc9d22 postgres_fbc84f8a postgres_6aa13a2f valkey_24dc9d22 valkey_fbc84f8a valkey_6aa13a2f
      sharded_24dc9d22 sharded_de5a5557)
    string(REPLACE _ ";--every-request;" arguments ${recording})
    ff_test(released/migration_every_kill_${recording} released ${migration}/kills.py ${arguments})
  endforeach()
  ff_test(released/backlog_upgrade "released;long" ${CMAKE_CURRENT_SOURCE_DIR}/released/backlog_upgrade.py)
  ff_test(released/mid_upgrade released python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/released/mid_upgrade.py)
  ff_test(released/shell_files released python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/released/shell_files.py)
  ff_test(released/old_server released python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/released/old_server.py)
  ff_test(released/shard_notices released python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/released/shard_notices.py)
  ff_test(released/recovery_find_bugs released python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/released/recovery_find_bugs.py)
  set(comparison ${CMAKE_COMMAND} -E env
    "PYTHONPATH=${CMAKE_CURRENT_SOURCE_DIR}:${CMAKE_SOURCE_DIR}/sdk/conformance:${CMAKE_SOURCE_DIR}/bench" python3 -B)
  foreach(language python typescript go)
    ff_test(released/comparison_${language}_tests released
      ${comparison} ${CMAKE_CURRENT_SOURCE_DIR}/released/comparison/compare.py ${language})
  endforeach()
  foreach(language python django typescript go c)
    ff_test(released/unfinished_runs_${language} released
      ${comparison} ${released}/unfinished_runs/upgrade.py ${language})
  endforeach()
  ff_test(released/unfinished_runs_handlers released ${comparison} ${released}/unfinished_runs/handlers.py)
  ff_test_tool(flowfabric flowfabric_archive)
endif()

# ---- fuzzers: libFuzzer, or a driver of our own that mutates the seeds of the target for a while ----
file(GLOB fuzzers CONFIGURE_DEPENDS fuzz/fuzz_*.c)
list(REMOVE_ITEM fuzzers ${CMAKE_CURRENT_SOURCE_DIR}/fuzz/fuzz_main.c)
if(NOT HIREDIS_FOUND)
  list(FILTER fuzzers EXCLUDE REGEX "fuzz_valkey")
endif()
foreach(source ${fuzzers})
  get_filename_component(name ${source} NAME_WE)
  if(FF_FUZZ)
    add_executable(${name} ${source} fuzz/corpus_seed.c)
    target_link_options(${name} PRIVATE -fsanitize=fuzzer)
  else()
    add_executable(${name} ${source} fuzz/fuzz_main.c)
    set(runs 10000) # ./dev fuzz goes on for longer
    if(name STREQUAL "fuzz_values") # an engine for each
      set(runs 2000)
    endif()
    ff_test(fuzz/${name} fuzz ${name} -runs=${runs})
  endif()
  target_link_libraries(${name} PRIVATE ff_cli_parts ${test_libraries} flowfabric_static ff_options)
  add_dependencies(tests ${name})
endforeach()
if(TARGET fuzz_valkey) # the store's own sources, with a transport of the fuzzer's
  file(GLOB store CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/src/store/valkey/*.c ${CMAKE_SOURCE_DIR}/src/store/hints.c
    ${CMAKE_SOURCE_DIR}/src/store/recall.c ${CMAKE_SOURCE_DIR}/src/store/recall_rows.c ${CMAKE_SOURCE_DIR}/src/store/tree_cache.c)
  list(FILTER store EXCLUDE REGEX "/wire\\.c")
  target_sources(fuzz_valkey PRIVATE ${store})
  target_include_directories(fuzz_valkey PRIVATE ${CMAKE_BINARY_DIR}/made)
  target_link_libraries(fuzz_valkey PRIVATE PkgConfig::HIREDIS)
endif()

# ---- a production-like deployment under disruptions, and the benchmark that shares its proxy ----
if(TARGET ff)
  set(options_for_cluster --only migration) # and the failures of nodes; the others are the same on every store
  foreach(failure failover silent lost_replica no_replica full emptied)
    list(APPEND options_for_cluster shard_${failure} home_${failure})
  endforeach()
  foreach(store postgres valkey cluster)
    ff_test(staging/${store} e2e python3 -B -m staging --store ${store} ${options_for_${store}})
    ff_test(staging/large_${store} e2e env PYTHONPATH=${CMAKE_CURRENT_SOURCE_DIR}:${CMAKE_SOURCE_DIR}/bench
      python3 -B -m staging --store ${store} --long --rounds 1)
  endforeach()
  ff_test(staging/incidents long python3 -B -m staging --incidents)
  ff_test(staging/embedded_postgres long python3 -B -m staging --embedded)
  ff_test(staging/embedded_shards long python3 -B -m staging --embedded --store valkey --shards 3)
  ff_test(staging/checks unit python3 -B -m pytest -q -p no:cacheprovider ${CMAKE_CURRENT_SOURCE_DIR}/staging)
  ff_test(staging/bench e2e python3 -B -m distance --scale 0.01 --delay 5)
  set_property(TEST staging/postgres staging/valkey staging/cluster staging/incidents staging/checks staging/bench
    staging/embedded_postgres staging/embedded_shards
    APPEND PROPERTY ENVIRONMENT "PYTHONPATH=${CMAKE_CURRENT_SOURCE_DIR}:${CMAKE_SOURCE_DIR}/bench")
endif()

# ---- two versions on one store ----
if(TARGET ff AND NOT FF_TEST_NEXT)
  set(next ${CMAKE_SOURCE_DIR}/build/next) # ./dev builds the preset `next` for tests with that label
  ff_test(released/crash_upgrade "released;next" ${CMAKE_CURRENT_SOURCE_DIR}/released/crash_upgrade.py ${next})
  foreach(store postgres valkey)
    ff_test(released/rolling_${store} "released;servers;next" ${CMAKE_CURRENT_SOURCE_DIR}/released/rolling.py ${store} ${next})
    ff_test(released/wide_record_${store} "released;servers;next"
      ${CMAKE_CURRENT_SOURCE_DIR}/released/wide_record.py ${store} ${next})
  endforeach()
  ff_test(released/wide_record_sqlite "released;next" ${CMAKE_CURRENT_SOURCE_DIR}/released/wide_record.py sqlite ${next})
endif()

# ---- the pages for people: built as committed, and used in a browser ----
if(TARGET ff)
  ff_test(console/built e2e sh ${CMAKE_CURRENT_SOURCE_DIR}/console/built.sh)
  ff_test(console/pages e2e sh ${CMAKE_CURRENT_SOURCE_DIR}/console/pages.sh)
  ff_test(console/smoke e2e sh ${CMAKE_CURRENT_SOURCE_DIR}/console/pages.sh "a run follows a signal" "runs: a bulk action")
  ff_test(cluster/console e2e
    ${CMAKE_CURRENT_SOURCE_DIR}/servers/serve TEST_STORE_URL=cluster -- sh ${CMAKE_CURRENT_SOURCE_DIR}/console/pages.sh)
  foreach(store postgres valkey) # the cases whose outcomes depend on the store
    ff_test(console/${store} e2e ${CMAKE_CURRENT_SOURCE_DIR}/servers/serve TEST_STORE_URL=${store} --
      sh ${CMAKE_CURRENT_SOURCE_DIR}/console/pages.sh run: runs: control: operations: actions: stale: forms: workers: caps:)
  endforeach()
  set_property(TEST console/built console/smoke console/pages console/postgres console/valkey cluster/console
    APPEND PROPERTY ENVIRONMENT "CONSOLE_BUILD=${CMAKE_BINARY_DIR}/console")
endif()

# ---- the Python applications in examples/, and a stream, with processes that are killed ----
if(TARGET ff)
  ff_test(examples/document_service e2e sh ${CMAKE_CURRENT_SOURCE_DIR}/examples/document_service.sh)
  ff_test(examples/django_shop e2e sh ${CMAKE_CURRENT_SOURCE_DIR}/examples/django_shop.sh)
  ff_test(examples/chat e2e sh ${CMAKE_CURRENT_SOURCE_DIR}/examples/chat.sh)
  ff_test(crash/streams "e2e;long" python3 -m pytest -q -p no:cacheprovider
    ${CMAKE_CURRENT_SOURCE_DIR}/examples/test_stream_kills.py)
  set_property(TEST examples/document_service examples/django_shop examples/chat crash/streams APPEND PROPERTY ENVIRONMENT
    "PYTHONPATH=${CMAKE_SOURCE_DIR}/sdk/python:${CMAKE_CURRENT_SOURCE_DIR}" "PYTHONDONTWRITEBYTECODE=1" "FLOWFABRIC_SERVER=$<TARGET_FILE:ff-server>"
    "CONSOLE_BUILD=${CMAKE_BINARY_DIR}/console")
  set_tests_properties(examples/document_service examples/chat sdk/python_libraries sdk/python_exactly_once PROPERTIES # one virtualenv
    WORKING_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}/work/sdk/python_libraries RESOURCE_LOCK python_libraries)
endif()

# ---- checks that compile everything once more, which only ./dev soak runs ----
if(TARGET ff)
  ff_test(check-install e2e env FF_SOAK=1 ${CMAKE_SOURCE_DIR}/tool/check-install ${CMAKE_BINARY_DIR})
  cmake_host_system_information(RESULT host_release QUERY DISTRIB_VERSION_CODENAME)
  if(host_release MATCHES "^(bookworm|trixie)$") # ./dev release checks the other one
    ff_test(fresh e2e ${CMAKE_SOURCE_DIR}/dev fresh ${host_release})
  endif()
endif()

if(TARGET sim)
  include(seeds.cmake)
endif()

# ---- last, because the sections above add to the environment of their tests ----
get_property(twins DIRECTORY PROPERTY portable_twins)
foreach(name ${twins})
  get_property(twin_environment TEST ${name} PROPERTY ENVIRONMENT)
  set_property(TEST portable/${name} PROPERTY ENVIRONMENT ${twin_environment} FF_OS_BACKEND=portable)
endforeach()
ff_reject_unused_rows()
