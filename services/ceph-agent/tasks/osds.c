/* Creates, destroys and replaces OSDs. */
#include <string.h>

#include "core/safety.h"
#include "task/undone.h"
#include "task/wait.h"
#include "tasks/task.h"

#define GIB 1073741824.0

static double choose_size(const struct ceph_op *op, const char *setting, double share, double minimum)
{
    const uint64_t configured = ceph_osd_size(op->state, setting);
    const double gib = configured > 0 ? (double)configured / GIB : share;
    return gib > minimum ? gib : minimum;
}

/* Checks the disks, and completes the job with their stable paths and sizes. */
static enum atl_code check_disks(struct ceph_op *op, const char *node, Atoll__Ceph__V1__Job *job,
                                 uint64_t *ret_bytes, struct atl_error *err)
{
    Atoll__Ceph__V1__Job check = *job;
    Atoll__Ceph__V1__Layout *layout = job->layout;
    Atoll__Ceph__V1__Report *report = NULL;
    pb_ceph_job_set_action(&check, atl_ceph_action_to_text(ATL_CEPH_CHECK_OSD));
    ATL_TRY(ceph_read_state(&op->ceph, CEPH_TOPIC(CONFIG), err));
    ATL_TRY(ceph_run_on_node(op, node, &check, &report, err));
    if (report->host == NULL || report->host->n_disks == 0)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "%s has not described the disk", node);

    const Atoll__Disk__V1__Disk *disk = report->host->disks[0];
    const double gib = (double)disk->size / GIB;
    layout->dev = disk->by_id_link ?: disk->devpath;
    if (layout->db_dev != NULL && !layout->has_db_dev_size)
        pb_ceph_layout_set_db_dev_size(layout, choose_size(op, "bluestore_block_db_size", gib / 10, 1));
    if (layout->wal_dev != NULL && !layout->has_wal_dev_size)
        pb_ceph_layout_set_wal_dev_size(layout, choose_size(op, "bluestore_block_wal_size", gib / 100, 0.5));
    *ret_bytes = disk->size;
    return ATL_OK;
}

enum atl_code ceph_add_osds(struct ceph_op *op, const char *node, Atoll__Ceph__V1__Job *job,
                            Atoll__Ceph__V1__Report **ret_report, struct atl_error *err)
{
    uint64_t bytes = 0;
    ATL_TRY(check_disks(op, node, job, &bytes, err));
    atl_task_log(op->task, "creating an OSD on %s of %s (%" PRIu64 " MiB, empty)", job->layout->dev, node,
                 bytes >> 20);
    return ceph_run_on_node(op, node, job, ret_report, err);
}

enum atl_code ceph_await_osds(struct ceph_op *op, const char *ids, struct atl_error *err)
{
    const struct atl_list list = atl_list_from_text(ids, op->arena);
    for (size_t i = 0; i < list.count; i++) {
        ATL_TRY(ceph_await_daemon(op, "osd", list.items[i], 0, CEPH_START_TIMEOUT, err));
        atl_task_log(op->task, "osd.%s is up", list.items[i]);
    }
    return ATL_OK;
}

enum atl_code ceph_create_osd(struct ceph_op *op, struct atl_error *err)
{
    const Atoll__Ceph__V1__CreateOsdRequest *in = op->input;
    Atoll__Ceph__V1__Job *job = ceph_new_daemon_job(op, ATL_CEPH_CREATE_OSD, NULL, NULL);
    Atoll__Ceph__V1__Report *report = NULL;
    job->layout = in->layout;
    pb_ceph_job_set_count(job, in->osds_per_device);
    ATL_TRY(ceph_add_osds(op, op->node, job, &report, err));
    return ceph_await_osds(op, report->text, err);
}

enum atl_code ceph_stop_osd(struct ceph_op *op, const char *node, const char *id, struct atl_error *err)
{
    ATL_TRY(ceph_run_on_node(op, node, ceph_new_daemon_job(op, ATL_CEPH_STOP, "osd", id), NULL, err));
    /* Ignore a failure: a cluster without quorum takes no commands. */
    (void)ceph_run(&op->ceph, CEPH_COMMAND(op->arena, "osd down", {"ids", .words = id}), NULL);
    return ATL_OK;
}

/* --- removals. The commands that end in -actual are those of the monitors, which need no manager. --- */

