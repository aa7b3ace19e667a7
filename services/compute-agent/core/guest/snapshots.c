/* Adds, removes, lists and rolls back the snapshots in a guest's file. */
#include "core/guest/snapshots.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "atoll/guest/v1/snapshot.msg.h"
#include "core/guest/traits.h"
#include "pure/codec/pack.h"

bool compute_snapshots_is_snapshot(const struct atl_section *section)
{
    return section->name[0] != '\0' && strcmp(section->name, "PENDING") != 0 &&
           strchr(section->name, ':') == NULL;
}

size_t compute_snapshots_count(const struct compute_snapshots *file)
{
    size_t count = 0;
    for (size_t i = 0; i < *file->count; i++)
        count += compute_snapshots_is_snapshot(&(*file->sections)[i]);
    return count;
}

struct atl_section *compute_snapshots_find(const struct compute_snapshots *file, const char *name)
{
    for (size_t i = 0; i < *file->count; i++) {
        struct atl_section *section = &(*file->sections)[i];
        if (compute_snapshots_is_snapshot(section) && strcmp(section->name, name) == 0)
            return section;
    }
    return NULL;
}

struct atl_section *compute_snapshots_require(const struct compute_snapshots *file, const char *name,
                                              bool complete, struct atl_error *err)
{
    struct atl_section *section = compute_snapshots_find(file, name);
    if (section == NULL) {
        (void)atl_fail(err, ATL_E_ABSENT, NULL, ATL_CODED("no-such-snapshot", "snapshot '%s' does not exist"),
                       name);
        return NULL;
    }
    const char *state = compute_snapshots_get(file, section, "snapstate");
    if (!complete || state == NULL)
        return section;
    (void)atl_fail(err, ATL_E_STATE, NULL,
                   ATL_CODED("snapshot-incomplete", "snapshot '%s' is incomplete (%s); delete it"), name,
                   state);
    return NULL;
}

const char *compute_snapshots_get(const struct compute_snapshots *file, const struct atl_section *section,
                                  const char *key)
{
    return atl_message_text(file->table, section->message, key, file->arena);
}

void compute_snapshots_set(const struct compute_snapshots *file, struct atl_section *section, const char *key,
                           const char *value)
{
    const struct atl_param param = {.name = key, .value = value};
    struct atl_errors errors = {0};
    ProtobufCMessage *change = NULL;
    (void)atl_message_clear(file->table, section->message, key);
    if (value != NULL && atl_params_decode(file->table, &param, 1, file->arena, &change, &errors) == ATL_OK)
        atl_message_merge(file->table, section->message, change, file->arena);
}

struct atl_section compute_snapshots_copy_settings(const struct compute_snapshots *file,
                                                   const struct atl_section *section, unsigned int dropped)
{
    struct atl_section copy = {.name = "", .unknown_count = section->unknown_count};
    copy.message = atl_repack(section->message, file->table, file->arena);
    if (copy.unknown_count > 0)
        copy.unknown =
            atl_arena_copy(file->arena, section->unknown, copy.unknown_count * sizeof *copy.unknown);
    compute_settings_drop(file->table, copy.message, dropped);
    return copy;
}

enum atl_code compute_snapshots_check_name(const struct compute_snapshots *file, const char *name,
                                           struct atl_error *err)
{
    if (strcmp(name, "current") == 0 || strcasecmp(name, "pending") == 0)
        return atl_fail(err, ATL_E_INVALID, "snapname",
                        ATL_CODED("snapshot-name-reserved", "the snapshot name '%s' is reserved"), name);
    if (compute_snapshots_find(file, name) != NULL)
        return atl_fail(err, ATL_E_EXISTS, NULL,
                        ATL_CODED("snapshot-name-used", "snapshot name '%s' already used"), name);
    return ATL_OK;
}

struct atl_section *compute_snapshots_add(const struct compute_snapshots *file, const char *name,
                                          const char *description, int64_t now)
{
    struct atl_section *sections = atl_arena_array(file->arena, struct atl_section, *file->count + 1);
    memcpy(sections, *file->sections, *file->count * sizeof *sections);
    struct atl_section *added = &sections[(*file->count)++];
    *file->sections = sections;
    *added = compute_snapshots_copy_settings(file, &sections[0], ATL_S_NOT_IN_SNAPSHOT);
    added->name = atl_arena_strdup(file->arena, name);
    if (description != NULL && description[0] != '\0')
        compute_snapshots_set(file, added, "description", description);
    compute_snapshots_set(file, added, "parent", compute_snapshots_get(file, &sections[0], "parent"));
    compute_snapshots_set(file, added, "snaptime", atl_arena_format(file->arena, "%" PRId64, now));
    compute_snapshots_set(file, added, "snapstate", "prepare");
    return added;
}

