/* Maps bus error codes to HTTP statuses and to the messages that clients match. */
#ifndef GATEWAY_CORE_STATUS_H
#define GATEWAY_CORE_STATUS_H

#include "pure/base/error.h"

/* The origin of an error. The same code maps to another status if no service answered. */
enum gateway_origin {
    GATEWAY_FROM_SERVICE,     /* a service returned the error */
    GATEWAY_NOT_REACHED,      /* the call was never sent */
    GATEWAY_CONNECTION_BROKE, /* sent, and no answer came back */
};

/* The HTTP status of an error. Never 200 for an error, 200 for ATL_OK. */
int gateway_status_of(enum atl_code code, enum gateway_origin origin);

/*
 * The status of a method's error, where Proxmox VE has another one than its code gives, or else 0. `method`
 * is the name on the bus. errors may be NULL.
 */
int gateway_status_exception(const char *method, const struct atl_error *error,
                             const struct atl_errors *errors);

/*
 * The text for the reason phrase and `message`. This is the error's own text, unless clients expect a fixed
 * one ("Parameter verification failed.").
 */
const char *gateway_status_sentence(const struct atl_error *error, bool has_field_errors);

#endif
