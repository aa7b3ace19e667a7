/* The two threads that check passwords. */
#include "identity/checker.h"

#include <argon2.h>
#include <crypt.h>
#include <errno.h>
#include <malloc.h>
#include <stdlib.h>
#include <string.h>

#include "io/pool.h"
#include "io/process.h"
#include "io/random.h"
#include "pure/base/text.h"

constexpr int THREADS = 2;
constexpr int QUEUE_MAX = 64;
constexpr int ARGON_PASSES = 2;
constexpr int ARGON_KIB = 19456; /* 19 MiB per login, at most two at a time */
constexpr int SALT_SIZE = 16;
constexpr int HASH_BYTES = 32;
constexpr int PAM_DEADLINE_S = 20;
constexpr int USER_MAX = 80;

struct job {
    struct atl_pool_job pool_job; /* must be the first member */
    struct config_checker *checker;
    config_check_fn *fn;
    void *user;
    struct config_check_result result;
    char name[USER_MAX];
    char password[CONFIG_PASSWORD_MAX];
    char new_password[CONFIG_PASSWORD_MAX];
    char hash[CONFIG_HASH_MAX];
    bool check;
    bool has_hash;
    bool pam;
    bool needs_hash;
    bool change; /* by PAM */
};

struct config_checker {
    struct atl_pool *pool;
    char *pam_helper;
    size_t count; /* jobs in the pool */
    bool is_closing;
};

/* --- hashes
 * ------------------------------------------------------------------------------------------------- */

enum atl_code config_password_hash(const char *password, char ret_hash[CONFIG_HASH_MAX],
                                   struct atl_error *err)
{
    uint8_t salt[SALT_SIZE];
    if (!atl_random_bytes(salt, sizeof salt))
        return atl_fail(err, ATL_E_INTERNAL, NULL, "cannot get random bytes: %s", strerror(errno));
    int rc = argon2id_hash_encoded(ARGON_PASSES, ARGON_KIB, 1, password, strlen(password), salt, sizeof salt,
                                   HASH_BYTES, ret_hash, CONFIG_HASH_MAX);
    return rc == ARGON2_OK ? ATL_OK
                           : atl_fail(err, ATL_E_INTERNAL, NULL, "cannot hash the password: %s",
                                      argon2_error_message(rc));
}

bool config_password_matches(const char *hash, const char *password, bool *ret_old)
{
    *ret_old = false;
    if (atl_text_begins(hash, "$argon2id$"))
        return argon2id_verify(hash, password, strlen(password)) == ARGON2_OK;
    if (hash[0] != '$' || strlen(hash) < 16)
        return false;
    struct crypt_data *data = atl_new0(struct crypt_data);
    const char *computed = crypt_r(password, hash, data);
    bool matches = computed != NULL && computed[0] == '$' && strlen(computed) == strlen(hash) &&
                   atl_equal_secret(computed, hash, strlen(hash));
    explicit_bzero(data, sizeof *data);
    free(data);
    *ret_old = matches;
    return matches;
}

/* --- PAM
 * ---------------------------------------------------------------------------------------------------- */

static enum atl_code check_exit(const struct atl_process_end *end, struct atl_error *err)
{
    constexpr int RIGHT = 0;
    constexpr int WRONG = 1;
    constexpr int NO_RIGHTS = 3;
    constexpr int REFUSED = 4;
    int code = end->exit_status;
    if (end->timed_out)
        return atl_fail(err, ATL_E_DEADLINE, NULL, "PAM did not answer within %d s", PAM_DEADLINE_S);
    if (code == RIGHT)
        return ATL_OK;
    if (code == WRONG)
        return atl_fail_for(err, ATL_REASON_WRONG_PASSWORD, NULL,
                            ATL_CODED("login-failed", "authentication failure"));
    if (code == NO_RIGHTS)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL,
                        "realm 'pam' cannot check passwords: its helper needs root privileges");
    if (code == REFUSED)
        return atl_fail(err, ATL_E_INVALID, "password", "does not meet the node's PAM rules");
    return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "realm 'pam' cannot check passwords: its helper failed");
}

static void on_helper_ended(const struct atl_process_end *end, void *user)
{
    struct config_check_result *result = user;
    result->code = check_exit(end, &result->error);
}

