/* The configuration of a container in a backup, and after a restore. */
#include "core/ct/backup.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/guest/v1/journal.msg.h"
#include "atoll/lxc/v1/lxc.msg.h"
#include "core/ct/slots.h"
#include "core/ct/volume.h"
#include "core/guest/cleanup.h"
#include "core/guest/restore.h"
#include "core/guest/traits.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/storage/volid.h"

constexpr int DEFAULT_GIB = 4;

/* Proxmox VE restores no volume without a size, and a folder without a limit may have none. */
static void fill_sizes(const struct compute_ct_doc *doc)
{
    for (const struct compute_ct_slot *slot = compute_ct_slots_mounted(doc->now->config, doc->arena);
         slot->name != NULL; slot++)
        if (*slot->size == NULL && atl_volid_is_folder(*slot->volume))
            *slot->size = compute_ct_size_text(0, doc->arena);
}

bool compute_ct_backup_includes(const Atoll__Lxc__V1__Mp *mp)
{
    return mp == NULL || !mp->has_backup || mp->backup;
}

static void mark_included(const struct compute_ct_doc *doc)
{
    const Atoll__Lxc__V1__Config *config = doc->now->config;
    for (size_t i = 0; i < config->n_mp; i++) {
        Atoll__Lxc__V1__Mp *mp = config->mp[i]->value;
        if (mp != NULL && mp->volume != NULL && mp->volume[0] != '/' && compute_ct_backup_includes(mp))
            pb_lxc_mp_set_backup(mp, true);
    }
}

static char *write_current(const struct compute_ct_doc *doc, bool is_for_backup)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    ATL_BUF_AT_EXIT struct atl_buf sized = {0};
    struct compute_ct_doc copy;
    compute_ct_doc_new(doc->now->config, doc->arena, &copy);
    copy.sections[0].unknown = doc->sections[0].unknown;
    copy.sections[0].unknown_count = doc->sections[0].unknown_count;
    compute_ct_doc_write(&copy, &text);
    const char *saved = atl_arena_strdup(doc->arena, text.data ?: "");
    if (compute_ct_doc_read(saved, strlen(saved), doc->arena, &copy, NULL) !=
        ATL_OK) /* it shared the settings */
        return atl_arena_strdup(doc->arena, saved);
    fill_sizes(&copy);
    if (is_for_backup)
        mark_included(&copy);
    compute_ct_doc_write(&copy, &sized);
    return atl_arena_strdup(doc->arena, sized.data ?: "");
}

char *compute_ct_current_config(const struct compute_ct_doc *doc)
{
    return write_current(doc, false);
}

char *compute_ct_backup_config(const struct compute_ct_doc *doc)
{
    return write_current(doc, true);
}

const Atoll__Lxc__V1__Mp *compute_ct_find_mp(const Atoll__Lxc__V1__Config *config, const char *slot)
{
    for (size_t i = 0; atl_text_begins(slot, "mp") && i < config->n_mp; i++)
        if (config->mp[i]->index == strtoul(slot + 2, NULL, 10))
            return config->mp[i]->value;
    return NULL;
}

void compute_ct_map_add_ranges(Atoll__Lxc__V1__IdMap *map, const struct compute_ct_doc *doc)
{
    const struct atl_line *raw = NULL;
    const size_t count = compute_ct_doc_raw(doc, &raw);
    for (size_t i = 0; map != NULL && i < count; i++) {
        const char type = raw[i].value[0];
        if (strcmp(raw[i].key, "lxc.idmap") != 0 || (type != 'u' && type != 'g'))
            continue;
        char **lines = type == 'u' ? &map->uid_map : &map->gid_map;
        *lines = atl_arena_format(doc->arena, "%s%s\n", *lines ?: "", raw[i].value + 1);
    }
}

/* Replaces a volume of the backup by a new one of its size. A folder without a limit has the size 0, or none.
 */
static char *renew_volume(char *volume, const char *size, const struct compute_ct_restore *restore,
                          struct atl_arena *arena)
{
    const Atoll__Lxc__V1__CreateRequest *request = restore->request;
    const uint64_t bytes = size != NULL ? compute_ct_size_bytes(size) : 0;
    if (volume == NULL || volume[0] == '/')
        return volume;
    const char *origin = compute_ct_volume_store(volume, arena);
    if (request->storage_map == NULL && origin != NULL &&
        (restore->accepts == NULL || !restore->accepts(origin, restore->user)))
        origin = NULL;
    const char *storage =
        compute_restore_storage(request->storage_map, request->storage, origin ?: "local", arena);
    if (bytes == 0 && strstr(volume, "subvol") == NULL)
        return atl_arena_format(arena, "%s:%d", storage, DEFAULT_GIB);
    return compute_ct_volume_request(storage, bytes, arena);
}

