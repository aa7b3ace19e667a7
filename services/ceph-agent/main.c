/* atoll-ceph-agent: answers one call about the nodes' own Ceph cluster, or does the work of one task. */
/* Security of ceph-agent. User: atoll-storage. Outside input: requests of users; answers of Ceph. */
#include "client.h"

ATL_ONESHOT_PROGRAM(program, ceph_agent);

int main(int argc, char **argv)
{
    return atl_oneshot_main(&program, argc, argv);
}
