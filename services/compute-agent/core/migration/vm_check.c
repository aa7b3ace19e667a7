/* Checks the migration of a VM and reports all obstacles at once. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/migration/vm.h"
#include "core/vm/disks.h"
#include "core/vm/domxml.h"
#include "pure/base/text.h"
#include "pure/storage/storage_map.h"
#include "pure/storage/volid.h"

/* --- volume plan --- */

bool compute_move_has_snapshots(const struct compute_file *file)
{
    for (size_t i = 1; i < file->count; i++)
        if (compute_snapshots_is_snapshot(&file->sections[i]))
            return true;
    return false;
}

/* The copy would belong to the guest, while the owner, such as a claim of Kubernetes, keeps the stale volume.
 */
static bool belongs_to_other_id(const struct compute_move_input *input,
                                const struct compute_move_volume *volume)
{
    const uint32_t owner = atl_volid_owner(volume->volid);
    return owner != 0 && owner != input->vmid;
}

static void plan_local(const struct compute_move_input *input, struct compute_move_volume *volume,
                       struct atl_errors *errors)
{
    if (belongs_to_other_id(input, volume))
        atl_errors_add(errors, volume->name,
                       "the local volume '%s' belongs to id %" PRIu32 ", not to this VM; detach it first",
                       volume->volid, atl_volid_owner(volume->volid));
    else if (volume->generation != NULL && (!input->running || volume->read_only || volume->is_tpm))
        volume->move = COMPUTE_MOVE_COPY;
    else if (volume->cloudinit)
        volume->move = COMPUTE_MOVE_RECREATE;
    else if (volume->generation == NULL && compute_volume_is_base(volume->volid) && input->running)
        atl_errors_add(errors, volume->name, "cannot migrate the base volume '%s' while the guest is running",
                       volume->volid);
    else if (volume->cdrom)
        atl_errors_add(errors, volume->name, "the image '%s' is on the local storage '%s'; eject it first",
                       volume->volid, volume->storage);
    else if (!input->running)
        volume->move = COMPUTE_MOVE_COPY;
    else if (volume->is_tpm && !volume->pending) /* QEMU replaces the state in a copy */
        volume->move = volume->stream != NULL ? COMPUTE_MOVE_COPY : COMPUTE_MOVE_RECREATE;
    else if (!input->with_local_disks && volume->generation == NULL)
        atl_errors_add(
            errors, "with-local-disks",
            "%s: '%s' is on the local storage '%s'; add --with-local-disks 1 to move local disks too",
            volume->name, volume->volid, volume->storage);
    else
        volume->move =
            volume->unused || volume->pending || volume->is_idle ? COMPUTE_MOVE_COPY : COMPUTE_MOVE_MIRROR;
}

void compute_move_plan(struct compute_move_input *input, struct atl_arena *arena, struct atl_errors *errors)
{
    atl_storage_map_check(input->storages, "targetstorage", errors);
    for (size_t i = 0; i < input->volume_count; i++) {
        struct compute_move_volume *volume = &input->volumes[i];
        volume->move = COMPUTE_MOVE_NONE;
        volume->to_storage = volume->storage;
        if (volume->is_path && !volume->declared_shared)
            atl_errors_add(errors, volume->name, "'%s' is a local path of this node", volume->volid);
        if (volume->is_path || volume->shared || volume->declared_shared)
            continue;
        volume->to_storage = atl_storage_map(input->storages, volume->storage, arena);
        plan_local(input, volume, errors);
        /* Without snapshots a mirror alone is better, because it needs no pause. */
        volume->by_stream = volume->stream != NULL && volume->generation == NULL &&
                            (volume->move == COMPUTE_MOVE_COPY || (volume->move == COMPUTE_MOVE_MIRROR &&
                                                                   compute_move_has_snapshots(input->file)));
    }
}

/* --- checks -----------------------------------------------------------------------------------------------
 */

