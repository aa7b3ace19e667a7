/* Collects the findings of the check of a start; see check.h. */
#include "guest/check.h"

#include <stdarg.h>
#include <stdio.h>

#include "atoll/start/v1/check.msg.h"
#include "core/vm/config.h"
#include "guest/task_ports.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/guest/import_lock.h"

void compute_check_done(struct compute_check *check)
{
    atl_arena_done(&check->arena);
}

static void add_finding(const struct compute_guest_task *guest, bool is_fault, const char *setting,
                        const char *text)
{
    struct compute_check *check = guest->check;
    auto finding = pb_start_finding_new(&check->arena);
    const bool is_named = setting[0] == '\0' || atl_text_begins(text, setting);
    finding->vmid = guest->vmid;
    finding->is_fault = is_fault;
    finding->setting = setting[0] != '\0' ? atl_arena_strdup(&check->arena, setting) : NULL;
    finding->text =
        atl_arena_format(&check->arena, "%s%s%s", is_named ? "" : setting, is_named ? "" : ": ", text);
    ATL_PUSH(&check->arena, check, finding);
}

enum atl_code compute_guest_pass_setting(const struct compute_guest_task *guest, const char *setting,
                                         enum atl_code code, const struct atl_error *err)
{
    if (code == ATL_OK || code == ATL_E_CANCELLED || guest->check == NULL)
        return code;
    add_finding(guest, true, setting, err->text);
    return ATL_OK;
}

enum atl_code compute_guest_pass(const struct compute_guest_task *guest, enum atl_code code,
                                 const struct atl_error *err)
{
    if (code == ATL_OK || guest->check == NULL)
        return code;
    return compute_guest_pass_setting(guest, err->field, code, err);
}

void compute_guest_notice(const struct compute_guest_task *guest, const char *format, ...)
{
    char text[ATL_TASK_LINE_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    if (guest->check != NULL)
        add_finding(guest, false, "", text);
    else
        atl_task_warn(guest->task, "%s", text);
}

bool compute_guest_assumes(const struct compute_guest_task *guest, const char *setting)
{
    return guest->check != NULL && compute_list_has(guest->check->assumed ?: "", setting);
}

void compute_guest_assume(const struct compute_guest_task *guest, const char *setting)
{
    struct compute_check *check = guest->check;
    check->assumed = compute_list_add(check->assumed ?: "", setting, &check->arena);
}

void compute_guest_check_start_lock(const struct compute_guest_task *guest, const char *lock)
{
    struct atl_error error = {0};
    if (guest->check->is_import || compute_guest_lock_is(lock, "suspended"))
        return;
    if (compute_guest_lock_is(lock, ATL_IMPORT_LOCK))
        compute_guest_notice(guest, "the guest starts only after 'atoll import confirm'");
    else if (compute_guest_check_unlocked(guest->kind, lock, &error) != ATL_OK)
        add_finding(guest, true, "", error.text);
}

void compute_guest_check_each_port(const struct compute_guest_task *guest,
                                   const Atoll__Network__V1__PortsRequest *ports)
{
    for (size_t i = 0; i < ports->n_nic; i++) {
        Atoll__Network__V1__PortsRequest one = *ports;
        const char *name = atl_arena_format(guest->arena, "net%" PRIu32, ports->nic[i]->index);
        struct atl_error error = {0};
        one.nic = &ports->nic[i];
        one.n_nic = 1;
        if (!compute_guest_assumes(guest, name) &&
            compute_ports_check(guest->task, &one, guest->arena, NULL, &error) != ATL_OK)
            add_finding(guest, true, name, error.text);
    }
}

enum atl_code compute_guest_log_findings(const struct compute_guest_task *guest, struct atl_error *err)
{
    const struct compute_check *check = guest->check;
    const char *first = NULL;
    size_t more = 0;
    for (size_t i = 0; i < check->count; i++) {
        const Atoll__Start__V1__Finding *finding = check->items[i];
        if (finding->is_fault)
            atl_task_log(guest->task, "fault: %s", finding->text);
        else
            atl_task_warn(guest->task, "%s", finding->text);
        more += finding->is_fault && first != NULL;
        first = first == NULL && finding->is_fault ? finding->text : first;
    }
    if (first == NULL)
        return ATL_OK;
    if (more == 0)
        return atl_fail(err, ATL_E_STATE, NULL, "guest %" PRIu32 " cannot start: %s", guest->vmid, first);
    return atl_fail(err, ATL_E_STATE, NULL, "guest %" PRIu32 " cannot start: %zu faults, first %s",
                    guest->vmid, more + 1, first);
}
