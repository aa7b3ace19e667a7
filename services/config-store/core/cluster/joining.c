/* Merges the tree of a joining node into that of the cluster; see joining.h. */
#include "core/cluster/joining.h"

#include "core/identity/secrets.h"
#include "core/import/document.h"
#include "core/migrations/migrations.h"
#include "core/tree/backup_keys.h"
#include "pure/access/acl.h"
#include "pure/base/array.h"
#include "pure/config/exemptions.h"
#include "pure/config/firewall_switches.h"
#include "pure/config/references.h"

#define TOKENS "priv/token.cfg"

struct joining {
    const struct config_tree *own;
    const struct config_tree *cluster;
    const char *node;
    struct config_ops *ops;
    struct atl_arena *arena;
    struct atl_acl *own_acl;
    struct atl_list needs[ATL_OBJECT_NONE]; /* the objects that the guests, their rules and the jobs name */
    struct atl_list tokens;                 /* the storages that come along log in with them */
    struct atl_list collisions;
};

static void add_collision(struct joining *joining, const char *noun, const char *name, const char *cause)
{
    atl_list_add(&joining->collisions, atl_arena_format(joining->arena, "%s '%s' %s", noun, name, cause),
                 joining->arena);
}

static void bring_file(const struct joining *joining, const struct config_file *file)
{
    if (file != NULL && !config_tree_has(joining->cluster, file->path, file->bytes, file->size))
        config_ops_put(joining->ops, file->path, file->bytes, file->size);
}

static void bring_folder(const struct joining *joining, const char *folder, bool replaces)
{
    const struct config_tree *own = joining->own;
    for (size_t at = config_tree_seek(own, folder);
         at < own->count && atl_text_begins(own->files[at]->path, folder); at++)
        if (replaces || config_tree_get(joining->cluster, own->files[at]->path) == NULL)
            bring_file(joining, own->files[at]);
}

static void store_document(const struct joining *joining, const struct config_doc *doc)
{
    if (doc->is_changed)
        config_ops_put_text(joining->ops, doc->path, config_doc_write(doc));
}

static struct atl_acl *read_acl(const struct config_tree *tree, struct atl_arena *arena)
{
    const struct config_file *file = config_tree_get(tree, "user.cfg");
    return atl_acl_parse(config_tree_text(tree, "user.cfg"), file != NULL ? file->size : 0, arena, NULL);
}

static struct atl_fw_file *read_firewall(const struct config_tree *tree, const char *path,
                                         struct atl_arena *arena)
{
    const struct config_file *file = config_tree_get(tree, path);
    return atl_fw_file_read(path, config_tree_text(tree, path), file != NULL ? file->size : 0, arena);
}

static const char *firewall_path(const struct joining *joining, uint32_t vmid)
{
    return atl_fw_path(ATL_FW_GUEST, atl_arena_format(joining->arena, "%" PRIu32, vmid), joining->arena);
}

/* --- what the guests need --- */

static struct atl_linked_file *read_links(const struct config_tree *tree, const char *path,
                                          struct atl_arena *arena)
{
    const struct config_file *file = config_tree_get(tree, path);
    return file != NULL ? atl_linked_file_read(path, file->bytes, file->size, arena) : NULL;
}

static void add_needs(struct joining *joining, const struct atl_linked_file *file)
{
    for (size_t i = 0; file != NULL && i < file->uses.count; i++) {
        const struct atl_reference *to = &file->uses.items[i].to;
        atl_list_add(&joining->needs[to->mark->kind], to->name, joining->arena);
    }
}

static void collect_needs(struct joining *joining)
{
    const struct config_tree *own = joining->own;
    for (size_t i = 0; i < own->guest_count; i++) {
        add_needs(joining, read_links(own, own->guests[i].file->path, joining->arena));
        add_needs(joining, read_links(own, firewall_path(joining, own->guests[i].vmid), joining->arena));
    }
    add_needs(joining,
              read_links(own, atl_fw_path(ATL_FW_NODE, joining->node, joining->arena), joining->arena));
    add_needs(joining, read_links(own, "jobs.cfg", joining->arena));
}

