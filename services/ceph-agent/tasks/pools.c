/* Creates, changes and destroys pools and file systems, with their storages. */
#include <string.h>

#include "atoll/storage/v1/storage.atl.h"
#include "atoll/storage/v1/storage.msg.h"
#include "core/pool_commands.h"
#include "pure/base/array.h"
#include "tasks/task.h"

#define GUEST_USER "atoll" /* QEMU gets this key, so it must not be the admin's */

static enum atl_code add_storage(struct ceph_op *op, const char *name, const char *type,
                                 Atoll__Storage__V1__Config *settings, struct atl_error *err)
{
    auto request = pb_storage_create_request();
    const struct atl_task_call call = {&atl_rpc_storage_v1_Storage_Create, &request.base, .to_the_end = true,
                                       .patience = ATL_MINUTE};
    const ProtobufCMessage *output = NULL;
    struct atl_error cause = {0};
    pb_storage_create_request_set_storage(&request, name);
    pb_storage_create_request_set_type(&request, type);
    request.config = settings;

    const enum atl_code code =
        ceph_run_on_node(op, op->node, ceph_new_daemon_job(op, ATL_CEPH_SYNC, NULL, NULL), NULL, &cause);
    if (code != ATL_OK || atl_task_call_at(op->task, &call, op->arena, &output, &cause) != ATL_OK)
        return atl_fail(err, cause.code, NULL, "Ceph has '%s' now, but its storage was not added: %s", name,
                        cause.text);
    atl_task_log(op->task, "added the storage '%s'", name);
    return ATL_OK;
}

static enum atl_code remove_storages(struct ceph_op *op, bool forces, bool only_checks, struct atl_error *err)
{
    for (size_t i = 0; i < op->work->n_storages; i++) {
        auto request = pb_storage_delete_request();
        const struct atl_task_call call = {&atl_rpc_storage_v1_Storage_Delete, &request.base,
                                           .to_the_end = true, .patience = ATL_MINUTE};
        const ProtobufCMessage *output = NULL;
        request.storage = op->work->storages[i];
        pb_storage_delete_request_set_force(&request, forces);
        pb_storage_delete_request_set_dry_run(&request, only_checks);
        const enum atl_code code = atl_task_call_at(op->task, &call, op->arena, &output, err);
        if (code != ATL_OK && code != ATL_E_ABSENT)
            return code;
        if (code == ATL_OK && !only_checks)
            atl_task_log(op->task, "removed the storage '%s'", request.storage);
    }
    return ATL_OK;
}

/* Names the disks of guests that go with the storages, and the storages if the call removes them. */
static enum atl_code preview_storages(struct ceph_op *op, bool removes, bool forces, struct atl_error *err)
{
    for (size_t i = 0; i < op->work->n_storages; i++) {
        auto request = pb_storage_delete_request();
        const void *output = NULL;
        request.storage = op->work->storages[i];
        pb_storage_delete_request_set_force(&request, forces || !removes);
        ATL_TRY(ceph_call_storage_agent(&op->ceph, &atl_rpc_storage_v1_Storage_DeletePreview, &request.base,
                                        &output, err));
        const Atoll__Preview__V1__Preview *own = output;
        if (own->n_refusals > 0)
            return atl_fail(err, ATL_E_STATE, NULL, "%s", own->refusals[0]->text);
        for (size_t k = 0; k < own->n_changes; k++)
            if (own->changes[k]->has_vmid)
                atl_preview_add_removed(op->preview,
                                        (struct atl_preview_item){.code = "volume",
                                                                  .vmid = own->changes[k]->vmid,
                                                                  .volid = own->changes[k]->volid});
        if (removes)
            atl_preview_add_named(op->preview, ATL_PREVIEW_CHANGES, "storage", request.storage);
    }
    return ATL_OK;
}

/* Runs the script. If that fails, runs each command of `undo`. */
static enum atl_code do_or_undo(struct ceph_op *op, const struct ceph_script *script,
                                const struct ceph_script *undo, struct atl_error *err)
{
    const enum atl_code code = ceph_run_commands(op, script, err);
    for (size_t i = 0; code != ATL_OK && i < undo->count; i++)
        (void)ceph_run_command(op, undo->commands[i], NULL);
    return code;
}

/* --- pools --- */

static enum atl_code add_pool_storage(struct ceph_op *op, const Atoll__Ceph__V1__CreatePoolRequest *in,
                                      struct atl_error *err)
{
    auto settings = pb_storage_config();
    const Atoll__Ceph__V1__Answer *answer = NULL;
    Atoll__Ceph__V1__Command *command =
        CEPH_COMMAND(op->arena, "auth get-or-create", {"entity", .text = "client." GUEST_USER},
                     {"caps", .words = "mon,profile rbd,osd,profile rbd,mgr,profile rbd"});
    ATL_TRY(ceph_run_command(op, command, err));
    ATL_TRY(ceph_ask(&op->ceph, command, &answer, err));
    settings.keyring = answer->output;

