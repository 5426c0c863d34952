// Core's questions to the very server that this module runs in (ServerRequest::Lane::local), answered as if they had come over a
// connection of a user with all rights.
#pragma once

#include "core/source/requests.hpp"
#include "module/server_api/api.hpp"

namespace vswim::module {

core::ServerResponse answer_here(const Api& api, Ctx* ctx, const core::ServerRequest& question);

}  // namespace vswim::module
