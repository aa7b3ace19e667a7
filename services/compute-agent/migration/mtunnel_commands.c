/* Runs and answers the commands of a tunnel. */
#include <string.h>
#include <sys/socket.h>

#include "atoll/remote/v1/tunnel.atl.h"
#include "atoll/remote/v1/tunnel.msg.h"
#include "atoll/storage/v1/volume.msg.h"
#include "core/guest/cleanup.h"
#include "core/migration/arrival.h"
#include "ct/task.h"
#include "guest/firewall.h"
#include "guest/task_volumes.h"
#include "migration/mtunnel.h"
#include "pure/codec/json_write.h"
#include "pure/config/firewall_path.h"
#include "tree/txn.h"

constexpr int QUERY_S = 5;
constexpr int RESTART_S = 8;
constexpr int FIREWALL_BYTES_MAX = 256 << 10;

/* One command. */
struct turn {
    struct compute_mtunnel *tunnel;
    struct atl_task *task;
    struct atl_arena *arena;
    struct compute_control_command command;
    const char *results; /* members of the answer, each after a comma */
};

static enum atl_code send_answer(const struct compute_mtunnel *tunnel, const char *line,
                                 struct atl_error *err)
{
    if (send(tunnel->control, line, strlen(line), MSG_NOSIGNAL) != (ssize_t)strlen(line))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the connection to the source has broken");
    return ATL_OK;
}

/* Waits a little for a service that restarts. The source waits at least 10 s. */
static enum atl_code call_service(const struct turn *turn, const struct atl_rpc *rpc,
                                  const ProtobufCMessage *input, void *ret_output, struct atl_error *err)
{
    const struct atl_task_call call = {.rpc = rpc, .input = input, .patience = RESTART_S * ATL_SECOND};
    return atl_task_call_at(turn->task, &call, turn->arena, (const ProtobufCMessage **)ret_output, err);
}

static enum atl_code admit_command(const struct turn *turn, const Atoll__Remote__V1__AdmitReply **ret_reply,
                                   struct atl_error *err)
{
    auto request = pb_remote_admit_request();
    pb_remote_admit_request_set_upid(&request, atl_task_upid(turn->task));
    request.storage = turn->command.storages;
    request.n_storage = turn->command.storage_count;
    request.config = turn->command.conf;
    request.volume = turn->tunnel->volumes;
    request.n_volume = turn->tunnel->volume_count;
    return call_service(turn, &atl_rpc_remote_v1_Tunnels_Admit, &request.base, ret_reply, err);
}

static const char *socket_name(const struct turn *turn, bool for_disks)
{
    return compute_control_socket(turn->tunnel->guest.kind, turn->tunnel->guest.vmid, for_disks, turn->arena);
}

static enum atl_code choose_limit(struct turn *turn, struct atl_error *err)
{
    const Atoll__Remote__V1__AdmitReply *admitted = NULL;
    ATL_TRY(admit_command(turn, &admitted, err));
    uint64_t limit = compute_control_lower_limit(turn->command.limit_kib_s, admitted->limit_kib_s);
    for (size_t i = 0; i < turn->command.storage_count; i++) {
        auto request = pb_storage_check_request();
        const Atoll__Storage__V1__CheckReply *storage = NULL;
        request.storage = turn->command.storages[i];
        ATL_TRY(call_service(turn, &atl_rpc_storage_v1_Volumes_Check, &request.base, &storage, err));
        limit = compute_control_lower_limit(limit, (storage->migration_bytes_s + 1023) / 1024);
    }
    turn->results =
        limit > 0 ? atl_json_format(turn->arena, ",'bwlimit':%" PRIu64, limit) : ",\"bwlimit\":null";
    return ATL_OK;
}

static enum atl_code give_ticket(struct turn *turn, struct atl_error *err)
{
    const struct compute_mtunnel *tunnel = turn->tunnel;
    const bool for_disks =
        tunnel->import.block != NULL && strcmp(turn->command.path, socket_name(turn, true)) == 0;
    if (!for_disks && strcmp(turn->command.path, socket_name(turn, false)) != 0)
        return atl_fail(err, ATL_E_DENIED, "path", "'%.200s' is not a socket of this tunnel",
                        turn->command.path);
    turn->results = atl_json_format(turn->arena, ",'ticket':'%s'",
                                    for_disks ? tunnel->spec->disk_ticket : tunnel->spec->control_ticket);
    return ATL_OK;
}

