/* A request to storage-worker, which runs while the caller uses the other end of its pipe. */
#include "transfer/pump.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "core/volume_chunk.h"

static void *run_pump(void *user)
{
    struct storage_pump *pump = user;
    pump->err.code = storage_worker_call(pump->storage, &pump->call, &pump->err);
    (void)close(pump->call.pipe);
    return NULL;
}

enum atl_code storage_pump_start(struct storage_pump *pump, enum atl_worker_verb verb, bool sends,
                                 struct atl_error *err)
{
    int fds[2];
    if (pipe2(fds, O_CLOEXEC) != 0)
        return atl_fail(err, ATL_E_LIMIT, NULL, "cannot create a pipe: %s", strerror(errno));
    (void)fcntl(fds[0], F_SETPIPE_SZ, STORAGE_VOLUME_CHUNK_DATA_MAX); /* a smaller one is only slower */
    pump->call.verb = verb;
    pump->call.pipe = fds[sends];
    pump->fd = fds[!sends];
    const int error = atl_thread_start(&pump->thread, run_pump, pump);
    if (error == 0)
        return ATL_OK;
    (void)close(fds[0]);
    (void)close(fds[1]);
    return atl_fail(err, ATL_E_LIMIT, NULL, "cannot start a thread: %s", strerror(error));
}

enum atl_code storage_pump_end(struct storage_pump *pump, enum atl_code code, bool is_cause,
                               struct atl_error *err)
{
    (void)close(pump->fd);
    (void)pthread_join(pump->thread, NULL);
    if (pump->err.code == ATL_OK || (code != ATL_OK && !is_cause))
        return code;
    return atl_fail_as(err, ATL_E_IO, NULL, pump->err.text, pump->err.coding);
}
