/* Tells a preview what becomes of a guest that is deleted or replaced; see preview.h. */
#include <string.h>

#include "core/bin/text.h"
#include "guest/preview.h"
#include "pure/base/text.h"
#include "pure/codec/guest_file.h"
#include "pure/storage/volid.h"

constexpr int RECENT_BACKUP_S = 7 * 24 * 3600;

void compute_preview_add_change(const struct compute_guest_task *guest, const char *code)
{
    atl_preview_add(atl_task_preview(guest->task), ATL_PREVIEW_CHANGES,
                    (struct atl_preview_item){.code = code, .vmid = guest->vmid});
}

struct foreseen_loss {
    struct compute_guest_task *guest;
    const struct compute_preview_loss *loss;
    struct compute_bin_verdict verdict;
    struct compute_saved_guest saved;
};

static enum atl_bin_fate fate_of_volume(const struct foreseen_loss *seen, size_t at)
{
    const enum atl_bin_fate own = atl_bin_judge_volume(seen->verdict.facts[at]);
    const enum atl_bin_fate common = seen->verdict.fate;
    if (own != ATL_BIN_IS_KEPT && !atl_bin_fate_destroys(own))
        return own;
    return common == ATL_BIN_IS_KEPT || common == ATL_BIN_HAS_NO_VOLUME ? own : common;
}

/* Completes an item with its way back, or with the cause for which it has none. */
static void add_with_fate(const struct foreseen_loss *seen, struct atl_preview_item item,
                          enum atl_bin_fate fate, int64_t saved_at)
{
    item.vmid = seen->guest->vmid;
    if (fate == ATL_BIN_IS_KEPT) {
        item.source = "bin";
        item.until = seen->verdict.expires;
    } else {
        item.cause = seen->loss->cause ?: atl_bin_fate_to_cause(fate);
        item.source = saved_at != 0 ? "backup" : NULL;
        item.time = saved_at ?: item.time;
    }
    atl_preview_add_removed(atl_task_preview(seen->guest->task), item);
}

static bool is_cloud_init(const char *volid)
{
    return strstr(volid, "-cloudinit") != NULL;
}

/* A linked clone in the bin cannot outlast its base. */
static void add_clones_in_bin(const struct foreseen_loss *seen, size_t at)
{
    const Atoll__Bin__V1__VolumeFacts *facts = seen->verdict.facts[at];
    for (size_t i = 0; i < facts->n_clone; i++)
        atl_preview_add(
            atl_task_preview(seen->guest->task), ATL_PREVIEW_LOST,
            (struct atl_preview_item){.code = "bin-entry",
                                      .name = atl_bin_id_of_volume(facts->clone[i], seen->guest->arena)});
}

static void add_foreseen_volume(const struct foreseen_loss *seen, size_t at)
{
    const struct compute_guest_task *guest = seen->guest;
    const enum atl_bin_fate fate = fate_of_volume(seen, at);
    struct atl_preview_item item = {.vmid = guest->vmid, .volid = seen->verdict.volids[at]};
    if (fate == ATL_BIN_IS_MISSING)
        return;
    if (fate == ATL_BIN_IS_FOREIGN || fate == ATL_BIN_IS_UNREADABLE) {
        item.code = "volume-stays";
        item.cause = atl_bin_fate_to_cause(fate);
    } else if (is_cloud_init(item.volid)) {
        item.code = "cloud-init";
    }
    if (item.code != NULL) {
        atl_preview_add(atl_task_preview(guest->task), ATL_PREVIEW_CHANGES, item);
        return;
    }

    if (atl_bin_fate_destroys(fate))
        add_clones_in_bin(seen, at);
    item.name = compute_bin_setting_of(guest->file.bytes, item.volid, guest->arena);
    item.code = item.name != NULL ? "disk" : "volume";
    item.size_bytes = seen->verdict.facts[at]->used_bytes;
    add_with_fate(seen, item, fate, seen->saved.times != NULL ? seen->saved.times[at] : 0);
}

/* Returns the fate of the guest's data: that of the first volume that the bin does not keep. */
static enum atl_bin_fate fate_of_data(const struct foreseen_loss *seen)
{
    for (size_t i = 0; i < seen->verdict.count; i++)
        if (atl_bin_fate_destroys(fate_of_volume(seen, i)) && !is_cloud_init(seen->verdict.volids[i]))
            return fate_of_volume(seen, i);
    return seen->verdict.fate;
}

/* The bin keeps the file of a replaced guest only beside a volume. */
static enum atl_bin_fate fate_of_settings(const struct foreseen_loss *seen)
{
    if (!seen->loss->is_replaced || seen->verdict.fate != ATL_BIN_IS_KEPT)
        return seen->verdict.fate;
    for (size_t i = 0; i < seen->verdict.count; i++)
        if (fate_of_volume(seen, i) == ATL_BIN_IS_KEPT && !is_cloud_init(seen->verdict.volids[i]))
            return ATL_BIN_IS_KEPT;
    return ATL_BIN_HAS_NO_VOLUME;
}

static bool is_foreseen(const struct foreseen_loss *seen, const char *volid)
{
    for (size_t i = 0; i < seen->verdict.count; i++)
        if (atl_volid_same(seen->verdict.volids[i], volid))
            return true;
    return false;
}

