/* Checks the restore of an entry as a creation, chooses its id and addresses, and reserves the id. */
#include "atoll/bin/v1/bin.msg.h"
#include "atoll/bin/v1/record.msg.h"
#include "atoll/datastore/v1/datastore.atl.h"
#include "atoll/qemu/v1/qemu.msg.h"
#include "atoll/storage/v1/bin.atl.h"
#include "atoll/store/v1/store.msg.h"
#include "bin/bin.h"
#include "core/bin/text.h"
#include "core/ct/doc.h"
#include "core/guest/twins.h"
#include "guest/create.h"
#include "io/random.h"
#include "pure/access/retired.h"
#include "pure/base/text.h"
#include "pure/codec/guest_identity.h"
#include "pure/codec/pack.h"
#include "pure/formats/lines.h"
#include "vm/vm.h"

/* The record of a retired id is written a little after that of the bin. */
constexpr int RETIRED_WITHIN_S = 60;

struct restoring { /* in the request's arena */
    struct compute_agent *compute;
    struct atl_request *request;
    struct atl_arena *arena;
    const Atoll__Bin__V1__RestoreRequest *in;
    struct atl_bin_entry entry;
    Atoll__Bin__V1__Work *spec;
    struct compute_bin_address *addresses;
    struct compute_nics nics;
    uint32_t vmid;
    bool is_id_taken;
    const char *pool;
    const char *rule_subject; /* of the rule that returns with the reservation, or NULL */
    const char *rule_role;
};

static void add_remark(const struct restoring *op, char *text)
{
    pb_bin_work_add_remark(op->spec, op->arena, NULL, text);
}

/* --- the checks of a creation --- */

static enum atl_code require_on(const struct restoring *op, const char *path, const char *privilege,
                                struct atl_error *err)
{
    return atl_authorizer_require(op->compute->authorizer, atl_request_principal(op->request), path,
                                  (const char *const[]){privilege, NULL}, err);
}

static enum atl_code check_place(struct restoring *op, struct atl_error *err)
{
    const Atoll__Bin__V1__Record *record = op->entry.record;
    if (record->pool != NULL &&
        atl_acl_pool(atl_authorizer_acl(op->compute->authorizer), record->pool) != NULL &&
        compute_check_pool_permission(op->compute, op->request, record->pool, NULL) == ATL_OK)
        op->pool = record->pool;
    else if (record->pool != NULL)
        add_remark(op, atl_arena_format(
                           op->arena, "the guest does not return into pool '%s', which is gone or not yours",
                           record->pool));
    if (op->pool == NULL ||
        require_on(op, atl_arena_format(op->arena, "/pool/%s", op->pool), "VM.Allocate", NULL) != ATL_OK)
        ATL_TRY(require_on(op, atl_arena_format(op->arena, "/vms/%" PRIu32, op->vmid), "VM.Allocate", err));
    for (size_t i = 0; i < record->n_volume; i++)
        ATL_TRY(require_on(
            op, atl_arena_format(op->arena, "/storage/%s", atl_bin_storage_of(record->volume[i], op->arena)),
            "Datastore.AllocateSpace", err));
    return ATL_OK;
}

static enum atl_code check_vm(const struct restoring *op, const char *text,
                              struct compute_difference difference, struct atl_error *err)
{
    struct compute_file file;
    ATL_TRY(compute_file_read(text, strlen(text), op->arena, &file, err));
    Atoll__Qemu__V1__Config *const configs[] = {file.main->config, compute_config_next(&file, op->arena)};
    for (size_t i = 0; i < ATL_COUNT(configs); i++) {
        auto creation = pb_qemu_create_request();
        creation.vmid = op->vmid;
        creation.config = configs[i];
        pb_qemu_create_request_set_pool(&creation, op->pool);
        difference.after = &configs[i]->base;
        ATL_TRY(compute_check_settings(op->compute, op->request, &difference, err));
        ATL_TRY(compute_vm_check_create_permission(compute_module_state(op->compute, &compute_vm_module),
                                                   op->request, &creation, err));
    }
    return ATL_OK;
}

static enum atl_code check_container(const struct restoring *op, const char *text,
                                     struct compute_difference difference, struct atl_error *err)
{
    struct compute_ct_doc doc;
    ATL_TRY(compute_ct_doc_read(text, strlen(text), op->arena, &doc, err));
    difference.raw_after = &doc.sections[0];
    difference.after = &doc.now->config->base;
    ATL_TRY(compute_check_settings(op->compute, op->request, &difference, err));
    difference.after = &compute_ct_doc_desired(&doc)->base;
    return compute_check_settings(op->compute, op->request, &difference, err);
}

