/* Binds the rules on /sites/SITE/vms/ID to the identity of that guest; see ATL_SITE_GUESTS_FOLDER. */
#include <string.h>

#include "agent.h"
#include "io/log.h"
#include "pure/access/site_proof.h"
#include "pure/base/text.h"
#include "pure/codec/guest_identity.h"
#include "pure/formats/stored_format.h"
#include "tree/txn.h"

/* The next review makes the remaining changes. */
constexpr int BINDING_CHANGES_MAX = 32;

static void add_binding(const char *path, const struct atl_file *file, void *user)
{
    struct site_agent *agent = user;
    struct atl_arena *arena = &agent->binding_arena;
    atl_map_put(&agent->bindings, atl_arena_strdup(arena, path + strlen(ATL_SITE_GUESTS_FOLDER)),
                atl_arena_strdup(arena, file->bytes ?: ""), arena);
}

void site_bindings_load(struct site_agent *agent)
{
    struct atl_arena old_arena = agent->binding_arena;
    const struct atl_map old = agent->bindings;
    agent->binding_arena = (struct atl_arena){0};
    agent->bindings = (struct atl_map){0};
    atl_tree_cache_each(agent->tree_cache, ATL_SITE_GUESTS_FOLDER, add_binding, agent);
    for (size_t i = 0; i < agent->bindings.count; i++)
        if (atl_map_get(&old, agent->bindings.items[i].key) == NULL)
            agent->bound_at = atl_clock_monotonic();
    atl_arena_done(&old_arena);
}

/* Returns "" for a guest of Proxmox VE. Returns NULL if the site lists no such guest, or not its identity. */
static const char *find_present_identity(const struct site_link *link, const char *id)
{
    const struct site_row *row = atl_map_get(&link->shown[SITE_RESOURCES]->guests, id);
    if (row != NULL && !atl_text_is(link->site->type, "atoll"))
        return "";
    return row != NULL && atl_guest_identity_is_valid(row->identity) ? row->identity : NULL;
}

static void end_bindings(const struct site_agent *agent, const struct site_link *link, struct atl_txn *txn)
{
    const char *folder = atl_arena_format(&txn->arena, "%s/", link->site->site);
    for (size_t i = 0; i < agent->bindings.count && txn->request.n_operation < BINDING_CHANGES_MAX; i++) {
        const struct atl_map_item *binding = &agent->bindings.items[i];
        const char *id = atl_text_after(binding->key, folder);
        if (id == NULL ||
            !site_binding_has_ended(link->shown[SITE_RESOURCES], id, binding->value, agent->bound_at))
            continue;
        const char *path = atl_arena_format(&txn->arena, ATL_SITE_GUESTS_FOLDER "%s", binding->key);
        const struct atl_file *file = atl_tree_cache_get(agent->tree_cache, path);
        if (file == NULL || strcmp(file->bytes ?: "", binding->value) != 0)
            continue;
        atl_txn_compare(txn, path, file->revision);
        atl_txn_delete(txn, path);
    }
}

static void begin_bindings(const struct site_agent *agent, const struct site_link *link, struct atl_txn *txn)
{
    const struct atl_acl *acl = atl_authorizer_acl(agent->authorizer);
    const char *folder = atl_arena_format(&txn->arena, "/sites/%s/vms/", link->site->site);
    for (size_t i = 0; i < acl->rule_count && txn->request.n_operation < BINDING_CHANGES_MAX; i++) {
        const char *id = atl_text_after(acl->rules[i].path, folder);
        const char *present = find_present_identity(link, id);
        if (present == NULL || (i > 0 && strcmp(acl->rules[i].path, acl->rules[i - 1].path) == 0))
            continue;
        const char *path =
            atl_arena_format(&txn->arena, ATL_SITE_GUESTS_FOLDER "%s/%s", link->site->site, id);
        const struct atl_file *file = atl_tree_cache_get(agent->tree_cache, path);
        if (file != NULL && (file->size > 0 || present[0] == '\0'))
            continue;
        if (file != NULL) /* the site runs Atoll now */
            atl_txn_compare(txn, path, file->revision);
        else
            atl_txn_absent(txn, path);
        atl_txn_put(txn, path, present, strlen(present));
    }
}

/* After a conflict, another node or an earlier review has made the change. */
static void on_bindings_stored(const struct atl_txn_result *result, void *)
{
    if (result->code != ATL_OK && result->code != ATL_E_CONFLICT)
        atl_log(ATL_ERROR, "rules-not-bound", "cannot update the rules on the guests of sites: %s",
                result->error.text);
}

static bool may_store_bindings(const struct site_agent *agent)
{
    if (!atl_tree_cache_ready(agent->tree_cache) || atl_tree_cache_frozen(agent->tree_cache))
        return false;
    const struct atl_file *file = atl_tree_cache_get(agent->tree_cache, ATL_STORED_FORMAT_FILE);
    return file != NULL && atl_stored_format_read(file->bytes, file->size) >= ATL_STORED_FORMAT_SITE_GUESTS;
}

void site_bindings_review(struct site_agent *agent)
{
    if (!may_store_bindings(agent))
        return;
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    for (size_t i = 0; i < agent->link_count; i++) {
        struct site_link *link = agent->links[i];
        if (site_link_state(link).status != SITE_ONLINE) /* its last rows may be old */
            continue;
        site_link_take_rows(link);
        end_bindings(agent, link, &txn);
        begin_bindings(agent, link, &txn);
    }
    if (txn.request.n_operation > 0)
        atl_txn_send(agent->program->bus, &txn, 0, on_bindings_stored, NULL);
}
