/* The ACME client (RFC 8555): a session with a directory, accounts, plugins and the proofs of names. */
#ifndef NODE_CERTIFICATE_ACME_H
#define NODE_CERTIFICATE_ACME_H

#include "atoll/certificate/v1/certificate.pb-c.h"
#include "core/acme.h"
#include "program/http.h"

#define NODE_LETS_ENCRYPT "https://acme-v02.api.letsencrypt.org/directory"

/* --- session.c --- */

struct node_acme {
    struct atl_oneshot *call;
    Atoll__Certificate__V1__Account *account; /* without a location, requests carry the public key */
    const char *directory;                    /* the JSON of the server's directory */
    const char *proxy;
    const char *nonce;
};

/* Fetches the account's directory. Errors: ATL_E_UNAVAILABLE. */
enum atl_code node_acme_open(struct atl_oneshot *call, Atoll__Certificate__V1__Account *account,
                             struct node_acme *ret_acme, struct atl_error *err);
/*
 * Sends a signed request. The payload "" only reads the resource, and a NULL url fails.
 * Errors: ATL_E_UNAVAILABLE; ATL_E_STATE, with the server's message.
 */
enum atl_code node_acme_post(struct node_acme *acme, const char *url, const char *payload,
                             struct node_response *ret_response, struct atl_error *err);
/*
 * Polls an ACME order or authorization until it has the wanted status.
 * Errors: ATL_E_STATE it has become invalid; ATL_E_DEADLINE.
 */
enum atl_code node_acme_wait(struct node_acme *acme, const char *url, const char *status, char **ret_body,
                             struct atl_error *err);
/* Returns a string member of a JSON object, or NULL. */
char *node_json_text(struct atl_oneshot *call, const char *json, const char *key);

/* --- accounts.c, plugins.c --- */

/* Reads an ACME account from the tree. Errors: ATL_E_ABSENT; ATL_E_STATE its file is damaged. */
enum atl_code node_read_account(struct atl_oneshot *call, const char *name, struct atl_file *ret_file,
                                Atoll__Certificate__V1__Account **ret_account, struct atl_error *err);
/* Reads and checks an ACME plugin. Errors: ATL_E_STATE this node cannot use it. */
enum atl_code node_read_plugin(struct atl_oneshot *call, const char *id,
                               const Atoll__Certificate__V1__Plugin **ret_plugin, struct atl_error *err);

/* --- http01.c, dns01.c --- */

struct node_responder {
    const char *path;
    const char *text;
    struct atl_loop *loop;
    struct atl_process *process;
    bool has_ended;
};
/* Answers one path on port 80, in a process without privileges. */
enum atl_code node_start_responder(struct node_responder *responder, struct atl_error *err);
void node_stop_responder(struct node_responder *responder);

/* --- dns_scripts.c --- */

struct node_dns_script {
    const char *path;    /* NULL: the node has no script for the API */
    const char *library; /* the shell reads it first; NULL: none */
};
/* Prefers a script in NODE_DNS_SCRIPTS to that of an installed acme.sh. */
struct node_dns_script node_find_dns_script(struct atl_oneshot *call, const char *api);
/* Lists the APIs that have a script. */
struct atl_list node_list_dns_apis(struct atl_oneshot *call);

/* --- dns01.c --- */

enum atl_code node_change_record(struct atl_oneshot *call,
                                 const Atoll__Certificate__V1__PluginSettings *plugin, bool adds,
                                 const char *record, const char *value, struct atl_error *err);

#endif
