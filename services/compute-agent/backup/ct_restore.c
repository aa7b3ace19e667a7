/*
 * The method that restores a container. It reads the configuration from the backup, checks it like the
 * settings of a creation, and passes the result to the task.
 */
#include <string.h>

#include "atoll/backup/v1/place.msg.h"
#include "atoll/lxc/v1/helper.msg.h"
#include "atoll/lxc/v1/lxc.msg.h"
#include "atoll/storage/v1/volume.msg.h"
#include "backup/ct_backup.h"
#include "backup/twins.h"
#include "core/ct/backup.h"
#include "core/ct/effect.h"
#include "core/ct/slots.h"
#include "core/ct/volume.h"
#include "core/guest/restore.h"
#include "core/guest/reverts.h"
#include "ct/ct.h"
#include "guest/bandwidth.h"
#include "guest/create.h"
#include "guest/firewall.h"
#include "guest/guest.h"
#include "guest/reach.h"
#include "io/random.h"
#include "pure/base/text.h"
#include "pure/codec/pack.h"
#include "pure/guest/tags.h"

constexpr int WARNINGS_MAX = 128;

struct restore_op { /* in the request's arena */
    struct compute_ct_module *module;
    struct atl_request *request;
    struct atl_arena *arena;
    Atoll__Lxc__V1__CreateRequest create;
    Atoll__Lxc__V1__TaskSpec *spec;
    bool may_overwrite; /* a restore in place may write into the present volumes */
    bool replaces;
    struct compute_ct_doc present; /* if it replaces */
    struct atl_backup_owner origin;
    const Atoll__Backup__V1__FilesContents *contents;
    struct compute_nics nics; /* in the backup */
    bool revives;             /* the backup is of a guest with this id */
    struct atl_error error;
};

static void fail_request(struct restore_op *op)
{
    atl_request_fail(op->request, &op->error, NULL);
}

static enum atl_code require_privilege(const struct restore_op *op, const char *path, const char *privilege,
                                       struct atl_error *err)
{
    const char *const any[] = {privilege, NULL};
    return atl_authorizer_require(op->module->compute->authorizer, atl_request_principal(op->request), path,
                                  any, err);
}

static const char *guest_path(const struct restore_op *op, uint32_t vmid)
{
    return atl_arena_format(op->arena, "/vms/%" PRIu32, vmid);
}

static const char *storage_path(const struct restore_op *op)
{
    return atl_arena_format(op->arena, "/storage/%s",
                            compute_ct_volume_store(op->create.ostemplate, op->arena));
}

static void call_storage(struct restore_op *op, const struct atl_rpc *rpc, const ProtobufCMessage *input,
                         void (*fn)(const struct atl_reply *reply, void *user))
{
    const struct atl_call_options options = {.deadline = atl_request_remaining(op->request)};
    (void)atl_bus_call(op->module->compute->bus, rpc, input, &options, fn, op);
}

/* --- the task --- */

static void on_volume_list(const struct atl_reply *reply, void *user)
{
    struct restore_op *op = user;
    if (reply->code != ATL_OK) {
        atl_request_fail(op->request, &reply->error, NULL);
        return;
    }
    op->spec->keep = compute_cleanup_keep_list((const void *)reply->output, op->arena, &op->spec->n_keep);
    if (op->replaces) {
        compute_ct_start_task(op->module, op->request, "vzrestore", op->spec);
        return;
    }
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct compute_ct_doc doc;
    compute_ct_doc_new(NULL, op->arena, &doc);
    doc.now->config->hostname = op->create.config->hostname;
    doc.now->config->tags = op->create.config->tags;
    compute_ct_doc_set_lock(&doc, "create");
    compute_ct_doc_write(&doc, &text);
    const struct compute_guest_create_options options = {.compute = op->module->compute,
                                                         .request = op->request,
                                                         .kind = &compute_ct_kind,
                                                         .vmid = op->create.vmid,
                                                         .pool = op->create.pool,
                                                         .spec = &op->spec->base,
                                                         .reserved = &op->spec->reserved,
                                                         .task_type = "vzrestore",
                                                         .task_vmid = op->create.vmid,
                                                         .revives = op->revives};
    compute_guest_create(&options, &text);
}

/* --- the configuration --- */

static enum atl_code check_config(struct restore_op *op, const struct compute_ct_doc *doc,
                                  struct atl_error *err)
{
    const struct compute_ct_host_info host_info =
        compute_ct_read_host_info(op->module, op->create.vmid, op->arena);
    pb_lxc_task_spec_set_for_good(op->spec, op->may_overwrite || !op->replaces);
    const struct atl_line *raw = NULL;
    const size_t raw_count = compute_ct_doc_raw(doc, &raw);
    struct compute_ct_plan plan;
    ATL_TRY(compute_ct_check_create(op->module, op->request, &op->create, op->replaces ? &op->present : NULL,
                                    doc->sections, err));
    return compute_ct_compile(doc->now->config, raw, raw_count, &host_info, op->arena, &plan, err);
}

