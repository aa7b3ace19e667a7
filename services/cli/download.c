/* Writes a file from a backup to standard output. */
#include "cli.h"

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <unistd.h>

#include "atoll/backup/v1/file_restore.msg.h"
#include "io/fs.h"
#include "stream/console.h"

bool cli_is_download(const struct atl_rpc *rpc)
{
    return rpc->output == &atl_msg_backup_v1_FileDownloadReply;
}

enum atl_code cli_download_copy(const ProtobufCMessage *reply, struct atl_error *err)
{
    ATL_CLEANUP(atl_console_done) struct atl_console source = {.fd = -1};
    ATL_TRY(atl_console_connect(((const Atoll__Backup__V1__FileDownloadReply *)reply)->offer, &source, err));
    while (true) {
        char bytes[65536];
        (void)poll(&(struct pollfd){source.fd, POLLIN, 0}, 1, -1); /* the stream finds a dead peer */
        ssize_t count = read(source.fd, bytes, sizeof bytes);
        if (count == 0 && atl_console_complete(&source))
            break;
        if (count == 0 || (count < 0 && errno != EAGAIN && errno != EINTR))
            return atl_fail(err, ATL_E_IO, NULL, "the download broke off; see the log of compute-agent");
        else if (count > 0 && !atl_write_all(STDOUT_FILENO, bytes, (size_t)count))
            return atl_fail(err, ATL_E_IO, NULL, "cannot write to standard output: %s", strerror(errno));
    }
    return ATL_OK;
}
