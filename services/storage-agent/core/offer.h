/* Decides how a volume that Proxmox VE offers arrives: the format of its stream, and its name. Pure. */
#ifndef STORAGE_CORE_OFFER_H
#define STORAGE_CORE_OFFER_H

#include "core/plan.h"

struct storage_offer {
    uint32_t vmid; /* here */
    enum storage_purpose purpose;
    const char *volname; /* on the source */
    enum storage_format format;
    const char *streams; /* that the source can send, with commas */
    bool with_snapshots;
};

struct storage_acceptance {
    const char *stream;
    struct storage_volume volume;
    bool may_rename; /* false for a cloud-init drive, which its name identifies */
};

/* Errors: ATL_E_INVALID the storage takes none of the streams, or the name is not that of a guest's volume.
 */
enum atl_code storage_offer_accept(const struct storage_definition *storage,
                                   const struct storage_offer *offer, struct atl_arena *arena,
                                   struct storage_acceptance *ret_acceptance, struct atl_error *err);

#endif
