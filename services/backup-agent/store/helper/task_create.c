/* Creates a store, and the account and the storage that use it. */
#include <string.h>

#include "atoll/access/v1/access.msg.h"
#include "atoll/backup/v1/place.msg.h"
#include "atoll/datastore/v1/server.msg.h"
#include "atoll/storage/v1/storage.msg.h"
#include "core/s3/rules.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "store/helper/helper.h"

#define ACCOUNT_COMMENT "Account of the storages that use a backup store."

struct setup {
    struct atl_task *task;
    const Atoll__Datastore__V1__Job *job;
    struct atl_arena *arena;
    const char *user;
    const ProtobufCMessage *output; /* of the last call */
    struct atl_list warnings;       /* of the storage's creation */
};

static void on_warning(const char *text, void *user)
{
    struct setup *setup = user;
    atl_list_append(&setup->warnings, atl_arena_strdup(setup->arena, text), setup->arena);
}

/* Calls a method with the rights of the user who started the task. Parameters without a value are left out.
 */
static enum atl_code call_as_user(struct setup *setup, const struct atl_rpc *rpc,
                                  const struct atl_param *params, size_t count, struct atl_error *err)
{
    const struct atl_call_options options = {
        .assertion = setup->job->assertion.data,
        .assertion_size = setup->job->assertion.len,
        .task = atl_task_upid(setup->task),
        .on_warning = rpc == &atl_rpc_storage_v1_Storage_Create ? on_warning : NULL,
        .warning_user = setup};
    struct atl_errors *errors = atl_arena_new(setup->arena, struct atl_errors);
    ProtobufCMessage *input = NULL;
    struct atl_bus *bus = NULL;
    if (atl_params_decode(rpc->input, params, count, setup->arena, &input, errors) != ATL_OK)
        return atl_fail_at(err, ATL_E_INVALID, NULL, errors->items[0].field, errors->items[0].text,
                           errors->items[0].coding);
    ATL_TRY(atl_task_bus(setup->task, &bus, err));
    return atl_bus_call_wait(bus, rpc, input, &options, setup->arena, &setup->output, err);
}

static enum atl_code check_storage_is_new(struct setup *setup, struct atl_error *err)
{
    const struct atl_param name = {"storage", setup->job->storage};
    enum atl_code code = call_as_user(setup, &atl_rpc_storage_v1_Storage_Get, &name, 1, err);
    if (code == ATL_OK)
        return atl_fail(err, ATL_E_EXISTS, "storage", "storage '%s' already exists", name.value);
    return code == ATL_E_ABSENT ? ATL_OK : code;
}

/* The user has no password. An unrelated user of the same name must not get the store. */
static enum atl_code make_user(struct setup *setup, struct atl_error *err)
{
    const struct atl_param user[] = {{"userid", setup->user}, {"comment", ACCOUNT_COMMENT}};
    const struct atl_param rule[] = {
        {"path", atl_arena_format(setup->arena, "/datastore/%s", setup->job->store->store)},
        {"users", setup->user},
        {"roles", "PVEDatastoreAdmin"}};
    enum atl_code code = call_as_user(setup, &atl_rpc_access_v1_Access_GetUser, user, 1, err);
    if (code == ATL_E_ABSENT) {
        code = call_as_user(setup, &atl_rpc_access_v1_Access_CreateUser, user, ATL_COUNT(user), err);
    } else if (code == ATL_OK) {
        atl_assert(setup->output != NULL);
        const char *comment = ((const Atoll__Access__V1__GetUserReply *)setup->output)->comment;
        if (comment == NULL || strcmp(comment, ACCOUNT_COMMENT) != 0)
            code = atl_fail(err, ATL_E_EXISTS, NULL, "user '%s' already exists for another purpose",
                            setup->user);
    }
    return code == ATL_OK
               ? call_as_user(setup, &atl_rpc_access_v1_Access_UpdateAcl, rule, ATL_COUNT(rule), err)
               : code;
}

/* A new storage that finds its key warns that it encrypts from now on. That of a read-only store never
 * writes. */
static void report_warnings(struct setup *setup)
{
    const struct atl_param name = {"storage", setup->job->storage};
    struct atl_error error = {0};
    const char *key = NULL;
    if (backup_is_read_only(setup->job->store) &&
        call_as_user(setup, &atl_rpc_storage_v1_Storage_Get, &name, 1, &error) == ATL_OK)
        key = atl_message_text(&atl_msg_storage_v1_Entry, setup->output, "encryption-key", setup->arena);
    if (key != NULL)
        atl_task_log(setup->task, "the storage reads the backups with the key of the newest one");
    for (size_t i = 0; key == NULL && i < setup->warnings.count; i++)
        atl_task_warn(setup->task, "%s", setup->warnings.items[i]);
}

static enum atl_code make_storage(struct setup *setup, const Atoll__Access__V1__CreateTokenReply *token,
                                  struct atl_error *err)
{
    atl_assert(token != NULL);
    const Atoll__Datastore__V1__Job *job = setup->job;
    const char *server = job->server ?: "127.0.0.1";
    bool is_local = atl_text_begins(server, "127.") || strcmp(server, "::1") == 0;
    const struct atl_param params[] = {{"storage", job->storage},
                                       {"type", "pbs"},
                                       {"server", server},
                                       {"port", atl_arena_format(setup->arena, "%" PRIu32, job->port)},
                                       {"datastore", job->store->store},
                                       {"namespace", job->namespace_},
                                       {"fingerprint", job->fingerprint},
                                       {"username", token->full_tokenid},
                                       {"password", token->value},
                                       {"nodes", is_local ? atl_task_node(setup->task) : NULL}};
    ATL_TRY(call_as_user(setup, &atl_rpc_storage_v1_Storage_Create, params, ATL_COUNT(params), err));
    atl_task_log(setup->task, "storage '%s' uses the store at %s, with the API token %s", job->storage,
                 server, token->full_tokenid);
    report_warnings(setup);
    return ATL_OK;
}

