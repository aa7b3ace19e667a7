/* The group filter of a sync job: rules such as "type:vm exclude:group:vm/100 regex:^ct/1". */
#ifndef BACKUP_CORE_STORE_FILTER_H
#define BACKUP_CORE_STORE_FILTER_H

#include "pure/base/error.h"

/*
 * A group ("vm/100") passes if it matches no exclude rule, and an include rule if there is one. `filter` may
 * be NULL. Errors: INVALID, for group-filter, whatever the group is.
 */
enum atl_code backup_filter_apply(const char *filter, const char *group, bool *ret_passes,
                                  struct atl_error *err);

#endif
