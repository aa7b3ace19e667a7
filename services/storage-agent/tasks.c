/* The tasks of storage-agent. Each runs in a separate process, without the agent's state. */
#include <errno.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "atoll/bin/v1/bin.atl.h"
#include "atoll/bin/v1/record.msg.h"
#include "atoll/storage/v1/bin.msg.h"
#include "atoll/storage/v1/job.pb-c.h"
#include "backup/listing.h"
#include "backup/server.h"
#include "bin_use.h"
#include "content/volume_tasks.h"
#include "disks/disks.h"
#include "drivers/bin.h"
#include "images/download.h"
#include "pure/guest/bin.h"
#include "storage.h"
#include "task/preview.h"
#include "tools/source.h"
#include "volumes/bin.h"
#include "worker/worker.h"

enum atl_code storage_task_target(struct atl_task *task, const char *storage_cfg, const char *storage,
                                  struct atl_arena *arena, struct storage_target *ret_target,
                                  struct atl_error *err)
{
    storage_process_set_node(atl_task_node(task));
    storage_process_set_folders(atl_task_run_dir(task), atl_task_state_dir(task));
    ATL_TRY(storage_config_read(storage_cfg, strlen(storage_cfg), arena, &ret_target->config, err));
    ATL_TRY(storage_config_require(&ret_target->config, storage, &ret_target->storage, err));
    ATL_TRY(storage_driver_require(ret_target->storage, &ret_target->driver, err));
    if (ret_target->driver->is_backup_server)
        ATL_TRY(storage_fetch_password(task, &ret_target->config, storage, arena, err));
    return ATL_OK;
}

/* --- imgdel --- */

static enum atl_code offer_to_bin(struct atl_task *task, const char *volid, uint32_t vmid,
                                  struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    auto request = pb_bin_keep_request();
    const ProtobufCMessage *output = NULL;
    request.vmid = vmid;
    pb_bin_keep_request_set_volid(&request, volid);
    pb_bin_keep_request_set_user(&request, atl_task_parts(task)->user);
    return atl_task_call(task, &atl_rpc_bin_v1_Bin_Keep, &request.base, 0, &arena, &output, err);
}

static bool is_disk(const struct storage_volume *volume)
{
    return volume->content == STORAGE_IMAGES || volume->content == STORAGE_ROOTDIR;
}

static struct storage_bin_deletion deletion_of(struct atl_task *task,
                                               const Atoll__Storage__V1__RemoveJob *job,
                                               const struct storage_target *target)
{
    struct storage_bin_deletion deletion = storage_task_deletion(task, target, job->bin_days);
    deletion.is_for_good = !job->tries_bin;
    return deletion;
}

/* Moves a backup or a file into the bin. *ret_id stays NULL if the ordinary removal must take it, or refuse
 * it. */
static enum atl_code keep_file(struct atl_task *task, const struct storage_bin_deletion *deletion,
                               const struct storage_volume *volume, struct atl_arena *arena,
                               const char **ret_id, struct atl_error *err)
{
    struct storage_info info = {};
    struct atl_list ids = {};
    const enum atl_code code = deletion->driver->inspect(deletion->storage, volume, &info, err);
    if (code == ATL_E_ABSENT || info.protected)
        return ATL_OK;
    if (code != ATL_OK && code != ATL_E_INVALID) /* a damaged file can be kept too */
        return code;
    const struct storage_backup backup = {.volid = storage_volume_to_text(volume, arena),
                                          .vmid = volume->vmid,
                                          .size_bytes = info.used_bytes ?: info.size_bytes,
                                          .mark = STORAGE_REMOVE};
    const enum atl_bin_fate fate = storage_bin_judge_files(deletion, backup.size_bytes);
    if (fate != ATL_BIN_IS_KEPT) {
        atl_task_log(task, "volume '%s' is deleted for good: %s", backup.volid, atl_bin_fate_to_text(fate));
        return ATL_OK;
    }
    if (volume->content != STORAGE_BACKUP)
        return storage_bin_keep_file(deletion, volume, backup.size_bytes, arena, ret_id, err);
    ATL_TRY(storage_bin_keep_backups(deletion, &backup, 1, arena, &ids, err));
    *ret_id = ids.items[0];
    return ATL_OK;
}

