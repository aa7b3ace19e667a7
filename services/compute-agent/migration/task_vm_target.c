/*
 * VM migration: the worker on the target, which commits the handover. For a guest of another cluster it runs
 * in the create task, and the handover replaces the reservation of the id with the guest's file.
 */
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/qemu/v1/migrate.msg.h"
#include "atoll/storage/v1/volume.msg.h"
#include "core/vm/disk_source.h"
#include "guest/crash.h"
#include "guest/handover.h"
#include "io/xml_read.h"
#include "migration/hooks.h"
#include "migration/module.h"
#include "migration/move.h"
#include "migration/remote.h"
#include "migration/tunnel.h"
#include "task/wait.h"
#include "vm/hooks.h"
#include "vm/mirror_room.h"
#include "vm/processor.h"

struct target {
    struct compute_vm_task worker;
    struct compute_handover handover;
    bool found; /* the source file exists and is in `text` */
    struct atl_file text;
    struct compute_move_link link;
    struct compute_move_tunnel *tunnel;
    char run_dir[108];
    const Atoll__Qemu__V1__Prepare *prepare; /* NULL: not received yet */
    Atoll__Qemu__V1__Moved **moved;
    size_t moved_count;
    Atoll__Qemu__V1__Moved **streamed; /* the volumes of `offer` */
    size_t streamed_count;
    struct compute_move_jobs jobs; /* receive jobs of the storage-agent */
    bool started;                  /* this worker started a QEMU process */
    struct atl_list sparse_nodes;  /* they accept discards only while the mirrors write to them */
    bool takes_bitmaps;
    bool committed;
    uint32_t resume_ms;
    bool may_own; /* the result of the handover is unknown */
};

static const atl_ns exit_noticed_within = 500 * ATL_MS; /* libvirt polls every 200 ms */
static const atl_ns poll_period = 500 * ATL_MS;
static const atl_ns connect_within = 30 * ATL_SECOND;
static const atl_ns state_within = 20 * ATL_SECOND;

static void target_done(struct target *target)
{
    compute_move_tunnel_close(&target->tunnel);
    compute_move_link_done(&target->link);
    compute_vm_task_done(&target->worker);
}
#define TARGET_AT_EXIT ATL_CLEANUP(target_done)

/* --- connection --- */

static enum atl_code report_listening(struct target *target, const struct atl_stream_offer *offer,
                                      struct atl_error *err)
{
    auto request = pb_qemu_listening_request();
    const ProtobufCMessage *output = NULL;
    request.upid = atl_arena_strdup(&target->worker.arena, atl_task_upid(target->worker.task));
    request.offer = atl_stream_offer_pack(offer, &target->worker.arena);
    return atl_task_call(target->worker.task, &atl_rpc_qemu_v1_Migration_Listening, &request.base, 0,
                         &target->worker.arena, &output, err);
}

/* Records the existing volumes, which a recovery must keep. */
static enum atl_code note_volumes(struct target *target, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const char **volumes = NULL;
    enum atl_code code = compute_move_own_volumes(&target->worker, &volumes, err);
    atl_buf_text(&text, "#\n"); /* distinguishes an empty list from a missing note */
    for (size_t i = 0; code == ATL_OK && volumes[i] != NULL; i++)
        atl_buf_printf(&text, "%s\n", volumes[i]);
    return code == ATL_OK ? atl_task_write_note(target->worker.task, "keep", text.data, err) : code;
}

static bool is_remote(const struct target *target)
{
    return target->worker.spec->incoming != NULL;
}

static enum atl_code accept_source(struct target *target, struct atl_error *err)
{
    struct atl_stream_server *server = NULL;
    struct atl_stream_offer offer;
    if (!is_remote(target))
        ATL_TRY(note_volumes(target, err));
    ATL_TRY(atl_stream_listen(target->worker.spec->move->address, &server, &offer, err));
    target->tunnel = compute_move_tunnel_in(&server, target->run_dir);
    if (is_remote(target))
        ATL_TRY(atl_task_write_note(target->worker.task, COMPUTE_REMOTE_NOTE,
                                    compute_remote_offer_to_text(0, &offer, &target->worker.arena), err));
    else
        ATL_TRY(report_listening(target, &offer, err));

