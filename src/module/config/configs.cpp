#include "module/config/configs.hpp"

#include <utility>

#include "base/overloaded.hpp"
#include "base/text.hpp"

namespace vswim::module {
namespace {

long long get_number(const char*, void* data) { return *static_cast<std::int64_t*>(data); }
int set_number(const char*, long long value, void* data, String**) {
  *static_cast<std::int64_t*>(data) = value;
  return api_ok;
}

int get_choice(const char*, void* data) { return *static_cast<bool*>(data) ? 1 : 0; }
int set_choice(const char*, int value, void* data, String**) {
  *static_cast<bool*>(data) = value != 0;
  return api_ok;
}

// What the server hands back with a text. It asks for a String that it does not own: the last one is kept.
struct Texts {
  const Api& api;
  OwnSettings& settings;
  TextSetting text{};  // none: the secret
  String* shown = nullptr;

  String* show(const std::string& value) {
    if (shown) api.FreeString(nullptr, shown);
    return shown = api.make(value);
  }
};

String* get_text(const char*, void* data) {
  auto& own = *static_cast<Texts*>(data);
  return own.show(own.settings.*own.text.value);
}

int set_text(const char*, String* value, void* data, String** error) {
  const auto& own = *static_cast<Texts*>(data);
  const std::string_view chosen = own.api.text(value);
  std::string reason;
  if (own.text.valid && !own.text.valid(chosen, reason)) {
    *error = own.api.make(reason);
    return api_err;
  }
  own.settings.*own.text.value = chosen;
  return api_ok;
}

String* get_secret(const char*, void* data) {
  auto& own = *static_cast<Texts*>(data);
  const bool from_file = !own.settings.secret_file.empty();
  return own.show(from_file ? std::string() : own.settings.secrets.text());
}

int set_secret(const char*, String* value, void* data, String** error) {
  const auto& own = *static_cast<Texts*>(data);
  const auto chosen = own.api.text(value);
  std::string reason;
  if (!own.settings.secret_file.empty()) {
    if (chosen.empty()) return api_ok;
    reason = "it cannot be set, because this node reads its secrets from swim.secret-file";
  } else if (own.settings.secrets.set(chosen, reason)) {
    return api_ok;
  }
  *error = own.api.make(reason);
  return api_err;
}

}  // namespace

bool register_configs(const Api& api, Ctx* ctx, OwnSettings& settings, std::string& error) {
  // An argument is the default of its setting, and CONFIG REWRITE leaves out defaults. It has to write one that is hidden.
  const auto hidden = settings.shows_sentinel_password ? "" : std::exchange(settings.sentinel_password, "");
  bool registered = true;
  for (const Setting& setting : own_settings) {
    const unsigned fixed = setting.changed == Changed::by_restart ? config_flag::immutable : 0;
    // What is made with new lives as long as the module: for ever.
    const auto answer = std::visit(
        Overloaded{
            [&](const TextSetting& text) {
              const std::string otherwise = settings.*text.value;
              return api.RegisterStringConfig(ctx, setting.name, otherwise.c_str(), fixed, get_text, set_text,
                                              nullptr, new Texts{api, settings, text});
            },
            [&](const NumberSetting& number) {
              std::int64_t& value = settings.*number.value;
              return api.RegisterNumericConfig(ctx, setting.name, value,
                                               fixed | (number.bytes ? config_flag::memory : 0), number.least,
                                               number.most, get_number, set_number, nullptr, &value);
            },
            [&](const YesNoSetting& choice) {
              bool& value = settings.*choice.value;
              return api.RegisterBoolConfig(ctx, setting.name, value ? 1 : 0, fixed, get_choice, set_choice,
                                            nullptr, &value);
            },
            // Never to be changed at run time: servers drop the sensitive flag of modules' settings, so that
            // CONFIG SET would leave the secret in SLOWLOG. The secret file is for changing. CONFIG GET and
            // REWRITE show it, as passwords.
            [&](const SecretSetting&) {
              return api.RegisterStringConfig(ctx, setting.name, "", fixed | config_flag::sensitive,
                                              get_secret, set_secret, nullptr, new Texts{api, settings});
            }},
        setting.kind);
    registered &= answer == api_ok;
  }
  if (!registered) {
    error = "the server refused to register the swim.* configs";
    return false;
  }
  if (api.LoadConfigs(ctx) != api_ok) {
    error = "a swim.* setting in the server's configuration is not valid (see the line above)";
    return false;
  }
  if (settings.sentinel_password.empty()) settings.sentinel_password = hidden;
  return true;
}

std::vector<std::string> without_password(const std::vector<std::string_view>& arguments) {
  std::vector<std::string> shown;
  for (std::size_t i = 0; i + 1 < arguments.size(); i += 2) {
    if (equal_ignoring_case(arguments[i], "sentinel-password")) continue;
    shown.emplace_back(arguments[i]);
    shown.emplace_back(arguments[i + 1]);
  }
  return shown;
}

void show_arguments(const Api& api, Ctx* ctx, const std::vector<std::string>& arguments) {
  std::vector<String*> words{
      api.make("")};  // The server skips the first, which it takes for a command's name.
  for (const auto& argument : arguments) words.push_back(api.make(argument));
  api.UpdateRuntimeArgs(ctx, words.data(), static_cast<int>(words.size()));
  for (String* word : words) api.FreeString(nullptr, word);
}

}  // namespace vswim::module
