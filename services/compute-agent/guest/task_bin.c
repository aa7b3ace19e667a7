/* Moves a guest into the bin; see task_bin.h. */
#include "guest/task_bin.h"

#include "atoll/bin/v1/record.msg.h"
#include "atoll/storage/v1/bin.msg.h"
#include "atoll/store/v1/store.atl.h"
#include "atoll/store/v1/store.msg.h"
#include "core/bin/belongings.h"
#include "core/bin/former.h"
#include "core/bin/text.h"
#include "guest/crash.h"
#include "guest/ha.h"
#include "guest/purge.h"
#include "guest/task_volumes.h"
#include "io/wait.h"
#include "pure/access/seats.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/codec/guest_identity.h"
#include "pure/config/cluster_options.h"
#include "pure/formats/lines.h"
#include "pure/guest/guest_owner.h"
#include "pure/storage/volid.h"
#include "task/preview.h"
#include "task/undone.h"

enum atl_code compute_bin_read_text(const struct compute_guest_task *guest, const char *path,
                                    const char **ret_text, struct atl_error *err)
{
    struct atl_bus *bus = NULL;
    struct atl_file file = {0};
    ATL_TRY(atl_task_bus(guest->task, &bus, err));
    const enum atl_code code = atl_store_get_wait(bus, path, guest->arena, &file, err);
    if (code != ATL_OK && code != ATL_E_ABSENT)
        return code;
    *ret_text = (file.size > 0 ? atl_text_decode(file.bytes, file.size, guest->arena, NULL) : NULL) ?: "";
    return ATL_OK;
}

enum atl_code compute_bin_call_storage(struct compute_guest_task *guest, const struct atl_rpc *rpc,
                                       const ProtobufCMessage *input, struct atl_revision revision,
                                       const ProtobufCMessage **ret_output, struct atl_error *err)
{
    const struct atl_call_options options = {.task = atl_task_upid(guest->task), .min_revision = revision};
    struct atl_wait wait = atl_wait_begin(10 * ATL_SECOND, 100 * ATL_MS);
    struct atl_bus *bus = NULL;
    enum atl_code code = ATL_OK;
    ATL_TRY(atl_task_bus(guest->task, &bus, err));
    (void)compute_guest_renew_lock(guest, NULL); /* the next write notices a lost lock */
    do
        code = atl_bus_call_wait(bus, rpc, input, &options, guest->arena, ret_output, err);
    while (code == ATL_E_UNAVAILABLE && atl_wait_pause(&wait));
    return code;
}

static void log_store_warning(const char *text, void *task)
{
    atl_task_warn(task, "%s", text);
}

enum atl_code compute_bin_write(struct compute_guest_task *guest, struct atl_bin_entry *entry,
                                const char *text, struct atl_error *err)
{
    ATL_TXN_AT_EXIT struct atl_txn txn;
    struct atl_bus *bus = NULL;
    atl_txn_init(&txn);
    txn.patient = guest->waits_for_quorum;
    txn.on_warning = log_store_warning;
    txn.warning_user = guest->task;
    if (text != NULL) {
        atl_txn_compare(&txn, guest->file.path, guest->file.revision);
        atl_txn_put(&txn, guest->file.path, text, strlen(text));
    }
    if (text != NULL && guest->lock.held)
        atl_txn_compare(&txn, guest->lock.path, guest->lock.revision);
    atl_bin_put(&txn, entry);
    ATL_TRY(atl_task_bus(guest->task, &bus, err));
    ATL_TRY(atl_txn_send_wait(bus, &txn, 0, &entry->revision, err));
    guest->waits_for_quorum = true;
    return ATL_OK;
}

/* --- settling --- */

struct compute_guest_task compute_bin_guest_of(struct atl_task *task, const Atoll__Bin__V1__Record *record,
                                               struct atl_arena *arena)
{
    return (struct compute_guest_task){.task = task,
                                       .arena = arena,
                                       .kind = compute_guest_kind_from_text(record->type),
                                       .node = record->transit->node,
                                       .vmid = record->transit->vmid};
}

