/*
 * Limits the bandwidth of a port on the host's side, where the guest cannot change it. The kernel queues only
 * outgoing packets, so packets from the guest pass through an ifb device.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <net/if.h>

#include <linux/if_ether.h>
#include <linux/pkt_cls.h>
#include <linux/pkt_sched.h>
#include <linux/rtnetlink.h>
#include <linux/tc_act/tc_mirred.h>

#include "core/ports/port.h"
#include "drivers/linux.h"

constexpr int BURST_BYTES_MIN = 128 * 1024;
constexpr int BURST_BYTES_MAX = 1 << 29;
constexpr int BURSTS_PER_SECOND = 50;
constexpr int QUEUES_PER_SECOND = 20;

#define INGRESS_HANDLE TC_H_MAKE(TC_H_INGRESS, 0)

static struct nlmsghdr *begin_request(char *buffer, uint16_t type, struct tcmsg message, const char *kind)
{
    struct nlmsghdr *header = mnl_nlmsg_put_header(buffer);
    header->nlmsg_type = type;
    header->nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK;
    if (type != RTM_DELQDISC)
        header->nlmsg_flags |= NLM_F_CREATE | NLM_F_REPLACE;
    *(struct tcmsg *)mnl_nlmsg_put_extra_header(header, sizeof message) = message;
    if (kind != NULL)
        mnl_attr_put_strz(header, TCA_KIND, kind);
    return header;
}

static bool change_qdisc(void *host, uint16_t type, int link, uint32_t parent)
{
    char buffer[SDN_REQUEST_MAX] = {0};
    const bool adds = type == RTM_NEWQDISC;
    const struct tcmsg message = {
        .tcm_ifindex = link, .tcm_parent = parent, .tcm_handle = adds ? INGRESS_HANDLE : 0};
    return sdn_netlink_run(host, begin_request(buffer, type, message, adds ? "ingress" : NULL), NULL, NULL);
}

/* libvirt creates a tap without a queue, but the kernel's default for it has one. A failure only costs speed.
 */
static void remove_outgoing_queue(void *host, int link)
{
    char buffer[SDN_REQUEST_MAX] = {0};
    const struct tcmsg message = {.tcm_ifindex = link, .tcm_parent = TC_H_ROOT};
    (void)sdn_netlink_run(host, begin_request(buffer, RTM_NEWQDISC, message, "noqueue"), NULL, NULL);
}

static uint32_t clamp_bytes(uint64_t bytes, uint32_t min)
{
    if (bytes < min)
        return min;
    return bytes < BURST_BYTES_MAX ? (uint32_t)bytes : BURST_BYTES_MAX;
}

static bool limit_outgoing(void *host, int link, uint64_t bytes_s)
{
    char buffer[SDN_REQUEST_MAX] = {0};
    const uint32_t burst = clamp_bytes(bytes_s / BURSTS_PER_SECOND, BURST_BYTES_MIN);
    const struct tc_tbf_qopt options = {
        .rate = {.rate = bytes_s < UINT32_MAX ? (uint32_t)bytes_s : UINT32_MAX,
                 .linklayer = TC_LINKLAYER_ETHERNET},
        .limit = burst + clamp_bytes(bytes_s / QUEUES_PER_SECOND, 0)};
    struct nlmsghdr *header = begin_request(
        buffer, RTM_NEWQDISC, (struct tcmsg){.tcm_ifindex = link, .tcm_parent = TC_H_ROOT}, "tbf");
    struct nlattr *nest = mnl_attr_nest_start(header, TCA_OPTIONS);
    mnl_attr_put(header, TCA_TBF_PARMS, sizeof options, &options);
    mnl_attr_put_u32(header, TCA_TBF_BURST, burst);
    if (bytes_s >= UINT32_MAX)
        mnl_attr_put_u64(header, TCA_TBF_RATE64, bytes_s);
    mnl_attr_nest_end(header, nest);
    return sdn_netlink_run(host, header, NULL, NULL);
}

/* A selector without keys matches every packet. */
static bool redirect_incoming(void *host, int link, int queue)
{
    char buffer[SDN_REQUEST_MAX] = {0};
    const struct tc_u32_sel selector = {.flags = TC_U32_TERMINAL};
    const struct tc_mirred redirect = {
        .action = TC_ACT_STOLEN, .eaction = TCA_EGRESS_REDIR, .ifindex = (uint32_t)queue};
    const struct tcmsg message = {
        .tcm_ifindex = link, .tcm_parent = INGRESS_HANDLE, .tcm_info = 1U << 16 | htons(ETH_P_ALL)};
    struct nlmsghdr *header = begin_request(buffer, RTM_NEWTFILTER, message, "u32");
    struct nlattr *options = mnl_attr_nest_start(header, TCA_OPTIONS);
    mnl_attr_put(header, TCA_U32_SEL, sizeof selector, &selector);
    struct nlattr *actions = mnl_attr_nest_start(header, TCA_U32_ACT);
    struct nlattr *action = mnl_attr_nest_start(header, 1);
    mnl_attr_put_strz(header, TCA_ACT_KIND, "mirred");
    struct nlattr *action_options = mnl_attr_nest_start(header, TCA_ACT_OPTIONS);
    mnl_attr_put(header, TCA_MIRRED_PARMS, sizeof redirect, &redirect);
    mnl_attr_nest_end(header, action_options);
    mnl_attr_nest_end(header, action);
    mnl_attr_nest_end(header, actions);
    mnl_attr_nest_end(header, options);
    return sdn_netlink_run(host, header, NULL, NULL);
}

/* An existing queue is only brought up. */
static bool create_queue(void *host, const char *name)
{
    char buffer[SDN_REQUEST_MAX] = {0};
    struct ifinfomsg *info = NULL;
    struct nlmsghdr *header = sdn_netlink_link_request(buffer, RTM_NEWLINK, NLM_F_CREATE, &info);
    info->ifi_change = info->ifi_flags = IFF_UP;
    mnl_attr_put_strz(header, IFLA_IFNAME, name);
    struct nlattr *nest = mnl_attr_nest_start(header, IFLA_LINKINFO);
    mnl_attr_put_strz(header, IFLA_INFO_KIND, "ifb");
    mnl_attr_nest_end(header, nest);
    return sdn_netlink_run(host, header, NULL, NULL);
}

enum atl_code sdn_linux_set_rate(void *host, const char *port, uint64_t bytes_s, struct atl_error *err)
{
    char name[SDN_NAME_MAX];
    const int link = (int)if_nametoindex(port);
    sdn_port_queue_name(port, name);
    (void)change_qdisc(host, RTM_DELQDISC, link, TC_H_INGRESS); /* only a limited port has these two */
    (void)change_qdisc(host, RTM_DELQDISC, link, TC_H_ROOT);
    if (bytes_s == 0) {
        remove_outgoing_queue(host, link);
        return sdn_driver_linux.remove_link(host, name, err);
    }
    if (!limit_outgoing(host, link, bytes_s) || !create_queue(host, name))
        return sdn_netlink_fail(err, "cannot set the rate of", port);
    const int queue = (int)if_nametoindex(name);
    if (!limit_outgoing(host, queue, bytes_s) || !change_qdisc(host, RTM_NEWQDISC, link, TC_H_INGRESS) ||
        !redirect_incoming(host, link, queue))
        return sdn_netlink_fail(err, "cannot set the rate of", port);
    return ATL_OK;
}
