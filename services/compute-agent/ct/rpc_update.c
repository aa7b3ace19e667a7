/*
 * The method that changes a container's configuration. It creates new volumes, writes the file in one
 * transaction, then updates the running container. If it fails before the write, it removes the new volumes.
 */
#include <stdio.h>
#include <string.h>

#include "atoll/bin/v1/bin.atl.h"
#include "atoll/bin/v1/record.msg.h"
#include "atoll/lxc/v1/helper.msg.h"
#include "atoll/lxc/v1/lxc.atl.h"
#include "atoll/lxc/v1/lxc.msg.h"
#include "atoll/storage/v1/volume.msg.h"
#include "atoll/task/v1/common.msg.h"
#include "core/bin/text.h"
#include "core/ct/env.h"
#include "core/ct/hotplug.h"
#include "core/ct/mount_map.h"
#include "core/ct/update.h"
#include "core/ct/volume.h"
#include "core/guest/restore.h"
#include "ct/ct.h"
#include "drivers/lxc_mounted.h"
#include "guest/file_warnings.h"
#include "guest/ha.h"
#include "guest/hook.h"
#include "io/log.h"
#include "io/random.h"
#include "node/push.h"
#include "pure/config/cluster_options.h"
#include "pure/guest/tags.h"
#include "task/preview.h"
#include "task/request.h"
#include "tree/txn.h"
#include "tree/txn_author.h"

constexpr int VOLUMES_MAX = 257;

struct update_op { /* lives in the request's arena */
    struct compute_ct_module *module;
    struct atl_request *request;
    const Atoll__Lxc__V1__UpdateConfigRequest *in;
    uint8_t random[COMPUTE_CT_RANDOM];
    size_t next_mp; /* mount points before it have their volumes */
    char *created[VOLUMES_MAX];
    size_t created_count;
    size_t pending_frees; /* removals that the answer waits for */
    bool plugs;           /* the running container can take a pending change */
    struct compute_ct_change change;
    struct compute_ct_doc doc;
    struct compute_ct_doc before; /* without the change */
    struct atl_error error;
};

static void answer_when_done(struct update_op *update_op)
{
    auto reply = pb_task_nothing();
    if (update_op->pending_frees > 0)
        return;
    if (update_op->error.code != ATL_OK)
        atl_request_fail(update_op->request, &update_op->error, NULL);
    else if (update_op->plugs)
        compute_ct_hotplug_and_reply(update_op->module, update_op->request, update_op->in->vmid);
    else
        (void)atl_request_reply(update_op->request, &reply.base);
}

static void on_volume_freed(const struct atl_reply *reply, void *user)
{
    struct update_op *update_op = user;
    const Atoll__Storage__V1__FreeReply *result = (const Atoll__Storage__V1__FreeReply *)reply->output;
    if (reply->code != ATL_OK) {
        atl_log(ATL_WARNING, "volume-left", "a volume of a container is left behind: %s", reply->error.text);
        atl_request_warn(update_op->request, "a volume was not removed: %s", reply->error.text);
    } else if (result->kept != NULL) {
        atl_request_warn(update_op->request, "%s", result->kept);
    }
    update_op->pending_frees--;
    answer_when_done(update_op);
}

/* The storage-agent keeps a volume that another guest owns or names. */
static void free_volume(struct update_op *update_op, const char *volume)
{
    auto request = pb_storage_free_request();
    const struct atl_call_options options = {0};
    request.volid = atl_arena_strdup(atl_request_arena(update_op->request), volume);
    pb_storage_free_request_set_guest(&request, update_op->in->vmid);
    update_op->pending_frees++;
    (void)atl_bus_call(update_op->module->compute->bus, &atl_rpc_storage_v1_Volumes_Free, &request.base,
                       &options, on_volume_freed, update_op);
}

struct dropped_volume { /* in the request's arena */
    struct update_op *update_op;
    const char *volid;
};

static void on_offered_to_bin(const struct atl_reply *reply, void *user)
{
    const struct dropped_volume *dropped = user;
    if (reply->code != ATL_OK) {
        on_volume_freed(reply, dropped->update_op);
        return;
    }
    free_volume(dropped->update_op, dropped->volid);
    dropped->update_op->pending_frees--;
}

