/* A fleet as it is wanted and as it was observed, and the decisions about it. Pure. */
#ifndef FLEET_CORE_FLEET_H
#define FLEET_CORE_FLEET_H

#include "atoll/fleet/v1/fleet.atl.h"
#include "atoll/storage/v1/storage.pb-c.h"
#include "pure/access/acl.h"
#include "pure/access/owner.h"
#include "pure/base/revision.h"
#include "pure/config/collection.h"
#include "pure/formats/calendar.h"
#include "pure/guest/bin.h"

#define FLEET_FILE   "fleets.cfg"
#define FLEET_FOLDER ".state/fleet/"

constexpr int FLEET_FAILURES_MAX = 3;
constexpr int FLEET_JOBS_MAX = 16;       /* of a fleet that build members; as many remove members */
constexpr int FLEET_CHANGES_MAX = 90;    /* records in one pass, which is one transaction */
constexpr int FLEET_FIRST_BASE = 9000;   /* the numbers from here on are for the fleet's own templates */
constexpr int FLEET_REQUEST_LIFE_S = 60; /* a request whose answer was lost has no effect after this */
constexpr int FLEET_RETRY_S = 10;
constexpr int FLEET_END_OF_USE_S = 20; /* longer than a restart */

/* Records store the numbers of these three enums. */
enum fleet_phase { FLEET_PREPARING, FLEET_READY, FLEET_FAILED, FLEET_REMOVING };
enum fleet_stage { FLEET_NEW, FLEET_CREATED, FLEET_CONFIGURED, FLEET_PREPARED };
enum fleet_outcome { FLEET_UNDECIDED, FLEET_SUCCESS, FLEET_FAILURE };

enum fleet_presence {
    FLEET_UNKNOWN, /* its node does not answer */
    FLEET_ABSENT,
    FLEET_FOREIGN, /* a guest has the id, but neither the identity nor the mark */
    FLEET_PRESENT,
};

struct fleet_guest {
    enum fleet_presence presence;
    uint32_t vmid;
    const char *node; /* may be NULL unless the guest exists */
    bool is_container;
    bool is_running;
    bool is_locked;  /* by an operation; a hibernated VM is not */
    bool is_resting; /* paused, hibernated, or about to be started by HA */
    bool is_template;
    bool has_address; /* IPv4; only the list of resources tells this and the next two */
    bool has_ha;
    const char *identity;
    const char *marked_identity; /* its identity, if its notes have the mark; otherwise NULL */
};

struct fleet_member {
    Atoll__Fleet__V1__Record *record;
    struct atl_revision revision; /* of its file; zero: it has none yet */
    struct fleet_guest guest;
    bool has_right; /* its user has the seat, and is in the group */
    bool has_lost_job;

    /* The results of a decision. */
    bool is_changed;
    bool starts_job; /* after the record is stored; it first needs a guest id if it is preparing */
};

/* A node that can take a new member. */
struct fleet_node {
    const char *name;
    int64_t free_memory;
    bool is_full; /* a storage of the members */
};

struct fleet {
    struct atl_arena *arena;
    int64_t now;
    uint64_t seed; /* random, for new marks */

    const Atoll__Fleet__V1__Fleet *settings;
    uint32_t wanted; /* members without a user */
    Atoll__Fleet__V1__Head *head;
    struct atl_revision head_revision;
    const Atoll__Fleet__V1__Formers *formers; /* may be NULL */
    struct {
        struct fleet_member **items;
        size_t count;
        size_t capacity;
    } members;

    struct {
        struct fleet_node *items;
        size_t count;
        size_t capacity;
    } nodes;
    struct fleet_guest source; /* unless that is an image */
    bool source_is_shared;
    bool storage_is_shared;  /* that of the members; also true on a single node */
    bool storage_is_another; /* than that of the source */

    /* The kind of the fleet sets these before a plan. */
    bool is_serial; /* one member at a time is built or removed; an update never deletes first */
    bool is_apart;  /* at most one member of the current version on each node */
    bool is_held;   /* the plan builds and retires no member */
    bool is_urgent; /* its inspection must not wait for its period */

    /* The results of a plan. */
    size_t changes;
    const char *problem;
    uint32_t stranded_template; /* it is needed, on shared storage, and on a silent node; 0: none */
};

/* --- settings.c --- */

extern const struct atl_collection fleet_collection;

