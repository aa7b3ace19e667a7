/* Creates and destroys monitors, managers and metadata servers. */
#include <string.h>

#include "core/network.h"
#include "tasks/task.h"

static const char *section_of(const struct ceph_op *op, const char *kind, const char *name)
{
    return atl_arena_format(op->arena, "%s.%s", kind, name);
}

static enum atl_code set_conf(struct ceph_op *op, const char *section, const char *key, const char *value,
                              struct atl_error *err)
{
    const char *conf = ceph_conf_set(op->state->conf, section, key, value, op->arena);
    return strcmp(conf, op->state->conf) != 0 ? ceph_write_file(op, ATL_CEPH_CONF, conf, err) : ATL_OK;
}

/* --- new monitors. A section in ceph.conf claims the name, and mon_host gets the address at the end. --- */

static enum atl_code make_keyring(struct ceph_op *op, const char *node, const char *entity, const char *caps,
                                  const char **ret_keyring, struct atl_error *err)
{
    Atoll__Ceph__V1__Report *report = NULL;
    ATL_TRY(ceph_run_on_node(op, node, ceph_new_daemon_job(op, ATL_CEPH_NEW_KEY, NULL, NULL), &report, err));
    *ret_keyring = atl_arena_format(op->arena, "[%s]\n\tkey = %s\n%s", entity, report->text, caps);
    return ATL_OK;
}

static enum atl_code provide_keyrings(struct ceph_op *op, const char *node, char **ret_mon_keyring,
                                      struct atl_error *err)
{
    static const char all[] = "\tcaps mds = \"allow *\"\n\tcaps mgr = \"allow *\"\n\tcaps mon = \"allow *\"\n"
                              "\tcaps osd = \"allow *\"\n";
    const char *keyring = NULL;
    ATL_TRY(ceph_read_file(op, CEPH_MON_KEYRING, ret_mon_keyring, err));
    if (*ret_mon_keyring != NULL || op->ceph.login.monitors != NULL)
        return ATL_OK;

    if (op->ceph.login.keyring == NULL)
        ATL_TRY(make_keyring(op, node, "client.admin", all, &keyring, err));
    if (keyring != NULL)
        ATL_TRY(ceph_write_file(op, ATL_CEPH_KEYRING, keyring, err));
    ATL_TRY(make_keyring(op, node, "mon.", "\tcaps mon = \"allow *\"\n", &keyring, err));
    *ret_mon_keyring = atl_arena_format(op->arena, "%s%s", keyring, op->ceph.login.keyring);
    return ceph_write_file(op, CEPH_MON_KEYRING, *ret_mon_keyring, err);
}

static enum atl_code check_name(const struct ceph_op *op, const char *name, const char *address,
                                struct atl_error *err)
{
    const struct atl_list begun = ceph_conf_daemons(op->state->conf, "mon", op->arena);
    if (address != NULL && ceph_conf_lists(op->state->conf, address, op->arena))
        return atl_fail(err, ATL_E_EXISTS, NULL, "monitor '%s' already exists", name);
    if (op->ceph.login.monitors == NULL && begun.count > 0 && !atl_list_has(&begun, name))
        return atl_fail(err, ATL_E_STATE, NULL,
                        "the first monitor, '%s', is not finished; create it again, or destroy it",
                        begun.items[0]);
    return ATL_OK;
}

