/* /nodes/{node}/storage: status and content of this node's storages. */
#include <stdlib.h>
#include <string.h>

#include "atoll/storage/v1/job.msg.h"
#include "atoll/storage/v1/storage.msg.h"
#include "atoll/storage/v1/upload.atl.h"
#include "atoll/task/v1/common.msg.h"
#include "backup/listing.h"
#include "backup/rights.h"
#include "bin_use.h"
#include "bus/handlers.h"
#include "content/alias.h"
#include "content/volume_tasks.h"
#include "core/chain.h"
#include "core/lun.h"
#include "pure/base/text.h"
#include "pure/codec/json_write.h"
#include "remains/remains.h"
#include "storage.h"
#include "task/preview.h"
#include "worker/worker.h"

static const char *const space_any[] = {"Datastore.Audit", "Datastore.AllocateSpace", NULL};

static enum atl_code require_privilege(struct storage_job *job, const char *path, const char *const *any,
                                       struct atl_error *err)
{
    return atl_authorizer_require(job->agent->authorizer, atl_request_principal(job->request), path, any,
                                  err);
}

static const char *acl_path(struct storage_job *job, const char *id)
{
    return atl_arena_format(&job->arena, "/storage/%s", id);
}

/* --- list and status --- */

static bool matches_filter(const struct storage_job *job, const struct storage_definition *storage,
                           const Atoll__Storage__V1__ListOnNodeRequest *list)
{
    if (list->storage != NULL && strcmp(list->storage, storage->id) != 0)
        return false;
    if (!storage_is_on_node(storage, job->agent->node))
        return false;
    if (list->has_enabled && list->enabled && storage->disabled)
        return false;
    if (list->target != NULL && !storage_is_on_node(storage, list->target))
        return false;
    if (list->content == NULL)
        return true;
    for (const char *at = list->content; *at != '\0';) {
        enum storage_content content;
        at += strspn(at, ",; ");
        size_t length = strcspn(at, ",; ");
        if (length > 0 && storage_content_from_text(at, length, &content) &&
            storage_supports_content(storage, content))
            return true;
        at += length;
    }
    return false;
}

struct status {
    struct storage_usage usage;
    bool is_active;
    char *reason; /* why it is not */
    int64_t age_s;
    char **warnings;
    size_t warning_count;
};

static struct status read_status(struct storage_job *job, const struct storage_definition *storage)
{
    const struct storage_driver *driver = NULL;
    struct atl_error error = {0};
    struct status status = {.warnings =
                                atl_arena_array(&job->arena, char *, ATL_COUNT(status.usage.warnings))};
    status.is_active =
        storage_check_usable(storage, job->agent->node, STORAGE_CONTENTS, NULL, &error) == ATL_OK &&
        storage_driver_require(storage, &driver, &error) == ATL_OK &&
        storage_health_require_answer(storage, &error) == ATL_OK &&
        driver->activate(storage, &error) == ATL_OK &&
        driver->read_usage(storage, &status.usage, &error) == ATL_OK;
    if (status.is_active && status.usage.answered_at != 0)
        status.age_s = (atl_clock_monotonic() - status.usage.answered_at) / ATL_SECOND;
    status.reason = status.is_active ? NULL : atl_arena_strdup(&job->arena, error.text);
    for (size_t i = 0; i < ATL_COUNT(status.usage.warnings) && status.usage.warnings[i][0] != '\0'; i++)
        status.warnings[status.warning_count++] = atl_arena_strdup(&job->arena, status.usage.warnings[i]);
    return status;
}

static Atoll__Storage__V1__OnNodeRowFormats *formats_of(const struct storage_definition *storage,
                                                        struct atl_arena *arena)
{
    auto formats = pb_storage_on_node_row_formats_new(arena);
    formats->default_ = atl_arena_strdup(arena, storage_format_to_text(storage->default_format));
    formats->supported = atl_arena_array(arena, char *, STORAGE_FORMATS);
    for (uint32_t i = 0; storage->type != NULL && i < STORAGE_FORMATS; i++) {
        if ((storage->formats & 1U << i) != 0)
            formats->supported[formats->n_supported++] = atl_arena_strdup(arena, storage_format_to_text(i));
    }
    return formats;
}

