/* The difference between two rows of /cluster/resources. */
#ifndef CONFIG_CORE_EVENTS_DIFFERENCE_H
#define CONFIG_CORE_EVENTS_DIFFERENCE_H

#include "pure/base/buf.h"

enum config_key_set {
    CONFIG_KEYS_ALL,
    CONFIG_KEYS_STATE,  /* all except the figures of usage */
    CONFIG_KEYS_PUBLIC, /* the keys of a node that every user sees */
};

/*
 * Returns true if the rows differ in a key of the set. Appends an object with the id and those keys to out,
 * unless that is NULL; a removed key has the value null. Both rows are flat objects from atl_json_encode(),
 * and `after` has an id.
 */
bool config_difference_write(const char *before, const char *after, enum config_key_set set,
                             struct atl_buf *out);

#endif
