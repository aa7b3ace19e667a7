/*
 * Saves the latest inputs of an HA core for atoll-simulate --replay, each as a packed atoll.ha.v1.Saved.
 * Inputs that led to a decision rotate through FOLDER/view-NN.pb. The newest other input is saved as
 * view-last.pb, at most once a minute. The files are only diagnostic: they are not synced, and an error
 * is logged once.
 */
#ifndef ATL_HA_SAVE_H
#define ATL_HA_SAVE_H

#include "atoll/ha/v1/state.pb-c.h"
#include "pure/base/base.h"

constexpr int ATL_HA_SAVED = 32;

/* Embedded; zero it and set `folder`. */
struct atl_ha_saver {
    const char *folder; /* must exist; borrowed */
    unsigned int next;
    bool known; /* `next` was found on disk */
    bool failed;
    atl_ns last;
};

/* Pass either `manager` or `lrm`; the other must be NULL. */
void atl_ha_save(struct atl_ha_saver *saver, const Atoll__Ha__V1__ManagerView *manager,
                 const Atoll__Ha__V1__LrmView *lrm, bool decided);

#endif