static char *older_formats_of(const Atoll__Storage__V1__OnNodeRowFormats *formats, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    atl_buf_text(&json, "[{");
    for (size_t i = 0; i < formats->n_supported; i++)
        atl_json_add(&json, "%s'%s':1", i > 0 ? "," : "", formats->supported[i]);
    atl_json_add(&json, "},'%s']", formats->default_);
    return atl_arena_strdup(arena, json.data);
}

static Atoll__Storage__V1__OnNodeRow *row_of(struct storage_job *job,
                                             const struct storage_definition *storage, bool formats)
{
    auto row = pb_storage_on_node_row_new(&job->arena);
    const struct status status = read_status(job, storage);
    const struct storage_usage usage = status.usage;
    row->storage = atl_arena_strdup(&job->arena, storage->id);
    row->type = atl_arena_strdup(&job->arena, storage->type_name);
    row->content = atl_arena_strdup(&job->arena, storage->content_text);
    pb_storage_on_node_row_set_enabled(row, !storage->disabled);
    pb_storage_on_node_row_set_shared(row, storage->shared);
    pb_storage_on_node_row_set_active(row, status.is_active);
    pb_storage_on_node_row_set_snapshots(row, usage.has_snapshots);
    pb_storage_on_node_row_set_clones(row, usage.has_clones);
    row->reason = status.reason;
    row->has_age = status.age_s > 0;
    row->age = status.age_s;
    row->warnings = status.warnings;
    row->n_warnings = status.warning_count;
    pb_storage_on_node_row_set_total(row, (int64_t)usage.total_bytes);
    pb_storage_on_node_row_set_used(row, (int64_t)usage.used_bytes);
    pb_storage_on_node_row_set_avail(row, (int64_t)usage.avail_bytes);
    row->has_used_fraction = usage.total_bytes > 0;
    if (usage.total_bytes > 0)
        row->used_fraction = (double)usage.used_bytes / (double)usage.total_bytes;
    if (storage_type_has_luns(storage->type_name))
        pb_storage_on_node_row_set_select_existing(row, true);
    if (formats) {
        row->formats = formats_of(storage, &job->arena);
        row->format = older_formats_of(row->formats, &job->arena);
    }
    return row;
}

static void list_on_node(struct storage_job *job)
{
    const Atoll__Storage__V1__ListOnNodeRequest *list = (const void *)job->input;
    const bool *visible = job->extra;
    auto reply = pb_storage_list_on_node_reply_new(&job->arena);
    reply->entry = atl_arena_array(&job->arena, Atoll__Storage__V1__OnNodeRow *, job->config.count + 1);
    for (size_t i = 0; i < job->config.count; i++) {
        if (visible[i] && matches_filter(job, &job->config.storages[i], list))
            reply->entry[reply->n_entry++] =
                row_of(job, &job->config.storages[i], list->has_format && list->format);
    }
    job->output = &reply->base;
}

static void rpc_list_on_node(struct storage_agent *agent, struct atl_request *request,
                             const Atoll__Storage__V1__ListOnNodeRequest *list)
{
    struct storage_job *job = storage_job_new(agent, request, &list->base, list->node);
    if (job == NULL)
        return;
    storage_job_warn(job);
    bool *visible = atl_arena_array(&job->arena, bool, job->config.count + 1);
    for (size_t i = 0; i < job->config.count; i++)
        visible[i] =
            require_privilege(job, acl_path(job, job->config.storages[i].id), space_any, NULL) == ATL_OK;
    job->extra = visible;
    storage_job_submit(job, list_on_node);
}

