/*
 * Imports storages and their secrets. A storage is identified by its location, because its disks stay there.
 */
#include "core/pve/planner.h"
#include "pure/base/fnv.h"
#include "pure/formats/digest.h"
#include "pure/formats/lines.h"
#include "pure/storage/storage_types.h"

#define FILE_NAME "storage.cfg"

/* --- names --- */

static const char *plain_location_value(const struct config_entry *entry, const char *key)
{
    struct atl_arena *arena = entry->doc->arena;
    const char *value = config_entry_get(entry, key);
    const enum atl_storage_kind kind = atl_storage_type_of(entry->type)->kind;
    if (strcmp(key, "path") == 0 && kind != ATL_STORAGE_FOLDER && kind != ATL_STORAGE_SUBVOLUMES)
        return ""; /* only a mount point */
    if (value == NULL)
        return strcmp(key, "pool") == 0 ? "rbd" : "";

    const struct atl_list items = atl_list_from_text(value, arena);
    char *text = atl_list_to_text(&items, arena);
    while (atl_text_ends(text, "/"))
        text[strlen(text) - 1] = '\0';
    return text;
}

static const char *location_of(const struct config_entry *entry, bool with_monitors)
{
    static const char *const keys[] = {"path",   "content-dirs", "server",    "export",  "share",  "subdir",
                                       "volume", "pool",         "namespace", "fs-name", "vgname", "thinpool",
                                       "portal", "target",       "datastore", "program", "monhost"};
    uint64_t hash = atl_fnv64_text(ATL_FNV64_INIT, entry->type);
    for (size_t i = 0; i < ATL_COUNT(keys) - !with_monitors; i++) {
        const char *value = plain_location_value(entry, keys[i]);
        hash = atl_fnv64(hash, value, strlen(value) + 1);
    }
    return atl_arena_format(entry->doc->arena, "%016" PRIx64, hash);
}

static bool uses_own_ceph(const struct config_entry *entry)
{
    return atl_storage_type_of(entry->type)->is_ceph && config_entry_get(entry, "monhost") == NULL;
}

static bool is_same_place(const struct importer_import *import, const struct importer_storage *storage,
                          const struct config_entry *ours)
{
    const char *recorded = NULL; /* the user may have corrected the location since an earlier import */
    if (config_holds_find(&import->holds, FILE_NAME, ours->id, &recorded) &&
        atl_text_is(recorded, storage->location))
        return true;
    if (import->is_remote && uses_own_ceph(storage->entry)) /* the API does not name its monitors */
        return !uses_own_ceph(ours) &&
               strcmp(location_of(storage->entry, false), location_of(ours, false)) == 0;
    return strcmp(storage->location, location_of(ours, true)) == 0;
}

static void choose_id(const struct importer_import *import, const struct config_doc *theirs,
                      struct importer_storage *storage)
{
    const struct config_doc *ours = import->our_storages;
    const char *old = storage->entry->id;
    storage->id = old;
    for (unsigned int i = 1;; i++) {
        storage->ours = config_doc_find(ours, storage->id);
        if (storage->ours != NULL && is_same_place(import, storage, storage->ours))
            return;
        if (storage->ours == NULL && (i == 1 || config_doc_find(theirs, storage->id) == NULL))
            break;
        storage->id = atl_arena_format(import->arena, "%s-pve%.0u", old, i > 1 ? i : 0);
    }

    for (size_t i = 0; i < ours->count && storage->ours == NULL; i++)
        if (strcmp(ours->entries[i]->type, storage->entry->type) == 0 &&
            is_same_place(import, storage, ours->entries[i]))
            storage->ours = ours->entries[i];
    if (storage->ours != NULL)
        storage->id = storage->ours->id;
}

/* Returns a setting in [global] of ceph.conf, or NULL. Like Ceph, it reads "mon host" as "mon_host". */
static const char *read_ceph_option(const struct config_doc *conf, const char *names)
{
    const struct config_entry *global = config_doc_find(conf, "global");
    for (size_t i = 0; global != NULL && i < global->count; i++) {
        char *value = atl_arena_strdup(conf->arena, global->lines[i].text);
        (void)atl_text_cut_comment(value);
        char *key = atl_text_trim(strsep(&value, "="));
        for (char *blank; (blank = strpbrk(key, " -")) != NULL;)
            *blank = '_';
        if (value != NULL && config_words_have(names, key))
            return atl_text_trim(value);
    }
    return NULL;
}

/* Turns "[v2:10.0.0.1:3300/0,v1:10.0.0.1:6789/0] 10.0.0.2" into "10.0.0.1:3300,10.0.0.1:6789,10.0.0.2". */
static const char *list_monitors(const char *text, struct atl_arena *arena)
{
    struct atl_list hosts = atl_list_from_text(text, arena);
    for (size_t i = 0; i < hosts.count; i++) {
        const char *host = hosts.items[i] + (hosts.items[i][0] == '[');
        if (atl_text_after(host, "v1:") == NULL && atl_text_after(host, "v2:") == NULL)
            continue;
        const size_t length = strcspn(host + 3, "/");
        hosts.items[i] = atl_arena_strndup(arena, host + 3, length - (length > 0 && host[length + 2] == ']'));
    }
    atl_list_sort(&hosts);
    return atl_list_to_text(&hosts, arena);
}

