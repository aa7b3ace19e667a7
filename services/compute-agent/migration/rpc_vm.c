/* Methods that migrate VMs, and the start of recovery after a killed worker. */
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/qemu/v1/migrate.msg.h"
#include "atoll/qemu/v1/qemu.msg.h"
#include "atoll/qemu/v1/work.msg.h"
#include "atoll/storage/v1/volume.msg.h"
#include "bus/handlers.h"
#include "core/migration/nodes.h"
#include "core/migration/vm.h"
#include "core/vm/disks.h"
#include "guest/ha.h"
#include "io/log.h"
#include "migration/affinity.h"
#include "migration/module.h"
#include "migration/processors.h"
#include "pure/base/text.h"
#include "pure/codec/json_write.h"
#include "pure/config/cluster_options.h"
#include "pure/storage/replica_record.h"
#include "pure/storage/storage_map.h"
#include "stream/address.h"
#include "tree/cache_text.h"
#include "tree/cache_ties.h"
#include "vm/processor.h"
#include "vm/vm.h"
#include "vm/volumes/rpc.h"

/* --- Migrate --- */

static const struct atl_directory *node_directory(const struct compute_vm_module *qemu)
{
    return qemu->compute->program->directory;
}

static enum atl_code check_target(const struct compute_vm_module *qemu, const char *target,
                                  struct atl_error *err)
{
    if (strcmp(target, qemu->compute->options.node) == 0)
        return atl_fail(err, ATL_E_INVALID, "target", ATL_CODED("target-is-local", "target is local node."));
    if (atl_directory_node(node_directory(qemu), target) == NULL)
        return atl_fail(err, ATL_E_ABSENT, "target", ATL_CODED("no-such-node", "no such cluster node '%s'"),
                        target);
    return ATL_OK;
}

/*
 * Requires Datastore.AllocateSpace on each target storage. The contract leaves this check to the code (`code:
 * true`).
 */
static enum atl_code check_storage_permissions(struct compute_vm_module *qemu, struct atl_request *request,
                                               const char *map, struct atl_error *err)
{
    static const char *const allocate[] = {"Datastore.AllocateSpace", NULL};
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_errors errors = {0};
    const char **storages = atl_storage_map_targets(map, arena);
    atl_storage_map_check(map, "targetstorage", &errors);
    if (errors.count > 0)
        return atl_fail_as(err, ATL_E_INVALID, "targetstorage", errors.items[0].text, errors.items[0].coding);

    for (size_t i = 0; storages[i] != NULL; i++)
        ATL_TRY(atl_authorizer_require(qemu->compute->authorizer, atl_request_principal(request),
                                       atl_arena_format(arena, "/storage/%s", storages[i]), allocate, err));
    return ATL_OK;
}

static Atoll__Qemu__V1__Move *build_move(const struct compute_vm_module *qemu,
                                         const Atoll__Qemu__V1__MigrateRequest *in, struct atl_arena *arena)
{
    const struct atl_file *datacenter = atl_tree_cache_get(qemu->compute->tree_cache, "datacenter.cfg");
    auto move = pb_qemu_move_new(arena);
    move->peer = in->target;
    move->has_online = in->has_online;
    move->online = in->online;
    move->has_force = in->has_force;
    move->force = in->force;
    move->has_limit_kib_s = in->has_bwlimit;
    move->limit_kib_s = in->bwlimit;
    move->network =
        in->migration_network ?: atl_cluster_migration_network(compute_datacenter_text(qemu->compute), arena);
    move->storages = in->targetstorage;
    move->has_with_local_disks = in->has_with_local_disks;
    move->with_local_disks = in->with_local_disks;
    move->datacenter = datacenter != NULL ? atl_arena_strdup(arena, atl_tree_cache_plain(datacenter)) : NULL;
    return move;
}

