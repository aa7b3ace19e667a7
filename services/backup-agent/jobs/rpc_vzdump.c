/* The service Vzdump: checks a request for a backup, selects the guests and starts the task. */
#include <string.h>

#include "atoll/backup/v1/vzdump.msg.h"
#include "atoll/storage/v1/storage.atl.h"
#include "bus/handlers.h"
#include "core/jobs/settings.h"
#include "core/jobs/turns.h"
#include "jobs/jobs.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"

struct vzdump_op {
    struct atl_task_reader *reader;
    struct backup_agent *agent;
    struct atl_request *request;
    struct atl_arena *arena;
    const Atoll__Backup__V1__VzdumpRequest *input;
    const Atoll__Backup__V1__VzdumpSettings *given;
    Atoll__Backup__V1__RunSpec *spec;
};

/* The gateway routes by node, but the local command line always calls this agent. */
static enum atl_code check_node(const struct backup_agent *agent, const char *node, struct atl_error *err)
{
    if (strcmp(node, agent->node) != 0 && strcmp(node, "localhost") != 0)
        return atl_fail(err, ATL_E_UNAVAILABLE, "node", "this is node '%s', not '%s'", agent->node, node);
    if (!atl_tree_cache_ready(agent->tree_cache))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the configuration is not loaded yet, try again");
    return ATL_OK;
}

static bool extends_stopwait(const struct vzdump_op *op)
{
    if (!op->given->options->has_stopwait)
        return false;
    const Atoll__Backup__V1__RunSpec *defaults = backup_jobs_spec(op->agent, NULL, NULL, op->arena);
    return op->given->options->stopwait >
           backup_settings_complete(defaults->settings, op->arena)->options->stopwait;
}

/* These options run programs, write outside the storages, or affect the backups of other users. */
static bool needs_sys_modify(const struct vzdump_op *op)
{
    static const char *const names[] = {"dumpdir", "tmpdir", "script",     "job-id",
                                        "bwlimit", "ionice", "performance"};
    for (size_t i = 0; i < ATL_COUNT(names); i++)
        if (atl_message_given(&atl_msg_backup_v1_VzdumpRequest, &op->input->base, names[i]))
            return true;
    return op->spec->settings->options->stop || op->spec->settings->options->dumpdir != NULL;
}

static enum atl_code permit_storage(const struct vzdump_op *op, const char *storage, const char *privilege,
                                    struct atl_error *err)
{
    return storage != NULL ? backup_jobs_permit(op->agent, op->request, "/storage/", storage, privilege, err)
                           : ATL_OK;
}

static enum atl_code check_permissions(const struct vzdump_op *op, struct atl_error *err)
{
    const char *storage = op->spec->settings->options->storage;
    enum atl_code code = permit_storage(op, storage, "Datastore.AllocateSpace", err);
    if (code == ATL_OK && needs_sys_modify(op))
        code = backup_jobs_permit(op->agent, op->request, "/", "", "Sys.Modify", err);
    if (code == ATL_OK && op->given->prune_backups != NULL)
        code = permit_storage(op, storage, "Datastore.Allocate", err);
    if (code == ATL_OK && op->given->fleecing != NULL)
        code = permit_storage(op, op->given->fleecing->storage, "Datastore.AllocateSpace", err);
    if (backup_jobs_permit(op->agent, op->request, "/", "", "Sys.Audit", NULL) != ATL_OK)
        op->spec->n_claim_storage = 0; /* the log would name the volumes of others */
    pb_backup_run_spec_set_limited(op->spec,
                                   permit_storage(op, storage, "Datastore.Allocate", NULL) != ATL_OK);
    return code;
}

static enum atl_code check_task_count(const struct vzdump_op *op, struct atl_error *err)
{
    struct atl_upid_filter filter = {.type = "vzdump", .active = true, .limit = 1};
    struct atl_task_info *tasks = NULL;
    size_t count = 0, node_count = 0, own_count = 0;
    atl_task_list(op->reader, &filter, op->arena, &tasks, &count, &node_count);
    filter.only_user = atl_request_principal(op->request)->user;
    atl_task_list(op->reader, &filter, op->arena, &tasks, &count, &own_count);
    if (backup_turn_admits(own_count, node_count) ||
        atl_task_known(op->agent->tasks, atl_request_id(op->request)))
        return ATL_OK;
    return atl_fail(err, ATL_E_LIMIT, NULL,
                    "you have %zu unfinished backup tasks on this node; wait for one, or give several guests "
                    "in vmid",
                    own_count);
}