/*
 * Sets monhost from the source's ceph.conf, because the source's Ceph cluster is an external one here. It
 * does nothing if this cluster has the same Ceph.
 */
static void add_monitors(struct importer_import *import, struct config_entry *entry)
{
    const struct config_doc *conf = importer_peek(import, "ceph.conf");
    const char *hosts = read_ceph_option(conf, "mon_host");
    const char *own_id =
        read_ceph_option(config_doc_load(import->in.tree, "ceph.conf", import->arena), "fsid");
    if (own_id != NULL && atl_text_is(own_id, read_ceph_option(conf, "fsid")))
        return;
    if (hosts == NULL || hosts[0] == '\0') {
        importer_note(import, IMPORTER_WARNING, entry->number,
                      "storage '%s' has no monhost, and ceph.conf names no monitor", entry->id);
        return;
    }

    config_entry_set(entry, "monhost", list_monitors(hosts, import->arena));
    importer_note(
        import, IMPORTER_WARNING, entry->number,
        "storage '%s' uses the Ceph cluster of the source (%s); its monitors and OSDs must keep running",
        entry->id, config_entry_get(entry, "monhost"));
}

void importer_name_storages(struct importer_import *import)
{
    constexpr int STORAGES_MAX = 1024;
    static const char implicit[] =
        "dir: local\n\tpath /var/lib/vz\n\tcontent images,rootdir,iso,vztmpl,backup,snippets\n";
    const struct importer_source_file *file = importer_take(import, FILE_NAME);
    struct config_doc *theirs = import->is_remote ? NULL : importer_read(import, file);
    import->our_storages = config_doc_load(import->in.tree, FILE_NAME, import->arena);
    if (theirs == NULL)
        theirs = importer_peek(import, FILE_NAME);
    importer_focus(import, FILE_NAME);
    if (theirs->count > STORAGES_MAX) {
        importer_note(import, IMPORTER_ERROR, 0, "the file has more than %d storages", STORAGES_MAX);
        return;
    }

    config_doc_add(theirs, config_doc_read(FILE_NAME, implicit, strlen(implicit), import->arena)->entries[0]);
    for (size_t i = 0; i < theirs->by_id.count; i++) {
        struct importer_storage *storage = atl_arena_new(import->arena, struct importer_storage);
        storage->entry = theirs->by_id.items[i].value;
        storage->is_implicit = storage->entry->doc != theirs;
        if (uses_own_ceph(storage->entry) && !import->is_remote)
            add_monitors(import, storage->entry);
        storage->location = location_of(storage->entry, true);
        choose_id(import, theirs, storage);
        if (storage->ours == NULL && (import->is_remote || importer_skips(import, "storages"))) {
            storage->id = storage->entry->id; /* the user has provided a storage of this name */
            storage->ours = config_doc_find(import->our_storages, storage->id);
            storage->location = NULL;
        }
        atl_map_put(&import->storages, storage->entry->id, storage, import->arena);
    }
}

const char *importer_storage_id(const struct importer_import *import, const char *old)
{
    const struct importer_storage *storage = atl_map_get(&import->storages, old);
    return storage != NULL ? storage->id : old;
}

const char *importer_volid(const struct importer_import *import, const char *old)
{
    const size_t length = strcspn(old, ":");
    return atl_arena_format(import->arena, "%s%s",
                            importer_storage_id(import, atl_arena_strndup(import->arena, old, length)),
                            old + length);
}

/* --- secrets --- */

/*
 * Copies an encryption key that no storage gets to the keyring. Encrypted backups are lost without their key.
 */
static void keep_key(struct importer_import *import, const struct importer_source_file *file)
{
    char digest[ATL_DIGEST_SIZE];
    atl_digest(file->bytes, file->size, digest);
    importer_copy(import, file, atl_arena_format(import->arena, "priv/storage/keys/%s.enc", digest));
}

static void copy_secrets(struct importer_import *import, const char *old,
                         const struct importer_storage *storage)
{
    static const char *const names[][2] = {{"priv/storage/", ".pw"},         {"priv/storage/", ".enc"},
                                           {"priv/storage/", ".master.pem"}, {"priv/ceph/", ".keyring"},
                                           {"priv/ceph/", ".secret"},        {"priv/ceph/", ".conf"}};
    for (size_t i = 0; i < ATL_COUNT(names); i++) {
        const struct importer_source_file *file =
            importer_take(import, atl_arena_format(import->arena, "%s%s%s", names[i][0], old, names[i][1]));
        if (file == NULL && i == 0) /* the old place of a CIFS password */
            file = importer_take(import, atl_arena_format(import->arena, "priv/%s.cred", old));
        if (file == NULL)
            continue;
        const char *path = atl_arena_format(import->arena, "%s%s%s", names[i][0], storage->id, names[i][1]);
        const bool is_free = storage->ours == NULL && config_tree_get(import->in.tree, path) == NULL;
        if (is_free || importer_has(import, path, file->bytes, file->size))
            importer_copy(import, file, path);
        else if (strcmp(names[i][1], ".enc") == 0)
            keep_key(import, file);
        else
            importer_note(import, IMPORTER_WARNING, 0,
                          "the file is left out: storage '%s' keeps the secrets that it has here",
                          storage->id);
    }
}

