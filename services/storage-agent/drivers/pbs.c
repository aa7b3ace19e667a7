/* The pbs driver: the snapshots in a datastore of a backup server. */
#include "drivers/pbs.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "atoll/backup/v1/place.msg.h"
#include "core/secrets.h"
#include "io/loop.h"
#include "pure/base/fnv.h"

constexpr int DEFAULT_PORT = 8007;
constexpr int CALL_MS = 25000;
constexpr int USAGE_MS = 3000;
constexpr int USAGE_FRESH_S = 5;
constexpr int FAILURE_FRESH_S = 25;
constexpr int HANGS_OF_SILENCE = 2; /* a busy server may miss one deadline */
constexpr int GLANCE_MS = 300;      /* the deadline for a server that was silent a moment ago */

static struct atl_pbs_repository repository_of(const struct storage_definition *storage)
{
    const Atoll__Storage__V1__Config *settings = storage_settings(storage);
    const char *ns = settings->namespace_;
    return (struct atl_pbs_repository){
        .server = settings->server,
        .port = settings->has_port ? (uint16_t)settings->port : DEFAULT_PORT,
        .datastore = settings->datastore,
        .ns = ns != NULL && strcmp(ns, "/") != 0 ? ns : NULL,
        .username = settings->username ?: "root@pam",
        .password = storage->secrets.password,
        .fingerprint = settings->fingerprint,
        .timeout_ms = CALL_MS,
    };
}

/* The server's refusal of the storage's account must not look like a refusal of Atoll's user. */
static enum atl_code explain(const struct storage_definition *storage, enum atl_code code,
                             struct atl_error *err)
{
    if (code == ATL_OK)
        return code;
    return atl_fail(err, code == ATL_E_ABSENT ? code : ATL_E_STATE, NULL, "storage '%s': %s", storage->id,
                    err != NULL ? err->text : "");
}

/* Checks only the settings. A server that is down must not delay work that does not need it. */
static enum atl_code pbs_activate(const struct storage_definition *storage, struct atl_error *err)
{
    struct atl_pbs_repository repository = repository_of(storage);
    if (repository.server == NULL || repository.datastore == NULL)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "storage '%s' is not active: it needs a server and a datastore", storage->id);
    if (repository.password == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "storage '%s' is not active: it has no password",
                        storage->id);
    return ATL_OK;
}

enum atl_code pbs_connect(const struct storage_definition *storage, const char *ns,
                          struct atl_pbs_client **ret_client, struct atl_error *err)
{
    struct atl_pbs_repository repository = repository_of(storage);
    if (ns != NULL)
        repository.ns = ns;
    ATL_TRY(pbs_activate(storage, err));
    return explain(storage, atl_pbs_client_new(&repository, ret_client, err), err);
}

/* --- usage --- */

/*
 * Lists of storages ask for the usage all the time. The last answer serves them for a while, so that a server
 * that is down keeps only one thread waiting, and rarely.
 */
struct known_usage {
    uint64_t settings; /* a hash */
    time_t fresh_until;
    unsigned int hangs; /* the calls in a row that got no answer */
    enum atl_code code;
    struct atl_error error;
    struct storage_usage usage;
};
static pthread_mutex_t known_lock = PTHREAD_MUTEX_INITIALIZER;
static struct known_usage known[64];

static time_t now_s(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now); /* cannot fail */
    return now.tv_sec;
}

static uint64_t hash_of(const struct atl_pbs_repository *repository)
{
    ATL_FREE_AT_EXIT char *text =
        atl_format("%s %u %s %s %s %s", repository->server, repository->port, repository->datastore,
                   repository->username, repository->password, repository->fingerprint ?: "");
    return atl_fnv64_text(ATL_FNV64_INIT, text);
}

/* Returns the slot of these settings, or else the oldest one. Call it with the lock. */
static struct known_usage *find_slot(uint64_t settings)
{
    struct known_usage *oldest = known;
    for (size_t i = 0; i < ATL_COUNT(known); i++) {
        if (known[i].settings == settings)
            return &known[i];
        if (known[i].fresh_until < oldest->fresh_until)
            oldest = &known[i];
    }
    return oldest;
}

/* Returns false if the caller must ask the server. Until it has an answer, the others get the old one. */
static bool recall_usage(struct known_usage *result)
{
    (void)pthread_mutex_lock(&known_lock);
    struct known_usage *slot = find_slot(result->settings);
    bool is_known = slot->settings == result->settings;
    bool is_fresh = is_known && now_s() < slot->fresh_until;
    if (is_fresh)
        *result = *slot;
    else if (is_known)
        slot->fresh_until = now_s() + FAILURE_FRESH_S;
    (void)pthread_mutex_unlock(&known_lock);
    return is_fresh;
}

