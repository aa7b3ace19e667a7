/* Sets the balloons of the running VMs, and runs KSM while memory is short. core/vm/balloon.c decides. */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "core/node/host_info.h"
#include "core/vm/balloon.h"
#include "guest/guest.h"
#include "io/fs.h"
#include "io/log.h"
#include "vm/vm.h"

constexpr atl_ns PERIOD = 5 * ATL_SECOND;
#define KSM "/sys/kernel/mm/ksm/"

/* Other requests need the hypervisor's queue too. */
constexpr int TARGET_DEFAULT_PERCENT = 80;
constexpr int JOBS_MAX = 64;

struct compute_vm_memory {
    struct compute_vm_module *qemu;
    struct atl_timer *timer;
    size_t job_count;
    bool has_ksm_failed;
};

/* --- balloons --- */

struct balloon_job {
    struct compute_job job; /* must be first: callbacks cast the job */
    struct compute_vm_memory *memory;
    uint64_t size_bytes;
};

static void set_balloon(struct compute_job *job, const struct compute_driver *driver, void *handle)
{
    job->code = driver->set_balloon(handle, job->guest, ((struct balloon_job *)job)->size_bytes, &job->error);
}

static void free_job(struct compute_job *job)
{
    free(job);
}

/* The next round repeats a request that has failed. */
static void on_balloon_set(struct compute_job *job)
{
    struct compute_vm_memory *memory = ((struct balloon_job *)job)->memory;
    struct compute_vm_guest *vm = compute_vm_guest_edit(memory->qemu, job->guest);
    if (vm != NULL)
        vm->kept.has_balloon_job = false;
    if (job->code != ATL_OK && job->code != ATL_E_ABSENT)
        atl_log(ATL_DEBUG, "balloon-not-set", "VM %" PRIu32 ": %s", job->guest, job->error.text);
    memory->job_count--;
    free(job);
}

static void request_size(struct compute_vm_memory *memory, const struct compute_balloon *balloon)
{
    struct compute_vm_guest *vm = compute_vm_guest_edit(memory->qemu, balloon->vmid);
    if (vm == NULL || memory->job_count == JOBS_MAX ||
        compute_guest_has_active_task(memory->qemu->compute, balloon->vmid))
        return;

    struct balloon_job *job = atl_new0(struct balloon_job);
    *job = (struct balloon_job){
        .job = {.run = set_balloon, .done = on_balloon_set, .drop = free_job, .guest = balloon->vmid},
        .memory = memory,
        .size_bytes = balloon->wanted};
    if (compute_hypervisor_call(memory->qemu->hypervisor, &job->job, NULL) != ATL_OK) {
        free(job);
        return;
    }
    vm->kept.has_balloon_job = true;
    vm->kept.was_ballooned = true;
    memory->job_count++;
}

/* Returns false for a VM that the node leaves alone. One that has lost its minimum gets all its memory back.
 */
static bool describe_balloon(const struct compute_vm_module *qemu, struct compute_vm_guest *vm,
                             struct compute_balloon *ret_balloon)
{
    const struct compute_sample *sample = &vm->sample;
    const struct compute_guest_info *info = compute_guest_info_find(qemu->infos, sample->vmid);
    if (info == NULL || info->lock != NULL || sample->state != COMPUTE_RUNNING || sample->unresponsive ||
        vm->kept.has_balloon_job || !compute_sample_has_balloon_driver(sample))
        return false;

    const bool has_minimum = info->minmem > 0;
    vm->kept.was_ballooned = (has_minimum || vm->kept.was_ballooned) && sample->balloon < sample->maxmem;
    *ret_balloon = (struct compute_balloon){
        .vmid = sample->vmid,
        .shares = info->shares,
        .least = has_minimum && info->minmem < sample->maxmem ? info->minmem : sample->maxmem,
        .most = sample->maxmem,
        .now = sample->balloon,
        .spare = sample->free_mem};
    return has_minimum || vm->kept.was_ballooned;
}

static void adjust_balloons(struct compute_vm_memory *memory, const struct compute_node_memory *node,
                            struct atl_arena *arena)
{
    struct compute_vm_module *qemu = memory->qemu;
    struct compute_balloon *balloons = atl_arena_array(arena, struct compute_balloon, qemu->vm_count + 1);
    size_t count = 0;
    for (size_t i = 0; i < qemu->vm_count; i++)
        count += describe_balloon(qemu, &qemu->vms[i], &balloons[count]);