enum atl_code compute_bin_read_placeholder(struct compute_guest_task *guest,
                                           const struct atl_bin_entry *entry, struct atl_error *err)
{
    ATL_TRY(compute_guest_read_file(guest, err));
    if (atl_text_is(compute_bin_entry_of(guest->file.bytes, guest->arena), entry->record->id))
        return ATL_OK;
    return atl_fail(err, ATL_E_ABSENT, NULL, "%s %" PRIu32 " was replaced", guest->kind->label, guest->vmid);
}

static enum atl_code move_volumes_in(struct compute_guest_task *guest, struct atl_bin_entry *entry,
                                     struct atl_error *err)
{
    Atoll__Bin__V1__Record *record = entry->record;
    for (size_t i = record->n_volume; i > 0; i--) {
        auto request = pb_storage_bin_request();
        const ProtobufCMessage *output = NULL;
        struct atl_error cause = {0};
        request.volume = record->volume[i - 1];
        if (record->transit->is_return && request.volume->place == NULL)
            continue;
        const enum atl_code code = compute_bin_call_storage(guest, &atl_rpc_storage_v1_BinVolumes_MoveIn,
                                                            &request.base, entry->revision, &output, &cause);
        if (code == ATL_E_ABSENT) {
            if (!record->transit->is_dropped)
                atl_task_warn(guest->task, "volume '%s' is not in the bin: %s", request.volume->volid,
                              cause.text);
            atl_bin_drop_volume(record, i - 1);
        } else if (code != ATL_OK) {
            return atl_fail_from(err, &cause, "cannot move volume '%s' into the bin yet: %s",
                                 request.volume->volid, cause.text);
        }
        compute_crash_at_step(guest->task, "bin-volume-in");
    }
    return ATL_OK;
}

static enum atl_code delete_placeholder(struct compute_guest_task *guest, struct atl_bin_entry *entry,
                                        struct atl_error *err)
{
    const Atoll__Bin__V1__Record *record = entry->record;
    const Atoll__Bin__V1__Transit *transit = record->transit;
    const bool purges = record->leaves_jobs || guest->vmid != record->vmid;
    (void)compute_guest_free_volumes(guest, (const char *const *)transit->doomed,
                                     transit->n_doomed); /* it warns */
    if (purges || !transit->is_return)
        compute_guest_leave_jobs(guest->task, guest->vmid, purges);
    ATL_TRY(compute_bin_read_placeholder(guest, entry, err));
    return compute_guest_retire(
        guest, purges, transit->is_return ? NULL : compute_former_describe(record, guest->arena), err);
}

char *compute_bin_describe_former(const struct compute_guest_task *guest, bool purges)
{
    auto record = pb_bin_record();
    const char *jobs = "";
    record.vmid = guest->vmid;
    record.leaves_jobs = purges;
    pb_bin_record_set_type(&record, guest->kind == &compute_vm_kind ? "qemu" : "lxc");
    pb_bin_record_set_config(&record, (const uint8_t *)guest->file.bytes, guest->file.size);
    if (compute_bin_read_text(guest, "jobs.cfg", &jobs, NULL) == ATL_OK)
        compute_bin_note_sections(&record, "jobs.cfg", jobs, guest->arena);
    return compute_former_describe(&record, guest->arena);
}

/* Notes the guest that has taken the place of the entry's guest, and the volumes that it has taken over. */
static enum atl_code note_successor(const struct compute_guest_task *guest, Atoll__Bin__V1__Record *record,
                                    struct atl_error *err)
{
    const char *present = NULL;
    struct atl_list others = {};
    char path[COMPUTE_GUEST_PATH_MAX];
    compute_guest_path(guest->kind, guest->node, guest->vmid, path);
    ATL_TRY(compute_bin_read_text(guest, path, &present, err));
    record->identity = atl_guest_identity_read(present, strlen(present), guest->vmid, guest->arena);
    record->n_stayed = 0;
    const char *former = atl_text_decode(record->config.data, record->config.len, guest->arena, NULL) ?: "";
    (void)compute_bin_place_volumes(former, &(Atoll__Bin__V1__Record){.vmid = record->vmid}, record->vmid,
                                    &others, guest->arena);
    for (size_t i = 0; i < others.count; i++)
        if (atl_volid_named(present, strlen(present), others.items[i]))
            pb_bin_record_add_stayed(record, guest->arena, NULL,
                                     atl_arena_strdup(guest->arena, others.items[i]));
    return ATL_OK;
}

