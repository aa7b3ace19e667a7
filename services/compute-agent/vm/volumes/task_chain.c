/* Snapshots as layers (VolumeLayer in volume.proto) while QEMU has the disk open. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "atoll/storage/v1/volume.msg.h"
#include "core/vm/layers.h"
#include "guest/crash.h"
#include "io/fs.h"
#include "io/wait.h"
#include "io/xml_read.h"
#include "pure/base/foreign.h"
#include "vm/bitmaps.h"
#include "vm/qmp.h"
#include "vm/volumes/chain.h"

constexpr atl_ns POLL_PERIOD = 50 * ATL_MS;

constexpr int HEAD_BYTES = 4096;
constexpr int END_TRIES = 100;

/* Reads the XML of the running domain. *ret_xml is "" for a stopped guest. */
static enum atl_code read_domain(struct compute_vm_task *worker, struct atl_xml **ret_domain,
                                 struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *xml = NULL;
    enum atl_code code = ATL_OK;
    if (worker->driver->volumes != NULL && compute_vm_is_active(worker))
        code = worker->driver->volumes->live_domain(worker->hypervisor, worker->spec->vmid, &xml, err);
    return code == ATL_OK && xml != NULL ? atl_xml_read(xml, strlen(xml), &worker->arena, ret_domain, err)
                                         : code;
}

bool compute_vm_has_layers(struct compute_vm_task *worker)
{
    struct atl_xml *domain = NULL;
    return read_domain(worker, &domain, NULL) == ATL_OK && compute_domain_has_qcow2(domain);
}

struct open_chain {
    struct atl_xml *domain;
    const char *target; /* of the disk; NULL: QEMU does not have the volume, or it has no layers */
    const Atoll__Storage__V1__VolumeInfo *info;
};

/*
 * Finds the layers of a volume and its disk in QEMU. It prepares the volume, which registers the guest as a
 * user of each layer.
 */
static enum atl_code find_chain(struct compute_vm_task *worker, const char *volid, struct open_chain *chain,
                                struct atl_error *err)
{
    struct atl_error cause = {0};
    ATL_TRY(read_domain(worker, &chain->domain, err));
    if (!compute_domain_has_qcow2(chain->domain))
        return ATL_OK;

    enum atl_code code = compute_guest_call_volume(&worker->guest, &atl_rpc_storage_v1_Volumes_Path, volid,
                                                   &chain->info, &cause);
    if (code != ATL_OK)
        return code == ATL_E_ABSENT ? ATL_OK : atl_fail_as(err, code, NULL, cause.text, cause.coding);
    if (chain->info->snapshots == NULL || strcmp(chain->info->snapshots, "chain") != 0)
        return ATL_OK;

    ATL_TRY(compute_guest_call_volume(&worker->guest, &atl_rpc_storage_v1_Volumes_Prepare, volid,
                                      &chain->info, err));
    if (chain->info->n_layers > 0)
        chain->target = compute_domain_target_of(chain->domain, chain->info->layers[0]->path);
    return ATL_OK;
}

static bool uses_layer(const struct open_chain *chain, size_t at)
{
    atl_assert(chain->info != NULL);
    return compute_domain_target_of(chain->domain, chain->info->layers[at]->path) != NULL;
}

/* --- new layers --- */

enum atl_code compute_vm_seal_layer(struct compute_vm_task *worker, const struct compute_disk *disk,
                                    struct atl_error *err)
{
    COMPUTE_JSON_AT_EXIT struct json_object *nodes = NULL;
    struct open_chain chain = {0};
    const char *name = NULL;
    ATL_TRY(find_chain(worker, disk->volid, &chain, err));
    if (chain.target == NULL)
        return ATL_OK;

    ATL_TRY(compute_qmp_find_node(worker, disk->name, &name, err));
    ATL_TRY(compute_qmp_list_nodes(worker, &nodes, err));
    for (size_t i = 0; i < compute_json_count(nodes); i++) {
        struct json_object *node = json_object_array_get_idx(nodes, i);
        struct json_object *bitmaps = compute_json_member(node, "dirty-bitmaps");
        if (strcmp(compute_json_text(node, "node-name"), name) != 0)
            continue;
        for (size_t k = 0; k < compute_json_count(bitmaps); k++)
            ATL_TRY(compute_vm_remove_bitmap(
                worker, name, compute_json_text(json_object_array_get_idx(bitmaps, k), "name"), err));
    }
    return ATL_OK;
}