static enum atl_code check_migrate(struct compute_vm_module *qemu, struct atl_request *request,
                                   const Atoll__Qemu__V1__MigrateRequest *in,
                                   Atoll__Qemu__V1__Work **ret_spec, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct compute_file file;
    bool running = compute_vm_state(qemu, in->vmid) != COMPUTE_STOPPED;
    ATL_TRY(check_target(qemu, in->target, err));
    ATL_TRY(compute_vm_check_host_permission(qemu, request, in->has_force && in->force, "force", err));
    ATL_TRY(check_storage_permissions(qemu, request, in->targetstorage, err));
    ATL_TRY(compute_vm_load_config(qemu, in->vmid, arena, &file, NULL, err));
    ATL_TRY(compute_guest_check_unlocked(&compute_vm_kind, file.main->state->lock, err));
    if (running && !(in->has_online && in->online))
        return atl_fail(err, ATL_E_STATE, "online",
                        ATL_CODED("vm-migrate-running", "can't migrate running VM without --online"));

    if (in->migration_type != NULL && strcmp(in->migration_type, "insecure") == 0)
        atl_request_warn(request, "migration_type=insecure works like secure: the data is always encrypted");
    *ret_spec = compute_vm_task_spec_new(qemu, request, in->vmid, arena);
    (*ret_spec)->move = build_move(qemu, in, arena);
    return ATL_OK;
}

static void answer_migrate(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    struct compute_vm_module *qemu = user;
    const Atoll__Qemu__V1__MigrateRequest *in = (const Atoll__Qemu__V1__MigrateRequest *)input;
    Atoll__Qemu__V1__Work *spec = NULL;
    struct atl_error error = {0};
    if (check_migrate(qemu, request, in, &spec, &error) != ATL_OK) {
        atl_request_fail(request, &error, NULL);
        return;
    }
    compute_task_reply(qemu->compute, request, "qmigrate",
                       atl_arena_format(atl_request_arena(request), "%" PRIu32, in->vmid), &spec->base);
}

void compute_vm_migrate(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const struct compute_vm_module *qemu = user;
    const Atoll__Qemu__V1__MigrateRequest *in = (const Atoll__Qemu__V1__MigrateRequest *)input;
    const struct compute_ha_request params = {
        .kind = &compute_vm_kind, .vmid = in->vmid, .verb = "migrate", .target = in->target};
    if (!compute_ha_forward(qemu->compute, request, &params))
        compute_vm_refresh_state(user, request, input, in->vmid, answer_migrate);
}

/* --- MigratePrecondition --- */

static char **to_strings(const char **items, struct atl_arena *arena, size_t *ret_count)
{
    size_t count = 0;
    while (items[count] != NULL)
        count++;
    char **texts = atl_arena_array(arena, char *, count + 1);
    for (size_t i = 0; i < count; i++)
        texts[i] = atl_arena_strdup(arena, items[i]);
    *ret_count = count;
    return texts;
}

static void add_disk(Atoll__Qemu__V1__MigratePreconditionReply *reply,
                     const struct compute_move_volume *volume, struct atl_arena *arena)
{
    auto disk = pb_qemu_local_disk_new(arena);
    disk->volid = atl_arena_strdup(arena, volume->volid);
    disk->has_size = volume->declared_size > 0;
    disk->size = volume->declared_size;
    disk->cdrom = volume->cdrom;
    disk->is_unused = volume->unused && !volume->is_memory;
    if (!volume->unused)
        pb_qemu_local_disk_copy_drivename(disk, arena, volume->name);
    pb_qemu_local_disk_set_is_attached(disk, !volume->unused && !volume->pending);
    pb_qemu_local_disk_set_is_tpmstate(disk, volume->is_tpm);
    pb_qemu_local_disk_set_is_vmstate(disk, volume->is_memory);
    pb_qemu_local_disk_set_replicate(disk, !volume->skips_replication);
    pb_qemu_local_disk_set_shared(disk, false);
    reply->local_disks[reply->n_local_disks++] = disk;
}

