/* Opens the shared state and the modules of compute-agent, and starts tasks for them. */
#include "compute.h"
#include "core/guest/claims.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "atoll/bin/v1/record.atl.h"
#include "atoll/bus/v1/oneshot.atl.h"
#include "atoll/lxc/v1/helper.atl.h"
#include "atoll/node/v1/host.msg.h"
#include "atoll/qemu/v1/work.atl.h"
#include "atoll/start/v1/check.atl.h"
#include "backup/backup.h"
#include "backup/file_restore.h"
#include "bin/bin.h"
#include "check/module.h"
#include "core/ct/helper_spec.h"
#include "core/node/host_info.h"
#include "core/vm/config.h"
#include "guest/boot.h"
#include "guest/logs.h"
#include "guest/reach.h"
#include "guest/repairs.h"
#include "host/module.h"
#include "io/fs.h"
#include "io/log.h"
#include "io/random.h"
#include "launch/launch.h"
#include "local/module.h"
#include "migration/module.h"
#include "node/push.h"
#include "node/rpc_tasks.h"
#include "node/waits.h"
#include "pure/access/retired.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "pure/formats/stored_format.h"
#include "pure/guest/guest_owner.h"
#include "pure/guest/ties.h"
#include "pure/storage/replica_record.h"
#include "replica/replica.h"
#include "task/request.h"
#include "tree/cache_text.h"
#include "vm/volumes/rpc.h"
#include "workers.atl.h"

constexpr int WORKERS_DEFAULT = 4;

static const struct compute_module *const all_modules[] = {
    &compute_vm_module,           &compute_ha_module,        &compute_ct_module,
    &compute_disks_module,        &compute_move_module,      &compute_node_module,
    &compute_console_module,      &compute_schedule_module,  &compute_backup_module,
    &compute_vm_backup_module,    &compute_ct_backup_module, &compute_job_assist_module,
    &compute_file_restore_module, &compute_replica_module,   &compute_local_module,
    &compute_logs_module,         &compute_launch_module,    &compute_host_module,
    &compute_check_module,        &compute_bin_module,
};
static_assert(ATL_COUNT(all_modules) <= COMPUTE_MODULES_MAX, "room for all parts");

#define CLEANUP "-cleanup"

constexpr int TASK_TYPES_MAX = 192;

/* Tasks that stop a guest's writes or free space. They must start when the disk is full. */
static const char *const urgent_tasks[] = {
    "qmstop",     "qmshutdown",       "qmpause",   "qmconfig",  "qmdestroy",  "vzstop",
    "vzshutdown", "vzsuspend",        "vzdestroy", "hastop",    "hashutdown", "stopall",
    "suspendall", "qmconfig-cleanup", "binempty",  "binsettle", NULL};

/* Tasks that move data take long, and all types that no lane names count as such. */
constexpr int DATA_TASKS_MAX = 64;
static const char *const quick_tasks[] = {
    "qmstop",    "qmstopped", "qmreset",   "qmpause",          "qmresume", "qmconfig",  "vzstop",
    "vzsuspend", "vzresume",  "vzhotplug", "qmconfig-cleanup", "qmusb",    "qmefikeys", NULL};
static const char *const start_tasks[] = {"qmstart", "vzstart", NULL};
static const char *const check_tasks[] = {"qmcheck", "vzcheck", "startcheck", NULL};
static const char *const bin_task_types[] = {"binkeep", "binrestore", "binsettle", "binempty", NULL};
/* These wait for the guest's operating system. */
static const char *const shutdown_tasks[] = {"qmshutdown", "qmreboot", "vzshutdown", "vzreboot", NULL};
/* These wait for other tasks, so they must not hold the slots of those. */
static const char *const parent_tasks[] = {
    "startall",     "stopall",      "suspendall", "migrateall", "drain",      "bulk-start", "bulk-shutdown",
    "bulk-suspend", "bulk-migrate", "hastart",    "hastop",     "hashutdown", "hamigrate",  NULL};
static const struct atl_task_lane lanes[] = {{quick_tasks, 16},  {start_tasks, 16}, {shutdown_tasks, 64},
                                             {parent_tasks, 32}, {check_tasks, 8},  {bin_task_types, 16}};

