/* Serialises this node's changes to frequently changed files. */
#include "tree/change_queue.h"

#include <stdlib.h>

constexpr atl_ns YIELD = 4 * ATL_MS;     /* head start for other nodes: one commit and its watch event */
constexpr atl_ns CONTENDED = ATL_SECOND; /* other nodes count as busy for this long after a lost race */

struct turn {
    struct turn *next;
    config_change_queue_fn *fn;
    void *user;
};

struct config_change_queue {
    struct atl_loop *loop;
    struct turn *first; /* in order of arrival */
    struct turn *last;
    struct atl_timer *timer; /* starts the next turn */
    atl_ns contended_at;     /* time of the last lost race; 0: never */
    bool is_busy;
};

struct config_change_queue *config_change_queue_new(struct atl_loop *loop)
{
    struct config_change_queue *queue = atl_new0(struct config_change_queue);
    queue->loop = loop;
    return queue;
}

static struct turn pop_first(struct config_change_queue *queue)
{
    struct turn *first = queue->first;
    struct turn copy = *first;
    queue->first = first->next;
    if (queue->first == NULL)
        queue->last = NULL;
    free(first);
    return copy;
}

void config_change_queue_free(struct config_change_queue **pointer)
{
    struct config_change_queue *queue = *pointer;
    *pointer = NULL;
    if (queue == NULL)
        return;
    while (queue->first != NULL)
        (void)pop_first(queue);
    atl_timer_free(queue->timer);
    free(queue);
}

void config_change_queue_wait(struct config_change_queue *queue, config_change_queue_fn *fn, void *user)
{
    if (!queue->is_busy && queue->timer == NULL) {
        queue->is_busy = true;
        fn(true, user);
        return;
    }
    struct turn *turn = atl_new0(struct turn);
    *turn = (struct turn){.fn = fn, .user = user};
    if (queue->last != NULL)
        queue->last->next = turn;
    else
        queue->first = turn;
    queue->last = turn;
}

static void on_timer(void *user)
{
    struct config_change_queue *queue = user;
    queue->timer = NULL;
    if (queue->first == NULL)
        return;
    struct turn turn = pop_first(queue);
    queue->is_busy = true;
    turn.fn(true, turn.user);
}

void config_change_queue_skip(struct config_change_queue *queue)
{
    while (queue->first != NULL) {
        struct turn turn = pop_first(queue);
        turn.fn(false, turn.user);
    }
}

void config_change_queue_end(struct config_change_queue *queue, bool contended)
{
    atl_assert(queue->is_busy);
    atl_assert(queue->timer == NULL);
    atl_ns now = atl_loop_now(queue->loop);
    queue->is_busy = false;
    if (contended)
        queue->contended_at = now;
    bool busy = queue->contended_at != 0 && now - queue->contended_at < CONTENDED;
    queue->timer = atl_loop_timer(queue->loop, busy ? YIELD : 0, 0, on_timer, queue);
}