static void ask_usage(struct atl_pbs_repository *repository, uint32_t timeout_ms, struct known_usage *result)
{
    ATL_PBS_CLIENT_AT_EXIT struct atl_pbs_client *client = NULL;
    struct atl_pbs_status status = {0};
    time_t start = now_s();
    repository->timeout_ms = timeout_ms;
    result->code = atl_pbs_client_new(repository, &client, &result->error);
    if (result->code == ATL_OK)
        result->code = atl_pbs_get_status(client, &status, &result->error);
    result->usage = (struct storage_usage){.total_bytes = status.total_bytes,
                                           .used_bytes = status.used_bytes,
                                           .avail_bytes = status.available_bytes,
                                           .answered_at = atl_clock_monotonic()};
    bool has_hung = result->code != ATL_OK && now_s() - start > 1;
    if (result->code != ATL_OK && timeout_ms == GLANCE_MS) /* a distant server needs the next full deadline */
        return;
    (void)pthread_mutex_lock(&known_lock);
    struct known_usage *slot = find_slot(result->settings);
    result->hangs = has_hung ? 1 + (slot->settings == result->settings ? slot->hangs : 0) : 0;
    result->fresh_until = now_s() + (result->hangs >= HANGS_OF_SILENCE ? FAILURE_FRESH_S : USAGE_FRESH_S);
    *slot = *result;
    (void)pthread_mutex_unlock(&known_lock);
}

/* Fails quickly for a server that is known to be silent, unless that server answers at once again. */
static enum atl_code check_not_silent(const struct storage_definition *storage, struct atl_error *err)
{
    struct atl_pbs_repository repository = repository_of(storage);
    ATL_TRY(pbs_activate(storage, err));
    struct known_usage result = {.settings = hash_of(&repository)};
    (void)pthread_mutex_lock(&known_lock);
    const struct known_usage *slot = find_slot(result.settings);
    const bool has_hung = slot->settings == result.settings && slot->hangs > 0;
    (void)pthread_mutex_unlock(&known_lock);
    if (has_hung && (!recall_usage(&result) || result.hangs < HANGS_OF_SILENCE))
        ask_usage(&repository, USAGE_MS, &result);
    else if (has_hung)
        ask_usage(&repository, GLANCE_MS, &result);
    if (result.hangs < HANGS_OF_SILENCE)
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL, "storage '%s' is not active: %s", storage->id, result.error.text);
}

void pbs_note_answer(const struct storage_definition *storage)
{
    if (pbs_activate(storage, NULL) != ATL_OK)
        return;
    const struct atl_pbs_repository repository = repository_of(storage);
    const uint64_t settings = hash_of(&repository);
    (void)pthread_mutex_lock(&known_lock);
    struct known_usage *slot = find_slot(settings);
    if (slot->settings == settings && slot->hangs > 0)
        *slot = (struct known_usage){0};
    (void)pthread_mutex_unlock(&known_lock);
}

static enum atl_code pbs_read_usage(const struct storage_definition *storage, struct storage_usage *ret_usage,
                                    struct atl_error *err)
{
    struct atl_pbs_repository repository = repository_of(storage);
    ATL_TRY(pbs_activate(storage, err));
    struct known_usage result = {.settings = hash_of(&repository)};
    if (!recall_usage(&result))
        ask_usage(&repository, USAGE_MS, &result);
    *ret_usage = result.usage;
    if (result.code != ATL_OK)
        return atl_fail(err, ATL_E_STATE, NULL, "storage '%s' is not active: %s", storage->id,
                        result.error.text);
    return ATL_OK;
}

/* --- snapshots --- */

/* Returns false for a snapshot that is not of a guest. */
static bool volume_of(const struct storage_definition *storage, const struct atl_pbs_snapshot *snapshot,
                      struct storage_volume *ret_volume)
{
    char name[ATL_PBS_SNAPSHOT_TEXT_SIZE];
    atl_pbs_snapshot_to_text(snapshot, name);
    ATL_FREE_AT_EXIT char *volid = atl_format("%s:backup/%s", storage->id, name);
    return storage_volume_parse(volid, NULL, ret_volume, NULL) == ATL_OK;
}

