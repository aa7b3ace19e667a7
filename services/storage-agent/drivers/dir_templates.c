/*
 * The dir driver: ext4 images with an unpacked template, in images/.templates. Each is named by its key and
 * its size. They are only a cache, so each failure just means that the next container unpacks its template.
 */
#include "drivers/dir_templates.h"

#include <endian.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "drivers/dir.h"
#include "io/block_digest.h"
#include "io/log.h"
#include "io/loop.h"
#include "pure/base/fnv.h"

#define TEMPLATES ".templates"
/* The removal of a volume takes each FILE@NAME with it. No snapshot's name begins with a dot. */
#define STAGING          "@.template"

#define DIGEST_ATTRIBUTE "user.atoll.digest"

constexpr int TEMPLATE_GIB_MAX = 2;
constexpr int DIGEST_BLOCK_BYTES = 64 << 10;
constexpr int DIGEST_TEXT_BYTES = 17;
/* As the kernel's documentation of ext4 has them. */
constexpr int INCOMPATIBLE_FEATURES_AT = 0x460;
constexpr int NEEDS_RECOVERY = 0x4;

struct kept_image {
    const char *name;
    struct stat st;
};

static bool may_have_images(const struct storage_definition *storage)
{
    return storage->type != NULL && storage->type->keeps_images &&
           storage->type->kind == ATL_STORAGE_FOLDER && (storage->contents & 1U << STORAGE_ROOTDIR) != 0;
}

bool dir_keeps_templates(const struct storage_definition *storage)
{
    return may_have_images(storage) && !storage->shared &&
           storage->preallocation <= STORAGE_PREALLOCATE_METADATA;
}

/* Other users must not have made it. */
static int open_templates(const struct storage_definition *storage, bool creates)
{
    ATL_CLOSE_AT_EXIT int root = -1;
    ATL_CLOSE_AT_EXIT int images = -1;
    struct stat st;
    if (!may_have_images(storage) || dir_open_root(storage, &root, NULL) != ATL_OK ||
        dir_open_folder(root, storage->dirs[STORAGE_IMAGES], false, &images, NULL) != ATL_OK)
        return -1;
    if (creates)
        (void)files_mkdirat(images, TEMPLATES, 0700); /* it may exist */
    ATL_CLOSE_AT_EXIT int fd = openat(images, TEMPLATES, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    const bool is_own = fd >= 0 && fstat(fd, &st) == 0 && st.st_uid == geteuid() && (st.st_mode & 077) == 0;
    return is_own ? ATL_STEAL_FD(fd) : -1;
}

static uint64_t used_bytes(const struct stat *st)
{
    return (uint64_t)st->st_blocks * 512;
}

static bool has_room(int templates, uint64_t bytes)
{
    struct statvfs fs;
    if (fstatvfs(templates, &fs) != 0)
        return false;
    const uint64_t used = (uint64_t)(fs.f_blocks - fs.f_bfree) * fs.f_frsize;
    return used + bytes <= (used + (uint64_t)fs.f_bavail * fs.f_frsize) / 100 * ATL_KEPT_IMAGES_USED_PERCENT;
}

static int compare_newest_first(const void *one, const void *other)
{
    const struct timespec *a = &((const struct kept_image *)one)->st.st_mtim;
    const struct timespec *b = &((const struct kept_image *)other)->st.st_mtim;
    if (a->tv_sec != b->tv_sec)
        return a->tv_sec < b->tv_sec ? 1 : -1;
    return (a->tv_nsec < b->tv_nsec) - (a->tv_nsec > b->tv_nsec);
}

/* Returns the freed bytes. If a folder has more images than it reads, the next call goes on. */
static uint64_t keep_newest(int templates, size_t kept)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct kept_image images[4 * ATL_KEPT_TEMPLATES_MAX];
    size_t count = 0;
    uint64_t freed_bytes = 0;
    DIR *stream = files_stream(templates);
    if (stream == NULL)
        return 0;
    for (const struct dirent *entry; count < ATL_COUNT(images) && (entry = readdir(stream)) != NULL;)
        if (files_stat(templates, entry->d_name, &images[count].st) == 0 && S_ISREG(images[count].st.st_mode))
            images[count++].name = atl_arena_strdup(&arena, entry->d_name);
    (void)closedir(stream);

    qsort(images, count, sizeof images[0], compare_newest_first);
    for (size_t i = 0; i < count; i++) {
        const bool is_old =
            llabs(atl_clock_wall_seconds() - images[i].st.st_mtime) >= ATL_KEPT_TEMPLATE_LIFE_S;
        if ((i >= kept || is_old) && unlinkat(templates, images[i].name, 0) == 0)
            freed_bytes += used_bytes(&images[i].st);
    }
    return freed_bytes;
}

