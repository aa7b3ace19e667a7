/* Creates and looks up the volumes of a VM, and collects the host information for its domain. */
#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "atoll/storage/v1/volume.msg.h"
#include "core/vm/disk_source.h"
#include "core/vm/disks.h"
#include "guest/crash.h"
#include "guest/task_volumes.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/storage/storage_types.h"
#include "pure/storage/volid.h"
#include "vm/task.h"

static const uint64_t cloudinit_bytes = UINT64_C(4) << 20;

void compute_vm_note_loose_volumes(struct compute_vm_task *worker,
                                   const struct compute_vm_created_volumes *created, const char *const *more,
                                   size_t more_count)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    for (size_t i = 0; i < created->count; i++)
        atl_buf_printf(&text, "%s\n", created->volumes[i]);
    for (size_t i = 0; i < more_count; i++)
        atl_buf_printf(&text, "%s\n", more[i]);
    if (created->is_noted && text.length > 0) /* a full disk must not prevent the removal of a volume */
        (void)atl_task_write_note(worker->task, "loose", text.data, NULL);
}

static void add_created(struct compute_vm_task *worker, struct compute_vm_created_volumes *created,
                        const char *volid)
{
    ATL_APPEND(&worker->arena, created->volumes, created->count, &created->capacity,
               atl_arena_strdup(&worker->arena, volid));
    compute_vm_note_loose_volumes(worker, created, NULL, 0);
    compute_crash_at_step(worker->task, "vm-volume-created");
}

/* --- creation --- */

static void set_drive_volume(struct compute_vm_task *worker, const struct compute_drive *item,
                             const char *volid, uint64_t size_bytes)
{
    char size[24];
    compute_size_format(size_bytes, size, sizeof size);
    item->drive->file = atl_arena_strdup(&worker->arena, volid);
    item->drive->size = atl_arena_strdup(&worker->arena, size);
    item->drive->import_from = NULL;
    item->drive->format = NULL; /* the volume name now implies the format */
}

/* A storage without qcow2 takes its own format. The drive that the VM has keeps its format and so its name.
 */
static const char *choose_cloudinit_format(struct compute_vm_task *worker, const struct compute_drive *item)
{
    const Atoll__Qemu__V1__Drive *present =
        worker->file.main != NULL ? compute_drive_find(worker->file.main->config, item->name) : NULL;
    if (item->drive->format != NULL)
        return strcmp(item->drive->format, "qcow2") == 0 ? "qcow2" : "raw";
    return present != NULL && atl_text_ends(present->file ?: "", "-cloudinit.raw") ? "raw" : "qcow2";
}

enum atl_code compute_vm_alloc_drive(struct compute_vm_task *worker, const struct compute_drive *item,
                                     const struct compute_new_volume *new_volume,
                                     struct compute_vm_created_volumes *created, struct atl_error *err)
{
    auto request = pb_storage_alloc_request();
    char storage[101];
    (void)atl_copy(storage, sizeof storage, new_volume->storage);
    request.storage = storage;
    request.vmid = worker->spec->vmid;
    pb_storage_alloc_request_set_purpose(&request, new_volume->cloudinit ? "cloudinit" : "images");
    pb_storage_alloc_request_set_format(
        &request, new_volume->cloudinit ? choose_cloudinit_format(worker, item) : item->drive->format);
    request.size_bytes = new_volume->cloudinit ? cloudinit_bytes : new_volume->size_bytes;
    pb_storage_alloc_request_set_format_is_wish(&request, new_volume->cloudinit);
    request.has_keep = new_volume->cloudinit;
    request.keep = new_volume->cloudinit;
    const Atoll__Storage__V1__AllocatedVolume *volume = NULL;
    ATL_TRY(compute_guest_alloc_volume(&worker->guest, &request, &volume, err));
    if (!atl_volid_named(worker->guest.file.bytes, worker->guest.file.size,
                         volume->volid)) /* a cloud-init drive is reused */
        add_created(worker, created, volume->volid);
    set_drive_volume(worker, item, volume->volid, volume->size_bytes);
    if (new_volume->cloudinit) {
        item->drive->size = NULL;
        item->drive->media = atl_arena_strdup(&worker->arena, "cdrom");
    }
    atl_task_log(worker->task, "%s: created volume '%s'", item->name, volume->volid);
    return ATL_OK;
}

