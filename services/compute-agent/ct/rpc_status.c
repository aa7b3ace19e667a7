/* Read-only methods of containers. */
#include <stdio.h>
#include <string.h>

#include "atoll/lxc/v1/lxc.msg.h"
#include "core/ct/volume.h"
#include "ct/ct.h"
#include "guest/file_warnings.h"
#include "guest/ha.h"
#include "guest/owner.h"
#include "pure/base/number.h"

/* A list takes the counters that the last status push has read. */
static const atl_ns listed_age_max = 10 * ATL_SECOND;

static void fail_request(struct atl_request *request, const struct atl_error *error)
{
    atl_request_fail(request, error, NULL);
}

static bool read_doc(struct compute_ct_module *module, struct atl_request *request, uint32_t vmid,
                     struct compute_ct_doc *doc)
{
    struct atl_error error = {0};
    if (compute_ct_load_doc(module, vmid, atl_request_arena(request), doc, &error) == ATL_OK)
        return true;
    fail_request(request, &error);
    return false;
}

/* --- status --- */

/* Builds the status answer. A list row is a subset of it. Returns `row`, which borrows the texts of `info`.
 */
static Atoll__Lxc__V1__GetStatusReply *build_status(struct compute_ct_module *module,
                                                    const struct compute_guest_info *info, bool is_listed,
                                                    struct atl_arena *arena,
                                                    Atoll__Lxc__V1__GetStatusReply *row)
{
    *row = pb_lxc_get_status_reply();
    row->has_cpus = row->has_maxmem = row->has_maxswap = row->has_maxdisk = true;
    pb_lxc_get_status_reply_set_vmid(row, info->vmid);
    pb_lxc_get_status_reply_set_type(row, "lxc");
    struct compute_ct_guest *guest = is_listed ? compute_ct_find_guest(module, info->vmid) : NULL;
    if (guest == NULL) /* it may have just started */
        guest = compute_ct_refresh_guest(module, info->vmid);
    pb_lxc_get_status_reply_set_status(row, guest != NULL ? "running" : "stopped");
    row->name = info->name ?: atl_arena_format(arena, "CT%" PRIu32, info->vmid);
    row->display_name = info->display_name;
    row->tags = info->tags;
    row->lock = info->lock;
    row->has_template_ = row->template_ = info->template_;
    row->cpus = compute_ct_cpu_count(module, info);
    row->maxmem = (int64_t)info->maxmem;
    row->maxswap = (int64_t)info->maxswap;
    row->maxdisk = (int64_t)info->maxdisk;
    row->has_cpu = row->has_mem = row->has_disk = row->has_diskread = row->has_diskwrite = row->has_netin =
        row->has_netout = row->has_uptime = row->has_swap = true;
    if (guest == NULL)
        return row;
    struct compute_ct_usage use;
    compute_ct_sample_usage(module, guest, info->nets, is_listed ? listed_age_max : 0, &use);
    if (use.frozen)
        pb_lxc_get_status_reply_set_qmpstatus(row, "paused");
    row->has_init_pid = guest->run.init > 0;
    row->init_pid = guest->run.init;
    row->cpu = row->cpus > 0 ? guest->cpu_cores / row->cpus : 0;
    row->mem = (int64_t)use.memory_bytes;
    row->swap = (int64_t)use.swap_bytes;
    row->disk = (int64_t)use.disk_bytes;
    row->diskread = (int64_t)use.read_bytes;
    row->diskwrite = (int64_t)use.written_bytes;
    row->netin = (int64_t)use.net_in_bytes;
    row->netout = (int64_t)use.net_out_bytes;
    row->uptime = (int64_t)use.uptime_s;
    if (use.disk_total_bytes > 0) /* `disk` is a part of this size */
        row->maxdisk = (int64_t)use.disk_total_bytes;
    if (module->host.cgroup_version == 2) {
        pb_lxc_get_status_reply_set_pressurecpusome(row, use.pressure_cpu_some);
        pb_lxc_get_status_reply_set_pressureiosome(row, use.pressure_io_some);
        pb_lxc_get_status_reply_set_pressureiofull(row, use.pressure_io_full);
        pb_lxc_get_status_reply_set_pressurememorysome(row, use.pressure_memory_some);
        pb_lxc_get_status_reply_set_pressurememoryfull(row, use.pressure_memory_full);
    }
    return row;
}

