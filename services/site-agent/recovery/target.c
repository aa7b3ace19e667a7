/* The steps for the guest that arrives. */
#include "atoll/lxc/v1/lxc.msg.h"
#include "atoll/qemu/v1/qemu.msg.h"
#include "atoll/recovery/v1/recovery.msg.h"
#include "pure/base/array.h"
#include "pure/base/temporary.h"
#include "pure/base/text.h"
#include "pure/codec/guest_identity.h"
#include "recovery/run.h"

struct restore {
    const char *description; /* NULL: that of the backup */
    bool is_over_copy;
    bool is_live; /* only for a VM */
    /* start_restore() fills the rest. */
    const char *tags;
    const char *storage_map;
    ProtobufCMessage *devices; /* a Config with the settings that replace those in the backup */
};

/* Returns the setting that replaces the one in the backup, or NULL. The target lacks the CD images. */
static const char *adapt_device(struct site_run *run, const struct site_guest_run *guest_run,
                                const struct site_device *device)
{
    struct atl_arena *arena = &run->scratch;
    if (device->kind != SITE_NETWORK)
        return device->kind == SITE_DISC ? "none,media=cdrom" : NULL;
    if (run->verb == SITE_REHEARSE)
        return site_rehearsal_network(run, device);
    return device->place[0] != '\0'
               ? site_property_set(device->value, "bridge",
                                   site_mapping_apply(&guest_run->mapping, device, arena), arena)
               : NULL;
}

static enum atl_code restore_vm(const struct site_guest_run *guest_run, const struct restore *restore,
                                const char **ret_upid, struct atl_error *err)
{
    const struct atl_client *client = site_guest_client(&guest_run->target);
    Atoll__Qemu__V1__CreateRequest *request =
        ATL_GUEST_REQUEST(qemu_create_request, client, site_guest_ref(&guest_run->target));
    pb_qemu_create_request_set_archive(request, guest_run->backup);
    pb_qemu_create_request_set_storage_map(request, restore->storage_map);
    request->has_force = request->force = restore->is_over_copy;
    request->has_other_guest = request->other_guest =
        restore->is_over_copy; /* the survey has checked the copy */
    request->has_in_place = request->in_place = restore->is_over_copy;
    pb_qemu_create_request_set_in_place_base(request, restore->is_over_copy ? guest_run->copied : NULL);
    request->has_live_restore = request->live_restore = restore->is_live;
    request->has_keep_writes = request->keep_writes = restore->is_live;

    request->config = (void *)restore->devices;
    pb_qemu_config_set_description(request->config, restore->description);
    pb_qemu_config_set_tags(request->config, restore->tags);
    pb_qemu_config_set_onboot(request->config, false);
    pb_qemu_config_set_protection(request->config, false);
    return atl_client_start_task(client, ATL_REQUEST(qemu_v1_Qemu_Create, request), ret_upid, err);
}

static enum atl_code restore_container(const struct site_guest_run *guest_run, const struct restore *restore,
                                       const char **ret_upid, struct atl_error *err)
{
    const struct atl_client *client = site_guest_client(&guest_run->target);
    Atoll__Lxc__V1__CreateRequest *request =
        ATL_GUEST_REQUEST(lxc_create_request, client, site_guest_ref(&guest_run->target));
    pb_lxc_create_request_set_ostemplate(request, guest_run->backup);
    pb_lxc_create_request_set_restore(request, true);
    pb_lxc_create_request_set_storage_map(request, restore->storage_map);
    request->has_force = request->force = restore->is_over_copy;
    request->has_other_guest = request->other_guest =
        restore->is_over_copy; /* the survey has checked the copy */
    request->has_in_place = request->in_place = restore->is_over_copy;

    request->config = (void *)restore->devices;
    pb_lxc_config_set_description(request->config, restore->description);
    pb_lxc_config_set_tags(request->config, restore->tags);
    pb_lxc_config_set_onboot(request->config, false);
    pb_lxc_config_set_protection(request->config, false);
    return atl_client_start_task(client, ATL_REQUEST(lxc_v1_Lxc_Create, request), ret_upid, err);
}

