# What is built from the layers: the module, the provider as a C library, the simulator's program, the benchmarks.

file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/module.map CONTENT
     "{ global: ValkeyModule_OnLoad; ValkeyModule_OnUnload; vswim_*; valkey_swim_*; local: *; };\n")
file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/provider.map CONTENT "{ global: vswim_*; valkey_swim_*; local: *; };\n")

# vswim_shared(<name> <export map> <layers>): all objects of these layers and what they link, only mapped symbols visible.
function(vswim_shared name map)
  file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/${name}_anchor.cpp CONTENT "// The objects come from: ${ARGN}.\n")
  add_library(${name} SHARED ${PROJECT_BINARY_DIR}/${name}_anchor.cpp)
  foreach(layer IN LISTS ARGN)
    get_target_property(kind vswim_${layer} TYPE)
    if(kind STREQUAL "STATIC_LIBRARY") # whole: nothing refers to the entry points of a shared library
      target_link_options(${name} PRIVATE -Wl,--whole-archive $<TARGET_FILE:vswim_${layer}> -Wl,--no-whole-archive)
      set_property(TARGET ${name} APPEND PROPERTY LINK_DEPENDS $<TARGET_FILE:vswim_${layer}>)
    endif()
    target_link_libraries(${name} PRIVATE vswim_${layer})
  endforeach()
  target_link_options(${name} PRIVATE -Wl,--version-script=${PROJECT_BINARY_DIR}/${map}
                      -Wl,--wrap=realpath,--wrap=getcwd,--wrap=strdup,-u,__wrap_strdup # src/runtime/own_memory.cpp
                      -Wl,-u,ask_for_static_tls # src/runtime/static_tls.cpp
                      -Wl,--wrap=_dl_find_object,-u,__wrap__dl_find_object) # src/runtime/own_unwinding.cpp
  if(NOT VSWIM_SANITIZE) # libc is all that it needs where it is loaded; what libstdc++ takes of newer ones is unused and goes
    target_link_options(${name} PRIVATE -Wl,-z,defs -Wl,--gc-sections -static-libstdc++ -static-libgcc)
  endif()
  set_target_properties(${name} PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR})
endfunction()

# In objects of their own: only what is linked with --wrap may take them.
set_source_files_properties(${PROJECT_SOURCE_DIR}/src/runtime/own_memory.cpp ${PROJECT_SOURCE_DIR}/src/runtime/own_unwinding.cpp
                            PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
vswim_shared(valkey_swim module.map module runtime)
target_link_options(valkey_swim PRIVATE -Wl,-z,nodelete) # the server closes it before its process ends (src/module/entry.cpp)
vswim_shared(valkey_swim_provider provider.map runtime)

# For tests: the module one minor version on. Its objects come before the archives that hold the same names.
file(GLOB_RECURSE next_minor_sources CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/src/*.cpp)
foreach(source IN LISTS next_minor_sources)
  file(STRINGS ${source} differs REGEX "#include \"base/next_minor.hpp\"")
  if(NOT differs)
    list(REMOVE_ITEM next_minor_sources ${source})
  endif()
endforeach()
add_library(vswim_next_minor OBJECT ${next_minor_sources})
target_compile_definitions(vswim_next_minor PRIVATE VSWIM_NEXT_MINOR=1)
target_link_libraries(vswim_next_minor PUBLIC vswim_wire vswim_core)
vswim_faster(vswim_next_minor)
vswim_shared(valkey_swim_next module.map module runtime)
target_link_options(valkey_swim_next PRIVATE -Wl,-z,nodelete)
target_sources(valkey_swim_next PRIVATE $<TARGET_OBJECTS:vswim_next_minor>)

if(EXISTS ${PROJECT_SOURCE_DIR}/src/sim/main_simulate.cpp)
  vswim_program(simulate ${PROJECT_SOURCE_DIR}/src/sim/main_simulate.cpp LINKS vswim_sim)
endif()

# bench/<name>.cpp -> program bench_<name>; one that includes Google Benchmark is left out where that is missing.
file(GLOB benches CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/bench/*.cpp)
foreach(bench IN LISTS benches)
  get_filename_component(name ${bench} NAME_WE)
  file(STRINGS ${bench} wants_library REGEX "#include <benchmark/")
  set(library)
  if(wants_library)
    if(NOT benchmark_FOUND)
      message(STATUS "bench_${name}: left out, no Google Benchmark")
      continue()
    endif()
    set(library benchmark::benchmark)
  endif()
  vswim_program(bench_${name} ${bench} LINKS vswim_sim vswim_runtime ${library})
endforeach()
