/* Decides which guests are imported, and writes their files. */
#include <fnmatch.h>

#include "core/pve/planner.h"
#include "core/tree/claims.h"
#include "pure/access/retired.h"
#include "pure/base/text.h"
#include "pure/codec/guest_identity.h"
#include "pure/config/firewall_path.h"
#include "pure/formats/lines.h"
#include "pure/guest/import_lock.h"

/* Lists the UUID and the MAC addresses, which stay with a guest through its life. */
static struct atl_list list_marks(const struct config_entry *settings)
{
    struct atl_arena *arena = settings->doc->arena;
    struct atl_list marks = {0};
    for (size_t i = 0; i < settings->count; i++) {
        if (!config_words_have_slot("net smbios", settings->lines[i].key))
            continue;
        char *rest = atl_text_lower(atl_arena_strdup(arena, settings->lines[i].value));
        for (const char *item; (item = atl_text_item(&rest, ",=")) != NULL;)
            if (fnmatch("??:??:??:??:??:??", item, 0) == 0 || fnmatch("*-*-*-*-????????????", item, 0) == 0)
                atl_list_append(&marks, item, arena);
    }
    atl_list_sort(&marks);
    return marks;
}

static const char *name_of(const struct config_entry *settings)
{
    const char *name = config_entry_get(settings, "name");
    return name ?: config_entry_get(settings, "hostname");
}

bool importer_is_same_guest(const struct config_entry *theirs, const struct config_entry *ours)
{
    const struct atl_list old = list_marks(theirs);
    const struct atl_list marks = list_marks(ours);
    for (size_t i = 0; i < old.count; i++)
        if (atl_list_has(&marks, old.items[i]))
            return true;
    return old.count == 0 && marks.count == 0 && atl_text_is(name_of(theirs), name_of(ours));
}

static const char *describe(const struct importer_guest *guest)
{
    const char *name = name_of(guest->doc->entries[0]);
    return atl_arena_format(guest->doc->arena, "%s %s%s%s%s",
                            guest->old.type == CONFIG_QEMU ? "VM" : "container", guest->vmid,
                            name != NULL ? " (" : "", name ?: "", name != NULL ? ")" : "");
}

static enum importer_guest_fate choose_fate(const struct importer_import *import,
                                            const struct importer_guest *guest, bool is_wanted)
{
    const struct config_file *file = config_tree_guest(import->in.tree, guest->old.vmid);
    if (file == NULL)
        return is_wanted ? IMPORTER_GUEST_NEW : IMPORTER_GUEST_LEFT_OUT;

    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    const struct config_entry *ours = config_doc_load(import->in.tree, file->path, &scratch)->entries[0];
    if (config_guest_path(file->path).type != guest->old.type ||
        !importer_is_same_guest(guest->doc->entries[0], ours))
        return IMPORTER_GUEST_TAKEN;
    const bool waits = atl_text_is(config_entry_get(ours, "lock"), ATL_IMPORT_LOCK);
    return waits && is_wanted && !import->is_remote ? IMPORTER_GUEST_NEW : IMPORTER_GUEST_HERE;
}

/*
 * Chooses the guest's node and path. A guest that waits for its confirmation stays on its node, unless the
 * request has a node-map.
 */
static void choose_node(struct importer_import *import, struct importer_guest *guest)
{
    const struct config_file *file = config_tree_guest(import->in.tree, guest->old.vmid);
    guest->node = importer_node(import, guest->old.node);
    if (file != NULL && (guest->fate != IMPORTER_GUEST_NEW || import->in.request->node_map == NULL))
        guest->node = atl_arena_strdup(import->arena, config_guest_path(file->path).node);
    guest->path = atl_arena_format(import->arena, "nodes/%s/%s/%s.conf", guest->node,
                                   guest->old.type == CONFIG_QEMU ? "qemu-server" : "lxc", guest->vmid);
}

/*
 * Warns if a deleted guest had this id. The record of that guest stays, so that the retention of the new
 * guest spares the old backups.
 */
