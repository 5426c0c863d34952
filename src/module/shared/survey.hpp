// Describes this server's settings, users and libraries so that they can be compared with those of other servers.
#pragma once

#include "core/registers/shared_server.hpp"
#include "module/shared/applier.hpp"

namespace vswim::module {

// Passwords appear only as short salted fingerprints, and not at all without a cluster secret.
core::shared::Survey survey_of(const OwnValues& values, const OwnSettings& own, const Applier& applier,
                               std::uint64_t salt);

std::uint64_t fingerprint_of(const OwnValues& values, const OwnSettings& own, core::shared::Kind kind);

}  // namespace vswim::module
