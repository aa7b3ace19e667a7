/* Reads the commands of POST /nodes/NODE/execute. */
#ifndef GATEWAY_CORE_BATCH_H
#define GATEWAY_CORE_BATCH_H

#include "core/params.h"

struct gateway_command {
    enum atl_verb verb;
    const char *path; /* from the top of the API */
    struct gateway_match match;
    struct gateway_params params;
    const ProtobufCMessage *input; /* decoded and valid */
};

struct gateway_commands {
    struct gateway_command *items;
    size_t count;
};

/* Checks all commands, so that a mistake in one runs none. The result lives in the arena. Errors:
 * ATL_E_INVALID. */
enum atl_code gateway_batch_parse(const struct gateway_router *router, const char *node, const char *text,
                                  struct atl_arena *arena, struct gateway_commands *ret_commands,
                                  struct atl_error *err);

#endif
