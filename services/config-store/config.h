/* The modules of config-store, and the helpers that all handlers share. */
#ifndef CONFIG_H
#define CONFIG_H

#include "atoll/bus/v1/bus.pb-c.h"
#include "atoll/store/v1/store.atl.h"
#include "service/service.h"
#include "tree/authorizer.h"
#include "tree/drivers/backend_options.h"
#include "tree/store.h"

#define CONFIG_SHADOW "priv/shadow.cfg"
#define CONFIG_TOKENS "priv/token.cfg"
#define CONFIG_USERS  "user.cfg"

struct atl_membership;
struct config_watchers;
struct config_locks;
struct config_identity;
struct config_audit;
struct config_changes;
struct config_view;
struct config_events;
struct config_status_relay;
struct config_cluster;
struct config_metrics;
struct config_imports;
struct config_sites;
struct config_workers;

struct config_service {
    const struct atl_program *program;
    struct atl_loop *loop;
    struct atl_bus *bus;
    struct config_store *store;
    struct atl_authorizer *authorizer;
    struct config_watchers *watchers;
    struct config_locks *locks;
    struct config_identity *identity;
    struct config_audit *audit;
    struct config_changes *changes;
    struct config_metrics *metrics;
    struct config_view *view;
    struct config_events *events;
    struct config_status_relay *status_relay;
    struct config_cluster *cluster;
    struct config_imports *imports;
    struct config_sites *sites;
    struct config_workers *workers;
    char *worker_launcher; /* its path */
};

struct config_service_options {
    struct config_backend_choice backend; /* cluster.conf overrides it */
    const char *pam_helper;               /* NULL: next to this program */
    const char *supervisor;               /* runit's service folder; NULL: systemd */
    const char *tasks_dir;                /* folder with tasks/; NULL: the state folder */
    const char *events_listen;            /* ADDRESS:PORT of the publisher; NULL: the default */
    int64_t certificate_life_s;
    int64_t history_step_s;
};

struct config_service *config_service_new(const struct atl_program *program);
/* Opens the store and serves all methods. The texts in options are borrowed until the service is freed. */
enum atl_code config_service_start(struct config_service *config,
                                   const struct config_service_options *options, struct atl_error *err);
/* Also accepts a service whose start failed. */
void config_service_free(struct config_service **config);

/* Answers with a formatted error. */
ATL_PRINTF(4, 5)
void config_refuse(struct atl_request *request, enum atl_code code, const char *field, const char *format,
                   ...);
/* Answers with `Nothing`. */
void config_reply_nothing(struct atl_request *request);

/* Gets the caller's permissions from the committed tree. Returns false if it has refused the request. */
bool config_get_subject(struct config_service *config, struct atl_request *request,
                        struct atl_subject *subject);
Atoll__Bus__V1__Revision *config_new_revision(struct atl_arena *arena, uint64_t epoch, uint64_t number);

/* Returns a file as text, including queued changes; "" if it is missing. Borrowed until the next change. */
const char *config_text_ahead(const struct config_service *config, const char *path, size_t *ret_size);
bool config_file_has_content(const struct config_service *config, const char *path);
/* Returns "ATOLL_PROXY=URL", which tells a helper the cluster's proxy, or NULL if there is none. */
const char *config_proxy_variable(const struct config_service *config, struct atl_arena *arena);

/* A folder reaches the folders after it only through these functions; tools/check-tree has the order. */
struct atl_tasks *config_task_runner(const struct config_service *config);
/* NULL-terminated. One of these tasks runs at a time. */
extern const char *const config_import_task_types[];
/* Returns the separate program for a type of task, or NULL. */
const char *config_task_program(const struct config_service *config, const char *type);
/* Returns NULL outside a cluster. */
const struct atl_membership *config_membership(const struct config_service *config);

/* Each of these registers the handlers of one bus service. */
void config_serve_store(struct config_service *config);
void config_serve_identity(struct config_service *config);
void config_serve_access(struct config_service *config);
void config_serve_factors(struct config_service *config);
void config_serve_realms(struct config_service *config);
void config_serve_openid(struct config_service *config);
void config_serve_cluster(struct config_service *config);
void config_serve_options(struct config_service *config);
void config_serve_pools(struct config_service *config);
void config_serve_wake(struct atl_bus *bus);
void config_serve_directory(struct config_service *config);

/* Handlers of the Store service outside methods/rpc_store.c, which has its table. */
enum atl_code config_handle_watch(struct config_service *config, struct atl_request *request,
                                  const Atoll__Store__V1__WatchRequest *watch, struct atl_error *err);
enum atl_code config_handle_lock(struct config_service *config, struct atl_request *request,
                                 const Atoll__Store__V1__LockRequest *lock, struct atl_error *err);
void config_handle_renew_lock(struct config_service *config, struct atl_request *request,
                              const Atoll__Store__V1__LockRequest *lock);
void config_handle_unlock(struct config_service *config, struct atl_request *request,
                          const Atoll__Store__V1__UnlockRequest *lock);

struct config_watchers *config_watchers_new(struct config_service *config);
void config_watchers_free(struct config_watchers **watchers);
struct config_locks *config_locks_new(struct config_service *config);
void config_locks_free(struct config_locks **locks);

#endif
