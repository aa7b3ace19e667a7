/* Decides which disks a node has, what is on them, and who uses them. */
#include "core/disks/inventory.h"

#include <string.h>

#include "pure/base/array.h"
#include "pure/formats/json_read.h"

constexpr int TEXTS_MAX = 24;
constexpr int LAYERS_MAX = 16;

struct reader {
    const struct worker_disk_facts *facts;
    struct atl_arena *arena;
    Atoll__Disk__V1__DiskList *disks;
    size_t capacity;
};

void worker_labels_add(struct worker_labels *labels, const char *device, const char *text,
                       struct atl_arena *arena)
{
    auto label = pb_disk_label();
    label.device = atl_arena_strdup(arena, device);
    label.text = atl_arena_strdup(arena, text);
    ATL_PUSH(arena, labels, label);
}

static bool is_equal(const char *text, const char *other)
{
    return text != NULL && other != NULL && strcmp(text, other) == 0;
}

static bool begins_with_any(const char *text, const char *const *prefixes)
{
    for (; *prefixes != NULL; prefixes++)
        if (strncmp(text, *prefixes, strlen(*prefixes)) == 0)
            return true;
    return false;
}

/* A link with the model and the serial number tells a person more than one with a number. */
static char *find_label(const struct worker_labels *labels, const char *device)
{
    char *best = NULL;
    int best_rank = 0;
    for (size_t i = 0; i < labels->count; i++) {
        char *text = labels->items[i].text;
        const int rank = strstr(text, "/wwn-") != NULL || strstr(text, "-eui.") != NULL ||
                         strstr(text, "/nvme-nvme.") != NULL;
        if (is_equal(labels->items[i].device, device) &&
            (best == NULL || rank < best_rank || (rank == best_rank && strcmp(text, best) < 0))) {
            best = text;
            best_rank = rank;
        }
    }
    return best;
}

static void add_user(const struct reader *reader, Atoll__Disk__V1__Disk *disk, const char *text)
{
    for (size_t i = 0; i < disk->n_users; i++)
        if (strcmp(disk->users[i], text) == 0)
            return;
    if (disk->n_users < TEXTS_MAX)
        pb_disk_disk_add_users(disk, reader->arena, NULL, text);
}

/* A volume group that no storage names may be wiped, unless other disks are a part of it. */
static void add_group_user(const struct reader *reader, Atoll__Disk__V1__Disk *disk, const char *device)
{
    const struct worker_disk_facts *facts = reader->facts;
    for (size_t i = 0; facts->groups != NULL && i < facts->groups->n_children; i++) {
        const Atoll__Disk__V1__Group *group = facts->groups->children[i];
        bool is_member = false;
        bool is_storage = false;
        for (size_t k = 0; k < group->n_children; k++)
            is_member = is_member || is_equal(group->children[k]->name, device);
        for (size_t k = 0; k < facts->storage_group_count; k++)
            is_storage = is_storage || is_equal(facts->storage_groups[k], group->name);
        if (is_member && (is_storage || group->n_children > 1))
            add_user(reader, disk,
                     atl_arena_format(reader->arena, "volume group '%s' %s", group->name,
                                      is_storage ? "holds a storage" : "also has other disks"));
    }
}

/* Adds the users of one device, without those of the devices on top of it. */
static void add_own_users(const struct reader *reader, Atoll__Disk__V1__Disk *disk, struct json_object *node)
{
    struct atl_arena *arena = reader->arena;
    const char *device = atl_json_trimmed(node, "kname", arena);
    const char *mount = atl_json_trimmed(node, "mountpoint", arena);
    const struct worker_labels *users = &reader->facts->users;
    for (size_t i = 0; i < users->count; i++)
        if (is_equal(users->items[i].device, device))
            add_user(reader, disk, users->items[i].text);
    if (mount != NULL)
        add_user(reader, disk,
                 mount[0] == '/' ? atl_arena_format(arena, "it is mounted at %s", mount)
                                 : "it is swap space");
    disk->mounted = disk->mounted || (mount != NULL && mount[0] == '/');
    if (is_equal(atl_json_trimmed(node, "fstype", arena), "mpath_member"))
        add_user(reader, disk, "it is a path of a multipath device");
    add_group_user(reader, disk, device);
}

