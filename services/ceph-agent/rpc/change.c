/* The methods that send one command to Ceph, and the creation of ceph.conf. */
#include <string.h>

#include "client.h"
#include "core/safety.h"
#include "io/random.h"
#include "pure/base/array.h"

static enum atl_code write_conf(struct atl_oneshot *call, const Atoll__Ceph__V1__InitRequest *in,
                                struct atl_error *err)
{
    CEPH_CLIENT_AT_EXIT struct ceph_client ceph = {0};
    if (in->has_min_size && in->min_size > (in->has_size ? in->size : 3))
        return atl_fail(err, ATL_E_INVALID, "min_size", "it cannot exceed the size");
    ATL_TRY(ceph_load(&ceph, call, err));
    if (!atl_oneshot_is_absent(&ceph.conf) && ceph.state.conf == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "ceph.conf is not a text file");

    char fsid[ATL_UUID_SIZE];
    return atl_oneshot_write(call, &ceph.conf,
                             ceph_conf_init(ceph.state.conf, in, atl_random_uuid(fsid), call->arena), err);
}

/* --- commands --- */

/* Runs a command that needs no check. */
static enum atl_code run_plain(struct atl_oneshot *call, Atoll__Ceph__V1__Command *command,
                               struct atl_error *err)
{
    CEPH_CLIENT_AT_EXIT struct ceph_client ceph = {0};
    ATL_TRY(ceph_open(&ceph, call, err));
    return ceph_run(&ceph, command, err);
}

static enum atl_code set_flag(struct atl_oneshot *call, const Atoll__Ceph__V1__SetFlagRequest *in,
                              struct atl_error *err)
{
    return run_plain(
        call, CEPH_COMMAND(call->arena, in->value ? "osd set" : "osd unset", {"key", .text = in->flag}), err);
}

/* Checks the name of the host first, because Ceph reports success for an unknown one. */
static enum atl_code set_host_noout(struct atl_oneshot *call, const Atoll__Ceph__V1__NooutRequest *in,
                                    struct atl_error *err)
{
    CEPH_CLIENT_AT_EXIT struct ceph_client ceph = {0};
    ATL_TRY(ceph_open(&ceph, call, err));
    ATL_TRY(ceph_read_state(&ceph, CEPH_TOPIC(OSD_TREE), err));
    if (atl_json_find(ceph_state_get(&ceph.state, CEPH_OSD_TREE, "nodes"), "name", in->host) == NULL)
        return atl_fail(err, ATL_E_ABSENT, NULL, "the tree of OSDs has no host '%s'", in->host);

    return ceph_run(&ceph, ceph_noout(in->host, in->value, call->arena), err);
}

static enum atl_code set_setting(struct atl_oneshot *call, const Atoll__Ceph__V1__SetSettingRequest *in,
                                 struct atl_error *err)
{
    return run_plain(call,
                     CEPH_COMMAND(call->arena, in->value != NULL ? "config set" : "config rm",
                                  {"who", .text = in->section}, {"name", .text = in->name},
                                  {"value", .text = in->value}),
                     err);
}

/* Runs a command if its OSD exists. With checks_space, the other OSDs must also have room for its data. */
static enum atl_code run_on_osd(struct atl_oneshot *call, uint32_t id, bool checks_space,
                                Atoll__Ceph__V1__Command *command, struct atl_error *err)
{
    CEPH_CLIENT_AT_EXIT struct ceph_client ceph = {0};
    ATL_TRY(ceph_open(&ceph, call, err));
    ATL_TRY(ceph_read_state(&ceph, checks_space ? CEPH_FOR_OSDS : CEPH_TOPIC(OSD_MAP), err));
    if (ceph_find_osd(&ceph.state, ceph_number(id, call->arena)) == NULL)
        return atl_fail(err, ATL_E_ABSENT, NULL, "osd.%" PRIu32 " does not exist", id);
    if (checks_space)
        ATL_TRY(ceph_check_out(&ceph.state, id, err));

    return ceph_run(&ceph, command, err);
}

static enum atl_code mark_in(struct atl_oneshot *call, const Atoll__Ceph__V1__OsdRequest *in,
                             struct atl_error *err)
{
    const char *id = ceph_number(in->osdid, call->arena);
    return run_on_osd(call, in->osdid, false, CEPH_COMMAND(call->arena, "osd in", {"ids", .words = id}), err);
}

static enum atl_code mark_out(struct atl_oneshot *call, const Atoll__Ceph__V1__OutRequest *in,
                              struct atl_error *err)
{
    const char *id = ceph_number(in->osdid, call->arena);
    return run_on_osd(call, in->osdid, !in->force, CEPH_COMMAND(call->arena, "osd out", {"ids", .words = id}),
                      err);
}

