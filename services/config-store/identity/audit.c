/* Writes and searches the files of the audit log. */
#include "identity/audit.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "atoll/access/v1/audit.msg.h"
#include "bus/handlers.h"
#include "core/identity/audit_search.h"
#include "io/fs.h"
#include "io/log.h"
#include "io/pool.h"
#include "pure/codec/codec.h"
#include "view/view.h"

constexpr atl_ns NODE_DEADLINE = 20 * ATL_SECOND;

constexpr int FILE_BYTES = 4 << 20;
constexpr int SEARCHES_MAX = 16;
constexpr int CHANGE_FILES = 8;
constexpr int STRANGER_FILES = 2;

struct config_audit {
    struct config_service *config;
    char *folder;
    struct atl_pool *pool;
    bool has_failed; /* the last write; only the first failure is logged */
};

/* --- writing --- */

/* File 0 is the newest. */
static char *path_of(const struct config_audit *audit, bool of_strangers, int age, struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s/%s.%d", audit->folder, of_strangers ? "strangers" : "users", age);
}

/* A line begins with its line break, so that a torn write damages no other entry. */
static enum atl_code append_line(const struct config_audit *audit, bool of_strangers,
                                 const struct atl_buf *line, struct atl_error *err)
{
    struct atl_arena arena ATL_ARENA_AT_EXIT = {0};
    const char *path = path_of(audit, of_strangers, 0, &arena);
    struct stat status = {0};
    if (stat(path, &status) != 0)
        (void)mkdir(audit->folder, 0700); /* if this fails, the write reports it */
    for (int age = of_strangers ? STRANGER_FILES - 1 : CHANGE_FILES - 1;
         age > 0 && status.st_size >= FILE_BYTES; age--)
        (void)rename(path_of(audit, of_strangers, age - 1, &arena), /* a young log lacks the old files */
                     path_of(audit, of_strangers, age, &arena));
    return atl_fs_write(path, line->data, line->length,
                        &(const struct atl_fs_write_options){.open_flags = O_CREAT | O_APPEND}, err);
}

static enum atl_code handle_add(struct config_audit *audit, struct atl_request *request,
                                const Atoll__Access__V1__AuditEntry *in, struct atl_error *err)
{
    Atoll__Access__V1__AuditEntry entry = *in;
    struct atl_buf line ATL_BUF_AT_EXIT = {0};
    pb_access_audit_entry_set_time(&entry, atl_clock_wall_seconds());
    pb_access_audit_entry_set_node(&entry, audit->config->program->node);
    pb_access_audit_entry_set_via(&entry, atl_request_principal(request)->service);
    atl_buf_char(&line, '\n');
    atl_json_encode(&atl_msg_access_v1_AuditEntry, &entry.base, &line, NULL);
    bool of_strangers = entry.user == NULL || entry.result == NULL || strcmp(entry.user, "-") == 0 ||
                        strcmp(entry.result, "refused") == 0;
    bool has_failed = append_line(audit, of_strangers, &line, err) != ATL_OK;
    if (has_failed && !audit->has_failed)
        atl_log(ATL_ERROR, "audit-not-written", "%s", err->text);
    audit->has_failed = has_failed;
    if (has_failed)
        return err->code;
    config_reply_nothing(request);
    return ATL_OK;
}

/* --- searching this node --- */

static void reply_entries(struct atl_request *request, const struct config_audit_search *search)
{
    auto reply = pb_access_audit_entries();
    reply.entry = search->entries;
    reply.n_entry = search->count;
    (void)atl_request_reply(request, &reply.base);
}

struct search_op {
    struct atl_pool_job job; /* must be the first member */
    const struct config_audit *audit;
    struct atl_request *request;
    struct atl_arena arena; /* belongs to the thread while it runs */
    struct config_audit_search search;
    struct atl_error error;
};

static void search_files(struct search_op *op, bool of_strangers, int count)
{
    for (int age = 0; age < count && op->error.code == ATL_OK; age++) {
        struct atl_buf text ATL_BUF_AT_EXIT = {0};
        struct atl_error error;
        enum atl_code code = atl_fs_read(path_of(op->audit, of_strangers, age, &op->arena),
                                         (size_t)2 * FILE_BYTES, NULL, &text, &error);
        if (code == ATL_OK)
            config_audit_search_text(&op->search, text.data, text.length);
        else if (code != ATL_E_ABSENT)
            op->error = error;
    }
}

