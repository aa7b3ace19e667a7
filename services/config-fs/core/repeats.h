/* Lets the last line of a key count in a guest's file, as `>>` expects. Pure. */
#ifndef FS_CORE_REPEATS_H
#define FS_CORE_REPEATS_H

#include "pure/buf.h"

/* Removes each `key: value` line that a later one of its section repeats. Raw `lxc.*` keys may repeat. */
void fs_drop_repeated_keys(struct atl_buf *text);

#endif