enum atl_code compute_vm_switch_layer(struct compute_vm_task *worker, const char *volid,
                                      struct atl_error *err)
{
    struct open_chain chain = {0};
    ATL_TRY(find_chain(worker, volid, &chain, err));
    if (chain.target == NULL)
        return ATL_OK;

    const size_t count = chain.info->n_layers;
    if (count < 2 || !uses_layer(&chain, count - 2) || uses_layer(&chain, count - 1))
        return atl_fail(err, ATL_E_STATE, NULL,
                        "QEMU has other layers of '%s' than the storage; restart the VM", volid);

    /*
     * Activate the images: after a save of the memory, QEMU 10 accepts no layer on an inactive one. Older
     * versions lack this command.
     */
    (void)compute_qmp_run(worker, "blockdev-set-active",
                          COMPUTE_JSON({"active", .json = json_object_new_boolean(true)}), NULL);

    const struct compute_volume layer = {.path = chain.info->layers[count - 1]->path,
                                         .block = strcmp(chain.info->kind, "block") == 0,
                                         .shared = chain.info->shared};
    if (layer.shared && !layer.block)
        compute_vm_give_to_qemu(worker, layer.path);
    const char *xml = compute_layer_xml(chain.domain, chain.target, &layer, &worker->arena);
    return worker->driver->volumes->add_layer(worker->hypervisor, worker->spec->vmid, xml, err);
}

/* --- merges --- */

/* Waits for a merge. The job of a lower layer ends by itself; that of the highest one waits for the pivot. */
static enum atl_code wait_for_job(struct compute_vm_task *worker, const char *target, bool is_top,
                                  struct atl_error *err)
{
    for (;;) {
        double done = 0;
        struct atl_error cause = {0};
        const enum atl_code code = worker->driver->volumes->mirror_progress(
            worker->hypervisor, worker->spec->vmid, target, &done, &cause);
        if (code == ATL_E_ABSENT || (code == ATL_OK && is_top && done >= 1))
            return ATL_OK;
        if (code != ATL_OK)
            return atl_fail_as(err, code, NULL, cause.text, cause.coding);
        atl_task_progress(worker->task, done, "merging the snapshot");
        (void)atl_wait_sleep(POLL_PERIOD, NULL);
    }
}

static enum atl_code pivot(struct compute_vm_task *worker, const char *target, struct atl_error *err)
{
    struct atl_wait wait = atl_wait_tries(END_TRIES, POLL_PERIOD);
    struct atl_error cause = {0};
    enum atl_code code = ATL_OK;
    do
        code =
            worker->driver->volumes->end_mirror(worker->hypervisor, worker->spec->vmid, target, true, &cause);
    while (code != ATL_OK && atl_foreign_says(cause.text, ATL_LIBVIRT_JOB_IS_NOT_READY) &&
           atl_wait_pause(&wait));
    return code == ATL_OK ? code : atl_fail_as(err, code, NULL, cause.text, cause.coding);
}

/*
 * Merges a layer into the one below. For the highest layer, it pauses the guest before the pivot: until the
 * layer is marked as merged, a write of the guest would make it stale.
 */
static enum atl_code commit_layer(struct compute_vm_task *worker, struct open_chain *chain, size_t at,
                                  struct atl_error *err)
{
    atl_assert(chain->info != NULL);
    const bool is_top = at + 1 == chain->info->n_layers || !uses_layer(chain, at + 1);
    if (!uses_layer(chain, at) || (is_top && at + 1 != chain->info->n_layers))
        return atl_fail(err, ATL_E_STATE, NULL, "QEMU has other layers than the storage; restart the VM");

