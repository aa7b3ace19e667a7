/*
 * The method that creates a container. It checks permissions, storages and the template first, then reserves
 * the id and starts the task (guest/create.h).
 */
#include <stdio.h>
#include <string.h>

#include "atoll/lxc/v1/lxc.msg.h"
#include "atoll/storage/v1/volume.msg.h"
#include "core/ct/effect.h"
#include "core/ct/slots.h"
#include "core/ct/update.h"
#include "core/ct/volume.h"
#include "ct/ct.h"
#include "ct/file_calls.h"
#include "ct/hooks.h"
#include "guest/create.h"
#include "guest/ha.h"
#include "guest/hook.h"
#include "io/random.h"
#include "pure/formats/ssh_keys.h"
#include "pure/guest/tags.h"

constexpr int STORES_MAX = 8;

struct create_op { /* lives in the request's arena */
    struct compute_ct_module *module;
    struct atl_request *request;
    Atoll__Lxc__V1__CreateRequest create; /* copy of the request, with defaults */
    unsigned int waiting;                 /* calls in flight */
    char **keep;                          /* existing volumes with this id */
    size_t keep_count;
    struct atl_error error; /* first error */
    char *template_path;
    const char *stores[STORES_MAX];
    size_t store_count;
    Atoll__Image__V1__Launch *launch; /* or NULL */
    bool replaces;                    /* `force` names an existing container */
};

static const char *const audit_store[] = {"Datastore.Audit", "Datastore.AllocateSpace", NULL};

static void fail_request(struct create_op *create_op)
{
    atl_request_fail(create_op->request, &create_op->error, NULL);
}

/* --- the task --- */

static Atoll__Lxc__V1__TaskSpec *build_spec(struct create_op *create_op)
{
    Atoll__Lxc__V1__TaskSpec *spec = compute_ct_task_spec_new(create_op->module, create_op->create.vmid,
                                                              atl_request_arena(create_op->request));
    spec->create = &create_op->create;
    spec->template_path = create_op->template_path;
    spec->launch = create_op->launch;
    spec->keep = create_op->keep;
    spec->n_keep = create_op->keep_count;
    return spec;
}

/* As in a restore, the old container stays until the new one is complete. */
static void start_replacement(struct create_op *create_op)
{
    if (create_op->create.pool != NULL)
        atl_request_warn(create_op->request, "pool: an existing container stays in its pool");
    compute_ct_warn_of_new(create_op->module, create_op->request, create_op->create.config);
    compute_ct_start_task(create_op->module, create_op->request, "vzrestore", build_spec(create_op));
}

/* The reservation contains only the lock and the host name, which lists show. */
static void reserve_and_start(struct create_op *create_op)
{
    struct atl_arena *arena = atl_request_arena(create_op->request);
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct compute_ct_doc doc;
    compute_ct_doc_new(NULL, arena, &doc);
    doc.now->config->hostname = create_op->create.config->hostname;
    compute_ct_doc_set_lock(&doc, "create");
    compute_ct_doc_write(&doc, &text);
    Atoll__Lxc__V1__TaskSpec *spec = build_spec(create_op);
    const struct compute_guest_create_options options = {
        .compute = create_op->module->compute,
        .request = create_op->request,
        .kind = &compute_ct_kind,
        .vmid = spec->vmid,
        .pool = create_op->create.pool,
        .spec = &spec->base,
        .reserved = &spec->reserved,
        .warnings = compute_ct_list_new_warnings(create_op->module, create_op->create.config, arena)};
    compute_guest_create(&options, &text);
}

/* --- checks by the storage-agent --- */

static void finish_call(struct create_op *create_op)
{
    if (--create_op->waiting > 0)
        return;
    if (create_op->error.code != ATL_OK)
        fail_request(create_op);
    else if (create_op->replaces)
        start_replacement(create_op);
    else
        reserve_and_start(create_op);
}

