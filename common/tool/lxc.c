/* Builds the arguments of lxc-attach. */
#include "tool/lxc.h"

struct atl_tool atl_lxc_attach(const struct atl_lxc_attach *attach, struct atl_arena *arena)
{
    atl_assert(attach->lxc_path != NULL && attach->name != NULL);
    struct atl_argv words = {.arena = arena};
    ATL_ARGV_ADD(&words, "lxc-attach", "-P", attach->lxc_path, "-n", attach->name);
    if (!attach->keeps_environment)
        ATL_ARGV_ADD(&words, "--clear-env", "--keep-var", "TERM", "--set-var", "HOME=/root");
    ATL_ARGV_ADD(&words, "--");
    return atl_tool_of("lxc", words.items, attach->program, arena);
}
