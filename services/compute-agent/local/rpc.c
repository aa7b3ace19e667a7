/* The methods of atoll.local.v1.Lxc and atoll.local.v1.Qemu. */
#include <string.h>

#include "atoll/local/v1/local.msg.h"
#include "bus/handlers.h"
#include "ct/ct.h"
#include "guest/guest.h"
#include "io/fs.h"
#include "local/module.h"
#include "local/task.h"
#include "pure/codec/pack.h"
#include "vm/vm.h"

/* Fails the request unless the guest is on this node. */
static bool require_guest(struct compute_agent *compute, struct atl_request *request,
                          const struct compute_guest_kind *kind, uint32_t vmid)
{
    struct atl_error error = {0};
    if (compute_guest_require_file(compute, kind, vmid, &error) != NULL)
        return true;
    atl_request_fail(request, &error, NULL);
    return false;
}

/* --- running containers --- */

/* A program cannot run in a paused container, but its files can be copied. */
static void reply_entrance(struct compute_agent *compute, struct atl_request *request, uint32_t vmid,
                           bool runs_program)
{
    struct compute_ct_module *module = compute_module_state(compute, &compute_ct_module);
    struct atl_error error = {0};
    if (!require_guest(compute, request, &compute_ct_kind, vmid))
        return;
    struct compute_ct_doc doc;
    if (compute_ct_check_enterable(module, vmid, runs_program, &error) != ATL_OK ||
        compute_ct_load_doc(module, vmid, atl_request_arena(request), &doc, &error) != ATL_OK) {
        atl_request_fail(request, &error, NULL);
        return;
    }
    const struct compute_ct_guest *guest = compute_ct_find_guest(module, vmid);
    const Atoll__Lxc__V1__Config *config = doc.now->config;
    auto reply = pb_local_entrance();
    reply.lxc_path = module->host.run_dir;
    reply.pid = (uint32_t)guest->run.init;
    reply.started = guest->run.init_start;
    pb_local_entrance_set_is_application(&reply, config->oci != NULL || config->user != NULL ||
                                                     config->workdir != NULL);
    (void)atl_request_reply(request, &reply.base);
}

static void rpc_exec(struct compute_agent *compute, struct atl_request *request,
                     const Atoll__Local__V1__ExecRequest *in)
{
    reply_entrance(compute, request, in->vmid, true);
}

static void rpc_push(struct compute_agent *compute, struct atl_request *request,
                     const Atoll__Local__V1__PushFileRequest *in)
{
    reply_entrance(compute, request, in->vmid, false);
}

static void rpc_pull(struct compute_agent *compute, struct atl_request *request,
                     const Atoll__Local__V1__PullFileRequest *in)
{
    reply_entrance(compute, request, in->vmid, false);
}

/* Returns NULL if the process has ended. */
static char *read_allowed_cpus(pid_t pid, struct atl_arena *arena)
{
    static const char key[] = "\nCpus_allowed_list:\t";
    char status[8192];
    (void)atl_fs_read_text(atl_arena_format(arena, "/proc/%d/status", pid), status, sizeof status, NULL,
                           NULL);
    const char *line = strstr(status, key);
    return line != NULL ? atl_arena_strndup(arena, line + strlen(key), strcspn(line + strlen(key), "\n"))
                        : NULL;
}

static void rpc_cpusets(struct compute_agent *compute, struct atl_request *request,
                        const Atoll__Local__V1__CpusetsRequest *)
{
    struct compute_ct_module *module = compute_module_state(compute, &compute_ct_module);
    struct atl_arena *arena = atl_request_arena(request);
    auto reply = pb_local_cpusets_reply();
    size_t capacity = 0;
    for (size_t i = 0; i < compute_guest_info_count(module->infos); i++) {
        auto row = pb_local_cpuset_row_new(arena);
        row->vmid = compute_guest_info_at(module->infos, i)->vmid;
        const struct compute_ct_guest *guest = compute_ct_find_guest(module, row->vmid);
        row->cpus = guest != NULL ? read_allowed_cpus(guest->run.init, arena) : NULL;
        if (row->cpus != NULL)
            pb_local_cpusets_reply_add_entry(&reply, arena, &capacity, row);
    }
    (void)atl_request_reply(request, &reply.base);
}

/* --- tasks --- */

static ProtobufCBinaryData pack_guest(struct compute_agent *compute, struct atl_request *request,
                                      const struct compute_guest_kind *kind, uint32_t vmid)
{
    struct atl_arena *arena = atl_request_arena(request);
    const ProtobufCMessage *spec =
        kind == &compute_ct_kind
            ? &compute_ct_task_spec_new(compute_module_state(compute, &compute_ct_module), vmid, arena)->base
            : &compute_vm_task_spec_new(compute_module_state(compute, &compute_vm_module), request, vmid,
                                        arena)
                   ->base;
    return atl_pack(spec, arena);
}

static void start_task(struct compute_agent *compute, struct atl_request *request,
                       const struct compute_guest_kind *kind, const char *type, uint32_t vmid,
                       Atoll__Local__V1__Work work)
{
    if (!require_guest(compute, request, kind, vmid))
        return;
    ProtobufCBinaryData guest = pack_guest(compute, request, kind, vmid);
    work.guest = &guest;
    work.n_guest = 1;
    compute_task_reply(compute, request, type, atl_arena_format(atl_request_arena(request), "%" PRIu32, vmid),
                       &work.base);
}