static void add_content(const struct reader *reader, Atoll__Disk__V1__Disk *disk, struct json_object *node,
                        bool is_top)
{
    struct atl_arena *arena = reader->arena;
    const char *name = atl_json_trimmed(node, "name", arena);
    const char *format = atl_json_trimmed(node, "fstype", arena);
    const char *label = atl_json_trimmed(node, "label", arena);
    if (name == NULL || (is_top && format == NULL) || disk->n_contents > TEXTS_MAX)
        return;
    const char *text = atl_arena_format(arena, "%s: %s%s, %" PRId64 " MiB", name, format ?: "no file system",
                                        label != NULL ? atl_arena_format(arena, " '%s'", label) : "",
                                        atl_json_number(node, "size") / (1 << 20));
    pb_disk_disk_add_contents(disk, arena, NULL, disk->n_contents < TEXTS_MAX ? text : "and more");
}

static void add_layer_user(const struct reader *reader, Atoll__Disk__V1__Disk *disk, struct json_object *node)
{
    const char *type = atl_json_trimmed(node, "type", reader->arena);
    const char *name = atl_json_trimmed(node, "name", reader->arena);
    if (type != NULL && name != NULL && !is_equal(type, "part") && !is_equal(type, "lvm"))
        add_user(reader, disk,
                 atl_arena_format(reader->arena, "the %s device %s lies on it",
                                  is_equal(type, "mpath") ? "multipath" : type, name));
}

/* Visits the device and all devices on top of it. */
static void add_layers(const struct reader *reader, Atoll__Disk__V1__Disk *disk, struct json_object *top)
{
    struct {
        struct json_object *node;
        size_t next;
    } path[LAYERS_MAX] = {{top, 0}};
    add_own_users(reader, disk, top);
    add_content(reader, disk, top, true);
    for (size_t depth = 1; depth > 0;) {
        struct json_object *child = atl_json_item(path[depth - 1].node, "children", path[depth - 1].next++);
        if (child == NULL || depth == LAYERS_MAX) {
            depth--;
            continue;
        }
        add_layer_user(reader, disk, child);
        add_own_users(reader, disk, child);
        add_content(reader, disk, child, false);
        path[depth].node = child;
        path[depth++].next = 0;
    }
}

/* Some partitions hold data without a signature. */
static const char *judge_use(const struct reader *reader, const Atoll__Disk__V1__Disk *disk,
                             struct json_object *node)
{
    static const char *const special[] = {"BIOS boot",          "EFI",      "Solaris reserved",
                                          "Microsoft reserved", "Extended", "W95 Ext",
                                          "Linux extended",     "Ceph",     NULL};
    const char *format = atl_json_trimmed(node, "fstype", reader->arena);
    const char *kind = atl_json_trimmed(node, "parttypename", reader->arena);
    struct json_object *first = atl_json_item(node, "children", 0);
    if (is_equal(format, "zfs_member") ||
        (is_equal(atl_json_trimmed(first, "fstype", reader->arena), "zfs_member") &&
         atl_json_item(node, "children", 2) == NULL))
        return "ZFS";
    if (format != NULL)
        return is_equal(format, "LVM2_member") ? "LVM" : format;
    if (first != NULL)
        return is_equal(atl_json_trimmed(first, "type", reader->arena), "part") ? "partitions"
                                                                                : "Device Mapper";
    if (kind != NULL && begins_with_any(kind, special))
        return kind;
    return disk->n_users > 0 ? "in use" : NULL;
}