static void on_template_reply(const struct atl_reply *reply, void *user)
{
    struct create_op *create_op = user;
    struct atl_error *error = &create_op->error;
    const Atoll__Storage__V1__VolumeInfo *info = (const Atoll__Storage__V1__VolumeInfo *)reply->output;
    if (error->code != ATL_OK) {
        finish_call(create_op);
        return;
    }
    if (reply->code != ATL_OK)
        (void)atl_fail_as(error, reply->code, "ostemplate", reply->error.text, reply->error.coding);
    else if (strcmp(info->content, "vztmpl") != 0)
        (void)atl_fail(error, ATL_E_INVALID, "ostemplate",
                       ATL_CODED("not-a-template", "volume '%s' is not a container template"),
                       create_op->create.ostemplate);
    else
        create_op->template_path = atl_arena_strdup(atl_request_arena(create_op->request), info->path);
    finish_call(create_op);
}

/* Existing volumes with this id do not belong to the new guest: a clean-up must not remove them. */
static void on_volume_list(const struct atl_reply *reply, void *user)
{
    struct create_op *create_op = user;
    if (reply->code == ATL_OK)
        create_op->keep =
            compute_cleanup_keep_list((const Atoll__Storage__V1__ListOfGuestReply *)reply->output,
                                      atl_request_arena(create_op->request), &create_op->keep_count);
    else if (create_op->error.code == ATL_OK)
        create_op->error = reply->error;
    finish_call(create_op);
}

struct store_check {
    struct create_op *create_op;
    const char *store;
    const char *field;
};

static void on_storage_reply(const struct atl_reply *reply, void *user)
{
    struct store_check *check = user;
    struct atl_error *error = &check->create_op->error;
    const Atoll__Storage__V1__CheckReply *info = (const Atoll__Storage__V1__CheckReply *)reply->output;
    if (error->code != ATL_OK) {
        finish_call(check->create_op);
        return;
    }
    if (reply->code != ATL_OK)
        (void)atl_fail_as(error, reply->code, check->field, reply->error.text, reply->error.coding);
    else if (!info->exists)
        (void)atl_fail(error, ATL_E_ABSENT, check->field,
                       ATL_CODED("no-such-storage", "storage '%s' does not exist"), check->store);
    else if (!info->enabled || !info->on_node || !info->active || !info->takes_content)
        (void)atl_fail(error, info->has_takes_content && !info->takes_content ? ATL_E_INVALID : ATL_E_STATE,
                       check->field, "%s", info->reason ?: "the storage cannot be used for containers");
    finish_call(check->create_op);
}

static void query_storage(struct create_op *create_op, const char *field, const char *volume)
{
    struct atl_arena *arena = atl_request_arena(create_op->request);
    const char *store = compute_ct_volume_store(volume, arena);
    if (store == NULL)
        return;
    for (size_t i = 0; i < create_op->store_count; i++)
        if (strcmp(create_op->stores[i], store) == 0)
            return;
    if (create_op->store_count >= STORES_MAX)
        return; /* the allocation reports errors of further storages */
    create_op->stores[create_op->store_count++] = store;
    struct store_check *check = atl_arena_new(arena, struct store_check);
    *check = (struct store_check){.create_op = create_op, .store = store, .field = field};
    auto request = pb_storage_check_request();
    request.storage = atl_arena_strdup(arena, store);
    pb_storage_check_request_set_content(&request, "rootdir");
    const struct atl_call_options options = {.deadline = atl_request_remaining(create_op->request)};
    create_op->waiting++;
    (void)atl_bus_call(create_op->module->compute->bus, &atl_rpc_storage_v1_Volumes_Check, &request.base,
                       &options, on_storage_reply, check);
}

