/* /storage: the list of storages, and changes to storage.cfg as transactions. */
#include <stdlib.h>
#include <string.h>

#include "atoll/preview/v1/preview.msg.h"
#include "atoll/storage/v1/storage.msg.h"
#include "atoll/store/v1/store.msg.h"
#include "atoll/task/v1/common.msg.h"
#include "backup/listing.h"
#include "backup/server.h"
#include "core/secrets.h"
#include "drivers/dir.h"
#include "drivers/esxi_client.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "pure/storage/storage_types.h"
#include "storage.h"
#include "task/preview.h"
#include "tool/features.h"
#include "tree/bin.h"
#include "tree/collection.h"
#include "worker/worker.h"

#define FILE_PATH "storage.cfg"

typedef enum atl_code change_fn(struct storage_job *job, const struct storage_change *change);

/* job->extra is the change to the secrets of a pbs storage, or NULL. */

static bool is_server(const char *type)
{
    const struct storage_driver *driver = storage_driver_find(type);
    return driver != NULL && driver->is_backup_server;
}

static bool is_esxi(const char *type)
{
    const struct storage_driver *driver = storage_driver_find(type);
    return driver != NULL && driver->is_import_server;
}

static const char *credential_path_of(struct storage_job *job, const struct storage_definition *storage)
{
    return storage_credential_path(storage->type_name, storage->id, storage_settings(storage), &job->arena);
}

static bool shares_credential(struct storage_job *job, const struct storage_definition *storage)
{
    const char *path = credential_path_of(job, storage);
    for (size_t i = 0; path != NULL && i < job->config.count; i++) {
        const struct storage_definition *other = &job->config.storages[i];
        const char *other_path = other != storage ? credential_path_of(job, other) : NULL;
        if (other_path != NULL && strcmp(other_path, path) == 0)
            return true;
    }
    return false;
}

/* Moves the password or the keyring out of the settings, and into the job. Returns the other settings. */
static Atoll__Storage__V1__Config *take_credential(struct storage_job *job, const char *path,
                                                   Atoll__Storage__V1__Config *given, const char *removed)
{
    if (path == NULL)
        return given;
    const bool is_key = !atl_text_begins(path, STORAGE_SECRETS);
    const struct atl_list names = atl_list_from_text(removed, &job->arena);
    if (atl_list_has(&names, is_key ? "keyring" : "password"))
        job->credential_path = path;
    if (given == NULL)
        return NULL;
    Atoll__Storage__V1__Config *settings = atl_arena_copy(&job->arena, given, sizeof *given);
    char **secret = is_key ? &settings->keyring : &settings->password;
    if (*secret != NULL) {
        job->credential_path = path;
        job->credential = is_key ? *secret : atl_arena_format(&job->arena, "password=%s\n", *secret);
    }
    *secret = NULL;
    return settings;
}

/* An edit of storage.cfg. Lives in the job's arena. */
struct edit_op {
    struct storage_job *job;
    change_fn *apply;
    char **ret_config; /* the field of the answer, or NULL */
    bool has_result;   /* the last transaction has succeeded or failed */
};

static enum atl_code build_transaction(struct atl_request *, const ProtobufCMessage *input,
                                       struct atl_txn *txn, void *user, struct atl_errors *errors,
                                       struct atl_error *err)
{
    const struct edit_op *op = user;
    struct storage_job *job = op->job;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    const struct storage_change change = {.ret_text = &text, .errors = errors, .err = err};
    ATL_TRY(storage_read_config(job->agent, &job->arena, &job->config, err));
    storage_read_secrets(job->agent, &job->config, &job->arena);
    ATL_TRY(op->apply(job, &change));

