/* Reads the addresses of a container through a netlink socket in its network namespace. */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/if_addr.h>
#include <linux/rtnetlink.h>
#include <net/if_arp.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "atoll/lxc/v1/lxc.msg.h"
#include "drivers/lxc.h"
#include "io/fs.h"

constexpr int LINKS_MAX = 64;
constexpr int ADDRESSES_MAX = 32;
constexpr int REPLY_BYTES = 32768;

struct scan {
    struct atl_arena *arena;
    Atoll__Lxc__V1__GetInterfacesReply *reply;
    int indexes[LINKS_MAX];
};

/* A socket stays in the namespace where it was created, so the thread returns immediately. */
static int open_guest_netlink(pid_t pid)
{
    char path[64];
    (void)snprintf(path, sizeof path, "/proc/%d/ns/net", (int)pid);
    ATL_CLOSE_AT_EXIT int host_namespace = open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC);
    ATL_CLOSE_AT_EXIT int guest_namespace = open(path, O_RDONLY | O_CLOEXEC);
    if (host_namespace < 0 || guest_namespace < 0 || setns(guest_namespace, CLONE_NEWNET) != 0)
        return -1;
    int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
    int back = setns(host_namespace, CLONE_NEWNET);
    atl_assert(back == 0); /* the thread must not continue in the container's namespace */
    struct timeval second = {.tv_sec = 1};
    if (fd >= 0)
        (void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &second,
                         sizeof second); /* the kernel answers at once */
    return fd;
}

static Atoll__Lxc__V1__InterfacesRow *row_of(struct scan *scan, int index)
{
    for (size_t i = 0; i < scan->reply->n_entry; i++)
        if (scan->indexes[i] == index)
            return scan->reply->entry[i];
    return NULL;
}

static void add_link(struct scan *scan, struct nlmsghdr *message)
{
    struct ifinfomsg *info = NLMSG_DATA(message);
    if (scan->reply->n_entry >= LINKS_MAX)
        return;
    auto row = pb_lxc_interfaces_row_new(scan->arena);
    row->ip_addresses =
        atl_arena_array(scan->arena, Atoll__Lxc__V1__InterfacesRowIpAddressesEntry *, ADDRESSES_MAX);
    int remaining = (int)message->nlmsg_len - (int)NLMSG_LENGTH(sizeof(*info));
    for (struct rtattr *attribute = IFLA_RTA(info); RTA_OK(attribute, remaining);
         attribute = RTA_NEXT(attribute, remaining)) {
        const unsigned char *bytes = RTA_DATA(attribute);
        if (attribute->rta_type == IFLA_IFNAME)
            row->name = atl_arena_strndup(scan->arena, RTA_DATA(attribute), RTA_PAYLOAD(attribute) - 1);
        if (attribute->rta_type == IFLA_ADDRESS && RTA_PAYLOAD(attribute) == 6)
            row->hwaddr = atl_arena_format(scan->arena, "%02x:%02x:%02x:%02x:%02x:%02x", bytes[0], bytes[1],
                                           bytes[2], bytes[3], bytes[4], bytes[5]);
    }
    if (row->name == NULL || row->hwaddr == NULL)
        return;
    row->hardware_address = row->hwaddr;
    scan->indexes[scan->reply->n_entry] = info->ifi_index;
    scan->reply->entry[scan->reply->n_entry++] = row;
}