static void check_guest_ids(struct joining *joining)
{
    for (size_t i = 0; i < joining->own->guest_count; i++) {
        const struct config_guest *guest = &joining->own->guests[i];
        const struct config_file *existing = config_tree_guest(joining->cluster, guest->vmid);
        if (existing != NULL && strcmp(existing->path, guest->file->path) != 0)
            add_collision(joining, "guest", atl_arena_format(joining->arena, "%" PRIu32, guest->vmid),
                          "is already in the cluster");
    }
}

/* Vnets, mappings and processor models do not come along, so the cluster must have those that the guests use.
 */
static void check_shared_objects(struct joining *joining)
{
    static const char *const paths[] = {"sdn/vnets.cfg", "mapping/pci.cfg", "mapping/usb.cfg",
                                        "mapping/directory.cfg", "virtual-guest/cpu-models.conf"};
    for (size_t i = 0; i < ATL_COUNT(paths); i++) {
        const struct atl_linked_file *own = read_links(joining->own, paths[i], joining->arena);
        const struct atl_linked_file *theirs = read_links(joining->cluster, paths[i], joining->arena);
        for (size_t k = 0; own != NULL && k < own->objects.count; k++) {
            const struct atl_object *object = &own->objects.items[k];
            if (atl_list_has(&joining->needs[object->kind], object->name) &&
                (theirs == NULL ||
                 ATL_FIND(theirs->objects.items, theirs->objects.count, name, object->name) == NULL))
                add_collision(joining,
                              object->kind == ATL_OBJECT_BRIDGE ? "vnet" : atl_object_noun(object->kind),
                              object->name, "is missing in the cluster");
        }
    }
}

/* --- the firewall --- */

/* Returns what a set or a security group lets pass, without its comments and ids. */
static const char *describe_section(const struct atl_fw_section *section, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    for (size_t i = 0; i < section->count; i++) {
        const struct atl_fw_entry *entry = &section->entries[i];
        atl_buf_printf(&text, "%d %s\n", entry->is_off,
                       entry->rule != NULL ? atl_fw_rule_to_text(entry, arena) : (entry->value ?: ""));
    }
    return atl_arena_strdup(arena, text.data ?: "");
}

/* Compares the needed groups or sets. The objects that they name are then needed too. */
static void check_firewall_sections(struct joining *joining, const struct atl_fw_file *own,
                                    const struct atl_fw_file *theirs, enum atl_fw_part part)
{
    const enum atl_object_kind kind = part == ATL_FW_SET ? ATL_OBJECT_SET : ATL_OBJECT_SECURITY_GROUP;
    for (size_t i = 0; i < joining->needs[kind].count; i++) {
        const char *name = joining->needs[kind].items[i];
        struct atl_fw_section *section = atl_fw_section_find(own, part, name);
        const struct atl_fw_section *other = atl_fw_section_find(theirs, part, name);
        if (section == NULL)
            continue;
        if (other == NULL ||
            !atl_text_is(describe_section(section, joining->arena), describe_section(other, joining->arena)))
            add_collision(joining, atl_object_noun(kind), name,
                          other == NULL ? "is missing in the cluster" : "differs in the cluster");
        struct atl_fw_file only = {.scope = own->scope, .path = own->path, .sections = &section, .count = 1};
        add_needs(joining, atl_linked_file_of_firewall(&only, joining->arena));
    }
}

static void check_aliases(struct joining *joining, const struct atl_fw_file *own,
                          const struct atl_fw_file *theirs)
{
    const struct atl_list *names = &joining->needs[ATL_OBJECT_ALIAS];
    for (size_t i = 0; i < names->count; i++) {
        const char *name = names->items[i];
        const struct atl_fw_entry *alias =
            atl_fw_entry_find(atl_fw_section_find(own, ATL_FW_ALIASES, NULL), name);
        const struct atl_fw_entry *other =
            atl_fw_entry_find(atl_fw_section_find(theirs, ATL_FW_ALIASES, NULL), name);
        if (alias != NULL && (other == NULL || !atl_text_is(alias->value, other->value)))
            add_collision(joining, "alias", name,
                          other == NULL ? "is missing in the cluster" : "differs in the cluster");
    }
}

