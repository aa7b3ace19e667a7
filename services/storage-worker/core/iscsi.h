/* iSCSI: addresses, names of LUNs, and the answers of targets, the kernel and iscsiadm. */
#ifndef WORKER_CORE_ISCSI_H
#define WORKER_CORE_ISCSI_H

#include "atoll/storage/v1/worker.pb-c.h"
#include "pure/base/arena.h"

constexpr int WORKER_LUNS_MAX = 4096;

struct worker_portal {
    char *host; /* without brackets */
    char *port;
    char *text; /* HOST:PORT, with brackets around an IPv6 address */
};
/* Reads HOST, HOST:PORT or [IPV6]:PORT, and ignores a ",TAG" after it. Returns false for other text. */
bool worker_portal_read(const char *text, struct atl_arena *arena, struct worker_portal *ret_portal);

/* True for the name of a target or an initiator: iqn., eui. or naa., then letters, digits and _.:- */
bool worker_iscsi_name_ok(const char *name);
/* Returns the name in the text of initiatorname.iscsi, or NULL. Changes the text. */
const char *worker_initiator_find(char *text);

/* Adds a finding with the target as its name and HOST:PORT as its detail, unless one is malformed. */
void worker_targets_add(Atoll__Storage__V1__WorkerReply *reply, size_t *capacity, const char *target,
                        const char *portal, struct atl_arena *arena);
/* The same for each line "PORTAL,TAG TARGET" of iscsiadm. Changes the text. */
void worker_targets_read(char *text, struct atl_arena *arena, Atoll__Storage__V1__WorkerReply *reply);

/* Reads the data of REPORT LUNS, and returns the number of LUNs. */
size_t worker_luns_read(const uint8_t *data, size_t size, uint16_t ret_luns[WORKER_LUNS_MAX]);
/* Reads the data of READ CAPACITY (16). Returns 0 if it is malformed. */
uint64_t worker_capacity_read(const uint8_t *data, size_t size);
/* True if the page "unit serial number" of INQUIRY has this serial, after any words and blanks. */
bool worker_serial_is(const uint8_t *data, size_t size, const char *serial);

/* Converts the kernel's "naa.6001..." to udev's "scsi-36001...". Returns NULL if the LUN has no such id. */
const char *worker_lun_id(const char *wwid, struct atl_arena *arena);
/* Returns the id in a volume name such as "0.0.1.scsi-36001...", or NULL. */
const char *worker_lun_id_of_name(const char *name);

#endif