struct check_op {
    Atoll__Qemu__V1__MigratePreconditionReply *reply;
    struct atl_arena *arena;
    struct compute_move_volume *volumes;
    size_t volume_count;
    struct compute_move_input input;
    const Atoll__Replication__V1__Record *replicas; /* may be NULL */
    const struct compute_move_storage_config *storage_configs;
    size_t storage_count;
    struct atl_ties ties;
    const char *config; /* the guest's file */
    const struct compute_processor_verdict *verdicts;
};

/* Lists why the VM cannot migrate to the node, as NULL-terminated texts. */
static const char **find_obstacles(const struct check_op *check_op, const char *node)
{
    struct atl_errors *errors = atl_arena_new(check_op->arena, struct atl_errors);
    const bool has_replica = check_op->replicas != NULL && atl_replica_find(check_op->replicas, node) != NULL;
    for (size_t i = 0; i < check_op->volume_count; i++) /* the plan only asks whether there is a generation */
        check_op->volumes[i].generation = has_replica ? "" : NULL;
    compute_move_foresee(&check_op->input, check_op->arena, errors);
    for (const struct atl_vnet_tie *tie =
             atl_ties_find_vnets(&check_op->ties, check_op->config, check_op->arena);
         tie->key != NULL; tie++)
        if (!atl_list_has(&tie->nodes, node))
            atl_errors_add(errors, tie->key, ATL_TIES_LACKS_VNET, tie->vnet);
    for (const struct compute_processor_verdict *verdict = check_op->verdicts; verdict->node != NULL;
         verdict++)
        if (verdict->loss != NULL && strcmp(verdict->node, node) == 0)
            atl_errors_add(errors, "cpu", "the processor of the target %s", verdict->loss);

    const char **texts = atl_arena_array(check_op->arena, const char *, errors->count + 1);
    for (size_t i = 0; i < errors->count; i++)
        texts[i] = atl_arena_format(check_op->arena, "%s: %s", errors->items[i].field, errors->items[i].text);
    return texts;
}

static void add_node(struct check_op *check_op, const char *node)
{
    Atoll__Qemu__V1__MigratePreconditionReply *reply = check_op->reply;
    const char **missing =
        compute_move_unavailable(check_op->volumes, check_op->volume_count, check_op->storage_configs,
                                 check_op->storage_count, node, check_op->arena);
    const char **obstacles = find_obstacles(check_op, node);
    if (missing[0] == NULL && obstacles[0] == NULL) {
        reply->allowed_nodes[reply->n_allowed_nodes++] = atl_arena_strdup(check_op->arena, node);
        return;
    }

    auto entry = pb_qemu_unfit_node_entry_new(check_op->arena);
    entry->key = atl_arena_strdup(check_op->arena, node);
    entry->value = pb_qemu_unfit_node_new(check_op->arena);
    entry->value->unavailable_storages =
        to_strings(missing, check_op->arena, &entry->value->n_unavailable_storages);
    entry->value->obstacles = to_strings(obstacles, check_op->arena, &entry->value->n_obstacles);
    reply->not_allowed_nodes->entry[reply->not_allowed_nodes->n_entry++] = entry;
}

/* target: the only node in question, or NULL. */
static bool is_candidate(const struct compute_vm_module *qemu, const struct atl_directory_node *node,
                         const char *target)
{
    return !node->associate && strcmp(node->node, qemu->compute->options.node) != 0 &&
           (target == NULL || strcmp(node->node, target) == 0);
}

static void add_nodes(const struct compute_vm_module *qemu, struct check_op *check_op, const char *target)
{
    size_t count = atl_directory_count(node_directory(qemu));
    check_op->reply->allowed_nodes = atl_arena_array(check_op->arena, char *, count + 1);
    check_op->reply->not_allowed_nodes = pb_qemu_unfit_node_map_new(check_op->arena);
    check_op->reply->not_allowed_nodes->entry =
        atl_arena_array(check_op->arena, Atoll__Qemu__V1__UnfitNodeEntry *, count + 1);
    for (size_t i = 0; i < count; i++) {
        const struct atl_directory_node *node = atl_directory_at(node_directory(qemu), i);
        if (is_candidate(qemu, node, target))
            add_node(check_op, node->node);
    }
}

