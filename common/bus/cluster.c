/* Cluster support of the bus: loads the service's key and applies changes of the directory. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bus/internal.h"
#include "io/fs.h"

constexpr int Z85_KEY = 40; /* a key as text */

/* --- the key --- */

/* Writes a new key to a temporary file and links it to `path`. In a race, the first key wins. */
static enum atl_code create_key(const char *path, struct atl_error *err)
{
    char public_text[Z85_KEY + 1];
    char secret_text[Z85_KEY + 1];
    if (zmq_curve_keypair(public_text, secret_text) != 0)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "libzmq cannot generate a key: %s",
                        zmq_strerror(zmq_errno()));
    ATL_FREE_AT_EXIT char *temporary = atl_format("%s.%d", path, (int)getpid());
    const struct atl_fs_write_options options = {
        .open_flags = O_CREAT | O_TRUNC | O_NOFOLLOW, .mode = 0600, .sync = true};
    bool written = atl_fs_write(temporary, secret_text, Z85_KEY, &options, NULL) == ATL_OK;
    explicit_bzero(secret_text, sizeof secret_text);
    if (written)
        written = link(temporary, path) == 0 || errno == EEXIST;
    int error = errno;
    (void)unlink(temporary);
    if (!written)
        return atl_fail(err, ATL_E_IO, NULL, "cannot create the key '%s': %s", path, strerror(error));
    return ATL_OK;
}

/* Returns ATL_E_ABSENT if the file does not exist. */
static enum atl_code read_key(const char *path, char text[Z85_KEY + 1], struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    if (fd < 0)
        return atl_fail(err, errno == ENOENT ? ATL_E_ABSENT : ATL_E_IO, NULL, "cannot read the key '%s': %s",
                        path, strerror(errno));
    char bytes[Z85_KEY + 2];
    ssize_t size = atl_read_all(fd, bytes, sizeof bytes);
    struct stat status;
    bool private = fstat(fd, &status) == 0 && (status.st_mode & 077) == 0;
    if (!private)
        return atl_fail(err, ATL_E_IO, NULL, "the key '%s' must be accessible only to its owner", path);
    if (size != Z85_KEY)
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' does not contain a valid key", path);
    memcpy(text, bytes, Z85_KEY);
    text[Z85_KEY] = '\0';
    explicit_bzero(bytes, sizeof bytes);
    return ATL_OK;
}

static enum atl_code load_key(struct atl_bus_cluster_state *cluster, const char *path, struct atl_error *err)
{
    char secret_text[Z85_KEY + 1];
    char public_text[Z85_KEY + 1];
    enum atl_code code = read_key(path, secret_text, err);
    if (code == ATL_E_ABSENT) {
        code = create_key(path, err);
        if (code == ATL_OK)
            code = read_key(path, secret_text, err);
    }
    if (code != ATL_OK)
        return code;
    bool good = zmq_z85_decode(cluster->secret_key, secret_text) != NULL &&
                zmq_curve_public(public_text, secret_text) == 0 &&
                zmq_z85_decode(cluster->public_key, public_text) != NULL;
    explicit_bzero(secret_text, sizeof secret_text);
    return good ? ATL_OK : atl_fail(err, ATL_E_INVALID, NULL, "'%s' does not contain a valid key", path);
}

enum atl_code atl_bus_key(const char *key_file, uint8_t ret_public_key[ATL_BUS_KEY_SIZE],
                          struct atl_error *err)
{
    struct atl_bus_cluster_state loaded = {.directory = NULL};
    enum atl_code code = load_key(&loaded, key_file, err);
    explicit_bzero(loaded.secret_key, sizeof loaded.secret_key);
    if (code == ATL_OK)
        memcpy(ret_public_key, loaded.public_key, sizeof loaded.public_key);
    return code;
}

/* --- changes of the directory --- */

static bool is_node_removed(const struct atl_bus *bus, const char *node)
{
    return node != NULL && atl_directory_node(bus->cluster->directory, node) == NULL;
}

static void sweep_ports(struct atl_bus *bus)
{
    for (struct atl_bus_port **link = &bus->ports; *link != NULL;) {
        struct atl_bus_port *port = *link;
        if (!is_node_removed(bus, port->node) || port->requests != NULL) {
            link = &port->next;
            continue;
        }
        *link = port->next;
        atl_bus_port_free(port);
    }
}

static void sweep_peers(struct atl_bus *bus)
{
    for (struct atl_bus_peer **link = &bus->peers; *link != NULL;) {
        struct atl_bus_peer *peer = *link;
        if (!is_node_removed(bus, peer->node) || peer->calls > 0) {
            link = &peer->next;
            continue;
        }
        *link = peer->next;
        atl_bus_peer_free(peer);
        bus->remote_count--;
    }
}

/* Runs from a timer, so that no caller on the stack still uses a freed port or peer. */
static void on_sweep(void *user)
{
    struct atl_bus *bus = user;
    bus->cluster->sweep = NULL; /* a one-shot timer frees itself */
    sweep_ports(bus);
    sweep_peers(bus);
}

static void on_directory(void *user)
{
    struct atl_bus *bus = user;
    if (bus->publisher != NULL || bus->ports != NULL)
        atl_bus_listener_update(bus);
    for (struct atl_bus_peer *peer = bus->peers; peer != NULL; peer = peer->next)
        if (peer->node != NULL)
            atl_bus_peer_update(peer);
    atl_bus_subscribers_update(bus);
    if (bus->cluster->sweep == NULL)
        bus->cluster->sweep = atl_loop_timer(bus->loop, 0, 0, on_sweep, bus);
}

enum atl_code atl_bus_join_cluster(struct atl_bus *bus, const struct atl_bus_cluster *options,
                                   struct atl_error *err)
{
    atl_assert(bus->cluster == NULL);
    atl_assert(options->directory != NULL && options->key_file != NULL);
    struct atl_bus_cluster_state *cluster = atl_new0(struct atl_bus_cluster_state);
    enum atl_code code = load_key(cluster, options->key_file, err);
    if (code != ATL_OK) {
        free(cluster);
        return code;
    }
    cluster->directory = options->directory;
    cluster->associate = options->associate;
    bus->cluster = cluster;
    atl_directory_on_change(cluster->directory, on_directory, bus);
    on_directory(bus);
    return ATL_OK;
}

void atl_bus_use_slow_heartbeat(struct atl_bus *bus)
{
    bus->has_slow_heartbeat = true;
}

void atl_bus_cluster_done(struct atl_bus *bus)
{
    struct atl_bus_cluster_state *cluster = bus->cluster;
    if (cluster == NULL)
        return;
    bus->cluster = NULL;
    atl_directory_remove_listener(cluster->directory, on_directory, bus);
    atl_timer_free(cluster->sweep);
    explicit_bzero(cluster->secret_key, sizeof cluster->secret_key);
    free(cluster);
}

const uint8_t *atl_bus_public_key(const struct atl_bus *bus)
{
    atl_assert(bus->cluster != NULL);
    return bus->cluster->public_key;
}

const char *atl_bus_service(const struct atl_bus *bus)
{
    return bus->service;
}

const char *atl_bus_node(const struct atl_bus *bus)
{
    return bus->node;
}
