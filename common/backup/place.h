/* Opens the repository of a BackupPlace. The library atl_pbs_place joins the messages with the client. */
#ifndef ATL_BACKUP_PLACE_H
#define ATL_BACKUP_PLACE_H

#include "atoll/backup/v1/place.pb-c.h"
#include "backup/client.h"

/* An embedded value. All zero may be passed to _done. */
struct atl_pbs_place {
    struct atl_pbs_client *client;
    struct atl_pbs_snapshot snapshot;
    const struct atl_pbs_key *key; /* NULL, or the address of key_value */
    struct atl_pbs_key key_value;
};

/* Does not connect. Errors: INVALID the place has no repository, or a bad name or key. */
enum atl_code atl_pbs_place_init(struct atl_pbs_place *place, const Atoll__Backup__V1__BackupPlace *message,
                                 struct atl_error *err);
void atl_pbs_place_done(struct atl_pbs_place *place);
#define ATL_PBS_PLACE_AT_EXIT ATL_CLEANUP(atl_pbs_place_done)

#endif
