/* Finds machines to import and their disks, on either kind of storage; see import.h. */
#include <string.h>

#include "atoll/storage/v1/import.msg.h"
#include "core/import/names.h"
#include "drivers/esxi_client.h"
#include "import/import.h"

static const char *storage_id_of(const char *volid, struct atl_arena *arena)
{
    return atl_arena_strndup(arena, volid, strcspn(volid, ":"));
}

static bool is_esxi(const struct storage_definition *storage)
{
    const struct storage_driver *driver = storage != NULL ? storage_driver_find(storage->type_name) : NULL;
    return driver != NULL && driver->is_import_server;
}

bool storage_foreign_is_disk(const struct storage_config *config, const char *volid)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *colon = volid[0] != '/' ? strchr(volid, ':') : NULL;
    const char *part = NULL;
    return colon != NULL && (is_esxi(storage_config_find(config, storage_id_of(volid, &arena))) ||
                             storage_name_split_member(colon + 1, &arena, &part, &part));
}

/* Returns the name on the storage. */
static enum atl_code find_storage(struct storage_foreign *foreign, const struct storage_config *config,
                                  const char *node, const char **ret_name, struct atl_error *err)
{
    const char *colon = strchr(foreign->volid, ':');
    if (colon == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is not a volume id", foreign->volid);
    *ret_name = colon + 1;
    ATL_TRY(storage_config_require(config, storage_id_of(foreign->volid, foreign->arena), &foreign->storage,
                                   err));
    return storage_check_usable(foreign->storage, node, STORAGE_IMPORT, NULL, err);
}

static enum atl_code find_package(struct storage_foreign *foreign, const char *name, struct atl_error *err)
{
    struct storage_volume *package = &foreign->package;
    if (storage_volume_parse_name(name, NULL, package, NULL) != ATL_OK ||
        (package->format != STORAGE_OVA && package->format != STORAGE_OVF))
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "'%s' is not a name such as import/FILE.ova or import/FILE.ovf", name);
    (void)atl_copy(package->storage, sizeof package->storage, foreign->storage->id);
    return ATL_OK;
}

enum atl_code storage_foreign_find_machine(struct storage_foreign *machine,
                                           const struct storage_config *config, const char *node,
                                           struct atl_error *err)
{
    const char *name = "";
    ATL_TRY(find_storage(machine, config, node, &name, err));
    if (is_esxi(machine->storage))
        return storage_esxi_file_parse(name, ".vmx", machine->arena, &machine->file, err);
    return find_package(machine, name, err);
}

enum atl_code storage_foreign_find_disk(struct storage_foreign *disk, const struct storage_config *config,
                                        const char *node, struct atl_error *err)
{
    const char *name = "";
    const char *package = NULL;
    ATL_TRY(find_storage(disk, config, node, &name, err));
    if (is_esxi(disk->storage))
        return storage_esxi_file_parse(name, ".vmdk", disk->arena, &disk->file, err);
    if (!storage_name_split_member(name, disk->arena, &package, &disk->member))
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is not a disk of an OVA or OVF file", disk->volid);
    return find_package(disk, package, err);
}

static enum atl_code ask_server(const struct storage_foreign *foreign, const char *verb,
                                Atoll__Storage__V1__ReaderResult **ret_result, struct atl_error *err)
{
    Atoll__Storage__V1__ReaderJob *job = storage_esxi_job(foreign->storage, verb, foreign->arena);
    pb_storage_reader_job_add_files(job, foreign->arena, NULL, foreign->file);
    return storage_esxi_run(foreign->storage, job, foreign->arena, ret_result, err);
}

enum atl_code storage_foreign_open(struct storage_foreign *disk, int *ret_fd, struct atl_error *err)
{
    Atoll__Storage__V1__ReaderResult *result = NULL;
    if (disk->file == NULL)
        return storage_package_open_disk(disk, ret_fd, err);
    ATL_TRY(ask_server(disk, "disks", &result, err));
    if (result->n_files != 1)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "atoll-import did not describe the disk");
    disk->format = STORAGE_RAW;
    disk->size_bytes = result->files[0]->size_bytes;
    pb_storage_esxi_file_set_size_bytes(disk->file, disk->size_bytes);
    *ret_fd = -1;
    return ATL_OK;
}

enum atl_code storage_foreign_describe(const struct storage_foreign *machine,
                                       Atoll__Storage__V1__ImportMetadata **ret_metadata,
                                       struct atl_error *err)
{
    Atoll__Storage__V1__ReaderResult *result = NULL;
    if (machine->file == NULL)
        return storage_package_describe(machine, ret_metadata, err);
    if (machine->configuration != NULL)
        return atl_fail(err, ATL_E_INVALID, "configuration", "only an OVF file has configurations");
    ATL_TRY(ask_server(machine, "machine", &result, err));
    if (result->metadata == NULL)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "atoll-import did not describe the machine");
    for (size_t i = 0; i < result->metadata->disks->n_entry; i++) {
        Atoll__Storage__V1__ImportDisk *disk = result->metadata->disks->entry[i]->value;
        if (disk->volid != NULL)
            disk->volid = atl_arena_format(machine->arena, "%s:%s", machine->storage->id, disk->volid);
    }
    *ret_metadata = result->metadata;
    return ATL_OK;
}