/* Lists the namespaces that have groups, as a storage names them. */
static enum atl_code list_used_namespaces(const struct setup *setup, struct atl_list *ret_names,
                                          struct atl_error *err)
{
    BACKUP_STORE_AT_EXIT struct backup_store store = {0};
    const struct backup_scope all = {.ns = "", .max_depth = ATL_PBS_NAMESPACE_DEPTH_MAX};
    struct backup_refs groups = {0};
    ATL_TRY(backup_store_init(&store, setup->job->store->path, err));
    ATL_TRY(backup_group_list(&store, &all, setup->arena, &groups, err));
    for (size_t i = 0; i < groups.count; i++)
        atl_list_add(ret_names, groups.items[i].ns[0] != '\0' ? groups.items[i].ns : "/", setup->arena);
    return ATL_OK;
}

/* After the loss of a cluster, its backups lie in a namespace with the old name. */
static void log_namespaces(struct setup *setup)
{
    const struct atl_param name = {"storage", setup->job->storage};
    struct atl_list used = {0};
    struct atl_error error = {0};
    if (call_as_user(setup, &atl_rpc_storage_v1_Storage_Get, &name, 1, &error) != ATL_OK ||
        list_used_namespaces(setup, &used, &error) != ATL_OK) {
        atl_task_warn(setup->task, "cannot list the namespaces that hold backups: %s", error.text);
        return;
    }
    const char *ns = atl_message_text(&atl_msg_storage_v1_Entry, setup->output, "namespace", setup->arena);
    ns = ns != NULL && ns[0] != '\0' ? ns : "/";
    atl_task_log(setup->task, "storage '%s' uses the namespace %s", name.value, ns);
    if (used.count == 0)
        return;
    atl_task_log(setup->task, "these namespaces hold backups: %s", atl_list_to_text(&used, setup->arena));
    if (!atl_list_has(&used, ns))
        atl_task_log(setup->task,
                     "the storage shows none of them; to use one, run 'atoll storage set %s --namespace %s'",
                     name.value, used.items[0]);
}

enum atl_code backup_task_connect(struct atl_task *task, Atoll__Datastore__V1__Job *job,
                                  struct atl_arena *arena, struct atl_error *err)
{
    struct setup setup = {.task = task, .job = job, .arena = arena};
    setup.user = atl_arena_format(arena, "store-%s@pve", job->store->store);
    const struct atl_param token[] = {{"userid", setup.user}, {"tokenid", job->storage}, {"privsep", "0"}};
    ATL_TRY(check_storage_is_new(&setup, err));
    struct atl_list used = {0};
    if (job->namespace_ == NULL && backup_is_in_bucket(job->store))
        ATL_TRY(list_used_namespaces(&setup, &used, err));
    if (used.count == 1) /* the storage is for restores, so it should show the backups */
        pb_datastore_job_set_namespace(job, used.items[0]);
    ATL_TRY(make_user(&setup, err));
    /* A removed storage of this name has left its token. */
    (void)call_as_user(&setup, &atl_rpc_access_v1_Access_DeleteToken, token, 2, NULL);
    ATL_TRY(call_as_user(&setup, &atl_rpc_access_v1_Access_CreateToken, token, ATL_COUNT(token), err));
    enum atl_code code = make_storage(&setup, (const void *)setup.output, err);
    if (code == ATL_OK)
        log_namespaces(&setup);
    else if (check_storage_is_new(&setup, NULL) == ATL_OK)
        (void)call_as_user(&setup, &atl_rpc_access_v1_Access_DeleteToken, token, 2, NULL);
    return code;
}

enum atl_code backup_task_create(struct atl_task *task, Atoll__Datastore__V1__Job *job,
                                 struct atl_arena *arena, struct atl_error *err)
{
    struct setup setup = {.task = task, .job = job, .arena = arena};
    auto folder = pb_backup_give_folder_request();
    const ProtobufCMessage *output = NULL;
    folder.path = job->store->path;
    if (job->storage != NULL)
        ATL_TRY(check_storage_is_new(&setup, err));
    ATL_TRY(atl_task_call(task, &atl_rpc_backup_v1_BackupPlaces_GiveFolder, &folder.base, 0, arena, &output,
                          err));
    ATL_TRY(backup_store_create(folder.path, err));
    ATL_TRY(backup_bucket_create(task, job, err));
    ATL_TRY(atl_task_call(task, &atl_rpc_datastore_v1_StoreServer_AddStore, &job->store->base, 0, arena,
                          &output, err));
    const Atoll__Datastore__V1__Server *server = (const void *)output;
    atl_task_log(task, "backup store '%s' is ready in %s, on port %" PRIu32, job->store->store, folder.path,
                 server->listen->port);
    atl_task_log(task, "fingerprint: %s", server->fingerprint);
    job->fingerprint = server->fingerprint;
    job->port = server->listen->port;
    struct atl_error why = {0};
    if (job->storage == NULL || backup_task_connect(task, job, arena, &why) == ATL_OK)
        return ATL_OK;
    return atl_fail(err, why.code, NULL,
                    "the store is ready, but storage '%s' is not: %s. Retry with 'atoll datastore connect'",
                    job->storage, why.text);
}
