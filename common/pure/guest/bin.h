/*
 * The decisions of the bin: what it keeps, who may see an entry, and which entry goes next. An entry is a
 * record in the tree (record.proto), and volumes with names that no list shows. See decision 0055.
 */
#ifndef ATL_PURE_BIN_H
#define ATL_PURE_BIN_H

#include "atoll/bin/v1/record.pb-c.h"
#include "pure/access/acl.h"
#include "pure/base/revision.h"

#define ATL_BIN_FOLDER "bin/"
/* The kind of a belonging that is a rule on the guest's path. */
#define ATL_BIN_PERMISSION "permission"
/* Kept volumes belong to this id, which no guest can have. Their names begin with the prefix. */
#define ATL_BIN_PREFIX "bin-1-"

/* The file that holds a guest's id while its volumes are renamed: the mark, the entry, these, and the name.
 */
#define ATL_BIN_PLACEHOLDER_MARK     "#atoll-bin "
#define ATL_BIN_PLACEHOLDER_SETTINGS "\ncores: 1\nlock: destroyed\nmemory: 16\n"

constexpr int ATL_BIN_VMID = 1;
constexpr int ATL_BIN_ENTRIES_MAX = 1000;
constexpr int ATL_BIN_STATES_MAX = 3; /* of one guest, from before its rollbacks */

/* --- records --- */

enum atl_bin_state { ATL_BIN_UNKNOWN, ATL_BIN_MOVING, ATL_BIN_KEPT, ATL_BIN_RETURNED, ATL_BIN_REMOVING };

struct atl_bin_entry {
    Atoll__Bin__V1__Record *record;
    struct atl_revision revision; /* zero: it is not stored yet */
};

struct atl_bin { /* starts zeroed; everything lives in an arena */
    struct atl_bin_entry *items;
    size_t count;
    size_t capacity;
};

char *atl_bin_path(const char *id, struct atl_arena *arena);
/* Returns NULL unless the bytes are the record of this path. */
Atoll__Bin__V1__Record *atl_bin_read(const char *path, const void *bytes, size_t size,
                                     struct atl_arena *arena);
/* Returns the id of a new entry. vmid 0: it belongs to no guest. */
char *atl_bin_make_id(uint32_t vmid, uint32_t random, struct atl_arena *arena);
bool atl_bin_is_guest(const Atoll__Bin__V1__Record *record);
bool atl_bin_is_volume(const Atoll__Bin__V1__Record *record);
/* True for a guest that a restore has replaced, and for its state from before a rollback. */
bool atl_bin_is_replaced(const Atoll__Bin__V1__Record *record);
/* Returns the user or API token that has deleted it, or NULL. */
char *atl_bin_deleter(const Atoll__Bin__V1__Record *record, struct atl_arena *arena);
enum atl_bin_state atl_bin_state_of(const Atoll__Bin__V1__Record *record);
void atl_bin_set_state(Atoll__Bin__V1__Record *record, enum atl_bin_state state);
/* Returns NULL if there is no such entry. */
struct atl_bin_entry *atl_bin_find(const struct atl_bin *bin, const char *id);
/* Returns the name under which the entry keeps its volume with this index. */
char *atl_bin_name_volume(const char *id, size_t index, const char *volid, struct atl_arena *arena);
/* Returns the id of the entry that has a volume with this kept name. */
char *atl_bin_id_of_volume(const char *kept, struct atl_arena *arena);
/* Returns the storage of a volume. */
char *atl_bin_storage_of(const Atoll__Bin__V1__Volume *volume, struct atl_arena *arena);
void atl_bin_drop_volume(Atoll__Bin__V1__Record *record, size_t index);

/* --- kept, or deleted at once --- */

enum atl_bin_fate {
    ATL_BIN_IS_KEPT,
    /* These leave a volume where it is. */
    ATL_BIN_IS_FOREIGN,
    ATL_BIN_IS_MISSING,
    ATL_BIN_IS_UNREADABLE,
    /* These delete at once. */
    ATL_BIN_IS_OFF,
    ATL_BIN_IS_SKIPPED,
    ATL_BIN_IS_INCOMPLETE,
    ATL_BIN_IS_TOO_LARGE,
    ATL_BIN_HAS_NO_VOLUME,
    ATL_BIN_CANNOT_RENAME,
    ATL_BIN_MUST_WIPE,
    ATL_BIN_IS_TOO_FULL,
};

struct atl_bin_deletion {
    uint32_t days;
    bool is_for_good;
    bool is_incomplete; /* the guest was never finished, or has lost volumes in an earlier deletion */
    size_t file_bytes;  /* of the guest's file and its firewall rules */
    const Atoll__Bin__V1__VolumeFacts *const *volumes;
    size_t volume_count;
};

/* The volume of a guest is kept only if both functions say so. The first can be asked before the facts are
 * known. */
enum atl_bin_fate atl_bin_judge_guest(const struct atl_bin_deletion *deletion);
enum atl_bin_fate atl_bin_judge_volume(const Atoll__Bin__V1__VolumeFacts *facts);
/* True if the deletion of a guest must wait for the volume's storage, because the entry would lack the
 * volume. */
