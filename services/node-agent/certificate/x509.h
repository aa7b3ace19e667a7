/* Reads and makes certificates with OpenSSL. All keys and certificates are PEM texts in the arena. */
#ifndef NODE_CERTIFICATE_X509_H
#define NODE_CERTIFICATE_X509_H

#include "atoll/certificate/v1/certificate.pb-c.h"
#include "pure/access/acl.h"
#include "pure/base/error.h"

struct node_pair {
    char *chain;
    char *key;
};

/*
 * Describes the first certificate of a chain, or returns NULL if there is none. The caller sets filename,
 * origin and active.
 */
Atoll__Certificate__V1__Certificate *node_describe_certificate(const char *chain, struct atl_arena *arena);
bool node_is_signed_by(const char *chain, const char *issuer);
/* Checks that a server can use the pair, and drops all other text from it. Errors: ATL_E_INVALID. */
enum atl_code node_check_pair(struct node_pair *pair, struct atl_arena *arena, struct atl_error *err);

struct node_pair node_create_authority(struct atl_arena *arena);
/*
 * Creates a key, and a certificate that the authority signs. `name` is the subject, and `names` lists the
 * host names and addresses. Errors: ATL_E_STATE the authority is damaged.
 */
enum atl_code node_issue_certificate(const struct node_pair *authority, const char *name,
                                     const struct atl_list *names, struct atl_arena *arena,
                                     struct node_pair *ret_pair, struct atl_error *err);
/* Creates a key, and returns a certificate signing request for the names, in base64url. */
char *node_create_request(const struct atl_list *names, struct atl_arena *arena, char **ret_key);
/* Returns the first certificate in base64url, or NULL. */
char *node_encode_certificate(const char *chain, struct atl_arena *arena);
char *node_encode_base64url(const void *bytes, size_t size, struct atl_arena *arena);

#endif