static void check_devices(const struct compute_move_input *input, struct atl_arena *arena,
                          struct atl_errors *errors)
{
    const Atoll__Qemu__V1__Config *config = input->file->main->config;
    const char **devices = compute_move_devices(config, arena);
    const char **mapped = compute_move_mapped(config, arena);
    bool passes = input->force && !input->running;
    for (size_t i = 0; !passes && devices[i] != NULL; i++)
        atl_errors_add(errors, devices[i], "cannot migrate a local device of this node");
    for (size_t i = 0; input->running && mapped[i] != NULL; i++)
        atl_errors_add(errors, mapped[i], "cannot migrate a mapped device while the guest is running");
    size_t count = 0;
    const struct compute_drive *drives = compute_drives(config, arena, &count);
    for (size_t i = 0; input->running && i < count; i++)
        if (compute_drive_has_overlay(config, &drives[i]))
            atl_errors_add(errors, drives[i].name,
                           "cannot migrate the temporary writes to this image while the guest is running");
}

static void check_live_state(const struct compute_move_input *input, struct atl_errors *errors)
{
    const Atoll__Qemu__V1__Config *config = input->file->main->config;
    if (input->running && config->amd_sev != NULL)
        atl_errors_add(errors, "amd-sev", "cannot migrate encrypted memory while the guest is running");
}

static void check_bridges(const struct compute_move_input *input, struct atl_errors *errors)
{
    const Atoll__Qemu__V1__Config *config = input->file->main->config;
    for (size_t i = 0; input->missing_bridges != NULL && input->missing_bridges[i] != NULL; i++)
        for (size_t k = 0; k < config->n_net; k++) {
            const Atoll__Qemu__V1__Net *net = config->net[k]->value;
            char name[16];
            (void)snprintf(name, sizeof name, "net%" PRIu32, config->net[k]->index);
            if (net != NULL && net->bridge != NULL && strcmp(net->bridge, input->missing_bridges[i]) == 0)
                atl_errors_add(errors, name, "bridge '%s' does not exist on the target", net->bridge);
        }
}

static const struct compute_move_storage *find_storage(const struct compute_move_input *input,
                                                       const char *storage, const char *content)
{
    for (size_t i = 0; i < input->target_storage_count; i++)
        if (strcmp(input->target_storages[i].storage, storage) == 0 &&
            strcmp(input->target_storages[i].content, content) == 0)
            return &input->target_storages[i];
    return NULL;
}

static bool supports_format(const struct compute_move_storage *storage, const char *format)
{
    for (size_t i = 0; storage->formats != NULL && storage->formats[i] != NULL; i++)
        if (format != NULL && strcmp(storage->formats[i], format) == 0)
            return true;
    return false;
}

/* True if the volume must arrive as a raw image. No node receives a vmdk image. */
static bool needs_conversion(const struct compute_move_input *input, const struct compute_move_volume *volume)
{
    if (volume->move != COMPUTE_MOVE_COPY || volume->generation != NULL || volume->format == NULL)
        return false;
    const struct compute_move_storage *storage = find_storage(input, volume->to_storage, "images");
    return storage != NULL && (strcmp(volume->format, "vmdk") == 0 ||
                               (strcmp(volume->format, "qcow2") == 0 && !supports_format(storage, "qcow2")));
}

void compute_move_match_streams(struct compute_move_input *input, struct atl_arena *arena,
                                struct atl_errors *errors)
{
    for (size_t i = 0; i < input->volume_count; i++) {
        struct compute_move_volume *volume = &input->volumes[i];
        const struct compute_move_storage *storage =
            volume->stream != NULL ? find_storage(input, volume->to_storage, "images") : NULL;
        if (storage == NULL || storage->stream == NULL || strcmp(storage->stream, volume->stream) != 0)
            volume->stream = NULL;
    }
    compute_move_plan(input, arena, errors);
    for (size_t i = 0; i < input->volume_count; i++)
        input->volumes[i].as_raw = needs_conversion(input, &input->volumes[i]);
}

/* Checks that all volumes for this storage fit. Reports only at the first of them. */
static void check_space(const struct compute_move_input *input, const struct compute_move_storage *storage,
                        size_t first, struct atl_errors *errors)
{
    uint64_t need = 0;
    for (size_t i = 0; i < input->volume_count; i++) {
        const struct compute_move_volume *volume = &input->volumes[i];
        if (volume->move == COMPUTE_MOVE_NONE || strcmp(volume->to_storage, storage->storage) != 0)
            continue;
        if (i < first)
            return;
        need += volume->generation == NULL ? volume->size_bytes : 0;
    }
    if (storage->avail_bytes > 0 && need > storage->avail_bytes)
        atl_errors_add(errors, "targetstorage",
                       "storage '%s' on the target has %" PRIu64 " bytes left, %" PRIu64 " are needed",
                       storage->storage, storage->avail_bytes, need);
}