    /*
     * Connect to libvirt while the source connects. Wait for the source even after a failure, so that it gets
     * the error.
     */
    const enum atl_code opened = compute_vm_task_connect(&target->worker, err);
    enum atl_code code = compute_move_tunnel_control(target->tunnel, atl_clock_monotonic() + connect_within,
                                                     &target->link.stream, opened == ATL_OK ? err : NULL);
    return opened != ATL_OK ? opened : code;
}

/* --- host information --- */

static enum atl_code storage_info(struct target *target, const Atoll__Qemu__V1__AskStorage *ask,
                                  Atoll__Qemu__V1__HostStorage **ret_info, struct atl_error *err)
{
    auto request = pb_storage_check_request();
    const ProtobufCMessage *output = NULL;
    request.storage = ask->storage;
    request.content = ask->content;
    ATL_TRY(atl_task_call(target->worker.task, &atl_rpc_storage_v1_Volumes_Check, &request.base, 0,
                          &target->worker.arena, &output, err));

    const Atoll__Storage__V1__CheckReply *reply = (const Atoll__Storage__V1__CheckReply *)output;
    auto info = pb_qemu_host_storage_new(&target->worker.arena);
    info->storage = ask->storage;
    info->content = ask->content;
    info->usable = reply->exists && reply->enabled && reply->on_node && reply->active && reply->takes_content;
    info->reason = reply->reason;
    info->stream = reply->stream;
    info->format = reply->format;
    info->n_format = reply->n_format;
    if (info->usable) {
        ATL_TRY(atl_task_call(target->worker.task, &atl_rpc_storage_v1_Conversions_ListReceivable,
                              &request.base, 0, &target->worker.arena, &output, err));
        const Atoll__Storage__V1__ReceivableFormats *receivable = (const void *)output;
        info->format = receivable->format;
        info->n_format = receivable->n_format;
    }

    info->has_avail_bytes = reply->has_avail_bytes;
    info->avail_bytes = reply->avail_bytes;
    *ret_info = info;
    return ATL_OK;
}

static enum atl_code fill_info(struct target *target, const Atoll__Qemu__V1__Ask *ask,
                               Atoll__Qemu__V1__HostInfo *info, struct atl_error *err)
{
    struct compute_vm_task *worker = &target->worker;
    const char *version = compute_vm_qemu_version(worker);
    enum compute_state state = COMPUTE_STOPPED;
    info->accel = atl_arena_strdup(&worker->arena, compute_move_accel(worker));
    info->qemu_version = atl_arena_copy_text(&worker->arena, version);
    pb_qemu_host_info_set_hardware_version(info, ATL_HARDWARE_VERSION);
    info->missing_bridge = atl_arena_array(&worker->arena, char *, ask->n_bridge + 1);
    for (size_t i = 0; !worker->driver->is_fake && i < ask->n_bridge; i++)
        if (if_nametoindex(ask->bridge[i]) == 0)
            info->missing_bridge[info->n_missing_bridge++] = ask->bridge[i];

    info->storage = atl_arena_array(&worker->arena, Atoll__Qemu__V1__HostStorage *, ask->n_storage + 1);
    pb_qemu_host_info_set_no_quorum(
        info, !is_remote(target) &&
                  compute_handover_read(&target->handover, &target->found, &target->text, NULL) != ATL_OK);

    /* The guest may have just left this node. */
    enum atl_code code = compute_move_wait_for_exit(worker, exit_noticed_within, &state, err);
    pb_qemu_host_info_set_running(info, state != COMPUTE_STOPPED);
    for (size_t i = 0; code == ATL_OK && i < ask->n_storage; i++)
        code = storage_info(target, ask->storage[i], &info->storage[info->n_storage++], err);
    return code;
}

/* After a failure, only check_processor() compares the processors. */
static void offer_processor(struct compute_vm_task *worker, const Atoll__Qemu__V1__Processor *guest,
                            Atoll__Qemu__V1__HostInfo *info)
{
    struct atl_error error = {0};
    pb_qemu_host_info_set_compares_cpu(info, true);
    if (guest != NULL &&
        compute_processor_probe(guest, info->accel, &worker->arena, &info->cpu, &error) != ATL_OK)
        atl_task_log(worker->task, "cannot compare the processors yet: %s", error.text);
}

