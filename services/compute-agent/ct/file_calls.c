/* Makes the agent's calls to the file systems of guests and storages in threads; see file_calls.h. */
#include "ct/file_calls.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "io/fs.h"
#include "io/pool.h"
#include "pure/base/fnv.h"

/* The calls to one file system share a key, so that a share which hangs holds only one thread. */
constexpr int THREADS = 32;
constexpr int QUEUE_MAX = 1 << 16;
constexpr int KEY_OF_DEVICES = 1;
static const atl_ns open_within = 10 * ATL_SECOND;

void compute_ct_file_calls_open(struct compute_ct_module *module)
{
    module->file_pool = atl_pool_new(&(const struct atl_pool_options){.loop = module->compute->loop,
                                                                      .threads = THREADS,
                                                                      .queue_max = QUEUE_MAX,
                                                                      .keyed_threads = THREADS,
                                                                      .key_queue_max = QUEUE_MAX,
                                                                      .close_timeout = ATL_SECOND});
}

void compute_ct_file_calls_close(struct compute_ct_module *module)
{
    (void)atl_pool_free(&module->file_pool); /* a thread that hangs uses only the memory of its job */
}

/* --- the space of a container --- */

struct space_op {
    struct atl_pool_job pool_job; /* must be the first member */
    struct compute_ct_module *module;
    const struct compute_ct_driver *driver;
    uint32_t vmid;
    struct compute_ct_run run;
    struct compute_ct_space space;
    bool is_measured;
};

static void run_measurement(struct atl_pool_job *pool_job)
{
    struct space_op *op = (struct space_op *)pool_job;
    op->is_measured = op->driver->space(&op->run, &op->space);
}

static void on_measured(struct atl_pool_job *pool_job)
{
    ATL_FREE_AT_EXIT struct space_op *op = (struct space_op *)pool_job;
    struct compute_ct_guest *guest = compute_ct_find_guest(op->module, op->vmid);
    if (guest == NULL || guest->run.monitor != op->run.monitor)
        return;
    guest->is_measuring = false;
    if (op->is_measured)
        guest->space = op->space;
}

/* A file system on a block device answers from memory, so all of these need only one thread. */
static uint32_t choose_key(const struct compute_ct_guest *guest)
{
    const dev_t device = compute_ct_mount_device(guest->run.init, "/");
    return major(device) != 0 ? KEY_OF_DEVICES : KEY_OF_DEVICES + 1 + minor(device);
}

void compute_ct_measure_space(struct compute_ct_guest *guest)
{
    struct compute_ct_module *module = guest->module;
    if (module->driver->space == NULL || guest->is_measuring)
        return;
    if (guest->space_key == 0)
        guest->space_key = choose_key(guest);
    struct space_op *op = atl_new0(struct space_op);
    *op =
        (struct space_op){.pool_job = {.run = run_measurement, .done = on_measured, .key = guest->space_key},
                          .module = module,
                          .driver = module->driver,
                          .vmid = guest->vmid,
                          .run = guest->run};
    guest->is_measuring = atl_pool_add(module->file_pool, &op->pool_job, NULL) == ATL_OK;
    if (!guest->is_measuring)
        free(op);
}

/* --- a file --- */

struct open_op {
    struct atl_pool_job pool_job; /* must be the first member */
    struct atl_request *request;  /* NULL once fn has run */
    compute_ct_opened_fn *fn;
    void *user;
    char *path;
    int fd;
    int cause; /* an errno; 0 for something else than a regular file */
};

static void run_open(struct atl_pool_job *pool_job)
{
    struct open_op *op = (struct open_op *)pool_job;
    struct stat about;
    errno = 0;
    if (stat(op->path, &about) == 0 && S_ISREG(about.st_mode))
        op->fd = open(op->path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    op->cause = errno;
}

static void on_opened(struct atl_pool_job *pool_job)
{
    ATL_FREE_AT_EXIT struct open_op *op = (struct open_op *)pool_job;
    ATL_FREE_AT_EXIT char *path = op->path;
    ATL_CLOSE_AT_EXIT int fd = op->fd;
    if (op->request == NULL)
        return;
    atl_request_hold(op->request, 0, NULL, NULL);
    if (!pool_job->dropped) /* otherwise the agent ends, and the bus frees the request */
        op->fn(fd, op->cause != 0 ? strerror(op->cause) : "it is not a regular file", op->user);
}

static void on_open_overdue(struct atl_request *, bool, void *user)
{
    struct open_op *op = user;
    op->request = NULL;
    op->fn(-1, "its file system does not answer", op->user);
}

void compute_ct_open_file(const struct compute_ct_module *module, struct atl_request *request,
                          const char *path, compute_ct_opened_fn *fn, void *user)
{
    const char *slash = strrchr(path, '/');
    const uint32_t folder = atl_fnv32(ATL_FNV32_INIT, path, slash != NULL ? (size_t)(slash - path) : 0);
    struct open_op *op = atl_new0(struct open_op);
    *op = (struct open_op){.pool_job = {.run = run_open, .done = on_opened, .key = folder | 1U << 31},
                           .request = request,
                           .fn = fn,
                           .user = user,
                           .path = atl_strdup(path),
                           .fd = -1};
    if (atl_pool_add(module->file_pool, &op->pool_job, NULL) == ATL_OK) {
        atl_request_hold(request, open_within, on_open_overdue, op);
        return;
    }
    free(op->path);
    free(op);
    fn(-1, "too many files are being opened", user);
}
