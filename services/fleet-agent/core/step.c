/* The next step in the job of a member. It follows from the record and the guest, so any job can go on. */
#include "atoll/fleet/v1/fleet.msg.h"
#include "core/fleet.h"
#include "pure/base/text.h"

static enum fleet_step choose_without_guest(const Atoll__Fleet__V1__Record *record,
                                            enum fleet_presence presence, int64_t now)
{
    if (record->requested != 0 && now - record->requested < FLEET_REQUEST_LIFE_S)
        return FLEET_YIELD; /* the guest may still appear */
    if (record->phase != FLEET_PREPARING || record->stage != FLEET_NEW)
        return FLEET_FORGET;
    return presence == FLEET_ABSENT ? FLEET_CREATE : FLEET_RENUMBER;
}

static enum fleet_step choose_building(const Atoll__Fleet__V1__Record *record,
                                       const struct fleet_guest *guest)
{
    if (record->stage < FLEET_CONFIGURED)
        return record->needs_move ? FLEET_MOVE : FLEET_CONFIGURE;
    if (record->is_base)
        return record->stage < FLEET_PREPARED ? FLEET_CONVERT : FLEET_AWAIT_READY;
    if (!guest->is_running)
        return FLEET_START;
    return record->stage < FLEET_PREPARED ? FLEET_PREPARE : FLEET_AWAIT_READY;
}

/* The notes of a hibernated VM cannot change. */
static bool needs_adoption(const Atoll__Fleet__V1__Record *record, const struct fleet_guest *guest)
{
    return record->phase != FLEET_REMOVING && guest->marked_identity != NULL && !guest->is_resting &&
           (record->is_marked || !atl_text_is(record->identity, guest->marked_identity));
}

enum fleet_step fleet_next_step(const Atoll__Fleet__V1__Record *record, const struct fleet_guest *guest,
                                int64_t now)
{
    if (record->phase == FLEET_FAILED)
        return FLEET_YIELD;
    if (record->creation != NULL)
        return FLEET_AWAIT_CREATION;
    /* A guest that is being created or restored may lack its mark or its identity for a while. */
    if (guest->presence == FLEET_UNKNOWN || guest->is_locked)
        return FLEET_YIELD;
    if (guest->presence != FLEET_PRESENT)
        return choose_without_guest(record, guest->presence, now);

    if (needs_adoption(record, guest))
        return FLEET_ADOPT;
    if (record->phase == FLEET_PREPARING)
        return choose_building(record, guest);
    if (record->phase != FLEET_REMOVING)
        return record->wants_ha != record->has_ha ? FLEET_PROTECT : FLEET_YIELD;
    if (!record->is_drained)
        return FLEET_DRAIN;
    return guest->is_running || guest->is_resting ? FLEET_STOP : FLEET_DELETE;
}

static void end_job(Atoll__Fleet__V1__Record *record, int64_t now)
{
    record->is_busy = false;
    record->worked = now;
}

bool fleet_note_step(Atoll__Fleet__V1__Record *record, enum fleet_step step, int64_t now)
{
    switch (step) {
    case FLEET_AWAIT_CREATION:
    case FLEET_CONFIGURE:
        record->stage = step == FLEET_CONFIGURE ? FLEET_CONFIGURED : FLEET_CREATED;
        record->requested = 0;
        record->creation = NULL;
        return true;
    case FLEET_ADOPT:
        record->has_is_marked = record->is_marked = false;
        return true;
    case FLEET_MOVE:
        record->needs_move = false;
        return true;
    case FLEET_CONVERT:
    case FLEET_PREPARE:
        record->stage = FLEET_PREPARED;
        return true;
    case FLEET_DRAIN:
        record->is_drained = true;
        record->requested = 0;
        return true;
    case FLEET_AWAIT_READY:
        if (record->phase == FLEET_PREPARING) {
            fleet_enter_phase(record, FLEET_READY, now);
            record->outcome = FLEET_SUCCESS;
        }
        end_job(record, now);
        return true;
    case FLEET_RENUMBER:
        record->vmid = 0;
        record->requested = 0;
        end_job(record, now);
        return true;
    case FLEET_YIELD:
        fleet_note_error(
            record, record->phase != FLEET_READY ? "it waits for a lock of its guest, or for its node" : NULL,
            false, now);
        return true;
    case FLEET_CREATE:
    case FLEET_START:
    case FLEET_STOP:
    case FLEET_DELETE:
    case FLEET_PROTECT:
    case FLEET_FORGET:
        break;
    }
    return false;
}

void fleet_note_error(Atoll__Fleet__V1__Record *record, const char *error, bool is_failure, int64_t now)
{
    if (is_failure && record->phase == FLEET_PREPARING)
        fleet_enter_phase(record, FLEET_FAILED, now);
    if (is_failure)
        record->outcome = FLEET_FAILURE;
    record->has_failed = is_failure;
    pb_fleet_record_set_error(record, error);
    end_job(record, now);
}