static enum atl_code remove_volume(struct atl_task *task, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const Atoll__Storage__V1__RemoveJob *job = NULL;
    ATL_TRY(ATL_TASK_SPEC(task, atoll__storage__v1__remove_job, &job, err));
    struct storage_volume volume;
    struct storage_target target;
    bool was_there = false;
    ATL_TRY(storage_volume_parse(job->volid, "volume", &volume, err));
    ATL_TRY(storage_task_target(task, job->storage_cfg, volume.storage, &arena, &target, err));
    const struct storage_bin_deletion deletion = deletion_of(task, job, &target);
    const char *entry = NULL;
    const bool is_offered = job->tries_bin && is_disk(&volume) && volume.vmid != 0;
    if (is_offered)
        ATL_TRY(offer_to_bin(task, job->volid, volume.vmid, err));
    if (job->tries_bin && !is_disk(&volume))
        ATL_TRY(keep_file(task, &deletion, &volume, &arena, &entry, err));
    if (entry != NULL) {
        atl_task_log(task, "Removed volume '%s'; it is in the bin as %s", job->volid, entry);
        return ATL_OK;
    }
    if (job->is_active)
        storage_health_assume(target.storage);
    ATL_TRY(storage_bin_remove_clones(target.storage, &volume, err));
    ATL_TRY(target.driver->remove(target.storage, &volume, &was_there, err));
    atl_task_log(task, was_there || is_offered ? "Removed volume '%s'" : "Volume '%s' does not exist",
                 job->volid);
    return ATL_OK;
}

/* Completes the item of a guest's volume with the answer of the bin. */
static enum atl_code foresee_bin(struct atl_task *task, const Atoll__Storage__V1__RemoveJob *job,
                                 struct atl_preview_item *item, struct atl_error *err)
{
    auto request = pb_storage_examine_request();
    const ProtobufCMessage *facts = NULL;
    item->cause = atl_bin_fate_to_cause(job->bin_days == 0 ? ATL_BIN_IS_OFF : ATL_BIN_IS_SKIPPED);
    if (!job->tries_bin)
        return ATL_OK;
    request.volid = job->volid;
    request.guest = item->vmid;
    ATL_TRY(atl_task_call(task, &atl_rpc_storage_v1_BinVolumes_Examine, &request.base, 0,
                          atl_task_preview(task)->arena, &facts, err));
    const enum atl_bin_fate fate = atl_bin_judge_volume((const void *)facts);
    item->cause = atl_bin_fate_to_cause(fate);
    if (fate != ATL_BIN_IS_KEPT || strstr(job->volid, "-cloudinit") != NULL)
        return ATL_OK;
    item->source = "bin";
    item->until = atl_bin_expiry(atl_clock_wall_seconds(), job->bin_days);
    return ATL_OK;
}

static enum atl_code preview_removal(struct atl_task *task, struct atl_error *err)
{
    struct atl_preview *preview = atl_task_preview(task);
    const Atoll__Storage__V1__RemoveJob *job = NULL;
    ATL_TRY(ATL_TASK_SPEC(task, atoll__storage__v1__remove_job, &job, err));
    struct storage_volume volume;
    struct storage_target target;
    struct storage_info info = {0};
    ATL_TRY(storage_volume_parse(job->volid, "volume", &volume, err));
    ATL_TRY(storage_task_target(task, job->storage_cfg, volume.storage, preview->arena, &target, err));
    /* The removal passes a missing volume, and also takes one that cannot be read. */
    if (target.driver->inspect(target.storage, &volume, &info, NULL) == ATL_E_ABSENT)
        return ATL_OK;
    if (info.protected)
        return atl_fail(err, ATL_E_STATE, NULL, "cannot remove protected archive '%s'", volume.name);

