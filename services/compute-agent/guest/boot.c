/*
 * Starts the guests with `onboot` once after the host has booted. Each round starts those whose storages are
 * active, in their order, because Ceph or a file server may need longer than this node.
 * Only a few start at once: LVM activates one volume after the other, so the last calls would miss their
 * deadline.
 *
 * The file `boot-id` has the id of the boot, and then a line with each guest whose task does not exist yet. A
 * restarted agent starts only those, because a user may have stopped the others.
 */
#include "guest/boot.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "atoll/node/v1/host.atl.h"
#include "atoll/storage/v1/storage.atl.h"
#include "atoll/storage/v1/storage.msg.h"
#include "atoll/store/v1/store.msg.h"
#include "core/guest/startup.h"
#include "guest/guest.h"
#include "guest/ha.h"
#include "io/fs.h"
#include "io/log.h"
#include "pure/codec/codec.h"
#include "tree/cache_text.h"

constexpr int GUESTS_MAX = 4096;
constexpr int BOOT_ID_MAX = 64;
constexpr int DELAY_MAX_S = 300;
constexpr int PROGRESS_BYTES_MAX = BOOT_ID_MAX + GUESTS_MAX * sizeof "999999999";
constexpr atl_ns STORAGE_TIMEOUT = 15 * ATL_MINUTE;
constexpr atl_ns STORAGE_PERIOD = 3 * ATL_SECOND;
constexpr atl_ns START_TIMEOUT = ATL_MINUTE; /* a start that hangs holds its place so long */
constexpr atl_ns START_PERIOD = 100 * ATL_MS;

struct boot_start {
    size_t module;
    uint32_t vmid;
    bool is_waiting;
};

struct active_start {
    struct boot_start guest;
    atl_ns deadline;
};

struct compute_boot {
    struct compute_agent *compute;
    struct atl_timer *timer;
    struct atl_call *call;
    bool has_quorum;
    bool wait_logged;
    bool is_resumed;             /* an earlier agent began these starts */
    struct atl_revision current; /* tree revision when the quorum was confirmed */
    char boot_id[BOOT_ID_MAX];
    struct compute_startup *order; /* guests to start, sorted */
    struct boot_start *starts;     /* module of each guest */
    size_t start_count;
    size_t count;
    size_t next;
    size_t deferred; /* this round has put so many guests back, at the start of `order` */
    bool has_deferred;
    bool knows_storages;      /* in this round */
    struct atl_arena arena;   /* of this round */
    struct atl_list inactive; /* storages */
    atl_ns storages_deadline;
    struct active_start active[COMPUTE_WORKERS_MAX];
    size_t active_count;
};

static void read_line(const char *path, char *text, size_t size)
{
    (void)atl_fs_read_text(path, text, size, &(const struct atl_fs_read_options){.truncate = true}, NULL);
    text[strcspn(text, "\n")] = '\0';
}

static void boot_id_path(const struct compute_agent *compute, char *path, size_t size)
{
    (void)snprintf(path, size, "%s/compute-agent/boot-id", compute->options.state_dir);
}

static void save_progress(const struct compute_boot *boot)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    atl_buf_printf(&text, "%s\n", boot->boot_id);
    for (size_t i = 0; i < boot->start_count; i++)
        if (boot->starts[i].is_waiting)
            atl_buf_printf(&text, "%" PRIu32 "\n", boot->starts[i].vmid);

    char path[4096];
    (void)snprintf(path, sizeof path, "%s/compute-agent", boot->compute->options.state_dir);
    (void)mkdir(path, 0750); /* it may exist */
    boot_id_path(boot->compute, path, sizeof path);
    struct atl_error error = {0};
    const struct atl_fs_replace_options options = {.mode = 0640};
    if (atl_fs_replace(path, text.data, text.length, &options, &error) != ATL_OK)
        atl_log(ATL_WARNING, "boot-id-not-written", "%s; guests with onboot may start again", error.text);
}

/* Returns false if the file is missing or from an earlier boot. */
static bool load_progress(struct compute_boot *boot)
{
    char path[4096];
    boot_id_path(boot->compute, path, sizeof path);
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    char *text = atl_arena_alloc(&arena, PROGRESS_BYTES_MAX);
    (void)atl_fs_read_text(path, text, PROGRESS_BYTES_MAX, NULL, NULL);
    if (strcmp(strsep(&text, "\n"), boot->boot_id) != 0)
        return false;
    boot->starts = atl_alloc0(GUESTS_MAX * sizeof *boot->starts);
    while (text != NULL && text[0] != '\0' && boot->start_count < GUESTS_MAX) {
        const uint32_t vmid = (uint32_t)strtoul(strsep(&text, "\n"), NULL, 10);
        boot->starts[boot->start_count++] = (struct boot_start){.vmid = vmid, .is_waiting = true};
    }
    return true;
}

static struct boot_start *find_waiting(const struct compute_boot *boot, uint32_t vmid)
{
    for (size_t i = 0; i < boot->start_count; i++)
        if (boot->starts[i].vmid == vmid && boot->starts[i].is_waiting)
            return &boot->starts[i];
    return NULL;
}

