/* Reads the configuration of Ceph from the tree, and talks to Ceph through storage-worker. */
#include "client.h"

#include <errno.h>
#include <string.h>

#include "bus/directory.h"
#include "pure/formats/lines.h"
#include "service/worker_client.h"

constexpr atl_ns STORAGE_AGENT_TIMEOUT = 90 * ATL_SECOND;

void ceph_client_done(struct ceph_client *ceph)
{
    ceph_state_done(&ceph->state);
}

/* Returns NULL for a missing file, and for one that is not text. */
static char *text_of(const struct atl_file *file, struct atl_arena *arena)
{
    return atl_oneshot_is_absent(file) ? NULL : atl_text_decode(file->bytes, file->size, arena, NULL);
}

enum atl_code ceph_load(struct ceph_client *ceph, struct atl_oneshot *call, struct atl_error *err)
{
    struct atl_file keyring;
    ceph->call = call;
    ceph->state.arena = call->arena;
    ATL_TRY(atl_oneshot_read(call, ATL_CEPH_CONF, &ceph->conf, err));
    ATL_TRY(atl_oneshot_read(call, ATL_CEPH_KEYRING, &keyring, err));

    ceph->state.conf = text_of(&ceph->conf, call->arena);
    ceph->login = pb_ceph_login();
    ceph->login.keyring = text_of(&keyring, call->arena);
    ceph->login.fsid = ceph_conf_get(ceph->state.conf, "global", "fsid", call->arena);
    ceph->login.monitors = ceph_conf_get(ceph->state.conf, "global", "mon_host", call->arena);
    return ATL_OK;
}

enum atl_code ceph_open_any(struct ceph_client *ceph, struct atl_oneshot *call, struct atl_error *err)
{
    struct atl_file *files = NULL;
    size_t count = 0;
    ATL_TRY(ceph_load(ceph, call, err));
    ATL_TRY(atl_oneshot_list(call, ATL_CEPH_HOSTS, &files, &count, err));

    /* A node that has left the cluster may still have a record. */
    ceph->state.hosts = atl_arena_array(call->arena, Atoll__Ceph__V1__Host *, count + 1);
    for (const struct atl_file *file = files; file < files + count; file++) {
        Atoll__Ceph__V1__Host *host =
            (void *)atl_unpack(&atl_msg_ceph_v1_Host, file->bytes, file->size, call->arena);
        if (host == NULL)
            continue;
        host->node = atl_arena_strdup(call->arena, file->path + strlen(ATL_CEPH_HOSTS));
        if (strcmp(host->node, call->node) == 0 ||
            atl_directory_node(atl_oneshot_directory(call), host->node) != NULL)
            ceph->state.hosts[ceph->state.host_count++] = host;
    }
    return ATL_OK;
}

enum atl_code ceph_open(struct ceph_client *ceph, struct atl_oneshot *call, struct atl_error *err)
{
    ATL_TRY(ceph_open_any(ceph, call, err));
    return ceph_require(ceph, err);
}

enum atl_code ceph_require(const struct ceph_client *ceph, struct atl_error *err)
{
    if (ceph->state.conf == NULL) /* clients look for the first part of this message */
        return atl_fail(
            err, ATL_E_STATE, NULL,
            "pveceph configuration not initialized - missing '/etc/pve/ceph.conf'; run 'atoll ceph setup'");
    if (ceph->login.fsid == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "ceph.conf has no fsid in [global]");
    return ATL_OK;
}

enum atl_code ceph_read_storages(const struct ceph_client *ceph, struct ceph_storages *ret_storages,
                                 struct atl_error *err)
{
    struct atl_file file;
    ATL_TRY(atl_oneshot_read(ceph->call, "storage.cfg", &file, err));
    return ceph_storages_from_text(file.bytes, file.size, ceph->call->arena, ret_storages, err);
}

enum atl_code ceph_may_edit_storages(const struct ceph_client *ceph, struct atl_error *err)
{
    if (ceph->call->request->edits_storages)
        return ATL_OK;
    return atl_fail(err, ATL_E_DENIED, NULL, "Permission check failed (/storage, Datastore.Allocate)");
}