enum atl_code compute_bin_settle(struct compute_guest_task *guest, struct atl_bin_entry *entry,
                                 struct atl_error *err)
{
    Atoll__Bin__V1__Record *record = entry->record;
    const bool needs_volume = record->transit->is_dropped || atl_bin_is_volume(record);
    const enum atl_code found = needs_volume ? ATL_E_ABSENT : compute_bin_read_placeholder(guest, entry, err);
    if (found != ATL_OK && found != ATL_E_ABSENT)
        return found;
    if (found == ATL_OK &&
        ATL_FIND_POINTER(record->belonging, record->n_belonging, kind, COMPUTE_BIN_HA_RESOURCE) != NULL &&
        compute_ha_remove(guest->task, guest->kind, guest->vmid, NULL) != ATL_OK)
        atl_task_log(guest->task, "the HA resource goes with the guest's file");
    ATL_TRY(move_volumes_in(guest, entry, err));
    if (found == ATL_OK) /* otherwise the id may be another guest's */
        ATL_TRY(delete_placeholder(guest, entry, err));
    compute_crash_at_step(guest->task, "bin-id-freed");
    if (record->transit->is_dropped && !record->transit->is_return && atl_bin_is_guest(record) &&
        record->snapshot == NULL)
        ATL_TRY(note_successor(guest, record, err));

    for (size_t i = 0; i < record->n_volume; i++)
        record->volume[i]->place = NULL;
    record->transit = NULL;
    atl_bin_set_state(record, needs_volume && record->n_volume == 0 ? ATL_BIN_REMOVING : ATL_BIN_KEPT);
    ATL_TRY(compute_bin_write(guest, entry, NULL, err));
    if (record->snapshot != NULL && atl_bin_state_of(record) == ATL_BIN_KEPT)
        atl_task_log(guest->task, "the state from before the rollback is in the bin as %s", record->id);
    else if (!atl_bin_is_volume(record) && atl_bin_state_of(record) == ATL_BIN_KEPT)
        atl_task_log(guest->task, "%s %" PRIu32 " is in the bin as %s", guest->kind->label, record->vmid,
                     record->id);
    else if (record->n_volume > 0)
        atl_task_log(guest->task, "volume '%s' is in the bin as %s", record->volume[0]->volid, record->id);
    return ATL_OK;
}

/* --- the deletion --- */

struct examined {
    const char **volids;
    const Atoll__Bin__V1__VolumeFacts **facts;
    size_t count;
};

static void examine_once(struct compute_guest_task *guest, const char *volid, struct examined *examined)
{
    auto request = pb_storage_examine_request();
    const ProtobufCMessage *output = NULL;
    struct atl_error error = {0};
    for (size_t i = 0; i < examined->count; i++)
        if (atl_volid_same(examined->volids[i], volid))
            return;
    if (atl_volid_owner(volid) != guest->vmid)
        return;
    pb_storage_examine_request_set_volid(&request, volid);
    request.guest = guest->vmid;
    if (compute_bin_call_storage(guest, &atl_rpc_storage_v1_BinVolumes_Examine, &request.base,
                                 guest->file.revision, &output, &error) != ATL_OK) {
        auto unread = pb_bin_volume_facts_new(guest->arena);
        pb_bin_volume_facts_copy_error(unread, guest->arena, error.text);
        pb_bin_volume_facts_set_is_missing(unread, error.code == ATL_E_ABSENT || error.code == ATL_E_INVALID);
        output = &unread->base;
    }
    examined->volids[examined->count] = volid;
    examined->facts[examined->count++] = (const void *)output;
}

static enum atl_code examine_volumes(struct compute_guest_task *guest,
                                     const struct compute_bin_deletion *deletion, struct examined *examined,
                                     struct atl_error *err)
{
    const Atoll__Storage__V1__ListOfGuestReply *listed = NULL;
    if (deletion->takes_unreferenced)
        ATL_TRY(compute_guest_list_volumes(guest, &listed, err));
    const size_t others = listed != NULL ? listed->n_volume : 0;
    examined->volids = atl_arena_array(guest->arena, const char *, deletion->volume_count + others + 1);
    examined->facts = atl_arena_array(guest->arena, const Atoll__Bin__V1__VolumeFacts *,
                                      deletion->volume_count + others + 1);
    for (size_t i = 0; i < deletion->volume_count; i++)
        examine_once(guest, deletion->volumes[i], examined);
    for (size_t i = 0; i < others; i++)
        examine_once(guest, listed->volume[i]->volid, examined);
    for (size_t i = 0; listed != NULL && i < listed->n_unread_storage; i++)
        atl_task_warn_undone(guest->task, "storage '%s' could not be searched", listed->unread_storage[i]);
    return ATL_OK;
}

