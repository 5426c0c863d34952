# A C11 program that knows only the public header, linked with the shared library like any user of it.
file(GLOB host CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.c)
add_executable(provider_host ${host})
target_include_directories(provider_host PRIVATE ${PROJECT_SOURCE_DIR}/include)
target_link_libraries(provider_host PRIVATE valkey_swim_provider Threads::Threads)
target_compile_definitions(provider_host PRIVATE _POSIX_C_SOURCE=200809L)
set_target_properties(provider_host PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR})
add_dependencies(label_host provider_host)
vswim_test(host host $<TARGET_FILE:provider_host>)
