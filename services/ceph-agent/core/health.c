/* Explains Ceph's health checks, and adds checks that Ceph lacks. */
#include <string.h>

#include "core/safety.h"
#include "core/views.h"

constexpr int DETAILS_MAX = 10;
constexpr int FULLEST_PERCENT = 75;

static const struct advice {
    const char *codes;
    const char *meaning;
    const char *remedy;
} advices[] = {
    {"MON_DOWN", "If half of the monitors are down, all disks on Ceph stand still.",
     "Start the monitor's node, or run 'atoll ceph start --service mon' on it."},
    {"MON_CLOCK_SKEW", "Monitors with different clocks drop out of the quorum.",
     "Run chrony on all nodes, with the same time servers."},
    {"MON_DISK_LOW,MON_DISK_CRIT,MON_DISK_BIG", "A monitor stops when its file system is 95 % full.",
     "Make room below /var/lib/ceph on the monitor's node."},
    {"MGR_DOWN", "Guests keep working, but all figures are old.",
     "Start a manager, or run 'atoll ceph mgr create'."},
    {"MGR_MODULE_DEPENDENCY,MGR_MODULE_ERROR",
     "Guests keep working. Without its modules, the manager neither sizes pools nor balances the data.",
     "Update the package ceph-mgr. Until then, set pg_num with 'atoll ceph pool set' when a pool grows."},
    {"OSD_DOWN,OSD_HOST_DOWN,OSD_ROOT_DOWN,OSD_RACK_DOWN",
     "Some data has fewer copies. After ten minutes, Ceph makes new ones if it has a place for them.",
     "Start the node or the OSD. If its disk has failed, run 'atoll ceph osd replace'."},
    {"PG_DEGRADED", "Guests keep working, but another failure may stop them or lose data.",
     "Start all OSDs and wait for the recovery. A pool needs as many nodes with OSDs as it has copies."},
    {"PG_AVAILABILITY", "Guests that need this data stand still until it is available again.",
     "Start the OSDs that are down. Destroy none of them, and do not lower min_size. If none is down, a pool "
     "may need more nodes than Ceph has."},
    {"OBJECT_UNFOUND", "Only OSDs that are down have the newest version of some data.",
     "Start these OSDs. Destroy none of them."},
    {"OBJECT_MISPLACED", "All copies exist. Ceph is moving some to other OSDs.", "Wait."},
    {"OSD_NEARFULL,POOL_NEARFULL", "All writes stop when one OSD is 95 % full.",
     "Add OSDs, or delete disks and snapshots."},
    {"OSD_BACKFILLFULL,POOL_BACKFILLFULL,PG_BACKFILL_FULL,PG_RECOVERY_FULL",
     "Ceph has no room to restore missing copies.", "Add OSDs, or delete disks and snapshots."},
    {"OSD_FULL,POOL_FULL", "Guests cannot write, and stand still.",
     "Add an OSD. To delete data first, run 'ceph osd set-full-ratio 0.97', and set 0.95 again afterwards."},
    {"OSD_SCRUB_ERRORS,PG_DAMAGED", "The copies of some data differ, usually because a disk is failing.",
     "Check the disks with 'atoll disk list'. Then run 'ceph pg repair' for each group in the details."},
    {"OSDMAP_FLAGS", "These flags keep Ceph from healing or checking itself.",
     "After the maintenance, clear each with 'atoll ceph flag set FLAG --value 0'."},
    {"OSD_FLAGS",
     "Ceph does not replace the copies on these OSDs while they are down. A drained node has this flag.",
     "Restart the node or end its maintenance. If it stays away, run 'atoll ceph noout set HOST --value 0'."},
    {"TOO_FEW_OSDS", "Pools cannot keep all their copies.",
     "Add disks with 'atoll ceph setup' or 'atoll ceph osd create'."},
    {"POOL_NO_REDUNDANCY", "The loss of one disk destroys this pool.",
     "Run 'atoll ceph pool set NAME --size 3'."},
    {"POOL_TOO_FEW_PGS,POOL_TOO_MANY_PGS,TOO_FEW_PGS,TOO_MANY_PGS,MANY_OBJECTS_PER_PG,POOL_PG_NUM_NOT_POWER_"
     "OF_TWO",
     "The data is spread unevenly, or the OSDs need too much memory.",
     "Run 'atoll ceph pool set NAME --pg_autoscale_mode on'."},
    {"POOL_APP_NOT_ENABLED", "Ceph does not know what the pool is for.",
     "Run 'atoll ceph pool set NAME --application rbd'."},
    {"SLOW_OPS,BLUESTORE_SLOW_OP_ALERT,MDS_SLOW_REQUEST,MDS_SLOW_METADATA_IO", "Guests wait for their disks.",
     "Check the disk and the network of the daemons in the details. SSDs without power-loss protection are "
     "slow."},
    {"OSD_SLOW_PING_TIME_BACK,OSD_SLOW_PING_TIME_FRONT",
     "The network between the nodes is overloaded or loses packets.",
     "Check the links, and that all of them have the same MTU."},
    {"PG_NOT_SCRUBBED,PG_NOT_DEEP_SCRUBBED", "Ceph may not notice damaged copies.",
     "Clear the flags noscrub and nodeep-scrub, and wait until the recovery has ended."},
    {"BLUEFS_SPILLOVER", "An OSD's database no longer fits its fast disk, so the OSD is slower.",
     "Create the OSD again with a larger db_dev_size."},
    {"DEVICE_HEALTH,DEVICE_HEALTH_IN_USE,OSD_TOO_MANY_REPAIRS", "A disk is likely to fail.",
     "Run 'atoll ceph osd replace' for its OSD."},
    {"RECENT_CRASH,RECENT_MGR_MODULE_CRASH", "A daemon has crashed, and was probably restarted.",
     "Read 'ceph crash ls'. Then run 'ceph crash archive-all'."},
    {"DAEMON_OLD_VERSION", "Some daemons were not restarted after an update.",
     "Run 'atoll ceph daemons restart --only-outdated'."},
    {"FS_DEGRADED,FS_WITH_FAILED_MDS,MDS_ALL_DOWN,MDS_UP_LESS_THAN_MAX",
     "The file system stands still until a metadata server has taken it over.",
     "Start a metadata server, or run 'atoll ceph mds create'."},
    {"MDS_INSUFFICIENT_STANDBY", "The file system stops if its metadata server fails.",
     "Run 'atoll ceph mds create' on another node."},
    {"AUTH_INSECURE_GLOBAL_ID_RECLAIM_ALLOWED", "Monitors accept an unsafe login of old clients.",
     "Run 'atoll ceph config set --section mon --name auth_allow_insecure_global_id_reclaim --value false'."},
};

