/*
 * atoll-lxc-start SPEC_FILE: starts one container and exits; the container's monitor keeps running.
 *
 * liblxc forks the monitor from the process that starts the container. With this small program a monitor
 * needs 3 MB and inherits nothing from the agent. It does inherit the mount namespace with the volumes, so
 * the kernel unmounts them when the container stops or fails to start.
 *
 * With `--task` (common/task/task.h) the program is the task worker itself and reads the task's spec, which
 * saves one exec per start.
 *
 * liblxc runs it with `--addresses` before an application, and with `--stopped FOLDER` when the container has
 * stopped. `--hotplug SPEC_FILE` changes a running container. `--accepts KEY VALUE` exits with 0 if liblxc
 * takes this setting.
 *
 * Writes FOLDER/run ("init PID START\nmonitor PID START\n") and prints the same text. On failure, prints one
 * line on stderr and exits with 1.
 */
/*
 * Security of lxc-start. User: root; its DHCP clients are nobody. Outside input: the volumes of containers,
 * which the kernel mounts; answers of DHCP servers.
 */
#include <errno.h>
#include <fcntl.h>
#include <lxc/lxccontainer.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "ct/helper/helper.h"
#include "ct/lxc-start/start.h"
#include "io/fs.h"
#include "io/lock.h"
#include "pure/base/arena.h"

struct setup_args {
    const Atoll__Lxc__V1__Setup *setup;
    const struct compute_ct_zone *zone;
};

static enum atl_code setup_inside(void *user, struct atl_error *err)
{
    const struct setup_args *args = user;
    compute_ct_zone_apply(args->zone);
    return compute_ct_setup_apply(args->setup, err);
}

static enum atl_code prepare_root(const Atoll__Lxc__V1__StartSpec *spec, struct atl_error *err)
{
    for (size_t i = 0; i < spec->n_bind; i++)
        ATL_TRY(compute_ct_check_bind(spec->bind[i], err));
    ATL_TRY(compute_ct_mounts_isolate(err));
    ATL_TRY(compute_ct_mount_volumes(spec->folder, spec->mount, spec->n_mount, spec->map, err));
    ATL_TRY(compute_ct_create_targets(spec->folder, spec->mount, spec->n_mount, spec->map, err));
    if (spec->setup == NULL)
        return ATL_OK;
    ATL_FREE_AT_EXIT char *root = atl_format("%s/rootfs", spec->folder);
    COMPUTE_CT_ZONE_AT_EXIT struct compute_ct_zone zone;
    compute_ct_zone_init(&zone, spec->setup);
    struct setup_args args = {.setup = spec->setup, .zone = &zone};
    return compute_ct_sandbox_run(root, spec->map, -1, setup_inside, &args, err);
}

/* Extracts the first error from liblxc's log, without its time and source location. */
static void log_cause(const char *folder, char *text, size_t size)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/log", folder);
    size_t length = 0;
    ATL_FREE_AT_EXIT char *log = compute_ct_file_read(path, COMPUTE_CT_SPEC_BYTES_MAX, &length);
    text[0] = '\0';
    if (log == NULL)
        return;
    char *rest = log;
    for (char *line = strsep(&rest, "\n"); line != NULL; line = strsep(&rest, "\n")) {
        const char *error = strstr(line, "ERROR");
        const char *last = NULL;
        for (const char *dash = error; dash != NULL; dash = strstr(dash + 1, " - "))
            last = dash;
        if (last != NULL && last != error && text[0] == '\0') /* later errors are consequences */
            (void)atl_copy(text, size, last + 3);
    }
}

/* newuidmap and newgidmap say "uid range [1000-1001) -> [1000-1001) not allowed". */
static void explain_id_range(char *cause, size_t size)
{
    const char *range = strstr(cause, "id range [");
    unsigned int first = 0;
    unsigned int end = 0;
    if (range == NULL || range == cause ||
        sscanf(range, "id range [%*u-%*u) -> [%10u-%10u)", &first, &end) != 2)
        return;
    (void)snprintf(cause, size,
                   "lxc.idmap: root may not map these host ids; add the line 'root:%u:%u' to /etc/sub%cid",
                   first, end - first, range[-1]);
}

