/*
 * The table of checks: each risk with its thresholds, its text and its remedy. tools/contract/tables.py gives
 * the thresholds to the web page and to the alert rules, so write them as plain numbers.
 */
#ifndef NODE_CORE_CHECK_TABLE_H
#define NODE_CORE_CHECK_TABLE_H

#include "pure/base/base.h"

/* In the texts, {node} is this node, {limit} is `warn_at`, and {1} to {4} are the `words` of a finding. */
struct node_check {
    const char *code; /* the key of its text in the area `warnings` of the page's catalogues */
    const char *kind; /* the id of its warnings begins with it */
    int64_t warn_at;
    int64_t error_at;
    bool must_last; /* it often clears by itself, so it counts only after ten minutes */
    const char *text;
    const char *remedy;
    const char *other_remedy; /* for a second cause */
};

static const struct node_check node_backup_old = {
    .code = "backup-old",
    .kind = "backup",
    .warn_at = 8, /* days */
    .text = "Guests of node {node} have no backup from the last {limit} days: {1}.",
    .remedy = "Add them to a backup job, or give them the tag no-backup.",
    .other_remedy = "Repair the backup storages that cannot be read: {2}.",
};

static const struct node_check node_certificate_expiring = {
    .code = "certificate-expiring",
    .kind = "certificate",
    .warn_at = 30, /* days left */
    .error_at = 3,
    .text = "The certificate of node {node} {1}.",
    .remedy = "Upload a new certificate, or run 'atoll certificate issue'.",
    .other_remedy = "Its renewal fails. Run 'atoll certificate renew' to see why.",
};

static const struct node_check node_certificate_unused = {
    .code = "certificate-unused",
    .kind = "certificate",
    .text = "The gateway of node {node} does not use /etc/pve/nodes/{node}/{1}.",
    .remedy = "Install the file with 'atoll certificate upload', or remove it.",
};

static const struct node_check node_check_failing = {
    .code = "check-failing",
    .kind = "check",
    .must_last = true,
    .text = "Node {node} cannot run its check '{1}': {2}.",
    .remedy = "Correct the cause. Until then, the node cannot warn of this subject.",
};

static const struct node_check node_clock_drifting = {
    .code = "clock-drifting",
    .kind = "clock",
    .warn_at = 500, /* milliseconds */
    .must_last = true,
    .text = "The clock of node {1} is {2} s {3} that of node {4}.",
    .remedy = "Let all nodes use the same time servers, for example with chrony.",
};

static const struct node_check node_clock_unsynchronized = {
    .code = "clock-unsynchronized",
    .kind = "clock",
    .must_last = true,
    .text = "The clock of node {node} follows no time server.",
    .remedy = "Check that chrony is installed, runs and reaches its servers.",
};

static const struct node_check node_disk_failing = {
    .code = "disk-failing",
    .kind = "disk",
    .text = "Disk {1} of node {node} may fail: {2}.",
    .remedy = "Check that its data has a backup, and replace the disk.",
};

static const struct node_check node_exempt_guests = {
    .code = "exempt-guests",
    .kind = "exemption",
    .text = "An upgrade or import has let these guests keep all VLANs, or send with the MAC addresses of "
            "other guests: {1}.",
    .remedy = "Run 'atoll store edit sdn/exemptions'. Remove the line of each guest that does not need it, "
              "and the comment from each line that must stay.",
};

static const struct node_check node_exempt_senders = {
    .code = "exempt-senders",
    .kind = "exemption",
    .text = "An upgrade has let these zones keep taking the packets of their tunnels from any sender: {1}.",
    .remedy = "Add each VXLAN device outside the cluster to the peers of its zone or controller. Then run "
              "'atoll store edit "
              "sdn/exemptions', and remove the zone's line. If a line must stay, remove its comment.",
};

static const struct node_check node_exempt_switches = {
    .code = "exempt-switches",
    .kind = "exemption",
    .text = "An upgrade or import has left these guests and vnets unfiltered wherever the cluster or an "
            "interface lacks its firewall switch: {1}.",
    .remedy = "Check their rules, and give firewall=0 to each interface that must stay open. Then delete "
              "their firewall option needs_switches.",
};

