/* Node methods (status, version, time, DNS) and the node's entry in the status view. */
#include <openssl/pem.h>
#include <openssl/x509.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <sys/utsname.h>
#include <time.h>
#include <unistd.h>

#include "atoll/node/v1/batch.msg.h"
#include "atoll/node/v1/node.msg.h"
#include "atoll/store/v1/status.msg.h"
#include "bus/handlers.h"
#include "compute.h"
#include "core/node/host_info.h"
#include "drivers/lxc.h"
#include "io/fs.h"
#include "node/bulk.h"
#include "node/figures.h"
#include "node/power.h"
#include "pure/formats/digest.h"
#include "pure/formats/resolver.h"
#include "service/service.h"
#include "tls/cert.h"

/* The Proxmox VE API version that clients see. It is not Atoll's version. */
#define API_VERSION "9.0.0"
#define API_RELEASE "9.0"

struct node_module {
    struct compute_agent *compute;
    struct atl_timer *timer;
    struct compute_node_ticks ticks; /* at the last sample */
    double cpu;                      /* share in use between the last two samples, 0..1 */
    double wait;
};

static const atl_ns sample_period = 2 * ATL_SECOND;

static void sample_cpu(void *user)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct node_module *module = user;
    struct compute_node_ticks now;
    compute_node_parse_ticks(compute_read_optional_file("/proc/stat", &arena), &now);
    uint64_t passed = now.total - module->ticks.total;
    if (now.total > module->ticks.total && module->ticks.total > 0) {
        module->cpu = (double)(now.busy - module->ticks.busy) / (double)passed;
        module->wait =
            now.wait >= module->ticks.wait ? (double)(now.wait - module->ticks.wait) / (double)passed : 0;
    }
    module->ticks = now;
}

static int64_t read_uptime(void)
{
    struct timespec now = {0};
    (void)clock_gettime(CLOCK_BOOTTIME, &now); /* cannot fail with this clock */
    return now.tv_sec;
}

/* --- status --- */

static void fill_memory(Atoll__Node__V1__GetStatusReply *reply, struct atl_arena *arena)
{
    const char *text = compute_read_optional_file("/proc/meminfo", arena);
    uint64_t total = compute_node_parse_meminfo(text, "MemTotal");
    uint64_t available = compute_available_memory(text, arena);
    uint64_t swap_total = compute_node_parse_meminfo(text, "SwapTotal");
    uint64_t swap_free = compute_node_parse_meminfo(text, "SwapFree");
    reply->memory = pb_node_get_status_reply_memory_new(arena);
    pb_node_get_status_reply_memory_set_total(reply->memory, (int64_t)total);
    pb_node_get_status_reply_memory_set_available(reply->memory, (int64_t)available);
    pb_node_get_status_reply_memory_set_free(reply->memory,
                                             (int64_t)compute_node_parse_meminfo(text, "MemFree"));
    pb_node_get_status_reply_memory_set_used(reply->memory, (int64_t)(total - available));
    reply->swap = pb_node_get_status_reply_swap_new(arena);
    pb_node_get_status_reply_swap_set_total(reply->swap, (int64_t)swap_total);
    pb_node_get_status_reply_swap_set_free(reply->swap, (int64_t)swap_free);
    pb_node_get_status_reply_swap_set_used(reply->swap, (int64_t)(swap_total - swap_free));
    reply->ksm = pb_node_get_status_reply_ksm_new(arena);
    uint64_t pages = compute_ct_number(compute_read_optional_file("/sys/kernel/mm/ksm/pages_sharing", arena));
    pb_node_get_status_reply_ksm_set_shared(reply->ksm,
                                            pages == UINT64_MAX ? 0 : (int64_t)pages * sysconf(_SC_PAGESIZE));
}

