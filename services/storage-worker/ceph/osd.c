/* Creates and destroys OSDs with ceph-volume. */
#include <glob.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <unistd.h>

#include "ceph/node.h"
#include "io/fs.h"
#include "pure/base/text.h"
#include "tool/disk.h"
#include "tool/unit.h"

#define BOOTSTRAP "/var/lib/ceph/bootstrap-osd"
constexpr int WORDS_MAX = 24;

/* Runs ceph-volume without a time limit, because discarding a disk can take long. */
static enum atl_code run_ceph_volume(struct worker_ceph_job *node, const char *const *argv,
                                     struct atl_error *err)
{
    struct atl_error cause = {0};
    const struct atl_tool tool = {.argv = argv, .package = "ceph-osd or ceph-volume"};
    if (worker_run(node->call, &tool, NULL, &cause) == ATL_OK)
        return ATL_OK;
    return atl_fail(err, ATL_E_IO, NULL, "ceph-volume failed: %s; see /var/log/ceph/ceph-volume.log",
                    cause.text);
}

/* Lists the volumes of this cluster; with `id`, only those of that OSD. */
static enum atl_code list_volumes(struct worker_ceph_job *node, const char *id, struct atl_error *err)
{
    auto all = pb_ceph_report();
    const enum atl_code code = worker_disks_ceph_volumes(&node->disks, &all, err);
    node->report->volumes = all.volumes;
    node->report->n_volumes = 0;
    for (size_t i = 0; i < all.n_volumes; i++)
        if (node->login->fsid != NULL && strcmp(all.volumes[i]->fsid, node->login->fsid) == 0 &&
            (id == NULL || all.volumes[i]->osdid == strtoul(id, NULL, 10)))
            all.volumes[node->report->n_volumes++] = all.volumes[i];
    return code;
}

/* Returns the volume group that has this disk as a physical volume, or NULL. */
static const Atoll__Disk__V1__Group *find_group(const struct worker_disks *disks,
                                                const Atoll__Disk__V1__Disk *disk)
{
    for (size_t i = 0; disk != NULL && i < disks->groups->n_children; i++) {
        const Atoll__Disk__V1__Group *group = disks->groups->children[i];
        for (size_t k = 0; k < group->n_children; k++)
            if (worker_disks_at(disks, group->children[k]->name) == disk)
                return group;
    }
    return NULL;
}

/* --- new OSDs --- */

/* True if the disk already has a volume group of ceph-volume, in which the OSD can get a volume. */
static bool is_shared(const struct worker_ceph_job *node, const char *path)
{
    const Atoll__Disk__V1__Group *group = find_group(&node->disks, worker_disks_at(&node->disks, path));
    return group != NULL && atl_text_begins(group->name, "ceph-");
}

enum atl_code worker_ceph_check_osd(struct worker_ceph_job *node, struct atl_error *err)
{
    Atoll__Ceph__V1__Layout *layout = node->job->layout;
    Atoll__Disk__V1__Job *claim = node->disks.job;
    const bool has_volumes = layout->db_dev != NULL || layout->wal_dev != NULL;
    if (!worker_ceph_has_systemd() && (has_volumes || layout->encrypted || node->job->count > 1))
        return atl_fail(err, ATL_E_STATE, NULL,
                        "db_dev, wal_dev, encrypted and osds-per-device need a node with systemd");
    if (has_volumes && node->job->count > 1)
        return atl_fail(err, ATL_E_INVALID, NULL,
                        "osds-per-device cannot be combined with db_dev or wal_dev");

    if (has_volumes)
        ATL_TRY(worker_disks_survey(&node->disks, err));
    pb_disk_job_add_devices(claim, node->arena, NULL, layout->dev);
    if (layout->db_dev != NULL && !is_shared(node, layout->db_dev))
        pb_disk_job_add_devices(claim, node->arena, NULL, layout->db_dev);
    if (layout->wal_dev != NULL && !is_shared(node, layout->wal_dev) &&
        (layout->db_dev == NULL || strcmp(layout->db_dev, layout->wal_dev) != 0))
        pb_disk_job_add_devices(claim, node->arena, NULL, layout->wal_dev);

    enum atl_code code = worker_disks_claim(&node->disks, err);
    layout->dev = claim->devices[0];
    node->report->host->disks = node->disks.report->disks;
    node->report->host->n_disks = node->disks.report->n_disks;
    return code;
}

struct words {
    const char *items[WORDS_MAX];
    size_t count;
};

