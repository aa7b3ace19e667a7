/* Reserves the id of a new guest and starts the task that creates it. */
#include "guest/create.h"

#include "atoll/storage/v1/remains.atl.h"
#include "atoll/storage/v1/remains.msg.h"
#include "atoll/task/v1/common.msg.h"
#include "io/log.h"
#include "pure/access/retired.h"
#include "pure/config/firewall_path.h"
#include "pure/config/firewall_switches.h"
#include "task/preview.h"
#include "tree/bin.h"
#include "tree/txn.h"
#include "tree/txn_author.h"

struct reserve_op { /* in the request's arena */
    struct compute_guest_create_options options;
    char path[COMPUTE_GUEST_PATH_MAX];
    const char *text; /* of the reservation */
    struct atl_error error;
};

static void on_released(const struct atl_txn_result *result, void *user)
{
    const struct reserve_op *op = user;
    if (result->code != ATL_OK) /* cleanup.c finds it later */
        atl_log(ATL_WARNING, "reserved-left", "cannot remove the reservation of %s %" PRIu32 ": %s",
                op->options.kind->label, op->options.vmid, result->error.text);
    atl_request_fail(op->options.request, &op->error, NULL);
}

static void release_id(struct reserve_op *op, struct atl_revision reserved)
{
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    atl_txn_compare(&txn, op->path, reserved);
    atl_txn_delete(&txn, op->path);
    txn.patient = true;
    atl_txn_send_as(op->options.compute->bus, atl_txn_author_of(op->options.request), &txn,
                    COMPUTE_GUEST_RESERVE_S * ATL_SECOND, on_released, op);
}

static void start_task(struct reserve_op *op, struct atl_revision reserved)
{
    const struct compute_guest_create_options *options = &op->options;
    struct atl_arena *arena = atl_request_arena(options->request);
    const char *id =
        atl_arena_format(arena, "%" PRIu32, options->task_type != NULL ? options->task_vmid : options->vmid);
    const char *type = options->task_type ?: options->kind->create_task;
    char upid[ATL_UPID_MAX];
    *options->reserved = atl_revision_new_message(arena, reserved);
    if (compute_task_begin(options->compute, options->request, type, id, options->spec, upid, &op->error) !=
        ATL_OK) {
        release_id(op, reserved);
        return;
    }
    for (char *const *text = options->warnings; text != NULL && *text != NULL; text++)
        atl_request_warn(options->request, "%s", *text);
    if (options->answer != NULL) {
        options->answer(options->request, upid, options->user);
        return;
    }
    auto reply = pb_task_task_ref();
    reply.upid = upid;
    (void)atl_request_reply(options->request, &reply.base);
}

static void on_reserved(const struct atl_txn_result *result, void *user)
{
    struct reserve_op *op = user;
    const struct compute_guest_create_options *options = &op->options;
    if (result->code == ATL_OK) {
        start_task(op, result->revision);
        return;
    }
    op->error = result->error;
    if (result->code == ATL_E_ABSENT && options->pool != NULL) /* as Proxmox VE answers */
        op->error.code = ATL_E_DENIED;
    if (result->code == ATL_E_CONFLICT)
        (void)compute_guest_fail_exists(options->kind, options->compute->options.node, options->vmid, "vmid",
                                        &op->error);
    atl_request_fail(options->request, &op->error, NULL);
}

static struct atl_retired read_record(const struct compute_agent *compute, uint32_t vmid,
                                      struct atl_arena *arena)
{
    const struct atl_file *file = atl_tree_cache_get(compute->tree_cache, atl_retired_path(vmid, arena));
    return atl_retired_read(file != NULL ? file->bytes : NULL, arena);
}

/* Checks the claim on the id of a deleted guest, because the new guest also gets the volumes of that id. */
static enum atl_code claim_id(const struct compute_guest_create_options *options, struct atl_txn *txn,
                              struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(options->request);
    const struct atl_principal *principal = atl_request_principal(options->request);
    const char *path = atl_retired_path(options->vmid, arena);
    const struct atl_file *file = atl_tree_cache_get(options->compute->tree_cache, path);
    const struct atl_retired retired = atl_retired_read(file != NULL ? file->bytes : NULL, arena);
    struct atl_subject subject;
    if (principal->user == NULL)
        return ATL_OK;
    ATL_TRY(atl_authorizer_subject(options->compute->authorizer, principal, &subject, err));
    enum atl_code code =
        atl_retired_check(&retired, options->vmid, &subject, arena, file != NULL ? err : NULL);
    if (file == NULL) {
        if (code != ATL_OK) /* another node may just have deleted such a guest */
            atl_txn_absent(txn, path);
        return ATL_OK;
    }
    if (code == ATL_OK && options->revives) {
        /* The backups are the guest's own again. The owners stay, in case the restore fails. */
        const struct atl_retired revived = {
            .owners = retired.owners, .storages = retired.storages, .guests = retired.guests};
        const char *text = atl_retired_write(&revived, arena);
        atl_txn_exists(txn, path);
        atl_txn_put(txn, path, text, strlen(text));
    } else if (code == ATL_OK && retired.storages.count > 0) {
        atl_request_warn(options->request,
                         ATL_CODED("id-has-leftovers", "vmid: this id may already have backups or volumes on "
                                                       "%s; the users of the new guest can read the volumes"),
                         atl_list_to_text(&retired.storages, arena));
    }
    return code;
}

