/* Selects the guests and volumes of a backup; see selection.h. */
#include "core/jobs/selection.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/backup/v1/jobs.msg.h"
#include "atoll/lxc/v1/lxc.atl.h"
#include "atoll/qemu/v1/qemu.atl.h"
#include "pure/base/array.h"
#include "pure/base/number.h"
#include "pure/base/temporary.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "pure/codec/guest_file.h"
#include "pure/storage/claim.h"
#include "pure/storage/volid.h"

static void append(struct backup_guests *guests, struct backup_guest guest, struct atl_arena *arena)
{
    ATL_PUSH(arena, guests, guest);
}

void backup_guests_add(struct backup_guests *guests, const char *path, const char *text, size_t size,
                       struct atl_arena *arena)
{
    const char *node = atl_text_begins(path, "nodes/") ? path + 6 : "";
    const char *folder = node + strcspn(node, "/");
    bool is_container = atl_text_begins(folder, "/lxc/");
    if (!is_container && !atl_text_begins(folder, "/qemu-server/"))
        return;
    const struct backup_guest guest = {.vmid = (uint32_t)strtoul(strrchr(path, '/') + 1, NULL, 10),
                                       .kind = is_container ? "lxc" : "qemu",
                                       .node = atl_arena_strndup(arena, node, (size_t)(folder - node)),
                                       .text = text,
                                       .size = size};
    append(guests, guest, arena);
}

static int by_vmid(const void *a, const void *b)
{
    const struct backup_guest *left = a;
    const struct backup_guest *right = b;
    return ATL_COMPARE(left->vmid, right->vmid);
}

void backup_guests_sort(struct backup_guests *guests)
{
    if (guests->count > 0)
        qsort(guests->items, guests->count, sizeof *guests->items, by_vmid);
}

bool backup_guest_is_temporary(const struct backup_guest *guest)
{
    char mark[64];
    int length = snprintf(mark, sizeof mark, "#" ATL_TEMPORARY_MARK, guest->vmid);
    return guest->size >= (size_t)length && memcmp(guest->text, mark, (size_t)length) == 0;
}

static const struct atl_message *table_of(const struct backup_guest *guest)
{
    return strcmp(guest->kind, "lxc") == 0 ? &atl_msg_lxc_v1_File : &atl_msg_qemu_v1_File;
}

/* Returns the current settings of the guest, or NULL. */
static const ProtobufCMessage *decode(const struct backup_guest *guest, struct atl_arena *arena)
{
    struct atl_section *sections = NULL;
    size_t count = 0;
    if (guest->node == NULL ||
        atl_guest_decode(table_of(guest), guest->text, guest->size, arena, &sections, &count, NULL) != ATL_OK)
        return NULL;
    return count > 0 ? sections[0].message : NULL;
}

char *backup_guest_option(const struct backup_guest *guest, const char *option, struct atl_arena *arena)
{
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    const ProtobufCMessage *file = decode(guest, &scratch);
    const char *value = file != NULL ? atl_message_text(table_of(guest), file, option, &scratch) : NULL;
    return atl_arena_copy_text(arena, value);
}

char *backup_guest_name(const struct backup_guest *guest, struct atl_arena *arena)
{
    return backup_guest_option(guest, strcmp(guest->kind, "lxc") == 0 ? "hostname" : "name", arena);
}

/* Returns why a backup has or lacks the volume, in the words of Proxmox VE. */
static const char *explain(const struct atl_guest_volume *volume, bool *ret_included)
{
    *ret_included = false;
    if (volume->role == ATL_VOLUME_UNUSED)
        return "unused volume";
    if (volume->role == ATL_VOLUME_MOUNT && volume->volume[0] == '/')
        return "not a volume";
    if (volume->is_cdrom ||
        (volume->role == ATL_VOLUME_DRIVE && strstr(volume->volume, "-cloudinit") != NULL))
        return "CD-ROM or cloud-init drive";
    *ret_included = volume->role == ATL_VOLUME_ROOT || !volume->skips_backup ||
                    (volume->role == ATL_VOLUME_DRIVE && atl_volid_is_claim(volume->volume));
    if (volume->role == ATL_VOLUME_ROOT)
        return "rootfs";
    if (volume->role == ATL_VOLUME_MOUNT)
        return *ret_included ? "enabled" : "disabled";
    return *ret_included ? "backup=yes" : "backup=no";
}

/* Returns the volumes of the present settings, without saved memory. */
static struct atl_guest_volumes list_volumes(const struct backup_guest *guest, struct atl_arena *arena)
{
    struct atl_guest_volumes volumes =
        atl_guest_volumes_read(guest->text, guest->node != NULL ? guest->size : 0, arena);
    size_t kept = 0;
    for (size_t i = 0; i < volumes.count; i++)
        if (volumes.items[i].section[0] == '\0' && volumes.items[i].role != ATL_VOLUME_MEMORY)
            volumes.items[kept++] = volumes.items[i];
    volumes.count = kept;
    return volumes;
}

