/* The methods that read the state of Ceph. */
#include <stdlib.h>
#include <string.h>

#include "client.h"
#include "pure/base/text.h"

constexpr int LOG_LINES = 50;

struct view {
    ceph_view_fn *fn;
    unsigned int topics;
    enum { NEEDS_CEPH, NEEDS_CONF, NEEDS_NOTHING } needs;
};

static enum atl_code show(struct atl_oneshot *call, const void *input, const struct view *view,
                          struct atl_error *err)
{
    CEPH_CLIENT_AT_EXIT struct ceph_client ceph = {0};
    ATL_TRY(view->needs == NEEDS_NOTHING ? ceph_open_any(&ceph, call, err) : ceph_open(&ceph, call, err));
    ceph.state.shows_secrets = call->request->privileged;

    struct atl_error cause = {0};
    if (ceph.login.monitors == NULL && view->needs != NEEDS_CEPH)
        ceph.state.failure = "Ceph has no monitor yet";
    else if (ceph_read_state(&ceph, view->topics, &cause) != ATL_OK && view->needs == NEEDS_CEPH)
        return atl_fail_from(err, &cause, "%s", cause.text);

    call->output = view->fn(&ceph.state, input, err);
    return call->output != NULL ? ATL_OK : err->code;
}

/* Defines a method that shows a view. The arguments are the members of its struct view. */
#define VIEW(method, ...)                                                                                    \
    static enum atl_code show_##method(struct atl_oneshot *call, const void *input, struct atl_error *err)   \
    {                                                                                                        \
        return show(call, input, &(const struct view){__VA_ARGS__}, err);                                    \
    }                                                                                                        \
    ATL_ONESHOT(ceph_v1_##method) = {.answer_any = show_##method}

VIEW(Cluster_GetOverview, ceph_view_overview, CEPH_FOR_HEALTH, NEEDS_NOTHING);
VIEW(Cluster_GetHealth, ceph_view_health, CEPH_FOR_HEALTH, NEEDS_CONF);
VIEW(Cluster_GetStatus, ceph_view_status, CEPH_FOR_STATUS, NEEDS_CEPH);
VIEW(Cluster_GetNodeStatus, ceph_view_status, CEPH_FOR_STATUS, NEEDS_CEPH);
VIEW(Cluster_GetMetadata, ceph_view_metadata, CEPH_FOR_METADATA, NEEDS_CEPH);
VIEW(Cluster_ListFlags, ceph_view_flags, CEPH_TOPIC(OSD_MAP), NEEDS_CEPH);
VIEW(Cluster_GetFlag, ceph_view_flag, CEPH_TOPIC(OSD_MAP), NEEDS_CEPH);
VIEW(Cluster_GetFile, ceph_view_file, 0, NEEDS_CONF);
VIEW(Cluster_ListSettings, ceph_view_settings, CEPH_TOPIC(CONFIG), NEEDS_CEPH);
VIEW(Cluster_GetValues, ceph_view_values, CEPH_TOPIC(CONFIG), NEEDS_CEPH);
VIEW(Daemons_ListMonitors, ceph_view_monitors, CEPH_FOR_DAEMONS, NEEDS_CONF);
VIEW(Daemons_ListManagers, ceph_view_managers, CEPH_FOR_DAEMONS, NEEDS_CONF);
VIEW(Daemons_ListServers, ceph_view_servers, CEPH_FOR_DAEMONS, NEEDS_CONF);
VIEW(Osds_GetTree, ceph_view_tree, CEPH_FOR_OSDS, NEEDS_CEPH);
VIEW(Osds_List, ceph_view_osds, CEPH_FOR_OSDS, NEEDS_CEPH);
VIEW(Pools_List, ceph_view_pools, CEPH_FOR_POOLS, NEEDS_CEPH);
VIEW(Pools_Get, ceph_view_pool, CEPH_FOR_POOLS, NEEDS_CEPH);
VIEW(Pools_ListRules, ceph_view_rules, CEPH_TOPIC(RULES), NEEDS_CEPH);
VIEW(Pools_ListFileSystems, ceph_view_file_systems, CEPH_FOR_FILE_SYSTEMS, NEEDS_CEPH);

/* --- what only this node knows --- */

/* Sends a job to this node's worker. `osd` may be NULL. */
static enum atl_code ask_node(const struct ceph_client *ceph, enum atl_ceph_action action,
                              const uint32_t *osd, Atoll__Ceph__V1__Report **ret_report,
                              struct atl_error *err)
{
    Atoll__Ceph__V1__Job *job = ceph_new_job(ceph, action);
    pb_ceph_job_set_kind(job, "osd");
    job->name = osd != NULL ? ceph_number(*osd, ceph->call->arena) : NULL;
    return ceph_send(ceph, job, ret_report, err);
}

static enum atl_code show_crush(struct atl_oneshot *call, const Atoll__Ceph__V1__NodeRequest *,
                                struct atl_error *err)
{
    CEPH_CLIENT_AT_EXIT struct ceph_client ceph = {0};
    Atoll__Ceph__V1__Report *report = NULL;
    ATL_TRY(ceph_open(&ceph, call, err));
    ATL_TRY(ask_node(&ceph, ATL_CEPH_CRUSH, NULL, &report, err));

    auto answer = pb_ceph_text_new(call->arena);
    answer->text = report->text;
    call->output = &answer->base;
    return ATL_OK;
}

static enum atl_code show_log(struct atl_oneshot *call, const Atoll__Ceph__V1__LogRequest *in,
                              struct atl_error *err)
{
    CEPH_CLIENT_AT_EXIT struct ceph_client ceph = {0};
    Atoll__Ceph__V1__Report *report = NULL;
    ATL_TRY(ceph_open(&ceph, call, err));
    ATL_TRY(ask_node(&ceph, ATL_CEPH_LOG, NULL, &report, err));

    const uint64_t limit = in->has_limit ? in->limit : LOG_LINES;
    auto log = pb_ceph_log_new(call->arena);
    size_t capacity = 0;
    pb_ceph_log_set_total(log, 0);
    for (char *rest = report->text, *text = NULL; (text = strsep(&rest, "\n")) != NULL;) {
        if (text[0] == '\0' || ++log->total <= in->start || (limit != 0 && log->n_entry == limit))
            continue;
        auto line = pb_ceph_log_line_new(call->arena);
        line->t = text;
        pb_ceph_log_line_set_n(line, log->total);
        pb_ceph_log_add_entry(log, call->arena, &capacity, line);
    }
    call->output = &log->base;
    return ATL_OK;
}

/* Lists the one release that the node's package sources offer. */
static enum atl_code show_releases(struct atl_oneshot *call, const Atoll__Ceph__V1__NodeRequest *,
                                   struct atl_error *err)
{
    constexpr int OLDEST = 16;
    static const char *const names[] = {"pacific", "quincy", "reef", "squid", "tentacle"};
    CEPH_CLIENT_AT_EXIT struct ceph_client ceph = {0};
    Atoll__Ceph__V1__Report *report = NULL;
    ATL_TRY(ceph_load(&ceph, call, err));
    ATL_TRY(ask_node(&ceph, ATL_CEPH_CANDIDATE, NULL, &report, err));
    const char *version = report->text;
    if (version == NULL || version[0] == '\0')
        return ATL_OK;

    const unsigned long at = strtoul(version, NULL, 10) - OLDEST;
    auto release = pb_ceph_release_new(call->arena);
    pb_ceph_release_set_release(release, at < ATL_COUNT(names) ? names[at] : "unknown");
    pb_ceph_release_set_version(release,
                                atl_arena_strndup(call->arena, version, strspn(version, "0123456789.")));
    pb_ceph_release_set_available(release, true);
    pb_ceph_release_set_is_default(release, true);
    pb_ceph_release_set_unsupported(release, at >= ATL_COUNT(names));

    auto list = pb_ceph_releases_new(call->arena);
    pb_ceph_releases_add_entry(list, call->arena, NULL, release);
    call->output = &list->base;
    return ATL_OK;
}

static enum atl_code show_osd(struct atl_oneshot *call, const Atoll__Ceph__V1__OsdRequest *in,
                              struct atl_error *err)
{
    CEPH_CLIENT_AT_EXIT struct ceph_client ceph = {0};
    ATL_TRY(ceph_open(&ceph, call, err));
    ATL_TRY(ceph_read_state(&ceph, CEPH_TOPIC(OSD_METADATA), err));
    Atoll__Ceph__V1__OsdDetails *details = ceph_view_osd(&ceph.state, in, err);
    if (details == NULL)
        return err->code;

    Atoll__Ceph__V1__Report *report = NULL;
    ATL_TRY(ask_node(&ceph, ATL_CEPH_DESCRIBE_OSD, &details->osd->id, &report, err));
    pb_ceph_osd_process_set_encrypted(details->osd, report->n_volumes > 0 && report->volumes[0]->encrypted);
    pb_ceph_osd_process_set_mem_usage(details->osd, report->memory_bytes);
    if (report->has_pid)
        pb_ceph_osd_process_set_pid(details->osd, report->pid);
    call->output = &details->base;
    return ATL_OK;
}

static enum atl_code show_volume(struct atl_oneshot *call, const Atoll__Ceph__V1__VolumeRequest *in,
                                 struct atl_error *err)
{
    CEPH_CLIENT_AT_EXIT struct ceph_client ceph = {0};
    Atoll__Ceph__V1__Report *report = NULL;
    ATL_TRY(ceph_open(&ceph, call, err));
    ATL_TRY(ask_node(&ceph, ATL_CEPH_DESCRIBE_OSD, &in->osdid, &report, err));

    const char *type = in->type ?: "block";
    for (size_t i = 0; i < report->n_volumes; i++)
        if (atl_text_is(report->volumes[i]->type, type))
            call->output = &report->volumes[i]->base;
    if (call->output == NULL)
        return atl_fail(err, ATL_E_ABSENT, NULL, "osd.%" PRIu32 " has no %s volume on this node", in->osdid,
                        type);
    return ATL_OK;
}

ATL_ONESHOT(ceph_v1_Cluster_ListReleases) = {.answer = show_releases};
ATL_ONESHOT(ceph_v1_Cluster_GetLog) = {.answer = show_log};
ATL_ONESHOT(ceph_v1_Pools_GetCrush) = {.answer = show_crush};
ATL_ONESHOT(ceph_v1_Osds_GetDetails) = {.answer = show_osd};
ATL_ONESHOT(ceph_v1_Osds_GetVolume) = {.answer = show_volume};
