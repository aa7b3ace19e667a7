/* Read-only methods of VMs: list, status, configuration and pending changes. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/qemu/v1/qemu.msg.h"
#include "core/vm/disks.h"
#include "core/vm/domxml.h"
#include "core/vm/update.h"
#include "guest/file_warnings.h"
#include "guest/ha.h"
#include "guest/owner.h"
#include "pure/base/buf.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "vm/vm.h"

struct view { /* shared by list and status */
    enum compute_state state;
    const struct compute_vm_guest *vm;
    const struct compute_sample *sample; /* all zero for a stopped guest */
    const struct compute_guest_info *info;
    int64_t uptime;
};

static struct view view_of(const struct compute_vm_module *qemu, const struct compute_guest_info *info)
{
    static const struct compute_sample stopped = {.state = COMPUTE_STOPPED};
    struct view view = {.vm = compute_vm_guest_find(qemu, info->vmid), .info = info};
    view.sample = view.vm != NULL ? &view.vm->sample : &stopped;
    view.state = view.sample->state;
    view.uptime = (int64_t)compute_sample_uptime_s(view.sample, atl_clock_boot() / ATL_MS);
    return view;
}

static char *copy_known(struct atl_arena *arena, const char *text)
{
    return text[0] != '\0' ? atl_arena_strdup(arena, text) : NULL;
}

static char *name_of(const struct compute_guest_info *info, struct atl_arena *arena)
{
    return info->name != NULL ? atl_arena_copy_text(arena, info->name)
                              : atl_arena_format(arena, "VM %" PRIu32, info->vmid);
}

static int64_t memory_used(const struct view *view)
{
    if (view->vm == NULL)
        return 0;
    const struct compute_sample *sample = &view->vm->sample;
    return (int64_t)(sample->mem > 0 ? sample->mem : sample->memhost);
}

static void fill_summary_pressure(Atoll__Qemu__V1__Summary *row, const struct compute_stalls *stalls)
{
    if (!stalls->known)
        return;
    pb_qemu_summary_set_pressurecpusome(row, stalls->cpu_some);
    pb_qemu_summary_set_pressurecpufull(row, stalls->cpu_full);
    pb_qemu_summary_set_pressureiosome(row, stalls->io_some);
    pb_qemu_summary_set_pressureiofull(row, stalls->io_full);
    pb_qemu_summary_set_pressurememorysome(row, stalls->memory_some);
    pb_qemu_summary_set_pressurememoryfull(row, stalls->memory_full);
}

static void fill_status_pressure(Atoll__Qemu__V1__GetStatusReply *reply, const struct compute_stalls *stalls)
{
    if (!stalls->known)
        return;
    pb_qemu_get_status_reply_set_pressurecpusome(reply, stalls->cpu_some);
    pb_qemu_get_status_reply_set_pressurecpufull(reply, stalls->cpu_full);
    pb_qemu_get_status_reply_set_pressureiosome(reply, stalls->io_some);
    pb_qemu_get_status_reply_set_pressureiofull(reply, stalls->io_full);
    pb_qemu_get_status_reply_set_pressurememorysome(reply, stalls->memory_some);
    pb_qemu_get_status_reply_set_pressurememoryfull(reply, stalls->memory_full);
}

static Atoll__Qemu__V1__Summary *build_summary(const struct view *view, bool full, struct atl_arena *arena)
{
    const struct compute_guest_info *info = view->info;
    auto row = pb_qemu_summary_new(arena);
    const struct compute_sample *sample = view->sample;
    pb_qemu_summary_set_vmid(row, info->vmid);
    row->name = name_of(info, arena);
    row->status = atl_arena_copy_text(arena, view->state == COMPUTE_STOPPED ? "stopped" : "running");
    row->display_name = atl_arena_copy_text(arena, info->display_name);
    row->tags = atl_arena_copy_text(arena, info->tags);
    row->lock = atl_arena_copy_text(arena, info->lock);
    row->has_template_ = row->template_ = info->template_;
    row->has_cpus = row->has_cpu = row->has_maxmem = row->has_mem = row->has_maxdisk = row->has_disk = true;
    row->cpus = info->cpus;
    row->cpu = view->vm != NULL ? view->vm->cpu : 0;
    row->maxmem = (int64_t)info->maxmem;
    row->mem = memory_used(view);
    row->maxdisk = (int64_t)info->maxdisk;
    pb_qemu_summary_set_uptime(row, view->uptime);
    pb_qemu_summary_set_diskread(row, (int64_t)sample->diskread);
    pb_qemu_summary_set_diskwrite(row, (int64_t)sample->diskwrite);
    pb_qemu_summary_set_netin(row, (int64_t)sample->netin);
    pb_qemu_summary_set_netout(row, (int64_t)sample->netout);
    pb_qemu_summary_set_memhost(row, (int64_t)sample->memhost);
    fill_summary_pressure(row, &sample->stalls);
    row->has_pid = sample->process.pid > 0;
    row->pid = sample->process.pid;
    row->has_serial = row->serial = info->serial;
    if (full || view->state == COMPUTE_PAUSED || sample->unresponsive)
        row->qmpstatus = atl_arena_copy_text(arena, compute_sample_qmpstatus(sample));
    if (view->state == COMPUTE_PAUSED)
        row->pause_reason = compute_pause_reason(&sample->pause, arena);
    if (full) {
        row->running_machine = copy_known(arena, sample->process.machine);
        row->running_qemu = copy_known(arena, sample->process.version);
    }
    return row;
}