/* --- definitions --- */

static void warn_about_storage(struct importer_import *import, const struct config_entry *entry,
                               uint32_t line)
{
    const struct atl_storage_type *type = atl_storage_type_of(entry->type);
    const bool is_shared = type->is_shared || config_entry_is_on(entry, "shared");
    if (is_shared && type->kind == ATL_STORAGE_GROUP && !type->is_plugin)
        importer_note(import, IMPORTER_WARNING, line,
                      "storage '%s': create and grow no volume here while the source runs, because the "
                      "two clusters share no lock",
                      entry->id);
    if (config_entry_is_on(entry, "snapshot-as-volume-chain"))
        importer_note(import, IMPORTER_WARNING, line,
                      "storage '%s': Atoll cannot use the snapshot chains of Proxmox VE; delete those "
                      "snapshots on the source first",
                      entry->id);
    if (config_entry_get(entry, "encryption-key") != NULL &&
        config_tree_get(import->in.tree, atl_arena_format(import->arena, "priv/storage/%s.enc", entry->id)) ==
            NULL)
        importer_note(import, IMPORTER_WARNING, line,
                      "storage '%s': the source lacks its key in priv/storage; nobody can read the "
                      "encrypted backups without it",
                      entry->id);
}

static void hold_storage(struct importer_import *import, struct config_entry *entry, const char *location)
{
    const struct config_switch *toggle = config_switch_of(FILE_NAME);
    config_entry_set(entry, toggle->key, toggle->off);
    config_holds_add(&import->holds, FILE_NAME, entry->id, location);
    import->our_storages->is_changed = true;
}

static void reuse_storage(struct importer_import *import, const struct importer_storage *storage,
                          uint32_t line)
{
    struct atl_list ours = atl_list_from_text(config_entry_get(storage->ours, "content"), import->arena);
    const struct atl_list theirs =
        atl_list_from_text(config_entry_get(storage->entry, "content"), import->arena);
    const size_t count = ours.count;
    for (size_t i = 0; count > 0 && i < theirs.count; i++)
        atl_list_add(&ours, theirs.items[i], import->arena);
    if (ours.count > count) {
        config_entry_set(storage->ours, "content", atl_list_to_text(&ours, import->arena));
        importer_note(import, IMPORTER_CHANGE, line, "storage '%s' gets the content %s", storage->id,
                      config_entry_get(storage->ours, "content"));
        import->our_storages->is_changed = true;
    }
    if (config_entry_is_on(storage->ours, "imported"))
        return;

    hold_storage(import, storage->ours, NULL);
    warn_about_storage(import, storage->ours, line);
    importer_note(import, IMPORTER_CHANGE, line,
                  "nothing is deleted from storage '%s' until the confirmation", storage->id);
}

static void import_storage(struct importer_import *import, const char *old, struct importer_storage *storage)
{
    const uint32_t line = storage->is_implicit ? 0 : storage->entry->number;
    copy_secrets(import, old, storage);
    importer_focus(import, FILE_NAME);
    if (strcmp(old, storage->id) != 0)
        importer_note(
            import, IMPORTER_CHANGE, line, "storage '%s' becomes '%s', because %s", old, storage->id,
            storage->ours != NULL ? "this cluster knows it by that name" : "another storage has its name");
    if (storage->ours != NULL) {
        importer_note(import, IMPORTER_KEEP, line, "%s '%s', with the settings that it has here",
                      storage->ours->type, storage->id);
        if (storage->has_disks)
            reuse_storage(import, storage, line);
        return;
    }
    if (storage->location == NULL)
        return;

    importer_map_names(import, storage->entry);
    config_entry_rename(storage->entry, storage->id);
    hold_storage(import, storage->entry, storage->location);
    config_doc_add(import->our_storages, storage->entry);
    warn_about_storage(import, storage->entry, line);
    importer_note(import, IMPORTER_ADD, line, "%s '%s'", storage->entry->type, storage->id);
}

void importer_storages(struct importer_import *import)
{
    for (size_t i = 0; i < import->storages.count; i++) {
        struct importer_storage *storage = import->storages.items[i].value;
        if (storage->has_disks || !(storage->is_implicit || import->is_remote))
            import_storage(import, import->storages.items[i].key, storage);
    }

    const struct importer_source_file *file = NULL;
    for (size_t at = 0; (file = importer_take_next(import, "priv/storage/*.enc", &at)) != NULL;)
        if (!importer_has(import, file->path, file->bytes, file->size))
            keep_key(import, file);

    for (size_t at = 0; (file = importer_take_next(import, "priv/zfs/*", &at)) != NULL;)
        importer_copy(import, file, file->path);
    importer_focus(import, FILE_NAME);
    importer_put_doc(import, import->our_storages);
}
