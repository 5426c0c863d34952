# What is built from the layers: the module, the provider as a C library, the simulator's program.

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

function(vswim_module name)
  vswim_shared(${name} module.map module runtime)
  target_link_options(${name} PRIVATE -Wl,-z,nodelete # the server closes it before its process ends (src/module/entry.cpp)
                      -Wl,--wrap=__cxa_atexit) # src/module/no_static_destructors.cpp
endfunction()

vswim_module(valkey_swim)
vswim_shared(valkey_swim_provider provider.map runtime)

# The keeper as a program of its own. Like the module, it needs only libc where it runs.
vswim_program(valkey-swim-keeper ${PROJECT_SOURCE_DIR}/src/runtime/main_keeper.cpp LINKS vswim_runtime)
set_source_files_properties(${PROJECT_SOURCE_DIR}/src/runtime/sidecar_offer.cpp PROPERTIES
                            COMPILE_DEFINITIONS VSWIM_VERSION="${PROJECT_VERSION}" SKIP_UNITY_BUILD_INCLUSION ON)
if(NOT VSWIM_SANITIZE)
  target_link_options(valkey-swim-keeper PRIVATE -Wl,--gc-sections -static-libstdc++ -static-libgcc
                      -Wl,--wrap=_dl_find_object,-u,__wrap__dl_find_object)
endif()

vswim_program(simulate ${PROJECT_SOURCE_DIR}/src/sim/main_simulate.cpp LINKS vswim_sim)
if(NOT VSWIM_TESTS)
  set_target_properties(simulate PROPERTIES EXCLUDE_FROM_ALL ON)
endif()
