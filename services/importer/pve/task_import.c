/* Task "pveimport": reads the source, plans, writes the report, stores the files and moves the guests. */
#include <unistd.h>

#include "atoll/firewall/v1/files.msg.h"
#include "core/import/files.h"
#include "core/pve/remote.h"
#include "io/fs.h"
#include "io/random.h"
#include "pure/base/text.h"
#include "pure/codec/pack.h"
#include "pure/formats/format.h"
#include "pve/readers.h"
#include "pve/worker.h"

constexpr int CHECKED_BYTES = 128 << 10;
constexpr int ANSWER_BYTES_MAX = 64 << 20;

/* --- the source --- */

static const char *upload_path(struct importer_worker *worker)
{
    return atl_arena_format(&worker->arena, "%s/" CONFIG_IMPORT_UPLOAD "%s", worker->work->folder,
                            worker->work->request->source);
}

static enum atl_code read_upload(struct importer_worker *worker, struct importer_source *source,
                                 struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf bytes = {0};
    ATL_TRY(atl_fs_read(upload_path(worker), CONFIG_SOURCE_BYTES_MAX, NULL, &bytes, err));
    return importer_source_unpack(bytes.data, bytes.length, worker->work->folder, source, err);
}

/* Returns HOST:PORT for a host or for the URL of its web page. Returns NULL for other text. */
static const char *endpoint_of(const char *host, struct atl_arena *arena)
{
    if (atl_text_after(host, "https://") != NULL)
        host += strlen("https://");
    host = atl_arena_strndup(arena, host, strcspn(host, "/"));
    if (atl_format_ipv6(host, strlen(host)))
        return atl_arena_format(arena, "[%s]:8006", host);
    if (strchr(host, ':') == NULL || atl_text_ends(host, "]"))
        host = atl_arena_format(arena, "%s:8006", host);
    return atl_format_portal(host, strlen(host)) ? host : NULL;
}

/*
 * Probes the server, and names its fingerprint in the error if the certificate is the cause. The probe
 * expects an empty fingerprint, which no certificate has, so it sends no request.
 */
static enum atl_code explain_certificate(const char *endpoint, struct atl_error *err)
{
    struct atl_peer *probe = atl_peer_new(endpoint, "");
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *version = NULL;
    if (importer_read_version(probe, &arena, &version, NULL) == ATL_E_DENIED)
        (void)atl_fail(err, ATL_E_DENIED, "fingerprint",
                       "the certificate of %s is not trusted; if 'pvenode cert info' there shows it too, "
                       "give the fingerprint %s",
                       endpoint, atl_peer_seen_fingerprint(probe));
    atl_peer_free(&probe);
    return err->code;
}

static enum atl_code get_with_progress(void *user, const char *path, json_object **ret_data,
                                       struct atl_error *err)
{
    atl_task_progress(((struct importer_worker *)user)->task, 0, "reading %s", path);
    return importer_worker_get_source(user, path, ret_data, err);
}

static enum atl_code read_cluster(struct importer_worker *worker, struct importer_source *source,
                                  struct atl_error *err)
{
    static const char scheme[] = "PVEAPIToken=";
    const Atoll__Import__V1__ImportRequest *request = worker->work->request;
    const char *endpoint = endpoint_of(request->source, &worker->arena);
    struct importer_remote remote = {.get = get_with_progress, .user = worker, .source = source, .err = err};
    const char *version = NULL;
    if (endpoint == NULL)
        return atl_fail(err, ATL_E_INVALID, "source", "with a token, the source must be HOST or HOST:PORT");

    worker->source.peer = atl_peer_new(endpoint, request->fingerprint);
    atl_peer_limit_answer(worker->source.peer, ANSWER_BYTES_MAX);
    atl_peer_authorize(worker->source.peer,
                       atl_arena_format(&worker->arena, "%s%s",
                                        atl_text_after(request->token, scheme) == NULL ? scheme : "",
                                        request->token));

    const enum atl_code code = importer_read_version(worker->source.peer, &worker->arena, &version, err);
    if (code != ATL_OK)
        return code == ATL_E_UNAVAILABLE && request->fingerprint == NULL ? explain_certificate(endpoint, err)
                                                                         : code;

    atl_task_log(worker->task, "%s has version %s", endpoint, version);
    importer_remote_read(&remote, request);
    return remote.code;
}

/* --- this cluster --- */

static Atoll__Firewall__V1__FileToCheck *new_file(const char *path, const void *bytes, size_t size,
                                                  struct atl_arena *arena)
{
    auto file = pb_firewall_file_to_check_new(arena);
    pb_firewall_file_to_check_set_path(file, path);
    pb_firewall_file_to_check_set_content(file, bytes, size);
    return file;
}