    if (input->descriptor == &atoll__storage__v1__delete_request__descriptor) {
        const Atoll__Storage__V1__DeleteRequest *removal = (const void *)input;
        pb_store_txn_request_set_keeps_references(&txn->request, removal->force);
        pb_store_txn_request_set_dry_run(&txn->request, removal->dry_run);
    }
    (void)atl_txn_depend(txn, job->agent->tree_cache, FILE_PATH);
    atl_txn_put(txn, FILE_PATH, text.length > 0 ? text.data : "", text.length);
    if (job->extra != NULL)
        storage_server_write(job, job->extra, txn);
    if (job->credential != NULL)
        atl_txn_put(txn, job->credential_path, job->credential, strlen(job->credential));
    else if (job->credential_path != NULL &&
             atl_tree_cache_get(job->agent->tree_cache, job->credential_path) != NULL)
        atl_txn_delete(txn, job->credential_path);
    return ATL_OK;
}

static void on_transaction_result(const struct atl_txn_result *, void *user)
{
    struct edit_op *op = user;
    op->has_result = true;
    storage_pusher_wake(op->job->agent->pusher);
}

static void finish_edit(const struct atl_error *error, const struct atl_errors *errors, void *user)
{
    const struct edit_op *op = user;
    struct storage_job *job = op->job;
    if (op->has_result && storage_read_config(job->agent, &job->arena, &job->config, NULL) == ATL_OK)
        storage_job_warn(job);
    if (error == NULL && job->extra != NULL && op->ret_config != NULL)
        *op->ret_config = storage_server_report(job, job->extra);
    if (error != NULL)
        atl_request_fail(job->request, error, errors);
    else
        (void)atl_request_reply(job->request, job->output);
    storage_job_free(job);
}

static void discard_edit(void *user)
{
    const struct edit_op *op = user;
    storage_job_free(op->job);
}

static void begin_edit(struct storage_job *job, change_fn *apply, char **ret_config)
{
    struct edit_op *op = atl_arena_new(&job->arena, struct edit_op);
    *op = (struct edit_op){.job = job, .apply = apply, .ret_config = ret_config};
    const struct atl_edit edit = {.request = job->request,
                                  .input = job->input,
                                  .make = build_transaction,
                                  .user = op,
                                  .on_result = on_transaction_result,
                                  .finish = finish_edit,
                                  .discard = discard_edit};
    atl_edit_begin(job->agent->edits, &edit);
}

/* --- privileges --- */

/* True if the request sets or deletes the setting, and so changes it. storage is NULL for a new one. */
static bool changes_setting(struct storage_job *job, const struct storage_definition *storage,
                            const Atoll__Storage__V1__Config *set, const char *removed, const char *name)
{
    const struct atl_message *table = &atl_msg_storage_v1_Config;
    const char *before =
        storage != NULL ? atl_message_text(table, &storage_settings(storage)->base, name, &job->arena) : NULL;
    const char *after = set != NULL ? atl_message_text(table, &set->base, name, &job->arena) : NULL;
    const struct atl_list names = atl_list_from_text(removed, &job->arena);
    if (after == NULL)
        return before != NULL && atl_list_has(&names, name);
    return before == NULL || strcmp(before, after) != 0;
}

/* These settings reach into the host: any folder, any mount option, any program, any volume group or ZFS
 * pool. */
static enum atl_code check_folders(struct storage_job *job, const char *type,
                                   const struct storage_definition *storage,
                                   const Atoll__Storage__V1__Config *set, const char *removed)
{
    static const char *const modify[] = {"Sys.Modify", NULL};
    static const char *const names[] = {"path",   "content-dirs", "options",       "program",
                                        "vgname", "pool",         "zfs-base-path", "keyring"};
    const size_t count = ATL_COUNT(names) - (atl_storage_type_of(type)->has_datasets ? 0 : 3);
    struct atl_error cause = {0};
    if (atl_authorizer_require(job->agent->authorizer, atl_request_principal(job->request), "/", modify,
                               &cause) == ATL_OK)
        return ATL_OK;
    for (size_t i = 0; i < count; i++)
        if (changes_setting(job, storage, set, removed, names[i]))
            return atl_fail(&job->err, cause.code, names[i], "%s for option '%s'", cause.text, names[i]);
    return ATL_OK;
}

