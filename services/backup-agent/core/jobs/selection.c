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

static bool is_option(const char *key, const char *stem)
{
    size_t length = strlen(stem);
    return strncmp(key, stem, length) == 0 && key[length] >= '0' && key[length] <= '9';
}

/* Returns NULL if the option is not a volume. */
static const char *explain(const struct atl_param *option, const char *volume, bool *ret_included)
{
    static const char *const drives[] = {"ide", "sata", "scsi", "virtio", "efidisk", "tpmstate"};
    bool is_drive = false;
    for (size_t i = 0; i < ATL_COUNT(drives); i++)
        is_drive = is_drive || is_option(option->name, drives[i]);
    *ret_included = false;
    if (is_option(option->name, "unused"))
        return "unused volume";
    if (is_option(option->name, "mp") && volume[0] == '/')
        return "not a volume";
    if (is_option(option->name, "mp")) {
        *ret_included = strstr(option->value, ",backup=0") == NULL;
        return *ret_included ? "enabled" : "disabled";
    }
    if (!is_drive) {
        *ret_included = strcmp(option->name, "rootfs") == 0;
        return *ret_included ? "rootfs" : NULL;
    }
    if (strstr(option->value, ",media=cdrom") != NULL || strstr(volume, "-cloudinit") != NULL)
        return "CD-ROM or cloud-init drive";
    *ret_included = strstr(option->value, ",backup=0") == NULL || atl_volid_is_claim(volume);
    return *ret_included ? "backup=yes" : "backup=no";
}

/* The text may keep the order in which the user wrote the keys, and may name the key of the volume. */
static char *volume_of(const char *value, struct atl_arena *arena)
{
    for (const char *at = value; *at != '\0'; at += *at == ',') {
        size_t length = strcspn(at, ",");
        size_t key = strcspn(at, "=,");
        if (key == length)
            return atl_arena_strndup(arena, at, length);
        if (atl_text_begins(at, "file=") || atl_text_begins(at, "volume="))
            return atl_arena_strndup(arena, at + key + 1, length - key - 1);
        at += length;
    }
    return atl_arena_strdup(arena, value);
}

Atoll__Backup__V1__IncludedGuest *backup_guest_volumes(const struct backup_guest *guest,
                                                       struct atl_arena *arena)
{
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    auto row = pb_backup_included_guest_new(arena);
    const ProtobufCMessage *file = decode(guest, &scratch);
    struct atl_param *options = NULL;
    size_t count = 0;
    size_t capacity = 0;
    pb_backup_included_guest_set_id(row, guest->vmid);
    pb_backup_included_guest_set_type(row, guest->kind);
    if (file != NULL)
        atl_params_encode(table_of(guest), file, &scratch, &options, &count);
    for (size_t i = 0; i < count; i++) {
        const struct atl_param option = {options[i].name,
                                         atl_arena_format(&scratch, ",%s", options[i].value)};
        const char *name = volume_of(options[i].value, &scratch);
        bool included = false;
        const char *reason = explain(&option, name, &included);
        if (strcmp(option.name, "name") == 0 || strcmp(option.name, "hostname") == 0)
            row->name = atl_arena_strdup(arena, options[i].value);
        if (reason == NULL)
            continue;
        auto volume = pb_backup_included_volume_new(arena);
        volume->id = atl_arena_format(arena, "%" PRIu32 ":%s", guest->vmid, option.name);
        volume->name = atl_arena_strdup(arena, name);
        pb_backup_included_volume_set_included(volume, included);
        pb_backup_included_volume_set_reason(volume, reason);
        pb_backup_included_volume_set_leaf(volume, true);
        pb_backup_included_guest_add_children(row, arena, &capacity, volume);
    }
    pb_backup_included_guest_set_leaf(row, row->n_children == 0);
    return row;
}

/* A container cannot have written to a read-only mount. */
static bool is_omitted(const struct atl_param *option, struct atl_arena *arena)
{
    const char *value = atl_arena_format(arena, ",%s", option->value);
    if (is_option(option->name, "unused"))
        return true;
    return is_option(option->name, "mp") && volume_of(option->value, arena)[0] == '/' &&
           strstr(value, ",backup=0") == NULL && strstr(value, ",ro=1") == NULL;
}

char *backup_guest_omissions(const struct backup_guest *guest, struct atl_arena *arena)
{
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    ATL_BUF_AT_EXIT struct atl_buf names = {0};
    const ProtobufCMessage *file = decode(guest, &scratch);
    struct atl_param *options = NULL;
    size_t count = 0;
    if (file != NULL)
        atl_params_encode(table_of(guest), file, &scratch, &options, &count);
    for (size_t i = 0; i < count; i++)
        if (is_omitted(&options[i], &scratch))
            atl_buf_printf(&names, "%s%s", names.length > 0 ? "," : "", options[i].name);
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
