/* Suggests the next step after an error. Clients match these error texts, so the texts cannot do that. */
#include "core/core.h"

#include <string.h>

#include "pure/base/reason.h"

/* The node repairs an interrupted operation by itself, and needs the lock until then. */
#define WAIT_FOR_LOCK(noun)                                                                                  \
    ("wait for its task (atoll task list) or its repair (atoll cluster check); only if it has neither: "     \
     "atoll " noun " unlock VMID")

static const char *const hints[ATL_REASONS] = {
    [ATL_REASON_VM_IS_LOCKED] = WAIT_FOR_LOCK("vm"),
    [ATL_REASON_CT_IS_LOCKED] = WAIT_FOR_LOCK("ct"),
    [ATL_REASON_GUEST_MIGRATES] = WAIT_FOR_LOCK("vm|ct"),
    [ATL_REASON_GUEST_IS_IMPORTED] = "to remove the imported guests instead, run: atoll import cancel",
    [ATL_REASON_GUEST_IS_STANDBY] =
        "the guest belongs to another site; bring it back with its plan: atoll recovery return|move PLAN",
    [ATL_REASON_VM_HIBERNATES] =
        "the VM is hibernated: atoll vm start VMID resumes it; atoll vm unlock VMID discards its memory",
    [ATL_REASON_CT_IS_MOUNTED] = "unmount it first: atoll ct unmount VMID",
    [ATL_REASON_VM_RUNS] = "stop it first: atoll vm shutdown VMID, or atoll vm stop VMID",
    [ATL_REASON_CT_RUNS] = "stop it first: atoll ct shutdown VMID, or atoll ct stop VMID",
    [ATL_REASON_GUEST_IS_PROTECTED] =
        "to allow this, run atoll vm set VMID --protection 0 (for a container: atoll ct set)",
    [ATL_REASON_NO_GUEST_AGENT] =
        "install qemu-guest-agent in the guest, run atoll vm set VMID --agent 1, then stop and start the VM",
    [ATL_REASON_NO_SUCH_GUEST] = "the guest may be of the other type or on another node; see atoll list",
};

/* The errors of single parameters have no reasons. */
static const struct parameter_hint {
    const char *field; /* without its number */
    enum atl_phrase phrase;
    const char *text;
} parameter_hints[] = {
    {"net", ATL_PHRASE_NAME_IS_MISSING,
     "a container's interface needs a name, as in --net0 name=eth0,bridge=vmbr0"},
};

static const char *find_parameter_hint(const char *field, const char *text)
{
    size_t length = strcspn(field, "0123456789");
    for (size_t i = 0; i < ATL_COUNT(parameter_hints); i++) {
        const struct parameter_hint *hint = &parameter_hints[i];
        if (strlen(hint->field) == length && strncmp(hint->field, field, length) == 0 &&
            atl_reason_has_phrase(text, hint->phrase))
            return hint->text;
    }
    return NULL;
}

enum atl_reason cli_error_reason(const struct atl_error *err)
{
    return err->reason != ATL_REASON_NONE ? err->reason : atl_reason_from_text(ATL_E_UNKNOWN, err->text);
}

const char *cli_error_hint(const struct atl_error *err, const struct atl_errors *errors)
{
    const char *hint = hints[cli_error_reason(err)];
    for (size_t i = 0; i < errors->count && hint == NULL; i++)
        hint = find_parameter_hint(errors->items[i].field, errors->items[i].text);
    return hint;
}

void cli_fill_hint(const char *hint, const char *vmid, struct atl_buf *out)
{
    for (const char *at; vmid != NULL && (at = strstr(hint, "VMID")) != NULL; hint = at + strlen("VMID"))
        atl_buf_printf(out, "%.*s%s", (int)(at - hint), hint, vmid);
    atl_buf_text(out, hint);
}