static void check_volumes(const struct compute_move_input *input, struct atl_errors *errors)
{
    for (size_t i = 0; i < input->volume_count; i++) {
        const struct compute_move_volume *volume = &input->volumes[i];
        if (volume->is_path)
            continue;
        const char *content = volume->cdrom && !volume->cloudinit ? "iso" : "images";
        const struct compute_move_storage *storage = find_storage(input, volume->to_storage, content);
        if (storage == NULL || !storage->usable) {
            atl_errors_add(
                errors, volume->name, "storage '%s' cannot be used on the target: %s", volume->to_storage,
                storage != NULL && storage->reason != NULL ? storage->reason : "no status available");
            continue;
        }
        const char *format = volume->as_raw ? "raw" : volume->format;
        /* The target lists the formats that a transfer can bring. A replica needs no transfer. */
        if (volume->move == COMPUTE_MOVE_COPY && volume->generation == NULL &&
            !supports_format(storage, format))
            atl_errors_add(errors, volume->name, "storage '%s' does not support format '%s'",
                           volume->to_storage, format);
        if (volume->move != COMPUTE_MOVE_NONE)
            check_space(input, storage, i, errors);
    }
}

static bool is_shared_storage(const struct compute_move_input *input, const char *volid)
{
    for (size_t i = 0; i < input->volume_count; i++)
        if (input->volumes[i].shared && strncmp(input->volumes[i].volid, volid, strcspn(volid, ":") + 1) == 0)
            return true;
    return false;
}

/* A transfer takes along the memory, and the snapshots of the volumes that the guest still has. */
static bool moves_with_snapshots(const struct compute_move_input *input, const char *volid)
{
    for (size_t i = 0; i < input->volume_count; i++)
        if (strcmp(input->volumes[i].volid, volid) == 0)
            return !input->volumes[i].has_native_snapshots || input->volumes[i].move != COMPUTE_MOVE_COPY ||
                   input->volumes[i].is_memory || input->volumes[i].stream != NULL;
    return is_shared_storage(input, volid) || strstr(volid, "-cloudinit") != NULL;
}

static void check_snapshot_volume(const struct compute_move_input *input, const char *field,
                                  const char *volid, struct atl_errors *errors)
{
    for (size_t i = 0; i < input->volume_count; i++) {
        const struct compute_move_volume *volume = &input->volumes[i];
        if (!volume->as_raw || volume->is_memory || strcmp(volume->volid, volid) != 0)
            continue;
        atl_errors_add(errors, field,
                       "its local volume '%s' cannot be migrated with snapshots, because it becomes raw on "
                       "storage '%s'; delete the snapshot first",
                       volid, volume->to_storage);
        return;
    }
    if (!moves_with_snapshots(input, volid))
        atl_errors_add(errors, field, "its local volume '%s' cannot be migrated; delete the snapshot first",
                       volid);
}

static void check_snapshot_volumes(const struct compute_move_input *input, struct atl_arena *arena,
                                   struct atl_errors *errors)
{
    for (size_t i = 1; i < input->file->count; i++) {
        const struct atl_section *section = &input->file->sections[i];
        if (!compute_snapshots_is_snapshot(section))
            continue;
        for (const char **volid = compute_section_volumes(section, input->vmid, input->file->arena);
             *volid != NULL; volid++)
            check_snapshot_volume(input, atl_arena_format(arena, "snapshot %s", section->name), *volid,
                                  errors);
    }
}

/* Saved memory names the paths of the disks. */
static void check_memory_paths(const struct compute_move_input *input, struct atl_errors *errors)
{
    const char *memory = NULL;
    bool changes_path = false;
    for (size_t i = 0; i < input->volume_count; i++) {
        const struct compute_move_volume *volume = &input->volumes[i];
        if (volume->is_memory)
            memory = volume->name;
        else if (!volume->is_path && !volume->unused && strcmp(volume->to_storage, volume->storage) != 0)
            changes_path = true;
    }
    if (memory != NULL && changes_path)
        atl_errors_add(
            errors, "targetstorage",
            "%s has memory, which needs the disks on their present storage; delete the snapshot first",
            memory);
}

