/* `qm importdisk`: imports the image into a free drive, then detaches the disk. */
#include <json-c/json.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/qemu/v1/qemu.atl.h"
#include "cli.h"
#include "core/link.h"
#include "pure/base/text.h"
#include "pure/base/upid.h"

static const char from[] = "import-from=";

struct import {
    const struct cli_transport *transport;
    struct atl_arena *arena;
    const char *node;
    const char *vmid;
    struct atl_param *drive; /* for example "scsi30" and its value */
};

/* The agent does not know the user's working folder. */
static enum atl_code resolve_source_path(struct import *import, struct atl_error *err)
{
    const char *value = import->drive->value;
    const char *source = strstr(value, from) + strlen(from);
    size_t length = strcspn(source, ",");
    const char *path = atl_arena_strndup(import->arena, source, length);
    char absolute[PATH_MAX];
    if (strchr(path, ':') != NULL && path[0] != '/' && path[0] != '.')
        return ATL_OK; /* a volume */
    if (realpath(path, absolute) == NULL)
        return atl_fail(err, ATL_E_INVALID, "source", "cannot read '%s'", path);
    import->drive->value =
        atl_arena_format(import->arena, "%.*s%s%s", (int)(source - value), value, absolute, source + length);
    return ATL_OK;
}

static enum atl_code read_config(const struct import *import, json_object **ret_config, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    struct atl_errors errors = {0};
    const struct atl_param params[] = {{"node", import->node}, {"vmid", import->vmid}};
    ATL_TRY(import->transport->call(import->transport->self, &atl_rpc_qemu_v1_Qemu_GetConfig, params,
                                    ATL_COUNT(params), &json, &errors, err));
    *ret_config = json_tokener_parse(json.data);
    return ATL_OK;
}

/* Picks an unused drive, so that no disk of the guest is replaced. */
static enum atl_code find_drive(struct import *import, json_object *config, struct atl_error *err)
{
    for (int i = 30; i >= 0; i--) {
        const char *name = atl_arena_format(import->arena, "scsi%d", i);
        if (json_object_object_get(config, name) == NULL) {
            import->drive->name = name;
            return ATL_OK;
        }
    }
    return atl_fail(err, ATL_E_LIMIT, NULL, "the guest has no free drive");
}

/* Detaches the disk and prints its new unusedN key. */
static enum atl_code detach_disk(const struct import *import, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    struct atl_errors errors = {0};
    json_object *before = NULL;
    json_object *after = NULL;
    const struct atl_param params[] = {
        {"node", import->node}, {"vmid", import->vmid}, {"delete", import->drive->name}};
    enum atl_code code = read_config(import, &before, err);
    if (code == ATL_OK)
        code = import->transport->call(import->transport->self, &atl_rpc_qemu_v1_Qemu_UpdateConfig, params,
                                       ATL_COUNT(params), &json, &errors, err);
    if (code == ATL_OK)
        code = read_config(import, &after, err);
    if (code == ATL_OK && after != NULL) {
        json_object_object_foreach(after, name, volume) if (atl_text_begins(name, "unused") &&
                                                            json_object_object_get(before, name) == NULL)(
            void) printf("%s: successfully imported disk '%s'\n", name, json_object_get_string(volume));
    }
    (void)json_object_put(before);
    (void)json_object_put(after);
    return code;
}

/* The temporary drive means nothing to the user. */
static void print_line(const char *line, void *user)
{
    const char *drive = ((const struct import *)user)->drive->name;
    const size_t length = strlen(drive);
    const bool names_drive = strncmp(line, drive, length) == 0 && strncmp(line + length, ": ", 2) == 0;
    if (atl_log_line_read(line, NULL) != ATL_LINE_RESULT)
        (void)puts(names_drive ? line + length + 2 : line);
}

static enum atl_code report_attached(const struct import *import, struct atl_error *err)
{
    json_object *config = NULL;
    enum atl_code code = read_config(import, &config, err);
    const char *drive = json_object_get_string(json_object_object_get(config, import->drive->name));
    if (drive != NULL)
        (void)printf("%s: successfully imported disk '%.*s'\n", import->drive->name, (int)strcspn(drive, ","),
                     drive);
    (void)json_object_put(config);
    return code;
}

enum atl_code cli_import_disk(struct cli_args *args, const struct cli_transport *transport,
                              struct atl_arena *arena, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    struct atl_errors errors = {0};
    json_object *config = NULL;
    const size_t drive = args->count - 1; /* cli_link_finish() has added it last */
    ATL_TRY(cli_node_add(args, transport, arena, err));
    struct import import = {.transport = transport,
                            .arena = arena,
                            .node = cli_args_value(args, "node"),
                            .vmid = cli_args_value(args, "vmid"),
                            .drive = &args->params[drive]};
    bool is_temporary = cli_link_value(args, "target-disk") == NULL;
    enum atl_code code = resolve_source_path(&import, err);
    if (code == ATL_OK && is_temporary)
        code = read_config(&import, &config, err);
    if (code == ATL_OK && is_temporary)
        code = find_drive(&import, config, err);
    (void)json_object_put(config);
    if (code == ATL_OK)
        code = transport->call(transport->self, args->command->rpc, args->params, args->count, &json, &errors,
                               err);
    if (code == ATL_E_DENIED && cli_error_reason(err) == ATL_REASON_NEEDS_SYS_MODIFY &&
        strstr(import.drive->value, "import-from=/") != NULL)
        return atl_fail(
            err, code, "source",
            "importing a path needs Sys.Modify on /. Upload the image with 'atoll storage upload STORAGE "
            "--node %s "
            "--content import --filename FILE', then run 'qm importdisk %s STORAGE:import/NAME TARGET'",
            import.node, import.vmid);
    if (code != ATL_OK)
        return code;
    (void)printf("importing disk '%s' to VM %s ...\n", cli_link_value(args, "source"), import.vmid);
    ATL_TRY(cli_task_read(transport, cli_upid_of(arena, json.data), print_line, &import, err));
    return is_temporary ? detach_disk(&import, err) : report_attached(&import, err);
}
