/* The module for backup jobs, and what its files share; see jobs.h. */
#include "jobs/jobs.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/backup/v1/guest.atl.h"
#include "atoll/backup/v1/vzdump.msg.h"
#include "atoll/kubernetes/v1/kubernetes.atl.h"
#include "atoll/storage/v1/storage.atl.h"
#include "atoll/task/v1/common.msg.h"
#include "core/jobs/mail.h"
#include "core/jobs/settings.h"
#include "io/fs.h"
#include "io/log.h"

#define DEFAULTS_FILE "/etc/vzdump.conf"
constexpr int DEFAULTS_MAX = 64 << 10;

enum atl_code backup_jobs_read(const struct backup_agent *agent, struct atl_arena *arena,
                               struct atl_objects *ret_file, struct atl_error *err)
{
    if (!atl_tree_cache_ready(agent->tree_cache))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the configuration is not loaded yet, try again");
    return atl_collection_load(agent->tree_cache, backup_job_collection(BACKUP_JOB_VZDUMP), arena, ret_file,
                               err);
}

enum atl_code backup_jobs_require(const struct atl_objects *file, const char *type, const char *id,
                                  struct atl_section **ret_section, struct atl_error *err)
{
    struct atl_objects jobs = *file;
    jobs.collection = backup_job_collection(type);
    return atl_objects_require(&jobs, id, ret_section, err);
}

const char *backup_jobs_type(const struct atl_request *request)
{
    return strstr(atl_request_rpc(request)->path, "/restore-test") != NULL ? BACKUP_JOB_TEST
                                                                           : BACKUP_JOB_VZDUMP;
}

struct guest_walk {
    struct backup_guests guests;
    struct atl_arena *arena;
};

static void add_guest(const char *path, const struct atl_file *file, void *user)
{
    struct guest_walk *walk = user;
    backup_guests_add(&walk->guests, path, file->bytes, file->size, walk->arena);
}

struct backup_guests backup_jobs_guests(const struct backup_agent *agent, struct atl_arena *arena)
{
    struct guest_walk walk = {.arena = arena};
    atl_tree_cache_each(agent->tree_cache, "nodes/", add_guest, &walk);
    backup_guests_sort(&walk.guests);
    return walk.guests;
}

struct backup_guests backup_jobs_select(const struct backup_agent *agent,
                                        const Atoll__Backup__V1__VzdumpOptions *options,
                                        struct atl_arena *arena)
{
    const struct backup_guests all = backup_jobs_guests(agent, arena);
    return backup_select(&all, options, atl_authorizer_acl(agent->authorizer), arena);
}

/* Adds the storages of this node that hold the persistent volumes of Kubernetes clusters. */
static void add_claim_storages(const struct backup_agent *agent, Atoll__Backup__V1__RunSpec *spec,
                               struct atl_arena *arena)
{
    const struct atl_file *file = atl_tree_cache_get(agent->tree_cache, "kubernetes.cfg");
    struct atl_section *sections = NULL;
    size_t count = 0;
    if (file == NULL || atl_sections_decode(&atl_msg_kubernetes_v1_Cluster, "type", "name", file->bytes,
                                            file->size, arena, &sections, &count, NULL) != ATL_OK)
        return;
    for (size_t i = 0; i < count; i++) {
        const Atoll__Kubernetes__V1__Cluster *cluster = (const void *)sections[i].message;
        char *storage = cluster != NULL ? cluster->volumes : NULL;
        const char *text =
            storage != NULL ? backup_jobs_storage_option(agent, storage, "nodes", arena) : NULL;
        const struct atl_list nodes = atl_list_from_text(text, arena);
        if (text != NULL && (nodes.count == 0 || atl_list_has(&nodes, agent->node)))
            pb_backup_run_spec_add_claim_storage(spec, arena, NULL, storage);
    }
}

Atoll__Backup__V1__RunSpec *backup_jobs_spec(const struct backup_agent *agent,
                                             const Atoll__Backup__V1__VzdumpSettings *settings,
                                             const char *job, struct atl_arena *arena)
{
    auto spec = pb_backup_run_spec_new(arena);
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct atl_warnings warnings = {.arena = arena, .file = DEFAULTS_FILE};
    struct atl_error error = {0};
    const struct atl_fs_read_options options = {.open_flags = O_NONBLOCK};
    enum atl_code code = atl_fs_read(DEFAULTS_FILE, DEFAULTS_MAX, &options, &text, &error);
    Atoll__Backup__V1__VzdumpSettings *defaults =
        backup_settings_parse(text.data ?: "", text.length, arena, &warnings);
    if (code != ATL_OK && code != ATL_E_ABSENT) {
        atl_warnings_add(&warnings, 0, NULL, "%s; the file is ignored and nothing is pruned", error.text);
        pb_backup_vzdump_options_set_remove(defaults->options, false);
    }
    for (size_t i = 0; i < warnings.count; i++)
        pb_backup_run_spec_add_warning(spec, arena, NULL, warnings.items[i].text);
    spec->settings = backup_settings_merge(defaults, settings, arena);
    if (backup_selects_all(spec->settings->options))
        add_claim_storages(agent, spec, arena);
    pb_backup_run_spec_copy_job(spec, arena, job);
    backup_mail_address(spec, atl_authorizer_acl(agent->authorizer), arena);
    return spec;
}

