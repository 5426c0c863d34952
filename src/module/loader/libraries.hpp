// Opens the libraries of modules as the server does, and finds out which of them are open.
#pragma once

#include <string>

#include "module/server_api/api.hpp"

namespace vswim::module {

// Returns null and an error if the file cannot be opened.
void* open_library(const Api& api, const std::string& path, std::string& error);
void close_library(void* library);
// Returns null if it is not open. The result is good for comparisons, and is not to be closed.
void* find_library(const std::string& path);
std::string own_library_path();
// `name` is "OnLoad" or "OnUnload". Returns null if the library has no such function.
void* entry_point(void* library, const std::string& name);

// A module keeps pointers to the functions of the API. Some builds of Valkey 8.0 export such pointers too, and then all modules
// that do not hide their own use the server's. This returns the server's pointer to GetContextFlags, or null.
void* const* shared_api_pointer(const Api& api);
bool uses_shared_api(const Api& api, void* library);

// Makes all other modules call `substitute` instead of `original`, which is the server's function with this name.
void replace_api_pointers(const Api& api, const std::string& name, const void* original, void* substitute);

}  // namespace vswim::module