    const struct ceph_pool_names names = ceph_name_pools(in, op->arena);
    settings.pool = names.metadata;
    settings.data_pool = in->erasure_coding != NULL ? names.data : NULL;
    pb_storage_config_set_username(&settings, GUEST_USER);
    pb_storage_config_set_content(&settings, "images,rootdir");
    pb_storage_config_set_krbd(&settings, false);
    return add_storage(op, in->name, "rbd", &settings, err);
}

static void warn_about_risk(struct ceph_op *op, const Atoll__Ceph__V1__PoolSettings *settings)
{
    if (settings != NULL && (settings->min_size == 1 || settings->size == 1))
        atl_task_warn(op->task, "the pool accepts writes with one copy; the failure of that disk loses them");
}

static void warn_about_shortage(struct ceph_op *op, const char *name)
{
    const char *text = ceph_read_state(&op->ceph, CEPH_FOR_SHORTAGE, NULL) == ATL_OK
                           ? ceph_pool_shortage(op->state, name)
                           : NULL;
    if (text != NULL)
        atl_task_warn(op->task, "%s", text);
}

enum atl_code ceph_add_pool(struct ceph_op *op, const Atoll__Ceph__V1__CreatePoolRequest *in, bool resumes,
                            struct atl_error *err)
{
    const struct ceph_pool_names names = ceph_name_pools(in, op->arena);
    struct ceph_script script = {.arena = op->arena};
    struct ceph_script undo = {.arena = op->arena};
    ATL_TRY(ceph_read_state(&op->ceph, CEPH_FOR_POOL_COMMANDS, err));
    ATL_TRY(ceph_plan_pool(op->state, in, resumes, &script, err));
    if (!resumes)
        ceph_plan_pool_undo(op->state, in, &undo);
    if (in->erasure_coding != NULL)
        atl_task_log(op->task, "creating the pools '%s' and '%s'", names.data, names.metadata);
    else
        atl_task_log(op->task, "creating pool '%s'", in->name);
    ATL_TRY(do_or_undo(op, &script, &undo, err));
    warn_about_shortage(op, names.data);
    if ((in->has_add_storages ? !in->add_storages : in->erasure_coding == NULL))
        return ATL_OK;
    return add_pool_storage(op, in, err);
}

/*
 * Holds the lock. Otherwise the clean-up after a failure could delete a pool that another task has just
 * created.
 */
enum atl_code ceph_create_pool(struct ceph_op *op, struct atl_error *err)
{
    const Atoll__Ceph__V1__CreatePoolRequest *in = op->input;
    ATL_TRY(ceph_lock(op, err));
    ATL_TRY(ceph_add_pool(op, in, false, err));
    warn_about_risk(op, in->settings);
    return ATL_OK;
}

enum atl_code ceph_update_pool(struct ceph_op *op, struct atl_error *err)
{
    const Atoll__Ceph__V1__UpdatePoolRequest *in = op->input;
    struct ceph_script script = {.arena = op->arena};
    ATL_TRY(ceph_read_state(&op->ceph, CEPH_FOR_POOL_COMMANDS, err));
    ATL_TRY(ceph_plan_pool_update(op->state, in, &script, err));
    warn_about_risk(op, in->settings);
    ATL_TRY(ceph_run_commands(op, &script, err));
    if (in->settings != NULL &&
        (in->settings->has_size || in->settings->has_min_size || in->settings->crush_rule != NULL))
        warn_about_shortage(op, in->name);
    return ATL_OK;
}

static enum atl_code plan_pool_destruction(struct ceph_op *op, struct ceph_script *script,
                                           struct atl_error *err)
{
    const Atoll__Ceph__V1__DestroyPoolRequest *in = op->input;
    ATL_TRY(ceph_read_state(&op->ceph, CEPH_FOR_POOL_COMMANDS, err));
    return ceph_plan_pool_removal(op->state, in->name, !in->has_remove_ecprofile || in->remove_ecprofile,
                                  script, err);
}

enum atl_code ceph_preview_pool(struct ceph_op *op, struct atl_error *err)
{
    const Atoll__Ceph__V1__DestroyPoolRequest *in = op->input;
    ATL_TRY(plan_pool_destruction(op, &(struct ceph_script){.arena = op->arena}, err));
    atl_preview_add_named(op->preview, ATL_PREVIEW_LOST, "pool", in->name);
    return preview_storages(op, in->remove_storages, in->force, err);
}

