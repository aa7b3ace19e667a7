/* Takes and deletes the scheduled snapshots of this node's guests, through the methods that users call. */
#include <stdlib.h>
#include <string.h>

#include "atoll/lxc/v1/lxc.atl.h"
#include "atoll/lxc/v1/volumes.atl.h"
#include "atoll/qemu/v1/qemu.atl.h"
#include "atoll/qemu/v1/volumes.atl.h"
#include "core/guest/schedule.h"
#include "guest/guest.h"
#include "io/log.h"
#include "io/scheduler.h"
#include "pure/codec/guest_file.h"

constexpr int PERIOD_S = 5;
constexpr int STEPS_PER_PERIOD = 2;

/* The agent tries a step once an hour, and parses a file again only after a change. */
struct visit {
    uint32_t vmid;
    struct atl_revision revision;
    char step[48];
};

struct scheduler {
    struct compute_agent *compute;
    struct atl_scheduler *passes;
    int64_t hour;
    struct atl_arena arena; /* holds the visits of this hour */
    struct visit *visits;
    size_t count;
    size_t capacity;
};

struct walk {
    struct scheduler *scheduler;
    const struct compute_guest_kind *kind;
    const struct atl_message *table;
    const struct atl_rpc *take;
    const struct atl_rpc *remove;
    int64_t now;
    unsigned int steps;
};

static struct visit *find_visit(struct scheduler *scheduler, uint32_t vmid)
{
    for (size_t i = 0; i < scheduler->count; i++) {
        if (scheduler->visits[i].vmid == vmid)
            return &scheduler->visits[i];
    }
    scheduler->visits = atl_arena_grow(&scheduler->arena, scheduler->visits, scheduler->count,
                                       &scheduler->capacity, sizeof *scheduler->visits);
    scheduler->visits[scheduler->count] = (struct visit){.vmid = vmid};
    return &scheduler->visits[scheduler->count++];
}

static void on_started(const struct atl_reply *reply, void *)
{
    if (reply->code != ATL_OK)
        atl_log(ATL_WARNING, "task-failed", "cannot start a scheduled snapshot task: %s", reply->error.text);
}

static void start_step(const struct walk *walk, uint32_t vmid, struct compute_schedule_step step,
                       struct atl_arena *arena)
{
    const struct compute_agent *compute = walk->scheduler->compute;
    const struct atl_rpc *rpc = step.deletes ? walk->remove : walk->take;
    const struct atl_param params[] = {{"node", compute->options.node},
                                       {"vmid", atl_arena_format(arena, "%" PRIu32, vmid)},
                                       {"snapname", step.name}};
    struct atl_errors errors = {0};
    ProtobufCMessage *input = NULL;
    if (atl_params_decode(rpc->input, params, ATL_COUNT(params), arena, &input, &errors) == ATL_OK)
        (void)atl_bus_call(compute->bus, rpc, input, &(const struct atl_call_options){0}, on_started, NULL);
}

static void visit_guest(const char *path, const struct atl_file *file, void *user)
{
    static const char key[] = "snapshot-schedule";
    struct walk *walk = user;
    uint32_t vmid = compute_guest_vmid_from_path(path);
    if (vmid == 0 || walk->steps >= STEPS_PER_PERIOD || file->size == 0 ||
        (!atl_guest_file_may_name(file->bytes, file->size, key) &&
         !atl_guest_file_may_name(file->bytes, file->size, COMPUTE_SCHEDULE_UNDO)))
        return;
    struct visit *visit = find_visit(walk->scheduler, vmid);
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_section *sections = NULL;
    size_t count = 0;
    if (atl_revision_equal(visit->revision, file->revision) ||
        compute_guest_has_active_task(walk->scheduler->compute, vmid) ||
        atl_guest_decode(walk->table, file->bytes, file->size, &arena, &sections, &count, NULL) != ATL_OK)
        return;
    visit->revision = file->revision;
    const struct compute_snapshots snapshots = {walk->table, &sections, &count, &arena};
    const struct compute_schedule_step step = compute_schedule_next(&snapshots, walk->now);
    if (step.name == NULL || compute_snapshots_get(&snapshots, sections, "lock") != NULL ||
        strcmp(step.name, visit->step) == 0)
        return;
    (void)atl_copy(visit->step, sizeof visit->step, step.name);
    walk->steps++;
    start_step(walk, vmid, step, &arena);
}

static int64_t visit_guests(int64_t now, void *user)
{
    struct scheduler *scheduler = user;
    struct walk walks[] = {
        {scheduler, &compute_vm_kind, &atl_msg_qemu_v1_File, &atl_rpc_qemu_v1_Snapshots_Snapshot,
         &atl_rpc_qemu_v1_Snapshots_DeleteSnapshot, now, 0},
        {scheduler, &compute_ct_kind, &atl_msg_lxc_v1_File, &atl_rpc_lxc_v1_LxcVolumes_CreateSnapshot,
         &atl_rpc_lxc_v1_LxcVolumes_DeleteSnapshot, now, 0},
    };
    if (now < 0 || !atl_tree_cache_ready(scheduler->compute->tree_cache))
        return 0;
    if (now / 3600 != scheduler->hour) {
        atl_arena_done(&scheduler->arena);
        *scheduler = (struct scheduler){
            .compute = scheduler->compute, .passes = scheduler->passes, .hour = now / 3600};
    }
    for (size_t i = 0; i < ATL_COUNT(walks); i++) {
        char prefix[COMPUTE_GUEST_PATH_MAX];
        compute_guest_folder(walks[i].kind, scheduler->compute->options.node, prefix);
        atl_tree_cache_each(scheduler->compute->tree_cache, prefix, visit_guest, &walks[i]);
    }
    return 0;
}

static enum atl_code module_open(struct compute_agent *compute, void **ret_self, struct atl_error *)
{
    struct scheduler *scheduler = atl_new0(struct scheduler);
    scheduler->compute = compute;
    scheduler->passes = atl_scheduler_new(compute->loop, PERIOD_S, visit_guests, scheduler);
    *ret_self = scheduler;
    return ATL_OK;
}

static void module_close(void *self)
{
    struct scheduler *scheduler = self;
    if (scheduler == NULL)
        return;
    atl_scheduler_free(&scheduler->passes);
    atl_arena_done(&scheduler->arena);
    free(scheduler);
}

const struct compute_module compute_schedule_module = {
    .name = "schedule", .open = module_open, .close = module_close};
