/* The master key: an RSA key pair that recovers the encryption key from any snapshot. */
#ifndef ATL_BACKUP_MASTER_H
#define ATL_BACKUP_MASTER_H

#include "backup/format/key.h"

#define ATL_PBS_MASTER_BLOB "rsa-encrypted.key.blob"

/* Appends the key file, encrypted for a public key. Errors: INVALID no RSA key in PEM, or one too short. */
enum atl_code atl_pbs_master_seal(const char *public_pem, const struct atl_pbs_key *key, struct atl_buf *out,
                                  struct atl_error *err);

/*
 * The reverse. `passphrase` unlocks the private key and may be NULL.
 * Errors: INVALID; UNAUTHENTICATED the key needs a passphrase.
 */
enum atl_code atl_pbs_master_open(const char *private_pem, const char *passphrase,
                                  const struct atl_buf *sealed, struct atl_pbs_key *ret_key,
                                  struct atl_error *err);

#endif