/* Returns NULL if Ceph does not have the OSD. */
static const Atoll__Ceph__V1__Osd *find_osd(const struct ceph_op *op, uint32_t id)
{
    const Atoll__Ceph__V1__OsdList *osds = ceph_list_osds(op->state);
    for (size_t i = 0; i < osds->n_entry; i++)
        if (osds->entry[i]->id == id)
            return osds->entry[i];
    return NULL;
}

/*
 * Returns the OSD's node, or NULL if no node has it. The host in Ceph's tree comes first, because another
 * node may have the folder of an earlier OSD with the same id.
 */
static const char *node_of(const struct ceph_op *op, const Atoll__Ceph__V1__Osd *osd, const char *id)
{
    const Atoll__Ceph__V1__Host *host = ceph_host_of(op->state, atl_arena_format(op->arena, "osd.%s", id));
    for (size_t i = 0; osd != NULL && osd->host != NULL && i < op->state->host_count; i++)
        if (strcmp(op->state->hosts[i]->node, osd->host) == 0)
            return osd->host;
    return host != NULL ? host->node : NULL;
}

static enum atl_code check_destroyable(struct ceph_op *op, const Atoll__Ceph__V1__Osd *osd, const char *id,
                                       bool is_forced, struct atl_error *err)
{
    struct atl_error cause = {0};
    if (osd->in)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "%s is in; run 'atoll ceph osd out %s', and wait until its data has moved", osd->name,
                        id);
    if (strcmp(osd->status, "up") == 0)
        return atl_fail(err, ATL_E_STATE, NULL, "%s is still running; run 'atoll ceph stop --service %s'",
                        osd->name, osd->name);
    if (is_forced || strcmp(osd->status, "destroyed") == 0 ||
        ceph_check_safe(op, "osd", id, true, &cause) == ATL_OK)
        return ATL_OK;

    const char *stuck = ceph_why_stuck(op->state);
    if (stuck != NULL)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "the data of %s has nowhere to go: %s; add an OSD, use 'atoll ceph "
                        "osd replace', or give force",
                        osd->name, stuck);
    return atl_fail_as(err, cause.code, NULL, cause.text, cause.coding);
}

/* Logs the disks that will be wiped. If the node does not answer, the removal itself reports that. */
static void name_wiped_disks(struct ceph_op *op, const char *node, uint32_t id)
{
    Atoll__Ceph__V1__Report *report = NULL;
    if (ceph_run_on_node(op, node, ceph_new_daemon_job(op, ATL_CEPH_SURVEY, NULL, NULL), &report, NULL) !=
            ATL_OK ||
        report->host == NULL)
        return;

    for (size_t i = 0; i < report->host->n_disks; i++) {
        const Atoll__Disk__V1__Disk *disk = report->host->disks[i];
        for (size_t k = 0; k < disk->n_osdid_list; k++)
            if (disk->osdid_list[k] == id)
                atl_task_log(op->task, "wiping osd.%" PRIu32 " on %s (%" PRIu64 " MiB)", id,
                             disk->by_id_link ?: disk->devpath, disk->size >> 20);
    }
}

static enum atl_code check_osd_removal(struct ceph_op *op, const char *id, struct atl_error *err)
{
    const Atoll__Ceph__V1__DestroyOsdRequest *in = op->input;
    ATL_TRY(ceph_read_state(&op->ceph, CEPH_FOR_OSDS, err));
    const Atoll__Ceph__V1__Osd *osd = find_osd(op, in->osdid);
    if (osd == NULL && node_of(op, osd, id) == NULL)
        return atl_fail(err, ATL_E_ABSENT, NULL, "osd.%s does not exist", id);
    return osd != NULL ? check_destroyable(op, osd, id, in->force, err) : ATL_OK;
}

enum atl_code ceph_preview_osd(struct ceph_op *op, struct atl_error *err)
{
    const Atoll__Ceph__V1__DestroyOsdRequest *in = op->input;
    const char *id = ceph_number(in->osdid, op->arena);
    const char *name = atl_arena_format(op->arena, "osd.%s", id);
    struct atl_error cause = {0};
    ATL_TRY(check_osd_removal(op, id, err));

    const Atoll__Ceph__V1__Osd *osd = find_osd(op, in->osdid);
    if (in->force && osd != NULL && check_destroyable(op, osd, id, false, &cause) != ATL_OK)
        atl_preview_add_named(op->preview, ATL_PREVIEW_LOST, "osd-data", name);
    atl_preview_add_named(op->preview, ATL_PREVIEW_CHANGES, "osd", name);
    if (in->cleanup && node_of(op, osd, id) != NULL)
        atl_preview_add_named(op->preview, ATL_PREVIEW_CHANGES, "osd-wiped", name);
    return ATL_OK;
}

