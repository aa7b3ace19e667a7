/* The methods that send one command to Ceph, and the creation of ceph.conf. */
#include <string.h>

#include "atoll/task/v1/common.msg.h"
#include "ceph/ceph.h"
#include "core/ceph/safety.h"
#include "io/random.h"

static enum atl_code make_conf(struct atl_request *request, const ProtobufCMessage *input,
                               struct atl_txn *txn, void *user, struct atl_errors *errors,
                               struct atl_error *err)
{
    const Atoll__Ceph__V1__InitRequest *in = (const void *)input;
    const struct atl_file *file =
        atl_tree_cache_get(((struct storage_agent *)user)->tree_cache, STORAGE_CEPH_CONF);
    struct storage_ceph ceph = {.facts.arena = atl_request_arena(request)};
    char fsid[ATL_UUID_SIZE];
    (void)errors;
    if (in->has_min_size && in->min_size > (in->has_size ? in->size : 3))
        return atl_fail(err, ATL_E_INVALID, "min_size", "it cannot exceed the size");
    storage_ceph_load(&ceph, file, NULL);
    if (file != NULL && ceph.facts.conf == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "ceph.conf is not a text file");
    const char *conf = storage_ceph_conf_init(ceph.facts.conf, in, atl_random_uuid(fsid), ceph.facts.arena);
    if (file != NULL)
        atl_txn_compare(txn, STORAGE_CEPH_CONF, file->revision);
    else
        atl_txn_absent(txn, STORAGE_CEPH_CONF);
    atl_txn_put(txn, STORAGE_CEPH_CONF, conf, strlen(conf));
    return ATL_OK;
}

void storage_ceph_rpc_init(struct storage_agent *agent, struct atl_request *request,
                           const Atoll__Ceph__V1__InitRequest *in)
{
    atl_edit_begin(agent->edits,
                   &(const struct atl_edit){.request = request,
                                            .input = &in->base,
                                            .output = &pb_task_nothing_new(atl_request_arena(request))->base,
                                            .make = make_conf,
                                            .user = agent});
}

/* --- commands --- */

static void run(struct storage_job *job, Atoll__Ceph__V1__Command *command)
{
    job->code = storage_ceph_run(job->extra, command, &job->err);
    job->output = &pb_task_nothing_new(&job->arena)->base;
}

static void set_flag(struct storage_job *job)
{
    const Atoll__Ceph__V1__SetFlagRequest *in = (const void *)job->input;
    run(job,
        STORAGE_CEPH_COMMAND(&job->arena, in->value ? "osd set" : "osd unset", {"key", .text = in->flag}));
}

/* Ceph only notes an unknown name, and reports success. */
static void set_noout(struct storage_job *job)
{
    const Atoll__Ceph__V1__NooutRequest *in = (const void *)job->input;
    struct storage_ceph *ceph = job->extra;
    job->code = storage_ceph_learn(ceph, CEPH_TOPIC(OSD_TREE), &job->err);
    if (job->code == ATL_OK &&
        atl_json_find(storage_ceph_fact(&ceph->facts, CEPH_OSD_TREE, "nodes"), "name", in->host) == NULL)
        job->code = atl_fail(&job->err, ATL_E_ABSENT, NULL, "the tree of OSDs has no host '%s'", in->host);
    storage_ceph_facts_done(&ceph->facts);
    if (job->code == ATL_OK)
        run(job, storage_ceph_noout(in->host, in->value, &job->arena));
}

static void set_setting(struct storage_job *job)
{
    const Atoll__Ceph__V1__SetSettingRequest *in = (const void *)job->input;
    run(job, STORAGE_CEPH_COMMAND(&job->arena, in->value != NULL ? "config set" : "config rm",
                                  {"who", .text = in->section}, {"name", .text = in->name},
                                  {"value", .text = in->value}));
}

/* Returns the OSD's id as text, or NULL after a failure. */
static const char *check_osd(struct storage_job *job, uint32_t id, bool checks_space)
{
    struct storage_ceph *ceph = job->extra;
    const char *text = storage_ceph_number(id, &job->arena);
    job->code = storage_ceph_learn(ceph, checks_space ? CEPH_FOR_OSDS : CEPH_TOPIC(OSD_MAP), &job->err);
    if (job->code == ATL_OK && storage_ceph_find_osd(&ceph->facts, text) == NULL)
        job->code = atl_fail(&job->err, ATL_E_ABSENT, NULL, "osd.%s does not exist", text);
    if (job->code == ATL_OK && checks_space)
        job->code = storage_ceph_check_out(&ceph->facts, id, &job->err);
    storage_ceph_facts_done(&ceph->facts);
    return job->code == ATL_OK ? text : NULL;
}

static void mark_in(struct storage_job *job)
{
    const char *id = check_osd(job, ((const Atoll__Ceph__V1__OsdRequest *)job->input)->osdid, false);
    if (id != NULL)
        run(job, STORAGE_CEPH_COMMAND(&job->arena, "osd in", {"ids", .words = id}));
}

