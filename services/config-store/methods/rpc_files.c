/* Show, Edit and Put. Only the command line may call them, and it may read and write every path. */
#include "methods/rpc_files.h"

#include <string.h>

#include "atoll/store/v1/store.msg.h"
#include "cluster/cluster.h"
#include "core/tree/faults.h"
#include "pure/config/file_kinds.h"
#include "pure/formats/lines.h"
#include "tree/cache_text.h"

static void warn_about_file(struct atl_request *request, const char *path, const void *bytes, size_t size)
{
    struct atl_warnings warnings = {.arena = atl_request_arena(request), .file = path};
    (void)config_file_check(path, bytes, size, &warnings);
    atl_request_warn_all(request, &warnings);
}

void config_warn_about_txn(struct config_service *config, struct atl_request *request,
                           const Atoll__Store__V1__TxnRequest *txn)
{
    for (size_t i = 0; i < txn->n_operation && i < CONFIG_TXN_OPS_MAX; i++) {
        const Atoll__Store__V1__Operation *operation = txn->operation[i];
        if (strcmp(operation->kind, "put") == 0) {
            warn_about_file(request, operation->path, operation->content.data, operation->content.len);
        } else if (operation->to != NULL) {
            size_t size = 0;
            const char *text = config_text_ahead(config, operation->path, &size);
            warn_about_file(request, operation->to, text, size);
        }
    }
}

bool config_lists_content(const struct atl_request *request, const char *path)
{
    bool secret = config_path_below(path, "priv/") || config_path_below(path, "nodes/*/priv/");
    const char *suffix = strrchr(path, '.');
    secret = secret || (suffix != NULL && strcmp(suffix, ".key") == 0);
    return !secret || strcmp(atl_request_principal(request)->service, "cli") != 0;
}

void config_handle_show(struct config_service *config, struct atl_request *request,
                        const Atoll__Store__V1__ShowRequest *show)
{
    const struct config_file *file = config_tree_get(config_store_tree(config->store), show->path);
    if (file != NULL)
        warn_about_file(request, file->path, file->bytes, file->size);
    config_answer_file(config, request, show->path);
}

/* Returns false if it has refused the request. */
static bool admit_path(struct atl_request *request, const char *path)
{
    struct atl_error error;
    enum atl_code code = config_path_check(path, &error);
    if (code == ATL_OK && config_path_below(path, ".state/"))
        code = atl_fail(&error, ATL_E_INVALID, "path",
                        "'%s' holds the state of a service and cannot be edited", path);
    if (code != ATL_OK)
        atl_request_fail(request, &error, NULL);
    return code == ATL_OK;
}

static bool is_member(const struct config_service *config, const char *node)
{
    const struct atl_membership *now = config_cluster_membership(config->cluster);
    for (size_t i = 0; now != NULL && i < now->count; i++)
        if (strcmp(now->members[i].name, node) == 0)
            return true;
    return strcmp(config->program->node, node) == 0;
}

/* Refuses a new guest that no node would run, and returns false then. */
static bool admit_node(const struct config_service *config, struct atl_request *request, const char *path,
                       bool force)
{
    const struct config_guest_path guest = config_guest_path(path);
    if (force || guest.type == CONFIG_NO_GUEST || is_member(config, guest.node) ||
        config_tree_get(config_store_tree(config->store), path) != NULL)
        return true;
    config_refuse(request, ATL_E_INVALID, "path",
                  "node '%s' is not in the cluster; --force stores the guest anyway", guest.node);
    return false;
}

void config_handle_edit(struct config_service *config, struct atl_request *request,
                        const Atoll__Store__V1__EditRequest *edit)
{
    if (!admit_path(request, edit->path) || !admit_node(config, request, edit->path, edit->force))
        return;
    if (config_tree_get(config_store_tree(config->store), edit->path) != NULL) {
        config_answer_file(config, request, edit->path);
        return;
    }
    auto file = pb_store_file();
    auto reply = pb_store_get_reply();
    file.path = edit->path;
    pb_store_file_set_absent(&file, true);
    reply.file = &file;
    (void)atl_request_reply(request, &reply.base);
}

/* A transaction of one operation, with all that it points to. */
struct single_put {
    Atoll__Store__V1__TxnRequest txn;
    Atoll__Store__V1__Operation operation;
    Atoll__Store__V1__Operation *operations[1];
    Atoll__Store__V1__Compare *compares[1];
};

static void store_file(struct config_service *config, struct atl_request *request,
                       const Atoll__Store__V1__PutRequest *put, ProtobufCBinaryData content)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct single_put *single = atl_arena_new(arena, struct single_put);
    single->operation = pb_store_operation();
    single->operation.kind = atl_arena_strdup(arena, "put");
    single->operation.path = put->path;
    single->operation.content = content;
    single->operations[0] = &single->operation;
    single->compares[0] = put->compare;
    single->txn = pb_store_txn_request();
    single->txn.operation = single->operations;
    single->txn.n_operation = 1;
    single->txn.compare = single->compares;
    single->txn.n_compare = put->compare != NULL;
    config_run_txn(config, request, &single->txn);
}

enum atl_code config_handle_put(struct config_service *config, struct atl_request *request,
                                const Atoll__Store__V1__PutRequest *put, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_warnings warnings = {.arena = arena, .file = put->source};
    ProtobufCBinaryData content = put->content;
    if (!admit_path(request, put->path) || !admit_node(config, request, put->path, put->force))
        return ATL_OK;
    if (atl_file_must_be_utf8(put->path) && !atl_text_is_utf8(content.data, content.len, &warnings))
        return atl_fail(err, ATL_E_INVALID, "content", "%s", warnings.items[0].text);
    bool checked = config_file_check(put->path, content.data, content.len, &warnings);
    if (content.len == 0 && !put->force) /* a failed export must not erase the configuration */
        atl_warnings_add(&warnings, 0, NULL, "the file is empty");
    bool to_decode = checked && content.len > 0;
    char *text = to_decode ? atl_text_decode(content.data, content.len, arena, NULL) : NULL;
    if (warnings.count > 0 && (!put->force || text == NULL)) {
        for (size_t i = 1; i < warnings.count; i++)
            atl_request_warn(request, "%s", warnings.items[i].text);
        return atl_fail(err, ATL_E_INVALID, "content", "%s", warnings.items[0].text);
    }
    atl_request_warn_all(request, &warnings);
    const char *suffix = strrchr(put->path, '.');
    if (suffix != NULL && strcmp(suffix, ".fw") == 0)
        atl_request_warn(request, "%s: stored unchecked; the status of the firewall names faulty lines",
                         put->path);
    else if (!checked)
        atl_request_warn(request, "%s: Atoll has no check for a file of this name", put->path);
    if (text != NULL)
        content = (ProtobufCBinaryData){.data = (uint8_t *)text, .len = strlen(text)};
    if (!put->dry_run) {
        store_file(config, request, put, content);
        return ATL_OK;
    }
    auto reply = pb_store_txn_reply();
    reply.revision = atl_revision_new_message(arena, config_store_revision(config->store));
    return atl_request_reply(request, &reply.base);
}
