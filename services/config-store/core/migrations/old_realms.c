/* Keeps the logins of the realms that rely on a default of release 0.3. */
#include "core/migrations/old_realms.h"

#include <string.h>

#include "core/identity/realms.h"
#include "core/migrations/migrations.h"
#include "pure/access/acl.h"
#include "pure/formats/stored_format.h"

/* Reads the entry as a login does, so that a faulty line has the same meaning. NULL: it is no directory. */
static const Atoll__Access__V1__Realm *read_directory_entry(const struct config_entry *entry)
{
    if (entry->header == NULL)
        return NULL;
    struct atl_arena *arena = entry->doc->arena;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    atl_buf_printf(&text, "%s\n", entry->header);
    for (size_t i = 0; i < entry->count; i++)
        atl_buf_printf(&text, "%s\n", entry->lines[i].text);

    const struct atl_objects realms =
        config_realms_read(atl_arena_strdup(arena, text.data), text.length, arena, NULL);
    const Atoll__Access__V1__Realm *realm = config_realms_find(&realms, entry->id);
    return realm != NULL && config_realm_is_directory(realm) ? realm : NULL;
}

static void keep_realm_setting(struct config_entry *entry, const char *key, const char *value,
                               struct atl_list *added)
{
    config_entry_set(entry, key, value);
    atl_list_add(added, atl_arena_format(entry->doc->arena, "%s=%s", key, value), entry->doc->arena);
}

/*
 * Returns whether a user can log in although a synchronisation does not list that user. A login ignores the
 * filters, and in Active Directory also the base.
 */
static bool admits_unlisted_users(const Atoll__Access__V1__Realm *realm)
{
    const Atoll__Access__V1__ServerSettings *server = realm->settings->server;
    return server->filter != NULL || server->user_classes != NULL ||
           (strcmp(realm->type, "ad") == 0 && server->base_dn != NULL);
}

const char *config_realm_keep_old_defaults(struct config_entry *entry)
{
    struct atl_arena *arena = entry->doc->arena;
    const Atoll__Access__V1__Realm *realm = read_directory_entry(entry);
    if (realm == NULL)
        return NULL;
    const Atoll__Access__V1__ServerSettings *before =
        config_realm_with_defaults(realm, ATL_STORED_FORMAT_UNNUMBERED, arena)->settings->server;
    const Atoll__Access__V1__ServerSettings *after =
        config_realm_with_defaults(realm, ATL_STORED_FORMAT_SAFE_REALMS, arena)->settings->server;

    struct atl_list added = {0};
    if (strcmp(before->mode, after->mode) != 0)
        keep_realm_setting(entry, "mode", before->mode, &added);
    if (strcmp(before->mode, "ldap") != 0 && before->verify != after->verify)
        keep_realm_setting(entry, "verify", "0", &added);
    if (before->disable_vanished != after->disable_vanished && admits_unlisted_users(realm))
        keep_realm_setting(entry, "disable-vanished", "0", &added);
    if (added.count > 0)
        config_entry_set(entry, "unconfirmed", "1");
    return added.count > 0 ? atl_list_to_text(&added, arena) : NULL;
}

void config_migrate_realms(const struct config_tree *tree, struct config_ops *ops)
{
    struct config_doc *doc = config_doc_load(tree, CONFIG_DOMAINS, ops->arena);
    for (size_t i = 0; i < doc->count; i++)
        if (config_realm_keep_old_defaults(doc->entries[i]) != NULL)
            doc->is_changed = true;
    if (!doc->is_changed)
        return;

    const char *text = config_doc_write(doc);
    if (!config_tree_has(tree, CONFIG_DOMAINS, text, strlen(text)))
        config_ops_put_text(ops, CONFIG_DOMAINS, text);
}