static void cancel_import(struct compute_vm_task *worker, const char *job)
{
    auto request = pb_storage_import_cancel_request();
    const ProtobufCMessage *output = NULL;
    request.job = atl_arena_strdup(&worker->arena, job);
    /* Bypasses atl_task_call(), which fails in a stopped task. The storage-agent also ends unpolled jobs. */
    (void)atl_bus_call_wait(worker->bus, &atl_rpc_storage_v1_Volumes_ImportCancel, &request.base,
                            &(const struct atl_call_options){.deadline = 5 * ATL_SECOND}, &worker->arena,
                            &output, NULL);
}

static enum atl_code wait_import(struct compute_vm_task *worker, const char *name, const char *job,
                                 uint64_t *ret_size, struct atl_error *err)
{
    for (;;) {
        auto request = pb_storage_import_wait_request();
        request.job = atl_arena_strdup(&worker->arena, job);
        pb_storage_import_wait_request_set_wait_ms(&request, 1000);
        const ProtobufCMessage *output = NULL;
        ATL_TRY(compute_guest_renew_lock(&worker->guest, err));
        ATL_TRY(atl_task_call(worker->task, &atl_rpc_storage_v1_Volumes_ImportWait, &request.base, 0,
                              &worker->arena, &output, err));
        const Atoll__Storage__V1__ImportWaitReply *reply =
            (const Atoll__Storage__V1__ImportWaitReply *)output;
        if (strcmp(reply->state, "failed") == 0)
            return atl_fail(err, ATL_E_IO, name, "%s", reply->error ?: "the import failed");
        if (strcmp(reply->state, "done") == 0) {
            if (reply->has_size_bytes)
                *ret_size = reply->size_bytes;
            return ATL_OK;
        }
        atl_task_progress(worker->task, reply->done_percent / 100.0, "%s: %.0f%% imported", name,
                          reply->done_percent);
    }
}

static enum atl_code import_volume(struct compute_vm_task *worker, const struct compute_drive *item,
                                   const struct compute_new_volume *new_volume,
                                   struct compute_vm_created_volumes *created, struct atl_error *err)
{
    auto request = pb_storage_import_request();
    char storage[101];
    (void)atl_copy(storage, sizeof storage, new_volume->storage);
    request.source = item->drive->import_from;
    request.storage = storage;
    request.vmid = worker->spec->vmid;
    request.format = item->drive->format;
    const ProtobufCMessage *output = NULL;
    ATL_TRY(atl_task_call(worker->task, &atl_rpc_storage_v1_Volumes_Import, &request.base, 0, &worker->arena,
                          &output, err));
    const Atoll__Storage__V1__ImportReply *job = (const Atoll__Storage__V1__ImportReply *)output;
    uint64_t size_bytes = job->size_bytes;
    atl_task_log(worker->task, "%s: importing '%s' as '%s'", item->name, item->drive->import_from,
                 job->volid);
    const char *const importing[] = {job->volid};
    compute_vm_note_loose_volumes(worker, created, importing, ATL_COUNT(importing));
    compute_crash_at_step(worker->task, "vm-volume-importing");
    enum atl_code code = wait_import(worker, item->name, job->job, &size_bytes, err);
    if (code != ATL_OK) {
        cancel_import(worker, job->job);
        return code;
    }
    add_created(worker, created, job->volid);
    set_drive_volume(worker, item, job->volid, size_bytes);
    return ATL_OK;
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(((const struct compute_drive *)a)->name, ((const struct compute_drive *)b)->name);
}

enum atl_code compute_vm_create_volumes(struct compute_vm_task *worker, Atoll__Qemu__V1__Config *config,
                                        struct compute_vm_created_volumes *created, struct atl_error *err)
{
    size_t count = 0;
    struct compute_drive *drives = compute_drives_and_state(config, &worker->arena, &count);
    qsort(drives, count, sizeof *drives,
          compare_names);                    /* scripts rely on the numbers that Proxmox VE gives */
    Atoll__Qemu__V1__Config sized = *config; /* the size of an EFI disk depends on the architecture */
    if (sized.arch == NULL && worker->file.main != NULL)
        sized.arch = compute_config_next(&worker->file, &worker->arena)->arch;
    for (size_t i = 0; i < count; i++) {
        struct compute_new_volume new_volume = {0};
        if (!compute_drive_is_new(drives[i].drive, &new_volume))
            continue;
        if (drives[i].bus == COMPUTE_BUSES) { /* libvirt and swtpm read only raw files */
            new_volume.size_bytes = compute_state_disk_bytes(&sized, drives[i].name);
            drives[i].drive->format = atl_arena_strdup(&worker->arena, "raw");
        }
        ATL_TRY(compute_guest_renew_lock(&worker->guest, err));
        if (new_volume.import_from != NULL)
            ATL_TRY(import_volume(worker, &drives[i], &new_volume, created, err));
        else
            ATL_TRY(compute_vm_alloc_drive(worker, &drives[i], &new_volume, created, err));
        compute_state_disk_store(config, &drives[i]);
    }
    return ATL_OK;
}

