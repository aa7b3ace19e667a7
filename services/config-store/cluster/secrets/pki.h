/* The cluster's certificate authority (CA) and the certificates of etcd: EC P-256, with OpenSSL. */
#ifndef CONFIG_CLUSTER_SECRETS_PKI_H
#define CONFIG_CLUSTER_SECRETS_PKI_H

#include "cluster/node_files.h"

/* The files of a CA. If the certificate file holds several certificates, the first belongs to the key. */
struct config_pki_authority {
    const char *key;
    const char *cert;
};
extern const struct config_pki_authority config_pki_current; /* DIR/ca.key, DIR/etcd/ca.pem */
extern const struct config_pki_authority config_pki_next;    /* in DIR/next */

/* Creates a CA with the common name `name`. Its key file has mode 0600. Errors: ATL_E_IO, ATL_E_INTERNAL. */
enum atl_code config_pki_create_ca(const struct config_node_files *node_files,
                                   const struct config_pki_authority *authority, const char *name,
                                   struct atl_error *err);
/* Creates DIR/etcd/node.key and returns a certificate request for it (PEM). */
enum atl_code config_pki_create_key(const struct config_node_files *node_files, struct atl_buf *ret_csr,
                                    struct atl_error *err);
/* Returns a certificate request for the existing key. Errors: ATL_E_IO, ATL_E_ABSENT, ATL_E_INTERNAL. */
enum atl_code config_pki_request(const struct config_node_files *node_files, struct atl_buf *ret_csr,
                                 struct atl_error *err);

struct config_pki_subject { /* names in the certificate; names in the request are ignored */
    const char *node;
    const char *address;
    const char *cluster; /* corosync-qnetd recognises nodes by this name; NULL: not a node */
};
/*
 * Signs a request with the CA key. The certificate is valid for node_files->life_s.
 * Errors: ATL_E_STATE this node lacks the CA key; ATL_E_INVALID "csr" malformed or not signed with its own
 * key.
 */
enum atl_code config_pki_sign(const struct config_node_files *node_files,
                              const struct config_pki_authority *authority, const char *csr,
                              const struct config_pki_subject *subject, struct atl_buf *ret_cert,
                              struct atl_error *err);

constexpr int CONFIG_KEY_HASH = 32;
/* Verifies a request and returns the SHA-256 of its public key. Errors: ATL_E_INVALID "csr". */
enum atl_code config_pki_key_hash(const char *csr, uint8_t ret_hash[CONFIG_KEY_HASH], struct atl_error *err);

/* Returns true if the file's first certificate is due for renewal (core/cluster/rotation.h) or unreadable. */
bool config_pki_due(const struct config_node_files *node_files, const char *name, int64_t now);

#endif
