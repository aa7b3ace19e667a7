/*
 * The certificates of this node. The gateway serves cert.pem and key.pem in its folder. While it serves an
 * uploaded or ACME certificate, the node's own pair is kept in the state folder of atoll-node-agent. Hold the
 * lock for every change.
 */
#ifndef NODE_CERTIFICATE_FILES_H
#define NODE_CERTIFICATE_FILES_H

#include "certificate/x509.h"
#include "program/host.h"

#define NODE_AUTHORITY "pve-root-ca.pem"

enum atl_code node_lock_certificates(struct atl_oneshot *call, int *ret_fd, struct atl_error *err);
/* Describes the gateway's certificate, or returns NULL. authority: its PEM, or "". */
Atoll__Certificate__V1__Certificate *node_read_active(struct atl_oneshot *call, const char *authority);
/* Describes the node's own certificate while another is in use, or returns NULL. */
Atoll__Certificate__V1__Certificate *node_read_spare(struct atl_oneshot *call, const char *authority);
/*
 * Returns the name of a certificate in the node's folder of the tree that differs from the gateway's, or
 * NULL. Scripts for Proxmox VE put it there, but the gateway does not read it.
 */
const char *node_find_unused_certificate(struct atl_oneshot *call);
/* Reads the certificate and key that the gateway serves. Errors: ATL_E_STATE another program manages them. */
enum atl_code node_read_pair(struct atl_oneshot *call, struct node_pair *ret_pair, struct atl_error *err);
/* Lets the gateway serve this pair, and keeps the node's own as a spare. origin: "uploaded" or "acme". */
enum atl_code node_install_custom(struct atl_oneshot *call, const struct node_pair *pair, const char *origin,
                                  struct atl_error *err);
/* Replaces the node's own pair, whether or not it is in use. */
enum atl_code node_install_own(struct atl_oneshot *call, const struct node_pair *pair, struct atl_error *err);
enum atl_code node_restore_own(struct atl_oneshot *call, struct atl_error *err);
/* Completes an installation that was interrupted between the two files. */
enum atl_code node_finish_installation(struct atl_oneshot *call, struct atl_error *err);

/* authority.c: renews the node's own certificate if it is due and the cluster's authority has signed it. */
enum atl_code node_renew_own(struct atl_oneshot *call, struct atl_error *err);
/* Signs and installs the node's own certificate. `names` are added to the node's names and addresses. */
enum atl_code node_issue_own(struct atl_oneshot *call, struct atl_list names, struct node_pair *ret_pair,
                             struct atl_error *err);

#endif