static bool may_see(struct atl_subject *subject, uint32_t vmid, atl_privs audit)
{
    char path[sizeof "/vms/" + ATL_NUMBER_MAX] = "/vms/";
    (void)atl_uint_to_text(vmid, path + strlen("/vms/"));
    return subject == NULL || atl_subject_may(subject, path, audit, 0);
}

/* `code: true`: lists only the guests on which the user has VM.Audit. */
static void answer_list(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    struct compute_vm_module *qemu = user;
    const Atoll__Qemu__V1__ListRequest *in = (const Atoll__Qemu__V1__ListRequest *)input;
    struct atl_arena *arena = atl_request_arena(request);
    const struct atl_principal *principal = atl_request_principal(request);
    struct atl_subject subject;
    struct atl_error error = {0};
    bool full = in->has_full && in->full;
    if (principal->user != NULL &&
        atl_authorizer_subject(qemu->compute->authorizer, principal, &subject, &error) != ATL_OK) {
        atl_request_fail(request, &error, NULL);
        return;
    }
    size_t count = compute_guest_info_count(qemu->infos);
    const atl_privs audit = atl_priv_from_text("VM.Audit");
    auto reply = pb_qemu_list_reply();
    const struct atl_guest_owners owners = compute_guest_read_owners(qemu->compute, arena);
    reply.entry = atl_arena_array(arena, Atoll__Qemu__V1__Summary *, count + 1);
    for (size_t i = 0; i < count; i++) {
        const struct compute_guest_info *info = compute_guest_info_at(qemu->infos, i);
        if (!may_see(principal->user != NULL ? &subject : NULL, info->vmid, audit))
            continue; /* a service sees all guests */
        const struct view view = view_of(qemu, info);
        const struct atl_guest_owner owner =
            compute_guest_find_owner(qemu->compute, &owners, &compute_vm_kind, info->vmid);
        Atoll__Qemu__V1__Summary *row = reply.entry[reply.n_entry++] = build_summary(&view, full, arena);
        row->owner = owner.name;
        row->desktop_user = owner.user;
    }
    (void)atl_request_reply(request, &reply.base);
}

void compute_vm_list(struct compute_vm_module *qemu, struct atl_request *request,
                     const Atoll__Qemu__V1__ListRequest *in)
{
    if (atl_clock_monotonic() < qemu->powered_until)
        compute_vm_refresh_state(qemu, request, &in->base, qemu->powered_vmid, answer_list);
    else
        answer_list(request, &in->base, qemu);
}

static void status_counters(const struct view *view, Atoll__Qemu__V1__GetStatusReply *reply)
{
    const struct compute_sample *sample = view->sample;
    reply->has_cpus = reply->has_cpu = reply->has_maxmem = reply->has_mem = reply->has_maxdisk = true;
    reply->has_disk = reply->has_uptime = reply->has_diskread = reply->has_diskwrite = true;
    reply->cpus = view->info->cpus;
    reply->cpu = view->vm != NULL ? view->vm->cpu : 0;
    reply->maxmem = (int64_t)view->info->maxmem;
    reply->mem = memory_used(view);
    reply->maxdisk = (int64_t)view->info->maxdisk;
    reply->uptime = view->uptime;
    reply->diskread = (int64_t)sample->diskread;
    reply->diskwrite = (int64_t)sample->diskwrite;
    pb_qemu_get_status_reply_set_netin(reply, (int64_t)sample->netin);
    pb_qemu_get_status_reply_set_netout(reply, (int64_t)sample->netout);
    pb_qemu_get_status_reply_set_memhost(reply, (int64_t)sample->memhost);
    fill_status_pressure(reply, &sample->stalls);
    reply->has_pid = sample->process.pid > 0;
    reply->pid = sample->process.pid;
    reply->has_balloon = sample->balloon > 0;
    reply->balloon = (int64_t)sample->balloon;
    reply->has_freemem = sample->free_mem > 0;
    reply->freemem = (int64_t)sample->free_mem;
}

