/* Decides how each guest of a running cluster moves, and finds what would stop it from starting here. */
#include "atoll/import/v1/pve.atl.h"
#include "core/pve/planner.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/guest/import_lock.h"
#include "pure/storage/pve_limits.h"
#include "pure/storage/storage_types.h"

const struct importer_move *importer_moves(const struct importer_import *import, size_t *ret_count)
{
    *ret_count = import->move_count;
    return import->moves;
}

const char *importer_store(const struct importer_import *import)
{
    return import->store;
}

/*
 * Returns the note of the guest's interrupted move, or NULL. A cluster has many addresses and spellings, so a
 * note from another source address also counts if it describes the same guest.
 */
static Atoll__Import__V1__MoveNote *read_note(const struct importer_import *import,
                                              const struct importer_guest *guest)
{
    const struct config_file *file = config_tree_get(
        import->in.tree, atl_arena_format(import->arena, IMPORTER_MOVE_NOTES "%s", guest->vmid));
    Atoll__Import__V1__MoveNote *note =
        file != NULL ? (void *)atl_unpack(&atl_msg_import_v1_MoveNote, file->bytes, file->size, import->arena)
                     : NULL;
    if (note == NULL || atl_text_is(note->source, import->in.request->source))
        return note;
    if (note->text == NULL)
        return NULL;

    const struct config_doc *noted =
        config_doc_read(guest->path, note->text, strlen(note->text), import->arena);
    return importer_is_same_guest(guest->doc->entries[0], noted->entries[0]) ? note : NULL;
}

static bool is_cloud_init(const struct importer_volume *volume)
{
    return strstr(volume->volid, "-cloudinit") != NULL;
}

static bool is_on_both_sides(struct importer_import *import, const struct importer_guest *guest,
                             const struct importer_volume *volume)
{
    const struct importer_storage *storage = volume->storage;
    if (storage == NULL || storage->location == NULL ||
        !(atl_storage_type_of(storage->entry->type)->is_shared ||
          config_entry_is_on(storage->entry, "shared")))
        return false;
    return is_cloud_init(volume) || importer_has_volume(import, guest, volume);
}

static enum importer_move_way choose_way(struct importer_import *import, const struct importer_guest *guest)
{
    for (size_t i = 0; i < guest->volume_count; i++)
        if (guest->volumes[i].is_disk && !is_on_both_sides(import, guest, &guest->volumes[i]))
            return IMPORTER_BY_BACKUP;
    return IMPORTER_BY_SHARED_STORAGE;
}

static void check_files(struct importer_import *import, const struct importer_guest *guest)
{
    for (size_t i = 0; i < guest->volume_count; i++) {
        const struct importer_volume *volume = &guest->volumes[i];
        if (volume->is_disk || volume->section->header != NULL || importer_has_volume(import, guest, volume))
            continue;
        if (strstr(volume->volid, ":iso/") == NULL) {
            importer_note(import, IMPORTER_ERROR, 0, "'%s': copy %s to node '%s' first", volume->key,
                          volume->volid, guest->node);
            continue;
        }
        config_entry_set(volume->section, volume->key, "none,media=cdrom");
        importer_note(import, IMPORTER_CHANGE, 0, "'%s' becomes empty, because node '%s' lacks %s",
                      volume->key, guest->node, volume->volid);
    }
}

/* --- by shared storage --- */

static void plan_lock(struct importer_import *import, const struct importer_guest *guest,
                      struct importer_move *move)
{
    move->needs_lock = !import->in.request->allow_unlocked;
    importer_note(import, IMPORTER_WARNING, 0,
                  "if the token cannot lock %s on the source, %s, as root: %s set %s --lock migrate",
                  guest->label,
                  move->needs_lock ? "the move waits after the shutdown until you run there"
                                   : "it stays unlocked until you run there",
                  guest->old.type == CONFIG_QEMU ? "qm" : "pct", guest->vmid);
}