void compute_ct_rpc_get_status(struct compute_ct_module *module, struct atl_request *request,
                               const Atoll__Lxc__V1__GetStatusRequest *in)
{
    struct compute_ct_doc doc;
    if (!read_doc(module, request, in->vmid, &doc))
        return;
    const struct compute_guest_info *info = compute_guest_info_find(module->infos, in->vmid);
    atl_assert(info != NULL); /* the file was just parsed */
    Atoll__Lxc__V1__GetStatusReply status;
    Atoll__Lxc__V1__GetStatusReply *reply =
        build_status(module, info, false, atl_request_arena(request), &status);
    reply->ha =
        atl_arena_strdup(atl_request_arena(request), compute_ha_json(module->compute, &compute_ct_kind,
                                                                     in->vmid, atl_request_arena(request)));
    compute_ct_add_process_status(module, &doc, reply);
    (void)atl_request_reply(request, &reply->base);
}

static Atoll__Lxc__V1__Summary *build_summary(const Atoll__Lxc__V1__GetStatusReply *row,
                                              struct atl_arena *arena)
{
    auto entry = pb_lxc_summary_new(arena);
#define COPY_FIELD(field)                                                                                    \
    do {                                                                                                     \
        entry->has_##field = row->has_##field;                                                               \
        entry->field = row->field;                                                                           \
    } while (0)
    COPY_FIELD(vmid);
    COPY_FIELD(cpu);
    COPY_FIELD(cpus);
    COPY_FIELD(mem);
    COPY_FIELD(maxmem);
    COPY_FIELD(swap);
    COPY_FIELD(maxswap);
    COPY_FIELD(disk);
    COPY_FIELD(maxdisk);
    COPY_FIELD(diskread);
    COPY_FIELD(diskwrite);
    COPY_FIELD(netin);
    COPY_FIELD(netout);
    COPY_FIELD(uptime);
    COPY_FIELD(template_);
    COPY_FIELD(pressurecpusome);
    COPY_FIELD(pressureiosome);
    COPY_FIELD(pressureiofull);
    COPY_FIELD(pressurememorysome);
    COPY_FIELD(pressurememoryfull);
#undef COPY_FIELD
    entry->type = row->type;
    entry->status = row->status;
    entry->qmpstatus = row->qmpstatus;
    entry->name = row->name;
    entry->display_name = row->display_name;
    entry->tags = row->tags;
    entry->lock = row->lock;
    entry->has_pid = row->has_init_pid;
    entry->pid = row->init_pid;
    return entry;
}

static bool may_see(struct atl_subject *subject, uint32_t vmid, atl_privs audit)
{
    char path[sizeof "/vms/" + ATL_NUMBER_MAX] = "/vms/";
    (void)atl_uint_to_text(vmid, path + strlen("/vms/"));
    return subject == NULL || atl_subject_may(subject, path, audit, 0);
}

/* `code: true`: lists only the guests on which the user has VM.Audit. */
enum atl_code compute_ct_rpc_list(struct compute_ct_module *module, struct atl_request *request,
                                  const Atoll__Lxc__V1__ListRequest *, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    const struct atl_principal *principal = atl_request_principal(request);
    struct atl_subject subject;
    if (principal->user != NULL &&
        atl_authorizer_subject(module->compute->authorizer, principal, &subject, err) != ATL_OK)
        return err->code;
    size_t count = compute_guest_info_count(module->infos);
    const atl_privs audit = atl_priv_from_text("VM.Audit");
    auto reply = pb_lxc_list_reply();
    const struct atl_guest_owners owners = compute_guest_read_owners(module->compute, arena);
    reply.entry = atl_arena_array(arena, Atoll__Lxc__V1__Summary *, count + 1);
    for (size_t i = 0; i < count; i++) {
        const struct compute_guest_info *info = compute_guest_info_at(module->infos, i);
        Atoll__Lxc__V1__GetStatusReply status;
        if (!may_see(principal->user != NULL ? &subject : NULL, info->vmid, audit))
            continue; /* a service sees all guests */
        const struct atl_guest_owner owner =
            compute_guest_find_owner(module->compute, &owners, &compute_ct_kind, info->vmid);
        Atoll__Lxc__V1__Summary *row = reply.entry[reply.n_entry++] =
            build_summary(build_status(module, info, true, arena, &status), arena);
        row->owner = owner.name;
        row->desktop_user = owner.user;
    }
    return atl_request_reply(request, &reply.base);
}

/* --- configuration --- */

