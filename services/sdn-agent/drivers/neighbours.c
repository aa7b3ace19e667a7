/* Announces the new holder of an address; see neighbours.h. */
#include "drivers/neighbours.h"

#include <errno.h>
#include <linux/neighbour.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <netpacket/packet.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "drivers/devices_socket.h"
#include "io/fs.h"

static enum atl_code forget_neighbour(int link, const struct atl_cidr *address, struct atl_error *err)
{
    SDN_DEVICES_AT_EXIT struct sdn_devices *devices = NULL;
    ATL_TRY(sdn_devices_open(&devices, err));
    struct ndmsg *info = sdn_devices_begin(devices, RTM_DELNEIGH, NLM_F_ACK, sizeof *info);
    *info =
        (struct ndmsg){.ndm_family = address->family == ATL_IPV4 ? AF_INET : AF_INET6, .ndm_ifindex = link};
    mnl_attr_put(sdn_devices_header(devices), NDA_DST, atl_cidr_size(address), atl_cidr_bytes(address));
    const int error = sdn_devices_send(devices, NULL, NULL);
    return error == 0 || error == ENOENT
               ? ATL_OK
               : atl_fail(err, ATL_E_IO, NULL, "cannot remove the neighbour: %s", strerror(error));
}

/* The frame has the bridge's own address as its source, so no switch learns a wrong port for the guest. */
enum atl_code sdn_neighbours_announce(const struct sdn_reservation *own, struct atl_error *err)
{
    struct ifreq link = {0};
    struct sockaddr_ll to = {.sll_family = AF_PACKET, .sll_ifindex = (int)if_nametoindex(own->vnet)};
    if (to.sll_ifindex == 0 || !atl_copy(link.ifr_name, sizeof link.ifr_name, own->vnet))
        return ATL_OK;
    ATL_TRY(forget_neighbour(to.sll_ifindex, &own->address, err));

    ATL_CLOSE_AT_EXIT int fd = socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0 || ioctl(fd, SIOCGIFHWADDR, &link) < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot open %s: %s", own->vnet, strerror(errno));
    uint8_t frame[SDN_ANNOUNCEMENT_MAX];
    const size_t size = sdn_announcement_write(own, (const uint8_t *)link.ifr_hwaddr.sa_data, frame);
    memcpy(&to.sll_protocol, frame + (size_t)2 * SDN_MAC_BYTES, sizeof to.sll_protocol);
    if (sendto(fd, frame, size, 0, (const struct sockaddr *)&to, sizeof to) < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot send on %s: %s", own->vnet, strerror(errno));
    return ATL_OK;
}
