/* A small ring of paths; see recent.h. */
#include "core/recent.h"

#include "pure/base/fnv.h"

static size_t index_of(const struct fs_recent *recent, uint64_t path)
{
    size_t at = 0;
    while (at < FS_RECENT_MAX && recent->entries[at].path != path)
        at++;
    return at;
}

atl_ns fs_recent_note(struct fs_recent *recent, const char *path, uint64_t value, atl_ns now)
{
    const uint64_t hash = atl_fnv64_text(ATL_FNV64_INIT, path);
    size_t at = index_of(recent, hash);
    if (at < FS_RECENT_MAX && recent->entries[at].value == value)
        return recent->entries[at].since;
    if (at == FS_RECENT_MAX)
        at = recent->next++ % FS_RECENT_MAX;
    recent->entries[at] = (struct fs_recent_entry){hash, value, now};
    return now;
}

atl_ns fs_recent_find(const struct fs_recent *recent, const char *path)
{
    const size_t at = index_of(recent, atl_fnv64_text(ATL_FNV64_INIT, path));
    return at < FS_RECENT_MAX ? recent->entries[at].since : 0;
}