/* The task that these start for each guest, or for the snapshot before a rollback, belongs to their user. */
static const char *const delegating_tasks[] = {
    "startall",     "stopall",      "suspendall", "migrateall", "bulk-start", "bulk-shutdown",
    "bulk-suspend", "bulk-migrate", "qmrollback", "vzrollback", NULL};

static const struct atl_message *const secret_specs[] = {
    &atl_msg_qemu_v1_Work,  &atl_msg_lxc_v1_TaskSpec, &atl_msg_bus_v1_OneshotCall,
    &atl_msg_start_v1_Work, &atl_msg_bin_v1_Work,     NULL};

void compute_attach_modules(void)
{
    for (size_t i = 0; i < ATL_COUNT(all_modules); i++)
        if (all_modules[i]->attach != NULL)
            all_modules[i]->attach();
}

const struct atl_task_type *compute_task_types(size_t *ret_count)
{
    static struct atl_task_type types[TASK_TYPES_MAX];
    static char names[TASK_TYPES_MAX][32];
    size_t count = 0;
    for (size_t i = 0; i < ATL_COUNT(all_modules); i++) {
        for (size_t k = 0; k < all_modules[i]->task_count; k++) {
            atl_assert(count < TASK_TYPES_MAX);
            types[count++] = all_modules[i]->tasks[k];
        }
    }
    for (size_t i = 0, plain = count; i < plain; i++) {
        atl_assert(count < TASK_TYPES_MAX);
        if (!atl_text_begins(types[i].type, "qm") && strcmp(types[i].type, "resize") != 0)
            continue;
        (void)snprintf(names[i], sizeof names[i], "%s" CLEANUP, types[i].type);
        types[count] = types[i];
        types[count++].type = names[i];
    }
    *ret_count = count;
    return types;
}

static const char *work_of(const struct atl_task_info *info, struct atl_arena *arena)
{
    const char *mark = strstr(info->parts.type, CLEANUP);
    return mark != NULL ? atl_arena_strndup(arena, info->parts.type, (size_t)(mark - info->parts.type))
                        : info->parts.type;
}

bool compute_task_is_of(const struct atl_task_info *info, const char *types)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    return compute_list_has(types, work_of(info, &arena));
}

const char *compute_task_cleanup_type(const struct atl_task_info *info, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s" CLEANUP, work_of(info, arena));
}

bool compute_task_is_cleanup(const struct atl_task_info *info)
{
    return atl_text_ends(info->parts.type, CLEANUP);
}

bool compute_task_only_waits(const char *type)
{
    return ATL_TEXTS_HAVE(parent_tasks, ATL_COUNT(parent_tasks) - 1, type);
}

static void on_task_changed(const struct atl_task_info *info, void *user)
{
    struct compute_agent *compute = user;
    compute_push_soon(compute->push);
    if (info->state == ATL_TASK_STOPPED)
        compute_repairs_task_ended(compute, info);
    for (size_t i = 0; i < compute->module_count; i++)
        if (compute->modules[i]->task_changed != NULL)
            compute->modules[i]->task_changed(compute->module_states[i], info);
}

static const char *task_program(const char *type, void *user)
{
    struct compute_agent *compute = user;
    const char *program = NULL;
    for (size_t i = 0; i < compute->module_count && program == NULL; i++)
        if (compute->modules[i]->program != NULL)
            program = compute->modules[i]->program(type, compute->module_states[i]);
    return program;
}

