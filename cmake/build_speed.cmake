# What makes the build fast: a compiler cache, precompiled headers and unity groups.

option(VSWIM_FASTER "Use precompiled headers and unity groups; a missing #include may then go unnoticed" ON)
option(VSWIM_GROUPS "With VSWIM_FASTER, compile several files as one; needs Python" ON)
option(VSWIM_CCACHE "Use ccache if it is installed" OFF)

find_program(CCACHE ccache)
if(VSWIM_CCACHE AND CCACHE)
  # Without this sloppiness, ccache stores nothing that uses a precompiled header. Relative paths let all checkouts share results.
  # The locale is part of the key, so it must be the same for tools/test and for a build by hand.
  set(launcher env -u LC_ALL LANG=C.UTF-8 CCACHE_SLOPPINESS=pch_defines,time_macros CCACHE_BASEDIR=${PROJECT_SOURCE_DIR} ${CCACHE})
  set(CMAKE_C_COMPILER_LAUNCHER ${launcher})
  set(CMAKE_CXX_COMPILER_LAUNCHER ${launcher})
  add_compile_options(-ffile-prefix-map=${PROJECT_SOURCE_DIR}=.)
  if(VSWIM_FASTER)
    add_compile_options($<$<COMPILE_LANG_AND_ID:CXX,GNU>:-fpch-preprocess>)
  endif()
endif()
if(VSWIM_FASTER) # The compiler collects its garbage only above 512 MB, which does not change its output.
  add_compile_options($<$<COMPILE_LANG_AND_ID:CXX,GNU>:--param=ggc-min-heapsize=524288>)
endif()
set(CMAKE_CXX_COMPILE_OPTIONS_PIE -fPIC) # Libraries and programs can then share a precompiled header.

if(VSWIM_FASTER AND VSWIM_GROUPS AND NOT PYTHON)
  message(STATUS "Python 3 was not found, so each file is compiled separately, which takes longer")
  set(VSWIM_GROUPS OFF)
endif()

# vswim_precompiled(<target> <headers>...): a target that precompiles the common standard headers and the given ones.
function(vswim_precompiled target)
  file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/precompiled.cpp CONTENT "// Owns a precompiled header.\n")
  add_library(${target} OBJECT EXCLUDE_FROM_ALL ${PROJECT_BINARY_DIR}/precompiled.cpp)
  target_precompile_headers(${target} PRIVATE <algorithm> <array> <bitset> <charconv> <chrono> <deque> <functional> <map>
                            <memory> <optional> <ranges> <set> <span> <string> <string_view> <unordered_map> <variant> <vector>
                            ${ARGN})
endfunction()
vswim_precompiled(vswim_standard_headers)

# vswim_faster(<target> [HEADERS <precompiled target>]): applies both options to a target.
function(vswim_faster target)
  if(NOT VSWIM_FASTER)
    return()
  endif()
  cmake_parse_arguments(ARG "" "HEADERS" "" ${ARGN})
  if(NOT ARG_HEADERS)
    set(ARG_HEADERS vswim_standard_headers)
  endif()
  target_precompile_headers(${target} REUSE_FROM ${ARG_HEADERS})

  get_target_property(sources ${target} SOURCES)
  list(FILTER sources INCLUDE REGEX "^/.*\\.cpp$")
  list(LENGTH sources count)
  if(NOT VSWIM_GROUPS OR count LESS 3)
    return()
  endif()
  set(script ${PROJECT_SOURCE_DIR}/cmake/unity_groups.py)
  execute_process(COMMAND ${PYTHON} ${script} ${sources} OUTPUT_VARIABLE groups COMMAND_ERROR_IS_FATAL ANY)
  foreach(source group IN ZIP_LISTS sources groups)
    set_source_files_properties(${source} PROPERTIES UNITY_GROUP group_${group})
  endforeach()
  set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE GROUP)
  # g++ takes a grouped source file for a header, where a type in an unnamed namespace would be a mistake.
  target_compile_options(${target} PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage>)
  # Any edit may add a name that conflicts with another file of the group.
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${script} ${sources})
endfunction()