static void add_mapping(struct atl_buf *out, const char *kind, uint32_t index, const char *mapping)
{
    if (mapping == NULL)
        return;
    atl_json_add(out, "%s'%s%" PRIu32 "':{'name':'%s'}", out->length > 1 ? "," : "", kind, index, mapping);
}

static char *mapped_info(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    atl_buf_char(&out, '{');
    for (size_t i = 0; i < config->n_hostpci; i++)
        if (config->hostpci[i]->value != NULL)
            add_mapping(&out, "hostpci", config->hostpci[i]->index, config->hostpci[i]->value->mapping);

    for (size_t i = 0; i < config->n_usb; i++)
        if (config->usb[i]->value != NULL)
            add_mapping(&out, "usb", config->usb[i]->index, config->usb[i]->value->mapping);
    atl_buf_char(&out, '}');
    return atl_arena_strdup(arena, out.data);
}

/*
 * Asks storage-agent whether a qcow2 image keeps its snapshots. storage.cfg cannot tell, because an image
 * keeps the kind of its snapshots when the storage's setting changes.
 */
struct chain_probe {
    struct precondition_op *op;
    struct chain_probe *next;
    const char *volid;
    bool is_known, keeps_snapshots;
};

struct precondition_op {
    struct compute_vm_module *qemu;
    struct atl_request *request;
    const Atoll__Qemu__V1__MigratePreconditionRequest *in;
    struct chain_probe *probes;
    struct compute_processor_verdict *verdicts;
    size_t waiting;
};

static bool keeps_snapshots(const struct precondition_op *op, const struct check_op *check_op,
                            const struct compute_move_volume *volume)
{
    for (const struct chain_probe *probe = op->probes; probe != NULL; probe = probe->next)
        if (probe->is_known && strcmp(probe->volid, volume->volid) == 0)
            return probe->keeps_snapshots;
    return compute_move_keeps_snapshots(check_op->storage_configs, check_op->storage_count, volume);
}

static enum atl_code fill_precondition(const struct precondition_op *op,
                                       Atoll__Qemu__V1__MigratePreconditionReply *reply,
                                       struct atl_arena *arena, struct atl_error *err)
{
    struct compute_vm_module *qemu = op->qemu;
    const Atoll__Qemu__V1__MigratePreconditionRequest *in = op->in;
    const struct atl_file *storages = atl_tree_cache_get(qemu->compute->tree_cache, "storage.cfg");
    struct compute_file file;
    if (in->target != NULL)
        ATL_TRY(check_target(qemu, in->target, err));
    ATL_TRY(compute_vm_load_config(qemu, in->vmid, arena, &file, NULL, err));

    struct check_op check_op = {
        .reply = reply,
        .arena = arena,
        .verdicts = op->verdicts,
        .ties = atl_tree_cache_ties(qemu->compute->tree_cache, false, arena),
        .config = atl_tree_cache_plain(compute_guest_file(qemu->compute, &compute_vm_kind, in->vmid))};
    struct compute_move_volume *volumes = compute_move_volumes(&file, arena, &check_op.volume_count);
    check_op.volumes = volumes;
    check_op.storage_configs = compute_move_storage_configs(
        storages != NULL ? atl_tree_cache_plain(storages) : "", arena, &check_op.storage_count);
    reply->running = compute_vm_state(qemu, in->vmid) != COMPUTE_STOPPED;
    reply->has_dbus_vmstate = true; /* a live migration always takes the open connections along */
    reply->local_disks = atl_arena_array(arena, Atoll__Qemu__V1__LocalDisk *, check_op.volume_count + 1);
    for (size_t i = 0; i < check_op.volume_count; i++) {
        const char *suffix = strrchr(volumes[i].volid, '.');
        volumes[i].format = suffix != NULL ? suffix + 1 : NULL;
        volumes[i].shared =
            compute_move_shared(check_op.storage_configs, check_op.storage_count, volumes[i].storage);
        volumes[i].stream =
            compute_move_stream(check_op.storage_configs, check_op.storage_count, &volumes[i]);
        volumes[i].has_native_snapshots = keeps_snapshots(op, &check_op, &volumes[i]);
        if (!volumes[i].declared_shared && !volumes[i].shared)
            add_disk(reply, &volumes[i], arena);
    }