static enum atl_code call_volume(struct compute_vm_task *worker, const struct atl_rpc *rpc,
                                 const Atoll__Storage__V1__PathRequest *request,
                                 const Atoll__Storage__V1__VolumeInfo **ret_info, struct atl_error *err)
{
    const ProtobufCMessage *output = NULL;
    ATL_TRY(atl_task_call(worker->task, rpc, &request->base, 0, &worker->arena, &output, err));
    *ret_info = (const Atoll__Storage__V1__VolumeInfo *)output;
    return ATL_OK;
}

enum atl_code compute_vm_volume_info(struct compute_vm_task *worker, const char *volid,
                                     const Atoll__Storage__V1__VolumeInfo **ret_info, struct atl_error *err)
{
    auto request = pb_storage_path_request();
    pb_storage_path_request_set_volid(&request, volid);
    return call_volume(worker, &atl_rpc_storage_v1_Volumes_Path, &request, ret_info, err);
}

/* The short deadline keeps a slow storage from delaying a stop. */
void compute_vm_release_volumes(struct compute_vm_task *worker)
{
    const struct atl_call_options options = {.deadline = ATL_SECOND};
    for (const char **volid = compute_file_volumes(&worker->file, worker->spec->vmid); *volid != NULL;
         volid++) {
        auto request = pb_storage_path_request();
        const ProtobufCMessage *output = NULL;
        struct atl_error error = {0};
        pb_storage_path_request_copy_volid(&request, &worker->arena, *volid);
        enum atl_code code = atl_bus_call_wait(worker->bus, &atl_rpc_storage_v1_Volumes_Release,
                                               &request.base, &options, &worker->arena, &output, &error);
        if (code != ATL_OK)
            atl_task_log(worker->task, "cannot release '%s': %s", *volid, error.text);
        if (code == ATL_E_DEADLINE || code == ATL_E_UNAVAILABLE)
            return;
    }
}

/* --- host information for the domain --- */

/* A guest may change a buffer during a direct write. btrfs then stores a wrong checksum, and ZFS 2.3 fails.
 */
static bool has_checksums(int fd)
{
    constexpr int ZFS_MAGIC = 0x2fc12fc1;
    struct statfs fs;
    int flags = 0;
    if (fstatfs(fd, &fs) != 0)
        return false;
    if (fs.f_type == ZFS_MAGIC)
        return true;
    return fs.f_type == BTRFS_SUPER_MAGIC && ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0 &&
           (flags & FS_NOCOW_FL) == 0;
}

static enum compute_disk_medium find_medium(const struct compute_volume *volume, const struct stat *about)
{
    struct statfs fs;
    if (volume->block)
        return volume->medium == COMPUTE_DEVICE ? COMPUTE_DEVICE : COMPUTE_SLOW_DEVICE;
    if (statfs(volume->path, &fs) == 0 && (fs.f_type == CIFS_SUPER_MAGIC || fs.f_type == SMB2_SUPER_MAGIC))
        return COMPUTE_CIFS_FILE;
    const uint64_t size = volume->size_bytes ?: (uint64_t)about->st_size; /* a qcow2 image may still grow */
    return (uint64_t)about->st_blocks * 512 >= size ? COMPUTE_ALLOCATED_FILE : COMPUTE_SPARSE_FILE;
}

/* Gives what the storage tells about a device. file_info() completes it. */
static enum compute_disk_medium guess_medium(const Atoll__Storage__V1__VolumeInfo *info)
{
    const struct atl_storage_type *type = atl_storage_type_of(info->storage_type ?: "");
    if (info->network != NULL)
        return COMPUTE_NETWORK_DISK;
    const bool is_known =
        (type->kind == ATL_STORAGE_DEVICES || type->kind == ATL_STORAGE_LUNS) && !type->is_plugin;
    return is_known && !type->is_ceph ? COMPUTE_DEVICE : COMPUTE_SLOW_DEVICE;
}

static enum atl_code file_info(const char *name, struct compute_volume *volume, struct atl_error *err)
{
    struct stat about;
    if (stat(volume->path, &about) != 0)
        return atl_fail(err, ATL_E_ABSENT, name, "cannot find '%s': %s", volume->path, strerror(errno));
    volume->block = S_ISBLK(about.st_mode);
    volume->medium = find_medium(volume, &about);
    int fd = open(volume->path, O_RDONLY | O_CLOEXEC | O_DIRECT);
    const uint64_t size = (uint64_t)about.st_size;
    const bool is_odd = compute_disk_direct_size(volume->format, size) != size;
    volume->no_direct = fd < 0 ? errno == EINVAL : !volume->block && (is_odd || has_checksums(fd));
    if (fd >= 0)
        (void)close(fd);
    return ATL_OK;
}