static void boot_step(void *user);

static void boot_wait(struct compute_boot *boot, atl_ns delay)
{
    boot->timer = atl_loop_timer(boot->compute->loop, delay, 0, boot_step, boot);
}

static void on_quorum_reply(const struct atl_reply *reply, void *user)
{
    struct compute_boot *boot = user;
    boot->call = NULL;
    boot->has_quorum = reply->code == ATL_OK || reply->code == ATL_E_ABSENT;
    boot->current = reply->revision;
    if (!boot->has_quorum && !boot->wait_logged)
        atl_log(ATL_NOTICE, "boot-waits", "guests with onboot wait for the configuration: %s",
                reply->error.text);
    boot->wait_logged = true;
    boot_wait(boot, boot->has_quorum ? ATL_MS : 500 * ATL_MS);
}

/* Guests may have moved while this node was off, so its saved copy of the tree must not start any. */
static void check_quorum(struct compute_boot *boot)
{
    auto request = pb_store_get_request();
    pb_store_get_request_set_path(&request, "datacenter.cfg");
    pb_store_get_request_set_linearizable(&request, true);
    const struct atl_call_options options = {.deadline = 5 * ATL_SECOND};
    boot->call = atl_bus_call(boot->compute->bus, &atl_rpc_store_v1_Store_Get, &request.base, &options,
                              on_quorum_reply, boot);
}

static bool cache_is_current(const struct compute_boot *boot)
{
    if (!atl_tree_cache_ready(boot->compute->tree_cache))
        return false;
    return atl_tree_cache_reach(boot->compute->tree_cache, boot->current);
}

/* Returns false if a module does not know the states of its guests yet. */
static bool collect_guests(struct compute_boot *boot)
{
    struct compute_boot_guest *guests = atl_alloc0(GUESTS_MAX * sizeof *guests);
    struct compute_startup *order = atl_alloc0(GUESTS_MAX * sizeof *order);
    struct boot_start *starts = atl_alloc0(GUESTS_MAX * sizeof *starts);
    size_t count = 0;
    bool known = true;
    for (size_t i = 0; known && i < boot->compute->module_count; i++) {
        const struct compute_module *module = boot->compute->modules[i];
        if (module->boot_guests == NULL)
            continue;
        size_t got = module->boot_guests(boot->compute->module_states[i], guests, GUESTS_MAX - count, &known);
        for (size_t k = 0; known && k < got; k++) {
            bool managed =
                compute_ha_managed(boot->compute, compute_guest_kind_from_text(module->name), guests[k].vmid);
            if (guests[k].running || managed ||
                (boot->is_resumed && find_waiting(boot, guests[k].vmid) == NULL))
                continue;
            compute_startup_parse(guests[k].startup, guests[k].vmid, &order[count]);
            starts[count++] = (struct boot_start){.module = i, .vmid = guests[k].vmid, .is_waiting = true};
        }
    }
    free(guests);
    if (!known) {
        free(order);
        free(starts);
        return false;
    }
    compute_startup_sort(order, count);
    boot->order = order;
    free(boot->starts);
    boot->starts = starts;
    boot->start_count = boot->count = count;
    return true;
}

/* Without an answer, the guests try to start, and their tasks say what is wrong. */
static void on_storages(const struct atl_reply *reply, void *user)
{
    struct compute_boot *boot = user;
    const Atoll__Storage__V1__ListOnNodeReply *list =
        reply->code == ATL_OK ? (const void *)reply->output : NULL;
    boot->call = NULL;
    boot->knows_storages = true;
    for (size_t i = 0; list != NULL && i < list->n_entry; i++)
        if (!list->entry[i]->active && atl_clock_monotonic() < boot->storages_deadline)
            atl_list_add(&boot->inactive, atl_arena_strdup(&boot->arena, list->entry[i]->storage),
                         &boot->arena);
    boot_wait(boot, ATL_MS);
}

static void begin_round(struct compute_boot *boot)
{
    auto request = pb_storage_list_on_node_request();
    pb_storage_list_on_node_request_set_node(&request, boot->compute->options.node);
    pb_storage_list_on_node_request_set_enabled(&request, true);
    boot->inactive = (struct atl_list){0};
    atl_arena_done(&boot->arena);
    boot->call = atl_bus_call(boot->compute->bus, &atl_rpc_storage_v1_Storage_ListOnNode, &request.base,
                              &(const struct atl_call_options){0}, on_storages, boot);
}

static bool lacks_storage(const struct compute_boot *boot, const struct boot_start *start)
{
    char path[COMPUTE_GUEST_PATH_MAX];
    compute_guest_path(compute_guest_kind_from_text(boot->compute->modules[start->module]->name),
                       boot->compute->options.node, start->vmid, path);
    const char *text = atl_tree_cache_plain(atl_tree_cache_get(boot->compute->tree_cache, path));
    for (size_t i = 0; text != NULL && i < boot->inactive.count; i++)
        if (compute_startup_needs_storage(text, boot->inactive.items[i]))
            return true;
    return false;
}