/* Each start writes a cloud-init drive anew, so the bin keeps none. */
static bool is_cloud_init_drive(const char *volid)
{
    return strstr(volid, "-cloudinit") != NULL;
}

/* A volume that skips the bin causes no warning, because clients take any status but OK for a failure. */
static void note_volume(struct compute_guest_task *guest, Atoll__Bin__V1__Record *record, const char *volid,
                        const Atoll__Bin__V1__VolumeFacts *facts)
{
    const enum atl_bin_fate fate = atl_bin_judge_volume(facts);
    const bool is_disposable = fate == ATL_BIN_IS_KEPT && is_cloud_init_drive(volid);
    if (atl_bin_fate_destroys(fate) || is_disposable)
        pb_bin_transit_add_doomed(record->transit, guest->arena, NULL, atl_arena_strdup(guest->arena, volid));
    if (fate == ATL_BIN_IS_UNREADABLE)
        atl_task_warn_undone(guest->task, "volume '%s' could not be removed: %s", volid, facts->error);
    else if (fate == ATL_BIN_IS_MISSING)
        atl_task_log(guest->task, "volume '%s' does not exist", volid);
    else if (fate == ATL_BIN_IS_FOREIGN)
        atl_task_warn(guest->task, "volume '%s' is kept: %s", volid, atl_bin_fate_to_text(fate));
    else if (fate != ATL_BIN_IS_KEPT)
        atl_task_log(guest->task, "volume '%s' is deleted for good: %s", volid, atl_bin_fate_to_text(fate));
    if (fate != ATL_BIN_IS_KEPT || is_disposable)
        return;

    auto volume = pb_bin_volume_new(guest->arena);
    pb_bin_volume_set_volid(volume, volid);
    volume->kept = atl_bin_name_volume(record->id, record->n_volume, volid, guest->arena);
    pb_bin_volume_set_used_bytes(volume, facts->used_bytes);
    pb_bin_volume_set_is_shared(volume, facts->is_shared);
    volume->parent = facts->parent;
    volume->clone = facts->clone;
    volume->n_clone = facts->n_clone;
    pb_bin_record_add_volume(record, guest->arena, NULL, volume);
}

/* Marks the record if the guest is a member of a plain fleet. */
static enum atl_code note_fleet(struct compute_guest_task *guest, Atoll__Bin__V1__Record *record,
                                struct atl_error *err)
{
    struct atl_guest_owners owners = {.arena = guest->arena};
    auto list = pb_store_list_request();
    const char *fleets = NULL;
    ATL_TRY(compute_bin_read_text(guest, "fleets.cfg", &fleets, err));
    atl_guest_owners_add(&owners, "fleets.cfg", fleets, strlen(fleets));
    pb_store_list_request_add_prefix(&list, guest->arena, NULL, ATL_SEAT_RECORDS);
    for (bool has_more = owners.fleets.count > 0; has_more;) {
        const ProtobufCMessage *answer = NULL;
        ATL_TRY(atl_task_call(guest->task, &atl_rpc_store_v1_Store_List, &list.base, 0, guest->arena, &answer,
                              err));
        const Atoll__Store__V1__ListReply *page = (const void *)answer;
        for (size_t i = 0; i < page->n_file; i++) {
            atl_guest_owners_add(&owners, page->file[i]->path, page->file[i]->content.data,
                                 page->file[i]->content.len);
            list.after = page->file[i]->path;
        }
        has_more = page->more && page->n_file > 0;
    }
    const struct atl_guest_owner owner =
        atl_guest_owners_find(&owners, guest->vmid, guest->file.bytes, guest->file.size);
    record->has_gives_way = record->gives_way = owner.is_replaceable;
    if (owner.is_replaceable && owner.version != 0) {
        record->fleet = strchr(owner.name, '/') + 1;
        pb_bin_record_set_fleet_version(record, owner.version);
    }
    return ATL_OK;
}

