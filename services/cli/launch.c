/*
 * `atoll vm launch` and `atoll ct launch`. The node downloads, creates and starts. This file adds the id and
 * a way to log in, waits for the guest's address, and prints how to reach the guest.
 */
#include <json-c/json.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "atoll/cluster/v1/cluster.atl.h"
#include "atoll/fleet/v1/fleet.atl.h"
#include "atoll/kubernetes/v1/kubernetes.atl.h"
#include "atoll/lxc/v1/lxc.atl.h"
#include "atoll/qemu/v1/qemu.atl.h"
#include "cli.h"
#include "io/random.h"
#include "io/wait.h"
#include "pure/base/number.h"
#include "pure/codec/json_write.h"
#include "pure/formats/json_read.h"

constexpr int ID_TRIES = 64;
constexpr int PASSWORD_LENGTH = 16;
constexpr atl_ns ADDRESS_TIMEOUT = 3 * ATL_MINUTE;

struct launch {
    struct cli_args *args;
    const struct cli_transport *transport;
    struct atl_arena *arena;
    bool is_vm;
    bool has_cloudinit;
    bool prints_text;
    const char *password; /* one that we have made, or NULL */
    const char *vmid;
    const char *address;
    const char *user;
    bool is_application;
};

static enum atl_code call(const struct launch *launch, const struct atl_rpc *rpc,
                          const struct atl_param *params, size_t count, struct atl_buf *json,
                          struct atl_error *err)
{
    struct atl_errors errors = {0};
    return launch->transport->call(launch->transport->self, rpc, params, count, json, &errors, err);
}

/* --- the way in --- */

static const char *find_public_key(struct atl_arena *arena)
{
    static const char *const names[] = {"id_ed25519.pub", "id_ecdsa.pub", "id_rsa.pub"};
    const char *home = getenv("HOME");
    for (size_t i = 0; home != NULL && i < ATL_COUNT(names); i++) {
        const char *path = atl_arena_format(arena, "%s/.ssh/%s", home, names[i]);
        if (access(path, R_OK) == 0)
            return path;
    }
    return NULL;
}

/* It has no letters that look alike, or that common keyboard layouts swap. */
static const char *make_password(struct atl_arena *arena)
{
    static const char letters[] = "bcdefghjknprstuvBCDFGHKP23456789";
    char *password = atl_arena_alloc(arena, PASSWORD_LENGTH + 1);
    atl_random_bytes_or_abort(password, PASSWORD_LENGTH);
    for (size_t i = 0; i < PASSWORD_LENGTH; i++)
        password[i] = letters[(unsigned char)password[i] % (sizeof letters - 1)];
    return password;
}

static enum atl_code add_login(struct launch *launch, struct atl_error *err)
{
    struct cli_args *args = launch->args;
    const char *keys = launch->is_vm ? "sshkeys" : "ssh-public-keys";
    const bool needs_login = (launch->has_cloudinit || !launch->is_vm) &&
                             cli_args_value(args, keys) == NULL && cli_args_value(args, "cicustom") == NULL;
    const char *path = needs_login ? find_public_key(launch->arena) : NULL;
    if (path != NULL)
        ATL_TRY(cli_args_add(args, keys, path, err));
    ATL_TRY(cli_params_read(args, launch->arena, err));
    if (!needs_login || !launch->is_vm || path != NULL || cli_args_value(args, "cipassword") != NULL)
        return ATL_OK;
    launch->password = make_password(launch->arena);
    return cli_args_add(args, "cipassword", launch->password, err);
}

enum atl_code cli_fleet_add_key(struct cli_args *args, const struct cli_transport *transport,
                                struct atl_arena *arena, struct atl_error *err)
{
    if (args->command->rpc == &atl_rpc_kubernetes_v1_Clusters_Create && !args->is_link &&
        cli_args_value(args, "sshkeys") == NULL) {
        const char *key = find_public_key(arena);
        return key != NULL ? cli_args_add(args, "sshkeys", key, err) : ATL_OK;
    }