static void drop_volume(struct update_op *update_op, const char *volid, struct atl_revision written)
{
    struct compute_agent *compute = update_op->module->compute;
    struct atl_arena *arena = atl_request_arena(update_op->request);
    auto request = pb_bin_keep_request();
    ATL_BUF_AT_EXIT struct atl_buf before = {0};
    if (atl_cluster_bin_days(compute_datacenter_text(compute)) == 0) {
        free_volume(update_op, volid);
        return;
    }
    compute_ct_doc_write(&update_op->before, &before);
    request.vmid = update_op->in->vmid;
    request.setting = compute_bin_setting_of(before.data ?: "", volid, arena);
    pb_bin_keep_request_set_volid(&request, volid);
    pb_bin_keep_request_set_user(&request, atl_task_owner(update_op->request));
    update_op->pending_frees++;
    (void)atl_bus_call(
        compute->bus, &atl_rpc_bin_v1_Bin_Keep, &request.base,
        &(const struct atl_call_options){.min_revision = written,
                                         .action = atl_request_principal(update_op->request)->action},
        on_offered_to_bin,
        atl_arena_copy(arena, &(struct dropped_volume){update_op, volid}, sizeof(struct dropped_volume)));
}

static void free_volumes_and_fail(struct update_op *update_op)
{
    for (size_t i = 0; i < update_op->created_count; i++)
        free_volume(update_op, update_op->created[i]);
    answer_when_done(update_op);
}

/* The file already has the new limits, so a failure here is reported and not undone. */
static enum atl_code apply_live_limits(struct update_op *update_op)
{
    struct compute_ct_module *module = update_op->module;
    uint32_t vmid = update_op->in->vmid;
    struct atl_arena *arena = atl_request_arena(update_op->request);
    const Atoll__Lxc__V1__Config *config = update_op->doc.now->config;
    if (!update_op->change.limits || compute_ct_refresh_guest(module, vmid) == NULL)
        return ATL_OK;
    struct compute_ct_host_info host_info = compute_ct_read_host_info(module, vmid, arena);
    uint32_t *cpus = atl_arena_array(arena, uint32_t, module->host.cpus);
    uint32_t *load = atl_arena_array(arena, uint32_t, module->host.cpus);
    uint32_t cores = config->has_cores && config->cores < module->host.cpus ? (uint32_t)config->cores : 0;
    module->driver->cpu_load(&module->host, vmid, load);
    host_info.cpu_count = compute_ct_choose_cpus(cores, load, module->host.cpus, cpus);
    if (host_info.cpu_count == 0) { /* no limit: allow all CPUs */
        for (uint32_t cpu = 0; cpu < module->host.cpus; cpu++)
            cpus[cpu] = cpu;
        host_info.cpu_count = module->host.cpus;
    }
    host_info.cpus = cpus;
    return module->driver->limits(&module->host, vmid, config, &host_info, &update_op->error);
}

static void warn_local_mounts(const struct update_op *update_op)
{
    const Atoll__Lxc__V1__Config *set = update_op->in->config;
    for (size_t i = 0; i < set->n_mp; i++) {
        const char *name =
            atl_arena_format(atl_request_arena(update_op->request), "mp%" PRIu32, set->mp[i]->index);
        if (!set->mp[i]->value->shared)
            compute_ha_warn_local(update_op->module->compute, update_op->request, update_op->in->vmid, name,
                                  set->mp[i]->value->volume,
                                  set->mp[i]->value->has_replicate && !set->mp[i]->value->replicate);
    }
}

