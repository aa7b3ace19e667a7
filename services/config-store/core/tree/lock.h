/*
 * Locks in the tree: .state/lock/NAME holds the owner and the expiry time. Pure; the caller applies the plan.
 */
#ifndef CONFIG_CORE_TREE_LOCK_H
#define CONFIG_CORE_TREE_LOCK_H

#include "core/tree/tree.h"
#include "pure/base/arena.h"

constexpr int CONFIG_LOCK_NAME_MAX = 96;
constexpr int CONFIG_LOCK_OWNER_MAX = 120;
#define CONFIG_LOCK_FOLDER ".state/lock/"

enum config_lock_verdict {
    CONFIG_LOCK_ACQUIRE, /* apply op: the caller gets or keeps the lock */
    CONFIG_LOCK_WAIT,    /* another owner holds it until expires_ms */
    CONFIG_LOCK_RELEASE, /* apply op: it releases the lock */
    CONFIG_LOCK_NOTHING, /* the caller does not hold the lock */
};

struct config_lock_plan {
    enum config_lock_verdict verdict;
    int64_t expires_ms;  /* CONFIG_LOCK_WAIT */
    struct config_op op; /* for ACQUIRE and RELEASE; lives in the arena */
};

/* A name has 1 to 96 letters, digits, '.', '_' and '-'. Errors: ATL_E_INVALID. */
enum atl_code config_lock_check(const char *name, const char *owner, struct atl_error *err);

/* True if the lock has an owner and has not expired. now_ms: wall clock. */
bool config_lock_is_held(const struct config_tree *tree, const char *name, int64_t now_ms,
                         struct atl_arena *arena);

/* Plans to acquire a lock that is free, expired or held by the same owner. now_ms: wall clock. */
struct config_lock_plan config_lock_acquire(const struct config_tree *tree, const char *name,
                                            const char *owner, uint32_t ttl_ms, int64_t now_ms,
                                            struct atl_arena *arena);
/* Only the holder can renew. Returns CONFIG_LOCK_NOTHING if the lock has another owner or was released. */
struct config_lock_plan config_lock_renew(const struct config_tree *tree, const char *name, const char *owner,
                                          uint32_t ttl_ms, int64_t now_ms, struct atl_arena *arena);
struct config_lock_plan config_lock_release(const struct config_tree *tree, const char *name,
                                            const char *owner, struct atl_arena *arena);

#endif
