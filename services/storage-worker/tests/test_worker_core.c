/* The readers of storage-worker. */
#include <string.h>

#include "atl_test.h"
#include "atoll/storage/v1/worker.msg.h"
#include "core/findings.h"
#include "core/keyring.h"
#include "core/lvm_scope.h"
#include "core/lvs.h"
#include "core/reach.h"
#include "core/request.h"

#define KEY "AQAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=="

static enum atl_code read_request(const char *fields)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    Atoll__Storage__V1__WorkerRequest *request = NULL;
    const char *text =
        atl_arena_format(&arena, "{\"version\":1,\"storage\":\"fast\",\"type\":\"lvm\",%s}", fields);
    return worker_request_read(text, strlen(text), &arena, &request, NULL);
}

static void names_never_become_options_or_paths(void **)
{
    assert_int_equal(read_request("\"verb\":\"remove\",\"volume\":\"vm-100-disk-0\""), ATL_OK);
    assert_int_equal(read_request("\"verb\":\"remove\""), ATL_E_INVALID);
    assert_int_equal(read_request("\"verb\":\"remove\",\"volume\":\"--all\""), ATL_E_INVALID);
    assert_int_equal(read_request("\"verb\":\"status\",\"settings\":{\"program\":\"../sh\"}"), ATL_E_INVALID);
    assert_int_equal(read_request("\"verb\":\"status\",\"settings\":{\"server\":\"-o\"}"), ATL_E_INVALID);
    assert_int_equal(read_request("\"verb\":\"format\""), ATL_E_UNIMPLEMENTED);
}

/* Nothing checks the names in a job's request, so the worker must not use them. */
static void a_job_keeps_nothing_of_a_request_about_volumes(void **)
{
    static const char text[] =
        "{\"version\":1,\"verb\":\"change-ceph\",\"type\":\"ceph-node\",\"storage\":\"../x\","
        "\"volume\":\"the-daemons\",\"settings\":{\"path\":\"/\"},\"ceph\":{\"action\":\"sync\"}}";
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    Atoll__Storage__V1__WorkerRequest *request = NULL;
    assert_int_equal(worker_request_read(text, strlen(text), &arena, &request, NULL), ATL_OK);
    assert_string_equal(request->ceph->action, "sync");
    assert_string_equal(request->storage, "_ceph");
    assert_null(request->volume);
    assert_null(request->settings->path);
}

static void a_keyring_gives_only_the_key_of_its_user(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *ring = "\xef\xbb\xbf[client.admin]\r\n\tkey = " KEY "\r\n\tcaps mon = \"allow *\"\r\n";
    assert_string_equal(worker_keyring_find(ring, "admin", &arena), KEY);
    assert_null(worker_keyring_find(ring, "backup", &arena));
    assert_string_equal(worker_keyring_find(" " KEY "\n", "backup", &arena), KEY);
    assert_null(worker_keyring_find("/etc/ceph/ceph.client.admin.keyring", "admin", &arena));
}

static void a_keyring_may_be_edited_or_pasted(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    static const char *const own[] = {"[client.admin] # ours\nkey=" KEY,
                                      "[ client.admin ]\nkey = " KEY "; new", "\tkey = " KEY "\n",
                                      "\"" KEY "\"", "client.admin\n\tkey: " KEY "\n\tcaps: [mon] allow *\n"};
    static const char *const foreign[] = {"[client.admin]\n; key = " KEY, "[client.admin2]\nkey = " KEY,
                                          "[client.admin]\n[osd.0]\nkey = " KEY, "osd.0\n\tkey: " KEY};
    for (size_t i = 0; i < ATL_COUNT(own); i++)
        assert_string_equal(worker_keyring_find(own[i], "admin", &arena), KEY);
    for (size_t i = 0; i < ATL_COUNT(foreign); i++)
        assert_null(worker_keyring_find(foreign[i], "admin", &arena));
}

static void a_thin_pool_warns_before_it_is_full(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    char report[] = "  data|twi-aot---|1000||50.00|81.00|7|\n  WARNING: something\n"
                    "  vm-100-disk-0|Vwi-a-t---|1500|data|1.00||7|\n  snap_x|Vri---t--k|9000|data|||7|\n";
    const struct worker_lvs lvs = worker_lvs_read(report, &arena);
    const Atoll__Storage__V1__WorkerStatus *status =
        worker_lvs_judge(&lvs, worker_lvs_find(&lvs, "data"), &arena);
    assert_int_equal(lvs.count, 3);
    assert_int_equal(status->avail_bytes, 500);
    assert_false(status->zeroed);
    assert_int_equal(status->n_warnings, 2);
    assert_non_null(strstr(status->warnings[0], "metadata of the thin pool is 81 %"));
    assert_non_null(strstr(status->warnings[1], "grow to 150 %"));
}