/* `whole` is the disk of a partition, and otherwise NULL. */
static Atoll__Disk__V1__Disk *add_device(struct reader *reader, struct json_object *node,
                                         struct json_object *whole)
{
    auto disk = pb_disk_disk_new(reader->arena);
    disk->devpath = atl_json_trimmed(node, "kname", reader->arena);
    disk->by_id_link = find_label(&reader->facts->links, disk->devpath);
    pb_disk_disk_set_size(disk, (uint64_t)atl_json_number(node, "size"));
    pb_disk_disk_set_gpt(disk, is_equal(atl_json_trimmed(node, "pttype", reader->arena), "gpt"));
    pb_disk_disk_set_mounted(disk, false);
    pb_disk_disk_set_osdid(disk, -1);
    if (whole != NULL)
        add_own_users(reader, disk, whole);
    add_layers(reader, disk, node);
    if (atl_json_number(node, "ro") != 0)
        add_user(reader, disk, "it is read-only");
    pb_disk_disk_set_used(disk, judge_use(reader, disk, node));
    pb_disk_disk_list_add_entry(reader->disks, reader->arena, &reader->capacity, disk);
    return disk;
}

static void describe_hardware(const struct reader *reader, Atoll__Disk__V1__Disk *disk,
                              struct json_object *node)
{
    static const char *const keys[] = {"model", "serial", "vendor", "wwn"};
    char **fields[] = {&disk->model, &disk->serial, &disk->vendor, &disk->wwn};
    const char *transport = atl_json_trimmed(node, "tran", reader->arena);
    for (size_t i = 0; i < ATL_COUNT(keys); i++) {
        char *text = atl_json_trimmed(node, keys[i], reader->arena);
        *fields[i] = text ?: atl_arena_strdup(reader->arena, "unknown");
    }
    if (is_equal(transport, "usb") || is_equal(transport, "nvme"))
        pb_disk_disk_set_type(disk, transport);
    else
        pb_disk_disk_set_type(disk, atl_json_number(node, "rota") != 0 ? "hdd" : "ssd");
    pb_disk_disk_set_health(disk, "UNKNOWN");
}

/* zvols, RBD images and loop devices are the volumes of guests, and other nodes may use an iSCSI LUN. */
static bool is_disk(const struct reader *reader, struct json_object *node)
{
    static const char *const names[] = {"/dev/sd",   "/dev/hd",     "/dev/vd",    "/dev/xvd", "/dev/nvme",
                                        "/dev/pmem", "/dev/mmcblk", "/dev/cciss", NULL};
    const char *device = atl_json_trimmed(node, "kname", reader->arena);
    if (device == NULL || atl_json_number(node, "size") <= 0 || strstr(device, "boot") != NULL ||
        is_equal(atl_json_trimmed(node, "tran", reader->arena), "iscsi"))
        return false;
    return begins_with_any(device, names) || find_label(&reader->facts->trial_disks, device) != NULL;
}

static void add_disk(struct reader *reader, struct json_object *node)
{
    Atoll__Disk__V1__Disk *disk = add_device(reader, node, NULL);
    struct json_object *child = NULL;
    bool has_layers = atl_json_get(node, "fstype") != NULL && !is_equal(disk->used, "ZFS");
    describe_hardware(reader, disk, node);
    for (size_t i = 0; (child = atl_json_item(node, "children", i)) != NULL; i++)
        has_layers = has_layers || !is_equal(atl_json_trimmed(child, "type", reader->arena), "part");
    for (size_t i = 0; (child = atl_json_item(node, "children", i)) != NULL; i++) {
        if (!is_equal(atl_json_trimmed(child, "type", reader->arena), "part") ||
            atl_json_trimmed(child, "kname", reader->arena) == NULL)
            continue;
        Atoll__Disk__V1__Disk *part = add_device(reader, child, node);
        part->parent = disk->devpath;
        pb_disk_disk_set_type(part, "partition");
        if (!has_layers)
            continue;
        add_user(reader, part,
                 "its whole disk is in use"); /* the partition belongs to what lies on the disk */
        pb_disk_disk_set_used(part, part->used ?: "in use");
    }
}