void dir_prune_templates(const struct storage_definition *storage)
{
    ATL_CLOSE_AT_EXIT int templates = open_templates(storage, false);
    if (templates >= 0)
        (void)keep_newest(templates, has_room(templates, 0) ? ATL_KEPT_TEMPLATES_MAX : 0);
}

uint64_t dir_drop_templates(const struct storage_definition *storage)
{
    ATL_CLOSE_AT_EXIT int templates = open_templates(storage, false);
    return templates >= 0 ? keep_newest(templates, 0) : 0;
}

static const char *image_name(const char *key, uint64_t size_bytes, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s-%" PRIu64 ".raw", key, size_bytes);
}

/* The size of a template is unknown before it is unpacked. */
static bool can_unpack(int templates, uint64_t size_bytes)
{
    struct statvfs fs;
    if (fstatvfs(templates, &fs) != 0)
        return false;
    const uint64_t free_bytes = (uint64_t)fs.f_bavail * fs.f_frsize;
    return free_bytes >= size_bytes || free_bytes >= (uint64_t)TEMPLATE_GIB_MAX << 30;
}

/* Detects damage, and not an attack: only the agent can write these images. Holes count as zeros. */
static bool digest_image(int image, uint64_t size_bytes, char ret_text[DIGEST_TEXT_BYTES])
{
    ATL_BLOCK_READER_AT_EXIT struct atl_block_reader reader;
    uint64_t hash = ATL_FNV64_INIT;
    atl_block_reader_init(&reader, image, DIGEST_BLOCK_BYTES);
    for (uint64_t number = 0; number * DIGEST_BLOCK_BYTES < size_bytes; number++) {
        struct atl_block_digest digest = {0};
        if (!atl_block_read(&reader, number, &digest))
            return false;
        if (!reader.is_zero)
            hash = atl_fnv64(atl_fnv64(hash, &number, sizeof number), digest.bytes, sizeof digest.bytes);
    }
    (void)snprintf(ret_text, DIGEST_TEXT_BYTES, "%016" PRIx64, hash);
    return true;
}

static bool is_intact(int image, uint64_t size_bytes)
{
    char stored[DIGEST_TEXT_BYTES] = "";
    char found[DIGEST_TEXT_BYTES] = "";
    return fgetxattr(image, DIGEST_ATTRIBUTE, stored, sizeof stored - 1) > 0 &&
           digest_image(image, size_bytes, found) && strcmp(stored, found) == 0;
}

int dir_open_template(const struct storage_definition *storage, const char *key, uint64_t size_bytes)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct stat st;
    ATL_CLOSE_AT_EXIT int templates = open_templates(storage, false);
    if (templates < 0)
        return -1;
    ATL_CLOSE_AT_EXIT int fd =
        openat(templates, image_name(key, size_bytes, &arena), O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    const bool is_kept = fd >= 0 && fstat(fd, &st) == 0 && (uint64_t)st.st_size == size_bytes;
    if (is_kept && has_room(templates, used_bytes(&st))) {
        if (is_intact(fd, size_bytes))
            return ATL_STEAL_FD(fd);
        atl_log(ATL_WARNING, "kept-image-damaged",
                "an image in " TEMPLATES
                " of storage '%s' lacks or fails its digest; unpacking its template again",
                storage->id);
        (void)unlinkat(templates, image_name(key, size_bytes, &arena), 0); /* or the next creation does */
        return -1;
    }
    if (is_kept || !can_unpack(templates, size_bytes))
        (void)keep_newest(templates, 0); /* the new container may need their space */
    return -1;
}

