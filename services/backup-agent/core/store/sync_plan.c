/* The plan of a sync job; see sync_plan.h. */
#include "core/store/sync_plan.h"

#include <stdlib.h>
#include <string.h>

#include "core/store/filter.h"
#include "pure/base/array.h"

static int compare_groups(const struct backup_sync_entry *left, const struct backup_sync_entry *right)
{
    int order = strcmp(left->snapshot.type, right->snapshot.type);
    return order != 0 ? order : strcmp(left->snapshot.id, right->snapshot.id);
}

static int compare_entries(const void *a, const void *b)
{
    const struct backup_sync_entry *left = a;
    const struct backup_sync_entry *right = b;
    int order = compare_groups(left, right);
    if (order != 0)
        return order;
    return ATL_COMPARE(left->snapshot.time, right->snapshot.time);
}

/* Cuts the entries of one group off the front of a list. */
static struct backup_sync_list take_group(struct backup_sync_list *list,
                                          const struct backup_sync_entry *group)
{
    struct backup_sync_list taken = {.items = list->items};
    while (list->count > 0 && compare_groups(list->items, group) == 0) {
        taken.count++;
        list->items++;
        list->count--;
    }
    return taken;
}

static struct backup_sync_entry *find_entry(struct backup_sync_list list,
                                            const struct backup_sync_entry *entry)
{
    return list.count > 0 ? bsearch(entry, list.items, list.count, sizeof *entry, compare_entries) : NULL;
}

static bool is_usable(const Atoll__Datastore__V1__SyncSettings *settings,
                      const struct backup_sync_entry *entry)
{
    return entry->finished && !entry->failed && (!settings->verified_only || entry->passed) &&
           (!settings->encrypted_only || entry->encrypted);
}

/* A group accepts only snapshots that are newer than its last one. */
static void plan_copies(const Atoll__Datastore__V1__SyncSettings *settings, struct backup_sync_list source,
                        struct backup_sync_list target)
{
    int64_t newest = -1;
    for (size_t i = 0; i < target.count; i++)
        newest =
            target.items[i].finished && !target.items[i].is_doubtful ? target.items[i].snapshot.time : newest;
    bool is_own = target.count == 0 || target.items[0].is_own;
    size_t wanted = settings->has_transfer_last ? settings->transfer_last : SIZE_MAX;
    for (size_t i = source.count; i > 0 && wanted > 0 && source.items[i - 1].snapshot.time > newest; i--) {
        struct backup_sync_entry *entry = &source.items[i - 1];
        if (!is_usable(settings, entry))
            continue;
        entry->action = is_own ? BACKUP_SYNC_COPY : BACKUP_SYNC_BLOCKED;
        wanted--;
    }
}

static void plan_repairs(const Atoll__Datastore__V1__SyncSettings *settings, struct backup_sync_list source,
                         struct backup_sync_list target)
{
    for (size_t i = 0; i < target.count; i++) {
        struct backup_sync_entry *entry = &target.items[i];
        if (!entry->failed && !entry->is_doubtful)
            continue;
        struct backup_sync_entry *original = find_entry(source, entry);
        if (original != NULL && is_usable(settings, original))
            original->action = entry->is_own ? BACKUP_SYNC_REPAIR : BACKUP_SYNC_BLOCKED;
        else if (entry->is_own && entry->failed)
            entry->action = BACKUP_SYNC_BEYOND_REPAIR;
    }
}

/* Returns the newest good snapshot of the target if only damaged ones would remain otherwise, or NULL. */
static const struct backup_sync_entry *find_last_good(struct backup_sync_list source,
                                                      struct backup_sync_list target)
{
    const struct backup_sync_entry *last = NULL;
    bool has_damaged = false;
    for (size_t i = 0; i < source.count; i++) {
        const struct backup_sync_entry *copy = find_entry(target, &source.items[i]);
        if (copy != NULL ? copy->finished && !copy->failed : source.items[i].action == BACKUP_SYNC_COPY)
            return NULL;
        has_damaged = has_damaged || (copy ?: &source.items[i])->failed;
    }
    for (size_t i = 0; has_damaged && i < target.count; i++)
        if (target.items[i].finished && !target.items[i].failed)
            last = &target.items[i];
    return last;
}

static void plan_removals(struct backup_sync_list source, struct backup_sync_list target)
{
    const struct backup_sync_entry *last_good = find_last_good(source, target);
    for (size_t i = 0; i < target.count; i++) {
        struct backup_sync_entry *entry = &target.items[i];
        if (entry != last_good && entry->is_own && entry->finished && !entry->is_protected &&
            find_entry(source, entry) == NULL)
            entry->action = BACKUP_SYNC_REMOVE;
    }
}

enum atl_code backup_sync_plan(const Atoll__Datastore__V1__SyncSettings *settings,
                               struct backup_sync_list source, struct backup_sync_list target,
                               struct atl_error *err)
{
    if (source.count > 0)
        qsort(source.items, source.count, sizeof *source.items, compare_entries);
    if (target.count > 0)
        qsort(target.items, target.count, sizeof *target.items, compare_entries);
    while (source.count > 0 || target.count > 0) {
        bool is_in_source =
            target.count == 0 || (source.count > 0 && compare_groups(source.items, target.items) <= 0);
        const struct backup_sync_entry *first = is_in_source ? source.items : target.items;
        ATL_FREE_AT_EXIT char *group = atl_format("%s/%s", first->snapshot.type, first->snapshot.id);
        struct backup_sync_list from = take_group(&source, first);
        struct backup_sync_list to = take_group(&target, first);
        bool passes = false;
        ATL_TRY(backup_filter_apply(settings->group_filter, group, &passes, err));
        if (passes)
            plan_copies(settings, from, to);
        if (passes && settings->resync_corrupt)
            plan_repairs(settings, from, to);
        if (passes && settings->remove_vanished)
            plan_removals(from, to);
    }
    return ATL_OK;
}

bool backup_sync_exposes(const Atoll__Datastore__V1__SyncSettings *settings,
                         const struct backup_sync_entry *entry)
{
    return !entry->encrypted && !settings->has_encrypted_only;
}
