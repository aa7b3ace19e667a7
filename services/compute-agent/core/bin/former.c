/* The jobs of a deleted guest; see former.h. */
#include "core/bin/former.h"

#include "atoll/bin/v1/record.msg.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

static bool is_backup_job(const Atoll__Bin__V1__Belonging *belonging)
{
    return atl_text_is(compute_bin_file_of(belonging), "jobs.cfg");
}

static const char *find_setting(const char *settings, const char *name, struct atl_arena *arena)
{
    struct atl_param *params = NULL;
    size_t count = 0;
    if (atl_form_params(settings, strlen(settings), arena, &params, &count, NULL) != ATL_OK)
        return NULL;
    const struct atl_param *param = ATL_FIND(params, count, name, name);
    return param != NULL ? param->value : NULL;
}

static const char *shorten_job(const Atoll__Bin__V1__Record *record, const char *settings,
                               struct atl_arena *arena)
{
    const char *id = atl_arena_format(arena, "%" PRIu32, record->vmid);
    const char *members = find_setting(settings, "vmid", arena);
    if (record->leaves_jobs && atl_text_is(members, id))
        return settings;
    const struct atl_param params[] = {{"id", find_setting(settings, "id", arena) ?: ""},
                                       {members != NULL ? "vmid" : "exclude", id}};
    ATL_BUF_AT_EXIT struct atl_buf form = {0};
    atl_form_encode(params, ATL_COUNT(params), &form);
    return atl_arena_strdup(arena, form.data);
}

char *compute_former_describe(const Atoll__Bin__V1__Record *record, struct atl_arena *arena)
{
    struct atl_former_guest guest =
        atl_former_guest_from_file(record->type, record->config.data, record->config.len, arena);
    for (size_t i = 0; i < record->n_belonging; i++) {
        const Atoll__Bin__V1__Belonging *job = record->belonging[i];
        if (is_backup_job(job))
            ATL_PUSH(arena, &guest.jobs,
                     (struct atl_param){job->kind, shorten_job(record, job->settings, arena)});
    }
    return atl_former_guest_write(&guest, arena);
}

struct compute_bin_call compute_former_plan_job(struct atl_param job, uint32_t former_vmid, uint32_t vmid,
                                                const char *present, struct atl_arena *arena)
{
    auto record = pb_bin_record();
    auto belonging = pb_bin_belonging();
    pb_bin_belonging_set_kind(&belonging, job.name);
    pb_bin_belonging_set_settings(&belonging, job.value);
    if (!is_backup_job(&belonging))
        return (struct compute_bin_call){0};
    record.vmid = former_vmid;
    record.leaves_jobs = find_setting(job.value, "type", arena) != NULL; /* it has all settings */
    return compute_bin_plan_call(&record, &belonging, vmid, present, arena);
}
