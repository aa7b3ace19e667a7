/* Selects the files of an export, and converts those that Proxmox VE spells differently. */
#include "core/cluster/backup.h"
#include "core/identity/factors.h"
#include "core/import/document.h"
#include "core/pve/planner.h"
#include "pure/base/text.h"
#include "pure/codec/guest_identity.h"
#include "pure/codec/json_write.h"
#include "pure/config/firewall_switches.h"
#include "pure/formats/stored_format.h"
#include "pure/guest/mount_paths.h"
#include "pure/storage/pve_limits.h"

struct export_op {
    struct importer_source *files;
    const struct config_doc *storages;
    struct atl_list *warnings;
};

static bool is_exported(const char *path)
{
    static const char *const states[] = {"sdn/running/", "sdn/.lock", "sdn/.version", "retired/",
                                         "priv/lock/",   ".folders/", "bin/",         "sdn/exemptions"};
    for (size_t i = 0; i < ATL_COUNT(states); i++)
        if (config_path_below(path, states[i]))
            return false;
    return config_backup_covers(path);
}

static void add_server_secrets(const struct config_tree *tree, struct config_doc *doc, const char *kind,
                               const char *key)
{
    for (size_t i = 0; i < doc->count; i++) {
        const struct config_file *file = config_tree_get(
            tree, atl_arena_format(doc->arena, "priv/sdn/%s-%s.%s", kind, doc->entries[i]->id, key));
        if (file != NULL)
            config_entry_set(doc->entries[i], key,
                             atl_arena_strndup(doc->arena, (const char *)file->bytes,
                                               strcspn((const char *)file->bytes, "\r\n")));
    }
}

static const struct atl_fw_file *read_rules(const struct config_tree *tree, const char *path,
                                            struct atl_arena *arena)
{
    const struct config_file *file = config_tree_get(tree, path);
    return atl_fw_file_read(path, file != NULL ? (const char *)file->bytes : "",
                            file != NULL ? file->size : 0, arena);
}

/* True if the rules at `path` filter without the switches that Proxmox VE needs. */
static bool filters_alone(const struct config_tree *tree, const char *path, struct atl_arena *arena)
{
    if (atl_fw_scope_of(path) == ATL_FW_SCOPES || config_tree_get(tree, path) == NULL)
        return false;
    const struct config_file *number = config_tree_get(tree, ATL_STORED_FORMAT_FILE);
    const uint32_t format =
        atl_stored_format_read(number != NULL ? number->bytes : NULL, number != NULL ? number->size : 0);
    const struct atl_fw_file *own = read_rules(tree, path, arena);
    return atl_fw_stands_alone(own, format) &&
           atl_fw_filters(read_rules(tree, ATL_FW_CLUSTER_PATH, arena), own, format);
}

static enum atl_code export_file(const struct config_tree *tree, const struct config_file *file,
                                 struct export_op *op, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct importer_source *files = op->files;
    if (atl_text_ends(file->path, ".fw") && memchr(file->bytes, '\0', file->size) == NULL) {
        const bool is_alone = filters_alone(tree, file->path, &arena);
        if (is_alone && !atl_fw_is_on(read_rules(tree, ATL_FW_CLUSTER_PATH, &arena), "enable"))
            atl_list_append(op->warnings,
                            atl_arena_format(files->arena,
                                             "Proxmox VE applies the rules in %s only after you have turned "
                                             "on the firewall of its cluster",
                                             file->path),
                            files->arena);
        const char *rules =
            atl_pve_firewall(atl_arena_strndup(&arena, (const char *)file->bytes, file->size), &arena);
        if (is_alone)
            rules = atl_arena_format(&arena, IMPORTER_FILTERS_ALONE "%s", rules);
        return importer_source_add(files, atl_mount_path_from_stored(file->path, &arena), rules,
                                   strlen(rules), err);
    }

    const bool is_guest = config_guest_path(file->path).type != CONFIG_NO_GUEST;
    struct config_doc *doc = is_guest || config_words_have("sdn/ipams.cfg sdn/dns.cfg", file->path)
                                 ? config_doc_load(tree, file->path, &arena)
                                 : NULL;
    if (doc == NULL || doc->is_unreadable)
        return importer_source_add(files, atl_mount_path_from_stored(file->path, &arena), file->bytes,
                                   file->size, err);

    if (is_guest)
        importer_export_guest(doc, op->storages,
                              filters_alone(tree,
                                            atl_arena_format(&arena, "firewall/%" PRIu32 ".fw",
                                                             config_guest_path(file->path).vmid),
                                            &arena),
                              op->warnings);
    else if (strcmp(file->path, "sdn/dns.cfg") == 0)
        add_server_secrets(tree, doc, "dns", "key");
    else
        add_server_secrets(tree, doc, "ipam", "token");
    const char *text = config_doc_write(doc);
    if (is_guest)
        text = atl_guest_identity_carry(text, file->bytes, file->size, config_guest_path(file->path).vmid,
                                        &arena);
    return importer_source_add(files, file->path, text, strlen(text), err);
}