/* Volumes come first, then the settings, then `unlock`. */
static enum atl_code check_order(const struct turn *turn, bool has_config, struct atl_error *err)
{
    const struct compute_mtunnel *tunnel = turn->tunnel;
    if (tunnel->import.is_open)
        return atl_fail(err, ATL_E_STATE, NULL, "the import of '%s' is not complete", tunnel->import.name);
    if (has_config != (tunnel->config.length > 0))
        return atl_fail(err, ATL_E_STATE, NULL, "the command must come %s 'config'",
                        has_config ? "after" : "before");
    return ATL_OK;
}

static enum atl_code begin_import(struct turn *turn, struct atl_error *err)
{
    struct compute_mtunnel *tunnel = turn->tunnel;
    const struct compute_control_command *command = &turn->command;
    const Atoll__Remote__V1__AdmitReply *admitted = NULL;
    const Atoll__Remote__V1__ImportReply *started = NULL;
    ATL_TRY(check_order(turn, false, err));
    if (tunnel->volume_count == COMPUTE_MTUNNEL_VOLUMES_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "a guest can have at most %d volumes",
                        COMPUTE_MTUNNEL_VOLUMES_MAX);
    ATL_TRY(admit_command(turn, &admitted, err));
    /* The clean-up spares all volumes of a storage that could not be read when the tunnel was opened. */
    if (compute_cleanup_keeps(tunnel->guest.keep, tunnel->guest.keep_count,
                              atl_arena_format(turn->arena, "%s:", command->storages[0])))
        return atl_fail(err, ATL_E_UNAVAILABLE, "storage",
                        "'%s' could not be read when the move began; try again", command->storages[0]);

    auto request = pb_remote_import_request();
    request.storage = command->storages[0];
    request.vmid = tunnel->guest.vmid;
    request.is_container = tunnel->guest.kind == &compute_ct_kind;
    request.volname = command->volname;
    request.format = command->format;
    request.export_formats = command->export_formats;
    request.snapshot = command->snapshot;
    pb_remote_import_request_set_with_snapshots(&request, command->with_snapshots);
    pb_remote_import_request_set_allow_rename(&request, command->allow_rename);
    pb_remote_import_request_set_any_owner(&request, admitted->may_modify_host);
    ATL_TRY(call_service(turn, &atl_rpc_remote_v1_TunnelVolumes_Import, &request.base, &started, err));
    ATL_TRY(compute_mtunnel_import_begin(tunnel, started, err));
    (void)atl_copy(tunnel->import.name, sizeof tunnel->import.name, command->volname);
    tunnel->import.has_snapshots = command->with_snapshots;
    atl_task_log(turn->task, "%s: receiving a %s stream on storage '%s'", command->volname, started->format,
                 request.storage);
    turn->results = atl_json_format(turn->arena, ",'socket':'%s','format':'%s'", socket_name(turn, true),
                                    started->format);
    return ATL_OK;
}

static enum atl_code begin_query(const struct turn *turn, struct atl_error *err)
{
    if (!turn->tunnel->import.is_open)
        return atl_fail(err, ATL_E_STATE, NULL, "no import is running");
    compute_mtunnel_import_note_query(turn->tunnel);
    turn->tunnel->query_until = atl_clock_monotonic() + QUERY_S * ATL_SECOND;
    return ATL_OK;
}

enum atl_code compute_mtunnel_answer_query(struct compute_mtunnel *tunnel, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const Atoll__Remote__V1__Imported *result = tunnel->import.result;
    if (tunnel->query_until == 0 || (result == NULL && atl_clock_monotonic() < tunnel->query_until))
        return ATL_OK;
    tunnel->query_until = 0;
    tunnel->import.is_open = result == NULL;
    const char *status =
        result == NULL          ? atl_json_format(&arena, "'pending','msg':'received %" PRIu64 " MiB'",
                                                  tunnel->import.received_bytes >> 20)
        : result->volid != NULL ? atl_json_format(&arena, "'complete','volid':'%s'", result->volid)
                                : atl_json_format(&arena, "'error','msg':'%s'", result->error);
    return send_answer(tunnel, atl_json_format(&arena, "{'success':true,'status':%s}\n", status), err);
}

/* Writes a file unless the reservation has changed. */
static enum atl_code write_beside_reservation(const struct turn *turn, const char *path, const char *text,
                                              struct atl_error *err)
{
    const struct compute_guest_task *guest = &turn->tunnel->guest;
    struct atl_bus *bus = NULL;
    struct atl_revision revision = {0};
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    atl_txn_compare(&txn, guest->file.path, guest->file.revision);
    atl_txn_put(&txn, path, text, strlen(text));
    ATL_TRY(atl_task_bus(turn->task, &bus, err));
    return atl_txn_send_wait(bus, &txn, 0, &revision, err);
}

