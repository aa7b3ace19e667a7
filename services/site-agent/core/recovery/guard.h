/* Decides which backup a guest gets, what a run may overwrite, and where a guest belongs. */
#ifndef SITE_CORE_RECOVERY_GUARD_H
#define SITE_CORE_RECOVERY_GUARD_H

#include "atoll/cluster/v1/cluster.pb-c.h"
#include "core/recovery/plan.h"

/* Returns the member's newest backup, also among those of its returns, or NULL. before 0: no limit. */
const Atoll__Storage__V1__ContentRow *site_guard_find_backup(
    const Atoll__Storage__V1__ListContentReply *backups, const Atoll__Recovery__V1__Member *member,
    uint32_t id_offset, int64_t before, struct atl_arena *arena);

/* The guest that has the id at the target of a run. */
struct site_occupant {
    const char *type;
    const char *identity; /* may be NULL */
    bool has_tag;         /* that of the plan's copies */
    bool is_here;
    bool comes_from_backup; /* the run is no move, and these two are set: */
    int64_t newest_backup;
    int64_t before;
    bool has_unsaved_disk; /* no backup has it, and the restore would replace it */
    bool has_snapshots;
    bool may_lose_snapshots; /* the user has allowed that */
};

enum site_verdict {
    SITE_IS_COPY,      /* the run overwrites it */
    SITE_MAY_BE_COPY,  /* the same, but an identity is missing */
    SITE_IS_NEWER,     /* it is newer than all backups, so the run starts it as it is */
    SITE_IS_ONLY_COPY, /* it is newer than all backups and than `before` */
    SITE_IS_STRANGER,
    SITE_IS_OTHERS_COPY,
    SITE_HAS_ONLY_DISK,
    SITE_HAS_SNAPSHOTS,
    SITE_VERDICTS,
};
enum site_verdict site_guard_judge(const Atoll__Recovery__V1__Member *member,
                                   const struct site_occupant *occupant);

/* Returns the steps that a guest takes after this verdict. */
unsigned int site_guard_limit_steps(unsigned int steps, enum site_verdict verdict);
/* False if the id at one end of a run belongs to another guest now. */
bool site_guard_has_id(const Atoll__Recovery__V1__Member *member, const char *identity, bool is_here);

/* The guest that a move or a return leaves behind, just before the switch. The times are those of its site.
 */
struct site_leaver {
    bool is_stopped, is_locked;
    int64_t last_start; /* 0: none */
    int64_t last_backup;
};
/* True if its last backup has all its writes. */
bool site_guard_may_switch(struct site_leaver leaver);

/* Records the state of a guest before a run stops it, unless an earlier run has. */
void site_guard_note_stop(Atoll__Recovery__V1__Member *member, bool runs, bool has_ha);
/* Records that the old guest is unlocked for its protected backup, or that it has that backup and its lock.
 */
void site_guard_note_rescue(Atoll__Recovery__V1__Member *member, bool has_ended);
void site_guard_finish(Atoll__Recovery__V1__Member *member);

struct site_switch {
    enum site_verb verb;
    int64_t before;
    int64_t backup_time;
    const char *live_backup; /* borrowed; NULL unless a live restore follows */
};
/* Gives the guest to the target of the run. */
void site_guard_switch(Atoll__Recovery__V1__Member *member, struct site_switch change);
/* True if a recovery leaves the guest stopped, because someone had stopped it. */
bool site_guard_stays_stopped(const Atoll__Recovery__V1__Member *member, int64_t before);

/* The two guests with a member's ids. Each row may be NULL. */
struct site_pair {
    const Atoll__Cluster__V1__ResourcesRow *here, *there;
    bool is_site_known; /* the site answers, so `there` is current */
    bool is_busy;       /* a run of the plan lasts */
};
/* Returns the `state` of a ClaimRow, or NULL if the guest belongs to its site and runs only once. */
const char *site_guard_watch(const Atoll__Recovery__V1__Member *member, struct site_pair pair);
/* True if the row exists, and may be that of the member. */
bool site_guard_is_member(const Atoll__Recovery__V1__Member *member,
                          const Atoll__Cluster__V1__ResourcesRow *row, bool is_here);

#endif
