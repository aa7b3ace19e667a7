/* atoll-site-worker: answers one call about sites or recovery plans, or does the work of one task. */
#include "worker/api.h"

ATL_ONESHOT_DISPATCH(site_v1_Sites);
ATL_ONESHOT_DISPATCH(recovery_v1_Plans);

int main(int argc, char **argv)
{
    static const struct atl_oneshot_service services[] = {ATL_ONESHOT_SERVICE(site_v1_Sites),
                                                          ATL_ONESHOT_SERVICE(recovery_v1_Plans)};
    static const struct atl_oneshot_program program = {.name = "atoll-site-worker",
                                                       .service = "config-store",
                                                       .services = services,
                                                       .service_count = ATL_COUNT(services)};
    return atl_oneshot_main(&program, argc, argv);
}
