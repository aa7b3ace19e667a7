/* Finds the settings that slow a VM; see advice.h. */
#include "core/vm/advice.h"

#include <string.h>

#include "atoll/qemu/v1/advice.msg.h"
#include "atoll/qemu/v1/qemu.msg.h"
#include "core/vm/domxml.h"
#include "pure/base/text.h"

constexpr int QUEUES_FROM_VCPUS = 4;
constexpr int ADVISED_QUEUES_MAX = 8;
constexpr int SCSI_DRIVES = 31;

struct advisor {
    Atoll__Qemu__V1__Config *config; /* a deep copy, which each advice changes */
    struct atl_arena *arena;
    Atoll__Qemu__V1__ListAdviceReply *list;
    size_t capacity;
    Atoll__Qemu__V1__Advice *advice; /* the newest */
    size_t set_capacity;
};

static void begin_advice(struct advisor *advisor, const char *id, const char *kind, const char *settings)
{
    advisor->advice = pb_qemu_advice_new(advisor->arena);
    advisor->set_capacity = 0;
    pb_qemu_advice_set_id(advisor->advice, id);
    pb_qemu_advice_set_kind(advisor->advice, kind);
    pb_qemu_advice_set_settings(advisor->advice, settings);
    pb_qemu_list_advice_reply_add_entry(advisor->list, advisor->arena, &advisor->capacity, advisor->advice);
}

static void explain_advice(const struct advisor *advisor, const char *why, const char *needs)
{
    pb_qemu_advice_set_text(advisor->advice,
                            atl_arena_format(advisor->arena, "%s: %s", advisor->advice->settings, why));
    pb_qemu_advice_set_needs(advisor->advice, needs);
}

/* Proposes the value that `from` now has in the copy for the setting `name`. */
static void propose(struct advisor *advisor, const char *name, const char *from)
{
    const char *value = compute_setting_get(advisor->config, from, advisor->arena);
    pb_qemu_advice_add_set(advisor->advice, advisor->arena, &advisor->set_capacity,
                           atl_arena_format(advisor->arena, "%s=%s", name, value));
}

/* --- the processor --- */

bool compute_has_old_processor(const Atoll__Qemu__V1__Config *config)
{
    const char *model = config->cpu != NULL ? config->cpu->cputype : NULL;
    return !compute_is_arm(config) && compute_list_has("kvm64,qemu64", model ?: "kvm64");
}

static void advise_processor(struct advisor *advisor, const char *cpu)
{
    Atoll__Qemu__V1__Config *config = advisor->config;
    if (!compute_has_old_processor(config) || atl_text_is(cpu, "kvm64"))
        return;
    begin_advice(advisor, "cpu", "old-processor", "cpu");
    explain_advice(advisor, "this model hides the newer instructions of the node, such as AES and AVX",
                   "nothing; Windows may ask for a new activation");
    config->cpu = config->cpu ?: pb_qemu_cpu_new(advisor->arena);
    pb_qemu_cpu_set_cputype(config->cpu, cpu);
    propose(advisor, "cpu", "cpu");
}

/* --- disks --- */

static bool is_data_disk(const struct compute_drive *item)
{
    return !compute_drive_is_cdrom(item->drive) && !compute_drive_is_cloudinit(item->drive) &&
           !compute_drive_is_content(item->drive);
}

static bool is_ata(const struct compute_drive *item)
{
    return item->bus == COMPUTE_IDE || item->bus == COMPUTE_SATA;
}

static bool is_emulated_disk(const Atoll__Qemu__V1__Config *config, const struct compute_drive *item)
{
    return is_ata(item) || (item->bus == COMPUTE_SCSI && !compute_scsi_is_virtio(config));
}

/* `iothread=0` is the user's choice. */
static bool declines_io_thread(const Atoll__Qemu__V1__Drive *drive)
{
    return drive->has_iothread && !drive->iothread;
}

/* Returns the first free SCSI drive from `*next` on, or NULL. */
static const char *take_scsi_drive(const struct advisor *advisor, uint32_t *next)
{
    while (*next < SCSI_DRIVES) {
        const char *name = atl_arena_format(advisor->arena, "scsi%" PRIu32, (*next)++);
        if (compute_drive_find(advisor->config, name) == NULL)
            return name;
    }
    return NULL;
}

static void rename_in_order(const char **order, size_t count, const char *old_name, const char *name)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(order[i], old_name) == 0)
            order[i] = name;
}

static void propose_boot_order(struct advisor *advisor, const char *const *order, size_t count)
{
    if (count == 0)
        return;
    const char *boot = atl_arena_format(advisor->arena, "boot=order=%s", order[0]);
    for (size_t i = 1; i < count; i++)
        boot = atl_arena_format(advisor->arena, "%s;%s", boot, order[i]);
    pb_qemu_advice_add_set(advisor->advice, advisor->arena, &advisor->set_capacity, boot);
}

/* Proposes the faster form of each slow disk. A disk that changes its bus keeps its place in the boot order.
 */
static void propose_disks(struct advisor *advisor, const struct compute_drive *drives, size_t count)
{
    const char *order[COMPUTE_BOOT_MAX];
    const size_t order_count = compute_boot_order(advisor->config, advisor->arena, order);
    const char *moved = "";
    uint32_t next = 0;
    bool needs_controller = false;
    for (const struct compute_drive *item = drives; item < drives + count; item++) {
        if (!compute_list_has(advisor->advice->settings, item->name))
            continue;
        const char *name = is_ata(item) ? take_scsi_drive(advisor, &next) : item->name;
        if (name == NULL)
            continue;
        pb_qemu_drive_set_iothread(item->drive, !declines_io_thread(item->drive));
        item->drive->model = NULL; /* only IDE and SATA have it */
        propose(advisor, name, item->name);
        needs_controller |= item->bus != COMPUTE_VIRTIO;
        if (is_ata(item))
            moved = compute_list_add(moved, item->name, advisor->arena);
        rename_in_order(order, order_count, item->name, name);
    }
    if (needs_controller && !compute_scsi_is_single(advisor->config)) {
        pb_qemu_config_set_scsihw(advisor->config, "virtio-scsi-single");
        propose(advisor, "scsihw", "scsihw");
    }
    if (moved[0] == '\0')
        return;
    pb_qemu_advice_set_delete(advisor->advice, moved);
    propose_boot_order(advisor, order, order_count);
}

