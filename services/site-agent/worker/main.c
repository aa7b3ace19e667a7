/* atoll-site-worker: answers one call about sites or recovery plans, or does the work of one task. */
/* Security of site-worker. Outside input: requests of users; answers of other sites. */
#include "worker/api.h"

ATL_ONESHOT_PROGRAM(program, site_worker);

int main(int argc, char **argv)
{
    return atl_oneshot_main(&program, argc, argv);
}