/*
 * Returns the mount point of the overwritten container that takes the place of a saved one, or NULL. A saved
 * mount point without the setting `backup` has no files in its backup, although nobody has excluded it.
 */
static const Atoll__Lxc__V1__Mp *find_kept(const Atoll__Lxc__V1__Config *present,
                                           const Atoll__Lxc__V1__Mp *saved)
{
    const Atoll__Lxc__V1__Mp *kept = NULL;
    if (present == NULL || saved->backup || saved->volume == NULL || saved->volume[0] == '/')
        return NULL;
    for (size_t i = 0; i < present->n_mp; i++) {
        const Atoll__Lxc__V1__Mp *mp = present->mp[i]->value;
        if (mp == NULL || mp->volume == NULL || mp->volume[0] == '/')
            continue;
        if (atl_text_is(mp->mp, saved->mp))
            return mp;
        if (atl_volid_same(mp->volume, saved->volume))
            kept = mp;
    }
    return kept;
}

static enum atl_code choose_volumes(Atoll__Lxc__V1__Config *config, const struct compute_ct_restore *restore,
                                    struct atl_arena *arena, struct atl_error *err)
{
    const Atoll__Lxc__V1__CreateRequest *request = restore->request;
    if (request->config != NULL && request->config->rootfs != NULL) {
        config->rootfs = NULL;
        config->n_mp = 0;
        return ATL_OK;
    }
    if (request->config != NULL && request->config->n_mp > 0)
        return atl_fail(err, ATL_E_INVALID, "rootfs", "give rootfs too if you restore to other mount points");
    if (config->rootfs != NULL)
        config->rootfs->volume = renew_volume(config->rootfs->volume, config->rootfs->size, restore, arena);
    for (size_t i = 0; i < config->n_mp; i++) {
        Atoll__Lxc__V1__Mp *mp = config->mp[i]->value;
        const Atoll__Lxc__V1__Mp *kept = mp != NULL ? find_kept(restore->present, mp) : NULL;
        if (kept != NULL) {
            Atoll__Lxc__V1__Mp *copy = config->mp[i]->value = atl_arena_copy(arena, kept, sizeof *kept);
            copy->mp = mp->mp;
        } else if (mp != NULL) {
            mp->volume = renew_volume(mp->volume, mp->size, restore, arena);
        }
    }
    return ATL_OK;
}

static const char **copy_raw_lines(const struct atl_section *from, bool keeps_raw, struct compute_ct_doc *doc)
{
    const char **dropped = atl_arena_array(doc->arena, const char *, from->unknown_count + 1);
    struct atl_section *to = &doc->sections[0];
    size_t count = 0;
    to->unknown = atl_arena_array(doc->arena, struct atl_line, from->unknown_count + 1);
    for (size_t i = 0; i < from->unknown_count; i++) {
        if (keeps_raw && atl_text_begins(from->unknown[i].key, "lxc."))
            to->unknown[to->unknown_count++] = from->unknown[i];
        else
            dropped[count++] = from->unknown[i].key;
    }
    return dropped;
}

enum atl_code compute_ct_restore_doc(const struct compute_ct_restore *restore, struct atl_arena *arena,
                                     struct compute_ct_doc *ret_doc, const char ***ret_dropped,
                                     struct atl_error *err)
{
    const Atoll__Lxc__V1__CreateRequest *request = restore->request;
    struct compute_ct_doc saved;
    ATL_TRY(compute_ct_doc_read(restore->text, strlen(restore->text), arena, &saved, err));
    compute_settings_drop(&atl_msg_lxc_v1_Config, &saved.now->config->base, ATL_S_NOT_IN_RESTORE);
    ATL_TRY(choose_volumes(saved.now->config, restore, arena, err));
    Atoll__Lxc__V1__Config *config = saved.now->config;
    for (size_t i = 0; request->unique && i < config->n_net; i++)
        if (config->net[i]->value != NULL)
            config->net[i]->value->hwaddr = NULL;
    if (request->config != NULL)
        atl_message_merge(&atl_msg_lxc_v1_Config, &config->base, &request->config->base, arena);
    if (config->rootfs == NULL || config->rootfs->volume == NULL ||
        compute_ct_volume_kind(config->rootfs->volume) != COMPUTE_CT_VOLUME_NEW)
        return atl_fail(err, ATL_E_INVALID, "rootfs",
                        "a restored container needs a new root volume, such as local:8");
    compute_ct_fill_macs(config, NULL, restore->random, restore->mac_prefix, arena);
    struct atl_errors *errors = atl_arena_new(arena, struct atl_errors);
    enum atl_code code = atl_validate(&atl_msg_lxc_v1_Config, &config->base, errors);
    if (code != ATL_OK)
        return atl_fail(err, code, errors->items[0].field, "%s in the backup: %s; give another value",
                        errors->items[0].field, errors->items[0].text);
    compute_ct_doc_new(config, arena, ret_doc);
    *ret_dropped = copy_raw_lines(&saved.sections[0], restore->keeps_raw, ret_doc);
    return ATL_OK;
}

