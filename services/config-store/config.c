/* Opens, connects and closes the modules of config-store. */
#include "config.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "changes/changes.h"
#include "cluster/cluster.h"
#include "cluster/crash.h"
#include "cluster/format.h"
#include "events/events.h"
#include "identity/audit.h"
#include "identity/identity.h"
#include "import/import.h"
#include "io/process.h"
#include "metrics/metrics.h"
#include "mount/mount.h"
#include "pure/base/text.h"
#include "sites/sites.h"
#include "tree/drivers/backend_options.h"
#include "view/status_relay.h"
#include "view/view.h"
#include "workers/workers.h"

/*
 * The first commit hook, so that the authorizer knows new users and node keys before any client is notified.
 */
static void update_authorizer(const char *path, const struct config_file *file, void *user)
{
    struct config_service *config = user;
    atl_authorizer_update(config->authorizer, path, file != NULL ? (const char *)file->bytes : NULL,
                          file != NULL ? file->size : 0);
}

static void list_seat_files(struct atl_seats *seats, const char *prefix, void *store)
{
    const struct config_tree *tree = config_store_ahead(store);
    for (size_t at = config_tree_seek(tree, prefix);
         at < tree->count && atl_text_begins(tree->files[at]->path, prefix); at++)
        atl_seats_add(seats, tree->files[at]->path, tree->files[at]->bytes, tree->files[at]->size);
}

static void advance_authorizer(void *user)
{
    struct config_service *config = user;
    if (atl_authorizer_derive_seats(config->authorizer, list_seat_files, config->store))
        config_events_seats(config->events);
    atl_authorizer_set_revision(config->authorizer, config_store_revision(config->store));
}

static bool is_frozen(void *user)
{
    const struct config_service *config = user;
    return config_store_frozen(config->store);
}

static void load_authorizer(struct config_service *config)
{
    const struct config_tree *tree = config_store_tree(config->store);
    for (size_t i = 0; i < tree->count; i++)
        update_authorizer(tree->files[i]->path, tree->files[i], config);
    advance_authorizer(config);
}

static enum atl_code open_store(struct config_service *config, struct config_backend_choice backend,
                                struct config_cluster_start *start, struct atl_error *err)
{
    struct config_backend_chosen chosen;
    (void)mkdir(config->program->state_dir, 0700); /* if this fails, the backend reports it */
    ATL_TRY(config_cluster_begin(start, config->loop, &backend, err));
    ATL_TRY(config_backend_choose(&backend, config->loop, &chosen, err));
    const struct config_store_options store = {.loop = config->loop,
                                               .node = config->program->node,
                                               .driver = chosen.driver,
                                               .backend = {.state_dir = config->program->state_dir},
                                               .shared = chosen.shared,
                                               .shared_options = chosen.options};
    ATL_TRY(config_store_open(&store, &config->store, err));
    ATL_TRY(config_format_start(config, start, err));
    return config_cluster_finish(config, start, err);
}

static enum atl_code open_cluster(struct config_service *config, const char *tasks_dir,
                                  struct config_cluster_start *start, struct atl_error *err)
{
    const struct config_cluster_options options = {.start = start, .tasks_dir = tasks_dir};
    ATL_TRY(config_cluster_open(config, &options, &config->cluster, err));
    config_serve_cluster_config(config);
    config_serve_mount(config);
    return ATL_OK;
}

static void on_file_changed(struct config_service *config, const char *path, const struct config_file *file)
{
    config_events_file(config->events, path, file);
}

static void on_guest_removed(struct config_service *config, uint32_t vmid, const char *identity)
{
    config_metrics_forget_guest(config->metrics, vmid, identity);
}

static void on_committed(struct config_service *config)
{
    config_events_commit(config->events);
}

static void on_pushed(struct config_service *config, const Atoll__Store__V1__PushRequest *push)
{
    config_events_push(config->events, push);
}

static const struct config_view_observer view_observer = {.file_changed = on_file_changed,
                                                          .guest_removed = on_guest_removed,
                                                          .committed = on_committed,
                                                          .pushed = on_pushed};