static enum atl_code claim_address(struct ceph_op *op, const char *node, const char *name,
                                   const char **address, struct atl_error *err)
{
    const char *section = section_of(op, "mon", name);
    const char *claimed = ceph_conf_get(op->state->conf, section, "public_addr", op->arena);
    const char *network = ceph_conf_get(op->state->conf, "global", "public_network", op->arena);
    Atoll__Ceph__V1__Report *report = NULL;
    ATL_TRY(check_name(op, name, claimed, err));
    ATL_TRY(ceph_run_on_node(op, node, ceph_new_daemon_job(op, ATL_CEPH_INSPECT, NULL, NULL), &report, err));
    if (report->host == NULL || report->host->version == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "ceph binary not installed on %s; run 'atoll ceph install'",
                        node);

    ATL_TRY(ceph_choose_address(report->host, network, claimed ?: *address, op->arena, address, err));
    if (ceph_conf_lists(op->state->conf, *address, op->arena))
        return atl_fail(err, ATL_E_EXISTS, NULL, "another monitor has the address %s", *address);

    const bool is_ipv6 = strchr(*address, ':') != NULL;
    const char *conf = ceph_conf_set(op->state->conf, section, "public_addr", *address, op->arena);
    if (op->ceph.login.monitors == NULL) {
        conf = ceph_conf_set(conf, "global", "ms_bind_ipv4", is_ipv6 ? "false" : "true", op->arena);
        conf = ceph_conf_set(conf, "global", "ms_bind_ipv6", is_ipv6 ? "true" : "false", op->arena);
    }
    return ceph_write_file(op, ATL_CEPH_CONF, conf, err);
}

static enum atl_code start_monitor(struct ceph_op *op, const char *node, const char *name,
                                   const char *address, struct atl_error *err)
{
    const bool is_first = op->ceph.login.monitors == NULL;
    const char *host = strchr(address, ':') != NULL ? atl_arena_format(op->arena, "[%s]", address) : address;
    char *keyring = NULL;
    ATL_TRY(provide_keyrings(op, node, &keyring, err));

    Atoll__Ceph__V1__Job *job = ceph_new_daemon_job(op, ATL_CEPH_CREATE, "mon", name);
    job->login->mon_keyring = keyring;
    if (is_first)
        op->ceph.login.monitors = job->address =
            atl_arena_format(op->arena, "[v2:%s:3300,v1:%s:6789]", host, host);
    atl_task_log(op->task, "creating monitor '%s' on %s, with the address %s", name, node, address);
    ATL_TRY(ceph_run_on_node(op, node, job, NULL, err));
    ATL_TRY(ceph_await_daemon(op, "mon", name, 0, CEPH_START_TIMEOUT, err));
    if (!is_first)
        return ATL_OK;

    return CEPH_RUN_COMMAND(op, err, "config set", {"who", .text = "mon"},
                            {"name", .text = "auth_allow_insecure_global_id_reclaim"},
                            {"value", .text = "false"});
}

enum atl_code ceph_add_monitor(struct ceph_op *op, const char *node, const char *name, const char *address,
                               struct atl_error *err)
{
    ATL_TRY(ceph_lock(op, err));
    ATL_TRY(ceph_require(&op->ceph, err));
    ATL_TRY(claim_address(op, node, name, &address, err));
    ATL_TRY(start_monitor(op, node, name, address, err));
    return ceph_write_file(op, ATL_CEPH_CONF, ceph_conf_list(op->state->conf, address, true, op->arena), err);
}

enum atl_code ceph_create_monitor(struct ceph_op *op, struct atl_error *err)
{
    const Atoll__Ceph__V1__AddMonitorRequest *in = op->input;
    const enum atl_code code = ceph_add_monitor(op, op->node, in->monid ?: op->node, in->mon_address, err);
    const size_t count = atl_json_length(ceph_state_get(op->state, CEPH_MON_MAP, "mons"));
    if (code != ATL_OK || count > 1 || ceph_list_daemons(op->state, "mgr")->n_entry > 0)
        return code;
    return ceph_add_daemon(op, op->node, "mgr", op->node, err);
}

/* --- new managers and metadata servers --- */

enum atl_code ceph_add_daemon(struct ceph_op *op, const char *node, const char *kind, const char *name,
                              struct atl_error *err)
{
    atl_task_log(op->task, "creating %s.%s on %s", kind, name, node);
    ATL_TRY(ceph_run_on_node(op, node, ceph_new_daemon_job(op, ATL_CEPH_CREATE, kind, name), NULL, err));
    return ceph_await_daemon(op, kind, name, 0, CEPH_START_TIMEOUT, err);
}