static enum atl_code scrub(struct atl_oneshot *call, const Atoll__Ceph__V1__ScrubRequest *in,
                           struct atl_error *err)
{
    const char *id = ceph_number(in->osdid, call->arena);
    return run_on_osd(
        call, in->osdid, false,
        CEPH_COMMAND(call->arena, in->deep ? "osd deep-scrub" : "osd scrub", {"who", .text = id}), err);
}

static enum atl_code create_rule(struct atl_oneshot *call, const Atoll__Ceph__V1__CreateRuleRequest *in,
                                 struct atl_error *err)
{
    CEPH_CLIENT_AT_EXIT struct ceph_client ceph = {0};
    ATL_TRY(ceph_open(&ceph, call, err));
    ATL_TRY(ceph_read_state(&ceph, CEPH_TOPIC(RULES), err));
    if (atl_json_find(ceph.state.reports[CEPH_RULES], "rule_name", in->name) != NULL)
        return atl_fail(err, ATL_E_EXISTS, "name", "rule '%s' already exists", in->name);

    return ceph_run(&ceph,
                    CEPH_COMMAND(call->arena, "osd crush rule create-replicated", {"name", .text = in->name},
                                 {"root", .text = "default"}, {"type", .text = in->failure_domain ?: "host"},
                                 {"class", .text = in->device_class}),
                    err);
}

static enum atl_code destroy_rule(struct atl_oneshot *call, const Atoll__Ceph__V1__RuleRequest *in,
                                  struct atl_error *err)
{
    return run_plain(call, CEPH_COMMAND(call->arena, "osd crush rule rm", {"name", .text = in->name}), err);
}

/* Asks Ceph whether these daemons may be stopped or destroyed. */
static enum atl_code ask_about(struct ceph_client *ceph, const char *kind, const char *ids, bool destroys,
                               Atoll__Ceph__V1__Safety *safety, struct atl_error *err)
{
    const Atoll__Ceph__V1__Answer *answer = NULL;
    if (!destroys && strcmp(kind, "osd") == 0)
        ATL_TRY(ceph_read_state(ceph, CEPH_TOPIC(OSD_MAP), err));
    ATL_TRY(ceph_ask(ceph, ceph_ask_safety(&ceph->state, kind, ids, destroys), &answer, err));

    pb_ceph_safety_set_safe(safety, answer->result == 0);
    safety->status = answer->message;
    return ATL_OK;
}

static enum atl_code ask_safety(struct atl_oneshot *call, const Atoll__Ceph__V1__SafetyRequest *in,
                                struct atl_error *err)
{
    static const char *const kinds[] = {"osd", "mon", "mds"};
    CEPH_CLIENT_AT_EXIT struct ceph_client ceph = {0};
    auto safety = pb_ceph_safety_new(call->arena);
    const bool destroys = strcmp(in->action, "destroy") == 0;
    ATL_TRY(ceph_open(&ceph, call, err));
    call->output = &safety->base;
    if (strcmp(in->service, "node") != 0)
        return ask_about(&ceph, in->service, in->id, destroys, safety, err);

    if (ATL_FIND_POINTER(ceph.state.hosts, ceph.state.host_count, node, in->id) == NULL)
        return atl_fail(err, ATL_E_ABSENT, "id", "Ceph has no node '%s'", in->id);
    pb_ceph_safety_set_safe(safety, true);
    for (size_t i = 0; safety->safe && i < ATL_COUNT(kinds); i++) {
        const char *ids = ceph_daemons_of(&ceph.state, in->id, kinds[i]);
        if (ids != NULL)
            ATL_TRY(ask_about(&ceph, kinds[i], ids, destroys, safety, err));
    }
    return ATL_OK;
}

ATL_ONESHOT(ceph_v1_Cluster_Initialize) = {.answer = write_conf};
ATL_ONESHOT(ceph_v1_Cluster_SetFlag) = {.answer = set_flag};
ATL_ONESHOT(ceph_v1_Cluster_SetNoout) = {.answer = set_host_noout};
ATL_ONESHOT(ceph_v1_Cluster_SetSetting) = {.answer = set_setting};
ATL_ONESHOT(ceph_v1_Osds_MarkIn) = {.answer = mark_in};
ATL_ONESHOT(ceph_v1_Osds_MarkOut) = {.answer = mark_out};
ATL_ONESHOT(ceph_v1_Osds_Scrub) = {.answer = scrub};
ATL_ONESHOT(ceph_v1_Pools_CreateRule) = {.answer = create_rule};
ATL_ONESHOT(ceph_v1_Pools_DestroyRule) = {.answer = destroy_rule};
ATL_ONESHOT(ceph_v1_Daemons_GetSafety) = {.answer = ask_safety};