/* The caller may not change these, so the container keeps the present ones. */
static void keep_host_settings(const struct restore_op *op, struct compute_ct_doc *doc)
{
    const Atoll__Lxc__V1__Config *given = op->create.config;
    const struct atl_section *present = op->present.sections;
    if (op->present.now->config->hookscript != NULL && (given == NULL || given->hookscript == NULL))
        doc->now->config->hookscript = op->present.now->config->hookscript;
    for (size_t i = present->unknown_count; i > 0; i--)
        if (atl_text_begins(present->unknown[i - 1].key, "lxc."))
            atl_section_add(doc->sections, present->unknown[i - 1].key, present->unknown[i - 1].value,
                            op->arena);
}

/* True if a volume that was on this storage can return there. */
static bool accepts_volume(const char *storage, void *user)
{
    const struct restore_op *op = user;
    const struct compute_agent *compute = op->module->compute;
    const struct atl_file *file = atl_tree_cache_get(compute->tree_cache, "storage.cfg");
    return file != NULL &&
           compute_restore_storage_accepts(file->bytes, storage, compute->options.node, "rootdir") &&
           require_privilege(op, atl_arena_format(op->arena, "/storage/%s", storage),
                             "Datastore.AllocateSpace", NULL) == ATL_OK;
}

static void avoid_twins(const struct restore_op *op, const struct compute_ct_restore *restore,
                        Atoll__Lxc__V1__Config *config)
{
    const Atoll__Lxc__V1__CreateRequest *given = restore->request;
    const bool is_copy = compute_backup_avoid_twins(
        op->request, op->nics, compute_nics_of_ct(config, op->arena),
        compute_nics_of_ct(given->config, op->arena), given->has_unique && !given->unique);
    if (is_copy && config->onboot && (given->config == NULL || !given->config->has_onboot)) {
        config->has_onboot = config->onboot = false;
        atl_request_warn(op->request, COMPUTE_COPY_STAYS_OFF);
    }
    compute_ct_fill_macs(config, NULL, restore->random, restore->mac_prefix, op->arena);
}

/* Warns of each new volume that stays empty although nobody has excluded it from the backup. */
static void warn_about_empty_volumes(const struct restore_op *op, const Atoll__Lxc__V1__Config *config)
{
    for (size_t i = 0; i < config->n_mp && op->spec->n_notice < WARNINGS_MAX; i++) {
        const Atoll__Lxc__V1__Mp *mp = config->mp[i]->value;
        if (mp != NULL && !mp->has_backup && compute_ct_volume_kind(mp->volume) == COMPUTE_CT_VOLUME_NEW)
            op->spec->notice[op->spec->n_notice++] = atl_arena_format(
                op->arena, "mp%" PRIu32 ": %.200s is empty, because the backup has no files of it",
                config->mp[i]->index, mp->mp);
    }
}

static enum atl_code build_config(struct restore_op *op, const char *saved, struct atl_error *err)
{
    uint8_t random[COMPUTE_CT_RANDOM];
    const Atoll__Lxc__V1__CreateRequest given = op->create;
    const struct compute_net_switches turned_off = compute_ct_net_switches(given.config);
    const struct compute_ct_restore restore = {.text = saved,
                                               .request = &given,
                                               .present = op->replaces ? op->present.now->config : NULL,
                                               .keeps_raw =
                                                   compute_may_modify_host(op->module->compute, op->request),
                                               .random = random,
                                               .accepts = accepts_volume,
                                               .user = op,
                                               .mac_prefix = compute_ct_mac_prefix(op->module, op->arena)};
    struct compute_ct_doc doc;
    const char **dropped = NULL;
    if (!atl_random_bytes(random, sizeof random))
        return atl_fail(err, ATL_E_IO, NULL, "the kernel gave no random bytes");
    ATL_TRY(compute_ct_restore_doc(&restore, op->arena, &doc, &dropped, err));
    if (op->replaces && !restore.keeps_raw)
        keep_host_settings(op, &doc);
    Atoll__Lxc__V1__Config *config = op->create.config = doc.now->config;
    if (op->replaces && (!given.has_keep_firewall || given.keep_firewall))
        compute_ct_keep_firewall(config, compute_net_switches_except(
                                             compute_ct_net_switches(op->present.now->config), turned_off));
    if (given.config == NULL || given.config->startup == NULL)
        config->startup = compute_choose_restored_startup(
            op->module->compute, op->request, false, op->replaces ? op->present.now->config->startup : NULL,
            config->startup);
    config->tags = atl_tags_normalize(
        config->tags, compute_datacenter(op->module->compute, "tag-style", op->arena), op->arena);
    op->create.live_restore = given.live_restore && !config->template_;
    if (op->create.live_restore)
        op->create.has_start = op->create.start = true;
    compute_leave_reach_to_original(op->module->compute, op->request, op->create.vmid, &config->base,
                                    (const ProtobufCMessage *)restore.request->config);
    ATL_TRY(check_config(op, &doc, err));
    avoid_twins(op, &restore, config);
    op->spec->notice = atl_arena_array(op->arena, char *, WARNINGS_MAX);
    for (size_t i = 0; i < WARNINGS_MAX && dropped[i] != NULL; i++)
        op->spec->notice[op->spec->n_notice++] = atl_arena_format(
            op->arena,
            "the setting '%.60s' of the backup was left out: it is invalid, or needs Sys.Modify on /",
            dropped[i]);
    if (given.config == NULL || given.config->rootfs == NULL)
        warn_about_empty_volumes(op, config);
    op->spec->remark = compute_ct_restore_remarks(&restore, op->arena, &op->spec->n_remark);
    compute_ct_warn_of_new(op->module, op->request, config);
    char *text = compute_ct_current_config(&doc);
    op->spec->has_source = true;
    op->spec->source = (ProtobufCBinaryData){.len = strlen(text), .data = (uint8_t *)text};
    return ATL_OK;
}