static enum atl_code snapshot_of(const struct storage_volume *volume, struct atl_pbs_snapshot *ret_snapshot,
                                 struct atl_error *err)
{
    if (!storage_volume_is_store_backup(volume) ||
        atl_pbs_snapshot_from_text(volume->name + strlen("backup/"), ret_snapshot, NULL) != ATL_OK)
        return atl_fail(err, ATL_E_ABSENT, NULL, "volume '%s:%s' does not exist", volume->storage,
                        volume->name);
    return ATL_OK;
}

static struct storage_info info_of(const struct atl_pbs_snapshot_info *found)
{
    struct storage_info info = {.size_bytes = found->size,
                                .used_bytes = found->size,
                                .ctime = found->snapshot.time,
                                .protected = found->is_protected};
    if (found->comment == NULL || !atl_copy(info.notes, sizeof info.notes, found->comment))
        info.notes[0] = '\0';
    if (atl_guest_identity_is_valid(found->identity))
        (void)atl_copy(info.identity, sizeof info.identity, found->identity);
    if (found->encrypted || found->fingerprint != NULL)
        (void)atl_copy(info.encrypted, sizeof info.encrypted, found->fingerprint ?: "1");
    if (found->verify_state != NULL)
        (void)atl_copy(info.verified, sizeof info.verified, found->verify_state);
    if (found->verify_upid != NULL)
        (void)atl_copy(info.verify_upid, sizeof info.verify_upid, found->verify_upid);
    return info;
}

static enum atl_code pbs_list(const struct storage_definition *storage, enum storage_content content,
                              uint32_t vmid, storage_list_fn *fn, void *user, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_PBS_CLIENT_AT_EXIT struct atl_pbs_client *client = NULL;
    struct atl_pbs_snapshot_info *found = NULL;
    size_t count = 0;
    if ((content != STORAGE_CONTENTS && content != STORAGE_BACKUP) ||
        !storage_supports_content(storage, STORAGE_BACKUP))
        return ATL_OK;
    const char *id = vmid != 0 ? atl_arena_format(&arena, "%" PRIu32, vmid) : NULL;
    ATL_TRY(check_not_silent(storage, err));
    ATL_TRY(pbs_connect(storage, NULL, &client, err));
    ATL_TRY(explain(storage, atl_pbs_list_snapshots(client, NULL, id, &arena, &found, &count, err), err));
    for (size_t i = 0; i < count; i++) {
        struct storage_volume volume;
        struct storage_info info = info_of(&found[i]);
        if (found[i].finished && volume_of(storage, &found[i].snapshot, &volume) && !fn(&volume, &info, user))
            break;
    }
    return ATL_OK;
}

struct search {
    const char *name;
    struct storage_info *info;
    bool found;
};

static bool match_volume(const struct storage_volume *volume, const struct storage_info *info, void *user)
{
    struct search *search = user;
    search->found = strcmp(volume->name, search->name) == 0;
    if (search->found)
        *search->info = *info;
    return !search->found;
}

static enum atl_code find_volume(const struct storage_definition *storage,
                                 const struct storage_volume *volume, struct storage_info *ret_info,
                                 struct atl_error *err)
{
    struct search search = {.name = volume->name, .info = ret_info};
    if (storage_volume_is_store_backup(volume))
        ATL_TRY(pbs_list(storage, STORAGE_BACKUP, volume->vmid, match_volume, &search, err));
    if (!search.found)
        return atl_fail(err, ATL_E_ABSENT, NULL, "volume '%s:%s' does not exist", storage->id, volume->name);
    return ATL_OK;
}

static enum atl_code connect_for(const struct storage_definition *storage,
                                 const struct storage_volume *volume, struct atl_pbs_snapshot *ret_snapshot,
                                 struct atl_pbs_client **ret_client, struct atl_error *err)
{
    ATL_TRY(snapshot_of(volume, ret_snapshot, err));
    return pbs_connect(storage, NULL, ret_client, err);
}

static enum atl_code pbs_inspect(const struct storage_definition *storage,
                                 const struct storage_volume *volume, struct storage_info *ret_info,
                                 struct atl_error *err)
{
    ATL_PBS_CLIENT_AT_EXIT struct atl_pbs_client *client = NULL;
    ATL_BUF_AT_EXIT struct atl_buf notes = {0};
    struct atl_pbs_snapshot snapshot;
    ATL_TRY(find_volume(storage, volume, ret_info, err));
    ATL_TRY(connect_for(storage, volume, &snapshot, &client, err));
    /* The list has only the first line of the notes. */
    if (atl_pbs_get_notes(client, &snapshot, &notes, NULL) == ATL_OK && notes.length > 0 &&
        notes.length < sizeof ret_info->notes)
        (void)snprintf(ret_info->notes, sizeof ret_info->notes, "%.*s", (int)notes.length, notes.data);
    return ATL_OK;
}

