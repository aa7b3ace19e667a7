/* The table of released messages and their reasons. */
#include "pure/base/reason.h"

#include <string.h>

/* The first match counts. REST answers, Proxmox VE and the stored results of tasks have only these texts. */
static const struct {
    const char *fragment;
    enum atl_reason reason;
} released[] = {
    {"Allow that address first", ATL_REASON_LOCKS_OUT},
    {"has no quorum", ATL_REASON_NO_QUORUM},
    {"detected modified configuration", ATL_REASON_DIGEST_CHANGED},
    {"has not ended", ATL_REASON_CHANGE_IN_PROGRESS},
    {"of Ceph uses it", ATL_REASON_DISK_IS_OSD},
    {"postponed: ", ATL_REASON_POSTPONED},
    {"locked (migrate)", ATL_REASON_GUEST_MIGRATES},
    {"is locked (import)", ATL_REASON_GUEST_IS_IMPORTED},
    {"is locked (standby)", ATL_REASON_GUEST_IS_STANDBY},
    {"VM is locked (suspended)", ATL_REASON_VM_HIBERNATES},
    {"CT is locked (mounted)", ATL_REASON_CT_IS_MOUNTED},
    {"VM is locked", ATL_REASON_VM_IS_LOCKED},
    {"CT is locked", ATL_REASON_CT_IS_LOCKED},
    {"is running - destroy failed", ATL_REASON_VM_RUNS},
    {"- container is running", ATL_REASON_CT_RUNS},
    {"protection mode enabled", ATL_REASON_GUEST_IS_PROTECTED},
    {"No QEMU guest agent configured", ATL_REASON_NO_GUEST_AGENT},
    {"Configuration file '", ATL_REASON_NO_SUCH_GUEST},
    {"Sys.Modify", ATL_REASON_NEEDS_SYS_MODIFY},
    {"does not exist", ATL_REASON_ABSENT},
    {"already exists", ATL_REASON_EXISTS},
};

static const struct {
    const char *fragment;
    enum atl_phrase phrase;
    bool is_start;
} phrases[] = {
    {"name: property is missing", ATL_PHRASE_NAME_IS_MISSING, false},
    {"storage '", ATL_PHRASE_NAMES_STORAGE, true},
    {"successfully imported ", ATL_PHRASE_VOLUME_IMPORTED, true},
};

bool atl_reason_has_phrase(const char *text, enum atl_phrase phrase)
{
    for (size_t i = 0; i < ATL_COUNT(phrases); i++) {
        const char *found = phrases[i].phrase == phrase ? strstr(text, phrases[i].fragment) : NULL;
        if (found != NULL && (found == text || !phrases[i].is_start))
            return true;
    }
    return false;
}

enum atl_reason atl_reason_from_text(enum atl_code code, const char *text)
{
    for (size_t i = 0; i < ATL_COUNT(released); i++)
        if ((code == ATL_E_UNKNOWN || code == atl_reason_code(released[i].reason)) &&
            strstr(text, released[i].fragment) != NULL)
            return released[i].reason;
    return ATL_REASON_NONE;
}

const char *atl_reason_to_text(enum atl_reason reason)
{
    static const char *const names[ATL_REASONS] = {
        [ATL_REASON_WRONG_PASSWORD] = "wrong-password",
        [ATL_REASON_LOCKS_OUT] = "locks-out",
    };
    return reason < ATL_REASONS ? names[reason] : NULL;
}
