/* The methods of atoll.lxc.v1.Applications, and the updates that have a schedule. */
#include <string.h>

#include "atoll/image/v1/catalogue.msg.h"
#include "atoll/image/v1/work.msg.h"
#include "atoll/lxc/v1/application.msg.h"
#include "atoll/lxc/v1/helper.msg.h"
#include "atoll/lxc/v1/lxc.msg.h"
#include "bus/handlers.h"
#include "core/ct/volume.h"
#include "ct/ct.h"
#include "guest/logs.h"
#include "io/scheduler.h"
#include "io/zone.h"
#include "pure/base/text.h"
#include "pure/codec/guest_file.h"
#include "pure/codec/pack.h"
#include "pure/formats/calendar.h"
#include "service/notify.h"
#include "task/request.h"

constexpr int64_t SCHEDULE_PERIOD_S = 20;
constexpr atl_ns RESOLVE_LIMIT = 80 * ATL_SECOND;

struct image_op { /* lives in the arena of the request */
    struct compute_ct_module *module;
    struct atl_request *request;
    const Atoll__Lxc__V1__Oci *oci;
    Atoll__Lxc__V1__TaskSpec *spec; /* of an update */
};

static enum atl_code get_log(struct compute_ct_module *module, struct atl_request *request,
                             const Atoll__Guest__V1__LogRequest *in, struct atl_error *err)
{
    return compute_guest_reply_log(module->compute, &compute_ct_kind, request, in, err);
}

/* storage-agent checks the caller's privileges for the registry and for the storages. */
static void resolve_for_caller(const struct image_op *op, Atoll__Image__V1__ResolveRequest *resolve,
                               atl_reply_fn *fn)
{
    struct atl_call_options options = {.deadline = RESOLVE_LIMIT};
    pb_image_resolve_request_set_kind(resolve, "ct");
    pb_image_resolve_request_set_asks_registry(resolve, true);
    options.assertion = atl_request_assertion(op->request, &options.assertion_size);
    (void)atl_bus_call(op->module->compute->bus, &atl_rpc_image_v1_Catalogue_Resolve, &resolve->base,
                       &options, fn, atl_arena_copy(atl_request_arena(op->request), op, sizeof *op));
}

/* --- the newest image --- */

static void on_digest_known(const struct atl_reply *reply, void *user)
{
    const struct image_op *op = user;
    auto state = pb_lxc_image_state();
    if (reply->code != ATL_OK) {
        atl_request_fail(op->request, &reply->error, NULL);
        return;
    }
    state.image = op->oci->image;
    state.digest = op->oci->digest;
    state.latest = ((const Atoll__Image__V1__Resolved *)reply->output)->digest;
    if (state.latest != NULL)
        pb_lxc_image_state_set_outdated(&state, !atl_text_is(state.latest, state.digest));
    (void)atl_request_reply(op->request, &state.base);
}

static enum atl_code check_image(struct compute_ct_module *module, struct atl_request *request,
                                 const Atoll__Lxc__V1__ImageRequest *in, struct atl_error *err)
{
    struct compute_ct_doc doc;
    auto resolve = pb_image_resolve_request();
    ATL_TRY(compute_ct_load_doc(module, in->vmid, atl_request_arena(request), &doc, err));
    const Atoll__Lxc__V1__Oci *oci = doc.now->config->oci;
    if (oci == NULL || oci->image == NULL)
        return atl_fail(err, ATL_E_ABSENT, NULL, "container %" PRIu32 " has no recorded image", in->vmid);
    resolve.image = oci->image;
    pb_image_resolve_request_set_only_digest(&resolve, true);
    resolve_for_caller(&(const struct image_op){.module = module, .request = request, .oci = oci}, &resolve,
                       on_digest_known);
    return ATL_OK;
}

/* --- the update --- */

