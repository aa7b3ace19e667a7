/* datacenter.cfg as the API shows and changes it. */
#include "atl_test.h"
#include "atoll/cluster/v1/options.atl.h"
#include "core/tree/datacenter.h"

constexpr int PARAMS_MAX = 6;

struct change {
    const char *before;
    const char *params[PARAMS_MAX][2];
    enum atl_code code;
    const char *after; /* the file, or a part of the error message */
};

static const Atoll__Cluster__V1__SetOptionsRequest *options_of(const struct change *change,
                                                               struct atl_arena *arena)
{
    const struct atl_message *table = &atl_msg_cluster_v1_SetOptionsRequest;
    struct atl_param params[PARAMS_MAX];
    struct atl_errors *errors = atl_arena_new(arena, struct atl_errors);
    ProtobufCMessage *message = NULL;
    size_t count = 0;
    for (; count < PARAMS_MAX && change->params[count][0] != NULL; count++)
        params[count] = (struct atl_param){change->params[count][0], change->params[count][1]};
    if (atl_params_decode(table, params, count, arena, &message, errors) != ATL_OK)
        fail_msg("%s: %s", change->params[0][0], errors->items[0].text);
    return (const void *)message;
}

static void check_change(const struct change *change)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_buf out ATL_BUF_AT_EXIT = {0};
    struct atl_errors errors = {0};
    struct atl_error err = {0};
    enum atl_code code = config_datacenter_change(change->before, strlen(change->before),
                                                  options_of(change, &arena), &arena, &out, &errors, &err);
    const char *text = out.length > 0 ? out.data : "";
    if (code != change->code)
        fail_msg("%s: %d, %s", change->after, code, err.text);
    if (code == ATL_OK)
        assert_string_equal(text, change->after);
    else if (strstr(err.text, change->after) == NULL)
        fail_msg("'%s' is not in '%s'", change->after, err.text);
}

static void options_are_set_and_taken_away(void **)
{
    static const struct change changes[] = {
        {"",
         {{"ha", "shutdown_policy=migrate,tick=1000"}},
         ATL_OK,
         "ha: shutdown_policy=migrate,tick=1000\n"},
        {"", {{"migration", "secure"}}, ATL_OK, "migration: secure\n"},
        {"keyboard: de\nbwlimit: migration=5\n",
         {{"bwlimit", "default=7"}, {"next-id", "lower=200,upper=300"}},
         ATL_OK,
         "bwlimit: default=7\nkeyboard: de\nnext-id: lower=200,upper=300\n"},
        {"keyboard: de\nmax_workers: 4\n", {{"delete", "keyboard,mac_prefix"}}, ATL_OK, "max_workers: 4\n"},
        {"keyboard: de\n", {{"delete", "keyboard"}}, ATL_OK, ""},
        {"", {{"description", "two\nlines"}, {"language", "de"}}, ATL_OK, "#two\n#lines\nlanguage: de\n"},
        {"",
         {{"tag-style", "shape=full,color-map=a:ff0000;b:00ff00:000000"}},
         ATL_OK,
         "tag-style: shape=full,color-map=a:ff0000;b:00ff00:000000\n"},
        {"",
         {{"crs", "ha=static,ha-auto-rebalance=1,rebalance=advise"}},
         ATL_OK,
         "crs: ha=static,ha-auto-rebalance=1,rebalance=advise\n"},
        {"",
         {{"fencing", "both"}, {"notify", "fencing=never,target-fencing=x"}},
         ATL_OK,
         "fencing: both\nnotify: fencing=never,target-fencing=x\n"},
    };
    for (size_t i = 0; i < ATL_COUNT(changes); i++)
        check_change(&changes[i]);
}