/* One user must not hold up the backups of the others. */
static enum atl_code check_share(const struct vzdump_op *op, struct atl_error *err)
{
    if (backup_jobs_permit(op->agent, op->request, "/", "", "Sys.Modify", NULL) == ATL_OK)
        return ATL_OK;
    if (extends_stopwait(op))
        return atl_fail(err, ATL_E_DENIED, "stopwait",
                        "Permission check failed (/, Sys.Modify): stopwait exceeds the default of the node");
    return check_task_count(op, err);
}

/* A missing guest must not cancel the backups of others, so the task reports it. */
static enum atl_code add_guest(const struct vzdump_op *op, const struct backup_guest *guest, bool has_others,
                               struct atl_error *err)
{
    const char *named = op->spec->settings->options->vmid;
    const char *id = atl_arena_format(op->arena, "%" PRIu32, guest->vmid);
    bool is_named = named != NULL && named[0] != '\0';
    enum atl_code code = backup_jobs_permit(op->agent, op->request, "/vms/", id, "VM.Backup", err);
    if (code != ATL_OK)
        return code == ATL_E_DENIED && !is_named ? ATL_OK : code;
    if (guest->node == NULL && !has_others)
        return atl_fail(err, ATL_E_ABSENT, "vmid", ATL_CODED("guest-absent", "guest %s does not exist"), id);
    if (guest->node == NULL || strcmp(guest->node, op->agent->node) == 0 || (is_named && !op->spec->pipe))
        op->spec->vmid[op->spec->n_vmid++] = guest->vmid;
    return ATL_OK;
}

static enum atl_code select_guests(const struct vzdump_op *op, struct atl_error *err)
{
    const Atoll__Backup__V1__VzdumpOptions *options = op->spec->settings->options;
    if (!backup_selection_given(options) && !options->stop)
        return atl_fail(err, ATL_E_INVALID, "vmid",
                        ATL_CODED("job-needs-guests", "select guests with vmid, all or pool"));
    const struct backup_guests guests = backup_jobs_select(op->agent, options, op->arena);
    op->spec->vmid = atl_arena_array(op->arena, uint32_t, guests.count + 1);
    bool has_existing = false;
    for (size_t i = 0; i < guests.count; i++)
        has_existing |= guests.items[i].node != NULL;
    for (size_t i = 0; i < guests.count; i++)
        ATL_TRY(add_guest(op, &guests.items[i], has_existing, err));
    return ATL_OK;
}

/* The command creates a folder with a named pipe, and passes it as dumpdir. */
static enum atl_code check_stdout(const struct vzdump_op *op, struct atl_error *err)
{
    if (!op->spec->pipe)
        return ATL_OK;
    if (strcmp(atl_request_principal(op->request)->service, "cli") != 0 ||
        op->given->options->dumpdir == NULL)
        return atl_fail(err, ATL_E_INVALID, "stdout",
                        "stdout works only with the command vzdump on the node");
    if (op->spec->n_vmid != 1)
        return atl_fail(err, ATL_E_INVALID, "stdout", "stdout needs exactly one guest of this node");
    return ATL_OK;
}

static enum atl_code prepare(const struct vzdump_op *op, struct atl_error *err)
{
    const Atoll__Backup__V1__VzdumpOptions *options = op->spec->settings->options;
    ATL_TRY(check_node(op->agent, op->input->node, err));
    ATL_TRY(backup_settings_check(op->given, err));
    ATL_TRY(check_permissions(op, err));
    ATL_TRY(check_share(op, err));
    ATL_TRY(select_guests(op, err));
    if (backup_selection_given(options))
        ATL_TRY(backup_jobs_check_names(op->agent, options, err));
    return check_stdout(op, err);
}

static enum atl_code handle_create(struct backup_jobs *jobs, struct atl_request *request,
                                   const Atoll__Backup__V1__VzdumpRequest *in, struct atl_error *err)
{
    struct vzdump_op op = {.reader = jobs->reader,
                           .agent = jobs->agent,
                           .request = request,
                           .arena = atl_request_arena(request),
                           .input = in};
    op.given = backup_settings_copy(op.input->settings, op.arena);
    op.spec = backup_jobs_spec(op.agent, op.given, op.input->job_id, op.arena);
    pb_backup_run_spec_set_pipe(op.spec, op.input->to_stdout);
    ATL_TRY(prepare(&op, err));
    if (op.spec->settings->options->stop && !atl_task_known(op.agent->tasks, atl_request_id(request)))
        backup_jobs_stop_running(jobs);
    const char *id = op.spec->n_vmid == 1 ? atl_arena_format(op.arena, "%" PRIu32, op.spec->vmid[0]) : "";
    backup_task_reply(op.agent, request, "vzdump", id, &op.spec->base);
    return ATL_OK;
}

