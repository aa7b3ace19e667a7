/* Judges the state of a node and its cluster, and compares the findings with the stored warnings. */
#ifndef NODE_CORE_WARNINGS_H
#define NODE_CORE_WARNINGS_H

#include "atoll/cluster/v1/cluster.pb-c.h"
#include "atoll/cluster/v1/warnings.pb-c.h"
#include "atoll/disk/v1/disk.pb-c.h"
#include "atoll/node/v1/apt.pb-c.h"
#include "core/check_table.h"
#include "pure/access/acl.h"

/* The result of one round of checks. Initialize the first three members. Everything lives in the arena. */
struct node_findings {
    struct atl_arena *arena;
    const char *node; /* NULL: the findings are about the cluster */
    int64_t now;
    Atoll__Cluster__V1__Warning **items;
    size_t count;
    size_t capacity;
    struct atl_list
        unknown; /* kinds, ids or their parents that could not be checked; their old warnings stay */
};

/* Returns "KIND/NODE/SUBJECT", without the parts that are NULL. */
char *node_warning_id(const struct node_findings *findings, const char *kind, const char *subject);

/* A risk that one of the checks has found. The texts are borrowed. */
struct node_finding {
    const struct node_check *check;
    const char *subject;  /* the last part of its id, or NULL */
    const char *words[4]; /* the texts may leave out those that only translations need */
    const char *
        variant; /* ends the code if a word is English, so that a translation has a whole sentence; or NULL */
    bool is_error;
    bool has_other_cause;
};
void node_add_finding(struct node_findings *findings, const struct node_finding *finding);

/* Returns "a, b, c", or the first ten items and "(+N)". */
const char *node_name_some(const struct atl_list *items, struct atl_arena *arena);

void node_judge_disk(struct node_findings *findings, const char *device, const Atoll__Disk__V1__Smart *smart);
void node_judge_certificate(struct node_findings *findings, int64_t not_before, int64_t not_after,
                            const char *origin);
void node_judge_memory(struct node_findings *findings, int64_t used, int64_t total);
void node_judge_quorum(struct node_findings *findings, const Atoll__Cluster__V1__GetStatusReply *status);
/* Adds one finding for each file of APT that has warnings. */
void node_judge_repositories(struct node_findings *findings,
                             const Atoll__Node__V1__Repositories *repositories);

/* Adds a sample to a history of lines "TIME USED", at most one an hour, and drops those older than a week. */
char *node_add_sample(const char *history, int64_t now, int64_t used, struct atl_arena *arena);
struct node_space {
    const char *subject;
    const char *label; /* "Storage local" */
    int64_t used;
    int64_t free;
    const char *history;
    const char *variant; /* "shared" or "system"; NULL for a local storage */
};
void node_judge_space(struct node_findings *findings, const struct node_space *space);

/*
 * Adds a risk that a storage reports. Its id is the storage's id plus a hash of the text without its digits.
 */
void node_add_storage_risk(struct node_findings *findings, const char *storage, const char *text);

struct node_clock {
    const char *node;
    int64_t offset_ms;
};
/* Adds a finding for each node whose clock differs from that of most others. */
void node_judge_clocks(struct node_findings *findings, const struct node_clock *clocks, size_t count);

/*
 * Merges the findings with the stored warnings, and returns the list to store. It marks warnings that begin,
 * get worse or end as `unannounced`. It changes and reuses both inputs.
 */
Atoll__Cluster__V1__WarningList *node_merge_warnings(const Atoll__Cluster__V1__WarningList *stored,
                                                     const struct node_findings *findings);

#endif