enum atl_code backup_jobs_permit(const struct backup_agent *agent, struct atl_request *request,
                                 const char *prefix, const char *name, const char *privilege,
                                 struct atl_error *err)
{
    const char *const privileges[] = {privilege, NULL};
    return atl_authorizer_require(agent->authorizer, atl_request_principal(request),
                                  atl_arena_format(atl_request_arena(request), "%s%s", prefix, name),
                                  privileges, err);
}

const char *backup_jobs_storage_option(const struct backup_agent *agent, const char *storage,
                                       const char *option, struct atl_arena *arena)
{
    const struct atl_message *table = &atl_msg_storage_v1_Entry;
    const struct atl_file *file = atl_tree_cache_get(agent->tree_cache, "storage.cfg");
    struct atl_section *sections = NULL;
    size_t count = 0;
    if (file == NULL || atl_sections_decode(table, "type", "storage", file->bytes, file->size, arena,
                                            &sections, &count, NULL) != ATL_OK)
        return NULL;
    for (size_t i = 0; i < count; i++) {
        if (strcmp(sections[i].name, storage) != 0)
            continue;
        const char *value = atl_message_text(table, sections[i].message, option, arena);
        return value ?: "";
    }
    return NULL;
}

enum atl_code backup_jobs_check_names(const struct backup_agent *agent,
                                      const Atoll__Backup__V1__VzdumpOptions *options, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *content = options->storage != NULL
                              ? backup_jobs_storage_option(agent, options->storage, "content", &arena)
                              : "";
    if (content == NULL)
        return atl_fail(err, ATL_E_INVALID, "storage",
                        ATL_CODED("no-such-storage", "storage '%s' does not exist"), options->storage);
    if (content[0] != '\0' && strstr(content, "backup") == NULL)
        return atl_fail(err, ATL_E_INVALID, "storage",
                        "storage '%s' does not accept backups; add backup to its content", options->storage);
    if (options->pool != NULL && atl_acl_pool(atl_authorizer_acl(agent->authorizer), options->pool) == NULL)
        return atl_fail(err, ATL_E_INVALID, "pool", ATL_CODED("no-such-pool", "pool '%s' does not exist"),
                        options->pool);
    return ATL_OK;
}

void backup_jobs_stop_running(const struct backup_jobs *jobs)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_upid_filter filter = {.type = "vzdump", .active = true};
    struct atl_task_info *tasks = NULL;
    size_t count = 0;
    size_t total = 0;
    atl_task_list(jobs->reader, &filter, &arena, &tasks, &count, &total);
    for (size_t i = 0; i < count; i++) {
        struct atl_error error = {0};
        if (atl_task_stop(jobs->reader, tasks[i].upid, &error) != ATL_OK)
            atl_log(ATL_WARNING, "task-failed", "cannot stop a backup: %s", error.text);
    }
}

static enum atl_code open_module(struct backup_agent *agent, void **ret_self, struct atl_error *)
{
    struct backup_jobs *jobs = atl_new0(struct backup_jobs);
    jobs->agent = agent;
    jobs->reader = atl_task_reader_new(agent->program->state_dir);
    jobs->scheduler = backup_scheduler_new(jobs);
    backup_vzdump_serve(jobs);
    backup_jobs_serve(jobs);
    *ret_self = jobs;
    return ATL_OK;
}

static void close_module(void *self)
{
    struct backup_jobs *jobs = self;
    backup_scheduler_free(jobs->scheduler);
    atl_task_reader_free(jobs->reader);
    free(jobs);
}

static void on_orphan_stopped(const struct atl_reply *reply, void *)
{
    if (reply->code != ATL_OK)
        atl_log(ATL_WARNING, "backup-not-stopped", "cannot stop the backup of a killed task: %s",
                reply->error.text);
}

/* A killed task has failed, so its backup must not go on and appear later, without its notes and its log. */
static void stop_orphan(const struct backup_jobs *jobs, const char *upid)
{
    ATL_FREE_AT_EXIT char *folder = atl_task_folder(jobs->reader, upid);
    ATL_FREE_AT_EXIT char *path = atl_format("%s/" BACKUP_FOLLOWED_NOTE, folder ?: "");
    char followed[ATL_UPID_MAX];
    struct atl_upid parts;
    if (folder == NULL || atl_fs_read_text(path, followed, sizeof followed, NULL, NULL) != ATL_OK ||
        atl_upid_from_text(followed, &parts, NULL) != ATL_OK)
        return;
    auto request = pb_task_task_ref();
    request.upid = followed;
    const struct atl_call_options options = {.node = strcmp(parts.node, jobs->agent->node) != 0 ? parts.node
                                                                                                : NULL};
    (void)atl_bus_call(jobs->agent->bus, &atl_rpc_backup_v1_GuestBackups_Stop, &request.base, &options,
                       on_orphan_stopped, NULL);
}

static void on_task_changed(void *self, const struct atl_task_info *info)
{
    const struct backup_jobs *jobs = self;
    if (info->state == ATL_TASK_STOPPED)
        backup_scheduler_wake(jobs->scheduler);
    if (info->outcome == ATL_OUTCOME_INTERRUPTED)
        stop_orphan(jobs, info->upid);
}

static const struct atl_task_type tasks[] = {{"vzdump", backup_task_vzdump},
                                             {"restoretest", backup_task_restore_test}};

const struct backup_module backup_jobs_module = {.open = open_module,
                                                 .close = close_module,
                                                 .task_changed = on_task_changed,
                                                 .tasks = tasks,
                                                 .task_count = ATL_COUNT(tasks)};