static Atoll__Ceph__V1__Job *new_job(const struct ceph_client *ceph, enum atl_ceph_action action,
                                     struct atl_arena *arena)
{
    auto job = pb_ceph_job_new(arena);
    pb_ceph_job_set_action(job, atl_ceph_action_to_text(action));
    job->login = atl_arena_copy(arena, &ceph->login, sizeof ceph->login);
    if (atl_ceph_action_writes_files(action))
        pb_ceph_login_set_conf(job->login, ceph->state.conf);
    return job;
}

Atoll__Ceph__V1__Job *ceph_new_job(const struct ceph_client *ceph, enum atl_ceph_action action)
{
    return new_job(ceph, action, ceph->state.arena);
}

enum atl_code ceph_send(const struct ceph_client *ceph, Atoll__Ceph__V1__Job *job,
                        Atoll__Ceph__V1__Report **ret_report, struct atl_error *err)
{
    return atl_worker_send_ceph(ceph->call->run_dir, job, ceph->state.arena, ret_report, err);
}

enum atl_code ceph_call_storage_agent(const struct ceph_client *ceph, const struct atl_rpc *rpc,
                                      const ProtobufCMessage *input, const void **ret_output,
                                      struct atl_error *err)
{
    const struct atl_call_options options = {.deadline = STORAGE_AGENT_TIMEOUT};
    const ProtobufCMessage *output = NULL;
    struct atl_bus *bus = NULL;
    ATL_TRY(atl_oneshot_bus(ceph->call, &bus, err));
    ATL_TRY(atl_bus_call_wait(bus, rpc, input, &options, ceph->call->arena, &output, err));
    *ret_output = output;
    return ATL_OK;
}

enum atl_code ceph_read_state(struct ceph_client *ceph, unsigned int topics, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    struct ceph_script script = {.arena = &scratch};
    struct atl_error cause = {0};
    Atoll__Ceph__V1__Job *job = new_job(ceph, ATL_CEPH_COMMANDS, &scratch);
    Atoll__Ceph__V1__Report *report = NULL;
    ceph_state_ask(topics, &script);
    job->commands = script.commands;
    job->n_commands = script.count;
    ceph->state.failure = NULL;
    if (topics == 0 || (atl_worker_send_ceph(ceph->call->run_dir, job, &scratch, &report, &cause) == ATL_OK &&
                        ceph_state_read(&ceph->state, topics, report, &cause) == ATL_OK))
        return ATL_OK;

    ceph_state_done(&ceph->state);
    ceph->state.failure = atl_arena_format(
        ceph->state.arena, "%s%s",
        cause.code == ATL_E_DEADLINE ? "cannot ask Ceph through storage-worker: " : "", cause.text);
    return atl_fail(err, cause.code, NULL, "%s", ceph->state.failure);
}

enum atl_code ceph_ask(const struct ceph_client *ceph, Atoll__Ceph__V1__Command *command,
                       const Atoll__Ceph__V1__Answer **ret_answer, struct atl_error *err)
{
    Atoll__Ceph__V1__Job *job = ceph_new_job(ceph, ATL_CEPH_COMMANDS);
    Atoll__Ceph__V1__Report *report = NULL;
    pb_ceph_job_add_commands(job, ceph->state.arena, NULL, command);
    ATL_TRY(ceph_send(ceph, job, &report, err));
    if (report->n_answers != 1 || report->answers[0]->message == NULL)
        return atl_fail(err, ATL_E_IO, NULL, "storage-worker has lost the answer of Ceph");
    *ret_answer = report->answers[0];
    return ATL_OK;
}

enum atl_code ceph_run(const struct ceph_client *ceph, Atoll__Ceph__V1__Command *command,
                       struct atl_error *err)
{
    const Atoll__Ceph__V1__Answer *answer = NULL;
    ATL_TRY(ceph_ask(ceph, command, &answer, err));
    if (answer == NULL || answer->result >= 0)
        return ATL_OK;
    return atl_fail(err, answer->result == -ENOENT ? ATL_E_ABSENT : ATL_E_STATE, NULL, "Ceph refuses: %s",
                    answer->message);
}
