# The tier `seeds`. ./dev release runs it with fixed seeds, and ./dev soak runs the batches with new ones.
set(model ${CMAKE_CURRENT_SOURCE_DIR}/model/run.sh ${CMAKE_BINARY_DIR})
set(conformance env -C ${CMAKE_SOURCE_DIR}/sdk/conformance PYTHONPATH=${CMAKE_SOURCE_DIR}/sdk/python
  PYTHONDONTWRITEBYTECODE=1 FLOWFABRIC_SERVER=$<TARGET_FILE:ff-server>)

# ---- batches of a few minutes ----
foreach(store sqlite postgres valkey shards)
  ff_test(seeds/model_${store} e2e ${model} ${store}=75 --keep-going)
endforeach()
ff_test(seeds/python_programs e2e
  ${conformance} python3 random_programs.py --count 300 ${program_driver} -- ${program_driver})
ff_test(seeds/python_programs_on_shards e2e
  ${conformance} CONFORMANCE_SHARDS=3 python3 random_programs.py --count 100 ${program_driver})
ff_test(seeds/python_sagas e2e ${conformance} python3 saga_programs.py --count 300 ${saga_driver})
ff_test(seeds/python_saga_recovery e2e ${conformance} python3 recovery_programs.py --count 300 ${saga_driver})
foreach(sdk typescript go)
  foreach(kind programs sagas saga_recovery)
    ff_test(seeds/${sdk}_${kind} e2e ${${sdk}} ${kind} --count 300)
  endforeach()
endforeach()
ff_test(seeds/go_mixed_programs e2e ${go} mixed_programs --count 100)
ff_test(seeds/celery_shutdowns e2e python3 -B -m pytest -q -p no:cacheprovider -k more_random
  ${CMAKE_CURRENT_SOURCE_DIR}/integrations/test_celery.py)

# ---- seeds that have failed ----
# A change to a generator changes what a seed means, so also save each shrunk failure as an ordinary test.
# sim/shards lists its own seeds.
foreach(seed 731905448 731908253 226150032)
  ff_test(seeds/failed/model_${seed} e2e ${model} sqlite=1 --seed ${seed})
endforeach()
foreach(seed 48 852 33880038 345990037 345990044 345990049 345990075)
  ff_test(seeds/failed/model_${seed} e2e ${model} postgres=1 --seed ${seed})
endforeach()
ff_test(seeds/failed/model_72000048 e2e ${model} valkey=1 --seed 72000048)
ff_test(seeds/failed/model_72000231 e2e ${model} shards=1 --seed 72000231)
foreach(seed 2070 4302 4408 4534 8293 100556)
  ff_test(seeds/failed/sim_${seed} unit sim --seed ${seed})
endforeach()
ff_test(seeds/failed/sim_8 unit sim --seed 8 --operations 1500)
foreach(seed 298 731905318)
  ff_test(seeds/failed/differential_${seed} unit differential --seed ${seed})
  ff_test(seeds/failed/differential_on_servers_${seed} unit differential --servers --seed ${seed})
endforeach()
ff_test(seeds/failed/streams_27 e2e env FF_SEED=27 PYTHONPATH=${CMAKE_SOURCE_DIR}/sdk/python:${CMAKE_CURRENT_SOURCE_DIR}
  FLOWFABRIC_SERVER=$<TARGET_FILE:ff-server>
  python3 -B -m pytest -q -p no:cacheprovider ${CMAKE_CURRENT_SOURCE_DIR}/examples/test_stream_kills.py)