/* Every section other than the main, pending and special sections is a snapshot. */
static void check_snapshots(const struct compute_move_input *input, struct atl_errors *errors)
{
    bool mirrored = false;
    for (size_t i = 0; i < input->volume_count; i++)
        mirrored = mirrored ||
                   (input->volumes[i].move == COMPUTE_MOVE_MIRROR && input->volumes[i].stream == NULL) ||
                   (input->volumes[i].move == COMPUTE_MOVE_RECREATE && input->volumes[i].is_tpm);
    for (size_t i = 1; mirrored && i < input->file->count; i++) {
        const char *name = input->file->sections[i].name;
        if (strcmp(name, "PENDING") != 0 && !atl_text_begins(name, "special:"))
            atl_errors_add(errors, "with-local-disks",
                           "cannot migrate snapshot '%s' on a local disk while the guest is running", name);
    }
}

/* Returns <0, 0 or >0 if a is older than, equal to or newer than b. Invalid components count as 0. */
static int compare_versions(const char *a, const char *b)
{
    while (*a != '\0' || *b != '\0') {
        char *next_a = NULL;
        char *next_b = NULL;
        unsigned long left = strtoul(a, &next_a, 10);
        unsigned long right = strtoul(b, &next_b, 10);
        if (left != right)
            return left < right ? -1 : 1;
        a = *next_a == '.' && next_a != a ? next_a + 1 : "";
        b = *next_b == '.' && next_b != b ? next_b + 1 : "";
    }
    return 0;
}

static void check_machine(const struct compute_move_input *input, struct atl_errors *errors)
{
    const struct compute_move_node *source = &input->source;
    const struct compute_move_node *target = &input->target;
    const int64_t hardware = input->file->main->config->hardware_version;
    if (hardware > target->hardware_version)
        atl_errors_add(errors, "hardware-version",
                       "the target does not know hardware-version %" PRId64 "; upgrade it first", hardware);
    if (!input->running)
        return;
    if (strcmp(source->accel, target->accel) != 0)
        atl_errors_add(errors, "kvm", "the guest uses %s on this node, but the target uses %s", source->accel,
                       target->accel);
    if (source->qemu_version != NULL && target->qemu_version != NULL &&
        compare_versions(source->qemu_version, target->qemu_version) > 0)
        atl_errors_add(errors, "machine", "this node has QEMU %s, but the target has the older version %s",
                       source->qemu_version, target->qemu_version);
}

static void check_processor(const struct compute_move_input *input, struct atl_arena *arena,
                            struct atl_errors *errors)
{
    const struct compute_move_node *source = &input->source;
    const struct compute_move_node *target = &input->target;
    if (source->cpu == NULL)
        return;

    const char *loss =
        target->cpu != NULL ? compute_processor_find_loss(source->cpu, target->cpu, arena) : NULL;
    if (loss != NULL)
        atl_errors_add(errors, "cpu", "the processor of the target %s", loss);
}

void compute_move_check(const struct compute_move_input *input, struct atl_errors *errors)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    if (input->running && !input->online)
        atl_errors_add(errors, "online",
                       ATL_CODED("vm-migrate-running", "can't migrate running VM without --online"));
    if (input->no_quorum)
        atl_errors_add(errors, "target", "the target has no quorum");
    if (input->runs_on_target)
        atl_errors_add(errors, "vmid", "a VM with ID %" PRIu32 " is already running on the target",
                       input->vmid);
    check_bridges(input, errors);
    check_devices(input, &arena, errors);
    check_live_state(input, errors);
    check_volumes(input, errors);
    check_memory_paths(input, errors);
    check_snapshots(input, errors);
    check_snapshot_volumes(input, &arena, errors);
    check_machine(input, errors);
    check_processor(input, &arena, errors);
}

void compute_move_foresee(const struct compute_move_input *input, struct atl_arena *arena,
                          struct atl_errors *errors)
{
    struct compute_move_input best = *input;
    best.with_local_disks = true;
    best.volumes = atl_arena_array(arena, struct compute_move_volume, input->volume_count + 1);
    best.volume_count = 0;
    for (size_t i = 0; i < input->volume_count; i++)
        if (!input->volumes[i].is_path && (!input->volumes[i].cdrom || input->volumes[i].cloudinit))
            best.volumes[best.volume_count++] = input->volumes[i];
    compute_move_plan(&best, arena, errors);
    check_live_state(&best, errors);
    check_snapshots(&best, errors);
    check_snapshot_volumes(&best, arena, errors);
}
