/* VM migration: QMP commands, on both nodes. */
#include <json-c/json.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "io/wait.h"
#include "move/move.h"

static const atl_ns poll_period = 50 * ATL_MS;

static void json_free(struct json_object **json)
{
    json_object_put(*json);
}
#define JSON_FREE_AT_EXIT ATL_CLEANUP(json_free)

static const char *text_of(struct json_object *json, const char *name)
{
    struct json_object *value = NULL;
    return json_object_object_get_ex(json, name, &value) ? json_object_get_string(value) : "";
}

static uint64_t number_of(struct json_object *json, const char *name)
{
    struct json_object *value = NULL;
    return json_object_object_get_ex(json, name, &value) ? (uint64_t)json_object_get_int64(value) : 0;
}

static struct json_object *object_of(struct json_object *json, const char *name)
{
    struct json_object *value = NULL;
    return json != NULL && json_object_object_get_ex(json, name, &value) ? value : NULL;
}

/* *ret_json owns the whole answer; *ret_value is its "return" member. */
static enum atl_code run_qmp_command(struct compute_vm_task *worker, const char *command,
                                     const char *arguments, struct json_object **ret_json,
                                     struct json_object **ret_value, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *text =
        arguments != NULL ? atl_format("{\"execute\":\"%s\",\"arguments\":%s}", command, arguments)
                          : atl_format("{\"execute\":\"%s\"}", command);
    ATL_FREE_AT_EXIT char *answer = NULL;
    enum atl_code code = worker->driver->qmp(worker->hypervisor, worker->spec->vmid, text, &answer, err);
    if (code != ATL_OK)
        return code;
    *ret_json = json_tokener_parse(answer);
    *ret_value = object_of(*ret_json, "return");
    if (*ret_value != NULL)
        return ATL_OK;
    struct json_object *error = object_of(*ret_json, "error");
    return atl_fail(err, ATL_E_IO, NULL, "QEMU rejected %s: %s", command,
                    error != NULL ? text_of(error, "desc") : "no reason given");
}

enum atl_code compute_move_command(struct compute_vm_task *worker, const char *command, const char *arguments,
                                   struct atl_error *err)
{
    JSON_FREE_AT_EXIT struct json_object *json = NULL;
    struct json_object *value = NULL;
    return run_qmp_command(worker, command, arguments, &json, &value, err);
}

enum atl_code compute_move_query(struct compute_vm_task *worker, const char *command, const char *arguments,
                                 struct json_object **ret_value, struct atl_error *err)
{
    JSON_FREE_AT_EXIT struct json_object *json = NULL;
    struct json_object *value = NULL;
    enum atl_code code = run_qmp_command(worker, command, arguments, &json, &value, err);
    if (code == ATL_OK)
        *ret_value = json_object_get(value);
    return code;
}

enum atl_code compute_move_capability(struct compute_vm_task *worker, const char *name, bool on,
                                      struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *arguments =
        atl_format("{\"capabilities\":[{\"capability\":\"%s\",\"state\":%s}]}", name, on ? "true" : "false");
    return compute_move_command(worker, "migrate-set-capabilities", arguments, err);
}

enum atl_code compute_move_state(struct compute_vm_task *worker, struct compute_move_state *ret_state,
                                 struct atl_error *err)
{
    JSON_FREE_AT_EXIT struct json_object *json = NULL;
    struct json_object *value = NULL;
    enum atl_code code = run_qmp_command(worker, "query-migrate", NULL, &json, &value, err);
    if (code != ATL_OK)
        return code;
    const char *status = text_of(value, "status");
    *ret_state = (struct compute_move_state){.downtime_ms = number_of(value, "downtime")};
    (void)atl_copy(ret_state->status, sizeof ret_state->status, status[0] != '\0' ? status : "none");
    (void)atl_copy(ret_state->error, sizeof ret_state->error, text_of(value, "error-desc"));
    struct json_object *ram = object_of(value, "ram");
    struct json_object *rate = object_of(ram, "mbps");
    if (ram == NULL)
        return ATL_OK;
    ret_state->total = number_of(ram, "total");
    ret_state->transferred = number_of(ram, "transferred");
    ret_state->remaining = number_of(ram, "remaining");
    ret_state->rounds = number_of(ram, "dirty-sync-count");
    ret_state->bytes_s = rate != NULL ? (uint64_t)(json_object_get_double(rate) * 125000.0) : 0;
    return ATL_OK;
}

enum atl_code compute_move_status(struct compute_vm_task *worker, char status[24], struct atl_error *err)
{
    JSON_FREE_AT_EXIT struct json_object *json = NULL;
    struct json_object *value = NULL;
    enum atl_code code = run_qmp_command(worker, "query-status", NULL, &json, &value, err);
    if (code == ATL_OK)
        (void)atl_copy(status, 24, text_of(value, "status"));
    return code;
}

/* --- disks --- */

/* "/machine/peripheral/ua-virtio0/virtio-backend" is virtio0, not virtio01. */
static bool is_drive(const char *qdev, const char *drive)
{
    char alias[24];
    (void)snprintf(alias, sizeof alias, "ua-%.16s", drive);
    const char *at = strstr(qdev, alias);
    return at != NULL && strspn(at + strlen(alias), "0123456789") == 0;
}

