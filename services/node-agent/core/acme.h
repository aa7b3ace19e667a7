/* The decisions of the ACME client (RFC 8555). Results live in the arena. */
#ifndef NODE_CORE_ACME_H
#define NODE_CORE_ACME_H

#include "atoll/certificate/v1/certificate.pb-c.h"
#include "atoll/node/v1/host.pb-c.h"
#include "pure/access/acl.h"
#include "pure/base/error.h"

/*
 * True after two thirds of the lifetime. A fixed number of days would not do, because authorities keep
 * shortening lifetimes.
 */
bool node_is_renewal_due(int64_t not_before, int64_t not_after, int64_t now);

struct node_domain {
    const char *name;
    const char *plugin;
    const char *alias; /* or NULL */
};
constexpr int NODE_DOMAINS_MAX = 100;

/* Lists the names of a node's certificate in lower case. Errors: ATL_E_STATE none, too many, or one twice. */
enum atl_code node_list_domains(const Atoll__Node__V1__NodeConfig *config, struct atl_arena *arena,
                                struct node_domain domains[NODE_DOMAINS_MAX], size_t *ret_count,
                                struct atl_error *err);
/* Returns the name of the TXT record for dns-01. */
char *node_name_record(const struct node_domain *domain, struct atl_arena *arena);

/*
 * Parses the `data` of a plugin into KEY=value items. `data` may be NULL.
 * Errors: ATL_E_INVALID; the message shows no values.
 */
enum atl_code node_parse_variables(const char *data, struct atl_arena *arena, struct atl_list *ret_variables,
                                   struct atl_error *err);
/* Returns the input of nsupdate(1) that adds or deletes the record. Errors: ATL_E_INVALID. */
enum atl_code node_write_update(const struct atl_list *variables, bool adds, const char *record,
                                const char *value, struct atl_arena *arena, char **ret_text,
                                struct atl_error *err);

/*
 * Returns the details of an ACME problem document and its subproblems, or NULL. `body` may also be an ACME
 * order that contains the document.
 */
char *node_describe_problem(const char *body, struct atl_arena *arena);

struct node_challenge {
    const char *url; /* NULL: not offered */
    const char *token;
};
struct node_authorization {
    const char *status;
    const char *name; /* with "*." for a wildcard */
    struct node_challenge http;
    struct node_challenge dns;
};
/* Parses an ACME authorization. It leaves out a challenge whose token is not base64url. */
struct node_authorization node_parse_authorization(const char *body, struct atl_arena *arena);

#endif
