/* Requests for another cluster, and its answers. */
#include "atl_test.h"

#include "atoll/qemu/v1/qemu.atl.h"
#include "atoll/qemu/v1/qemu.msg.h"
#include "atoll/task/v1/task.atl.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/codec/remote.h"
#include "pure/formats/json_read.h"

static const void *read_reply(const struct atl_rpc *rpc, const char *body, struct atl_arena *arena)
{
    const ProtobufCMessage *reply = NULL;
    return atl_remote_reply_read(rpc, body, strlen(body), arena, &reply, NULL) == ATL_OK ? reply : NULL;
}

static void a_request_becomes_a_path_and_a_form(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_rpc *rpc = &atl_rpc_qemu_v1_Qemu_GetConfig;
    auto input = pb_qemu_get_config_request();
    struct atl_remote_request request;
    struct atl_error error = {0};
    pb_qemu_get_config_request_set_node(&input, "a b");
    pb_qemu_get_config_request_set_vmid(&input, 100);
    pb_qemu_get_config_request_set_snapshot(&input, "x&y");
    assert_int_equal(atl_remote_request_write(rpc, &input.base, &arena, &request, NULL), ATL_OK);
    assert_string_equal(request.path, "/nodes/a%20b/qemu/100/config");
    assert_string_equal(request.form, "snapshot=x%26y");

    static const char *const nodes[] = {NULL, "..", "a/b"};
    for (size_t i = 0; i < ATL_COUNT(nodes); i++) {
        pb_qemu_get_config_request_set_node(&input, nodes[i]);
        assert_int_equal(atl_remote_request_write(rpc, &input.base, &arena, &request, &error), ATL_E_INVALID);
        assert_string_equal(error.field, "node");
    }
}

static void a_setting_that_does_not_fit_stays_whole(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const Atoll__Qemu__V1__GetConfigReply *reply =
        read_reply(&atl_rpc_qemu_v1_Qemu_GetConfig,
                   "{\"data\":{\"memory\":2048,\"cores\":\"2\",\"sockets\":1.0,\"onboot\":true,\"kvm\":\"\","
                   "\"ostype\":\"l99\",\"scsi0\":\"a:vm-1-disk-0,later=1\",\"net0\":[1],\"vcpus\":\"many\","
                   "\"scsi99\":\"a:b\"}}",
                   &arena);
    const Atoll__Qemu__V1__Config *config = reply->config;
    assert_int_equal(config->memory->current, 2048);
    assert_int_equal(config->cores, 2);
    assert_int_equal(config->sockets, 1);
    assert_true(config->onboot && config->has_kvm && !config->kvm && !config->has_vcpus);
    assert_string_equal(config->ostype, "l99");
    assert_string_equal(config->scsi[0]->value->file, "a:vm-1-disk-0");
    assert_non_null(config->net[0]->value);

    static const struct atl_param kept[] = {
        {"scsi0", "a:vm-1-disk-0,later=1"}, {"net0", "[1]"}, {"vcpus", "many"}, {"scsi99", "a:b"}};
    const struct atl_params all = atl_remote_members(&atl_msg_qemu_v1_GetConfigReply, &reply->base, &arena);
    assert_int_equal(atl_remote_unread(&reply->base, &arena).count, ATL_COUNT(kept));
    for (size_t i = 0; i < ATL_COUNT(kept); i++) {
        const struct atl_param *found = ATL_FIND(all.items, all.count, name, kept[i].name);
        assert_string_equal(found != NULL ? found->value : "", kept[i].value);
    }
}

static void an_answer_of_another_shape_is_not_an_empty_one(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    static const char *const bodies[] = {"", "[]", "{}", "{\"data\":null}", "{\"data\":1}", "{\"data\":[1]}"};
    for (size_t i = 0; i < ATL_COUNT(bodies); i++) {
        assert_null(read_reply(&atl_rpc_qemu_v1_Qemu_GetConfig, bodies[i], &arena));
        assert_null(read_reply(&atl_rpc_task_v1_Tasks_List, bodies[i], &arena));
    }
    const Atoll__Task__V1__GetStatusReply *status =
        read_reply(&atl_rpc_task_v1_Tasks_GetStatus, "{\"data\":{}}", &arena);
    assert_string_equal(status->status, "");
}

/* Returns the number of fixed parts in a route that fits the path, or -1. */
static int match_route(const char *route, const char *path)
{
    int fixed = 0;
    while (*route == '/' && *path == '/') {
        const size_t length = strcspn(++route, "/");
        const size_t given = strcspn(++path, "/");
        if (*route != '{' && (length != given || strncmp(route, path, length) != 0))
            return -1;
        fixed += *route != '{';
        route += length;
        path += given;
    }
    return *route == *path ? fixed : -1;
}

static const struct atl_rpc *find_method(const char *verb, const char *path)
{
    const struct atl_rpc *found = NULL;
    for (const struct atl_service *const *service = atl_contract; *service != NULL; service++)
        for (const struct atl_rpc *rpc = (*service)->rpcs; rpc < (*service)->rpcs + (*service)->count; rpc++)
            if (strcmp(atl_remote_verb(rpc), verb) == 0 &&
                match_route(rpc->path, path) > (found != NULL ? match_route(found->path, path) : -1))
                found = rpc;
    return found;
}

/* The recording has texts such as <t> in place of the values that change. */
static size_t count_unread(const ProtobufCMessage *reply, struct atl_arena *arena)
{
    const struct atl_params unread = atl_remote_unread(reply, arena);
    size_t count = 0;
    for (size_t i = 0; i < unread.count; i++) {
        if (strchr(unread.items[i].value, '<') != NULL)
            continue;
        print_error("unread: %s=%s\n", unread.items[i].name, unread.items[i].value);
        count++;
    }
    return count;
}

static void the_recorded_answers_of_proxmox_ve_are_read(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf calls = {0};
    assert_true(atl_test_read(
        atl_arena_format(&arena, "%s/tests/recording/calls.jsonl", getenv("ATL_SOURCE_DIR") ?: "."), &calls));
    size_t count = 0;
    size_t failures = 0;
    for (const char *line = calls.data ?: ""; *line != '\0'; line = atl_text_next_line(line)) {
        ATL_JSON_AT_EXIT json_object *call = atl_json_parse(line, strcspn(line, "\n"));
        const struct atl_rpc *rpc = find_method(atl_json_text(call, "method"), atl_json_text(call, "path"));
        if (rpc == NULL || atl_json_number(call, "status") != 200)
            continue;
        const ProtobufCMessage *reply = NULL;
        struct atl_error error = {0};
        count++;
        if (atl_remote_reply_read(rpc, line, strcspn(line, "\n"), &arena, &reply, &error) != ATL_OK) {
            print_error("%s\n", error.text);
            failures++;
        } else if (rpc->verb == ATL_GET && !atl_text_ends(rpc->path, "/subscription")) /* Atoll has none */ {
            failures += count_unread(reply, &arena);
        }
    }
    assert_int_equal(failures, 0);
    assert_true(count > 500);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_request_becomes_a_path_and_a_form),
        cmocka_unit_test(a_setting_that_does_not_fit_stays_whole),
        cmocka_unit_test(an_answer_of_another_shape_is_not_an_empty_one),
        cmocka_unit_test(the_recorded_answers_of_proxmox_ve_are_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