static void lines_of_others_survive(void **)
{
    static const struct change changes[] = {
        {"colour: red\nkeyboard: de\n",
         {{"language", "de"}},
         ATL_OK,
         "keyboard: de\nlanguage: de\ncolour: red\n"},
        /* an unreadable line stays until it is replaced or deleted */
        {"ha: colour=red\n", {{"language", "de"}}, ATL_OK, "language: de\nha: colour=red\n"},
        {"ha: colour=red\n", {{"ha", "shutdown_policy=freeze"}}, ATL_OK, "ha: shutdown_policy=freeze\n"},
        {"ha: colour=red\nlanguage: de\n", {{"delete", "ha"}}, ATL_OK, "language: de\n"},
        {"colour: red\nlanguage: de\n", {{"delete", "colour"}}, ATL_OK, "language: de\n"},
    };
    for (size_t i = 0; i < ATL_COUNT(changes); i++)
        check_change(&changes[i]);
}

static void invalid_options_are_refused(void **)
{
    static const struct change changes[] = {
        {"", {{"delete", "colour"}}, ATL_E_INVALID, "unknown option 'colour'"},
        {"", {{"next-id", "lower=300,upper=300"}}, ATL_E_INVALID, "lower=300 is not below upper=300"},
        {"", {{"next-id", "lower=2000000"}}, ATL_E_INVALID, "lower=2000000 is not below upper=1000000"},
        {"", {{"fencing", "hardware"}}, ATL_E_UNIMPLEMENTED, "without watchdogs"},
        {"", {{"replication", "insecure"}}, ATL_E_UNIMPLEMENTED, "type=insecure"},
        {"", {{"replication", "network=10.0.0.1"}}, ATL_E_INVALID, "network=10.1.0.0/24"},
        {"keyboard: de\n",
         {{"language", "de"}, {"digest", "0000000000000000000000000000000000000000"}},
         ATL_E_CONFLICT,
         "changed"},
    };
    for (size_t i = 0; i < ATL_COUNT(changes); i++)
        check_change(&changes[i]);
}

static void a_change_of_nothing_is_a_fixed_point(void **)
{
    static const char text[] = "#notes\nbwlimit: default=7,migration=0\nconsole: html5\n"
                               "crs: ha=static\nemail_from: a@b.example\nha: shutdown_policy=freeze\n"
                               "mac_prefix: BC:24:11\nnext-id: upper=500\ncolour: red\n";
    const struct change change = {text, {{NULL, NULL}}, ATL_OK, text};
    check_change(&change);
}

static void every_user_sees_the_public_options(void **)
{
    static const char text[] = "console: html5\nha: shutdown_policy=freeze\nhttp_proxy: http://proxy\n"
                               "tag-style: shape=full\n";
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_buf out ATL_BUF_AT_EXIT = {0};
    Atoll__Cluster__V1__Datacenter *options = config_datacenter_read(text, strlen(text), &arena);
    Atoll__Cluster__V1__GetOptionsReply reply = ATOLL__CLUSTER__V1__GET_OPTIONS_REPLY__INIT;
    reply.options = options;
    reply.objects = config_datacenter_objects(options, &arena);
    atl_json_encode(&atl_msg_cluster_v1_GetOptionsReply, &reply.base, &out, NULL);
    assert_string_equal(out.data,
                        "{\"ha\":{\"shutdown_policy\":\"freeze\"},\"tag-style\":{\"shape\":\"full\"},"
                        "\"console\":\"html5\",\"http_proxy\":\"http://proxy\",\"allowed-tags\":[]}");
    config_datacenter_reduce(options);
    reply.objects = config_datacenter_objects(options, &arena);
    atl_buf_reset(&out);
    atl_json_encode(&atl_msg_cluster_v1_GetOptionsReply, &reply.base, &out, NULL);
    assert_string_equal(out.data,
                        "{\"tag-style\":{\"shape\":\"full\"},\"console\":\"html5\",\"allowed-tags\":[]}");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(options_are_set_and_taken_away),
        cmocka_unit_test(lines_of_others_survive),
        cmocka_unit_test(invalid_options_are_refused),
        cmocka_unit_test(a_change_of_nothing_is_a_fixed_point),
        cmocka_unit_test(every_user_sees_the_public_options),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