static void add_option(struct words *words, const char *option, const char *value)
{
    if (value == NULL)
        return;
    words->items[words->count++] = option;
    words->items[words->count++] = value;
}

/* Returns the device node of a disk, or NULL. ceph-volume does not recognise every disk behind a link. */
static const char *device_of(const struct worker_ceph_job *node, const char *path)
{
    const Atoll__Disk__V1__Disk *disk = path != NULL ? worker_disks_at(&node->disks, path) : NULL;
    return disk != NULL ? disk->devpath : NULL;
}

static const char *size_of(const struct worker_ceph_job *node, bool is_given, double gib)
{
    return is_given ? atl_arena_format(node->arena, "%.0fM", gib * 1024) : NULL;
}

static enum atl_code create_volumes(struct worker_ceph_job *node, struct atl_error *err)
{
    const Atoll__Ceph__V1__Layout *layout = node->job->layout;
    const bool is_batch = node->job->count > 1;
    struct words words = {{"ceph-volume", "lvm", is_batch ? "batch" : "create"}, 3};
    if (layout->encrypted)
        words.items[words.count++] = "--dmcrypt";
    add_option(&words, "--crush-device-class", layout->crush_device_class);
    add_option(&words, "--osd-id", node->job->name);
    add_option(&words, "--osds-per-device",
               is_batch ? atl_arena_format(node->arena, "%" PRIu32, node->job->count) : NULL);
    add_option(&words, "--block.db", device_of(node, layout->db_dev));
    add_option(&words, "--block.db-size", size_of(node, layout->has_db_dev_size, layout->db_dev_size));
    add_option(&words, "--block.wal", device_of(node, layout->wal_dev));
    add_option(&words, "--block.wal-size", size_of(node, layout->has_wal_dev_size, layout->wal_dev_size));
    add_option(&words, is_batch ? "--yes" : "--data", device_of(node, layout->dev));
    ATL_TRY(WORKER_CEPH_RUN(node, err, "coreutils", "install", "-d", "-o", "ceph", "-g", "ceph", BOOTSTRAP));
    ATL_TRY(worker_ceph_fetch_key(node, "client.bootstrap-osd", "\"mon\",\"allow profile bootstrap-osd\"",
                                  BOOTSTRAP "/ceph.keyring", err));
    ATL_TRY(worker_ceph_run_tool(
        node, ATL_UNIT_CONTROL(node->arena, ATL_UNIT_ENABLE_AND_START, "ceph.target", "ceph-osd.target"),
        err));
    return run_ceph_volume(node, words.items, err);
}

static enum atl_code name_new_osds(struct worker_ceph_job *node, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf ids = {0};
    const enum atl_code code = list_volumes(node, NULL, err);
    for (size_t i = 0; i < node->report->n_volumes; i++)
        if (worker_disks_at(&node->disks, node->report->volumes[i]->device) == node->disks.report->disks[0])
            atl_buf_printf(&ids, ",%" PRIu32, node->report->volumes[i]->osdid);

    node->report->text = atl_arena_strdup(node->arena, ids.length > 0 ? ids.data + 1 : "");
    if (code == ATL_OK && ids.length == 0) /* a batch skips such a disk, and still succeeds */
        return atl_fail(err, ATL_E_STATE, NULL,
                        "ceph-volume has not accepted %s; it may be removable, or too small",
                        node->job->layout->dev);
    return code;
}

enum atl_code worker_ceph_create_osd(struct worker_ceph_job *node, struct atl_error *err)
{
    ATL_TRY(worker_ceph_check_osd(node, err));
    for (size_t i = 0; i < node->disks.job->n_devices; i++) /* they may have an empty GPT */
        ATL_TRY(worker_ceph_run_tool(
            node, atl_disk_wipe_signatures(node->disks.job->devices[i], false, node->arena), err));
    worker_disks_settle(&node->disks);
    if (!worker_ceph_has_systemd())
        return worker_ceph_create_direct_osd(node, err);
    ATL_TRY(create_volumes(node, err));
    return name_new_osds(node, err);
}

/* --- existing OSDs --- */

