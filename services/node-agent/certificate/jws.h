/* Keys and signatures of an ACME account, with cjose. Keys are JWK texts. Results live in the arena. */
#ifndef NODE_CERTIFICATE_JWS_H
#define NODE_CERTIFICATE_JWS_H

#include "pure/base/arena.h"

char *node_create_jwk(struct atl_arena *arena);
/* These return NULL if the key or the header is invalid. */
char *node_public_jwk(const char *jwk, struct atl_arena *arena);
char *node_thumbprint(const char *jwk, struct atl_arena *arena);
/* Returns a flattened JWS. header: the protected header, in JSON. */
char *node_sign(const char *jwk, const char *header, const char *payload, struct atl_arena *arena);

#endif