static const char *explain_loss(const struct compute_ct_restore *restore, const Atoll__Lxc__V1__Config *saved,
                                const char *slot)
{
    const Atoll__Lxc__V1__Config *given = restore->request->config;
    const bool is_replaced = given != NULL && given->rootfs != NULL;
    const Atoll__Lxc__V1__Mp *mp = compute_ct_find_mp(saved, slot);
    if (atl_text_begins(slot, "unused"))
        return "does not come back: backups have no data of unused volumes";
    if (mp == NULL)
        return NULL;
    if (mp->backup)
        return is_replaced ? "is replaced by the volumes of the request, which get its files" : NULL;
    if (is_replaced)
        return "does not come back: the backup has no files of it";
    return find_kept(restore->present, mp) != NULL ? "keeps its present files: the backup has no files of it"
                                                   : "comes back empty: the backup has no files of it";
}

char **compute_ct_restore_remarks(const struct compute_ct_restore *restore, struct atl_arena *arena,
                                  size_t *ret_count)
{
    const Atoll__Lxc__V1__Config *given = restore->request->config;
    struct compute_ct_doc saved;
    char **remarks = NULL;
    size_t capacity = 0;
    *ret_count = 0;
    if (compute_ct_doc_read(restore->text, strlen(restore->text), arena, &saved, NULL) != ATL_OK)
        return NULL;
    for (const struct compute_ct_slot *slot = compute_ct_slots(saved.now->config, arena); slot->name != NULL;
         slot++) {
        const char *loss = explain_loss(restore, saved.now->config, slot->name);
        if (loss == NULL)
            continue;
        ATL_APPEND(arena, remarks, *ret_count, &capacity,
                   atl_arena_format(arena, "%s: the volume '%.200s' %s", slot->name, *slot->volume, loss));
    }
    for (size_t i = 0; given != NULL && given->rootfs != NULL && i < saved.now->config->n_mp; i++) {
        const Atoll__Lxc__V1__MpSlot *slot = saved.now->config->mp[i];
        if (slot->value == NULL || slot->value->volume == NULL || slot->value->volume[0] != '/')
            continue;
        ATL_APPEND(arena, remarks, *ret_count, &capacity,
                   atl_arena_format(
                       arena,
                       "mp%" PRIu32
                       ": the mount of '%.200s' does not come back: the request replaces all mount points",
                       slot->index, slot->value->volume));
    }
    return remarks;
}

bool compute_ct_restore_keeps(const Atoll__Lxc__V1__Config *old, const Atoll__Lxc__V1__Config *restored,
                              const char *slot)
{
    const Atoll__Lxc__V1__Mp *mp = compute_ct_find_mp(old, slot);
    const Atoll__Lxc__V1__Mp *next = compute_ct_find_mp(restored, slot);
    if (mp == NULL)
        return strcmp(slot, "rootfs") != 0;
    return mp->has_backup ? !mp->backup : next == NULL || !next->backup || !atl_text_is(next->mp, mp->mp);
}

void compute_ct_note_orphaned_snapshots(const struct compute_ct_doc *old, const struct compute_ct_doc *doc,
                                        Atoll__Guest__V1__Journal *journal)
{
    size_t capacity = 0;
    size_t kept_count = 0;
    char *const *kept = compute_ct_doc_volumes(doc, &kept_count);
    for (const struct atl_section *section = old->sections; section < old->sections + old->count; section++) {
        const Atoll__Lxc__V1__File *file = (const void *)section->message;
        if (!compute_snapshots_is_snapshot(section) || file->config == NULL)
            continue;
        for (const struct compute_ct_slot *slot = compute_ct_slots_mounted(file->config, doc->arena);
             slot->name != NULL; slot++) {
            if (slot->repeated || !compute_cleanup_keeps(kept, kept_count, *slot->volume))
                continue;
            auto orphan = pb_guest_journal_snapshot_new(doc->arena);
            pb_guest_journal_snapshot_set_name(orphan, section->name);
            orphan->volume = *slot->volume;
            pb_guest_journal_add_old_snapshot(journal, doc->arena, &capacity, orphan);
        }
    }
}

/* Before Linux 6.5, overlayfs opens the files of its layers without a fanotify event. */
static bool hides_overlay_opens(const char *kernel)
{
    char *rest = NULL;
    const unsigned long major = strtoul(kernel, &rest, 10);
    return major < 6 || (major == 6 && (*rest != '.' || strtoul(rest + 1, NULL, 10) < 5));
}