/* The helper reads the password, and for a change a NUL and the new password. */
static enum atl_code run_pam_helper(struct job *job)
{
    char user[USER_MAX];
    char input[2 * CONFIG_PASSWORD_MAX];
    (void)atl_copy(user, sizeof user, job->name);
    char *realm = strrchr(user, '@');
    if (realm != NULL)
        *realm = '\0';
    char *end = stpcpy(input, job->password);
    if (job->change)
        end = stpcpy(end + 1, job->new_password);
    const char *const argv[] = {job->checker->pam_helper, job->change ? "--change" : user,
                                job->change ? user : NULL, NULL};
    const struct atl_process_options options = {.argv = argv,
                                                .input = input,
                                                .input_size = (size_t)(end - input),
                                                .timeout = PAM_DEADLINE_S * ATL_SECOND};
    struct atl_error cause = {0};
    enum atl_code code = atl_process_wait(&options, on_helper_ended, &job->result, &cause);
    explicit_bzero(input, sizeof input);
    return code == ATL_OK
               ? job->result.code
               : atl_fail_as(&job->result.error, ATL_E_UNAVAILABLE, NULL, cause.text, cause.coding);
}

/* --- jobs
 * --------------------------------------------------------------------------------------------------- */

static enum atl_code check_stored_hash(struct job *job)
{
    /* Do the same work without a hash, so that timing does not reveal which users exist. */
    static const char nobody[] =
        "$argon2id$v=19$m=19456,t=2,p=1$AAAAAAAAAAAAAAAAAAAAAA$AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA";
    bool old = false;
    bool matches = config_password_matches(job->has_hash ? job->hash : nobody, job->password, &old);
    if (!matches || !job->has_hash)
        return atl_fail_for(&job->result.error, ATL_REASON_WRONG_PASSWORD, NULL,
                            ATL_CODED("login-failed", "authentication failure"));
    if (old && !job->needs_hash)
        old = config_password_hash(job->password, job->result.hash, NULL) ==
              ATL_OK; /* on failure, keep the old hash */
    return ATL_OK;
}

static void run_job(struct atl_pool_job *pool_job)
{
    struct job *job = (struct job *)pool_job;
    struct config_check_result *result = &job->result;
    if (job->check)
        result->code = job->pam ? run_pam_helper(job) : check_stored_hash(job);
    if (result->code == ATL_OK && job->needs_hash)
        result->code = config_password_hash(job->new_password, result->hash, &result->error);
    explicit_bzero(job->password, sizeof job->password);
    explicit_bzero(job->new_password, sizeof job->new_password);
}

static void on_done(struct atl_pool_job *pool_job)
{
    struct job *job = (struct job *)pool_job;
    job->checker->count--;
    if (!job->checker->is_closing)
        job->fn(&job->result, job->user);
    explicit_bzero(job, sizeof *job);
    free(job);
}

enum atl_code config_checker_run(struct config_checker *checker, const struct config_check *check,
                                 config_check_fn *fn, void *user, struct atl_error *err)
{
    struct job *job = atl_new0(struct job);
    job->pool_job = (struct atl_pool_job){.run = run_job, .done = on_done};
    job->checker = checker;
    job->fn = fn;
    job->user = user;
    job->check = check->password != NULL;
    job->pam = check->pam;
    job->needs_hash = check->hash_new != NULL;
    job->change = check->pam && check->pam_new != NULL;
    job->has_hash = check->hash != NULL;
    const char *new_password = job->needs_hash ? check->hash_new : job->change ? check->pam_new : "";
    atl_assert(!job->change || (job->check && !job->needs_hash));
    bool fits = atl_copy(job->name, sizeof job->name, check->user) &&
                atl_copy(job->password, sizeof job->password, job->check ? check->password : "") &&
                atl_copy(job->new_password, sizeof job->new_password, new_password) &&
                atl_copy(job->hash, sizeof job->hash, job->has_hash ? check->hash : "");
    if (fits && checker->count < QUEUE_MAX && atl_pool_add(checker->pool, &job->pool_job, NULL) == ATL_OK) {
        checker->count++;
        return ATL_OK;
    }
    explicit_bzero(job, sizeof *job);
    free(job);
    return fits ? atl_fail(err, ATL_E_LIMIT, NULL, "too many logins at once, try again")
                : atl_fail(err, ATL_E_INVALID, "password", "is too long");
}

struct config_checker *config_checker_new(struct atl_loop *loop, const char *pam_helper)
{
    /* argon2 allocates 19 MiB per check. Use mmap for it, so that the memory returns to the system. */
    (void)mallopt(M_MMAP_THRESHOLD, 1 << 20);
    struct config_checker *checker = atl_new0(struct config_checker);
    checker->pam_helper = atl_strdup(pam_helper);
    checker->pool = atl_pool_new(
        &(const struct atl_pool_options){.loop = loop, .threads = THREADS, .queue_max = QUEUE_MAX});
    return checker;
}

void config_checker_free(struct config_checker **pointer)
{
    struct config_checker *checker = *pointer;
    *pointer = NULL;
    if (checker == NULL)
        return;
    checker->is_closing = true;
    (void)atl_pool_free(&checker->pool);
    free(checker->pam_helper);
    free(checker);
}
