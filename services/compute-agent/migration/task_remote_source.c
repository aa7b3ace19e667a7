/*
 * Moving a guest to another cluster: the worker on the source. It locks the guest before it tells the target
 * about it. It unlocks the guest, and continues a running VM, only if it knows that the target will never
 * have the guest.
 */
#include <json-c/json.h>
#include <string.h>

#include "atoll/qemu/v1/migrate.msg.h"
#include "atoll/remote/v1/remote.pb-c.h"
#include "atoll/storage/v1/volume.msg.h"
#include "ct/task.h"
#include "guest/crash.h"
#include "guest/firewall.h"
#include "guest/task_bin.h"
#include "migration/module.h"
#include "migration/remote.h"
#include "migration/task_vm_source.h"
#include "pure/codec/guest_identity.h"
#include "pure/storage/storage_map.h"
#include "pure/storage/volid.h"
#include "rest/peer.h"
#include "task/undone.h"
#include "task/wait.h"
#include "tree/txn.h"
#include "vm/task.h"

constexpr int DEFAULT_PORT = 8006;

static const atl_ns target_within = 600 * ATL_SECOND; /* the target's task may wait in its queue */
static const atl_ns unreachable_within = 30 * ATL_SECOND;

struct source {
    struct compute_guest_task *task;
    const Atoll__Remote__V1__Outgoing *spec;
    struct compute_remote_guest guest;
    struct atl_peer *peer;
    uint32_t target_vmid;
    const char *path; /* of `incoming` on the target */
    const char *upid; /* the target's task; NULL: unknown */
    bool may_arrive;  /* the target may have everything that it needs */
    bool is_live;
    const char **storages; /* the target storage of each volume */
    const char **volumes;  /* the parameter `volume` for each */
};

static void source_done(struct source *source)
{
    atl_peer_free(&source->peer);
}
#define SOURCE_AT_EXIT ATL_CLEANUP(source_done)

/* --- the guest here --- */

static enum atl_code parse_file(const struct source *source, struct compute_remote_guest *ret_guest,
                                struct atl_error *err)
{
    const struct compute_guest_task *task = source->task;
    return compute_remote_read(task->kind, atl_arena_strndup(task->arena, task->file.bytes, task->file.size),
                               task->arena, ret_guest, err);
}

static enum atl_code write_lock(struct source *source, const char *lock, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    compute_remote_write(&source->guest, lock, &text);
    return compute_guest_write_file(source->task, &text, err);
}

static enum atl_code describe_volume(struct source *source, size_t index, struct atl_error *err)
{
    struct compute_guest_task *task = source->task;
    const struct compute_remote_volume *volume = &source->guest.volumes[index];
    auto request = pb_storage_path_request();
    const ProtobufCMessage *output = NULL;
    pb_storage_path_request_set_volid(&request, volume->volid);
    ATL_TRY(atl_task_call(task->task, &atl_rpc_storage_v1_Volumes_Path, &request.base, 0, task->arena,
                          &output, err));

    const Atoll__Storage__V1__VolumeInfo *info = (const void *)output;
    if (info->parent != NULL)
        return atl_fail(err, ATL_E_STATE, volume->name,
                        "%s: '%s' is a linked clone; move the volume to make it a full copy first",
                        volume->name, volume->volid);
    if (info->vmid != task->vmid)
        return atl_fail(err, ATL_E_STATE, volume->name, "%s: this guest does not own '%s'", volume->name,
                        volume->volid);

    const char *storage = atl_arena_strndup(task->arena, volume->volid, strcspn(volume->volid, ":"));
    source->storages[index] = atl_storage_map(source->spec->target->storage, storage, task->arena);
    source->volumes[index] =
        atl_arena_format(task->arena, "storage=%s,format=%s,size=%" PRIu64 ",used=%" PRIu64,
                         source->storages[index], info->format, info->size_bytes, info->used_bytes);
    return ATL_OK;
}

/*
 * Checks that the guest can move, and describes its volumes. source->task must have the file. Changes
 * nothing.
 */
