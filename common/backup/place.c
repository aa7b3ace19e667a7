/* Opens the repository of a BackupPlace. */
#include "backup/place.h"

#include <stdio.h>
#include <string.h>

enum atl_code atl_pbs_place_init(struct atl_pbs_place *place, const Atoll__Backup__V1__BackupPlace *message,
                                 struct atl_error *err)
{
    const Atoll__Backup__V1__Repository *from = message->repository;
    *place = (struct atl_pbs_place){0};
    if (!from || !message->kind || !message->has_vmid || !message->has_time || from->port > UINT16_MAX)
        return atl_fail(err, ATL_E_INVALID, NULL, "%s is not a snapshot on a backup server", message->volid);
    char id[16];
    snprintf(id, sizeof id, "%" PRIu32, message->vmid);
    const char *type = strcmp(message->kind, "lxc") == 0 ? "ct" : "vm";
    enum atl_code code = atl_pbs_snapshot_init(&place->snapshot, type, id, message->time, err);
    if (code == ATL_OK && from->key) {
        code = atl_pbs_key_from_text(from->key, NULL, &place->key_value, err);
        place->key = &place->key_value;
    }
    struct atl_pbs_repository repository = {
        .server = from->server,
        .port = (uint16_t)from->port,
        .datastore = from->datastore,
        .ns = from->namespace_,
        .username = from->username,
        .password = from->password,
        .fingerprint = from->fingerprint,
    };
    if (code == ATL_OK)
        code = atl_pbs_client_new(&repository, &place->client, err);
    if (code != ATL_OK)
        atl_pbs_place_done(place);
    return code;
}

void atl_pbs_place_done(struct atl_pbs_place *place)
{
    atl_pbs_client_free(ATL_STEAL(place->client));
    atl_pbs_key_done(&place->key_value);
    place->key = NULL;
}