/* A volume that stays with the replacing guest loses its snapshots, so the bin gets only a part of each. */
static void add_snapshots_of_staying(const struct foreseen_loss *seen)
{
    const struct atl_guest_volumes all =
        atl_guest_volumes_read(seen->guest->file.bytes, seen->guest->file.size, seen->guest->arena);
    for (size_t i = 0; i < all.count; i++) {
        const char *volid = all.items[i].volume;
        if (all.items[i].section[0] != '\0' && atl_volid_owner(volid) == seen->guest->vmid &&
            !is_cloud_init(volid) && !is_foreseen(seen, volid))
            atl_preview_add(atl_task_preview(seen->guest->task), ATL_PREVIEW_LOST,
                            (struct atl_preview_item){.code = "volume-snapshot",
                                                      .vmid = seen->guest->vmid,
                                                      .name = all.items[i].section,
                                                      .volid = volid,
                                                      .cause = "stays"});
    }
}

/* A backup lacks what was written after it. That counts as a loss unless a stopped guest has recent ones. */
static bool loses_newer_data(const struct foreseen_loss *seen)
{
    const int64_t recent = atl_clock_wall_seconds() - RECENT_BACKUP_S;
    for (size_t i = 0; seen->saved.times != NULL && i < seen->verdict.count; i++)
        if (seen->saved.times[i] != 0 && atl_bin_fate_destroys(fate_of_volume(seen, i)) &&
            (seen->loss->runs || seen->saved.times[i] < recent))
            return true;
    return false;
}

enum atl_code compute_preview_add_loss(struct compute_guest_task *guest,
                                       const struct compute_preview_loss *loss, struct atl_error *err)
{
    struct foreseen_loss seen = {.guest = guest, .loss = loss};
    struct compute_bin_deletion deletion = loss->deletion;
    deletion.is_for_good |= loss->cause != NULL;
    deletion.is_rewritten = loss->is_replaced;
    deletion.needs_all_storages = !loss->is_replaced;
    ATL_TRY(compute_bin_foresee(guest, &deletion, &seen.verdict, err));
    seen.verdict.fate = fate_of_settings(&seen);
    const enum atl_bin_fate data = fate_of_data(&seen);
    if (data != ATL_BIN_IS_KEPT)
        seen.saved = compute_preview_search_backups(guest, seen.verdict.volids, seen.verdict.count);

    if (!loss->is_replaced)
        add_with_fate(&seen, (struct atl_preview_item){.code = "guest", .name = deletion.name},
                      seen.verdict.fate, seen.saved.time);
    if (loss->is_replaced || loses_newer_data(&seen))
        add_with_fate(&seen, (struct atl_preview_item){.code = "state"}, data, 0);
    for (size_t i = 0; i < seen.verdict.count; i++)
        add_foreseen_volume(&seen, i);
    if (loss->is_replaced && data == ATL_BIN_IS_KEPT)
        add_snapshots_of_staying(&seen);
    for (size_t i = 0; i < *loss->snapshots.count; i++) {
        const struct atl_section *section = &(*loss->snapshots.sections)[i];
        if (compute_snapshots_is_snapshot(section))
            add_with_fate(&seen, (struct atl_preview_item){.code = "snapshot", .name = section->name}, data,
                          0);
    }
    if (loss->runs)
        compute_preview_add_change(guest, "stop");
    return ATL_OK;
}

enum atl_code compute_preview_add_drop(struct compute_guest_task *guest,
                                       const struct compute_preview_loss *loss, struct atl_error *err)
{
    struct foreseen_loss seen = {.guest = guest, .loss = loss};
    if (loss->deletion.volume_count == 0)
        return ATL_OK;
    ATL_TRY(compute_bin_foresee(guest, &loss->deletion, &seen.verdict, err));
    if (seen.verdict.fate != ATL_BIN_IS_OFF) /* the entry of a volume has no file of the guest */
        seen.verdict.fate = ATL_BIN_IS_KEPT;
    const enum atl_bin_fate data = fate_of_data(&seen);
    if (data != ATL_BIN_IS_KEPT)
        seen.saved = compute_preview_search_backups(guest, seen.verdict.volids, seen.verdict.count);
    if (loses_newer_data(&seen))
        add_with_fate(&seen, (struct atl_preview_item){.code = "state"}, data, 0);
    for (size_t i = 0; i < seen.verdict.count; i++)
        add_foreseen_volume(&seen, i);
    return ATL_OK;
}

enum atl_code compute_preview_add_restore(struct compute_guest_task *guest,
                                          const struct compute_preview_loss *loss,
                                          const struct compute_reverts *reverts, const char *rules,
                                          bool starts, struct atl_error *err)
{
    char *present = NULL;
    ATL_TRY(compute_guest_read_firewall(guest, &present, err));
    if (rules != NULL && strcmp(rules, present ?: "") != 0)
        compute_preview_add_change(guest, "firewall-rules");
    compute_reverts_describe(reverts, atl_task_preview(guest->task));
    ATL_TRY(compute_preview_add_loss(guest, loss, err));
    if (starts)
        compute_preview_add_change(guest, "start");
    return ATL_OK;
}