/* [["lxc.cap.drop","sys_time"],...] as the API shows raw lines. */
static char *raw_json(const struct compute_ct_doc *doc, struct atl_arena *arena)
{
    const struct atl_line *raw = NULL;
    size_t count = compute_ct_doc_raw(doc, &raw);
    if (count == 0)
        return NULL;
    struct atl_buf text = {0};
    for (size_t i = 0; i < count; i++) {
        atl_buf_text(&text, i == 0 ? "[[" : ",[");
        atl_json_string(&text, raw[i].key, strlen(raw[i].key));
        atl_buf_char(&text, ',');
        atl_json_string(&text, raw[i].value, strlen(raw[i].value));
        atl_buf_char(&text, ']');
    }
    atl_buf_char(&text, ']');
    char *copy = atl_arena_strdup(arena, text.data);
    atl_buf_done(&text);
    return copy;
}

/* Clients expect whole lines. */
static void end_last_line(Atoll__Lxc__V1__Config *config, struct atl_arena *arena)
{
    const char *notes = config->description;
    if (notes != NULL && notes[0] != '\0' && notes[strlen(notes) - 1] != '\n')
        config->description = atl_arena_format(arena, "%s\n", notes);
}

enum atl_code compute_ct_rpc_get_config(struct compute_ct_module *module, struct atl_request *request,
                                        const Atoll__Lxc__V1__GetConfigRequest *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct compute_ct_doc doc;
    compute_warn_about_file(module->compute, request, in->vmid, NULL);
    if (!read_doc(module, request, in->vmid, &doc))
        return ATL_OK;
    auto reply = pb_lxc_get_config_reply();
    Atoll__Lxc__V1__File *file = doc.now;
    if (in->snapshot != NULL && strcmp(in->snapshot, "current") != 0) {
        file = compute_ct_doc_section(&doc, in->snapshot);
        if (file == NULL)
            return atl_fail(err, ATL_E_ABSENT, "snapshot",
                            ATL_CODED("no-such-snapshot", "snapshot '%s' does not exist"), in->snapshot);
        reply.config = file->config;
        for (size_t i = 0; i < doc.count; i++) /* for its raw lines */
            if (doc.sections[i].message == &file->base)
                doc.sections[0] = doc.sections[i];
    } else {
        reply.config = in->has_current && in->current ? file->config : compute_ct_doc_desired(&doc);
    }
    end_last_line(reply.config, arena);
    reply.state = file->state;
    reply.digest = doc.digest;
    reply.lxc = raw_json(&doc, arena);
    return atl_request_reply(request, &reply.base);
}

void compute_ct_rpc_get_pending(struct compute_ct_module *module, struct atl_request *request,
                                const Atoll__Lxc__V1__GetPendingRequest *in)
{
    struct compute_ct_doc doc;
    compute_warn_about_file(module->compute, request, in->vmid, NULL);
    if (!read_doc(module, request, in->vmid, &doc))
        return;
    auto reply = pb_lxc_get_pending_reply();
    end_last_line(doc.now->config, doc.arena);
    compute_ct_doc_rows(&doc, &reply);
    auto digest = pb_lxc_pending_entry();
    pb_lxc_pending_entry_set_key(&digest, "digest");
    digest.value = doc.digest;
    pb_lxc_get_pending_reply_add_entry(&reply, doc.arena, NULL, &digest);
    (void)atl_request_reply(request, &reply.base);
}

enum atl_code compute_ct_rpc_get_interfaces(struct compute_ct_module *module, struct atl_request *request,
                                            const Atoll__Lxc__V1__GetInterfacesRequest *in,
                                            struct atl_error *err)
{
    struct compute_ct_doc doc;
    if (!read_doc(module, request, in->vmid, &doc))
        return ATL_OK;
    auto reply = pb_lxc_get_interfaces_reply();
    const struct compute_ct_guest *guest = compute_ct_refresh_guest(module, in->vmid);
    if (guest != NULL)
        ATL_TRY(module->driver->interfaces(&guest->run, atl_request_arena(request), &reply, err));
    return atl_request_reply(request, &reply.base);
}

enum atl_code compute_ct_check_enterable(struct compute_ct_module *module, uint32_t vmid, bool runs_program,
                                         struct atl_error *err)
{
    if (compute_ct_refresh_guest(module, vmid) == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, ATL_CODED("ct-stopped", "CT %" PRIu32 " not running"), vmid);
    if (module->driver != &compute_ct_real_driver)
        return atl_fail(err, ATL_E_STATE, NULL, "a simulated container has no processes and no files");
    if (runs_program && compute_ct_is_frozen(&module->host, vmid))
        return atl_fail(err, ATL_E_STATE, NULL, "CT %" PRIu32 " is paused; resume it first", vmid);
    return ATL_OK;
}