/* One advice covers all disks, because they share the controller. Emulated disks come first. */
static void advise_disks(struct advisor *advisor)
{
    const Atoll__Qemu__V1__Config *config = advisor->config;
    size_t count = 0;
    const struct compute_drive *drives = compute_drives(config, advisor->arena, &count);
    const char *emulated = "";
    const char *threadless = "";
    if (compute_list_has("w2k,wxp", config->ostype ?: "other")) /* they have no driver for VirtIO SCSI */
        return;
    for (const struct compute_drive *item = drives; item < drives + count; item++) {
        if (!is_data_disk(item))
            continue;
        if (is_emulated_disk(config, item))
            emulated = compute_list_add(emulated, item->name, advisor->arena);
        else if (!compute_drive_wants_iothread(config, item) && !declines_io_thread(item->drive))
            threadless = compute_list_add(threadless, item->name, advisor->arena);
    }
    if (emulated[0] != '\0') {
        begin_advice(advisor, "disks", "emulated-disks", emulated);
        explain_advice(
            advisor, "QEMU emulates the disk controller",
            compute_is_windows(config)
                ? "the VirtIO SCSI driver, and one boot with a small disk on VirtIO SCSI; otherwise it does "
                  "not boot"
                : "the VirtIO SCSI driver at boot, and mounts by UUID or label; otherwise it does not boot");
    } else if (threadless[0] != '\0') {
        begin_advice(advisor, "disks", "no-io-thread", threadless);
        explain_advice(advisor, "without an I/O thread, a disk shares QEMU's main thread",
                       "nothing, unless it mounts SCSI disks by names such as sda, which may change");
    } else {
        return;
    }
    propose_disks(advisor, drives, count);
}

/* --- interfaces --- */

uint32_t compute_advised_queues(uint32_t vcpus)
{
    if (vcpus < QUEUES_FROM_VCPUS)
        return 0;
    return vcpus < ADVISED_QUEUES_MAX ? vcpus : ADVISED_QUEUES_MAX;
}

/* `queues=1` is the user's choice. The user-mode network has only one queue. */
static void advise_interface(struct advisor *advisor, const char *name, Atoll__Qemu__V1__Net *net)
{
    const uint32_t queues = net->has_queues || net->bridge == NULL
                                ? 0
                                : compute_advised_queues(compute_vcpus_now(advisor->config));
    if (atl_text_is(advisor->config->ostype, "w2k")) /* it has no VirtIO drivers */
        return;
    if (!atl_text_is(net->model, "virtio")) {
        begin_advice(advisor, name, "emulated-card", name);
        explain_advice(
            advisor, "QEMU emulates this network card",
            "the VirtIO network driver; the interface may get another name, and lose its fixed address");
    } else if (queues > 0) {
        begin_advice(advisor, name, "one-queue", name);
        explain_advice(advisor, "all processors share one queue",
                       "nothing on Linux; on Windows, turn on Receive Side Scaling");
    } else {
        return;
    }
    pb_qemu_net_set_model(net, "virtio");
    if (queues > 0)
        pb_qemu_net_set_queues(net, queues);
    propose(advisor, name, name);
}

Atoll__Qemu__V1__ListAdviceReply *compute_advise(const Atoll__Qemu__V1__Config *config, const char *cpu,
                                                 struct atl_arena *arena)
{
    struct advisor advisor = {
        .config = pb_qemu_config_new(arena), .arena = arena, .list = pb_qemu_list_advice_reply_new(arena)};
    size_t count = 0;
    const struct compute_setting *settings = compute_settings(config, arena, &count);
    for (size_t i = 0; i < count; i++) {
        const enum atl_code code =
            compute_setting_set(advisor.config, settings[i].name, settings[i].value, arena, NULL);
        atl_assert(code == ATL_OK); /* the codec has written the value */
    }
    advise_processor(&advisor, cpu);
    advise_disks(&advisor);
    for (size_t i = 0; i < advisor.config->n_net; i++)
        if (advisor.config->net[i]->value != NULL)
            advise_interface(&advisor, atl_arena_format(arena, "net%" PRIu32, advisor.config->net[i]->index),
                             advisor.config->net[i]->value);
    return advisor.list;
}

enum atl_code compute_advice_to_change(const Atoll__Qemu__V1__Advice *advice, struct atl_arena *arena,
                                       Atoll__Qemu__V1__UpdateConfigRequest *ret_change,
                                       struct atl_error *err)
{
    const char *names = advice->delete_ ?: "";
    ret_change->config = pb_qemu_config_new(arena);
    for (size_t i = 0; i < advice->n_set; i++) {
        const size_t length = strcspn(advice->set[i], "=");
        const char *name = atl_arena_strndup(arena, advice->set[i], length);
        ATL_TRY(compute_setting_set(ret_change->config, name, advice->set[i] + length + 1, arena, err));
        names = compute_list_add(names, name, arena);
    }
    ret_change->delete_ = advice->delete_;
    pb_qemu_update_config_request_set_defer(ret_change, names);
    return ATL_OK;
}