/*
 * Refuses a daemon that runs, or that another node has. A stopped one on this node passes, because an
 * interrupted task may have left it.
 */
static enum atl_code check_new(struct ceph_op *op, const char *kind, const char *name, struct atl_error *err)
{
    const Atoll__Ceph__V1__Host *host = ceph_host_of(op->state, section_of(op, kind, name));
    ATL_TRY(ceph_read_state(&op->ceph, CEPH_FOR_INCARNATION, err));
    if (ceph_incarnation(op->state, kind, name) != 0 || (host != NULL && strcmp(host->node, op->node) != 0))
        return atl_fail(err, ATL_E_EXISTS, NULL, "%s.%s already exists", kind, name);
    return ATL_OK;
}

enum atl_code ceph_create_manager(struct ceph_op *op, struct atl_error *err)
{
    const Atoll__Ceph__V1__AddManagerRequest *in = op->input;
    const char *name = in->id ?: op->node;
    ATL_TRY(check_new(op, "mgr", name, err));
    return ceph_add_daemon(op, op->node, "mgr", name, err);
}

/*
 * Turns standby replay on. Ceph has this setting for each file system, so all existing ones get it. The line
 * in ceph.conf applies it to those that are created later.
 */
static enum atl_code allow_replay(struct ceph_op *op, const char *name, struct atl_error *err)
{
    ATL_TRY(set_conf(op, section_of(op, "mds", name), "mds_standby_replay", "true", err));
    json_object *item = NULL;
    for (size_t i = 0; (item = atl_json_item(op->state->reports[CEPH_FS_MAP], "filesystems", i)) != NULL; i++)
        ATL_TRY(CEPH_RUN_COMMAND(op, err, "fs set",
                                 {"fs_name", .text = atl_json_text(atl_json_get(item, "mdsmap"), "fs_name")},
                                 {"var", .text = "allow_standby_replay"}, {"val", .text = "true"}));
    return ATL_OK;
}

enum atl_code ceph_create_server(struct ceph_op *op, struct atl_error *err)
{
    const Atoll__Ceph__V1__AddServerRequest *in = op->input;
    const char *name = in->name ?: op->node;
    if (name[0] >= '0' && name[0] <= '9')
        return atl_fail(err, ATL_E_INVALID, "name",
                        "the name of a metadata server cannot begin with a digit");

    ATL_TRY(check_new(op, "mds", name, err));
    ATL_TRY(ceph_add_daemon(op, op->node, "mds", name, err));
    if (in->hotstandby)
        ATL_TRY(ceph_lock(op, err));
    return in->hotstandby ? allow_replay(op, name, err) : ATL_OK;
}

/* --- removals. Any node can remove a daemon, because the daemon's node may be gone. --- */

static enum atl_code find_daemon(struct ceph_op *op, const char *kind, const char *name,
                                 const Atoll__Ceph__V1__Daemon **ret_daemon, struct atl_error *err)
{
    enum atl_code code = ceph_lock(op, err);
    if (code == ATL_OK && op->ceph.login.monitors != NULL)
        code = ceph_read_state(&op->ceph, CEPH_FOR_INCARNATION, err);
    *ret_daemon = ceph_find_daemon(op->state, kind, name);
    if (code == ATL_OK && *ret_daemon == NULL)
        return atl_fail(err, ATL_E_ABSENT, NULL, "%s.%s does not exist", kind, name);
    return code;
}

static enum atl_code remove_daemon(struct ceph_op *op, const char *kind,
                                   const Atoll__Ceph__V1__Daemon *daemon, struct atl_error *err)
{
    const char *section = section_of(op, kind, daemon->name);
    atl_task_log(op->task, "removing %s", section);
    ATL_TRY(ceph_clean_up_node(op, daemon->direxists ? daemon->host : op->node,
                               ceph_new_daemon_job(op, ATL_CEPH_REMOVE, kind, daemon->name), err));
    return set_conf(op, section, NULL, NULL, err);
}