enum atl_code ceph_destroy_osd(struct ceph_op *op, struct atl_error *err)
{
    const Atoll__Ceph__V1__DestroyOsdRequest *in = op->input;
    const char *id = ceph_number(in->osdid, op->arena);
    ATL_TRY(ceph_lock(op, err));
    ATL_TRY(check_osd_removal(op, id, err));

    const Atoll__Ceph__V1__Osd *osd = find_osd(op, in->osdid);
    const char *node = node_of(op, osd, id);
    if (osd != NULL)
        ATL_TRY(CEPH_RUN_COMMAND(op, err, "osd purge-actual", {"id", .json = id}, CEPH_SURE));
    if (node == NULL)
        return ATL_OK;

    Atoll__Ceph__V1__Job *job = ceph_new_daemon_job(op, ATL_CEPH_DESTROY_OSD, "osd", id);
    pb_ceph_job_set_wipes(job, in->cleanup);
    atl_task_log(op->task, "removing osd.%s from %s", id, node);
    if (in->cleanup)
        name_wiped_disks(op, node, in->osdid);
    return ceph_clean_up_node(op, node, job, err);
}

/* --- replacements. The OSD keeps its id and its CRUSH position, so only its own data moves. --- */

/*
 * Fails if the old OSD may have been encrypted, so that the user must decide. Its volumes are gone, and the
 * only hint is whether the monitors have dm-crypt keys.
 */
static enum atl_code require_known_encryption(struct ceph_op *op, const char *id, struct atl_error *err)
{
    const Atoll__Ceph__V1__Answer *keys = NULL;
    ATL_TRY(ceph_ask(&op->ceph, CEPH_COMMAND(op->arena, "config-key ls", {0}), &keys, err));
    if (keys->output == NULL || strstr(keys->output, "dm-crypt/osd/") == NULL)
        return ATL_OK;
    return atl_fail(
        err, ATL_E_INVALID, "encrypted",
        "the disk of osd.%s is gone, and the cluster has encrypted OSDs; give encrypted as 1 or 0", id);
}

static enum atl_code inherit_layout(struct ceph_op *op, const char *node, const char *id,
                                    Atoll__Ceph__V1__Layout *layout, struct atl_error *err)
{
    Atoll__Ceph__V1__Report *report = NULL;
    ATL_TRY(
        ceph_run_on_node(op, node, ceph_new_daemon_job(op, ATL_CEPH_DESCRIBE_OSD, "osd", id), &report, err));

    for (size_t i = 0; i < report->n_volumes; i++) {
        const Atoll__Ceph__V1__Volume *volume = report->volumes[i];
        if (!layout->has_encrypted)
            pb_ceph_layout_set_encrypted(layout, volume->encrypted);
        if (layout->db_dev == NULL && strcmp(volume->type, "db") == 0) {
            layout->db_dev = volume->device;
            pb_ceph_layout_set_db_dev_size(layout, (double)volume->lv_size / GIB);
        }
        if (layout->wal_dev == NULL && strcmp(volume->type, "wal") == 0) {
            layout->wal_dev = volume->device;
            pb_ceph_layout_set_wal_dev_size(layout, (double)volume->lv_size / GIB);
        }
    }
    return !layout->has_encrypted ? require_known_encryption(op, id, err) : ATL_OK;
}

static bool is_down(struct ceph_op *op, const struct ceph_goal *goal, struct atl_error *err)
{
    (void)atl_fail(err, ATL_E_STATE, NULL, "osd.%s has not stopped", goal->name);
    return ceph_incarnation(op->state, "osd", goal->name) == 0;
}

static bool is_available(struct ceph_op *op, const struct ceph_goal *goal, struct atl_error *err)
{
    const uint32_t blocked = ceph_count_pgs(op->state, CEPH_PGS_BLOCKED);
    if (atl_json_number(ceph_state_get(op->state, CEPH_STATUS, "mgrmap"), "available") == 0) {
        (void)atl_fail(err, ATL_E_STATE, NULL,
                       "without a manager, Ceph cannot tell whether other OSDs have all data");
        return false;
    }

    (void)atl_fail(err, ATL_E_STATE, NULL,
                   "%" PRIu32 " placement groups are not available, so the disk of osd.%s may have "
                   "their only copy; start the other OSDs first",
                   blocked, goal->name);
    return blocked == 0;
}

