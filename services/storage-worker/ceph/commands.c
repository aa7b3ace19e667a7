/* Sends commands to the monitors through librados. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "ceph/node.h"
#include "core/keyring.h"
#include "drivers/ceph.h"
#include "io/fs.h"
#include "pure/codec/json_write.h"
#include "pure/formats/json_read.h"
#include "pure/formats/lines.h"

#define CLUSTER_LOG "/var/log/ceph/ceph.log"
constexpr int LOG_MAX_BYTES = 4 << 20;

struct reply {
    int result;
    char *output; /* terminated, but it may be binary */
    size_t size;
    char *message;
};

enum atl_code worker_ceph_log_in_as_admin(struct worker_ceph_job *node, struct worker_ceph *ret_ceph,
                                          struct atl_error *err)
{
    const Atoll__Ceph__V1__Login *login = node->login;
    if (login->monitors == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "Ceph has no monitor yet");
    *ret_ceph = (struct worker_ceph){
        .user = "admin",
        .monitors = login->monitors,
        .key = login->keyring != NULL ? worker_keyring_find(login->keyring, "admin", node->arena) : NULL};
    return worker_ceph_log_in(ret_ceph, err);
}

static char *take_buffer(char *buffer, size_t size, struct atl_arena *arena)
{
    char *copy = atl_arena_alloc(arena, size + 1);
    if (buffer == NULL)
        return copy;
    memcpy(copy, buffer, size);
    RADOS(buffer_free)(buffer);
    return copy;
}

static struct reply send_command(const struct worker_ceph_job *node, const struct worker_ceph *ceph,
                                 const char *json)
{
    struct reply reply = {0};
    size_t message_size = 0;
    worker_expect(30 * ATL_SECOND);
    reply.result = RADOS(mon_command)(ceph->cluster, &json, 1, NULL, 0, &reply.output, &reply.size,
                                      &reply.message, &message_size);
    reply.output = take_buffer(reply.output, reply.size, node->arena);
    reply.message = atl_text_trim(take_buffer(reply.message, message_size, node->arena));
    if (reply.result < 0 && reply.message[0] == '\0')
        reply.message = atl_arena_strdup(node->arena, strerror(-reply.result));
    return reply;
}

/*
 * True if a manager is available. Ask first, because the monitors hold a manager's command until there is
 * one.
 */
static bool has_manager(const struct worker_ceph_job *node, const struct worker_ceph *ceph)
{
    const struct reply reply = send_command(node, ceph, "{\"prefix\":\"mgr stat\",\"format\":\"json\"}");
    ATL_JSON_AT_EXIT json_object *status = atl_json_parse(reply.output, reply.size);
    return atl_json_number(status, "available") != 0;
}

enum atl_code worker_ceph_commands(struct worker_ceph_job *node, struct atl_error *err)
{
    struct worker_ceph ceph = {0};
    enum { UNKNOWN, PRESENT, MISSING } manager = UNKNOWN;
    ATL_TRY(worker_ceph_log_in_as_admin(node, &ceph, err));

    for (size_t i = 0; i < node->job->n_commands; i++) {
        const Atoll__Ceph__V1__Command *command = node->job->commands[i];
        struct reply reply = {-EHOSTDOWN, .message = atl_arena_strdup(node->arena, "no manager answers")};
        if (command->needs_manager && manager == UNKNOWN)
            manager = has_manager(node, &ceph) ? PRESENT : MISSING;
        if (command->json != NULL && (!command->needs_manager || manager == PRESENT))
            reply = send_command(node, &ceph, command->json);
        if (reply.result == -ETIMEDOUT && !command->needs_manager)
            return worker_ceph_fail(&ceph, reply.result, err);
        manager = reply.result == -ETIMEDOUT ? MISSING : manager;
        auto answer = pb_ceph_answer_new(node->arena);
        pb_ceph_answer_set_result(answer, reply.result);
        answer->output = reply.output;
        answer->message = reply.message;
        pb_ceph_report_add_answers(node->report, node->arena, NULL, answer);
    }
    return ATL_OK;
}

static enum atl_code require(struct worker_ceph_job *node, const char *json, struct reply *ret_reply,
                             struct atl_error *err)
{
    struct worker_ceph ceph = {0};
    ATL_TRY(worker_ceph_log_in_as_admin(node, &ceph, err));
    *ret_reply = send_command(node, &ceph, json);
    if (ret_reply->result == -ETIMEDOUT)
        return worker_ceph_fail(&ceph, ret_reply->result, err);
    return ret_reply->result >= 0 ? ATL_OK
                                  : atl_fail(err, ATL_E_IO, NULL, "Ceph refuses: %s", ret_reply->message);
}

enum atl_code worker_ceph_command(struct worker_ceph_job *node, const char *json, char **ret_output,
                                  struct atl_error *err)
{
    struct reply reply = {0};
    ATL_TRY(require(node, json, &reply, err));
    if (ret_output != NULL)
        *ret_output = reply.output;
    return ATL_OK;
}

enum atl_code worker_ceph_fetch_key(struct worker_ceph_job *node, const char *entity, const char *caps,
                                    const char *path, struct atl_error *err)
{
    struct reply reply = {0};
    const char *json = atl_json_format(
        node->arena, "{'prefix':'auth get-or-create','entity':'%s','caps':[%s]}", entity, caps);
    ATL_TRY(require(node, json, &reply, err));
    return atl_fs_replace(path, reply.output, reply.size,
                          &(const struct atl_fs_replace_options){.sync = true}, err);
}

enum atl_code worker_ceph_crush(struct worker_ceph_job *node, struct atl_error *err)
{
    struct reply reply = {0};
    const char *path =
        worker_private_path(node->call, "ceph", atl_arena_format(node->arena, "crush-%d", getpid()));
    enum atl_code code = require(node, "{\"prefix\":\"osd getcrushmap\"}", &reply, err);
    if (code == ATL_OK)
        code = atl_fs_replace(path, reply.output, reply.size, NULL, err);
    if (code == ATL_OK)
        code = worker_ceph_run(node, "ceph-base", (const char *const[]){"crushtool", "-d", path, NULL},
                               &node->report->text, err);
    (void)unlink(path);
    return code;
}

/*
 * Reads the end of the cluster's log file. Only a monitor's node has that file. Other nodes ask the monitors,
 * which remember fewer lines.
 */
enum atl_code worker_ceph_log(struct worker_ceph_job *node, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int fd = open(CLUSTER_LOG, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    const off_t size = fd >= 0 ? lseek(fd, 0, SEEK_END) : 0;
    if (size <= 0)
        return worker_ceph_command(node, "{\"prefix\":\"log last\",\"num\":10000}", &node->report->text, err);

    const size_t length = size < LOG_MAX_BYTES ? (size_t)size : LOG_MAX_BYTES;
    char *text = atl_arena_alloc(node->arena, length + 1);
    if (pread(fd, text, length, size - (off_t)length) < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot read " CLUSTER_LOG ": %s", strerror(errno));

    for (char *at = text; (at = memchr(at, '\0', length - (size_t)(at - text))) != NULL; at++)
        *at = ' '; /* a power cut can leave NULs */
    node->report->text = (off_t)length < size ? strchrnul(text, '\n') : text;
    return ATL_OK;
}
