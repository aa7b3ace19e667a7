/* A node that has lost its lock can no longer change HA guests. */
#include "atl_test.h"

#include <stdio.h>
#include <stdlib.h>

#include "atoll/ha/v1/state.pb-c.h"
#include "core/tree/ha_guard.h"
#include "ha/paths.h"

static struct config_tree tree;
static struct atl_arena arena;
static struct atl_error err;

static void load_file(const char *path, const ProtobufCMessage *message, uint64_t number)
{
    uint8_t bytes[512];
    size_t size = message != NULL ? protobuf_c_message_pack(message, bytes) : 0;
    assert_atl_ok(config_tree_load(&tree, path, bytes, size, number, &err), &err);
}

static void add_lock(const char *node, bool fenced, uint64_t number)
{
    char path[80];
    Atoll__Ha__V1__NodeLock message = ATOLL__HA__V1__NODE_LOCK__INIT;
    message.node = atl_arena_strdup(&arena, node);
    message.has_fenced = true;
    message.fenced = fenced;
    (void)snprintf(path, sizeof path, ATL_HA_LOCK "%s", node);
    load_file(path, &message.base, number);
}

static void add_heartbeat(const char *node, bool armed)
{
    char path[80];
    Atoll__Ha__V1__Heartbeat message = ATOLL__HA__V1__HEARTBEAT__INIT;
    message.has_armed = true;
    message.armed = armed;
    (void)snprintf(path, sizeof path, ATL_HA_HEARTBEAT "%s", node);
    load_file(path, &message.base, 6);
}

static void add_resource(const char *sid, const char *state)
{
    char path[80];
    Atoll__Ha__V1__ResourceRecord message = ATOLL__HA__V1__RESOURCE_RECORD__INIT;
    message.state = atl_arena_strdup(&arena, state);
    message.node = atl_arena_strdup(&arena, "a");
    (void)snprintf(path, sizeof path, ATL_HA_RESOURCE_RECORD "%s", sid);
    load_file(path, &message.base, 5);
}

/* a holds its lock (11), b too (12), c is fenced (13), d holds none, e has not armed its watchdog yet. */
static int set_up(void **)
{
    config_tree_init(&tree, 3);
    add_lock("a", false, 11);
    add_lock("b", false, 12);
    add_lock("c", true, 13);
    add_lock("e", false, 14);
    add_heartbeat("a", true);
    add_heartbeat("b", true);
    add_heartbeat("e", false);
    load_file("nodes/a/qemu-server/100.conf", NULL, 7);
    load_file("nodes/a/lxc/101.conf", NULL, 7);
    load_file("nodes/c/qemu-server/102.conf", NULL, 7);
    load_file("nodes/a/qemu-server/103.conf", NULL, 7);
    load_file("nodes/a/qemu-server/104.conf", NULL, 7);
    load_file("nodes/d/qemu-server/105.conf", NULL, 7);
    add_resource("vm:100", "started");
    add_resource("ct:101", "stopped");
    add_resource("vm:102", "started");
    add_resource("vm:103", "ignored");
    add_resource("vm:105", "stopped");
    return 0;
}

static int tear_down(void **)
{
    config_tree_done(&tree);
    atl_arena_done(&arena);
    return 0;
}

struct row {
    const char *path;
    const char *to; /* NULL: a put instead of a rename */
    const char *compares;
    const char *error; /* a part of the message; NULL: success */
};

static const struct row rows[] = {
    {"nodes/a/qemu-server/100.conf", NULL, "x@1 .state/ha/lock/a@11", NULL},
    {"nodes/a/qemu-server/100.conf", "nodes/b/qemu-server/100.conf",
     "x@1 .state/ha/lock/a@11 .state/ha/lock/b@12", NULL},
    {"nodes/a/qemu-server/100.conf", "nodes/c/qemu-server/100.conf", NULL, "node 'c' is fenced"},
    {"nodes/a/qemu-server/100.conf", "nodes/d/qemu-server/100.conf", NULL,
     "node 'd' does not hold its HA lock"},
    {"nodes/a/qemu-server/100.conf", "nodes/e/qemu-server/100.conf", NULL, "watchdog of node 'e'"},
    {"nodes/a/lxc/101.conf", "nodes/d/lxc/101.conf", "x@1 .state/ha/lock/a@11 .state/ha/lock/d@absent", NULL},
    {"nodes/c/qemu-server/102.conf", NULL, NULL, "node 'c' is fenced"},
    {"nodes/c/qemu-server/102.conf", "nodes/a/qemu-server/102.conf", NULL, "node 'c' is fenced"},
    {"nodes/a/qemu-server/103.conf", "nodes/c/qemu-server/103.conf", "x@1", NULL}, /* ignored */
    {"nodes/a/qemu-server/104.conf", "nodes/c/qemu-server/104.conf", "x@1", NULL}, /* not a resource */
    {"nodes/d/qemu-server/105.conf", NULL, "x@1 .state/ha/lock/d@absent", NULL},
    {"storage.cfg", NULL, "x@1", NULL},
};

static char *text_of(const struct config_ha_guarded *guarded)
{
    struct atl_buf out = {0};
    for (size_t i = 0; i < guarded->count; i++) {
        const struct config_compare *one = &guarded->compares[i];
        atl_buf_printf(&out, "%s%s@", i > 0 ? " " : "", one->path);
        if (one->kind == CONFIG_ABSENT)
            atl_buf_text(&out, "absent");
        else
            atl_buf_uint(&out, one->number);
    }
    char *text = atl_arena_strndup(&arena, out.data, out.length);
    atl_buf_done(&out);
    return text;
}

static void locks_are_compared(void **)
{
    const struct config_compare own = {.kind = CONFIG_AT_REVISION, .path = "x", .epoch = 3, .number = 1};
    for (size_t i = 0; i < ATL_COUNT(rows); i++) {
        const struct row *row = &rows[i];
        const struct config_op op = {
            .kind = row->to != NULL ? CONFIG_RENAME : CONFIG_PUT, .path = row->path, .to = row->to};
        const struct config_txn txn = {.compares = &own, .compare_count = 1, .ops = &op, .op_count = 1};
        struct config_ha_guarded guarded;
        enum atl_code code = config_ha_guard(&tree, &txn, &arena, &guarded, &err);
        assert_int_equal(code, row->error != NULL ? ATL_E_STATE : ATL_OK);
        if (row->error != NULL)
            assert_non_null(strstr(err.text, row->error));
        else
            assert_string_equal(text_of(&guarded), row->compares);
    }
}

static void two_guests_of_a_node_compare_its_lock_once(void **)
{
    const struct config_op ops[] = {{.kind = CONFIG_DELETE, .path = "nodes/a/qemu-server/100.conf"},
                                    {.kind = CONFIG_DELETE, .path = "nodes/a/lxc/101.conf"}};
    const struct config_txn txn = {.ops = ops, .op_count = ATL_COUNT(ops)};
    struct config_ha_guarded guarded;
    assert_atl_ok(config_ha_guard(&tree, &txn, &arena, &guarded, &err), &err);
    assert_string_equal(text_of(&guarded), ".state/ha/lock/a@11");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(locks_are_compared, set_up, tear_down),
        cmocka_unit_test_setup_teardown(two_guests_of_a_node_compare_its_lock_once, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
