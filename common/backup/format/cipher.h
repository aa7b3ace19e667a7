/* AES-256-GCM as blobs and key files use it: an IV of 16 bytes, and no associated data. Pure. */
#ifndef ATL_BACKUP_FORMAT_CIPHER_H
#define ATL_BACKUP_FORMAT_CIPHER_H

#include "backup/format/key.h"

/* The 32 bytes in front of the encrypted data. */
struct atl_pbs_seal {
    uint8_t iv[16];
    uint8_t tag[16];
};

/* Reads seal->iv and writes seal->tag. `to` may equal `from`. */
void atl_pbs_encrypt(const uint8_t secret[ATL_PBS_KEY_BYTES], struct atl_pbs_seal *seal, const void *from,
                     size_t size, void *to);
[[nodiscard]] bool atl_pbs_decrypt(const uint8_t secret[ATL_PBS_KEY_BYTES], const struct atl_pbs_seal *seal,
                                   const void *from, size_t size, void *to);

#endif
