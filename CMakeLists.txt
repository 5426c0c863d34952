# The layers, the directions they may be linked in, and what is built from them. Files are found, not listed: a new
# .cpp below src/<layer>/ or tests/<kind>/ is part of the next build.
cmake_minimum_required(VERSION 3.25)
project(valkey_swim VERSION 0.1.0 LANGUAGES C CXX)

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_C_STANDARD 11)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS OFF)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_CXX_VISIBILITY_PRESET hidden)
set(CMAKE_C_VISIBILITY_PRESET hidden)
set(CMAKE_VISIBILITY_INLINES_HIDDEN ON)
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE RelWithDebInfo)
endif()

set(VSWIM_SANITIZE "" CACHE STRING "value of -fsanitize=, empty for none")
option(VSWIM_FUZZ "libFuzzer's instrumentation, with the sanitizers; takes clang" OFF)
option(VSWIM_MUTATIONS "compile in the planted bugs that the simulator has to find" OFF)

option(VSWIM_FASTER "precompiled standard headers, several files as one: a missing #include goes unnoticed" OFF)

find_program(CCACHE ccache)
if(CCACHE)
  set(CMAKE_C_COMPILER_LAUNCHER ${CCACHE})
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CCACHE})
  if(VSWIM_FASTER) # else it keeps nothing that uses a precompiled header
    set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_COMMAND} -E env CCACHE_SLOPPINESS=pch_defines,time_macros ${CCACHE})
  endif()
endif()

add_compile_options(-Wall -Wextra -Wpedantic -Wshadow -Werror -fdiagnostics-color=auto
                    $<$<COMPILE_LANGUAGE:CXX>:-Wnon-virtual-dtor>)
if(VSWIM_SANITIZE)
  add_compile_options(-fsanitize=${VSWIM_SANITIZE} -fno-omit-frame-pointer -fno-sanitize-recover=all)
  add_link_options(-fsanitize=${VSWIM_SANITIZE})
  # g++ 12 warns falsely about standard headers it inlines while instrumenting.
  add_compile_options(-Wno-maybe-uninitialized -Wno-stringop-overflow -Wno-array-bounds -Wno-restrict)
  if(VSWIM_SANITIZE STREQUAL "thread")
    add_compile_options(-Wno-tsan) # asio's fences are unknown to it; what they order is also under asio's mutex
  endif()
endif()
if(VSWIM_FASTER) # g++ 12 warns falsely about standard headers that were precompiled: warnings count in release
  add_compile_options(-Wno-error)
endif()
if(VSWIM_FUZZ) # warnings of clang's own are no errors: releases are built with g++
  add_compile_options(-fsanitize=fuzzer-no-link,address,undefined -fno-sanitize-recover=all -fno-omit-frame-pointer
                      -Wno-error)
  add_link_options(-fsanitize=address,undefined)
endif()
if(VSWIM_MUTATIONS)
  add_compile_definitions(VSWIM_MUTATIONS=1)
endif()

include(cmake/layers.cmake)

find_package(Threads REQUIRED)
find_library(SODIUM NAMES libsodium.a sodium REQUIRED) # the archive: the module is one file that loads anywhere
find_package(Catch2 3 REQUIRED)
find_package(benchmark QUIET)
add_library(vswim_asio INTERFACE)
target_compile_definitions(vswim_asio INTERFACE ASIO_STANDALONE ASIO_NO_DEPRECATED)
target_link_libraries(vswim_asio INTERFACE Threads::Threads)
add_library(vswim_spdlog INTERFACE)
target_compile_definitions(vswim_spdlog INTERFACE SPDLOG_FMT_EXTERNAL FMT_HEADER_ONLY)

include(cmake/schemas.cmake)

vswim_layer(base)
vswim_layer(contract LINKS base)
vswim_layer(seal LINKS base EXTERNAL ${SODIUM})
vswim_layer(swim LINKS base)
vswim_layer(gossip LINKS base contract)
vswim_layer(shard_log LINKS base contract)
vswim_layer(wire LINKS base swim gossip shard_log contract EXTERNAL vswim_schemas)
vswim_layer(provider LINKS wire swim gossip shard_log contract)
vswim_layer(core LINKS base contract)
vswim_layer(sentinel LINKS core)
vswim_layer(runtime LINKS provider core sentinel seal EXTERNAL vswim_asio)
vswim_layer(module LINKS runtime core EXTERNAL vswim_spdlog)
vswim_layer(sim ENTRY main_simulate.cpp LINKS provider core seal)

include(cmake/products.cmake)
include(cmake/install.cmake)

enable_testing()
include(cmake/tests.cmake)
