/* What is known about the Ceph cluster: its reports, ceph.conf and the records of the nodes. */
#ifndef CEPH_CORE_STATE_H
#define CEPH_CORE_STATE_H

#include "core/command.h"
#include "core/conf.h"
#include "pure/formats/json_read.h"

enum ceph_topic {
    CEPH_STATUS,
    CEPH_HEALTH,
    CEPH_MON_MAP,
    CEPH_MGR_MAP,
    CEPH_FS_MAP,
    CEPH_OSD_MAP,
    CEPH_OSD_TREE,
    CEPH_POOL_USAGE,
    CEPH_RULES,
    CEPH_CONFIG,
    CEPH_MON_METADATA,
    CEPH_MGR_METADATA,
    CEPH_MDS_METADATA,
    CEPH_OSD_METADATA,
    CEPH_OSD_USAGE, /* this one and the following stay NULL without a manager */
    CEPH_OSD_LATENCY,
    CEPH_AUTOSCALER,
    CEPH_TOPICS,
};
#define CEPH_TOPIC(name) (1U << CEPH_##name)

/* The Ceph state. Initialize it with {.arena}. All functions that take it allocate their results there. */
struct ceph_state {
    struct atl_arena *arena;
    const char *conf; /* NULL: Ceph is not set up */
    Atoll__Ceph__V1__Host **hosts;
    size_t host_count;
    json_object *reports[CEPH_TOPICS]; /* NULL: not asked, or not answered */
    const char *failure;               /* why Ceph has not answered */
    bool shows_secrets;                /* the user may change the settings */
};
#define CEPH_STATE_AT_EXIT ATL_CLEANUP(ceph_state_done)
void ceph_state_done(struct ceph_state *state);

/* Adds the commands for a set of topics. */
void ceph_state_ask(unsigned int topics, struct ceph_script *script);
/* Reads the answers to these commands, and replaces older reports. Errors: ATL_E_IO. */
enum atl_code ceph_state_read(struct ceph_state *state, unsigned int topics,
                              const Atoll__Ceph__V1__Report *report, struct atl_error *err);

/* Returns a member of a report, or NULL. */
json_object *ceph_state_get(const struct ceph_state *state, enum ceph_topic topic, const char *key);
/* These return a part of the OSD map, or NULL. */
json_object *ceph_find_osd(const struct ceph_state *state, const char *id);
json_object *ceph_find_pool(const struct ceph_state *state, const char *name);
/* Returns the host that has the folder of a daemon such as "osd.3", or NULL. */
const Atoll__Ceph__V1__Host *ceph_host_of(const struct ceph_state *state, const char *daemon);

/* Counts the placement groups whose state has a word of the comma-separated list. Needs CEPH_STATUS. */
uint32_t ceph_count_pgs(const struct ceph_state *state, const char *words);
#define CEPH_PGS_BLOCKED  "unknown,stale,down,incomplete,peer,activating,creating,unfound"
#define CEPH_PGS_DEGRADED CEPH_PGS_BLOCKED ",degraded,undersized,recover"

/* True if the comma-separated list has the word. */
bool ceph_has_word(const char *list, const char *word);
bool ceph_has_text(char *const *texts, size_t count, const char *text);
/*
 * ceph_copy() returns a copy of a text member, or "" if it is missing. ceph_json() returns the object as JSON
 * text, or NULL for NULL.
 */
char *ceph_copy(const struct ceph_state *state, json_object *object, const char *key);
char *ceph_json(const struct ceph_state *state, json_object *object);

#endif
