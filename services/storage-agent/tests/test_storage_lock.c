/* The decisions about the lock of a shared storage. */
#include "atl_test.h"
#include "atoll/ha/v1/state.msg.h"
#include "atoll/storage/v1/lock.msg.h"
#include "core/lock.h"

static void storages_on_one_group_have_one_lock(void **)
{
    static const char file[] =
        "lvm: one\n\tvgname san\n\nlvm: two\n\tvgname san\n\nlvm: three\n\tvgname other\n\n"
        "plugin: san\n\tprogram group\n";
    static const char *const names[] = {"group-san", "group-san", "group-other", "storage-san"};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct storage_config config;
    struct atl_error error = {0};
    assert_atl_ok(storage_config_read(file, sizeof file - 1, &arena, &config, &error), &error);
    assert_int_equal(config.count, ATL_COUNT(names));
    for (size_t i = 0; i < ATL_COUNT(names); i++)
        assert_string_equal(storage_lock_name(&config.storages[i], &arena), names[i]);
    assert_string_equal(storage_lock_path(&config.storages[0], &arena), ".state/storage/lock/group-san");
}

static void changes_and_unknown_verbs_need_the_lock(void **)
{
    static const enum atl_worker_verb changes[] = {
        ATL_VERB_CREATE,   ATL_VERB_REMOVE,   ATL_VERB_RESIZE,         ATL_VERB_RENAME,
        ATL_VERB_SNAPSHOT, ATL_VERB_ROLLBACK, ATL_VERB_PROTECT,        ATL_VERB_UNPROTECT,
        ATL_VERB_CLONE,    ATL_VERB_LIMIT,    ATL_VERB_DELETE_SNAPSHOT};
    static const enum atl_worker_verb others[] = {ATL_VERB_LIST, ATL_VERB_INSPECT, ATL_VERB_ACTIVATE,
                                                  ATL_VERB_DEACTIVATE, ATL_VERB_WIPE};
    for (size_t i = 0; i < ATL_COUNT(changes); i++)
        assert_true(storage_verb_needs_lock(changes[i]));
    for (size_t i = 0; i < ATL_COUNT(others); i++)
        assert_false(storage_verb_needs_lock(others[i]));
}

enum flaw {
    NO_LOCK = 1 << 0,
    NO_HEARTBEAT = 1 << 1,
    NO_RECORD = 1 << 2,
    NO_BOOT = 1 << 3,
    OTHER_BOOT = 1 << 4,
    LOCK_FENCED = 1 << 5,
    RECORD_FENCED = 1 << 6,
    NOT_ARMED = 1 << 7,
    OLD_HEARTBEAT = 1 << 8,
    ALL_FLAWS = (1 << 9) - 1,
};

static bool is_watched_with(unsigned int flaws)
{
    auto lock = pb_ha_node_lock();
    auto heartbeat = pb_ha_heartbeat();
    auto record = pb_ha_node_record();
    lock.incarnation = 5;
    heartbeat.incarnation = (flaws & OLD_HEARTBEAT) != 0 ? 4 : 5;
    pb_ha_node_lock_set_boot(&lock, (flaws & NO_BOOT) != 0 ? NULL : "this");
    pb_ha_node_lock_set_fenced(&lock, (flaws & LOCK_FENCED) != 0);
    pb_ha_heartbeat_set_armed(&heartbeat, (flaws & NOT_ARMED) == 0);
    pb_ha_node_record_set_fenced(&record, (flaws & RECORD_FENCED) != 0);
    const struct storage_fencing fencing = {.lock = (flaws & NO_LOCK) != 0 ? NULL : &lock,
                                            .heartbeat = (flaws & NO_HEARTBEAT) != 0 ? NULL : &heartbeat,
                                            .record = (flaws & NO_RECORD) != 0 ? NULL : &record};
    return storage_node_is_watched(&fencing, (flaws & OTHER_BOOT) != 0 ? "next" : "this");
}

static void a_node_is_watched_only_if_every_premise_holds(void **)
{
    for (unsigned int flaws = 0; flaws <= ALL_FLAWS; flaws++)
        assert_int_equal(is_watched_with(flaws), flaws == 0);
}

static void only_the_lock_of_a_watched_and_fenced_node_is_taken_over(void **)
{
    auto held = pb_storage_storage_lock();
    auto alive = pb_ha_node_record();
    auto fenced = pb_ha_node_record();
    pb_ha_node_record_set_fenced(&fenced, true);
    pb_storage_storage_lock_set_node(&held, "n1");
    assert_true(storage_lock_is_available(NULL, "n2", NULL));
    assert_true(storage_lock_is_available(&held, "n1", NULL));
    assert_false(storage_lock_is_available(&held, "n10", NULL));
    assert_false(storage_lock_is_available(&held, "n2", &fenced)); /* no watchdog has stopped it */
    pb_storage_storage_lock_set_is_watched(&held, true);
    assert_false(storage_lock_is_available(&held, "n2", NULL));
    assert_false(storage_lock_is_available(&held, "n2", &alive));
    assert_true(storage_lock_is_available(&held, "n2", &fenced));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(storages_on_one_group_have_one_lock),
        cmocka_unit_test(changes_and_unknown_verbs_need_the_lock),
        cmocka_unit_test(a_node_is_watched_only_if_every_premise_holds),
        cmocka_unit_test(only_the_lock_of_a_watched_and_fenced_node_is_taken_over),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