/* A volume whose format cannot be a base stays as it is, as in a creation. */
static enum atl_code make_bases(const struct turn *turn, const Atoll__Remote__V1__AdmitReply *admitted,
                                const char **text, struct atl_error *err)
{
    for (size_t i = 0; i < admitted->n_to_base; i++) {
        const Atoll__Storage__V1__VolumeInfo *base = NULL;
        struct atl_error error = {0};
        const enum atl_code code = compute_guest_call_volume(
            &turn->tunnel->guest, &atl_rpc_storage_v1_Volumes_Template, admitted->to_base[i], &base, &error);
        if (code == ATL_OK)
            *text = compute_arrival_rename(*text, admitted->to_base[i], base->volid, turn->arena);
        else if (code == ATL_E_INVALID || code == ATL_E_STATE || code == ATL_E_EXISTS)
            atl_task_log(turn->task, "'%s' cannot have linked clones: %s", admitted->to_base[i], error.text);
        else
            return atl_fail_as(err, code, NULL, error.text, error.coding);
    }
    return ATL_OK;
}

/* All that can be refused happens here, because the source may delete its guest after `unlock`. */
static enum atl_code accept_config(const struct turn *turn, struct atl_error *err)
{
    struct compute_mtunnel *tunnel = turn->tunnel;
    const char *firewall = turn->command.firewall;
    const Atoll__Remote__V1__AdmitReply *admitted = NULL;
    ATL_TRY(check_order(turn, false, err));
    if (firewall != NULL && strlen(firewall) > FIREWALL_BYTES_MAX)
        return atl_fail(err, ATL_E_LIMIT, "firewall-config", "the text has more than %d bytes",
                        FIREWALL_BYTES_MAX);
    bool is_idle = false;
    if (firewall != NULL)
        ATL_TRY(compute_firewall_is_idle(&tunnel->guest, firewall, &is_idle, err));
    if (is_idle)
        return compute_firewall_refuse_arrival(err);
    ATL_TRY(admit_command(turn, &admitted, err));
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    atl_buf_text(&text, admitted->config ?: "\n");
    ATL_TRY(compute_guest_check_file(&tunnel->guest, &text, err));
    if (firewall != NULL) /* config-store removes it with the reservation */
        ATL_TRY(write_beside_reservation(turn, atl_firewall_path(tunnel->guest.vmid, turn->arena), firewall,
                                         err));
    const char *final = text.data;
    ATL_TRY(make_bases(turn, admitted, &final, err));
    for (size_t i = 0; i < admitted->n_notice; i++)
        atl_task_warn(turn->task, "%s", admitted->notice[i]);
    atl_buf_text(&tunnel->config, final);
    atl_task_log(turn->task, "accepted the settings%s", firewall != NULL ? " and the firewall rules" : "");
    return ATL_OK;
}

/* lock: a line for the top of the file, or "". */
static enum atl_code store_guest(const struct turn *turn, const char *lock, struct atl_error *err)
{
    struct compute_mtunnel *tunnel = turn->tunnel;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    if (tunnel->has_arrived)
        return ATL_OK;
    ATL_TRY(check_order(turn, true, err));
    atl_buf_printf(&text, "%s%s", lock, tunnel->config.data);
    tunnel->guest.waits_for_quorum = true;
    const enum atl_code code = compute_guest_write_file(&tunnel->guest, &text, err);
    tunnel->may_have_arrived = tunnel->may_have_arrived || compute_guest_may_be_written(code);
    ATL_TRY(code);
    tunnel->has_arrived = true;
    atl_task_log(turn->task, "%s %" PRIu32 " has arrived", tunnel->guest.kind->label, tunnel->guest.vmid);
    return ATL_OK;
}

static enum atl_code refuse_running(struct atl_error *err)
{
    return atl_fail(err, ATL_E_UNIMPLEMENTED, NULL,
                    "Atoll cannot receive a running VM from Proxmox VE; shut the VM down, and migrate it "
                    "without --online");
}

static enum atl_code start_container(const struct turn *turn, struct atl_error *err)
{
    if (turn->tunnel->guest.kind == &compute_vm_kind)
        return refuse_running(err);
    if (!turn->tunnel->has_arrived)
        return atl_fail(err, ATL_E_STATE, NULL, "the command must come after 'unlock'");
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    ATL_TRY(compute_ct_task_init(&worker, turn->task, err));
    ATL_TRY(compute_ct_read_config(&worker, err));
    ATL_TRY(compute_guest_check_unlocked(&compute_ct_kind, compute_ct_doc_lock(&worker.doc), err));
    if (compute_ct_task_is_running(&worker, worker.vmid))
        return ATL_OK;
    ATL_TRY(compute_ct_start_guest(&worker, err));
    turn->tunnel->has_started = true;
    return ATL_OK;
}