static void a_thin_pool_that_takes_no_writes_is_not_well(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    char report[] = "well|twi-aotz--|1000||0.00|1.00|7|\nfull|twi-aotzD-|1000||100.00|1.00|7|\n"
                    "failed|twi-aotzF-|1000||0.00|0.00|7|\nfrozen|twi-cotzM-|1000||6.00|100.00|7|\n"
                    "mute|twi-aotz--|1000||||7|\n";
    const struct worker_lvs lvs = worker_lvs_read(report, &arena);
    assert_int_equal(lvs.count, 5);
    for (size_t i = 0; i < lvs.count; i++)
        assert_int_equal(worker_lvs_check_pool(&lvs.items[i], NULL), i < 2 ? ATL_OK : ATL_E_IO);
}

static void a_thin_pool_keeps_few_templates(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *report =
        "data|twi-aotz--|1000||75.00|1.00|1|\nfull|twi-aotz--|1000||1.00|76.00|1|\n"
        "atoll-template_old|Vri---tz-k|1|data|||7|\natoll-template_own|Vwi-a-tz--|1|data|||7|\n"
        "atoll-template_new|Vri---tz-k|1|full|||1000000|\nbase-1-disk-0|Vri---tz-k|1|data|||7|\n";
    for (int i = 0; i < 9; i++)
        report = atl_arena_format(&arena, "%satoll-template_%d|Vri---tz-k|1|data|||1000000|\n", report, i);
    const struct worker_lvs lvs = worker_lvs_read(atl_arena_strdup(&arena, report), &arena);
    const char **names = worker_lvs_stale_templates(&lvs, worker_lvs_find(&lvs, "data"), 1000001, &arena);
    assert_string_equal(names[0], "atoll-template_old");
    assert_string_equal(names[1], "atoll-template_0");
    assert_null(names[2]);
    names = worker_lvs_stale_templates(&lvs, worker_lvs_find(&lvs, "full"), 1000001, &arena);
    assert_string_equal(names[0], "atoll-template_new");
    assert_null(names[1]);
}

static const char *config_with(const char *conf, const char *skipped)
{
    static struct atl_arena arena;
    struct worker_lvm_filters own = {0};
    worker_lvm_filters_read(conf, &own);
    return worker_lvm_config(&own, skipped, &arena);
}

static void only_a_setting_counts_as_a_filter(void **)
{
    assert_null(
        strstr(config_with("devices {\r\n\t# the disks\r\n\tfilter = [ \"a|sda|\" ]\r\n}", ""), "filter"));
    assert_null(strstr(config_with("devices{filter=[] global_filter=[]}", "sdb"), "filter"));
    assert_non_null(
        strstr(config_with("devices{filter=[]}", "sdb|dm-1"), " global_filter=[\"r!^/dev/(sdb|dm-1)$!\"]}"));
    const char *config =
        config_with("devices {\n\t# filter = [ \"a|.*|\" ]\n\tglobal_filter = []\n}#filter=", "sdb");
    assert_null(strstr(config, "global_filter"));
    assert_non_null(strstr(config, " filter=[\"r!^/dev/(sdb)$!\",\"r!^/dev/(zvol|rbd)/"));
}

static void a_group_is_complete_only_with_all_its_devices(void **)
{
    static const struct {
        const char *report, *devices;
        bool is_complete, is_unique;
    } cases[] = {
        {"  /dev/sda||||\n  /dev/sdb|pve|U|2|0\n  /dev/sdc|pve2|V|1|0\n  /dev/sdd|pve|U|2|0\n",
         "/dev/sdb,/dev/sdd", true, true},
        {"  /dev/sdb|pve|U|2|1\n  [unknown]|pve|U|2|1\n", "/dev/sdb", false, true},
        {"  /dev/sda|pve|U|0|0\n  /dev/sdb|pve|U|1|0\n", "/dev/sda,/dev/sdb", true, false},
        {"  /dev/sda|pve|U|1|0\n  /dev/sdb|pve|V|1|0\n", "/dev/sda,/dev/sdb", true, false},
        {"  /dev/sdc|pve2|V|1|0\n", "", false, true},
    };
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        const struct worker_members members =
            worker_members_read(atl_arena_strdup(&arena, cases[i].report), "pve", &arena);
        assert_string_equal(members.devices, cases[i].devices);
        assert_int_equal(members.is_complete, cases[i].is_complete);
        assert_int_equal(members.is_unique, cases[i].is_unique);
    }
}

