/* Applies an update request to a VM configuration. */
#include "core/vm/update.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/qemu/v1/qemu.msg.h"
#include "core/guest/traits.h"
#include "core/vm/cloudinit.h"
#include "core/vm/domxml.h"
#include "core/vm/drive_move.h"
#include "core/vm/request.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/storage/volid.h"

const char *compute_hot_to_text(enum compute_hot_kind kind)
{
    static const char *const names[COMPUTE_HOT_KINDS] = {
        "add disk",           "remove disk",       "change medium",     "add net",
        "remove net",         "change net",        "change CPU limits", "add USB device",
        "remove USB device",  "change processors", "change memory",     "regenerate the drive",
        "change disk limits", "change the tablet"};
    atl_assert(kind < COMPUTE_HOT_KINDS);
    return names[kind];
}

static bool is_slot_of(const char *name, const char *base)
{
    size_t length = strlen(base);
    return strncmp(name, base, length) == 0 && isdigit((unsigned char)name[length]);
}

static bool has_trait(const char *name, unsigned int traits)
{
    return compute_setting_has(&atl_msg_qemu_v1_Config, name, traits);
}

/* The next name of a list "a,b;c", or NULL at its end. */
static const char *next_name(const char **at, struct atl_arena *arena)
{
    const char *name = *at + strspn(*at, ",; ");
    size_t length = strcspn(name, ",; ");
    *at = name + length;
    return length > 0 ? atl_arena_strndup(arena, name, length) : NULL;
}

struct update {
    uint32_t vmid;
    struct compute_file *file;
    const struct compute_change *change;
    struct compute_update_plan *plan;
    Atoll__Qemu__V1__Config *main;
    Atoll__Qemu__V1__Config *pending;
    const char *unused; /* the names of the unused volumes before the change */
};

static void plan_hot(struct update *update, enum compute_hot_kind kind, const char *name)
{
    struct compute_update_plan *plan = update->plan;
    for (size_t i = 0; i < plan->hot_count; i++)
        if (plan->hot[i].kind == kind && kind == COMPUTE_HOT_CPU_LIMITS)
            return;
    atl_assert(plan->hot_count < COMPUTE_HOT_MAX);
    plan->hot[plan->hot_count].kind = kind;
    plan->hot[plan->hot_count].name = atl_arena_strdup(update->file->arena, name);
    plan->hot_count++;
}

static void plan_free(struct update *update, const char *volid)
{
    struct compute_update_plan *plan = update->plan;
    ATL_APPEND(update->file->arena, plan->freed, plan->freed_count, &plan->freed_capacity,
               atl_arena_strdup(update->file->arena, volid));
}

/* --- volumes that lose their drive ------------------------------------------------------------------------
 */

/* Like compute_drive_find(), but it also finds efidisk0 and tpmstate0. */
static const Atoll__Qemu__V1__Drive *find_disk(const struct update *update,
                                               const Atoll__Qemu__V1__Config *config, const char *name)
{
    if (strcmp(name, "efidisk0") != 0 && strcmp(name, "tpmstate0") != 0)
        return compute_drive_find(config, name);
    size_t count = 0;
    const struct compute_drive *drives = compute_drives_and_state(config, update->file->arena, &count);
    for (size_t i = 0; i < count; i++)
        if (strcmp(drives[i].name, name) == 0)
            return drives[i].drive;
    return NULL;
}

static bool unused_holds(const Atoll__Qemu__V1__Config *config, const char *volid)
{
    for (size_t i = 0; i < config->n_unused; i++) {
        const Atoll__Qemu__V1__Unused *unused = config->unused[i]->value;
        if (unused != NULL && unused->file != NULL && strcmp(unused->file, volid) == 0)
            return true;
    }
    return false;
}

void compute_unused_add(Atoll__Qemu__V1__Config *config, const char *volid, struct atl_arena *arena)
{
    if (unused_holds(config, volid))
        return;
    for (unsigned int index = 0; index < 256; index++) {
        char name[16];
        (void)snprintf(name, sizeof name, "unused%u", index);
        if (compute_setting_given(config, name))
            continue;
        /* The text came out of a configuration, so it can be read back. */
        (void)compute_setting_set(config, name, volid, arena, NULL);
        return;
    }
}