static enum atl_code handle_ask(struct target *target, const Atoll__Qemu__V1__Ask *ask, struct atl_error *err)
{
    auto message = pb_qemu_migration_message();
    auto info = pb_qemu_host_info();
    message.facts = &info;
    ATL_TRY(fill_info(target, ask, &info, err));
    offer_processor(&target->worker, ask->cpu, &info);
    return compute_move_send_message(&target->link, COMPUTE_STEP_FACTS, &message, err);
}

/* --- preparation --- */

static enum atl_code handle_offer(struct target *target, const Atoll__Qemu__V1__Prepare *offer,
                                  struct atl_error *err)
{
    struct compute_vm_task *worker = &target->worker;
    auto message = pb_qemu_migration_message();
    target->streamed = atl_arena_array(&worker->arena, Atoll__Qemu__V1__Moved *, offer->n_moving + 1);
    for (size_t i = 0; i < offer->n_moving; i++) {
        auto moved = pb_qemu_moved_new(&worker->arena);
        moved->name = offer->moving[i]->name;
        ATL_TRY(compute_move_receive_volume(worker, offer->moving[i], moved, &target->jobs, err));
        target->streamed[target->streamed_count++] = moved;
    }

    message.moved = target->streamed;
    message.n_moved = target->streamed_count;
    return compute_move_send_message(&target->link, COMPUTE_STEP_READY, &message, err);
}

/*
 * Finds the next volume that has arrived as a stream. They come in the order of `offer`, and the source has
 * seen their jobs succeed.
 */
static enum atl_code find_streamed(struct target *target, Atoll__Qemu__V1__Moved *moved,
                                   struct atl_error *err)
{
    size_t at = 0;
    for (size_t i = 0; i < target->moved_count; i++)
        at += target->prepare->moving[i]->by_stream;
    if (at >= target->streamed_count)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "unexpected message from the source node");
    moved->volid = target->streamed[at]->volid;
    return ATL_OK;
}

/* Creates an empty volume, or one that the storage-agents fill. */
static enum atl_code create_volume(struct target *target, const Atoll__Qemu__V1__Moving *planned,
                                   struct atl_error *err)
{
    struct compute_vm_task *worker = &target->worker;
    auto moved = pb_qemu_moved_new(&worker->arena);
    moved->name = planned->name;
    if (planned->generation != NULL)
        moved->volid = planned->volid; /* the replica */
    else if (planned->by_stream)
        ATL_TRY(find_streamed(target, moved, err));
    else if (compute_move_has_mode(planned, COMPUTE_MOVE_COPY))
        ATL_TRY(compute_move_receive_volume(worker, planned, moved, &target->jobs, err));
    else
        ATL_TRY(compute_move_alloc_volume(worker, planned,
                                          compute_move_has_mode(planned, COMPUTE_MOVE_RECREATE) &&
                                              strcmp(planned->name, "tpmstate0") != 0,
                                          moved, err));
    target->moved[target->moved_count++] = moved;
    atl_task_log(worker->task, "%s: volume '%s'", moved->name, moved->volid);
    return ATL_OK;
}

static void rename_volumes(const struct target *target, struct compute_file *file)
{
    struct compute_move_name *names =
        atl_arena_array(file->arena, struct compute_move_name, target->moved_count + 1);
    for (size_t i = 0; i < target->moved_count; i++)
        names[i] = (struct compute_move_name){target->prepare->moving[i]->volid, target->moved[i]->volid};
    names[target->moved_count] = (struct compute_move_name){0};
    compute_move_rename(file, names);
}

static const char *path_here(const struct compute_machine *machine, const char *name)
{
    for (size_t i = 0; i < machine->volume_count; i++)
        if (strcmp(machine->volumes[i].name, name) == 0)
            return machine->volumes[i].path;
    return NULL;
}

/*
 * Points the disks in the XML to this node's volumes. A new volume may be of another kind or format than the
 * source's, or larger. This node may also reach a shared volume in another way: through the kernel, FUSE or
 * QEMU's own driver.
 */
