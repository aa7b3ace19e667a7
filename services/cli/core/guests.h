/*
 * Finds the guests that a command names. `guests` is always the list of /cluster/resources, which has only
 * the guests that the user may see. So no message tells of another one.
 */
#ifndef CLI_CORE_CLI_GUESTS_H
#define CLI_CORE_CLI_GUESTS_H

#include <json-c/json.h>

#include "core/core.h"

/* Returns "VM 101 (web)" or "container 102 (db)". */
const char *cli_guest_label(json_object *guest, struct atl_arena *arena);

/* Returns "qemu" or "lxc" if the command takes only that type of guests, or else NULL. */
const char *cli_wanted_type(const struct cli_args *args);
/* `word` named the guest. Errors: ATL_E_ABSENT the command is for the other kind of guests. */
enum atl_code cli_guest_check_kind(const struct cli_args *args, json_object *guest, const char *word,
                                   struct atl_error *err);

/* True if cli_names_replace() has work to do. */
bool cli_names_are_used(const struct cli_args *args);
/*
 * Replaces each name of a guest by its id. A command without a noun becomes that of the guest's kind.
 * Errors: ATL_E_ABSENT no such guest; ATL_E_INVALID a name is ambiguous, or an option is of the other kind.
 */
enum atl_code cli_names_replace(struct cli_args *args, json_object *guests, struct atl_arena *arena,
                                struct atl_error *err);

/* Returns the list to call if the command names a guest that may have been deleted, or else NULL. */
const struct atl_rpc *cli_former_name_list(const struct cli_args *args);
/* Replaces that name by its id in the rows of that list. Errors: ATL_E_ABSENT; ATL_E_INVALID it is ambiguous.
 */
enum atl_code cli_former_name_replace(struct cli_args *args, json_object *rows, struct atl_arena *arena,
                                      struct atl_error *err);

struct cli_selection {
    json_object **guests; /* borrowed, each only once */
    size_t count;
};

/* Selects the guests of a batch. Errors: as above; ATL_E_ABSENT also if no guest has the tag. */
enum atl_code cli_batch_select(const struct cli_args *args, json_object *guests, struct atl_arena *arena,
                               struct cli_selection *ret_selection, struct atl_error *err);
/* True for a deletion of several guests, or by a tag, without --yes. */
bool cli_batch_lacks_confirmation(const struct cli_args *args, const struct cli_selection *selection);
/* Fills ret_one with the command of a batch for one of its guests. */
void cli_batch_command(const struct cli_args *args, json_object *guest, struct atl_arena *arena,
                       struct cli_args *ret_one);

#endif
