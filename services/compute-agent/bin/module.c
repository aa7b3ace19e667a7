/* Lists and empties the bin, and settles the entries that a killed task has left in transit. */
#include <stdlib.h>

#include "atoll/bin/v1/bin.msg.h"
#include "atoll/bin/v1/record.msg.h"
#include "bin/bin.h"
#include "bus/handlers.h"
#include "guest/repairs.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

/* --- the methods --- */

static int compare_newest_first(const void *left, const void *right)
{
    const struct atl_bin_entry *one = left;
    const struct atl_bin_entry *other = right;
    return ATL_COMPARE(other->record->time, one->record->time)
               ?: atl_revision_compare(other->revision, one->revision);
}

enum atl_code compute_bin_list(const struct compute_agent *compute, struct atl_request *request,
                               enum atl_bin_access access, struct atl_bin *ret_bin, struct atl_error *err)
{
    struct atl_subject subject;
    ATL_TRY(atl_authorizer_subject(compute->authorizer, atl_request_principal(request), &subject, err));
    struct atl_bin bin = atl_bin_from_cache(compute->tree_cache, atl_request_arena(request));
    size_t count = 0;
    for (size_t i = 0; i < bin.count; i++)
        if (atl_bin_state_of(bin.items[i].record) == ATL_BIN_KEPT &&
            atl_bin_access_of(bin.items[i].record, &subject) >= access)
            bin.items[count++] = bin.items[i];
    bin.count = count;
    if (count > 1)
        qsort(bin.items, count, sizeof *bin.items, compare_newest_first);
    *ret_bin = bin;
    return ATL_OK;
}

/* A number names the newest guest with that id, or else its newest other entry. */
static const struct atl_bin_entry *find_named(const struct atl_bin *bin, const char *id)
{
    const struct atl_bin_entry *volume = NULL;
    for (size_t i = 0; strchr(id, '-') == NULL && i < bin->count; i++) {
        if (bin->items[i].record->vmid != strtoul(id, NULL, 10))
            continue;
        if (atl_bin_is_guest(bin->items[i].record))
            return &bin->items[i];
        volume = volume ?: &bin->items[i];
    }
    return volume ?: atl_bin_find(bin, id);
}

/* An entry that the caller may not see gives the same answer as a missing one. */
enum atl_code compute_bin_require(const struct compute_agent *compute, struct atl_request *request,
                                  const char *id, enum atl_bin_access access, struct atl_bin_entry *ret_entry,
                                  struct atl_error *err)
{
    struct atl_bin bin = {0};
    ATL_TRY(compute_bin_list(compute, request, access, &bin, err));
    const struct atl_bin_entry *entry = find_named(&bin, id);
    if (entry != NULL) {
        *ret_entry = *entry;
        return ATL_OK;
    }
    ATL_TRY(compute_bin_list(compute, request, ATL_BIN_VISIBLE, &bin, err));
    if (find_named(&bin, id) != NULL) {
        (void)atl_fail(err, ATL_E_DENIED, "entry",
                       "entry '%s' needs Datastore.Allocate on all its storages%s", id,
                       atl_bin_is_replaced(find_named(&bin, id)->record)
                           ? "; whoever has replaced its guest can put it back with replace=1"
                           : "");
        return ATL_E_DENIED;
    }
    (void)atl_fail(err, ATL_E_ABSENT, "entry", "the bin has no entry '%s'", id);
    return ATL_E_ABSENT;
}

static Atoll__Bin__V1__Entry *describe_entry(const Atoll__Bin__V1__Record *record, struct atl_arena *arena)
{
    auto row = pb_bin_entry_new(arena);
    row->entry = record->id;
    row->type = record->type;
    row->vmid = record->vmid;
    row->name = record->name;
    row->node = record->node;
    row->pool = record->pool;
    row->time = record->time;
    row->expires = record->expires;
    row->task = record->deletion;
    row->setting = record->setting;
    row->snapshot = record->snapshot;
    row->user = atl_bin_deleter(record, arena);
    row->has_replaced = row->replaced = atl_bin_is_replaced(record);
    for (size_t i = 0; i < record->n_store_snapshot; i++)
        pb_bin_entry_add_volume(row, arena, NULL, record->store_snapshot[i]);
    for (size_t i = 0; i < record->n_volume; i++) {
        row->size += record->volume[i]->used_bytes;
        pb_bin_entry_add_volume(row, arena, NULL, record->volume[i]->volid);
    }
    return row;
}