/* A guest that stays keeps its jobs and its place in high availability. */
static enum atl_code note_belongings(struct compute_guest_task *guest, Atoll__Bin__V1__Record *record,
                                     struct atl_error *err)
{
    const char *text = NULL;
    ATL_TRY(compute_bin_read_text(guest, "user.cfg", &text, err));
    compute_bin_note_accounts(record, atl_acl_parse(text, strlen(text), guest->arena, NULL), guest->arena);
    for (const char *const *path = compute_bin_files; !record->transit->is_dropped && *path != NULL; path++) {
        ATL_TRY(compute_bin_read_text(guest, *path, &text, err));
        compute_bin_note_sections(record, *path, text, guest->arena);
    }
    return record->transit->is_dropped ? ATL_OK : note_fleet(guest, record, err);
}

static Atoll__Bin__V1__Record *begin_record(struct compute_guest_task *guest,
                                            const struct compute_bin_deletion *deletion, uint32_t days)
{
    const struct atl_bin_origin origin = {.type = guest->kind == &compute_vm_kind ? "qemu" : "lxc",
                                          .vmid = guest->vmid,
                                          .node = guest->node,
                                          .task = atl_task_upid(guest->task),
                                          .days = days};
    Atoll__Bin__V1__Record *record = atl_bin_new_record(origin, guest->arena);
    atl_bin_set_state(record, ATL_BIN_MOVING);
    pb_bin_record_set_name(record, deletion->name);
    pb_bin_record_set_config(record, (const uint8_t *)guest->file.bytes, guest->file.size);
    pb_bin_record_set_leaves_jobs(record, deletion->purges);
    record->transit = pb_bin_transit_new(guest->arena);
    record->transit->task = record->deletion;
    record->transit->node = record->node;
    record->transit->vmid = guest->vmid;
    return record;
}

/* Its volumes still have the guest's id. With for-good, a user can remove a placeholder that stays. */
static enum atl_code refuse_placeholder(const struct compute_guest_task *guest, struct atl_error *err)
{
    const char *id = compute_bin_entry_of(guest->file.bytes, guest->arena);
    if (id == NULL)
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL, "%s %" PRIu32 " is on its way into the bin or back, as entry %s",
                    guest->kind->label, guest->vmid, id);
}

static enum atl_code begin_judgement(const struct compute_guest_task *guest,
                                     const struct compute_bin_deletion *deletion,
                                     struct atl_bin_deletion *ret_judged, struct atl_error *err)
{
    const char *options = NULL;
    ATL_TRY(compute_bin_read_text(guest, "datacenter.cfg", &options, err));
    *ret_judged =
        (struct atl_bin_deletion){.days = atl_cluster_bin_days(options),
                                  .is_for_good = deletion->is_for_good,
                                  .is_incomplete = compute_guest_lock_is(deletion->lock, "create") ||
                                                   compute_guest_lock_is(deletion->lock, COMPUTE_BIN_LOCK)};
    return ATL_OK;
}

static enum atl_code gather_facts(struct compute_guest_task *guest,
                                  const struct compute_bin_deletion *deletion,
                                  struct atl_bin_deletion *judged, struct examined *examined,
                                  char **ret_firewall, struct atl_error *err)
{
    ATL_TRY(compute_guest_read_firewall(guest, ret_firewall, err));
    ATL_TRY(examine_volumes(guest, deletion, examined, err));
    judged->file_bytes = guest->file.size + strlen(*ret_firewall ?: "");
    judged->volumes = examined->facts;
    judged->volume_count = examined->count;
    return ATL_OK;
}

/* A volume that no entry names would neither come back with its guest nor expire. */
static enum atl_code refuse_unread(const struct examined *examined, struct atl_error *err)
{
    for (size_t i = 0; i < examined->count; i++)
        if (atl_bin_awaits_storage(examined->facts[i]) && !is_cloud_init_drive(examined->volids[i]))
            return atl_fail(
                err, ATL_E_STATE, NULL,
                "cannot move volume '%s' into the bin: %s; try again when the storage is back, or "
                "delete the guest with for-good",
                examined->volids[i], examined->facts[i]->error);
    return ATL_OK;
}