    const bool is_backup = volume.content == STORAGE_BACKUP;
    struct atl_preview_item item = {.code = is_backup ? "backup" : "volume",
                                    .vmid = volume.vmid,
                                    .volid = job->volid,
                                    .size_bytes = info.used_bytes,
                                    .time = is_backup ? info.ctime : 0};
    const struct storage_bin_deletion deletion = deletion_of(task, job, &target);
    if (!is_disk(&volume))
        storage_bin_describe_fate(
            &deletion, storage_bin_judge_files(&deletion, info.used_bytes ?: info.size_bytes), &item);
    else if (volume.vmid != 0)
        ATL_TRY(foresee_bin(task, job, &item, err));
    atl_preview_add_removed(preview, item);
    return ATL_OK;
}

/* --- imgcopy --- */

static const EVP_MD *algorithm_of(const char *name)
{
    static const char *const names[] = {"md5", "sha1", "sha224", "sha256", "sha384", "sha512"};
    for (size_t i = 0; i < ATL_COUNT(names); i++) {
        if (strcmp(names[i], name) == 0)
            return EVP_get_digestbyname(name);
    }
    return NULL;
}

static enum atl_code digest_file(struct atl_task *task, int fd, EVP_MD_CTX *digest, uint64_t size,
                                 struct atl_error *err)
{
    static uint8_t bytes[256 * 1024];
    uint64_t done = 0;
    for (;;) {
        ssize_t got = pread(fd, bytes, sizeof bytes, (off_t)done);
        if (got < 0)
            return atl_fail(err, ATL_E_IO, NULL, "cannot read the uploaded file: %s", strerror(errno));
        if (got == 0)
            return ATL_OK;
        if (EVP_DigestUpdate(digest, bytes, (size_t)got) != 1)
            return atl_fail(err, ATL_E_INTERNAL, NULL, "cannot compute the checksum");
        done += (uint64_t)got;
        if (atl_task_stopped(task))
            return atl_fail(err, ATL_E_CANCELLED, NULL, "stopped");
        atl_task_progress(task, size > 0 ? (double)done / (double)size : 1, "checking");
    }
}

size_t storage_checksum_digits(const char *algorithm)
{
    return algorithm_of(algorithm) != NULL ? 2 * (size_t)EVP_MD_get_size(algorithm_of(algorithm)) : 0;
}

enum atl_code storage_task_check_sum(struct atl_task *task, int fd, const char *algorithm_name,
                                     const char *checksum, struct atl_error *err)
{
    uint8_t sum[EVP_MAX_MD_SIZE];
    char text[2 * EVP_MAX_MD_SIZE + 1] = "";
    unsigned int length = 0;
    const EVP_MD *algorithm = algorithm_of(algorithm_name);
    EVP_MD_CTX *digest = EVP_MD_CTX_new();
    enum atl_code code = ATL_OK;
    atl_task_log(task, "calculating checksum...");
    if (digest == NULL || algorithm == NULL || EVP_DigestInit_ex(digest, algorithm, NULL) != 1)
        code = atl_fail(err, ATL_E_INVALID, "checksum-algorithm", "checksum algorithm '%s' is not available",
                        algorithm_name);
    if (code == ATL_OK)
        code = digest_file(task, fd, digest, (uint64_t)lseek(fd, 0, SEEK_END), err);
    if (code == ATL_OK && EVP_DigestFinal_ex(digest, sum, &length) != 1)
        code = atl_fail(err, ATL_E_INTERNAL, NULL, "cannot compute the checksum");
    EVP_MD_CTX_free(digest);
    for (unsigned int i = 0; i < length; i++)
        (void)snprintf(text + (size_t)i * 2, 3, "%02x", sum[i]);
    if (code == ATL_OK && strcasecmp(text, checksum) != 0)
        code = atl_fail(err, ATL_E_INVALID, "checksum",
                        ATL_CODED("checksum-mismatch", "checksum mismatch: got '%s', expected '%s'"), text,
                        checksum);
    if (code == ATL_OK)
        atl_task_log(task, "OK, checksum verified");
    return code;
}

