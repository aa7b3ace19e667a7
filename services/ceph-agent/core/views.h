/* Turns the reports of Ceph into the answers of the API. Each macro names the topics that the functions below
 * it need. */
#ifndef CEPH_CORE_VIEWS_H
#define CEPH_CORE_VIEWS_H

#include "atoll/ceph/v1/cluster.msg.h"
#include "atoll/ceph/v1/common.msg.h"
#include "atoll/ceph/v1/daemon.msg.h"
#include "atoll/ceph/v1/osd.msg.h"
#include "atoll/ceph/v1/pool.msg.h"
#include "core/state.h"

/*
 * Builds the answer of a method from the Ceph state. `input` is the request. Returns NULL, with ATL_E_ABSENT
 * in *err, if the requested object does not exist.
 */
typedef void *ceph_view_fn(const struct ceph_state *state, const void *input, struct atl_error *err);

/* status.c */
#define CEPH_FOR_STATUS (CEPH_TOPIC(STATUS) | CEPH_TOPIC(HEALTH) | CEPH_TOPIC(MON_MAP) | CEPH_TOPIC(MGR_MAP))
ceph_view_fn ceph_view_status;
#define CEPH_FOR_METADATA                                                                                    \
    (CEPH_TOPIC(MON_METADATA) | CEPH_TOPIC(MGR_METADATA) | CEPH_TOPIC(MDS_METADATA) |                        \
     CEPH_TOPIC(OSD_METADATA))
ceph_view_fn ceph_view_metadata;
#define CEPH_FOR_HEALTH (CEPH_FOR_STATUS | CEPH_TOPIC(OSD_MAP) | CEPH_TOPIC(OSD_TREE) | CEPH_TOPIC(OSD_USAGE))
ceph_view_fn ceph_view_overview, ceph_view_health; /* the second in health.c */
/* Wraps the object as an answer, and frees it. */
Atoll__Ceph__V1__Json *ceph_answer_json(const struct ceph_state *state, json_object *object);

/* daemons.c. Without reports, it lists what the nodes and ceph.conf have. */
#define CEPH_FOR_DAEMONS                                                                                     \
    (CEPH_TOPIC(MON_MAP) | CEPH_TOPIC(MGR_MAP) | CEPH_TOPIC(FS_MAP) | CEPH_TOPIC(MON_METADATA) |             \
     CEPH_TOPIC(MGR_METADATA) | CEPH_TOPIC(MDS_METADATA))
ceph_view_fn ceph_view_monitors, ceph_view_managers, ceph_view_servers;
/* Lists the daemons of one kind: mon, mgr or mds. */
Atoll__Ceph__V1__DaemonList *ceph_list_daemons(const struct ceph_state *state, const char *kind);
/* Finds a daemon. Returns NULL if neither Ceph, a node nor ceph.conf has it. */
const Atoll__Ceph__V1__Daemon *ceph_find_daemon(const struct ceph_state *state, const char *kind,
                                                const char *name);
#define CEPH_FOR_INCARNATION                                                                                 \
    (CEPH_TOPIC(STATUS) | CEPH_TOPIC(MON_MAP) | CEPH_TOPIC(MGR_MAP) | CEPH_TOPIC(FS_MAP) |                   \
     CEPH_TOPIC(OSD_MAP))
/*
 * Returns a number that changes with each restart of the daemon, or 0 if Ceph does not see it running. `kind`
 * may also be osd.
 */
int64_t ceph_incarnation(const struct ceph_state *state, const char *kind, const char *name);

/* osds.c */
#define CEPH_FOR_OSDS                                                                                        \
    (CEPH_TOPIC(OSD_MAP) | CEPH_TOPIC(OSD_TREE) | CEPH_TOPIC(OSD_USAGE) | CEPH_TOPIC(OSD_LATENCY) |          \
     CEPH_TOPIC(OSD_METADATA))
ceph_view_fn ceph_view_tree, ceph_view_osds, ceph_view_osd;
/* Lists the OSDs. Needs only CEPH_OSD_MAP; the other topics fill more fields. */
Atoll__Ceph__V1__OsdList *ceph_list_osds(const struct ceph_state *state);

/* pools.c */
#define CEPH_FOR_POOLS                                                                                       \
    (CEPH_TOPIC(OSD_MAP) | CEPH_TOPIC(POOL_USAGE) | CEPH_TOPIC(RULES) | CEPH_TOPIC(AUTOSCALER))
ceph_view_fn ceph_view_pools, ceph_view_pool, ceph_view_rules;
#define CEPH_FOR_SHORTAGE (CEPH_TOPIC(OSD_MAP) | CEPH_TOPIC(OSD_TREE) | CEPH_TOPIC(RULES))
/* Returns a warning if Ceph has OSDs, but fewer failure domains than the pool's size. Otherwise NULL. */
const char *ceph_pool_shortage(const struct ceph_state *state, const char *name);
#define CEPH_FOR_FILE_SYSTEMS (CEPH_TOPIC(OSD_MAP) | CEPH_TOPIC(FS_MAP))
ceph_view_fn ceph_view_file_systems;

/* settings.c. The flags need CEPH_OSD_MAP, and the others CEPH_CONFIG. */
ceph_view_fn ceph_view_flags, ceph_view_flag, ceph_view_settings, ceph_view_values, ceph_view_file;
/* Adds a command for each flag that the request names. */
void ceph_plan_flags(const Atoll__Ceph__V1__SetFlagsRequest *request, struct ceph_script *script);
/* Returns a size setting of the OSDs in bytes: from Ceph's database, else from ceph.conf, else 0. */
uint64_t ceph_osd_size(const struct ceph_state *state, const char *name);

#endif