enum atl_code worker_disks_read(const struct worker_disk_facts *facts, struct atl_arena *arena,
                                Atoll__Disk__V1__DiskList *ret_disks, struct atl_error *err)
{
    ATL_JSON_AT_EXIT struct json_object *root = json_tokener_parse(facts->lsblk);
    struct reader reader = {.facts = facts, .arena = arena, .disks = ret_disks};
    struct json_object *node = NULL;
    *ret_disks = pb_disk_disk_list();
    if (atl_json_get(root, "blockdevices") == NULL)
        return atl_fail(err, ATL_E_IO, NULL, "cannot read the report of lsblk");
    for (size_t i = 0; (node = atl_json_item(root, "blockdevices", i)) != NULL; i++)
        if (is_disk(&reader, node))
            add_disk(&reader, node);
    return ATL_OK;
}

void worker_disk_add_probe(Atoll__Disk__V1__Disk *disk, char *report, struct atl_arena *arena)
{
    const char *format = NULL;
    const char *label = "";
    while (report != NULL) {
        char *value = strsep(&report, "\n");
        const char *key = strsep(&value, "=");
        disk->gpt = disk->gpt || (is_equal(key, "PTTYPE") && is_equal(value, "gpt"));
        format = is_equal(key, "TYPE") ? value : format;
        if (is_equal(key, "LABEL") && value != NULL)
            label = atl_arena_format(arena, " '%s'", value);
    }
    if (format == NULL || disk->n_contents > 0)
        return;
    pb_disk_disk_set_used(disk, is_equal(format, "LVM2_member") ? "LVM" : format);
    pb_disk_disk_add_contents(
        disk, arena, NULL,
        atl_arena_format(arena, "%s: %s%s, %" PRIu64 " MiB", disk->devpath, format, label, disk->size >> 20));
}

void worker_disks_share_probes(const Atoll__Disk__V1__DiskList *disks)
{
    for (size_t i = 0; i < disks->n_entry; i++) {
        const Atoll__Disk__V1__Disk *part = disks->entry[i];
        Atoll__Disk__V1__Disk *whole = part->n_contents > 0 ? worker_disks_find(disks, part->parent) : NULL;
        for (size_t k = 0; whole != NULL && k < whole->n_contents; k++)
            if (strncmp(whole->contents[k], part->contents[0], strcspn(part->contents[0], ":") + 1) == 0)
                whole->contents[k] = part->contents[0];
    }
}

Atoll__Disk__V1__Disk *worker_disks_find(const Atoll__Disk__V1__DiskList *disks, const char *device)
{
    for (size_t i = 0; i < disks->n_entry; i++)
        if (is_equal(disks->entry[i]->devpath, device))
            return disks->entry[i];
    return NULL;
}

bool worker_disk_covers(const Atoll__Disk__V1__Disk *disk, const Atoll__Disk__V1__Disk *device)
{
    return device != NULL &&
           (is_equal(disk->devpath, device->devpath) || is_equal(disk->devpath, device->parent));
}

char *worker_disk_path(const Atoll__Disk__V1__Disk *disk)
{
    return disk->by_id_link ?: disk->devpath;
}

enum atl_code worker_disk_check(const Atoll__Disk__V1__Disk *disk, bool needs_empty, struct atl_error *err)
{
    const struct atl_error in_use = {
        .code = ATL_E_CONFLICT, .reason = disk->n_osdid_list > 0 ? ATL_REASON_DISK_IS_OSD : ATL_REASON_NONE};
    if (disk->n_users > 0)
        return atl_fail_from(err, &in_use, "device '%s' is already in use: %s", worker_disk_path(disk),
                             disk->users[0]);
    if (needs_empty && disk->used != NULL)
        return atl_fail(err, ATL_E_CONFLICT, NULL, "device '%s' is not empty (%s); wipe it first",
                        worker_disk_path(disk), disk->n_contents > 0 ? disk->contents[0] : disk->used);
    return ATL_OK;
}