/* Counts the new volumes of a restore or a rollback, as copies of the present ones on the same storages. */
static void add_rewritten_bytes(const struct examined *examined, bool may_share_blocks,
                                struct atl_arena *arena)
{
    for (size_t i = 0; i < examined->count; i++) {
        Atoll__Bin__V1__VolumeFacts *facts = atl_arena_copy(arena, examined->facts[i], sizeof *facts);
        const size_t prefix = strcspn(examined->volids[i], ":") + 1;
        for (size_t k = 0; k < examined->count; k++)
            if (strncmp(examined->volids[i], examined->volids[k], prefix) == 0 &&
                !(may_share_blocks && examined->facts[k]->copy_shares_blocks))
                facts->storage_used_bytes += examined->facts[k]->used_bytes;
        examined->facts[i] = facts;
    }
}

enum atl_code compute_bin_foresee(struct compute_guest_task *guest,
                                  const struct compute_bin_deletion *deletion,
                                  struct compute_bin_verdict *ret_verdict, struct atl_error *err)
{
    struct examined examined = {0};
    struct atl_bin_deletion judged = {0};
    char *firewall = NULL;
    if (!deletion->is_for_good)
        ATL_TRY(refuse_placeholder(guest, err));
    ATL_TRY(begin_judgement(guest, deletion, &judged, err));
    ATL_TRY(gather_facts(guest, deletion, &judged, &examined, &firewall, err));
    if (deletion->needs_all_storages && atl_bin_judge_guest(&judged) == ATL_BIN_IS_KEPT)
        ATL_TRY(refuse_unread(&examined, err));
    if (deletion->is_rewritten || deletion->is_copied)
        add_rewritten_bytes(&examined, deletion->is_copied, guest->arena);
    *ret_verdict =
        (struct compute_bin_verdict){.fate = atl_bin_judge_guest(&judged),
                                     .expires = atl_bin_expiry(atl_clock_wall_seconds(), judged.days),
                                     .volids = examined.volids,
                                     .facts = examined.facts,
                                     .count = examined.count};
    return ATL_OK;
}

enum atl_code compute_bin_delete(struct compute_guest_task *guest,
                                 const struct compute_bin_deletion *deletion, bool *ret_is_kept,
                                 struct atl_error *err)
{
    struct examined examined = {0};
    struct atl_bin_deletion judged = {0};
    char *firewall = NULL;
    *ret_is_kept = false;
    if (!deletion->is_for_good)
        ATL_TRY(refuse_placeholder(guest, err));
    ATL_TRY(begin_judgement(guest, deletion, &judged, err));
    if (atl_bin_judge_guest(&judged) != ATL_BIN_IS_KEPT)
        return ATL_OK;
    ATL_TRY(gather_facts(guest, deletion, &judged, &examined, &firewall, err));
    const enum atl_bin_fate fate = atl_bin_judge_guest(&judged);
    if (fate == ATL_BIN_IS_KEPT)
        ATL_TRY(refuse_unread(&examined, err));

    struct atl_bin_entry entry = {.record = begin_record(guest, deletion, judged.days)};
    for (size_t i = 0; fate != ATL_BIN_IS_TOO_LARGE && i < examined.count; i++)
        note_volume(guest, entry.record, examined.volids[i], examined.facts[i]);
    if (fate != ATL_BIN_IS_KEPT) {
        atl_task_log(guest->task, "%s %" PRIu32 " is deleted for good: %s", guest->kind->label, guest->vmid,
                     atl_bin_fate_to_text(fate));
        return ATL_OK;
    }
    if (firewall != NULL)
        pb_bin_record_set_firewall(entry.record, (const uint8_t *)firewall, strlen(firewall));
    ATL_TRY(note_belongings(guest, entry.record, err));
    if (atl_task_stopped(guest->task))
        return atl_fail(err, ATL_E_CANCELLED, NULL, "the task was stopped");
    ATL_TRY(compute_bin_write(guest, &entry, compute_bin_placeholder(entry.record, guest->arena), err));
    *ret_is_kept = true;
    compute_guest_release_lock(guest); /* after a kill it would hold the id for a minute */
    compute_crash_at_step(guest->task, "bin-recorded");
    return compute_bin_settle(guest, &entry, err);
}

/* --- volumes of a guest that stays --- */

