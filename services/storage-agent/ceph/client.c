/* Talks to Ceph through storage-worker; see ceph.h. */
#include <errno.h>
#include <string.h>

#include "atoll/storage/v1/storage.msg.h"
#include "ceph/ceph.h"
#include "pure/lines.h"
#include "pure/text.h"
#include "worker/worker.h"

void storage_ceph_load(struct storage_ceph *ceph, const struct atl_file *conf, const struct atl_file *keyring)
{
    struct atl_arena *arena = ceph->facts.arena;
    ceph->login = pb_ceph_login();
    ceph->facts.conf = conf != NULL ? atl_text_decode(conf->bytes, conf->size, arena, NULL) : NULL;
    ceph->login.keyring =
        keyring != NULL ? atl_text_decode(keyring->bytes, keyring->size, arena, NULL) : NULL;
    ceph->login.fsid = storage_ceph_conf_get(ceph->facts.conf, "global", "fsid", arena);
    ceph->login.monitors = storage_ceph_conf_get(ceph->facts.conf, "global", "mon_host", arena);
}

/* Clients look for the first part of this message. */
enum atl_code storage_ceph_require(const struct storage_ceph *ceph, struct atl_error *err)
{
    if (ceph->facts.conf == NULL)
        return atl_fail(
            err, ATL_E_STATE, NULL,
            "pveceph configuration not initialized - missing '/etc/pve/ceph.conf'; run 'atoll ceph setup'");
    return ceph->login.fsid != NULL ? ATL_OK
                                    : atl_fail(err, ATL_E_STATE, NULL, "ceph.conf has no fsid in [global]");
}

static bool is_one_of(const Atoll__Ceph__V1__Job *job, const char *actions)
{
    return job->action != NULL && storage_ceph_has_word(actions, job->action);
}

static Atoll__Ceph__V1__Job *new_job(const struct storage_ceph *ceph, const char *action,
                                     struct atl_arena *arena)
{
    Atoll__Ceph__V1__Job *job = pb_ceph_job_new(arena);
    pb_ceph_job_set_action(job, action);
    job->login = atl_arena_copy(arena, &ceph->login, sizeof ceph->login);
    if (is_one_of(job, "sync,create,create-osd"))
        pb_ceph_login_set_conf(job->login, ceph->facts.conf);
    return job;
}

Atoll__Ceph__V1__Job *storage_ceph_new_job(const struct storage_ceph *ceph, const char *action)
{
    return new_job(ceph, action, ceph->facts.arena);
}

/* The storage and the volume name the worker's lock. A change of an OSD shares that of the disks. */
enum atl_code storage_ceph_send(Atoll__Ceph__V1__Job *job, struct atl_arena *arena,
                                Atoll__Ceph__V1__Report **ret_report, struct atl_error *err)
{
    const bool takes_disks = is_one_of(job, "create-osd,destroy-osd");
    const bool changes =
        takes_disks || is_one_of(job, "install,sync,purge,unmount,create,remove,start,stop,restart");
    Atoll__Storage__V1__Entry entry = pb_storage_entry();
    Atoll__Storage__V1__WorkerReply *reply = NULL;
    entry.config = pb_storage_config_new(arena);
    const struct storage_definition target = {.id = takes_disks ? "_disks" : "_ceph",
                                              .type_name = is_one_of(job, "commands") ? "ceph" : "ceph-node",
                                              .entry = &entry};
    Atoll__Storage__V1__WorkerRequest *request =
        storage_worker_request(&target, changes ? ATL_VERB_CHANGE_CEPH : ATL_VERB_READ_CEPH, arena);
    pb_storage_worker_request_set_volume(request, takes_disks ? "the-disks" : "the-daemons");
    request->ceph = job;
    const enum atl_code code =
        storage_worker_send(storage_worker_encode(request, arena), NULL, arena, &reply, err);
    *ret_report = code == ATL_OK && reply->ceph != NULL ? reply->ceph : pb_ceph_report_new(arena);
    return code;
}

enum atl_code storage_ceph_learn(struct storage_ceph *ceph, unsigned int topics, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    struct storage_ceph_script script = {.arena = &scratch};
    struct atl_error cause = {0};
    Atoll__Ceph__V1__Job *job = new_job(ceph, "commands", &scratch);
    Atoll__Ceph__V1__Report *report = NULL;
    storage_ceph_facts_ask(topics, &script);
    job->commands = script.commands;
    job->n_commands = script.count;
    ceph->facts.failure = NULL;
    if (topics == 0 || (storage_ceph_send(job, &scratch, &report, &cause) == ATL_OK &&
                        storage_ceph_facts_read(&ceph->facts, topics, report, &cause) == ATL_OK))
        return ATL_OK;
    storage_ceph_facts_done(&ceph->facts);
    ceph->facts.failure = atl_arena_format(
        ceph->facts.arena, "%s%s",
        cause.code == ATL_E_DEADLINE ? "cannot ask Ceph through storage-worker: " : "", cause.text);
    return atl_fail(err, cause.code, NULL, "%s", ceph->facts.failure);
}

enum atl_code storage_ceph_ask(const struct storage_ceph *ceph, Atoll__Ceph__V1__Command *command,
                               const Atoll__Ceph__V1__Answer **ret_answer, struct atl_error *err)
{
    Atoll__Ceph__V1__Job *job = storage_ceph_new_job(ceph, "commands");
    Atoll__Ceph__V1__Report *report = NULL;
    pb_ceph_job_add_commands(job, ceph->facts.arena, NULL, command);
    ATL_TRY(storage_ceph_send(job, ceph->facts.arena, &report, err));
    if (report->n_answers != 1 || report->answers[0]->message == NULL)
        return atl_fail(err, ATL_E_IO, NULL, "storage-worker has lost the answer of Ceph");
    *ret_answer = report->answers[0];
    return ATL_OK;
}

enum atl_code storage_ceph_run(const struct storage_ceph *ceph, Atoll__Ceph__V1__Command *command,
                               struct atl_error *err)
{
    const Atoll__Ceph__V1__Answer *answer = NULL;
    ATL_TRY(storage_ceph_ask(ceph, command, &answer, err));
    if (answer == NULL || answer->result >= 0)
        return ATL_OK;
    return atl_fail(err, answer->result == -ENOENT ? ATL_E_ABSENT : ATL_E_STATE, NULL, "Ceph refuses: %s",
                    answer->message);
}

void *storage_ceph_convert(const ProtobufCMessage *message, const struct atl_message *table,
                           struct atl_arena *arena)
{
    uint8_t *bytes = atl_arena_alloc(arena, protobuf_c_message_get_packed_size(message) + 1);
    ProtobufCMessage *converted = atl_unpack(table, bytes, protobuf_c_message_pack(message, bytes), arena);
    atl_assert(converted != NULL);
    return converted;
}

bool storage_ceph_is_method(const char *name, const char *method)
{
    static const char package[] = "atoll.ceph.v1.";
    return atl_text_begins(name, package) && strcmp(name + strlen(package), method) == 0;
}
