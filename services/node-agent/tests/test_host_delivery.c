/* The state of a notification's delivery. */
#include "atl_test.h"

#include "atoll/notification/v1/notification.msg.h"
#include "core/entries.h"
#include "core/matcher.h"
#include "core/template.h"

static void a_rejection_counts_for_its_target_until_the_next_attempt(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    auto queued = pb_notification_queued();
    auto delivery = pb_notification_delivery();
    pb_notification_delivery_set_target(&delivery, "a");
    pb_notification_delivery_set_error(&delivery, "any words");

    node_record_rejection(&queued, "b", true, &arena);
    assert_false(node_was_rejected(&queued, &delivery));
    node_record_rejection(&queued, "a", true, &arena);
    node_record_rejection(&queued, "a", true, &arena);
    assert_true(node_was_rejected(&queued, &delivery));
    assert_int_equal(queued.n_rejected_by, 2);
    node_record_rejection(&queued, "a", false, &arena);
    assert_false(node_was_rejected(&queued, &delivery));
}

static void a_matcher_that_cannot_match_has_a_flaw(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    static const char *const rows[][2] = {
        {"match-severity warning\n\tmatch-severity error", "no severity fulfils"},
        {"match-severity warning\n\tmatch-severity error\n\tmode any", NULL},
        {"match-severity warning,error\n\tmatch-severity error", NULL},
        {"match-field exact:type=health,vzdmp", "the type 'vzdmp'"},
        {"match-field regex:host=a", "the field 'host'"},
        {"match-field exact:hostname=a\n\tmatch-field exact:hostname=b", "no value of hostname"},
        {"match-field exact:hostname=a,b\n\tmatch-field regex:hostname=^b\n\tmatch-field exact:type=vzdump",
         NULL}};
    for (size_t i = 0; i < ATL_COUNT(rows); i++) {
        struct atl_objects entries;
        assert_int_equal(node_parse_entries(atl_arena_format(&arena, "matcher: m\n\t%s\n", rows[i][0]), "",
                                            &arena, &entries, NULL),
                         ATL_OK);
        const struct atl_list flaws = node_find_matcher_flaws(atl_objects_get(&entries, "m"), &arena);
        assert_int_equal(flaws.count, rows[i][1] != NULL);
        assert_true(rows[i][1] == NULL || strstr(flaws.items[0], rows[i][1]) != NULL);
    }
}

static void a_secret_is_encoded_for_its_place(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const Atoll__Notification__V1__Message message = pb_notification_message();
    const struct node_pairs secrets = {.count = 1, .items = {{"k", "a/b&c=d#e f%2F%"}}};
    static const struct {
        enum node_context context;
        const char *template, *expected;
    } rows[] = {{NODE_URL, "/x?t={{ secrets.k }}&x=1", "/x?t=a%2Fb%26c%3Dd%23e%20f%2F%25&x=1"},
                {NODE_FORM, "t={{ secrets.k }}", "t=a%2Fb%26c%3Dd%23e%20f%2F%25"},
                {NODE_URL, "/{{ secrets.k }}", "/a/b&c=d%23e%20f%2F%25"},
                {NODE_URL, "/x?t=1&{{ secrets.k }}", "/x?t=1&a/b&c=d%23e%20f%2F%25"},
                {NODE_URL, "/x?t={{{ secrets.k }}}", "/x?t=a/b&c=d#e f%2F%"}};
    for (size_t i = 0; i < ATL_COUNT(rows); i++) {
        char *text = NULL;
        assert_int_equal(node_render(rows[i].template, &(struct node_values){&message, &secrets},
                                     rows[i].context, &arena, &text, NULL),
                         ATL_OK);
        assert_string_equal(text, rows[i].expected);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_rejection_counts_for_its_target_until_the_next_attempt),
        cmocka_unit_test(a_matcher_that_cannot_match_has_a_flaw),
        cmocka_unit_test(a_secret_is_encoded_for_its_place)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
