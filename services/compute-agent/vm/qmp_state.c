/* QMP commands for the state of a guest, its migration and its jobs; see qmp.h. */
#include <stdio.h>
#include <string.h>

#include "io/wait.h"
#include "pure/base/text.h"
#include "vm/bitmaps.h"
#include "vm/qmp.h"

#define REMOTE_NODE "remote-"

static const atl_ns poll_period = 50 * ATL_MS;

enum atl_code compute_qmp_read_traits(struct compute_vm_task *worker, struct compute_qemu_traits *ret_traits,
                                      struct atl_error *err)
{
    COMPUTE_JSON_AT_EXIT struct json_object *version = NULL;
    ATL_TRY(compute_qmp_query(worker, "query-version", NULL, &version, err));
    struct json_object *qemu = compute_json_member(version, "qemu");
    *ret_traits = compute_qemu_traits_of(atl_arena_format(
        &worker->arena, "%" PRIu64 ".%" PRIu64 ".%" PRIu64, compute_json_number(qemu, "major"),
        compute_json_number(qemu, "minor"), compute_json_number(qemu, "micro")));
    return ATL_OK;
}

enum atl_code compute_qmp_set_capability(struct compute_vm_task *worker, const char *name, bool on,
                                         struct atl_error *err)
{
    return compute_qmp_run(
        worker, "migrate-set-capabilities",
        COMPUTE_JSON({"capabilities",
                      .json = COMPUTE_JSON_LIST(COMPUTE_JSON(
                          {"capability", .text = name}, {"state", .json = json_object_new_boolean(on)}))}),
        err);
}

enum atl_code compute_qmp_read_migration(struct compute_vm_task *worker,
                                         struct compute_qmp_migration *ret_state, struct atl_error *err)
{
    COMPUTE_JSON_AT_EXIT struct json_object *value = NULL;
    ATL_TRY(compute_qmp_query(worker, "query-migrate", NULL, &value, err));
    const char *status = compute_json_text(value, "status");
    *ret_state = (struct compute_qmp_migration){.downtime_ms = compute_json_number(value, "downtime")};
    (void)atl_copy(ret_state->status, sizeof ret_state->status, status[0] != '\0' ? status : "none");
    (void)atl_copy(ret_state->error, sizeof ret_state->error, compute_json_text(value, "error-desc"));
    struct json_object *ram = compute_json_member(value, "ram");
    struct json_object *rate = compute_json_member(ram, "mbps");
    if (ram == NULL)
        return ATL_OK;
    ret_state->total = compute_json_number(ram, "total");
    ret_state->transferred = compute_json_number(ram, "transferred");
    ret_state->remaining = compute_json_number(ram, "remaining");
    ret_state->rounds = compute_json_number(ram, "dirty-sync-count");
    ret_state->bytes_s = rate != NULL ? (uint64_t)(json_object_get_double(rate) * 125000.0) : 0;
    return ATL_OK;
}

enum atl_code compute_qmp_read_status(struct compute_vm_task *worker, char status[24], struct atl_error *err)
{
    COMPUTE_JSON_AT_EXIT struct json_object *value = NULL;
    ATL_TRY(compute_qmp_query(worker, "query-status", NULL, &value, err));
    (void)atl_copy(status, 24, compute_json_text(value, "status"));
    return ATL_OK;
}

/* --- disks --- */

/* "/machine/peripheral/ua-virtio0/virtio-backend" is virtio0, not virtio01. */
static bool is_drive(const char *qdev, const char *drive)
{
    char alias[24];
    if (strcmp(drive, "efidisk0") == 0) /* "/machine/system.flash1" */
        return !atl_text_begins(qdev, "/machine/peripheral") && strstr(qdev, ".flash1") != NULL;
    (void)snprintf(alias, sizeof alias, "ua-%.16s", drive);
    const char *at = strstr(qdev, alias);
    return at != NULL && strspn(at + strlen(alias), "0123456789") == 0;
}

enum atl_code compute_qmp_find_node(struct compute_vm_task *worker, const char *drive, const char **ret_name,
                                    struct atl_error *err)
{
    COMPUTE_JSON_AT_EXIT struct json_object *value = NULL;
    ATL_TRY(compute_qmp_query(worker, "query-block", NULL, &value, err));
    for (size_t i = 0; i < compute_json_count(value); i++) {
        struct json_object *block = json_object_array_get_idx(value, i);
        struct json_object *inserted = compute_json_member(block, "inserted");
        if (inserted == NULL || !is_drive(compute_json_text(block, "qdev"), drive))
            continue;
        *ret_name = atl_arena_strdup(&worker->arena, compute_json_text(inserted, "node-name"));
        return ATL_OK;
    }
    return atl_fail(err, ATL_E_ABSENT, drive, "QEMU has no disk %s", drive);
}