static enum atl_code pbs_open(const struct storage_definition *storage, const struct storage_volume *volume,
                              int *ret_fd, struct atl_error *err)
{
    *ret_fd = -1;
    return atl_fail(err, ATL_E_ABSENT, NULL, "storage '%s' has no file '%s'", storage->id, volume->name);
}

static struct storage_location pbs_locate(const struct storage_definition *storage,
                                          const struct storage_volume *volume, struct atl_arena *arena)
{
    struct atl_pbs_repository repository = repository_of(storage);
    return (struct storage_location){
        .kind = "network",
        .path = atl_arena_format(arena, "pbs://%s@%s:%u:%s/%s", repository.username, repository.server,
                                 repository.port, repository.datastore, volume->name + strlen("backup/"))};
}

/* A server checks the account's rights first. So it asks to delete the group's snapshot from 1970. */
static enum atl_code pbs_check_removal(const struct storage_definition *storage,
                                       const struct storage_volume *volume, struct atl_error *err)
{
    ATL_PBS_CLIENT_AT_EXIT struct atl_pbs_client *client = NULL;
    struct atl_pbs_snapshot snapshot;
    ATL_TRY(connect_for(storage, volume, &snapshot, &client, err));
    snapshot.time = 1;
    const enum atl_code answer = atl_pbs_delete_snapshot(client, &snapshot, err);
    return answer == ATL_E_DENIED ? explain(storage, answer, err) : ATL_OK;
}

static enum atl_code pbs_remove(const struct storage_definition *storage, const struct storage_volume *volume,
                                bool *ret_existed, struct atl_error *err)
{
    ATL_PBS_CLIENT_AT_EXIT struct atl_pbs_client *client = NULL;
    struct atl_pbs_snapshot snapshot;
    struct storage_info info = {0};
    ATL_TRY(connect_for(storage, volume, &snapshot, &client, err));
    const enum atl_code answer = atl_pbs_delete_snapshot(client, &snapshot, err);
    enum atl_code code = explain(storage, answer, err);
    if (answer == ATL_E_INVALID) /* a server's answer for a snapshot in use */
        code = atl_fail(err, ATL_E_CONFLICT, NULL, "%s", err != NULL ? err->text : "");
    *ret_existed = code == ATL_OK;
    /* Servers differ in the status with which they refuse a missing snapshot. */
    return code != ATL_OK && find_volume(storage, volume, &info, NULL) == ATL_E_ABSENT ? ATL_OK : code;
}

static enum atl_code pbs_mark(const struct storage_definition *storage, const struct storage_volume *volume,
                              const char *notes, const bool *protected, struct atl_error *err)
{
    ATL_PBS_CLIENT_AT_EXIT struct atl_pbs_client *client = NULL;
    struct atl_pbs_snapshot snapshot;
    struct storage_info info;
    if (notes != NULL && strlen(notes) >= sizeof info.notes)
        return atl_fail(err, ATL_E_INVALID, "notes", "notes are longer than %zu bytes",
                        sizeof info.notes - 1);
    ATL_TRY(connect_for(storage, volume, &snapshot, &client, err));
    if (notes != NULL)
        ATL_TRY(explain(storage, atl_pbs_set_notes(client, &snapshot, notes, err), err));
    if (protected != NULL)
        ATL_TRY(explain(storage, atl_pbs_set_protected(client, &snapshot, *protected, err), err));
    return ATL_OK;
}

static enum atl_code pbs_plan_backup(const struct storage_definition *storage,
                                     const Atoll__Backup__V1__PlanRequest *plan,
                                     struct storage_volume *ret_volume, struct atl_error *err)
{
    ATL_PBS_CLIENT_AT_EXIT struct atl_pbs_client *client = NULL;
    ATL_FREE_AT_EXIT char *id = atl_format("%" PRIu32, plan->vmid);
    struct atl_pbs_snapshot snapshot;
    ATL_TRY(
        atl_pbs_snapshot_init(&snapshot, strcmp(plan->kind, "qemu") == 0 ? "vm" : "ct", id, plan->time, err));
    if (!volume_of(storage, &snapshot, ret_volume))
        return atl_fail(err, ATL_E_INVALID, "vmid", "%s is not the id of a guest", id);
    ATL_TRY(pbs_connect(storage, NULL, &client, err));
    if (repository_of(storage).ns == NULL)
        return ATL_OK;
    /* The account may lack the right to list namespaces. If this one is missing, the backup reports it. */
    enum atl_code code = atl_pbs_ensure_namespace(client, err);
    return code == ATL_E_UNAVAILABLE || code == ATL_E_DEADLINE ? explain(storage, code, err) : ATL_OK;
}