static bool holds_place(const struct compute_agent *compute, const struct active_start *start)
{
    const struct compute_module *module = compute->modules[start->guest.module];
    if (atl_clock_monotonic() >= start->deadline)
        return false;
    if (module->boot_is_preparing != NULL &&
        module->boot_is_preparing(compute->module_states[start->guest.module], start->guest.vmid))
        return true;
    return compute_guest_has_active_task(compute, start->guest.vmid);
}

/* Forgets the starts that have ended. Returns whether another may begin. */
static bool make_room(struct compute_boot *boot)
{
    size_t kept = 0;
    for (size_t i = 0; i < boot->active_count; i++)
        if (holds_place(boot->compute, &boot->active[i]))
            boot->active[kept++] = boot->active[i];
    boot->active_count = kept;
    return kept < compute_max_workers(boot->compute);
}

/* Returns false if the guest must wait. */
static bool start_guest(struct compute_boot *boot, uint32_t vmid)
{
    struct boot_start *start = find_waiting(boot, vmid);
    if (start == NULL) /* cancelled */
        return true;
    if (lacks_storage(boot, start))
        return false;
    const struct compute_module *module = boot->compute->modules[start->module];
    void *state = boot->compute->module_states[start->module];
    module->boot_start(state, vmid);
    if (module->boot_is_preparing == NULL || !module->boot_is_preparing(state, vmid))
        compute_boot_end_wait(boot, vmid); /* otherwise the module calls it, once the task exists */
    boot->active[boot->active_count++] = (struct active_start){*start, atl_clock_monotonic() + START_TIMEOUT};
    return true;
}

static void continue_round(struct compute_boot *boot)
{
    while (boot->next < boot->count) {
        if (!make_room(boot)) {
            boot_wait(boot, START_PERIOD);
            return;
        }
        const struct compute_startup guest = boot->order[boot->next++];
        if (!start_guest(boot, guest.vmid)) {
            boot->order[boot->deferred++] = guest;
        } else if (boot->next < boot->count && !compute_startup_together(boot->order, boot->next)) {
            boot_wait(boot, (atl_ns)guest.up_s * ATL_SECOND + ATL_SECOND);
            return;
        }
    }
    if (boot->deferred > 0 && !boot->has_deferred)
        atl_log(ATL_NOTICE, "boot-waits", "%zu guests with onboot wait for their storages", boot->deferred);
    boot->has_deferred = true;
    boot->count = boot->deferred;
    boot->next = boot->deferred = 0;
    boot->knows_storages = false;
    if (boot->count > 0)
        boot_wait(boot, STORAGE_PERIOD);
}

static atl_ns read_boot_delay(const struct compute_agent *compute)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    int64_t seconds = compute_node_config(compute, &arena)->startall_onboot_delay;
    return seconds > 0 && seconds <= DELAY_MAX_S ? seconds * ATL_SECOND : ATL_MS;
}

static void boot_step(void *user)
{
    struct compute_boot *boot = user;
    boot->timer = NULL; /* a one-shot timer frees itself */
    if (!boot->has_quorum) {
        check_quorum(boot);
        return;
    }
    if (boot->order == NULL) {
        if (!cache_is_current(boot) || !collect_guests(boot)) {
            boot_wait(boot, 500 * ATL_MS);
            return;
        }
        save_progress(boot);
        boot->storages_deadline = atl_clock_monotonic() + STORAGE_TIMEOUT;
        atl_log(ATL_NOTICE, "boot-guests", "the host has booted: starting %zu guests", boot->count);
        boot_wait(boot, read_boot_delay(boot->compute));
        return;
    }
    if (boot->knows_storages)
        continue_round(boot);
    else if (boot->count > 0)
        begin_round(boot);
}

struct compute_boot *compute_boot_open(struct compute_agent *compute)
{
    struct compute_boot *boot = atl_new0(struct compute_boot);
    boot->compute = compute;
    read_line("/proc/sys/kernel/random/boot_id", boot->boot_id, sizeof boot->boot_id);
    if (boot->boot_id[0] == '\0')
        return boot;
    boot->is_resumed = load_progress(boot);
    if (boot->is_resumed && boot->start_count == 0)
        return boot;
    boot_wait(boot, 200 * ATL_MS);
    return boot;
}

void compute_boot_end_wait(struct compute_boot *boot, uint32_t vmid)
{
    struct boot_start *start = find_waiting(boot, vmid);
    if (start == NULL)
        return;
    start->is_waiting = false;
    save_progress(boot);
}

void compute_boot_close(struct compute_boot **boot_pointer)
{
    struct compute_boot *boot = *boot_pointer;
    if (boot == NULL)
        return;
    atl_timer_free(boot->timer);
    if (boot->call != NULL)
        atl_call_cancel(boot->call);
    atl_arena_done(&boot->arena);
    free(boot->order);
    free(boot->starts);
    free(boot);
    *boot_pointer = NULL;
}
