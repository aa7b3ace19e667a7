/*
 * atoll-fetch: makes the network requests of storage-agent. It reads a Fetch from its standard input, and
 * writes FetchEvents to its standard output (proto/atoll/image/v1/work.proto).
 *
 * Everything that a server sends is untrusted. So the program becomes the user nobody, without capabilities,
 * before it connects. The only file of Atoll that it can write is its descriptor 3.
 */
/* Security of fetch. User: nobody. Outside input: answers of web servers and registries. */
#include <errno.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "atoll/image/v1/work.msg.h"
#include "images/fetch/fetch.h"
#include "io/fs.h"
#include "io/loop.h"
#include "io/nobody.h"
#include "pure/codec/codec.h"

constexpr int JOB_MAX_BYTES = 1 << 20;
constexpr atl_ns PROGRESS_PERIOD = 200 * ATL_MS;

static void send_event(const Atoll__Image__V1__FetchEvent *event)
{
    const uint32_t size = (uint32_t)protobuf_c_message_get_packed_size(&event->base);
    ATL_FREE_AT_EXIT uint8_t *frame = atl_alloc0(sizeof size + size);
    memcpy(frame, &size, sizeof size);
    (void)protobuf_c_message_pack(&event->base, frame + sizeof size);
    if (!atl_write_all(STDOUT_FILENO, frame, sizeof size + size))
        _exit(1); /* the agent no longer listens */
}

void storage_fetch_log(struct storage_fetch *fetch, const char *format, ...)
{
    auto event = pb_image_fetch_event();
    va_list args;
    event.log = atl_arena_alloc(&fetch->arena, ATL_TEXT_MAX);
    va_start(args, format);
    (void)vsnprintf(event.log, ATL_TEXT_MAX, format, args);
    va_end(args);
    send_event(&event);
}

void storage_fetch_progress(struct storage_fetch *fetch, uint64_t done_bytes, uint64_t total_bytes)
{
    auto event = pb_image_fetch_event();
    const atl_ns now = atl_clock_monotonic();
    if (now - fetch->reported_at < PROGRESS_PERIOD && done_bytes != total_bytes)
        return;
    fetch->reported_at = now;
    pb_image_fetch_event_set_done_bytes(&event, done_bytes);
    pb_image_fetch_event_set_total_bytes(&event, total_bytes);
    send_event(&event);
}

static enum atl_code drop_privileges(struct atl_error *err)
{
    const pid_t parent = getppid();
    if (!atl_become_nobody() || prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0) != 0)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "the download cannot give up its privileges: %s",
                        strerror(errno));
    return getppid() == parent ? ATL_OK : atl_fail(err, ATL_E_CANCELLED, NULL, "the task has ended");
}

static enum atl_code run_job(struct storage_fetch *fetch, struct atl_error *err)
{
    static const struct {
        const char *name;
        storage_fetch_verb_fn *fn;
    } verbs[] = {{"probe", storage_fetch_probe},   {"file", storage_fetch_file},
                 {"index", storage_fetch_index},   {"tags", storage_fetch_tags},
                 {"digest", storage_fetch_digest}, {"pull", storage_fetch_pull}};
    ATL_BUF_AT_EXIT struct atl_buf input = {0};
    if (atl_fs_read_fd(STDIN_FILENO, JOB_MAX_BYTES, &input))
        fetch->job =
            (const void *)atl_unpack(&atl_msg_image_v1_Fetch, input.data, input.length, &fetch->arena);
    if (fetch->job == NULL || fetch->job->policy == NULL)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "atoll-fetch cannot read its job");

    fetch->client = storage_fetch_open_client(fetch);
    for (size_t i = 0; i < ATL_COUNT(verbs); i++)
        if (strcmp(verbs[i].name, fetch->job->verb) == 0)
            return verbs[i].fn(fetch, err);
    return atl_fail(err, ATL_E_INTERNAL, NULL, "atoll-fetch does not know the verb '%s'", fetch->job->verb);
}

int main(int argc, char **argv)
{
    struct storage_fetch fetch = {.result = pb_image_fetch_event()};
    struct atl_error err = {0};
    if (argc != 1) {
        (void)fprintf(stderr, "%s takes no arguments; only storage-agent runs it\n", argv[0]);
        return 2;
    }
    (void)signal(SIGPIPE, SIG_IGN);
    enum atl_code code = drop_privileges(&err);
    if (code == ATL_OK)
        code = run_job(&fetch, &err);
    pb_image_fetch_event_set_code(&fetch.result, code);
    if (code != ATL_OK) {
        fetch.result.field = err.field;
        fetch.result.error = err.text;
    }
    send_event(&fetch.result);
    _exit(0); /* a leak check at the exit would have to trace this process */
}
