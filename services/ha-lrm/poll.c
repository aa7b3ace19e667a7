/* Polls compute-agent for the running guests and config-store for the quorum. */
#include <stdlib.h>
#include <string.h>

#include "atoll/cluster/v1/cluster.msg.h"
#include "atoll/ha/v1/local.msg.h"
#include "bus/packed.h"
#include "ha/votes.h"
#include "lrm.h"
#include "pure/base/array.h"
#include "pure/codec/codec.h"
#include "pure/formats/stored_format.h"

constexpr atl_ns DEADLINE = 2 * ATL_SECOND;

static int by_vmid(const void *a, const void *b)
{
    uint32_t one = (*(Atoll__Ha__V1__LocalGuest *const *)a)->vmid;
    uint32_t other = (*(Atoll__Ha__V1__LocalGuest *const *)b)->vmid;
    return ATL_COMPARE(one, other);
}

const Atoll__Ha__V1__LocalGuest *lrm_guest(const struct lrm *lrm, const char *sid)
{
    Atoll__Ha__V1__LocalGuest key = {.vmid = (uint32_t)strtoul(sid + 3, NULL, 10)};
    const Atoll__Ha__V1__LocalGuest *key_pointer = &key;
    Atoll__Ha__V1__LocalGuest **at =
        lrm->guests == NULL || lrm->guests->n_guest == 0
            ? NULL
            : bsearch(&key_pointer, lrm->guests->guest, lrm->guests->n_guest, sizeof(void *), by_vmid);
    return at != NULL && strncmp(sid, (*at)->type, 2) == 0 ? *at : NULL;
}

static void on_guests(const struct atl_reply *reply, void *user)
{
    struct lrm *lrm = user;
    lrm->guests_call = NULL;
    if (reply->code == ATL_OK) {
        atl_arena_reset(&lrm->guests_arena);
        lrm->guests = (Atoll__Ha__V1__GuestsReply *)atl_unpack(&atl_msg_ha_v1_GuestsReply, reply->packed,
                                                               reply->packed_size, &lrm->guests_arena);
        if (lrm->guests != NULL && lrm->guests->n_guest > 0)
            qsort(lrm->guests->guest, lrm->guests->n_guest, sizeof(void *), by_vmid);
        lrm_wake(lrm);
    }
    if (lrm->guests_again) {
        lrm->guests_again = false;
        lrm_poll_guests(lrm);
    }
}

void lrm_poll_guests(struct lrm *lrm)
{
    auto request = pb_ha_guests_request();
    const struct atl_call_options options = {.deadline = DEADLINE};
    if (lrm->guests_call != NULL) {
        lrm->guests_again = true;
        return;
    }
    lrm->guests_call = atl_bus_call(lrm->bus, atl_contract_rpc("atoll.ha.v1.Local.Guests"), &request.base,
                                    &options, on_guests, lrm);
    atl_call_keep_packed(lrm->guests_call);
}

static void on_members(const struct atl_reply *reply, void *user)
{
    struct lrm *lrm = user;
    bool alone = true;
    lrm->members_call = NULL;
    if (reply->code != ATL_OK)
        return;
    const Atoll__Cluster__V1__GetStatusReply *status = (const void *)reply->output;
    lrm->quorate = lrm->two_votes = false;
    lrm->quorate_ms = lrm_now_ms();
    for (size_t i = 0; i < status->n_entry; i++) {
        if (strcmp(status->entry[i]->type, "cluster") != 0)
            continue;
        alone = false;
        lrm->quorate = status->entry[i]->quorate;
        lrm->two_votes =
            status->entry[i]->format >= ATL_STORED_FORMAT_UNWATCHED && atl_ha_has_two_votes(status);
    }
    lrm->quorate |= alone;
    lrm->alone = alone;
}

void lrm_poll(struct lrm *lrm)
{
    auto request = pb_cluster_get_status_request();
    const struct atl_call_options options = {.deadline = DEADLINE};
    lrm_poll_guests(lrm);
    if (lrm->members_call == NULL)
        lrm->members_call = atl_bus_call(lrm->bus, atl_contract_rpc("atoll.cluster.v1.Cluster.GetStatus"),
                                         &request.base, &options, on_members, lrm);
}

void lrm_poll_done(struct lrm *lrm)
{
    if (lrm->guests_call != NULL)
        atl_call_cancel(lrm->guests_call);
    if (lrm->members_call != NULL)
        atl_call_cancel(lrm->members_call);
    atl_arena_done(&lrm->guests_arena);
}
