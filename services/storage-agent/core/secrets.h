/*
 * The secrets of storages. They are files in the tree:
 *     priv/storage/ID.pw            the password
 *     priv/storage/ID.enc           the key file for new backups
 *     priv/storage/ID.master.pem    the public master key
 *     priv/storage/keys/HEX.enc     a key that a storage had earlier; Atoll never deletes a key
 *     priv/ceph/ID.keyring          the keyring of an rbd storage; ID.secret for cephfs
 *     priv/zfs/PORTAL_id_rsa        the ssh key of all zfs storages of that server
 */
#ifndef STORAGE_CORE_SECRETS_H
#define STORAGE_CORE_SECRETS_H

#include "backup/format/key.h"
#include "core/config.h"

#define STORAGE_SECRETS      "priv/storage/"
#define STORAGE_CEPH_SECRETS "priv/ceph/"
#define STORAGE_ZFS_SECRETS  "priv/zfs/"

/* Returns the file in the tree that has the credential for storage-worker, or NULL if the type has none. */
const char *storage_credential_path(const char *type, const char *id,
                                    const Atoll__Storage__V1__Config *settings, struct atl_arena *arena);
/* Returns the credential in such a file. A password may follow "password=". */
const char *storage_credential_read(const char *type, const void *bytes, size_t size,
                                    struct atl_arena *arena);

/* Gives a copy of one file below STORAGE_SECRETS to the storage that it belongs to. Ignores other files. */
void storage_secrets_add(struct storage_config *config, const char *path, const void *bytes, size_t size,
                         struct atl_arena *arena);

/* Errors: ATL_E_INVALID, for the parameter encryption-key. */
enum atl_code storage_key_fingerprint(const char *key, char ret_text[ATL_PBS_FINGERPRINT_TEXT_SIZE],
                                      struct atl_error *err);

/* Returns the key with this fingerprint, or NULL. A fingerprint may be shortened to its first eight bytes. */
const char *storage_key_find(const struct storage_keyring *keyring, const char *fingerprint);

/*
 * Returns the key for new backups; NULL if they are not encrypted.
 * Errors: ATL_E_STATE storage.cfg asks for encryption, but the key file is missing or damaged.
 */
enum atl_code storage_key_for_backups(const struct storage_definition *storage, const char **ret_key,
                                      struct atl_error *err);

/* Returns the namespace for a cluster's name. */
const char *storage_namespace_of(const char *corosync_conf, const char *node, struct atl_arena *arena);

#endif
