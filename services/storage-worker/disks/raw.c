/* Claims, initializes and wipes disks. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "core/disks/reports.h"
#include "disks/disks.h"
#include "drivers/lvm.h"
#include "io/fs.h"
#include "io/wait.h"

/* partition tables and the labels of ZFS, LVM and RAID lie this close to the ends */
constexpr int EDGE_BYTES = 4 << 20;
constexpr atl_ns BUSY_TIMEOUT = 3 * ATL_SECOND;
constexpr atl_ns PROBE_TIMEOUT = 30 * ATL_SECOND;

void worker_disks_settle(struct worker_disks *disks)
{
    if (access("/run/udev/control", F_OK) == 0) /* a later step fails if udev is too late */
        (void)WORKER_DISKS_RUN(disks, NULL, "udev", "udevadm", "settle", "--timeout=60");
}

/* The kernel refuses this while anything has claimed the device or a partition, in any namespace. */
static enum atl_code open_alone(const Atoll__Disk__V1__Disk *disk, int access, int *ret_fd,
                                struct atl_error *err)
{
    int error = 0;
    struct atl_wait wait = atl_wait_begin(BUSY_TIMEOUT, 100 * ATL_MS);
    do {
        *ret_fd = open(disk->devpath, access | O_EXCL | O_CLOEXEC);
        error = *ret_fd < 0 ? errno : 0;
    } while (error == EBUSY && atl_wait_pause(&wait));
    if (error == EBUSY)
        return atl_fail(err, ATL_E_CONFLICT, NULL, "device '%s' is already in use: the kernel has claimed it",
                        worker_disk_path(disk));
    return error == 0 ? ATL_OK
                      : atl_fail(err, ATL_E_IO, NULL, "cannot open '%s': %s", disk->devpath, strerror(error));
}

static enum atl_code check_unclaimed(const Atoll__Disk__V1__Disk *disk, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int fd = -1;
    return open_alone(disk, O_RDONLY, &fd, err);
}

/* lsblk repeats what udev saw last. Another node or a guest may have written to the disk since. */
static enum atl_code check_signatures(struct worker_disks *disks, const Atoll__Disk__V1__Disk *disk,
                                      struct atl_error *err)
{
    struct atl_tool tool = atl_disk_list_signatures(disk->devpath, disks->arena);
    tool.timeout = PROBE_TIMEOUT;
    char *report = NULL;
    ATL_TRY(worker_run(disks->call, &tool, &report, err));
    bool has_table = false;
    for (char *type = NULL; worker_next_row(&report, &type, 1);) {
        const bool is_table =
            strcmp(type, "gpt") == 0 || strcmp(type, "PMBR") == 0 || strcmp(type, "dos") == 0;
        if (type[0] != '\0' && (!is_table || disk->parent != NULL))
            return atl_fail(err, ATL_E_CONFLICT, NULL, "device '%s' is not empty (%s); wipe it first",
                            worker_disk_path(disk), type);
        has_table = has_table || is_table;
    }

    tool.argv = atl_disk_partitions(ATL_PARTITIONS_LIST, disk->devpath, disks->arena).argv;
    if (has_table && worker_run(disks->call, &tool, &report, NULL) == ATL_OK && report[0] != '\0')
        return atl_fail(err, ATL_E_CONFLICT, NULL, "device '%s' has partitions; wipe it first",
                        worker_disk_path(disk));
    return ATL_OK;
}

static enum atl_code find_disk(struct worker_disks *disks, size_t index, bool needs_empty,
                               struct atl_error *err)
{
    Atoll__Disk__V1__Disk *disk = worker_disks_at(disks, disks->job->devices[index]);
    if (disk == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is not a disk of this node",
                        disks->job->devices[index]);
    for (size_t i = 0; i < disks->report->n_disks; i++)
        if (disks->report->disks[i] == disk)
            return atl_fail(err, ATL_E_INVALID, NULL, "devices: '%s' is given twice", disk->devpath);
    disks->job->devices[index] = worker_disk_path(disk);
    pb_disk_report_add_disks(disks->report, disks->arena, NULL, disk);
    return worker_disk_check(disk, needs_empty, err);
}

enum atl_code worker_disks_claim(struct worker_disks *disks, struct atl_error *err)
{
    ATL_TRY(worker_disks_survey(disks, err));
    for (size_t i = 0; i < disks->job->n_devices; i++) {
        ATL_TRY(find_disk(disks, i, true, err));
        ATL_TRY(check_unclaimed(disks->report->disks[i], err));
        ATL_TRY(check_signatures(disks, disks->report->disks[i], err));
    }
    return ATL_OK;
}

enum atl_code worker_disks_initialize(struct worker_disks *disks, struct atl_error *err)
{
    ATL_TRY(worker_disks_claim(disks, err));
    if (disks->report->disks[0]->parent != NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "disk: '%s' is a partition", disks->job->devices[0]);
    if (disks->job->only_checks)
        return ATL_OK;
    enum atl_code code = worker_disks_run_tool(
        disks, atl_disk_write_table(disks->job->devices[0], disks->job->uuid, disks->arena), err);
    worker_disks_settle(disks);
    return code;
}

/* --- wiping --- */

