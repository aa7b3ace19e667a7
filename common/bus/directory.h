/*
 * The directory lists the nodes of the cluster, their addresses, and the public keys of their services. The
 * bus uses it to reach other nodes and to identify remote callers. It rejects callers that are not listed.
 *
 * The directory starts from a copy on disk. atl_directory_follow() then updates it from the files in
 * `.state/directory/`; config-store calls atl_directory_update() directly. Call all functions from the loop's
 * thread.
 */
#ifndef ATL_BUS_DIRECTORY_H
#define ATL_BUS_DIRECTORY_H

#include "pure/base/base.h"
#include "pure/base/error.h"

constexpr int ATL_BUS_KEY_SIZE = 32;       /* size of a public or secret CURVE key */
constexpr int ATL_DIRECTORY_NODES = 256;   /* further records are ignored */
constexpr int ATL_DIRECTORY_KEYS = 16;     /* services of a node */
constexpr int ATL_DIRECTORY_RECORD = 4096; /* bytes of a packed record */
constexpr int ATL_PROTOCOL_MINOR = 2;      /* our minor protocol version, which each node announces */
#define ATL_DIRECTORY_PREFIX ".state/directory/"

struct atl_directory;

struct atl_directory_key {
    char service[32];
    uint8_t public_key[ATL_BUS_KEY_SIZE];
};

struct atl_directory_node {
    char node[64];
    char address[64]; /* IPv4 or IPv6, without brackets */
    uint32_t protocol_minor;
    bool associate; /* not a cluster node: a host that runs only the services below */
    size_t key_count;
    struct atl_directory_key keys[ATL_DIRECTORY_KEYS];
};

struct atl_directory *atl_directory_new(void);
void atl_directory_free(struct atl_directory **directory); /* free the bus and the tree cache first */

/*
 * Adds or replaces a node's record; bytes NULL deletes it. An invalid record (bad encoding, bad address, two
 * keys for one service) counts as deleted. Calls the listeners if the directory changed.
 */
void atl_directory_update(struct atl_directory *directory, const char *node, const void *bytes, size_t size);

/* Borrowed until the next update; NULL: not in the directory. */
const struct atl_directory_node *atl_directory_node(const struct atl_directory *directory, const char *node);
const uint8_t *atl_directory_key(const struct atl_directory *directory, const char *service,
                                 const char *node);
/* Finds the service and node that own a key. A key that two services claim has no owner. */
bool atl_directory_owner(const struct atl_directory *directory, const uint8_t key[ATL_BUS_KEY_SIZE],
                         const char **ret_service, const char **ret_node);
size_t atl_directory_count(const struct atl_directory *directory);
/* Nodes are sorted by name. The result is borrowed until the next update. */
const struct atl_directory_node *atl_directory_at(const struct atl_directory *directory, size_t index);

/*
 * Returns a service's TCP port for calls; the next port is for events (decision 0010). Returns 0 for an
 * unknown service.
 */
uint16_t atl_directory_port(const char *service);

/* Calls fn after each change of the directory. At most 4 listeners. */
typedef void atl_directory_fn(void *user);
void atl_directory_on_change(struct atl_directory *directory, atl_directory_fn *fn, void *user);
void atl_directory_remove_listener(struct atl_directory *directory, atl_directory_fn *fn, const void *user);

/* --- the copy on disk --- */

/*
 * Loads the copy if it exists, and from then on replaces it atomically after each change (mode 0600). The
 * damaged part of a copy is skipped with a warning. path is copied. Blocks while it reads a small file.
 */
void atl_directory_persist(struct atl_directory *directory, const char *path);

#endif
