/*
 * The requests to NetBox, phpIPAM and PowerDNS. The caller supplies the transport. Each operation looks first
 * and can be repeated. None changes an entry that Atoll has not made.
 */
#ifndef SDN_CORE_ADDRESSES_API_H
#define SDN_CORE_ADDRESSES_API_H

#include "core/addresses/reservation.h"
#include "pure/base/buf.h"
#include "pure/formats/json_read.h"

struct sdn_api_request {
    const char *method;
    const char *path; /* below the server's url */
    const char *body; /* JSON, or NULL */
};

struct sdn_api {
    /* Errors: there was no answer. */
    enum atl_code (*send)(const struct sdn_api *api, const struct sdn_api_request *request, long *ret_status,
                          struct atl_buf *answer, struct atl_error *err);
    void *user;
    struct atl_arena *arena;
    const char *type;
    uint32_t section;        /* phpIPAM */
    uint32_t ttl;            /* PowerDNS */
    uint32_t reverse_prefix; /* PowerDNS: of the reverse zones of IPv6; 0: the longest zone */
};

/*
 * Sends a request. The answer, which may be of any type, is the member "body" of *ret_answer; the caller
 * frees that. Errors: ATL_E_ABSENT status 404; ATL_E_DENIED status 403; ATL_E_STATE any other refusal; those
 * of `send`.
 */
enum atl_code sdn_api_call(const struct sdn_api *api, struct sdn_api_request request,
                           json_object **ret_answer, struct atl_error *err);

/* --- ipam.c --- */

/*
 * Adds or updates the address, its subnet and the gateway, which may be NULL.
 * Errors: ATL_E_EXISTS the IPAM has another entry or a marked range; then it adds that address and others
 * that are taken to `foreign`.
 */
enum atl_code sdn_ipam_register(const struct sdn_api *api, const struct sdn_reservation *reservation,
                                const char *gateway, struct sdn_reservations *foreign, struct atl_error *err);
enum atl_code sdn_ipam_unregister(const struct sdn_api *api, const struct sdn_reservation *reservation,
                                  struct atl_error *err);

/* --- powerdns.c --- */

/* These two add the record, or remove it. Errors: ATL_E_STATE, also if others have the name. */
enum atl_code sdn_dns_put_name(const struct sdn_api *api, const struct sdn_reservation *reservation,
                               bool is_present, struct atl_error *err);
enum atl_code sdn_dns_put_pointer(const struct sdn_api *api, const struct sdn_reservation *reservation,
                                  bool is_present, struct atl_error *err);

#endif