    const char *from = cli_args_value(args, "from");
    if (args->command->rpc != &atl_rpc_fleet_v1_Fleets_Create || args->is_link || from == NULL ||
        cli_args_value(args, "sshkeys") != NULL)
        return ATL_OK;

    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    const struct launch launch = {.transport = transport};
    ATL_TRY(call(&launch, &atl_rpc_cluster_v1_Cluster_ListResources, &(const struct atl_param){"type", "vm"},
                 1, &json, err));
    ATL_JSON_AT_EXIT json_object *guests = json_tokener_parse(json.data);
    const bool is_guest =
        from[strspn(from, "0123456789")] == '\0' || atl_json_find(guests, "name", from) != NULL;
    const char *path = is_guest ? NULL : find_public_key(arena);
    return path != NULL ? cli_args_add(args, "sshkeys", path, err) : ATL_OK;
}

/* --- the task --- */

/* Another client may take the free id first. */
static enum atl_code start_task(struct launch *launch, struct atl_buf *json, struct atl_errors *errors,
                                struct atl_error *err)
{
    struct cli_args *args = launch->args;
    const bool picks_id = cli_args_value(args, "vmid") == NULL;
    if (picks_id)
        ATL_TRY(cli_args_add(args, "vmid", "", err));
    for (int tries = 1;; tries++) {
        ATL_BUF_AT_EXIT struct atl_buf id = {0};
        if (picks_id && call(launch, &atl_rpc_cluster_v1_Cluster_GetNextId, NULL, 0, &id, err) != ATL_OK)
            return err->code;
        if (picks_id)
            args->params[args->count - 1].value =
                atl_arena_strndup(launch->arena, id.data + (id.data[0] == '"'),
                                  strspn(id.data + (id.data[0] == '"'), "0123456789"));
        launch->vmid = cli_args_value(args, "vmid");
        atl_buf_reset(json);
        *errors = (struct atl_errors){0};
        const enum atl_code code = launch->transport->call(launch->transport->self, args->command->rpc,
                                                           args->params, args->count, json, errors, err);
        if (code == ATL_OK || !picks_id || tries == ID_TRIES || cli_error_reason(err) != ATL_REASON_EXISTS)
            return code;
    }
}

/* --- the address --- */

/* Returns false if the guest has stopped, or cannot be seen. */
static bool read_address(struct launch *launch)
{
    const struct atl_param params[] = {{"type", "vm"}};
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    bool may_come = false;
    if (call(launch, &atl_rpc_cluster_v1_Cluster_ListResources, params, 1, &json, &(struct atl_error){0}) !=
        ATL_OK)
        return true;
    json_object *rows = json_tokener_parse(json.data);
    for (size_t i = 0; json_object_is_type(rows, json_type_array) && i < json_object_array_length(rows);
         i++) {
        json_object *row = json_object_array_get_idx(rows, i);
        const char *addresses = json_object_get_string(json_object_object_get(row, "ip"));
        if (json_object_get_int64(json_object_object_get(row, "vmid")) != strtoll(launch->vmid, NULL, 10))
            continue;
        may_come = true;
        if (addresses != NULL && addresses[0] != '\0')
            launch->address = atl_arena_strndup(launch->arena, addresses, strcspn(addresses, ","));
    }
    (void)json_object_put(rows);
    return may_come;
}

static void wait_for_address(struct launch *launch)
{
    struct atl_wait wait = atl_wait_begin(ADDRESS_TIMEOUT, 500 * ATL_MS);
    if (launch->prints_text)
        (void)printf("Waiting for its address; Ctrl-C ends only the wait.\n");
    (void)fflush(stdout);
    while (read_address(launch) && launch->address == NULL && atl_wait_pause(&wait))
        continue;
}

static void read_user(struct launch *launch)
{
    const struct atl_param params[] = {{"node", cli_args_value(launch->args, "node")},
                                       {"vmid", launch->vmid}};
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    const bool is_known =
        call(launch, launch->is_vm ? &atl_rpc_qemu_v1_Qemu_GetConfig : &atl_rpc_lxc_v1_Lxc_GetConfig, params,
             ATL_COUNT(params), &json, &(struct atl_error){0}) == ATL_OK;
    launch->is_application = is_known && cli_json_text(json.data, "oci", launch->arena) != NULL;
    if (!launch->is_vm)
        launch->user = "root";
    else if (is_known)
        launch->user = cli_json_text(json.data, "ciuser", launch->arena);
}