static bool other_drive_holds(const Atoll__Qemu__V1__Config *config, const char *volid,
                              struct atl_arena *arena)
{
    size_t count = 0;
    const struct compute_drive *drives = compute_drives_and_state(config, arena, &count);
    for (size_t i = 0; i < count; i++)
        if (drives[i].drive->file != NULL && atl_volid_same(drives[i].drive->file, volid))
            return true;
    return false;
}

/* Called when a drive has lost this volume. ISO images and the disks of other guests are only detached. */
static void release_volume(struct update *update, const Atoll__Qemu__V1__Drive *old, bool force)
{
    if (old->file == NULL || atl_volid_owner(old->file) != update->vmid)
        return;
    if (other_drive_holds(update->main, old->file, update->file->arena) ||
        other_drive_holds(update->pending, old->file, update->file->arena))
        return;
    if (compute_drive_is_cloudinit(old) || (force && !compute_drive_is_cdrom(old)))
        plan_free(update, old->file);
    else
        compute_unused_add(update->main, old->file, update->file->arena);
}

/* A volume stays while any part of the file names it: another drive, a pending drive, a snapshot. */
static void keep_named_volumes(const struct compute_file *file, struct compute_update_plan *plan)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    size_t count = 0;
    if (plan->freed_count > 0)
        compute_file_write(file, &text);
    for (size_t i = 0; i < plan->freed_count; i++)
        if (!atl_volid_named(text.data, text.length, plan->freed[i]))
            plan->freed[count++] = plan->freed[i];
    plan->freed_count = count;
}

static void remove_from_unused(Atoll__Qemu__V1__Config *config, const char *volid)
{
    for (size_t i = 0; i < config->n_unused; i++) {
        const Atoll__Qemu__V1__Unused *unused = config->unused[i]->value;
        if (unused == NULL || unused->file == NULL || strcmp(unused->file, volid) != 0)
            continue;
        char name[24];
        (void)snprintf(name, sizeof name, "unused%" PRIu32, config->unused[i]->index);
        compute_setting_clear(config, name);
        return;
    }
}

/* --- taking effect ----------------------------------------------------------------------------------------
 */

static void set_current(struct update *update, const char *name, const char *value)
{
    const Atoll__Qemu__V1__Drive *old = find_disk(update, update->main, name);
    Atoll__Qemu__V1__Drive copy;
    if (old != NULL)
        copy = *old;
    enum atl_code code = compute_setting_set(update->main, name, value, update->file->arena, NULL);
    atl_assert(code == ATL_OK); /* the value was written by the codec itself */
    const Atoll__Qemu__V1__Drive *now = find_disk(update, update->main, name);
    if (now != NULL && now->file != NULL)
        remove_from_unused(update->main, now->file);
    if (old != NULL)
        release_volume(update, &copy, false);
}

/* A deleted device leaves the boot order. */
static void remove_from_boot_order(Atoll__Qemu__V1__Config *config, const char *name, struct atl_arena *arena)
{
    if (config->boot == NULL || config->boot->order == NULL || !compute_list_has(config->boot->order, name))
        return;
    auto boot = pb_qemu_boot_new(arena); /* copies share the old one */
    boot->order = atl_arena_strdup(arena, compute_list_remove(config->boot->order, name, arena));
    for (char *comma = strchr(boot->order, ','); comma != NULL; comma = strchr(comma, ','))
        *comma = ';';
    config->boot = boot->order[0] != '\0' ? boot : NULL;
}

static void remove_current(struct update *update, const char *name, bool force)
{
    const Atoll__Qemu__V1__Drive *old = find_disk(update, update->main, name);
    Atoll__Qemu__V1__Drive copy;
    if (old != NULL)
        copy = *old;
    if (is_slot_of(name, "unused")) {
        const char *volid = compute_setting_get(update->main, name, update->file->arena);
        if (volid != NULL)
            plan_free(update, volid);
    }
    compute_setting_clear(update->main, name);
    remove_from_boot_order(update->main, name, update->file->arena);
    remove_from_boot_order(update->pending, name, update->file->arena);
    if (old != NULL)
        release_volume(update, &copy, force);
}