static enum atl_code check_guest(struct source *source, struct atl_error *err)
{
    struct compute_guest_task *task = source->task;
    enum atl_code code = parse_file(source, &source->guest, err);
    if (code == ATL_OK)
        code = compute_guest_check_unlocked(task->kind, compute_remote_lock(&source->guest), err);
    source->storages = atl_arena_array(task->arena, const char *, source->guest.volume_count + 1);
    source->volumes = atl_arena_array(task->arena, const char *, source->guest.volume_count + 1);
    for (size_t i = 0; code == ATL_OK && i < source->guest.volume_count; i++)
        code = describe_volume(source, i, err);
    return code;
}

/* --- the target --- */

/* Connects to the target. This checks the certificate and the token before a container is shut down. */
static enum atl_code connect_target(struct source *source, struct atl_error *err)
{
    struct compute_guest_task *task = source->task;
    const Atoll__Remote__V1__Target *target = source->spec->target;
    const Atoll__Remote__V1__Endpoint *endpoint = target->endpoint;
    bool is_ipv6 = strchr(endpoint->host, ':') != NULL;
    source->peer =
        atl_peer_new(atl_arena_format(task->arena, "%s%s%s:%" PRIu32, is_ipv6 ? "[" : "", endpoint->host,
                                      is_ipv6 ? "]" : "", endpoint->has_port ? endpoint->port : DEFAULT_PORT),
                     endpoint->fingerprint);
    atl_peer_authorize(source->peer, endpoint->apitoken);
    source->target_vmid = target->has_vmid ? target->vmid : task->vmid;
    source->path = atl_arena_format(task->arena, "/nodes/localhost/%s/%" PRIu32 "/incoming",
                                    task->kind == &compute_vm_kind ? "qemu" : "lxc", source->target_vmid);

    struct json_object *data = NULL;
    atl_peer_param(source->peer, "vmid", atl_arena_format(task->arena, "%" PRIu32, source->target_vmid));
    enum atl_code code = atl_peer_get(source->peer, "/cluster/nextid", &data, err);
    json_object_put(data);
    return code;
}

static enum atl_code add_firewall(struct source *source, struct atl_error *err)
{
    char *firewall = NULL;
    bool is_idle = false;
    ATL_TRY(compute_guest_read_firewall(source->task, &firewall, err));
    if (firewall == NULL)
        return ATL_OK;
    ATL_TRY(compute_firewall_is_idle(source->task, firewall, &is_idle, err));
    atl_peer_param(source->peer, "firewall", firewall);
    if (is_idle)
        atl_peer_param(source->peer, "unfiltered", "1");
    return ATL_OK;
}

static enum atl_code start_target(struct source *source, bool start, struct atl_error *err)
{
    struct atl_arena *arena = source->task->arena;
    struct compute_remote_guest copy;
    ATL_TRY(parse_file(source, &copy, err));
    ATL_TRY(add_firewall(source, err));
    for (char ***bridge = compute_remote_bridges(&copy); *bridge != NULL; bridge++)
        **bridge = atl_arena_strdup(arena, atl_storage_map(source->spec->target->bridge, **bridge, arena));

    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    compute_remote_write(&copy, NULL, &text);
    atl_peer_param(source->peer, "config",
                   atl_guest_identity_write(text.data ?: "", compute_guest_identity(source->task),
                                            source->target_vmid, arena));
    for (size_t i = 0; i < source->guest.volume_count; i++)
        atl_peer_param(source->peer, "volume", source->volumes[i]);
    atl_peer_param(source->peer, "ipv6", strchr(atl_peer_address(source->peer), ':') != NULL ? "1" : "0");
    atl_peer_param(source->peer, "start", start ? "1" : "0");
    if (source->is_live)
        atl_peer_param(source->peer, "online", "1");

    struct json_object *data = NULL;
    enum atl_code code = atl_peer_post(source->peer, source->path, &data, err);

    /* Without volumes, this request alone creates the guest, even if its answer is lost. */
    source->may_arrive = !source->is_live && source->guest.volume_count == 0 && code != ATL_E_STATE;
    if (code != ATL_OK)
        return code;

    source->upid = atl_arena_strdup(arena, json_object_get_string(data));
    json_object_put(data);
    atl_task_log(source->task->task, "the target runs the task %s", source->upid);
    return ATL_OK;
}

/*
 * Asks the target for its state once. Sets *ret_reached if it waits for this volume, or if it has the whole
 * guest.
 */