static void set_sources(struct target *target, const struct compute_machine *machine, struct atl_xml *domain)
{
    for (size_t i = 0; i < target->prepare->n_moving; i++) {
        const Atoll__Qemu__V1__Moving *planned = target->prepare->moving[i];
        const struct compute_volume *found = compute_machine_volume(machine, planned->name);
        if (found == NULL)
            continue;
        struct compute_volume volume = *found;
        if (compute_move_has_mode(planned, COMPUTE_MOVE_MIRROR) && volume.size_bytes > planned->size_bytes)
            volume.slice_bytes = planned->size_bytes;
        compute_domain_set_source(domain, &volume, &target->worker.arena);
    }

    for (size_t i = 0; i < machine->volume_count; i++)
        if (machine->volumes[i].layer_count > 0 || !compute_domain_has_source(domain, &machine->volumes[i]))
            compute_domain_set_source(domain, &machine->volumes[i], &target->worker.arena);
    compute_domain_retune(domain, &(const struct compute_guest){.config = target->worker.file.main->config,
                                                                .machine = machine,
                                                                .arena = &target->worker.arena});
}

/* Starts a QEMU process with this node's disks and sockets that waits for the guest's state. */
static enum atl_code start_waiting(struct target *target, const struct compute_machine *machine,
                                   struct atl_error *err)
{
    const Atoll__Qemu__V1__Prepare *prepare = target->prepare;
    struct compute_vm_task *worker = &target->worker;
    struct compute_move_text *texts =
        atl_arena_array(&worker->arena, struct compute_move_text, prepare->n_moving + prepare->n_rename + 1);
    size_t count = 0;
    struct atl_xml *domain = NULL;
    ATL_TRY(atl_xml_read(prepare->xml, strlen(prepare->xml), &worker->arena, &domain, err));
    const bool keeps_owners =
        is_remote(target) && atl_xml_find_by(domain, "seclabel", "relabel", "no") != NULL;
    texts[count++] =
        (struct compute_move_text){.from = prepare->run_dir, .to = machine->run_dir, .prefix = true};
    for (size_t i = 0; i < prepare->n_moving; i++) {
        const char *path = path_here(machine, prepare->moving[i]->name);
        if (path != NULL && prepare->moving[i]->path != NULL)
            texts[count++] = (struct compute_move_text){.from = prepare->moving[i]->path, .to = path};
    }

    for (size_t i = 0; i < prepare->n_rename; i++)
        texts[count++] =
            (struct compute_move_text){.from = prepare->rename[i]->from, .to = prepare->rename[i]->to};

    /* libvirt does not change the owner of a disk that was on a shared storage of the other cluster. */
    for (size_t i = 0; keeps_owners && i < machine->volume_count; i++)
        if (machine->volumes[i].network == NULL)
            compute_vm_give_to_qemu(worker, machine->volumes[i].path);

    compute_domain_drop_bridges(domain, &worker->arena);
    compute_domain_move_firmware(domain, machine->ovmf_code);
    compute_move_domain(domain, texts, count, &worker->arena);
    set_sources(target, machine, domain);
    enum atl_code code = worker->driver->start(worker->hypervisor, worker->spec->vmid,
                                               atl_xml_write(domain, &worker->arena), true, err);
    target->started = code == ATL_OK;

    /*
     * Activate the disks only on resume, so that the source can still write after a rollback. A guest that
     * stays paused needs active disks, or QEMU could not migrate it again.
     */
    if (code == ATL_OK)
        code = compute_qmp_set_capability(worker, "late-block-activate",
                                          !(prepare->has_paused && prepare->paused), err);
    return code;
}

/* QEMU leaves out the features that its host lacks, and would accept the guest's state without them. */
static enum atl_code check_processor(struct target *target, struct atl_error *err)
{
    struct compute_vm_task *worker = &target->worker;
    const struct compute_processor_domain domain = compute_processor_domain_of(worker);
    const char *loss = NULL;
    if (!compute_processor_is_readable(worker->driver, worker->file.main->config))
        return ATL_OK;
    if (target->prepare->cpu == NULL)
        return atl_fail(err, ATL_E_INVALID, "cpu", "cpu: the source has not described the guest's processor");

    ATL_TRY(compute_processor_compare(&domain, target->prepare->cpu, &loss, err));
    return loss == NULL ? ATL_OK
                        : atl_fail(err, ATL_E_STATE, "cpu", "cpu: the processor of the target %s", loss);
}

/* Lets a raw volume accept discards, because QEMU would otherwise allocate the zeros that the mirror sends.
 */