struct examiner {
    const struct ceph_state *state;
    struct atl_arena *arena;
    Atoll__Ceph__V1__Findings *findings;
    size_t capacity;
};

static Atoll__Ceph__V1__Finding *add(struct examiner *examiner, const char *summary,
                                     const struct advice *advice)
{
    auto finding = pb_ceph_finding_new(examiner->arena);
    pb_ceph_finding_set_severity(finding, "warning");
    pb_ceph_finding_copy_summary(finding, examiner->arena, summary);
    finding->code = atl_arena_strndup(examiner->arena, advice->codes, strcspn(advice->codes, ","));
    finding->advice = advice->meaning != NULL ? finding->code : NULL;
    pb_ceph_finding_set_meaning(finding, advice->meaning);
    pb_ceph_finding_set_remedy(finding, advice->remedy);
    pb_ceph_findings_add_entry(examiner->findings, examiner->arena, &examiner->capacity, finding);
    return finding;
}

/* `second` may be NULL. */
static void add_values(Atoll__Ceph__V1__Finding *finding, const char *first, const char *second,
                       struct atl_arena *arena)
{
    pb_ceph_finding_add_values(finding, arena, NULL, first);
    if (second != NULL)
        pb_ceph_finding_add_values(finding, arena, NULL, second);
}

static void add_check(struct examiner *examiner, const char *code, json_object *check, const char *severity)
{
    static const struct advice over_quota = {
        "POOL_QUOTA", "Guests cannot write, and stand still.",
        "The pool has reached its quota. Delete disks, or raise it with 'ceph osd pool set-quota'."};
    struct advice advice = {code, NULL, "See this code under \"Health checks\" in the manual of Ceph."};
    json_object *detail = NULL;
    if (atl_json_number(check, "muted") != 0 || strcmp(atl_json_text(check, "severity"), severity) != 0)
        return;

    for (size_t i = 0; i < ATL_COUNT(advices); i++)
        if (ceph_has_word(advices[i].codes, code))
            advice = advices[i];
    /* Ceph reports a pool at its quota with the same code as one on a full OSD. */
    json_object *all = atl_json_member(examiner->state->reports[CEPH_HEALTH], "checks", json_type_object);
    if (strcmp(code, "POOL_FULL") == 0 && atl_json_get(all, "OSD_FULL") == NULL)
        advice = over_quota;

    Atoll__Ceph__V1__Finding *finding =
        add(examiner, atl_json_text(atl_json_get(check, "summary"), "message"), &advice);
    pb_ceph_finding_copy_code(finding, examiner->arena, code);
    if (strcmp(severity, "HEALTH_ERR") == 0)
        pb_ceph_finding_set_severity(finding, "error");
    for (size_t i = 0; i < DETAILS_MAX && (detail = atl_json_item(check, "detail", i)) != NULL; i++)
        pb_ceph_finding_add_details(finding, examiner->arena, NULL,
                                    ceph_copy(examiner->state, detail, "message"));
}

