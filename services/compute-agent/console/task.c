/* The task of a console session: it waits for its client, and ends when the client or the source leaves. */
#include <errno.h>
#include <openssl/pem.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "console/exec.h"
#include "console/worker.h"
#include "drivers/driver.h"
#include "io/fs.h"
#include "vm/qmp.h"

constexpr atl_ns STEP_TIME = 250 * ATL_MS;
constexpr atl_ns WAIT_TIME = COMPUTE_CONSOLE_TICKET_LIFE + 5 * ATL_SECOND;
constexpr atl_ns HANGUP_TIME = 2 * ATL_SECOND;

/* --- SPICE --- */

static enum atl_code run_qmp(const struct compute_driver *driver, void *self, uint32_t vmid,
                             const char *command, struct json_object *arguments, struct atl_error *err)
{
    COMPUTE_JSON_AT_EXIT struct json_object *answer = NULL;
    enum atl_code code = compute_qmp_exchange(driver, self, vmid, command, arguments, &answer, err);
    if (compute_json_member(answer, "error") != NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "no spice port; stop VM %" PRIu32 " and start it again",
                        vmid);
    return code;
}

static enum atl_code set_spice_password(const struct compute_console_worker *worker, struct atl_error *err)
{
    const Atoll__Console__V1__Work *work = worker->work;
    const struct compute_driver *driver = compute_driver_find(work->driver);
    if (driver == NULL || driver->qmp == NULL)
        return atl_fail(err, ATL_E_UNIMPLEMENTED, NULL, "the driver '%s' has no SPICE", work->driver);
    void *self = NULL;
    const struct compute_driver_options options = {.uri = work->uri,
                                                   .state_dir = atl_task_state_dir(worker->task)};
    ATL_TRY(driver->open(&options, &self, err));
    ATL_FREE_AT_EXIT char *life = atl_format("+%d", (int)(WAIT_TIME / ATL_SECOND));
    enum atl_code code =
        run_qmp(driver, self, work->vmid, "set_password",
                COMPUTE_JSON({"protocol", .text = "spice"}, {"password", .text = work->secret}), err);
    if (code == ATL_OK)
        code = run_qmp(driver, self, work->vmid, "expire_password",
                       COMPUTE_JSON({"protocol", .text = "spice"}, {"time", .text = life}), err);
    driver->close(self);
    return code;
}

/* The agent reads the certificate from the note and gives it to the client. */
static enum atl_code prepare_spice(struct compute_console_worker *worker, struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *pem = NULL;
    size_t size = 0;
    worker->tls = atl_stream_server_context();
    SSL_CTX_set_read_ahead(worker->tls, 0);
    FILE *stream = open_memstream(&pem, &size);
    atl_assert(stream != NULL);
    int written = PEM_write_X509(stream, SSL_CTX_get0_certificate(worker->tls));
    int closed = fclose(stream);
    atl_assert(written == 1 && closed == 0);
    ATL_TRY(atl_task_write_note(worker->task, "certificate", pem, err));
    return worker->work->painter == NULL ? set_spice_password(worker, err) : ATL_OK;
}

/* --- serving --- */

/* The socket gets its name last, because the agent hands out the ticket when the name appears. */
enum atl_code compute_console_listen(const char *path, mode_t mode, int *ret_fd, struct atl_error *err)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    ATL_FREE_AT_EXIT char *temporary = atl_format("%s.new", path);
    if (!atl_copy(address.sun_path, sizeof address.sun_path, temporary))
        return atl_fail(err, ATL_E_LIMIT, NULL, "the path '%s' is too long for a socket", path);
    ATL_CLOSE_AT_EXIT int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0 || bind(fd, (const struct sockaddr *)&address, sizeof address) != 0 ||
        chmod(temporary, mode) != 0 || listen(fd, COMPUTE_CONSOLE_LINKS) != 0 || rename(temporary, path) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot listen on '%s': %s", path, strerror(errno));
    *ret_fd = ATL_STEAL_FD(fd);
    return ATL_OK;
}

