/* The order of the backup tasks of a node; see turns.h. */
#include "core/jobs/turns.h"

#include <string.h>

static bool has_same_user(const struct backup_place *a, const struct backup_place *b)
{
    return strncmp(a->user, b->user, sizeof a->user) == 0;
}

static bool blocks(const struct backup_place *other, const struct backup_place *place)
{
    if (other->state == BACKUP_PLACE_ENDED || other->state == BACKUP_PLACE_AWAY)
        return false;
    if (other->state == BACKUP_PLACE_RUNNING ||
        (other->has_script && other->has_started && place->has_script))
        return true;
    /* The guests of one user are down one at a time, because they may stand in for each other. */
    return other->state == BACKUP_PLACE_STALLED &&
           (other->vmid == place->vmid || (other->stops && place->stops && has_same_user(other, place)));
}

static bool can_start(const struct backup_place *places, size_t own)
{
    if (places[own].state != BACKUP_PLACE_WAITING)
        return false;
    for (size_t i = 0; i < BACKUP_PLACES; i++)
        if (i != own && blocks(&places[i], &places[own]))
            return false;
    return true;
}

static int64_t rank_of(const struct backup_place *places, size_t own)
{
    int64_t rank = places[own].arrived_ms;
    for (size_t i = 0; i < BACKUP_PLACES; i++)
        if (places[i].due_ms > rank && has_same_user(&places[i], &places[own]))
            rank = places[i].due_ms;
    return rank;
}

static bool precedes(const struct backup_place *places, size_t a, size_t b)
{
    const int64_t first = rank_of(places, a), second = rank_of(places, b);
    if (first != second)
        return first < second;
    return places[a].arrived_ms != places[b].arrived_ms ? places[a].arrived_ms < places[b].arrived_ms : a < b;
}

bool backup_turn_is_due(const struct backup_place *places, size_t own)
{
    if (!can_start(places, own))
        return false;
    for (size_t i = 0; i < BACKUP_PLACES; i++)
        if (i != own && can_start(places, i) && precedes(places, i, own))
            return false;
    return true;
}

static bool is_first_waiter_of_user(const struct backup_place *places, size_t at)
{
    for (size_t i = 0; i < at; i++)
        if (places[i].state == BACKUP_PLACE_WAITING && has_same_user(&places[i], &places[at]))
            return false;
    return places[at].state == BACKUP_PLACE_WAITING;
}

int64_t backup_turn_charge(const struct backup_place *places, size_t own, int64_t used_ms, int64_t now_ms)
{
    int64_t others = 0;
    for (size_t i = 0; i < BACKUP_PLACES; i++)
        others += !has_same_user(&places[i], &places[own]) && is_first_waiter_of_user(places, i);
    return now_ms + used_ms * others;
}

/* The second half of the node's tasks stays free for the first task of each user, and for jobs. */
bool backup_turn_admits(size_t own_count, size_t node_count)
{
    return own_count == 0 || (own_count < BACKUP_USER_RUNS_MAX && node_count < BACKUP_RUNS_MAX / 2);
}