static void on_committed(const struct atl_txn_result *result, void *user)
{
    struct update_op *update_op = user;
    struct compute_ct_module *module = update_op->module;
    if (result->code != ATL_OK) {
        update_op->error = result->error;
        if (result->code == ATL_E_CONFLICT)
            (void)atl_fail_for(
                &update_op->error, ATL_REASON_DIGEST_CHANGED, NULL,
                ATL_CODED("changed-meanwhile",
                          "detected modified configuration - file changed by other user? Try again."));
        bool answer_lost = result->code == ATL_E_DEADLINE || result->code == ATL_E_UNAVAILABLE;
        if (answer_lost && result->error.reason != ATL_REASON_NO_QUORUM && update_op->created_count > 0) {
            (void)atl_fail(&update_op->error, result->code, NULL,
                           "%s; the change may have been saved, so its new volumes are kept (first: '%s')",
                           result->error.text, update_op->created[0]);
            update_op->created_count = 0;
        }
        free_volumes_and_fail(update_op);
        return;
    }
    for (size_t i = 0; i < update_op->change.freed_count; i++)
        if (compute_ct_volume_owned(update_op->change.freed[i], update_op->in->vmid))
            drop_volume(update_op, update_op->change.freed[i], result->revision);
        else
            atl_request_warn(
                update_op->request,
                ATL_CODED("volume-kept", "volume '%s' is kept: it does not belong to this container"),
                update_op->change.freed[i]);
    compute_push_soon(module->compute->push);
    if (update_op->in->config != NULL) {
        Atoll__Lxc__V1__Config set = *update_op->in->config;
        set.ostype = compute_ct_doc_desired(&update_op->doc)->ostype;
        set.unprivileged = update_op->doc.now->config->unprivileged;
        compute_ct_warn_of_new(update_op->module, update_op->request, &set);
        warn_local_mounts(update_op);
    }
    const struct compute_ct_doc *doc = &update_op->doc;
    if (module->driver->hotplug != NULL && compute_ct_find_guest(module, update_op->in->vmid) != NULL) {
        if (update_op->change.limits || doc->pending != NULL || doc->pending_delete != NULL)
            compute_ct_note_change(&module->host, update_op->in->vmid);
        update_op->plugs = compute_ct_doc_lock(doc) == NULL && compute_ct_plan_hotplug(doc)->name != NULL;
    }
    update_op->error.code = apply_live_limits(update_op);
    answer_when_done(update_op);
}

static bool deletes_lock(const Atoll__Lxc__V1__UpdateConfigRequest *in)
{
    char name[COMPUTE_CT_NAME];
    for (const char *at = in->delete_; compute_ct_next_name(&at, name);)
        if (strcmp(name, "lock") == 0)
            return true;
    return false;
}

static enum atl_code remove_lock(struct update_op *update_op)
{
    struct atl_error *err = &update_op->error;
    ATL_TRY(compute_require_host(update_op->module->compute, update_op->request, "delete", "removing a lock",
                                 err));
    if (compute_guest_lock_binds(compute_ct_doc_lock(&update_op->doc), true))
        return compute_guest_check_unlocked(&compute_ct_kind, compute_ct_doc_lock(&update_op->doc), err);
    /* The recovery of an interrupted migration needs the lock; the sweep starts its task. */
    if (!compute_repairs_have_begun(update_op->module->compute))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the compute-agent is starting - try again");
    ATL_TRY(compute_guest_check_lock_stale(update_op->module->compute, &compute_ct_kind, update_op->in->vmid,
                                           err));
    ATL_TRY(compute_ct_check_unmounted(&update_op->module->host, update_op->in->vmid, err));
    ATL_TRY(
        compute_restore_check_finished(&compute_ct_kind, update_op->doc.now->state->unfinished_restore, err));
    compute_ct_doc_set_lock(&update_op->doc, NULL);
    return ATL_OK;
}

/* Applies the change to a copy of the current file and validates the result. */
static enum atl_code change_doc(struct update_op *update_op)
{
    struct atl_arena *arena = atl_request_arena(update_op->request);
    struct compute_ct_module *module = update_op->module;
    struct atl_error *err = &update_op->error;
    const Atoll__Lxc__V1__UpdateConfigRequest *in = update_op->in;
    struct compute_ct_plan plan;
    ATL_TRY(compute_ct_load_doc(module, in->vmid, arena, &update_op->doc, err));
    if (deletes_lock(in))
        ATL_TRY(remove_lock(update_op));
    const struct compute_ct_update update = {.set = in->config,
                                             .remove = in->delete_,
                                             .revert = in->revert,
                                             .digest = in->digest,
                                             .running = compute_ct_refresh_guest(module, in->vmid) != NULL,
                                             .random = update_op->random,
                                             .mac_prefix = compute_ct_mac_prefix(module, arena)};
    enum atl_code code = compute_ct_doc_update(&update_op->doc, &update, &update_op->change, err);
    if (in->lock != NULL)
        compute_ct_doc_set_lock(&update_op->doc, in->lock);
    /* A container that could not start can still be unlocked. */
    bool sets = in->config != NULL && protobuf_c_message_get_packed_size(&in->config->base) > 0;
    bool only_unlocks =
        !sets && in->revert == NULL && in->delete_ != NULL && strcmp(in->delete_, "lock") == 0;
    if (code != ATL_OK || only_unlocks)
        return code;
    struct compute_ct_host_info host_info = compute_ct_read_host_info(module, in->vmid, arena);
    const struct atl_line *raw = NULL;
    size_t raw_count = compute_ct_doc_raw(&update_op->doc, &raw);
    return compute_ct_compile(compute_ct_doc_desired(&update_op->doc), raw, raw_count, &host_info, arena,
                              &plan, err);
}