/*
 * libvirt changes the owner of local images to QEMU's user, but not of shared ones. If the file system (NFS)
 * refuses chown, the image must be accessible to all users; otherwise QEMU reports an error.
 */
void compute_vm_give_to_qemu(const struct compute_vm_task *worker, const char *path)
{
    const struct passwd *user = getpwnam(worker->spec->qemu_user);
    if (user != NULL && chown(path, user->pw_uid, (gid_t)-1) != 0)
        atl_task_log(worker->task, "cannot change the owner of '%s' to %s: %s", path, worker->spec->qemu_user,
                     strerror(errno));
}

/* QEMU also opens the base of a linked qcow2 image. Returns its path, or NULL. */
static const char *find_base(struct compute_vm_task *worker, const Atoll__Storage__V1__VolumeInfo *clone)
{
    if (clone->parent == NULL || strcmp(clone->format, "qcow2") != 0)
        return NULL;
    const Atoll__Storage__V1__VolumeInfo *base = NULL;
    const char *volid = atl_arena_format(&worker->arena, "%.*s:%s", (int)strcspn(clone->volid, ":"),
                                         clone->volid, clone->parent);
    /* QEMU reports a missing base. */
    return compute_vm_volume_info(worker, volid, &base, NULL) == ATL_OK ? base->path : NULL;
}

static enum atl_code give_access(struct compute_vm_task *worker, const Atoll__Storage__V1__VolumeInfo *info,
                                 bool writes, struct atl_error *err)
{
    const char *base = worker->driver == &compute_libvirt_driver ? find_base(worker, info) : NULL;
    ATL_TRY(compute_vm_open_folders(worker, info->path, err));
    if (base != NULL)
        ATL_TRY(compute_vm_open_folders(worker, base, err));
    if (!info->shared || !writes || worker->driver != &compute_libvirt_driver || worker->guest.check != NULL)
        return ATL_OK;
    compute_vm_give_to_qemu(worker, info->path);
    for (size_t i = 0; i + 1 < info->n_layers; i++)
        compute_vm_give_to_qemu(worker, info->layers[i]->path);
    if (base != NULL)
        compute_vm_give_to_qemu(worker, base);
    return ATL_OK;
}

enum atl_code compute_vm_prepare_volume(struct compute_vm_task *worker,
                                        const Atoll__Storage__V1__PathRequest *request, bool writes,
                                        struct compute_volume *volume, struct atl_error *err)
{
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    Atoll__Storage__V1__PathRequest sent = *request;
    if (worker->file.main != NULL && compute_is_windows(worker->file.main->config))
        pb_storage_path_request_set_for_windows(&sent, true);
    /* A check activates nothing, because the source of an import may still use the volume. */
    const bool is_check = worker->guest.check != NULL;
    ATL_TRY(call_volume(worker,
                        is_check ? &atl_rpc_storage_v1_Volumes_Path : &atl_rpc_storage_v1_Volumes_Prepare,
                        &sent, &info, err));
    volume->path = info->path;
    volume->format =
        strcmp(info->format, "qcow2") == 0 || strcmp(info->format, "vmdk") == 0 ? info->format : "raw";
    volume->shared = info->shared;
    volume->size_bytes = info->size_bytes;
    volume->network = info->network;
    volume->medium = guess_medium(info);
    volume->layers = info->layers;
    volume->layer_count = info->n_layers > 0 ? info->n_layers - 1 : 0;
    if (is_check && info->kind != NULL && strcmp(info->kind, "file") != 0)
        return ATL_OK;
    if (info->network != NULL) {
        volume->secret_usage = compute_disk_secret_usage(request->volid, &worker->arena);
        return worker->driver == &compute_libvirt_driver && info->network->key != NULL
                   ? worker->driver->volumes->set_secret(worker->hypervisor, volume, err)
                   : ATL_OK;
    }
    ATL_TRY(give_access(worker, info, writes, err));
    return file_info(volume->name, volume, err);
}

