/* Finds the storages that lie on Ceph. */
#include "core/storages.h"

#include <string.h>

#include "atoll/storage/v1/storage.msg.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "pure/formats/lines.h"
#include "pure/storage/storage_types.h"

enum atl_code ceph_storages_from_text(const char *text, size_t length, struct atl_arena *arena,
                                      struct ceph_storages *ret_storages, struct atl_error *err)
{
    struct atl_errors *errors = atl_arena_new(arena, struct atl_errors);
    struct atl_section *sections = NULL;
    size_t count = 0;
    const enum atl_code code = length == 0
                                   ? ATL_OK
                                   : atl_sections_decode(&atl_msg_storage_v1_Entry, "type", "storage", text,
                                                         length, arena, &sections, &count, errors);
    if (code != ATL_OK)
        return atl_fail(err, code, NULL, "cannot parse storage.cfg: %s",
                        errors->count > 0 ? errors->items[0].text : "not a section file");

    *ret_storages =
        (struct ceph_storages){.items = atl_arena_array(arena, const Atoll__Storage__V1__Entry *, count + 1)};
    for (size_t i = 0; i < count; i++) {
        Atoll__Storage__V1__Entry *entry = (void *)sections[i].message;
        entry->config = entry->config ?: pb_storage_config_new(arena);
        if (entry->storage != NULL && entry->type != NULL)
            ret_storages->items[ret_storages->count++] = entry;
    }
    return ATL_OK;
}

enum ceph_use ceph_use_of(const Atoll__Storage__V1__Entry *storage)
{
    const struct atl_storage_type *type = atl_storage_type_of(storage->type);
    if (!type->is_ceph)
        return CEPH_USES_NOTHING;
    return atl_storage_kind_has_devices(type->kind) ? CEPH_USES_POOL : CEPH_USES_FILE_SYSTEM;
}

/*
 * True if ceph.conf lists this monitor. `host` may have a port. A port other than Ceph's usual ones must be
 * listed too, because it may belong to another cluster on that machine.
 */
static bool is_own_monitor(const struct ceph_state *state, char *host)
{
    char *colon = strrchr(host, ':');
    const bool has_port = colon != NULL && (host[0] == '[' ? colon[-1] == ']' : colon == strchr(host, ':'));
    if (has_port && !ceph_has_word("3300,6789", colon + 1))
        return ceph_conf_lists(state->conf, host, state->arena);
    if (has_port)
        *colon = '\0';
    host[strcspn(host, "]")] = '\0';
    host += host[0] == '[';
    return host[0] != '\0' && ceph_conf_lists(state->conf, host, state->arena);
}

bool ceph_is_own(const struct ceph_state *state, const Atoll__Storage__V1__Entry *storage)
{
    if (ceph_use_of(storage) == CEPH_USES_NOTHING)
        return false;
    if (storage->config->monhost == NULL)
        return true;

    char *rest = atl_arena_strdup(state->arena, storage->config->monhost);
    for (char *host = NULL; (host = atl_text_item(&rest, ",;")) != NULL;)
        if (is_own_monitor(state, host))
            return true;
    return false;
}

bool ceph_names_pool(const Atoll__Storage__V1__Entry *storage, const char *pool)
{
    return ceph_use_of(storage) == CEPH_USES_POOL && (strcmp(storage->config->pool ?: "rbd", pool) == 0 ||
                                                      atl_text_is(storage->config->data_pool, pool));
}
