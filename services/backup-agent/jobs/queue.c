/* The queue of the backup tasks of a node; see queue.h. */
#include "jobs/queue.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "io/fs.h"
#include "io/lock.h"
#include "io/wait.h"

static enum atl_code fail_queue(struct atl_error *err)
{
    return atl_fail(err, ATL_E_IO, NULL, "cannot use the queue of the node's backups: %s", strerror(errno));
}

static int64_t wall_clock_ms(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now); /* cannot fail with this clock */
    return now.tv_sec * 1000 + now.tv_nsec / ATL_MS;
}

static struct flock lock_of(size_t place)
{
    return (struct flock){.l_type = F_WRLCK,
                          .l_whence = SEEK_SET,
                          .l_start = (off_t)(place * sizeof(struct backup_place)),
                          .l_len = sizeof(struct backup_place)};
}

static bool is_taken(const struct backup_queue *queue, size_t place)
{
    struct flock lock = lock_of(place);
    return place == queue->own || fcntl(queue->fd, F_OFD_GETLK, &lock) != 0 || lock.l_type != F_UNLCK;
}

static bool read_places(const struct backup_queue *queue, struct backup_place places[BACKUP_PLACES])
{
    memset(places, 0, BACKUP_PLACES * sizeof *places);
    if (pread(queue->fd, places, BACKUP_PLACES * sizeof *places, 0) < 0)
        return false;
    for (size_t i = 0; i < BACKUP_PLACES; i++)
        if (places[i].state != BACKUP_PLACE_ENDED && !is_taken(queue, i))
            places[i].state = BACKUP_PLACE_ENDED;
    return true;
}

/* Takes the free place that has been of no use for the longest time. Other tasks may be faster. */
static enum atl_code take_place(struct backup_queue *queue, struct atl_error *err)
{
    struct backup_place places[BACKUP_PLACES];
    if (!read_places(queue, places))
        return fail_queue(err);
    for (size_t attempt = 0; attempt < BACKUP_PLACES; attempt++) {
        size_t oldest = 0;
        for (size_t i = 1; i < BACKUP_PLACES; i++)
            oldest = places[i].due_ms < places[oldest].due_ms ? i : oldest;
        struct flock lock = lock_of(oldest);
        if (fcntl(queue->fd, F_OFD_SETLK, &lock) == 0) {
            queue->own = oldest;
            return backup_queue_set(queue, BACKUP_PLACE_AWAY, err);
        }
        if (errno != EAGAIN && errno != EACCES)
            return fail_queue(err);
        places[oldest].due_ms = INT64_MAX;
    }
    return atl_fail(err, ATL_E_LIMIT, NULL, "too many backup tasks wait on this node");
}

enum atl_code backup_queue_init(struct backup_queue *queue, const char *path, const char *owner,
                                struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *places = atl_format("%s.queue", path);
    ATL_FREE_AT_EXIT char *mutex = atl_format("%s.lock", path);
    *queue = (struct backup_queue){.is_open = true,
                                   .fd = open(places, O_RDWR | O_CREAT | O_CLOEXEC, 0600),
                                   .mutex_fd = open(mutex, O_RDWR | O_CREAT | O_CLOEXEC, 0600),
                                   .own = BACKUP_PLACES,
                                   .place.arrived_ms = wall_clock_ms()};
    (void)snprintf(queue->place.user, sizeof queue->place.user, "%.*s", (int)strcspn(owner, "!"), owner);
    return queue->fd >= 0 && queue->mutex_fd >= 0 ? take_place(queue, err) : fail_queue(err);
}

void backup_queue_done(struct backup_queue *queue)
{
    if (!queue->is_open)
        return;
    if (queue->own < BACKUP_PLACES)
        (void)backup_queue_set(queue, BACKUP_PLACE_ENDED, NULL); /* closing the file ends it too */
    atl_close_ptr(&queue->fd);
    atl_close_ptr(&queue->mutex_fd);
    *queue = (struct backup_queue){0};
}

enum atl_code backup_queue_set(struct backup_queue *queue, enum backup_place_state state,
                               struct atl_error *err)
{
    struct backup_place places[BACKUP_PLACES];
    struct backup_place *place = &queue->place;
    if (place->state == BACKUP_PLACE_RUNNING && queue->running_since != 0 && read_places(queue, places))
        place->due_ms = backup_turn_charge(
            places, queue->own, (atl_clock_monotonic() - queue->running_since) / ATL_MS, wall_clock_ms());
    queue->running_since = state == BACKUP_PLACE_RUNNING && place->vmid != 0 ? atl_clock_monotonic() : 0;
    place->has_started = state == BACKUP_PLACE_RUNNING || (place->has_started && state != BACKUP_PLACE_AWAY);
    place->state = state;
    if (pwrite(queue->fd, place, sizeof *place, lock_of(queue->own).l_start) != (ssize_t)sizeof *place)
        return fail_queue(err);
    return ATL_OK;
}

static enum atl_code begin_if_due(struct backup_queue *queue, struct atl_error *err)
{
    struct backup_place places[BACKUP_PLACES];
    if (!read_places(queue, places))
        return fail_queue(err);
    return backup_turn_is_due(places, queue->own) ? backup_queue_set(queue, BACKUP_PLACE_RUNNING, err)
                                                  : ATL_E_CONFLICT;
}

/* A task of a release without the queue holds the mutex from its start to its end. */
enum atl_code backup_queue_try(struct backup_queue *queue, struct atl_error *err)
{
    struct atl_wait wait = atl_wait_begin(ATL_SECOND, 5 * ATL_MS);
    if (!atl_lock_wait(queue->mutex_fd, ATL_LOCK_EXCLUSIVE, &wait))
        return ATL_E_CONFLICT;
    enum atl_code code = begin_if_due(queue, err);
    atl_lock_release(queue->mutex_fd);
    return code;
}
