/* The type iscsidirect, whose volumes are lun0, lun1 and so on; see iscsi.h. */
#include <dlfcn.h>
#include <iscsi/iscsi.h>
#include <iscsi/scsi-lowlevel.h>
#include <string.h>
#include <sys/utsname.h>

#include "atoll/storage/v1/volume.msg.h"
#include "drivers/export.h"
#include "drivers/iscsi.h"
#include "drivers/mount.h"
#include "io/fs.h"
#include "io/lazy.h"
#include "pure/base/number.h"
#include "pure/base/text.h"

#define LIBISCSI        "libiscsi.so.7"
#define ISCSI(function) ATL_LAZY(LIBISCSI, iscsi_##function)
constexpr int ANSWER_WITHIN_S = 6;
constexpr int ATTENTIONS_MAX = 8;
constexpr int INQUIRY_BYTES = 36;
constexpr int SERIAL_PAGE = 0x80;
constexpr int SERIAL_BYTES = 4 + 255;

enum atl_code worker_iscsi_read_portal(const struct worker_call *call, struct worker_portal *ret_portal,
                                       struct atl_error *err)
{
    const char *target = call->settings->target;
    if (call->settings->portal == NULL ||
        !worker_portal_read(call->settings->portal, call->arena, ret_portal))
        return atl_fail(err, ATL_E_INVALID, "portal", "give the portal as HOST or HOST:PORT");
    if (call->verb != ATL_VERB_SCAN && (target == NULL || !worker_iscsi_name_ok(target)))
        return atl_fail(err, ATL_E_INVALID, "target", "give a target such as iqn.2026-01.org.example:disks");
    return ATL_OK;
}

const char *worker_iscsi_initiator(const struct worker_call *call)
{
    char text[4096];
    struct utsname host = {0};
    (void)atl_fs_read_text("/etc/iscsi/initiatorname.iscsi", text, sizeof text, NULL,
                           NULL); /* or it is empty */
    const char *name = worker_initiator_find(atl_arena_strdup(call->arena, text));
    (void)uname(&host); /* cannot fail */
    return name ?: atl_arena_format(call->arena, "iqn.2008-11.org.linux-kvm:%s", host.nodename);
}

/* --- sessions --- */

static void log_out(struct iscsi_context **session)
{
    if (*session == NULL)
        return;
    if (ISCSI(is_logged_in)(*session))
        (void)ISCSI(logout_sync)(*session); /* the end of the connection ends the session too */
    (void)ISCSI(destroy_context)(*session);
}

/* Without a target, the session is for discovery. Sets *session also after a failure. */
static enum atl_code log_in(struct worker_call *call, const char *target, struct iscsi_context **session,
                            struct atl_error *err)
{
    struct worker_portal portal = {0};
    ATL_TRY(worker_iscsi_read_portal(call, &portal, err));
    if (dlopen(LIBISCSI, RTLD_LAZY) == NULL)
        return atl_fail(err, ATL_E_IO, NULL,
                        "this node lacks libiscsi; install the Debian package qemu-block-extra");
    ATL_TRY(worker_probe_port(portal.host, portal.port, err));
    const char *initiator = worker_iscsi_initiator(call);
    struct iscsi_context *iscsi = *session = ISCSI(create_context)(initiator);
    atl_assert(iscsi != NULL);
    ISCSI(set_noautoreconnect)(iscsi, 1);
    worker_progress(0);
    if (ISCSI(set_timeout)(iscsi, ANSWER_WITHIN_S) != 0 ||
        (target != NULL && ISCSI(set_targetname)(iscsi, target) != 0) ||
        ISCSI(set_session_type)(iscsi, target != NULL ? ISCSI_SESSION_NORMAL : ISCSI_SESSION_DISCOVERY) !=
            0 ||
        ISCSI(connect_sync)(iscsi, portal.text) != 0 || ISCSI(login_sync)(iscsi) != 0)
        return atl_fail(err, ATL_E_IO, "target", "cannot log in to %s as %s: %s", target ?: portal.text,
                        initiator, ISCSI(get_error)(iscsi));
    return ATL_OK;
}

enum atl_code worker_iscsi_probe(struct worker_call *call, struct atl_error *err)
{
    ATL_CLEANUP(log_out) struct iscsi_context *session = NULL;
    return log_in(call, call->settings->target, &session, err);
}