static void remove_pending(struct update *update, const char *name, bool force)
{
    const Atoll__Qemu__V1__Drive *old = find_disk(update, update->pending, name);
    compute_setting_clear(update->pending, name);
    update->file->pending_delete =
        compute_list_remove(update->file->pending_delete, name, update->file->arena);
    if (old != NULL)
        release_volume(update, old, force);
}

/* A pending move is dropped whole, unless `kept` still moves the volume or replaces it in its old drive. */
static void drop_pending(struct update *update, const char *name, const Atoll__Qemu__V1__Drive *kept)
{
    struct compute_drive_move move;
    if (compute_drive_move_find(update->file, name, &move) && !compute_drive_move_survives(&move, name, kept))
        compute_drive_move_undo(update->file, &move);
    remove_pending(update, name, false);
}

static void revert_pending(struct update *update, const char *name)
{
    drop_pending(update, name, NULL);
}

static void set_pending(struct update *update, const struct compute_setting *setting)
{
    enum atl_code code =
        compute_setting_set(update->pending, setting->name, setting->value, update->file->arena, NULL);
    atl_assert(code == ATL_OK);
    const Atoll__Qemu__V1__Drive *drive = find_disk(update, update->pending, setting->name);
    if (drive != NULL && drive->file != NULL)
        remove_from_unused(update->main, drive->file);
}

static bool same_text(const char *a, const char *b)
{
    return (a == NULL && b == NULL) || (a != NULL && b != NULL && strcmp(a, b) == 0);
}

static bool can_hotplug_drive(const Atoll__Qemu__V1__Config *config, const char *name)
{
    enum compute_bus bus = COMPUTE_IDE;
    uint32_t index = 0;
    if (!compute_drive_name(name, &bus, &index) || !compute_hotplug_has(config, "disk"))
        return false;
    return bus == COMPUTE_VIRTIO || (bus == COMPUTE_SCSI && config->scsihw != NULL &&
                                     compute_list_has("virtio-scsi-pci,virtio-scsi-single", config->scsihw));
}

static const Atoll__Qemu__V1__Usb *find_usb(const Atoll__Qemu__V1__Config *config, const char *name)
{
    unsigned long index = strtoul(name + 3, NULL, 10);
    for (size_t i = 0; i < config->n_usb; i++)
        if (config->usb[i]->index == index)
            return config->usb[i]->value;
    return NULL;
}

static bool can_hotplug(const Atoll__Qemu__V1__Config *config, const char *name)
{
    if (is_slot_of(name, "usb"))
        return compute_hotplug_has(config, "usb") && !compute_usb_is_spice(find_usb(config, name));
    return is_slot_of(name, "net") ? compute_hotplug_has(config, "network") : can_hotplug_drive(config, name);
}

const char *compute_unplugging(const struct compute_file *file)
{
    const char *names = "";
    const char *at = file->pending_delete;
    for (const char *name = NULL; (name = next_name(&at, file->arena)) != NULL;)
        if (can_hotplug(file->main->config, name))
            names = compute_list_add(names, name, file->arena);
    return names;
}

const char *compute_released(const char *names, const struct atl_xml *domain, struct atl_arena *arena)
{
    const char *released = "";
    for (const char *name = NULL; (name = next_name(&names, arena)) != NULL;)
        if (!compute_domain_has(domain, name))
            released = compute_list_add(released, name, arena);
    return released;
}

/* The running guest lacks the device, even if the configuration has it: the guest released it late. */
static bool is_missing(const struct update *update, const char *name)
{
    const struct atl_xml *domain = update->change->domain;
    return domain != NULL && can_hotplug(update->main, name) && !compute_domain_has(domain, name);
}

/* Rewrites the value of a drive without the parts that a running guest can take. */
typedef const char *strip_fn(const char *value, struct atl_arena *arena);

static const char *strip_limits(const char *value, struct atl_arena *arena)
{
    const char *kept = "";
    char *rest = atl_arena_strdup(arena, value);
    for (const char *item; (item = strsep(&rest, ",")) != NULL;) {
        const size_t key = strcspn(item, "=:");
        bool is_limit = item[key] == '=' && (atl_text_begins(item, "bps") || atl_text_begins(item, "mbps") ||
                                             atl_text_begins(item, "iops"));
        if (!is_limit)
            kept = atl_arena_format(arena, "%s%s%s", kept, kept[0] != '\0' ? "," : "", item);
    }
    return kept;
}

