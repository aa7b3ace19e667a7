/* Rules that the restores of VMs and containers share. */
#include "core/guest/restore.h"

#include <string.h>

#include "atoll/storage/v1/storage.atl.h"
#include "pure/access/acl.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "pure/guest/tags.h"
#include "pure/storage/storage_map.h"
#include "pure/storage/storage_types.h"

enum atl_code compute_restore_check_map(const char *map, struct atl_arena *arena, struct atl_error *err)
{
    struct atl_errors *errors = atl_arena_new(arena, struct atl_errors);
    atl_storage_map_check(map, "storage-map", errors);
    return errors->count == 0 ? ATL_OK
                              : atl_fail(err, ATL_E_INVALID, "storage-map", "%s", errors->items[0].text);
}

char *compute_restore_storage(const char *map, const char *storage, const char *origin,
                              struct atl_arena *arena)
{
    /* The last entry without a source counts. */
    const char *whole = atl_arena_format(arena, "%s,%s", storage ?: "", map ?: "");
    return atl_arena_strdup(arena, atl_storage_map(whole, origin, arena));
}

bool compute_restore_storage_accepts(const char *storages, const char *storage, const char *node,
                                     const char *content)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_message *table = &atl_msg_storage_v1_Entry;
    struct atl_section *sections = NULL;
    size_t count = 0;
    if (atl_sections_decode(table, "type", "storage", storages, strlen(storages), &arena, &sections, &count,
                            NULL) != ATL_OK)
        return false;
    for (size_t i = 0; i < count; i++) {
        const ProtobufCMessage *entry = sections[i].message;
        if (entry == NULL || !atl_text_is(sections[i].name, storage))
            continue;
        const char *type = atl_message_text(table, entry, "type", &arena) ?: "";
        const struct atl_list nodes =
            atl_list_from_text(atl_message_text(table, entry, "nodes", &arena), &arena);
        const struct atl_list contents = atl_list_from_text(
            atl_message_text(table, entry, "content", &arena) ?: atl_storage_type_of(type)->default_contents,
            &arena);
        return !atl_text_is(atl_message_text(table, entry, "disable", &arena), "1") &&
               (nodes.count == 0 || atl_list_has(&nodes, node)) && atl_list_has(&contents, content);
    }
    return false;
}

enum atl_code compute_restore_check_finished(const struct compute_guest_kind *kind, const char *unfinished,
                                             struct atl_error *err)
{
    if (unfinished == NULL)
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL, "the restore of '%s' is unfinished; repeat it, or delete the %s",
                    unfinished, kind->label);
}

bool compute_restore_passes_lock(const char *lock, const char *unfinished, bool is_in_place)
{
    if (compute_guest_lock_is(lock, "migrate") || compute_guest_lock_is(lock, "standby"))
        return is_in_place;
    return unfinished != NULL &&
           (compute_guest_lock_is(lock, "restore") || compute_guest_lock_is(lock, "disk"));
}

char *compute_restore_interim_tags(const char *present, const char *given, const char *style,
                                   struct atl_arena *arena)
{
    if (given == NULL || given[0] == '\0')
        return atl_arena_copy_text(arena, present);
    return atl_tags_normalize(atl_arena_format(arena, "%s;%s", present ?: "", given), style, arena);
}
