/* Starts the task of StartChecks.Check, and answers with its findings. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "atoll/node/v1/arrival.atl.h"
#include "atoll/start/v1/check.msg.h"
#include "bus/handlers.h"
#include "check/module.h"
#include "ct/ct.h"
#include "io/fs.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "pure/codec/pack.h"
#include "vm/vm.h"

constexpr int GUESTS_MAX = 32;
constexpr int REPLY_BYTES_MAX = 8 << 20;

/* Lives in the arena of its request. The queue of tasks bounds their number. */
struct waiting_check {
    struct waiting_check *next;
    struct atl_request *request;
    char upid[ATL_UPID_MAX];
};

struct check_module {
    struct compute_agent *compute;
    struct waiting_check *waiting;
};

static const ProtobufCMessage *build_spec(const struct compute_agent *compute,
                                          const Atoll__Start__V1__GuestFile *file, struct atl_arena *arena)
{
    if (file->is_vm)
        return &compute_vm_task_spec_new(compute_module_state(compute, &compute_vm_module), NULL, file->vmid,
                                         arena)
                    ->base;
    return &compute_ct_task_spec_new(compute_module_state(compute, &compute_ct_module), file->vmid, arena)
                ->base;
}

static enum atl_code rpc_check(struct check_module *module, struct atl_request *request,
                               const Atoll__Start__V1__CheckRequest *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    struct waiting_check *waiting = atl_arena_new(arena, struct waiting_check);
    auto work = pb_start_work();
    if (in->n_guest > GUESTS_MAX)
        return atl_fail(err, ATL_E_LIMIT, "guest", "a check takes at most %d guests", GUESTS_MAX);
    work.guest = in->guest;
    work.n_guest = work.n_spec = in->n_guest;
    work.spec = atl_arena_array(arena, ProtobufCBinaryData, in->n_guest + 1);
    for (size_t i = 0; i < in->n_guest; i++)
        work.spec[i] = atl_pack(build_spec(module->compute, in->guest[i], arena), arena);
    ATL_TRY(compute_task_begin_internal(module->compute, "startcheck", "", &work.base, waiting->upid, err));
    waiting->request = request;
    waiting->next = module->waiting;
    module->waiting = waiting;
    return ATL_OK;
}

static enum atl_code rpc_check_settings(struct check_module *module, struct atl_request *request,
                                        const Atoll__Start__V1__SettingsRequest *in, struct atl_error *err)
{
    struct atl_arena *arena = atl_request_arena(request);
    const struct atl_list assumed = atl_list_from_text(in->assumed, arena);
    auto file = pb_start_guest_file();
    auto check = pb_start_check_request();
    file.vmid = in->vmid;
    file.is_vm = strcmp(in->type, "qemu") == 0;
    file.text = in->settings;
    pb_start_guest_file_set_assumed(&file, assumed.items, assumed.count);
    pb_start_check_request_add_guest(&check, arena, NULL, &file);
    return rpc_check(module, request, &check, err);
}

static const ProtobufCMessage *sort_findings(const Atoll__Start__V1__CheckReply *reply,
                                             struct atl_arena *arena)
{
    auto verdict = pb_start_verdict_new(arena);
    for (size_t i = 0; i < reply->n_finding; i++)
        (reply->finding[i]->is_fault ? pb_start_verdict_add_faults : pb_start_verdict_add_warnings)(
            verdict, arena, NULL, reply->finding[i]->text);
    return &verdict->base;
}

static void answer_check(struct atl_request *request, const struct atl_task_info *info, const char *path)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    struct atl_error error = {0};
    const ProtobufCMessage *reply = NULL;
    (void)atl_fail(&error, ATL_E_STATE, NULL, "%s",
                   compute_task_succeeded(info) ? "the findings are damaged" : info->exit);
    if (compute_task_succeeded(info) && atl_fs_read(path, REPLY_BYTES_MAX, NULL, &bytes, &error) == ATL_OK)
        reply =
            atl_unpack(&atl_msg_start_v1_CheckReply, bytes.data, bytes.length, atl_request_arena(request));
    if (reply != NULL && atl_request_rpc(request)->output == &atl_msg_start_v1_Verdict)
        reply = sort_findings((const void *)reply, atl_request_arena(request));
    if (reply != NULL)
        (void)atl_request_reply(request, reply);
    else
        atl_request_fail(request, &error, NULL);
}

static void task_changed(void *self, const struct atl_task_info *info)
{
    struct check_module *module = self;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    if (info->state != ATL_TASK_STOPPED || strcmp(info->parts.type, "startcheck") != 0)
        return;
    const char *path = compute_check_reply_path(module->compute->options.run_dir, &info->parts, &arena);
    struct waiting_check **link = &module->waiting;
    while (*link != NULL && strcmp((*link)->upid, info->upid) != 0)
        link = &(*link)->next;
    if (*link != NULL) {
        struct atl_request *request = (*link)->request;
        *link = (*link)->next;
        answer_check(request, info, path);
    }
    (void)unlink(path); /* a failed task has not written it */
}

ATL_HANDLERS(start_v1_StartChecks, struct check_module, .Check_try = rpc_check);
ATL_HANDLERS(node_v1_Arrivals, struct check_module, .CheckSettings_try = rpc_check_settings);

static enum atl_code module_open(struct compute_agent *compute, void **ret_self, struct atl_error *)
{
    struct check_module *module = atl_new0(struct check_module);
    module->compute = compute;
    ATL_SERVE(compute->bus, start_v1_StartChecks, module);
    ATL_SERVE(compute->bus, node_v1_Arrivals, module);
    *ret_self = module;
    return ATL_OK;
}

static const struct atl_task_type task_types[] = {{"startcheck", compute_check_task}};

const struct compute_module compute_check_module = {
    .name = "check",
    .open = module_open,
    .close = free, /* the bus frees the waiting requests */
    .tasks = task_types,
    .task_count = ATL_COUNT(task_types),
    .task_changed = task_changed,
};
