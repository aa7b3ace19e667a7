/* The state of a notification's delivery. */
#include "atl_test.h"

#include "atoll/notification/v1/notification.msg.h"
#include "core/matcher.h"

static void a_rejection_counts_for_its_target_until_the_next_attempt(void **state)
{
    (void)state;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    Atoll__Notification__V1__Queued queued = pb_notification_queued();
    Atoll__Notification__V1__Delivery delivery = pb_notification_delivery();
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

    /* An older version has left only its error. */
    pb_notification_delivery_set_error(&delivery, "the server answers with status 413");
    assert_true(node_was_rejected(&queued, &delivery));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_rejection_counts_for_its_target_until_the_next_attempt)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