static void keep_sparse(struct target *target, const struct compute_machine *machine, const char *drive,
                        const char *node)
{
    struct compute_vm_task *worker = &target->worker;
    const struct compute_volume *volume = compute_machine_volume(machine, drive);
    const Atoll__Qemu__V1__Drive *settings = compute_drive_find(worker->file.main->config, drive);
    struct atl_error cause = {0};
    if (volume == NULL || compute_vm_mirror_remedy(settings, volume) != COMPUTE_MIRROR_DISCARDS)
        return;
    if (worker->driver->volumes->tune_node(worker->hypervisor, worker->spec->vmid, node, true, "unmap",
                                           &cause) == ATL_OK)
        atl_list_add(&target->sparse_nodes, node, &worker->arena);
    else
        atl_task_warn(worker->task, "%s: the copy takes the disk's full size: %s", drive, cause.text);
}

static enum atl_code export_disks(struct target *target, const struct compute_machine *machine,
                                  struct atl_error *err)
{
    struct compute_vm_task *worker = &target->worker;
    bool has_server = false;
    enum atl_code code = ATL_OK;
    for (size_t i = 0; code == ATL_OK && i < target->prepare->n_moving; i++) {
        const Atoll__Qemu__V1__Moving *planned = target->prepare->moving[i];
        const char *name = NULL;
        if (!compute_move_has_mode(planned, COMPUTE_MOVE_MIRROR))
            continue;
        if (!has_server)
            code = compute_qmp_start_nbd(
                worker, atl_arena_format(&worker->arena, "%s/nbd.sock", target->run_dir), err);
        has_server = true;
        if (code == ATL_OK)
            code = compute_qmp_find_node(worker, planned->name, &name, err);
        if (code == ATL_OK)
            keep_sparse(target, machine, planned->name, name);
        if (code == ATL_OK)
            code = compute_qmp_run(
                worker, "block-export-add",
                COMPUTE_JSON({"type", .text = "nbd"},
                             {"id", .text = atl_arena_format(&worker->arena, "move-%s", planned->name)},
                             {"node-name", .text = name}, {"name", .text = planned->name},
                             {"writable", .json = json_object_new_boolean(true)}),
                err);
    }
    return code;
}

static enum atl_code prepare_running(struct target *target, struct atl_error *err)
{
    struct compute_vm_task *worker = &target->worker;
    struct compute_machine machine;
    rename_volumes(target, &worker->file);
    enum atl_code code = compute_vm_machine(worker, worker->file.main->config, &machine, err);
    if (code == ATL_OK)
        code = compute_vm_write_cloudinit(worker, &machine, err);

    /* swtpm opens its volume only when QEMU hands it the state that came with the memory. */
    if (code == ATL_OK && worker->file.main->config->tpmstate0 != NULL)
        code = compute_vm_start_tpm(worker, &machine, err);
    if (code == ATL_OK)
        code = start_waiting(target, &machine, err);
    if (code == ATL_OK)
        code = check_processor(target, err);
    if (code == ATL_OK)
        code = compute_ports_plug(worker->task,
                                  compute_vm_task_ports(worker, worker->file.main->config, NULL), err);
    if (code == ATL_OK)
        compute_vm_warn_of_mtus(worker, atl_xml_of(target->prepare->xml, &worker->arena), &machine, NULL);
    if (code == ATL_OK)
        code = export_disks(target, &machine, err);
    target->takes_bitmaps = code == ATL_OK && target->prepare->n_bitmap > 0 && !is_remote(target) &&
                            compute_move_map_bitmaps(worker, target->prepare, NULL) == ATL_OK;
    if (code == ATL_OK)
        code =
            compute_qmp_run(worker, "migrate-incoming",
                            COMPUTE_JSON({"uri", .text = atl_arena_format(&worker->arena, "unix:%s/ram.sock",
                                                                          target->run_dir)}),
                            err);
    return code;
}

/*
 * Takes the guest's file from the request of the other cluster. The volumes must go to the storages of that
 * request, because the method has checked the caller's privileges only for those.
 */
static enum atl_code read_remote_file(struct target *target, struct atl_error *err)
{
    const Atoll__Remote__V1__IncomingRequest *incoming = target->worker.spec->incoming;
    const Atoll__Qemu__V1__Prepare *prepare = target->prepare;
    bool matches =
        prepare->xml != NULL && prepare->run_dir != NULL && prepare->n_moving == incoming->n_volume;
    for (size_t i = 0; matches && i < prepare->n_moving; i++)
        matches = strcmp(prepare->moving[i]->storage, incoming->volume[i]->storage) == 0;
    if (!matches)
        return atl_fail(err, ATL_E_INVALID, NULL, "the source sends another guest than it announced");
    target->text = (struct atl_file){.bytes = incoming->config, .size = strlen(incoming->config)};
    return ATL_OK;
}