static void a_list_of_volumes_confirms_only_an_unchanged_group(void **)
{
    const struct worker_members known = {.uuid = "U", .devices = "/dev/sdb,/dev/sdd"};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    assert_true(worker_members_match("  data|twi-aotz--|4096||1.0|2.0|5||U|2|0\n", &known, &arena));
    static const char *const others[] = {"", "  data|tag|V|2|0\n", "  data|tag|U|3|1\n", "  data|tag|U|2|1\n",
                                         "  data|tag|U|1|0\n"};
    for (size_t i = 0; i < ATL_COUNT(others); i++)
        assert_false(worker_members_match(others[i], &known, &arena));
}

static void only_a_device_that_waits_for_a_server_is_silent(void **)
{
    static const struct {
        struct worker_link link;
        enum worker_reach reach;
    } cases[] = {
        {{"/sys/devices/pci0000:00/ata1/host0/target0:0:0/0:0:0:0/block/sda", "running", ""},
         WORKER_REACH_LOCAL},
        {{"/sys/devices/pci0000:00/ata1/host0/target0:0:0/0:0:0:0/block/sda", "offline", ""},
         WORKER_REACH_OFFLINE},
        {{"", "resetting", "pcie"}, WORKER_REACH_LOCAL},
        {{"", "live", "tcp"}, WORKER_REACH_REMOTE},
        {{"", "connecting", "tcp"}, WORKER_REACH_SILENT},
        {{"/sys/devices/virtual/block/loop0", "", ""}, WORKER_REACH_REMOTE},
        {{"/sys/devices/platform/host6/session1/target6:0:0/6:0:0:1/block/sdb", "running", ""},
         WORKER_REACH_REMOTE},
        {{"/sys/devices/pci0000:00/host7/rport-7:0-1/target7:0:0/7:0:0:1/block/sdc", "blocked", ""},
         WORKER_REACH_SILENT},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++)
        assert_int_equal(worker_reach_of_link(&cases[i].link), cases[i].reach);
    const enum worker_reach below[] = {WORKER_REACH_OFFLINE, WORKER_REACH_REMOTE, WORKER_REACH_SILENT};
    assert_int_equal(worker_reach_of_stack(below, 3, true), WORKER_REACH_REMOTE);
    assert_int_equal(worker_reach_of_stack(below, 3, false), WORKER_REACH_SILENT);
    assert_int_equal(worker_reach_of_stack(below, 1, true), WORKER_REACH_SILENT);
    assert_int_equal(worker_reach_of_stack(below, 0, true), WORKER_REACH_SILENT);
    assert_int_equal(worker_reach_of_stack(below, 2, false), WORKER_REACH_OFFLINE);
}

static void a_scan_leaves_out_hidden_shares(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    char listing[] = "Disk|print$|Drivers\nDisk|my media|Films\nIPC|IPC$|Service\nSMB1 disabled\n";
    auto reply = pb_storage_worker_reply();
    worker_findings_read(WORKER_SHARES, listing, &arena, &reply);
    assert_int_equal(reply.n_findings, 1);
    assert_string_equal(reply.findings[0]->name, "my media");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_never_become_options_or_paths),
        cmocka_unit_test(a_job_keeps_nothing_of_a_request_about_volumes),
        cmocka_unit_test(a_keyring_gives_only_the_key_of_its_user),
        cmocka_unit_test(a_keyring_may_be_edited_or_pasted),
        cmocka_unit_test(a_thin_pool_warns_before_it_is_full),
        cmocka_unit_test(a_thin_pool_that_takes_no_writes_is_not_well),
        cmocka_unit_test(a_thin_pool_keeps_few_templates),
        cmocka_unit_test(only_a_setting_counts_as_a_filter),
        cmocka_unit_test(a_group_is_complete_only_with_all_its_devices),
        cmocka_unit_test(a_list_of_volumes_confirms_only_an_unchanged_group),
        cmocka_unit_test(only_a_device_that_waits_for_a_server_is_silent),
        cmocka_unit_test(a_scan_leaves_out_hidden_shares),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