static void commit_config(struct update_op *update_op)
{
    ATL_TXN_AT_EXIT struct atl_txn txn;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct compute_ct_module *module = update_op->module;
    const struct atl_file *file = compute_guest_file(module->compute, &compute_ct_kind, update_op->in->vmid);
    if (file == NULL || change_doc(update_op) != ATL_OK) {
        if (file == NULL)
            (void)atl_fail(&update_op->error, ATL_E_ABSENT, NULL,
                           "CT %" PRIu32 " was removed during the request", update_op->in->vmid);
        free_volumes_and_fail(update_op);
        return;
    }
    compute_ct_doc_write(&update_op->doc, &text);
    compute_warn_about_file(module->compute, update_op->request, update_op->in->vmid, &text);
    atl_txn_init(&txn);
    atl_txn_compare(&txn, file->path, file->revision);
    atl_txn_put(&txn, file->path, text.data, text.length);
    atl_txn_send_as(module->compute->bus, atl_txn_author_of(update_op->request), &txn,
                    atl_request_remaining(update_op->request), on_committed, update_op);
}

/* --- new volumes, one after the other --- */

static void next_volume(struct update_op *update_op);

static void on_volume_allocated(const struct atl_reply *reply, void *user)
{
    struct update_op *update_op = user;
    struct atl_arena *arena = atl_request_arena(update_op->request);
    Atoll__Lxc__V1__Mp *mp = update_op->in->config->mp[update_op->next_mp]->value;
    if (reply->code != ATL_OK) {
        update_op->error = reply->error;
        free_volumes_and_fail(update_op);
        return;
    }
    const Atoll__Storage__V1__AllocatedVolume *volume =
        (const Atoll__Storage__V1__AllocatedVolume *)reply->output;
    mp->volume = atl_arena_strdup(arena, volume->volid);
    mp->size = compute_ct_size_text(volume->size_bytes, arena);
    update_op->created[update_op->created_count++] = mp->volume;
    update_op->next_mp++;
    next_volume(update_op);
}

static void on_volume_found(const struct atl_reply *reply, void *user)
{
    struct update_op *update_op = user;
    if (reply->code != ATL_OK) {
        update_op->error = reply->error;
        free_volumes_and_fail(update_op);
        return;
    }
    uint64_t bytes = ((const Atoll__Storage__V1__VolumeInfo *)reply->output)->size_bytes;
    Atoll__Lxc__V1__Mp *mp = update_op->in->config->mp[update_op->next_mp++]->value;
    mp->size = compute_ct_size_text(bytes, atl_request_arena(update_op->request));
    next_volume(update_op);
}

/* A referenced volume must exist. The size from the storage overrides the size in the request. */
static void find_volume(struct update_op *update_op, char *volume)
{
    auto request = pb_storage_path_request();
    const struct atl_call_options options = {.deadline = atl_request_remaining(update_op->request)};
    request.volid = volume;
    (void)atl_bus_call(update_op->module->compute->bus, &atl_rpc_storage_v1_Volumes_Path, &request.base,
                       &options, on_volume_found, update_op);
}

/* The id of the container's root user on a new volume. */
static uint32_t root_id(struct update_op *update_op)
{
    struct atl_arena *arena = atl_request_arena(update_op->request);
    const struct compute_ct_host_info host_info =
        compute_ct_read_host_info(update_op->module, update_op->in->vmid, arena);
    const struct atl_line *raw = NULL;
    size_t count = compute_ct_doc_raw(&update_op->doc, &raw);
    const Atoll__Lxc__V1__IdMap *map =
        compute_ct_map_build(update_op->doc.now->config, raw, count, &host_info, arena);
    return compute_ct_mount_root_id(update_op->in->config->mp[update_op->next_mp]->value->idmap, map);
}

