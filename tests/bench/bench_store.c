/*
 * config-store against its own engine and against a plain bus call, in one run. Decision 0009 explains the
 * goal of a write.
 *
 * usage: bench_store [WRITES]     (both databases lie in one folder below /tmp)
 */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "atoll/access/v1/access.atl.h"
#include "atoll/bus/v1/bus.atl.h"
#include "atoll/cluster/v1/cluster.atl.h"
#include "atoll/store/v1/identity.atl.h"
#include "atoll/store/v1/status.atl.h"
#include "atoll/store/v1/store.atl.h"
#include "bench.h"
#include "bus/internal.h"
#include "config_fixture.h"
#include "json_peer.h"
#include "pure/codec/codec.h"
#include "tree/cache.h"
#include "tree/drivers/backend.h"
#include "tree/txn.h"

constexpr int WRITES = 2000;
constexpr int GUESTS = 10000;
constexpr int LISTS = 50;
constexpr int PIPELINED = 64;
constexpr int CONTENT = 1024;
constexpr int PER_TXN = 100;
constexpr int PEER_EVERY = 10; /* json-c is slow, and the status of the guests must not expire meanwhile */

static struct config_fixture f;

/* --- writes
 * ------------------------------------------------------------------------------------------------- */

static void ignore_revision(void *, uint64_t, uint64_t)
{
}

static void *open_backend(void)
{
    char *dir ATL_FREE_AT_EXIT = atl_format("%s/bare", f.dir);
    if (mkdir(dir, 0700) != 0)
        exit(EXIT_FAILURE);
    const struct config_backend_options options = {.state_dir = dir};
    void *backend = NULL;
    struct atl_error err = {0};
    bench_must(config_backend_sqlite.open(&options, &backend, &err), &err);
    const struct config_backend_sink sink = {.revision = ignore_revision};
    bench_must(config_backend_sqlite.load(backend, &sink, &err), &err);
    return backend;
}

/* Measures the backend alone, with the same durability. */
static double bare_write(void *backend, size_t count)
{
    static char content[CONTENT];
    static uint64_t number;
    struct config_backend_change changes[PIPELINED];
    struct config_backend_request requests[PIPELINED];
    for (size_t i = 0; i < count; i++) {
        number++;
        changes[i] = (struct config_backend_change){
            .path = "bench/file", .bytes = content, .size = sizeof content, .number = number};
        requests[i] = (struct config_backend_request){.number = number, .at = atl_clock_wall_seconds()};
        memcpy(requests[i].id, &number, sizeof number);
    }
    const struct config_backend_commit commit = {.changes = changes,
                                                 .change_count = count,
                                                 .requests = requests,
                                                 .request_count = count,
                                                 .number = number};
    struct atl_error err = {0};
    atl_ns start = atl_clock_monotonic();
    bench_must(config_backend_sqlite.commit(backend, &commit, &err), &err);
    return bench_since(start);
}

static void prepare_write(struct atl_txn *txn)
{
    static char content[CONTENT];
    memset(content, 'y', sizeof content);
    atl_txn_init(txn);
    atl_txn_put(txn, "bench/file", content, sizeof content);
}

static double call_once(const struct atl_rpc *rpc, const void *input, const struct atl_call_options *options)
{
    struct atl_error err = {0};
    atl_ns start = atl_clock_monotonic();
    bench_must(config_fixture_call(&f, f.cli, rpc, input, options, NULL, &err), &err);
    double took = bench_since(start);
    atl_arena_reset(&f.arena);
    return took;
}

enum { BARE, WRITE, CALL, READ, BARE_BATCH, KINDS };

/* Alternates between the kinds, so that other load affects all alike. Returns medians. */
static void bench_turns(size_t rounds, double ret_medians[KINDS])
{
    static char path[] = "bench/file";
    double *samples[KINDS];
    for (size_t kind = 0; kind < KINDS; kind++)
        samples[kind] = atl_alloc0(rounds * sizeof(double));
    Atoll__Store__V1__GetRequest get = ATOLL__STORE__V1__GET_REQUEST__INIT;
    get.path = path;
    Atoll__Bus__V1__PingRequest ping = ATOLL__BUS__V1__PING_REQUEST__INIT;
    const struct atl_call_options to_store = {.service = "config-store"};
    struct atl_txn txn ATL_TXN_AT_EXIT;
    void *backend = open_backend();
    prepare_write(&txn);
    for (size_t i = 0; i < rounds; i++) {
        samples[BARE][i] = bare_write(backend, 1);
        samples[WRITE][i] = call_once(&atl_rpc_store_v1_Store_Txn, &txn.request, NULL);
        samples[CALL][i] = call_once(&atl_bus_rpc_ping, &ping, &to_store);
        samples[READ][i] = call_once(&atl_rpc_store_v1_Store_Get, &get, NULL);
    }
    for (size_t i = 0; i < rounds; i++)
        samples[BARE_BATCH][i] = bare_write(backend, PIPELINED) / PIPELINED;
    config_backend_sqlite.close(backend);
    for (size_t kind = 0; kind < KINDS; kind++) {
        ret_medians[kind] = bench_median(samples[kind], rounds);
        free(samples[kind]);
    }
}