/* The stored password goes only to the server for which it was given. */
static enum atl_code check_server_change(struct storage_job *job, const struct storage_definition *storage,
                                         const Atoll__Storage__V1__UpdateRequest *update)
{
    static const char *const names[] = {"server", "port", "fingerprint", "skip-cert-verification"};
    if (update->config != NULL && update->config->password != NULL)
        return ATL_OK;
    for (size_t i = 0; i < ATL_COUNT(names); i++)
        if (changes_setting(job, storage, update->config, update->delete_, names[i]))
            return atl_fail(&job->err, ATL_E_INVALID, "password",
                            ATL_CODED("password-again", "give the password again to change %s"), names[i]);
    return ATL_OK;
}

static bool is_plugin_with_password(struct storage_job *job, const struct storage_definition *storage)
{
    return atl_storage_type_of(storage->type_name)->is_plugin &&
           atl_tree_cache_get(job->agent->tree_cache, credential_path_of(job, storage)) != NULL;
}

/* The name may be a typing error, or that of a node that joins later. */
static void warn_of_unknown_nodes(struct storage_job *job, const Atoll__Storage__V1__Config *settings)
{
    const struct atl_list names = atl_list_from_text(settings != NULL ? settings->nodes : NULL, &job->arena);
    for (size_t i = 0; i < names.count; i++)
        if (strcmp(names.items[i], job->agent->node) != 0 &&
            atl_directory_node(job->agent->program->directory, names.items[i]) == NULL)
            atl_request_warn(job->request, ATL_CODED("nodes-absent", "nodes: the cluster has no node '%s'"),
                             names.items[i]);
}

/* Only a warning: the storage may be active without the package, and other nodes may have it. */
static void warn_of_missing_packages(struct storage_job *job, const struct storage_definition *storage)
{
    const char *missing[ATL_FEATURE_PACKAGES_MAX];
    const size_t count = atl_feature_find_missing(
        atl_feature_of_storage(storage->type_name, storage_settings(storage)), missing);
    for (size_t i = 0; i < count; i++)
        atl_request_warn(
            job->request,
            ATL_CODED("package-missing", "storage '%s' needs the Debian package %s, which node %s lacks"),
            storage->id, missing[i], job->agent->node);
}

/* --- create --- */

static enum atl_code add_storage(struct storage_job *job, const struct storage_change *change)
{
    return storage_config_add(&job->config, (const void *)job->input, &job->arena, change);
}

static void on_activated(struct storage_job *job)
{
    if (job->code != ATL_OK)
        storage_job_fail(job);
    else
        begin_edit(job, add_storage, &((Atoll__Storage__V1__CreateReply *)job->output)->config);
}

/* Creates the folders before the storage is added, so that a failure leaves the tree unchanged. */
static void activate_new(struct storage_job *job)
{
    storage_health_forget(job->storage->id); /* an earlier attempt may have failed */
    dir_forget_mount(job->storage);
    job->code = job->extra != NULL ? storage_server_probe(job, job->extra)
                                   : job->driver->activate(job->storage, &job->err);
    if (job->code == ATL_OK && job->driver->is_import_server)
        job->code = storage_esxi_try(job->storage, &job->err);
    if (job->code == ATL_OK && job->driver->set_up != NULL)
        (void)job->driver->set_up(job->storage, NULL); /* a share may be read-only */
}

/* Replaces the job's input with a copy that has no secrets. */
static void prepare_new_server(struct storage_job *job)
{
    Atoll__Storage__V1__CreateRequest *create = atl_arena_copy(&job->arena, job->input, sizeof *create);
    struct storage_server_change *change = storage_server_prepare(job, create->storage, create->config);
    create->config = change->settings;
    job->input = &create->base;
    job->extra = change;
    if (job->code == ATL_OK && (change->settings->server == NULL || change->secrets.password == NULL))
        job->code =
            atl_fail(&job->err, ATL_E_INVALID, change->settings->server == NULL ? "server" : "password",
                     ATL_CODED("missing", "property is missing and it is not optional"));
}