static void warn_about_retired_id(struct importer_import *import, const struct importer_guest *guest)
{
    const struct config_file *file =
        config_tree_get(import->in.tree, atl_retired_path(guest->old.vmid, import->arena));
    if (file == NULL)
        return;

    const struct atl_retired retired = atl_retired_read((const char *)file->bytes, import->arena);
    importer_note(
        import, IMPORTER_WARNING, 0,
        "a deleted guest with this id may have left backups or volumes on %s; whoever gets rights on %s "
        "later can read those volumes",
        retired.storages.count > 0 ? atl_list_to_text(&retired.storages, import->arena) : "a storage",
        guest->label);
}

static void add_guest(struct importer_import *import, struct importer_guest *guest, bool is_wanted)
{
    const struct importer_guest *first = atl_map_get(&import->guests, guest->vmid);
    importer_focus(import, guest->file->path);
    if (first != NULL) {
        importer_note(import, is_wanted ? IMPORTER_ERROR : IMPORTER_SKIP, 0,
                      "%s has the same id; remove one of the files", first->file->path);
        return;
    }

    guest->doc = importer_peek(import, guest->file->path);
    guest->label = describe(guest);
    guest->fate = choose_fate(import, guest, is_wanted);
    choose_node(import, guest);
    atl_map_put(&import->guests, guest->vmid, guest, import->arena);
    if (guest->fate == IMPORTER_GUEST_HERE)
        importer_note(import, IMPORTER_KEEP, 0, "%s, with the settings that it has here", guest->label);
    else if (!is_wanted)
        importer_note(import, IMPORTER_SKIP, 0, "%s is not selected", guest->label);
    else if (guest->fate == IMPORTER_GUEST_TAKEN)
        importer_note(
            import, IMPORTER_ERROR, 0,
            "another guest of this cluster has the id of %s; delete that guest, or exclude this one",
            guest->label);
    else if (guest->doc->is_unreadable)
        importer_note(import, IMPORTER_ERROR, 0, "the file is not text, or is too large");
    else
        warn_about_retired_id(import, guest);
}

void importer_find_guests(struct importer_import *import)
{
    const struct atl_list wanted = atl_list_from_text(import->in.request->guests, import->arena);
    const struct atl_list excluded = atl_list_from_text(import->in.request->exclude, import->arena);
    const struct atl_list given = importer_source_give_guests(import->in.source, import->in.node);
    for (size_t i = 0; i < given.count; i++) {
        importer_focus(import, given.items[i]);
        importer_note(import, IMPORTER_CHANGE, 0,
                      "the source names no node for this guest, so node '%s' gets it", import->in.node);
    }

    const struct atl_map *files = &import->in.source->files;
    for (size_t i = 0; i < files->count; i++) {
        struct importer_source_file *file = files->items[i].value;
        const struct config_guest_path old = config_guest_path(file->path);
        if (old.type == CONFIG_NO_GUEST || file->bytes == NULL)
            continue;
        struct importer_guest *guest = atl_arena_new(import->arena, struct importer_guest);
        *guest = (struct importer_guest){
            .file = file, .old = old, .vmid = atl_arena_format(import->arena, "%" PRIu32, old.vmid)};
        file->is_taken = true;
        add_guest(import, guest,
                  !importer_skips(import, "guests") && !atl_list_has(&excluded, guest->vmid) &&
                      (wanted.count == 0 || atl_list_has(&wanted, guest->vmid)));
    }

    importer_focus(import, NULL);
    for (size_t i = 0; i < wanted.count; i++)
        if (atl_map_get(&import->guests, wanted.items[i]) == NULL &&
            !atl_list_has(&excluded, wanted.items[i]))
            importer_note(import, IMPORTER_ERROR, 0, "guests: the source has no guest %s", wanted.items[i]);
}

