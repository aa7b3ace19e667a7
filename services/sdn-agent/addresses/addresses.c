/* Start and stop, and the files that the tree cache holds. */
#include <stdlib.h>
#include <string.h>

#include "addresses/state.h"
#include "pure/base/text.h"

const struct sdn_servers *sdn_addresses_servers(struct sdn_addresses *addresses)
{
    if (addresses->has_servers)
        return &addresses->servers;
    atl_arena_done(&addresses->servers_arena);
    for (enum sdn_server_file kind = 0; kind < SDN_SERVER_FILES; kind++) {
        const struct atl_file *file =
            atl_tree_cache_get(addresses->sdn->tree_cache, sdn_server_kinds[kind].collection.path);
        sdn_servers_read(&addresses->servers, kind, file != NULL ? file->bytes : "",
                         file != NULL ? file->size : 0, &addresses->servers_arena);
    }
    addresses->has_servers = true;
    return &addresses->servers;
}

static void read_reservation(const char *path, const struct atl_file *file, void *user)
{
    struct sdn_addresses *addresses = user;
    struct sdn_reservation reservation;
    if (!sdn_reservation_read(path, file->bytes, &addresses->reservations_arena, &reservation))
        return;
    reservation.revision = file->revision;
    sdn_reservations_add(&addresses->reservations, &reservation, &addresses->reservations_arena);
}

const struct sdn_reservations *sdn_addresses_reservations(struct sdn_addresses *addresses)
{
    if (addresses->has_reservations)
        return &addresses->reservations;
    struct atl_arena former_arena = addresses->reservations_arena;
    const struct sdn_reservations former = addresses->reservations;
    addresses->reservations_arena = (struct atl_arena){0};
    addresses->reservations = (struct sdn_reservations){0};
    atl_tree_cache_each(addresses->sdn->tree_cache, SDN_ADDRESSES_FOLDER, read_reservation, addresses);
    sdn_reservations_index(&addresses->reservations, &addresses->reservations_arena);
    sdn_former_holders_add(&addresses->former_holders, &former, &addresses->reservations);
    atl_arena_done(&former_arena);
    addresses->has_reservations = true;
    return &addresses->reservations;
}

void sdn_addresses_put_change(const struct sdn_address_change *change, struct atl_txn *txn)
{
    const char *path = sdn_reservation_path(change->before ?: change->after, &txn->arena);
    const char *text = change->after != NULL ? sdn_reservation_to_text(change->after, &txn->arena) : NULL;
    if (change->before != NULL)
        atl_txn_compare(txn, path, change->before->revision);
    else
        atl_txn_absent(txn, path);
    if (text != NULL)
        atl_txn_put(txn, path, text, strlen(text));
    else
        atl_txn_delete(txn, path);
}

static void on_file_change(const char *path, const struct atl_file *, void *user)
{
    struct sdn_addresses *addresses = user;
    if (atl_text_begins(path, SDN_ADDRESSES_FOLDER)) {
        addresses->has_reservations = false;
        addresses->is_dhcp_outdated = true;
    } else if (atl_text_begins(path, "sdn/") || atl_text_begins(path, "priv/sdn/")) {
        addresses->has_servers = false;
        addresses->is_dhcp_outdated = true;
        for (struct sdn_address_job *job = addresses->jobs; job != NULL; job = job->next)
            job->retry_at = 0;
    } else if (!atl_text_begins(path, "nodes/") && !atl_text_begins(path, ".state/directory/")) {
        return;
    }
    addresses->is_outdated = true;
}

struct sdn_addresses *sdn_addresses_open(struct sdn *sdn)
{
    struct sdn_addresses *addresses = atl_new0(struct sdn_addresses);
    addresses->sdn = sdn;
    addresses->is_outdated = addresses->is_dhcp_outdated = true;
    atl_tree_cache_on_change(sdn->tree_cache, "", on_file_change, addresses);
    atl_tree_cache_on_batch(sdn->tree_cache, sdn_addresses_on_batch, addresses);
    sdn_serve_servers(addresses);
    sdn_serve_addresses(addresses);
    return addresses;
}

void sdn_addresses_close(struct sdn_addresses **addresses)
{
    struct sdn_addresses *own = ATL_STEAL(*addresses);
    if (own == NULL)
        return;
    own->is_closing = true;
    sdn_address_jobs_close(own);
    sdn_addresses_stop_following(own);
    atl_arena_done(&own->servers_arena);
    atl_arena_done(&own->reservations_arena);
    atl_arena_done(&own->foreign_arena);
    free(own);
}