static void get_status(struct storage_job *job)
{
    const struct storage_definition *storage = job->storage;
    auto reply = pb_storage_get_status_reply_new(&job->arena);
    const struct status status = read_status(job, storage);
    const struct storage_usage usage = status.usage;
    reply->storage = reply->name = atl_arena_strdup(&job->arena, storage->id);
    reply->type = atl_arena_strdup(&job->arena, storage->type_name);
    reply->content = atl_arena_strdup(&job->arena, storage->content_text);
    pb_storage_get_status_reply_set_enabled(reply, !storage->disabled);
    pb_storage_get_status_reply_set_shared(reply, storage->shared);
    pb_storage_get_status_reply_set_active(reply, status.is_active);
    pb_storage_get_status_reply_set_snapshots(reply, usage.has_snapshots);
    pb_storage_get_status_reply_set_clones(reply, usage.has_clones);
    reply->reason = status.reason;
    reply->has_age = status.age_s > 0;
    reply->age = status.age_s;
    reply->warnings = status.warnings;
    reply->n_warnings = status.warning_count;
    pb_storage_get_status_reply_set_total(reply, (int64_t)usage.total_bytes);
    pb_storage_get_status_reply_set_used(reply, (int64_t)usage.used_bytes);
    pb_storage_get_status_reply_set_avail(reply, (int64_t)usage.avail_bytes);
    job->output = &reply->base;
}

static void rpc_get_status(struct storage_agent *agent, struct atl_request *request,
                           const Atoll__Storage__V1__GetStatusRequest *get)
{
    struct storage_job *job = storage_job_new(agent, request, &get->base, get->node);
    if (job == NULL)
        return;
    storage_job_warn(job);
    job->storage = storage_config_find(&job->config, get->storage);
    if (job->storage == NULL) /* clients match this text */
        job->code = atl_fail(&job->err, ATL_E_INVALID, "storage", "No such storage.");
    else if (!storage_is_on_node(job->storage, job->agent->node))
        job->code = atl_fail(&job->err, ATL_E_STATE, NULL,
                             ATL_CODED("storage-not-on-node", "storage '%s' is not available on node '%s'"),
                             get->storage, job->agent->node);
    if (job->code != ATL_OK)
        storage_job_fail(job);
    else
        storage_job_submit(job, get_status);
}

/* --- content --- */

struct content {
    enum storage_content filter; /* STORAGE_CONTENTS: any */
    uint32_t vmid;
    const uint32_t *containers;
    size_t container_count;
    struct storage_volume *volumes; /* one for each row, for the check of permissions */
    Atoll__Storage__V1__ContentRow **rows;
    size_t count;
    size_t volume_capacity;
    size_t row_capacity;
    struct atl_arena *arena;
    bool latest;
};

static void add_backup_fields(Atoll__Storage__V1__ContentRow *row, const struct storage_volume *volume,
                              const struct storage_info *info, struct atl_arena *arena)
{
    row->subtype = atl_arena_strdup(arena, storage_backup_kind(volume));
    if (info->identity[0] != '\0')
        row->identity = atl_arena_strdup(arena, info->identity);
    if (info->encrypted[0] != '\0')
        row->encrypted = atl_arena_strdup(arena, info->encrypted);
    if (info->verified[0] == '\0')
        return;
    row->verification = pb_storage_content_row_verification_new(arena);
    row->verification->state = atl_arena_strdup(arena, info->verified);
    row->verification->upid = atl_arena_strdup(arena, info->verify_upid);
}