static void status_running(const struct compute_sample *sample, const Atoll__Qemu__V1__Config *config,
                           struct atl_arena *arena, Atoll__Qemu__V1__GetStatusReply *reply)
{
    reply->nics = compute_sample_nics(sample, arena);
    reply->blockstat = compute_sample_blockstat(sample, arena);
    reply->running_machine = copy_known(arena, sample->process.machine);
    reply->running_qemu = copy_known(arena, sample->process.version);
    reply->proxmox_support =
        atl_arena_copy_text(arena, "{}"); /* upstream QEMU has none of these extensions */
    if (!config->has_balloon || config->balloon > 0)
        reply->ballooninfo = compute_sample_ballooninfo(sample, arena);
    if (sample->state == COMPUTE_PAUSED)
        reply->pause_reason = compute_pause_reason(&sample->pause, arena);
}

static void answer_get_status(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    struct compute_vm_module *qemu = user;
    const Atoll__Qemu__V1__GetStatusRequest *in = (const Atoll__Qemu__V1__GetStatusRequest *)input;
    struct atl_arena *arena = atl_request_arena(request);
    struct compute_file file;
    struct atl_error error = {0};
    enum atl_code code = compute_vm_load_config(qemu, in->vmid, arena, &file, NULL, &error);
    if (code == ATL_OK && !qemu->known)
        code = atl_fail(&error, ATL_E_UNAVAILABLE, NULL,
                        "the hypervisor on node '%s' does not answer yet; try again",
                        qemu->compute->options.node);
    if (code != ATL_OK) {
        atl_request_fail(request, &error, NULL);
        return;
    }
    const struct compute_guest_info *info = compute_guest_info_find(qemu->infos, in->vmid);
    atl_assert(info != NULL); /* the file was just parsed */
    const struct view view = view_of(qemu, info);
    const Atoll__Qemu__V1__Config *config = file.main->config;
    auto reply = pb_qemu_get_status_reply();
    pb_qemu_get_status_reply_set_vmid(&reply, in->vmid);
    reply.name = name_of(info, arena);
    reply.status = atl_arena_copy_text(arena, view.state == COMPUTE_STOPPED ? "stopped" : "running");
    reply.qmpstatus = atl_arena_copy_text(arena, compute_sample_qmpstatus(view.sample));
    reply.display_name = atl_arena_copy_text(arena, info->display_name);
    reply.tags = atl_arena_copy_text(arena, info->tags);
    reply.lock = atl_arena_copy_text(arena, info->lock);
    reply.ha = atl_arena_copy_text(arena, compute_ha_json(qemu->compute, &compute_vm_kind, in->vmid, arena));
    reply.has_template_ = reply.template_ = info->template_;
    reply.has_agent = config->agent != NULL && config->agent->has_enabled && config->agent->enabled;
    reply.agent = reply.has_agent;
    reply.has_serial = config->n_serial > 0;
    reply.serial = reply.has_serial;
    reply.has_spice =
        config->vga != NULL && config->vga->type != NULL && atl_text_begins(config->vga->type, "qxl");
    reply.spice = reply.has_spice;
    reply.has_balloon_min = reply.has_shares = config->has_balloon && config->balloon > 0;
    reply.balloon_min = (int64_t)((uint64_t)config->balloon << 20);
    reply.shares = compute_balloon_shares(config);
    status_counters(&view, &reply);
    if (view.state != COMPUTE_STOPPED)
        status_running(view.sample, config, arena, &reply);
    (void)atl_request_reply(request, &reply.base);
}

void compute_vm_get_status(struct compute_vm_module *qemu, struct atl_request *request,
                           const Atoll__Qemu__V1__GetStatusRequest *in)
{
    compute_vm_refresh_state(qemu, request, &in->base, in->vmid, answer_get_status);
}