static void plan_shared(struct importer_import *import, const struct importer_guest *guest,
                        struct importer_move *move)
{
    bool has_disks = false;
    for (size_t i = 0; i < guest->volume_count; i++)
        if (guest->volumes[i].is_disk)
            has_disks = guest->volumes[i].storage->has_disks = true;

    if (config_entry_get(guest->doc->entries[0], "cipassword") != NULL)
        importer_note(import, IMPORTER_WARNING, 0,
                      "'cipassword' is left out, because the API hides it; set it again");
    for (size_t i = 0; i < guest->doc->count; i++)
        config_entry_set(guest->doc->entries[i], "cipassword", NULL);
    importer_note(import, IMPORTER_ADD, 0, "%s moves to node '%s' without a copy", guest->label, guest->node);
    if (has_disks)
        importer_note(import, IMPORTER_WARNING, 0,
                      "both clusters will name the same disks: destroying %s on the source destroys "
                      "them, and starting it there damages them",
                      guest->label);
    plan_lock(import, guest, move);
}

/* --- by a backup --- */

static void choose_store(struct importer_import *import)
{
    const struct atl_list *stores = importer_pve_fact(
        import, (struct importer_fact_query){.fact = IMPORTER_STORES, .node = import->in.node});
    const char *wanted = import->in.request->store;
    if (stores == NULL)
        return;

    if (stores->count > 0 && (wanted == NULL || atl_list_has(stores, wanted)))
        import->store = wanted ?: stores->items[0];
    else
        importer_note(import, IMPORTER_ERROR, 0,
                      "the disks need a copy through a backup store of node '%s'; create it with: atoll "
                      "datastore create %s FOLDER",
                      import->in.node, wanted ?: "NAME");
}

static void check_copied_disk(struct importer_import *import, const struct importer_guest *guest,
                              const struct importer_volume *volume, struct importer_move *move)
{
    const char *flag =
        config_property_get(config_entry_get(volume->section, volume->key), "backup", import->arena);
    bool is_saved = !config_words_have_slot("mp", volume->key);
    if (config_words_have_slot("unused", volume->key)) {
        importer_note(import, IMPORTER_WARNING, 0,
                      "'%s' stays on the source, because a backup has no unused disks", volume->key);
        return;
    }

    if ((flag != NULL && !atl_bool_from_text(flag, &is_saved)) || !is_saved)
        importer_note(import, IMPORTER_ERROR, 0,
                      "'%s' is not in the backup that moves the guest; give it backup=1 on the source",
                      volume->key);

    const char *content = guest->old.type == CONFIG_QEMU ? "images" : "rootdir";
    const char *storage = move->storage;
    if (storage == NULL)
        storage = volume->storage != NULL ? volume->storage->entry->id : volume->volid;

    const struct atl_list *known =
        importer_pve_fact(import, (struct importer_fact_query){IMPORTER_STORAGES, guest->node, content});
    if (known != NULL && !atl_list_has(known, storage))
        importer_note(
            import, IMPORTER_ERROR, 0,
            "'%s': node '%s' has no storage '%s' for the content %s; choose one with the parameter storage",
            volume->key, guest->node, storage, content);
}

/*
 * Lists the settings that the plan has changed. The restore must get them, because the backup has the
 * settings of the source. It also gets vmgenid, because a new one tells the guest that it was rolled back.
 */