static void fill_cpu(Atoll__Node__V1__GetStatusReply *reply, const struct node_module *module,
                     struct atl_arena *arena)
{
    struct compute_node_cpu cpu;
    compute_node_parse_cpuinfo(compute_read_optional_file("/proc/cpuinfo", arena), arena, &cpu);
    auto info = pb_node_get_status_reply_cpuinfo_new(arena);
    pb_node_get_status_reply_cpuinfo_set_cpus(info, cpu.cpus);
    pb_node_get_status_reply_cpuinfo_set_cores(info, cpu.cores);
    pb_node_get_status_reply_cpuinfo_set_sockets(info, cpu.sockets);
    info->model = atl_arena_strdup(arena, cpu.model);
    info->flags = atl_arena_strdup(arena, cpu.flags);
    info->mhz = atl_arena_strdup(arena, cpu.mhz);
    info->hvm = atl_arena_strdup(arena, cpu.hvm ? "1" : "0");
    pb_node_get_status_reply_cpuinfo_set_user_hz(info, sysconf(_SC_CLK_TCK));
    reply->cpuinfo = info;
    pb_node_get_status_reply_set_cpu(reply, module->cpu);
    pb_node_get_status_reply_set_wait_share(reply, module->wait);
    pb_node_get_status_reply_set_idle(reply, 0);
    reply->n_loadavg = 3;
    reply->loadavg = atl_arena_array(arena, char *, 3);
    compute_node_parse_loadavg(compute_read_optional_file("/proc/loadavg", arena), arena, reply->loadavg);
}

static void fill_kernel(Atoll__Node__V1__GetStatusReply *reply, struct atl_arena *arena)
{
    struct utsname name;
    if (uname(&name) != 0)
        return;
    auto kernel = pb_node_get_status_reply_current_kernel_new(arena);
    kernel->sysname = atl_arena_strdup(arena, name.sysname);
    kernel->release = atl_arena_strdup(arena, name.release);
    kernel->version = atl_arena_strdup(arena, name.version);
    kernel->machine = atl_arena_strdup(arena, name.machine);
    reply->current_kernel = kernel;
    reply->kversion = atl_arena_format(arena, "%s %s %s", name.sysname, name.release, name.version);
}

static void fill_disk(Atoll__Node__V1__GetStatusReply *reply, struct atl_arena *arena)
{
    struct statvfs disk;
    if (statvfs("/", &disk) != 0)
        return;
    auto root = pb_node_get_status_reply_rootfs_new(arena);
    pb_node_get_status_reply_rootfs_set_total(root, (int64_t)(disk.f_blocks * disk.f_frsize));
    pb_node_get_status_reply_rootfs_set_free(root, (int64_t)(disk.f_bfree * disk.f_frsize));
    pb_node_get_status_reply_rootfs_set_avail(root, (int64_t)(disk.f_bavail * disk.f_frsize));
    pb_node_get_status_reply_rootfs_set_used(root, root->total - root->free);
    reply->rootfs = root;
}

/* The firmware's variable has four bytes of attributes, then the value. */
static bool secure_boot(void)
{
    static const char path[] = "/sys/firmware/efi/efivars/SecureBoot-8be4df61-93ca-11d2-aa0d-00e098032b8c";
    char bytes[6] = "";
    const struct atl_fs_read_options options = {.truncate = true};
    return atl_fs_read_text(path, bytes, sizeof bytes, &options, NULL) == ATL_OK && bytes[4] == 1;
}

static void get_status(struct node_module *module, struct atl_request *request,
                       const Atoll__Node__V1__GetStatusRequest *)
{
    struct atl_arena *arena = atl_request_arena(request);
    auto reply = pb_node_get_status_reply();
    fill_cpu(&reply, module, arena);
    fill_memory(&reply, arena);
    fill_kernel(&reply, arena);
    fill_disk(&reply, arena);
    reply.boot_info = pb_node_get_status_reply_boot_info_new(arena);
    bool efi = access("/sys/firmware/efi", F_OK) == 0;
    reply.boot_info->mode = atl_arena_strdup(arena, efi ? "efi" : "legacy-bios");
    reply.boot_info->has_secureboot = efi;
    reply.boot_info->secureboot = efi && secure_boot();
    reply.name = atl_arena_strdup(arena, module->compute->options.node);
    reply.status = atl_arena_strdup(arena, "online"); /* it answers */
    reply.pveversion = atl_arena_format(arena, "pve-manager/%s/atoll-%s", API_VERSION, atl_version());
    pb_node_get_status_reply_set_uptime(&reply, read_uptime());
    (void)atl_request_reply(request, &reply.base);
}

/* --- other methods --- */