static enum atl_code scan_with_iscsiadm(struct worker_call *call, struct atl_error *err)
{
    struct worker_portal portal = {0};
    char *output = NULL;
    ATL_TRY(worker_iscsi_read_portal(call, &portal, err));
    ATL_TRY(worker_probe_port(portal.host, portal.port, err));
    const char *const argv[] = {"iscsiadm", "--mode=discovery", "--type=sendtargets",
                                "--portal", portal.text,        "--op=nonpersistent",
                                NULL};
    const struct atl_tool tool = {.argv = argv, .package = "open-iscsi", .timeout = 20 * ATL_SECOND};
    ATL_TRY(worker_run(call, &tool, &output, err));
    worker_targets_read(output, call->arena, call->out);
    return ATL_OK;
}

enum atl_code worker_iscsi_scan(struct worker_call *call, struct atl_error *err)
{
    ATL_CLEANUP(log_out) struct iscsi_context *session = NULL;
    size_t capacity = 0;
    if (dlopen(LIBISCSI, RTLD_LAZY) == NULL)
        return scan_with_iscsiadm(call, err);
    ATL_TRY(log_in(call, NULL, &session, err));
    for (const struct iscsi_discovery_address *target = ISCSI(discovery_sync)(session); target != NULL;
         target = target->next)
        for (const struct iscsi_target_portal *portal = target->portals; portal != NULL;
             portal = portal->next)
            worker_targets_add(call->out, &capacity, target->target_name, portal->portal, call->arena);
    return ATL_OK;
}

/* --- LUNs --- */

enum question { REPORT_LUNS, INQUIRY, READ_CAPACITY, READ_SERIAL };

struct answer {
    const uint8_t *data; /* in the arena */
    size_t size;         /* 0: the LUN has refused the command */
};

static struct scsi_task *send_command(struct iscsi_context *session, enum question question, int lun)
{
    worker_progress(0);
    if (question == REPORT_LUNS)
        return ISCSI(reportluns_sync)(session, 0, 8 + 8 * WORKER_LUNS_MAX);
    if (question == READ_SERIAL)
        return ISCSI(inquiry_sync)(session, lun, 1, SERIAL_PAGE, SERIAL_BYTES);
    return question == INQUIRY ? ISCSI(inquiry_sync)(session, lun, 0, 0, INQUIRY_BYTES)
                               : ISCSI(readcapacity16_sync)(session, lun);
}

/* A LUN answers the first commands of a session with its news, such as a reset. */
static enum atl_code read_answer(struct worker_call *call, struct iscsi_context *session,
                                 enum question question, int lun, struct answer *ret_answer,
                                 struct atl_error *err)
{
    for (int i = 0; i < ATTENTIONS_MAX; i++) {
        struct scsi_task *task = send_command(session, question, lun);
        if (task == NULL || (task->status != SCSI_STATUS_GOOD && task->status != SCSI_STATUS_CHECK_CONDITION))
            break;
        const bool is_news = task->status != SCSI_STATUS_GOOD && task->sense.key == SCSI_SENSE_UNIT_ATTENTION;
        const size_t size =
            task->status == SCSI_STATUS_GOOD && task->datain.size > 0 ? (size_t)task->datain.size : 0;
        *ret_answer =
            (struct answer){size > 0 ? atl_arena_copy(call->arena, task->datain.data, size) : NULL, size};
        ATL_LAZY(LIBISCSI, scsi_free_scsi_task)(task);
        if (!is_news)
            return ATL_OK;
    }
    return atl_fail(err, ATL_E_IO, NULL, "LUN %d does not answer: %s", lun, ISCSI(get_error)(session));
}

enum atl_code worker_iscsi_check_serial(struct worker_call *call, unsigned int lun, const char *serial,
                                        struct atl_error *err)
{
    ATL_CLEANUP(log_out) struct iscsi_context *session = NULL;
    struct answer answer = {0};
    ATL_TRY(log_in(call, call->settings->target, &session, err));
    ATL_TRY(read_answer(call, session, READ_SERIAL, (int)lun, &answer, err));
    if (worker_serial_is(answer.data, answer.size, serial))
        return ATL_OK;
    return atl_fail(err, ATL_E_IO, NULL,
                    "LUN %u at the portal is not '%s': its serial is not %s; check lio_tpg and the ACL of %s",
                    lun, call->in->volume, serial, worker_iscsi_initiator(call));
}

char *worker_iscsi_url(const struct worker_call *call, unsigned int lun)
{
    struct worker_portal portal = {0};
    if (worker_iscsi_read_portal(call, &portal, NULL) != ATL_OK)
        return NULL;
    return atl_arena_format(call->arena, "iscsi://%s/%s/%u", portal.text, call->settings->target, lun);
}

