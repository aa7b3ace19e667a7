/* A cluster signs the fingerprints of its nodes, so that other sites accept a renewed certificate. */
#ifndef ATL_PURE_SITE_PROOF_H
#define ATL_PURE_SITE_PROOF_H

#include "pure/base/arena.h"

#define ATL_SITES_FILE    "sites.cfg"
#define ATL_SITE_KEY_FILE "priv/site-identity.key" /* the private key */
#define ATL_PLANS_FILE    "recovery.cfg"
#define ATL_CLAIMS_FILE   ".state/recovery/_claims"
/*
 * The file SITE/ID has the identity of the guest for which the rules on /sites/SITE/vms/ID were made.
 * config-store removes those rules with the file.
 */
#define ATL_SITE_GUESTS_FOLDER ".state/site-guests/"

/* Keys and signatures are Ed25519, in base64. These two return NULL for an invalid key. */
char *atl_site_proof_public_key(const char *private_key, struct atl_arena *arena);
char *atl_site_proof_sign(const char *private_key, const char *nonce, const char *fingerprints,
                          struct atl_arena *arena);

bool atl_site_proof_verify(const char *public_key, const char *nonce, const char *fingerprints,
                           const char *signature);

#endif
