/* Applies, discards and locks the pending changes; creates and removes private networks. */
#include <ifaddrs.h>
#include <netinet/in.h>
#include <string.h>

#include "atoll/sdn/v1/sdn.msg.h"
#include "atoll/sdn/v1/status.msg.h"
#include "atoll/task/v1/common.msg.h"
#include "bus/directory.h"
#include "bus/handlers.h"
#include "core/zones/check.h"
#include "core/zones/edit.h"
#include "core/zones/private.h"
#include "drivers/devices.h"
#include "io/random.h"
#include "pure/config/files.h"
#include "task/request.h"
#include "zones/sections.h"

/* Lives in the request's arena. */
struct apply_op {
    struct sdn_zones *zones;
    struct atl_request *request;
    uint64_t version; /* that the transaction writes */
    char token[ATL_UUID_SIZE];
};

static void raise_version(struct apply_op *op, struct atl_txn *txn)
{
    (void)sdn_file_compare(op->zones, SDN_VERSION_PATH, txn);
    op->version = sdn_files_running(op->zones)->version + 1;
    const char *text = atl_arena_format(&txn->arena, "%" PRIu64 "\n", op->version);
    atl_txn_put(txn, SDN_VERSION_PATH, text, strlen(text));
}

static void copy_files(const struct sdn_zones *zones, const char *from, const char *to, struct atl_txn *txn)
{
    for (enum sdn_config_file kind = 0; kind < SDN_CONFIG_FILES; kind++) {
        const char *target = sdn_file_path(to, kind, &txn->arena);
        const struct atl_file *new = sdn_file_compare(zones, sdn_file_path(from, kind, &txn->arena), txn);
        const struct atl_file *old = sdn_file_compare(zones, target, txn);
        if (new == NULL && old != NULL)
            atl_txn_delete(txn, target);
        else if (new != NULL &&
                 (old == NULL || old->size != new->size || memcmp(old->bytes, new->bytes, new->size) != 0))
            atl_txn_put(txn, target, new->bytes, new->size);
    }
}

/* A line that the reader has left out could be the one that keeps a network closed. */
enum atl_code sdn_check_files(struct sdn *sdn, const char *outcome, struct atl_arena *arena,
                              struct atl_error *err)
{
    for (enum sdn_config_file kind = 0; kind < SDN_CONFIG_FILES; kind++) {
        const char *path = sdn_file_path(SDN_FILES_FOLDER, kind, arena);
        const struct atl_file *file = atl_tree_cache_get(sdn->tree_cache, path);
        struct atl_warnings warnings = {.arena = arena, .file = path};
        if (file != NULL)
            atl_file_check(path, file->bytes, file->size, &warnings);
        if (warnings.count > 0)
            return atl_fail(err, ATL_E_STATE, NULL, "%s: %s", outcome, warnings.items[0].text);
    }
    struct atl_error cause = {0};
    return sdn_config_check(sdn_zones_pending(sdn), true, &cause) == ATL_OK
               ? ATL_OK
               : atl_fail_at(err, ATL_E_STATE, NULL, outcome, cause.text, cause.coding);
}

/* Guests may have begun to use a vnet since it was removed from the files. */
static enum atl_code check_removed_vnets(struct sdn *sdn, struct atl_arena *arena, struct atl_error *err)
{
    const struct sdn_config *running = sdn_zones_running(sdn);
    struct sdn_guest_nics nics = {0};
    bool has_nics = false;
    for (size_t i = 0; i < running->files[SDN_VNETS].count; i++) {
        const char *name = running->files[SDN_VNETS].items[i].name;
        if (sdn_config_vnet(sdn_zones_pending(sdn), name) != NULL)
            continue;
        if (!has_nics)
            nics = sdn_zones_all_nics(sdn, arena);
        has_nics = true;
        ATL_TRY(sdn_check_vnet_unused(&nics, name, err));
    }
    return ATL_OK;
}