/* Leaves out a LUN that is not a disk, such as the controller. */
static enum atl_code add_lun(struct worker_call *call, struct iscsi_context *session, uint16_t lun,
                             struct atl_error *err)
{
    struct answer answer = {0};
    ATL_TRY(read_answer(call, session, INQUIRY, lun, &answer, err));
    if (answer.data == NULL || answer.data[0] != 0)
        return ATL_OK;
    enum atl_code code = read_answer(call, session, READ_CAPACITY, lun, &answer, err);
    const uint64_t size_bytes = code == ATL_OK ? worker_capacity_read(answer.data, answer.size) : 0;
    if (size_bytes > 0)
        worker_add_volume(call, atl_arena_format(call->arena, "lun%u", lun), size_bytes)->path =
            worker_iscsi_url(call, lun);
    return code;
}

static enum atl_code list_luns(struct worker_call *call, struct atl_error *err)
{
    ATL_CLEANUP(log_out) struct iscsi_context *session = NULL;
    struct answer answer = {0};
    uint16_t luns[WORKER_LUNS_MAX];
    enum atl_code code = log_in(call, call->settings->target, &session, err);
    if (code == ATL_OK)
        code = read_answer(call, session, REPORT_LUNS, 0, &answer, err);
    const size_t count = worker_luns_read(answer.data, answer.size, luns);
    for (size_t i = 0; code == ATL_OK && i < count; i++)
        code = add_lun(call, session, luns[i], err);
    return code;
}

/* Returns -1 if the request's volume is not the name of a LUN. */
static int read_lun_number(const struct worker_call *call)
{
    uint64_t lun = 0;
    const char *name = call->in->volume;
    return atl_text_begins(name, "lun") && atl_uint_from_text(name + 3, &lun) && lun <= UINT16_MAX ? (int)lun
                                                                                                   : -1;
}

static enum atl_code inspect_lun(struct worker_call *call, struct atl_error *err)
{
    ATL_CLEANUP(log_out) struct iscsi_context *session = NULL;
    const int lun = read_lun_number(call);
    ATL_TRY(log_in(call, call->settings->target, &session, err));
    if (lun >= 0)
        ATL_TRY(add_lun(call, session, (uint16_t)lun, err));
    if (call->out->n_volumes == 0)
        return atl_fail(err, ATL_E_ABSENT, NULL, "volume '%s' does not exist", call->in->volume);
    return ATL_OK;
}

/* --- activation --- */

static Atoll__Storage__V1__NetworkSource *describe_source(const struct worker_call *call,
                                                          const struct worker_portal *portal,
                                                          unsigned int lun)
{
    auto source = pb_storage_network_source_new(call->arena);
    auto host = pb_storage_network_host_new(call->arena);
    size_t capacity = 0;
    host->name = portal->host;
    host->port = portal->port;
    pb_storage_network_source_set_protocol(source, "iscsi");
    pb_storage_network_source_set_initiator(source, worker_iscsi_initiator(call));
    pb_storage_network_source_add_hosts(source, call->arena, &capacity, host);
    source->name = atl_arena_format(call->arena, "%s/%u", call->settings->target, lun);
    return source;
}

enum atl_code worker_iscsi_activate_lun(struct worker_call *call, unsigned int lun, uint64_t size_bytes,
                                        struct atl_error *err)
{
    struct worker_portal portal = {0};
    ATL_TRY(worker_iscsi_read_portal(call, &portal, err));
    if (call->in->for_qemu) {
        call->out->network = describe_source(call, &portal, lun);
        return ATL_OK;
    }
    struct json_object *node = json_tokener_parse("{\"driver\":\"iscsi\",\"transport\":\"tcp\"}");
    worker_export_add_option(node, "portal", portal.text);
    worker_export_add_option(node, "target", call->settings->target);
    worker_export_add_option(node, "initiator-name", worker_iscsi_initiator(call));
    (void)json_object_object_add(node, "lun", json_object_new_int64(lun));
    return worker_export_start(call, &(const struct worker_export){.node = node, .size_bytes = size_bytes},
                               err);
}

static enum atl_code activate_lun(struct worker_call *call, struct atl_error *err)
{
    ATL_TRY(inspect_lun(call, err));
    return worker_iscsi_activate_lun(call, (unsigned int)read_lun_number(call),
                                     call->out->volumes[0]->size_bytes, err);
}

/* A target does not tell its free space. */
static enum atl_code read_status(struct worker_call *call, struct atl_error *err)
{
    call->out->status = pb_storage_worker_status_new(call->arena);
    return worker_iscsi_probe(call, err);
}

const struct worker_verb worker_iscsidirect[] = {
    {ATL_VERB_STATUS, read_status},
    {ATL_VERB_SCAN, worker_iscsi_scan},
    {ATL_VERB_LIST, list_luns},
    {ATL_VERB_INSPECT, inspect_lun},
    {ATL_VERB_ACTIVATE, activate_lun},
    {ATL_VERB_DEACTIVATE, worker_export_stop},
    {0},
};
