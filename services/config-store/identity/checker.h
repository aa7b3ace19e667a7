/*
 * Two threads check and hash passwords, so that the loop never waits for argon2 or PAM. The queue is bounded.
 * Callbacks run in the loop.
 */
#ifndef CONFIG_IDENTITY_CHECKER_H
#define CONFIG_IDENTITY_CHECKER_H

#include "io/loop.h"
#include "pure/base/error.h"

constexpr int CONFIG_HASH_MAX = 256;
constexpr int CONFIG_PASSWORD_MAX = 128;

struct config_checker;

struct config_check {
    const char *user;     /* with realm */
    const char *password; /* copied, and wiped after use; NULL: nothing to check */
    const char *hash;     /* realm pve: the stored hash; NULL: the check fails, in the usual time */
    bool pam;             /* check with PAM instead */
    const char *hash_new; /* password to hash unless the check fails; or NULL */
    const char *pam_new;  /* with pam: new password to set if the check succeeds; or NULL */
};

struct config_check_result {
    /* ATL_E_UNAUTHENTICATED wrong password; ATL_E_UNAVAILABLE cannot check; ATL_E_INVALID PAM rejects the new
     * password */
    enum atl_code code;
    struct atl_error error;
    char hash[CONFIG_HASH_MAX]; /* hash of hash_new, or an upgrade of an old hash, or "" */
};
typedef void config_check_fn(const struct config_check_result *result, void *user);

/* pam_helper: path of atoll-pam-helper. Never returns NULL. */
struct config_checker *config_checker_new(struct atl_loop *loop, const char *pam_helper);
/* Waits for the running jobs. Calls no more callbacks. */
void config_checker_free(struct config_checker **checker);
/* fn is called once, later. Errors: ATL_E_LIMIT the queue is full; ATL_E_INVALID password too long. */
enum atl_code config_checker_run(struct config_checker *checker, const struct config_check *check,
                                 config_check_fn *fn, void *user, struct atl_error *err);

/* For tests and the first start: hashes in the calling thread. */
enum atl_code config_password_hash(const char *password, char ret_hash[CONFIG_HASH_MAX],
                                   struct atl_error *err);
/* Checks against an Argon2id or imported crypt hash. *ret_old: the hash should be upgraded. Thread-safe. */
bool config_password_matches(const char *hash, const char *password, bool *ret_old);

#endif
