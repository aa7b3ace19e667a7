/* The disk cache of a cluster's tree: a start without etcd, the return of etcd, and outdated copies. */
#include "etcd_rig.h"

#include <fcntl.h>
#include <ftw.h>
#include <sys/stat.h>
#include <unistd.h>

#include "etcd/etcd.h"
#include "ha/paths.h"

static struct rig rig;
static struct atl_error err;
static char dir[40];

static int set_up(void **)
{
    rig_open_etcd(&rig, 1, false);
    (void)atl_copy(dir, sizeof dir, "/tmp/atl-copy-XXXXXX");
    assert_non_null(mkdtemp(dir));
    return 0;
}

static int remove_one(const char *path, const struct stat *, int, struct FTW *)
{
    return remove(path);
}

static int tear_down(void **)
{
    rig_close(&rig);
    return nftw(dir, remove_one, 4, FTW_DEPTH | FTW_PHYS);
}

/* Opens a store with a disk cache. */
static struct config_store *open_store(void)
{
    const struct config_store_options options = {.loop = rig.loop,
                                                 .backend = {.state_dir = dir},
                                                 .shared = &config_shared_etcd,
                                                 .shared_options = rig.shared,
                                                 .copy_timeout = 300 * ATL_MS};
    struct config_store *store = NULL;
    assert_atl_ok(config_store_open(&options, &store, &err), &err);
    return store;
}

static void step_for(atl_ns time)
{
    atl_ns until = atl_clock_monotonic() + time;
    while (atl_clock_monotonic() < until)
        atl_loop_step(rig.loop, 10 * ATL_MS);
}

static char heard[256];

static void on_change(const char *path, const struct config_file *file, void *)
{
    size_t used = strlen(heard);
    (void)snprintf(heard + used, sizeof heard - used, "%s%s%s ", path, file != NULL ? "=" : "!",
                   file != NULL ? (const char *)file->bytes : "");
}

/* Writes three files and leaves them in the disk cache. */
static void create_cache(void)
{
    struct config_store *store = open_store();
    assert_int_equal(rig_put(&rig, store, "a", "1").code, ATL_OK);
    assert_int_equal(rig_put(&rig, store, "b", "1").code, ATL_OK);
    assert_int_equal(rig_put(&rig, store, "priv/c", "1").code, ATL_OK);
    config_store_close(&store);
}

static void without_etcd_the_copy_is_read_and_nothing_is_written(void **)
{
    create_cache();
    char path[64];
    struct stat status;
    (void)snprintf(path, sizeof path, "%s/last.db", dir);
    assert_int_equal(stat(path, &status), 0);
    assert_int_equal(status.st_mode & 0777, 0600);
    etcd_fixture_kill(rig.etcd, 0);
    struct config_store *store = open_store();
    bool writable = true;
    assert_string_equal(rig_text(store, "b"), "1");
    assert_string_equal(rig_text(store, "priv/c"), "1");
    assert_true(config_store_age(store, &writable) > 0);
    assert_true(config_store_age(store, &writable) < ATL_MINUTE);
    assert_false(writable);
    struct config_store_health health;
    config_store_health(store, &health);
    assert_true(health.copied);
    assert_false(health.writable);
    assert_true(health.age_ms > 0);
    struct config_store_result result = rig_put(&rig, store, "a", "2");
    assert_int_equal(result.code, ATL_E_UNAVAILABLE);
    assert_non_null(strstr(result.error.text, "quorum"));
    /* A renewal must not get a conflict from an old copy: another node may still accept it. */
    const struct config_compare heartbeat = {.path = ATL_HA_HEARTBEAT "n1", .epoch = 1, .number = 7};
    const struct config_op renewal = {.path = ATL_HA_HEARTBEAT "n1", .bytes = (const uint8_t *)"", .size = 0};
    const struct config_txn txn = {
        .compares = &heartbeat, .compare_count = 1, .ops = &renewal, .op_count = 1};
    assert_int_equal(rig_txn(&rig, store, &txn, NULL).code, ATL_E_UNAVAILABLE);
    config_store_close(&store);
    etcd_fixture_start(rig.etcd, 0);
}