/* Until its release, the guest has the tag of a copy, and does not start with its node. */
static enum atl_code start_restore(struct site_run *run, struct site_guest_run *guest_run,
                                   struct restore restore, struct atl_error *err)
{
    struct atl_arena *arena = &run->scratch;
    const struct site_guest *target = &guest_run->target;
    struct site_guest_settings settings = {.tags = ""};
    ATL_TRY(site_guest_run_read_backup(guest_run, target->node, &settings, NULL, err));
    const struct site_devices devices = site_devices_read(target->type, &settings.all, arena);
    struct atl_params changes = {0};
    for (size_t i = 0; i < devices.count; i++)
        ATL_PUSH(arena, &changes,
                 (struct atl_param){devices.items[i].key, adapt_device(run, guest_run, &devices.items[i])});
    ATL_TRY(site_guest_decode(target->type, &changes, arena, &restore.devices, err));
    restore.storage_map = site_mapping_pairs(&guest_run->mapping, &devices, SITE_DISK, arena);
    restore.tags = run->verb == SITE_REHEARSE
                       ? site_rehearsal_tag(run)
                       : site_tags_change(settings.tags, run->standby_tag, true, arena);

    const char *upid = NULL;
    ATL_TRY((site_guest_is_vm(target) ? restore_vm : restore_container)(guest_run, &restore, &upid, err));
    site_guest_run_await(guest_run, target->api, upid);
    return ATL_OK;
}

static enum atl_code record_copy(struct site_run *run, const struct site_guest_run *guest_run,
                                 struct atl_error *err)
{
    const struct site_guest *copy = &guest_run->target;
    struct atl_file file;
    if (run->verb == SITE_RETURN)
        return ATL_OK;
    ATL_TRY(site_guest_read_file(copy, &file, err));
    guest_run->member->local_identity =
        atl_guest_identity_read(file.bytes, file.size, copy->vmid, run->call->arena);
    return site_run_save(run, err);
}

/* Starts the checks of a start on the copy of a guest that runs, before the run stops any guest. */
static enum atl_code check_copy(struct site_guest_run *guest_run, struct atl_error *err)
{
    const struct atl_client *client = site_guest_client(&guest_run->target);
    const struct atl_guest_ref copy = site_guest_ref(&guest_run->target);
    const char *upid = NULL;
    bool runs = false;
    ATL_TRY(site_guest_runs(&guest_run->source, &runs, err));
    if (!runs)
        return ATL_OK;
    const enum atl_code code =
        copy.is_container
            ? atl_client_start_task(client,
                                    ATL_REQUEST(lxc_v1_Lxc_CheckStart,
                                                ATL_GUEST_REQUEST(lxc_check_start_request, client, copy)),
                                    &upid, err)
            : atl_client_start_task(client,
                                    ATL_REQUEST(qemu_v1_Qemu_CheckStart,
                                                ATL_GUEST_REQUEST(qemu_check_start_request, client, copy)),
                                    &upid, err);
    if (code == ATL_OK)
        site_guest_run_await(guest_run, guest_run->target.api, upid);
    return code == ATL_E_UNIMPLEMENTED ? ATL_OK : code; /* Proxmox VE lacks these checks */
}

enum atl_code site_step_restore(struct site_run *run, struct site_guest_run *guest_run, struct atl_error *err)
{
    if (run->verb == SITE_REHEARSE) {
        const char *mark = atl_arena_format(&run->scratch, ATL_REHEARSAL_MARK, guest_run->target.vmid);
        return guest_run->turn == 0
                   ? start_restore(run, guest_run, (struct restore){.description = mark}, err)
                   : ATL_OK;
    }
    if (guest_run->turn == 0) {
        site_history_forget_copy(run->state, guest_run->member);
        ATL_TRY(site_run_save(run, err));
        return start_restore(run, guest_run, (struct restore){.is_over_copy = guest_run->has_copy}, err);
    }
    guest_run->has_copy = true;
    guest_run->copied = guest_run->backup;
    ATL_TRY(record_copy(run, guest_run, err));
    if (guest_run->turn == 1) {
        ATL_TRY(site_needs_map_rules(run, &guest_run->target, err));
        ATL_TRY(site_guest_run_attach_old(guest_run, err));
    }
    if (guest_run->turn == 1 && (guest_run->steps & SITE_STEP(SITE_COPY_AHEAD)) != 0)
        ATL_TRY(check_copy(guest_run, err));
    return guest_run->task != NULL ? ATL_OK : site_guest_hold(run, &guest_run->target, err);
}