static void list_changed_settings(const struct importer_import *import, const struct importer_guest *guest,
                                  struct importer_move *move)
{
    const struct config_entry *before = importer_peek(import, guest->file->path)->entries[0];
    const struct config_entry *after = guest->doc->entries[0];
    move->settings = atl_arena_array(import->arena, struct atl_param, after->count + 1);
    for (size_t i = 0; i < after->count; i++) {
        const struct config_doc_line *line = &after->lines[i];
        const bool is_cd =
            (strstr(line->value, "media=cdrom") != NULL || strstr(line->value, ":iso/") != NULL) &&
            strstr(line->value, "-cloudinit") == NULL;
        const bool may_differ =
            is_cd || config_words_have_slot("net", line->key) ||
            config_words_have("machine cpu pci-layout hardware-version hookscript cicustom", line->key);
        if (strcmp(line->key, "vmgenid") == 0 ||
            (may_differ && !atl_text_is(config_entry_get(before, line->key), line->value)))
            move->settings[move->setting_count++] = (struct atl_param){line->key, line->value};
    }
}

/* Without snapshots, vzdump copies a running container before it packs it. */
static void check_source_space(struct importer_import *import, const struct importer_guest *guest)
{
    for (size_t i = 0; guest->old.type != CONFIG_QEMU && i < guest->volume_count; i++) {
        const struct importer_volume *volume = &guest->volumes[i];
        if (!volume->is_disk || volume->section->header != NULL || volume->storage == NULL ||
            config_words_have_slot("unused", volume->key) ||
            atl_pve_snapshot_obstacle(
                &(const struct atl_pve_volume){volume->volid, volume->storage->entry->type, false}) == NULL)
            continue;
        importer_note(
            import, IMPORTER_WARNING, 0,
            "'%s' has no snapshots on the source: if %s runs, vzdump copies all its files to /var/tmp "
            "there, and freezes it briefly; check the free space, or shut it down first",
            volume->key, guest->label);
        return;
    }
}

static void plan_backup(struct importer_import *import, const struct importer_guest *guest,
                        struct importer_move *move)
{
    const char *root =
        config_property_get(config_entry_get(guest->doc->entries[0], "rootfs"), "* volume", import->arena);
    move->storage = import->in.request->storage;
    if (move->storage == NULL && root != NULL) /* a restore puts all volumes of a container on one storage */
        move->storage = atl_arena_strndup(import->arena, root, strcspn(root, ":"));
    choose_store(import);
    move->store = import->store;
    for (size_t i = 0; i < guest->volume_count; i++)
        if (guest->volumes[i].is_disk && guest->volumes[i].section->header == NULL)
            check_copied_disk(import, guest, &guest->volumes[i], move);

    for (size_t i = 1; i < guest->doc->count; i++)
        importer_note(import, IMPORTER_WARNING, 0,
                      "[%s] stays on the source, because a backup has no snapshots and no pending changes",
                      guest->doc->entries[i]->id);
    check_source_space(import, guest);
    list_changed_settings(import, guest, move);
    importer_note(import, IMPORTER_ADD, 0, "%s moves to node '%s' by a backup", guest->label, guest->node);
}

/*
 * Plans to delete the backups that an interrupted move has left after its guest arrived. A run opens only one
 * store, so backups in another store get a warning.
 */
static void plan_cleanup(struct importer_import *import, struct importer_move *move)
{
    if (move->way != IMPORTER_ARRIVED || move->note->store == NULL)
        return;

    const struct atl_list *stores = importer_pve_fact(
        import, (struct importer_fact_query){.fact = IMPORTER_STORES, .node = import->in.node});
    if (import->store == NULL && stores != NULL && atl_list_has(stores, move->note->store))
        import->store = move->note->store;
    if (atl_text_is(import->store, move->note->store)) {
        move->store = import->store;
        return;
    }

    importer_note(import, IMPORTER_WARNING, 0,
                  "the backups of guest %s stay in the namespace import of the store '%s'; delete them there",
                  move->vmid, move->note->store);
}

/* --- all guests --- */

