/* The verb load_modules; see modules.h. */
#include "apply/modules.h"

#include <unistd.h>

#include "atoll/network/v1/root.pb-c.h"
#include "tool/module.h"

constexpr atl_ns MODPROBE_TIMEOUT = 20 * ATL_SECOND;

enum atl_code sdn_verb_load_modules(struct sdn_call *call, const ProtobufCMessage *input,
                                    struct atl_error *err)
{
    const Atoll__Network__V1__LoadModules *request = (const void *)input;
    for (size_t i = 0; i < request->n_name; i++) {
        struct atl_tool tool = atl_module_load(request->name[i], call->arena);
        tool.timeout = MODPROBE_TIMEOUT;
        struct atl_error cause = {0};
        if (access(atl_arena_format(call->arena, "/sys/module/%s", request->name[i]), F_OK) != 0 &&
            atl_tool_run(&tool, call->arena, NULL, &cause) != ATL_OK)
            return atl_fail(err, ATL_E_STATE, NULL, "cannot load the kernel module %s: %s", request->name[i],
                            cause.text);
    }
    return ATL_OK;
}
