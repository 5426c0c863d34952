# One ctest entry for each test program or script. The parts of tools/test select entries by label, and
# "ninja label_unit" builds what "ctest -L unit" runs. Timeouts only end tests that hang.

foreach(label unit threads host property scenarios sample mutations cluster failover)
  add_custom_target(label_${label})
endforeach()

# An entry with several test cases lists their outcomes in a file in this folder, for tools/test to count.
set(results ${PROJECT_BINARY_DIR}/results)
file(MAKE_DIRECTORY ${results})
set(pytest ${PYTHON} -m pytest)

# g++ 12's ThreadSanitizer does not know the address layout of newer kernels; without randomisation it works.
set(runner)
if(VSWIM_SANITIZE STREQUAL "thread")
  set(runner setarch --addr-no-randomize)
endif()

# vswim_test(<name> <labels> <command>...): exit status 77 means that it was skipped, and its last line says why.
function(vswim_test name labels)
  add_test(NAME ${name} COMMAND ${runner} ${ARGN} WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
  set_tests_properties(${name} PROPERTIES LABELS "${labels}" TIMEOUT 3600 SKIP_RETURN_CODE 77
                                          ENVIRONMENT "VSWIM_BUILD=${PROJECT_BINARY_DIR}")
endfunction()

# vswim_pytest(<name> <labels> <arguments of pytest>...)
function(vswim_pytest name labels)
  vswim_test(${name} "${labels}" ${pytest} --junitxml=${results}/${name}.xml ${ARGN})
endfunction()

# Optimising the code of the tests would take longer than running it.
add_library(vswim_catch INTERFACE)
target_link_libraries(vswim_catch INTERFACE Catch2::Catch2WithMain)
target_compile_options(vswim_catch INTERFACE -Og)
# Only this file gets the path, because it would keep other checkouts from sharing the compiler cache.
set_property(SOURCE ${PROJECT_SOURCE_DIR}/tests/unit/module/test_arguments.cpp
             PROPERTY COMPILE_DEFINITIONS VSWIM_SOURCE_DIR="${PROJECT_SOURCE_DIR}")
vswim_precompiled(vswim_catch_headers <catch2/catch_test_macros.hpp>)
target_link_libraries(vswim_catch_headers PRIVATE vswim_catch)

# vswim_catch(<name> <label> <folder below tests> <layer>): one program of all Catch2 tests in a folder.
function(vswim_catch name label folder layer)
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/tests/${folder}/*.cpp)
  if(VSWIM_SANITIZE STREQUAL "thread") # it loses a process that forks and goes on
    list(FILTER sources EXCLUDE REGEX "/(keeper|hang_up)_test")
  endif()
  if(sources)
    vswim_program(${name} ${sources} LINKS vswim_${layer} vswim_catch HEADERS vswim_catch_headers)
    add_dependencies(label_${label} ${name})
    vswim_test(${name} ${label} $<TARGET_FILE:${name}> --reporter console --reporter automake::out=${results}/${name}.trs)
  endif()
endfunction()

option(VSWIM_UNIT_TESTS "With VSWIM_TESTS, build the unit tests" ON)
if(VSWIM_UNIT_TESTS)
  foreach(layer base contract seal swim gossip shard_log wire provider core sentinel runtime module sim)
    vswim_catch(unit_${layer} unit unit/${layer} ${layer})
  endforeach()
  # For ThreadSanitizer: the machines and the simulator have no threads.
  add_dependencies(label_threads unit_runtime)
  set_property(TEST unit_runtime APPEND PROPERTY LABELS threads)
  # For AddressSanitizer in CI: the layers that handle raw memory and outside input. The sampled scenarios run the others.
  foreach(layer base seal wire sentinel runtime module)
    add_dependencies(label_sample unit_${layer})
    set_property(TEST unit_${layer} APPEND PROPERTY LABELS sample)
  endforeach()
endif()
# It has a Cluster, and so have the tests that it would be compiled with.
set_source_files_properties(${PROJECT_SOURCE_DIR}/tests/unit/core/test_status_verdict.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
vswim_catch(property property property sim)

add_dependencies(label_scenarios simulate)
vswim_pytest(scenarios scenarios tests/simulator/test_scenarios.py::test_scenario)
add_dependencies(label_sample simulate)
vswim_pytest(scenarios.sample sample tests/simulator/test_scenarios.py::test_sampled_scenario)
set_tests_properties(scenarios scenarios.sample PROPERTIES COST 1000) # Under a sanitizer they take longest, so they start first.
vswim_pytest(seeds.fixed seeds tests/simulator/test_seeds.py -k fixed)
set_tests_properties(seeds.fixed PROPERTIES TIMEOUT 7200) # It yields the processors to the server tests.
vswim_pytest(seeds.fresh fresh tests/simulator/test_seeds.py -k fresh)
set_tests_properties(seeds.fresh PROPERTIES TIMEOUT 14400) # It needs about an hour of processor time.
if(VSWIM_MUTATIONS)
  vswim_pytest(scenario_claims "scenarios;mutations" tests/simulator/test_scenarios.py::test_scenario_fails_without_its_rules)
  vswim_test(mutations mutations ${PROJECT_SOURCE_DIR}/tools/mutations --limit 1800)
  # For tools/mutations: all of unit_core would take minutes to compile.
  vswim_program(unit_cutover ${PROJECT_SOURCE_DIR}/tests/unit/core/test_cutover_model.cpp
                ${PROJECT_SOURCE_DIR}/tests/unit/core/test_cutover.cpp
                ${PROJECT_SOURCE_DIR}/tests/unit/core/mutation_switch.cpp LINKS vswim_core vswim_catch)
  vswim_program(unit_destruction ${PROJECT_SOURCE_DIR}/tests/unit/core/test_destruction.cpp
                ${PROJECT_SOURCE_DIR}/tests/unit/core/mutation_switch.cpp LINKS vswim_core Catch2::Catch2WithMain)
  vswim_program(unit_votes ${PROJECT_SOURCE_DIR}/tests/unit/sentinel/votes_test.cpp
                ${PROJECT_SOURCE_DIR}/tests/unit/core/mutation_switch.cpp LINKS vswim_sentinel Catch2::Catch2WithMain)
  add_dependencies(label_mutations simulate unit_cutover unit_destruction unit_votes)
endif()

foreach(folder fuzz model host compat platform)
  add_subdirectory(${PROJECT_SOURCE_DIR}/tests/${folder} ${PROJECT_BINARY_DIR}/tests/${folder})
endforeach()
include(${CMAKE_CURRENT_LIST_DIR}/server_tests.cmake)

# The rules of the house, and the proof that each of them can fail.
vswim_test(house house ${PYTHON} tests/house/check_house.py ${PROJECT_SOURCE_DIR})
vswim_pytest(house_self house tests/house)
vswim_test(format house ${PROJECT_SOURCE_DIR}/tools/format --check)
if(NOT VSWIM_GROUPS)
  vswim_test(dependencies dependencies ${PYTHON} tests/house/check_dependencies.py ${PROJECT_BINARY_DIR})
endif()
vswim_pytest(tools tools tests/tools)

vswim_test(lint lint ${PROJECT_SOURCE_DIR}/tools/lint --scripts)
vswim_test(lint.sources lint ${PROJECT_SOURCE_DIR}/tools/lint c8c21ca3) # Older lines have passed already.
set_tests_properties(lint lint.sources PROPERTIES RESOURCE_LOCK mypy_cache)
vswim_test(tidy tidy ${PROJECT_SOURCE_DIR}/tools/lint --all)
vswim_test(libfuzzer libfuzzer ${PROJECT_SOURCE_DIR}/tools/fuzz)
set_tests_properties(tidy libfuzzer PROPERTIES TIMEOUT 0)
add_library(lint_own_code MODULE EXCLUDE_FROM_ALL ${PROJECT_SOURCE_DIR}/tools/lint_own_code.cpp) # tools/lint builds it
set_target_properties(lint_own_code PROPERTIES PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}
                                               CXX_VISIBILITY_PRESET default)
target_include_directories(lint_own_code SYSTEM PRIVATE /usr/lib/llvm-14/include)
target_compile_options(lint_own_code PRIVATE -fno-rtti)

# The alerts, by Prometheus' own checker.
vswim_test(alerts lint ${PROJECT_SOURCE_DIR}/build/programs/usr/bin/promtool test rules contrib/prometheus/valkey-swim.test.yml)