static enum atl_code zero_edges(struct worker_disks *disks, const Atoll__Disk__V1__Disk *disk,
                                struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int fd = -1;
    const size_t size = disk->size < EDGE_BYTES ? (size_t)disk->size : EDGE_BYTES;
    const void *zeros = atl_arena_array(disks->arena, uint8_t, size);
    const enum atl_code code = open_alone(disk, O_WRONLY, &fd, err);
    worker_expect(PROBE_TIMEOUT);
    if (code != ATL_OK)
        return code;
    const off_t end = lseek(fd, 0, SEEK_END); /* an extended partition is shorter than its table says */
    const size_t length = end < (off_t)size ? (size_t)(end > 0 ? end : 0) : size;
    if (!atl_fs_write_at(fd, 0, zeros, length) ||
        !atl_fs_write_at(fd, (uint64_t)end - length, zeros, length) || fsync(fd) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot write to '%s': %s", disk->devpath, strerror(errno));
    return ATL_OK;
}

/* udev activates the volume groups on any disk, even those that nobody uses. */
static enum atl_code deactivate_groups(struct worker_disks *disks, const Atoll__Disk__V1__Disk *disk,
                                       struct atl_error *err)
{
    for (size_t i = 0; disks->groups != NULL && i < disks->groups->n_children; i++) {
        const Atoll__Disk__V1__Group *group = disks->groups->children[i];
        const char *device = group->children[0]->name;
        if (group->lvcount > 0 && worker_disk_covers(disk, worker_disks_at(disks, device)))
            ATL_TRY(worker_lvm_run_on(disks->call, device, ATL_ARGS("vgchange", "--activate=n", group->name),
                                      NULL, err));
    }
    return ATL_OK;
}

/* The partitions come first, or a new one at the same place would have the old content. */
static enum atl_code wipe_disk(struct worker_disks *disks, const Atoll__Disk__V1__Disk *disk,
                               struct atl_error *err)
{
    enum atl_code code = deactivate_groups(disks, disk, err);
    if (code == ATL_OK)
        code = check_unclaimed(disk, err);
    for (size_t i = disks->all.n_entry; code == ATL_OK && i > 0; i--) {
        const Atoll__Disk__V1__Disk *device = disks->all.entry[i - 1];
        if (!worker_disk_covers(disk, device))
            continue;
        code =
            worker_disks_run_tool(disks, atl_disk_wipe_signatures(device->devpath, true, disks->arena), err);
        if (code == ATL_OK)
            code = zero_edges(disks, device, err);
        worker_disks_settle(disks);
    }
    if (code == ATL_OK && disk->parent == NULL) /* it fails if the disk had no partitions */
        (void)worker_disks_run_tool(
            disks, atl_disk_partitions(ATL_PARTITIONS_FORGET, disk->devpath, disks->arena), NULL);
    worker_disks_settle(disks);
    return code;
}

enum atl_code worker_disks_wipe(struct worker_disks *disks, struct atl_error *err)
{
    ATL_TRY(worker_disks_survey(disks, err));
    ATL_TRY(find_disk(disks, 0, false, err));
    return disks->job->only_checks ? ATL_OK : wipe_disk(disks, disks->report->disks[0], err);
}

void worker_disks_note(struct worker_disks *disks, const char *path, size_t partitions)
{
    Atoll__Disk__V1__Disk *device = disks->job->wipes ? worker_disks_at(disks, path) : NULL;
    Atoll__Disk__V1__Disk *whole = device != NULL ? worker_disks_find(&disks->all, device->parent) : NULL;
    size_t count = 0;
    bool are_others_blank = true;
    for (size_t i = 0; whole != NULL && i < disks->all.n_entry; i++) {
        const Atoll__Disk__V1__Disk *other = disks->all.entry[i];
        if (other == whole || !worker_disk_covers(whole, other))
            continue;
        count++;
        are_others_blank =
            are_others_blank &&
            (other == device || (other->used != NULL && strstr(other->used, "Solaris reserved") != NULL));
    }
    Atoll__Disk__V1__Disk *noted = whole != NULL && count <= partitions && are_others_blank ? whole : device;
    for (size_t i = 0; i < disks->report->n_disks; i++)
        if (disks->report->disks[i] == noted)
            return;
    if (noted != NULL)
        pb_disk_report_add_disks(disks->report, disks->arena, NULL, noted);
}

static enum atl_code check_noted(struct worker_disks *disks, struct atl_error *err)
{
    disks->groups = NULL;
    ATL_TRY(worker_disks_survey(disks, err));
    for (size_t i = 0; i < disks->report->n_disks; i++) {
        const Atoll__Disk__V1__Disk *disk = worker_disks_at(disks, worker_disk_path(disks->report->disks[i]));
        if (disk != NULL)
            ATL_TRY(worker_disk_check(disk, false, err));
    }
    return ATL_OK;
}

/* The status of a storage searches all disks for its pool once that is gone, so a user may pass quickly. */
static enum atl_code wait_until_noted_are_free(struct worker_disks *disks, struct atl_error *err)
{
    struct atl_wait wait = atl_wait_begin(PROBE_TIMEOUT, 500 * ATL_MS);
    for (;;) {
        struct atl_error cause = {0};
        const enum atl_code code = check_noted(disks, &cause);
        if (code == ATL_OK)
            return code;
        if (code != ATL_E_CONFLICT || !atl_wait_pause(&wait))
            return atl_fail_as(err, code, NULL, cause.text, cause.coding);
    }
}

enum atl_code worker_disks_wipe_noted(struct worker_disks *disks, struct atl_error *err)
{
    if (disks->report->n_disks == 0)
        return ATL_OK;
    worker_disks_settle(disks);
    ATL_TRY(wait_until_noted_are_free(disks, err));
    for (size_t i = 0; i < disks->report->n_disks; i++) {
        const Atoll__Disk__V1__Disk *disk = worker_disks_at(disks, worker_disk_path(disks->report->disks[i]));
        if (disk != NULL)
            ATL_TRY(wipe_disk(disks, disk, err));
    }
    return ATL_OK;
}