/* An earlier run may have left a restore that still runs, that has failed, or that is complete. */
static enum atl_code resume_live_restore(struct site_run *run, struct site_guest_run *guest_run,
                                         struct atl_error *err)
{
    const char *upid = NULL;
    struct atl_guest_config config = {0};
    guest_run->backup = guest_run->report->backup = guest_run->member->restoring;
    ATL_TRY(site_guest_find_task(&guest_run->target, &upid, err));
    if (upid != NULL) {
        site_guest_run_await(guest_run, guest_run->target.api, upid);
        return ATL_OK;
    }
    if (guest_run->has_copy)
        ATL_TRY(atl_guest_read_config(SITE_GUEST(&guest_run->target), &config, err));
    if (guest_run->has_copy && !atl_text_is(config.lock, "restore"))
        return ATL_OK;
    return start_restore(run, guest_run, (struct restore){.is_live = true}, err);
}

enum atl_code site_step_live_restore(struct site_run *run, struct site_guest_run *guest_run,
                                     struct atl_error *err)
{
    if (guest_run->turn == 0) {
        ATL_TRY(resume_live_restore(run, guest_run, err));
        guest_run->live_task = ATL_STEAL(guest_run->task);
    }
    if (guest_run->live_task == NULL)
        return ATL_OK;

    struct site_progress progress = {0};
    bool runs = false;
    ATL_TRY(site_task_poll(guest_run->target.api, guest_run->live_task, &progress, err));
    /* At first the guest has no file. */
    guest_run->goes_on =
        !progress.has_ended && (site_guest_runs(&guest_run->target, &runs, NULL) != ATL_OK || !runs);
    return ATL_OK;
}

static enum atl_code restore_settings(struct site_run *run, const struct site_guest_run *guest_run,
                                      struct atl_error *err)
{
    const char *tags = "";
    ATL_TRY(site_guest_unlock(run, &guest_run->target, &tags, err));
    if (!site_list_has(tags, run->standby_tag))
        return ATL_OK;
    tags = site_tags_change(tags, run->standby_tag, false, &run->scratch);
    struct atl_guest_settings change = {.tags = tags[0] != '\0' ? tags : NULL};
    change.has_onboot = change.onboot = guest_run->member->onboot;
    change.has_protection = change.protection = guest_run->member->protection;
    return atl_guest_configure(SITE_GUEST(&guest_run->target), change, change.tags == NULL ? "tags" : NULL,
                               err);
}

enum atl_code site_step_release(struct site_run *run, struct site_guest_run *guest_run, struct atl_error *err)
{
    if (guest_run->live_task == NULL) /* a live restore locks the guest until its end */
        ATL_TRY(restore_settings(run, guest_run, err));
    if (guest_run->member->restoring != NULL)
        ATL_TRY(site_needs_map_rules(run, &guest_run->target, err));
    site_needs_attach(run, guest_run);
    if (!guest_run->member->runs)
        guest_run->steps &= ~(SITE_STEP(SITE_START) | SITE_STEP(SITE_VERIFY));
    return ATL_OK;
}

enum atl_code site_step_start(struct site_run *, struct site_guest_run *guest_run, struct atl_error *err)
{
    bool runs = guest_run->turn > 0;
    if (!runs)
        ATL_TRY(site_guest_runs(&guest_run->target, &runs, err));
    if (runs)
        return ATL_OK;
    const char *upid = NULL;
    ATL_TRY(atl_guest_act(SITE_GUEST(&guest_run->target), ATL_GUEST_START, &upid, err));
    site_guest_run_await(guest_run, guest_run->target.api, upid);
    return ATL_OK;
}

enum atl_code site_step_finish(struct site_run *run, struct site_guest_run *guest_run, struct atl_error *err)
{
    Atoll__Recovery__V1__Member *member = guest_run->member;
    if (guest_run->live_task != NULL && guest_run->turn == 0) {
        guest_run->task = guest_run->live_task;
        return ATL_OK;
    }
    if (guest_run->live_task != NULL)
        ATL_TRY(restore_settings(run, guest_run, err));

    if (member->restoring != NULL)
        ATL_TRY(record_copy(run, guest_run, err));

    struct atl_error error = {0};
    if (member->has_ha &&
        site_guest_set_ha(&guest_run->target, member->runs ? "started" : "stopped", &error) != ATL_OK)
        site_report_note(run, "guest %" PRIu32 " is not under high availability: %s", guest_run->target.vmid,
                         error.text);
    site_guard_finish(member);
    return site_run_save(run, err);
}