static void query_storages(void *user)
{
    struct create_op *create_op = user;
    struct atl_arena *arena = atl_request_arena(create_op->request);
    const Atoll__Lxc__V1__Config *config = create_op->create.config;
    const struct atl_call_options options = {.deadline = atl_request_remaining(create_op->request)};
    auto path = pb_storage_path_request();
    path.volid = create_op->create.ostemplate;
    auto list = pb_storage_list_of_guest_request();
    list.vmid = create_op->create.vmid;
    create_op->template_path = path.volid[0] == '/' ? path.volid : NULL;
    const bool is_awaited = create_op->launch != NULL && create_op->launch->download != NULL;
    const bool needs_path = create_op->template_path == NULL && !is_awaited;
    create_op->waiting = needs_path ? 2 : 1;
    if (needs_path)
        (void)atl_bus_call(create_op->module->compute->bus, &atl_rpc_storage_v1_Volumes_Path, &path.base,
                           &options, on_template_reply, create_op);
    (void)atl_bus_call(create_op->module->compute->bus, &atl_rpc_storage_v1_Volumes_ListOfGuest, &list.base,
                       &options, on_volume_list, create_op);
    query_storage(create_op, create_op->create.storage != NULL ? "storage" : "rootfs",
                  config->rootfs->volume);
    for (size_t i = 0; i < config->n_mp; i++)
        query_storage(create_op, atl_arena_format(arena, "mp%" PRIu32, config->mp[i]->index),
                      config->mp[i]->value->volume);
}

static void on_template_opened(int fd, const char *cause, void *user)
{
    struct create_op *create_op = user;
    if (fd >= 0) {
        query_storages(create_op);
        return;
    }
    (void)atl_fail(&create_op->error, ATL_E_INVALID, "ostemplate", "'%s' is not a file on node '%s': %s",
                   create_op->create.ostemplate, create_op->module->compute->options.node, cause);
    fail_request(create_op);
}

static void find_template(void *user)
{
    struct create_op *create_op = user;
    const char *template = create_op->create.ostemplate;
    if (template[0] == '/')
        compute_ct_open_file(create_op->module, create_op->request, template, on_template_opened, create_op);
    else
        query_storages(create_op);
}

/* --- local checks --- */

static enum atl_code fill_defaults(struct create_op *create_op, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(create_op->request);
    uint8_t random[COMPUTE_CT_RANDOM];
    auto config = pb_lxc_config_new(arena);
    if (create_op->create.config != NULL)
        atl_message_merge(&atl_msg_lxc_v1_Config, &config->base, &create_op->create.config->base, arena);
    create_op->create.config = config;
    config->tags = atl_tags_normalize(
        config->tags, compute_datacenter(create_op->module->compute, "tag-style", arena), arena);
    if (!config->has_unprivileged) {
        pb_lxc_config_set_unprivileged(config, true);
    }
    if (config->arch == NULL)
        config->arch = atl_arena_strdup(arena, "amd64");
    if (!config->has_memory) {
        pb_lxc_config_set_memory(config, COMPUTE_CT_MEMORY_MIB);
    }
    if (!config->has_swap) {
        pb_lxc_config_set_swap(config, COMPUTE_CT_SWAP_MIB);
    }
    if (config->rootfs == NULL) {
        config->rootfs = pb_lxc_rootfs_new(arena);
    }
    const char *volume = config->rootfs->volume ?: "4";
    if (compute_ct_volume_kind(volume) == COMPUTE_CT_VOLUME_BAD) /* only a size */
        config->rootfs->volume =
            atl_arena_format(arena, "%s:%s", create_op->create.storage ?: "local", volume);
    if (compute_ct_volume_kind(config->rootfs->volume) != COMPUTE_CT_VOLUME_NEW)
        return atl_fail(
            err, ATL_E_INVALID, "rootfs",
            ATL_CODED("ct-needs-root", "a new container needs a new root volume, such as local:8"));
    compute_ct_normalize(config, arena);
    if (config->hostname == NULL)
        config->hostname = atl_arena_format(arena, "CT%" PRIu32, create_op->create.vmid);
    if (!atl_random_bytes(random, sizeof random))
        return atl_fail(err, ATL_E_IO, NULL, "the kernel gave no random bytes");
    compute_ct_fill_macs(config, NULL, random, compute_ct_mac_prefix(create_op->module, arena), arena);
    return ATL_OK;
}

