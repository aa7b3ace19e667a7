/* Reads the secrets of storages from the tree, and shows the encryption keys to an administrator. */
#include "core/secrets.h"

#include <string.h>

#include "atoll/storage/v1/key.msg.h"
#include "atoll/storage/v1/namespace.msg.h"
#include "atoll/storage/v1/storage.msg.h"
#include "backup/server.h"
#include "bus/handlers.h"
#include "pure/storage/storage_types.h"

struct reading {
    struct storage_config *config;
    struct atl_arena *arena;
};

static void add_file(const char *path, const struct atl_file *file, void *user)
{
    const struct reading *reading = user;
    if (file != NULL)
        storage_secrets_add(reading->config, path, file->bytes, file->size, reading->arena);
}

void storage_read_secrets(const struct storage_agent *agent, struct storage_config *config,
                          struct atl_arena *arena)
{
    struct reading reading = {.config = config, .arena = arena};
    if (config->keyring->is_read)
        return;
    config->keyring->is_read = true;
    atl_tree_cache_each(agent->tree_cache, STORAGE_SECRETS, add_file, &reading);
}

enum atl_code storage_fetch_password(struct atl_task *task, struct storage_config *config, const char *id,
                                     struct atl_arena *arena, struct atl_error *err)
{
    struct atl_bus *bus = NULL;
    struct atl_file file = {0};
    const char *path = atl_arena_format(arena, STORAGE_SECRETS "%s.pw", id);
    enum atl_code code = atl_task_bus(task, &bus, err);
    if (code == ATL_OK)
        code = atl_store_get_wait(bus, path, arena, &file, err);
    if (code == ATL_OK)
        storage_secrets_add(config, path, file.bytes, file.size, arena);
    return code == ATL_E_ABSENT ? ATL_OK : code;
}

static void add_key(Atoll__Storage__V1__ListKeysReply *reply, const char *key, bool is_current,
                    struct atl_arena *arena)
{
    char fingerprint[ATL_PBS_FINGERPRINT_TEXT_SIZE];
    if (key == NULL || storage_key_fingerprint(key, fingerprint, NULL) != ATL_OK)
        return;
    for (size_t i = 0; i < reply->n_entry; i++)
        if (strcmp(reply->entry[i]->fingerprint, fingerprint) == 0)
            return;
    auto row = pb_storage_key_row_new(arena);
    row->key = atl_arena_strdup(arena, key);
    for (char *end = strpbrk(row->key, "\r\n"); end != NULL; end = strpbrk(end, "\r\n"))
        *end = ' '; /* the command line prints one key per line */
    row->fingerprint = atl_arena_strdup(arena, fingerprint);
    pb_storage_key_row_set_current(row, is_current);
    reply->entry[reply->n_entry++] = row;
}

static void handle_list_keys(struct storage_agent *agent, struct atl_request *request,
                             const Atoll__Storage__V1__ListKeysRequest *in)
{
    struct storage_job *job = storage_job_new(agent, request, &in->base, NULL);
    if (job == NULL)
        return;
    storage_read_secrets(job->agent, &job->config, &job->arena);
    const struct storage_keyring *keyring = job->config.keyring;
    auto reply = pb_storage_list_keys_reply_new(&job->arena);
    reply->entry = atl_arena_array(&job->arena, Atoll__Storage__V1__KeyRow *, keyring->count + 1);
    job->output = &reply->base;
    job->code = storage_config_require(&job->config, in->storage, &job->storage, &job->err);
    if (job->code == ATL_OK)
        add_key(reply, job->storage->secrets.key, true, &job->arena);
    for (size_t i = 0; i < keyring->count; i++)
        if (keyring->keys[i].is_retired)
            add_key(reply, keyring->keys[i].text, false, &job->arena);
    storage_job_end(job);
}

static enum atl_code handle_add_namespace(struct storage_agent *agent, struct atl_request *request,
                                          const Atoll__Storage__V1__AddNamespaceRequest *in,
                                          struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct storage_config config = {0};
    const struct storage_definition *parent = NULL;
    ATL_TRY(storage_read_config(agent, arena, &config, err));
    storage_read_secrets(agent, &config, arena);
    ATL_TRY(storage_config_require(&config, in->storage, &parent, err));
    if (atl_storage_type_of(parent->type_name)->kind != ATL_STORAGE_BACKUP_SERVER)
        return atl_fail(err, ATL_E_INVALID, "storage", "storage '%s' is not of type pbs", in->storage);

    const Atoll__Storage__V1__Config *old = storage_settings(parent);
    const bool is_top = old->namespace_ == NULL || strcmp(old->namespace_, "/") == 0;
    auto create = pb_storage_create_request_new(arena);
    Atoll__Storage__V1__Config *settings = create->config = pb_storage_config_new(arena);
    create->storage = in->name;
    pb_storage_create_request_set_type(create, parent->type_name);
    settings->namespace_ = is_top ? in->name : atl_arena_format(arena, "%s/%s", old->namespace_, in->name);
    settings->server = old->server;
    settings->has_port = old->has_port;
    settings->port = old->port;
    settings->fingerprint = old->fingerprint;
    settings->datastore = old->datastore;
    settings->username = old->username;
    settings->nodes = old->nodes;
    settings->bwlimit = old->bwlimit;
    pb_storage_config_set_password(settings, parent->secrets.password);
    pb_storage_config_set_encryption_key(settings, parent->secrets.key ?: old->encryption_key);
    pb_storage_config_set_master_pubkey(settings, parent->secrets.master_pubkey);
    storage_rpc_create(agent, request, create);
    return ATL_OK;
}

ATL_HANDLERS(storage_v1_StorageNamespaces, struct storage_agent, .AddNamespace_try = handle_add_namespace);
ATL_HANDLERS(storage_v1_StorageKeys, struct storage_agent, .ListKeys = handle_list_keys);

void storage_serve_keys(struct storage_agent *agent)
{
    ATL_SERVE(agent->bus, storage_v1_StorageKeys, agent);
    ATL_SERVE(agent->bus, storage_v1_StorageNamespaces, agent);
}