static void copy_firewall(const struct compute_guest_create_options *options, struct atl_txn *txn)
{
    const struct atl_file *rules =
        atl_tree_cache_get(options->compute->tree_cache, atl_firewall_path(options->original, &txn->arena));
    const char *path = atl_firewall_path(options->vmid, &txn->arena);
    /* The IP filter of a guest has its own addresses, but that of a template is written for the clones. */
    const char *emptied =
        rules != NULL && !options->original_is_template
            ? atl_fw_empty_ip_filters(atl_fw_file_read(path, rules->bytes, rules->size, &txn->arena),
                                      &txn->arena)
            : NULL;
    if (emptied != NULL)
        atl_txn_put(txn, path, emptied, strlen(emptied));
    else if (rules != NULL)
        atl_txn_put(txn, path, rules->bytes, rules->size);
    else if (options->firewall != NULL)
        atl_txn_put(txn, path, options->firewall, strlen(options->firewall));
}

static void reserve_id(struct reserve_op *op)
{
    const struct compute_guest_create_options *options = &op->options;
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    if (claim_id(options, &txn, &op->error) != ATL_OK) {
        atl_request_fail(options->request, &op->error, NULL);
        return;
    }
    atl_txn_absent(&txn, op->path);
    atl_txn_put_guest(&txn, op->path, op->text, strlen(op->text), options->pool);
    if (options->rule_subject != NULL)
        atl_txn_add_guest_rule(&txn, options->rule_subject, options->rule_role);
    copy_firewall(options, &txn);
    if (options->bin_entry != NULL)
        atl_bin_put(&txn, options->bin_entry);
    atl_txn_send_as(options->compute->bus, atl_txn_author_of(options->request), &txn,
                    COMPUTE_GUEST_RESERVE_S * ATL_SECOND, on_reserved, op);
}

/* Checks that the caller may have what the id has on these storages. An empty list stands for all storages.
 */
static enum atl_code check_remains(const struct compute_guest_create_options *options,
                                   struct atl_list storages, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(options->request);
    const struct atl_principal *principal = atl_request_principal(options->request);
    struct atl_retired retired = read_record(options->compute, options->vmid, arena);
    struct atl_subject subject;
    if (principal->user == NULL)
        return ATL_OK;
    ATL_TRY(atl_authorizer_subject(options->compute->authorizer, principal, &subject, err));
    retired.storages = storages;
    return atl_retired_check(&retired, options->vmid, &subject, arena, err);
}

static void on_searched(const struct atl_reply *reply, void *user)
{
    struct reserve_op *op = user;
    struct atl_request *request = op->options.request;
    if (reply->code != ATL_OK) {
        atl_request_fail(request, &reply->error, NULL);
        return;
    }
    const Atoll__Storage__V1__ListIdsReply *found = (const void *)reply->output;
    struct atl_list storages = {0};
    for (size_t i = 0; i < found->n_remnant; i++)
        atl_list_add(&storages, found->remnant[i]->storage, atl_request_arena(request));
    if (storages.count > 0 && check_remains(&op->options, storages, &op->error) != ATL_OK) {
        atl_request_fail(request, &op->error, NULL);
        return;
    }
    reserve_id(op);
}

void compute_guest_create(const struct compute_guest_create_options *options, const struct atl_buf *text)
{
    struct atl_arena *arena = atl_request_arena(options->request);
    struct reserve_op *op = atl_arena_new(arena, struct reserve_op);
    if (atl_request_is_preview(options->request)) {
        struct atl_error error = {0};
        (void)atl_fail(&error, ATL_E_INVALID, "preview", "only the replacement of a guest has a preview");
        atl_request_fail(options->request, &error, NULL);
        return;
    }
    op->options = *options;
    op->text = atl_arena_strndup(arena, text->data, text->length);
    compute_guest_path(options->kind, options->compute->options.node, options->vmid, op->path);
    if (check_remains(options, (struct atl_list){0}, NULL) == ATL_OK) {
        reserve_id(op);
        return;
    }
    /* Volumes and backups also appear without a record: by hand, with a new storage, or through a driver. */
    auto search = pb_storage_find_remains_request();
    pb_storage_find_remains_request_set_vmid(&search, options->vmid);
    (void)atl_bus_call(options->compute->bus, &atl_rpc_storage_v1_Remains_SearchIds, &search.base, NULL,
                       on_searched, op);
}