static const struct node_check node_exempt_zones = {
    .code = "exempt-zones",
    .kind = "exemption",
    .text = "An upgrade or import has kept the zones in these IP sets routed to each other: {1}.",
    .remedy = "To separate the zones, delete the forward rule of the cluster that names the set, and then "
              "the set. To keep the routes, rename the set.",
};

static const struct node_check node_firewall_suspended = {
    .code = "firewall-suspended",
    .kind = "firewall",
    .text = "The firewall of node {node} is suspended, so the node and its guests are not protected.",
    .remedy = "Correct the rules, and run 'atoll firewall suspend --suspended 0' on the node.",
};

static const struct node_check node_guest_paused = {
    .code = "guest-paused",
    .kind = "guest",
    .text = "VM {1} ({2}) of node {node} is paused, because its storage is full or has failed.",
    .remedy = "Free space or repair the storage, and run 'atoll vm resume {1}'.",
};

static const struct node_check node_guest_silent = {
    .code = "guest-silent",
    .kind = "guest",
    .must_last = true,
    .text = "The QEMU process of VM {1} ({2}) of node {node} does not answer.",
    .remedy = "Check the storages of its disks. If they work, stop the VM and start it again.",
};

static const struct node_check node_hosts_old_address = {
    .code = "hosts-old-address",
    .kind = "hostname",
    .text = "/etc/hosts of node {node} gives {1} the address {2}, which the node does not have.",
    .remedy = "Write the present address into /etc/hosts.",
};

static const struct node_check node_hosts_old_name = {
    .code = "hosts-old-name",
    .kind = "hostname",
    .text = "{1} of node {node} has the name {2}, but the host name is {3}.",
    .remedy = "Write the present host name into {1}.",
};

static const struct node_check node_kvm_lost = {
    .code = "kvm-lost",
    .kind = "kvm",
    .text = "Node {node} has lost KVM and cannot start VMs: {1}.",
    .remedy = "Check the module kvm and the firmware's setting for virtualization. To accept slow emulation, "
              "add COMPUTE_AGENT_OPTIONS=--accel tcg to /etc/default/atoll, and restart atoll-compute-agent.",
};

static const struct node_check node_limit_near = {
    .code = "limit-near",
    .kind = "limit",
    .warn_at = 80, /* percent */
    .error_at = 95,
    .text = "Node {node} uses {2} of the {3} that the kernel limit {1} allows.",
    .remedy = "Raise {1} in /etc/sysctl.d/local.conf, and run 'sysctl --system'.",
};

static const struct node_check node_memory_full = {
    .code = "memory-full",
    .kind = "memory",
    .warn_at = 90, /* percent */
    .must_last = true,
    .text = "The memory of node {node} is {1}% full.",
    .remedy = "Migrate or stop some guests, or give them less memory.",
};

static const struct node_check node_notification_stuck = {
    .code = "notification-stuck",
    .kind = "notification",
    .warn_at = 3, /* failed tries */
    .text = "Node {node} cannot send notifications to {1}: {2}.",
    .remedy = "Correct the target and send a test, or disable it.",
};

static const struct node_check node_package_missing = {
    .code = "package-missing",
    .kind = "package",
    .text = "Node {node} lacks the package {1}, which is needed for {2}.",
    .remedy = "Run 'apt install {1}' on the node.",
};

static const struct node_check node_quorum_at_risk = {
    .code = "quorum-at-risk",
    .kind = "quorum",
    .text = "The cluster {1}: {2} of {3} votes are present.",
    .remedy = "Add a witness or a third node.",
    .other_remedy = "Bring the missing nodes or the witness back before you restart another node.",
};

/*
 * Only the alert rules use this check. The nodes do not, because a replication job may have a slower
 * schedule.
 */
static const struct node_check node_replica_old = {
    .kind = "replication",
    .warn_at = 2, /* hours */
};

static const struct node_check node_fleet_halted = {
    .code = "fleet-halted",
    .kind = "fleet",
    .text = "Fleet {1} cannot keep its number: {2}.",
    .remedy = "Correct the cause, and run 'atoll fleet resume {1}'.",
};

static const struct node_check node_fleet_degraded = {
    .code = "fleet-degraded",
    .kind = "fleet",
    .must_last = true,
    .text = "Only {2} of the {3} members of fleet {1} are ready.",
    .remedy = "Find the others with 'atoll fleet member list {1}', and start or delete them.",
};