/* The task chooses the names of the volumes. For the check, any name of the new id will do. A rollback checks
 * the snapshots. */
static enum atl_code check_settings_of(const struct restoring *op, struct atl_error *err)
{
    const Atoll__Bin__V1__Record *record =
        atl_repack(&op->entry.record->base, &atl_msg_bin_v1_Record, op->arena);
    struct atl_list lost = {0};
    for (size_t i = 0; i < record->n_volume; i++)
        record->volume[i]->place =
            atl_arena_format(op->arena, "%s:vm-%" PRIu32 "-disk-%zu",
                             atl_bin_storage_of(record->volume[i], op->arena), op->vmid, i);
    const char *text = compute_bin_place_volumes(op->spec->config, record, op->vmid, &lost, op->arena);
    const struct compute_difference difference = {.kind = compute_guest_kind_from_text(record->type),
                                                  .vmid = op->vmid,
                                                  .brings_files = true,
                                                  .owns_volumes = true};
    return (difference.kind == &compute_vm_kind ? check_vm : check_container)(op, text, difference, err);
}

/* --- the reservation --- */

static void replace_taken_addresses(const struct restoring *op)
{
    for (const struct compute_bin_address *address = op->addresses; address->setting != NULL; address++) {
        uint8_t random[COMPUTE_BIN_RANDOM_BYTES];
        if (!address->is_taken)
            continue;
        atl_random_bytes_or_abort(random, sizeof random);
        const char *fresh = compute_bin_new_address(address->value, random, op->arena);
        op->spec->config = compute_bin_replace_address(op->spec->config, address->value, fresh, op->arena);
        add_remark(op, atl_arena_format(op->arena, "%s: another guest has %s; this one gets %s",
                                        address->setting, address->value, fresh));
    }
    for (size_t i = 0; i < op->nics.count; i++) {
        const struct compute_nic *nic = &op->nics.items[i];
        if (nic->conflict.ip_holder == 0)
            continue;
        op->spec->config = compute_nic_disconnect_in_text(op->spec->config, nic->index, op->arena);
        add_remark(op, compute_nic_disconnect(nic, nic->conflict, op->arena));
    }
}

/* The backups of the id are the guest's own, unless another guest has had the id since. */
static bool is_last_of_id(const struct restoring *op)
{
    const struct atl_bin bin = atl_bin_from_cache(op->compute->tree_cache, op->arena);
    const struct atl_bin_entry *last =
        (op->spec->donor != NULL ? atl_bin_find(&bin, op->spec->donor) : NULL) ?: &op->entry;
    const struct atl_file *file =
        atl_tree_cache_get(op->compute->tree_cache, atl_retired_path(op->vmid, op->arena));
    return op->vmid == op->entry.record->vmid &&
           atl_retired_read(file != NULL ? file->bytes : NULL, op->arena).time <=
               last->record->time + RETIRED_WITHIN_S;
}

/*
 * Prepares the return of a guest whose deletion has taken the caller's own rule along. The guest returns to
 * its id, node and pool, so the caller gains nothing new, and needs no rights of a creation. False: not such
 * a case.
 */
static bool plan_own_return(struct restoring *op)
{
    const Atoll__Bin__V1__Record *record = op->entry.record;
    struct atl_subject subject;
    struct atl_rule rule = {0};
    if (!is_last_of_id(op) || !atl_text_is(record->node, op->compute->options.node) ||
        atl_authorizer_subject(op->compute->authorizer, atl_request_principal(op->request), &subject, NULL) !=
            ATL_OK ||
        !atl_bin_find_lost_rule(record, &subject, op->arena, &rule))
        return false;

    op->rule_subject =
        atl_arena_format(op->arena, "%s%s", rule.kind == ATL_SUBJECT_GROUP ? "@" : "", rule.subject);
    op->rule_role = rule.role;
    if (record->pool != NULL && atl_acl_pool(subject.acl, record->pool) != NULL)
        op->pool = record->pool;
    else if (record->pool != NULL)
        add_remark(op, atl_arena_format(op->arena, "the guest does not return into pool '%s', which is gone",
                                        record->pool));
    return true;
}

