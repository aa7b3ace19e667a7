/*
 * Power loss under the SQLite backend at varying moments. With synchronous=FULL, acknowledged commits survive
 * and none is partial. With synchronous=OFF the test finds losses, which proves that it can.
 */
#include "atl_test.h"

#include <sys/random.h>

#include "power_vfs.h"
#include "tree/drivers/backend.h"

constexpr int KEYS = 3;
constexpr int ROUNDS_DEFAULT = 400;
constexpr int COMMITS_MAX = 60;

struct found { /* data loaded after the restart */
    uint64_t values[KEYS];
    uint64_t number;
    uint64_t request; /* newest recorded request */
    bool request_found;
};

static void on_loaded_revision(void *user, uint64_t, uint64_t number)
{
    ((struct found *)user)->number = number;
}

static enum atl_code on_loaded_file(void *user, const struct config_backend_change *file, struct atl_error *)
{
    struct found *found = user;
    found->values[file->path[0] - 'a'] = strtoull(file->bytes, NULL, 10);
    return ATL_OK;
}

static void on_loaded_request(void *user, const struct config_backend_request *request)
{
    struct found *found = user;
    if (request->number > found->request)
        found->request = request->number;
    found->request_found = true;
}

static enum atl_code commit_value(void *backend, uint64_t value)
{
    static const char *const paths[KEYS] = {"a", "b", "c"};
    static char text[KEYS][20000];
    struct config_backend_change changes[KEYS];
    for (int i = 0; i < KEYS; i++) {
        (void)snprintf(text[i], sizeof text[i], "%" PRIu64 " %0*d", value, (int)(value * 977 % 15000) + 1, 0);
        changes[i] = (struct config_backend_change){
            .path = paths[i], .bytes = text[i], .size = strlen(text[i]), .number = value};
    }
    struct config_backend_request request = {.number = value, .at = (int64_t)value};
    memcpy(request.id, &value, sizeof value);
    const struct config_backend_commit commit = {
        .changes = changes, .change_count = KEYS, .requests = &request, .request_count = 1, .number = value};
    return config_backend_sqlite.commit(backend, &commit, NULL);
}

enum outcome { FINE, LOST, HALF, BROKEN };

static enum outcome check_outcome(const struct found *found, uint64_t acked, uint64_t tried)
{
    for (int i = 1; i < KEYS; i++)
        if (found->values[i] != found->values[0])
            return HALF;
    if (found->number != found->values[0] || (found->request_found && found->request != found->number))
        return HALF;
    return found->number < acked || found->number > tried ? LOST : FINE;
}

/* Loads the database and compares it with the acknowledged commits. An unreadable database also fails. */
static enum outcome load_and_check(bool unsafe, uint64_t acked, uint64_t tried, uint64_t *ret_number)
{
    struct found found = {.number = 0};
    const struct config_backend_sink sink = {
        .user = &found, .revision = on_loaded_revision, .file = on_loaded_file, .request = on_loaded_request};
    const struct config_backend_options options = {.state_dir = "/power", .vfs = "power", .unsafe = unsafe};
    void *backend = NULL;
    if (config_backend_sqlite.open(&options, &backend, NULL) != ATL_OK)
        return BROKEN;
    enum atl_code code = config_backend_sqlite.load(backend, &sink, NULL);
    config_backend_sqlite.close(backend);
    *ret_number = found.number;
    return code == ATL_OK ? check_outcome(&found, acked, tried) : BROKEN;
}

/* Commits until the power fails. Returns the last acknowledged value. */
static uint64_t write_until_power_loss(bool unsafe, uint64_t from, uint64_t operations, uint64_t *ret_tried)
{
    const struct config_backend_options options = {.state_dir = "/power", .vfs = "power", .unsafe = unsafe};
    void *backend = NULL;
    uint64_t acked = from;
    *ret_tried = from;
    power_vfs_fail_after(operations);
    if (config_backend_sqlite.open(&options, &backend, NULL) != ATL_OK)
        return acked;
    for (int i = 0; i < COMMITS_MAX; i++) {
        *ret_tried = acked + 1;
        if (commit_value(backend, acked + 1) != ATL_OK)
            break;
        acked++;
    }
    power_vfs_fail_after(0);
    config_backend_sqlite.close(backend);
    return acked;
}

static uint64_t random_seed(void)
{
    const char *text = getenv("ATL_SEED");
    uint64_t seed = 0;
    if (text != NULL)
        return strtoull(text, NULL, 10);
    assert_int_equal(getrandom(&seed, sizeof seed, 0), sizeof seed);
    return seed >> 16;
}

static unsigned long round_count(void)
{
    const char *text = getenv("ATL_CRASH_ROUNDS");
    return text != NULL ? strtoul(text, NULL, 10) * 10 : ROUNDS_DEFAULT;
}

/* Cuts the power of one disk many times. Returns the number of failed rounds. */
static unsigned long run_rounds(bool unsafe, uint64_t seed, unsigned long count)
{
    unsigned long bad = 0;
    uint64_t number = 0;
    power_vfs_start(seed);
    for (unsigned long i = 0; i < count; i++) {
        uint64_t tried = number;
        uint64_t operations = (seed + i * 7919) % 400 + 1;
        uint64_t acked = write_until_power_loss(unsafe, number, operations, &tried);
        power_vfs_restart();
        enum outcome outcome = load_and_check(unsafe, acked, tried, &number);
        if (outcome == FINE)
            continue;
        bad++;
        if (!unsafe)
            fail_msg("round %lu: outcome %d, acknowledged %" PRIu64 ", found %" PRIu64, i, (int)outcome,
                     acked, number);
        power_vfs_end(); /* continue with a fresh disk */
        power_vfs_start(seed + i);
        number = 0;
    }
    power_vfs_end();
    return bad;
}

static void nothing_acknowledged_is_lost(void **)
{
    uint64_t seed = random_seed();
    print_message("%lu losses of power, ATL_SEED=%" PRIu64 "\n", round_count(), seed);
    assert_int_equal(run_rounds(false, seed, round_count()), 0);
}

static void the_test_sees_losses_when_nothing_is_synced(void **)
{
    unsigned long bad = run_rounds(true, random_seed(), 100);
    print_message("synchronous=OFF: %lu of 100 losses of power lost or broke something\n", bad);
    assert_true(bad > 10);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nothing_acknowledged_is_lost),
        cmocka_unit_test(the_test_sees_losses_when_nothing_is_synced),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
