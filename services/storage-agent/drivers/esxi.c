/* The driver of the type esxi; see esxi.h. */
#include "drivers/esxi.h"

#include <stdio.h>

#include "core/import/names.h"
#include "drivers/esxi_client.h"

/* A request tries the server, even if the last contact has failed. */
static enum atl_code esxi_activate(const struct storage_definition *storage, struct atl_error *err)
{
    if (storage_settings(storage)->server != NULL)
        return ATL_OK;
    return atl_fail(err, ATL_E_INVALID, "server", "storage '%s' needs a server", storage->id);
}

static enum atl_code esxi_read_usage(const struct storage_definition *storage,
                                     struct storage_usage *ret_usage, struct atl_error *err)
{
    *ret_usage = (struct storage_usage){0};
    return storage_esxi_status(storage, err);
}

static enum atl_code esxi_list(const struct storage_definition *storage, enum storage_content content,
                               uint32_t vmid, storage_list_fn *fn, void *user, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    Atoll__Storage__V1__ReaderResult *result = NULL;
    if ((content != STORAGE_CONTENTS && content != STORAGE_IMPORT) || vmid != 0)
        return ATL_OK;
    ATL_TRY(storage_esxi_run(storage, storage_esxi_job(storage, "list", &arena), &arena, &result, err));
    for (size_t i = 0; i < result->n_files; i++) {
        const Atoll__Storage__V1__EsxiFile *file = result->files[i];
        struct storage_volume volume = {.content = STORAGE_IMPORT, .format = STORAGE_VMX};
        struct storage_info info = {.size_bytes = file->size_bytes};
        (void)atl_copy(volume.storage, sizeof volume.storage, storage->id);
        if (!atl_copy(volume.name, sizeof volume.name, storage_esxi_file_name(file, &arena)))
            return atl_fail(err, ATL_E_LIMIT, NULL, "the path of the machine '%s' is longer than %d bytes",
                            file->path, STORAGE_NAME_MAX - 1);
        (void)snprintf(info.notes, sizeof info.notes, "%s", file->name ?: "");
        if (!fn(&volume, &info, user))
            break;
    }
    return ATL_OK;
}

static void esxi_sweep(const struct storage_definition *storage)
{
    (void)storage; /* Atoll writes nothing to the server */
}

const struct storage_driver storage_driver_esxi = {
    .is_import_server = true,
    .activate = esxi_activate,
    .read_usage = esxi_read_usage,
    .list = esxi_list,
    .sweep = esxi_sweep,
};