static bool add_row(const struct storage_volume *volume, const struct storage_info *info, void *user)
{
    struct content *content = user;
    struct atl_arena *arena = content->arena;
    bool container = storage_id_in(content->containers, content->container_count, volume->vmid);
    enum storage_content shown = storage_volume_shown_as(volume, container);
    if (content->filter != STORAGE_CONTENTS && content->filter != shown)
        return true;
    if (content->vmid != 0 && content->vmid != volume->vmid)
        return true;
    auto row = pb_storage_content_row_new(arena);
    const struct storage_volume named = storage_volume_with_base(volume, info->backing);
    row->volid = atl_arena_strdup(arena, storage_volume_to_text(&named, arena));
    if (named.parent[0] != '\0')
        row->parent = atl_arena_strdup(arena, named.is_plain ? named.parent : info->backing);
    row->content = atl_arena_strdup(arena, storage_content_to_text(shown));
    row->format = atl_arena_strdup(arena, storage_volume_format(volume));
    /* Clients compare the size of a file to import with that of its download. */
    const bool shows_file = shown == STORAGE_IMPORT && info->file_bytes > 0;
    pb_storage_content_row_set_size(row, (int64_t)(shows_file ? info->file_bytes : info->size_bytes));
    pb_storage_content_row_set_ctime(row, info->ctime);
    /* Only a walk through all files could tell the use of a plain folder. */
    row->has_used = volume->vmid != 0 && shown != STORAGE_BACKUP &&
                    (volume->format != STORAGE_SUBVOL || info->used_bytes > 0);
    row->used = (int64_t)info->used_bytes;
    row->has_vmid = volume->vmid != 0;
    row->vmid = volume->vmid;
    row->has_protected_ = info->protected;
    row->protected_ = info->protected;
    if (info->notes[0] != '\0')
        row->notes = atl_arena_strdup(arena, info->notes);
    if (shown == STORAGE_BACKUP)
        add_backup_fields(row, volume, info, arena);
    content->volumes =
        atl_arena_grow(arena, content->volumes, content->count, &content->volume_capacity, sizeof *volume);
    content->rows =
        atl_arena_grow(arena, content->rows, content->count, &content->row_capacity, sizeof(void *));
    content->volumes[content->count] = *volume;
    content->rows[content->count++] = row;
    return true;
}

static void list_content(struct storage_job *job)
{
    struct content *content = job->extra;
    job->code = job->driver->activate(job->storage, &job->err);
    if (job->code == ATL_OK)
        job->code =
            job->driver->list(job->storage, content->filter, content->vmid, add_row, content, &job->err);
}

static int by_volid(const void *a, const void *b)
{
    const Atoll__Storage__V1__ContentRow *const *left = a;
    const Atoll__Storage__V1__ContentRow *const *right = b;
    return strcmp((*left)->volid, (*right)->volid);
}

static bool is_damaged_backup(const Atoll__Storage__V1__ContentRow *row)
{
    return row->verification != NULL && atl_text_is(row->verification->state, "failed");
}

/* A good backup comes before a damaged one of any age. */
static int by_guest_and_age(const void *a, const void *b)
{
    const Atoll__Storage__V1__ContentRow *left = *(Atoll__Storage__V1__ContentRow *const *)a;
    const Atoll__Storage__V1__ContentRow *right = *(Atoll__Storage__V1__ContentRow *const *)b;
    if (left->vmid != right->vmid)
        return left->vmid < right->vmid ? -1 : 1;
    if (is_damaged_backup(left) != is_damaged_backup(right))
        return is_damaged_backup(left) ? 1 : -1;
    return left->ctime != right->ctime ? (left->ctime > right->ctime ? -1 : 1) : by_volid(a, b);
}

static void keep_latest(Atoll__Storage__V1__ListContentReply *reply)
{
    size_t kept = 0;
    qsort(reply->entry, reply->n_entry, sizeof(void *), by_guest_and_age);
    for (size_t i = 0; i < reply->n_entry; i++)
        if (reply->entry[i]->vmid != (kept > 0 ? reply->entry[kept - 1]->vmid : 0))
            reply->entry[kept++] = reply->entry[i];
    reply->n_entry = kept;
}

/* Marks the backups of former guests. With `latest`, it drops those whose id another guest has now. */
static void mark_former(struct storage_job *job, Atoll__Storage__V1__ListContentReply *reply)
{
    const struct content *content = job->extra;
    const struct storage_present_guests guests = storage_find_present_guests(job, content->vmid);
    size_t kept = 0;
    for (size_t i = 0; i < reply->n_entry; i++) {
        Atoll__Storage__V1__ContentRow *row = reply->entry[i];
        const struct storage_backup backup = {
            .vmid = row->vmid, .identity = row->identity, .time = row->ctime};
        const struct storage_backup_origin origin = atl_text_is(row->content, "backup")
                                                        ? storage_backup_origin_of(&guests, &backup)
                                                        : (struct storage_backup_origin){0};
        row->has_former = row->former = origin.is_former;
        if (!content->latest || !origin.is_former || !origin.is_of_other)
            reply->entry[kept++] = row;
    }
    reply->n_entry = kept;
}

