/* Records the deleted members of a fleet, and removes their expired backups. */
#include "agent.h"
#include "atoll/fleet/v1/fleet.msg.h"
#include "atoll/storage/v1/storage.msg.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

constexpr int FORMERS_MAX = 2000;
constexpr int FORMERS_TRIES = 40;

struct formers_change {
    Atoll__Fleet__V1__Former *added; /* NULL: a sweep has ended */
    struct atl_list dropped;         /* identities */
    const char *error;
};

/* A full list forgets its oldest entry, whose backups then stay. */
static enum atl_code store_formers(struct atl_oneshot *call, const char *name,
                                   const struct formers_change *change, struct atl_error *err)
{
    FLEET_SCOPE(call);
    struct atl_file file;
    ATL_TRY(atl_oneshot_read(call, fleet_path(call->arena, name, "formers"), &file, err));
    const Atoll__Fleet__V1__Formers *old =
        (const void *)atl_unpack(&atl_msg_fleet_v1_Formers, file.bytes, file.size, call->arena);
    old = old ?: pb_fleet_formers_new(call->arena);
    auto formers = pb_fleet_formers_new(call->arena);
    size_t capacity = 0;
    for (size_t i = change->added != NULL && old->n_entry >= FORMERS_MAX; i < old->n_entry; i++)
        if (!atl_list_has(&change->dropped, old->entry[i]->identity))
            pb_fleet_formers_add_entry(formers, call->arena, &capacity, old->entry[i]);
    if (change->added != NULL)
        pb_fleet_formers_add_entry(formers, call->arena, &capacity, change->added);
    formers->swept = change->added != NULL ? old->swept : atl_clock_wall_seconds();
    pb_fleet_formers_set_error(formers, change->added != NULL ? old->error : change->error);

    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    atl_txn_exists(&txn, fleet_path(&txn.arena, name, "head"));
    fleet_txn_put(&txn, fleet_path(&txn.arena, name, "formers"), file.revision, &formers->base);
    return atl_oneshot_commit(call, &txn, err);
}

static enum atl_code change_formers(struct atl_oneshot *call, const char *name,
                                    const struct formers_change *change, struct atl_error *err)
{
    enum atl_code code = ATL_E_CONFLICT;
    for (int i = 0; i < FORMERS_TRIES && code == ATL_E_CONFLICT; i++)
        code = store_formers(call, name, change, err);
    return code;
}

enum atl_code fleet_note_former(struct fleet_job *job, struct atl_error *err)
{
    if (job->is_deleting || !fleet_expires_backups(job->settings, job->member.record))
        return ATL_OK;
    struct formers_change change = {.added = pb_fleet_former_new(job->call->arena)};
    change.added->identity = job->member.record->identity;
    change.added->deleted = atl_clock_wall_seconds();
    atl_list_add(&change.dropped, change.added->identity, job->call->arena); /* a job may be repeated */
    return change_formers(job->call, job->settings->fleet, &change, err);
}

/* --- the sweep --- */

struct sweep {
    struct atl_oneshot *call;
    const struct fleet *fleet;
    struct atl_map formers; /* by identity, unless a guest has that again */
    struct atl_map with_backups;
    bool has_gap; /* a storage could not be read */
    struct atl_error error;
};

static enum atl_code delete_backup(struct sweep *sweep, const Atoll__Cluster__V1__ResourcesRow *storage,
                                   const char *volid)
{
    auto request = pb_storage_delete_volume_request();
    struct atl_error cause = {0};
    const char *upid = NULL;
    request.node = storage->node;
    request.storage = storage->storage;
    pb_storage_delete_volume_request_set_volume(&request, volid);
    pb_storage_delete_volume_request_set_for_good(&request, true);
    enum atl_code code =
        atl_client_start_task(fleet_client(fleet_api_of_owner(sweep->call, sweep->fleet->settings)),
                              ATL_REQUEST(storage_v1_Storage_DeleteVolume, &request), &upid, &cause);
    if (code == ATL_OK && upid != NULL)
        code = fleet_task_wait(sweep->call, upid, &cause);
    return code == ATL_OK ? ATL_OK : atl_fail(&sweep->error, code, NULL, "%s: %s", volid, cause.text);
}

static void sweep_storage(struct sweep *sweep, const Atoll__Cluster__V1__ResourcesRow *storage)
{
    FLEET_SCOPE(sweep->call);
    auto request = pb_storage_list_content_request();
    const Atoll__Storage__V1__ListContentReply *backups = NULL;
    request.node = storage->node;
    request.storage = storage->storage;
    pb_storage_list_content_request_set_content(&request, "backup");
    if (ATL_CALL(fleet_root(sweep->call), storage_v1_Storage_ListContent, &request, &backups, NULL) !=
        ATL_OK) {
        sweep->has_gap = true;
        return;
    }
    for (size_t i = 0; i < backups->n_entry; i++) {
        Atoll__Fleet__V1__Former *former = atl_map_get(&sweep->formers, backups->entry[i]->identity ?: "");
        if (former == NULL || !fleet_is_backup_of(former, backups->entry[i]))
            continue;
        if (!fleet_has_expired(sweep->fleet, former) ||
            delete_backup(sweep, storage, backups->entry[i]->volid) != ATL_OK)
            atl_map_put(&sweep->with_backups, former->identity, former, sweep->fleet->arena);
    }
}

static void sweep_storages(struct sweep *sweep, const Atoll__Cluster__V1__ListResourcesReply *resources)
{
    struct atl_list shared = {0};
    for (size_t i = 0; i < resources->n_entry; i++) {
        const Atoll__Cluster__V1__ResourcesRow *row = resources->entry[i];
        if (!atl_text_is(row->type, "storage") || strstr(row->content ?: "backup", "backup") == NULL ||
            atl_list_has(&shared, row->storage))
            continue;
        if (!atl_text_is(row->status, "available")) {
            sweep->has_gap = true;
            continue;
        }
        if (row->shared)
            atl_list_add(&shared, row->storage, sweep->fleet->arena);
        sweep_storage(sweep, row);
    }
}

enum atl_code fleet_sweep_backups(const struct fleet_inventory *inventory, const struct fleet *fleet,
                                  struct atl_error *err)
{
    const Atoll__Cluster__V1__ListResourcesReply *resources = inventory->resources;
    const Atoll__Fleet__V1__Formers *formers = fleet->formers;
    struct sweep sweep = {.call = inventory->call, .fleet = fleet};
    struct formers_change change = {0};
    struct atl_map living = {0};
    for (size_t i = 0; i < resources->n_entry; i++)
        if (resources->entry[i]->identity != NULL)
            atl_map_put(&living, resources->entry[i]->identity, resources->entry[i], fleet->arena);
    for (size_t i = 0; i < formers->n_entry; i++)
        if (atl_map_get(&living, formers->entry[i]->identity) == NULL)
            atl_map_put(&sweep.formers, formers->entry[i]->identity, formers->entry[i], fleet->arena);
    sweep_storages(&sweep, resources);

    /* Other nodes may still list a member that has just gone, so a new entry always stays. */
    for (size_t i = 0; i < formers->n_entry && !sweep.has_gap; i++)
        if (fleet->now - formers->entry[i]->deleted > FLEET_REQUEST_LIFE_S &&
            atl_map_get(&sweep.with_backups, formers->entry[i]->identity) == NULL)
            atl_list_add(&change.dropped, formers->entry[i]->identity, fleet->arena);
    change.error = sweep.error.code != ATL_OK ? sweep.error.text : NULL;
    return change_formers(inventory->call, fleet->settings->fleet, &change, err);
}
