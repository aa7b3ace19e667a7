/* Describes this node's part of Ceph, and installs its packages. */
#include <arpa/inet.h>
#include <glob.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <string.h>
#include <unistd.h>

#include "ceph/node.h"
#include "core/request.h"
#include "pure/base/text.h"
#include "tool/apt.h"

constexpr atl_ns INSTALL_TIMEOUT = ATL_HOUR;

static bool is_complete(void)
{
    static const char *const programs[] = {"/usr/bin/ceph-mon", "/usr/bin/ceph-mgr", "/usr/bin/ceph-osd",
                                           "/usr/sbin/ceph-volume",
                                           "/usr/lib/x86_64-linux-gnu/qemu/block-rbd.so"};
    for (size_t i = 0; i < ATL_COUNT(programs); i++)
        if (access(programs[i], F_OK) != 0)
            return false;
    return true;
}

/*
 * Lists the daemons that have a folder here. It goes by the name alone, because the folder of an OSD that has
 * failed to activate is empty.
 */
static void list_daemons(struct worker_ceph_job *node, Atoll__Ceph__V1__Host *host)
{
    static const char *const kinds[] = {"mon", "mgr", "mds", "osd"};
    for (size_t i = 0; i < ATL_COUNT(kinds); i++) {
        const char *prefix = worker_ceph_daemon_folder(node, kinds[i], "");
        glob_t found = {0};
        (void)glob(atl_arena_format(node->arena, "%s*", prefix), 0, NULL, &found);
        for (size_t k = 0; k < found.gl_pathc; k++) {
            const char *name = found.gl_pathv[k] + strlen(prefix);
            const char *daemon = atl_arena_format(node->arena, "%s.%s", kinds[i], name);
            if (!worker_name_ok(name))
                continue;
            pb_ceph_host_add_daemons(host, node->arena, NULL, daemon);
            if (worker_ceph_is_enabled(node, kinds[i], name))
                pb_ceph_host_add_services(host, node->arena, NULL, daemon);
        }
        globfree(&found);
    }
}

static const uint8_t *bytes_of(const struct sockaddr *address)
{
    if (address->sa_family == AF_INET)
        return (const void *)&((const struct sockaddr_in *)(const void *)address)->sin_addr;
    return (const void *)&((const struct sockaddr_in6 *)(const void *)address)->sin6_addr;
}

static const char *describe_network(const struct ifaddrs *entry, struct atl_arena *arena)
{
    char text[INET6_ADDRSTRLEN];
    const int family =
        entry->ifa_addr != NULL && entry->ifa_netmask != NULL ? entry->ifa_addr->sa_family : AF_UNSPEC;
    if ((family != AF_INET && family != AF_INET6) || (entry->ifa_flags & IFF_UP) == 0 ||
        inet_ntop(family, bytes_of(entry->ifa_addr), text, sizeof text) == NULL ||
        atl_text_begins(text, "127.") || atl_text_begins(text, "fe80:") || strcmp(text, "::1") == 0)
        return NULL;

    int bits = 0;
    for (size_t i = 0; i < (family == AF_INET ? 4U : 16U); i++)
        bits += __builtin_popcount(bytes_of(entry->ifa_netmask)[i]);
    return atl_arena_format(arena, "%s/%d", text, bits);
}

static void list_networks(struct worker_ceph_job *node, Atoll__Ceph__V1__Host *host)
{
    struct ifaddrs *all = NULL;
    size_t capacity = 0;
    if (getifaddrs(&all) != 0)
        return;

    for (const struct ifaddrs *entry = all; entry != NULL; entry = entry->ifa_next) {
        const char *network = describe_network(entry, node->arena);
        if (network != NULL)
            pb_ceph_host_add_networks(host, node->arena, &capacity, network);
    }
    freeifaddrs(all);
}

enum atl_code worker_ceph_inspect(struct worker_ceph_job *node, struct atl_error *)
{
    Atoll__Ceph__V1__Host *host = node->report->host;
    char *version = NULL;
    pb_ceph_host_set_node(host, node->call->node);
    pb_ceph_host_set_is_complete(host, is_complete());
    if (worker_ceph_run(node, "ceph-common", (const char *const[]){"ceph-conf", "--version", NULL}, &version,
                        NULL) == ATL_OK)
        worker_ceph_read_version(version, host);
    host->n_daemons = host->n_services = host->n_networks = 0;
    list_daemons(node, host);
    list_networks(node, host);
    return ATL_OK;
}

enum atl_code worker_ceph_survey(struct worker_ceph_job *node, struct atl_error *err)
{
    const enum atl_code code = worker_disks_survey(&node->disks, err);
    node->report->host->disks = node->disks.all.entry;
    node->report->host->n_disks = node->disks.all.n_entry;
    return code;
}

/* --- packages --- */

enum atl_code worker_ceph_candidate(struct worker_ceph_job *node, struct atl_error *)
{
    worker_expect(WORKER_CEPH_STEP_TIMEOUT);
    node->report->text = atl_apt_find_candidate("ceph-mon", node->arena);
    return ATL_OK;
}

enum atl_code worker_ceph_install(struct worker_ceph_job *node, struct atl_error *err)
{
    const struct atl_apt apt = {.timeout = INSTALL_TIMEOUT, .stdin_fd = node->call->lock};
    struct atl_error cause = {0};
    if (is_complete() && access("/usr/bin/ceph-mds", F_OK) == 0)
        return ATL_OK;

    worker_expect(ATL_APT_LOCK_TIMEOUT + INSTALL_TIMEOUT);
    if (atl_apt_update(&apt, 0, &cause) != ATL_OK)
        node->report->warning =
            atl_arena_format(node->arena, "cannot update the lists of packages: %s", cause.text);

    /* Debian 12 has ceph-volume in the package ceph-osd. */
    worker_expect(WORKER_CEPH_STEP_TIMEOUT + INSTALL_TIMEOUT);
    struct atl_argv packages = {.arena = node->arena};
    ATL_ARGV_ADD(&packages, "ceph-common", "ceph-mon", "ceph-mgr", "ceph-osd", "ceph-mds", "ceph-fuse",
                 "cryptsetup-bin", "lvm2", "qemu-block-extra");
    if (atl_apt_find_candidate("ceph-volume", node->arena)[0] != '\0')
        ATL_ARGV_ADD(&packages, "ceph-volume");
    return atl_apt_install(&apt, packages.items, err);
}
