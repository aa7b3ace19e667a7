/* Reads the configuration from the tree cache, and writes it into transactions. */
#include <stdlib.h>
#include <string.h>

#include "bus/directory.h"
#include "core/zones/check.h"
#include "pure/base/text.h"
#include "tree/collection.h"
#include "zones/state.h"

constexpr int FILE_MAX = 1 << 20; /* the codec reads no more */

const char *sdn_file_path(const char *folder, enum sdn_config_file file, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s%s", folder, atl_path_name(sdn_file_kinds[file].path));
}

void sdn_snapshot_release(struct sdn_snapshot **snapshot)
{
    struct sdn_snapshot *own = ATL_STEAL(*snapshot);
    if (own == NULL || --own->references > 0)
        return;
    atl_arena_done(&own->arena);
    free(own);
}

static struct sdn_snapshot *read_folder(const struct sdn *sdn, const char *folder)
{
    struct sdn_snapshot *snapshot = atl_new0(struct sdn_snapshot);
    snapshot->references = 1;
    for (enum sdn_config_file kind = 0; kind < SDN_CONFIG_FILES; kind++) {
        const struct atl_file *file =
            atl_tree_cache_get(sdn->tree_cache, sdn_file_path(folder, kind, &snapshot->arena));
        sdn_config_read(&snapshot->config, kind, file != NULL ? file->bytes : "",
                        file != NULL ? file->size : 0, &snapshot->arena);
    }
    return snapshot;
}

struct sdn_snapshot *sdn_files_running(struct sdn_zones *zones)
{
    if (zones->running != NULL)
        return zones->running;
    struct sdn_snapshot *snapshot = read_folder(zones->sdn, SDN_RUNNING_FOLDER);
    const struct atl_file *version = atl_tree_cache_get(zones->sdn->tree_cache, SDN_VERSION_PATH);
    struct atl_error err = {0};
    snapshot->version = version != NULL ? strtoull(version->bytes, NULL, 10) : 0;
    if (sdn_config_check(&snapshot->config, true, &err) != ATL_OK)
        snapshot->config = (struct sdn_config){
            .fault = atl_arena_format(&snapshot->arena, "the applied configuration is faulty: %s", err.text)};
    zones->running = snapshot;
    return snapshot;
}

const struct sdn_config *sdn_zones_running(struct sdn *sdn)
{
    return &sdn_files_running(sdn->zones)->config;
}

const struct sdn_config *sdn_zones_pending(struct sdn *sdn)
{
    if (sdn->zones->pending == NULL)
        sdn->zones->pending = read_folder(sdn, SDN_FILES_FOLDER);
    return &sdn->zones->pending->config;
}

static void on_file_change(const char *path, const struct atl_file *, void *user)
{
    struct sdn_zones *zones = user;
    if (atl_text_begins(path, SDN_RUNNING_FOLDER) || strcmp(path, SDN_VERSION_PATH) == 0)
        sdn_snapshot_release(&zones->running);
    for (enum sdn_config_file kind = 0; kind < SDN_CONFIG_FILES; kind++)
        if (strcmp(path + strlen(SDN_FILES_FOLDER), atl_path_name(sdn_file_kinds[kind].path)) == 0)
            sdn_snapshot_release(&zones->pending);
}

void sdn_files_follow(struct sdn_zones *zones)
{
    atl_tree_cache_on_change(zones->sdn->tree_cache, SDN_FILES_FOLDER, on_file_change, zones);
}

const struct atl_file *sdn_file_compare(const struct sdn_zones *zones, const char *path, struct atl_txn *txn)
{
    return atl_txn_depend(txn, zones->sdn->tree_cache, path);
}

void sdn_files_compare(const struct sdn_zones *zones, const char *folder, struct atl_txn *txn)
{
    for (enum sdn_config_file kind = 0; kind < SDN_CONFIG_FILES; kind++)
        (void)sdn_file_compare(zones, sdn_file_path(folder, kind, &txn->arena), txn);
}

enum atl_code sdn_file_put(const struct sdn_config *config, const char *folder, enum sdn_config_file file,
                           struct atl_txn *txn, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const char *path = sdn_file_path(folder, file, &txn->arena);
    ATL_TRY(atl_objects_check_readable(&config->files[file], err));
    sdn_config_write(config, file, &text);
    if (text.length > FILE_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "%s would be longer than 1 MiB", path);
    atl_txn_put(txn, path, text.data, text.length);
    return ATL_OK;
}

/* The file has the digest of the token, because every service can read it. */
enum atl_code sdn_files_check_lock(const struct sdn_zones *zones, const char *token, struct atl_txn *txn,
                                   struct atl_error *err)
{
    const struct atl_file *lock = sdn_file_compare(zones, SDN_LOCK_PATH, txn);
    char digest[ATL_DIGEST_SIZE];
    if (lock == NULL && token == NULL)
        return ATL_OK;
    if (lock == NULL)
        return atl_fail(err, ATL_E_STATE, "lock-token", "the lock of this token has been released");
    if (token == NULL)
        return atl_fail(err, ATL_E_STATE, "lock-token",
                        "the configuration is locked; give lock-token, or run atoll sdn unlock --force 1");
    atl_digest(token, strlen(token), digest);
    return strcmp(digest, lock->bytes) == 0
               ? ATL_OK
               : atl_fail(err, ATL_E_STATE, "lock-token", "the configuration is locked with another token");
}

const char *const *sdn_node_names(const struct sdn *sdn, struct atl_arena *arena)
{
    const struct atl_directory *directory = sdn->program->directory;
    const char **names = atl_arena_array(arena, const char *, atl_directory_count(directory) + 2);
    size_t count = 0;
    for (size_t i = 0; i < atl_directory_count(directory); i++)
        if (!atl_directory_at(directory, i)->associate)
            names[count++] = atl_arena_strdup(arena, atl_directory_at(directory, i)->node);
    if (atl_directory_node(directory, sdn->node) == NULL)
        names[count] = sdn->node;
    return names;
}