struct pipeline {
    struct atl_txn txn;
    size_t left;
    size_t flying;
};

static void on_written(const struct atl_reply *reply, void *user)
{
    struct pipeline *pipeline = user;
    bench_must(reply->code, &reply->error);
    pipeline->flying--;
    if (pipeline->left == 0)
        return;
    pipeline->left--;
    pipeline->flying++;
    (void)atl_bus_call(f.cli, &atl_rpc_store_v1_Store_Txn, &pipeline->txn.request.base, NULL, on_written,
                       pipeline);
}

/* Many writers at once share commits: microseconds per write. */
static double bench_pipeline(size_t writes)
{
    struct pipeline pipeline = {.left = writes - PIPELINED, .flying = PIPELINED};
    prepare_write(&pipeline.txn);
    atl_ns start = atl_clock_monotonic();
    for (size_t i = 0; i < PIPELINED; i++)
        (void)atl_bus_call(f.cli, &atl_rpc_store_v1_Store_Txn, &pipeline.txn.request.base, NULL, on_written,
                           &pipeline);
    while (pipeline.flying > 0)
        atl_loop_step(f.loop, -1);
    double each = bench_since(start) / (double)writes;
    atl_txn_done(&pipeline.txn);
    return each;
}

/* --- ten thousand guests
 * ------------------------------------------------------------------------------------ */

static void make_guests(void)
{
    struct atl_error err = {0};
    for (unsigned int first = 0; first < GUESTS; first += PER_TXN) {
        struct atl_txn txn ATL_TXN_AT_EXIT;
        atl_txn_init(&txn);
        for (unsigned int i = first; i < first + PER_TXN; i++) {
            char path[64];
            char text[64];
            (void)snprintf(path, sizeof path, "nodes/pve1/qemu-server/%u.conf", 100 + i);
            (void)snprintf(text, sizeof text, "name: guest-%u\nmemory: 512\n", i);
            atl_txn_put(&txn, path, text, strlen(text));
        }
        bench_must(atl_txn_send_wait(f.cli, &txn, 0, NULL, &err), &err);
    }
}

static void push_status(void)
{
    static Atoll__Store__V1__GuestStatus rows[GUESTS];
    static Atoll__Store__V1__GuestStatus *list[GUESTS];
    static char type[] = "qemu";
    static char running[] = "running";
    static char node[] = "pve1";
    for (unsigned int i = 0; i < GUESTS; i++) {
        atoll__store__v1__guest_status__init(&rows[i]);
        rows[i].vmid = 100 + i;
        rows[i].type = type;
        rows[i].status = running;
        rows[i].has_cpu = rows[i].has_maxcpu = rows[i].has_mem = rows[i].has_maxmem = 1;
        rows[i].has_disk = rows[i].has_maxdisk = rows[i].has_netin = rows[i].has_netout = rows[i].has_uptime =
            1;
        rows[i].cpu = 0.25;
        rows[i].maxcpu = 2;
        rows[i].mem = 123456789;
        rows[i].maxmem = 536870912;
        rows[i].netin = rows[i].netout = 987654321;
        rows[i].uptime = 4711;
        list[i] = &rows[i];
    }
    Atoll__Store__V1__PushRequest push = ATOLL__STORE__V1__PUSH_REQUEST__INIT;
    struct atl_error err = {0};
    push.node = node;
    push.epoch = 1;
    push.sequence = 1;
    push.has_full = push.full = 1;
    push.n_guest = GUESTS;
    push.guest = list;
    bench_must(config_fixture_call(&f, f.compute, &atl_rpc_store_v1_Status_Push, &push, NULL, NULL, &err),
               &err);
}

/* Returns the milliseconds for one list: the bus call, and the JSON encoding of the gateway. */
struct list_times {
    double list_ms;
    double ratio; /* to json-c on the same answer */
    size_t bytes;
};

static struct list_times bench_list(const struct atl_call_options *options, double *samples)
{
    Atoll__Cluster__V1__ListResourcesRequest input = ATOLL__CLUSTER__V1__LIST_RESOURCES_REQUEST__INIT;
    const struct atl_rpc *rpc = &atl_rpc_cluster_v1_Cluster_ListResources;
    struct atl_buf json ATL_BUF_AT_EXIT = {0};
    struct atl_error err = {0};
    double ratios[LISTS / PEER_EVERY] = {0};
    for (size_t i = 0; i < LISTS; i++) {
        const void *output = NULL;
        atl_buf_reset(&json);
        atl_ns start = atl_clock_monotonic();
        bench_must(config_fixture_call(&f, f.cli, rpc, &input, options, &output, &err), &err);
        atl_json_encode(rpc->output, output, &json, NULL);
        samples[i] = bench_since(start) / 1000.0;
        atl_arena_reset(&f.arena);
        if (i % PEER_EVERY == 0)
            ratios[i / PEER_EVERY] = samples[i] * 1000.0 / bench_json_peer(json.data, 1);
    }
    return (struct list_times){bench_median(samples, LISTS), bench_median(ratios, ATL_COUNT(ratios)),
                               json.length};
}

