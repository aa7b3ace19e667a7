/*
 * Plans the way from one configuration of the host to another. A rollback is the same way, backwards.
 *
 * Only the interfaces that change are restarted, with those above them. A bridge that stays is never
 * destroyed, so it keeps the ports that are not in the file, such as those of guests.
 */
#ifndef SDN_CORE_HOST_TRANSITION_H
#define SDN_CORE_HOST_TRANSITION_H

#include "core/host/check.h"
#include "core/plan.h"

enum sdn_engine { SDN_ENGINE_NONE, SDN_ENGINE_IFUPDOWN, SDN_ENGINE_IFUPDOWN2 };

struct sdn_transition {
    /* The inputs. Of the state, only links and addresses are used. */
    const struct sdn_host_config *before;
    const struct sdn_host_config *after;
    const struct sdn_state *state;
    enum sdn_engine engine;

    struct sdn_name_list touched; /* every interface that the steps can disturb */
    /* The steps, in this order. */
    struct sdn_name_list down; /* for ifdown */
    const char *down_text;     /* the main file that ifdown reads */
    struct sdn_name_list
        resets;              /* commands for `ip` and `bridge` that undo what ifdown leaves; plain words */
    struct sdn_name_list up; /* for ifup */
    const char *up_text;
};

/* Fills the rest from the inputs. If both files say the same, it starts the `auto` interfaces that are down.
 */
void sdn_transition_plan(struct sdn_transition *transition, struct atl_arena *arena);

/*
 * Errors: ATL_E_STATE the steps would destroy a bridge with ports that are not in the file, remove an address
 * that no rollback could restore, or need an engine.
 */
enum atl_code sdn_transition_check(const struct sdn_transition *transition, struct atl_arena *arena,
                                   struct atl_error *err);

/* ifup hides some failures. Errors: ATL_E_STATE names a link, port or address that is missing afterwards. */
enum atl_code sdn_transition_verify(const struct sdn_transition *transition, const struct sdn_state *state,
                                    struct atl_arena *arena, struct atl_error *err);

/* With index 0, searches all links. Ignores the prefix. */
bool sdn_state_has_address(const struct sdn_state *state, int index, const struct atl_cidr *address);

#endif