/* The codec writes the file first. */
static const char *strip_medium(const char *value, struct atl_arena *arena)
{
    return atl_arena_format(arena, "none%s%s", strchrnul(value, ','),
                            strstr(value, ",media=") != NULL ? "" : ",media=cdrom");
}

/* Returns a copy of the running configuration in which the drive has the stripped value of `from`. */
static Atoll__Qemu__V1__Config *with_stripped(const struct update *update, const char *name,
                                              const Atoll__Qemu__V1__Config *from, strip_fn *strip)
{
    struct atl_arena *arena = update->file->arena;
    auto copy = pb_qemu_config_new(arena);
    const char *value = strip(compute_setting_get(from, name, arena), arena);
    atl_message_merge(&atl_msg_qemu_v1_Config, &copy->base, &update->main->base, arena);
    compute_setting_clear(copy, name);
    return compute_setting_set(copy, name, value, arena, NULL) == ATL_OK ? copy : NULL;
}

static bool keeps_other_parts(const struct update *update, const char *name, strip_fn *strip)
{
    const Atoll__Qemu__V1__Config *before = with_stripped(update, name, update->main, strip);
    const Atoll__Qemu__V1__Config *after = with_stripped(update, name, update->change->set, strip);
    return before != NULL && after != NULL && compute_domain_same(before, after, update->change->domain);
}

/* The tablet needs a USB controller, which cannot be plugged in. */
static bool hot_tablet(const struct update *update, enum compute_hot_kind *ret_kind)
{
    const struct atl_xml *domain = update->change->domain;
    *ret_kind = COMPUTE_HOT_TABLET;
    return compute_hotplug_has(update->main, "usb") &&
           !atl_xml_has(compute_domain_controller(domain, "usb", 0), "model", "none");
}

/* Decides whether and how a drive change can be applied to the running guest. */
static bool hot_drive(const struct update *update, const char *name, const Atoll__Qemu__V1__Drive *now,
                      enum compute_hot_kind *ret_kind)
{
    const Atoll__Qemu__V1__Drive *old =
        is_missing(update, name) ? NULL : compute_drive_find(update->main, name);
    if (old != NULL && now != NULL && compute_drive_is_cdrom(old) && compute_drive_is_cdrom(now)) {
        *ret_kind = COMPUTE_HOT_MEDIUM;
        return keeps_other_parts(update, name, strip_medium);
    }
    *ret_kind = COMPUTE_HOT_DISK_LIMITS;
    if (old != NULL && now != NULL)
        return keeps_other_parts(update, name, strip_limits);
    if (!can_hotplug_drive(update->main, name))
        return false;
    *ret_kind = now != NULL ? COMPUTE_HOT_DISK_ADD : COMPUTE_HOT_DISK_REMOVE;
    return true;
}

static const Atoll__Qemu__V1__Net *find_net(const Atoll__Qemu__V1__Config *config, const char *name)
{
    unsigned long index = strtoul(name + 3, NULL, 10);
    for (size_t i = 0; i < config->n_net; i++)
        if (config->net[i]->index == index)
            return config->net[i]->value;
    return NULL;
}

static bool hot_net(const struct update *update, const char *name, const Atoll__Qemu__V1__Net *now,
                    enum compute_hot_kind *ret_kind)
{
    const Atoll__Qemu__V1__Net *old = is_missing(update, name) ? NULL : find_net(update->main, name);
    if (!compute_hotplug_has(update->main, "network"))
        return false;
    if (now == NULL || old == NULL) {
        *ret_kind = now != NULL ? COMPUTE_HOT_NET_ADD : COMPUTE_HOT_NET_REMOVE;
        return now == NULL || !now->host_tunnel; /* libvirt passes that property only at the start */
    }
    bool device = same_text(old->model, now->model) && same_text(old->macaddr, now->macaddr) &&
                  (old->mtu == now->mtu || now->bridge != NULL) && old->queues == now->queues &&
                  old->host_tunnel == now->host_tunnel && (!now->host_tunnel || old->mtu == now->mtu);
    *ret_kind = COMPUTE_HOT_NET_CHANGE;
    return device && (old->bridge != NULL) == (now->bridge != NULL);
}

