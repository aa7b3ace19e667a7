/* Decides which backups of one guest a retention policy keeps. */
#ifndef ATL_PURE_RETENTION_H
#define ATL_PURE_RETENTION_H

#include "pure/base/error.h"

/* The rules, in the order in which they apply. */
enum atl_keep {
    ATL_KEEP_LAST,
    ATL_KEEP_HOURLY,
    ATL_KEEP_DAILY,
    ATL_KEEP_WEEKLY,
    ATL_KEEP_MONTHLY,
    ATL_KEEP_YEARLY,
    ATL_KEEP_RULES
};

/* The number of periods that each rule keeps. If all are 0, every backup stays. */
struct atl_retention {
    uint64_t keep[ATL_KEEP_RULES];
};

struct atl_retained {
    int64_t local_time;   /* seconds since 1970 plus the zone's offset (tm_gmtoff) at that time */
    bool protected;       /* stays and does not count */
    bool is_damaged;      /* it has failed its verification */
    const char *identity; /* of its guest; NULL: unknown */
    bool keep;            /* the result */
    bool is_superseded;   /* also a result: a rule has kept a newer backup in its place */
};

/*
 * Parses "keep-last=3,keep-daily=7" or "keep-all=1". NULL and "" keep everything.
 * Errors: ATL_E_INVALID, for the parameter prune-backups.
 */
enum atl_code atl_retention_parse(const char *text, struct atl_retention *ret_retention,
                                  struct atl_error *err);

bool atl_retention_keeps_all(const struct atl_retention *retention);

/*
 * Sets `keep` in each backup. The backups are complete, have one guest id and are sorted newest first. The
 * rules apply to each identity by itself. A backup without one gets that of the next newer backup, or else
 * older. A damaged backup never takes the place of a good one. It stays as long as it would if it were good,
 * because a part of it may still be readable.
 */
void atl_retention_apply(const struct atl_retention *retention, struct atl_retained *backups, size_t count);

#endif