/* An existing backup gets the key that it was made with, even if the storage has another one now. */
static enum atl_code choose_key(const struct storage_definition *storage, const struct storage_info *info,
                                const char **ret_key, struct atl_error *err)
{
    if (info == NULL)
        return storage_key_for_backups(storage, ret_key, err);
    if (info->encrypted[0] == '\0')
        return ATL_OK;
    bool is_named = strcmp(info->encrypted, "1") != 0;
    *ret_key = is_named ? storage_key_find(storage->secrets.keyring, info->encrypted) : storage->secrets.key;
    if (*ret_key != NULL)
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL,
                    "the backup is encrypted with a key that this cluster does not have (fingerprint %s); "
                    "give the key file as encryption-key of storage '%s'",
                    is_named ? info->encrypted : "unknown", storage->id);
}

static enum atl_code pbs_place_backup(const struct storage_definition *storage, const struct storage_volume *,
                                      const struct storage_info *info, struct atl_arena *arena,
                                      Atoll__Backup__V1__BackupPlace *place, struct atl_error *err)
{
    struct atl_pbs_repository own = repository_of(storage);
    auto repository = pb_backup_repository_new(arena);
    const char *key = NULL;
    enum atl_code code = choose_key(storage, info, &key, err);
    repository->server = atl_arena_copy_text(arena, own.server);
    repository->port = own.port;
    repository->datastore = atl_arena_copy_text(arena, own.datastore);
    repository->namespace_ = atl_arena_copy_text(arena, own.ns);
    repository->username = atl_arena_copy_text(arena, own.username);
    repository->password = atl_arena_copy_text(arena, own.password);
    repository->fingerprint = atl_arena_copy_text(arena, own.fingerprint);
    repository->key = atl_arena_copy_text(arena, key);
    repository->master_pubkey =
        key != NULL ? atl_arena_copy_text(arena, storage->secrets.master_pubkey) : NULL;
    place->repository = repository;
    return code;
}

static enum atl_code pbs_write_log(const struct storage_definition *storage,
                                   const struct storage_volume *volume, const void *bytes, size_t size,
                                   struct atl_error *err)
{
    ATL_PBS_CLIENT_AT_EXIT struct atl_pbs_client *client = NULL;
    ATL_FREE_AT_EXIT char *text = atl_strndup(bytes, size);
    struct atl_pbs_snapshot snapshot;
    struct storage_info info = {0};
    struct atl_pbs_key key = {0};
    const char *key_file = NULL;
    enum atl_code code = find_volume(storage, volume, &info, err);
    if (code == ATL_E_ABSENT)
        return ATL_OK; /* the backup failed; its task has the log */
    if (code == ATL_OK)
        code = storage_key_for_backups(storage, &key_file, err);
    if (code == ATL_OK && key_file != NULL)
        code = atl_pbs_key_from_text(key_file, NULL, &key, err);
    if (code == ATL_OK)
        code = connect_for(storage, volume, &snapshot, &client, err);
    if (code == ATL_OK)
        code = explain(storage,
                       atl_pbs_upload_log(client, &snapshot, key_file != NULL ? &key : NULL, text, err), err);
    atl_pbs_key_done(&key);
    return code;
}

static void pbs_sweep(const struct storage_definition *storage)
{
    (void)storage; /* the server drops unfinished backups */
}

const struct storage_driver storage_driver_pbs = {
    .is_backup_server = true,
    .activate = pbs_activate,
    .read_usage = pbs_read_usage,
    .list = pbs_list,
    .inspect = pbs_inspect,
    .open = pbs_open,
    .remove = pbs_remove,
    .check_removal = pbs_check_removal,
    .locate = pbs_locate,
    .mark = pbs_mark,
    .plan_backup = pbs_plan_backup,
    .place_backup = pbs_place_backup,
    .write_log = pbs_write_log,
    .sweep = pbs_sweep,
};
