/* The thread that accompanies the copy of a disk; see import.h. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "atoll/storage/v1/import.msg.h"
#include "drivers/esxi_client.h"
#include "import/import.h"
#include "io/thread.h"
#include "io/wait.h"
#include "pure/base/fnv.h"
#include "pure/codec/json_write.h"
#include "tools/run_reader.h"

/* a host refuses more than about four requests at once */
constexpr int SERVER_COPIES_MAX = 3;
constexpr int SERVER_SLOTS = 64;

static void *verify_disk(void *user)
{
    struct storage_feed *feed = user;
    if (storage_package_verify(feed->disk, feed->fd, &feed->stop, &feed->error) == ATL_E_INVALID)
        atomic_store(feed->cancel, true);
    return NULL;
}

static void *serve_disk(void *user)
{
    struct storage_feed *feed = user;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    Atoll__Storage__V1__ReaderJob *job = storage_esxi_job(feed->disk->storage, "serve", &arena);
    Atoll__Storage__V1__EsxiFile file = *feed->disk->file;
    Atoll__Storage__V1__ReaderResult *result = NULL;
    pb_storage_esxi_file_set_name(&file, "disk");
    pb_storage_reader_job_add_files(job, &arena, NULL, &file);
    const struct storage_reader_run run = {job, (const int[]){feed->control[0], feed->fd}, 2};
    feed->error.code = storage_reader_run(&run, &arena, &result, &feed->error);
    (void)shutdown(feed->fd, SHUT_RDWR); /* ends qemu-img */
    return NULL;
}

static enum atl_code take_turn(struct storage_feed *feed, struct atl_error *err)
{
    static atomic_uint copies[SERVER_SLOTS];
    const char *server = storage_settings(feed->disk->storage)->server;
    atomic_uint *turn = &copies[atl_fnv32_text(ATL_FNV32_INIT, server) % SERVER_SLOTS];
    while (atomic_fetch_add(turn, 1) >= SERVER_COPIES_MAX) {
        atomic_fetch_sub(turn, 1);
        if (!atl_wait_sleep(200 * ATL_MS, feed->cancel))
            return atl_fail(err, ATL_E_CANCELLED, NULL, "the import was stopped");
    }
    feed->turn = turn;
    return ATL_OK;
}

static enum atl_code start_thread(struct storage_feed *feed, atl_thread_fn *fn, struct atl_error *err)
{
    feed->has_thread = feed->fd >= 0 && atl_thread_start(&feed->thread, fn, feed) == 0;
    return feed->has_thread ? ATL_OK
                            : atl_fail(err, ATL_E_LIMIT, NULL, "cannot start a thread for the import");
}

enum atl_code storage_feed_start(struct storage_feed *feed, int *source, const char **ret_name,
                                 struct atl_error *err)
{
    const struct storage_foreign *disk = feed->disk;
    int ends[2] = {-1, -1};
    feed->fd = feed->control[0] = feed->control[1] = -1;
    if (disk->file == NULL) {
        *ret_name = atl_json_format(disk->arena,
                                    "json:{'file':{'driver':'raw','offset':%" PRIu64 ",'size':%" PRIu64
                                    ",'file':{'driver':'file','filename':'/proc/self/fd/3'}}}",
                                    disk->offset, storage_size_round(disk->length));
        feed->fd = fcntl(*source, F_DUPFD_CLOEXEC, 0);
        return disk->checksum.algorithm != NULL ? start_thread(feed, verify_disk, err) : ATL_OK;
    }
    ATL_TRY(take_turn(feed, err));
    if (pipe2(feed->control, O_CLOEXEC) != 0 || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        return atl_fail(err, ATL_E_LIMIT, NULL, "cannot create a socket: %s", strerror(errno));
    *source = ends[0];
    feed->fd = ends[1];
    *ret_name =
        "json:{\"file\":{\"driver\":\"nbd\",\"export\":\"disk\",\"server\":{\"type\":\"fd\",\"str\":\"3\"}}}";
    return start_thread(feed, serve_disk, err);
}

enum atl_code storage_feed_finish(struct storage_feed *feed, enum atl_code code, struct atl_error *err)
{
    if (code == ATL_OK && feed->control[1] >= 0 && write(feed->control[1], "", 1) != 1)
        code = atl_fail(err, ATL_E_IO, NULL, "cannot end atoll-import: %s", strerror(errno));
    storage_close_fd(&feed->control[1]);
    atomic_store(&feed->stop, code == ATL_E_CANCELLED || code == ATL_E_LIMIT);
    if (feed->has_thread)
        (void)pthread_join(feed->thread, NULL);
    storage_close_fd(&feed->control[0]);
    storage_close_fd(&feed->fd);
    if (feed->turn != NULL)
        atomic_fetch_sub(feed->turn, 1);
    if (feed->error.code == ATL_OK || feed->error.code == ATL_E_CANCELLED)
        return code;
    return atl_fail_as(err, feed->error.code, NULL, feed->error.text, feed->error.coding);
}
