/* Reads and changes ceph.conf. A change keeps all other lines. Blanks, dashes and underscores in a key are
 * equal. */
#ifndef CEPH_CORE_CONF_H
#define CEPH_CORE_CONF_H

#include "atoll/ceph/v1/cluster.pb-c.h"
#include "pure/access/acl.h"
#include "pure/storage/ceph.h"

#define CEPH_MON_KEYRING "priv/ceph.mon.keyring"

/* Returns the last value, or NULL. */
char *ceph_conf_get(const char *conf, const char *section, const char *key, struct atl_arena *arena);
/* Returns `conf` with the key set. A NULL value deletes the key, and a NULL key deletes the section. */
char *ceph_conf_set(const char *conf, const char *section, const char *key, const char *value,
                    struct atl_arena *arena);
/* Lists the daemons of a kind that have a section, without the kind: "n1" for [mon.n1]. */
struct atl_list ceph_conf_daemons(const char *conf, const char *kind, struct atl_arena *arena);

#define CEPH_MASK "***"
/* True if the setting holds a password or a key: its name says so, or its value is a URL with a login. */
bool ceph_is_secret(const char *name, const char *value, struct atl_arena *arena);
/* Returns `conf` with CEPH_MASK in place of each secret value, also in comments. */
char *ceph_conf_mask(const char *conf, struct atl_arena *arena);

/*
 * Returns `conf` with the missing defaults added, and with the networks that the request names. `conf` may be
 * NULL.
 */
char *ceph_conf_init(const char *conf, const Atoll__Ceph__V1__InitRequest *request, const char *fsid,
                     struct atl_arena *arena);

/* True if mon_host has the address. */
bool ceph_conf_lists(const char *conf, const char *address, struct atl_arena *arena);
/* Adds the address to mon_host, or removes it. */
char *ceph_conf_list(const char *conf, const char *address, bool is_listed, struct atl_arena *arena);

#endif