static enum atl_code open_tree(struct compute_agent *compute, struct atl_error *err)
{
    char own[160];
    if ((size_t)snprintf(own, sizeof own, "nodes/%s/", compute->options.node) >= sizeof own)
        return atl_fail(err, ATL_E_INVALID, "node", "the name of the node is too long");
    const char *const prefixes[] = {ATL_AUTHORIZER_PREFIXES,
                                    "storage.cfg",
                                    "datacenter.cfg",
                                    "ha/resources.cfg",
                                    "firewall/",
                                    ATL_STORED_FORMAT_FILE,
                                    "mapping/",
                                    "virtual-guest/",
                                    "sdn/vnets.cfg",
                                    "sdn/firewall/",
                                    COMPUTE_RUNNING_SUBNETS,
                                    COMPUTE_RESERVATIONS,
                                    COMPUTE_POOL_LIMITS,
                                    ATL_TIES_VNETS,
                                    ATL_TIES_ZONES,
                                    ATL_REPLICA_RECORDS,
                                    ATL_RETIRED_FOLDER,
                                    ATL_BIN_FOLDER,
                                    ATL_GUEST_OWNER_PREFIXES,
                                    own,
                                    NULL};
    compute->tree_cache = atl_tree_cache_open(compute->bus, prefixes);
    compute->all_guests = atl_tree_cache_open(compute->bus, (const char *const[]){"nodes/", NULL});
    compute->authorizer = atl_authorizer_new(compute->bus, compute->tree_cache);
    ATL_FREE_AT_EXIT char *dir = atl_format("%s/compute-agent", compute->options.state_dir);
    compute->cluster =
        atl_cluster_open(&(const struct atl_cluster_options){.bus = compute->bus,
                                                             .tree_cache = compute->tree_cache,
                                                             .directory = compute->program->directory,
                                                             .dir = dir});
    return ATL_OK;
}

static enum atl_code open_modules(struct compute_agent *compute, struct atl_error *err)
{
    for (size_t i = 0; i < ATL_COUNT(all_modules); i++) {
        void *self = NULL;
        ATL_TRY(all_modules[i]->open(compute, &self, err));
        compute->modules[compute->module_count] = all_modules[i];
        compute->module_states[compute->module_count] = self;
        compute->module_count++;
    }
    return ATL_OK;
}

enum atl_code compute_open(struct atl_program *program, const struct compute_options *options,
                           struct compute_agent **ret_compute, struct atl_error *err)
{
    struct compute_agent *compute = atl_new0(struct compute_agent);
    *ret_compute = compute;
    compute->options = *options;
    compute->options.node = program->node;
    compute->options.run_dir = program->run_dir;
    compute->options.state_dir = program->state_dir;
    compute->program = program;
    compute->loop = program->loop;
    compute->bus = program->bus;
    ATL_TRY(open_tree(compute, err));
    compute->reader = atl_task_reader_new(program->state_dir);
    compute->push = compute_push_open(compute);
    compute->repairs = compute_repairs_open(compute);
    ATL_TRY(open_modules(compute, err));
    /* Opened last, because it notifies the modules of tasks that ended while the agent was down. */
    const struct atl_tasks_options tasks = {.loop = compute->loop,
                                            .service = "compute-agent",
                                            .node = compute->options.node,
                                            .run_dir = compute->options.run_dir,
                                            .state_dir = compute->options.state_dir,
                                            .running_max = DATA_TASKS_MAX,
                                            .lanes = lanes,
                                            .lane_count = ATL_COUNT(lanes),
                                            .on_change = on_task_changed,
                                            .program = task_program,
                                            .workers = atl_workers_of_compute_agent,
                                            .urgent_types = urgent_tasks,
                                            .is_session = compute_task_is_console,
                                            .shares_lanes = true,
                                            .delegating_types = delegating_tasks,
                                            .secret_specs = secret_specs,
                                            .has_standby = compute_driver_find(compute->options.driver) ==
                                                           &compute_libvirt_driver,
                                            .user = compute};
    ATL_TRY(atl_tasks_open(&tasks, &compute->tasks, err));
    compute_task_rpc_serve(compute);
    compute->boot = compute_boot_open(compute);
    return ATL_OK;
}

void compute_close(struct compute_agent **compute_pointer)
{
    struct compute_agent *compute = *compute_pointer;
    if (compute == NULL)
        return;
    compute_boot_close(&compute->boot);
    atl_tasks_close(&compute->tasks);
    while (compute->module_count > 0) {
        compute->module_count--;
        if (compute->modules[compute->module_count]->close != NULL)
            compute->modules[compute->module_count]->close(compute->module_states[compute->module_count]);
    }
    compute_repairs_close(&compute->repairs);
    compute_task_waits_free(compute->waits);
    compute_push_close(&compute->push);
    atl_task_reader_free(compute->reader);
    atl_authorizer_free(&compute->authorizer);
    atl_cluster_close(&compute->cluster);
    atl_tree_cache_close(&compute->all_guests);
    atl_tree_cache_close(&compute->tree_cache);
    free(compute);
    *compute_pointer = NULL;
}

