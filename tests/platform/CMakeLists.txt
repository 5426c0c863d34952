# The packages on systemd, Docker and Kubernetes. These tests are one entry, because they share one isolated machine.
set(packages ${PROJECT_BINARY_DIR}/packages)
vswim_test(platforms.packages "" ${CMAKE_CPACK_COMMAND} --config ${PROJECT_BINARY_DIR}/CPackConfig.cmake -B ${packages})
set_tests_properties(platforms.packages PROPERTIES FIXTURES_SETUP packages)

vswim_pytest(platforms platforms tests/platform)
set_tests_properties(platforms PROPERTIES FIXTURES_REQUIRED packages TIMEOUT 0) # Each step has a timeout of its own.
set_property(TEST platforms APPEND PROPERTY ENVIRONMENT VSWIM_PACKAGES=${packages})