static void add_member(struct atl_buf *out, const char *key, const char *text)
{
    atl_json_add(out, ",'%s':", key);
    atl_json_string(out, text ?: "", text != NULL ? strlen(text) : 0);
}

static void add_totp(const char *user, const Atoll__Access__V1__StoredFactors *factors, struct atl_buf *out)
{
    const char *separator = ":{\"totp\":[";
    atl_buf_text(out, out->length == 0 ? "{\"users\":{" : ",");
    atl_json_string(out, user, strlen(user));
    for (size_t i = 0; i < factors->n_factor; i++) {
        const Atoll__Access__V1__StoredFactor *factor = factors->factor[i];
        if (!config_factor_usable(factor, "totp"))
            continue;
        atl_json_add(out, "%s{'created':%" PRId64, separator, factor->info->created);
        add_member(out, "id", factor->info->id);
        add_member(out, "description", factor->info->description);
        add_member(out, "entry", factor->totp);
        atl_buf_char(out, '}');
        separator = ",";
    }
    atl_buf_text(out, "]}");
}

/*
 * Writes the users' TOTP factors to priv/tfa.cfg. The files in priv/tfa/ have all factors, but only Atoll
 * reads them.
 */
static enum atl_code export_factors(const struct config_tree *tree, struct importer_source *files,
                                    struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    const struct config_file *file = config_tree_get(tree, "user.cfg");
    if (file == NULL) /* an import recognises the export by this file */
        return importer_source_add(files, "user.cfg", "", 0, err);

    const struct atl_acl *acl = atl_acl_parse((const char *)file->bytes, file->size, &arena, NULL);
    for (size_t i = 0; i < acl->user_count; i++) {
        file = acl->users[i].keys[0] != '\0'
                   ? config_tree_get(tree, config_factors_path(acl->users[i].id, &arena))
                   : NULL;
        const Atoll__Access__V1__StoredFactors *factors =
            file != NULL ? config_factors_read((const char *)file->bytes, file->size, &arena) : NULL;
        if (factors != NULL && config_factors_usable(factors, "totp"))
            add_totp(acl->users[i].id, factors, &out);
    }
    if (out.length == 0)
        return ATL_OK;
    atl_buf_text(&out, "}}\n");
    return importer_source_add(files, "priv/tfa.cfg", out.data, out.length, err);
}

enum atl_code importer_export_files(const struct config_tree *tree, struct importer_source *files,
                                    struct atl_list *warnings, struct atl_error *err)
{
    struct export_op op = {files, config_doc_load(tree, "storage.cfg", files->arena), warnings};
    for (size_t i = 0; i < tree->count; i++)
        if (is_exported(tree->files[i]->path))
            ATL_TRY(export_file(tree, tree->files[i], &op, err));
    return export_factors(tree, files, err);
}
