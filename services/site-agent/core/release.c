/* Compares the releases of two clusters; see release.h. */
#include "core/release.h"

#include "pure/base/arena.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"

struct site_release {
    uint64_t major;
    uint64_t minor;
};

static bool read_release(const char *version, struct site_release *release)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    char *rest = atl_arena_strdup(&arena, version ?: "");
    return atl_uint_from_text(atl_text_item(&rest, ".") ?: "", &release->major) &&
           atl_uint_from_text(atl_text_item(&rest, ".") ?: "", &release->minor);
}

/* A program cannot know which later release ends a major version, so X.0 follows each release of X-1. */
static bool are_neighbours(struct site_release earlier, struct site_release later)
{
    return later.major == earlier.major ? later.minor - earlier.minor <= 1
                                        : later.major - earlier.major == 1 && later.minor == 0;
}

enum atl_code site_release_check(const char *own, const char *repoid, struct atl_error *err)
{
    struct site_release here = {0};
    struct site_release there = {0};
    if (!read_release(own, &here) || !read_release(atl_text_after(repoid, "atoll-"), &there))
        return atl_fail(err, ATL_E_STATE, NULL, "the site does not name its release of Atoll");
    const bool is_behind = there.major != here.major ? there.major < here.major : there.minor < here.minor;
    const struct site_release earlier = is_behind ? there : here;
    const struct site_release later = is_behind ? here : there;
    if (are_neighbours(earlier, later))
        return ATL_OK;

    const struct site_release next = earlier.major == later.major
                                         ? (struct site_release){earlier.major, earlier.minor + 1}
                                         : (struct site_release){earlier.major + 1, 0};
    return atl_fail(err, ATL_E_STATE, NULL,
                    "the site has release %" PRIu64 ".%" PRIu64 " of Atoll, and this cluster has %" PRIu64
                    ".%" PRIu64 "; only neighbouring releases share a link, so install release %" PRIu64
                    ".%" PRIu64 " %s first",
                    there.major, there.minor, here.major, here.minor, next.major, next.minor,
                    is_behind ? "at the site" : "on this cluster");
}
