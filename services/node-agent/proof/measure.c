/* Takes the figures of the host for an acceptance test. */
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include "atoll/cluster/v1/proof.msg.h"
#include "atoll/storage/v1/volume.msg.h"
#include "io/fs.h"
#include "io/wait.h"
#include "proof/proof.h"
#include "pure/base/array.h"
#include "tool/tool.h"

constexpr atl_ns SCRIPT_TIMEOUT = 2 * ATL_MINUTE;
constexpr atl_ns SAMPLING_TIME = 5 * ATL_SECOND;
/* The last port of the bus. The firewall lets the nodes reach it, and a refusal times a round trip as well.
 */
#define LINK_PORT "8115"

constexpr int FLUSHES = 300;
constexpr int ENTRY_BYTES = 2300;
constexpr int ROUND_TRIPS = 21;
/* The plan of a test waits three seconds for a node that probes a silent one. */
constexpr int ANSWER_MS = 600;
constexpr int SILENCES_MAX = 3;

/* The script gets a file in memory as its descriptor 3, and the device to overwrite as $1. */
static enum atl_code run_script(struct atl_oneshot *call, enum node_proof_script script,
                                const char *variables, const char *target, char **ret_text,
                                struct atl_error *err)
{
    const char *images = node_proof_find_images(call);
    ATL_CLOSE_AT_EXIT int memory = memfd_create("proof", MFD_CLOEXEC);
    if (images == NULL || memory < 0)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "node %s cannot run the scripts of the package atoll-guest-images", call->node);
    const struct atl_tool tool = {.argv = ATL_ARGS(atl_arena_format(call->arena, "%s/busybox", images), "sh",
                                                   "-c", node_proof_script(script, variables, call->arena),
                                                   "sh", target),
                                  .package = "atoll-guest-images",
                                  .timeout = SCRIPT_TIMEOUT,
                                  .passed = memory};
    return atl_tool_run(&tool, call->arena, ret_text, err);
}

/* The volume belongs to the test's guest, so the removal of that guest also finds it after a kill. */
static enum atl_code measure_disk(struct atl_oneshot *call, const Atoll__Cluster__V1__ProofMeasurement *in,
                                  char **ret_text, struct atl_error *err)
{
    const struct atl_client *client = node_client(call);
    const Atoll__Storage__V1__AllocatedVolume *volume = NULL;
    auto request = pb_storage_alloc_request();
    if (in->storage == NULL)
        return atl_fail(err, ATL_E_INVALID, "storage", "the measurement of a disk needs a storage");
    pb_storage_alloc_request_set_storage(&request, in->storage);
    pb_storage_alloc_request_set_vmid(&request, in->vmid);
    pb_storage_alloc_request_set_purpose(&request, "images");
    pb_storage_alloc_request_set_format(&request, "raw");
    pb_storage_alloc_request_set_may_be_dirty(&request, true);
    pb_storage_alloc_request_set_size_bytes(&request, (uint64_t)NODE_PROOF_DISK_MIB << 20);
    ATL_TRY(ATL_CALL(client, storage_v1_Volumes_Alloc, &request, &volume, err));

    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    auto hold = pb_storage_path_request();
    hold.volid = volume->volid;
    pb_storage_path_request_set_holder_pid(&hold, (uint32_t)getpid());
    enum atl_code code = ATL_CALL(client, storage_v1_Volumes_Prepare, &hold, &info, err);
    if (code == ATL_OK)
        code = run_script(call, NODE_PROOF_DISK, "T=$1 S=/proc/self/fd/3", info->path, ret_text, err);

    struct atl_error ignored = {0};
    auto removal = pb_storage_free_request();
    removal.volid = volume->volid;
    (void)ATL_CALL(client, storage_v1_Volumes_Release, &hold, NULL, &ignored);
    (void)ATL_CALL(client, storage_v1_Volumes_Free, &removal, NULL, &ignored);
    return code;
}

static int by_time(const void *a, const void *b)
{
    return ATL_COMPARE(*(const atl_ns *)a, *(const atl_ns *)b);
}

static char *print_percentile(struct atl_oneshot *call, atl_ns *times, size_t count, size_t percent)
{
    qsort(times, count, sizeof *times, by_time);
    return atl_arena_format(call->arena, "%" PRId64, (int64_t)(times[count * percent / 100] / 1000));
}