/* --- the result --- */

static void print_creation(const struct launch *launch, bool starts)
{
    (void)printf("%s %s was created%s.\n", launch->is_vm ? "VM" : "Container", launch->vmid,
                 starts ? " and started" : "");
    if (launch->password != NULL)
        (void)printf("You have no SSH key, so %s has a password. It is shown only now: %s\n",
                     launch->user ?: "the image's user", launch->password);
}

static void print_login(const struct launch *launch, bool has_waited)
{
    if (launch->address != NULL)
        (void)printf("Its address is %s.\n", launch->address);
    else if (has_waited)
        (void)printf("Its address is not known yet. 'atoll list' shows it later.\n");
    if (!launch->is_vm) {
        (void)printf(launch->is_application ? "See its output with:\n  atoll logs %s\n"
                                            : "Log in with:\n  atoll shell %s\n",
                     launch->vmid);
        return;
    }
    if (!launch->has_cloudinit) {
        (void)printf("Its screen is in the web page, at /guest/%s/console.\n", launch->vmid);
        return;
    }
    (void)printf("Log in with:\n");
    /* cloud-init does not allow passwords over SSH. */
    if (launch->address != NULL && cli_args_value(launch->args, "sshkeys") != NULL)
        (void)printf("  ssh %s@%s\n", launch->user ?: "USER", launch->address);
    else
        (void)printf("  atoll vm console %s\n", launch->vmid);
}

static enum atl_code print_data(const struct launch *launch, const char *upid, struct atl_error *err)
{
    const struct atl_param fields[] = {
        {"upid", upid}, {"ip", launch->address}, {"user", launch->user}, {"password", launch->password}};
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    atl_json_add(&json, "{'vmid':%lld", strtoll(launch->vmid, NULL, 10));
    for (size_t i = 0; i < ATL_COUNT(fields); i++) {
        if (fields[i].value == NULL)
            continue;
        atl_json_add(&json, ",'%s':'%s'", fields[i].name, fields[i].value);
    }
    atl_buf_char(&json, '}');
    return cli_print_answer(launch->args, json.data, err);
}

static enum atl_code finish_launch(struct launch *launch, const char *upid, struct atl_error *err)
{
    const char *start = cli_args_value(launch->args, "start");
    bool starts = cli_args_value(launch->args, "template") == NULL;
    if (launch->prints_text)
        ATL_TRY(cli_task_follow(launch->transport, upid, err));
    else
        ATL_TRY(cli_task_wait(launch->transport, upid, err));
    if (start != NULL)
        (void)atl_bool_from_text(start, &starts); /* the node has accepted it */
    const bool waits = starts && (launch->has_cloudinit || !launch->is_vm);
    read_user(launch);
    if (launch->prints_text)
        print_creation(launch, starts);
    if (waits)
        wait_for_address(launch);
    if (!launch->prints_text)
        return print_data(launch, upid, err);
    if (starts)
        print_login(launch, waits);
    return ATL_OK;
}

enum atl_code cli_launch_run(struct cli_args *args, const struct cli_transport *transport,
                             struct atl_arena *arena, struct atl_errors *errors, struct atl_error *err)
{
    const char *image = cli_args_value(args, "image");
    struct launch launch = {.args = args,
                            .transport = transport,
                            .arena = arena,
                            .is_vm = strcmp(args->command->noun, "qemu") == 0,
                            .prints_text =
                                args->output == CLI_OUTPUT_AUTO || args->output == CLI_OUTPUT_TABLE};
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    launch.has_cloudinit = launch.is_vm && image != NULL && strstr(image, ":iso/") == NULL;
    ATL_TRY(add_login(&launch, err));
    ATL_TRY(cli_node_add(args, transport, arena, err));
    ATL_TRY(start_task(&launch, &json, errors, err));
    const char *upid = cli_upid_of(arena, json.data);
    if (upid == NULL || launch.vmid == NULL)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "the node has started no task");
    return args->no_follow ? print_data(&launch, upid, err) : finish_launch(&launch, upid, err);
}
