/* Revisions of the configuration tree. */
#include "pure/base/revision.h"
#include "atoll/bus/v1/bus.msg.h"

int atl_revision_compare(struct atl_revision a, struct atl_revision b)
{
    if (a.epoch != b.epoch)
        return a.epoch < b.epoch ? -1 : 1;
    if (a.number != b.number)
        return a.number < b.number ? -1 : 1;
    return 0;
}

bool atl_revision_equal(struct atl_revision a, struct atl_revision b)
{
    return atl_revision_compare(a, b) == 0;
}

bool atl_revision_reached(struct atl_revision current, struct atl_revision target)
{
    return atl_revision_compare(current, target) >= 0;
}

bool atl_revision_is_zero(struct atl_revision revision)
{
    return revision.epoch == 0 && revision.number == 0;
}

struct atl_revision atl_revision_from_message(const Atoll__Bus__V1__Revision *message)
{
    if (message == NULL)
        return (struct atl_revision){0};
    return (struct atl_revision){.epoch = message->epoch, .number = message->number};
}

Atoll__Bus__V1__Revision atl_revision_to_message(struct atl_revision revision)
{
    auto message = pb_bus_revision();
    pb_bus_revision_set_epoch(&message, revision.epoch);
    pb_bus_revision_set_number(&message, revision.number);
    return message;
}

Atoll__Bus__V1__Revision *atl_revision_new_message(struct atl_arena *arena, struct atl_revision revision)
{
    const Atoll__Bus__V1__Revision message = atl_revision_to_message(revision);
    return atl_arena_copy(arena, &message, sizeof message);
}