static enum atl_code read_locked_file(struct target *target, struct atl_error *err)
{
    ATL_TRY(compute_handover_read(&target->handover, &target->found, &target->text, err));
    if (!target->found || !compute_move_locked(&target->text, &target->worker.arena))
        return atl_fail(err, ATL_E_CONFLICT, NULL, "the guest is not locked for a migration");
    return ATL_OK;
}

static enum atl_code handle_prepare(struct target *target, const Atoll__Qemu__V1__Prepare *prepare,
                                    struct atl_error *err)
{
    struct compute_vm_task *worker = &target->worker;
    auto message = pb_qemu_migration_message();
    target->prepare = prepare;
    target->jobs.count = 0; /* the streams have arrived */
    target->moved = atl_arena_array(&worker->arena, Atoll__Qemu__V1__Moved *, prepare->n_moving + 1);
    if (is_remote(target))
        ATL_TRY(read_remote_file(target, err));
    else
        ATL_TRY(read_locked_file(target, err));
    ATL_TRY(compute_file_read(target->text.bytes, target->text.size, &worker->arena, &worker->file, err));
    for (size_t i = 0; i < prepare->n_moving; i++)
        ATL_TRY(create_volume(target, prepare->moving[i], err));
    compute_crash_at_step(worker->task, "vm-target-made");
    if (prepare->xml != NULL)
        ATL_TRY(prepare_running(target, err));
    compute_crash_at_step(worker->task, "vm-target-waiting");
    message.moved = target->moved;
    message.n_moved = target->moved_count;
    pb_qemu_migration_message_set_takes_bitmaps(&message, target->takes_bitmaps);
    return compute_move_send_message(&target->link, COMPUTE_STEP_READY, &message, err);
}

/* --- handover --- */

/* Waits for the guest's complete state, then stops the source's write access to the disks. */
static enum atl_code wait_state(struct target *target, struct atl_error *err)
{
    struct atl_wait wait = atl_wait_begin(state_within, 2 * ATL_MS);
    char status[24];
    ATL_TRY(compute_qmp_read_status(&target->worker, status, err));

    while (strcmp(status, "inmigrate") == 0) {
        if (!atl_wait_pause(&wait))
            return atl_fail(err, ATL_E_DEADLINE, NULL, "the guest's state did not arrive");
        ATL_TRY(compute_qmp_read_status(&target->worker, status, err));
    }
    if (strcmp(status, "paused") != 0)
        return atl_fail(err, ATL_E_STATE, NULL, "the guest's state is incomplete: QEMU reports '%s'", status);

    for (size_t i = 0; i < target->sparse_nodes.count; i++)
        ATL_TRY(target->worker.driver->volumes->tune_node(target->worker.hypervisor,
                                                          target->worker.spec->vmid,
                                                          target->sparse_nodes.items[i], false, "on", err));
    for (size_t i = 0; i < target->prepare->n_moving; i++)
        if (compute_move_has_mode(target->prepare->moving[i], COMPUTE_MOVE_MIRROR))
            return compute_qmp_run(&target->worker, "nbd-server-stop", NULL, err);
    return ATL_OK;
}

/* Builds the configuration with this node's volume ids and without the lock. */
static enum atl_code build_target_config(struct target *target, struct atl_buf *out, struct atl_error *err)
{
    struct compute_file file;
    ATL_TRY(compute_file_read(target->text.bytes, target->text.size, &target->worker.arena, &file, err));
    rename_volumes(target, &file);
    file.main->state->lock = NULL;
    compute_file_write(&file, out);
    return ATL_OK;
}

/*
 * Commits the handover. Conflicts are retried, because a lagging config-store rejects a revision that it has
 * not seen. After a failure the tree is read, which may take long: the transaction may have committed.
 */
static enum atl_code hand_over(struct target *target, const Atoll__Qemu__V1__MigrationMessage *message,
                               struct atl_error *err)
{
    constexpr int TRIES = 5;
    const struct atl_revision locked = {.epoch = message->epoch, .number = message->number};
    struct atl_wait wait = atl_wait_tries(TRIES, 100 * ATL_MS);
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct atl_error error = {0};
    if (!atl_revision_equal(target->text.revision, locked))
        return atl_fail(err, ATL_E_CONFLICT, NULL, "the guest's configuration changed during the migration");