static void the_live_tree_replaces_the_disk_cache(void **)
{
    create_cache();
    struct config_store *other = rig_store(&rig); /* another node, without a disk cache */
    assert_int_equal(rig_put(&rig, other, "a", "2").code, ATL_OK);
    const struct config_op removal = {.kind = CONFIG_DELETE, .path = "b"};
    assert_int_equal(
        rig_txn(&rig, other, &(const struct config_txn){.ops = &removal, .op_count = 1}, NULL).code, ATL_OK);
    config_store_close(&other);
    etcd_fixture_kill(rig.etcd, 0);
    struct config_store *store = open_store();
    struct atl_revision before = config_store_revision(store);
    heard[0] = '\0';
    config_store_on_commit(store, on_change, NULL, NULL);
    assert_string_equal(rig_text(store, "a"), "1");
    etcd_fixture_start(rig.etcd, 0);
    rig_wait_for(&rig, store, "a", "2");
    assert_null(rig_text(store, "b"));
    assert_string_equal(heard, "b! a=2 "); /* only the differences */
    assert_int_equal(config_store_revision(store).epoch, before.epoch);
    assert_true(config_ring_reaches(config_store_ring(store), before.number));
    bool writable = false;
    for (int i = 0; i < 1000 && !writable; i++) {
        step_for(20 * ATL_MS);
        (void)config_store_age(store, &writable);
    }
    assert_int_equal(rig_put(&rig, store, "a", "3").code, ATL_OK);
    config_store_close(&store);
}

static void a_copy_of_another_tree_makes_watchers_list_again(void **)
{
    create_cache();
    static const struct rig_file files[] = {{"a", "1"}, {"new", "x"}};
    uint64_t epoch = 0;
    assert_atl_ok(
        rig_move(&rig, &(const struct rig_move){.files = files, .count = ATL_COUNT(files), .replace = true},
                 &epoch, &err),
        &err);
    etcd_fixture_kill(rig.etcd, 0);
    struct config_store *store = open_store();
    struct atl_revision before = config_store_revision(store);
    assert_string_equal(rig_text(store, "b"), "1");
    etcd_fixture_start(rig.etcd, 0);
    rig_wait_for(&rig, store, "new", "x");
    assert_null(rig_text(store, "b"));
    assert_int_equal(config_store_revision(store).epoch, epoch);
    assert_true(before.epoch != epoch);
    assert_false(config_ring_reaches(config_store_ring(store), before.number));
    config_store_close(&store);
    store = open_store(); /* the disk cache has the new tree */
    assert_null(rig_text(store, "b"));
    config_store_close(&store);
}

static void on_compacted(const struct atl_etcd_answer *answer, void *user)
{
    assert_int_equal(answer->code, ATL_OK);
    *(bool *)user = true;
}

static void a_copy_older_than_the_history_is_brought_up_to_date(void **)
{
    create_cache();
    struct config_store *other = rig_store(&rig);
    assert_int_equal(rig_put(&rig, other, "a", "2").code, ATL_OK);
    struct config_store_result last = rig_put(&rig, other, "a", "3");
    config_store_close(&other);
    struct atl_grpc *channel = NULL;
    const struct atl_grpc_options options = {
        .loop = rig.loop, .endpoints = rig.endpoints, .endpoint_count = 1, .seed = 2};
    assert_atl_ok(atl_grpc_new(&options, &channel, &err), &err);
    Etcd__CompactionRequest request = ETCD__COMPACTION_REQUEST__INIT;
    request.revision = (int64_t)last.number;
    bool compacted = false;
    (void)atl_etcd_call(channel, ATL_ETCD_COMPACT, &request.base, 10 * ATL_SECOND, on_compacted, &compacted);
    rig_wait(&rig, &compacted);
    atl_grpc_free(&channel);
    struct config_store *store = open_store();
    assert_string_equal(rig_text(store, "a"), "3");
    assert_string_equal(rig_text(store, "b"), "1");
    config_store_close(&store);
}

