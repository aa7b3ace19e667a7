/* The requests of a session. This thread talks to the client; others check, write and read the chunks. */
#include "store/server/exchange.h"

constexpr atl_ns WRITE_TIMEOUT = 30 * ATL_MINUTE;
constexpr atl_ns PING_PERIOD = 5 * ATL_SECOND;

constexpr int JOBS_MAX = 2 * BACKUP_THREADS_MAX;

static void move_chunk(struct atl_pool_job *pool_job)
{
    struct backup_exchange *exchange = (struct backup_exchange *)pool_job;
    exchange->call.error.code =
        backup_session_move_chunk(exchange->link->session, &exchange->call, &exchange->job, pool_job->local);
}

static void on_chunk_moved(struct atl_pool_job *pool_job)
{
    struct backup_exchange *exchange = (struct backup_exchange *)pool_job;
    if (pool_job->dropped) {
        backup_exchange_drop(exchange);
        return;
    }
    if (exchange->call.error.code == ATL_OK)
        backup_session_end_chunk(exchange->link->session, &exchange->job);
    (void)backup_exchange_answer(exchange, true);
}

static void on_jobs_finished(void *pool, unsigned int)
{
    atl_pool_collect(pool, SIZE_MAX);
}

static void free_checker(void *local)
{
    backup_checker_done(local);
}

/* Hands a chunk to the pool, and waits if that is full. */
static enum atl_code start_chunk(struct atl_pool *pool, struct backup_exchange *exchange)
{
    struct backup_call *call = &exchange->call;
    ATL_TRY(backup_session_begin_chunk(exchange->link->session, call, &exchange->job));
    atl_pool_collect(pool, JOBS_MAX - 1);
    if (call->body.length == 0) /* a download */
        backup_link_take_spare(exchange->link, &call->reply);
    exchange->pool_job = (struct atl_pool_job){.run = move_chunk, .done = on_chunk_moved};
    return atl_pool_add(pool, &exchange->pool_job, &call->error);
}

/* Answers the request, or starts the job that will. Any call but a chunk waits for all earlier chunks. */
static void dispatch_request(struct atl_pool *pool, struct backup_exchange *exchange)
{
    struct backup_link *link = exchange->link;
    struct backup_call *call = &exchange->call;
    const bool is_valid = call->error.code == ATL_OK && backup_exchange_is_wanted(exchange) &&
                          backup_link_check_memory(link, &call->error) == ATL_OK;
    if (is_valid && backup_session_is_chunk_call(link->session, call)) {
        if (start_chunk(pool, exchange) == ATL_OK)
            return;
    } else if (is_valid) {
        atl_pool_collect(pool, 0);
        link->ping_at = atl_clock_monotonic() + PING_PERIOD;
        call->error.code = backup_session_serve(link->session, call);
    }
    (void)backup_exchange_answer(exchange, true);
}

static bool send_output(struct backup_link *link)
{
    backup_link_set_timeout(link, WRITE_TIMEOUT);
    const bool is_connected = backup_link_flush(link);
    backup_link_set_timeout(link, ATL_NO_TIMEOUT); /* the server ends a silent session */
    return is_connected;
}

void backup_link_keep_alive(struct backup_link *link)
{
    if (link->session == NULL || atl_clock_monotonic() < link->ping_at)
        return;
    atl_http_server_ping(link->server);
    link->ping_at = send_output(link) ? atl_clock_monotonic() + PING_PERIOD : INT64_MAX;
}

void backup_link_serve_session(struct backup_link *link, struct backup_session *session)
{
    const struct atl_pool_options options = {.threads = backup_thread_count(),
                                             .queue_max = JOBS_MAX,
                                             .local_size = sizeof(struct backup_checker),
                                             .local_done = free_checker};
    struct atl_pool *pool = atl_pool_new(&options);
    struct atl_watch *watch = atl_loop_fd(link->loop, atl_pool_fd(pool), ATL_READ, on_jobs_finished, pool);
    link->session = session;

    /* A client that does not read its answers gets no further work done. */
    struct backup_exchange *exchange = NULL;
    while (send_output(link) && (exchange = backup_link_next(link)) != NULL)
        dispatch_request(pool, exchange);

    atl_watch_free(watch);
    (void)atl_pool_free(&pool);
    link->session = NULL;
}