static enum atl_code list_entries(struct compute_agent *compute, struct atl_request *request,
                                  const Atoll__Bin__V1__ListRequest *, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    auto reply = pb_bin_entry_list();
    struct atl_bin bin = {0};
    size_t capacity = 0;
    struct atl_subject subject;
    ATL_TRY(compute_bin_list(compute, request, ATL_BIN_VISIBLE, &bin, err));
    ATL_TRY(atl_authorizer_subject(compute->authorizer, atl_request_principal(request), &subject, err));
    for (size_t i = 0; i < bin.count; i++) {
        Atoll__Bin__V1__Entry *row = describe_entry(bin.items[i].record, arena);
        pb_bin_entry_set_owned(row, atl_bin_access_of(bin.items[i].record, &subject) == ATL_BIN_OWNED);
        pb_bin_entry_list_add_entry(&reply, arena, &capacity, row);
    }
    return atl_request_reply(request, &reply.base);
}

/* Data.Destroy counts on the guest's id, on its pool, or on all its storages. */
static enum atl_code check_may_empty(const struct compute_agent *compute, struct atl_request *request,
                                     const Atoll__Bin__V1__Record *record, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_subject subject;
    ATL_TRY(atl_authorizer_subject(compute->authorizer, atl_request_principal(request), &subject, err));
    const atl_privs destroy = atl_priv_destroy();
    if ((record->vmid != 0 &&
         atl_subject_may(&subject, atl_arena_format(arena, "/vms/%" PRIu32, record->vmid), destroy, 0)) ||
        (record->pool != NULL &&
         atl_subject_may(&subject, atl_arena_format(arena, "/pool/%s", record->pool), destroy, 0)))
        return ATL_OK;
    for (size_t i = 0; i < record->n_volume; i++)
        ATL_TRY(atl_subject_need_destroy(
            &subject, atl_arena_format(arena, "/storage/%s", atl_bin_storage_of(record->volume[i], arena)),
            "emptying the bin", err));
    return record->n_volume > 0 ? ATL_OK
                                : atl_subject_need_destroy(&subject, "/storage", "emptying the bin", err);
}

static enum atl_code empty_bin(struct compute_agent *compute, struct atl_request *request,
                               const Atoll__Bin__V1__EmptyRequest *in, struct atl_error *err)
{
    auto spec = pb_bin_work();
    struct atl_bin_entry one = {0};
    struct atl_bin bin = {.items = &one, .count = 1};
    size_t capacity = 0;
    if ((in->entry != NULL) == (bool)in->all)
        return atl_fail(err, ATL_E_INVALID, "entry", "give either entry or all");
    ATL_TRY(in->all ? compute_bin_list(compute, request, ATL_BIN_OWNED, &bin, err)
                    : compute_bin_require(compute, request, in->entry, ATL_BIN_OWNED, &one, err));
    for (size_t i = 0; i < bin.count; i++) {
        ATL_TRY(check_may_empty(compute, request, bin.items[i].record, err));
        pb_bin_work_add_entry(&spec, atl_request_arena(request), &capacity, bin.items[i].record->id);
    }
    compute_task_reply(compute, request, "binempty", "", &spec.base);
    return ATL_OK;
}

ATL_HANDLERS(bin_v1_Bin, struct compute_agent, .ListEntries_try = list_entries,
             .Restore_try = compute_bin_restore, .Empty_try = empty_bin, .EmptyPreview_try = empty_bin,
             .Keep_try = compute_bin_keep);

/* --- entries in transit --- */

struct bin_module {
    struct compute_agent *compute;
    struct atl_timer *timer;
    bool may_have_transit;
    struct atl_revision seen;   /* of the tree in the last round */
    struct atl_revision rested; /* and in the round before */
};