/* Programs other than QEMU write the cloud-init drive, the EFI disk and the TPM state. */
static enum atl_code volume_info(struct compute_vm_task *worker, const struct compute_drive *item,
                                 struct compute_volume *volume, struct atl_error *err)
{
    const Atoll__Qemu__V1__Drive *drive = item->drive;
    const bool is_cdrom = compute_drive_is_cdrom(drive);
    (void)atl_copy(volume->name, sizeof volume->name, item->name);
    volume->path = ""; /* a check continues without the volume */
    volume->format = "raw";
    if (compute_guest_assumes(&worker->guest, item->name))
        return ATL_OK;
    if (strcmp(drive->file, "cdrom") == 0 || drive->file[0] == '/') {
        volume->path = drive->file[0] == '/' ? drive->file : "/dev/cdrom";
        volume->format = drive->file[0] == '/' && drive->format != NULL ? drive->format : "raw";
        ATL_TRY(compute_vm_open_folders(worker, volume->path, err));
        return file_info(item->name, volume, err);
    }
    auto request = pb_storage_path_request();
    struct atl_error cause = {0};
    request.volid = drive->file;
    pb_storage_path_request_set_for_qemu(&request,
                                         !is_cdrom && item->bus != COMPUTE_BUSES && !drive->snapshot);
    const enum atl_code code = compute_vm_prepare_volume(
        worker, &request, !is_cdrom && !compute_drive_is_content(drive), volume, &cause);
    if (code == ATL_E_ABSENT && is_cdrom)
        return atl_fail(err, code, NULL, "%s; eject it from the CD drive %s", cause.text, item->name);
    return code == ATL_OK ? code : atl_fail_as(err, code, cause.field, cause.text, cause.coding);
}

const char *compute_vm_create_run_dir(struct compute_vm_task *worker, uint32_t vmid)
{
    const char *parent = atl_arena_format(&worker->arena, "%s/qemu", atl_task_run_dir(worker->task));
    const char *dir = atl_arena_format(&worker->arena, "%s/%" PRIu32, parent, vmid);
    (void)mkdir(parent, 0755); /* a real error appears when QEMU binds its sockets */
    (void)mkdir(dir, 0750);
    const struct passwd *user = getpwnam(worker->spec->qemu_user);
    if (user != NULL)
        (void)!chown(dir, user->pw_uid, user->pw_gid);
    return dir;
}

/* Interfaces with mtu=1 take the MTU of their bridge. */
static enum atl_code check_ports(struct compute_vm_task *worker, const Atoll__Qemu__V1__Config *config,
                                 struct compute_machine *machine, struct atl_error *err)
{
    const Atoll__Network__V1__PortsRequest *ports = compute_vm_task_ports(worker, config, NULL);
    if (worker->guest.check != NULL) {
        compute_guest_check_each_port(&worker->guest, ports);
        return ATL_OK;
    }
    struct compute_bridge *bridges = atl_arena_array(&worker->arena, struct compute_bridge, ports->n_nic + 1);
    const uint32_t *mtus = NULL;
    const enum atl_code code = compute_ports_check(worker->task, ports, &worker->arena, &mtus, err);
    machine->bridges = bridges;
    for (size_t i = 0; mtus != NULL && i < ports->n_nic; i++)
        bridges[machine->bridge_count++] = (struct compute_bridge){ports->nic[i]->bridge, mtus[i]};
    return code;
}

enum atl_code compute_vm_machine(struct compute_vm_task *worker, const Atoll__Qemu__V1__Config *config,
                                 struct compute_machine *ret_machine, struct atl_error *err)
{
    size_t count = 0;
    const struct compute_drive *drives = compute_drives_and_state(config, &worker->arena, &count);
    struct compute_volume *volumes = atl_arena_array(&worker->arena, struct compute_volume, count + 1);
    size_t used = 0;
    struct compute_machine network = {0};
    ATL_TRY(check_ports(worker, config, &network, err));
    for (size_t i = 0; i < count; i++)
        if (drives[i].drive->file != NULL && strcmp(drives[i].drive->file, "none") != 0)
            ATL_TRY(compute_guest_pass_setting(&worker->guest, drives[i].name,
                                               volume_info(worker, &drives[i], &volumes[used++], err), err));
    const char *run_dir =
        worker->guest.check == NULL ? compute_vm_create_run_dir(worker, worker->spec->vmid) : "";
    *ret_machine = (struct compute_machine){.accel = worker->spec->accel,
                                            .emulator = compute_emulator(config),
                                            .run_dir = run_dir,
                                            .cgroup2 = access("/sys/fs/cgroup/cgroup.controllers", F_OK) == 0,
                                            .volumes = volumes,
                                            .volume_count = used,
                                            .bridges = network.bridges,
                                            .bridge_count = network.bridge_count};
    return compute_vm_find_devices(worker, config, ret_machine, err);
}