    check_op.input = (struct compute_move_input){.vmid = in->vmid,
                                                 .file = &file,
                                                 .running = reply->running,
                                                 .volumes = volumes,
                                                 .volume_count = check_op.volume_count};

    const struct atl_file *record =
        atl_tree_cache_get(qemu->compute->tree_cache, atl_replica_path(in->vmid, arena));
    check_op.replicas = record != NULL ? atl_replica_read(record->bytes, record->size, arena) : NULL;
    reply->local_resources =
        to_strings(compute_move_devices(file.main->config, arena), arena, &reply->n_local_resources);
    reply->mapped_resources =
        to_strings(compute_move_mapped(file.main->config, arena), arena, &reply->n_mapped_resources);
    reply->mapped_resource_info = mapped_info(file.main->config, arena);
    add_nodes(qemu, &check_op, in->target);
    return ATL_OK;
}

static void answer_precondition(const struct precondition_op *op)
{
    struct compute_vm_module *qemu = op->qemu;
    struct atl_request *request = op->request;
    const Atoll__Qemu__V1__MigratePreconditionRequest *in = op->in;
    auto reply = pb_qemu_migrate_precondition_reply();
    struct atl_error error = {0};
    if (fill_precondition(op, &reply, atl_request_arena(request), &error) != ATL_OK)
        atl_request_fail(request, &error, NULL);
    else if (compute_ha_managed(qemu->compute, &compute_vm_kind, in->vmid))
        compute_vm_affinity_reply(qemu->compute, request, in->vmid, &reply);
    else
        (void)atl_request_reply(request, &reply.base);
}

static void on_answer_arrived(void *user)
{
    struct precondition_op *op = user;
    if (--op->waiting == 0)
        answer_precondition(op);
}

/* Lists the nodes that must provide the guest's processor. config may be NULL. */
static struct compute_processor_verdict *list_processor_targets(const struct precondition_op *op,
                                                                const Atoll__Qemu__V1__Config *config)
{
    struct atl_arena *arena = atl_request_arena(op->request);
    const size_t count = atl_directory_count(node_directory(op->qemu));
    struct compute_processor_verdict *verdicts =
        atl_arena_array(arena, struct compute_processor_verdict, count + 1);
    if (config == NULL || compute_vm_state(op->qemu, op->in->vmid) == COMPUTE_STOPPED ||
        !compute_processor_is_readable(op->qemu->driver, config))
        return verdicts;

    for (size_t i = 0, listed = 0; i < count; i++) {
        const struct atl_directory_node *node = atl_directory_at(node_directory(op->qemu), i);
        if (is_candidate(op->qemu, node, op->in->target))
            verdicts[listed++].node = atl_arena_strdup(arena, node->node);
    }
    return verdicts;
}

static void on_chain_probed(const struct atl_reply *reply, void *user)
{
    struct chain_probe *probe = user;
    const Atoll__Storage__V1__VolumeInfo *info = (const void *)reply->output;
    probe->is_known = reply->code == ATL_OK;
    probe->keeps_snapshots = probe->is_known && compute_move_reports_snapshots(info);
    on_answer_arrived(probe->op);
}