static void on_twins_searched(void *user)
{
    struct restore_op *op = user;
    const Atoll__Backup__V1__FilesContents *contents = op->contents;
    op->spec = compute_ct_task_spec_new(op->module, op->create.vmid, op->arena);
    op->spec->create = &op->create;
    pb_lxc_task_spec_set_is_split(op->spec, contents->is_split);
    if (op->replaces)
        op->spec->interim_tags = compute_restore_interim_tags(
            op->present.now->config->tags, op->create.config != NULL ? op->create.config->tags : NULL,
            compute_datacenter(op->module->compute, "tag-style", op->arena), op->arena);
    const struct compute_backup_return restore = {
        .origin = op->origin,
        .config = contents->config,
        .vmid = op->create.vmid,
        .is_unique = op->create.unique,
        .allows_other =
            op->create.other_guest ||
            (op->replaces && atl_text_is(op->present.now->state->unfinished_restore, op->create.ostemplate)),
        .replaced = compute_guest_file(op->module->compute, &compute_ct_kind, op->create.vmid)};
    if (compute_backup_check_replaced(op->module->compute, &restore, &op->error) != ATL_OK ||
        build_config(op, contents->config, &op->error) != ATL_OK) {
        fail_request(op);
        return;
    }
    op->spec->identity = compute_backup_choose_identity(op->request, &restore);
    /* VM.Backup alone does not allow changing the firewall. */
    if (!op->replaces ||
        require_privilege(op, guest_path(op, op->create.vmid), "VM.Config.Network", NULL) == ATL_OK)
        op->spec->firewall = contents->firewall;
    else if (contents->firewall != NULL)
        atl_request_warn(
            op->request,
            ATL_CODED("rules-not-restored", "the firewall rules are not restored without VM.Config.Network"));
    if (op->replaces && (!op->create.has_keep_firewall || op->create.keep_firewall))
        op->spec->firewall =
            compute_firewall_keep_on(op->module->compute, op->create.vmid, op->spec->firewall, op->arena);
    auto list = pb_storage_list_of_guest_request();
    list.vmid = op->create.vmid;
    call_storage(op, &atl_rpc_storage_v1_Volumes_ListOfGuest, &list.base, on_volume_list);
}

static void on_contents(const Atoll__Backup__V1__FilesContents *contents, void *user)
{
    struct restore_op *op = user;
    op->contents = contents;
    op->nics = compute_nics_of_text(false, contents->config, op->arena);
    compute_backup_search_twins(&(const struct compute_twin_search){
        op->module->compute, op->request, op->create.vmid, op->nics, on_twins_searched, op});
}

/* --- the backup --- */

static enum atl_code check_place(const struct restore_op *op, const Atoll__Backup__V1__BackupPlace *place,
                                 struct atl_error *err)
{
    const double limit = place->restore_bwlimit;
    const bool exceeds =
        limit > 0 && op->create.has_bwlimit && (op->create.bwlimit <= 0 || op->create.bwlimit > limit);
    const enum atl_code code =
        exceeds ? require_privilege(op, storage_path(op), "Datastore.Allocate", err)
                : compute_backup_check_reader(op->module->compute, op->request, place, op->create.vmid, err);
    if (code == ATL_OK && (place->kind == NULL || strcmp(place->kind, "lxc") != 0))
        return atl_fail(err, ATL_E_INVALID, "ostemplate", "'%s' is not the backup of a container",
                        place->volid);
    return code;
}

