# The tests with real servers (tests/cluster), and the modules and libraries that they load.

# trace_module records when commands run, and the other modules stand for those of third parties. sick_disk, stepped_clock and
# slow_exit are preloaded into servers whose disk fails, whose wall clock is set, or whose exit takes long.
foreach(helper trace_module other_module search_module unusual_module sick_disk stepped_clock slow_exit)
  add_library(${helper} MODULE ${PROJECT_SOURCE_DIR}/tests/cluster/helpers/${helper}.cpp)
  set_target_properties(${helper} PROPERTIES PREFIX "" LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR})
  add_dependencies(label_cluster ${helper})
endforeach()
if(VSWIM_SANITIZE) # Native servers and the restore tool load it too, and they do not preload the sanitizer's library.
  target_compile_options(other_module PRIVATE -fno-sanitize=all)
  target_link_options(other_module PRIVATE -fno-sanitize=all)
endif()
foreach(module search_module unusual_module)
  target_sources(${module} PRIVATE ${PROJECT_SOURCE_DIR}/tests/cluster/helpers/module_api.cpp)
  add_dependencies(label_failover ${module})
endforeach()
foreach(preloaded sick_disk stepped_clock)
  target_sources(${preloaded} PRIVATE ${PROJECT_SOURCE_DIR}/tests/cluster/helpers/no_deepbind.cpp)
  target_link_libraries(${preloaded} PRIVATE ${CMAKE_DL_LIBS})
endforeach()

# The module one minor version on. Its objects come before the archives that hold the same names.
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
vswim_module(valkey_swim_next)
target_sources(valkey_swim_next PRIVATE $<TARGET_OBJECTS:vswim_next_minor>)

# A stock server can load a module that has a sanitizer only if the sanitizer's library is preloaded.
set(environment "VSWIM_MODULE=${PROJECT_BINARY_DIR}/libvalkey_swim.so")
set(server all)
if(VSWIM_SANITIZE)
  set(server 8.0) # It alone runs on the libraries that the sanitizers were built for.
  add_library(jemalloc_shim SHARED ${PROJECT_SOURCE_DIR}/tests/cluster/helpers/jemalloc_shim.c)
  add_dependencies(label_failover jemalloc_shim)
  set(sanitizer libasan.so)
  if(VSWIM_SANITIZE STREQUAL "thread")
    set(sanitizer libtsan.so)
  endif()
  execute_process(COMMAND ${CMAKE_CXX_COMPILER} -print-file-name=${sanitizer} OUTPUT_VARIABLE sanitizer
                  OUTPUT_STRIP_TRAILING_WHITESPACE)
  list(APPEND environment "VSWIM_PRELOAD=${sanitizer} ${PROJECT_BINARY_DIR}/libjemalloc_shim.so" VSWIM_LIMIT_FACTOR=3)
endif()

vswim_test(previous_release "" nice -n 10 ${PROJECT_SOURCE_DIR}/tools/build-previous)
set_tests_properties(previous_release PROPERTIES FIXTURES_SETUP previous_release TIMEOUT 0)

# The markers of the tests decide which script runs on which server, and in which tier.
set(entries ${PROJECT_BINARY_DIR}/server_tests.cmake)
add_custom_target(
  server_test_entries ALL
  COMMAND ${PYTHON} ${PROJECT_SOURCE_DIR}/tests/cluster/ctest_entries.py ${entries} ${results} ${server}
          env ${environment} ${runner} ${pytest}
  COMMENT "Collecting the server tests"
  VERBATIM)
file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/include_server_tests.cmake CONTENT "include(\"${entries}\" OPTIONAL)\n")
set_property(DIRECTORY APPEND PROPERTY TEST_INCLUDE_FILES ${PROJECT_BINARY_DIR}/include_server_tests.cmake)

add_dependencies(label_failover valkey_swim valkey-swim-keeper server_test_entries)
add_dependencies(label_cluster label_failover valkey_swim_next)
