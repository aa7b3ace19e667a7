/* Shows the command that undoes a deletion. */
#include <stdio.h>
#include <unistd.h>

#include "atoll/bin/v1/bin.atl.h"
#include "atoll/guest/v1/snapshot.atl.h"
#include "atoll/lxc/v1/lxc.atl.h"
#include "atoll/qemu/v1/qemu.atl.h"
#include "cli.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"

static bool may_use_bin(const struct cli_args *args)
{
    const struct atl_rpc *rpc = args->command->rpc;
    return (rpc->verb == ATL_DELETE && atl_message_field(rpc->input, "for-good") != NULL) ||
           rpc->input == &atl_msg_guest_v1_RollbackRequest ||
           ((rpc == &atl_rpc_qemu_v1_Qemu_Create || rpc == &atl_rpc_lxc_v1_Lxc_Create) &&
            cli_args_value(args, "force") != NULL);
}

/* Prints how to undo an action that has put something into the bin. It has succeeded, so errors are ignored.
 */
void cli_bin_print_undo(const struct cli_args *args, const struct cli_transport *transport, const char *upid)
{
    if (!may_use_bin(args) || !isatty(STDERR_FILENO))
        return;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    struct atl_errors errors = {0};
    struct atl_error error = {0};
    ProtobufCMessage *output = NULL;
    if (transport->call(transport->self, &atl_rpc_bin_v1_Bin_ListEntries, NULL, 0, &json, &errors, &error) !=
            ATL_OK ||
        atl_json_decode(&atl_msg_bin_v1_EntryList, json.data, json.length, &arena, &output, NULL) != ATL_OK)
        return;

    const Atoll__Bin__V1__EntryList *list = (const void *)output;
    (void)fflush(stdout);
    for (size_t i = 0; i < list->n_entry; i++)
        if (atl_text_is(list->entry[i]->task, upid))
            (void)fprintf(stderr, "To take it back: atoll undo, or later atoll bin restore %s%s\n",
                          list->entry[i]->entry, list->entry[i]->replaced ? " --replace" : "");
}