void *compute_module_state(const struct compute_agent *compute, const struct compute_module *module)
{
    size_t i = 0;
    while (i < compute->module_count && compute->modules[i] != module)
        i++;
    atl_assert(i < compute->module_count);
    return compute->module_states[i];
}

/* --- tasks --- */

static bool has_task_type(const struct compute_module *module, const char *type)
{
    return ATL_FIND(module->tasks, module->task_count, type, type) != NULL;
}

bool compute_task_is_console(const char *type)
{
    return has_task_type(&compute_console_module, type);
}

bool compute_task_is_own(const char *type)
{
    for (size_t i = 0; i < ATL_COUNT(all_modules); i++)
        if (has_task_type(all_modules[i], type))
            return true;
    return strstr(type, CLEANUP) != NULL;
}

enum atl_code compute_task_begin(struct compute_agent *compute, struct atl_request *request, const char *type,
                                 const char *id, const ProtobufCMessage *spec, char ret_upid[ATL_UPID_MAX],
                                 struct atl_error *err)
{
    return atl_task_start_for(compute->tasks, request,
                              (struct atl_task_start){.type = type, .id = id, .spec = spec}, ret_upid, err);
}

void compute_task_reply(struct compute_agent *compute, struct atl_request *request, const char *type,
                        const char *id, const ProtobufCMessage *spec)
{
    atl_task_reply(compute->tasks, request, (struct atl_task_start){.type = type, .id = id, .spec = spec});
}

enum atl_code compute_task_begin_internal(struct compute_agent *compute, const char *type, const char *id,
                                          const ProtobufCMessage *spec, char ret_upid[ATL_UPID_MAX],
                                          struct atl_error *err)
{
    uint8_t request_id[ATL_REQUEST_ID_SIZE];
    char upid[ATL_UPID_MAX];
    if (!atl_random_bytes(request_id, sizeof request_id))
        return atl_fail(err, ATL_E_IO, NULL, "the kernel gave no random bytes");
    const struct atl_task_start start = {
        .type = type, .id = id, .user = "root@pam", .spec = spec, .request_id = request_id};
    ATL_TRY(atl_task_start(compute->tasks, &start, ret_upid ?: upid, err));
    /* a sweep starts a task for each guest in one callback */
    atl_loop_note_progress(compute->loop);
    return ATL_OK;
}

const char *compute_datacenter_text(const struct compute_agent *compute)
{
    return atl_tree_cache_plain(atl_tree_cache_get(compute->tree_cache, "datacenter.cfg"));
}

const char *compute_datacenter(const struct compute_agent *compute, const char *name, struct atl_arena *arena)
{
    const char *text = compute_datacenter_text(compute);
    return text != NULL ? compute_ct_option(text, name, arena) : NULL;
}

uint32_t compute_max_workers(const struct compute_agent *compute)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const unsigned long workers = strtoul(compute_datacenter(compute, "max_workers", &arena) ?: "", NULL, 10);
    if (workers == 0)
        return WORKERS_DEFAULT;
    return workers < COMPUTE_WORKERS_MAX ? (uint32_t)workers : COMPUTE_WORKERS_MAX;
}

bool compute_task_succeeded(const struct atl_task_info *info)
{
    return atl_outcome_is_success(info->outcome);
}

void compute_task_pass_warnings(const struct compute_agent *compute, const char *upid,
                                struct atl_request *request)
{
    constexpr int LINES_MAX = 1000;
    struct atl_task_log_part log = {.limit = LINES_MAX};
    if (atl_task_read_log(compute->reader, upid, atl_request_arena(request), &log, NULL) != ATL_OK)
        return; /* the exit status still tells the result */
    const char *text = NULL;
    for (size_t i = 0; i < log.count; i++)
        if (atl_log_line_read(log.lines[i], &text) == ATL_LINE_WARNING)
            atl_request_warn(request, "%s", text);
}

