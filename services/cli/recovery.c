/* The question of `atoll recovery recover`. */
#include <stdio.h>
#include <unistd.h>

#include "atoll/recovery/v1/recovery.atl.h"
#include "cli.h"

enum atl_code cli_recovery_confirm(struct cli_args *args, const struct cli_transport *transport,
                                   struct atl_arena *arena, struct atl_error *err)
{
    if (args->command->rpc != &atl_rpc_recovery_v1_Plans_Recover || cli_args_value(args, "confirm") != NULL ||
        !isatty(STDIN_FILENO))
        return ATL_OK;
    (void)fputs("The guests start here from their backups, without what they have written since.\n"
                "Nothing prevents them from also starting at the lost site, until it answers again.\n\n",
                stderr);
    ATL_TRY(cli_args_add(args, "confirm", "1", err));
    ATL_TRY(cli_preview_bind(args, transport, NULL, arena, err));
    return cli_ask("Recover them?", err);
}