enum atl_code compute_qmp_list_nodes(struct compute_vm_task *worker, struct json_object **ret_nodes,
                                     struct atl_error *err)
{
    return compute_qmp_query(worker, "query-named-block-nodes",
                             COMPUTE_JSON({"flat", .json = json_object_new_boolean(true)}), ret_nodes, err);
}

enum atl_code compute_qmp_remove_nodes(struct compute_vm_task *worker, struct json_object *nodes,
                                       const char *prefix, struct atl_error *err)
{
    for (size_t i = 0; i < compute_json_count(nodes); i++) {
        const char *name = compute_json_text(json_object_array_get_idx(nodes, i), "node-name");
        if (atl_text_begins(name, prefix))
            ATL_TRY(compute_qmp_run(worker, "blockdev-del", COMPUTE_JSON({"node-name", .text = name}), err));
    }
    return ATL_OK;
}

enum atl_code compute_qmp_start_nbd(struct compute_vm_task *worker, const char *path, struct atl_error *err)
{
    struct json_object *address =
        COMPUTE_JSON({"type", .text = "unix"}, {"data", .json = COMPUTE_JSON({"path", .text = path})});
    return compute_qmp_run(worker, "nbd-server-start", COMPUTE_JSON({"addr", .json = address}), err);
}

static bool is_concluded(struct json_object *job)
{
    return strcmp(compute_json_text(job, "status"), "concluded") == 0;
}

enum atl_code compute_qmp_read_job(struct compute_vm_task *worker, const char *name,
                                   struct compute_qmp_job *ret_job, struct atl_error *err)
{
    COMPUTE_JSON_AT_EXIT struct json_object *value = NULL;
    ATL_TRY(compute_qmp_query(worker, "query-block-jobs", NULL, &value, err));
    for (size_t i = 0; i < compute_json_count(value); i++) {
        struct json_object *job = json_object_array_get_idx(value, i);
        if (strcmp(compute_json_text(job, "device"), name) != 0)
            continue;
        *ret_job =
            (struct compute_qmp_job){.ready = compute_json_flag(job, "ready"),
                                     .is_synced = compute_json_flag(job, "actively-synced"),
                                     .concluded = is_concluded(job),
                                     .pending = strcmp(compute_json_text(job, "status"), "pending") == 0,
                                     .done = compute_json_number(job, "offset"),
                                     .total = compute_json_number(job, "len")};
        (void)atl_copy(ret_job->error, sizeof ret_job->error, compute_json_text(job, "error"));
        return ATL_OK;
    }
    return atl_fail(err, ATL_E_ABSENT, NULL, "the mirror '%s' has ended", name);
}

void compute_qmp_dismiss_job(struct compute_vm_task *worker, const char *name)
{
    /* A concluded job holds nothing but its name. */
    (void)compute_qmp_run(worker, "job-dismiss", COMPUTE_JSON({"id", .text = name}), NULL);
}

const char *compute_qmp_remote_node(struct compute_vm_task *worker, const char *drive)
{
    return atl_arena_format(&worker->arena, REMOTE_NODE "%s", drive);
}

enum atl_code compute_qmp_open_remote(struct compute_vm_task *worker, const char *drive, const char *socket,
                                      struct atl_error *err)
{
    const char *node = compute_qmp_remote_node(worker, drive);
    /* An earlier attempt may have left the node. */
    (void)compute_qmp_run(worker, "blockdev-del", COMPUTE_JSON({"node-name", .text = node}), NULL);
    struct json_object *server = COMPUTE_JSON({"type", .text = "unix"}, {"path", .text = socket});
    return compute_qmp_run(worker, "blockdev-add",
                           COMPUTE_JSON({"driver", .text = "nbd"}, {"node-name", .text = node},
                                        {"server", .json = server}, {"export", .text = drive},
                                        {"discard", .text = "unmap"}),
                           err);
}

void compute_qmp_close_remotes(struct compute_vm_task *worker)
{
    COMPUTE_JSON_AT_EXIT struct json_object *nodes = NULL;
    struct atl_error error = {0};
    if (worker->driver->qmp == NULL || compute_qmp_list_nodes(worker, &nodes, NULL) != ATL_OK)
        return; /* no guest, no connections */
    if (compute_qmp_remove_nodes(worker, nodes, REMOTE_NODE, &error) != ATL_OK)
        atl_task_warn(worker->task, "cannot close the disks of the target node: %s", error.text);
}