static enum atl_code check_overwrite(struct create_op *create_op, struct atl_error *err)
{
    static const char *const allocate[] = {"VM.Allocate", NULL};
    struct compute_agent *compute = create_op->module->compute;
    const Atoll__Lxc__V1__Config *config = create_op->create.config;
    uint32_t vmid = create_op->create.vmid;
    struct compute_ct_doc doc;
    for (size_t i = 0; config != NULL && i < config->n_mp; i++) {
        const char *volume = config->mp[i]->value->volume;
        if (compute_ct_volume_kind(volume) == COMPUTE_CT_VOLUME_EXISTING &&
            compute_ct_volume_owned(volume, vmid))
            return atl_fail(err, ATL_E_INVALID, "force", "'%s' would be removed with the old container",
                            volume);
    }
    create_op->replaces = true;
    ATL_TRY(atl_authorizer_require(
        compute->authorizer, atl_request_principal(create_op->request),
        atl_arena_format(atl_request_arena(create_op->request), "/vms/%" PRIu32, vmid), allocate, err));
    ATL_TRY(compute_ct_load_doc(create_op->module, vmid, atl_request_arena(create_op->request), &doc, err));
    return compute_ct_check_replace(&doc, vmid, compute_ct_refresh_guest(create_op->module, vmid) != NULL,
                                    false, err);
}

static enum atl_code check_id_free(struct create_op *create_op, struct atl_error *err)
{
    const struct compute_agent *compute = create_op->module->compute;
    uint32_t vmid = create_op->create.vmid;
    if (compute_guest_file(compute, &compute_ct_kind, vmid) != NULL && create_op->create.force)
        return check_overwrite(create_op, err);
    if (compute_guest_file(compute, &compute_ct_kind, vmid) != NULL)
        return compute_guest_fail_exists(&compute_ct_kind, compute->options.node, vmid, "vmid", err);
    if (compute_guest_file(compute, &compute_vm_kind, vmid) != NULL)
        return atl_fail(err, ATL_E_EXISTS, "vmid",
                        ATL_CODED("id-used-on-node", "VM %" PRIu32 " already exists on node '%s'"), vmid,
                        compute->options.node);
    return ATL_OK;
}

enum atl_code compute_ct_check_create(struct compute_ct_module *module, struct atl_request *request,
                                      const Atoll__Lxc__V1__CreateRequest *create,
                                      const struct compute_ct_doc *present, const struct atl_section *raw,
                                      struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    const Atoll__Lxc__V1__Config *config = create->config;
    const struct compute_difference difference = {.kind = &compute_ct_kind,
                                                  .vmid = create->vmid,
                                                  .new_pool = create->pool,
                                                  .before =
                                                      present != NULL ? &present->now->config->base : NULL,
                                                  .after = &config->base,
                                                  .raw_before = present != NULL ? present->sections : NULL,
                                                  .raw_after = raw,
                                                  .brings_files = true};
    if (config->n_unused > 0)
        return atl_fail(err, ATL_E_INVALID,
                        atl_arena_format(arena, "unused%" PRIu32, config->unused[0]->index),
                        "unused volumes can be deleted or used, but not set");
    if (create->lock != NULL && (create->start || create->ha_managed))
        return atl_fail(err, ATL_E_INVALID, "lock", "a locked container cannot be started or managed by HA");
    ATL_TRY(compute_ct_check_lock_permission(module, request, create->lock, err));
    ATL_TRY(compute_check_pool_permission(module->compute, request, create->pool, err));
    ATL_TRY(compute_ha_check_add_permission(module->compute, request, create->ha_managed, err));
    ATL_TRY(compute_ct_check_values(config, arena, err));
    return compute_check_settings(module->compute, request, &difference, err);
}

