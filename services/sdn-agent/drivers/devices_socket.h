/* The connection that the files devices_*.c share. */
#ifndef SDN_DRIVERS_DEVICES_SOCKET_H
#define SDN_DRIVERS_DEVICES_SOCKET_H

#include <libmnl/libmnl.h>

#include "drivers/devices.h"

/* The marks of Atoll's objects in the kernel: groups of links, and the protocol of addresses and routes. */
constexpr int SDN_GROUP_SHARED = SDN_GROUP_OWN + 1;
constexpr int SDN_GROUP_REMOVED = SDN_GROUP_OWN + 2;
constexpr int SDN_ADDRESS_PROTOCOL = 0xa7;

struct sdn_devices {
    struct mnl_socket *socket;
    struct mnl_socket *generic; /* for WireGuard; NULL until its first use */
    uint16_t wireguard_family;
    unsigned int sequence;
    bool was_interrupted; /* the kernel changed a list while we read it */
    char reason[128];     /* the kernel's text for the last error, or "" */
    uint32_t request[512];
    uint32_t replies[16384];
};

/* Starts a request in devices->request. Returns its zeroed fixed part of `size` bytes. */
void *sdn_devices_begin(struct sdn_devices *devices, uint16_t type, uint16_t flags, size_t size);

static inline struct nlmsghdr *sdn_devices_header(struct sdn_devices *devices)
{
    return (struct nlmsghdr *)devices->request;
}

/* Sends the request and calls parse (may be NULL) for each reply. Returns 0 or an errno value. */
int sdn_devices_send(struct sdn_devices *devices, void (*parse)(const struct nlmsghdr *reply, void *user),
                     void *user);
/* The same for a request of generic netlink. */
int sdn_devices_send_generic(struct sdn_devices *devices,
                             void (*parse)(const struct nlmsghdr *reply, void *user), void *user);

/* --- devices_wireguard.c; both return 0 or an errno value --- */

/* Fills the key, the port and the peers of device->wireguard. */
int sdn_devices_read_wireguard(struct sdn_devices *devices, const struct sdn_device *device,
                               struct atl_arena *arena);
/* Carries out SDN_SET_KEY, SDN_REMOVE_PEER and SDN_PUT_PEER. */
int sdn_devices_change_wireguard(struct sdn_devices *devices, const struct sdn_change *change);

/* Puts the attributes of a payload into a table by type. The table must start empty. */
void sdn_attributes_index(const void *payload, size_t size, const struct nlattr **table, size_t count);

#endif
