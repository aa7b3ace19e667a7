/* The readers of storage-worker. */
#include <string.h>

#include "atl_test.h"
#include "atoll/storage/v1/worker.msg.h"
#include "core/findings.h"
#include "core/keyring.h"
#include "core/lvs.h"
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

static void names_never_become_options_or_paths(void **state)
{
    (void)state;
    assert_int_equal(read_request("\"verb\":\"remove\",\"volume\":\"vm-100-disk-0\""), ATL_OK);
    assert_int_equal(read_request("\"verb\":\"remove\""), ATL_E_INVALID);
    assert_int_equal(read_request("\"verb\":\"remove\",\"volume\":\"--all\""), ATL_E_INVALID);
    assert_int_equal(read_request("\"verb\":\"status\",\"settings\":{\"program\":\"../sh\"}"), ATL_E_INVALID);
    assert_int_equal(read_request("\"verb\":\"status\",\"settings\":{\"server\":\"-o\"}"), ATL_E_INVALID);
    assert_int_equal(read_request("\"verb\":\"format\""), ATL_E_UNIMPLEMENTED);
}

/* A task of an earlier release may run for days, and sends its job as the change of a volume. */
static void a_job_keeps_nothing_of_a_request_about_volumes(void **state)
{
    (void)state;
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

static void a_keyring_gives_only_the_key_of_its_user(void **state)
{
    (void)state;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *ring = "\xef\xbb\xbf[client.admin]\r\n\tkey = " KEY "\r\n\tcaps mon = \"allow *\"\r\n";
    assert_string_equal(worker_keyring_find(ring, "admin", &arena), KEY);
    assert_null(worker_keyring_find(ring, "backup", &arena));
    assert_string_equal(worker_keyring_find(" " KEY "\n", "backup", &arena), KEY);
    assert_null(worker_keyring_find("/etc/ceph/ceph.client.admin.keyring", "admin", &arena));
}

static void a_keyring_may_be_edited_or_pasted(void **state)
{
    (void)state;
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

static void a_thin_pool_warns_before_it_is_full(void **state)
{
    (void)state;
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

static void only_a_setting_counts_as_a_filter(void **state)
{
    (void)state;
    assert_false(
        worker_lvs_has_filter("devices {\n\t# filter = [ \"a|.*|\" ]\n\tglobal_filter = []\n}#filter="));
    assert_true(worker_lvs_has_filter("devices {\r\n\t# the disks\r\n\tfilter = [ \"a|sda|\" ]\r\n}"));
    assert_true(worker_lvs_has_filter("devices{filter=[]}"));
}

static void a_scan_leaves_out_hidden_shares(void **state)
{
    (void)state;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    char listing[] = "Disk|print$|Drivers\nDisk|my media|Films\nIPC|IPC$|Service\nSMB1 disabled\n";
    Atoll__Storage__V1__WorkerReply reply = pb_storage_worker_reply();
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
        cmocka_unit_test(only_a_setting_counts_as_a_filter),
        cmocka_unit_test(a_scan_leaves_out_hidden_shares),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