static void a_copy_ahead_of_etcd_is_not_believed(void **)
{
    create_cache();
    struct config_store *store = open_store();
    struct atl_revision now = config_store_revision(store);
    uint64_t number = config_tree_get(config_store_tree(store), "a")->number;
    config_store_close(&store);
    const struct config_backend_options options = {.state_dir = dir, .name = "last.db"};
    void *backend = NULL;
    assert_atl_ok(config_backend_sqlite.open(&options, &backend, &err), &err);
    const struct config_backend_change changes[] = {
        {.path = "a", .bytes = "lie", .size = 3, .number = number},
        {.path = "z", .bytes = "lie", .size = 3, .number = 900000}};
    const struct config_backend_commit commit = {
        .changes = changes, .change_count = 2, .number = 1000000, .epoch = now.epoch};
    assert_atl_ok(config_backend_sqlite.commit(backend, &commit, &err), &err);
    config_backend_sqlite.close(backend);
    store = open_store();
    assert_string_equal(rig_text(store, "a"), "1");
    assert_null(rig_text(store, "z"));
    assert_true(config_store_revision(store).number < 1000000);
    assert_false(config_ring_reaches(config_store_ring(store), config_store_revision(store).number - 1));
    assert_int_equal(rig_put(&rig, store, "a", "2").code, ATL_OK);
    config_store_close(&store);
}

static void a_broken_copy_is_recreated(void **)
{
    create_cache();
    char path[64];
    (void)snprintf(path, sizeof path, "%s/last.db", dir);
    int fd = open(path, O_WRONLY | O_TRUNC | O_CLOEXEC);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, "this is no database, and it was one before", 42), 42);
    assert_int_equal(close(fd), 0);
    struct config_store *store = open_store();
    assert_string_equal(rig_text(store, "a"), "1");
    config_store_close(&store);
    etcd_fixture_kill(rig.etcd, 0);
    store = open_store();
    assert_string_equal(rig_text(store, "a"), "1");
    config_store_close(&store);
    etcd_fixture_start(rig.etcd, 0);
}

/*
 * Copies the files of a running store, as a kill would leave them. The thread must have written all changes.
 */
static void the_copy_follows_while_the_store_runs(void **)
{
    struct config_store *store = open_store();
    for (int i = 0; i < 100; i++) {
        char text[8];
        (void)snprintf(text, sizeof text, "%d", i);
        assert_int_equal(rig_put(&rig, store, "counter", text).code, ATL_OK);
    }
    step_for(500 * ATL_MS);
    char other[40] = "/tmp/atl-copy-XXXXXX";
    assert_non_null(mkdtemp(other));
    char *copy ATL_FREE_AT_EXIT = atl_format("cp %s/last.db %s/last.db-wal %s/", dir, dir, other);
    assert_int_equal(system(copy), 0); /* NOLINT(bugprone-command-processor): the paths are ours */
    char kept[40];
    (void)atl_copy(kept, sizeof kept, dir);
    (void)atl_copy(dir, sizeof dir, other);
    etcd_fixture_kill(rig.etcd, 0);
    struct config_store *later = open_store();
    assert_string_equal(rig_text(later, "counter"), "99");
    config_store_close(&later);
    assert_int_equal(nftw(dir, remove_one, 4, FTW_DEPTH | FTW_PHYS), 0);
    (void)atl_copy(dir, sizeof dir, kept);
    config_store_close(&store);
    etcd_fixture_start(rig.etcd, 0);
}

#define CASE(fn) cmocka_unit_test_setup_teardown(fn, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(without_etcd_the_copy_is_read_and_nothing_is_written),
        CASE(the_live_tree_replaces_the_disk_cache),
        CASE(a_copy_of_another_tree_makes_watchers_list_again),
        CASE(a_copy_older_than_the_history_is_brought_up_to_date),
        CASE(a_copy_ahead_of_etcd_is_not_believed),
        CASE(a_broken_copy_is_recreated),
        CASE(the_copy_follows_while_the_store_runs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