static void reserve_for_return(struct restoring *op)
{
    Atoll__Bin__V1__Record *record = op->entry.record;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct atl_error error = {0};
    replace_taken_addresses(op);
    if (!plan_own_return(op) &&
        (check_place(op, &error) != ATL_OK || check_settings_of(op, &error) != ATL_OK)) {
        atl_request_fail(op->request, &error, NULL);
        return;
    }

    compute_bin_begin_return(record, op->compute->options.node, op->vmid, op->arena);
    atl_buf_text(&text, compute_bin_placeholder(record, op->arena));
    const struct compute_guest_create_options options = {
        .compute = op->compute,
        .request = op->request,
        .kind = compute_guest_kind_from_text(record->type),
        .vmid = op->vmid,
        .firewall =
            record->firewall.len > 0
                ? atl_arena_strndup(op->arena, (const char *)record->firewall.data, record->firewall.len)
                : NULL,
        .pool = op->pool,
        .rule_subject = op->rule_subject,
        .rule_role = op->rule_role,
        .bin_entry = &op->entry,
        .spec = &op->spec->base,
        .reserved = &op->spec->revision,
        .task_type = "binrestore",
        .task_vmid = op->vmid,
        .revives = is_last_of_id(op)};
    compute_guest_create(&options, &text);
}

static void on_free_id(const struct atl_reply *reply, void *user)
{
    struct restoring *op = user;
    if (reply->code != ATL_OK) {
        atl_request_fail(op->request, &reply->error, NULL);
        return;
    }
    op->vmid = ((const Atoll__Store__V1__NextIdReply *)reply->output)->vmid;
    add_remark(op, atl_arena_format(op->arena, "another guest has the id %" PRIu32 "; this one gets %" PRIu32,
                                    op->entry.record->vmid, op->vmid));
    reserve_for_return(op);
}

/* --- the ids and addresses of all nodes --- */

static void list_guest_files(struct restoring *op, const char *after);

static void on_guest_files(const struct atl_reply *reply, void *user)
{
    struct restoring *op = user;
    if (reply->code != ATL_OK) {
        atl_request_fail(op->request, &reply->error, NULL);
        return;
    }
    const Atoll__Store__V1__ListReply *page = (const void *)reply->output;
    for (size_t i = 0; i < page->n_file; i++) {
        ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
        const ProtobufCBinaryData content = page->file[i]->content;
        op->is_id_taken |= compute_guest_vmid_from_path(page->file[i]->path) == op->vmid;
        const char *text =
            content.len > 0 ? atl_text_decode(content.data, content.len, &scratch, NULL) : NULL;
        compute_bin_mark_taken(op->addresses, text ?: "");
        compute_nics_compare(op->nics, 0, page->file[i]->path, text ?: "");
    }

    const Atoll__Store__V1__NextIdRequest next = pb_store_next_id_request();
    if (page->more && page->n_file > 0)
        list_guest_files(op, page->file[page->n_file - 1]->path);
    else if (op->is_id_taken && !op->in->has_newid)
        (void)atl_bus_call(op->compute->bus, &atl_rpc_store_v1_Store_NextId, &next.base, NULL, on_free_id,
                           op);
    else
        reserve_for_return(op);
}

static void list_guest_files(struct restoring *op, const char *after)
{
    static const char *const prefixes[] = {"nodes/*/qemu-server/", "nodes/*/lxc/"};
    auto list = pb_store_list_request();
    pb_store_list_request_set_prefix(&list, prefixes, ATL_COUNT(prefixes));
    pb_store_list_request_set_after(&list, after);
    (void)atl_bus_call(op->compute->bus, &atl_rpc_store_v1_Store_List, &list.base, NULL, on_guest_files, op);
}

/* --- the method --- */

static void on_passed_on(const struct atl_reply *reply, void *request)
{
    for (size_t i = 0; i < reply->warning_count; i++)
        atl_request_warn(request, "%s", reply->warnings[i]);
    if (reply->code == ATL_OK)
        (void)atl_request_reply(request, reply->output);
    else
        atl_request_fail(request, &reply->error, reply->errors);
}

static enum atl_code check_volumes_reach(const struct compute_agent *compute,
                                         const Atoll__Bin__V1__Record *record, const char *node,
                                         struct atl_arena *arena, struct atl_error *err)
{
    const struct atl_bin bin = atl_bin_from_cache(compute->tree_cache, arena);
    for (size_t i = 0; i < record->n_volume; i++) {
        const Atoll__Bin__V1__Volume *volume = record->volume[i];
        const Atoll__Bin__V1__Record *template = atl_bin_find_template(&bin, volume);
        if (!volume->is_shared && strcmp(node, record->node) != 0)
            return atl_fail(err, ATL_E_INVALID, "target", "only node '%s' has volume '%s'", record->node,
                            volume->volid);
        if (template != NULL)
            return atl_fail(err, ATL_E_STATE, NULL,
                            "it is a linked clone; first restore its template, the entry %s", template->id);
    }
    return ATL_OK;
}