enum atl_code dir_stage_template(const struct storage_definition *storage,
                                 const struct storage_volume *volume, uint64_t size_bytes,
                                 const struct storage_fs_options *fs, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_CLOSE_AT_EXIT int folder = -1;
    ATL_TRY(dir_open_parent(storage, volume, false, &folder, err));
    const char *name = atl_arena_format(&arena, "%s" STAGING, volume->file);
    (void)files_unlinkat(folder, name, 0); /* left by a volume that was removed by hand */
    ATL_CLOSE_AT_EXIT int fd =
        files_openat(folder, name, O_RDWR | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd < 0)
        return files_fail(err, "cannot create volume", volume->name);
    return dir_fill(storage, &(const struct storage_slot){.volume = *volume, .fd = fd}, size_bytes, fs, NULL,
                    err);
}

const char *dir_staging_path(const struct storage_definition *storage, const struct storage_volume *volume,
                             struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s" STAGING, storage_volume_path(storage, volume, arena));
}

static bool is_unmounted(int image)
{
    uint32_t features = 0;
    return pread(image, &features, sizeof features, INCOMPATIBLE_FEATURES_AT) == sizeof features &&
           (le32toh(features) & NEEDS_RECOVERY) == 0;
}

/* The copy gets its name when it is complete and on the disk, so a crash leaves nothing. */
static void keep_image(const struct storage_definition *storage, int staged, const char *key)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct storage_folder_copy folder_copy = {0};
    struct stat st;
    ATL_CLOSE_AT_EXIT int templates = open_templates(storage, true);
    if (templates < 0 || fstat(staged, &st) != 0 || used_bytes(&st) > (uint64_t)TEMPLATE_GIB_MAX << 30 ||
        !has_room(templates, used_bytes(&st)) || !is_unmounted(staged))
        return;
    const char *name = image_name(key, (uint64_t)st.st_size, &arena);
    if (files_exists(templates, name)) /* another creation was faster */
        return;
    char digest[DIGEST_TEXT_BYTES] = "";
    ATL_CLOSE_AT_EXIT int copy = openat(templates, ".", O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    if (copy >= 0 && digest_image(staged, (uint64_t)st.st_size, digest) &&
        files_set_attribute(copy, DIGEST_ATTRIBUTE, digest) == 0 &&
        storage_folder_copy_data(&folder_copy, staged, copy, NULL) == ATL_OK && fsync(copy) == 0 &&
        linkat(AT_FDCWD, atl_arena_format(&arena, "/proc/self/fd/%d", copy), templates, name,
               AT_SYMLINK_FOLLOW) == 0)
        (void)keep_newest(templates, ATL_KEPT_TEMPLATES_MAX);
}

enum atl_code dir_publish_template(const struct storage_definition *storage,
                                   const struct storage_volume *volume, const char *key,
                                   struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_CLOSE_AT_EXIT int folder = -1;
    ATL_TRY(dir_open_parent(storage, volume, false, &folder, err));
    const char *name = atl_arena_format(&arena, "%s" STAGING, volume->file);
    ATL_CLOSE_AT_EXIT int staged = files_openat(folder, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC, 0);
    if (staged < 0 || files_fchmod(staged, DIR_VOLUME_MODE) < 0 || fsync(staged) < 0)
        return files_fail(err, "cannot write", volume->name);
    if (key != NULL)
        keep_image(storage, staged, key);
    if (files_renameat(folder, name, folder, volume->file) < 0 || fsync(folder) < 0)
        return files_fail(err, "cannot rename the new volume to", volume->name);
    return ATL_OK;
}
