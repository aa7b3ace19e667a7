/* Names the snapshot of an update, and judges the changed guest; see update.h. */
#include "core/guest/update.h"

#include <string.h>

#include "pure/base/text.h"
#include "pure/formats/calendar.h"

#define SNAPSHOT_PREFIX "before-update-"

constexpr uint32_t READY_AFTER_S = 10;
constexpr uint32_t READY_TIMEOUT_S = 300;

char *compute_update_name_snapshot(const struct compute_snapshots *file, int64_t now)
{
    for (;; now++) {
        const struct atl_date date = atl_calendar_date(now / 86400);
        const int second = (int)(now % 86400);
        char *name =
            atl_arena_format(file->arena, SNAPSHOT_PREFIX "%04d%02d%02d-%02d%02d%02d", (int)date.year,
                             date.month, date.day, second / 3600, second / 60 % 60, second % 60);
        if (compute_snapshots_find(file, name) == NULL)
            return name;
    }
}

bool compute_update_has_taken(const struct compute_snapshots *file, const struct atl_section *section)
{
    const char *note =
        compute_snapshots_is_snapshot(section) && atl_text_begins(section->name, SNAPSHOT_PREFIX)
            ? compute_snapshots_get(file, section, "description")
            : NULL;
    const char *rest = note != NULL ? atl_text_after(note, COMPUTE_UPDATE_NOTE) : NULL;
    return rest != NULL && rest[strspn(rest, "\n")] == '\0';
}

const char *compute_update_find_earlier(const struct compute_snapshots *file, const char *own)
{
    for (size_t i = 1; i < *file->count; i++) {
        const struct atl_section *section = &(*file->sections)[i];
        if (compute_update_has_taken(file, section) && strcmp(section->name, own) != 0)
            return section->name;
    }
    return NULL;
}

uint32_t compute_ready_after_s(const Atoll__Guest__V1__Readiness *readiness)
{
    return readiness != NULL && readiness->has_ready_after ? readiness->ready_after : READY_AFTER_S;
}

enum compute_trial_verdict compute_update_judge(struct compute_update_trial *trial,
                                                const Atoll__Guest__V1__Readiness *readiness,
                                                enum compute_trial_sign sign, int64_t now_ms)
{
    const uint32_t limit_s =
        readiness != NULL && readiness->has_ready_timeout ? readiness->ready_timeout : READY_TIMEOUT_S;
    if (!trial->is_well)
        trial->well_since_ms = now_ms;
    trial->is_well = sign == COMPUTE_TRIAL_WELL;
    if (trial->is_well)
        return now_ms - trial->well_since_ms >= compute_ready_after_s(readiness) * INT64_C(1000)
                   ? COMPUTE_TRIAL_PASSED
                   : COMPUTE_TRIAL_GOES_ON;
    return sign == COMPUTE_TRIAL_BROKEN || now_ms >= limit_s * INT64_C(1000) ? COMPUTE_TRIAL_FAILED
                                                                             : COMPUTE_TRIAL_GOES_ON;
}