static enum atl_code require_privilege(const struct image_op *op, const char *path, const char *one,
                                       const char *other, struct atl_error *err)
{
    if (compute_is_root(op->request))
        return ATL_OK;
    return atl_authorizer_require(op->module->compute->authorizer, atl_request_principal(op->request), path,
                                  (const char *const[]){one, other, NULL}, err);
}

static enum atl_code start_image_update(const struct image_op *op, const Atoll__Image__V1__Resolved *resolved,
                                        struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(op->request);
    Atoll__Lxc__V1__TaskSpec *spec = op->spec;
    ATL_TRY(require_privilege(
        op, atl_arena_format(arena, "/storage/%s", compute_ct_volume_store(resolved->volid, arena)),
        "Datastore.Audit", "Datastore.AllocateSpace", err));
    spec->create = pb_lxc_create_request_new(arena);
    spec->create->node = spec->node;
    spec->create->vmid = spec->vmid;
    spec->create->ostemplate = resolved->volid;
    spec->digest = resolved->digest;
    spec->launch = pb_image_launch_new(arena);
    spec->launch->download = resolved->download;
    pb_image_launch_set_user(spec->launch, atl_task_owner(op->request));
    if (resolved->digest == NULL && strcmp(resolved->volid, spec->update->image) != 0)
        pb_lxc_task_spec_add_notice(
            spec, arena, NULL,
            atl_arena_format(arena, "you may not pull images, so the update takes the file '%s'",
                             resolved->volid));
    compute_ct_start_task(op->module, op->request, "vzupdate", spec);
    return ATL_OK;
}

static void on_update_resolved(const struct atl_reply *reply, void *user)
{
    const struct image_op *op = user;
    struct atl_error error = reply->error;
    if (reply->code != ATL_OK ||
        start_image_update(
            op, atl_repack(reply->output, &atl_msg_image_v1_Resolved, atl_request_arena(op->request)),
            &error) != ATL_OK)
        atl_request_fail(op->request, &error, NULL);
}

static enum atl_code check_update_privileges(const struct image_op *op, const Atoll__Lxc__V1__Config *config,
                                             struct atl_error *err)
{
    const Atoll__Lxc__V1__UpdateRequest *in = op->spec->update;
    const char *path = atl_arena_format(atl_request_arena(op->request), "/vms/%" PRIu32, in->vmid);
    const struct compute_difference difference = {.kind = &compute_ct_kind,
                                                  .vmid = in->vmid,
                                                  .before = &config->base,
                                                  .after = &config->base,
                                                  .brings_files = true};
    const bool runs_command =
        in->run != NULL || (in->readiness != NULL && in->readiness->ready_command != NULL);
    if (runs_command)
        ATL_TRY(require_privilege(op, path, "VM.Exec", NULL, err));
    if (runs_command && !config->unprivileged)
        ATL_TRY(compute_require_host(op->module->compute, op->request, NULL, "root in a privileged container",
                                     err));
    if (in->run != NULL || compute_is_root(op->request))
        return ATL_OK;
    ATL_TRY(require_privilege(op, path, "VM.Config.Disk", NULL, err));
    ATL_TRY(require_privilege(op, path, "VM.Config.Options", NULL, err));
    if (config->update_schedule != NULL && in->image != NULL) /* the schedule would pull that image */
        ATL_TRY(compute_require_host(op->module->compute, op->request, "image",
                                     "another image with a schedule", err));
    return compute_check_settings(op->module->compute, op->request, &difference, err);
}