/* Lets sdn-agent check the imported firewall files, because only it can parse rules. */
static enum atl_code check_firewall(struct importer_worker *worker, struct importer_import *import,
                                    const struct importer_source *source, struct atl_error *err)
{
    static const char *const context[] = {CONFIG_CLUSTER_FIREWALL, "sdn/zones.cfg", "sdn/vnets.cfg",
                                          "sdn/subnets.cfg"};
    const struct atl_list *paths = importer_firewall_files(import);
    auto request = pb_firewall_check_files_request();
    const struct atl_task_call call = {
        .rpc = &atl_rpc_firewall_v1_FirewallFiles_Check, .input = &request.base, .patience = 10 * ATL_SECOND};
    size_t capacity = 0;
    for (size_t i = 0; i < ATL_COUNT(context); i++) {
        const struct config_file *file = config_tree_get(&worker->tree, context[i]);
        if (file != NULL)
            pb_firewall_check_files_request_add_context(
                &request, &worker->arena, NULL,
                new_file(file->path, file->bytes, file->size, &worker->arena));
    }

    for (size_t at = 0; at < paths->count; request.n_file = 0) {
        const ProtobufCMessage *output = NULL;
        for (size_t bytes = 0; at < paths->count && bytes < CHECKED_BYTES; at++) {
            const struct importer_source_file *file = atl_map_get(&source->files, paths->items[at]);
            pb_firewall_check_files_request_add_file(
                &request, &worker->arena, &capacity,
                new_file(file->path, file->bytes, file->size, &worker->arena));
            bytes += file->size + strlen(file->path);
        }
        ATL_TRY(atl_task_call_at(worker->task, &call, &worker->arena, &output, err));
        const Atoll__Firewall__V1__CheckFilesReply *reply = (const void *)output;
        for (size_t i = 0; i < reply->n_fault; i++)
            importer_add_firewall_fault(import, reply->fault[i]->path, reply->fault[i]->line,
                                        reply->fault[i]->text);
    }
    return ATL_OK;
}

static enum atl_code write_report(struct importer_worker *worker, const struct importer_import *import,
                                  struct atl_error *err)
{
    const Atoll__Import__V1__Report *report = importer_report(import, atl_task_upid(worker->task));
    const ProtobufCBinaryData bytes = atl_pack(&report->base, &worker->arena);
    return atl_fs_replace(atl_arena_format(&worker->arena, "%s/" CONFIG_IMPORT_REPORT, worker->work->folder),
                          bytes.data, bytes.len, NULL, err);
}

/* --- the work --- */

static enum atl_code move_guests(struct importer_worker *worker, const struct importer_import *import,
                                 struct atl_error *err)
{
    size_t count = 0;
    const struct importer_move *moves = importer_moves(import, &count);
    const char *store = importer_store(import);
    enum atl_code code = store != NULL ? importer_transfer_open(worker, store, err) : ATL_OK;
    for (size_t i = 0; i < count && code == ATL_OK; i++) {
        struct atl_error error = {0};
        atl_task_progress(worker->task, (double)i / (double)count, "guest %s, %zu of %zu", moves[i].vmid,
                          i + 1, count);
        code = importer_worker_move(worker, &moves[i], &error);
        if (code != ATL_OK)
            (void)atl_fail(err, code, NULL, "cannot move guest %s: %s", moves[i].vmid, error.text);
    }

    if (!worker->is_unsettled)
        importer_transfer_close(worker);
    return code;
}

static enum atl_code carry_out(struct importer_worker *worker, struct importer_import *import,
                               struct atl_error *err)
{
    const char *error = importer_first_error(import);
    if (error != NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "nothing was imported: %s", error);

    ATL_TRY(importer_worker_store_changes(worker, err));
    atl_task_log(worker->task, "files stored: %zu", worker->changes.count);
    if (worker->source.peer != NULL)
        return move_guests(worker, import, err);

    (void)unlink(upload_path(worker)); /* config-store removes it later otherwise */
    importer_check_volumes(import, true);
    ATL_TRY(importer_worker_check_starts(worker, import, true, err));
    return write_report(worker, import, err);
}

enum atl_code importer_worker_import(struct importer_worker *worker, struct atl_error *err)
{
    const Atoll__Import__V1__ImportRequest *request = worker->work->request;
    struct importer_source source = {.arena = &worker->arena};
    struct importer_input input = {.request = request,
                                   .source = &source,
                                   .tree = &worker->tree,
                                   .changes = &worker->changes,
                                   .node = atl_task_node(worker->task),
                                   .list = importer_worker_list_fact,
                                   .user = worker};
    if (!request->dry_run)
        ATL_TRY(importer_worker_lock(worker, err));
    if (request->token != NULL)
        ATL_TRY(read_cluster(worker, &source, err));
    else
        ATL_TRY(read_upload(worker, &source, err));
    ATL_TRY(importer_worker_list_nodes(worker, &input.nodes, err));
    ATL_TRY(importer_worker_load_tree(worker, err));
    atl_list_sort(&input.nodes);
    atl_random_bytes_or_abort(input.random, sizeof input.random);
    atl_task_log(worker->task, "files read: %zu", source.files.count);

    struct importer_import *import = importer_plan(&input, &worker->arena);
    if (request->dry_run)
        importer_check_volumes(import, false);
    if (request->dry_run || request->token != NULL) /* a copy is checked when its storages are there */
        ATL_TRY(importer_worker_check_starts(worker, import, false, err));
    ATL_TRY(check_firewall(worker, import, &source, err));
    ATL_TRY(write_report(worker, import, err));
    return request->dry_run ? ATL_OK : carry_out(worker, import, err);
}