/* A new device needs its controller, which cannot be plugged in. */
static bool hot_usb(const struct update *update, const char *name, const Atoll__Qemu__V1__Usb *now,
                    enum compute_hot_kind *ret_kind)
{
    const struct atl_xml *domain = update->change->domain;
    bool present = !is_missing(update, name) && find_usb(update->main, name) != NULL;
    bool has_controller =
        domain == NULL || now == NULL || compute_domain_takes_usb(domain, update->main, now);
    *ret_kind = now != NULL ? COMPUTE_HOT_USB_ADD : COMPUTE_HOT_USB_REMOVE;
    return can_hotplug(update->main, name) &&
           (now == NULL || (!present && has_controller && !compute_usb_is_spice(now)));
}

/*
 * Decides whether and how a change can be applied to the running guest. `set` is the configuration with the
 * new value, or NULL if the setting is deleted.
 */
static bool hot_kind(const struct update *update, const char *name, const Atoll__Qemu__V1__Config *set,
                     enum compute_hot_kind *ret_kind)
{
    enum compute_bus bus = COMPUTE_IDE;
    uint32_t index = 0;
    if (update->change->cold != NULL && compute_list_has(update->change->cold, name))
        return false;
    *ret_kind = COMPUTE_HOT_CPU_LIMITS;
    if (!has_trait(name, ATL_S_BY_HOTPLUG))
        return has_trait(name, ATL_S_AS_LIMIT);

    if (compute_drive_name(name, &bus, &index))
        return hot_drive(update, name, set != NULL ? compute_drive_find(set, name) : NULL, ret_kind);
    if (is_slot_of(name, "net"))
        return hot_net(update, name, set != NULL ? find_net(set, name) : NULL, ret_kind);
    if (is_slot_of(name, "usb"))
        return hot_usb(update, name, set != NULL ? find_usb(set, name) : NULL, ret_kind);
    if (strcmp(name, "tablet") == 0)
        return hot_tablet(update, ret_kind);
    *ret_kind = COMPUTE_HOT_VCPUS;
    if (strcmp(name, "vcpus") == 0)
        return compute_hotplug_has(update->main, "cpu") &&
               (set == NULL || set->vcpus <= compute_vcpus_max(update->main));
    *ret_kind = COMPUTE_HOT_MEMORY;
    return strcmp(name, "memory") == 0 && compute_can_hotplug_memory(update->main);
}

/* Would the running guest differ with this value (NULL: without the setting)? It does not for another
 * spelling, a default that is written out, or an option that QEMU never sees. */
static bool affects_guest(const struct update *update, const char *name, const char *value)
{
    if (!update->change->running || has_trait(name, ATL_S_AT_ONCE))
        return false;
    if (is_missing(update, name))
        return value != NULL;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    if (has_trait(name, ATL_S_NAMES_HOST_OBJECT)) {
        const char *current = compute_setting_get(update->main, name, &arena);
        return current == NULL || value == NULL ||
               !atl_setting_same(&atl_msg_qemu_v1_Config, name, current, value);
    }
    auto trial = pb_qemu_config();
    atl_message_merge(&atl_msg_qemu_v1_Config, &trial.base, &update->main->base, &arena);
    compute_setting_clear(&trial, name);
    if (value != NULL && compute_setting_set(&trial, name, value, &arena, NULL) != ATL_OK)
        return true;
    return !compute_domain_same(update->main, &trial, update->change->domain);
}

/* The running controller ignores some options of a disk that is deferred together with a new controller. */
static bool waits_for_controller(const struct update *update, const struct compute_setting *setting)
{
    const struct compute_change *change = update->change;
    return change->running && is_slot_of(setting->name, "scsi") &&
           compute_list_has(change->cold ?: "", setting->name) && compute_list_has(change->cold, "scsihw") &&
           !same_text(setting->value, compute_setting_get(update->main, setting->name, update->file->arena));
}

