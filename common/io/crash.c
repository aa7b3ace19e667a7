/* Reads and updates the file that arms crash points. */
#include "io/crash.h"

#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#include "io/fs.h"
#include "pure/base/text.h"

constexpr int FILE_MAX_BYTES = 4096;

void atl_crash_at(const char *folder, const char *file, const char *point)
{
    if (file == NULL)
        return;
    ATL_FREE_AT_EXIT char *path = atl_format("%s/%s", folder, file);
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    if (atl_fs_read(path, FILE_MAX_BYTES, NULL, &text, NULL) != ATL_OK || text.length == 0)
        return;
    const char *mode = atl_text_after(text.data, point);
    if (mode == NULL || strcspn(mode, " \n") != 0)
        return;

    /* The point must fire only once, or the repeated operation could never pass it. */
    const char *rest = mode + strcspn(mode, "\n");
    rest += *rest == '\n';
    const struct atl_fs_write_options rewrite = {.open_flags = O_TRUNC};
    const bool is_disarmed =
        *rest == '\0' ? unlink(path) == 0 : atl_fs_write(path, rest, strlen(rest), &rewrite, NULL) == ATL_OK;
    if (is_disarmed)
        (void)kill(getpid(), atl_text_begins(mode, " hold") ? SIGSTOP : SIGKILL);
}