static void begin_precondition(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct precondition_op *op = atl_arena_new(arena, struct precondition_op);
    *op = (struct precondition_op){.qemu = user, .request = request, .in = (const void *)input};
    struct compute_file file;
    size_t count = 0;
    const bool is_read = compute_vm_load_config(op->qemu, op->in->vmid, arena, &file, NULL, NULL) == ATL_OK;
    const struct compute_move_volume *volumes = is_read ? compute_move_volumes(&file, arena, &count) : NULL;
    for (size_t i = 0; i < count; i++) {
        if (!atl_text_ends(volumes[i].volid, ".qcow2") ||
            compute_file_snapshot_of(&file, volumes[i].volid) == NULL)
            continue;
        const struct chain_probe probe = {.op = op, .next = op->probes, .volid = volumes[i].volid};
        auto path = pb_storage_path_request();
        pb_storage_path_request_set_volid(&path, probe.volid);
        op->probes = atl_arena_copy(arena, &probe, sizeof probe);
        op->waiting++;
        (void)atl_bus_call(op->qemu->compute->bus, &atl_rpc_storage_v1_Volumes_Path, &path.base,
                           &(const struct atl_call_options){.deadline = 2 * ATL_SECOND}, on_chain_probed,
                           op->probes);
    }

    op->waiting++;
    op->verdicts = list_processor_targets(op, is_read ? file.main->config : NULL);
    compute_move_compare_processors(op->qemu, request, op->in->vmid, op->verdicts, on_answer_arrived, op);
}

void compute_vm_migrate_precondition(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    compute_vm_refresh_state(user, request, input,
                             ((const Atoll__Qemu__V1__MigratePreconditionRequest *)input)->vmid,
                             begin_precondition);
}

/* --- receiving --- */

struct compute_vm_receive {
    struct compute_vm_receive *next;
    struct atl_request *request;
    char upid[ATL_UPID_MAX];
};

static struct atl_request *remove_waiter(struct compute_vm_module *qemu, const char *upid)
{
    for (struct compute_vm_receive **at = &qemu->receives; *at != NULL; at = &(*at)->next) {
        struct compute_vm_receive *receive = *at;
        struct atl_request *request = receive->request;
        if (strcmp(receive->upid, upid) != 0)
            continue;
        *at = receive->next;
        free(receive);
        return request;
    }
    return NULL;
}

void compute_vm_receives_free(struct compute_vm_module *qemu)
{
    while (qemu->receives != NULL) {
        struct compute_vm_receive *receive = qemu->receives;
        qemu->receives = receive->next;
        free(receive); /* the bus frees the request */
    }
}

static enum atl_code own_address(const struct compute_vm_module *qemu, const char *network, char address[64],
                                 struct atl_error *err)
{
    const struct atl_directory_node *own =
        atl_directory_node(node_directory(qemu), qemu->compute->options.node);
    if (own == NULL)
        return atl_fail(err, ATL_E_STATE, "target", ATL_CODED("no-cluster", "the node is not in a cluster"));
    (void)atl_copy(address, 64, own->address);
    struct atl_error cause = {0};
    if (network == NULL || atl_stream_address_in(network, address, &cause) == ATL_OK)
        return ATL_OK;
    return atl_fail_as(err, cause.code, "migration_network", cause.text, cause.coding);
}

static enum atl_code handle_receive(struct compute_vm_module *qemu, struct atl_request *request,
                                    const Atoll__Qemu__V1__ReceiveRequest *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct compute_vm_receive *receive = atl_new0(struct compute_vm_receive);
    auto move = pb_qemu_move();
    char address[64];
    enum atl_code code = own_address(qemu, in->network, address, err);
    if (code == ATL_OK) {
        Atoll__Qemu__V1__Work *spec = compute_vm_task_spec_new(qemu, NULL, in->vmid, arena);
        move.peer = in->source;
        move.address = address;
        move.network = in->network;
        spec->move = &move;
        const struct atl_task_start start = {.type = "qmreceive",
                                             .id = atl_arena_format(arena, "%" PRIu32, in->vmid),
                                             .user = in->user ?: "root@pam",
                                             .spec = &spec->base,
                                             .request_id = atl_request_id(request)};
        code = atl_task_start(qemu->compute->tasks, &start, receive->upid, err);
    }
    if (code != ATL_OK) {
        free(receive);
        return err->code;
    }

    receive->request = request;
    receive->next = qemu->receives;
    qemu->receives = receive;
    return ATL_OK;
}