bool atl_bin_awaits_storage(const Atoll__Bin__V1__VolumeFacts *facts);
bool atl_bin_fate_destroys(enum atl_bin_fate fate);
/* Returns the reason as a clause: "its storage is almost full". */
const char *atl_bin_fate_to_text(enum atl_bin_fate fate);
/* Returns it as the cause of a preview's item, or NULL for a volume that is kept or missing. */
const char *atl_bin_fate_to_cause(enum atl_bin_fate fate);

/* --- rights --- */

/* Lists the users and separate tokens that can delete the guest or the volume now. */
struct atl_list atl_bin_owners(const struct atl_acl *acl, const Atoll__Bin__V1__Record *record,
                               struct atl_arena *arena);

/*
 * Finds the rule on the guest's own path that has let the subject delete the guest, and has gone with it.
 * Returns false if there is none, or if somebody else has deleted the guest. The texts live in the arena.
 */
bool atl_bin_find_lost_rule(const Atoll__Bin__V1__Record *record, const struct atl_subject *subject,
                            struct atl_arena *arena, struct atl_rule *ret_rule);

enum atl_bin_access {
    ATL_BIN_HIDDEN,
    ATL_BIN_VISIBLE,     /* to the administrator of one of its storages */
    ATL_BIN_REPLACEABLE, /* the subject has replaced it, and may ask to put it back in its place */
    ATL_BIN_OWNED,       /* the subject may delete the entry, and ask for its restore */
};
enum atl_bin_access atl_bin_access_of(const Atoll__Bin__V1__Record *record, struct atl_subject *subject);

/* --- backups --- */

/* Lists the backups on a node's storage that the bin hides, sorted. The texts are those of the records. */
struct atl_list atl_bin_list_backups(const struct atl_bin *bin, const char *storage, const char *node,
                                     struct atl_arena *arena);

/* --- linked clones --- */

/* Returns the entry of the template on which the volume depends, or NULL if its base is not in the bin. */
const Atoll__Bin__V1__Record *atl_bin_find_template(const struct atl_bin *bin,
                                                    const Atoll__Bin__V1__Volume *volume);
/* Returns an entry with a linked clone of the template, or NULL. */
const Atoll__Bin__V1__Record *atl_bin_find_clone(const struct atl_bin *bin,
                                                 const Atoll__Bin__V1__Record *template);

/* --- space --- */

struct atl_bin_place {
    const char *storage;
    const char *node;
};

bool atl_bin_volume_is_at(const Atoll__Bin__V1__Record *record, const Atoll__Bin__V1__Volume *volume,
                          struct atl_bin_place place);
/* True if the volume is a linked clone of this base volume, which is not in the bin. */
bool atl_bin_depends_on(const struct atl_bin *bin, const Atoll__Bin__V1__Volume *volume, const char *base);
/* Returns the space that the removal of all entries would free. */
uint64_t atl_bin_bytes_at(const struct atl_bin *bin, struct atl_bin_place place);

struct atl_bin_space {
    uint64_t capacity_bytes;
    uint64_t avail_bytes;
    uint64_t bin_bytes; /* what the removal of all entries would free */
    bool is_borrowed;   /* a backup is being written; it returns its space if it does not fit */
    bool frees_late;    /* the free space shows a removal only after some seconds */
};

/*
 * Returns the bytes that the bin must free, or 0. A storage needs a floor of 5 % or 16 GiB, whichever is
 * less, and room for ten seconds of writes. A bin that would hardly add to the free space frees nothing.
 */
uint64_t atl_bin_shortage(struct atl_bin_space space, uint64_t rate_bytes_s);

struct atl_bin_trend { /* the earlier readings of one storage; starts zeroed */
    struct atl_bin_space last;
    int64_t last_ms;
    uint64_t last_rate_bytes_s;
    uint64_t late_bytes; /* removed, but not free yet */
    int64_t late_until_ms;
};
/* Adds a reading that was taken at this monotonic time, and returns the bytes that the bin must free. */
uint64_t atl_bin_watch(struct atl_bin_trend *trend, struct atl_bin_space space, int64_t at_ms);

/*
 * Moves the volumes at the place into a new record with this id and the state "removing", and returns it.
 * Returns NULL and changes nothing if the record has no volume elsewhere.
 */
Atoll__Bin__V1__Record *atl_bin_split(Atoll__Bin__V1__Record *record, struct atl_bin_place place,
                                      const char *id, struct atl_arena *arena);

/*
 * Chooses the entry to remove when the place needs space, or returns NULL. An entry whose removal has begun
 * comes first, then the oldest entry that gives way, then the oldest entry of the pool that holds most. With
 * the storage NULL, the number of entries counts.
 */
struct atl_bin_entry *atl_bin_choose(const struct atl_bin *bin, struct atl_bin_place place);
/*
 * If the guest has more than ATL_BIN_STATES_MAX states from before rollbacks, returns the one in which it has
 * spent the least time, but neither the oldest nor the newest. Otherwise returns NULL. identity may be NULL.
 */
struct atl_bin_entry *atl_bin_find_surplus_state(const struct atl_bin *bin, uint32_t vmid,
                                                 const char *identity);
int64_t atl_bin_expiry(int64_t now, uint32_t days);
bool atl_bin_has_expired(const struct atl_bin *bin, const Atoll__Bin__V1__Record *record, int64_t now);

#endif