    compute_balloons_plan(node, balloons, count);
    for (size_t i = 0; i < count; i++)
        if (balloons[i].wanted != balloons[i].now)
            request_size(memory, &balloons[i]);
}

/* --- KSM --- */

static uint32_t read_ksm(const char *path)
{
    char text[24];
    (void)atl_fs_read_text(path, text, sizeof text, NULL, NULL);
    return (uint32_t)strtoul(text, NULL, 10);
}

static enum atl_code write_ksm(const char *path, uint32_t value, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *text = atl_format("%" PRIu32 "\n", value);
    return atl_fs_write(path, text, strlen(text), &(const struct atl_fs_write_options){.open_flags = O_TRUNC},
                        err);
}

/* The note says that Atoll has started KSM. */
static enum atl_code switch_ksm(const char *note, bool runs, struct atl_error *err)
{
    if (runs)
        ATL_TRY(atl_fs_write(note, "", 0, &(const struct atl_fs_write_options){.open_flags = O_CREAT}, err));
    const enum atl_code code = write_ksm(KSM "run", runs, err);
    if (runs != (code == ATL_OK))
        (void)unlink(note);
    if (code != ATL_OK)
        return code;
    atl_log(ATL_NOTICE, runs ? "ksm-started" : "ksm-stopped",
            "the kernel %s looking for identical memory pages", runs ? "has started" : "has stopped");
    return ATL_OK;
}

/* KSM that ksmtuned or an administrator has started stays as it is. */
static void adjust_ksm(struct compute_vm_memory *memory, const struct compute_node_memory *node,
                       bool is_wanted, struct atl_arena *arena)
{
    struct atl_error error = {0};
    const char *note =
        atl_arena_format(arena, "%s/compute-agent/ksm", memory->qemu->compute->options.run_dir);
    const bool is_own = access(note, F_OK) == 0;
    if (!is_wanted && !is_own)
        return;
    const bool runs = read_ksm(KSM "run") == 1;
    if (runs && !is_own)
        return;

    const uint32_t before = runs ? read_ksm(KSM "pages_to_scan") : 0;
    const uint32_t pages = is_wanted ? compute_ksm_pages(node, before) : 0;
    if (pages > 0 && pages != before) /* the kernel refuses it while its own advisor sets the pace */
        (void)write_ksm(KSM "pages_to_scan", pages, NULL);
    if (pages > 0 ? runs : !is_own)
        return;
    const bool has_failed = switch_ksm(note, pages > 0, &error) != ATL_OK;
    if (has_failed && !memory->has_ksm_failed)
        atl_log(ATL_WARNING, "ksm-failed", "cannot control KSM: %s", error.text);
    memory->has_ksm_failed = has_failed;
}

/* --- the rounds --- */

static void on_tick(void *user)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_vm_memory *memory = user;
    const struct compute_vm_module *qemu = memory->qemu;
    if (!qemu->up || !qemu->known || !atl_tree_cache_ready(qemu->compute->tree_cache))
        return;

    const Atoll__Node__V1__NodeConfig *config = compute_node_config(qemu->compute, &arena);
    const char *meminfo = compute_read_optional_file("/proc/meminfo", &arena);
    const bool has_target =
        config->has_ballooning_target && config->ballooning_target >= 0 && config->ballooning_target <= 100;
    const struct compute_node_memory node = {
        .total = compute_node_parse_meminfo(meminfo, "MemTotal"),
        .available = compute_available_memory(meminfo, &arena),
        .target_percent = has_target ? (uint32_t)config->ballooning_target : TARGET_DEFAULT_PERCENT};
    adjust_balloons(memory, &node, &arena);
    adjust_ksm(memory, &node, qemu->vm_count > 0 && (!config->has_ksm || config->ksm), &arena);
}

struct compute_vm_memory *compute_vm_memory_open(struct compute_vm_module *qemu)
{
    if (qemu->driver->set_balloon == NULL)
        return NULL;
    struct compute_vm_memory *memory = atl_new0(struct compute_vm_memory);
    memory->qemu = qemu;
    memory->timer = atl_loop_timer(qemu->compute->loop, PERIOD, PERIOD, on_tick, memory);
    return memory;
}

void compute_vm_memory_close(struct compute_vm_memory **memory)
{
    if (*memory == NULL)
        return;
    atl_timer_free((*memory)->timer);
    free(ATL_STEAL(*memory));
}