static void mark_out(struct storage_job *job)
{
    const Atoll__Ceph__V1__OutRequest *in = (const void *)job->input;
    const char *id = check_osd(job, in->osdid, !in->force);
    if (id != NULL)
        run(job, STORAGE_CEPH_COMMAND(&job->arena, "osd out", {"ids", .words = id}));
}

static void scrub(struct storage_job *job)
{
    const Atoll__Ceph__V1__ScrubRequest *in = (const void *)job->input;
    const char *id = check_osd(job, in->osdid, false);
    if (id != NULL)
        run(job, STORAGE_CEPH_COMMAND(&job->arena, in->deep ? "osd deep-scrub" : "osd scrub",
                                      {"who", .text = id}));
}

static void create_rule(struct storage_job *job)
{
    const Atoll__Ceph__V1__CreateRuleRequest *in = (const void *)job->input;
    struct storage_ceph *ceph = job->extra;
    job->code = storage_ceph_learn(ceph, CEPH_TOPIC(RULES), &job->err);
    if (job->code == ATL_OK && atl_json_find(ceph->facts.reports[CEPH_RULES], "rule_name", in->name) != NULL)
        job->code = atl_fail(&job->err, ATL_E_EXISTS, "name", "rule '%s' already exists", in->name);
    storage_ceph_facts_done(&ceph->facts);
    if (job->code == ATL_OK)
        run(job,
            STORAGE_CEPH_COMMAND(&job->arena, "osd crush rule create-replicated", {"name", .text = in->name},
                                 {"root", .text = "default"}, {"type", .text = in->failure_domain ?: "host"},
                                 {"class", .text = in->device_class}));
}

static void destroy_rule(struct storage_job *job)
{
    const Atoll__Ceph__V1__RuleRequest *in = (const void *)job->input;
    run(job, STORAGE_CEPH_COMMAND(&job->arena, "osd crush rule rm", {"name", .text = in->name}));
}

static void ask_about(struct storage_job *job, const char *kind, const char *ids,
                      Atoll__Ceph__V1__Safety *safety)
{
    const Atoll__Ceph__V1__SafetyRequest *in = (const void *)job->input;
    const Atoll__Ceph__V1__Answer *answer = NULL;
    struct storage_ceph *ceph = job->extra;
    const bool destroys = strcmp(in->action, "destroy") == 0;
    if (!destroys && strcmp(kind, "osd") == 0)
        job->code = storage_ceph_learn(ceph, CEPH_TOPIC(OSD_MAP), &job->err);
    Atoll__Ceph__V1__Command *question = storage_ceph_ask_safety(&ceph->facts, kind, ids, destroys);
    storage_ceph_facts_done(&ceph->facts);
    if (job->code == ATL_OK)
        job->code = storage_ceph_ask(ceph, question, &answer, &job->err);
    if (job->code != ATL_OK)
        return;
    pb_ceph_safety_set_safe(safety, answer->result == 0);
    safety->status = answer->message;
}

static void ask_safety(struct storage_job *job)
{
    static const char *const kinds[] = {"osd", "mon", "mds"};
    const Atoll__Ceph__V1__SafetyRequest *in = (const void *)job->input;
    const struct storage_ceph *ceph = job->extra;
    Atoll__Ceph__V1__Safety *safety = pb_ceph_safety_new(&job->arena);
    job->output = &safety->base;
    if (strcmp(in->service, "node") != 0) {
        ask_about(job, in->service, in->id, safety);
        return;
    }
    size_t at = 0;
    while (at < ceph->facts.host_count && strcmp(ceph->facts.hosts[at]->node, in->id) != 0)
        at++;
    if (at == ceph->facts.host_count)
        job->code = atl_fail(&job->err, ATL_E_ABSENT, "id", "Ceph has no node '%s'", in->id);
    pb_ceph_safety_set_safe(safety, true);
    for (size_t i = 0; job->code == ATL_OK && safety->safe && i < ATL_COUNT(kinds); i++) {
        const char *ids = storage_ceph_daemons_of(&ceph->facts, in->id, kinds[i]);
        if (ids != NULL)
            ask_about(job, kinds[i], ids, safety);
    }
}

void storage_ceph_rpc_change(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    static const struct {
        const char *method;
        void (*act)(struct storage_job *job);
    } acts[] = {{"Cluster.SetFlag", set_flag},       {"Cluster.SetNoout", set_noout},
                {"Cluster.SetSetting", set_setting}, {"Osds.MarkIn", mark_in},
                {"Osds.MarkOut", mark_out},          {"Osds.Scrub", scrub},
                {"Pools.CreateRule", create_rule},   {"Pools.DestroyRule", destroy_rule},
                {"Daemons.GetSafety", ask_safety}};
    size_t at = 0;
    while (at + 1 < ATL_COUNT(acts) &&
           !storage_ceph_is_method(atl_request_rpc(request)->name, acts[at].method))
        at++;
    struct storage_job *job = storage_ceph_job(user, request, input, true);
    if (job != NULL)
        storage_job_submit(job, acts[at].act);
}
