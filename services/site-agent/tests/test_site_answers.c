/* Typed calls to a site that runs Proxmox VE or another Atoll. This file supplies the site and the clock. */
#include "atl_test.h"

#include "atoll/storage/v1/storage.msg.h"
#include "client/guest.h"
#include "core/exchange.h"
#include "core/release.h"
#include "core/tunnel.h"
#include "pure/base/array.h"
#include "task/wait.h"

#define UPID "UPID:n2:00001A2B:0F00BA11:65A1B2C3:qmstart:100:root@pam:"
constexpr atl_ns ENDS = 2 * ATL_SECOND;

static struct {
    atl_ns now;
    long refusal; /* the status for the parameter `wait` */
    int refused;
    long status;      /* of all other answers */
    const char *body; /* NULL: the status of a task */
} site;

atl_ns atl_clock_monotonic(void)
{
    return site.now;
}

bool atl_wait_sleep(atl_ns time, const atomic_bool *)
{
    site.now += time;
    return true;
}

/* These tests have no own task. */
const atomic_bool *atl_task_cancel(const struct atl_task *)
{
    fail();
    return NULL;
}

bool atl_task_stopped(const struct atl_task *task)
{
    return atomic_load(atl_task_cancel(task));
}

void atl_task_progress(struct atl_task *, double, const char *, ...)
{
    fail();
}

void atl_task_warn(struct atl_task *, const char *, ...)
{
    fail();
}

static const Atoll__Site__V1__Answer *answer_request(const char *path, struct atl_arena *arena)
{
    if (strstr(path, "?wait=") != NULL) {
        site.refused++;
        return site_answer_read(site.refusal, "refused", "{\"data\":null,\"errors\":{\"wait\":\"unknown\"}}",
                                arena);
    }
    const char *task = site.now < ENDS ? "{\"data\":{\"status\":\"running\",\"pid\":\"7\"}}"
                                       : "{\"data\":{\"status\":\"stopped\",\"exitstatus\":\"OK\"}}";
    return site_answer_read(site.status, "refused", site.body ?: task, arena);
}

/* Takes the request the way of site-worker and site-agent, without the bus between them. */
static enum atl_code call_site(const struct atl_client *client, const struct atl_rpc *rpc,
                               const ProtobufCMessage *input, const ProtobufCMessage **ret_output,
                               struct atl_error *err)
{
    const Atoll__Site__V1__Call *call = site_call_new(rpc, input, client->arena);
    struct site_request request;
    struct site_target target;
    ATL_TRY(site_request_read(call, client->arena, &request, err));
    ATL_TRY(site_request_write(call, &request, client->arena, &target, err));
    return site_answer_reply(answer_request(target.path, client->arena), rpc, input, client->arena,
                             ret_output, err);
}

static const struct atl_transport transport = {.call = call_site};

static enum atl_code wait_at_site(long refusal, long status)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_client client = {.transport = &transport, .arena = &arena};
    site = (typeof(site)){.refusal = refusal, .status = status};
    return atl_client_wait_task(&client, UPID, (struct atl_client_wait){.patience = 2 * ATL_MINUTE}, NULL);
}

static void a_site_that_refuses_to_hold_the_request_is_polled(void **)
{
    static const long refusals[] = {400, 501};
    for (size_t i = 0; i < ATL_COUNT(refusals); i++) {
        assert_int_equal(wait_at_site(refusals[i], 200), ATL_OK);
        assert_int_equal(site.refused, 1);
        assert_in_range(site.now, ENDS, ENDS + ATL_SECOND); /* the longest pause between two requests */
    }
    assert_int_equal(wait_at_site(400, 400), ATL_E_STATE);
    assert_int_equal(wait_at_site(400, SITE_STATUS_AWAY), ATL_E_UNAVAILABLE);
    assert_in_range(site.now, 2 * ATL_MINUTE, 2 * ATL_MINUTE + ATL_SECOND);
}

static struct site_guest_settings read_settings(bool is_container, const char *body, struct atl_arena *arena)
{
    const struct atl_client client = {.transport = &transport, .arena = arena};
    struct atl_guest_config config;
    site = (typeof(site)){.status = 200, .body = body};
    assert_int_equal(
        atl_guest_read_config(&client, (struct atl_guest_ref){"n2", 100, is_container}, &config, NULL),
        ATL_OK);
    return site_guest_settings_from_reply(config.reply, arena);
}

