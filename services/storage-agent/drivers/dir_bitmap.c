/* The dir driver: removes and copies the dirty bitmaps of backups and replication in a qcow2 image. */
#include "drivers/dir.h"

#include <string.h>

#include "pure/base/buf.h"
#include "pure/base/foreign.h"
#include "tools/run.h"

#define NAME_MEMBER "\"name\": \""

constexpr int INFO_MAX = 4 << 20;

const char dir_qcow2_alone[] = "json:{\"driver\":\"qcow2\",\"backing\":null,"
                               "\"file\":{\"driver\":\"file\",\"filename\":\"/proc/self/fd/3\"}}";

static enum atl_code collect(const uint8_t *bytes, size_t size, void *user, struct atl_error *err)
{
    struct atl_buf *info = user;
    if (info->length + size > INFO_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "the image has too many snapshots or bitmaps");
    atl_buf_add(info, bytes, size);
    return ATL_OK;
}

static enum atl_code remove_bitmap(const int *fds, const char *name, struct atl_error *err)
{
    struct atl_error cause = {0};
    const struct atl_qemu_img job = {
        .command = ATL_IMG_REMOVE_BITMAP, .image = dir_qcow2_alone, .name = name};
    enum atl_code code = storage_run(
        &(const struct storage_run){.qemu_img = &job, .fds = fds, .fd_count = 1, .writes_first = true},
        &cause);
    if (code == ATL_OK ||
        atl_foreign_says(cause.text, ATL_QEMU_IMG_LACKS_BITMAP)) /* the name was that of a snapshot */
        return ATL_OK;
    return atl_fail_as(err, code, NULL, cause.text, cause.coding);
}

/* fds: the target and the source. */
static enum atl_code copy_bitmap(const int *fds, const char *name, struct atl_error *err)
{
    static const char source[] = "json:{\"driver\":\"qcow2\",\"backing\":null,"
                                 "\"file\":{\"driver\":\"file\",\"filename\":\"/proc/self/fd/4\"}}";
    const struct atl_qemu_img job = {.command = ATL_IMG_ADD_BITMAP,
                                     .image = dir_qcow2_alone,
                                     .name = name,
                                     .granularity = "4M",
                                     .merged = source};
    ATL_TRY(remove_bitmap(fds, name, err));
    if (storage_run(&(const struct storage_run){.qemu_img = &job, .fds = fds, .fd_count = 2}, NULL) == ATL_OK)
        return ATL_OK;
    return remove_bitmap(fds, name, err); /* an empty bitmap would claim that nothing has changed */
}

typedef enum atl_code bitmap_fn(const int *fds, const char *name, struct atl_error *err);

static enum atl_code visit_bitmaps(int fd, bitmap_fn *fn, const int *fds, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf info = {0};
    const struct atl_qemu_img job = {.command = ATL_IMG_INFO, .image = dir_qcow2_alone};
    const struct storage_filter filter = {.input = fd, .consume = collect, .user = &info};
    ATL_TRY(storage_run(
        &(const struct storage_run){.qemu_img = &job, .fds = &fd, .fd_count = 1, .filter = &filter}, err));
    const char *at = info.length > 0 ? strstr(info.data, "\"bitmaps\": [") : NULL;
    if (at == NULL)
        return ATL_OK;
    while ((at = strstr(at, NAME_MEMBER "atoll-")) != NULL) {
        at += strlen(NAME_MEMBER);
        ATL_FREE_AT_EXIT char *name = atl_strndup(at, strcspn(at, "\""));
        ATL_TRY(fn(fds, name, err));
    }
    return ATL_OK;
}

enum atl_code dir_remove_bitmaps(int fd, struct atl_error *err)
{
    return visit_bitmaps(fd, remove_bitmap, &fd, err);
}

enum atl_code dir_copy_bitmaps(int from, int to, struct atl_error *err)
{
    const int fds[] = {to, from};
    return visit_bitmaps(from, copy_bitmap, fds, err);
}