/* The list orders tasks by their second. Within one second, the start of the worker decides. */
bool compute_task_is_newer(const struct atl_task_info *task, const struct atl_task_info *other)
{
    if (task->parts.start != other->parts.start)
        return task->parts.start > other->parts.start;
    return other->state == ATL_TASK_STOPPED &&
           (task->state != ATL_TASK_STOPPED || task->pstart > other->pstart);
}

uint32_t compute_task_guest(const struct atl_task_info *info)
{
    return atl_upid_guest(&info->parts);
}

const char *compute_task_handover_id(uint32_t vmid, const char *disk, uint32_t target_vmid,
                                     const char *target_disk, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%" PRIu32 "-%s>%" PRIu32 "-%s", vmid, disk, target_vmid,
                            target_disk ?: disk);
}

bool compute_task_newest(const struct compute_agent *compute, const char *type, uint32_t vmid,
                         struct atl_task_info *ret_info)
{
    constexpr int SAME_SECOND_MAX = 32;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    char id[16];
    struct atl_task_info *infos = NULL;
    size_t count = 0;
    size_t total = 0;
    (void)snprintf(id, sizeof id, "%" PRIu32, vmid);
    const struct atl_upid_filter filter = {.type = type, .id = id, .limit = SAME_SECOND_MAX};
    atl_task_list(compute->reader, &filter, &arena, &infos, &count, &total);
    for (size_t i = 0; i < count; i++)
        if (i == 0 || compute_task_is_newer(&infos[i], ret_info))
            *ret_info = infos[i];
    return count > 0;
}

const ProtobufCMessage *compute_task_spec(const struct compute_agent *compute, const char *upid,
                                          const struct atl_message *type, struct atl_arena *arena)
{
    constexpr int SPEC_MAX = 1 << 20;
    ATL_FREE_AT_EXIT char *path =
        atl_format("%s/tasks/compute-agent/%s/spec", compute->options.state_dir, upid);
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    if (atl_fs_read(path, SPEC_MAX, NULL, &bytes, NULL) != ATL_OK || bytes.length == 0)
        return NULL;
    return atl_unpack(type, (const uint8_t *)bytes.data, bytes.length, arena);
}

const Atoll__Node__V1__NodeConfig *compute_node_config(const struct compute_agent *compute,
                                                       struct atl_arena *arena)
{
    const struct atl_file *file = atl_tree_cache_get(
        compute->tree_cache, atl_arena_format(arena, "nodes/%s/config", compute->options.node));
    struct atl_section *sections = NULL;
    size_t count = 0;
    if (file == NULL || atl_guest_decode(&atl_msg_node_v1_NodeConfig, file->bytes, file->size, arena,
                                         &sections, &count, NULL) != ATL_OK)
        return pb_node_node_config_new(arena);
    return (const void *)sections[0].message;
}

uint64_t compute_available_memory(const char *meminfo, struct atl_arena *arena)
{
    return compute_node_available_memory(meminfo,
                                         compute_read_optional_file("/proc/spl/kstat/zfs/arcstats", arena));
}

int64_t compute_boot_clock_to_wall_s(int64_t boot_clock_s)
{
    static int64_t booted_s;
    struct timespec wall = {0};
    (void)clock_gettime(CLOCK_REALTIME, &wall); /* cannot fail with this clock */
    const int64_t measured_s = (wall.tv_sec * ATL_SECOND + wall.tv_nsec - atl_clock_boot()) / ATL_SECOND;
    if (llabs(measured_s - booted_s) > 1) /* the two clocks are not read at the same moment */
        booted_s = measured_s;
    return booted_s + boot_clock_s;
}

char *compute_read_optional_file(const char *path, struct atl_arena *arena)
{
    constexpr int MAX_BYTES = 32 << 20; /* /proc/cpuinfo has about 2 KiB for each CPU */
    ATL_BUF_AT_EXIT struct atl_buf content = {0};
    struct atl_error error = {0};
    enum atl_code code = atl_fs_read(path, MAX_BYTES, NULL, &content, &error);
    /* /proc/pressure answers EOPNOTSUPP if the kernel has PSI switched off. */
    if (code != ATL_OK && code != ATL_E_ABSENT && errno != EOPNOTSUPP)
        atl_log(ATL_WARNING, "host-file-unreadable", "%s", error.text);
    return atl_arena_strdup(arena, code == ATL_OK ? content.data : "");
}