static void assert_devices_stay(const struct site_guest_settings *settings, struct atl_arena *arena)
{
    static const struct site_device wanted[] = {
        {SITE_DISK, "scsi0", "aa:vm-100-disk-0,later=1,backup=0", "aa", true},
        {SITE_DISK, "later0", "bb:vm-100-disk-1,size=1G", "bb", false},
        {SITE_NETWORK, "net0", "later=BC:24:11:00:00:01,bridge=lan", "lan", false}};
    const struct site_devices devices = site_devices_read("qemu", &settings->all, arena);
    assert_int_equal(devices.count, ATL_COUNT(wanted));
    for (size_t i = 0; i < ATL_COUNT(wanted); i++) {
        const struct site_device *device = ATL_FIND(devices.items, devices.count, key, wanted[i].key);
        assert_non_null(device);
        assert_int_equal(device->kind, wanted[i].kind);
        assert_string_equal(device->value, wanted[i].value);
        assert_string_equal(device->place, wanted[i].place);
        assert_int_equal(device->is_left_out, wanted[i].is_left_out);
    }

    struct atl_error error = {0};
    assert_int_equal(site_devices_check("qemu", &devices, arena, &error), ATL_E_STATE);
    assert_true(atl_text_begins(error.text, "net0: ") && strstr(error.text, "later") != NULL);
}

static void a_device_of_a_newer_site_does_not_vanish(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct site_guest_settings settings = read_settings(
        false,
        "{\"data\":{\"scsi0\":\"aa:vm-100-disk-0,later=1,backup=0\",\"later0\":\"bb:vm-100-disk-1,size=1G\","
        "\"net0\":\"later=BC:24:11:00:00:01,bridge=lan\",\"other\":\"1\"}}",
        &arena);
    assert_devices_stay(&settings, &arena);
    assert_int_equal(site_guest_settings_from_file(
                         "qemu",
                         "scsi0: aa:vm-100-disk-0,later=1,backup=0\nlater0: bb:vm-100-disk-1,size=1G\n"
                         "net0: later=BC:24:11:00:00:01,bridge=lan\nother: 1\n",
                         &arena, &settings, NULL),
                     ATL_OK);
    assert_devices_stay(&settings, &arena);
}

static void only_a_setting_of_the_host_widens_the_token_of_a_move(void **)
{
    static const struct atl_param cases[] = {
        {"", "{\"data\":{\"unprivileged\":\"1\",\"features\":\"nesting=1,later=0\"}}"},
        {"features", "{\"data\":{\"unprivileged\":1,\"features\":\"later=1\"}}"},
        {"lxc", "{\"data\":{\"unprivileged\":1,\"lxc\":[[\"lxc.a\",\"b\"]]}}"},
        {"unprivileged", "{\"data\":{}}"}};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        const struct site_guest_settings settings = read_settings(true, cases[i].value, &arena);
        assert_string_equal(site_tunnel_find_host_need(&settings, pb_storage_list_reply_new(&arena), &arena)
                                ?: "",
                            cases[i].name);
    }
}

static void only_neighbouring_releases_share_a_link(void **)
{
    static const struct {
        const char *own, *repoid, *refusal;
    } cases[] = {
        {"0.4.0", "atoll-0.4.7", NULL},
        {"0.4.0", "atoll-0.3.0", NULL},
        {"0.9.0", "atoll-0.10.0", NULL},
        {"1.0.0", "atoll-0.9.0", NULL},
        {"0.4.0", "atoll-0.2.0", "install release 0.3 at the site first"},
        {"0.4.0", "atoll-0.7.0", "install release 0.5 on this cluster first"},
        {"1.1.0", "atoll-0.9.0", "install release 1.0 at the site first"},
        {"0.4.0", "a7011000", "does not name its release"},
        {"0.4.0", "atoll-0", "does not name its release"},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        struct atl_error error = {0};
        assert_int_equal(site_release_check(cases[i].own, cases[i].repoid, &error),
                         cases[i].refusal != NULL ? ATL_E_STATE : ATL_OK);
        assert_non_null(strstr(error.text, cases[i].refusal ?: ""));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_site_that_refuses_to_hold_the_request_is_polled),
        cmocka_unit_test(a_device_of_a_newer_site_does_not_vanish),
        cmocka_unit_test(only_a_setting_of_the_host_widens_the_token_of_a_move),
        cmocka_unit_test(only_neighbouring_releases_share_a_link),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