/* Copies the size if the mount point keeps its volume, so that a slow storage does not delay the change. */
static bool reuse_size(const struct update_op *update_op, uint32_t index, Atoll__Lxc__V1__Mp *mp)
{
    const Atoll__Lxc__V1__Config *before = update_op->before.now->config;
    for (size_t i = 0; i < before->n_mp; i++) {
        const Atoll__Lxc__V1__Mp *old = before->mp[i]->value;
        if (before->mp[i]->index != index || old->volume == NULL || old->size == NULL ||
            strcmp(old->volume, mp->volume) != 0 || (mp->size != NULL && strcmp(mp->size, old->size) != 0))
            continue;
        mp->size = old->size;
        return true;
    }
    return false;
}

static void next_volume(struct update_op *update_op)
{
    struct atl_arena *arena = atl_request_arena(update_op->request);
    const Atoll__Lxc__V1__Config *set = update_op->in->config;
    while (set != NULL && update_op->next_mp < set->n_mp &&
           (compute_ct_volume_kind(set->mp[update_op->next_mp]->value->volume) == COMPUTE_CT_HOST_PATH ||
            reuse_size(update_op, set->mp[update_op->next_mp]->index, set->mp[update_op->next_mp]->value)))
        update_op->next_mp++;
    if (set == NULL || update_op->next_mp >= set->n_mp) {
        commit_config(update_op);
        return;
    }
    if (compute_ct_volume_kind(set->mp[update_op->next_mp]->value->volume) == COMPUTE_CT_VOLUME_EXISTING) {
        find_volume(update_op, set->mp[update_op->next_mp]->value->volume);
        return;
    }
    char field[16];
    const char *store = NULL;
    uint64_t bytes = 0;
    (void)snprintf(field, sizeof field, "mp%" PRIu32, set->mp[update_op->next_mp]->index);
    enum atl_code code = compute_ct_volume_new(set->mp[update_op->next_mp]->value->volume, field, arena,
                                               &store, &bytes, &update_op->error);
    if (code == ATL_OK && bytes == 0)
        code = atl_fail(&update_op->error, ATL_E_INVALID, field,
                        ATL_CODED("mount-needs-size", "a new mount point needs a size"));
    if (code == ATL_OK && update_op->created_count >= VOLUMES_MAX)
        code = atl_fail(&update_op->error, ATL_E_LIMIT, field, "more than %d volumes", VOLUMES_MAX);
    if (code != ATL_OK) {
        free_volumes_and_fail(update_op);
        return;
    }
    auto request = pb_storage_alloc_request();
    request.storage = atl_arena_strdup(arena, store);
    request.vmid = update_op->in->vmid;
    pb_storage_alloc_request_set_purpose(&request, "rootdir");
    pb_storage_alloc_request_set_format(&request, "raw");
    pb_storage_alloc_request_set_filesystem(&request, "ext4");
    request.size_bytes = bytes;
    pb_storage_alloc_request_set_root_id(&request, root_id(update_op));
    const struct atl_call_options options = {.deadline = atl_request_remaining(update_op->request)};
    (void)atl_bus_call(update_op->module->compute->bus, &atl_rpc_storage_v1_Volumes_Alloc, &request.base,
                       &options, on_volume_allocated, update_op);
}

/* The root volume cannot be replaced; only its options may change. */
static enum atl_code check_rootfs(struct update_op *update_op)
{
    const Atoll__Lxc__V1__Config *set = update_op->in->config;
    const Atoll__Lxc__V1__Config *now = update_op->doc.now->config;
    if (set == NULL || set->rootfs == NULL)
        return ATL_OK;
    if (set->rootfs->volume == NULL || now->rootfs == NULL ||
        strcmp(set->rootfs->volume, now->rootfs->volume) != 0)
        return atl_fail(
            &update_op->error, ATL_E_INVALID, "rootfs",
            ATL_CODED("root-fixed", "the root volume cannot be replaced; its options can change"));
    set->rootfs->size = now->rootfs->size;
    return ATL_OK;
}

static enum atl_code check_privileges(struct update_op *update_op)
{
    const Atoll__Lxc__V1__UpdateConfigRequest *in = update_op->in;
    const struct compute_settings_change change = {.table = &atl_msg_lxc_v1_Config,
                                                   .current = &update_op->doc.now->config->base,
                                                   .next = &compute_ct_doc_desired(&update_op->doc)->base,
                                                   .set = in->config != NULL ? &in->config->base : NULL,
                                                   .remove = in->delete_,
                                                   .revert = in->revert};
    const struct compute_difference difference = {
        .kind = &compute_ct_kind,
        .vmid = in->vmid,
        .before = change.next,
        .after = compute_settings_after(&change, atl_request_arena(update_op->request))};
    return compute_check_settings(update_op->module->compute, update_op->request, &difference,
                                  &update_op->error);
}

