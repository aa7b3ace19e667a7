/* Reads the jobs, their states and the places of the guests from the tree cache, and writes changes. */
#include <stdlib.h>
#include <string.h>

#include "atoll/replication/v1/replication.msg.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/codec/guest_file.h"
#include "pure/codec/pack.h"
#include "pure/storage/replica_record.h"
#include "replication/replication.h"
#include "tree/collection.h"

/* "nodes/n1/qemu-server/100.conf" */
static void add_guest(const char *path, const struct atl_file *file, void *user)
{
    struct backup_replication_view *view = user;
    const char *node = path + strlen("nodes/");
    const char *folder = node + strcspn(node, "/");
    bool is_vm = atl_text_begins(folder, "/qemu-server/");
    if (!is_vm && !atl_text_begins(folder, "/lxc/"))
        return;
    ATL_APPEND(
        view->arena, view->guests, view->guest_count, &view->guest_capacity,
        (struct backup_replication_guest){
            .vmid = (uint32_t)strtoul(strrchr(path, '/') + 1, NULL, 10),
            .is_vm = is_vm,
            .is_locked = atl_guest_file_value(file->bytes, file->size, "", "lock", view->arena) != NULL,
            .node = atl_arena_strndup(view->arena, node, (size_t)(folder - node))});
}

static int by_vmid(const void *left, const void *right)
{
    uint32_t a = ((const struct backup_replication_guest *)left)->vmid;
    uint32_t b = ((const struct backup_replication_guest *)right)->vmid;
    return ATL_COMPARE(a, b);
}

enum atl_code backup_replication_view_read(struct backup_agent *agent, struct atl_arena *arena,
                                           struct backup_replication_view *ret_view, struct atl_error *err)
{
    struct backup_replication_view view = {.agent = agent, .arena = arena};
    if (!atl_tree_cache_ready(agent->tree_cache))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "backup-agent has not read the configuration yet");
    const struct atl_file *file = atl_tree_cache_get(agent->tree_cache, BACKUP_REPLICATION_CFG);
    ATL_TRY(backup_replication_read(file != NULL ? file->bytes : "", file != NULL ? file->size : 0, arena,
                                    &view.config, err));
    atl_tree_cache_each(agent->tree_cache, "nodes/", add_guest, &view);
    if (view.guest_count > 0)
        qsort(view.guests, view.guest_count, sizeof *view.guests, by_vmid);
    *ret_view = view;
    return ATL_OK;
}

const struct backup_replication_guest *backup_replication_guest(const struct backup_replication_view *view,
                                                                uint32_t vmid)
{
    const struct backup_replication_guest key = {.vmid = vmid};
    return view->guest_count > 0 ? bsearch(&key, view->guests, view->guest_count, sizeof key, by_vmid) : NULL;
}

const char *backup_replication_guest_node(const struct backup_replication_view *view, uint32_t vmid)
{
    const struct backup_replication_guest *guest = backup_replication_guest(view, vmid);
    return guest != NULL ? guest->node : NULL;
}

bool backup_replication_is_member(const struct backup_replication_view *view, const char *node)
{
    const struct atl_directory_node *found = atl_directory_node(view->agent->program->directory, node);
    return strcmp(node, view->agent->node) == 0 || (found != NULL && !found->associate);
}

const char *backup_replication_runner(const struct backup_replication_view *view,
                                      const struct backup_replication_job *job)
{
    const struct backup_replication_guest *guest = backup_replication_guest(view, job->vmid);
    if (guest != NULL)
        return guest->node;
    /* Without the target there is nothing to clean up, so it does not matter if several nodes try. */
    return backup_replication_is_member(view, job->section->target) ? job->section->target
                                                                    : view->agent->node;
}

static const char *state_path(const struct backup_replication_view *view, const char *id)
{
    return atl_arena_format(view->arena, ATL_REPLICA_JOB_STATES "%s", id);
}

Atoll__Replication__V1__JobState *backup_replication_state(const struct backup_replication_view *view,
                                                           const struct backup_replication_job *job)
{
    const struct atl_file *file =
        atl_tree_cache_get(view->agent->tree_cache, state_path(view, job->section->id));
    Atoll__Replication__V1__JobState *state =
        file != NULL
            ? (void *)atl_unpack(&atl_msg_replication_v1_JobState, file->bytes, file->size, view->arena)
            : NULL;
    if (state != NULL && strcmp(state->target, job->section->target) == 0)
        return state;
    state = pb_replication_job_state_new(view->arena);
    state->target = job->section->target;
    return state;
}

bool backup_replication_is_outdated(const struct backup_replication_view *view,
                                    const struct backup_replication_job *job)
{
    const struct atl_file *file =
        atl_tree_cache_get(view->agent->tree_cache, atl_replica_path(job->vmid, view->arena));
    const Atoll__Replication__V1__Record *record =
        file != NULL ? atl_replica_read(file->bytes, file->size, view->arena) : NULL;
    const Atoll__Replication__V1__Replica *replica = atl_replica_find(record, job->section->target);
    return replica != NULL && replica->outdated;
}

void backup_replication_put_config(const struct backup_replication_view *view, struct atl_txn *txn)
{
    atl_collection_store(view->agent->tree_cache, &view->config.file, NULL, txn);
}

void backup_replication_put_state(const struct backup_replication_view *view, const char *id,
                                  const Atoll__Replication__V1__JobState *state, struct atl_txn *txn)
{
    const ProtobufCBinaryData bytes = atl_pack(&state->base, view->arena);
    atl_txn_put(txn, state_path(view, id), bytes.data, bytes.len);
}

static void forget_replica(const struct backup_replication_view *view,
                           const struct backup_replication_job *job, struct atl_txn *txn)
{
    const char *path = atl_replica_path(job->vmid, view->arena);
    const struct atl_file *file = atl_tree_cache_get(view->agent->tree_cache, path);
    Atoll__Replication__V1__Record *record =
        file != NULL ? atl_replica_read(file->bytes, file->size, view->arena) : NULL;
    if (record == NULL || atl_replica_find(record, job->section->target) == NULL)
        return;
    size_t size = 0;
    atl_replica_remove(record, job->section->target);
    const uint8_t *bytes = atl_replica_pack(record, view->arena, &size);
    atl_txn_compare(txn, path, file->revision);
    if (record->n_replica > 0)
        atl_txn_put(txn, path, bytes, size);
    else
        atl_txn_delete(txn, path);
}

void backup_replication_forget(struct backup_replication_view *view, const struct backup_replication_job *job,
                               struct atl_txn *txn)
{
    const char *path = state_path(view, job->section->id);
    backup_replication_remove(&view->config, job);
    backup_replication_put_config(view, txn);
    if (atl_tree_cache_get(view->agent->tree_cache, path) != NULL)
        atl_txn_delete(txn, path);
    forget_replica(view, job, txn);
}
