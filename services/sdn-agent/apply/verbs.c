/* The table of the verbs of atoll-network-apply. */
#include <string.h>

#include "apply/host/host.h"
#include "apply/modules.h"
#include "apply/routing.h"
#include "apply/switch_port.h"
#include "pure/base/array.h"

static const struct sdn_verb verbs[] = {
    {"load_modules", sdn_verb_load_modules, NULL},

    /* the host's network; these verbs take their lock themselves */
    {"stage_interface", sdn_verb_stage_interface, NULL},
    {"revert_staged", sdn_verb_revert_staged, NULL},
    {"apply_change", sdn_verb_apply_change, NULL},
    {"decide_change", sdn_verb_decide_change, NULL},
    {"show_change", sdn_verb_show_change, NULL},
    {"show_uplink", sdn_verb_show_uplink, NULL},

    /* routing */
    {"routing", sdn_verb_routing, "routing"},
    {"routing_query", sdn_verb_routing_query, NULL},
    {"switch_uplinks", sdn_verb_switch_uplinks, "switch-uplinks"},

    /* guests' ports */
    {"switch_port", sdn_verb_switch_port, NULL},
};

const struct sdn_verb *sdn_verb_find(const char *name)
{
    return ATL_FIND(verbs, ATL_COUNT(verbs), name, name);
}