/* The ordinary removal reports the other volumes. */
static void note_dropped(struct compute_guest_task *guest, Atoll__Bin__V1__Record *record,
                         const struct examined *examined, size_t at)
{
    const enum atl_bin_fate fate = atl_bin_judge_volume(examined->facts[at]);
    if (!is_cloud_init_drive(examined->volids[at]) &&
        (fate == ATL_BIN_IS_KEPT || atl_bin_fate_destroys(fate)))
        note_volume(guest, record, examined->volids[at], examined->facts[at]);
    record->transit->n_doomed = 0;
}

static Atoll__Bin__V1__Record *begin_dropped(struct compute_guest_task *guest,
                                             const struct compute_bin_drop *drop, const char *volid,
                                             uint32_t days)
{
    const struct compute_bin_deletion deletion = {.name = drop->is_replaced ? drop->name : volid};
    Atoll__Bin__V1__Record *record = begin_record(guest, &deletion, days);
    pb_bin_transit_set_is_dropped(record->transit, true);
    if (drop->is_replaced) {
        pb_bin_record_set_config(record, (const uint8_t *)drop->before, strlen(drop->before));
        pb_bin_record_set_snapshot(record, drop->snapshot);
        record->has_gives_way = record->gives_way = drop->snapshot != NULL;
        if (drop->snapshot == NULL)
            return record;
        record->identity = compute_guest_identity(guest);
        pb_bin_record_set_former(record, (const uint8_t *)guest->file.bytes,
                                 compute_bin_section_length(guest->file.bytes));
        pb_bin_record_set_changed(record, drop->changed, drop->changed_count);
        return record;
    }
    record->has_config = false;
    pb_bin_record_set_type(record, "volume");
    if (drop->before != NULL)
        record->identity =
            atl_guest_identity_read(drop->before, strlen(drop->before), guest->vmid, guest->arena);
    pb_bin_record_set_setting(record, drop->setting
                                          ?: compute_bin_setting_of(drop->before ?: "", volid, guest->arena));
    return record;
}

enum atl_code compute_bin_announce(struct compute_guest_task *guest, const struct compute_bin_drop *drop,
                                   struct atl_bin *ret_entries, struct atl_error *err)
{
    const struct compute_bin_deletion deletion = {.volumes = drop->volumes,
                                                  .volume_count = drop->volume_count};
    struct examined examined = {0};
    const char *options = NULL;
    char *firewall = NULL;
    *ret_entries = (struct atl_bin){0};
    if (drop->volume_count == 0)
        return ATL_OK;
    ATL_TRY(compute_bin_read_text(guest, "datacenter.cfg", &options, err));
    struct atl_bin_deletion judged = {.days = atl_cluster_bin_days(options)};
    if (judged.days > 0 && drop->is_replaced) {
        ATL_TRY(compute_guest_read_firewall(guest, &firewall, err));
        judged.file_bytes = strlen(drop->before) + strlen(firewall ?: "");
    }
    if (atl_bin_judge_guest(&judged) != ATL_BIN_IS_KEPT)
        return ATL_OK;
    ATL_TRY(examine_volumes(guest, &deletion, &examined, err));

    for (size_t at = 0; at < examined.count;) {
        struct atl_bin_entry entry = {.record = begin_dropped(guest, drop, examined.volids[at], judged.days)};
        do
            note_dropped(guest, entry.record, &examined, at++);
        while (drop->is_replaced && at < examined.count);
        if (entry.record->n_volume == 0)
            continue;
        for (size_t i = 0; drop->copies != NULL && i < entry.record->n_volume; i++)
            pb_bin_volume_set_original(
                entry.record->volume[i],
                ATL_FIND(drop->copies, drop->volume_count, copy, entry.record->volume[i]->volid)->volid);
        if (firewall != NULL)
            pb_bin_record_set_firewall(entry.record, (const uint8_t *)firewall, strlen(firewall));
        ATL_TRY(note_belongings(guest, entry.record, err));
        ATL_TRY(compute_bin_write(guest, &entry, NULL, err));
        guest->bin_revision = entry.revision;
        ATL_PUSH(guest->arena, ret_entries, entry);
    }
    return ATL_OK;
}

