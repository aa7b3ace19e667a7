/* The decisions of a recovery plan: its guests, their groups, their backups, and the steps of each verb. */
#ifndef SITE_CORE_RECOVERY_PLAN_H
#define SITE_CORE_RECOVERY_PLAN_H

#include "atoll/recovery/v1/recovery.pb-c.h"
#include "atoll/storage/v1/storage.pb-c.h"
#include "pure/codec/guest_identity.h"
#include "pure/config/collection.h"

#define SITE_STANDBY_TAG   "standby-" /* with the plan's name: a locked copy, which the plan may overwrite */
#define SITE_RETURN_PREFIX "Return of guest "
#define SITE_RETURN_NOTE   SITE_RETURN_PREFIX "%" PRIu32 " to its site"
#define SITE_RESCUE_NOTE   "Old guest before its return"

constexpr int SITE_MEMBERS_MAX = 500;
constexpr int SITE_LAST_GROUP = 16;
constexpr int SITE_FIRST_TEMPORARY_ID = 999000000;
constexpr int SITE_FIRST_REHEARSAL_ID = 999900000; /* test restores use the ids before */

extern const struct atl_collection site_plan_collection;

enum site_verb { SITE_CHECK, SITE_REHEARSE, SITE_MOVE, SITE_RECOVER, SITE_RETURN };
extern const char *const site_verb_names[];

/* In their order. Each step can be repeated, so a run that was interrupted begins again with the first. */
enum site_step {
    SITE_RESCUE,
    SITE_BACKUP_AHEAD,
    SITE_COPY_AHEAD,
    SITE_STOP,
    SITE_BACKUP,
    SITE_LOCK,
    SITE_RESTORE,
    SITE_ISOLATE,
    SITE_SWITCH, /* from here on, the guest belongs to the target, and no run overwrites it there */
    SITE_LIVE_RESTORE,
    SITE_RELEASE,
    SITE_START,
    SITE_VERIFY,
    SITE_FINISH,
    SITE_REMOVE,
    SITE_STEPS,
};
extern const char *const site_step_names[SITE_STEPS];
#define SITE_STEP(step) (1U << (step))

/* Returns the steps that the guest needs, as bits. A check has those of `recover`. */
unsigned int site_plan_steps(enum site_verb verb, const Atoll__Recovery__V1__Member *member, bool is_live);

/* True if the plan or one of its groups names the guest. */
bool site_plan_selects(const Atoll__Recovery__V1__Plan *plan, const Atoll__Recovery__V1__Member *member);
/* Returns the ids that the plan and its groups name. */
struct atl_list site_plan_named_ids(const Atoll__Recovery__V1__Plan *plan, struct atl_arena *arena);
/* Returns the first group that names the guest, or NULL. */
const Atoll__Recovery__V1__GroupSlot *site_plan_group(const Atoll__Recovery__V1__Plan *plan,
                                                      const Atoll__Recovery__V1__Member *member);
int64_t site_plan_goal_s(const Atoll__Recovery__V1__Plan *plan);

/* Tells whether a guest or a backup is the member's. is_here: the guest is in this cluster. */
enum atl_guest_match site_member_match(const Atoll__Recovery__V1__Member *member, const char *identity,
                                       bool is_here);
/* Gives a member that the site has just described what the plan knew about its id. */
void site_member_inherit(Atoll__Recovery__V1__Member *member, const Atoll__Recovery__V1__Member *known);

struct site_backup_choice {
    uint32_t vmid;
    const char *type;                          /* NULL: any */
    int64_t before;                            /* 0: no limit */
    const Atoll__Recovery__V1__Member *member; /* the backups of other guests do not count; may be NULL */
    const char *note;                          /* the beginning of its notes; NULL: any */
};
/* backups: the content of a storage. Returns NULL if none fits. */
const Atoll__Storage__V1__ContentRow *site_plan_choose_backup(
    const Atoll__Storage__V1__ListContentReply *backups, struct site_backup_choice choice);

/* True if a list of tags or ids has the item. Both may be NULL. */
bool site_list_has(const char *list, const char *item);
/* Returns the tags with this one or without it. */
char *site_tags_change(const char *tags, const char *tag, bool is_wanted, struct atl_arena *arena);

/* True if the text of /proc/net/tcp and tcp6 has a socket that listens on the port, and not only for the
 * guest itself. */
bool site_sockets_listen(const char *table, uint32_t port);

/* Completes the row of a plan, which already has `left`. The reports may be NULL. */
void site_plan_summarize(Atoll__Recovery__V1__PlanRow *row, const Atoll__Recovery__V1__State *state,
                         const Atoll__Recovery__V1__Report *check, const Atoll__Recovery__V1__Report *last,
                         int64_t now);

#endif