enum atl_code compute_vm_get_config(struct compute_vm_module *qemu, struct atl_request *request,
                                    const Atoll__Qemu__V1__GetConfigRequest *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    const struct atl_file *text = NULL;
    struct compute_file file;
    char digest[ATL_DIGEST_SIZE];
    compute_warn_about_file(qemu->compute, request, in->vmid, NULL);
    ATL_TRY(compute_vm_load_config(qemu, in->vmid, arena, &file, &text, err));
    bool of_snapshot = in->snapshot != NULL && in->snapshot[0] != '\0';
    if (of_snapshot) {
        file.main = compute_vm_find_settings(&file, in->snapshot, false, err);
        if (file.main == NULL)
            return ATL_E_ABSENT;
    }
    atl_digest(text->bytes, text->size, digest);
    auto reply = pb_qemu_get_config_reply();
    reply.config = in->current || of_snapshot ? file.main->config : compute_config_next(&file, arena);
    if (reply.config->cipassword != NULL)
        reply.config->cipassword = atl_arena_copy_text(arena, ATL_SECRET_MASK);
    const Atoll__Qemu__V1__Boot *boot = reply.config->boot;
    if (boot != NULL && boot->legacy == NULL && (boot->order == NULL || boot->order[0] == '\0')) {
        reply.config->boot = pb_qemu_boot_new(arena); /* clients expect one blank for an empty order */
        reply.config->boot->legacy = atl_arena_copy_text(arena, " ");
    }
    if (atl_text_is(reply.config->tags, "")) /* and for an empty list of tags */
        reply.config->tags = atl_arena_copy_text(arena, " ");
    char *notes = reply.config->description;
    for (size_t end = notes != NULL ? strlen(notes) : 0; end > 0 && isspace((unsigned char)notes[end - 1]);)
        notes[--end] = '\0';
    reply.state = file.main->state;
    reply.digest = digest;
    return atl_request_reply(request, &reply.base);
}

static void pending_add(Atoll__Qemu__V1__GetPendingReply *reply, struct atl_arena *arena, const char *key,
                        const char *value, const char *pending, bool deleted)
{
    auto entry = pb_qemu_pending_entry_new(arena);
    bool secret = strcmp(key, "cipassword") == 0;
    if ((strcmp(key, "boot") == 0 && atl_text_is(value, "order=")) ||
        (strcmp(key, "tags") == 0 && atl_text_is(value, "")))
        value = " "; /* as in compute_vm_get_config() */
    entry->key = atl_arena_copy_text(arena, key);
    entry->value = atl_arena_copy_text(arena, secret && value != NULL ? ATL_SECRET_MASK : value);
    entry->pending = atl_arena_copy_text(arena, secret && pending != NULL ? ATL_SECRET_MASK : pending);
    entry->has_delete_ = deleted;
    entry->delete_ = deleted;
    reply->entry[reply->n_entry++] = entry;
}

enum atl_code compute_vm_get_pending(struct compute_vm_module *qemu, struct atl_request *request,
                                     const Atoll__Qemu__V1__GetPendingRequest *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct compute_file file;
    const struct atl_file *text = NULL;
    compute_warn_about_file(qemu->compute, request, in->vmid, NULL);
    ATL_TRY(compute_vm_load_config(qemu, in->vmid, arena, &file, &text, err));
    size_t now_count = 0;
    size_t next_count = 0;
    const struct compute_setting *now = compute_settings(file.main->config, arena, &now_count);
    const struct compute_setting *next = compute_settings(file.pending->config, arena, &next_count);
    struct atl_param *state = NULL;
    size_t state_count = 0;
    atl_params_encode(&atl_msg_qemu_v1_State, &file.main->state->base, arena, &state, &state_count);
    auto reply = pb_qemu_get_pending_reply();
    reply.entry =
        atl_arena_array(arena, Atoll__Qemu__V1__PendingEntry *, now_count + next_count + state_count + 1);
    for (size_t i = 0; i < now_count; i++) {
        const char *pending = compute_setting_get(file.pending->config, now[i].name, arena);
        pending_add(&reply, arena, now[i].name, now[i].value, pending,
                    compute_list_has(file.pending_delete, now[i].name));
    }
    for (size_t i = 0; i < next_count; i++)
        if (!compute_setting_given(file.main->config, next[i].name))
            pending_add(&reply, arena, next[i].name, NULL, next[i].value, false);
    for (size_t i = 0; i < state_count; i++)
        pending_add(&reply, arena, state[i].name, state[i].value, NULL, false);
    char digest[ATL_DIGEST_SIZE];
    atl_digest(text->bytes, text->size, digest);
    pending_add(&reply, arena, "digest", digest, NULL, false);
    return atl_request_reply(request, &reply.base);
}