static enum atl_code use_lock(const struct apply_op *op, const Atoll__Sdn__V1__ApplyRequest *params,
                              struct atl_txn *txn, struct atl_error *err)
{
    ATL_TRY(sdn_files_check_lock(op->zones, params->lock_token, txn, err));
    if (params->lock_token != NULL && (!params->has_release_lock || params->release_lock))
        atl_txn_delete(txn, SDN_LOCK_PATH);
    return ATL_OK;
}

static void warn_of_idle_settings(struct atl_request *request, const struct sdn_config *config)
{
    for (enum sdn_config_file file = 0; file < SDN_CONFIG_FILES; file++)
        for (size_t i = 0; i < config->files[file].count; i++)
            sdn_sections_warn(request, config, file, &config->files[file].items[i]);
}

static enum atl_code make_apply(struct atl_request *request, const ProtobufCMessage *input,
                                struct atl_txn *txn, void *user, struct atl_errors *, struct atl_error *err)
{
    struct apply_op *op = user;
    enum atl_code code = use_lock(op, (const void *)input, txn, err);
    if (code == ATL_OK)
        code = sdn_check_files(op->zones->sdn, "nothing was applied", atl_request_arena(request), err);
    if (code == ATL_OK)
        code = check_removed_vnets(op->zones->sdn, atl_request_arena(request), err);
    if (code == ATL_OK)
        warn_of_idle_settings(request, sdn_zones_pending(op->zones->sdn));
    copy_files(op->zones, SDN_FILES_FOLDER, SDN_RUNNING_FOLDER, txn);
    raise_version(op, txn);
    return code;
}

static enum atl_code make_rollback(struct atl_request *, const ProtobufCMessage *input, struct atl_txn *txn,
                                   void *user, struct atl_errors *, struct atl_error *err)
{
    const struct apply_op *op = user;
    copy_files(op->zones, SDN_RUNNING_FOLDER, SDN_FILES_FOLDER, txn);
    return use_lock(op, (const void *)input, txn, err);
}

static enum atl_code make_lock(struct atl_request *, const ProtobufCMessage *input, struct atl_txn *txn,
                               void *user, struct atl_errors *, struct atl_error *err)
{
    const Atoll__Sdn__V1__LockRequest *params = (const void *)input;
    struct apply_op *op = user;
    struct sdn *sdn = op->zones->sdn;
    char digest[ATL_DIGEST_SIZE];
    if (sdn_file_compare(op->zones, SDN_LOCK_PATH, txn) != NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "the configuration is already locked");
    if (!params->allow_pending && sdn_config_differs(sdn_zones_running(sdn), sdn_zones_pending(sdn)))
        return atl_fail(err, ATL_E_STATE, "allow-pending",
                        ATL_CODED("pending-changes", "the configuration has pending changes"));
    sdn_files_compare(op->zones, SDN_FILES_FOLDER, txn);
    atl_digest(op->token, strlen(op->token), digest);
    atl_txn_put(txn, SDN_LOCK_PATH, digest, strlen(digest));
    return ATL_OK;
}

static enum atl_code make_unlock(struct atl_request *, const ProtobufCMessage *input, struct atl_txn *txn,
                                 void *user, struct atl_errors *, struct atl_error *err)
{
    const Atoll__Sdn__V1__UnlockRequest *params = (const void *)input;
    const struct apply_op *op = user;
    if (atl_tree_cache_get(op->zones->sdn->tree_cache, SDN_LOCK_PATH) == NULL)
        return ATL_OK;
    atl_txn_delete(txn, SDN_LOCK_PATH);
    return params->force ? ATL_OK : sdn_files_check_lock(op->zones, params->lock_token, txn, err);
}

static void add_taken(struct sdn_private_edit *edit, size_t *capacity, struct atl_cidr address)
{
    struct atl_cidr *taken = atl_arena_grow(edit->arena, (void *)(uintptr_t)edit->taken, edit->taken_count,
                                            capacity, sizeof address);
    taken[edit->taken_count++] = address;
    edit->taken = taken;
}

