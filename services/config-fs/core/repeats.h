/* Lets a line that `>>` appends to a guest's file count as a present setting. Pure. */
#ifndef FS_CORE_REPEATS_H
#define FS_CORE_REPEATS_H

#include "pure/base/buf.h"

/* Removes each `key: value` line that a later one of its section repeats. Raw `lxc.*` keys may repeat. */
void fs_drop_repeated_keys(struct atl_buf *text);

/*
 * Appends to the text of a guest's file. Whole lines go to the end of the present settings, before the first
 * snapshot. Only the part from a header of their own on goes to the end of the file.
 */
void fs_append_settings(struct atl_buf *text, const char *bytes, size_t size);

#endif