static enum atl_code start_with_liblxc(const Atoll__Lxc__V1__StartSpec *spec, pid_t *ret_init,
                                       struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *log = atl_format("%s/log", spec->folder);
    (void)unlink(log); /* left by the last run */
    struct lxc_container *container = lxc_container_new(spec->name, spec->lxc_path);
    if (container == NULL || !container->is_defined(container))
        return atl_fail(err, ATL_E_IO, NULL, "liblxc cannot read the settings below '%s'", spec->lxc_path);
    container->want_daemonize(container, true);
    container->want_close_all_fds(container, true);
    if (compute_ct_pass_devices(spec, container, err) != ATL_OK ||
        compute_ct_add_ports(spec, container, err) != ATL_OK ||
        compute_ct_read_init_groups(container, err) != ATL_OK) {
        (void)lxc_container_put(container); /* the program ends anyway */
        return ATL_E_STATE;
    }
    compute_ct_add_extras(spec, container);
    compute_ct_add_address_hook(spec, container);
    compute_ct_record_output(spec, container);
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    char **arguments = atl_arena_array(&arena, char *, spec->n_argument + 1);
    for (size_t i = 0; i < spec->n_argument; i++)
        arguments[i] = spec->argument[i];
    if (!container->start(container, 0, spec->n_argument > 0 ? arguments : NULL)) {
        char cause[256];
        log_cause(spec->folder, cause, sizeof cause);
        explain_id_range(cause, sizeof cause);
        (void)lxc_container_put(container); /* the program ends anyway */
        if (compute_ct_ports_failed(spec, err))
            return ATL_E_STATE;
        return atl_fail(err, ATL_E_STATE, NULL, "startup for container '%s' failed%s%s", spec->name,
                        cause[0] != '\0' ? ": " : "", cause);
    }
    *ret_init = container->init_pid(container);
    (void)lxc_container_put(container); /* the monitor has its own reference */
    return ATL_OK;
}

static enum atl_code announce_run(const Atoll__Lxc__V1__StartSpec *spec, pid_t init, pid_t *ret_monitor,
                                  struct atl_error *err)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/run", spec->folder);
    const enum atl_code code = init > 0 ? compute_ct_run_file(path, init, ret_monitor, err) : ATL_E_STATE;
    return code == ATL_E_STATE ? compute_ct_fail_ended(spec, err) : code;
}

enum atl_code compute_ct_start_container(const Atoll__Lxc__V1__StartSpec *spec, struct atl_error *err)
{
    pid_t init = 0;
    pid_t monitor = 0;
    pid_t plugger = 0;
    ATL_CLOSE_AT_EXIT int mknod_fd = -1;
    ATL_CLOSE_AT_EXIT int dhcp_fd = -1;
    ATL_CLOSE_AT_EXIT int health_fd = -1;
    for (size_t i = 0; i < spec->n_cgroup; i++)
        compute_ct_cgroup_remove(spec->cgroup[i]);
    const pid_t warmer = compute_ct_warm_cgroups();
    enum atl_code code = compute_ct_mknod_fork(spec, &mknod_fd, err);
    if (code == ATL_OK)
        code = compute_ct_dhcp_fork(spec, &dhcp_fd, err);
    if (code == ATL_OK)
        code = compute_ct_health_fork(spec, &health_fd, err);
    if (code == ATL_OK)
        code = prepare_root(spec, err);
    if (code == ATL_OK)
        code = compute_ct_prepare_process(spec, err);
    if (code == ATL_OK) /* its program loads while liblxc sets the container up */
        code = compute_ct_ports_begin(spec, &plugger, err);
    if (code == ATL_OK)
        code = start_with_liblxc(spec, &init, err);
    if (code == ATL_OK)
        code = announce_run(spec, init, &monitor, err);
    compute_ct_companion_release(mknod_fd, monitor);
    compute_ct_companion_release(dhcp_fd, monitor);
    compute_ct_companion_release(health_fd, monitor);
    compute_ct_end_child(plugger);
    compute_ct_end_child(warmer);
    return code == ATL_OK && !compute_ct_survives(spec, init) ? compute_ct_fail_ended(spec, err) : code;
}