static void bring_exemptions(const struct joining *joining)
{
    ATL_BUF_AT_EXIT struct atl_buf lines = {0};
    const char *text = config_tree_text(joining->cluster, ATL_EXEMPTIONS_FILE);
    const struct atl_list theirs = atl_exemptions_read(text, joining->arena);
    const struct atl_list own =
        atl_exemptions_read(config_tree_text(joining->own, ATL_EXEMPTIONS_FILE), joining->arena);
    for (size_t i = 0; i < own.count; i++)
        if (!atl_list_has(&theirs, own.items[i]))
            atl_buf_printf(&lines, "%s\n", own.items[i]);
    if (lines.length > 0)
        config_ops_put_text(joining->ops, ATL_EXEMPTIONS_FILE,
                            atl_exemptions_extend(text, lines.data, joining->arena));
}

static void bring_firewall(struct joining *joining)
{
    const struct atl_fw_file *own = read_firewall(joining->own, ATL_FW_CLUSTER_PATH, joining->arena);
    const struct atl_fw_file *theirs = read_firewall(joining->cluster, ATL_FW_CLUSTER_PATH, joining->arena);
    for (size_t i = 0; i < joining->own->guest_count; i++) {
        const uint32_t vmid = joining->own->guests[i].vmid;
        const char *path = firewall_path(joining, vmid);
        bring_file(joining, config_tree_get(joining->own, path));
        const struct atl_fw_file *rules = read_firewall(joining->own, path, joining->arena);
        if (atl_fw_filters(own, rules, config_format_of(joining->own)) &&
            !atl_fw_filters(theirs, rules, config_format_of(joining->cluster)))
            add_collision(joining, "guest", atl_arena_format(joining->arena, "%" PRIu32, vmid),
                          "needs the firewall, which is off in the cluster");
    }
    check_firewall_sections(joining, own, theirs, ATL_FW_GROUP);
    check_firewall_sections(joining, own, theirs, ATL_FW_SET);
    check_aliases(joining, own, theirs);
}

/* --- storages --- */

/* Returns whether two definitions name the same place, and keep its data for the same time. */
static bool is_same_storage(const struct config_entry *one, const struct config_entry *other)
{
    static const char *const harmless[] = {"nodes", "content", "format", "preallocation", "bwlimit"};
    struct config_entry *copies[] = {config_entry_copy(one), config_entry_copy(other)};
    for (size_t i = 0; i < 2 * ATL_COUNT(harmless); i++)
        config_entry_set(copies[i % 2], harmless[i / 2], NULL);
    return atl_text_is(one->type, other->type) && config_entry_same(copies[0], copies[1]);
}

/* Adds items to a list in the cluster's entry, if the entry has that list. */
static void widen_list(struct config_doc *doc, struct config_entry *entry, const char *key, const char *items)
{
    const char *present = config_entry_get(entry, key);
    if (present == NULL || items == NULL)
        return;
    const struct atl_list all =
        atl_list_from_text(atl_arena_format(doc->arena, "%s,%s", present, items), doc->arena);
    if (all.count == atl_list_from_text(present, doc->arena).count)
        return;
    config_entry_set(entry, key, atl_list_to_text(&all, doc->arena));
    doc->is_changed = true;
}

static void bring_storage_secrets(struct joining *joining, const struct config_entry *storage)
{
    static const char *const files[][2] = {{"priv/storage/", ".pw"},         {"priv/storage/", ".enc"},
                                           {"priv/storage/", ".master.pem"}, {"priv/ceph/", ".keyring"},
                                           {"priv/ceph/", ".secret"},        {"priv/ceph/", ".conf"}};
    for (size_t i = 0; i < ATL_COUNT(files); i++)
        bring_file(joining,
                   config_tree_get(joining->own, atl_arena_format(joining->arena, "%s%s%s", files[i][0],
                                                                  storage->id, files[i][1])));
    const char *login = config_entry_get(storage, "username");
    if (login != NULL && atl_acl_token(joining->own_acl, login) != NULL)
        atl_list_add(&joining->tokens, login, joining->arena);
}