/* owners: NULL until the first backup needs them. */
static bool may_list(struct storage_job *job, size_t index, struct storage_inventory **owners)
{
    const struct content *content = job->extra;
    const struct storage_volume *volume = &content->volumes[index];
    const Atoll__Storage__V1__ContentRow *row = content->rows[index];
    if (volume->content != STORAGE_BACKUP || storage_job_may_allocate(job, volume->storage))
        return storage_job_may_see(job, volume, NULL) == ATL_OK;
    const struct storage_backup backup = {
        .kind = row->subtype, .vmid = row->vmid, .identity = row->identity, .time = row->ctime};
    *owners = *owners ?: storage_read_owners(job, content->vmid);
    return storage_check_backup(job, *owners, &backup, NULL) == ATL_OK;
}

static void on_content_listed(struct storage_job *job)
{
    const struct content *content = job->extra;
    if (job->code != ATL_OK) {
        storage_job_fail(job);
        return;
    }
    auto reply = pb_storage_list_content_reply_new(&job->arena);
    reply->entry = atl_arena_array(&job->arena, Atoll__Storage__V1__ContentRow *, content->count + 1);
    struct storage_inventory *owners = NULL;
    const struct atl_list hidden = storage_job_hidden_backups(job);
    bool has_backup = false;
    for (size_t i = 0; i < content->count; i++) {
        has_backup = has_backup || atl_text_is(content->rows[i]->content, "backup");
        if (!atl_list_has(&hidden, content->rows[i]->volid) && may_list(job, i, &owners))
            reply->entry[reply->n_entry++] = content->rows[i];
    }
    if (has_backup)
        mark_former(job, reply);
    if (content->latest)
        keep_latest(reply);
    qsort(reply->entry, reply->n_entry, sizeof(void *), by_volid);
    job->output = &reply->base;
    storage_job_end(job);
}

static void rpc_list_content(struct storage_agent *agent, struct atl_request *request,
                             const Atoll__Storage__V1__ListContentRequest *list)
{
    struct storage_job *job = storage_job_new(agent, request, &list->base, list->node);
    if (job == NULL)
        return;
    storage_job_warn(job);
    struct content *content = atl_arena_new(&job->arena, struct content);
    content->arena = &job->arena;
    content->filter = STORAGE_CONTENTS;
    content->vmid = list->has_vmid ? list->vmid : 0;
    content->latest = list->latest;
    if (list->content != NULL &&
        !storage_content_from_text(list->content, strlen(list->content), &content->filter))
        job->code =
            atl_fail(&job->err, ATL_E_INVALID, "content", "'%s' is not a content type", list->content);
    if (job->code != ATL_OK || storage_job_storage(job, list->storage, STORAGE_CONTENTS) != ATL_OK) {
        storage_job_fail(job);
        return;
    }
    content->containers = storage_container_ids(job->agent, &job->arena, &content->container_count);
    job->extra = content;
    job->finish = on_content_listed;
    storage_job_submit(job, list_content);
}

/* --- allocate --- */

static void allocate_volume(struct storage_job *job)
{
    const struct storage_plan *plan = job->extra;
    struct storage_volume volume;
    job->code = job->driver->activate(job->storage, &job->err);
    if (job->code == ATL_OK)
        job->code = job->driver->alloc(job->storage, plan, NULL, &volume, &job->err);
    if (job->code != ATL_OK)
        return;
    auto reply = pb_storage_allocate_reply_new(&job->arena);
    reply->value = atl_arena_strdup(&job->arena, storage_volume_to_text(&volume, &job->arena));
    job->output = &reply->base;
}

