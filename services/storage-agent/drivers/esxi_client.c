/* Requests to the server of an esxi storage; see esxi.h. */
#include "drivers/esxi_client.h"

#include <stdlib.h>
#include <string.h>

#include "atoll/storage/v1/import.msg.h"
#include "io/loop.h"
#include "io/thread.h"
#include "pure/base/fnv.h"
#include "pure/codec/codec.h"
#include "pure/codec/pack.h"
#include "tools/run_reader.h"

constexpr atl_ns PROBE_PERIOD = ATL_MINUTE;
constexpr atl_ns LOCKOUT_TIME = 15 * ATL_MINUTE;

/* An entry is never freed, because a probe may outlive its storage. */
struct contact {
    struct contact *next;
    char id[STORAGE_ID_MAX];
    uint64_t settings; /* a hash; the rest is about these */
    atl_ns probed_at;  /* 0: never */
    atl_ns refused_at; /* when the server refused the password; 0: it has not */
    struct atl_error error;
};

struct probe {
    struct atl_arena arena;
    const char *id;
    const Atoll__Storage__V1__ReaderJob *job;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct contact *first;

Atoll__Storage__V1__ReaderJob *storage_esxi_job(const struct storage_definition *storage, const char *verb,
                                                struct atl_arena *arena)
{
    const Atoll__Storage__V1__Config *settings = storage_settings(storage);
    const char *password = storage->secrets.credential;
    auto job = pb_storage_reader_job_new(arena);
    pb_storage_reader_job_set_verb(job, verb);
    job->server = pb_storage_esxi_server_new(arena);
    pb_storage_esxi_server_set_host(job->server, settings->server ?: "");
    if (settings->has_port)
        pb_storage_esxi_server_set_port(job->server, (uint32_t)settings->port);
    job->server->username = settings->username;
    pb_storage_esxi_server_set_password(job->server,
                                        password != NULL && password[0] != '\0' ? password : NULL);
    job->server->fingerprint = settings->fingerprint;
    pb_storage_esxi_server_set_skips_verification(job->server, settings->skip_cert_verification);
    return job;
}

static uint64_t hash_settings(const Atoll__Storage__V1__EsxiServer *server)
{
    const char *const texts[] = {server->host, server->username, server->password, server->fingerprint};
    uint64_t hash = ATL_FNV64_INIT + 2 * (uint64_t)server->port + (uint64_t)server->skips_verification;
    for (size_t i = 0; i < ATL_COUNT(texts); i++)
        hash = atl_fnv64_text(atl_fnv64_text(hash, texts[i]), "\n");
    return hash;
}

/* The caller holds the lock. Other settings reset the entry. */
static struct contact *find_contact(const char *id, uint64_t settings)
{
    struct contact *contact = first;
    while (contact != NULL && strcmp(contact->id, id) != 0)
        contact = contact->next;
    if (contact == NULL) {
        contact = atl_new0(struct contact);
        (void)atl_copy(contact->id, sizeof contact->id, id); /* a longer id never gets this far */
        contact->next = first;
        first = contact;
    }
    if (contact->settings != settings) {
        contact->settings = settings;
        contact->probed_at = contact->refused_at = 0;
        contact->error.code = ATL_OK;
    }
    return contact;
}

void storage_esxi_forget(const char *id)
{
    (void)pthread_mutex_lock(&lock);
    (void)find_contact(id, 0);
    (void)pthread_mutex_unlock(&lock);
}

/* --- requests --- */

static enum atl_code fail_refused(const struct storage_definition *storage, struct atl_error *err)
{
    return atl_fail(
        err, ATL_E_STATE, NULL,
        "storage '%s': the server has refused the user name or the password; set the password again",
        storage->id);
}

static bool is_refused(const struct contact *contact)
{
    return contact->refused_at != 0 && atl_clock_monotonic() - contact->refused_at < LOCKOUT_TIME;
}

static enum atl_code run_unless_refused(const struct storage_definition *storage,
                                        const Atoll__Storage__V1__ReaderJob *job, struct atl_arena *arena,
                                        Atoll__Storage__V1__ReaderResult **ret_result, struct atl_error *err)
{
    const uint64_t settings = hash_settings(job->server);
    (void)pthread_mutex_lock(&lock);
    const bool was_refused = is_refused(find_contact(storage->id, settings));
    (void)pthread_mutex_unlock(&lock);
    if (was_refused)
        return fail_refused(storage, err);
    const enum atl_code code =
        storage_reader_run(&(struct storage_reader_run){.job = job}, arena, ret_result, err);
    if (code != ATL_OK && code != ATL_E_DENIED)
        return code;
    (void)pthread_mutex_lock(&lock);
    struct contact *contact = find_contact(storage->id, settings);
    contact->refused_at = code == ATL_OK ? 0 : atl_clock_monotonic();
    contact->error.code = ATL_OK;
    (void)pthread_mutex_unlock(&lock);
    return code;
}

enum atl_code storage_esxi_run(const struct storage_definition *storage,
                               const Atoll__Storage__V1__ReaderJob *job, struct atl_arena *arena,
                               Atoll__Storage__V1__ReaderResult **ret_result, struct atl_error *err)
{
    const enum atl_code code = run_unless_refused(storage, job, arena, ret_result, err);
    return code == ATL_E_DENIED ? fail_refused(storage, err) : code;
}

enum atl_code storage_esxi_try(const struct storage_definition *storage, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    Atoll__Storage__V1__ReaderResult *result = NULL;
    struct atl_error cause = {0};
    storage_esxi_forget(storage->id);
    const enum atl_code code =
        run_unless_refused(storage, storage_esxi_job(storage, "login", &arena), &arena, &result, &cause);
    if (code == ATL_OK)
        return code;
    return atl_fail_as(err, code == ATL_E_DENIED ? ATL_E_INVALID : code, cause.field, cause.text,
                       cause.coding);
}

/* --- the status --- */

static void *run_probe(void *user)
{
    ATL_FREE_AT_EXIT struct probe *probe = user;
    Atoll__Storage__V1__ReaderResult *result = NULL;
    struct atl_error error = {0};
    const uint64_t settings = hash_settings(probe->job->server);
    error.code =
        storage_reader_run(&(struct storage_reader_run){.job = probe->job}, &probe->arena, &result, &error);
    (void)pthread_mutex_lock(&lock);
    for (struct contact *contact = first; contact != NULL; contact = contact->next)
        if (strcmp(contact->id, probe->id) == 0 && contact->settings == settings)
            contact->error = error;
    (void)pthread_mutex_unlock(&lock);
    atl_arena_done(&probe->arena);
    return NULL;
}

static void start_probe(const char *id, const Atoll__Storage__V1__ReaderJob *job)
{
    struct probe *probe = atl_new0(struct probe);
    pthread_t thread;
    probe->id = atl_arena_strdup(&probe->arena, id);
    probe->job = atl_repack(&job->base, &atl_msg_storage_v1_ReaderJob, &probe->arena);
    if (probe->job != NULL && atl_thread_start(&thread, run_probe, probe) == 0) {
        (void)pthread_detach(thread);
        return;
    }
    atl_arena_done(&probe->arena);
    free(probe);
}

enum atl_code storage_esxi_status(const struct storage_definition *storage, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const Atoll__Storage__V1__ReaderJob *job = storage_esxi_job(storage, "status", &arena);
    (void)pthread_mutex_lock(&lock);
    struct contact *contact = find_contact(storage->id, hash_settings(job->server));
    const struct contact last = *contact;
    const bool is_due = last.probed_at == 0 || atl_clock_monotonic() - last.probed_at >= PROBE_PERIOD;
    if (is_due)
        contact->probed_at = atl_clock_monotonic();
    (void)pthread_mutex_unlock(&lock);
    if (is_due)
        start_probe(storage->id, job);
    if (is_refused(&last))
        return fail_refused(storage, err);
    if (last.error.code != ATL_OK)
        return atl_fail(err, ATL_E_STATE, NULL, "storage '%s' is not active: %s", storage->id,
                        last.error.text);
    return ATL_OK;
}