static enum atl_code poll_target(struct source *source, size_t index, struct atl_stream_offer *offer,
                                 bool *ret_reached, struct atl_error *err)
{
    struct json_object *data = NULL;
    atl_peer_param(source->peer, "upid", source->upid);
    ATL_TRY(atl_peer_get(source->peer, source->path, &data, err));

    const char *result = atl_peer_text(data, "exitstatus");
    const char *text = atl_peer_text(data, "offer");
    size_t offered = 0;
    enum atl_code code = ATL_OK;
    if (result == NULL) {
        *ret_reached =
            text != NULL && compute_remote_offer_from_text(text, &offered, offer) && offered == index;
    } else if (json_object_get_boolean(json_object_object_get(data, "complete"))) {
        *ret_reached = true;
        if (atl_outcome_from_text(result) != ATL_OUTCOME_OK)
            atl_task_warn_undone(source->task->task, "the task on the target ended with: %s", result);
    } else {
        source->may_arrive = false;
        code = atl_fail(err, ATL_E_IO, NULL, "the target failed: %s", result);
    }
    json_object_put(data);
    return code;
}

/* Polls the target until it has reached this volume. Tolerates a restart of the target's gateway or agent. */
static enum atl_code wait_for_target(struct source *source, size_t index, struct atl_stream_offer *offer,
                                     struct atl_error *err)
{
    struct atl_wait wait = atl_task_wait(source->task->task, target_within, 100 * ATL_MS);
    atl_ns answered = atl_clock_monotonic();
    for (bool reached = false; !reached;) {
        if (atl_task_stopped(source->task->task))
            return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
        enum atl_code code = poll_target(source, index, offer, &reached, err);
        atl_ns now = atl_clock_monotonic();
        if (code == ATL_E_IO || (code != ATL_OK && now - answered > unreachable_within))
            return code;
        if (code == ATL_OK)
            answered = now;
        if (!atl_wait_pause(&wait) && !reached && !atl_task_stopped(source->task->task))
            return atl_fail(err, ATL_E_DEADLINE, NULL, "the task on the target makes no progress");
    }
    return ATL_OK;
}

static enum atl_code send_volume(struct source *source, size_t index, struct atl_error *err)
{
    struct compute_guest_task *task = source->task;
    struct atl_stream_offer offer = {0};
    ATL_TRY(wait_for_target(source, index, &offer, err));
    (void)atl_copy(offer.address, sizeof offer.address, atl_peer_address(source->peer));

    auto request = pb_storage_send_request();
    const ProtobufCMessage *output = NULL;
    pb_storage_send_request_set_volid(&request, source->guest.volumes[index].volid);
    pb_storage_send_request_set_bwlimit_kib_s(&request, source->spec->limit_kib_s);
    request.offer = atl_stream_offer_pack(&offer, task->arena);
    source->may_arrive = index + 1 == source->guest.volume_count;
    ATL_TRY(atl_task_call(task->task, &atl_rpc_storage_v1_Volumes_Send, &request.base, 0, task->arena,
                          &output, err));
    return compute_remote_wait_copy(task, &source->guest, index,
                                    ((const Atoll__Storage__V1__SendReply *)output)->job, err);
}

/* --- a stopped guest --- */

static enum atl_code copy_guest(struct source *source, bool start, struct atl_error *err)
{
    struct atl_stream_offer unused;
    enum atl_code code = start_target(source, start, err);
    for (size_t i = 0; code == ATL_OK && i < source->guest.volume_count; i++)
        code = send_volume(source, i, err);
    if (!source->may_arrive || source->upid == NULL)
        return code;

    /* The last copy may have arrived although it failed here, so only the target knows the result. */
    struct atl_error result = {0};
    if (wait_for_target(source, source->guest.volume_count, &unused, &result) == ATL_OK)
        return ATL_OK;
    return code != ATL_OK ? code : atl_fail(err, result.code, NULL, "%s", result.text);
}

static enum atl_code remove_guest(struct source *source, struct atl_error *err)
{
    for (size_t i = 0; i < source->guest.volume_count; i++)
        (void)compute_guest_free_volumes(source->task, &source->guest.volumes[i].volid, 1); /* it warns */
    return compute_guest_retire(source->task, false, compute_bin_describe_former(source->task, false), err);
}

static enum atl_code finish_move(struct source *source, struct atl_error *err)
{
    atl_task_log(source->task->task, "the target has the guest, with the id %" PRIu32, source->target_vmid);
    if (source->spec->target->remove)
        return remove_guest(source, err);
    atl_task_log(source->task->task, "the guest stays here with the lock 'migrate'");
    return ATL_OK;
}