/* The cluster addresses of all nodes, and the IPv4 networks of this one. */
static void read_taken(const struct sdn *sdn, struct sdn_private_edit *edit)
{
    const struct atl_directory *directory = sdn->program->directory;
    struct ifaddrs *list = NULL;
    size_t capacity = 0;
    for (size_t i = 0; i < atl_directory_count(directory); i++)
        if (atl_cidr_of(atl_directory_at(directory, i)->address).text[0] != '\0')
            add_taken(edit, &capacity, atl_cidr_of(atl_directory_at(directory, i)->address));
    if (getifaddrs(&list) < 0)
        return;
    for (const struct ifaddrs *at = list; at != NULL; at = at->ifa_next) {
        if (at->ifa_addr == NULL || at->ifa_netmask == NULL || at->ifa_addr->sa_family != AF_INET)
            continue;
        const struct sockaddr_in *own = (const void *)at->ifa_addr;
        const struct sockaddr_in *mask = (const void *)at->ifa_netmask;
        struct atl_cidr address = atl_cidr_from_bytes(&own->sin_addr, sizeof own->sin_addr);
        address.prefix = (uint8_t)__builtin_popcount(mask->sin_addr.s_addr);
        add_taken(edit, &capacity, address);
    }
    freeifaddrs(list);
}

static enum atl_code require_wireguard(const struct sdn *sdn, struct atl_error *err)
{
    SDN_DEVICES_AT_EXIT struct sdn_devices *devices = NULL;
    ATL_TRY(sdn_devices_open(&devices, err));
    if (sdn_devices_lack_wireguard(devices))
        return atl_fail(err, ATL_E_STATE, "encrypt",
                        ATL_CODED("no-wireguard", "the kernel of node %s has no WireGuard"), sdn->node);
    return ATL_OK;
}

static enum atl_code edit_network(struct atl_request *request, const ProtobufCMessage *input, struct sdn *sdn,
                                  struct sdn_private_edit *edit, struct atl_error *err)
{
    if (atl_request_rpc(request) == &atl_rpc_sdn_v1_Sdn_DestroyNetwork) {
        const char *name = ((const Atoll__Sdn__V1__DestroyNetworkRequest *)input)->name;
        const struct sdn_guest_nics nics = sdn_zones_all_nics(sdn, edit->arena);
        ATL_TRY(sdn_private_destroy(edit, name, err));
        return sdn_check_vnet_unused(&nics, name, err);
    }
    const Atoll__Sdn__V1__CreateNetworkRequest *params = (const void *)input;
    atl_random_bytes_or_abort(edit->random, sizeof edit->random);
    read_taken(sdn, edit);
    ATL_TRY(sdn_check_vnet_name(sdn, request, params->name, "name", err));
    ATL_TRY(sdn_private_create(edit, params, err));
    if (params->encrypt)
        ATL_TRY(require_wireguard(sdn, err));
    const struct atl_cidr network = atl_cidr_of(params->cidr);
    return sdn_check_gateway(sdn, edit->configs[0], sdn_subnet_id(params->name, &network, edit->arena),
                             "cidr", err);
}

static enum atl_code make_network(struct atl_request *request, const ProtobufCMessage *input,
                                  struct atl_txn *txn, void *user, struct atl_errors *, struct atl_error *err)
{
    static const char *const folders[] = {SDN_FILES_FOLDER, SDN_RUNNING_FOLDER};
    struct apply_op *op = user;
    struct atl_arena *arena = atl_request_arena(request);
    struct sdn_config configs[] = {*sdn_zones_pending(op->zones->sdn), *sdn_zones_running(op->zones->sdn)};
    const size_t fabric_counts[] = {configs[0].files[SDN_FABRICS].count, configs[1].files[SDN_FABRICS].count};
    struct sdn_private_edit edit = {.configs = {&configs[0], &configs[1]}, .arena = arena};
    const char *token = atl_message_text(atl_request_rpc(request)->input, input, "lock-token", arena);
    enum atl_code code = sdn_files_check_lock(op->zones, token, txn, err);
    if (code == ATL_OK)
        code = edit_network(request, input, op->zones->sdn, &edit, err);
    for (size_t i = 0; i < ATL_COUNT(folders); i++) {
        sdn_files_compare(op->zones, folders[i], txn);
        for (enum sdn_config_file file = SDN_ZONES; file <= SDN_SUBNETS && code == ATL_OK; file++)
            code = sdn_file_put(&configs[i], folders[i], file, txn, err);
        if (code == ATL_OK && configs[i].files[SDN_FABRICS].count != fabric_counts[i])
            code = sdn_file_put(&configs[i], folders[i], SDN_FABRICS, txn, err);
    }
    raise_version(op, txn);
    return code;
}

