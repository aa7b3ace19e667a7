/*
 * Signed texts, "PAYLOAD:TIME::SIGNATURE". A client holds one between the steps of a login, so that any node
 * can continue it.
 */
#ifndef CONFIG_CORE_IDENTITY_SIGNED_H
#define CONFIG_CORE_IDENTITY_SIGNED_H

#include "pure/access/ticket.h"

constexpr int CONFIG_SIGNED_LIFE_S = 600;

struct config_signer {
    const uint8_t *key; /* ATL_CSRF_KEY_SIZE bytes */
    int64_t now;
    struct atl_arena *arena; /* for the results */
};

/* Derives a secret of 43 characters from the key and two texts. */
char *config_signer_derive(const struct config_signer *signer, const char *purpose, const char *text);

/* The signature also covers the purpose, which is not part of the result. */
char *config_signed_create(const struct config_signer *signer, const char *purpose, const char *payload);
/* Returns the payload, or NULL if the text is forged, expired or for another purpose. */
char *config_signed_read(const struct config_signer *signer, const char *purpose, const char *text);

#endif