static void apply_setting(struct update *update, const struct compute_setting *setting)
{
    enum compute_hot_kind kind = COMPUTE_HOT_KINDS;
    if (is_slot_of(setting->name, "unused"))
        return; /* compute_request_check() lets only the stored value pass */
    const Atoll__Qemu__V1__Config *set = update->change->set;
    drop_pending(update, setting->name, set != NULL ? compute_drive_find(set, setting->name) : NULL);
    if (affects_guest(update, setting->name, setting->value) || waits_for_controller(update, setting)) {
        if (!hot_kind(update, setting->name, set, &kind)) {
            set_pending(update, setting);
            return;
        }
        plan_hot(update, kind, setting->name);
    }
    set_current(update, setting->name, setting->value);
}

static void remove_setting(struct update *update, const char *name)
{
    enum compute_hot_kind kind = COMPUTE_HOT_KINDS;
    if (is_slot_of(name, "unused") && !compute_list_has(update->unused, name))
        return; /* this change may have assigned the slot to a newly detached disk */
    update->unused = compute_list_remove(update->unused, name, update->file->arena);
    remove_pending(update, name, update->change->force);
    if (compute_setting_given(update->main, name) && affects_guest(update, name, NULL)) {
        if (!hot_kind(update, name, NULL, &kind)) {
            update->file->pending_delete =
                compute_list_add(update->file->pending_delete, name, update->file->arena);
            return;
        }
        plan_hot(update, kind, name);
    }
    remove_current(update, name, update->change->force);
}

/* Completes the pending deletion of these settings. */
static void finish_deletions(struct update *update, const char *names)
{
    struct compute_file *file = update->file;
    for (const char *name = NULL; (name = next_name(&names, file->arena)) != NULL;) {
        file->pending_delete = compute_list_remove(file->pending_delete, name, file->arena);
        remove_current(update, name, false);
    }
}

static bool shrinks_memory(const struct compute_file *file)
{
    return compute_can_hotplug_memory(file->main->config) &&
           compute_memory_mib(compute_config_next(file, file->arena)) <
               compute_memory_mib(file->main->config);
}

static bool shrinks_vcpus(const struct compute_file *file)
{
    const Atoll__Qemu__V1__Config *pending = file->pending->config;
    return compute_hotplug_has(file->main->config, "cpu") && pending->has_vcpus &&
           pending->vcpus < compute_vcpus_now(file->main->config);
}

/* These two return the amount that the domain has left, or 0 if it has released nothing. */
static uint64_t shrunk_memory_mib(const struct compute_file *file, const struct atl_xml *domain)
{
    uint64_t mib = compute_domain_memory_mib(domain);
    return shrinks_memory(file) && mib < compute_memory_mib(file->main->config) ? mib : 0;
}

static uint64_t shrunk_vcpus(const struct compute_file *file, const struct atl_xml *domain)
{
    uint64_t count = compute_domain_vcpus(domain);
    return shrinks_vcpus(file) && count < compute_vcpus_now(file->main->config) ? count : 0;
}

bool compute_is_shrinking(const struct compute_file *file)
{
    return shrinks_memory(file) || shrinks_vcpus(file);
}

bool compute_has_shrunk(const struct compute_file *file, const struct atl_xml *domain)
{
    return shrunk_memory_mib(file, domain) > 0 || shrunk_vcpus(file, domain) > 0;
}

/* Records what the guest has released. Only the agent's empty change asks the guest for the rest. */
static void follow_domain(struct update *update, const char *name, uint64_t amount)
{
    struct atl_arena *arena = update->file->arena;
    const struct compute_change *change = update->change;
    if (amount == 0 || compute_setting_set(update->main, name, atl_arena_format(arena, "%" PRIu64, amount),
                                           arena, NULL) != ATL_OK)
        return;
    const struct compute_setting wanted = {name, compute_setting_get(update->pending, name, arena)};
    size_t count = 0;
    if (change->set != NULL)
        (void)compute_settings(change->set, arena, &count);
    bool is_empty = count == 0 && change->remove == NULL && change->revert == NULL;
    if (wanted.value != NULL && (is_empty || !affects_guest(update, name, wanted.value)))
        apply_setting(update, &wanted);
}

static void finish_shrinking(struct update *update)
{
    follow_domain(update, "memory", shrunk_memory_mib(update->file, update->change->domain));
    follow_domain(update, "vcpus", shrunk_vcpus(update->file, update->change->domain));
}

