# Targets for enemies' bytes. With clang and VSWIM_FUZZ (preset "fuzz", tools/fuzz): libFuzzer. Otherwise each is run
# over its kept corpus and over mutations of it, in every build but ThreadSanitizer's: decoders have no threads.

if(VSWIM_SANITIZE STREQUAL "thread")
  return()
endif()

set(targets packet shard_log state_file stream datagram_seal cluster_command metadata resp sentinel dump_header module_messages)
set(mutations 20000)
set(heavy_mutations 1500) # a whole node, or many, per input

set(links_packet vswim_wire)
set(links_shard_log vswim_wire)
set(links_state_file vswim_provider)
set(links_stream vswim_seal)
set(links_datagram_seal vswim_seal)
set(links_cluster_command vswim_core)
set(links_metadata vswim_core)
set(links_resp vswim_core)
set(links_sentinel vswim_sentinel)
set(links_dump_header vswim_wire)
set(links_module_messages vswim_base)
set(sources_module_messages ${PROJECT_SOURCE_DIR}/src/module/loader/module_messages.cpp)
set(sources_stream ${PROJECT_SOURCE_DIR}/src/runtime/frame.cpp)
set(sources_dump_header ${PROJECT_SOURCE_DIR}/src/module/replication/dump_header.cpp)

if(NOT VSWIM_FUZZ)
  add_library(fuzz_replay OBJECT replay.cpp)
  target_include_directories(fuzz_replay PRIVATE ${PROJECT_SOURCE_DIR}/tests ${PROJECT_SOURCE_DIR}/src)
endif()

foreach(target IN LISTS targets)
  set(corpus ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${target})
  if(VSWIM_FUZZ)
    vswim_program(fuzz_${target} ${target}.cpp ${sources_${target}} LINKS ${links_${target}})
    target_link_options(fuzz_${target} PRIVATE -fsanitize=fuzzer)
    continue()
  endif()
  vswim_program(replay_${target} ${target}.cpp $<TARGET_OBJECTS:fuzz_replay> ${sources_${target}} LINKS ${links_${target}})
  set(count ${mutations})
  if(target MATCHES "state_file|datagram_seal|cluster_command")
    set(count ${heavy_mutations})
  endif()
  add_dependencies(label_unit replay_${target})
  add_dependencies(label_sample replay_${target})
  vswim_test(fuzz.${target} "unit;fuzz;sample" $<TARGET_FILE:replay_${target}> ${corpus} ${count})
  set_tests_properties(fuzz.${target} PROPERTIES WORKING_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR}) # It saves each input there.
endforeach()

if(NOT VSWIM_FUZZ)
  vswim_program(make_corpus make_corpus.cpp LINKS vswim_runtime)
  set_target_properties(make_corpus PROPERTIES EXCLUDE_FROM_ALL ON)
endif()
