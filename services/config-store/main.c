/* config-store: options, start and stop. */
/* Security of config-store. Outside input: requests and credentials of users. */
#include "cluster/node_files.h"
#include "cluster/task.h"
#include "config.h"
#include "metrics/metrics.h"
#include "pure/base/number.h"

static struct config_service_options options = {.backend = {.kind = "sqlite"}};
static const char *certificate_life;
static const char *history_step;

static const struct atl_program_option program_options[] = {
    {"engine", "KIND", "backend that stores the tree: sqlite or etcd", &options.backend.kind, NULL},
    {"etcd", "LIST", "etcd: comma-separated ADDRESS:PORT of its members", &options.backend.endpoints, NULL},
    {"etcd-ca", "FILE", "etcd: CA certificate (PEM); without it TLS is off", &options.backend.ca_file, NULL},
    {"etcd-cert", "FILE", "etcd: client certificate (PEM)", &options.backend.cert_file, NULL},
    {"etcd-key", "FILE", "etcd: client key (PEM)", &options.backend.key_file, NULL},
    {"etcd-quota", "BYTES", "etcd: its --quota-backend-bytes (default: 2 GiB)", &options.backend.quota, NULL},
    {"pam-helper", "PATH",
     "program that calls PAM, beside atoll-worker-launch (default: next to this program)",
     &options.pam_helper, NULL},
    {"supervisor", "DIR", "runit's service folder, with etcd and corosync (default: use systemd)",
     &options.supervisor, NULL},
    {"certificate-life", "SECONDS", "lifetime of the certificates that this node signs (default: a year)",
     &certificate_life, NULL},
    {"events-listen", "HOST:PORT", "address of the ZeroMQ publisher of events (default: *:8098)",
     &options.events_listen, NULL},
    {"history-step", "SECONDS", "for tests: another step of the history (default: 60)", &history_step, NULL},
    {"tasks-dir", "DIR", "the folder with the node's tasks/ (default: the state folder)", &options.tasks_dir,
     NULL},
};

static enum atl_code parse_certificate_life(int64_t *ret_seconds, struct atl_error *err)
{
    int64_t seconds = CONFIG_CERTIFICATE_LIFE;
    if (certificate_life != NULL && (!atl_int_from_text(certificate_life, &seconds) || seconds < 30 ||
                                     seconds > CONFIG_CERTIFICATE_LIFE * 20))
        return atl_fail(err, ATL_E_INVALID, "certificate-life",
                        "'%s' is not a number of seconds between 30 seconds and 20 years", certificate_life);
    *ret_seconds = seconds;
    return ATL_OK;
}

static enum atl_code parse_history_step(int64_t *ret_seconds, struct atl_error *err)
{
    int64_t seconds = CONFIG_HISTORY_STEP_S;
    if (history_step != NULL && (!atl_int_from_text(history_step, &seconds) || seconds < 1 || seconds > 3600))
        return atl_fail(err, ATL_E_INVALID, "history-step", "'%s' is not a number of seconds from 1 to 3600",
                        history_step);
    *ret_seconds = seconds;
    return ATL_OK;
}

static enum atl_code start(struct atl_program *program, void **ret_self, struct atl_error *err)
{
    struct config_service *config = config_service_new(program);
    *ret_self = config;
    ATL_TRY(parse_certificate_life(&options.certificate_life_s, err));
    ATL_TRY(parse_history_step(&options.history_step_s, err));
    return config_service_start(config, &options, err);
}

static void stop(void *self)
{
    struct config_service *config = self;
    config_service_free(&config);
}

int main(int argc, char **argv)
{
    return atl_program_main(&(const struct atl_program_spec){.name = "config-store",
                                                             .summary = "state and identity of the cluster",
                                                             .options = program_options,
                                                             .option_count = ATL_COUNT(program_options),
                                                             .tasks = config_cluster_tasks,
                                                             .task_count = config_cluster_task_count,
                                                             .start = start,
                                                             .stop = stop},
                            argc, argv);
}