enum atl_code compute_move_block_name(struct compute_vm_task *worker, const char *drive,
                                      const char **ret_name, struct atl_error *err)
{
    JSON_FREE_AT_EXIT struct json_object *json = NULL;
    struct json_object *value = NULL;
    enum atl_code code = run_qmp_command(worker, "query-block", NULL, &json, &value, err);
    if (code != ATL_OK)
        return code;
    for (size_t i = 0; i < json_object_array_length(value); i++) {
        struct json_object *block = json_object_array_get_idx(value, i);
        struct json_object *inserted = object_of(block, "inserted");
        if (inserted == NULL || !is_drive(text_of(block, "qdev"), drive))
            continue;
        *ret_name = atl_arena_strdup(&worker->arena, text_of(inserted, "node-name"));
        return ATL_OK;
    }
    return atl_fail(err, ATL_E_ABSENT, drive, "QEMU has no disk %s", drive);
}

static bool is_concluded(struct json_object *job)
{
    return strcmp(text_of(job, "status"), "concluded") == 0;
}

enum atl_code compute_move_job(struct compute_vm_task *worker, const char *name,
                               struct compute_move_job *ret_job, struct atl_error *err)
{
    JSON_FREE_AT_EXIT struct json_object *json = NULL;
    struct json_object *value = NULL;
    enum atl_code code = run_qmp_command(worker, "query-block-jobs", NULL, &json, &value, err);
    if (code != ATL_OK)
        return code;
    for (size_t i = 0; i < json_object_array_length(value); i++) {
        struct json_object *job = json_object_array_get_idx(value, i);
        if (strcmp(text_of(job, "device"), name) != 0)
            continue;
        *ret_job = (struct compute_move_job){.ready = strcmp(text_of(job, "ready"), "true") == 0,
                                             .concluded = is_concluded(job),
                                             .done = number_of(job, "offset"),
                                             .total = number_of(job, "len")};
        (void)atl_copy(ret_job->error, sizeof ret_job->error, text_of(job, "error"));
        return ATL_OK;
    }
    return atl_fail(err, ATL_E_ABSENT, NULL, "the mirror '%s' has ended", name);
}

void compute_move_dismiss_mirror(struct compute_vm_task *worker, const char *name)
{
    ATL_FREE_AT_EXIT char *arguments = atl_format("{\"id\":\"%s\"}", name);
    enum atl_code code = compute_move_command(worker, "job-dismiss", arguments, NULL);
    (void)code; /* a concluded job holds nothing but its name */
}

/* Cancels the running mirror jobs of a migration and removes the concluded ones. Returns whether any ran. */
static bool cancel_mirrors(struct compute_vm_task *worker)
{
    JSON_FREE_AT_EXIT struct json_object *json = NULL;
    struct json_object *value = NULL;
    bool running = false;
    if (run_qmp_command(worker, "query-block-jobs", NULL, &json, &value, NULL) != ATL_OK)
        return false; /* no guest, no mirrors */
    for (size_t i = 0; i < json_object_array_length(value); i++) {
        struct json_object *job = json_object_array_get_idx(value, i);
        const char *name = text_of(job, "device");
        if (strncmp(name, "move-", 5) != 0)
            continue;
        ATL_FREE_AT_EXIT char *arguments = atl_format("{\"device\":\"%s\",\"force\":true}", name);
        running = running || !is_concluded(job);
        if (is_concluded(job) || compute_move_command(worker, "block-job-cancel", arguments, NULL) != ATL_OK)
            compute_move_dismiss_mirror(worker, name); /* the cancel fails if the job has just ended */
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
        enum atl_code code = worker->driver->state(worker->hypervisor, worker->spec->vmid, &state, err);
        if (code != ATL_OK || state == COMPUTE_RUNNING)
            return code;
        if (state == COMPUTE_STOPPED) {
            atl_task_warn(worker->task, "the guest stopped during the migration");
            return ATL_OK;
        }
        code = worker->driver->resume(worker->hypervisor, worker->spec->vmid, err);
        if (!atl_wait_pause(&wait))
            return code;
    }
}

enum atl_code compute_move_cancel(struct compute_vm_task *worker, struct atl_error *err)
{
    struct atl_wait wait = atl_wait_begin(10 * ATL_SECOND, poll_period);
    struct compute_move_state state = {.status = "active"};
    enum compute_state guest = COMPUTE_STOPPED;
    enum atl_code code = worker->driver->state(worker->hypervisor, worker->spec->vmid, &guest, err);
    if (code != ATL_OK || guest == COMPUTE_STOPPED || worker->driver->qmp == NULL)
        return code;
    code = compute_move_state(worker, &state, err);
    if (code == ATL_OK && is_in_progress(state.status))
        code = compute_move_command(worker, "migrate_cancel", NULL, err);
    bool mirroring = cancel_mirrors(worker);
    while (code == ATL_OK && (mirroring || is_in_progress(state.status)) && atl_wait_pause(&wait)) {
        mirroring = mirroring && cancel_mirrors(worker);
        code = compute_move_state(worker, &state, err);
    }
    if (mirroring)
        atl_task_warn(worker->task, "a mirror job has not ended after its cancellation");
    compute_move_remove_bitmap_copies(worker);
    (void)!compute_move_capability(worker, "dirty-bitmaps", false, NULL); /* it has nothing left to send */
    return code;
}

enum atl_code compute_move_cancel_and_resume(struct compute_vm_task *worker, struct atl_error *err)
{
    enum atl_code code = compute_move_cancel(worker, err);
    return code == ATL_OK && worker->driver->qmp != NULL ? resume_source(worker, err) : code;
}

enum atl_code compute_move_resume_target(struct compute_vm_task *worker, struct atl_error *err)
{
    enum atl_code code = worker->driver->resume(worker->hypervisor, worker->spec->vmid, err);
    if (code == ATL_OK && /* optional: switches learn the new location sooner */
        compute_move_command(worker, "announce-self",
                             "{\"initial\":50,\"max\":550,\"rounds\":5,\"step\":100}", NULL) != ATL_OK)
        atl_task_log(worker->task, "cannot announce the guest's MAC addresses to the network");
    return code;
}