const char *compute_ct_live_restore_obstacle(const Atoll__Lxc__V1__Config *config, const char *kernel)
{
    const Atoll__Lxc__V1__Features *features = config->features;
    bool has_options = config->rootfs->ro || config->rootfs->quota;
    for (size_t i = 0; i < config->n_mp; i++) {
        const Atoll__Lxc__V1__Mp *mp = config->mp[i]->value;
        if (compute_ct_volume_kind(mp->volume) == COMPUTE_CT_VOLUME_NEW && (mp->ro || mp->quota))
            has_options = true;
    }
    if (has_options) /* two mounts of one file system cannot differ in these */
        return "a volume has the option ro or quota";
    if (features != NULL && (features->nesting || features->mount != NULL) && hides_overlay_opens(kernel))
        return "the features nesting and mount need Linux 6.5";
    return NULL;
}

/* --- in place --- */

/* The sandbox can neither remove the files of a quota, nor files with other ids. */
static bool has_quota_or_idmap(const Atoll__Lxc__V1__Config *config, const char *slot)
{
    const Atoll__Lxc__V1__Mp *mp = compute_ct_find_mp(config, slot);
    return mp != NULL ? mp->quota || mp->idmap != NULL
                      : config->rootfs->quota || config->rootfs->idmap != NULL;
}

static size_t count_slots_with(const struct compute_ct_doc *doc, const char *volume)
{
    size_t count = 0;
    for (const struct compute_ct_slot *slot = compute_ct_slots(doc->now->config, doc->arena);
         slot->name != NULL; slot++)
        count += atl_volid_same(*slot->volume, volume);
    return count;
}

/* volume: the setting of `next`, STORAGE:SIZE. */
static const char *reuse_volume(const struct compute_ct_doc *present, uint32_t vmid,
                                const struct compute_ct_doc *next, const char *slot, char **volume)
{
    const Atoll__Lxc__V1__Config *config = present->now->config;
    const Atoll__Lxc__V1__Mp *mp = compute_ct_find_mp(config, slot);
    char *old = compute_ct_slot_volume(present, slot);
    const char *storage = NULL;
    uint64_t bytes = 0;
    if (old == NULL || atl_volid_owner(old) != vmid ||
        compute_ct_restore_keeps(config, next->now->config, slot))
        return "the container has no such volume that backups include";
    if (strstr(old, ":base") != NULL || strstr(old, "/base") != NULL)
        return "the volume is a linked clone, or the base of one";
    if (count_slots_with(present, old) + count_slots_with(next, old) > 1)
        return "another mount point uses the volume too";
    if (has_quota_or_idmap(config, slot) || has_quota_or_idmap(next->now->config, slot))
        return "the volume has the option quota or idmap";
    if (compute_ct_volume_new(*volume, slot, next->arena, &storage, &bytes, NULL) != ATL_OK ||
        !atl_text_is(compute_ct_volume_store(old, next->arena), storage))
        return "the volume is on another storage";
    if (compute_ct_size_bytes((mp != NULL ? mp->size : config->rootfs->size) ?: "0") != bytes)
        return "the volume has another size";
    if (compute_ct_snapshot_of_volume(present, old) != NULL)
        return "the volume has snapshots";
    *volume = old;
    return NULL;
}

const char *compute_ct_reuse_volumes(const struct compute_ct_doc *present, uint32_t vmid,
                                     struct compute_ct_doc *next)
{
    Atoll__Lxc__V1__Config *config = next->now->config;
    if (present->now->config->template_ || config->template_)
        return "the volumes of a template are read-only";
    if (present->now->state->unfinished_writes)
        return "the volumes have the changes of a live restore";
    if (present->now->config->unprivileged != config->unprivileged)
        return "the setting unprivileged changes";
    const char *slot = "rootfs";
    const char *obstacle = reuse_volume(present, vmid, next, slot, &config->rootfs->volume);
    for (size_t i = 0; obstacle == NULL && i < config->n_mp; i++) {
        Atoll__Lxc__V1__Mp *mp = config->mp[i]->value;
        if (mp == NULL || compute_ct_volume_kind(mp->volume) != COMPUTE_CT_VOLUME_NEW)
            continue;
        slot = atl_arena_format(next->arena, "mp%" PRIu32, config->mp[i]->index);
        if (mp->backup)
            obstacle = reuse_volume(present, vmid, next, slot, &mp->volume);
        else if (mp->idmap != NULL)
            obstacle = "the volume has the option idmap";
    }
    return obstacle != NULL ? atl_arena_format(next->arena, "%s: %s", slot, obstacle) : NULL;
}
