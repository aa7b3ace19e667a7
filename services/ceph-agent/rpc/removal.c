/* Checks what the removal of a pool or a file system would destroy. */
#include <string.h>
#include <strings.h>

#include "core/pool_commands.h"
#include "rpc/checks.h"

/*
 * True if the storage is on the nodes' own Ceph. It compares the fsid, because monhost may have host names.
 * It compares the addresses only if the storage cannot log in.
 */
static bool lies_on_cluster(const struct ceph_client *ceph, const Atoll__Storage__V1__Entry *storage)
{
    if (storage->config->monhost == NULL)
        return true;

    auto check = pb_ceph_storage_check();
    const void *output = NULL;
    check.storage = storage->storage;
    if (ceph_call_storage_agent(ceph, &atl_rpc_ceph_v1_CephStorages_Identify, &check.base, &output, NULL) ==
        ATL_OK)
        return strcasecmp(((const Atoll__Ceph__V1__Text *)output)->text ?: "", ceph->login.fsid) == 0;
    return ceph_is_own(&ceph->state, storage);
}

/* Asks storage-agent whether the storage's data may be destroyed, and adds the storage to `work`. */
static enum atl_code check_storage(const struct ceph_client *ceph, const Atoll__Storage__V1__Entry *storage,
                                   bool is_forced, Atoll__Ceph__V1__Work *work, struct atl_error *err)
{
    auto check = pb_ceph_storage_check();
    const void *output = NULL;
    check.storage = storage->storage;
    pb_ceph_storage_check_set_force(&check, is_forced);
    ATL_TRY(
        ceph_call_storage_agent(ceph, &atl_rpc_ceph_v1_CephStorages_CheckRemoval, &check.base, &output, err));

    pb_ceph_work_add_storages(work, ceph->call->arena, NULL, storage->storage);
    return ATL_OK;
}

/* --- pools --- */

/* Sets *ret_text to a description of an image in the pool, or to NULL. The task reports a missing pool. */
static enum atl_code find_image(struct ceph_client *ceph, const char *pool, const char **ret_text,
                                struct atl_error *err)
{
    const Atoll__Ceph__V1__Answer *answer = NULL;
    ATL_TRY(ceph_read_state(ceph, CEPH_TOPIC(OSD_MAP), err));
    ATL_TRY(ceph_ask(ceph,
                     CEPH_COMMAND(ceph->state.arena, "pg ls-by-pool", {"poolstr", .text = pool},
                                  {"format", .text = "json"}),
                     &answer, err));
    *ret_text = NULL;
    if (ceph_find_pool(&ceph->state, pool) == NULL ||
        ceph_is_pool_unusable(&ceph->state, answer->output ?: ""))
        return ATL_OK;

    Atoll__Ceph__V1__Job *job = ceph_new_job(ceph, ATL_CEPH_FIND_IMAGE);
    Atoll__Ceph__V1__Report *report = NULL;
    pb_ceph_job_set_pool(job, pool);
    ATL_TRY(ceph_send(ceph, job, &report, err));
    *ret_text = report->text;
    return ATL_OK;
}

/*
 * Refuses a pool that still has images. They may belong to a removed storage, to another namespace, or to
 * another cluster's guests.
 */
static enum atl_code check_no_images(struct ceph_client *ceph, const char *pool, struct atl_error *err)
{
    struct atl_error cause = {0};
    const char *image = NULL;
    if (find_image(ceph, pool, &image, &cause) != ATL_OK)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "cannot tell whether the pool is empty: %s; give force to destroy it anyway",
                        cause.text);
    if (image != NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "pool '%s' still has %s; remove its images, or give force",
                        pool, image);
    return ATL_OK;
}

enum atl_code ceph_check_pool_removal(struct ceph_client *ceph, const void *input,
                                      Atoll__Ceph__V1__Work *work, struct atl_error *err)
{
    const Atoll__Ceph__V1__DestroyPoolRequest *in = input;
    struct ceph_storages storages;
    if (in->remove_storages)
        ATL_TRY(ceph_may_edit_storages(ceph, err));
    ATL_TRY(ceph_read_storages(ceph, &storages, err));

    for (size_t i = 0; i < storages.count; i++)
        if (ceph_names_pool(storages.items[i], in->name) && lies_on_cluster(ceph, storages.items[i]))
            ATL_TRY(check_storage(ceph, storages.items[i], in->force, work, err));
    return in->force ? ATL_OK : check_no_images(ceph, in->name, err);
}

/* --- file systems --- */

/* A storage without fs-name uses the default file system, which is usually the only one. */
enum atl_code ceph_check_file_system_removal(struct ceph_client *ceph, const void *input,
                                             Atoll__Ceph__V1__Work *work, struct atl_error *err)
{
    const Atoll__Ceph__V1__DestroyFileSystemRequest *in = input;
    struct ceph_storages storages;
    if (in->remove_storages)
        ATL_TRY(ceph_may_edit_storages(ceph, err));
    ATL_TRY(ceph_read_storages(ceph, &storages, err));

    for (size_t i = 0; i < storages.count; i++) {
        const Atoll__Storage__V1__Entry *storage = storages.items[i];
        const char *name = storage->config->fs_name;
        if (ceph_use_of(storage) != CEPH_USES_FILE_SYSTEM || (name != NULL && strcmp(name, in->name) != 0) ||
            !lies_on_cluster(ceph, storage))
            continue;
        if (name == NULL)
            return atl_fail(err, ATL_E_STATE, NULL, "storage '%s' may use the file system; set its fs-name",
                            storage->storage);
        ATL_TRY(check_storage(ceph, storage, in->force, work, err));
    }

    if (work->n_storages == 0 || in->remove_storages)
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL,
                    "storage '%s' uses the file system; remove it, or give remove-storages",
                    work->storages[0]);
}