/* A storage that comes along serves only this node, because nobody has prepared the others for it. */
static struct config_doc *merge_storages(struct joining *joining)
{
    const struct config_doc *own = config_doc_load(joining->own, "storage.cfg", joining->arena);
    struct config_doc *theirs = config_doc_load(joining->cluster, "storage.cfg", joining->arena);
    for (size_t i = 0; i < own->count; i++) {
        struct config_entry *storage = own->entries[i];
        if (storage->header == NULL)
            continue;
        struct config_entry *other = config_doc_find(theirs, storage->id);
        if (other == NULL) {
            config_entry_set(storage, "nodes", joining->node);
            config_doc_add(theirs, storage);
            theirs->is_changed = true;
            bring_storage_secrets(joining, storage);
        } else if (!atl_list_has(&joining->needs[ATL_OBJECT_STORAGE], storage->id)) {
            continue;
        } else if (is_same_storage(storage, other)) {
            widen_list(theirs, other, "nodes", joining->node);
            widen_list(theirs, other, "content", config_entry_get(storage, "content"));
        } else {
            add_collision(joining, "storage", storage->id, "has other settings in the cluster");
        }
    }
    return theirs;
}

/* Brings a token of the node's own backup store, with its user and with their rights on stores alone. */
static void bring_account(const struct joining *joining, const char *id, struct atl_acl *acl)
{
    const char *user = atl_arena_strndup(joining->arena, id, strcspn(id, "!"));
    const struct atl_user *own_user = atl_acl_user(joining->own_acl, user);
    const bool is_new_user = own_user != NULL && atl_acl_user(acl, user) == NULL;
    if (is_new_user)
        *atl_acl_add_user(acl, user) = *own_user;
    struct atl_token *token = atl_acl_add_token(acl, id);
    *token = *atl_acl_token(joining->own_acl, id);
    token->separate = true; /* the cluster's user of that name may have more rights */
    for (size_t i = 0; i < joining->own_acl->rule_count; i++) {
        struct atl_rule rule = joining->own_acl->rules[i];
        const bool is_users = rule.kind == ATL_SUBJECT_USER && atl_text_is(rule.subject, user);
        if (!atl_text_begins(rule.path, "/datastore/") || !(is_users || atl_text_is(rule.subject, id)))
            continue;
        atl_acl_add_rule(acl, &rule);
        rule.kind = ATL_SUBJECT_TOKEN;
        rule.subject = id;
        if (!atl_acl_token(joining->own_acl, id)->separate)
            atl_acl_add_rule(acl, &rule);
    }
}

static void bring_tokens(struct joining *joining)
{
    if (joining->tokens.count == 0)
        return;
    struct atl_acl *acl = read_acl(joining->cluster, joining->arena);
    const char *hashes = config_tree_text(joining->cluster, TOKENS);
    for (size_t i = 0; i < joining->tokens.count; i++) {
        ATL_BUF_AT_EXIT struct atl_buf text = {0};
        const char *id = joining->tokens.items[i];
        const char *hash = config_secret_get(config_tree_text(joining->own, TOKENS), id, ' ', joining->arena);
        const char *other = config_secret_get(hashes, id, ' ', joining->arena);
        if (other != NULL && !atl_text_is(hash, other))
            add_collision(joining, "API token", id, "has another secret in the cluster");
        bring_account(joining, id, acl);
        config_secret_set(hashes, id, ' ', hash, &text);
        hashes = atl_arena_strdup(joining->arena, text.data ?: "");
    }
    ATL_BUF_AT_EXIT struct atl_buf users = {0};
    atl_acl_write(acl, &users);
    config_ops_put(joining->ops, "user.cfg", users.data, users.length);
    config_ops_put_text(joining->ops, TOKENS, hashes);
}

/* --- jobs and HA --- */

/* Lists the guests of a pool and of its subpools. */
static const char *list_pool(const struct joining *joining, const char *name)
{
    struct atl_list guests = {0};
    const char *below = atl_arena_format(joining->arena, "%s/", name);
    for (size_t i = 0; i < joining->own_acl->pool_count; i++) {
        const struct atl_pool *pool = &joining->own_acl->pools[i];
        const bool counts = atl_text_is(pool->id, name) || atl_text_begins(pool->id, below);
        for (size_t k = 0; counts && k < pool->guests.count; k++)
            atl_list_add(&guests, pool->guests.items[k], joining->arena);
    }
    return atl_list_to_text(&guests, joining->arena);
}

