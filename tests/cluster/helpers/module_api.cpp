#include "module_api.hpp"

#define DEFINE(result, name, parameters) result(*ValkeyModule_##name) parameters = nullptr;
MODULE_API(DEFINE)

bool initialize(Ctx* ctx, const char* name) {
  const auto find = *reinterpret_cast<int (**)(const char*, void*)>(ctx);
#define BIND(result, function, parameters) \
  find("ValkeyModule_" #function, static_cast<void*>(&ValkeyModule_##function));
  MODULE_API(BIND)
  if (ValkeyModule_IsModuleNameBusy(name) != 0) return false;
  ValkeyModule_SetModuleAttribs(ctx, name, 1, 1);
  return true;
}

std::string text_of(const String* string) {
  std::size_t size = 0;
  const char* bytes = ValkeyModule_StringPtrLen(string, &size);
  return {bytes, size};
}

int reply_with(Ctx* ctx, std::string_view text) {
  return ValkeyModule_ReplyWithStringBuffer(ctx, text.data(), text.size());
}
