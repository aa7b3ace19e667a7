/* Finds the pending changes that a running container can take. Pure. */
#ifndef COMPUTE_CORE_CT_HOTPLUG_H
#define COMPUTE_CORE_CT_HOTPLUG_H

#include "core/ct/doc.h"

struct compute_ct_plug {
    const char *name;             /* "net0", "mp1", "hostname"; NULL ends the list */
    uint32_t index;               /* of an interface */
    Atoll__Lxc__V1__Net *old_net; /* both NULL: not an interface */
    Atoll__Lxc__V1__Net *new_net;
};

/* Lists the changes in the order of their application, in the document's arena. */
const struct compute_ct_plug *compute_ct_plan_hotplug(const struct compute_ct_doc *doc);

/* True if the change brings an interface to another network while the guest's DHCP client has a lease. */
bool compute_ct_plug_outdates_lease(const struct compute_ct_plug *plug);

#endif