/* A volume may come before its guest. For an existing guest, only those who change its disks add one. */
static void submit_allocation(struct storage_job *job, const struct storage_volume *volume)
{
    if (storage_job_may_see(job, volume, NULL) == ATL_OK) {
        storage_job_submit(job, allocate_volume);
        return;
    }
    if (!storage_id_has_guest(job->agent, volume->vmid)) {
        storage_claim_submit(job, volume->vmid, allocate_volume);
        return;
    }
    job->code = storage_job_may_see(job, volume, &job->err);
    storage_job_fail(job);
}

static void rpc_allocate(struct storage_agent *agent, struct atl_request *request,
                         const Atoll__Storage__V1__AllocateRequest *allocation)
{
    struct storage_job *job = storage_job_new(agent, request, &allocation->base, allocation->node);
    if (job == NULL)
        return;
    bool subvol = allocation->format != NULL && strcmp(allocation->format, "subvol") == 0;
    struct storage_alloc_options options = {.vmid = allocation->vmid,
                                            .purpose = subvol ? STORAGE_FOR_ROOTDIR : STORAGE_FOR_IMAGES,
                                            .format = allocation->format,
                                            .name = allocation->filename};
    /* Also accept "100/vm-100-disk-0.raw", the form that lists show. */
    const char *slash = strrchr(allocation->filename, '/');
    const char *owner = atl_arena_format(&job->arena, "%u/", allocation->vmid);
    if (slash != NULL && atl_text_begins(allocation->filename, owner))
        options.name = allocation->filename + strlen(owner);
    else if (allocation->filename[0] == '\0')
        options.name = NULL;
    struct storage_plan *plan = atl_arena_new(&job->arena, struct storage_plan);
    job->extra = plan;
    job->code = storage_size_parse(allocation->size, &options.size_bytes, &job->err);
    if (job->code == ATL_OK)
        job->code = storage_job_storage(job, allocation->storage, subvol ? STORAGE_ROOTDIR : STORAGE_IMAGES);
    if (job->code == ATL_OK)
        job->code = storage_plan_alloc(job->storage, &options, plan, &job->err);
    if (job->code == ATL_OK)
        storage_job_expect_zeros(job, plan->size_bytes);
    if (job->code != ATL_OK)
        storage_job_fail(job);
    else
        submit_allocation(job, &plan->volume);
}

/* --- one volume --- */

static void get_volume(struct storage_job *job)
{
    struct storage_info info;
    job->code = job->driver->inspect(job->storage, &job->volume, &info, &job->err);
    if (job->code != ATL_OK)
        return;
    auto reply = pb_storage_get_volume_reply_new(&job->arena);
    const char *path =
        info.path[0] != '\0' ? info.path : job->driver->locate(job->storage, &job->volume, &job->arena).path;
    reply->path = atl_arena_copy_text(&job->arena, path);
    reply->format = atl_arena_strdup(&job->arena, storage_volume_image_format(&job->volume));
    pb_storage_get_volume_reply_set_size(reply, (int64_t)info.size_bytes);
    pb_storage_get_volume_reply_set_used(reply, (int64_t)info.used_bytes);
    reply->has_protected_ = info.protected || job->volume.content == STORAGE_BACKUP;
    reply->protected_ = info.protected;
    if (info.notes[0] != '\0')
        reply->notes = atl_arena_strdup(&job->arena, info.notes);
    job->output = &reply->base;
}

static void submit_get(struct storage_job *job)
{
    storage_job_submit(job, get_volume);
}

static void rpc_get_volume(struct storage_agent *agent, struct atl_request *request,
                           const Atoll__Storage__V1__GetVolumeRequest *get)
{
    struct storage_job *job = storage_job_new(agent, request, &get->base, get->node);
    if (job == NULL)
        return;
    if (storage_job_volume(job, get->storage, get->volume, "volume") != ATL_OK)
        storage_job_fail(job);
    else
        storage_job_permit_volume(job, submit_get);
}

