/* The steps that make a node's etcd a cluster member. */
#include "atl_test.h"
#include "core/cluster/voter.h"

static void each_state_has_an_action(void **)
{
    static const struct {
        struct config_voter_view view;
        enum config_voter_act act;
    } rows[] = {
        {{.votes = false}, CONFIG_VOTER_NOTHING},
        {{.votes = false, .has_files = true, .has_member_list = true, .unlisted_count = 9},
         CONFIG_VOTER_NOTHING},
        {{.votes = true}, CONFIG_VOTER_LIST},
        {{.votes = true, .has_files = true}, CONFIG_VOTER_LIST},
        {{.votes = true, .has_member_list = true, .unlisted_count = 1}, CONFIG_VOTER_ADD},
        {{.votes = true, .has_member_list = true, .is_listed = true}, CONFIG_VOTER_REMOVE},
        {{.votes = true, .has_files = true, .has_member_list = true, .is_listed = true},
         CONFIG_VOTER_NOTHING},
        {{.votes = true, .has_files = true, .has_member_list = true, .unlisted_count = CONFIG_VOTER_SURE - 1},
         CONFIG_VOTER_NOTHING},
        {{.votes = true, .has_files = true, .has_member_list = true, .unlisted_count = CONFIG_VOTER_SURE},
         CONFIG_VOTER_WIPE},
    };
    for (size_t i = 0; i < ATL_COUNT(rows); i++)
        assert_int_equal(config_voter_next(&rows[i].view), rows[i].act);
}

/* Simulates the effect of an action. */
static void carry_out(enum config_voter_act act, struct config_voter_view *view)
{
    view->unlisted_count = view->is_listed ? 0 : view->unlisted_count + 1;
    view->has_files = (view->has_files || act == CONFIG_VOTER_ADD) && act != CONFIG_VOTER_WIPE;
    view->is_listed = (view->is_listed || act == CONFIG_VOTER_ADD) && act != CONFIG_VOTER_REMOVE;
}

/* From any state it ends as a member with files. */
static void it_ends_as_a_member(void **)
{
    for (unsigned int i = 0; i < 4; i++) {
        struct config_voter_view view = {
            .votes = true, .has_member_list = true, .has_files = (i & 1) != 0, .is_listed = (i & 2) != 0};
        for (int step = 0; step < 10; step++)
            carry_out(config_voter_next(&view), &view);
        assert_true(view.has_files);
        assert_true(view.is_listed);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_state_has_an_action),
        cmocka_unit_test(it_ends_as_a_member),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
