/* Finds the guests of this node that have no recent backup. */
#include <stdlib.h>

#include "atoll/storage/v1/storage.msg.h"
#include "health/checks.h"
#include "pure/base/text.h"

#define ARRIVALS "guest-arrivals" /* lines "ID TIME": when this node first saw the guest */

constexpr int DAY_S = 86400;
constexpr int NAMED_MAX = 10;

static enum atl_code list_protected(struct atl_oneshot *call, int64_t since, struct atl_list *ids,
                                    struct atl_list *unread, struct atl_error *err)
{
    const Atoll__Storage__V1__ListOnNodeReply *storages = NULL;
    ATL_TRY(node_read_storages(call, "backup", &storages, err));
    for (size_t i = 0; i < storages->n_entry; i++) {
        auto request = pb_storage_list_content_request();
        const void *output = NULL;
        struct atl_error ignored = {0};
        request.node = atl_arena_strdup(call->arena, call->node);
        request.storage = storages->entry[i]->storage;
        request.content = atl_arena_strdup(call->arena, "backup");
        pb_storage_list_content_request_set_latest(&request, true);
        if (atl_oneshot_call(call, &atl_rpc_storage_v1_Storage_ListContent, &request.base, &output,
                             &ignored) != ATL_OK) {
            atl_list_add(unread, request.storage, call->arena);
            continue;
        }
        const Atoll__Storage__V1__ListContentReply *backups = output;
        for (size_t k = 0; k < backups->n_entry; k++) {
            const Atoll__Storage__V1__ContentRow *row = backups->entry[k];
            if (row->ctime >= since &&
                (row->verification == NULL || !atl_text_is(row->verification->state, "failed")))
                atl_list_append(ids, atl_arena_format(call->arena, "%" PRIu32, row->vmid), call->arena);
        }
    }
    atl_list_sort(ids);
    return ATL_OK;
}

/*
 * Lists the guests that have been on this node long enough to expect a backup. A newer guest may have its
 * backup on another node.
 */
static enum atl_code list_settled(struct atl_oneshot *call, int64_t now, struct atl_list *ids,
                                  struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf arrivals = {0};
    const Atoll__Cluster__V1__ListResourcesReply *guests = NULL;
    const char *known =
        atl_arena_format(call->arena, "\n%s", node_read_optional(call, node_state_path(call, ARRIVALS)));
    ATL_TRY(node_read_resources(call, "vm", &guests, err));

    for (size_t i = 0; i < guests->n_entry; i++) {
        const Atoll__Cluster__V1__ResourcesRow *row = guests->entry[i];
        if (row->node == NULL || strcmp(row->node, call->node) != 0)
            continue;
        const struct atl_list tags = atl_list_from_text(row->tags, call->arena);
        const char *key = atl_arena_format(call->arena, "\n%" PRIu32 " ", row->vmid);
        const char *line = strstr(known, key);
        int64_t arrival = line != NULL ? strtoll(line + strlen(key), NULL, 10) : now;
        atl_buf_printf(&arrivals, "%" PRIu32 " %" PRId64 "\n", row->vmid, arrival);
        if (arrival < now - node_backup_old.warn_at * DAY_S && !row->template_ &&
            !atl_list_has(&tags, "no-backup"))
            atl_list_add(ids, atl_arena_format(call->arena, "%" PRIu32, row->vmid), call->arena);
    }
    return node_write_file(node_state_path(call, ARRIVALS), arrivals.length > 0 ? arrivals.data : "", 0600,
                           err);
}

enum atl_code node_check_backups(struct atl_oneshot *call, struct node_checks *checks, struct atl_error *err)
{
    struct atl_list lacking = {0};
    struct atl_list protected = {0};
    struct atl_list unread = {0};
    ATL_TRY(list_settled(call, checks->own.now, &lacking, err));
    if (lacking.count == 0)
        return ATL_OK;

    ATL_TRY(
        list_protected(call, checks->own.now - node_backup_old.warn_at * DAY_S, &protected, &unread, err));
    for (size_t i = 0; i < protected.count; i++)
        atl_list_remove(&lacking, protected.items[i]);
    if (lacking.count == 0)
        return ATL_OK;

    const bool is_cut = lacking.count > NAMED_MAX;
    const char *more = atl_arena_format(call->arena, "%zu", is_cut ? lacking.count - NAMED_MAX : 0);
    lacking.count = is_cut ? NAMED_MAX : lacking.count;
    const char *named = atl_list_to_text(&lacking, call->arena);

    const struct node_finding finding = {
        .check = &node_backup_old,
        .words = {is_cut ? atl_arena_format(call->arena, "%s and %s more", named, more) : named,
                  atl_list_to_text(&unread, call->arena), named, more},
        .variant = is_cut ? "many" : NULL,
        .has_other_cause = unread.count > 0};
    node_add_finding(&checks->own, &finding);
    return ATL_OK;
}