static void use_cluster_limit(struct restore_op *op)
{
    const double wanted_kib_s = op->create.has_bwlimit ? op->create.bwlimit : -1;
    pb_lxc_create_request_set_bwlimit(
        &op->create,
        compute_choose_bandwidth(op->module->compute, op->request, ATL_TRANSFER_RESTORE, wanted_kib_s));
}

static void on_place(const struct atl_reply *reply, void *user)
{
    struct restore_op *op = user;
    const Atoll__Backup__V1__BackupPlace *place = (const void *)reply->output;
    enum atl_code code = reply->code == ATL_OK ? check_place(op, place, &op->error)
                                               : atl_fail_as(&op->error, reply->code, "ostemplate",
                                                             reply->error.text, reply->error.coding);
    if (code != ATL_OK) {
        fail_request(op);
        return;
    }
    if (place->restore_bwlimit <= 0)
        use_cluster_limit(op);
    op->origin =
        compute_backup_owner_of(atl_repack(reply->output, &atl_msg_backup_v1_BackupPlace, op->arena));
    op->revives = compute_backup_revives(place, op->create.vmid);
    compute_ct_backup_describe(op->module->compute, op->request, place, on_contents, op);
}

static enum atl_code check_source(const struct restore_op *op, struct atl_error *err)
{
    const char *source = op->create.ostemplate;
    ATL_TRY(compute_restore_check_map(op->create.storage_map, op->arena, err));
    if (op->create.password != NULL || op->create.ssh_public_keys != NULL)
        return atl_fail(err, ATL_E_INVALID, op->create.password != NULL ? "password" : "ssh-public-keys",
                        "a restore keeps the logins of the backup");
    if (source[0] == '/')
        return compute_require_host(op->module->compute, op->request, "ostemplate", "a path of the host",
                                    err);
    if (compute_ct_volume_store(source, op->arena) == NULL)
        return atl_fail(err, ATL_E_INVALID, "ostemplate",
                        "'%s' is not a backup such as local:backup/NAME.tar.zst", source);
    if (require_privilege(op, storage_path(op), "Datastore.Allocate", NULL) == ATL_OK)
        return ATL_OK;
    return require_privilege(op, storage_path(op), "Datastore.AllocateSpace", err);
}

static enum atl_code check_target(struct restore_op *op, struct atl_error *err)
{
    const struct compute_agent *compute = op->module->compute;
    const uint32_t vmid = op->create.vmid;
    const Atoll__Lxc__V1__Config *given = op->create.config;
    op->replaces = compute_guest_file(compute, &compute_ct_kind, vmid) != NULL;
    if (!op->replaces)
        return compute_ct_check_allocate(op->module, op->request, &op->create, err);
    if (!op->create.force)
        return compute_guest_fail_exists(&compute_ct_kind, compute->options.node, vmid, "vmid", err);
    ATL_TRY(compute_check_overwrite(compute, op->request, vmid, given != NULL ? &given->base : NULL,
                                    op->create.start || op->create.live_restore, err));
    ATL_TRY(compute_ct_load_doc(op->module, vmid, op->arena, &op->present, err));
    if (op->create.pool != NULL)
        atl_request_warn(op->request, "pool: an existing container stays in its pool");
    const Atoll__Lxc__V1__State *state = op->present.now->state;
    op->may_overwrite = op->create.in_place && (state->unfinished_restore != NULL ||
                                                compute_guest_may_overwrite(compute, op->request, vmid));
    const bool passes_lock =
        compute_restore_passes_lock(state->lock, state->unfinished_restore, op->create.in_place) &&
        compute_repairs_have_begun(compute) && !compute_guest_has_active_task(compute, vmid);
    return compute_ct_check_replace(&op->present, vmid, compute_ct_refresh_guest(op->module, vmid) != NULL,
                                    passes_lock, err);
}

void compute_ct_start_restore(struct compute_ct_module *module, struct atl_request *request,
                              const Atoll__Lxc__V1__CreateRequest *create)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct restore_op *op = atl_arena_new(arena, struct restore_op);
    *op = (struct restore_op){.module = module, .request = request, .arena = arena, .create = *create};
    if (check_target(op, &op->error) != ATL_OK || check_source(op, &op->error) != ATL_OK) {
        fail_request(op);
    } else if (create->ostemplate[0] == '/') {
        auto place = pb_backup_backup_place();
        place.volid = place.path = create->ostemplate;
        pb_backup_backup_place_set_format(&place, "tar");
        compute_ct_backup_describe(module->compute, request, &place, on_contents, op);
    } else {
        auto locate = pb_backup_locate_request();
        locate.volid = create->ostemplate;
        call_storage(op, &atl_rpc_backup_v1_BackupPlaces_Locate, &locate.base, on_place);
    }
}