void compute_snapshots_commit(const struct compute_snapshots *file, const char *name)
{
    struct atl_section *section = compute_snapshots_find(file, name);
    atl_assert(section != NULL);
    compute_snapshots_set(file, section, "snapstate", NULL);
    compute_snapshots_set(file, *file->sections, "parent", name);
}

void compute_snapshots_remove(const struct compute_snapshots *file, const char *name)
{
    const struct atl_section *removed = compute_snapshots_find(file, name);
    if (removed == NULL)
        return;
    const char *grandparent = compute_snapshots_get(file, removed, "parent");
    struct atl_section *sections = *file->sections;
    size_t kept = 0;
    for (size_t i = 0; i < *file->count; i++) {
        if (&sections[i] == removed)
            continue;
        const char *parent = compute_snapshots_get(file, &sections[i], "parent");
        if (parent != NULL && strcmp(parent, name) == 0)
            compute_snapshots_set(file, &sections[i], "parent", grandparent);
        sections[kept++] = sections[i];
    }
    *file->count = kept;
}

void compute_snapshots_roll_back(const struct compute_snapshots *file, const char *name)
{
    const struct atl_section *snapshot = compute_snapshots_find(file, name);
    atl_assert(snapshot != NULL);
    struct atl_section *current = *file->sections;
    struct atl_section next =
        compute_snapshots_copy_settings(file, snapshot, ATL_S_NOT_IN_SNAPSHOT | ATL_S_SURVIVES_ROLLBACK);

    const struct atl_section survivors = compute_snapshots_copy_settings(file, current, 0);
    compute_settings_keep(file->table, survivors.message, ATL_S_SURVIVES_ROLLBACK);
    atl_message_merge(file->table, next.message, survivors.message, file->arena);

    compute_snapshots_set(file, &next, "parent", name);
    memcpy(current->message, next.message, next.message->descriptor->sizeof_message);
    next.message = current->message;
    *current = next;
}

static Atoll__Guest__V1__SnapshotSummary *summarize(const struct compute_snapshots *file,
                                                    const struct atl_section *section)
{
    struct atl_arena *arena = file->arena;
    auto row = pb_guest_snapshot_summary_new(arena);
    const char *description = compute_snapshots_get(file, section, "description");
    const char *time = compute_snapshots_get(file, section, "snaptime");
    pb_guest_snapshot_summary_copy_name(row, arena, section->name);
    pb_guest_snapshot_summary_copy_description(row, arena, description ?: "");
    pb_guest_snapshot_summary_copy_display_name(row, arena,
                                                compute_snapshots_get(file, section, "display-name"));
    pb_guest_snapshot_summary_copy_parent(row, arena, compute_snapshots_get(file, section, "parent"));
    pb_guest_snapshot_summary_copy_snapstate(row, arena, compute_snapshots_get(file, section, "snapstate"));
    if (time != NULL)
        pb_guest_snapshot_summary_set_snaptime(row, strtoll(time, NULL, 10));
    return row;
}

Atoll__Guest__V1__ListSnapshotsReply *compute_snapshots_list(const struct compute_snapshots *file,
                                                             bool running, const char *digest)
{
    auto reply = pb_guest_list_snapshots_reply_new(file->arena);
    bool may_have_memory = atl_message_field(file->table, "vmstate") != NULL;
    size_t capacity = 0;
    for (size_t i = 0; i < *file->count; i++) {
        const struct atl_section *section = &(*file->sections)[i];
        if (!compute_snapshots_is_snapshot(section))
            continue;
        Atoll__Guest__V1__SnapshotSummary *row = summarize(file, section);
        if (may_have_memory)
            pb_guest_snapshot_summary_set_vmstate(row,
                                                  compute_snapshots_get(file, section, "vmstate") != NULL);
        pb_guest_list_snapshots_reply_add_data(reply, file->arena, &capacity, row);
    }
    Atoll__Guest__V1__SnapshotSummary *current = summarize(file, *file->sections);
    pb_guest_snapshot_summary_copy_name(current, file->arena, "current");
    pb_guest_snapshot_summary_copy_description(current, file->arena, "You are here!");
    current->display_name = NULL; /* it is that of the guest */
    pb_guest_snapshot_summary_copy_digest(current, file->arena, digest);
    pb_guest_snapshot_summary_set_running(current, running);
    pb_guest_list_snapshots_reply_add_data(reply, file->arena, &capacity, current);
    return reply;
}