static void print_list(const char *name, struct list_times times)
{
    bench_print(name, times.list_ms, "ms");
    bench_print("  JSON", (double)times.bytes / 1024, "KiB");
    bench_print_guarded("  against json-c, which parses and writes the answer", times.ratio, "x");
}

static struct atl_call_options pack_assertion(const Atoll__Bus__V1__SignedAssertion *assertion,
                                              struct atl_arena *keep)
{
    size_t size = atoll__bus__v1__signed_assertion__get_packed_size(assertion);
    uint8_t *packed = atl_arena_alloc(keep, size);
    (void)atoll__bus__v1__signed_assertion__pack(assertion, packed);
    return (struct atl_call_options){.assertion = packed, .assertion_size = size};
}

static struct atl_call_options root_assertion(struct atl_arena *keep)
{
    Atoll__Store__V1__LocalAssertionRequest input = ATOLL__STORE__V1__LOCAL_ASSERTION_REQUEST__INIT;
    const void *output = NULL;
    struct atl_error err = {0};
    bench_must(config_fixture_call(&f, f.cli, &atl_rpc_store_v1_Identity_LocalAssertion, &input, NULL,
                                   &output, &err),
               &err);
    return pack_assertion(((const Atoll__Store__V1__AuthenticateReply *)output)->assertion, keep);
}

/* A user with a rule on every guest, among as many rules for other users. */
static struct atl_call_options user_assertion(struct atl_arena *keep)
{
    static char user[] = "many@pve";
    static char password[] = "many many rules";
    struct atl_buf text ATL_BUF_AT_EXIT = {0};
    atl_buf_text(&text, "user:root@pam:1:0::::::\nuser:many@pve:1:0::::::\nuser:other@pve:1:0::::::\n");
    for (unsigned int i = 0; i < GUESTS; i++)
        atl_buf_printf(&text, "acl:1:/vms/%u:many@pve,other@pve:PVEVMUser:\n", 100 + i);
    struct atl_txn txn ATL_TXN_AT_EXIT;
    struct atl_error err = {0};
    atl_txn_init(&txn);
    atl_txn_put(&txn, "user.cfg", text.data, text.length);
    bench_must(atl_txn_send_wait(f.cli, &txn, 0, NULL, &err), &err);
    Atoll__Store__V1__SetPasswordRequest set = ATOLL__STORE__V1__SET_PASSWORD_REQUEST__INIT;
    set.userid = user;
    set.password = password;
    bench_must(config_fixture_call(&f, f.cli, &atl_rpc_store_v1_Identity_SetPassword, &set, NULL, NULL, &err),
               &err);
    Atoll__Access__V1__LoginRequest login = ATOLL__ACCESS__V1__LOGIN_REQUEST__INIT;
    login.username = user;
    login.password = password;
    const void *output = NULL;
    bench_must(
        config_fixture_call(&f, f.gateway, &atl_rpc_access_v1_Access_Login, &login, NULL, &output, &err),
        &err);
    Atoll__Store__V1__AuthenticateRequest who = ATOLL__STORE__V1__AUTHENTICATE_REQUEST__INIT;
    who.ticket = ((const Atoll__Access__V1__LoginReply *)output)->ticket;
    who.has_write = 1;
    bench_must(config_fixture_call(&f, f.gateway, &atl_rpc_store_v1_Identity_Authenticate, &who, NULL,
                                   &output, &err),
               &err);
    return pack_assertion(((const Atoll__Store__V1__AuthenticateReply *)output)->assertion, keep);
}

int main(int argc, char **argv)
{
    size_t writes = argc > 1 ? strtoul(argv[1], NULL, 10) : WRITES;
    if (writes < PIPELINED)
        writes = PIPELINED;
    double *samples = atl_alloc0(LISTS * sizeof *samples);
    struct atl_arena keep ATL_ARENA_AT_EXIT = {0};
    config_fixture_init(&f);
    config_fixture_start(&f);
    double turns[KINDS];
    bench_turns(writes, turns);
    double shared = bench_pipeline(writes * 4);
    make_guests();
    push_status();
    struct atl_call_options root = root_assertion(&keep);
    struct list_times list = bench_list(&root, samples);
    struct atl_call_options user = user_assertion(&keep);
    push_status();
    struct list_times user_list = bench_list(&user, samples);
    config_fixture_done(&f);
    free(samples);
    bench_print_store(turns[BARE], turns[WRITE], turns[CALL], turns[READ]);
    bench_print("engine: 64 writes in one commit, each", turns[BARE_BATCH], "us");
    bench_print("config-store: 64 writers at once, each", shared, "us");
    bench_print("  against 64 writes in one commit", shared / turns[BARE_BATCH], "x");
    bench_print("  against a commit for each write", shared / turns[BARE], "x");
    bench_print_goal("  against a commit and a bus call for each write", shared / (turns[BARE] + turns[CALL]),
                     "x", 0.2);
    print_list("/cluster/resources, 10,000 guests", list);
    print_list("the same with 20,000 rules on single guests", user_list);
    return EXIT_SUCCESS;
}
