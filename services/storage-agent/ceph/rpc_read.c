/* The methods that read the state of Ceph. */
#include <stdlib.h>
#include <string.h>

#include "ceph/ceph.h"

enum { LOG_LINES = 50 };

static const struct view {
    const char *method;
    storage_ceph_view_fn *fn;
    unsigned int topics;
    enum { NEEDS_CEPH, NEEDS_CONF, NEEDS_NOTHING } needs;
} views[] = {
    {"Cluster.GetOverview", storage_ceph_view_overview, CEPH_FOR_HEALTH, NEEDS_NOTHING},
    {"Cluster.GetHealth", storage_ceph_view_health, CEPH_FOR_HEALTH, NEEDS_CONF},
    {"Cluster.GetStatus", storage_ceph_view_status, CEPH_FOR_STATUS, NEEDS_CEPH},
    {"Cluster.GetNodeStatus", storage_ceph_view_status, CEPH_FOR_STATUS, NEEDS_CEPH},
    {"Cluster.GetMetadata", storage_ceph_view_metadata, CEPH_FOR_METADATA, NEEDS_CEPH},
    {"Cluster.ListFlags", storage_ceph_view_flags, CEPH_TOPIC(OSD_MAP), NEEDS_CEPH},
    {"Cluster.GetFlag", storage_ceph_view_flag, CEPH_TOPIC(OSD_MAP), NEEDS_CEPH},
    {"Cluster.GetFile", storage_ceph_view_file, 0, NEEDS_CONF},
    {"Cluster.ListSettings", storage_ceph_view_settings, CEPH_TOPIC(CONFIG), NEEDS_CEPH},
    {"Cluster.GetValues", storage_ceph_view_values, CEPH_TOPIC(CONFIG), NEEDS_CEPH},
    {"Daemons.ListMonitors", storage_ceph_view_monitors, CEPH_FOR_DAEMONS, NEEDS_CONF},
    {"Daemons.ListManagers", storage_ceph_view_managers, CEPH_FOR_DAEMONS, NEEDS_CONF},
    {"Daemons.ListServers", storage_ceph_view_servers, CEPH_FOR_DAEMONS, NEEDS_CONF},
    {"Osds.GetTree", storage_ceph_view_tree, CEPH_FOR_OSDS, NEEDS_CEPH},
    {"Osds.List", storage_ceph_view_osds, CEPH_FOR_OSDS, NEEDS_CEPH},
    {"Pools.List", storage_ceph_view_pools, CEPH_FOR_POOLS, NEEDS_CEPH},
    {"Pools.Get", storage_ceph_view_pool, CEPH_FOR_POOLS, NEEDS_CEPH},
    {"Pools.ListRules", storage_ceph_view_rules, CEPH_TOPIC(RULES), NEEDS_CEPH},
    {"Pools.ListFileSystems", storage_ceph_view_file_systems, CEPH_FOR_FILE_SYSTEMS, NEEDS_CEPH},
};

static const struct view *view_of(const struct atl_request *request)
{
    size_t at = 0;
    while (at + 1 < ATL_COUNT(views) &&
           !storage_ceph_is_method(atl_request_rpc(request)->name, views[at].method))
        at++;
    return &views[at];
}

static void show(struct storage_job *job)
{
    const struct view *view = view_of(job->request);
    struct storage_ceph *ceph = job->extra;
    if (ceph->login.monitors == NULL && view->needs != NEEDS_CEPH)
        ceph->facts.failure = "Ceph has no monitor yet";
    else
        job->code = storage_ceph_learn(ceph, view->topics, &job->err);
    if (job->code == ATL_OK || view->needs != NEEDS_CEPH) {
        job->output = view->fn(&ceph->facts, job->input, &job->err);
        job->code = job->output != NULL ? ATL_OK : job->err.code;
    }
    storage_ceph_facts_done(&ceph->facts);
}

void storage_ceph_rpc_view(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    static const char *const modify[] = {"Sys.Modify", NULL};
    struct storage_job *job =
        storage_ceph_job(user, request, input, view_of(request)->needs != NEEDS_NOTHING);
    if (job == NULL)
        return;
    ((struct storage_ceph *)job->extra)->facts.shows_secrets =
        atl_authorizer_require(job->agent->authorizer, atl_request_principal(request), "/", modify, NULL) ==
        ATL_OK;
    storage_job_submit(job, show);
}

/* --- what only this node knows --- */

static Atoll__Ceph__V1__Report *ask_node(struct storage_job *job, const char *action, const uint32_t *osd)
{
    Atoll__Ceph__V1__Job *order = storage_ceph_new_job(job->extra, action);
    Atoll__Ceph__V1__Report *report = NULL;
    pb_ceph_job_set_kind(order, "osd");
    order->name = osd != NULL ? storage_ceph_number(*osd, &job->arena) : NULL;
    job->code = storage_ceph_send(order, &job->arena, &report, &job->err);
    return report;
}