static void get_version(struct node_module *, struct atl_request *request,
                        const Atoll__Node__V1__GetVersionRequest *)
{
    struct atl_arena *arena = atl_request_arena(request);
    auto reply = pb_node_get_version_reply();
    reply.release = atl_arena_strdup(arena, API_RELEASE);
    reply.version = atl_arena_strdup(arena, API_VERSION);
    reply.repoid = atl_arena_format(arena, "atoll-%s", atl_version());
    (void)atl_request_reply(request, &reply.base);
}

static void get_time(struct node_module *, struct atl_request *request,
                     const Atoll__Node__V1__GetTimeRequest *)
{
    struct atl_arena *arena = atl_request_arena(request);
    auto reply = pb_node_get_time_reply();
    char link[256] = "";
    ssize_t length = readlink("/etc/localtime", link, sizeof link - 1);
    link[length > 0 ? length : 0] = '\0';
    reply.timezone = atl_arena_strdup(
        arena, compute_node_parse_zone(link, compute_read_optional_file("/etc/timezone", arena), arena));
    struct timespec exact = {0};
    (void)clock_gettime(CLOCK_REALTIME, &exact);
    pb_node_get_time_reply_set_time_ms(&reply, exact.tv_sec * 1000 + exact.tv_nsec / ATL_MS);
    time_t now = exact.tv_sec;
    struct tm local = {0};
    tzset(); /* the zone may have changed since the start */
    bool known = localtime_r(&now, &local) != NULL;
    pb_node_get_time_reply_set_time(&reply, now);
    pb_node_get_time_reply_set_localtime(&reply, now + (known ? local.tm_gmtoff : 0));
    (void)atl_request_reply(request, &reply.base);
}

static void get_dns(struct node_module *, struct atl_request *request, const Atoll__Node__V1__GetDnsRequest *)
{
    struct atl_arena *arena = atl_request_arena(request);
    auto reply = pb_node_get_dns_reply();
    struct atl_resolver resolver;
    const char *text = compute_read_optional_file("/etc/resolv.conf", arena);
    if (strstr(text, "nameserver 127.0.0.53") != NULL) /* the stub of systemd-resolved */
        text = compute_read_optional_file("/run/systemd/resolve/resolv.conf", arena);
    atl_resolver_from_text(text, arena, &resolver);
    char **servers[] = {&reply.dns1, &reply.dns2, &reply.dns3};
    for (size_t i = 0; i < ATL_COUNT(servers); i++)
        if (resolver.servers[i] != NULL)
            *servers[i] = atl_arena_strdup(arena, resolver.servers[i]);
    if (resolver.search != NULL)
        reply.search = atl_arena_strdup(arena, resolver.search);
    (void)atl_request_reply(request, &reply.base);
}

static void get_subscription(struct node_module *module, struct atl_request *request,
                             const Atoll__Node__V1__GetSubscriptionRequest *)
{
    struct atl_arena *arena = atl_request_arena(request);
    auto reply = pb_node_get_subscription_reply();
    struct compute_node_cpu cpu;
    char digest[ATL_DIGEST_SIZE]; /* the machine id itself must not be published */
    const char *seed = atl_arena_format(arena, "atoll %s %s", module->compute->options.node,
                                        compute_read_optional_file("/etc/machine-id", arena));
    atl_digest(seed, strlen(seed), digest);
    compute_node_parse_cpuinfo(compute_read_optional_file("/proc/cpuinfo", arena), arena, &cpu);
    reply.status = atl_arena_strdup(arena, "notfound");
    reply.message = atl_arena_strdup(arena, "There is no subscription key; a subscription is not needed");
    reply.serverid = atl_arena_strndup(arena, digest, 32);
    pb_node_get_subscription_reply_set_sockets(&reply, cpu.sockets);
    (void)atl_request_reply(request, &reply.base);
}

/* SHA-256 of the certificate that the node's gateway shows, as AA:BB:...; NULL: there is none yet. */
static char *gateway_fingerprint(const char *state_dir, struct atl_arena *arena)
{
    char *text = atl_arena_alloc(arena, ATL_CERT_FINGERPRINT_SIZE);
    FILE *file = fopen(atl_arena_format(arena, "%s/gateway/cert.pem", state_dir), "re");
    X509 *leaf = file != NULL ? PEM_read_X509(file, NULL, NULL, NULL) : NULL;
    bool known = atl_cert_fingerprint(leaf, text);
    X509_free(leaf);
    if (file != NULL)
        (void)fclose(file);
    return known ? text : NULL;
}