static void add_address(struct scan *scan, struct nlmsghdr *message)
{
    struct ifaddrmsg *info = NLMSG_DATA(message);
    Atoll__Lxc__V1__InterfacesRow *row = row_of(scan, (int)info->ifa_index);
    bool v4 = info->ifa_family == AF_INET;
    if (row == NULL || row->n_ip_addresses >= ADDRESSES_MAX || (!v4 && info->ifa_family != AF_INET6))
        return;
    const void *bytes = NULL;
    int remaining = (int)message->nlmsg_len - (int)NLMSG_LENGTH(sizeof(*info));
    for (struct rtattr *attribute = IFA_RTA(info); RTA_OK(attribute, remaining);
         attribute = RTA_NEXT(attribute, remaining)) {
        if (RTA_PAYLOAD(attribute) != (v4 ? 4U : 16U))
            continue;
        if (attribute->rta_type == IFA_LOCAL || (attribute->rta_type == IFA_ADDRESS && bytes == NULL))
            bytes = RTA_DATA(attribute);
    }
    char text[INET6_ADDRSTRLEN];
    if (bytes == NULL || inet_ntop(info->ifa_family, bytes, text, sizeof text) == NULL)
        return;
    auto entry = pb_lxc_interfaces_row_ip_addresses_entry_new(scan->arena);
    entry->ip_address = atl_arena_strdup(scan->arena, text);
    entry->ip_address_type = atl_arena_strdup(scan->arena, v4 ? "inet" : "inet6");
    pb_lxc_interfaces_row_ip_addresses_entry_set_prefix(entry, info->ifa_prefixlen);
    row->ip_addresses[row->n_ip_addresses++] = entry;
    char **first = v4 ? &row->inet : &row->inet6;
    if (*first == NULL)
        *first = atl_arena_format(scan->arena, "%s/%d", text, info->ifa_prefixlen);
}

static bool dump_netlink(struct scan *scan, int fd, uint16_t type)
{
    struct {
        struct nlmsghdr head;
        struct rtgenmsg body;
    } request = {.head = {.nlmsg_len = NLMSG_LENGTH(sizeof(struct rtgenmsg)),
                          .nlmsg_type = type,
                          .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP,
                          .nlmsg_seq = type}};
    if (send(fd, &request, request.head.nlmsg_len, 0) < 0)
        return false;
    for (;;) {
        alignas(NLMSG_ALIGNTO) char bytes[REPLY_BYTES];
        ssize_t got = recv(fd, bytes, sizeof bytes, 0);
        if (got <= 0)
            return false;
        size_t remaining = (size_t)got;
        for (struct nlmsghdr *message = (struct nlmsghdr *)bytes; NLMSG_OK(message, remaining);
             message = NLMSG_NEXT(message, remaining)) {
            if (message->nlmsg_type == NLMSG_DONE)
                return true;
            if (message->nlmsg_type == NLMSG_ERROR)
                return false;
            if (message->nlmsg_type == RTM_NEWLINK)
                add_link(scan, message);
            if (message->nlmsg_type == RTM_NEWADDR)
                add_address(scan, message);
        }
    }
}

enum atl_code compute_ct_interfaces(const struct compute_ct_run *run, struct atl_arena *arena,
                                    Atoll__Lxc__V1__GetInterfacesReply *reply, struct atl_error *err)
{
    struct scan scan = {.arena = arena, .reply = reply};
    reply->entry = atl_arena_array(arena, Atoll__Lxc__V1__InterfacesRow *, LINKS_MAX);
    ATL_CLOSE_AT_EXIT int fd = open_guest_netlink(run->init);
    if (fd < 0)
        return atl_fail(err, ATL_E_STATE, NULL, "cannot access the network namespace of the container: %s",
                        strerror(errno));
    if (!dump_netlink(&scan, fd, RTM_GETLINK) || !dump_netlink(&scan, fd, RTM_GETADDR))
        return atl_fail(err, ATL_E_IO, NULL, "the kernel did not list the container's addresses");
    return ATL_OK;
}

/* A kernel without IPv6 lacks the second table. */
static const char *read_socket_table(int pid, const char *name, struct atl_arena *arena)
{
    constexpr int TABLE_BYTES_MAX = 32768;
    char *text = atl_arena_array(arena, char, TABLE_BYTES_MAX + 1);
    FILE *file = fopen(atl_arena_format(arena, "/proc/%d/net/%s", pid, name), "re");
    if (file == NULL)
        return "";
    text[fread(text, 1, TABLE_BYTES_MAX, file)] = '\0';
    (void)fclose(file);
    return text;
}

char *compute_ct_read_sockets(const struct compute_ct_run *run, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s\n%s", read_socket_table(run->init, "tcp", arena),
                            read_socket_table(run->init, "tcp6", arena));
}
