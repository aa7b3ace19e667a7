/* `qm import` and `qm importovf`: turn a machine of another hypervisor into the parameters of a new VM. */
#include <errno.h>
#include <json-c/json.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/storage/v1/import.atl.h"
#include "cli.h"
#include "core/link.h"
#include "core/machine.h"
#include "import/format/ovf.h"
#include "io/xml_read.h"
#include "pure/codec/codec.h"
#include "pure/formats/json_read.h"

/* An archive from elsewhere must not name a file of this node through a link. */
static enum atl_code find_image(const char *manifest, Atoll__Storage__V1__ImportDisk *disk,
                                struct atl_arena *arena, struct atl_error *err)
{
    const char *name = disk->volid;
    const char *slash = strrchr(manifest, '/');
    const char *given =
        atl_arena_format(arena, "%.*s.", slash != NULL ? (int)(slash + 1 - manifest) : 0, manifest);
    char folder[PATH_MAX];
    char path[PATH_MAX];
    if (realpath(given, folder) == NULL ||
        realpath(atl_arena_format(arena, "%s/%s", folder, name), path) == NULL)
        return atl_fail(err, ATL_E_ABSENT, "manifest", "cannot read the disk image '%s': %s", name,
                        strerror(errno));
    const size_t length = strcmp(folder, "/") == 0 ? 0 : strlen(folder);
    if (strncmp(path, folder, length) != 0 || path[length] != '/')
        return atl_fail(err, ATL_E_INVALID, "manifest", "the disk image '%s' leads out of '%s'", name,
                        folder);
    if (strchr(path, ',') != NULL)
        return atl_fail(err, ATL_E_INVALID, "manifest", "the path '%s' must not contain a comma", path);
    disk->volid = atl_arena_strdup(arena, path);
    return ATL_OK;
}

static enum atl_code read_ovf(struct cli_args *args, struct atl_arena *arena, struct atl_buf *json,
                              struct atl_error *err)
{
    const char *manifest = cli_link_value(args, "manifest");
    const char *suffix = strrchr(manifest, '.');
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct atl_machine machine = {.arena = arena, .configuration = cli_link_value(args, "configuration")};
    Atoll__Storage__V1__ImportMetadata *metadata = NULL;
    struct atl_xml *envelope = NULL;
    struct atl_error cause = {0};
    if (suffix != NULL && strcasecmp(suffix, ".ova") == 0)
        return atl_fail(err, ATL_E_INVALID, "manifest",
                        "upload '%s' as content import and use qm import, or unpack it with tar -xf",
                        manifest);
    ATL_TRY(cli_input_read(manifest, &text, err));
    if (atl_xml_read(text.data, text.length, arena, &envelope, &cause) != ATL_OK ||
        atl_ovf_read(envelope, &machine, &cause) != ATL_OK ||
        atl_machine_translate(&machine, "ovf", &metadata, &cause) != ATL_OK)
        return atl_fail(err, ATL_E_INVALID, "manifest", "%s: %s", manifest, cause.text);
    enum atl_code code = ATL_OK;
    for (size_t i = 0; code == ATL_OK && i < metadata->disks->n_entry; i++)
        if (metadata->disks->entry[i]->value->volid != NULL)
            code = find_image(manifest, metadata->disks->entry[i]->value, arena, err);
    atl_json_encode(&atl_msg_storage_v1_ImportMetadata, &metadata->base, json, NULL);
    return code;
}

static enum atl_code ask_storage(struct cli_args *args, const struct cli_transport *transport,
                                 struct atl_arena *arena, struct atl_buf *json, struct atl_error *err)
{
    const char *source = cli_link_value(args, "source");
    struct atl_errors errors = {0};
    if (source[strcspn(source, ":/")] != ':')
        return atl_fail(err, ATL_E_INVALID, "source",
                        "'%s' is not a volume such as local:import/app.ova; upload the file first", source);
    if (cli_link_value(args, "storage") == NULL)
        return atl_fail(err, ATL_E_INVALID, "storage", "--storage is missing; see --help");
    ATL_TRY(cli_node_add(args, transport, arena, err));
    const struct atl_param params[] = {{"node", cli_args_value(args, "node")},
                                       {"storage", atl_arena_strndup(arena, source, strcspn(source, ":"))},
                                       {"volume", source},
                                       {"configuration", cli_link_value(args, "configuration")}};
    enum atl_code code =
        transport->call(transport->self, &atl_rpc_storage_v1_Imports_GetImportMetadata, params,
                        ATL_COUNT(params) - (params[3].value == NULL), json, &errors, err);
    return code == ATL_E_INVALID && errors.count > 0
               ? atl_fail(err, code, "source", "%s", errors.items[0].text)
               : code;
}

enum atl_code cli_import_machine(struct cli_args *args, const struct cli_transport *transport,
                                 struct atl_arena *arena, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    if (args->link.form == CLI_FORM_OVF)
        ATL_TRY(read_ovf(args, arena, &json, err));
    else
        ATL_TRY(ask_storage(args, transport, arena, &json, err));
    ATL_JSON_AT_EXIT json_object *metadata = json_tokener_parse(json.data);
    for (const char **warning = cli_machine_warnings(args, metadata, arena); *warning != NULL; warning++)
        cli_warn(*warning);
    return cli_machine_add_params(args, metadata, arena, err);
}