Atoll__Backup__V1__IncludedGuest *backup_guest_volumes(const struct backup_guest *guest,
                                                       struct atl_arena *arena)
{
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    auto row = pb_backup_included_guest_new(arena);
    const struct atl_guest_volumes volumes = list_volumes(guest, &scratch);
    size_t capacity = 0;
    pb_backup_included_guest_set_id(row, guest->vmid);
    pb_backup_included_guest_set_type(row, guest->kind);
    row->name = backup_guest_name(guest, arena);
    for (size_t i = 0; i < volumes.count; i++) {
        bool included = false;
        auto volume = pb_backup_included_volume_new(arena);
        volume->id = atl_arena_format(arena, "%" PRIu32 ":%s", guest->vmid, volumes.items[i].key);
        volume->name = atl_arena_strdup(arena, volumes.items[i].volume);
        pb_backup_included_volume_set_reason(volume, explain(&volumes.items[i], &included));
        pb_backup_included_volume_set_included(volume, included);
        pb_backup_included_volume_set_leaf(volume, true);
        pb_backup_included_guest_add_children(row, arena, &capacity, volume);
    }
    pb_backup_included_guest_set_leaf(row, row->n_children == 0);
    return row;
}

/* A container cannot have written to a read-only mount. */
static bool is_omitted(const struct atl_guest_volume *volume)
{
    return volume->role == ATL_VOLUME_UNUSED ||
           (volume->role == ATL_VOLUME_MOUNT && volume->volume[0] == '/' && !volume->skips_backup &&
            !volume->is_read_only);
}

char *backup_guest_omissions(const struct backup_guest *guest, struct atl_arena *arena)
{
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    ATL_BUF_AT_EXIT struct atl_buf names = {0};
    const struct atl_guest_volumes volumes = list_volumes(guest, &scratch);
    for (size_t i = 0; i < volumes.count; i++)
        if (is_omitted(&volumes.items[i]))
            atl_buf_printf(&names, "%s%s", names.length > 0 ? "," : "", volumes.items[i].key);
    return atl_arena_copy_text(arena, names.data);
}

bool backup_is_lone_claim(const struct backup_guests *guests, const char *volid)
{
    if (!atl_volid_is_claim(volid))
        return false;
    for (size_t i = 0; i < guests->count; i++)
        if (atl_volid_named(guests->items[i].text, guests->items[i].size, volid))
            return false;
    return true;
}

static bool has_text(const char *text)
{
    return text != NULL && text[0] != '\0';
}

bool backup_selects_all(const Atoll__Backup__V1__VzdumpOptions *options)
{
    return options->all || has_text(options->exclude);
}

bool backup_selection_given(const Atoll__Backup__V1__VzdumpOptions *options)
{
    return options->all || has_text(options->vmid) || has_text(options->exclude) || has_text(options->pool);
}

enum atl_code backup_selection_check(const Atoll__Backup__V1__VzdumpOptions *options, struct atl_error *err)
{
    bool selects_all = backup_selects_all(options);
    if (has_text(options->vmid) && (selects_all || has_text(options->pool)))
        return atl_fail(err, ATL_E_INVALID, "vmid", "vmid cannot be combined with all, exclude or pool");
    if (has_text(options->pool) && selects_all)
        return atl_fail(err, ATL_E_INVALID, "pool", "pool cannot be combined with all or exclude");
    return ATL_OK;
}

/* True if the guest is in the pool or in one of its subpools. */
static bool is_in_pool(const struct atl_acl *acl, const char *id, const char *name)
{
    const struct atl_pool *pool = atl_acl_pool_of(acl, false, id);
    const char *rest = pool != NULL ? atl_text_after(pool->id, name) : NULL;
    return rest != NULL && (rest[0] == '\0' || rest[0] == '/');
}

struct backup_guests backup_select(const struct backup_guests *all,
                                   const Atoll__Backup__V1__VzdumpOptions *options, const struct atl_acl *acl,
                                   struct atl_arena *arena)
{
    struct backup_guests selected = {0};
    const struct atl_list named = atl_list_from_text(options->vmid, arena);
    const struct atl_list excluded = atl_list_from_text(options->exclude, arena);
    bool selects_all = options->all || excluded.count > 0;
    for (size_t i = 0; i < named.count; i++) {
        const struct backup_guest key = {.vmid = (uint32_t)strtoul(named.items[i], NULL, 10),
                                         .kind = "unknown"};
        const struct backup_guest *found =
            all->count > 0 ? bsearch(&key, all->items, all->count, sizeof key, by_vmid) : NULL;
        append(&selected, found != NULL ? *found : key, arena);
    }
    for (size_t i = 0; i < all->count && named.count == 0; i++) {
        char id[ATL_NUMBER_MAX];
        (void)atl_uint_to_text(all->items[i].vmid, id);
        if ((has_text(options->pool) ? is_in_pool(acl, id, options->pool) : selects_all) &&
            !atl_list_has(&excluded, id) && !backup_guest_is_temporary(&all->items[i]))
            append(&selected, all->items[i], arena);
    }
    backup_guests_sort(&selected);
    return selected;
}
