# Client libraries and Valkey's own test suites. Each program limits the time of its own steps.
foreach(program clients upstream upstream_set)
  vswim_test(compat.${program} compat ${CMAKE_CURRENT_SOURCE_DIR}/${program})
  set_tests_properties(compat.${program} PROPERTIES TIMEOUT 0)
endforeach()
set_tests_properties(compat.clients PROPERTIES FAIL_REGULAR_EXPRESSION ": not run, ") # A library is missing.