static void reply_with_change_preview(const struct update_op *update_op)
{
    struct atl_arena *arena = atl_request_arena(update_op->request);
    Atoll__Lxc__V1__TaskSpec *spec = compute_ct_task_spec_new(update_op->module, update_op->in->vmid, arena);
    for (size_t i = 0; i < update_op->change.freed_count; i++)
        pb_lxc_task_spec_add_dropped(spec, arena, NULL, update_op->change.freed[i]);
    compute_task_reply(update_op->module->compute, update_op->request, "vzconfig", "", &spec->base);
}

static void on_hookscript_found(void *user)
{
    struct update_op *update_op = user;
    if (atl_request_is_preview(update_op->request))
        reply_with_change_preview(update_op);
    else
        next_volume(update_op);
}

/* Turns `merge-env` and `delete-env` into a whole `env`. An empty one removes the setting. */
static enum atl_code complete_env(struct update_op *update_op, struct atl_error *err)
{
    static const char *const options[] = {"VM.Config.Options", NULL};
    struct atl_arena *arena = atl_request_arena(update_op->request);
    const char *given = update_op->in->config != NULL ? update_op->in->config->env : NULL;
    if (update_op->in->delete_env == NULL && (!update_op->in->merge_env || given == NULL || given[0] == '\0'))
        return ATL_OK;
    ATL_TRY(atl_authorizer_require(
        update_op->module->compute->authorizer, atl_request_principal(update_op->request),
        atl_arena_format(arena, "/vms/%" PRIu32, update_op->in->vmid), options, err));
    Atoll__Lxc__V1__UpdateConfigRequest *in = atl_arena_copy(arena, update_op->in, sizeof *in);
    const char *env = given == NULL || in->merge_env ? compute_ct_doc_desired(&update_op->doc)->env : NULL;
    in->config = in->config ?: pb_lxc_config_new(arena);
    env = compute_ct_env_remove(compute_ct_env_merge(env, given, arena), in->delete_env ?: "", arena);
    pb_lxc_config_set_env(in->config, env ?: "");
    in->digest = in->digest ?: atl_arena_strdup(arena, update_op->doc.digest); /* no other variable is lost */
    update_op->in = in;
    return ATL_OK;
}

void compute_ct_rpc_update_config(struct compute_ct_module *module, struct atl_request *request,
                                  const Atoll__Lxc__V1__UpdateConfigRequest *in)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct update_op *update_op = atl_arena_new(arena, struct update_op);
    *update_op = (struct update_op){.module = module, .request = request, .in = in};
    struct atl_error *err = &update_op->error;
    enum atl_code code = compute_ct_load_doc(module, update_op->in->vmid, arena, &update_op->doc, err);
    if (code == ATL_OK)
        code = complete_env(update_op, err);
    const Atoll__Lxc__V1__Config *set = update_op->in->config;
    if (code == ATL_OK)
        code = compute_ct_check_lock_permission(module, request, update_op->in->lock, err);
    if (code == ATL_OK && !atl_random_bytes(update_op->random, sizeof update_op->random))
        code = atl_fail(err, ATL_E_IO, NULL, "the kernel gave no random bytes");
    if (code == ATL_OK && set != NULL) {
        update_op->in->config->tags =
            atl_tags_normalize(set->tags, compute_datacenter(module->compute, "tag-style", arena), arena);
        code = compute_ct_check_values(set, arena, err);
    }
    if (code == ATL_OK)
        code = check_privileges(update_op);
    if (code == ATL_OK)
        code = compute_ct_load_doc(module, update_op->in->vmid, arena, &update_op->before, err);
    if (code == ATL_OK)
        code = check_rootfs(update_op);
    if (code == ATL_OK)
        code = change_doc(update_op); /* validates before any volume is created */
    if (code == ATL_OK)
        compute_guest_check_hookscript(module->compute, request, update_op->before.now->config->hookscript,
                                       set != NULL ? set->hookscript : NULL, on_hookscript_found, update_op);
    else
        free_volumes_and_fail(update_op);
}