static void show_crush(struct storage_job *job)
{
    Atoll__Ceph__V1__Text *answer = pb_ceph_text_new(&job->arena);
    answer->text = ask_node(job, "crush", NULL)->text;
    job->output = &answer->base;
}

static void show_log(struct storage_job *job)
{
    const Atoll__Ceph__V1__LogRequest *in = (const void *)job->input;
    const uint64_t limit = in->has_limit ? in->limit : LOG_LINES;
    Atoll__Ceph__V1__Log *log = pb_ceph_log_new(&job->arena);
    char *rest = ask_node(job, "log", NULL)->text;
    size_t capacity = 0;
    pb_ceph_log_set_total(log, 0);
    for (char *text = NULL; (text = strsep(&rest, "\n")) != NULL;) {
        if (text[0] == '\0' || ++log->total <= in->start || (limit != 0 && log->n_entry == limit))
            continue;
        Atoll__Ceph__V1__LogLine *line = pb_ceph_log_line_new(&job->arena);
        line->t = text;
        pb_ceph_log_line_set_n(line, log->total);
        pb_ceph_log_add_entry(log, &job->arena, &capacity, line);
    }
    job->output = &log->base;
}

static void show_releases(struct storage_job *job)
{
    enum { OLDEST = 16 };
    static const char *const names[] = {"pacific", "quincy", "reef", "squid", "tentacle"};
    Atoll__Ceph__V1__Releases *list = pb_ceph_releases_new(&job->arena);
    const char *version = ask_node(job, "candidate", NULL)->text;
    job->output = &list->base;
    if (version == NULL || version[0] == '\0')
        return;
    const unsigned long at = strtoul(version, NULL, 10) - OLDEST;
    Atoll__Ceph__V1__Release *release = pb_ceph_release_new(&job->arena);
    pb_ceph_release_set_release(release, at < ATL_COUNT(names) ? names[at] : "unknown");
    pb_ceph_release_set_version(release,
                                atl_arena_strndup(&job->arena, version, strspn(version, "0123456789.")));
    pb_ceph_release_set_available(release, true);
    pb_ceph_release_set_is_default(release, true);
    pb_ceph_release_set_unsupported(release, at >= ATL_COUNT(names));
    pb_ceph_releases_add_entry(list, &job->arena, NULL, release);
}

static void show_osd(struct storage_job *job)
{
    struct storage_ceph *ceph = job->extra;
    job->code = storage_ceph_learn(ceph, CEPH_TOPIC(OSD_METADATA), &job->err);
    Atoll__Ceph__V1__OsdDetails *details =
        job->code == ATL_OK ? storage_ceph_view_osd(&ceph->facts, job->input, &job->err) : NULL;
    storage_ceph_facts_done(&ceph->facts);
    job->code = job->err.code;
    if (details == NULL)
        return;
    const Atoll__Ceph__V1__Report *report = ask_node(job, "describe-osd", &details->osd->id);
    pb_ceph_osd_process_set_encrypted(details->osd, report->n_volumes > 0 && report->volumes[0]->encrypted);
    pb_ceph_osd_process_set_mem_usage(details->osd, report->memory_bytes);
    if (report->has_pid)
        pb_ceph_osd_process_set_pid(details->osd, report->pid);
    job->output = &details->base;
}

static void show_volume(struct storage_job *job)
{
    const Atoll__Ceph__V1__VolumeRequest *in = (const void *)job->input;
    const char *type = in->type ?: "block";
    const Atoll__Ceph__V1__Report *report = ask_node(job, "describe-osd", &in->osdid);
    for (size_t i = 0; i < report->n_volumes; i++)
        if (report->volumes[i]->type != NULL && strcmp(report->volumes[i]->type, type) == 0)
            job->output = &report->volumes[i]->base;
    if (job->code == ATL_OK && job->output == NULL)
        job->code = atl_fail(&job->err, ATL_E_ABSENT, NULL, "osd.%" PRIu32 " has no %s volume on this node",
                             in->osdid, type);
}

void storage_ceph_rpc_local(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    static const struct {
        const char *method;
        void (*act)(struct storage_job *job);
    } acts[] = {{"Cluster.ListReleases", show_releases},
                {"Cluster.GetLog", show_log},
                {"Pools.GetCrush", show_crush},
                {"Osds.GetDetails", show_osd},
                {"Osds.GetVolume", show_volume}};
    size_t at = 0;
    while (at + 1 < ATL_COUNT(acts) &&
           !storage_ceph_is_method(atl_request_rpc(request)->name, acts[at].method))
        at++;
    struct storage_job *job = storage_ceph_job(user, request, input, acts[at].act != show_releases);
    if (job != NULL)
        storage_job_submit(job, acts[at].act);
}