static void prepare_new_credential(struct storage_job *job)
{
    Atoll__Storage__V1__CreateRequest *create = atl_arena_copy(&job->arena, job->input, sizeof *create);
    create->config = take_credential(
        job, storage_credential_path(create->type, create->storage, create->config, &job->arena),
        create->config, NULL);
    job->input = &create->base;
}

/* Without one in the request, the storage uses a file that an administrator has put into the tree. */
static void give_credential(struct storage_job *job, struct storage_definition *storage)
{
    const char *path = credential_path_of(job, storage);
    const struct atl_file *file = path != NULL ? atl_tree_cache_get(job->agent->tree_cache, path) : NULL;
    const char *text = job->credential ?: file != NULL ? file->bytes : "";
    storage->secrets.credential =
        storage_credential_read(storage->type_name, text, strlen(text), &job->arena);
}

void storage_rpc_create(struct storage_agent *agent, struct atl_request *request,
                        const Atoll__Storage__V1__CreateRequest *create)
{
    struct storage_job *job = storage_job_new(agent, request, &create->base, NULL);
    if (job == NULL)
        return;
    struct atl_buf text = {0};
    struct storage_change change = {.ret_text = &text, .errors = &job->errors, .err = &job->err};
    job->code = check_folders(job, create->type, NULL, create->config, NULL);
    if (job->code == ATL_OK && is_server(create->type))
        prepare_new_server(job);
    else
        prepare_new_credential(job);
    if (job->code == ATL_OK)
        job->code = add_storage(job, &change);
    if (job->code == ATL_OK) /* parse the new text to get the storage with its defaults */
        job->code = storage_config_read(atl_arena_strndup(&job->arena, text.data, text.length), text.length,
                                        &job->arena, &job->config, &job->err);
    atl_buf_done(&text);
    if (job->code != ATL_OK) {
        storage_job_fail(job);
        return;
    }
    warn_of_unknown_nodes(job, create->config);
    storage_read_secrets(job->agent, &job->config, &job->arena);
    give_credential(job, &job->config.storages[job->config.count - 1]);
    auto reply = pb_storage_create_reply_new(&job->arena);
    reply->storage = create->storage;
    reply->type = create->type;
    job->output = &reply->base;
    job->finish = on_activated;
    if (storage_job_storage(job, create->storage, STORAGE_CONTENTS) == ATL_OK) {
        warn_of_missing_packages(job, job->storage);
        job->creates_storage = true;
        job->agent->secrets.creations++;
        storage_job_submit(job, activate_new);
        return;
    }
    job->code = ATL_OK; /* disabled or for other nodes: no folders are needed here */
    job->err = (struct atl_error){0};
    on_activated(job);
}

/* --- update and delete --- */

static void warn_if_used(struct storage_job *job, const struct storage_definition *storage)
{
    struct storage_uses uses = {.arena = &job->arena, .config = &job->config};
    const struct storage_use *first = NULL;
    const struct storage_guest *last = NULL;
    size_t guests = 0;
    storage_read_uses(job->agent, storage->id, &uses);
    for (size_t i = 0; i < uses.count; i++) {
        if (uses.items[i].storage != storage || uses.items[i].guest == last)
            continue;
        first = first ?: &uses.items[i];
        last = uses.items[i].guest;
        guests++;
    }
    if (first != NULL)
        atl_request_warn(
            job->request, "storage '%s' has %s of guest %u%s; a guest cannot start without its volumes",
            storage->id, first->key, first->guest->vmid,
            guests > 1 ? atl_arena_format(&job->arena, ", and volumes of %zu more", guests - 1) : "");
}

static enum atl_code change_settings(struct storage_job *job, const struct storage_change *change)
{
    return storage_config_change(&job->config, (const void *)job->input, &job->arena, change);
}

static bool changes_text(const char *old, const char *new)
{
    return new != NULL && (old == NULL || strcmp(old, new) != 0);
}