static void handle_listening(struct compute_vm_module *qemu, struct atl_request *request,
                             const Atoll__Qemu__V1__ListeningRequest *in)
{
    auto done = pb_qemu_listening_reply();
    auto reply = pb_qemu_receive_reply();
    struct atl_request *waiting = in->offer != NULL ? remove_waiter(qemu, in->upid) : NULL;
    reply.upid = in->upid;
    reply.offer = in->offer;
    if (waiting != NULL)
        (void)atl_request_reply(waiting, &reply.base);
    (void)atl_request_reply(request, &done.base);
}

ATL_HANDLERS(qemu_v1_Migration, struct compute_vm_module, .Receive_try = handle_receive,
             .Listening = handle_listening, .OfferProcessor_try = compute_move_offer_processor);

/* --- recovery --- */

static bool is_move(const struct atl_task_info *info)
{
    return compute_task_is_of(info, "qmigrate,qmreceive,qmremote");
}

void compute_vm_move_ended(struct compute_vm_module *qemu, const struct atl_task_info *info)
{
    struct atl_request *waiting = is_move(info) ? remove_waiter(qemu, info->upid) : NULL;
    if (waiting != NULL) {
        struct atl_error error = {0};
        (void)atl_fail(&error, ATL_E_STATE, NULL, "%s", info->exit);
        atl_request_fail(waiting, &error, NULL);
    }
}

bool compute_vm_move_is_idle(const struct compute_vm_module *qemu)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_task_info *infos = NULL;
    size_t count = 0;
    size_t total = 0;
    if (!compute_repairs_have_begun(qemu->compute))
        return false;

    atl_task_list(qemu->compute->reader, &(const struct atl_upid_filter){.active = true}, &arena, &infos,
                  &count, &total);
    for (size_t i = 0; i < count; i++)
        if (compute_task_is_of(&infos[i], "qmigrate"))
            return false;
    return true;
}

/*
 * Returns whether this is the guest's newest task of its type, and the guest has not moved to another cluster
 * since, which leaves it locked on purpose.
 */
static bool is_newest_move(const struct compute_survey *survey, const struct atl_task_info *task)
{
    const char *type = compute_task_cleanup_type(task, survey->arena);
    for (const struct atl_task_info *other = survey->tasks; other < survey->tasks + survey->task_count;
         other++)
        if (compute_task_is_newer(other, task) &&
            (strcmp(compute_task_cleanup_type(other, survey->arena), type) == 0 ||
             (strcmp(other->parts.type, "qmremote") == 0 && compute_task_succeeded(other))))
            return false;
    return true;
}

/* A failed recovery is repeated only while the guest is here and locked, because its notes may be outdated.
 */
static enum compute_finding find_vm_migration(void *, const struct compute_survey *survey,
                                              struct compute_repair *ret_repair)
{
    for (const struct atl_task_info *task = survey->tasks; task < survey->tasks + survey->task_count;
         task++) {
        if (!is_move(task) || task->state != ATL_TASK_STOPPED || compute_task_succeeded(task) ||
            strcmp(task->parts.node, survey->compute->options.node) != 0 || !is_newest_move(survey, task))
            continue;
        if (task->outcome == ATL_OUTCOME_INTERRUPTED ||
            (compute_task_is_cleanup(task) && !compute_task_is_of(task, "qmreceive") &&
             compute_guest_lock_is(survey->lock, "migrate") && !survey->has_active_task))
            return compute_vm_plan_cleanup(survey, task, ret_repair);
    }
    return COMPUTE_FOUND_NOTHING;
}

void compute_vm_migration_serve(struct compute_vm_module *qemu)
{
    ATL_SERVE(qemu->compute->bus, qemu_v1_Migration, qemu);
    compute_repairs_add_finder(qemu->compute, COMPUTE_FINDER_VM_MIGRATION, find_vm_migration, qemu);
}