    const char *const written[] = {chain->info->layers[at - 1]->path, chain->info->layers[at]->path,
                                   is_top ? NULL : chain->info->layers[at + 1]->path, NULL};
    enum atl_code code =
        worker->driver->volumes->merge_layer(worker->hypervisor, worker->spec->vmid, chain->target,
                                             is_top ? NULL : chain->info->layers[at]->path, written, err);
    compute_crash_at_step(worker->task, "vm-layer-merging");
    if (code == ATL_OK)
        code = wait_for_job(worker, chain->target, is_top, err);
    if (code == ATL_OK && is_top && strcmp(compute_vm_read_note(worker, "state"), "running") == 0)
        code = worker->driver->suspend(worker->hypervisor, worker->spec->vmid, err);
    if (code == ATL_OK && is_top)
        code = pivot(worker, chain->target, err);
    compute_crash_at_step(worker->task, "vm-layer-merged");
    return code;
}

/* Ends the job of a failed or killed attempt, and reads which layers QEMU has then. */
static enum atl_code end_job(struct compute_vm_task *worker, struct open_chain *chain, struct atl_error *err)
{
    const struct compute_volume_driver *driver = worker->driver->volumes;
    double done = 0;
    (void)driver->end_mirror(worker->hypervisor, worker->spec->vmid, chain->target, false,
                             NULL); /* or none */
    if (driver->mirror_progress(worker->hypervisor, worker->spec->vmid, chain->target, &done, NULL) !=
        ATL_E_ABSENT)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the merge does not end");

    ATL_TRY(read_domain(worker, &chain->domain, err));
    if (!uses_layer(chain, 0))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the guest has stopped during the merge");
    return ATL_OK;
}

static enum atl_code mark_merged(struct compute_vm_task *worker, const char *path, struct atl_error *err)
{
    static const uint8_t zeros[HEAD_BYTES] = {0};
    ATL_CLOSE_AT_EXIT int fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd >= 0 && pwrite(fd, zeros, sizeof zeros, 0) == sizeof zeros && fsync(fd) == 0)
        return ATL_OK;
    worker->is_stalled = true; /* the guest must not continue, even with `force` */
    return atl_fail(err, ATL_E_IO, NULL, "cannot write '%s': %s; stop the VM", path, strerror(errno));
}

/* Returns the index of the snapshot's layer, or 0 if it has none. */
static size_t find_layer(const struct open_chain *chain, const char *snapshot)
{
    if (chain->target == NULL)
        return 0;
    size_t at = chain->info->n_layers - 1;
    while (at > 0 && strcmp(chain->info->layers[at]->snapshot, snapshot) != 0)
        at--;
    return at;
}

static enum atl_code settle_layer(struct compute_vm_task *worker, struct open_chain *chain, size_t at,
                                  struct atl_error *err)
{
    ATL_TRY(end_job(worker, chain, err));
    if (uses_layer(chain, at) || at + 1 != chain->info->n_layers)
        return ATL_OK;
    return mark_merged(worker, chain->info->layers[at]->path, err);
}

enum atl_code compute_vm_settle_layer(struct compute_vm_task *worker, const char *volid, const char *snapshot,
                                      struct atl_error *err)
{
    struct open_chain chain = {0};
    const enum atl_code code = find_chain(worker, volid, &chain, err);
    const size_t at = code == ATL_OK ? find_layer(&chain, snapshot) : 0;
    return at > 0 ? settle_layer(worker, &chain, at, err) : code;
}

enum atl_code compute_vm_merge_layer(struct compute_vm_task *worker, const char *volid, const char *snapshot,
                                     struct atl_error *err)
{
    struct open_chain chain = {0};
    struct atl_error cause = {0};
    enum atl_code code = find_chain(worker, volid, &chain, err);
    const size_t at = code == ATL_OK ? find_layer(&chain, snapshot) : 0;
    if (at == 0)
        return code;

    (void)commit_layer(worker, &chain, at, &cause); /* QEMU's chain shows the result */
    code = settle_layer(worker, &chain, at, err);
    if (code == ATL_OK)
        code = compute_vm_thaw(worker, err);
    if (code != ATL_OK || !uses_layer(&chain, at))
        return code;
    return atl_fail(err, ATL_E_IO, NULL, "cannot merge the snapshot: %s",
                    cause.code != ATL_OK ? cause.text : "QEMU's job has failed");
}