/* Cancels the running mirror jobs of a migration and removes the concluded ones. Returns whether any ran. */
static bool cancel_mirrors(struct compute_vm_task *worker)
{
    COMPUTE_JSON_AT_EXIT struct json_object *value = NULL;
    bool running = false;
    if (compute_qmp_query(worker, "query-block-jobs", NULL, &value, NULL) != ATL_OK)
        return false; /* no guest, no mirrors */
    for (size_t i = 0; i < compute_json_count(value); i++) {
        struct json_object *job = json_object_array_get_idx(value, i);
        const char *name = compute_json_text(job, "device");
        if (!atl_text_begins(name, "move-"))
            continue;
        running = running || !is_concluded(job);
        if (is_concluded(job) ||
            compute_qmp_run(
                worker, "block-job-cancel",
                COMPUTE_JSON({"device", .text = name}, {"force", .json = json_object_new_boolean(true)}),
                NULL) != ATL_OK)
            compute_qmp_dismiss_job(worker, name); /* the cancel fails if the job has just ended */
    }
    return running;
}

/* --- the guest --- */

static bool is_in_progress(const char *status)
{
    static const char *const over[] = {"none", "completed", "failed", "cancelled"};
    for (size_t i = 0; i < ATL_COUNT(over); i++)
        if (strcmp(status, over[i]) == 0)
            return false;
    return true;
}

/* Retries the resume, because QEMU on the target may hold the image locks until it exits. */
static enum atl_code resume_source(struct compute_vm_task *worker, struct atl_error *err)
{
    struct atl_wait wait = atl_wait_begin(30 * ATL_SECOND, poll_period);
    for (;;) {
        enum compute_state state = COMPUTE_STOPPED;
        ATL_TRY(worker->driver->state(worker->hypervisor, worker->spec->vmid, &state, err));
        if (state == COMPUTE_RUNNING)
            return ATL_OK;
        if (state == COMPUTE_STOPPED) {
            atl_task_warn(worker->task, "the guest stopped during the migration");
            return ATL_OK;
        }
        enum atl_code code = worker->driver->resume(worker->hypervisor, worker->spec->vmid, err);
        if (!atl_wait_pause(&wait))
            return code;
    }
}

enum atl_code compute_qmp_cancel_migration(struct compute_vm_task *worker, struct atl_error *err)
{
    struct atl_wait wait = atl_wait_begin(10 * ATL_SECOND, poll_period);
    struct compute_qmp_migration state = {.status = "active"};
    enum compute_state guest = COMPUTE_STOPPED;
    ATL_TRY(worker->driver->state(worker->hypervisor, worker->spec->vmid, &guest, err));
    if (guest == COMPUTE_STOPPED || worker->driver->qmp == NULL)
        return ATL_OK;
    enum atl_code code = compute_qmp_read_migration(worker, &state, err);
    if (code == ATL_OK && is_in_progress(state.status))
        code = compute_qmp_run(worker, "migrate_cancel", NULL, err);
    bool mirroring = cancel_mirrors(worker);
    while (code == ATL_OK && (mirroring || is_in_progress(state.status)) && atl_wait_pause(&wait)) {
        mirroring = mirroring && cancel_mirrors(worker);
        code = compute_qmp_read_migration(worker, &state, err);
    }
    if (mirroring)
        atl_task_warn(worker->task, "a mirror job has not ended after its cancellation");
    compute_vm_remove_bitmap_copies(worker);
    (void)compute_qmp_set_capability(worker, "dirty-bitmaps", false, NULL); /* it has nothing left to send */
    return code;
}

enum atl_code compute_qmp_cancel_and_resume(struct compute_vm_task *worker, struct atl_error *err)
{
    ATL_TRY(compute_qmp_cancel_migration(worker, err));
    return worker->driver->qmp != NULL ? resume_source(worker, err) : ATL_OK;
}

void compute_qmp_announce(struct compute_vm_task *worker)
{
    if (compute_qmp_run(worker, "announce-self",
                        COMPUTE_JSON({"initial", .json = json_object_new_int64(50)},
                                     {"max", .json = json_object_new_int64(550)},
                                     {"rounds", .json = json_object_new_int64(5)},
                                     {"step", .json = json_object_new_int64(100)}),
                        NULL) != ATL_OK)
        atl_task_log(worker->task, "cannot announce the guest's MAC addresses to the network");
}

enum atl_code compute_qmp_resume_and_announce(struct compute_vm_task *worker, struct atl_error *err)
{
    ATL_TRY(worker->driver->resume(worker->hypervisor, worker->spec->vmid, err));
    compute_qmp_announce(worker);
    return ATL_OK;
}