static bool is_in_transit_here(const struct compute_agent *compute, const Atoll__Bin__V1__Record *record)
{
    const enum atl_bin_state state = atl_bin_state_of(record);
    return (state == ATL_BIN_MOVING || state == ATL_BIN_RETURNED) &&
           strcmp(record->transit->node, compute->options.node) == 0;
}

/*
 * A restore writes its record before its task starts, so only a record that has rested for a round is due.
 * The repair of another operation comes first, because it may bring the old file back, with its volumes.
 */
static enum compute_finding find_entry_in_transit(void *self, const struct compute_survey *survey,
                                                  struct compute_repair *ret_repair)
{
    const struct bin_module *module = self;
    const struct atl_bin bin = module->may_have_transit
                                   ? atl_bin_from_cache(survey->compute->tree_cache, survey->arena)
                                   : (struct atl_bin){0};
    for (const struct atl_bin_entry *entry = bin.items; entry != NULL && entry < bin.items + bin.count;
         entry++) {
        if (!is_in_transit_here(survey->compute, entry->record) ||
            entry->record->transit->vmid != survey->vmid)
            continue;
        if (atl_revision_compare(entry->revision, module->rested) > 0 || survey->has_active_task ||
            survey->is_unsettled || atl_tree_cache_frozen(survey->compute->tree_cache))
            return COMPUTE_FOUND_LIVING;
        auto spec = pb_bin_work_new(survey->arena);
        pb_bin_work_add_entry(spec, survey->arena, NULL, entry->record->id);
        spec->revision = atl_revision_new_message(survey->arena, entry->revision);
        *ret_repair =
            (struct compute_repair){.operation = "bin",
                                    .origin = atl_arena_format(survey->arena, "entry %s at revision %" PRIu64,
                                                               entry->record->id, entry->revision.number),
                                    .type = "binsettle",
                                    .spec = &spec->base};
        return COMPUTE_FOUND_UNFINISHED;
    }
    return COMPUTE_FOUND_NOTHING;
}

/* Makes the loop of repairs look at each guest with an entry in transit. */
static void watch_entries(void *user)
{
    struct bin_module *module = user;
    struct compute_agent *compute = module->compute;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    module->rested = module->seen;
    module->seen = atl_tree_cache_revision(compute->tree_cache);
    if (!module->may_have_transit)
        return;
    const struct atl_bin bin = atl_bin_from_cache(compute->tree_cache, &arena);
    module->may_have_transit = false;
    for (size_t i = 0; i < bin.count; i++) {
        if (!is_in_transit_here(compute, bin.items[i].record))
            continue;
        module->may_have_transit = true;
        compute_repairs_watch(compute, bin.items[i].record->transit->vmid);
    }
}

static void on_bin_change(const char *, const struct atl_file *, void *user)
{
    ((struct bin_module *)user)->may_have_transit = true;
}

static enum atl_code open_bin(struct compute_agent *compute, void **ret_self, struct atl_error *)
{
    struct bin_module *module = atl_new0(struct bin_module);
    module->compute = compute;
    module->timer = atl_loop_timer(compute->loop, ATL_SECOND, ATL_SECOND, watch_entries, module);
    compute_repairs_add_finder(compute, COMPUTE_FINDER_BIN, find_entry_in_transit, module);
    atl_tree_cache_on_change(compute->tree_cache, ATL_BIN_FOLDER, on_bin_change, module);
    ATL_SERVE(compute->bus, bin_v1_Bin, compute);
    compute_bin_serve_deleted_guests(compute);
    *ret_self = module;
    return ATL_OK;
}

static void close_bin(void *self)
{
    atl_timer_free(((struct bin_module *)self)->timer);
    free(self);
}

static const struct atl_task_type bin_tasks[] = {{"binrestore", compute_bin_task_restore},
                                                 {"binsettle", compute_bin_task_settle},
                                                 {"binempty", compute_bin_task_empty},
                                                 {"binempty-preview", compute_bin_preview_empty},
                                                 {"binkeep", compute_bin_task_keep}};

const struct compute_module compute_bin_module = {.name = "bin",
                                                  .open = open_bin,
                                                  .close = close_bin,
                                                  .tasks = bin_tasks,
                                                  .task_count = ATL_COUNT(bin_tasks)};