/* Appends and flushes as etcd does for its log. The file has no name, so it goes with this process. */
static enum atl_code measure_fsync(struct atl_oneshot *call, char **ret_text, struct atl_error *err)
{
    static const char entry[ENTRY_BYTES] = "proof";
    const char *folder = atl_arena_format(call->arena, "%s/config-store/etcd", call->state_dir);
    if (access(folder, F_OK) != 0) /* a single node has SQLite */
        folder = atl_arena_format(call->arena, "%s/config-store", call->state_dir);
    ATL_CLOSE_AT_EXIT int fd = open(folder, O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600);
    const struct atl_wait wait = atl_wait_begin(SAMPLING_TIME, 0);
    atl_ns times[FLUSHES];
    size_t count = 0;
    do {
        const atl_ns began = atl_clock_monotonic();
        if (fd < 0 || !atl_write_all(fd, entry, sizeof entry) || fdatasync(fd) != 0)
            return atl_fail(err, ATL_E_IO, NULL, "cannot write in %s: %s", folder, strerror(errno));
        times[count++] = atl_clock_monotonic() - began;
    } while (count < FLUSHES && !atl_wait_is_over(&wait));
    *ret_text = print_percentile(call, times, count, 99);
    return ATL_OK;
}

static bool knock(const struct addrinfo *address)
{
    ATL_CLOSE_AT_EXIT int fd = socket(address->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    struct pollfd watch = {.fd = fd, .events = POLLOUT};
    int error = fd >= 0 && connect(fd, address->ai_addr, address->ai_addrlen) == 0 ? 0 : errno;
    if (error == EINPROGRESS && poll(&watch, 1, ANSWER_MS) == 1)
        (void)getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof error});
    return error == 0 || error == ECONNREFUSED;
}

static enum atl_code measure_link(struct atl_oneshot *call, const char *host, char **ret_text,
                                  struct atl_error *err)
{
    struct addrinfo *address = NULL;
    if (host == NULL ||
        getaddrinfo(host, LINK_PORT, &(const struct addrinfo){.ai_socktype = SOCK_STREAM}, &address) != 0)
        return atl_fail(err, ATL_E_INVALID, "address", "'%s' is not an address", host ?: "");
    struct atl_wait wait = atl_wait_begin(SAMPLING_TIME, 20 * ATL_MS);
    atl_ns times[ROUND_TRIPS];
    size_t count = 0;
    size_t silences = 0;
    do {
        const atl_ns began = atl_clock_monotonic();
        if (knock(address))
            times[count++] = atl_clock_monotonic() - began;
    } while (count < ROUND_TRIPS && (count > 0 || ++silences < SILENCES_MAX) && atl_wait_pause(&wait));
    freeaddrinfo(address);
    if (count == 0)
        return atl_fail(err, ATL_E_IO, NULL, "%s does not answer on TCP port " LINK_PORT, host);
    *ret_text = print_percentile(call, times, count, 50);
    return ATL_OK;
}

static enum atl_code measure_host(struct atl_oneshot *call, const Atoll__Cluster__V1__ProofMeasurement *in,
                                  struct atl_error *err)
{
    static const struct script {
        const char *what;
        enum node_proof_script script;
    } scripts[] = {{"processor", NODE_PROOF_PROCESSOR},
                   {"network", NODE_PROOF_SEND_TO_HOST},
                   {"guest-network", NODE_PROOF_SEND_TO_GUEST},
                   {"ports", NODE_PROOF_PORTS}};
    const struct script *found = ATL_FIND(scripts, ATL_COUNT(scripts), what, in->what);
    auto reply = pb_cluster_proof_output_new(call->arena);
    call->output = &reply->base;
    if (found != NULL) /* the ip of busybox cannot create a pair of links */
        return run_script(
            call, found->script,
            atl_arena_format(call->arena, "IP=/bin/ip BRIDGE=%s", node_proof_bridge(call, in->vmid)), NULL,
            &reply->text, err);
    if (strcmp(in->what, "disk") == 0)
        return measure_disk(call, in, &reply->text, err);
    if (strcmp(in->what, "ping") == 0)
        return node_proof_ping(call, in->address, &reply->text, err);
    return strcmp(in->what, "fsync") == 0 ? measure_fsync(call, &reply->text, err)
                                          : measure_link(call, in->address, &reply->text, err);
}

ATL_ONESHOT(cluster_v1_ProofNodes_Measure) = {.answer = measure_host};