static bool hides_volumes(const Atoll__Storage__V1__Config *old, const Atoll__Storage__V1__Config *new)
{
    return new != NULL && ((new->disable && !old->disable) || changes_text(old->pool, new->pool) ||
                           changes_text(old->namespace_, new->namespace_));
}

/* With saferemove, a deletion skips the bin. */
static enum atl_code check_saferemove(struct storage_job *job, const struct storage_definition *storage,
                                      const Atoll__Storage__V1__UpdateRequest *update)
{
    if (update->config == NULL || !update->config->saferemove || storage_settings(storage)->saferemove)
        return ATL_OK;
    return atl_authorizer_require_destroy(job->agent->authorizer, atl_request_principal(job->request),
                                          atl_arena_format(&job->arena, "/storage/%s", storage->id),
                                          "saferemove", &job->err);
}

void storage_rpc_update(struct storage_agent *agent, struct atl_request *request,
                        const Atoll__Storage__V1__UpdateRequest *update)
{
    struct storage_job *job = storage_job_new(agent, request, &update->base, NULL);
    if (job == NULL)
        return;
    const struct storage_definition *storage = storage_config_find(&job->config, update->storage);
    auto reply = pb_storage_update_reply_new(&job->arena);
    reply->storage = update->storage;
    reply->type = atl_arena_strdup(&job->arena, storage != NULL ? storage->type_name : "");
    job->output = &reply->base;
    if (storage != NULL)
        job->code = is_server(storage->type_name) || is_esxi(storage->type_name)
                        ? check_server_change(job, storage, update)
                        : check_folders(job, storage->type_name, storage, update->config, update->delete_);
    if (job->code == ATL_OK && storage != NULL)
        job->code = check_saferemove(job, storage, update) ?: storage_check_backup_jobs(job, storage, update);
    if (job->code == ATL_OK && storage != NULL && is_plugin_with_password(job, storage))
        job->code = check_server_change(job, storage, update);
    if (job->code == ATL_OK && storage != NULL && is_server(storage->type_name)) {
        Atoll__Storage__V1__UpdateRequest *copy = atl_arena_copy(&job->arena, update, sizeof *copy);
        struct storage_server_change *change = storage_server_prepare(job, update->storage, update->config);
        change->removed = update->delete_;
        copy->config = change->settings;
        job->input = &copy->base;
        job->extra = change;
    } else if (storage != NULL) {
        Atoll__Storage__V1__UpdateRequest *copy = atl_arena_copy(&job->arena, update, sizeof *copy);
        copy->config =
            take_credential(job, credential_path_of(job, storage), update->config, update->delete_);
        job->input = &copy->base;
    }
    if (job->code == ATL_OK && storage != NULL && hides_volumes(storage_settings(storage), update->config))
        warn_if_used(job, storage);
    warn_of_unknown_nodes(job, update->config);
    if (job->credential != NULL && is_esxi(reply->type))
        storage_esxi_forget(update->storage);
    if (job->code != ATL_OK)
        storage_job_fail(job);
    else
        begin_edit(job, change_settings, &reply->config);
}

static enum atl_code remove_storage(struct storage_job *job, const struct storage_change *change)
{
    const Atoll__Storage__V1__DeleteRequest *request = (const void *)job->input;
    return storage_config_remove(&job->config, request->storage, change);
}

static ProtobufCMessage *preview_storage_removal(struct storage_job *job,
                                                 const struct storage_definition *storage)
{
    struct atl_preview preview = {.arena = &job->arena};
    struct storage_uses uses = {.arena = &job->arena, .config = &job->config};
    storage_read_uses(job->agent, storage->id, &uses);
    for (size_t i = 0; i < uses.count; i++) {
        const struct storage_use *use = &uses.items[i];
        if (use->storage == storage && !use->in_section)
            atl_preview_add(&preview, ATL_PREVIEW_CHANGES,
                            (struct atl_preview_item){.code = "disk-unreachable",
                                                      .vmid = use->guest->vmid,
                                                      .name = use->key,
                                                      .volid = use->volid});
    }
    atl_preview_add_named(&preview, ATL_PREVIEW_CHANGES, "storage", storage->id);
    atl_preview_add_named(&preview, ATL_PREVIEW_CHANGES, "content-stays", storage->id);
    return &atl_preview_answer(&preview)->base;
}