static const struct node_check node_kubernetes_unwell = {
    .code = "kubernetes-unwell",
    .kind = "fleet",
    .must_last = true,
    .text = "Kubernetes cluster {1} is not healthy.",
    .remedy = "Run 'atoll kubernetes show {1}' to see the cause.",
};

static const struct node_check node_kubernetes_ended = {
    .code = "kubernetes-ended",
    .kind = "fleet",
    .text = "Kubernetes cluster {1} runs {2}, which has had no security fixes since {3}.",
    .remedy = "Run 'atoll kubernetes upgrade {1}'.",
};

static const struct node_check node_guest_runs_twice = {
    .code = "guest-runs-twice",
    .kind = "recovery",
    .text = "Guest {1} runs here, and also as guest {2} at site {3}.",
    .remedy = "Stop one of them. 'atoll recovery claim list' shows whether it belongs here.",
};

static const struct node_check node_old_guest_unlocked = {
    .code = "old-guest-unlocked",
    .kind = "recovery",
    .text = "Guest {1} belongs here, but its old guest {2} can start at site {3}.",
    .remedy = "Keep that site off the guest's networks until the old guest is locked or deleted.",
};

static const struct node_check node_operation_unfinished = {
    .code = "operation-unfinished",
    .kind = "operation",
    .must_last = true,
    .text = "Node {node} cannot finish the interrupted operation '{2}' of guest {1}: {3}.",
    .remedy = "Remove the cause. The node then repeats the repair by itself.",
};

static const struct node_check node_plan_degraded = {
    .code = "plan-degraded",
    .kind = "recovery",
    .text = "Recovery plan {1} needs attention: {2}.",
    .remedy =
        "'atoll recovery check {1}' lists all differences. Correct them, or run 'atoll recovery accept {1}'.",
};

static const struct node_check node_plan_shrunk = {
    .code = "plan-shrunk",
    .kind = "recovery",
    .text = "These guests have left recovery plan {1} at their site: {2}.",
    .remedy =
        "If that was intended, run 'atoll recovery accept {1}'. A recovery with --before still brings them.",
};

static const struct node_check node_plan_failing = {
    .code = "plan-failing",
    .kind = "recovery",
    .text = "Recovery plan {1} would fail: {2}.",
    .remedy = "Correct the cause, and run 'atoll recovery check {1}'.",
};

static const struct node_check node_plan_rehearsal_failed = {
    .code = "plan-rehearsal-failed",
    .kind = "recovery",
    .text = "The last rehearsal of recovery plan {1} has failed: {2}.",
    .remedy = "Read its report, correct the cause, and rehearse again.",
};

static const struct node_check node_plan_stale = {
    .code = "plan-stale",
    .kind = "recovery",
    .text = "The data of recovery plan {1} is older than its goal.",
    .remedy = "Repair the backup job of the other site or the sync job, or run them more often.",
};

static const struct node_check node_plan_unfenced = {
    .code = "plan-unfenced",
    .kind = "recovery",
    .text = "The old guests of recovery plan {1} can still start at site {2}.",
    .remedy = "Keep that site off the guests' networks until this cluster has reached it.",
};

static const struct node_check node_realm_keeps_departed = {
    .code = "realm-keeps-departed",
    .kind = "realm",
    .text = "In these realms, users who have left the directory keep their tokens: {1}.",
    .remedy = "Make the realm's filter select all users who should log in. Then run 'atoll access realm set "
              "REALM --delete disable-vanished', and preview a synchronisation. To keep the setting, run "
              "'atoll access realm set REALM --delete unconfirmed'.",
};

static const struct node_check node_realm_unprotected = {
    .code = "realm-unprotected",
    .kind = "realm",
    .text = "These realms send passwords in clear text, or to a server that they do not check: {1}.",
    .remedy =
        "Give the server a certificate, and set capath if your own CA has issued it. Then run 'atoll access "
        "realm set REALM --delete mode,secure,verify --check-connection 1'. For a server with ldaps, delete "
        "only verify. To keep the setting, run 'atoll access realm set REALM --delete unconfirmed'.",
};

static const struct node_check node_repository_unsafe = {
    .code = "repository-unsafe",
    .kind = "repository",
    .text = "{1} of node {node} is not safe for updates.{2}",
    .remedy = "Disable or correct these entries before the next update, unless you are upgrading Debian.",
};