static void update_volume(struct storage_job *job)
{
    const Atoll__Storage__V1__UpdateVolumeRequest *update = (const void *)job->input;
    bool protected = update->protected_;
    const bool *is_limited = job->extra;
    if (update->has_protected_ && protected && job->volume.content == STORAGE_BACKUP)
        job->code = storage_check_protected_limit(job, *is_limited);
    if (job->code == ATL_OK)
        job->code = job->driver->mark(job->storage, &job->volume, update->notes,
                                      update->has_protected_ ? &protected : NULL, &job->err);
    auto nothing = pb_task_nothing_new(&job->arena);
    job->output = &nothing->base;
}

static void submit_update(struct storage_job *job)
{
    const bool is_limited = !storage_job_may_allocate(job, job->volume.storage);
    job->extra = atl_arena_copy(&job->arena, &is_limited, sizeof is_limited);
    storage_job_submit(job, update_volume);
}

static void rpc_update_volume(struct storage_agent *agent, struct atl_request *request,
                              const Atoll__Storage__V1__UpdateVolumeRequest *update)
{
    struct storage_job *job = storage_job_new(agent, request, &update->base, update->node);
    if (job == NULL)
        return;
    if (storage_job_volume(job, update->storage, update->volume, "volume") != ATL_OK)
        storage_job_fail(job);
    else
        storage_job_permit_volume(job, submit_update);
}

/*
 * Implements `delay`: the reply is empty if the task ends in time, and has the UPID otherwise. Lives in the
 * request's arena.
 */
struct delayed {
    struct storage_agent *agent;
    struct atl_request *request;
    struct atl_timer *timer;
    atl_ns until;
    char upid[ATL_UPID_MAX];
};

static void delay_end(struct delayed *delayed, bool ended)
{
    auto reply = pb_task_task_ref();
    atl_request_on_cancel(delayed->request, NULL, NULL);
    atl_timer_free(delayed->timer);
    reply.upid = ended ? NULL : delayed->upid;
    (void)atl_request_reply(delayed->request, &reply.base);
}

static void poll_delayed_task(void *user)
{
    struct delayed *delayed = user;
    bool ended = !atl_task_alive(delayed->agent->tasks, delayed->upid);
    if (ended || atl_loop_now(delayed->agent->loop) >= delayed->until)
        delay_end(delayed, ended);
}

static void on_delay_cancelled(struct atl_request *, void *user)
{
    delay_end(user, false);
}

static void remove_and_wait(struct storage_job *job, const ProtobufCMessage *spec, const char *id,
                            int64_t seconds)
{
    struct atl_request *request = job->request;
    struct delayed *delayed = atl_arena_new(atl_request_arena(request), struct delayed);
    delayed->agent = job->agent;
    delayed->request = request;
    job->code = storage_task_begin(job->agent, request, "imgdel", id, spec, delayed->upid, &job->err);
    if (job->code != ATL_OK) {
        storage_job_fail(job);
        return;
    }
    atl_ns wait = seconds * ATL_SECOND;
    atl_ns max_wait = atl_request_remaining(request) - ATL_SECOND;
    delayed->until = atl_loop_now(job->agent->loop) + (wait < max_wait ? wait : max_wait);
    delayed->timer = atl_loop_timer(job->agent->loop, 0, 50 * ATL_MS, poll_delayed_task, delayed);
    atl_request_on_cancel(request, on_delay_cancelled, delayed);
    storage_job_free(job);
}

static void check_aliases(struct storage_job *job)
{
    const struct storage_use *use = storage_alias_find(job, job->extra);
    if (use != NULL)
        storage_job_in_use(job, use);
}