static void warn_unknown_result(struct atl_task *task)
{
    atl_task_warn(task,
                  "the target may have the guest, so it stays locked here; look there before you unlock it");
}

/* Moves a guest that is stopped and locked. After a failure, it stays locked if source->may_arrive is set. */
static enum atl_code move_guest(struct source *source, bool start, struct atl_error *err)
{
    struct atl_task *task = source->task->task;
    struct atl_error error = {0};
    enum atl_code code = copy_guest(source, start, err);
    if (code != ATL_OK && source->may_arrive)
        warn_unknown_result(task);
    else if (code != ATL_OK && write_lock(source, NULL, &error) != ATL_OK)
        atl_task_warn(task, "cannot remove the lock 'migrate': %s", error.text);
    return code == ATL_OK ? finish_move(source, err) : code;
}

/* --- a running VM --- */

static void add_rename(struct compute_move_source *move, const char *from, const char *to)
{
    struct atl_arena *arena = &move->worker.arena;
    auto rename = pb_qemu_rename_new(arena);
    pb_qemu_rename_copy_from(rename, arena, from);
    pb_qemu_rename_copy_to(rename, arena, to);
    move->renames[move->rename_count++] = rename;
}

/*
 * Lists the names that change on the target: the bridges, and the domain and its tap devices, whose names
 * contain the guest's id.
 */
static void list_renames(const struct source *source, struct compute_move_source *move)
{
    const Atoll__Qemu__V1__Config *config = move->worker.file.main->config;
    struct atl_arena *arena = &move->worker.arena;
    char from[COMPUTE_DOMAIN_NAME_MAX];
    char to[COMPUTE_DOMAIN_NAME_MAX];
    move->renames = atl_arena_array(arena, Atoll__Qemu__V1__Rename *, 2 * config->n_net + 1);
    compute_domain_name(source->task->vmid, from);
    compute_domain_name(source->target_vmid, to);
    add_rename(move, from, to);
    for (size_t i = 0; i < config->n_net; i++) {
        const Atoll__Qemu__V1__Net *net = config->net[i]->value;
        if (net == NULL || net->bridge == NULL)
            continue;
        compute_tap_name(source->task->vmid, config->net[i]->index, from);
        compute_tap_name(source->target_vmid, config->net[i]->index, to);
        add_rename(move, from, to);
        add_rename(move, net->bridge, atl_storage_map(source->spec->target->bridge, net->bridge, arena));
    }
}

static enum atl_code send_live(struct source *source, struct compute_move_source *move, struct atl_error *err)
{
    struct atl_task *task = source->task->task;
    ATL_TRY(start_target(source, false, err));
    ATL_TRY(wait_for_target(source, 0, &move->offer, err));
    (void)atl_copy(move->offer.address, sizeof move->offer.address, atl_peer_address(source->peer));
    list_renames(source, move);
    ATL_TRY(compute_move_source_send(move, err));
    compute_crash_at_step(task, "vm-source-sent");

    enum atl_code code = atl_task_write_note(task, "committing", "1\n", err);
    source->may_arrive = code == ATL_OK;
    return code == ATL_OK ? compute_move_source_hand_over(move, err) : code;
}

static enum atl_code move_live(struct source *source, struct compute_move_source *move, struct atl_error *err)
{
    struct compute_vm_task *worker = &move->worker;
    struct atl_stream_offer unused;
    const struct atl_file checked = worker->guest.file;
    source->is_live = true;

    enum atl_code code = compute_move_source_lock(move, err);
    if (code == ATL_OK && (checked.size != worker->guest.file.size ||
                           memcmp(checked.bytes, worker->guest.file.bytes, checked.size) != 0))
        code = atl_fail(err, ATL_E_CONFLICT, NULL,
                        "the guest's configuration changed during the checks; try again");
    if (code == ATL_OK)
        code = send_live(source, move, err);
    if (code != ATL_OK)
        compute_move_source_disconnect(move);
    if (code != ATL_OK && source->may_arrive && wait_for_target(source, SIZE_MAX, &unused, NULL) == ATL_OK)
        code = ATL_OK;
    if (code != ATL_OK && source->may_arrive)
        warn_unknown_result(worker->task);
    if (code != ATL_OK)
        return move->locked && !source->may_arrive ? compute_move_source_roll_back(move, code, err) : code;