/* Returns the address without its port, or NULL. */
static const char *address_of(const struct ceph_op *op, const Atoll__Ceph__V1__Daemon *monitor)
{
    const char *port = monitor->addr != NULL ? strrchr(monitor->addr, ':') : NULL;
    if (port == NULL)
        return ceph_conf_get(op->state->conf, section_of(op, "mon", monitor->name), "public_addr", op->arena);
    const size_t bracket = monitor->addr[0] == '[';
    return atl_arena_strndup(op->arena, monitor->addr + bracket,
                             (size_t)(port - monitor->addr) - 2 * bracket);
}

enum atl_code ceph_destroy_monitor(struct ceph_op *op, struct atl_error *err)
{
    const char *name = ((const Atoll__Ceph__V1__MonitorRequest *)op->input)->monid;
    const Atoll__Ceph__V1__Daemon *monitor = NULL;
    ATL_TRY(find_daemon(op, "mon", name, &monitor, err));
    if (monitor == NULL)
        return ATL_OK;
    if (monitor->has_rank && atl_json_length(ceph_state_get(op->state, CEPH_MON_MAP, "mons")) == 1)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "'%s' is the last monitor; 'atoll ceph purge' removes the cluster", name);

    const char *address = address_of(op, monitor);
    const char *conf =
        address != NULL ? ceph_conf_list(op->state->conf, address, false, op->arena) : op->state->conf;
    if (op->ceph.login.monitors != NULL && ceph_conf_get(conf, "global", "mon_host", op->arena) == NULL)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "mon_host in ceph.conf lists no other monitor; finish their creation first");

    if (monitor->has_rank)
        ATL_TRY(ceph_check_safe(op, "mon", name, true, err));
    ATL_TRY(ceph_write_file(op, ATL_CEPH_CONF, conf, err));
    if (monitor->has_rank)
        ATL_TRY(CEPH_RUN_COMMAND(op, err, "mon remove", {"name", .text = name}));
    return remove_daemon(op, "mon", monitor, err);
}

static enum atl_code destroy_keyed(struct ceph_op *op, const char *kind, const char *name, bool asks,
                                   struct atl_error *err)
{
    const Atoll__Ceph__V1__Daemon *daemon = NULL;
    ATL_TRY(find_daemon(op, kind, name, &daemon, err));
    if (daemon == NULL)
        return ATL_OK;

    enum atl_code code = ATL_OK;
    if (asks && daemon->fs_name != NULL)
        code = ceph_check_safe(op, kind, name, true, err);
    if (code == ATL_OK)
        code = remove_daemon(op, kind, daemon, err);
    if (code == ATL_OK && daemon->has_gid) /* otherwise Ceph lists it for another half minute */
        code = strcmp(kind, "mgr") == 0
                   ? CEPH_RUN_COMMAND(op, err, "mgr fail", {"who", .text = name})
                   : CEPH_RUN_COMMAND(op, err, "mds fail", {"role_or_gid", .text = name}, CEPH_SURE);
    if (code != ATL_OK && code != ATL_E_ABSENT)
        return code;
    code = CEPH_RUN_COMMAND(op, err, "auth rm", {"entity", .text = section_of(op, kind, name)});
    return code == ATL_E_ABSENT ? ATL_OK : code;
}

enum atl_code ceph_destroy_manager(struct ceph_op *op, struct atl_error *err)
{
    return destroy_keyed(op, "mgr", ((const Atoll__Ceph__V1__ManagerRequest *)op->input)->id, false, err);
}

enum atl_code ceph_destroy_server(struct ceph_op *op, struct atl_error *err)
{
    const Atoll__Ceph__V1__DestroyServerRequest *in = op->input;
    return destroy_keyed(op, "mds", in->name, !in->force, err);
}