static void start_task(const struct atl_error *error, const struct atl_errors *errors, void *user)
{
    const struct apply_op *op = user;
    if (error != NULL) {
        atl_request_fail(op->request, error, errors);
        return;
    }
    struct atl_arena *arena = atl_request_arena(op->request);
    auto work = pb_sdn_apply_work();
    work.version = op->version;
    for (const char *const *node = sdn_node_names(op->zones->sdn, arena); *node != NULL; node++)
        pb_sdn_apply_work_add_nodes(&work, arena, NULL, *node);
    atl_task_reply(op->zones->sdn->tasks, op->request,
                   (struct atl_task_start){.type = SDN_ZONES_TASK, .id = "", .spec = &work.base});
}

static struct atl_edit edit_of(struct atl_request *request, const ProtobufCMessage *input, void *user,
                               atl_edit_fn *make)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct apply_op *op = atl_arena_new(arena, struct apply_op);
    *op = (struct apply_op){.zones = user, .request = request};
    return (struct atl_edit){.request = request,
                             .input = input,
                             .output = &pb_task_nothing_new(arena)->base,
                             .make = make,
                             .user = op,
                             .finish =
                                 (atl_request_rpc(request)->flags & ATL_R_TASK) != 0 ? start_task : NULL};
}

static void begin_edit(const struct atl_edit edit)
{
    const struct apply_op *op = edit.user;
    atl_edit_begin(op->zones->sdn->edits, &edit);
}

static void rpc_apply(struct sdn_zones *zones, struct atl_request *request,
                      const Atoll__Sdn__V1__ApplyRequest *in)
{
    begin_edit(edit_of(request, &in->base, zones, make_apply));
}

static void rpc_rollback(struct sdn_zones *zones, struct atl_request *request,
                         const Atoll__Sdn__V1__ApplyRequest *in)
{
    begin_edit(edit_of(request, &in->base, zones, make_rollback));
}

static void rpc_change_network(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    begin_edit(edit_of(request, input, user, make_network));
}

static void rpc_unlock(struct sdn_zones *zones, struct atl_request *request,
                       const Atoll__Sdn__V1__UnlockRequest *in)
{
    begin_edit(edit_of(request, &in->base, zones, make_unlock));
}

static void rpc_lock(struct sdn_zones *zones, struct atl_request *request,
                     const Atoll__Sdn__V1__LockRequest *in)
{
    struct atl_edit edit = edit_of(request, &in->base, zones, make_lock);
    struct apply_op *op = edit.user;
    Atoll__Sdn__V1__LockReply *reply = pb_sdn_lock_reply_new(atl_request_arena(request));
    reply->token = atl_random_uuid(op->token);
    edit.output = &reply->base;
    begin_edit(edit);
}

ATL_HANDLERS(sdn_v1_Sdn, struct sdn_zones, .Apply = rpc_apply, .Rollback = rpc_rollback,
             .DryRun_try = sdn_rpc_dry_run, .Check_try = sdn_rpc_check, .Lock = rpc_lock,
             .Unlock = rpc_unlock, .CreateNetwork_any = rpc_change_network,
             .DestroyNetwork_any = rpc_change_network);

void sdn_serve_apply(struct sdn_zones *zones)
{
    ATL_SERVE(zones->sdn->bus, sdn_v1_Sdn, zones);
}
