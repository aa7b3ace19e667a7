/* The dir driver: removes the dirty bitmaps of backups and replication from a qcow2 image. */
#include "drivers/dir.h"

#include <string.h>

#include "pure/buf.h"
#include "run.h"

#define NAME_MEMBER "\"name\": \""

enum { INFO_MAX = 4 << 20 };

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

static enum atl_code remove_bitmap(int fd, const char *name, struct atl_error *err)
{
    struct atl_error cause = {0};
    const char *const argv[] = {"qemu-img", "bitmap", "--remove", dir_qcow2_alone, name, NULL};
    enum atl_code code =
        storage_run(&(const struct storage_run){.argv = argv, .fds = &fd, .fd_count = 1}, &cause);
    if (code == ATL_OK || strstr(cause.text, "not found") != NULL) /* the name was that of a snapshot */
        return ATL_OK;
    return atl_fail(err, code, NULL, "%s", cause.text);
}

enum atl_code dir_remove_bitmaps(int fd, struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf info = {0};
    const char *const argv[] = {"qemu-img", "info", "--output=json", dir_qcow2_alone, NULL};
    const struct storage_filter filter = {.input = fd, .consume = collect, .user = &info};
    enum atl_code code = storage_run(
        &(const struct storage_run){.argv = argv, .fds = &fd, .fd_count = 1, .filter = &filter}, err);
    const char *at = info.length > 0 ? strstr(info.data, "\"bitmaps\": [") : NULL;
    if (at == NULL)
        return code;
    while (code == ATL_OK && (at = strstr(at, NAME_MEMBER "atoll-")) != NULL) {
        at += strlen(NAME_MEMBER);
        ATL_FREE_AT_EXIT char *name = atl_strndup(at, strcspn(at, "\""));
        code = remove_bitmap(fd, name, err);
    }
    return code;
}
