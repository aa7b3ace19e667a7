/* The options and the firewall rules that limit tags, as the agent needs them for its checks. */
#ifndef COMPUTE_GUEST_TAGS_H
#define COMPUTE_GUEST_TAGS_H

#include "compute.h"

/*
 * Fills tag_policy, existing_tags, trusted_tags and trusted_pool of the difference, in the request's arena.
 * Returns false, and allows no tag, while the files of other nodes are needed, but not known yet.
 */
bool compute_tags_describe(const struct compute_agent *compute, struct atl_request *request,
                           struct compute_difference *difference);

#endif