    ATL_TRY(build_target_config(target, &text, err));
    enum atl_code code = compute_handover_commit(&target->handover, locked, &text, &error);
    while (code == ATL_E_CONFLICT && atl_wait_pause(&wait))
        code = compute_handover_commit(&target->handover, locked, &text, &error);
    if (code == ATL_OK || compute_handover_resolve(&target->handover) == COMPUTE_SIDE_TARGET)
        return ATL_OK;
    return atl_fail_as(err, code, NULL, error.text, error.coding);
}

/*
 * Replaces the reservation with the guest's file. After an error other than a conflict, the write may have
 * happened, so it reads the result from the tree.
 */
static enum atl_code replace_reservation(struct target *target, struct atl_error *err)
{
    struct compute_vm_task *worker = &target->worker;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    ATL_TRY(build_target_config(target, &text, err));
    enum atl_code code = compute_guest_write_file(&worker->guest, &text, err);
    target->may_own = code != ATL_OK && code != ATL_E_CONFLICT;
    if (target->may_own && compute_vm_read_config(worker, NULL) == ATL_OK &&
        worker->file.main->state->lock == NULL)
        return ATL_OK;
    return code;
}

static void send_result(struct target *target, enum compute_move_step step, const char *error)
{
    auto message = pb_qemu_migration_message();
    struct atl_error failure = {0};
    message.error = atl_arena_copy_text(&target->worker.arena, error);
    pb_qemu_migration_message_set_resume_ms(&message, target->resume_ms);
    if (compute_move_send_message(&target->link, step, &message, &failure) != ATL_OK)
        atl_task_log(target->worker.task, "cannot notify the source node: %s", failure.text);
}

static enum atl_code resume_guest(struct compute_vm_task *worker, struct atl_error *err)
{
    return worker->driver->resume(worker->hypervisor, worker->spec->vmid, err);
}

static enum atl_code confirm_handover(struct target *target, bool resumes, struct atl_error *err)
{
    struct compute_vm_task *worker = &target->worker;
    const atl_ns began = atl_clock_monotonic();
    const enum atl_code code =
        resumes ? compute_move_retry(worker, resume_guest, COMPUTE_MOVE_RETRY_TIME, err) : ATL_OK;
    target->resume_ms = (uint32_t)((atl_clock_monotonic() - began) / ATL_MS);
    compute_crash_at_step(worker->task, "vm-target-running");
    send_result(target, COMPUTE_STEP_COMMITTED, code != ATL_OK && err != NULL ? err->text : NULL);
    if (resumes && code == ATL_OK) /* the source cleans up meanwhile */
        compute_qmp_announce(worker);
    return code;
}

static enum atl_code handle_commit(struct target *target, const Atoll__Qemu__V1__MigrationMessage *message,
                                   struct atl_error *err)
{
    struct compute_vm_task *worker = &target->worker;
    bool running = target->prepare != NULL && target->prepare->xml != NULL;
    if (running)
        ATL_TRY(wait_state(target, err));
    ATL_TRY(compute_move_jobs_done(worker, &target->jobs, err));
    if (running)
        compute_move_hooks.track_arrival(worker, target->prepare);
    if (running && !is_remote(target)) /* another cluster must not open ports here */
        compute_move_accept_connections(worker, message->connections);
    if (target->takes_bitmaps)
        compute_move_accept_bitmaps(worker, target->prepare);
    compute_crash_at_step(worker->task, "vm-target-whole");
    atl_task_log(worker->task, "taking over the guest");
    if (is_remote(target))
        ATL_TRY(replace_reservation(target, err));
    else
        ATL_TRY(hand_over(target, message, err));
    target->committed = true;
    compute_crash_at_step(worker->task, "vm-target-owned");
    atl_task_log(worker->task, "this node owns the guest");
    if (message->wants_owned)
        send_result(target, COMPUTE_STEP_OWNED, NULL);

    enum atl_code code =
        confirm_handover(target, running && !(message->has_stay_paused && message->stay_paused), err);
    struct atl_error error = {0};
    if (compute_vm_hooks.adopt_replica(worker, true, &error) != ATL_OK)
        atl_task_log(worker->task, "cannot update the record of the guest's replicas yet: %s", error.text);
    return code;
}