/* Makes a job select the same guests in the cluster as it did alone. Returns false if it has none. */
static bool confine_job(const struct joining *joining, struct config_entry *job)
{
    const char *pool = config_entry_get(job, "pool");
    if (pool != NULL) {
        const char *guests = list_pool(joining, pool);
        config_entry_set(job, "pool", NULL);
        config_entry_set(job, "vmid", guests);
        return guests[0] != '\0';
    }
    if (config_entry_get(job, "vmid") == NULL)
        config_entry_set(job, "node", joining->node);
    return true;
}

static void bring_jobs(struct joining *joining)
{
    const struct config_doc *own = config_doc_load(joining->own, "jobs.cfg", joining->arena);
    struct config_doc *theirs = config_doc_load(joining->cluster, "jobs.cfg", joining->arena);
    for (size_t i = 0; i < own->count; i++) {
        struct config_entry *job = own->entries[i];
        if (!config_words_have("vzdump restore-test", job->type))
            continue;
        const struct config_entry *other = config_doc_find(theirs, job->id);
        const bool is_covered =
            other != NULL && config_entry_is_on(job, "all") && config_entry_same(job, other);
        if (is_covered || !confine_job(joining, job))
            continue;
        if (other == NULL) {
            config_doc_add(theirs, job);
            theirs->is_changed = true;
        } else if (!config_entry_same(job, other)) {
            add_collision(joining, "job", job->id, "has other settings in the cluster");
        }
    }
    store_document(joining, theirs);
}

/* HA starts its resources at boot, so they would stay stopped without their entries. */
static void bring_ha_resources(const struct joining *joining)
{
    const struct config_doc *own = config_doc_load(joining->own, "ha/resources.cfg", joining->arena);
    struct config_doc *theirs = config_doc_load(joining->cluster, "ha/resources.cfg", joining->arena);
    for (size_t i = 0; i < own->count; i++) {
        struct config_entry *resource = own->entries[i];
        if (resource->header == NULL || config_doc_find(theirs, resource->id) != NULL)
            continue;
        config_entry_set(resource, "group", NULL);
        config_doc_add(theirs, resource);
        theirs->is_changed = true;
    }
    store_document(joining, theirs);
}

static enum atl_code report_collisions(const struct joining *joining, struct atl_error *err)
{
    constexpr int NAMED_MAX = 4;
    const struct atl_list *collisions = &joining->collisions;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    if (collisions->count == 0)
        return ATL_OK;
    for (size_t i = 0; i < collisions->count && i < NAMED_MAX; i++)
        atl_buf_printf(&text, "%s%s", i > 0 ? "; " : "", collisions->items[i]);
    if (collisions->count > NAMED_MAX)
        atl_buf_printf(&text, "; and %zu more", collisions->count - NAMED_MAX);
    return atl_fail(err, ATL_E_EXISTS, NULL, "the guests of this node cannot come along: %s", text.data);
}

enum atl_code config_joining_plan(const struct config_tree *own, const struct config_tree *cluster,
                                  const char *node, struct config_ops *ops, struct atl_error *err)
{
    struct joining joining = {.own = own,
                              .cluster = cluster,
                              .node = node,
                              .ops = ops,
                              .arena = ops->arena,
                              .own_acl = read_acl(own, ops->arena)};
    collect_needs(&joining);
    check_guest_ids(&joining);
    check_shared_objects(&joining);

    /* A storage follows its secrets, so a repeated plan can take a present storage as complete. */
    const struct config_doc *storages = merge_storages(&joining);
    bring_tokens(&joining);
    bring_folder(&joining, "priv/zfs/", false);
    config_backup_keys_carry(own, cluster, ops);
    store_document(&joining, storages);

    bring_firewall(&joining);
    bring_exemptions(&joining);
    bring_folder(&joining, "bin/", false);
    bring_folder(&joining, "retired/", false);
    bring_folder(&joining, atl_arena_format(ops->arena, "nodes/%s/", node), true);
    bring_jobs(&joining);
    bring_ha_resources(&joining);
    return report_collisions(&joining, err);
}
