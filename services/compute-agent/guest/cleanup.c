/* Starts and retries the clean-up of interrupted creations. */
#include "guest/cleanup.h"

#include <stdlib.h>
#include <string.h>

#include "guest/create.h"
#include "io/log.h"

enum { RETRIES_MAX = 32, CHECK_PERIOD_S = COMPUTE_GUEST_RESERVE_S + 2 };

struct retry {
    struct compute_cleanup *cleanup;
    uint32_t vmid;
    struct atl_revision revision; /* file revision at the failure */
    unsigned int failure_count;
    struct atl_timer *timer; /* NULL: no retry is scheduled */
};

struct compute_cleanup {
    struct compute_cleanup_options options;
    struct atl_timer *check_timer;     /* NULL before compute_cleanup_start() */
    struct atl_revision checked_up_to; /* older reservations were checked */
    struct atl_revision due_up_to;     /* tree revision at the last check; older files are due at the next */
    struct retry retries[RETRIES_MAX];
};

struct compute_cleanup *compute_cleanup_open(const struct compute_cleanup_options *options)
{
    struct compute_cleanup *cleanup = atl_new0(struct compute_cleanup);
    cleanup->options = *options;
    return cleanup;
}

void compute_cleanup_close(struct compute_cleanup **cleanup)
{
    if (*cleanup == NULL)
        return;
    atl_timer_free((*cleanup)->check_timer);
    for (size_t i = 0; i < RETRIES_MAX; i++)
        atl_timer_free((*cleanup)->retries[i].timer);
    free(*cleanup);
    *cleanup = NULL;
}

bool compute_cleanup_is_reservation(const struct atl_file *file, const Atoll__Bus__V1__Revision *reserved)
{
    return reserved == NULL ||
           (file != NULL && atl_revision_equal(file->revision, atl_revision_from_message(reserved)));
}

/* Returns the guest's file if it has `lock: create`, otherwise NULL. */
static const struct atl_file *find_reservation(const struct compute_cleanup *cleanup, uint32_t vmid)
{
    const struct compute_guest_info *info = compute_guest_info_find(cleanup->options.infos, vmid);
    if (info == NULL || !compute_guest_lock_is(info->lock, "create"))
        return NULL;
    return compute_guest_file(cleanup->options.compute, cleanup->options.kind, vmid);
}

/* Finds the newest task that may have made the reservation: a creation or a tunnel. */
static bool find_creator(const struct compute_cleanup_options *options, uint32_t vmid,
                         struct atl_task_info *ret_task)
{
    struct atl_task_info tunnel;
    const bool has_creation =
        options->find_creation != NULL
            ? options->find_creation(options->compute, vmid, ret_task)
            : compute_task_newest(options->compute, options->kind->create_task, vmid, ret_task);
    if (!compute_task_newest(options->compute, options->kind->tunnel_task, vmid, &tunnel))
        return has_creation;
    if (!has_creation || tunnel.state != ATL_TASK_STOPPED ||
        (ret_task->state == ATL_TASK_STOPPED && compute_task_is_newer(&tunnel, ret_task)))
        *ret_task = tunnel;
    return true;
}

/* Starts the destroy task if the id is reserved and no create task is running. */
static void clean_up_guest(const struct compute_cleanup *cleanup, uint32_t vmid)
{
    const struct compute_cleanup_options *options = &cleanup->options;
    const struct compute_guest_kind *kind = options->kind;
    struct compute_leftover leftover = {.vmid = vmid, .file = find_reservation(cleanup, vmid)};
    if (leftover.file == NULL)
        return;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *id = atl_arena_format(&arena, "%" PRIu32, vmid);
    struct atl_task_info task;
    if (find_creator(options, vmid, &task)) {
        if (task.state != ATL_TASK_STOPPED)
            return;
        leftover.upid = task.upid;
        leftover.spec = compute_task_spec(options->compute, task.upid, options->spec_type, &arena);
        if (leftover.spec == NULL) { /* without its keep list, no volume may be removed */
            atl_log(ATL_ERROR, "clean-up-failed",
                    "%s %s stays locked: cannot read the specification of task %s", kind->label, id,
                    task.upid);
            return;
        }
    }
    struct atl_error error = {0};
    const ProtobufCMessage *spec = options->build_spec(&leftover, &arena, options->user);
    if (compute_task_begin_internal(options->compute, kind->destroy_task, id, spec, NULL, &error) != ATL_OK)
        atl_log(ATL_ERROR, "clean-up-failed", "cannot remove the leftovers of %s %s: %s", kind->label, id,
                error.text);
    else
        atl_log(ATL_NOTICE, "clean-up", "the creation of %s %s was interrupted, removing its leftovers",
                kind->label, id);
}

/* A repair fails while another service is still down. The wait doubles with each failed task. */
static bool is_repair_due(const struct compute_cleanup *cleanup, uint32_t vmid)
{
    enum { FIRST_WAIT_S = 10, DOUBLINGS_MAX = 8 };
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_upid_filter filter = {.id = atl_arena_format(&arena, "%" PRIu32, vmid),
                                           .limit = DOUBLINGS_MAX};
    struct atl_task_info *tasks = NULL;
    size_t count = 0;
    size_t total = 0;
    size_t failures = 0;
    if (compute_guest_has_active_task(cleanup->options.compute, vmid))
        return false;
    atl_task_list(cleanup->options.compute->reader, &filter, &arena, &tasks, &count, &total);
    while (failures < count && !compute_task_succeeded(&tasks[failures]))
        failures++;
    /* A repair that succeeds and leaves the lock would do the same again. */
    return failures > 0 && llabs(atl_clock_wall_seconds() - tasks[0].ended) >= (FIRST_WAIT_S << failures) / 2;
}