/* Deletes the marks of the removed files last, so that a second plan can complete an interrupted one. */
void importer_end_claims(struct importer_import *import)
{
    const struct config_file *users = config_tree_get(import->in.tree, "user.cfg");
    struct atl_acl *acl = NULL;
    struct atl_list marks = {0};
    for (size_t i = 0; i < import->guests.count; i++) {
        const struct importer_guest *guest = import->guests.items[i].value;
        const char *mark = atl_arena_format(import->arena, CONFIG_UNLINKED_FOLDER "%s", guest->vmid);
        if (guest->fate != IMPORTER_GUEST_NEW || config_tree_get(import->in.tree, mark) == NULL ||
            config_tree_guest(import->in.tree, guest->old.vmid) != NULL)
            continue;
        if (acl == NULL && users != NULL)
            acl = atl_acl_parse((const char *)users->bytes, users->size, import->arena, NULL);
        if (acl != NULL)
            config_forget_guest(acl, guest->old.vmid);
        importer_focus(import, guest->file->path);
        importer_note(import, IMPORTER_CHANGE, 0,
                      "%s does not get the pool, permissions and rules of the removed file with its id",
                      guest->label);
        importer_put_text(import, atl_firewall_path(guest->old.vmid, import->arena), NULL);
        atl_list_append(&marks, mark, import->arena);
    }

    if (acl != NULL) {
        ATL_BUF_AT_EXIT struct atl_buf text = {0};
        atl_acl_write(acl, &text);
        importer_put_text(import, "user.cfg", text.length > 0 ? text.data : "");
    }
    for (size_t i = 0; i < marks.count; i++)
        importer_put_text(import, marks.items[i], NULL);
}

bool importer_has_guest(const struct importer_import *import, const char *vmid)
{
    const struct importer_guest *guest = atl_map_get(&import->guests, vmid);
    return guest != NULL &&
           (guest->fate == IMPORTER_GUEST_HERE || (guest->fate == IMPORTER_GUEST_NEW && !import->is_remote));
}

char *importer_guest_text(const struct importer_import *import, const struct importer_guest *guest)
{
    const uint32_t vmid = guest->old.vmid;
    const struct config_file *here = config_tree_guest(import->in.tree, vmid);
    const char *text = config_doc_write(guest->doc);
    if (guest->identity != NULL)
        return atl_guest_identity_write(text, guest->identity, vmid, import->arena);
    if (here != NULL)
        return atl_guest_identity_carry(text, here->bytes, here->size, vmid, import->arena);
    return atl_guest_identity_carry(text, guest->file->bytes, guest->file->size, vmid, import->arena);
}

static void write_guest(struct importer_import *import, const struct importer_guest *guest)
{
    const struct config_file *old = config_tree_guest(import->in.tree, guest->old.vmid);
    struct config_entry *settings = guest->doc->entries[0];
    const char *lock = config_entry_get(settings, "lock");
    if (lock != NULL && !config_words_have("suspended " ATL_IMPORT_LOCK, lock))
        importer_note(
            import, IMPORTER_WARNING, config_entry_number(settings, "lock"),
            "the lock '%s' is removed; the source has not finished that operation, so check the disks", lock);
    config_entry_set(settings, "lock", ATL_IMPORT_LOCK);
    importer_check_uuid(import, guest, false);

    const char *text = importer_guest_text(import, guest);
    if (importer_has(import, guest->path, text, strlen(text))) {
        importer_note(import, IMPORTER_KEEP, 0, "%s", guest->label);
        return;
    }

    if (old != NULL && strcmp(old->path, guest->path) != 0)
        importer_put_text(import, old->path, NULL);
    importer_put_text(import, guest->path, text);
    config_holds_add(&import->holds, "guest", guest->vmid, NULL);
    importer_note(import, IMPORTER_ADD, 0, "%s on node '%s'%s", guest->label, guest->node,
                  old != NULL ? ", updated" : "");
}

void importer_guests(struct importer_import *import)
{
    for (size_t i = 0; i < import->guests.count; i++) {
        const struct importer_guest *guest = import->guests.items[i].value;
        importer_focus(import, guest->file->path);
        if (guest->fate == IMPORTER_GUEST_NEW)
            write_guest(import, guest);
    }
}