    code = compute_move_retry(worker, compute_vm_kill_qemu, COMPUTE_MOVE_RETRY_TIME, err);
    compute_vm_remove_run_dir(worker);
    return code == ATL_OK ? finish_move(source, err) : code;
}

/* Recovers after a live move was killed. The target cannot have the guest unless the worker sent "commit". */
static enum atl_code recover_live(struct compute_vm_task *worker, struct atl_error *err)
{
    const char *upid = worker->spec->upid;
    atl_task_log(worker->task, "the migration %s was interrupted", upid);
    if (atl_task_read_note(worker->task, upid, "committing", &worker->arena)[0] != '\0') {
        warn_unknown_result(worker->task);
        return ATL_OK;
    }
    if (atl_task_read_note(worker->task, upid, "live", &worker->arena)[0] == '\0')
        return ATL_OK;

    bool was_running = atl_task_read_note(worker->task, upid, "running", &worker->arena)[0] != '\0';
    enum atl_code code =
        was_running ? compute_qmp_cancel_and_resume(worker, err) : compute_qmp_cancel_migration(worker, err);
    compute_qmp_close_remotes(worker);
    return code == ATL_OK ? compute_move_unlock(worker, err) : code;
}

/* --- the tasks --- */

enum atl_code compute_vm_task_remote(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_MOVE_SOURCE_AT_EXIT struct compute_move_source move = {0};
    struct compute_vm_task *worker = &move.worker;
    enum atl_code code = compute_vm_task_init(worker, task, err);
    if (worker->spec != NULL && worker->spec->upid != NULL)
        return compute_move_retry(worker, recover_live, COMPUTE_MOVE_FOREVER, err);
    if (code != ATL_OK)
        return code;

    atl_assert(worker->spec != NULL);
    SOURCE_AT_EXIT struct source source = {.task = &worker->guest, .spec = worker->spec->outgoing};
    enum compute_state state = COMPUTE_STOPPED;
    code = connect_target(&source, err);
    if (code == ATL_OK)
        code = compute_vm_lock_guest(worker, err);
    if (code == ATL_OK)
        code = worker->driver->state(worker->hypervisor, worker->spec->vmid, &state, err);

    bool is_live = state != COMPUTE_STOPPED;
    if (code == ATL_OK && is_live && (worker->spec->move == NULL || !worker->spec->move->online))
        code = atl_fail(err, ATL_E_STATE, "online",
                        ATL_CODED("vm-migrate-running", "can't migrate running VM without --online"));
    if (code == ATL_OK)
        code = check_guest(&source, err);
    if (code == ATL_OK)
        code = is_live ? atl_task_write_note(task, "live", "1\n", err) : write_lock(&source, "migrate", err);
    compute_guest_release_lock(&worker->guest);
    if (code != ATL_OK)
        return code;
    return is_live ? move_live(&source, &move, err) : move_guest(&source, false, err);
}

static void restart_container(struct compute_ct_task *worker)
{
    struct atl_error error = {0};
    worker->to_the_end = true;
    if (compute_ct_read_config(worker, &error) != ATL_OK || compute_ct_start_guest(worker, &error) != ATL_OK)
        atl_task_warn(worker->task, "cannot start the container again: %s", error.text);
}

enum atl_code compute_ct_task_remote(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    ATL_TRY(compute_ct_task_init(&worker, task, err));
    SOURCE_AT_EXIT struct source source = {.task = &worker.guest, .spec = worker.spec->outgoing};
    struct compute_ct_run run;
    bool was_running = worker.driver->running(&worker.host, worker.vmid, &run);
    if (was_running && !source.spec->restart)
        return atl_fail(err, ATL_E_STATE, "restart", "CT %" PRIu32 " is running; add --restart 1",
                        worker.vmid);

    ATL_TRY(connect_target(&source, err));
    ATL_TRY(compute_ct_read_config(&worker, err));
    ATL_TRY(check_guest(&source, err));
    if (was_running)
        ATL_TRY(compute_ct_halt_guest(&worker, true, err));

    enum atl_code code = write_lock(&source, "migrate", err);
    if (code == ATL_OK)
        code = move_guest(&source, was_running, err);
    if (code != ATL_OK && was_running && !source.may_arrive)
        restart_container(&worker);
    return code;
}
