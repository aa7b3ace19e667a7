/* Builds the arguments of qemu-img. */
#include "tool/qemu_img.h"

/* Adds the option with its value, unless that is NULL. */
static void add_valued(struct atl_argv *words, const char *option, const char *value)
{
    if (value != NULL)
        ATL_ARGV_ADD(words, option, value);
}

static void add_backing(struct atl_argv *words, const struct atl_qemu_img *job)
{
    ATL_ARGV_ADD(words, job->trusts_backing ? "-u" : NULL);
    add_valued(words, "-F", job->backing_format);
    add_valued(words, "-b", job->backing);
}

static const char *describe_size(const struct atl_qemu_img *job, struct atl_arena *arena)
{
    const bool inherits = job->size_bytes == 0 && job->backing != NULL && !job->trusts_backing;
    return inherits ? NULL : atl_arena_format(arena, "%" PRIu64, job->size_bytes);
}

static void add_creation(struct atl_argv *words, const struct atl_qemu_img *job)
{
    if (job->preallocation != NULL)
        ATL_ARGV_ADD(words, atl_arena_format(words->arena, "-opreallocation=%s", job->preallocation));
    add_backing(words, job);
    ATL_ARGV_ADD(words, "-q", job->image, describe_size(job, words->arena));
}

static void add_conversion(struct atl_argv *words, const struct atl_qemu_img *job)
{
    atl_assert(job->target != NULL && job->target_format != NULL);
    ATL_ARGV_ADD(words, job->reports_progress ? "-p" : NULL, job->shares_image ? "-U" : NULL);
    if (job->limit_bytes_s != 0)
        ATL_ARGV_ADD(words, "-r", atl_arena_format(words->arena, "%" PRIu64, job->limit_bytes_s));
    if (job->name != NULL)
        ATL_ARGV_ADD(words, atl_arena_format(words->arena, "-lsnapshot.name=%s", job->name));
    if (job->target_exists)
        ATL_ARGV_ADD(words, "-n", job->target_is_zero ? "--target-is-zero" : NULL);
    ATL_ARGV_ADD(words, "-O", job->target_format, job->image, job->target);
}

static void add_bitmap_creation(struct atl_argv *words, const struct atl_qemu_img *job)
{
    ATL_ARGV_ADD(words, "--add");
    add_valued(words, "-g", job->granularity);
    if (job->merged != NULL)
        ATL_ARGV_ADD(words, "--merge", job->name, "-b", job->merged);
    ATL_ARGV_ADD(words, job->image, job->name);
}

static void add_arguments(struct atl_argv *words, const struct atl_qemu_img *job)
{
    switch (job->command) {
    case ATL_IMG_CREATE:
        add_creation(words, job);
        break;
    case ATL_IMG_RESIZE:
        add_valued(words, "--preallocation", job->preallocation);
        ATL_ARGV_ADD(words, "-q", job->may_shrink ? "--shrink" : NULL, job->image,
                     describe_size(job, words->arena));
        break;
    case ATL_IMG_CONVERT:
        add_conversion(words, job);
        break;
    case ATL_IMG_COMMIT:
        ATL_ARGV_ADD(words, job->reports_progress ? "-p" : "-q", "-d", job->image);
        break;
    case ATL_IMG_REBASE:
        add_backing(words, job);
        ATL_ARGV_ADD(words, "-q", job->image);
        break;
    case ATL_IMG_CHECK:
        ATL_ARGV_ADD(words, "-q", job->image);
        break;
    case ATL_IMG_MEASURE:
    case ATL_IMG_INFO:
        ATL_ARGV_ADD(words, "--output=json", job->image);
        break;
    case ATL_IMG_CREATE_SNAPSHOT:
        ATL_ARGV_ADD(words, "-c", job->name, job->image);
        break;
    case ATL_IMG_APPLY_SNAPSHOT:
        ATL_ARGV_ADD(words, "-a", job->name, job->image);
        break;
    case ATL_IMG_DELETE_SNAPSHOT:
        ATL_ARGV_ADD(words, "-d", job->name, job->image);
        break;
    case ATL_IMG_ADD_BITMAP:
        add_bitmap_creation(words, job);
        break;
    case ATL_IMG_REMOVE_BITMAP:
        ATL_ARGV_ADD(words, "--remove", job->image, job->name);
        break;
    }
}

struct atl_tool atl_qemu_img(const struct atl_qemu_img *job, struct atl_arena *arena)
{
    static const char *const commands[] = {
        [ATL_IMG_CREATE] = "create",
        [ATL_IMG_RESIZE] = "resize",
        [ATL_IMG_CONVERT] = "convert",
        [ATL_IMG_COMMIT] = "commit",
        [ATL_IMG_REBASE] = "rebase",
        [ATL_IMG_CHECK] = "check",
        [ATL_IMG_MEASURE] = "check",
        [ATL_IMG_INFO] = "info",
        [ATL_IMG_CREATE_SNAPSHOT] = "snapshot",
        [ATL_IMG_APPLY_SNAPSHOT] = "snapshot",
        [ATL_IMG_DELETE_SNAPSHOT] = "snapshot",
        [ATL_IMG_ADD_BITMAP] = "bitmap",
        [ATL_IMG_REMOVE_BITMAP] = "bitmap",
    };
    atl_assert(job->image != NULL && (job->name != NULL || job->command < ATL_IMG_CREATE_SNAPSHOT));

    struct atl_argv words = {.arena = arena};
    ATL_ARGV_ADD(&words, ATL_QEMU_IMG, commands[job->command]);
    add_valued(&words, "-f", job->format);
    add_arguments(&words, job);
    return (struct atl_tool){.argv = words.items, .package = "qemu-utils"};
}
