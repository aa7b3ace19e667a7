/* The periodic look into a cluster: its health, dead nodes, the labels of the hosts, and the certificates. */
#include "atoll/kubernetes/v1/kubernetes.msg.h"
#include "kubernetes/cluster.h"
#include "pure/base/text.h"
#include "pure/codec/pack.h"

constexpr int DAY_S = 86400;
constexpr int REPLACE_AFTER_MINUTES = 10;
constexpr int REFRESH_TRIES = 3;

static void count_nodes(struct fleet_kube *kube)
{
    struct fleet_kube_node *nodes =
        atl_arena_array(kube->call->arena, struct fleet_kube_node, kube->member_count + 1);
    kube->census = (struct fleet_kube_census){.nodes = nodes, .now = atl_clock_wall_seconds()};
    for (size_t i = 0; i < kube->member_count; i++) {
        const struct fleet_member *member = kube->members[i];
        const struct fleet_guest *guest = &member->guest;
        if (fleet_kube_has_joined(member))
            nodes[kube->census.count++] = (struct fleet_kube_node){
                .name = member->record->name,
                .joined = member->record->since,
                .is_control = i < kube->control_count,
                .is_watched = guest->presence == FLEET_PRESENT && guest->is_running && !guest->is_locked &&
                              !guest->is_resting && kube->cluster->upgrade_to == NULL,
            };
    }
}

enum atl_code fleet_kube_survey(struct fleet_kube *kube, struct atl_error *err)
{
    const Atoll__Kubernetes__V1__Health *before = kube->health;
    const char *report = "";
    struct atl_error cause = {.text = "none runs"};
    kube->speaker = NULL;
    for (size_t i = 0; i < kube->control_count && kube->speaker == NULL; i++) {
        const struct fleet_member *member = kube->members[i];
        const bool is_own =
            kube->job != NULL && atl_text_is(kube->job->member.record->mark, member->record->mark);
        if (!is_own && fleet_kube_has_joined(member) && member->guest.presence == FLEET_PRESENT &&
            FLEET_KUBE_RUN(kube, &cause, "status", "listing the nodes", .in = member, .ret_output = &report,
                           .limit = 90 * ATL_SECOND) == ATL_OK)
            kube->speaker = member;
    }
    count_nodes(kube);
    kube->health = fleet_kube_read_health(report, &kube->census, before, kube->call->arena);
    pb_kubernetes_health_set_certificates_checked(kube->health, before->certificates_checked);
    if (kube->speaker != NULL)
        return ATL_OK;
    kube->health->problem = atl_arena_format(kube->call->arena, "no control node answers; %s", cause.text);
    return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "%s", kube->health->problem);
}

/* The file must not outlive its fleet. */
static enum atl_code store_health(const struct fleet_kube *kube, struct atl_error *err)
{
    const struct atl_file *file = &kube->health_file;
    const ProtobufCBinaryData bytes = atl_pack(&kube->health->base, kube->call->arena);
    if (bytes.len == file->size && memcmp(bytes.data, file->bytes, bytes.len) == 0)
        return ATL_OK;
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    atl_txn_exists(&txn, fleet_path(&txn.arena, kube->cluster->name, "head"));
    fleet_txn_put(&txn, file->path, file->revision, &kube->health->base);
    return atl_oneshot_commit(kube->call, &txn, err);
}

enum atl_code fleet_kube_refresh(struct atl_oneshot *call, const char *name, struct atl_error *err)
{
    enum atl_code code = ATL_E_CONFLICT;
    for (int i = 0; i < REFRESH_TRIES && code == ATL_E_CONFLICT; i++) {
        struct fleet_kube kube = {.call = call};
        ATL_TRY(fleet_kube_open(&kube, name, err));
        if (fleet_kube_survey(&kube, NULL) != ATL_OK)
            atl_oneshot_warn(call, kube.health->problem);
        code = store_health(&kube, err);
    }
    return code;
}

/* One node at a time, so that a fault of all nodes pauses the cluster before it has lost a second one. */
static enum atl_code retire_dead_node(const struct fleet_kube *kube, struct atl_error *err)
{
    const Atoll__Kubernetes__V1__Settings *settings = kube->cluster->settings;
    const char *name =
        fleet_kube_find_dead(kube->health, &kube->census,
                             settings->has_replace_after ? settings->replace_after : REPLACE_AFTER_MINUTES);
    for (size_t i = 0; i < kube->fleet_count; i++)
        if (name == NULL || !fleet_is_settled(&kube->fleets[i]) || kube->fleets[i].head->is_paused)
            return ATL_OK;

    for (size_t i = 0; i < kube->fleet_count; i++) {
        const struct fleet_member *member = fleet_find_member(&kube->fleets[i], name);
        if (member == NULL)
            continue;
        fleet_enter_phase(member->record, FLEET_REMOVING, kube->census.now);
        return fleet_store_member(kube->call, &kube->fleets[i], member, err);
    }
    return ATL_OK;
}

static enum atl_code label_moved_node(const struct fleet_kube *kube, struct atl_error *err)
{
    for (size_t i = 0; i < kube->member_count; i++) {
        const struct fleet_member *member = kube->members[i];
        const Atoll__Kubernetes__V1__NodeHealth *node = fleet_kube_health_of(kube, member);
        if (node != NULL && node->is_ready && fleet_is_serving(member) &&
            !atl_text_is(node->zone, member->guest.node))
            return FLEET_KUBE_RUN(kube, err, "label", "setting the zone", .in = kube->speaker,
                                  .about = member, .limit = ATL_MINUTE);
    }
    return ATL_OK;
}

/* Expired certificates may be the reason why no control node answers. */
static enum atl_code renew_certificates(const struct fleet_kube *kube, struct atl_error *err)
{
    if (kube->census.now - kube->health->certificates_checked < DAY_S ||
        fleet_kube_require_no_upgrade(kube, NULL) != ATL_OK)
        return ATL_OK;
    for (size_t i = 0; i < kube->control_count; i++) {
        if (!fleet_is_serving(kube->members[i]))
            continue;
        const enum atl_code code = FLEET_KUBE_RUN(kube, err, "renew", "renewing the certificates",
                                                  .in = kube->members[i], .limit = 3 * ATL_MINUTE);
        if (code != ATL_OK && !fleet_is_silence(code))
            return code;
    }
    if (kube->speaker != NULL)
        kube->health->certificates_checked = kube->census.now;
    return ATL_OK;
}

enum atl_code fleet_kube_inspect(struct fleet_inventory *inventory, struct fleet *fleet,
                                 struct atl_error *err)
{
    struct fleet_kube kube = {.call = inventory->call};
    struct atl_error cause = {0};
    if (!atl_text_is(fleet->settings->fleet, fleet->settings->part_of) || fleet->head->is_deleting)
        return ATL_OK;
    ATL_TRY(fleet_kube_open(&kube, fleet->settings->fleet, err));
    if (fleet_kube_survey(&kube, NULL) == ATL_OK)
        ATL_TRY(retire_dead_node(&kube, err));
    if (kube.census.count == 0)
        return ATL_OK;
    if (renew_certificates(&kube, &cause) != ATL_OK || label_moved_node(&kube, &cause) != ATL_OK)
        pb_kubernetes_health_set_problem(kube.health, kube.health->problem ?: cause.text);
    return store_health(&kube, err);
}
