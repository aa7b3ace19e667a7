/* Prepares process 1 of an application: its user, its working folder and its address. */
#include <errno.h>
#include <fcntl.h>
#include <lxc/lxccontainer.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "core/ct/setup.h"
#include "core/ct/user.h"
#include "ct/helper/helper.h"
#include "ct/lxc-start/start.h"
#include "drivers/guest_log.h"
#include "drivers/lxc.h"
#include "io/fs.h"
#include "io/process.h"
#include "io/wait.h"

constexpr atl_ns ADDRESS_LIMIT = 15 * ATL_SECOND;
constexpr atl_ns GATEWAY_LIMIT = 200 * ATL_MS;
constexpr atl_ns ROUTE_PERIOD = 5 * ATL_MS;

/* --- the user --- */

/* The child in the sandbox writes this into shared memory. */
struct account {
    const Atoll__Lxc__V1__Process *process;
    char uid[16], gid[16], groups[512], home[512];
};

static enum atl_code look_inside(void *user, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct account *account = user;
    const char *name = account->process->user ?: "";
    struct compute_ct_user found;
    size_t size = 0;
    ATL_FREE_AT_EXIT char *passwd = compute_ct_file_read("/etc/passwd", COMPUTE_CT_FILE_BYTES, &size);
    ATL_FREE_AT_EXIT char *group = compute_ct_file_read("/etc/group", COMPUTE_CT_FILE_BYTES, &size);
    if (account->process->workdir != NULL)
        (void)compute_ct_make_folder(account->process->workdir, &arena); /* a mount point may have it */
    if (!compute_ct_user_resolve(name, passwd ?: "", group ?: "", &found, &arena))
        return atl_fail(err, ATL_E_INVALID, "user", "the container has no user or group '%s'", name);
    (void)atl_copy(account->uid, sizeof account->uid, found.uid);
    (void)atl_copy(account->gid, sizeof account->gid, found.gid);
    (void)atl_copy(account->groups, sizeof account->groups, found.groups);
    (void)atl_copy(account->home, sizeof account->home, found.home);
    return ATL_OK;
}

/* Nothing from the sandbox may add a line of its own to liblxc's settings. */
static void add_line(struct atl_buf *lines, const char *start, const char *value, size_t size)
{
    int length = 0;
    while ((size_t)length < size && (unsigned char)value[length] >= ' ')
        length++;
    if (length > 0)
        atl_buf_printf(lines, "%s%.*s\n", start, length, value);
}

/* The lines come first, so that raw lines override them. The health check and other programs read them too.
 */
enum atl_code compute_ct_prepare_process(const Atoll__Lxc__V1__StartSpec *spec, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf lines = {0};
    if (spec->process == NULL)
        return ATL_OK;
    struct account *account =
        mmap(NULL, sizeof *account, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (account == MAP_FAILED)
        return atl_fail(err, ATL_E_LIMIT, NULL, "cannot map memory: %s", strerror(errno));
    account->process = spec->process;
    const enum atl_code code = compute_ct_sandbox_run(atl_arena_format(&arena, "%s/rootfs", spec->folder),
                                                      spec->map, -1, look_inside, account, err);
    if (spec->process->user != NULL) {
        add_line(&lines, "lxc.init.uid = ", account->uid, sizeof account->uid);
        add_line(&lines, "lxc.init.gid = ", account->gid, sizeof account->gid);
        add_line(&lines, "lxc.init.groups = ", account->groups, sizeof account->groups);
    }
    if (spec->process->needs_home)
        add_line(&lines, "lxc.environment = HOME=", account->home, sizeof account->home);
    (void)munmap(account, sizeof *account);
    if (code != ATL_OK)
        return code;
    const char *path = atl_arena_format(&arena, "%s/config", spec->folder);
    ATL_TRY(atl_fs_read(path, COMPUTE_CT_SPEC_BYTES_MAX, NULL, &lines, err));
    return atl_fs_replace(path, lines.data, lines.length, NULL, err);
}

/* --- the address --- */

bool compute_ct_awaits_address(const Atoll__Lxc__V1__StartSpec *spec)
{
    return spec->process != NULL && spec->process->is_application && spec->n_dhcp > 0;
}

/* The names of interfaces have no character that the shell would read. */
void compute_ct_add_address_hook(const Atoll__Lxc__V1__StartSpec *spec, struct lxc_container *container)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf hook = {0};
    if (!compute_ct_awaits_address(spec))
        return;
    atl_buf_printf(&hook, "%s --addresses %s %s ", atl_process_sibling("atoll-lxc-start", &arena),
                   spec->folder, spec->log_folder ?: spec->folder);
    for (size_t i = 0; i < spec->n_dhcp; i++)
        atl_buf_printf(&hook, "%s%s", i > 0 ? "," : "", spec->dhcp[i]);
    (void)container->set_config_item(container, "lxc.hook.start-host", hook.data); /* it is valid */
}

bool compute_ct_read_waiting(const Atoll__Lxc__V1__StartSpec *spec, struct compute_ct_run *ret_run)
{
    ATL_FREE_AT_EXIT char *path = atl_format("%s/" COMPUTE_CT_WAITING, spec->folder);
    char text[256];
    return atl_fs_read_text(path, text, sizeof text, NULL, NULL) == ATL_OK &&
           compute_ct_run_from_text(text, ret_run) &&
           atl_process_started(ret_run->init) == ret_run->init_start;
}

pid_t compute_ct_find_init(const Atoll__Lxc__V1__StartSpec *spec, struct lxc_container *container)
{
    struct compute_ct_run run;
    if (!compute_ct_awaits_address(spec))
        return container->init_pid(container);
    return compute_ct_read_waiting(spec, &run) ? run.init : 0;
}

static bool await_route(pid_t init, const char *line, struct atl_wait *wait)
{
    ATL_FREE_AT_EXIT char *path = atl_format("/proc/%d/net/route", (int)init);
    char routes[8192];
    while (atl_fs_read_text(path, routes, sizeof routes,
                            &(const struct atl_fs_read_options){.truncate = true}, NULL) == ATL_OK) {
        if (strstr(routes, line) != NULL)
            return true;
        if (!atl_wait_pause(wait))
            break;
    }
    return false;
}

int compute_ct_addresses_main(const char *folder, const char *log_folder, char *interfaces)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const pid_t init = (pid_t)strtol(getenv("LXC_PID") ?: "0", NULL, 10);
    struct atl_wait wait = atl_wait_begin(ADDRESS_LIMIT, ROUTE_PERIOD);
    pid_t monitor = 0;
    if (compute_ct_run_file(atl_arena_format(&arena, "%s/" COMPUTE_CT_WAITING, folder), init, &monitor,
                            NULL) != ATL_OK)
        return 1;
    while (interfaces != NULL) {
        const char *name = strsep(&interfaces, ",");
        struct atl_wait rest = {0};
        if (!await_route(init, atl_arena_format(&arena, "\n%s\t", name), &wait)) {
            compute_log_note(log_folder, "%s has no address from DHCP yet; the application starts without it",
                             name);
            continue;
        }
        rest = atl_wait_begin(GATEWAY_LIMIT, ROUTE_PERIOD); /* the lease may have no gateway */
        (void)await_route(init, atl_arena_format(&arena, "\n%s\t00000000\t", name), &rest);
    }
    return 0;
}