static void check_reservation(const struct compute_cleanup *cleanup, const struct compute_guest_info *info)
{
    if (compute_guest_lock_is(info->lock, "clone") && cleanup->options.check_clone != NULL)
        cleanup->options.check_clone(info->vmid, cleanup->options.user);
    else
        clean_up_guest(cleanup, info->vmid);
}

static void check_new_reservations(void *user)
{
    struct compute_cleanup *cleanup = user;
    size_t count = compute_guest_info_count(cleanup->options.infos);
    for (size_t i = 0; i < count; i++) {
        const struct compute_guest_info *info = compute_guest_info_at(cleanup->options.infos, i);
        if (info->lock == NULL)
            continue;
        const struct atl_file *file =
            compute_guest_file(cleanup->options.compute, cleanup->options.kind, info->vmid);
        if (!compute_guest_lock_is(info->lock, "create") && is_repair_due(cleanup, info->vmid))
            cleanup->options.repair(info->vmid, cleanup->options.user);
        if (file != NULL && atl_revision_compare(file->revision, cleanup->checked_up_to) > 0 &&
            atl_revision_compare(file->revision, cleanup->due_up_to) <= 0)
            check_reservation(cleanup, info);
    }
    cleanup->checked_up_to = cleanup->due_up_to;
    cleanup->due_up_to = atl_tree_cache_revision(cleanup->options.compute->tree_cache);
}

void compute_cleanup_start(struct compute_cleanup *cleanup)
{
    for (size_t i = 0; i < compute_guest_info_count(cleanup->options.infos); i++)
        check_reservation(cleanup, compute_guest_info_at(cleanup->options.infos, i));
    cleanup->checked_up_to = cleanup->due_up_to =
        atl_tree_cache_revision(cleanup->options.compute->tree_cache);
    cleanup->check_timer = atl_loop_timer(cleanup->options.compute->loop, CHECK_PERIOD_S * ATL_SECOND,
                                          CHECK_PERIOD_S * ATL_SECOND, check_new_reservations, cleanup);
}

static void on_retry_timer(void *user)
{
    struct retry *retry = user;
    const struct compute_cleanup *cleanup = retry->cleanup;
    const struct atl_file *file = find_reservation(cleanup, retry->vmid);
    retry->timer = NULL;
    if (file != NULL && atl_revision_equal(file->revision, retry->revision))
        clean_up_guest(cleanup, retry->vmid);
}

/* Returns the guest's entry or an idle one; NULL if all are busy. */
static struct retry *find_retry(struct compute_cleanup *cleanup, uint32_t vmid)
{
    struct retry *unused = NULL;
    for (size_t i = 0; i < RETRIES_MAX; i++) {
        struct retry *retry = &cleanup->retries[i];
        if (retry->vmid == vmid)
            return retry;
        if (retry->timer == NULL && (unused == NULL || retry->vmid == 0))
            unused = retry;
    }
    return unused;
}

static void schedule_retry(struct compute_cleanup *cleanup, uint32_t vmid)
{
    const struct atl_file *file = find_reservation(cleanup, vmid);
    struct retry *retry = find_retry(cleanup, vmid);
    if (file == NULL || (retry != NULL && retry->timer != NULL))
        return;
    if (retry != NULL && (retry->vmid != vmid || !atl_revision_equal(retry->revision, file->revision)))
        *retry = (struct retry){.cleanup = cleanup, .vmid = vmid, .revision = file->revision};
    atl_ns pause = retry != NULL ? compute_cleanup_pause(++retry->failure_count) : 0;
    if (pause == 0)
        atl_log(ATL_ERROR, "clean-up-failed",
                "guest %" PRIu32 " stays locked until the agent restarts: see its tasks", vmid);
    else
        retry->timer = atl_loop_timer(cleanup->options.compute->loop, pause, 0, on_retry_timer, retry);
}

void compute_cleanup_task_ended(struct compute_cleanup *cleanup, const struct atl_task_info *info)
{
    if (cleanup->check_timer == NULL || compute_task_succeeded(info))
        return;
    uint32_t vmid = (uint32_t)strtoul(info->parts.id, NULL, 10);
    if (strcmp(info->parts.type, cleanup->options.kind->create_task) == 0 ||
        strcmp(info->parts.type, cleanup->options.kind->tunnel_task) == 0)
        clean_up_guest(cleanup, vmid);
    else if (strcmp(info->parts.type, cleanup->options.kind->destroy_task) == 0)
        schedule_retry(cleanup, vmid);
}

void compute_cleanup_creation_ended(struct compute_cleanup *cleanup, const struct atl_task_info *info,
                                    uint32_t vmid)
{
    if (cleanup->check_timer != NULL && !compute_task_succeeded(info))
        clean_up_guest(cleanup, vmid);
}

char **compute_cleanup_keep_list(const Atoll__Storage__V1__ListOfGuestReply *list, struct atl_arena *arena,
                                 size_t *ret_count)
{
    char **keep = atl_arena_array(arena, char *, list->n_volume + list->n_unread_storage + 1);
    size_t count = 0;
    for (size_t i = 0; i < list->n_volume; i++)
        keep[count++] = atl_arena_strdup(arena, list->volume[i]->volid);
    for (size_t i = 0; i < list->n_unread_storage; i++)
        keep[count++] = atl_arena_format(arena, "%s:", list->unread_storage[i]);
    *ret_count = count;
    return keep;
}