static const struct node_check node_service_down = {
    .code = "service-down",
    .kind = "service",
    .must_last = true,
    .text = "Service {1} of node {node} does not run.",
    .remedy = "Look for the cause in the journal, and start the service.",
};

static const struct node_check node_service_silent = {
    .code = "service-silent",
    .kind = "silence",
    .must_last = true,
    .text = "Service {1} of node {node} runs, but does not answer.",
    .remedy = "Look for the cause in the journal, and restart the service.",
};

static const struct node_check node_monitor_silent = {
    .code = "monitor-silent",
    .kind = "silence",
    .must_last = true,
    .text = "The monitor process of container {1} of node {node} is stopped.",
    .remedy = "Stop the container, and start it again.",
};

static const struct node_check node_site_away = {
    .code = "site-away",
    .kind = "site",
    .must_last = true,
    .text = "Site {1} does not answer.",
    .remedy = "Run 'atoll site list' to see the cause.",
};

static const struct node_check node_storage_filling = {
    .code = "storage-filling",
    .kind = "storage",
    .warn_at = 7, /* days left */
    .text = "{1} will be full within {2} days at its present growth.",
    .remedy = "Prune backups, delete snapshots or move disks away, or add space.",
};

static const struct node_check node_storage_full = {
    .code = "storage-full",
    .kind = "storage",
    .warn_at = 90, /* percent */
    .error_at = 95,
    .text = "{1} is {2}% full.",
    .remedy = "Prune backups, delete snapshots or move disks away, or add space.",
};

static const struct node_check node_storage_inactive = {
    .code = "storage-inactive",
    .kind = "storage",
    .text = "Storage {1} of node {node} is inactive: {2}.{3}",
    .remedy = "Bring back its server, disk or mount. If the node does not need it, disable it or limit it to "
              "other nodes.",
};

static const struct node_check node_storage_risky = {
    .code = "storage-risky",
    .kind = "storage",
    .text = "Storage {1} of node {node}: {2}.",
    .remedy = "If it lacks space, add some or move disks away. Otherwise repair its disks or paths.",
};

static const struct node_check node_store_damaged = {
    .code = "store-damaged",
    .kind = "store",
    .text = "Backup store {1} of node {node} has damaged backups.",
    .remedy =
        "Find them with 'atoll datastore snapshot list {1}'. Back their guests up again, delete those that "
        "stay damaged, and verify the whole store.",
};

static const struct node_check node_store_job_failed = {
    .code = "store-job-failed",
    .kind = "store",
    .text = "{3} of backup store {1} on node {node} has failed: {2}.",
    .remedy = "Read the log of its task, correct the cause, and run it again.",
};

static const struct node_check node_store_job_incomplete = {
    .code = "store-job-incomplete",
    .kind = "store",
    .text = "{3} of backup store {1} on node {node} has left out some of its work.",
    .remedy = "Read the warnings in the log of its task, correct their cause, and run it again.",
};

static const struct node_check node_store_job_overdue = {
    .code = "store-job-overdue",
    .kind = "store",
    .warn_at = 1, /* hours */
    .text = "{3} of backup store {1} on node {node} is {2} h overdue.",
    .remedy = "Its last run has not ended. Stop that task if it hangs, or choose a slower schedule.",
};

static const struct node_check node_store_unusable = {
    .code = "store-unusable",
    .kind = "store",
    .text = "Backup store {1} of node {node} cannot be used: {2}.",
    .remedy = "Bring back its disk or folder, or free the port of its server.",
};

static const struct node_check node_updates_unavailable = {
    .code = "updates-unavailable",
    .kind = "updates",
    .text = "Node {node} gets no updates of Atoll, because no source of APT offers it.",
    .remedy = "Add a repository of Atoll, and refresh the package lists. On a node from the installer image, "
              "run atoll-update-from-image instead; see 'Update from an image' in the manual.",
};

static const struct node_check node_watchdog_unusable = {
    .code = "watchdog-unusable",
    .kind = "watchdog",
    .text = "Node {node} cannot use its watchdog, so it starts no HA guests: {1}.",
    .remedy = "Give the node a watchdog that can be stopped, and check that atoll-watchdog runs. 'atoll ha "
              "status' shows the result.",
};

#endif