enum atl_code ceph_destroy_pool(struct ceph_op *op, struct atl_error *err)
{
    const Atoll__Ceph__V1__DestroyPoolRequest *in = op->input;
    struct ceph_script script = {.arena = op->arena};
    ATL_TRY(plan_pool_destruction(op, &script, err));
    if (in->remove_storages)
        ATL_TRY(remove_storages(op, in->force, true, err));
    ATL_TRY(ceph_run_commands(op, &script, err));
    if (in->remove_storages)
        return remove_storages(op, true, false, err);

    for (size_t i = 0; i < op->work->n_storages; i++)
        atl_task_log(op->task, "storage '%s' has no pool now; remove it with 'atoll storage delete %s'",
                     op->work->storages[i], op->work->storages[i]);
    return ATL_OK;
}

enum atl_code ceph_set_flags(struct ceph_op *op, struct atl_error *err)
{
    struct ceph_script script = {.arena = op->arena};
    ceph_plan_flags(op->input, &script);
    return ceph_run_commands(op, &script, err);
}

/* --- file systems --- */

static const Atoll__Ceph__V1__FileSystem *find_file_system(const struct ceph_op *op, const char *name)
{
    const Atoll__Ceph__V1__FileSystems *all = ceph_view_file_systems(op->state, NULL, NULL);
    return ATL_FIND_POINTER(all->entry, all->n_entry, name, name);
}

/*
 * True if a metadata server of the file system is in one of the states. A NULL fs_name matches every server.
 */
static bool has_server(const struct ceph_op *op, const char *states, const char *fs_name)
{
    const Atoll__Ceph__V1__DaemonList *servers = ceph_list_daemons(op->state, "mds");
    for (size_t i = 0; i < servers->n_entry; i++)
        if (ceph_has_word(states, servers->entry[i]->state) &&
            (fs_name == NULL ||
             (servers->entry[i]->fs_name != NULL && strcmp(servers->entry[i]->fs_name, fs_name) == 0)))
            return true;
    return false;
}

static bool is_served(struct ceph_op *op, const struct ceph_goal *goal, struct atl_error *err)
{
    (void)atl_fail(err, ATL_E_STATE, NULL,
                   "no metadata server has become active for '%s'; see 'atoll ceph health'", goal->name);
    return has_server(op, "up:active", goal->name);
}

static enum atl_code plan_file_system(struct ceph_op *op, const char *name, uint32_t pg_num,
                                      struct ceph_script *script, struct ceph_script *undo,
                                      struct atl_error *err)
{
    constexpr int METADATA_PGS_MIN = 8;
    char *const pools[] = {atl_arena_format(op->arena, "%s_data", name),
                           atl_arena_format(op->arena, "%s_metadata", name)};
    const struct atl_list sections = ceph_conf_daemons(op->state->conf, "mds", op->arena);
    if (find_file_system(op, name) != NULL)
        return atl_fail(err, ATL_E_EXISTS, "name", "file system '%s' already exists", name);
    if (!has_server(op, "up:standby", NULL))
        return atl_fail(err, ATL_E_STATE, NULL,
                        "no metadata server is free for a file system; run 'atoll ceph mds create'");

    for (size_t i = 0; i < ATL_COUNT(pools); i++) {
        auto pool = pb_ceph_create_pool_request();
        pool.name = pools[i];
        pool.settings = pb_ceph_pool_settings_new(op->arena);
        pb_ceph_pool_settings_set_application(pool.settings, "cephfs");
        pb_ceph_pool_settings_set_pg_num(pool.settings, i == 0                          ? pg_num
                                                        : pg_num / 4 > METADATA_PGS_MIN ? pg_num / 4
                                                                                        : METADATA_PGS_MIN);
        ATL_TRY(ceph_plan_pool(op->state, &pool, false, script, err));
        ceph_plan_pool_undo(op->state, &pool, undo);
    }

    CEPH_ADD(script, "fs new", {"fs_name", .text = name}, {"metadata", .text = pools[1]},
             {"data", .text = pools[0]});
    for (size_t i = 0; i < sections.count; i++)
        if (ceph_conf_get(op->state->conf, atl_arena_format(op->arena, "mds.%s", sections.items[i]),
                          "mds_standby_replay", op->arena) != NULL)
            CEPH_ADD(script, "fs set", {"fs_name", .text = name}, {"var", .text = "allow_standby_replay"},
                     {"val", .text = "true"});
    return ATL_OK;
}