static enum atl_code begin_update(struct compute_ct_module *module, struct atl_request *request,
                                  const Atoll__Lxc__V1__UpdateRequest *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    const struct image_op op = {
        .module = module, .request = request, .spec = compute_ct_task_spec_new(module, in->vmid, arena)};
    auto resolve = pb_image_resolve_request();
    struct compute_ct_doc doc;
    op.spec->update = atl_arena_copy(arena, in, sizeof *in);
    ATL_TRY(compute_ct_load_doc(module, in->vmid, arena, &doc, err));
    const Atoll__Lxc__V1__Config *config = doc.now->config;
    ATL_TRY(check_update_privileges(&op, config, err));
    ATL_TRY(compute_guest_check_unlocked(&compute_ct_kind, compute_ct_doc_lock(&doc), err));
    ATL_TRY(compute_ct_check_update(config, in, compute_ct_refresh_guest(module, in->vmid) != NULL, err));
    if (in->run != NULL) {
        compute_ct_start_task(module, request, "vzupdate", op.spec);
        return ATL_OK;
    }

    resolve.image = op.spec->update->image = in->image ?: config->oci->image;
    resolve.image_storage = in->image_storage;
    pb_image_resolve_request_set_storage(&resolve, compute_ct_volume_store(config->rootfs->volume, arena));
    resolve_for_caller(&op, &resolve, on_update_resolved);
    return ATL_OK;
}

/* --- the schedule --- */

static void on_scheduled_update(const struct atl_reply *reply, void *user)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct compute_ct_module *module = user;
    if (reply->code == ATL_OK)
        return;
    const struct atl_notification notification = {
        .id = atl_arena_format(&arena, "update-refused-%" PRId64, atl_clock_monotonic()),
        .type = "guest",
        .is_error = true,
        .title = "A scheduled update of an application could not begin",
        .body = reply->error.text};
    atl_notification_send(module->compute->bus, &notification);
}

struct schedule_pass {
    struct compute_ct_module *module;
    int64_t now;
};

/* A stopped application stays as it is, because an update would start it. */
static void update_if_due(const char *path, const struct atl_file *file, void *user)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct schedule_pass *pass = user;
    struct compute_ct_module *module = pass->module;
    auto request = pb_lxc_update_request();
    struct compute_ct_doc doc;
    struct atl_calendar calendar;
    int64_t due = 0;
    request.vmid = compute_guest_vmid_from_path(path);
    if (compute_ct_find_guest(module, request.vmid) == NULL ||
        !atl_guest_file_may_name(file->bytes, file->size, "update-schedule") ||
        compute_ct_doc_read(file->bytes, file->size, &arena, &doc, NULL) != ATL_OK ||
        doc.now->config->update_schedule == NULL ||
        atl_calendar_parse(doc.now->config->update_schedule, &calendar, NULL) != ATL_OK ||
        !atl_calendar_next(&calendar, module->updates_checked, atl_zone_offset, &due) || due > pass->now ||
        compute_guest_lock_is(compute_ct_doc_lock(&doc), "update"))
        return;
    pb_lxc_update_request_set_node(&request, module->compute->options.node);
    (void)atl_bus_call(module->compute->bus, &atl_rpc_lxc_v1_Applications_Update, &request.base,
                       &(const struct atl_call_options){.deadline = RESOLVE_LIMIT}, on_scheduled_update,
                       module);
}

static int64_t start_due_updates(int64_t now, void *user)
{
    struct schedule_pass pass = {.module = user, .now = now};
    const struct compute_agent *compute = pass.module->compute;
    char prefix[COMPUTE_GUEST_PATH_MAX];
    compute_guest_folder(&compute_ct_kind, compute->options.node, prefix);
    if (atl_tree_cache_ready(compute->tree_cache)) {
        atl_tree_cache_each(compute->tree_cache, prefix, update_if_due, &pass);
        pass.module->updates_checked = now;
    }
    return 0;
}

ATL_HANDLERS(lxc_v1_Applications, struct compute_ct_module, .GetLog_try = get_log,
             .CheckImage_try = check_image, .Update_try = begin_update, .UpdatePreview_try = begin_update);

void compute_ct_serve_applications(struct compute_ct_module *module)
{
    ATL_SERVE(module->compute->bus, lxc_v1_Applications, module);
    module->updates_checked = atl_clock_wall_seconds();
    module->updates = atl_scheduler_new(module->compute->loop, SCHEDULE_PERIOD_S, start_due_updates, module);
}