static void start_mount_task(struct compute_agent *compute, struct atl_request *request,
                             const ProtobufCMessage *input, const char *type)
{
    Atoll__Local__V1__MountRequest in = *(const Atoll__Local__V1__MountRequest *)input;
    auto work = pb_local_work();
    work.mount = &in;
    start_task(compute, request, &compute_ct_kind, type, in.vmid, work);
}

static void rpc_mount(struct compute_agent *compute, struct atl_request *request,
                      const Atoll__Local__V1__MountRequest *in)
{
    start_mount_task(compute, request, &in->base, "vzmount");
}

static void rpc_unmount(struct compute_agent *compute, struct atl_request *request,
                        const Atoll__Local__V1__MountRequest *in)
{
    start_mount_task(compute, request, &in->base, "vzumount");
}

static void rpc_df(struct compute_agent *compute, struct atl_request *request,
                   const Atoll__Local__V1__DfRequest *in)
{
    start_task(compute, request, &compute_ct_kind, "vzdf", in->vmid, pb_local_work());
}

static void rpc_fsck(struct compute_agent *compute, struct atl_request *request,
                     const Atoll__Local__V1__FsckRequest *params)
{
    Atoll__Local__V1__FsckRequest in = *params;
    auto work = pb_local_work();
    work.fsck = &in;
    start_task(compute, request, &compute_ct_kind, "vzfsck", in.vmid, work);
}

static void rpc_fstrim(struct compute_agent *compute, struct atl_request *request,
                       const Atoll__Local__V1__FstrimRequest *params)
{
    Atoll__Local__V1__FstrimRequest in = *params;
    auto work = pb_local_work();
    work.fstrim = &in;
    start_task(compute, request, &compute_ct_kind, "vzfstrim", in.vmid, work);
}

static void rpc_showcmd(struct compute_agent *compute, struct atl_request *request,
                        const Atoll__Local__V1__ShowcmdRequest *params)
{
    Atoll__Local__V1__ShowcmdRequest in = *params;
    auto work = pb_local_work();
    work.showcmd = &in;
    start_task(compute, request, &compute_vm_kind, "qmshowcmd", in.vmid, work);
}

static void start_rescan(struct compute_agent *compute, struct atl_request *request,
                         const ProtobufCMessage *input, const struct compute_guest_kind *kind,
                         const struct compute_guest_info_table *infos)
{
    const char *type = kind == &compute_ct_kind ? "vzrescan" : "qmrescan";
    Atoll__Local__V1__RescanRequest in = *(const Atoll__Local__V1__RescanRequest *)input;
    auto work = pb_local_work();
    work.rescan = &in;
    if (in.has_vmid) {
        start_task(compute, request, kind, type, in.vmid, work);
        return;
    }
    work.n_guest = compute_guest_info_count(infos);
    work.guest = atl_arena_array(atl_request_arena(request), ProtobufCBinaryData, work.n_guest + 1);
    for (size_t i = 0; i < work.n_guest; i++)
        work.guest[i] = pack_guest(compute, request, kind, compute_guest_info_at(infos, i)->vmid);
    compute_task_reply(compute, request, type, "", &work.base);
}

static void rpc_rescan_ct(struct compute_agent *compute, struct atl_request *request,
                          const Atoll__Local__V1__RescanRequest *in)
{
    const struct compute_ct_module *module = compute_module_state(compute, &compute_ct_module);
    start_rescan(compute, request, &in->base, &compute_ct_kind, module->infos);
}

static void rpc_rescan_vm(struct compute_agent *compute, struct atl_request *request,
                          const Atoll__Local__V1__RescanRequest *in)
{
    const struct compute_vm_module *module = compute_module_state(compute, &compute_vm_module);
    start_rescan(compute, request, &in->base, &compute_vm_kind, module->infos);
}

/* --- module --- */

ATL_HANDLERS(local_v1_Lxc, struct compute_agent, .Cpusets = rpc_cpusets, .Exec = rpc_exec, .Push = rpc_push,
             .Pull = rpc_pull, .Mount = rpc_mount, .Unmount = rpc_unmount, .Df = rpc_df, .Fsck = rpc_fsck,
             .Fstrim = rpc_fstrim, .Rescan = rpc_rescan_ct);

ATL_HANDLERS(local_v1_Qemu, struct compute_agent, .Showcmd = rpc_showcmd, .Rescan = rpc_rescan_vm);

static enum atl_code module_open(struct compute_agent *compute, void **ret_self, struct atl_error *)
{
    ATL_SERVE(compute->bus, local_v1_Lxc, compute);
    ATL_SERVE(compute->bus, local_v1_Qemu, compute);
    *ret_self = compute;
    return ATL_OK;
}

static void module_close(void *self)
{
    (void)self; /* holds nothing */
}

static const struct atl_task_type task_types[] = {
    {"vzmount", compute_local_task_mount},
    {"vzumount", compute_local_task_unmount},
    {"vzdf", compute_local_task_df},
    {"vzfsck", compute_local_task_fsck},
    {"vzfstrim", compute_local_task_fstrim},
    {"vzrescan", compute_local_task_rescan_ct},
    {"qmrescan", compute_local_task_rescan_vm},
    {"qmshowcmd", compute_local_task_showcmd},
};

const struct compute_module compute_local_module = {
    .name = "local",
    .open = module_open,
    .close = module_close,
    .tasks = task_types,
    .task_count = ATL_COUNT(task_types),
};
