/* The services that the API can control. */
#include "core/services.h"

#include <string.h>

const struct node_service node_services[] = {
    {"api-gateway", "atoll-api-gateway", "REST API and web page", true},
    {"config-store", "atoll-config-store", "Configuration, users and status", true},
    {"config-fs", "atoll-config-fs", "The folder /etc/pve", false},
    {"compute-agent", "atoll-compute-agent", "Virtual machines and containers", true},
    {"storage-agent", "atoll-storage-agent", "Storages and volumes", false},
    {"storage-worker", "atoll-storage-worker", "Storage drivers that need root", false},
    {"sdn-agent", "atoll-sdn-agent", "Networks and firewall", false},
    {"network-apply", "atoll-network-apply", "Network changes that need root", false},
    {"backup-agent", "atoll-backup-agent", "Backups and replication", false},
    {"ha-crm", "atoll-ha-crm", "High availability manager", false},
    {"ha-lrm", "atoll-ha-lrm", "Local high availability agent", false},
    {"etcd", "atoll-etcd", "Database of the cluster", true},
    {"corosync", "atoll-corosync", "Membership of the cluster", true},
    {"libvirtd", "libvirtd", "Driver of virtual machines", false},
    {"lxcfs", "lxcfs", "Resource figures inside containers", false},
    {"chrony", "chrony", "Time synchronization", false},
    {"systemd-timesyncd", "systemd-timesyncd", "Time synchronization", false},
    {"cron", "cron", "Scheduled commands", false},
    {"ksmtuned", "ksmtuned", "Merging of equal memory pages", false},
    {"postfix", "postfix", "Mail server", false},
    {"sshd", "ssh", "Secure shell server", false},
    {"systemd-journald", "systemd-journald", "System journal", false},
    {"pve-lxc-syscalld", "pve-lxc-syscalld", "Not a part of Atoll", false},
    {"syslog", "systemd-journald", NULL, false},
    {"pveproxy", "atoll-api-gateway", NULL, false},
    {"spiceproxy", "atoll-api-gateway", NULL, false},
    {"pve-cluster", "atoll-config-store", NULL, false},
    {"pvedaemon", "atoll-compute-agent", NULL, false},
    {"pvestatd", "atoll-compute-agent", NULL, false},
    {"qmeventd", "atoll-compute-agent", NULL, false},
    {"pve-firewall", "atoll-sdn-agent", NULL, false},
    {"proxmox-firewall", "atoll-sdn-agent", NULL, false},
    {"pvefw-logger", "atoll-sdn-agent", NULL, false},
    {"pvescheduler", "atoll-backup-agent", NULL, false},
    {"pve-ha-crm", "atoll-ha-crm", NULL, false},
    {"pve-ha-lrm", "atoll-ha-lrm", NULL, false},
    {0},
};

const struct node_service *node_find_service(const char *name)
{
    for (const struct node_service *service = node_services; service->name != NULL; service++)
        if (strcmp(service->name, name) == 0)
            return service;
    return NULL;
}

const struct node_service *node_resolve_service(const struct node_service *service)
{
    const struct node_service *first = node_services;
    while (strcmp(first->unit, service->unit) != 0)
        first++;
    return first;
}