/* A move locks the guest on the source, protects it, and switches its onboot off. */
static void plan_undo(struct importer_import *import, const struct importer_guest *guest,
                      struct importer_move *move)
{
    const struct config_entry *settings = guest->doc->entries[0];
    const char *program = guest->old.type == CONFIG_QEMU ? "qm" : "pct";
    const bool is_noted = move->note != NULL && move->note->locked;
    const bool onboot = is_noted ? move->note->onboot : config_entry_is_on(settings, "onboot");
    const bool protection = is_noted ? move->note->protection : config_entry_is_on(settings, "protection");
    move->undo = atl_arena_format(import->arena, "%s unlock %s; %s set %s --onboot %d --protection %d",
                                  program, guest->vmid, program, guest->vmid, onboot, protection);
}

static void plan_move(struct importer_import *import, const struct importer_guest *guest,
                      struct importer_move *move)
{
    struct config_entry *settings = guest->doc->entries[0];
    if (move->note != NULL && move->note->locked) {
        config_entry_set(settings, "lock", NULL);
        config_entry_set(settings, "onboot", move->note->onboot ? "1" : NULL);
        config_entry_set(settings, "protection", move->note->protection ? "1" : NULL);
    }

    if (config_entry_get(settings, "lock") != NULL)
        importer_note(import, IMPORTER_ERROR, 0,
                      "%s is locked (%s) on the source; wait, unlock it there, or exclude it", guest->label,
                      config_entry_get(settings, "lock"));

    if (guest->loses_firewall)
        importer_note(import, IMPORTER_ERROR, 0,
                      "the firewall protects %s on the source, and is off in this cluster; enable it, "
                      "or skip the part firewall",
                      guest->label);
    check_files(import, guest);
    move->way = choose_way(import, guest);
    if (move->way == IMPORTER_BY_BACKUP)
        plan_backup(import, guest, move);
    else
        plan_shared(import, guest, move);
    importer_check_uuid(import, guest, move->way == IMPORTER_BY_BACKUP);
    importer_note(
        import, IMPORTER_CHANGE, 0,
        "the source keeps %s locked, protected and without onboot; to go back, stop it here and run "
        "there as root: %s",
        guest->label, move->undo);
    move->text = importer_guest_text(import, guest);
}

void importer_plan_moves(struct importer_import *import)
{
    import->moves = atl_arena_array(import->arena, struct importer_move, import->guests.count + 1);
    for (size_t i = 0; i < import->guests.count; i++) {
        const struct importer_guest *guest = import->guests.items[i].value;
        struct importer_move move = {.way = IMPORTER_ARRIVED,
                                     .vmid = guest->vmid,
                                     .number = guest->old.vmid,
                                     .kind = guest->old.type == CONFIG_QEMU ? "qemu" : "lxc",
                                     .source_node = guest->old.node,
                                     .source_text = guest->file->bytes,
                                     .node = guest->node,
                                     .path = guest->path,
                                     .rules = guest->rules,
                                     .pool = guest->pool,
                                     .note = read_note(import, guest)};
        const char *lock = config_entry_get(
            config_doc_load(import->in.tree, guest->path, import->arena)->entries[0], "lock");
        importer_focus(import, guest->file->path);
        if (lock != NULL && (move.note != NULL || strcmp(lock, ATL_IMPORT_LOCK) == 0))
            importer_note(import, IMPORTER_ERROR, 0,
                          "guest %s is locked (%s) in this cluster; wait for its task, or cancel its import",
                          guest->vmid, lock);
        plan_undo(import, guest, &move);
        if (guest->fate == IMPORTER_GUEST_NEW)
            plan_move(import, guest, &move);
        if (guest->fate == IMPORTER_GUEST_NEW ||
            (guest->fate == IMPORTER_GUEST_HERE && move.note != NULL && move.note->locked))
            import->moves[import->move_count++] = move;
    }

    importer_focus(import, NULL);
    for (size_t i = 0; i < import->move_count; i++)
        plan_cleanup(import, &import->moves[i]);
    importer_note(import, IMPORTER_SKIP, 0,
                  "storages, users, permissions, SDN, HA and jobs: the API hides their secrets, so "
                  "import them from a copy of /etc/pve");
}