enum atl_code storage_check_received(int fd, const struct storage_volume *volume, struct atl_error *err)
{
    enum storage_format format = STORAGE_RAW;
    uint64_t size_bytes = 0;
    if (volume->content == STORAGE_VZTMPL)
        return storage_source_check_template(fd, err);
    if (volume->content != STORAGE_IMPORT || volume->format == STORAGE_OVA || volume->format == STORAGE_OVF)
        return ATL_OK;
    return storage_source_probe(fd, volume->file, &format, &size_bytes, err);
}

static enum atl_code copy_file(struct atl_task *task, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const Atoll__Storage__V1__CopyJob *job = NULL;
    ATL_TRY(ATL_TASK_SPEC(task, atoll__storage__v1__copy_job, &job, err));
    struct storage_target target;
    struct storage_slot slot = {.fd = -1};
    (void)atl_copy(slot.folder, sizeof slot.folder, job->folder);
    (void)atl_copy(slot.temporary, sizeof slot.temporary, job->temporary);
    ATL_TRY(storage_task_target(task, job->storage_cfg, job->storage, &arena, &target, err));
    enum atl_code code = storage_volume_parse_name(job->volume, "filename", &slot.volume, err);
    (void)atl_copy(slot.volume.storage, sizeof slot.volume.storage, job->storage);
    atl_task_log(task, "starting file import from: %s", job->filename ?: job->volume);
    atl_task_log(task, "target: %s, %" PRIu64 " bytes", storage_volume_to_text(&slot.volume, &arena),
                 job->size_bytes);
    if (code == ATL_OK)
        code = target.driver->resume(target.storage, &slot, err);
    if (code == ATL_OK && job->checksum != NULL)
        code = storage_task_check_sum(task, slot.fd, job->checksum_algorithm, job->checksum, err);
    if (code == ATL_OK)
        code = storage_check_received(slot.fd, &slot.volume, err);
    struct storage_bin_deletion deletion = storage_task_deletion(task, &target, job->bin_days);
    deletion.gives_way = true;
    if (code == ATL_OK)
        code = storage_task_displace_file(task, &deletion, &slot.volume, job->may_delete ? NULL : job->uploader ?: "", err);
    if (code == ATL_OK && job->uploader != NULL)
        storage_source_set_uploader(slot.fd, job->uploader);
    if (code == ATL_OK)
        code = target.driver->commit(target.storage, &slot, err);
    target.driver->discard(target.storage, &slot);
    if (code == ATL_OK)
        atl_task_log(task, "finished file import successfully");
    return code;
}

const struct atl_task_type storage_task_types[] = {{"imgdel", remove_volume},
                                                   {"imgdel-preview", preview_removal},
                                                   {"imgcopy", copy_file},
                                                   {"binrestore", storage_task_restore_files},
                                                   {"volcopy", storage_copy_task},
                                                   {"volexport", storage_export_task},
                                                   {"volimport", storage_import_task},
                                                   {"prunebackups", storage_prune_task},
                                                   {"prunebackups-preview", storage_prune_preview},
                                                   {"download", storage_download_task},
                                                   {"ociregistrypull", storage_download_task},
                                                   {"imageupdate", storage_update_task},
                                                   {"diskinit", storage_disks_task},
                                                   {"wipedisk", storage_disks_task},
                                                   {"wipedisk-preview", storage_disks_preview},
                                                   {"dircreate", storage_disks_task},
                                                   {"dirremove", storage_disks_task},
                                                   {"dirremove-preview", storage_disks_preview},
                                                   {"lvmcreate", storage_disks_task},
                                                   {"lvmremove", storage_disks_task},
                                                   {"lvmremove-preview", storage_disks_preview},
                                                   {"lvmthincreate", storage_disks_task},
                                                   {"lvmthinremove", storage_disks_task},
                                                   {"lvmthinremove-preview", storage_disks_preview},
                                                   {"zfscreate", storage_disks_task},
                                                   {"zfsremove", storage_disks_task},
                                                   {"zfsremove-preview", storage_disks_preview},
                                                   {"zfsextend", storage_disks_task},
                                                   {"zfsreplace", storage_disks_task},
                                                   {"zfsattach", storage_disks_task},
                                                   {"zfsscrub", storage_disks_task}};
const size_t storage_task_type_count = ATL_COUNT(storage_task_types);