bool fleet_is_pool(const Atoll__Fleet__V1__Fleet *settings);
bool fleet_is_fresh(const Atoll__Fleet__V1__Fleet *settings);
/* Returns the count, or the spares that the schedule asks for. */
uint32_t fleet_wanted(const Atoll__Fleet__V1__Fleet *settings, int64_t now, atl_zone_fn *zone);
/* Returns the highest number that a member may have. */
uint32_t fleet_limit(const Atoll__Fleet__V1__Fleet *settings);

/* --- members.c --- */

/* Adds the record of a new member or base. Returns NULL if no number is free. */
struct fleet_member *fleet_add_member(struct fleet *fleet, bool is_base);
/* Adds the member that this entry of the bin was, if it went there since that time, and the fleet lacks one.
 */
void fleet_revive_member(struct fleet *fleet, const Atoll__Bin__V1__Record *entry, int64_t since);
/* name: that of the member, or the id of its guest. Returns NULL if there is none. */
struct fleet_member *fleet_find_member(const struct fleet *fleet, const char *name);
/* Tests the file of a guest with the record's id. Sets `marked_identity`. */
bool fleet_recognize_guest(const Atoll__Fleet__V1__Record *record, const char *text,
                           struct fleet_guest *guest, struct atl_arena *arena);
/* Returns the notes without the line that has the mark, or NULL if nothing is left. */
char *fleet_unmark_notes(const char *notes, const char *mark, struct atl_arena *arena);
/* Sets the phase. A job that runs notices it after its current step. */
void fleet_enter_phase(Atoll__Fleet__V1__Record *record, enum fleet_phase phase, int64_t now);
bool fleet_is_alive(const struct fleet_member *member);   /* preparing or ready */
bool fleet_is_serving(const struct fleet_member *member); /* ready, and seen running */
bool fleet_is_outdated(const struct fleet *fleet, const struct fleet_member *member);
/* True if the member counts towards `wanted`. */
bool fleet_is_counted(const struct fleet *fleet, const struct fleet_member *member);

/* --- versions.c --- */

/* Returns the settings to which a rollback returns, or NULL. */
Atoll__Fleet__V1__Fleet *fleet_previous(const struct fleet *fleet);
/* Notes an update in the head, and returns its version. The fleet has the settings before it. */
uint32_t fleet_begin_update(struct fleet *fleet);
/* Notes a rollback in the head. The fleet has the settings before it. */
void fleet_begin_rollback(struct fleet *fleet);
/* True for the fleet's own template while it stays for a rollback. */
bool fleet_keeps_base(const struct fleet *fleet, const struct fleet_member *base);
/* True if a member that the fleet keeps is a clone of this template. */
bool fleet_has_living_clones(const struct fleet *fleet, const struct fleet_member *base);
/* True if a member that serves has an IPv4 address. */
bool fleet_has_addresses(const struct fleet *fleet);

/* --- readiness.c --- */

struct fleet_watch {
    int64_t began;
    int64_t healthy_since; /* 0: it is not */
    int64_t stopped_since;
};
enum fleet_health { FLEET_IS_STOPPED, FLEET_IS_UNHEALTHY, FLEET_IS_HEALTHY };
enum fleet_verdict { FLEET_KEEP_WATCHING, FLEET_HAS_PASSED, FLEET_HAS_STOPPED, FLEET_HAS_TIMED_OUT };

/* Returns the seconds for which a new member must stay healthy. */
uint32_t fleet_healthy_time_s(const Atoll__Fleet__V1__Policy *policy, const Atoll__Fleet__V1__Record *record);
uint32_t fleet_ready_limit_s(const Atoll__Fleet__V1__Policy *policy);
/* Adds one observation of a new member. now is above 0. */
enum fleet_verdict fleet_judge_health(struct fleet_watch *watch, const Atoll__Fleet__V1__Policy *policy,
                                      const Atoll__Fleet__V1__Record *record, enum fleet_health health,
                                      int64_t now);

/* --- formers.c: the backups of deleted members --- */

/* Returns 0 if they stay for ever. */
int64_t fleet_keep_backups_s(const Atoll__Fleet__V1__Fleet *settings);
/* True if the backups of a member expire. Its guest is gone. */
bool fleet_expires_backups(const Atoll__Fleet__V1__Fleet *settings, const Atoll__Fleet__V1__Record *record);
bool fleet_needs_sweep(const struct fleet *fleet);
/* True if the member has made this backup, and it is not protected. */
bool fleet_is_backup_of(const Atoll__Fleet__V1__Former *former, const Atoll__Storage__V1__ContentRow *backup);
bool fleet_has_expired(const struct fleet *fleet, const Atoll__Fleet__V1__Former *former);