enum atl_code ceph_create_file_system(struct ceph_op *op, struct atl_error *err)
{
    const Atoll__Ceph__V1__AddFileSystemRequest *in = op->input;
    const char *name = in->name ?: "cephfs";
    struct ceph_script script = {.arena = op->arena};
    struct ceph_script undo = {.arena = op->arena};
    auto settings = pb_storage_config();
    ATL_TRY(ceph_lock(op, err));
    ATL_TRY(ceph_read_state(&op->ceph, CEPH_FOR_POOL_COMMANDS | CEPH_TOPIC(FS_MAP), err));
    ATL_TRY(plan_file_system(op, name, in->has_pg_num ? in->pg_num : 128, &script, &undo, err));
    atl_task_log(op->task, "creating the file system '%s' and its two pools", name);
    ATL_TRY(do_or_undo(op, &script, &undo, err));
    ceph_unlock(op);
    ATL_TRY(ceph_await(
        op, &(const struct ceph_goal){CEPH_TOPIC(FS_MAP), is_served, CEPH_START_TIMEOUT, .name = name}, err));
    if (!in->add_storage)
        return ATL_OK;

    pb_storage_config_set_fs_name(&settings, name);
    pb_storage_config_set_content(&settings, "backup,iso,vztmpl");
    enum atl_code code = add_storage(op, name, "cephfs", &settings, err);
    if (code == ATL_OK)
        return code;

    atl_task_log(op->task, "the kernel cannot mount it, so the storage uses FUSE");
    pb_storage_config_set_fuse(&settings, true);
    return add_storage(op, name, "cephfs", &settings, err);
}

/* Unmounts the storages on all nodes. A mount of a removed file system would block even df. */
static void unmount_storages(struct ceph_op *op)
{
    for (size_t i = 0; i < op->work->n_storages; i++)
        for (size_t k = 0; k < op->state->host_count; k++) {
            struct atl_error cause = {0};
            const char *storage = op->work->storages[i];
            if (ceph_run_on_node(op, op->state->hosts[k]->node,
                                 ceph_new_daemon_job(op, ATL_CEPH_UNMOUNT, NULL, storage), NULL,
                                 &cause) != ATL_OK)
                atl_task_warn(op->task, "storage '%s' may still be mounted (%s); use 'umount -f' there",
                              storage, cause.text);
        }
}

static enum atl_code plan_file_system_removal(struct ceph_op *op, struct ceph_script *script,
                                              struct atl_error *err)
{
    const Atoll__Ceph__V1__DestroyFileSystemRequest *in = op->input;
    ATL_TRY(ceph_read_state(&op->ceph, CEPH_FOR_FILE_SYSTEMS, err));
    const Atoll__Ceph__V1__FileSystem *found = find_file_system(op, in->name);
    if (found == NULL)
        return atl_fail(err, ATL_E_ABSENT, NULL, "file system '%s' does not exist", in->name);
    if (!in->force && has_server(op, "up:active", in->name))
        return atl_fail(err, ATL_E_STATE, NULL,
                        "a metadata server is active for '%s', so clients may still use its files; give "
                        "force to remove it",
                        in->name);

    CEPH_ADD(script, "fs fail", {"fs_name", .text = in->name}, CEPH_SURE);
    CEPH_ADD(script, "fs rm", {"fs_name", .text = in->name}, CEPH_SURE);
    for (size_t i = 0; in->remove_pools && i <= found->n_data_pools; i++)
        ATL_TRY(ceph_plan_pool_removal(op->state,
                                       i < found->n_data_pools ? found->data_pools[i] : found->metadata_pool,
                                       true, script, err));
    return ATL_OK;
}

enum atl_code ceph_preview_file_system(struct ceph_op *op, struct atl_error *err)
{
    const Atoll__Ceph__V1__DestroyFileSystemRequest *in = op->input;
    ATL_TRY(plan_file_system_removal(op, &(struct ceph_script){.arena = op->arena}, err));
    const Atoll__Ceph__V1__FileSystem *found = find_file_system(op, in->name);
    atl_preview_add_named(op->preview, ATL_PREVIEW_LOST, "file-system", in->name);
    for (size_t i = 0; found != NULL && in->remove_pools && i <= found->n_data_pools; i++)
        atl_preview_add_named(op->preview, ATL_PREVIEW_LOST, "pool",
                              i < found->n_data_pools ? found->data_pools[i] : found->metadata_pool);
    return preview_storages(op, true, in->force, err);
}

enum atl_code ceph_destroy_file_system(struct ceph_op *op, struct atl_error *err)
{
    const Atoll__Ceph__V1__DestroyFileSystemRequest *in = op->input;
    struct ceph_script script = {.arena = op->arena};
    ATL_TRY(plan_file_system_removal(op, &script, err));
    ATL_TRY(remove_storages(op, in->force, true, err));
    ATL_TRY(remove_storages(op, true, false, err));
    const enum atl_code code = ceph_run_commands(op, &script, err);
    unmount_storages(op);
    return code;
}
