# Tests by folder: one ctest entry per program or script. A tests/<kind>/CMakeLists.txt replaces the rule of its kind.
# Labels: unit, property, scenarios, host, house, cluster, and whatever a folder of its own declares.

set(PYTHON /usr/bin/python3) # Debian's, not the first on PATH: its client libraries belong to it
foreach(label unit property scenarios cluster) # "ninja label_unit" builds what "ctest -L unit" runs
  add_custom_target(label_${label})
endforeach()

# g++ 12's ThreadSanitizer does not know the address layout of newer kernels; without randomisation it works.
set(runner)
if(VSWIM_SANITIZE STREQUAL "thread")
  set(runner setarch --addr-no-randomize)
endif()

# vswim_catch(<name> LABEL <label> LINKS <targets> SOURCES <files>)
function(vswim_catch name)
  cmake_parse_arguments(ARG "" "LABEL;TIMEOUT" "LINKS;SOURCES" ${ARGN})
  if(NOT ARG_TIMEOUT)
    set(ARG_TIMEOUT 600)
  endif()
  vswim_program(${name} ${ARG_SOURCES} LINKS ${ARG_LINKS} Catch2::Catch2WithMain)
  target_compile_definitions(${name} PRIVATE VSWIM_SOURCE_DIR="${PROJECT_SOURCE_DIR}")
  # CI builds unit tests only where warnings are no errors (VSWIM_FASTER). This one comes with each new field of a struct.
  target_compile_options(${name} PRIVATE -Werror=missing-field-initializers)
  if(TARGET label_${ARG_LABEL})
    add_dependencies(label_${ARG_LABEL} ${name})
  endif()
  add_test(NAME ${name} COMMAND ${runner} $<TARGET_FILE:${name}> WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
  set_tests_properties(${name} PROPERTIES LABELS ${ARG_LABEL} TIMEOUT ${ARG_TIMEOUT})
endfunction()

function(vswim_test_folder folder)
  if(EXISTS ${PROJECT_SOURCE_DIR}/tests/${folder}/CMakeLists.txt)
    add_subdirectory(${PROJECT_SOURCE_DIR}/tests/${folder} ${PROJECT_BINARY_DIR}/tests/${folder})
    return()
  endif()
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/tests/${folder}/*.cpp)
  if(VSWIM_SANITIZE STREQUAL "thread") # it loses a process that forks and goes on
    list(FILTER sources EXCLUDE REGEX "/(keeper|hang_up)_test")
  endif()
  if(sources)
    cmake_parse_arguments(ARG "" "NAME;LABEL;TIMEOUT" "LINKS" ${ARGN})
    vswim_catch(${ARG_NAME} LABEL ${ARG_LABEL} LINKS ${ARG_LINKS} SOURCES ${sources} TIMEOUT ${ARG_TIMEOUT})
  endif()
endfunction()

option(VSWIM_UNIT_TESTS "build and run them here; tools/test with --asan has them under AddressSanitizer alone" ON)
if(VSWIM_UNIT_TESTS)
  foreach(layer base contract seal swim gossip shard_log wire provider core sentinel runtime module sim)
    vswim_test_folder(unit/${layer} NAME unit_${layer} LABEL unit LINKS vswim_${layer})
  endforeach()
endif()
# It has a Cluster, and so have the tests that it would be compiled with.
set_source_files_properties(${PROJECT_SOURCE_DIR}/tests/unit/core/test_status_verdict.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
# For ThreadSanitizer: the machines and the simulator have no threads.
add_custom_target(label_threads)
if(VSWIM_UNIT_TESTS)
  add_dependencies(label_threads unit_runtime)
  set_property(TEST unit_runtime APPEND PROPERTY LABELS threads)
endif()
vswim_test_folder(property NAME property LABEL property LINKS vswim_sim TIMEOUT 1200)

# Scenarios are text (docs/testing.md). In the mutation build each has to go red without the rules that its head names.
file(GLOB scenarios CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/tests/scenarios/*.txt)
add_dependencies(label_scenarios simulate)
add_test(NAME scenarios COMMAND ${runner} $<TARGET_FILE:simulate> scenario ${scenarios})
set_tests_properties(scenarios PROPERTIES LABELS scenarios TIMEOUT 600)
if(VSWIM_MUTATIONS)
  add_test(NAME scenario_claims COMMAND $<TARGET_FILE:simulate> scenario --claims ${scenarios})
  set_tests_properties(scenario_claims PROPERTIES LABELS scenarios TIMEOUT 600)
  # For tools/mutations: all of unit_core would take minutes to compile.
  vswim_program(unit_taking ${PROJECT_SOURCE_DIR}/tests/unit/core/test_outside_model.cpp
                ${PROJECT_SOURCE_DIR}/tests/unit/core/mutation_switch.cpp LINKS vswim_core Catch2::Catch2WithMain)
endif()

# Folders that are only ever their own: registered when they bring a CMakeLists.txt.
foreach(folder fuzz golden model compat)
  if(EXISTS ${PROJECT_SOURCE_DIR}/tests/${folder}/CMakeLists.txt)
    add_subdirectory(${PROJECT_SOURCE_DIR}/tests/${folder} ${PROJECT_BINARY_DIR}/tests/${folder})
  endif()
endforeach()

# A C host of the provider's C ABI.
if(EXISTS ${PROJECT_SOURCE_DIR}/tests/host/CMakeLists.txt)
  add_subdirectory(${PROJECT_SOURCE_DIR}/tests/host ${PROJECT_BINARY_DIR}/tests/host)
else()
  file(GLOB host CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/tests/host/*.c)
  if(host)
    add_executable(provider_host ${host})
    target_include_directories(provider_host PRIVATE ${PROJECT_SOURCE_DIR}/include)
    target_link_libraries(provider_host PRIVATE valkey_swim_provider Threads::Threads)
    target_compile_options(provider_host PRIVATE -D_POSIX_C_SOURCE=200809L)
    set_target_properties(provider_host PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR})
    add_test(NAME provider_host COMMAND provider_host)
    set_tests_properties(provider_host PROPERTIES LABELS host TIMEOUT 120)
  endif()
endif()

# The rules of the house, and the proof that each of them can fail.
add_test(NAME house COMMAND ${PYTHON} ${PROJECT_SOURCE_DIR}/tests/house/check_house.py ${PROJECT_SOURCE_DIR})
add_test(NAME house_self COMMAND ${PYTHON} ${PROJECT_SOURCE_DIR}/tests/house/test_check_house.py)
set_tests_properties(house house_self PROPERTIES LABELS house TIMEOUT 120 ENVIRONMENT PYTHONDONTWRITEBYTECODE=1)
add_test(NAME lint COMMAND ${PROJECT_SOURCE_DIR}/tools/lint --scripts)
set_tests_properties(lint PROPERTIES LABELS house TIMEOUT 120)
add_library(lint_own_code MODULE EXCLUDE_FROM_ALL ${PROJECT_SOURCE_DIR}/tools/lint_own_code.cpp) # tools/lint builds it
set_target_properties(lint_own_code PROPERTIES PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}
                                               CXX_VISIBILITY_PRESET default)
target_include_directories(lint_own_code SYSTEM PRIVATE /usr/lib/llvm-14/include)
target_compile_options(lint_own_code PRIVATE -fno-rtti)

# The alerts, by Prometheus' own checker.
find_program(PROMTOOL promtool)
if(PROMTOOL)
  add_test(NAME alerts COMMAND ${PROMTOOL} test rules ${PROJECT_SOURCE_DIR}/contrib/prometheus/valkey-swim.test.yml)
  set_tests_properties(alerts PROPERTIES LABELS house TIMEOUT 120)
endif()

# Real servers. trace_module is loaded beside the module by those that compare execution times with the lease, other_module
# by those about other modules; sick_disk is preloaded by those whose disks fail, stepped_clock by those whose wall clock is set.
foreach(helper trace_module other_module sick_disk stepped_clock)
  add_library(${helper} MODULE ${PROJECT_SOURCE_DIR}/tests/cluster/helpers/${helper}.cpp)
  set_target_properties(${helper} PROPERTIES PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR})
  add_dependencies(label_cluster ${helper})
endforeach()
add_dependencies(label_cluster valkey_swim valkey_swim_next)
foreach(preloaded sick_disk stepped_clock)
  target_sources(${preloaded} PRIVATE ${PROJECT_SOURCE_DIR}/tests/cluster/helpers/no_deepbind.cpp)
  target_link_libraries(${preloaded} PRIVATE ${CMAKE_DL_LIBS})
endforeach()

# A stock server loads a module with a sanitizer only if that comes first: VSWIM_PRELOAD (tests/cluster/harness.py). Of the
# tests with real servers a sanitizer's run takes those labelled failover; "ninja label_failover" builds what they need.
set(preload)
set(stretch 1)
add_custom_target(label_failover)
add_dependencies(label_failover valkey_swim)
if(VSWIM_SANITIZE)
  add_library(jemalloc_shim SHARED ${PROJECT_SOURCE_DIR}/tests/cluster/helpers/jemalloc_shim.c)
  add_dependencies(label_failover jemalloc_shim)
  set(sanitizer libasan.so)
  if(VSWIM_SANITIZE STREQUAL "thread")
    set(sanitizer libtsan.so)
  endif()
  execute_process(COMMAND ${CMAKE_CXX_COMPILER} -print-file-name=${sanitizer} OUTPUT_VARIABLE sanitizer
                  OUTPUT_STRIP_TRAILING_WHITESPACE)
  set(preload "${sanitizer} $<TARGET_FILE:jemalloc_shim>")
  set(stretch 3)
endif()

# Scripts have ports and namespaces of their own and wait most of their time, so that some run at once; of those that keep
# a processor busy, or stop processes at moments that they choose, only one. These start first (COST), or the last of them
# would run with nothing beside them.
set(busy_scripts clock_steps disk_faults fence history isolation judged_faults manual_failover migrate_under_load mixed_faults module_fence
                 reshard_under_load set_faults stops)
set(cluster_environment
    "VSWIM_MODULE=$<TARGET_FILE:valkey_swim>;VSWIM_SERVERS=${PROJECT_SOURCE_DIR}/build/servers;PYTHONPATH=${PROJECT_SOURCE_DIR}/build/python;PYTHONDONTWRITEBYTECODE=1;VSWIM_PRELOAD=${preload};VSWIM_LIMIT_FACTOR=${stretch}")
function(vswim_cluster_test name script version)
  add_test(NAME cluster.${name} COMMAND ${runner} ${PYTHON} ${script}
           WORKING_DIRECTORY ${PROJECT_SOURCE_DIR}/tests/cluster)
  set_tests_properties(
    cluster.${name}
    PROPERTIES LABELS cluster
               TIMEOUT 900
               SKIP_RETURN_CODE 77
               ENVIRONMENT "VSWIM_SERVER_VERSION=${version};${cluster_environment}")
endfunction()

file(GLOB cluster_tests CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/tests/cluster/test_*.py)
foreach(script IN LISTS cluster_tests)
  get_filename_component(name ${script} NAME_WE)
  string(REGEX REPLACE "^test_" "" name ${name})
  vswim_cluster_test(${name} ${script} 8.0)
  if(name IN_LIST busy_scripts)
    set_tests_properties(cluster.${name} PROPERTIES RESOURCE_LOCK processor COST 1000)
  endif()
endforeach()
set_property(TEST cluster.failover APPEND PROPERTY LABELS failover)
# A primary that is preempted between its answer to MIGRATE and its write to its replica loses the key when it is killed
# there (natively too): this one has the processors for itself.
set_tests_properties(cluster.reshard_under_load PROPERTIES RUN_SERIAL ON COST 2000)
# Where connections with subscriptions cannot be made to wait, and errors of calls are left behind.
vswim_cluster_test(client_states_8.1 ${PROJECT_SOURCE_DIR}/tests/cluster/test_client_states.py 8.1)
# Where notifications select a database.
vswim_cluster_test(set_8.1 ${PROJECT_SOURCE_DIR}/tests/cluster/test_set.py 8.1)
# Where 9.1 goes ways of its own: it runs a script's commands without a client, holds the reply of a plain write itself, tells of
# every command, has a command of the same name that must not answer, and its valkey-cli moves slots whole. A server that is
# newer than those of the manual runs the same beside it, and a failover.
set(recent_versions 9.1)
file(GLOB servers RELATIVE ${PROJECT_SOURCE_DIR}/build/servers ${PROJECT_SOURCE_DIR}/build/servers/*)
foreach(version IN LISTS servers)
  if(version MATCHES "^[0-9]+\\.[0-9]+$" AND version VERSION_GREATER 9.1)
    list(APPEND recent_versions ${version})
    vswim_cluster_test(failover_${version} ${PROJECT_SOURCE_DIR}/tests/cluster/test_failover.py ${version})
  endif()
endforeach()
foreach(version IN LISTS recent_versions)
  foreach(name client_states clusterscan confirmed_writes follow migrate_and_flush pages set slot_usage)
    vswim_cluster_test(${name}_${version} ${PROJECT_SOURCE_DIR}/tests/cluster/test_${name}.py ${version})
  endforeach()
endforeach()

# Random sequences of commands against a native cluster, on all servers (docs/testing.md).
add_test(NAME differential COMMAND ${runner} ${PYTHON} ${PROJECT_SOURCE_DIR}/tests/differential/differential.py --suite)
set_tests_properties(differential PROPERTIES LABELS cluster TIMEOUT 900 SKIP_RETURN_CODE 77 RESOURCE_LOCK processor COST 1000
                                             ENVIRONMENT "${cluster_environment}")
