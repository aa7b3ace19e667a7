/* Adding and listing users in config-store, from 500 to 50,000 users. */
#include "accounts.h"
#include "atoll/access/v1/access.atl.h"
#include "bench.h"

constexpr int ROUNDS = 9;

static void measure(struct config_fixture *fixture, unsigned int users, bool add)
{
    double samples[ROUNDS];
    struct atl_error err = {0};
    const struct atl_rpc *rpc =
        add ? &atl_rpc_access_v1_Access_CreateUser : &atl_rpc_access_v1_Access_ListUsers;
    for (int i = 0; i < ROUNDS; i++) {
        char *form ATL_FREE_AT_EXIT =
            add ? atl_format("userid=new%d@pve&groups=g0", i) : atl_strdup("full=1");
        atl_ns start = atl_clock_monotonic();
        bench_must(config_accounts_call(fixture, rpc, form, &err), &err);
        samples[i] = bench_since(start);
    }
    char *name ATL_FREE_AT_EXIT =
        atl_format("%6u users: %s", users, add ? "add one" : "list all, with groups");
    bench_print_guarded(name, bench_median(samples, ROUNDS) / 1000, "ms");
}

int main(void)
{
    static struct config_fixture fixture;
    struct atl_error err = {0};
    config_fixture_init(&fixture);
    config_fixture_start(&fixture);
    for (unsigned int users = 500; users <= 50000; users *= 10) {
        bench_must(config_accounts_fill(&fixture, users, &err), &err);
        measure(&fixture, users, true);
        measure(&fixture, users, false);
    }
    config_fixture_done(&fixture);
    return EXIT_SUCCESS;
}