/* The new volumes of a restore may have taken the room that the old ones had at the announcement. */
static void log_crowded_out(struct compute_guest_task *guest, const Atoll__Bin__V1__Record *record)
{
    for (size_t i = 0; !atl_bin_is_volume(record) && i < record->n_volume; i++) {
        const char *volid = NULL;
        const Atoll__Bin__V1__VolumeFacts *facts = NULL;
        struct examined examined = {.volids = &volid, .facts = &facts};
        examine_once(guest, record->volume[i]->volid, &examined);
        if (facts != NULL && atl_bin_judge_volume(facts) == ATL_BIN_IS_TOO_FULL)
            atl_task_log(guest->task, "volume '%s' leaves the bin again at once: %s", volid,
                         atl_bin_fate_to_text(ATL_BIN_IS_TOO_FULL));
    }
}

void compute_bin_collect(struct compute_guest_task *guest, const struct atl_bin *entries)
{
    for (size_t i = 0; i < entries->count; i++) {
        struct atl_error error = {0};
        log_crowded_out(guest, entries->items[i].record);
        /* The first write gives a revision at which storage-agent knows the guest's new file. */
        if (compute_bin_write(guest, &entries->items[i], NULL, &error) != ATL_OK ||
            compute_bin_settle(guest, &entries->items[i], &error) != ATL_OK)
            atl_task_warn(guest->task, "the agent completes entry %s of the bin later: %s",
                          entries->items[i].record->id, error.text);
    }
}

static enum atl_code remove_surplus_states(struct compute_guest_task *guest, struct atl_error *err)
{
    struct atl_bus *bus = NULL;
    struct atl_bin bin = {0};
    ATL_TRY(atl_task_bus(guest->task, &bus, err));
    ATL_TRY(atl_bin_list_wait(bus, guest->arena, &bin, err));
    const char *identity =
        atl_guest_identity_read(guest->file.bytes, guest->file.size, guest->vmid, guest->arena);
    for (struct atl_bin_entry *entry = NULL;
         (entry = atl_bin_find_surplus_state(&bin, guest->vmid, identity)) != NULL;) {
        atl_bin_set_state(entry->record, ATL_BIN_REMOVING);
        ATL_TRY(atl_bin_write_wait(bus, entry, err));
        atl_task_log(guest->task, "removing entry %s, because the bin keeps only %d states of a guest",
                     entry->record->id, ATL_BIN_STATES_MAX);
    }
    return ATL_OK;
}

enum atl_code compute_bin_foresee_surplus(struct compute_guest_task *guest, struct atl_error *err)
{
    struct atl_bus *bus = NULL;
    struct atl_bin present = {};
    ATL_TRY(atl_task_bus(guest->task, &bus, err));
    ATL_TRY(atl_bin_list_wait(bus, guest->arena, &present, err));
    auto coming = pb_bin_record();
    coming.vmid = guest->vmid;
    coming.time = atl_clock_wall_seconds();
    pb_bin_record_set_type(&coming, guest->kind == &compute_vm_kind ? "qemu" : "lxc");
    pb_bin_record_set_snapshot(&coming, "current");
    pb_bin_record_set_identity(
        &coming, atl_guest_identity_read(guest->file.bytes, guest->file.size, guest->vmid, guest->arena));
    atl_bin_set_state(&coming, ATL_BIN_KEPT);
    struct atl_bin bin = {.items = atl_arena_array(guest->arena, struct atl_bin_entry, present.count + 1),
                          .count = present.count + 1};
    for (size_t i = 0; i < present.count; i++)
        bin.items[i] = present.items[i];
    bin.items[present.count] = (struct atl_bin_entry){.record = &coming, .revision = {.epoch = UINT64_MAX}};
    const struct atl_bin_entry *surplus = atl_bin_find_surplus_state(&bin, guest->vmid, coming.identity);
    if (surplus != NULL)
        atl_preview_add(
            atl_task_preview(guest->task), ATL_PREVIEW_LOST,
            (struct atl_preview_item){.code = "bin-entry", .name = surplus->record->id, .cause = "surplus"});
    return ATL_OK;
}

void compute_bin_limit_states(struct compute_guest_task *guest)
{
    struct atl_error error = {0};
    if (remove_surplus_states(guest, &error) != ATL_OK)
        atl_task_warn(guest->task, "the older states stay in the bin: %s", error.text);
}