void compute_pending_apply(struct compute_file *file, uint32_t vmid, struct compute_update_plan *plan)
{
    struct update update = {.vmid = vmid,
                            .file = file,
                            .plan = plan,
                            .main = file->main->config,
                            .pending = file->pending->config};
    finish_deletions(&update, file->pending_delete);
    size_t count = 0;
    const struct compute_setting *settings = compute_settings(file->pending->config, file->arena, &count);
    for (size_t i = 0; i < count; i++)
        set_current(&update, settings[i].name, settings[i].value);
    *file->pending->config = pb_qemu_config();
    file->pending_delete = "";
    keep_named_volumes(file, plan);
}

bool compute_pending_any(const struct compute_file *file)
{
    size_t count = 0;
    (void)compute_settings(file->pending->config, file->arena, &count);
    return count > 0 || file->pending_delete[0] != '\0';
}

/* --- the whole change -------------------------------------------------------------------------------------
 */

static enum atl_code check_name(const struct update *update, const char *field, const char *name,
                                struct atl_error *err)
{
    const struct atl_field *known = atl_message_field(&atl_msg_qemu_v1_Config, name);
    bool slot = known != NULL && (known->flags & ATL_F_NUMBERED) != 0;
    bool digit = isdigit((unsigned char)name[strlen(name) - 1]) != 0;
    if (known == NULL || (slot && !digit))
        return atl_fail(err, ATL_E_INVALID, field, ATL_CODED("unknown-option", "unknown option '%s'"), name);
    bool disk = find_disk(update, update->main, name) != NULL || is_slot_of(name, "unused") ||
                (update->change->force && find_disk(update, update->pending, name) != NULL);
    bool guarded = update->main->has_protection && update->main->protection;
    if (disk && guarded && strcmp(field, "delete") == 0)
        return atl_fail_for(err, ATL_REASON_GUEST_IS_PROTECTED, field,
                            ATL_CODED("disk-protected", "can't remove disk '%s' - protection mode enabled"),
                            name);
    return ATL_OK;
}

typedef void one_name_fn(struct update *update, const char *name);

static enum atl_code for_names(struct update *update, const char *field, const char *list, one_name_fn *fn,
                               struct atl_error *err)
{
    const char *at = list ?: "";
    for (const char *name = NULL; (name = next_name(&at, update->file->arena)) != NULL;) {
        if (strcmp(field, "delete") == 0 && strcmp(name, "lock") == 0) {
            if (update->change->lock != NULL)
                return atl_fail(err, ATL_E_INVALID, field,
                                "you can't use '-lock' and '-delete lock' at the same time");
            update->file->main->state->lock = NULL;
            continue;
        }
        ATL_TRY(check_name(update, field, name, err));
        if (strcmp(field, "delete") == 0 && update->change->set != NULL &&
            compute_setting_given(update->change->set, name))
            return atl_fail(err, ATL_E_INVALID, field,
                            "you can't use '-%s' and '-delete %s' at the same time", name, name);
        fn(update, name);
    }
    return ATL_OK;
}

static const char *unused_names(const Atoll__Qemu__V1__Config *config, struct atl_arena *arena)
{
    const char *names = "";
    for (size_t i = 0; i < config->n_unused; i++)
        names = compute_list_add(names, atl_arena_format(arena, "unused%" PRIu32, config->unused[i]->index),
                                 arena);
    return names;
}

static enum atl_code check_next(const struct compute_file *file, bool sets_boot, struct atl_errors *errors,
                                struct atl_error *err)
{
    Atoll__Qemu__V1__Config *next = compute_config_next(file, file->arena);
    const char *at = file->pending_delete;
    for (const char *name = NULL; (name = next_name(&at, file->arena)) != NULL;)
        remove_from_boot_order(next, name, file->arena);
    size_t before = errors->count;
    if (sets_boot)
        compute_config_check_boot(next, errors);
    if (errors->count > before)
        return atl_fail_as(err, ATL_E_ABSENT, "boot", errors->items[before].text,
                           errors->items[before].coding);
    const enum atl_code code = compute_config_check(next, errors);
    return code == ATL_OK ? code : atl_fail(err, code, NULL, "Parameter verification failed.");
}

