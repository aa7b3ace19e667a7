/* The lines and exit codes by which scripts judge a command of a link. */
#include "core/outcome.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/qemu/v1/qemu.atl.h"
#include "atoll/qemu/v1/volumes.atl.h"
#include "pure/base/text.h"
#include "pure/formats/json_read.h"

constexpr int EXIT_NO_GUEST = 2;
constexpr int EXIT_FAILED = 255;

static bool changes_vm(const struct cli_command *command)
{
    return command->shortcut == NULL && (command->rpc == &atl_rpc_qemu_v1_Qemu_UpdateConfig ||
                                         command->rpc->input == &atl_msg_qemu_v1_UnlinkRequest);
}

/* True for STORAGE:SIZE and STORAGE:cloudinit. */
static bool is_new_disk(const struct cli_args *args, const struct atl_param *param)
{
    const struct atl_field *field = cli_command_field(args->command, param->name);
    if (field == NULL || field->volume == ATL_VOLUME_NONE)
        return false;
    for (const char *part = param->value; *part != '\0'; part += strspn(part, ",")) {
        const char *volume = atl_text_after(part, "file=") ?: atl_text_after(part, "volume=") ?: part;
        const char *name = volume + strcspn(volume, ":=,");
        part += strcspn(part, ",");
        if (*name++ != ':' || name == part)
            continue;
        return name + strspn(name, "0123456789.") == part || atl_text_after(name, "cloudinit") == part;
    }
    return false;
}

bool cli_outcome_has_new_disks(const struct cli_args *args)
{
    if (!changes_vm(args->command) && args->command->rpc != &atl_rpc_qemu_v1_Qemu_Create)
        return false;
    for (size_t i = 0; i < args->count; i++)
        if (is_new_disk(args, &args->params[i]))
            return true;
    return false;
}

/* `qm unlink` counts as `qm set --delete`. */
static const char *shown_name(const struct atl_param *param)
{
    return strcmp(param->name, "idlist") == 0 ? "delete" : param->name;
}

static int by_param_name(const void *a, const void *b)
{
    return strcmp(shown_name(a), shown_name(b));
}

/* "update VM 100: -cores 2 -onboot 1" */
static void add_update(const struct cli_args *args, const struct atl_param *params, struct atl_buf *out)
{
    atl_buf_printf(out, "update VM %s:", cli_args_value(args, "vmid"));
    for (const struct atl_param *param = params; param < params + args->count; param++) {
        const struct atl_field *field = cli_command_field(args->command, param->name);
        if (field == NULL || (field->flags & ATL_F_PATH) != 0 || strcmp(param->name, "digest") == 0)
            continue;
        atl_buf_printf(out, " -%s ", shown_name(param));
        cli_form_escape((field->flags & ATL_F_SECRET) != 0 ? "<hidden>" : param->value, false, out);
    }
    atl_buf_char(out, '\n');
}

void cli_outcome_lines(const struct cli_args *args, json_object *config, struct atl_buf *out)
{
    struct atl_param params[CLI_PARAMS_MAX];
    memcpy(params, args->params, args->count * sizeof params[0]);
    qsort(params, args->count, sizeof params[0], by_param_name);
    if (changes_vm(args->command))
        add_update(args, params, out);
    for (size_t i = 0; i < args->count; i++)
        if (atl_json_get(config, params[i].name) != NULL && is_new_disk(args, &params[i]))
            atl_buf_printf(out, "%s: successfully created disk '%s'\n", params[i].name,
                           atl_json_text(config, params[i].name));
}

int cli_outcome_exit_code(const struct cli_command *command, const struct atl_error *err)
{
    const bool is_direct = command != NULL && (command->rpc->flags & ATL_R_TASK) == 0;
    return is_direct && cli_error_reason(err) == ATL_REASON_NO_SUCH_GUEST ? EXIT_NO_GUEST : EXIT_FAILED;
}