/* Wipes the disks that have no volume left. ceph-volume can leave the label of LVM on such a disk. */
static enum atl_code wipe_emptied_disks(struct worker_ceph_job *node, struct atl_error *err)
{
    struct worker_disks *disks = &node->disks;
    const enum atl_code code = worker_disks_survey(disks, err);
    pb_disk_job_set_wipes(disks->job, true);
    for (size_t i = 0; code == ATL_OK && i < node->report->n_volumes; i++) {
        const Atoll__Disk__V1__Disk *disk = worker_disks_at(disks, node->report->volumes[i]->device);
        const Atoll__Disk__V1__Group *group = find_group(disks, disk);
        if (disk != NULL && disk->used != NULL && strcmp(disk->used, "LVM") == 0 &&
            (group == NULL || group->lvcount == 0))
            worker_disks_note(disks, disk->devpath, 0);
    }
    return code != ATL_OK ? code : worker_disks_wipe_noted(disks, err);
}

/*
 * Releases the OSD's volumes. It selects them by UUID, because another cluster's OSD on this node may have
 * the same id. A failure is only a warning, because a broken disk cannot be wiped.
 */
static void release_volumes(struct worker_ceph_job *node)
{
    const Atoll__Ceph__V1__Volume *volume = node->report->volumes[0];
    const char *const zap[] = {
        "ceph-volume", "lvm", "zap", "--osd-fsid", volume->osd_uuid, node->job->wipes ? "--destroy" : NULL,
        NULL};
    struct atl_error cause = {0};
    enum atl_code code = run_ceph_volume(node, zap, &cause);
    worker_disks_settle(&node->disks); /* until then, lsblk shows the old signatures */
    if (code == ATL_OK && node->job->wipes)
        code = wipe_emptied_disks(node, &cause);
    if (code != ATL_OK)
        node->report->warning = atl_arena_strdup(node->arena, cause.text);
}

static void disable_activation(struct worker_ceph_job *node)
{
    glob_t found = {0};
    (void)glob(atl_arena_format(node->arena,
                                "/etc/systemd/system/multi-user.target.wants/ceph-volume@lvm-%s-*",
                                node->job->name),
               0, NULL, &found);

    const char *uuid = node->report->n_volumes > 0 ? node->report->volumes[0]->osd_uuid : "";
    for (size_t i = 0; i < found.gl_pathc; i++)
        if (strstr(found.gl_pathv[i], uuid) != NULL)
            (void)unlink(found.gl_pathv[i]); /* otherwise the unit fails at the next boot */
    globfree(&found);
}

enum atl_code worker_ceph_destroy_osd(struct worker_ceph_job *node, struct atl_error *err)
{
    const char *folder = worker_ceph_daemon_folder(node, "osd", node->job->name);
    ATL_FREE_AT_EXIT char *disk = realpath(atl_arena_format(node->arena, "%s/block", folder), NULL);
    struct atl_error cause = {0};
    ATL_TRY(list_volumes(node, node->job->name, err));
    ATL_TRY(worker_ceph_control_daemon(node, ATL_CEPH_REMOVE, "osd", node->job->name, err));
    if (worker_ceph_has_systemd())
        disable_activation(node);
    if (node->report->n_volumes > 0)
        release_volumes(node);
    (void)umount2(folder, UMOUNT_NOFOLLOW); /* removing the folder fails if it stays mounted */
    ATL_TRY(worker_ceph_remove_daemon(node, err));
    if (worker_ceph_has_systemd() || disk == NULL)
        return ATL_OK;

    (void)!chown(disk, 0, (gid_t)-1); /* the next boot does it otherwise */
    pb_disk_job_add_devices(node->disks.job, node->arena, NULL, atl_arena_strdup(node->arena, disk));
    if (node->job->wipes && worker_disks_wipe(&node->disks, &cause) != ATL_OK)
        node->report->warning = atl_arena_format(node->arena, "cannot wipe the disk: %s", cause.text);
    return ATL_OK;
}

static void find_process(struct worker_ceph_job *node)
{
    const char *option = atl_arena_format(node->arena, "^[^ ]*ceph-osd .*--id %s( |$)", node->job->name);
    char *output = NULL;
    if (worker_ceph_run(node, "procps", (const char *const[]){"pgrep", "--oldest", "--full", option, NULL},
                        &output, NULL) != ATL_OK)
        return;

    pb_ceph_report_set_pid(node->report, strtol(output, NULL, 10));
    const char *pages =
        strchr(worker_read_attribute(
                   node->call, atl_arena_format(node->arena, "/proc/%" PRId64, node->report->pid), "statm"),
               ' ');
    if (pages != NULL)
        pb_ceph_report_set_memory_bytes(node->report, strtoull(pages, NULL, 10) * (uint64_t)getpagesize());
}

enum atl_code worker_ceph_describe_osd(struct worker_ceph_job *node, struct atl_error *err)
{
    find_process(node);
    return list_volumes(node, node->job->name, err);
}
