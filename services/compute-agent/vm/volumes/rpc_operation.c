/* Starts the operations of operation.h, and their recovery. */
#include <stdlib.h>
#include <string.h>

#include "atoll/qemu/v1/qemu.msg.h"
#include "atoll/qemu/v1/work.msg.h"
#include "io/log.h"
#include "tree/txn.h"
#include "vm/volumes/journal.h"
#include "vm/volumes/rpc.h"

static const char *const types =
    "qmsnapshot,qmdelsnapshot,qmrollback,qmsuspend,qmclone,qmtemplate,qmmove,qmbackup,qmrestore";
/* The tasks that set no lock in the file; see compute_vm_lock_for_change(). */
static const char *const change_types = "qmconfig,resize";

bool compute_vm_prepare_operation(struct compute_vm_start *start, const char *repairs)
{
    struct atl_arena *arena = atl_request_arena(start->request);
    if (compute_vm_load_config(start->qemu, start->vmid, arena, &start->file, NULL, &start->error) != ATL_OK)
        return false;

    char *lock = start->file.main->state->lock;
    start->spec = compute_vm_task_spec_new(start->qemu, start->request, start->vmid, arena);
    start->spec->operation = pb_qemu_operation_new(arena);
    if (lock == NULL || !compute_list_has(repairs, lock) || !start->qemu->swept ||
        compute_guest_has_active_task(start->qemu->compute, start->vmid))
        return compute_guest_check_unlocked(&compute_vm_kind, lock, &start->error) == ATL_OK;
    start->spec->operation->stale_lock = lock;
    return true;
}

void compute_vm_start_operation(struct compute_vm_start *start)
{
    const char *id =
        start->id ?: atl_arena_format(atl_request_arena(start->request), "%" PRIu32, start->vmid);
    if (start->error.code != ATL_OK)
        atl_request_fail(start->request, &start->error, NULL);
    else
        compute_task_reply(start->qemu->compute, start->request, start->type, id, &start->spec->base);
}

/* --- recovery --- */

static bool has_failed(const struct atl_task_info *info)
{
    return info->state == ATL_TASK_STOPPED && !compute_task_succeeded(info) &&
           compute_task_is_of(info, types);
}

static bool is_interrupted(const struct atl_task_info *info)
{
    return info->outcome == ATL_OUTCOME_INTERRUPTED;
}

/*
 * True if the task's new id is still reserved. A clone that was stopped in the queue has never run, but has
 * reserved its id.
 */
static bool holds_reservation(const struct compute_vm_module *qemu, const Atoll__Qemu__V1__Work *spec)
{
    return spec->reserved != NULL &&
           compute_cleanup_is_reservation(
               compute_guest_file(qemu->compute, &compute_vm_kind, spec->operation->newid), spec->reserved);
}

static const Atoll__Qemu__V1__Work *read_spec(const struct compute_vm_module *qemu,
                                              const struct atl_task_info *info, struct atl_arena *arena)
{
    const Atoll__Qemu__V1__Work *spec =
        (const void *)compute_task_spec(qemu->compute, info->upid, &atl_msg_qemu_v1_Work, arena);
    return spec != NULL && spec->operation != NULL ? spec : NULL;
}

static void start_recovery(struct compute_vm_module *qemu, const struct atl_task_info *info,
                           const Atoll__Qemu__V1__Work *old)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    Atoll__Qemu__V1__Work spec = *old;
    struct atl_error error = {0};
    char upid[ATL_UPID_MAX];
    (void)atl_copy(upid, sizeof upid, old->upid ?: info->upid); /* the task with the notes */
    spec.upid = upid;
    if (compute_task_begin_internal(qemu->compute, compute_task_cleanup_type(info, &arena), info->parts.id,
                                    &spec.base, NULL, &error) != ATL_OK)
        atl_log(ATL_ERROR, "clean-up-failed", "cannot clean up after task %s: %s", info->upid, error.text);
    else
        atl_log(ATL_NOTICE, "clean-up", "task %s was interrupted, starting recovery", info->upid);
}

static bool is_interrupted_change(const struct atl_task_info *info)
{
    return is_interrupted(info) && compute_task_is_of(info, change_types);
}

