/* A node with the bridges vmbr0 (10.0.0.1/24, NAT) and lan (192.0.2.1/24), for tests of core/reach. */
#ifndef SDN_TESTS_REACH_CASE_H
#define SDN_TESTS_REACH_CASE_H

#include "core/reach/reach.h"

/* The containers get the ids from 100 on; `files` ends with NULL. All run, and each lease is 10.0.0.50. */
struct sdn_reach_input sdn_reach_case(const char *const *files, struct atl_arena *arena);

#endif