static void add_checks(struct examiner *examiner, const char *severity)
{
    json_object *checks = atl_json_member(examiner->state->reports[CEPH_HEALTH], "checks", json_type_object);
    for (struct lh_entry *at = checks != NULL ? lh_table_head(json_object_get_object(checks)) : NULL;
         at != NULL; at = lh_entry_next(at))
        add_check(examiner, lh_entry_k(at), lh_entry_v(at), severity);
}

static void check_monitors(struct examiner *examiner)
{
    static const struct advice few = {"ATOLL_FEW_MONITORS",
                                      "If one monitor fails, all disks on Ceph stand still.",
                                      "Run 'atoll ceph mon create' until three nodes have one."};
    static const struct advice even = {"ATOLL_EVEN_MONITORS",
                                       "They survive no more failures than one monitor fewer.",
                                       "Add a monitor, or destroy one."};
    const size_t count = atl_json_length(ceph_state_get(examiner->state, CEPH_MON_MAP, "mons"));
    if (count >= 3 && count % 2 == 1)
        return;

    const char *summary =
        atl_arena_format(examiner->arena, "Ceph has %zu monitor%s", count, count == 1 ? "" : "s");
    add_values(add(examiner, summary, count < 3 ? &few : &even),
               atl_arena_format(examiner->arena, "%zu", count), NULL, examiner->arena);
}

static void check_space(struct examiner *examiner)
{
    static const struct advice full = {
        "ATOLL_FULLEST_OSD", "All writes stop when one OSD is 95 % full, however empty the others are.",
        "Add OSDs, or delete disks and snapshots."};
    static const struct advice tight = {"ATOLL_NO_ROOM_FOR_FAILURE",
                                        "The other nodes would have no room to restore its copies.",
                                        "Add OSDs to the smaller nodes, or delete disks and snapshots."};
    const Atoll__Ceph__V1__OsdList *osds = ceph_list_osds(examiner->state);
    const Atoll__Ceph__V1__Osd *fullest = NULL;
    const char *host = NULL;
    for (size_t i = 0; i < osds->n_entry; i++)
        if (osds->entry[i]->percent_used >= (fullest != NULL ? fullest->percent_used : FULLEST_PERCENT))
            fullest = osds->entry[i];

    struct atl_arena *arena = examiner->arena;
    if (fullest != NULL) {
        const char *percent = atl_arena_format(arena, "%.0f", fullest->percent_used);
        const char *summary = atl_arena_format(arena, "%s is %s %% full", fullest->name, percent);
        add_values(add(examiner, summary, &full), fullest->name, percent, arena);
    }

    const double share = ceph_share_without_host(examiner->state, osds, &host);
    if (share > CEPH_NEAR_FULL) {
        const char *percent = atl_arena_format(arena, "%.0f", share * 100);
        const char *summary =
            atl_arena_format(arena, "without node %s, the OSDs would be %s %% full", host, percent);
        add_values(add(examiner, summary, &tight), host, percent, arena);
    }
}

void *ceph_view_health(const struct ceph_state *state, const void *, struct atl_error *)
{
    static const struct advice silent = {
        "ATOLL_UNREACHABLE", "Without a quorum of the monitors, all disks on Ceph stand still.",
        "Start more than half of the monitors, and check the network between them and this node."};
    struct examiner examiner = {state, state->arena, pb_ceph_findings_new(state->arena), 0};
    if (ceph_conf_get(state->conf, "global", "mon_host", state->arena) == NULL)
        return examiner.findings;
    if (state->failure != NULL) {
        pb_ceph_finding_set_severity(add(&examiner, state->failure, &silent), "error");
        return examiner.findings;
    }

    add_checks(&examiner, "HEALTH_ERR");
    add_checks(&examiner, "HEALTH_WARN");
    check_space(&examiner);
    check_monitors(&examiner);
    return examiner.findings;
}