static void recover_change(struct compute_vm_module *qemu, const struct atl_task_info *info)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const Atoll__Qemu__V1__Work *spec =
        (const void *)compute_task_spec(qemu->compute, info->upid, &atl_msg_qemu_v1_Work, &arena);
    if (spec != NULL && spec->upid == NULL)
        start_recovery(qemu, info, spec);
}

/*
 * Settles the operation in the guest's journal if no task works on it. An operation of this node is settled
 * only if `own` is set.
 */
static void repair_guest(struct compute_vm_module *qemu, uint32_t vmid, bool own)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_file file;
    struct atl_task_info info;
    struct atl_error error = {0};
    const struct compute_guest_info *guest = compute_guest_info_find(qemu->infos, vmid);
    if (!qemu->swept || guest == NULL || guest->lock == NULL ||
        compute_vm_load_config(qemu, vmid, &arena, &file, NULL, NULL) != ATL_OK)
        return;

    const Atoll__Qemu__V1__Journal *journal = compute_vm_journal_read(&file);
    if (journal == NULL || compute_guest_has_active_task(qemu->compute, vmid))
        return;
    if (strcmp(journal->node, qemu->compute->options.node) == 0) {
        const Atoll__Qemu__V1__Work *spec =
            own && atl_task_status(qemu->compute->reader, journal->upid, &info, NULL) == ATL_OK &&
                    has_failed(&info)
                ? read_spec(qemu, &info, &arena)
                : NULL;
        if (spec != NULL)
            start_recovery(qemu, &info, spec);
        return;
    }

    const char *id = atl_arena_format(&arena, "%" PRIu32, vmid);
    if (compute_task_begin_internal(qemu->compute, "qmrepair", id,
                                    &compute_vm_task_spec_new(qemu, NULL, vmid, &arena)->base, NULL,
                                    &error) != ATL_OK)
        atl_log(ATL_ERROR, "clean-up-failed", "cannot repair VM %s: %s", id, error.text);
}

void compute_vm_write_clone_reservation(char *name, char *display_name, struct atl_buf *text)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_file file;
    compute_file_new(&arena, &file);
    file.main->config->name = name;
    file.main->config->display_name = display_name;
    pb_qemu_state_copy_lock(file.main->state, &arena, "clone");
    compute_file_write(&file, text);
}

static bool has_clone_task(const struct compute_vm_module *qemu, uint32_t newid, struct atl_arena *arena)
{
    struct atl_task_info *infos = NULL;
    size_t count = 0;
    size_t total = 0;
    atl_task_list(qemu->compute->reader, &(const struct atl_upid_filter){.type = "qmclone"}, arena, &infos,
                  &count, &total);
    for (size_t i = 0; i < count; i++) {
        const Atoll__Qemu__V1__Work *spec = read_spec(qemu, &infos[i], arena);
        if (spec != NULL ? spec->operation->newid == newid && holds_reservation(qemu, spec)
                         : infos[i].state != ATL_TASK_STOPPED)
            return true;
    }
    return false;
}

static void on_reservation_removed(const struct atl_txn_result *result, ATL_UNUSED void *user)
{
    if (result->code != ATL_OK && result->code != ATL_E_CONFLICT)
        atl_log(ATL_ERROR, "clean-up-failed", "cannot remove the reservation of a clone: %s",
                result->error.text);
}

void compute_vm_operation_check_clone(uint32_t vmid, void *user)
{
    struct compute_vm_module *qemu = user;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    ATL_BUF_AT_EXIT struct atl_buf whole = {0};
    struct compute_file file;
    const struct atl_file *stored = compute_guest_file(qemu->compute, &compute_vm_kind, vmid);
    if (stored == NULL || compute_vm_load_config(qemu, vmid, &arena, &file, NULL, NULL) != ATL_OK)
        return;
    compute_vm_write_clone_reservation(file.main->config->name, file.main->config->display_name, &text);
    compute_file_write(&file, &whole);
    if (strcmp(whole.data, text.data) != 0 || has_clone_task(qemu, vmid, &arena))
        return;

    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    atl_txn_compare(&txn, stored->path, stored->revision);
    atl_txn_delete(&txn, stored->path);
    txn.patient = true;
    atl_log(ATL_NOTICE, "clean-up", "no task clones into VM %" PRIu32 ", removing its reservation", vmid);
    atl_txn_send(qemu->compute->bus, &txn, 0, on_reservation_removed, NULL);
}

