/* Objects in a section file, with metric servers as the example. */
#include "atl_test.h"

#include "atoll/metrics/v1/metrics.msg.h"
#include "pure/config/collection.h"

static struct atl_arena arena;
static struct atl_objects objects;
static struct atl_change change;
static struct atl_error error;

static char *token_path(const char *id, struct atl_arena *memory)
{
    return atl_arena_format(memory, "priv/%s.pw", id);
}

static const struct atl_collection servers = {.path = "status.cfg",
                                              .table = &atl_msg_metrics_v1_Server,
                                              .noun = "server",
                                              .required = "port",
                                              .count_max = 3,
                                              .secret = {.parameter = "token", .path = token_path}};

static const char two[] = "influxdb: one\n\tserver a\n\tport 1\n\tbucket b\n\tcolour red\n\n"
                          "graphite: used\n\tserver b\n\tport 2\n";

static void read_text(const char *text)
{
    objects = (struct atl_objects){.collection = &servers, .arena = &arena};
    assert_int_equal(atl_objects_read(&objects, text, strlen(text), &error), ATL_OK);
}

static const ProtobufCMessage *decode(const struct atl_message *table, const char *form)
{
    struct atl_param *params = NULL;
    ProtobufCMessage *input = NULL;
    size_t count = 0;
    assert_int_equal(atl_form_params(form, strlen(form), &arena, &params, &count, NULL), ATL_OK);
    assert_int_equal(atl_params_decode(table, params, count, &arena, &input, NULL), ATL_OK);
    return input;
}

static enum atl_code request(const struct atl_rpc *rpc, const char *form)
{
    change = (struct atl_change){.verb = rpc->verb, .table = rpc->input, .input = decode(rpc->input, form)};
    return atl_objects_change(&objects, &change, &error);
}

#define CREATE (&atl_rpc_metrics_v1_Servers_CreateServer)
#define UPDATE (&atl_rpc_metrics_v1_Servers_UpdateServer)
#define DELETE (&atl_rpc_metrics_v1_Servers_DeleteServer)

static int forget(void **)
{
    atl_arena_done(&arena);
    return 0;
}

static void a_change_sets_and_deletes_and_leaves_earlier_copies(void **)
{
    read_text(two);
    const struct atl_objects before = objects;
    assert_int_equal(request(UPDATE, "id=one&port=7&delete=bucket,colour"), ATL_OK);

    const struct atl_writes writes = atl_objects_list_writes(&objects, &change);
    assert_int_equal(writes.count, 1);
    assert_string_equal(writes.items[0].bytes,
                        "influxdb: one\n\tserver a\n\tport 7\n\ngraphite: used\n\tserver b\n\tport 2\n");
    assert_string_equal(atl_objects_list_writes(&before, NULL).items[0].bytes, two);
}

static void a_refused_request_changes_nothing(void **)
{
    const struct {
        const struct atl_rpc *rpc;
        const char *form;
        enum atl_code code;
        const char *text;
    } rows[] = {
        {UPDATE, "id=one&delete=colour,shape", ATL_E_INVALID, "unknown option 'shape'"},
        {UPDATE, "id=one&delete=digest", ATL_E_INVALID, "unknown option 'digest'"},
        {UPDATE, "id=one&delete=port", ATL_E_INVALID, "unable to delete required option 'port'"},
        {UPDATE, "id=one&delete=type", ATL_E_INVALID, "unable to delete required option 'type'"},
        {UPDATE, "id=one&delete=bucket&bucket=c", ATL_E_INVALID, "cannot set and delete 'bucket' at once"},
        {UPDATE, "id=one&delete=token&token=c", ATL_E_INVALID, "cannot set and delete 'token' at once"},
        {UPDATE, "id=one&port=3&digest=00", ATL_E_CONFLICT, "detected modified configuration"},
        {UPDATE, "id=none", ATL_E_ABSENT, "server 'none' does not exist"},
        {CREATE, "id=one&type=graphite&server=c&port=1", ATL_E_EXISTS, "server 'one' already exists"},
    };
    read_text(two);
    for (size_t i = 0; i < ATL_COUNT(rows); i++) {
        if (request(rows[i].rpc, rows[i].form) != rows[i].code || strstr(error.text, rows[i].text) == NULL)
            fail_msg("%s: %s", rows[i].form, error.text);
        assert_string_equal(atl_objects_list_writes(&objects, NULL).items[0].bytes, two);
    }
    assert_int_equal(request(CREATE, "id=third&type=graphite&server=c&port=1"), ATL_OK);
    assert_int_equal(request(CREATE, "id=fourth&type=graphite&server=c&port=1"), ATL_E_LIMIT);
}

static void a_secret_has_its_own_file_and_ends_with_its_object(void **)
{
    const struct {
        const struct atl_rpc *rpc;
        const char *form;
        const char *stored; /* NULL: the file is removed */
    } rows[] = {{CREATE, "id=new&type=influxdb&server=c&port=1", NULL},
                {UPDATE, "id=new&token=hidden", "hidden"},
                {UPDATE, "id=new&delete=token", NULL},
                {DELETE, "id=new", NULL}};
    read_text("");
    for (size_t i = 0; i < ATL_COUNT(rows); i++) {
        assert_int_equal(request(rows[i].rpc, rows[i].form), ATL_OK);
        const struct atl_writes writes = atl_objects_list_writes(&objects, &change);
        assert_null(strstr(writes.items[0].bytes, "hidden"));
        assert_int_equal(writes.count, 2);
        assert_string_equal(writes.items[1].path, "priv/new.pw");
        assert_string_equal(writes.items[1].bytes ?: "removed", rows[i].stored ?: "removed");
    }
}

static void a_file_that_is_not_text_refuses_changes(void **)
{
    objects = (struct atl_objects){.collection = &servers, .arena = &arena};
    assert_int_equal(atl_objects_read(&objects, "ab\0\0\0cd\0\1", 9, NULL), ATL_E_STATE);
    assert_int_equal(request(CREATE, "id=new&type=graphite&server=c&port=1"), ATL_E_STATE);
}

static bool hide_used(const struct atl_query *, const char *id, void *)
{
    return strcmp(id, "used") != 0;
}

static void answers_have_the_settings_and_the_digest(void **)
{
    ProtobufCMessage *output = NULL;
    struct atl_query query = {.rpc = &atl_rpc_metrics_v1_Servers_GetServer, .fill_row = hide_used};
    read_text(two);
    query.input = decode(query.rpc->input, "id=one");
    assert_int_equal(atl_objects_show(&objects, &query, &output, NULL), ATL_OK);
    const Atoll__Metrics__V1__GetServerReply *one = (const void *)output;
    assert_string_equal(one->section->settings->bucket, "b");
    assert_string_equal(one->digest, objects.digest);

    query.rpc = &atl_rpc_metrics_v1_Servers_ListServers;
    query.input = decode(query.rpc->input, "");
    assert_int_equal(atl_objects_show(&objects, &query, &output, NULL), ATL_OK);
    const Atoll__Metrics__V1__ListServersReply *list = (const void *)output;
    assert_int_equal(list->n_entry, 1);
    assert_string_equal(list->entry[0]->id, "one");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_change_sets_and_deletes_and_leaves_earlier_copies, forget),
        cmocka_unit_test_teardown(a_refused_request_changes_nothing, forget),
        cmocka_unit_test_teardown(a_secret_has_its_own_file_and_ends_with_its_object, forget),
        cmocka_unit_test_teardown(a_file_that_is_not_text_refuses_changes, forget),
        cmocka_unit_test_teardown(answers_have_the_settings_and_the_digest, forget),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