static enum atl_code open_modules(struct config_service *config, const struct config_service_options *options,
                                  struct config_cluster_start *start, struct atl_error *err)
{
    ATL_TRY(open_store(config, options->backend, start, err));
    config->authorizer = atl_authorizer_new(config->bus, NULL);
    atl_authorizer_on_frozen(config->authorizer, is_frozen, config);
    config_store_on_commit(config->store, update_authorizer, advance_authorizer, config);
    config->changes = config_changes_new(config);
    char *helper ATL_FREE_AT_EXIT = options->pam_helper != NULL ? atl_strdup(options->pam_helper)
                                                                : atl_process_sibling_dup("atoll-pam-helper");
    /* Both setuid programs lie in one folder. */
    const char *slash = strrchr(helper, '/');
    config->worker_launcher =
        atl_format("%.*satoll-worker-launch", slash != NULL ? (int)(slash + 1 - helper) : 0, helper);
    ATL_TRY(config_identity_open(config, helper, &config->identity, err));
    load_authorizer(config);
    config->watchers = config_watchers_new(config);
    config->locks = config_locks_new(config);
    config->status_relay = config_status_relay_open(config);
    config->view = config_view_new(config, &view_observer);
    config->events = config_events_new(config, options->events_listen);
    config->audit = config_audit_new(config);
    config_serve_store(config);
    config_serve_identity(config);
    config_serve_access(config);
    config_serve_factors(config);
    config_serve_realms(config);
    config_serve_openid(config);
    config_serve_cluster(config);
    config_serve_options(config);
    config_serve_pools(config);
    config_serve_directory(config);
    config_serve_wake(config->bus);
    config_serve_workers(config);
    config->metrics = config_metrics_new(config, options->history_step_s);
    config->imports = config_imports_new(config);
    config->sites = config_sites_new(config, options);
    config->workers = config_workers_new(config, options);
    return open_cluster(config, options->tasks_dir, start, err);
}

struct atl_tasks *config_task_runner(const struct config_service *config)
{
    return config_cluster_task_runner(config->cluster);
}

const char *config_task_program(const struct config_service *config, const char *type)
{
    return config_imports_program(config->imports, type);
}

const struct atl_membership *config_membership(const struct config_service *config)
{
    return config_cluster_membership(config->cluster);
}

struct config_service *config_service_new(const struct atl_program *program)
{
    struct config_service *config = atl_new0(struct config_service);
    config->program = program;
    config->loop = program->loop;
    config->bus = program->bus;
    return config;
}

enum atl_code config_service_start(struct config_service *config,
                                   const struct config_service_options *options, struct atl_error *err)
{
    struct config_cluster_start start = {.node_files = {.dir = config->program->state_dir,
                                                        .supervisor = options->supervisor,
                                                        .node = config->program->node,
                                                        .life_s = options->certificate_life_s,
                                                        .crash_file = config_crash_file()}};
    enum atl_code code = open_modules(config, options, &start, err);
    config_cluster_start_done(&start);
    return code;
}

void config_service_free(struct config_service **pointer)
{
    struct config_service *config = *pointer;
    *pointer = NULL;
    if (config == NULL)
        return;
    config_cluster_close(&config->cluster);
    config_identity_free(&config->identity); /* early, because its callbacks use the other modules */
    config_workers_free(&config->workers);
    config_sites_free(&config->sites);
    config_imports_free(&config->imports);
    config_metrics_free(&config->metrics);
    config_changes_free(&config->changes);
    config_audit_free(&config->audit);
    config_watchers_free(&config->watchers);
    config_locks_free(&config->locks);
    config_events_free(&config->events);
    config_view_free(&config->view);
    config_status_relay_close(&config->status_relay);
    config_store_close(&config->store);
    atl_bus_set_guard(config->bus, &(const struct atl_guard){0}); /* its closing still answers requests */
    atl_authorizer_free(&config->authorizer);
    free(config->worker_launcher);
    free(config);
}