void storage_job_warn_of_bin(struct storage_job *job, const char *storage, const char *node)
{
    const struct atl_bin bin = atl_bin_from_cache(job->agent->tree_cache, &job->arena);
    size_t count = 0;
    for (size_t i = 0; i < bin.count; i++) {
        const Atoll__Bin__V1__Record *record = bin.items[i].record;
        bool is_here = false;
        for (size_t k = 0; k < record->n_volume; k++)
            is_here |= atl_bin_volume_is_at(record, record->volume[k],
                                            (struct atl_bin_place){storage, node ?: record->node});
        count += is_here;
    }
    if (count > 0)
        atl_request_warn(job->request,
                         "%zu %s of the bin %s volumes on storage '%s', and cannot come back without it; see "
                         "'atoll bin list'",
                         count, count == 1 ? "entry" : "entries", count == 1 ? "has" : "have", storage);
}

void storage_rpc_delete(struct storage_agent *agent, struct atl_request *request,
                        const Atoll__Storage__V1__DeleteRequest *in)
{
    struct storage_job *job = storage_job_new(agent, request, &in->base, NULL);
    if (job == NULL)
        return;
    auto nothing = pb_task_nothing_new(&job->arena);
    job->output = &nothing->base;
    const struct storage_definition *storage = storage_config_find(&job->config, in->storage);
    if (storage != NULL && is_server(storage->type_name)) {
        struct storage_server_change *change = storage_server_prepare(job, storage->id, NULL);
        change->removes_storage = true;
        job->extra = change;
    }
    if (storage != NULL)
        storage_job_warn_of_bin(job, storage->id, NULL);
    if (atl_request_is_preview(request))
        job->output = storage != NULL ? preview_storage_removal(job, storage)
                                      : &pb_preview_preview_new(&job->arena)->base;
    if (storage != NULL && !shares_credential(job, storage))
        job->credential_path = credential_path_of(job, storage);
    begin_edit(job, remove_storage, NULL);
}

/* --- get and list --- */

void storage_rpc_get(struct storage_agent *agent, struct atl_request *request,
                     const Atoll__Storage__V1__GetRequest *get)
{
    struct storage_job *job = storage_job_new(agent, request, &get->base, NULL);
    if (job == NULL)
        return;
    storage_job_warn(job);
    job->code = storage_config_require(&job->config, get->storage, &job->storage, &job->err);
    if (job->code == ATL_OK)
        job->output = &storage_api_entry(job->storage, job->config.file.digest, &job->arena)->base;
    storage_job_end(job);
}

void storage_rpc_list(struct storage_agent *agent, struct atl_request *request,
                      const Atoll__Storage__V1__ListRequest *list)
{
    static const char *const any[] = {"Datastore.Audit", "Datastore.AllocateSpace", NULL};
    struct storage_job *job = storage_job_new(agent, request, &list->base, NULL);
    if (job == NULL)
        return;
    storage_job_warn(job);
    auto reply = pb_storage_list_reply_new(&job->arena);
    reply->entry = atl_arena_array(&job->arena, Atoll__Storage__V1__Entry *, job->config.count + 1);
    for (size_t i = 0; i < job->config.count; i++) {
        const struct storage_definition *storage = &job->config.storages[i];
        const char *path = atl_arena_format(&job->arena, "/storage/%s", storage->id);
        if (list->type != NULL && strcmp(list->type, storage->type_name) != 0)
            continue;
        if (atl_authorizer_require(job->agent->authorizer, atl_request_principal(request), path, any, NULL) ==
            ATL_OK)
            reply->entry[reply->n_entry++] = storage_api_entry(storage, job->config.file.digest, &job->arena);
    }
    job->output = &reply->base;
    storage_job_end(job);
}
