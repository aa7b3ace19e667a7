/* The bandwidth limit of a request; see bandwidth.h. */
#include "guest/bandwidth.h"

double compute_choose_bandwidth(const struct compute_agent *compute, struct atl_request *request,
                                enum atl_transfer transfer, double wanted_kib_s)
{
    static const char *const modify[] = {"Sys.Modify", NULL};
    const double limit = (double)atl_cluster_limit_kib_s(compute_datacenter_text(compute), transfer);
    if (wanted_kib_s < 0)
        return limit;
    if (limit <= 0 || (wanted_kib_s > 0 && wanted_kib_s <= limit) || compute_is_root(request) ||
        atl_authorizer_require(compute->authorizer, atl_request_principal(request), "/", modify, NULL) ==
            ATL_OK)
        return wanted_kib_s;
    atl_request_warn(
        request,
        ATL_CODED("bwlimit-applies",
                  "bwlimit: the cluster's limit of %.0f KiB/s applies; more needs Sys.Modify on /"),
        limit);
    return limit;
}