static enum atl_code stop_container(const struct turn *turn, struct atl_error *err)
{
    if (!turn->tunnel->has_started)
        return ATL_OK;
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    ATL_TRY(compute_ct_task_init(&worker, turn->task, err));
    ATL_TRY(compute_ct_read_config(&worker, err));
    turn->tunnel->has_started = false;
    if (!compute_ct_task_is_running(&worker, worker.vmid))
        return ATL_OK;
    return compute_ct_stop_guest(&worker, worker.doc.now->config->hookscript, err);
}

enum atl_code compute_mtunnel_remove_guest(struct compute_mtunnel *tunnel, struct atl_error *err)
{
    const struct atl_revision reserved = tunnel->guest.file.revision;
    compute_mtunnel_import_close(tunnel);
    if (tunnel->has_arrived || tunnel->may_have_arrived || tunnel->is_removed)
        return ATL_OK;
    tunnel->is_removed = true;
    ATL_TRY(compute_guest_read_file(&tunnel->guest, err));
    if (!atl_revision_equal(reserved, tunnel->guest.file.revision))
        return compute_guest_check_reserved(&tunnel->guest, NULL, err);
    return compute_guest_remove_leftovers(&tunnel->guest, true, err);
}

static enum atl_code quit_tunnel(const struct turn *turn, struct atl_error *err)
{
    struct compute_mtunnel *tunnel = turn->tunnel;
    tunnel->times.has_quit = true;
    if (turn->command.cleanup && tunnel->has_arrived)
        atl_task_warn(turn->task,
                      "the source has asked for a clean-up, but a guest stays once it is unlocked");
    /* A source that ends without a failure counts on the guest. */
    if (!turn->command.cleanup && tunnel->config.length > 0 && tunnel->refusal.code == ATL_OK)
        return store_guest(turn, "lock: migrate\n", err);
    return compute_mtunnel_remove_guest(tunnel, err);
}

static enum atl_code run_command(struct turn *turn, struct atl_error *err)
{
    if (turn->tunnel->times.has_quit)
        return atl_fail(err, ATL_E_STATE, NULL, "the tunnel has ended");
    switch (turn->command.verb) {
    case COMPUTE_CONTROL_VERSION:
        turn->results = ",\"api\":2,\"age\":0";
        return ATL_OK;
    case COMPUTE_CONTROL_BWLIMIT:
        return choose_limit(turn, err);
    case COMPUTE_CONTROL_TICKET:
        return give_ticket(turn, err);
    case COMPUTE_CONTROL_IMPORT:
        return begin_import(turn, err);
    case COMPUTE_CONTROL_QUERY:
        return begin_query(turn, err);
    case COMPUTE_CONTROL_CONFIG:
        return accept_config(turn, err);
    case COMPUTE_CONTROL_START:
        return start_container(turn, err);
    case COMPUTE_CONTROL_STOP:
        return stop_container(turn, err);
    case COMPUTE_CONTROL_UNLOCK:
        return store_guest(turn, "", err);
    case COMPUTE_CONTROL_QUIT:
        return quit_tunnel(turn, err);
    case COMPUTE_CONTROL_LIVE:
        break;
    }
    return refuse_running(err);
}

enum atl_code compute_mtunnel_run_line(struct compute_mtunnel *tunnel, const char *line, size_t length,
                                       struct atl_arena *arena, struct atl_error *err)
{
    struct turn turn = {.tunnel = tunnel, .task = tunnel->guest.task, .arena = arena, .results = ""};
    struct atl_error cause = {0};
    enum atl_code code = compute_control_parse(line, length, arena, &turn.command, &cause);
    if (code == ATL_OK)
        code = run_command(&turn, &cause);
    if (code == ATL_OK && tunnel->query_until != 0)
        return compute_mtunnel_answer_query(tunnel, err);
    if (code == ATL_OK)
        return send_answer(tunnel, atl_json_format(arena, "{'success':true%s}\n", turn.results), err);

    const char *text = atl_arena_format(arena, "%s: %s%s%s", turn.command.name ?: "command", cause.field,
                                        cause.field[0] != '\0' ? ": " : "", cause.text);
    atl_task_log(turn.task, "refused %s", text);
    if (tunnel->refusal.code == ATL_OK)
        (void)atl_fail(&tunnel->refusal, code, NULL, "%s", text);
    return send_answer(tunnel, atl_json_format(arena, "{'success':false,'msg':'%s'}\n", text), err);
}
