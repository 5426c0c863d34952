# vswim_faster(<target>): with VSWIM_FASTER the standard headers that most files include come precompiled, and of the
# targets named here several files are compiled as one. In the others files have local names in common.
set(compiled_together vswim_contract vswim_gossip vswim_provider vswim_runtime vswim_sentinel vswim_shard_log vswim_sim property
    unit_core unit_provider unit_shard_log unit_swim unit_wire)
# With VSWIM_GROUPS also of these, in groups that have none. Any edit may change the groups: it is for builds from nothing.
option(VSWIM_GROUPS "with VSWIM_FASTER: more files as one, chosen when cmake runs" OFF)
set(compiled_in_groups vswim_core vswim_module vswim_swim vswim_wire unit_base unit_gossip unit_module unit_seal unit_sim)
if(VSWIM_FASTER)
  set(CMAKE_CXX_COMPILE_OPTIONS_PIE -fPIC) # one precompiled header for libraries and programs
  add_compile_options($<$<COMPILE_LANGUAGE:CXX>:-fpch-preprocess>)
  file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/precompiled.cpp CONTENT "// Owns the precompiled header.\n")
  add_library(vswim_standard_headers OBJECT ${PROJECT_BINARY_DIR}/precompiled.cpp)
  target_precompile_headers(vswim_standard_headers PRIVATE <algorithm> <array> <charconv> <chrono> <deque> <functional>
                            <map> <memory> <optional> <set> <span> <string> <string_view> <unordered_map> <variant> <vector>)
endif()
function(vswim_faster target)
  if(NOT VSWIM_FASTER)
    return()
  endif()
  target_precompile_headers(${target} REUSE_FROM vswim_standard_headers)
  if(target IN_LIST compiled_together)
    set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 8)
  elseif(VSWIM_GROUPS AND target IN_LIST compiled_in_groups)
    get_target_property(sources ${target} SOURCES)
    execute_process(COMMAND /usr/bin/python3 ${PROJECT_SOURCE_DIR}/cmake/unity_groups.py ${sources} OUTPUT_VARIABLE groups
                    COMMAND_ERROR_IS_FATAL ANY)
    foreach(source group IN ZIP_LISTS sources groups)
      set_source_files_properties(${source} PROPERTIES UNITY_GROUP group_${group})
    endforeach()
    set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE GROUP)
  endif()
endfunction()

# vswim_layer(<layer> [ENTRY <file>] [LINKS <layers>] [EXTERNAL <targets>]): src/<layer>/ as library vswim_<layer>.
# ENTRY is left out of the library: it belongs to the program made from the layer. A folder that has no .cpp yet is an
# INTERFACE library, so that the layers above it build from the first day.

function(vswim_layer layer)
  cmake_parse_arguments(ARG "" "ENTRY" "LINKS;EXTERNAL" ${ARGN})
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/src/${layer}/*.cpp)
  if(ARG_ENTRY)
    list(FILTER sources EXCLUDE REGEX "/src/${layer}/${ARG_ENTRY}$")
  endif()
  set(links ${ARG_LINKS})
  list(TRANSFORM links PREPEND vswim_)
  set(target vswim_${layer})
  if(sources)
    add_library(${target} STATIC ${sources})
    vswim_faster(${target})
    set(scope PUBLIC)
  else()
    add_library(${target} INTERFACE)
    set(scope INTERFACE)
  endif()
  target_include_directories(${target} ${scope} ${PROJECT_SOURCE_DIR}/src ${PROJECT_SOURCE_DIR}/include)
  target_link_libraries(${target} ${scope} ${links} ${ARG_EXTERNAL})
endfunction()

# vswim_program(<name> <sources>... LINKS <targets>): a program at the top of the build folder.
function(vswim_program name)
  cmake_parse_arguments(ARG "" "" "LINKS" ${ARGN})
  add_executable(${name} ${ARG_UNPARSED_ARGUMENTS})
  target_include_directories(${name} PRIVATE ${PROJECT_SOURCE_DIR}/tests)
  target_link_libraries(${name} PRIVATE ${ARG_LINKS})
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR})
  vswim_faster(${name})
endfunction()