enum atl_code compute_ct_check_allocate(struct compute_ct_module *module, struct atl_request *request,
                                        const Atoll__Lxc__V1__CreateRequest *create, struct atl_error *err)
{
    static const char *const allocate[] = {"VM.Allocate", NULL};
    struct atl_arena *arena = atl_request_arena(request);
    struct atl_authorizer *authorizer = module->compute->authorizer;
    const struct atl_principal *principal = atl_request_principal(request);
    if (create->pool != NULL &&
        atl_authorizer_require(authorizer, principal, atl_arena_format(arena, "/pool/%s", create->pool),
                               allocate, NULL) == ATL_OK)
        return ATL_OK;
    return atl_authorizer_require(authorizer, principal,
                                  atl_arena_format(arena, "/vms/%" PRIu32, create->vmid), allocate, err);
}

static enum atl_code check_template(const struct create_op *create_op, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(create_op->request);
    const struct compute_agent *compute = create_op->module->compute;
    const char *template = create_op->create.ostemplate;
    if (template[0] == '/')
        return compute_require_host(compute, create_op->request, "ostemplate", "a path of the host", err);
    const char *store = compute_ct_volume_store(template, arena);
    if (store == NULL || compute_ct_volume_kind(template) != COMPUTE_CT_VOLUME_EXISTING)
        return atl_fail(err, ATL_E_INVALID, "ostemplate",
                        "'%s' is not a template such as local:vztmpl/NAME.tar.zst", template);
    return atl_authorizer_require(compute->authorizer, atl_request_principal(create_op->request),
                                  atl_arena_format(arena, "/storage/%s", store), audit_store, err);
}

static enum atl_code check_request(struct create_op *create_op, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(create_op->request);
    const Atoll__Lxc__V1__Config *config = create_op->create.config;
    struct compute_ct_host_info host_info =
        compute_ct_read_host_info(create_op->module, create_op->create.vmid, arena);
    struct compute_ct_plan plan;
    if (create_op->create.in_place)
        return atl_fail(err, ATL_E_INVALID, "in-place", "it needs restore");
    ATL_TRY(check_template(create_op, err));
    ATL_TRY(
        compute_ct_check_create(create_op->module, create_op->request, &create_op->create, NULL, NULL, err));
    return compute_ct_compile(config, NULL, 0, &host_info, arena, &plan, err);
}

void compute_ct_create_new(struct compute_ct_module *module, struct atl_request *request,
                           const Atoll__Lxc__V1__CreateRequest *in, Atoll__Image__V1__Launch *launch)
{
    struct create_op *create_op = atl_arena_new(atl_request_arena(request), struct create_op);
    *create_op = (struct create_op){.module = module, .request = request, .create = *in, .launch = launch};
    enum atl_code code =
        in->has_restore ? compute_ct_check_allocate(module, request, in, &create_op->error) : ATL_OK;
    if (code == ATL_OK)
        code = check_id_free(create_op, &create_op->error);
    if (code == ATL_OK)
        code = atl_ssh_keys_check("ssh-public-keys", in->ssh_public_keys, false, &create_op->error);
    if (code == ATL_OK)
        code = fill_defaults(create_op, &create_op->error);
    if (code == ATL_OK)
        code = check_request(create_op, &create_op->error);
    if (code == ATL_OK)
        compute_guest_check_hookscript(create_op->module->compute, request, NULL,
                                       create_op->create.config->hookscript, find_template, create_op);
    else
        fail_request(create_op);
}

void compute_ct_rpc_create(struct compute_ct_module *module, struct atl_request *request,
                           const Atoll__Lxc__V1__CreateRequest *in)
{
    if (in->restore)
        compute_ct_hooks.start_restore(module, request, in);
    else
        compute_ct_create_new(module, request, in, NULL);
}