/* Stops the old OSD and marks it as destroyed, but only when all data is available without it. */
static enum atl_code retire(struct ceph_op *op, const char *node, const Atoll__Ceph__V1__Osd *osd,
                            const char *id, struct atl_error *err)
{
    if (strcmp(osd->status, "up") == 0)
        ATL_TRY(ceph_check_safe(op, "osd", id, false, err));
    ATL_TRY(ceph_stop_osd(op, node, id, err));
    ATL_TRY(
        ceph_await(op, &(const struct ceph_goal){CEPH_TOPIC(OSD_MAP), is_down, ATL_MINUTE, .name = id}, err));
    atl_task_pause(op->task, CEPH_REPORT_DELAY);
    ATL_TRY(ceph_await(
        op, &(const struct ceph_goal){CEPH_TOPIC(STATUS), is_available, ATL_MINUTE, .name = id}, err));
    return CEPH_RUN_COMMAND(op, err, "osd destroy-actual", {"id", .json = id}, CEPH_SURE);
}

static bool is_recovered(struct ceph_op *op, const struct ceph_goal *, struct atl_error *)
{
    const int64_t all = atl_json_number(ceph_state_get(op->state, CEPH_STATUS, "pgmap"), "num_pgs");
    const uint32_t busy = ceph_count_pgs(op->state, "peer,activating,recover,backfill");
    atl_task_progress(op->task, all > 0 ? 1 - (double)busy / (double)all : 1,
                      "%" PRIu32 " placement groups left", busy);
    return busy == 0;
}

static enum atl_code refill(struct ceph_op *op, const char *id, uint64_t bytes, struct atl_error *err)
{
    enum atl_code code = CEPH_RUN_COMMAND(
        op, err, "osd crush reweight", {"name", .text = atl_arena_format(op->arena, "osd.%s", id)},
        {"weight", .json = atl_arena_format(op->arena, "%.5f", (double)bytes / GIB / 1024)});
    if (code == ATL_OK)
        code = ceph_await_osds(op, id, err);
    if (code == ATL_OK)
        code = CEPH_RUN_COMMAND(op, err, "osd in", {"ids", .words = id});
    ceph_unlock(op);
    if (code != ATL_OK)
        return code;

    atl_task_log(op->task, "Ceph copies the data to the new disk; it goes on if this task is stopped");
    atl_task_pause(op->task, 2 * CEPH_REPORT_DELAY);
    ATL_TRY(ceph_await(
        op, &(const struct ceph_goal){CEPH_TOPIC(STATUS), is_recovered, .timeout = ATL_NO_TIMEOUT}, err));
    if (ceph_count_pgs(op->state, CEPH_PGS_DEGRADED) > 0)
        atl_task_warn_undone(op->task, "some data still lacks copies; see 'atoll ceph health'");
    return ATL_OK;
}

enum atl_code ceph_replace_osd(struct ceph_op *op, struct atl_error *err)
{
    const Atoll__Ceph__V1__ReplaceOsdRequest *in = op->input;
    const char *id = ceph_number(in->osdid, op->arena);
    uint64_t bytes = 0;
    ATL_TRY(ceph_lock(op, err));
    ATL_TRY(ceph_read_state(&op->ceph, CEPH_FOR_OSDS, err));

    const Atoll__Ceph__V1__Osd *osd = find_osd(op, in->osdid);
    const char *node = node_of(op, osd, id);
    if (osd == NULL)
        return atl_fail(err, ATL_E_ABSENT, NULL, "osd.%s does not exist", id);
    if (node != NULL && strcmp(node, op->node) != 0)
        return atl_fail(err, ATL_E_INVALID, "node", "osd.%s is on node %s; its new disk must be there too",
                        id, node);

    Atoll__Ceph__V1__Job *job = ceph_new_daemon_job(op, ATL_CEPH_CREATE_OSD, NULL, id);
    Atoll__Ceph__V1__Job *removal = ceph_new_daemon_job(op, ATL_CEPH_DESTROY_OSD, "osd", id);
    job->layout = in->layout;
    pb_ceph_job_set_wipes(removal, true);
    ATL_TRY(inherit_layout(op, op->node, id, job->layout, err));
    ATL_TRY(check_disks(op, op->node, job, &bytes, err));
    if (strcmp(osd->status, "destroyed") != 0)
        ATL_TRY(retire(op, op->node, osd, id, err));
    name_wiped_disks(op, op->node, in->osdid);
    ATL_TRY(ceph_run_on_node(op, op->node, removal, NULL, err));
    ATL_TRY(ceph_add_osds(op, op->node, job, NULL, err));
    return refill(op, id, bytes, err);
}
