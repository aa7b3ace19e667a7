/*
 * Swaps a guest with the one that a restore has replaced; see return.h.
 *
 * Until the transaction, an interruption leaves two entries in transit. The agent then moves the former
 * volumes into the bin again, and drops the new entry, because the guest still names its volumes.
 */
#include "atoll/bin/v1/record.msg.h"
#include "guest/crash.h"
#include "operation/return.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/codec/guest_identity.h"
#include "pure/config/firewall_file.h"
#include "pure/formats/lines.h"
#include "pure/storage/volid.h"

/* Returns the present guest's own volumes, without those that the former guest gets back. */
static struct atl_list list_leaving(const struct compute_guest_task *guest,
                                    const Atoll__Bin__V1__Record *record)
{
    struct atl_list all = {};
    struct atl_list leaving = {};
    (void)compute_bin_place_volumes(guest->file.bytes, &(Atoll__Bin__V1__Record){.vmid = guest->vmid},
                                    guest->vmid, &all, guest->arena);
    for (size_t i = 0; i < all.count; i++)
        if (atl_volid_owner(all.items[i]) == guest->vmid &&
            !ATL_TEXTS_HAVE(record->stayed, record->n_stayed, all.items[i]))
            atl_list_append(&leaving, all.items[i], guest->arena);
    return leaving;
}

static enum atl_code check_swap(struct compute_op *op, const Atoll__Bin__V1__Record *record,
                                const struct atl_list *leaving, struct atl_error *err)
{
    struct compute_guest_task *guest = op->guest;
    const struct compute_snapshots file = op->kind->snapshots(op);
    const struct compute_bin_deletion deletion = {.volumes = (const char *const *)leaving->items,
                                                  .volume_count = leaving->count,
                                                  .needs_all_storages = true};
    struct compute_bin_verdict verdict = {};
    if (atl_text_is(compute_snapshots_get(&file, *file.sections, "protection"), "1"))
        return atl_fail(err, ATL_E_STATE, NULL, "%s %" PRIu32 " is protected; remove its protection first",
                        guest->kind->label, guest->vmid);
    for (size_t i = 0; i < record->n_stayed; i++)
        if (!atl_volid_named(guest->file.bytes, guest->file.size, record->stayed[i]))
            return atl_fail(
                err, ATL_E_STATE, NULL,
                "the former guest needs volume '%s', which the present one has lost; bring that back first",
                record->stayed[i]);
    for (size_t i = 0; i < leaving->count; i++)
        if (strstr(leaving->items[i], "base-") != NULL)
            ATL_TRY(compute_guest_check_no_clones(guest, leaving->items[i], err));
    ATL_TRY(compute_bin_foresee(guest, &deletion, &verdict, err));
    return compute_op_require_kept(&verdict, err);
}

static enum atl_code commit_swap(struct compute_guest_task *guest, const struct atl_bin_entry *entry,
                                 const char *text, struct atl_error *err)
{
    ATL_TXN_AT_EXIT struct atl_txn txn;
    Atoll__Bin__V1__Record ended = *entry->record;
    const char *rules =
        atl_fw_path(ATL_FW_GUEST, atl_arena_format(guest->arena, "%" PRIu32, guest->vmid), guest->arena);
    char *present_rules = NULL;
    struct atl_bus *bus = NULL;
    ATL_TRY(atl_task_bus(guest->task, &bus, err));
    ATL_TRY(compute_guest_read_firewall(guest, &present_rules, err));

    ended.n_volume = 0;
    atl_bin_set_state(&ended, ATL_BIN_REMOVING);
    atl_txn_init(&txn);
    txn.patient = true;
    atl_txn_compare(&txn, guest->file.path, guest->file.revision);
    if (guest->lock.held)
        atl_txn_compare(&txn, guest->lock.path, guest->lock.revision);
    atl_txn_put(&txn, guest->file.path, text, strlen(text));
    if (ended.firewall.len > 0)
        atl_txn_put(&txn, rules, ended.firewall.data, ended.firewall.len);
    else if (present_rules != NULL)
        atl_txn_delete(&txn, rules);
    atl_bin_put(&txn, &(const struct atl_bin_entry){&ended, entry->revision});
    return atl_txn_send_wait(bus, &txn, 0, &(struct atl_revision){}, err);
}

static enum atl_code exchange_guests(struct compute_op *op, struct atl_bin_entry *entry,
                                     const struct atl_list *leaving, struct atl_bin *ret_entries,
                                     struct atl_error *err)
{
    struct compute_guest_task *guest = op->guest;
    const Atoll__Bin__V1__Record *record = entry->record;
    ATL_BUF_AT_EXIT struct atl_buf text = {};
    const struct compute_bin_drop drop = {.volumes = (const char *const *)leaving->items,
                                          .volume_count = leaving->count,
                                          .before = guest->file.bytes,
                                          .is_replaced = true,
                                          .name = compute_op_guest_name(op)};
    ATL_TRY(compute_bin_find_places(guest, entry, err));
    atl_buf_text(&text,
                 compute_bin_compose_file(
                     guest, record,
                     atl_text_decode(record->config.data, record->config.len, guest->arena, NULL) ?: ""));
    ATL_TRY(compute_guest_check_file(guest, &text, err));
    ATL_TRY(compute_bin_write(guest, entry, NULL, err));
    ATL_TRY(op->kind->snapshot_hooks->stop(op, err));
    ATL_TRY(compute_bin_move_volumes_out(guest, entry, err));
    ATL_TRY(compute_bin_announce(guest, &drop, ret_entries, err));
    compute_crash_at_step(guest->task, "bin-swap-recorded");
    return commit_swap(guest, entry, text.data, err);
}

enum atl_code compute_op_swap(struct compute_op *op, struct atl_bin_entry *entry, struct atl_error *err)
{
    const struct atl_list leaving = list_leaving(op->guest, entry->record);
    struct atl_bin entries = {};
    ATL_TRY(check_swap(op, entry->record, &leaving, err));
    ATL_TRY(compute_op_claim_entry(op, entry, err));
    const enum atl_code code = exchange_guests(op, entry, &leaving, &entries, err);
    compute_crash_at_step(op->guest->task, "bin-swapped");
    /* A write that has failed may still have been committed. The entry is then gone, and this write fails. */
    if (code != ATL_OK && compute_bin_write(op->guest, entry, NULL, NULL) == ATL_OK)
        (void)compute_bin_settle(op->guest, entry, NULL); /* otherwise the agent does that */
    compute_bin_collect(op->guest, &entries);
    return code;
}