/* Returns the newest entry of the guest that had replaced this one, if the caller owns it. Otherwise NULL. */
static char *find_donor(const struct restoring *op)
{
    const Atoll__Bin__V1__Record *record = op->entry.record;
    struct atl_bin bin = {};
    if (record->snapshot != NULL ||
        compute_bin_list(op->compute, op->request, ATL_BIN_OWNED, &bin, NULL) != ATL_OK)
        return NULL;
    for (size_t i = 0; i < bin.count; i++) {
        const Atoll__Bin__V1__Record *later = bin.items[i].record;
        if (atl_bin_is_guest(later) && !atl_bin_is_replaced(later) && later->vmid == record->vmid &&
            later->time >= record->time &&
            atl_guest_identity_compare(record->identity,
                                       atl_guest_identity_read(later->config.data, later->config.len,
                                                               later->vmid, op->arena)) == ATL_GUEST_SAME)
            return later->id;
    }
    return NULL;
}

/* Returns the method that restores the entry on its node. */
static const struct atl_rpc *choose_restorer(const Atoll__Bin__V1__Record *record)
{
    if (atl_bin_is_guest(record) || atl_bin_is_volume(record))
        return &atl_rpc_bin_v1_Bin_Restore;
    return record->store != NULL ? &atl_rpc_datastore_v1_Datastores_RestoreSnapshots
                                 : &atl_rpc_storage_v1_BinVolumes_RestoreFiles;
}

enum atl_code compute_bin_restore(struct compute_agent *compute, struct atl_request *request,
                                  const Atoll__Bin__V1__RestoreRequest *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct restoring *op = atl_arena_new(arena, struct restoring);
    *op = (struct restoring){
        .compute = compute, .request = request, .arena = arena, .in = in, .spec = pb_bin_work_new(arena)};
    ATL_TRY(compute_bin_require(compute, request, in->entry,
                                in->replace ? ATL_BIN_REPLACEABLE : ATL_BIN_OWNED, &op->entry, err));
    const Atoll__Bin__V1__Record *record = op->entry.record;
    char *node = in->target ?: record->node;
    ATL_TRY(check_volumes_reach(compute, record, node, arena, err));
    const struct atl_rpc *restorer = choose_restorer(record);
    const bool is_here = strcmp(node, compute->options.node) == 0;
    if (in->has_newid && (in->replace || restorer != &atl_rpc_bin_v1_Bin_Restore))
        return atl_fail(err, ATL_E_INVALID, "newid", "entry '%s' returns to its own place", record->id);
    if (!is_here || restorer != &atl_rpc_bin_v1_Bin_Restore) {
        Atoll__Bin__V1__RestoreRequest passed = *in;
        passed.entry = record->id;
        passed.target = node;
        const struct atl_call_options options = {
            .parent = request, .node = is_here ? NULL : node, .min_revision = op->entry.revision};
        (void)atl_bus_call(compute->bus, restorer, &passed.base, &options, on_passed_on, request);
        return ATL_OK;
    }

    if (in->replace)
        return compute_bin_replace(compute, request, op->entry.record, err);
    if (atl_bin_is_volume(record))
        return compute_bin_restore_volume(compute, request, in, op->entry, err);
    size_t size = 0;
    const uint8_t *assertion = atl_request_assertion(request, &size);
    pb_bin_work_set_assertion(op->spec, assertion, size);
    pb_bin_work_add_entry(op->spec, arena, NULL, record->id);
    pb_bin_work_set_config(
        op->spec,
        record->config.len > 0 ? atl_text_decode(record->config.data, record->config.len, arena, NULL) : "");
    if (op->spec->config == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "the configuration in entry '%s' is not text", record->id);
    op->spec->donor = find_donor(op);
    op->vmid = in->has_newid ? in->newid : record->vmid;
    op->addresses = compute_bin_list_addresses(op->spec->config, arena);
    op->nics = compute_nics_of_text(compute_guest_kind_from_text(record->type) == &compute_vm_kind,
                                    op->spec->config, arena);
    list_guest_files(op, NULL);
    return ATL_OK;
}