/* Returns the boot order with the CD drives that the change adds, or NULL if the order stays. */
static const char *order_with_new_cds(const struct compute_file *file, const struct compute_change *change)
{
    const Atoll__Qemu__V1__Config *next = compute_config_next(file, file->arena);
    if (change->set == NULL || change->set->boot != NULL || next->boot == NULL || next->boot->order == NULL ||
        next->boot->order[0] == '\0')
        return NULL;
    const char *order = next->boot->order;
    size_t count = 0;
    const struct compute_drive *drives = compute_drives(change->set, file->arena, &count);
    for (size_t i = 0; i < count; i++)
        if (compute_drive_is_cdrom(drives[i].drive) && !compute_drive_is_cloudinit(drives[i].drive) &&
            !compute_setting_given(next, drives[i].name) && !compute_list_has(order, drives[i].name))
            order = atl_arena_format(file->arena, "%s;%s", order, drives[i].name);
    return order != next->boot->order ? atl_arena_format(file->arena, "order=%s", order) : NULL;
}

static void apply_settings(struct update *update, const Atoll__Qemu__V1__Config *set)
{
    size_t count = 0;
    const struct compute_setting *settings = compute_settings(set, update->file->arena, &count);
    const struct compute_setting boot = {"boot", order_with_new_cds(update->file, update->change)};
    for (size_t i = 0; i < count; i++)
        apply_setting(update, &settings[i]);
    if (boot.value != NULL)
        apply_setting(update, &boot);
    if (set->boot != NULL && set->boot->order != NULL && set->bootdisk == NULL)
        remove_setting(update, "bootdisk"); /* only the letters of the old form use it */
}

/* before: the result of compute_cloudinit_settings() before the change, or NULL if it does not matter. */
static void plan_cloudinit(struct update *update, const char *before)
{
    const struct compute_change *change = update->change;
    bool changed =
        before != NULL && strcmp(before, compute_cloudinit_settings(update->main, update->file->arena)) != 0;
    if ((change->regenerate || changed) &&
        (change->cold == NULL || !compute_list_has(change->cold, "cloudinit")) &&
        compute_cloudinit_drive(update->main, update->file->arena) != NULL)
        plan_hot(update, COMPUTE_HOT_CLOUDINIT, "cloudinit");
}

enum atl_code compute_update(struct compute_file *file, const struct compute_change *change,
                             struct compute_update_plan *plan, struct atl_errors *errors,
                             struct atl_error *err)
{
    atl_assert(errors != NULL);
    atl_assert(change->vmid != 0);
    *plan = (struct compute_update_plan){0};
    struct update update = {.vmid = change->vmid,
                            .unused = unused_names(file->main->config, file->arena),
                            .file = file,
                            .change = change,
                            .plan = plan,
                            .main = file->main->config,
                            .pending = file->pending->config};
    if (change->set != NULL)
        compute_request_check(change->set, update.main, change->vmid, errors);
    if (change->running && change->set != NULL && change->set->template_ && !update.main->template_)
        atl_errors_add(errors, "template",
                       ATL_CODED("template-stop-vm", "a running VM cannot become a template; stop it first"));
    if (errors->count > 0)
        return atl_fail(err, ATL_E_INVALID, NULL, "Parameter verification failed.");
    const char *cloudinit = change->running && compute_hotplug_has(update.main, "cloudinit")
                                ? compute_cloudinit_settings(update.main, file->arena)
                                : NULL;
    if (change->domain != NULL) {
        finish_deletions(&update, compute_released(compute_unplugging(file), change->domain, file->arena));
        finish_shrinking(&update);
    }
    enum atl_code code = for_names(&update, "revert", change->revert, revert_pending, err);
    if (!change->running && compute_pending_any(file))
        compute_pending_apply(file, change->vmid, plan);
    if (code == ATL_OK)
        code = for_names(&update, "delete", change->remove, remove_setting, err);
    if (code != ATL_OK)
        return code;
    if (change->set != NULL)
        apply_settings(&update, change->set);
    if (change->lock != NULL)
        file->main->state->lock = atl_arena_strdup(file->arena, change->lock);
    plan_cloudinit(&update, cloudinit);
    keep_named_volumes(file, plan);
    return check_next(file, change->set != NULL && change->set->boot != NULL, errors, err);
}