static void add_storage_retention(const struct backup_agent *agent,
                                  Atoll__Backup__V1__VzdumpSettings *settings, struct atl_arena *arena)
{
    const char *text = backup_jobs_storage_option(agent, settings->options->storage, "prune-backups", arena);
    ProtobufCMessage *retention = NULL;
    if (atl_property_decode(&atl_msg_storage_v1_PruneBackups,
                            text != NULL && text[0] != '\0' ? text : "keep-all=1", "prune-backups", arena,
                            &retention, NULL) == ATL_OK)
        settings->prune_backups = (void *)retention;
}

/* Returns the folder of a storage's archives, or NULL if it has none. */
static char *folder_of_storage(const struct backup_agent *agent, const char *storage, struct atl_arena *arena)
{
    const char *path = backup_jobs_storage_option(agent, storage, "path", arena) ?: "";
    char *rest =
        atl_arena_strdup(arena, backup_jobs_storage_option(agent, storage, "content-dirs", arena) ?: "");
    const char *folder = "dump";
    for (const char *item; (item = atl_text_item(&rest, ",;")) != NULL;)
        folder = atl_text_after(item, "backup=") ?: folder;
    return path[0] != '\0' ? atl_arena_format(arena, "%s/%s", path, folder) : NULL;
}

/* Returns a property string as an object in which each part with a default has a value. */
static void *complete_object(const char *name, const void *property, const struct atl_message *object,
                             struct atl_arena *arena)
{
    const struct atl_message *parts = atl_message_field(&atl_msg_backup_v1_VzdumpSettings, name)->sub;
    struct atl_param *defaults = atl_arena_array(arena, struct atl_param, object->count);
    ProtobufCMessage *result = NULL;
    for (uint32_t i = 0; i < object->count; i++)
        defaults[i] = (struct atl_param){object->fields[i].name, object->fields[i].fallback};
    const enum atl_code code = atl_params_decode(object, defaults, object->count, arena, &result, NULL);
    atl_assert(code == ATL_OK);
    if (property != NULL)
        atl_message_merge(object, result, backup_message_convert(parts, property, object, arena), arena);
    return result;
}

static enum atl_code handle_defaults(struct backup_jobs *jobs, struct atl_request *request,
                                     const Atoll__Backup__V1__VzdumpDefaultsRequest *in,
                                     struct atl_error *err)
{
    static const char *const may_read[] = {"Datastore.Audit", "Datastore.AllocateSpace", NULL};
    const struct backup_agent *agent = jobs->agent;
    struct atl_arena *arena = atl_request_arena(request);
    Atoll__Backup__V1__VzdumpSettings *given = backup_settings_copy(NULL, arena);
    given->options->storage = in->storage;
    const Atoll__Backup__V1__RunSpec *spec = backup_jobs_spec(agent, given, NULL, arena);
    Atoll__Backup__V1__VzdumpSettings *settings = backup_settings_complete(spec->settings, arena);
    Atoll__Backup__V1__VzdumpOptions *options = settings->options;
    ATL_TRY(check_node(agent, in->node, err));
    if (options->storage != NULL)
        ATL_TRY(atl_authorizer_require(agent->authorizer, atl_request_principal(request),
                                       atl_arena_format(arena, "/storage/%s", options->storage), may_read,
                                       err));
    ATL_TRY(backup_jobs_check_names(agent, given->options, err));
    if (settings->prune_backups == NULL && options->storage != NULL)
        add_storage_retention(agent, settings, arena);
    if (options->storage != NULL)
        options->dumpdir = folder_of_storage(agent, options->storage, arena);
    if (backup_jobs_permit(agent, request, "/nodes/", agent->node, "Sys.Audit", NULL) != ATL_OK) {
        options->dumpdir = options->tmpdir = options->script = options->mailto = NULL;
    } else {
        for (size_t i = 0; i < spec->n_warning; i++)
            atl_request_warn(request, "%s", spec->warning[i]);
    }
    auto reply = pb_backup_vzdump_defaults();
    reply.options = options;
    reply.fleecing =
        complete_object("fleecing", settings->fleecing, &atl_msg_backup_v1_FleecingObject, arena);
    reply.performance =
        complete_object("performance", settings->performance, &atl_msg_backup_v1_PerformanceObject, arena);
    reply.prune_backups = settings->prune_backups;
    return atl_request_reply(request, &reply.base);
}

ATL_HANDLERS(backup_v1_Vzdump, struct backup_jobs, .CreateBackup_try = handle_create,
             .GetDefaults_try = handle_defaults);

void backup_vzdump_serve(struct backup_jobs *jobs)
{
    ATL_SERVE(jobs->agent->bus, backup_v1_Vzdump, jobs);
}