/* --- the task --- */

static enum atl_code serve_source(struct target *target, struct atl_error *err)
{
    enum atl_code code = ATL_OK;
    while (!target->committed) {
        const Atoll__Qemu__V1__MigrationMessage *message = NULL;
        if (atl_task_stopped(target->worker.task))
            return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
        code = compute_move_receive_message(&target->link, atl_clock_monotonic() + poll_period,
                                            &target->worker.arena, &message, err);
        if (code == ATL_E_DEADLINE) {
            ATL_TRY(compute_vm_watch_mirror_room(&target->worker, err));
            continue;
        }
        ATL_TRY(code);

        const enum compute_move_step received = compute_move_step_from_text(message->kind);
        if (received == COMPUTE_STEP_ASK && message->ask != NULL)
            ATL_TRY(handle_ask(target, message->ask, err));
        else if (received == COMPUTE_STEP_OFFER && message->prepare != NULL && !is_remote(target))
            ATL_TRY(handle_offer(target, message->prepare, err));
        else if (received == COMPUTE_STEP_PREPARE && message->prepare != NULL)
            ATL_TRY(handle_prepare(target, message->prepare, err));
        else if (received == COMPUTE_STEP_COMMIT && target->prepare != NULL)
            ATL_TRY(handle_commit(target, message, err));
        else if (received == COMPUTE_STEP_REFUSED && message->error != NULL)
            return atl_fail(err, ATL_E_STATE, NULL, "source node: %s", message->error);
        else
            return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "unexpected message from the source node");
    }
    return ATL_OK;
}

/*
 * Removes the QEMU process and the new volumes. Call it only if the handover has not committed and no longer
 * can.
 */
static void roll_back(struct target *target)
{
    struct compute_vm_task *worker = &target->worker;
    struct atl_error error = {0};
    const char **volumes =
        atl_arena_array(&worker->arena, const char *, target->moved_count + target->streamed_count + 1);
    size_t count = 0;
    for (size_t i = 0; i < target->streamed_count; i++)
        volumes[count++] = target->streamed[i]->volid;
    for (size_t i = 0; i < target->moved_count; i++)
        if (target->prepare->moving[i]->generation == NULL && !target->prepare->moving[i]->by_stream)
            volumes[count++] = target->moved[i]->volid;

    if (target->prepare != NULL)
        compute_vm_kill_tpm(worker);
    if (target->started &&
        compute_move_retry(worker, compute_vm_kill_qemu, COMPUTE_MOVE_RETRY_TIME, &error) != ATL_OK)
        atl_task_warn(worker->task, "cannot stop the guest's process on the target node: %s", error.text);
    compute_move_jobs_cancel(worker, &target->jobs);
    compute_guest_free_volumes(&worker->guest, volumes, count);
    if (target->prepare != NULL)
        compute_vm_remove_run_dir(worker);
}

enum atl_code compute_vm_task_receive(struct atl_task *task, struct atl_error *err)
{
    TARGET_AT_EXIT struct target target = {0};
    struct compute_vm_task *worker = &target.worker;
    enum atl_code code = compute_vm_task_init_offline(worker, task, err);
    atl_assert(code != ATL_OK || worker->spec != NULL);
    if (worker->spec != NULL && worker->spec->upid != NULL)
        return compute_move_retry(worker, compute_move_recover_target, COMPUTE_MOVE_FOREVER, err);
    if (code != ATL_OK)
        return code;

    (void)snprintf(target.run_dir, sizeof target.run_dir, "%.80s/qemu/%" PRIu32, atl_task_run_dir(task),
                   worker->spec->vmid);
    if (is_remote(&target))
        code = compute_vm_read_config(worker, err);
    else
        compute_move_handover_init(worker, worker->spec->move->peer, worker->spec->node, &target.handover);
    if (code == ATL_OK)
        code = accept_source(&target, err);
    if (code == ATL_OK) {
        compute_crash_at_step(worker->task, "vm-target-listening");
        code = serve_source(&target, err);
    }
    if (code == ATL_OK || target.committed)
        return code;
    if (target.may_own) /* the agent's clean-up removes the guest if its file is still the reservation */
        return code;

    roll_back(&target);
    send_result(&target, COMPUTE_STEP_REFUSED, err != NULL ? err->text : NULL);
    return code;
}