static void run_search(struct atl_pool_job *job)
{
    search_files((struct search_op *)job, false, CHANGE_FILES);
    search_files((struct search_op *)job, true, STRANGER_FILES);
}

static void on_searched(struct atl_pool_job *job)
{
    struct search_op *op ATL_FREE_AT_EXIT = (struct search_op *)job;
    if (job->dropped)
        config_refuse(op->request, ATL_E_UNAVAILABLE, NULL, "config-store is stopping");
    else if (op->error.code != ATL_OK)
        atl_request_fail(op->request, &op->error, NULL);
    else
        reply_entries(op->request, &op->search);
    atl_arena_done(&op->arena);
}

static void handle_search(struct config_audit *audit, struct atl_request *request,
                          const Atoll__Access__V1__AuditQuery *in)
{
    struct search_op *op = atl_new0(struct search_op);
    *op = (struct search_op){.job = {.run = run_search, .done = on_searched},
                             .audit = audit,
                             .request = request,
                             .search = {.query = in, .arena = &op->arena}};
    if (atl_pool_add(audit->pool, &op->job, &op->error) != ATL_OK)
        on_searched(&op->job);
}

/* --- searching all nodes --- */

struct query_op { /* lives as long as the request */
    struct atl_request *request;
    struct config_audit_search search;
    size_t waiting;
};

struct node_query {
    struct query_op *op;
    const char *node;
};

static void on_node_answered(const struct atl_reply *reply, void *user)
{
    const struct node_query *query = user;
    struct query_op *op = query->op;
    const Atoll__Access__V1__AuditEntries *found =
        reply->code == ATL_OK ? (const void *)atl_unpack(&atl_msg_access_v1_AuditEntries, reply->packed,
                                                         reply->packed_size, op->search.arena)
                              : NULL;
    if (found != NULL)
        config_audit_search_add(&op->search, found->entry, found->n_entry);
    else
        atl_request_warn(op->request, "the entries of node %s are missing: %s", query->node,
                         reply->error.text);
    if (--op->waiting == 0)
        reply_entries(op->request, &op->search);
}

static void ask_node(const struct config_service *config, struct query_op *op, const char *node)
{
    const struct node_query query = {.op = op, .node = atl_arena_strdup(op->search.arena, node)};
    const struct atl_call_options options = {
        .deadline = NODE_DEADLINE, .node = strcmp(node, config->program->node) != 0 ? query.node : NULL};
    op->waiting++;
    (void)atl_bus_call(config->bus, &atl_rpc_access_v1_Audit_SearchAuditLog, &op->search.query->base,
                       &options, on_node_answered, atl_arena_copy(op->search.arena, &query, sizeof query));
}

static void handle_get(struct config_audit *audit, struct atl_request *request,
                       const Atoll__Access__V1__AuditQuery *in)
{
    const struct config_service *config = audit->config;
    struct atl_arena *arena = atl_request_arena(request);
    struct query_op *op = atl_arena_new(arena, struct query_op);
    *op = (struct query_op){.request = request, .search = {.query = in, .arena = arena}};
    size_t count = 0;
    struct config_node_row *const *nodes = config_status_nodes(config_view_status(config->view), &count);
    ask_node(config, op, config->program->node);
    for (size_t i = 0; i < count; i++)
        if (strcmp(nodes[i]->name, config->program->node) != 0)
            ask_node(config, op, nodes[i]->name);
}

ATL_HANDLERS(access_v1_Audit, struct config_audit, .GetAuditLog = handle_get, .AddAuditEntry_try = handle_add,
             .SearchAuditLog = handle_search);

struct config_audit *config_audit_new(struct config_service *config)
{
    struct config_audit *audit = atl_new0(struct config_audit);
    audit->config = config;
    audit->folder = atl_format("%s/audit", config->program->state_dir);
    audit->pool = atl_pool_new(
        &(const struct atl_pool_options){.loop = config->loop, .threads = 1, .queue_max = SEARCHES_MAX});
    ATL_SERVE(config->bus, access_v1_Audit, audit);
    return audit;
}

void config_audit_free(struct config_audit **pointer)
{
    struct config_audit *audit = ATL_STEAL(*pointer);
    if (audit == NULL)
        return;
    (void)atl_pool_free(&audit->pool); /* without a timeout, it waits for the thread */
    free(audit->folder);
    free(audit);
}
