/* Moves a guest from Proxmox VE by that site's own remote-migrate. It needs no backup store. */
#ifndef SITE_WORKER_MOVE_TUNNEL_H
#define SITE_WORKER_MOVE_TUNNEL_H

#include "core/settings.h"
#include "worker/api.h"

/* Everything is borrowed. */
struct site_tunnel_move {
    const Atoll__Site__V1__MoveRequest *in;
    Atoll__Site__V1__MoveProposal *proposal;
    const struct site_guest *guest;
    const struct site_api *target;
};

/*
 * Chooses the tunnel if the request asks for it, or if the import lacks the backup store that it needs. Then
 * sets the method of the proposal, and adds the problems. gateway: the node that would run the import.
 */
bool site_tunnel_choose(const struct site_tunnel_move *move, const char *gateway,
                        const struct site_devices *devices, const struct site_hosts *hosts, bool is_running);

struct site_endpoint {
    const struct site_address *address;
    const char *fingerprint; /* may be "" */
    const char *token;       /* USER!NAME=SECRET */
};
/* Starts the remote migration of the guest. A move between two sites of Atoll uses it too. */
enum atl_code site_move_start_migration(const struct site_tunnel_move *move, struct site_endpoint endpoint,
                                        bool vm_may_run, const char **ret_upid, struct atl_error *err);

/* The source connects to the address with a token of `owner`, which has only the rights for this move. */
enum atl_code site_tunnel_transfer(const struct site_tunnel_move *move, const char *owner,
                                   const struct site_address *address, const char *fingerprint,
                                   struct atl_error *err);

#endif