void compute_vm_operation_repair(uint32_t vmid, void *user)
{
    repair_guest(user, vmid, true);
}

void compute_vm_operation_arrived(uint32_t vmid, void *user)
{
    repair_guest(user, vmid, false);
}

/*
 * Tries a repair after a stop or start, or after an operation that has failed while the VM is now stopped.
 * That operation may have met a QEMU that was being stopped, and a start may have met its lock.
 */
static void repair_after(struct compute_vm_module *qemu, const struct atl_task_info *info)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const uint32_t vmid = (uint32_t)strtoul(info->parts.id, NULL, 10);
    const Atoll__Qemu__V1__Work *spec = has_failed(info) ? read_spec(qemu, info, &arena) : NULL;
    bool is_stopped = compute_vm_state(qemu, vmid) == COMPUTE_STOPPED;
    if (compute_list_has("qmstop,qmstart", info->parts.type) ||
        (spec != NULL && spec->upid == NULL && is_stopped))
        repair_guest(qemu, vmid, true);
}

static void recover_operation(struct compute_vm_module *qemu, const struct atl_task_info *info)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    if (qemu->swept && is_interrupted_change(info))
        recover_change(qemu, info);

    const Atoll__Qemu__V1__Work *spec =
        qemu->swept && has_failed(info) ? read_spec(qemu, info, &arena) : NULL;
    if (spec == NULL)
        return;

    /* A recovery that crashes is not repeated before the agent restarts. */
    if (spec->upid == NULL && (is_interrupted(info) || holds_reservation(qemu, spec)))
        start_recovery(qemu, info, spec);
}

void compute_vm_operation_ended(struct compute_vm_module *qemu, const struct atl_task_info *info)
{
    recover_operation(qemu, info);
    if (!is_interrupted(info))
        repair_after(qemu, info);
}

/*
 * True if no later operation of the guest is active, has succeeded or was interrupted. Only the newest
 * operation can hold the guest's lock. Clones are the exception: they share their source.
 */
static bool is_newest(const struct atl_task_info *infos, size_t index)
{
    for (size_t i = 0; i < index; i++) {
        if (compute_task_guest(&infos[i]) == compute_task_guest(&infos[index]) &&
            compute_task_is_of(&infos[i], types) &&
            (infos[i].state != ATL_TASK_STOPPED || compute_task_succeeded(&infos[i]) ||
             is_interrupted(&infos[i])))
            return false;
    }
    return true;
}

/*
 * True if the guest has had no task since this one. After a later task, the notes of a change may name other
 * volumes than they did.
 */
static bool is_last_task(const struct atl_task_info *infos, size_t index)
{
    for (size_t i = 0; i < index; i++)
        if (compute_task_guest(&infos[i]) == compute_task_guest(&infos[index]))
            return false;
    return true;
}

void compute_vm_operation_sweep(struct compute_vm_module *qemu)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_task_info *infos = NULL;
    size_t count = 0;
    size_t total = 0;
    atl_task_list(qemu->compute->reader, &(const struct atl_upid_filter){0}, &arena, &infos, &count, &total);
    for (size_t i = 0; i < count; i++) {
        if (is_interrupted_change(&infos[i]) && is_last_task(infos, i))
            recover_change(qemu, &infos[i]);
        const Atoll__Qemu__V1__Work *spec = has_failed(&infos[i]) ? read_spec(qemu, &infos[i], &arena) : NULL;
        if (spec == NULL)
            continue;
        const struct compute_guest_info *guest = compute_guest_info_find(qemu->infos, spec->vmid);
        bool is_locked = guest != NULL && guest->lock != NULL;
        bool is_clone = spec->reserved != NULL && spec->restore == NULL;
        if ((spec->upid == NULL && holds_reservation(qemu, spec)) ||
            (!is_clone && is_locked && is_interrupted(&infos[i]) && is_newest(infos, i)))
            start_recovery(qemu, &infos[i], spec);
    }
    for (size_t i = 0; i < compute_guest_info_count(qemu->infos); i++)
        repair_guest(qemu, compute_guest_info_at(qemu->infos, i)->vmid, false);
}