/* --- module --- */

/* Reports the higher of CPU pressure and memory pressure. */
static void fill_pressure(Atoll__Store__V1__NodeStatus *node, struct atl_arena *arena)
{
    double cpu = compute_node_parse_pressure(compute_read_optional_file("/proc/pressure/cpu", arena));
    double memory = compute_node_parse_pressure(compute_read_optional_file("/proc/pressure/memory", arena));
    node->pressure = cpu > memory ? cpu : memory;
    node->has_pressure = node->pressure >= 0;
}

static void module_status(void *self, struct compute_status *status)
{
    const struct node_module *module = self;
    struct atl_arena *arena = status->arena;
    auto node = pb_store_node_status_new(arena);
    const char *memory = compute_read_optional_file("/proc/meminfo", arena);
    struct compute_ct_host host;
    struct statvfs disk = {0};
    long cpus = sysconf(_SC_NPROCESSORS_ONLN);
    pb_store_node_status_set_cpu(node, module->cpu);
    pb_store_node_status_set_maxcpu(node, cpus > 0 ? (uint32_t)cpus : 1);
    pb_store_node_status_set_maxmem(node, compute_node_parse_meminfo(memory, "MemTotal"));
    pb_store_node_status_set_mem(node, node->maxmem - compute_available_memory(memory, arena));
    pb_store_node_status_set_uptime(node, (uint64_t)read_uptime());
    pb_store_node_status_set_started(node, compute_boot_clock_to_wall_s(0));
    pb_store_node_status_set_iowait(node, module->wait);
    compute_node_add_figures(node, memory, arena);
    fill_pressure(node, arena);
    if (statvfs("/", &disk) == 0) {
        pb_store_node_status_set_maxdisk(node, disk.f_blocks * disk.f_frsize);
        pb_store_node_status_set_disk(node, (disk.f_blocks - disk.f_bfree) * disk.f_frsize);
    }
    if (compute_ct_host_probe(module->compute->options.run_dir, &host, NULL) == ATL_OK) {
        pb_store_node_status_set_cgroup_mode(node, host.cgroup_version);
    }
    node->ssl_fingerprint = gateway_fingerprint(module->compute->options.state_dir, arena);
    status->node = node;
}

ATL_HANDLERS(node_v1_Nodes, struct node_module, .GetStatus = get_status, .GetVersion = get_version,
             .GetTime = get_time, .GetDns = get_dns, .GetSubscription = get_subscription);

/* The bus has checked the permission. The gateway makes the calls. */
static void admit_batch(void *, struct atl_request *request, const Atoll__Node__V1__ExecuteRequest *)
{
    (void)atl_request_reply(request, &pb_node_execute_reply_new(atl_request_arena(request))->base);
}

ATL_HANDLERS(node_v1_NodeBatch, void, .Execute = admit_batch);

ATL_HANDLERS(node_v1_NodeGuests, struct compute_agent, .StartAll = compute_node_start_all,
             .StopAll = compute_node_stop_all, .SuspendAll = compute_node_suspend_all,
             .MigrateAll = compute_node_migrate_all, .Drain = compute_node_drain);

static enum atl_code module_open(struct compute_agent *compute, void **ret_self, struct atl_error *)
{
    struct node_module *module = atl_new0(struct node_module);
    module->compute = compute;
    sample_cpu(module);
    module->timer = atl_loop_timer(compute->loop, sample_period, sample_period, sample_cpu, module);
    ATL_SERVE(compute->bus, node_v1_Nodes, module);
    ATL_SERVE(compute->bus, node_v1_NodeGuests, compute);
    ATL_SERVE(compute->bus, node_v1_NodeBatch, NULL);
    compute_node_serve_traffic(compute);
    compute_node_serve_power(compute);
    compute_node_serve_cluster_bulk(compute);
    *ret_self = module;
    return ATL_OK;
}

static void module_close(void *self)
{
    struct node_module *module = self;
    atl_timer_free(module->timer);
    free(module);
}

const struct compute_module compute_node_module = {.name = "node",
                                                   .open = module_open,
                                                   .close = module_close,
                                                   .status = module_status,
                                                   .tasks = compute_node_tasks,
                                                   .task_count = COMPUTE_NODE_TASKS};