static void start_removal(struct storage_job *job)
{
    const Atoll__Storage__V1__DeleteVolumeRequest *remove = (const void *)job->input;
    if (job->code != ATL_OK) {
        storage_job_fail(job);
        return;
    }
    auto spec = pb_storage_remove_job();
    struct storage_usage usage = {0};
    spec.storage_cfg = job->config.text;
    pb_storage_remove_job_set_is_active(&spec, storage_manages(job->storage, &job->volume) &&
                                                   !storage_type_has_chains(job->storage->type_name) &&
                                                   storage_health_peek(job->storage, &usage) &&
                                                   !usage.needs_lock && !usage.wipes);
    spec.volid = atl_arena_strdup(&job->arena, storage_volume_to_text(&job->volume, &job->arena));
    const uint32_t bin_days = atl_bin_days_from_cache(job->agent->tree_cache);
    pb_storage_remove_job_set_tries_bin(&spec, !remove->for_good && bin_days > 0);
    pb_storage_remove_job_set_bin_days(&spec, bin_days);
    const char *id = job->volume.vmid != 0
                         ? atl_arena_format(&job->arena, "%u@%s", job->volume.vmid, job->volume.storage)
                         : job->volume.storage;
    if (remove->has_delay && !atl_request_is_preview(job->request)) {
        remove_and_wait(job, &spec.base, id, remove->delay);
        return;
    }
    storage_task_reply(job->agent, job->request, "imgdel", id, &spec.base);
    storage_job_free(job);
}

static void check_removal(struct storage_job *job)
{
    struct atl_request *request = job->request;
    job->code = storage_check_may_delete(job->storage, &job->err);
    const char *volid = storage_volume_to_text(&job->volume, &job->arena);
    const struct storage_use *use = job->code == ATL_OK ? storage_job_find_use(job, true) : NULL;
    /* Clients replace an ISO image by deleting and uploading it, also while it is in a drive. */
    if (use != NULL && job->volume.content == STORAGE_ISO)
        atl_request_warn(
            request, ATL_CODED("guest-needs-volume", "'%s' is %s of guest %u, which cannot start without it"),
            volid, use->key, use->guest->vmid);
    else if (use != NULL)
        storage_job_in_use(job, use);
    if (job->code != ATL_OK) {
        storage_job_fail(job);
        return;
    }
    job->extra = storage_alias_candidates(job);
    job->finish = start_removal;
    if (job->extra != NULL)
        storage_job_submit(job, check_aliases);
    else
        start_removal(job);
}

/* Removing a guest's backup needs the same privilege as seeing it. Other volumes need Datastore.Allocate. */
static void rpc_delete_volume(struct storage_agent *agent, struct atl_request *request,
                              const Atoll__Storage__V1__DeleteVolumeRequest *remove)
{
    static const char *const allocate[] = {"Datastore.Allocate", NULL};
    struct storage_job *job = storage_job_new(agent, request, &remove->base, remove->node);
    if (job == NULL)
        return;
    if (storage_job_volume(job, remove->storage, remove->volume, "volume") == ATL_OK &&
        (job->volume.content != STORAGE_BACKUP || job->volume.vmid == 0))
        job->code = require_privilege(job, acl_path(job, job->volume.storage), allocate, &job->err);
    if (job->code != ATL_OK)
        storage_job_fail(job);
    else
        storage_job_permit_volume(job, check_removal);
}

ATL_HANDLERS(storage_v1_Storage, struct storage_agent, .List = storage_rpc_list, .Create = storage_rpc_create,
             .Get = storage_rpc_get, .Update = storage_rpc_update, .Delete = storage_rpc_delete,
             .DeletePreview = storage_rpc_delete, .ListOnNode = rpc_list_on_node, .GetStatus = rpc_get_status,
             .ListContent = rpc_list_content, .Allocate = rpc_allocate, .GetVolume = rpc_get_volume,
             .UpdateVolume = rpc_update_volume, .DeleteVolume = rpc_delete_volume,
             .DeleteVolumePreview = rpc_delete_volume, .CopyContent = storage_rpc_copy_volume,
             .Upload = storage_rpc_upload);

ATL_HANDLERS(storage_v1_UploadStream, struct storage_agent, .Open = storage_rpc_upload_open,
             .Cancel = storage_rpc_upload_cancel);

void storage_serve_storage(struct storage_agent *agent)
{
    ATL_SERVE(agent->bus, storage_v1_Storage, agent);
    ATL_SERVE(agent->bus, storage_v1_UploadStream, agent);
}