/* --- place.c --- */

/* True if the members are clones of a template that the fleet makes. */
bool fleet_needs_base(const struct fleet *fleet);
/* Returns that template for the current version, or NULL. */
struct fleet_member *fleet_find_base(const struct fleet *fleet);
/* False if all members stay on the node of their template. */
bool fleet_can_spread(const struct fleet *fleet);
/* Sets the node and the source in a record. If it cannot, it returns false and may set the problem. */
bool fleet_place(struct fleet *fleet, Atoll__Fleet__V1__Record *record);

/* --- plan.c: the leader --- */

/* Changes the head and at most FLEET_CHANGES_MAX records, and starts at most `jobs` jobs. */
void fleet_plan(struct fleet *fleet, size_t jobs);
/*
 * For a preview: retires at once the members that the plans retire until the fleet has settled, and marks
 * them as changed.
 */
void fleet_foresee(struct fleet *fleet);

/* --- step.c: the job of a member --- */

enum fleet_step {
    FLEET_CREATE,
    FLEET_AWAIT_CREATION,
    FLEET_ADOPT, /* records the identity, and removes the mark from the notes */
    FLEET_MOVE,
    FLEET_CONFIGURE,
    FLEET_CONVERT,
    FLEET_START,
    FLEET_PREPARE,
    FLEET_DRAIN,
    FLEET_STOP,
    FLEET_DELETE,
    FLEET_PROTECT, /* adds or removes the HA resource */
    /* These end the job. */
    FLEET_AWAIT_READY,
    FLEET_FORGET,
    FLEET_RENUMBER,
    FLEET_YIELD,
};

/* The guest must have been observed after the record was read. */
enum fleet_step fleet_next_step(const Atoll__Fleet__V1__Record *record, const struct fleet_guest *guest,
                                int64_t now);
/* Notes a step that has succeeded. Returns false if the record need not be stored. */
bool fleet_note_step(Atoll__Fleet__V1__Record *record, enum fleet_step step, int64_t now);
/* Ends the job with an error, which is borrowed. Without `is_failure`, a later job goes on. */
void fleet_note_error(Atoll__Fleet__V1__Record *record, const char *error, bool is_failure, int64_t now);

/* --- seats.c: desktops --- */

/* True if the member keeps its files when its use ends. */
bool fleet_is_personal(const struct fleet *fleet, const Atoll__Fleet__V1__Record *record);
/* False for a throwaway: the member of a plain fleet, or a desktop without personal data. */
bool fleet_keeps_in_bin(const Atoll__Fleet__V1__Fleet *settings, const Atoll__Fleet__V1__Record *record);
/* Notes that the user may have reached the desktop. */
void fleet_note_use(const struct fleet *fleet, Atoll__Fleet__V1__Record *record);
/* Sets has_right from the record and the observed guest. */
void fleet_judge_right(const struct fleet *fleet, const struct atl_acl *acl, struct fleet_member *member);
/* True if the seat must be vacated, so that a later user of that name does not get the desktop. */
bool fleet_has_lost_user(const struct fleet *fleet, const struct atl_acl *acl,
                         const Atoll__Fleet__V1__Record *record);
/* True if the user is in the group of the pool. */
bool fleet_desktop_admits(const struct atl_acl *acl, const Atoll__Fleet__V1__Fleet *settings,
                          const char *user);
bool fleet_is_abandoned(const struct fleet_member *member);
/* Returns the user's newest desktop, or NULL. */
struct fleet_member *fleet_find_desktop(const struct fleet *fleet, const char *user);
/* Returns the user's desktop. It gives the user a spare or a new member first, or returns NULL if it cannot.
 */
struct fleet_member *fleet_claim(struct fleet *fleet, const char *user);
/* addresses: as in the resources, or NULL. Returns NULL without a valid one. */
char *fleet_rdp_file(const char *addresses, const char *user, struct atl_arena *arena);

/* --- rows.c --- */

const char *fleet_member_status(const struct fleet_member *member);
Atoll__Fleet__V1__MemberRow *fleet_member_row(const struct fleet_member *member, struct atl_arena *arena);
Atoll__Fleet__V1__FleetRow *fleet_row(const struct fleet *fleet);
/* True if the fleet has no work left. */
bool fleet_is_settled(const struct fleet *fleet);

#endif
