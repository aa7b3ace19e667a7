/* People edit ceph.conf, and another release of Ceph may change its reports. */
#include <string.h>

#include "core/network.h"
#include "core/pool_commands.h"
#include "core/safety.h"
#include "core/views.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_conf(const char *text, struct atl_arena *arena)
{
    const char *listed = ceph_conf_list(text, "10.0.0.1", true, arena);
    const char *changed = ceph_conf_set(listed, "mon.a", "public_addr", "fd00::1", arena);
    atl_assert(strcmp(ceph_conf_get(changed, "mon.a", "public-addr", arena), "fd00::1") == 0);
    (void)ceph_conf_daemons(changed, "mon", arena);
    (void)ceph_conf_mask(text, arena);
    (void)ceph_network_has(text, "10.0.0.1");
}

/* The input stands for each report. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static ceph_view_fn *const views[] = {ceph_view_status,   ceph_view_overview,    ceph_view_monitors,
                                          ceph_view_managers, ceph_view_servers,     ceph_view_tree,
                                          ceph_view_pools,    ceph_view_rules,       ceph_view_settings,
                                          ceph_view_flags,    ceph_view_file_systems};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    CEPH_STATE_AT_EXIT struct ceph_state state = {.arena = &arena, .conf = "mon_host = 10.0.0.1"};
    auto report = pb_ceph_report();
    auto answer = pb_ceph_answer();
    answer.output = atl_arena_strndup(&arena, (const char *)data, size);
    check_conf(answer.output, &arena);
    for (size_t i = 0; i < CEPH_TOPICS; i++)
        pb_ceph_report_add_answers(&report, &arena, NULL, &answer);
    if (ceph_state_read(&state, ~0U, &report, NULL) != ATL_OK)
        return 0;
    for (size_t i = 0; i < ATL_COUNT(views); i++)
        atl_assert(views[i](&state, NULL, NULL) != NULL);
    (void)ceph_check_out(&state, 0, NULL);
    (void)ceph_is_pool_unusable(&state, answer.output);
    (void)ceph_why_stuck(&state);
    return 0;
}