struct listener {
    struct compute_console_worker *worker;
    int fd;
};

/* SPICE has a connection for each channel. The other kinds have one. */
static void on_accept(void *user, unsigned int)
{
    const struct listener *listener = user;
    struct compute_console_worker *worker = listener->worker;
    ATL_CLOSE_AT_EXIT int fd = accept4(listener->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    size_t capacity = worker->tls != NULL ? COMPUTE_CONSOLE_LINKS : 1;
    for (size_t i = 0; i < capacity && fd >= 0; i++)
        if (worker->links[i] == NULL)
            worker->links[i] = compute_console_link_new(worker, ATL_STEAL_FD(fd));
}

/* Returns the number of links that remain. */
static size_t step_links(struct compute_console_worker *worker)
{
    size_t count = 0;
    for (size_t i = 0; i < COMPUTE_CONSOLE_LINKS; i++) {
        if (worker->links[i] != NULL && !compute_console_link_step(worker->links[i]))
            compute_console_link_free(&worker->links[i]);
        count += worker->links[i] != NULL;
    }
    return count;
}

static void serve(struct compute_console_worker *worker)
{
    atl_ns wait_until = atl_clock_monotonic() + WAIT_TIME;
    while (!atl_task_stopped(worker->task)) {
        atl_loop_step(worker->loop, STEP_TIME);
        if (step_links(worker) > 0)
            continue;
        if (worker->was_connected && (worker->tls == NULL || worker->work->painter != NULL))
            return;
        if (atl_clock_monotonic() >= wait_until) {
            if (!worker->was_connected)
                atl_task_log(worker->task, "no client connected before the ticket expired");
            return;
        }
    }
}

static void close_worker(struct compute_console_worker *worker)
{
    for (size_t i = 0; i < COMPUTE_CONSOLE_LINKS; i++)
        compute_console_link_free(&worker->links[i]); /* hangs up the terminal */
    atl_process_free(worker->painter);                /* so does this, if the terminal is shown as a screen */
    if (worker->painter_fd >= 0)
        (void)close(worker->painter_fd);
    if (worker->held_fd >= 0)
        (void)close(worker->held_fd);
    if (worker->process != NULL && !atl_loop_wait(worker->loop, &worker->has_program_ended, HANGUP_TIME))
        atl_process_free(worker->process);
    SSL_CTX_free(worker->tls);
}

static enum atl_code run_session(struct atl_task *task, const Atoll__Console__V1__Work *work,
                                 struct atl_error *err)
{
    struct compute_console_worker worker = {.task = task,
                                            .loop = atl_task_loop(task),
                                            .work = work,
                                            .held_fd = -1,
                                            .painter_fd = -1,
                                            .exec_fd = -1};
    struct listener listener = {.worker = &worker, .fd = -1};
    enum atl_code code =
        work->kind == ATOLL__CONSOLE__V1__WORK__KIND__SPICE ? prepare_spice(&worker, err) : ATL_OK;
    if (code == ATL_OK)
        code = compute_console_listen(work->socket, 0660, &listener.fd, err);
    if (code == ATL_OK) {
        struct atl_watch *watch = atl_loop_fd(worker.loop, listener.fd, ATL_READ, on_accept, &listener);
        serve(&worker);
        atl_watch_free(watch);
        (void)unlink(work->socket); /* the agent may have removed it */
        (void)close(listener.fd);
    }
    if (worker.exec_fd >= 0)
        code = compute_exec_serve(task, work, worker.exec_fd, err);
    close_worker(&worker);
    if (code == ATL_OK && worker.error.code != ATL_OK)
        return atl_fail_as(err, worker.error.code, NULL, worker.error.text, worker.error.coding);
    return code;
}

enum atl_code compute_console_task(struct atl_task *task, struct atl_error *err)
{
    Atoll__Console__V1__Work *work = NULL;
    ATL_TRY(ATL_TASK_SPEC(task, atoll__console__v1__work, &work, err));
    return run_session(task, work, err);
}