static enum atl_code start_from_file(const char *path, struct atl_error *err)
{
    size_t size = 0;
    ATL_FREE_AT_EXIT uint8_t *bytes = compute_ct_file_read(path, COMPUTE_CT_SPEC_BYTES_MAX, &size);
    Atoll__Lxc__V1__StartSpec *spec =
        bytes != NULL ? atoll__lxc__v1__start_spec__unpack(NULL, size, bytes) : NULL;
    if (spec == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is not a valid start specification", path);
    ATL_CLOSE_AT_EXIT int folder = open(spec->folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    (void)atl_lock_try(folder, ATL_LOCK_SHARED); /* see compute_ct_await_starter() */
    enum atl_code code = compute_ct_start_container(spec, err);
    atoll__lxc__v1__start_spec__free_unpacked(spec, NULL);
    return code;
}

static enum atl_code hotplug_from_file(const char *path, struct atl_error *err)
{
    size_t size = 0;
    ATL_FREE_AT_EXIT uint8_t *bytes = compute_ct_file_read(path, COMPUTE_CT_SPEC_BYTES_MAX, &size);
    Atoll__Lxc__V1__HotplugSpec *spec =
        bytes != NULL ? atoll__lxc__v1__hotplug_spec__unpack(NULL, size, bytes) : NULL;
    if (spec == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "'%s' is not a valid hotplug specification", path);
    enum atl_code code = compute_ct_hotplug(spec, err);
    atoll__lxc__v1__hotplug_spec__free_unpacked(spec, NULL);
    return code;
}

[[noreturn]] static void accepts_main(const char *key, const char *value)
{
    struct lxc_container *container = lxc_container_new("check", "/nonexistent");
    _exit(container != NULL && container->set_config_item(container, key, value) ? 0 : 1);
}

[[noreturn]] static void hotplug_main(const char *path)
{
    struct atl_error error = {0};
    const bool has_failed = hotplug_from_file(path, &error) != ATL_OK;
    (void)fprintf(stderr, "%s\n", has_failed ? error.text : "");
    _exit(has_failed ? 1 : 0); /* the sanitizers cannot run in the container's mount namespace */
}

/* Only the agent's own worker can run a hook script, because it needs the bus to find the snippet. */
static void pass_hooked_task_to_agent(char **argv)
{
    size_t size = 0;
    ATL_FREE_AT_EXIT char *path = atl_format("%s/spec", argv[2]);
    ATL_FREE_AT_EXIT uint8_t *bytes = compute_ct_file_read(path, COMPUTE_CT_SPEC_BYTES_MAX, &size);
    Atoll__Lxc__V1__TaskSpec *spec =
        bytes != NULL ? atoll__lxc__v1__task_spec__unpack(NULL, size, bytes) : NULL;
    const char *slash = strrchr(argv[0], '/');
    if (spec != NULL && (spec->hookscript != NULL || spec->adopts || spec->awaits_update) && slash != NULL) {
        ATL_FREE_AT_EXIT char *agent =
            atl_format("%.*s/atoll-compute-agent", (int)(slash - argv[0]), argv[0]);
        (void)execv(agent, argv); /* after a failure, the task reports it */
    }
    if (spec != NULL)
        atoll__lxc__v1__task_spec__free_unpacked(spec, NULL);
}

int main(int argc, char **argv)
{
    struct atl_error error = {0};
    (void)umask(022);
    if (atl_task_is_worker(argc, argv)) {
        pass_hooked_task_to_agent(argv);
        return atl_task_main(argc, argv, compute_ct_helper_task_types, COMPUTE_CT_HELPER_TASK_TYPES);
    }
    if (argc == 3 && strcmp(argv[1], "--dhcp6") == 0)
        compute_ct_dhcp6_main(argv[2]);
    if (argc >= 5 && strcmp(argv[1], "--addresses") == 0)
        return compute_ct_addresses_main(argv[2], argv[3], argv[4]);
    if (argc >= 3 && strcmp(argv[1], "--stopped") == 0)
        return compute_ct_may_reboot(argv[2]) ? 0 : 1;
    if (argc == 4 && strcmp(argv[1], "--accepts") == 0)
        accepts_main(argv[2], argv[3]);
    if (argc == 3 && strcmp(argv[1], "--hotplug") == 0)
        hotplug_main(argv[2]);
    if (argc != 2) {
        (void)fprintf(stderr, "usage: atoll-lxc-start SPEC_FILE\n");
        return 2;
    }
    if (start_from_file(argv[1], &error) == ATL_OK)
        return 0;
    (void)fprintf(stderr, "%s\n", error.text);
    return 1;
}
