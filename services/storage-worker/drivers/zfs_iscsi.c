/* The type zfs: the zvols of a server, which LIO exports with one LUN each. The commands run through ssh. */
#include <string.h>

#include "drivers/export.h"
#include "drivers/iscsi.h"
#include "drivers/zfs.h"
#include "io/fs.h"
#include "io/lock.h"
#include "io/wait.h"
#include "pure/base/buf.h"
#include "pure/base/fnv.h"

constexpr atl_ns TARGET_TIMEOUT = 5 * ATL_MINUTE;

constexpr int ANY_LUN = -1;
/* By default, sshd allows ten sessions on a connection, and drops logins at random while ten are pending. */
constexpr int SESSIONS_MAX = 8;

/* --- the server --- */

/* ssh hands its command to a shell. */
static const char *quote_words(const struct worker_call *call, const char *const *words)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    atl_buf_text(&text, "LC_ALL=C");
    for (; *words != NULL; words++) {
        atl_buf_text(&text, " '");
        for (const char *at = *words; *at != '\0'; at++)
            if (*at == '\'')
                atl_buf_text(&text, "'\\''");
            else
                atl_buf_char(&text, *at);
        atl_buf_char(&text, '\'');
    }
    return atl_arena_strdup(call->arena, text.data);
}

/* Waits for a free session of the connection, which *ret_lock then holds. */
static enum atl_code take_session(const char *control, int *ret_lock, struct atl_error *err)
{
    struct atl_wait wait = atl_wait_begin(TARGET_TIMEOUT, 10 * ATL_MS);
    do {
        for (int i = 0; i < SESSIONS_MAX; i++) {
            ATL_FREE_AT_EXIT char *path = atl_format("%s.%d", control, i);
            *ret_lock = atl_lock_removable(path, false);
            if (*ret_lock >= 0)
                return ATL_OK;
        }
        worker_progress(0);
        wait.period += wait.period < 200 * ATL_MS ? 10 * ATL_MS : 0;
    } while (atl_wait_pause(&wait));
    return atl_fail(err, ATL_E_IO, NULL, "%d earlier commands on the server have not ended", SESSIONS_MAX);
}

/* The connection stays open for a minute. It belongs to one server and one key. */
enum atl_code worker_zfs_run_remote(struct worker_call *call, const struct atl_tool *tool, char **ret_output,
                                    struct atl_error *err)
{
    struct worker_portal portal = {0};
    const char *key = NULL;
    ATL_TRY(worker_iscsi_read_portal(call, &portal, err));
    if (call->credential == NULL)
        return atl_fail(err, ATL_E_INVALID, "keyring", "give the private ssh key for root@%s as keyring",
                        portal.host);
    ATL_TRY(
        worker_write_secret(call, "ssh", atl_arena_format(call->arena, "%s\n", call->credential), &key, err));
    const uint64_t hash = atl_fnv64_text(atl_fnv64_text(ATL_FNV64_INIT, portal.host), call->credential);
    const char *control =
        worker_private_path(call, "ssh", atl_arena_format(call->arena, "%016" PRIx64, hash));
    ATL_CLOSE_AT_EXIT int session = -1;
    if (call->verb != ATL_VERB_STATUS) /* a busy storage must not look dead */
        ATL_TRY(take_session(control, &session, err));
    struct atl_tool ssh = *tool;
    ssh.package = "openssh-client";
    ssh.argv = (const char *const[]){
        "ssh",
        "-F",
        "none",
        "-i",
        key,
        "-l",
        "root",
        "-S",
        control,
        "-oControlMaster=auto",
        "-oControlPersist=60",
        "-oBatchMode=yes",
        "-oIdentitiesOnly=yes",
        "-oLogLevel=ERROR",
        "-oConnectTimeout=4",
        "-oServerAliveInterval=5",
        "-oStrictHostKeyChecking=accept-new",
        atl_arena_format(call->arena, "-oUserKnownHostsFile=%s/known_hosts", call->state_dir),
        "--",
        portal.host,
        quote_words(call, tool->argv),
        NULL};
    return worker_run(call, &ssh, ret_output, err);
}

/* --- LUNs --- */

static const char *group_of(const struct worker_call *call)
{
    return call->settings->lio_tpg ?: "tpg1";
}

static const char *device_of(const struct worker_call *call, const char *volume)
{
    const char *base = call->settings->zfs_base_path;
    return atl_arena_format(call->arena, "%s/%s", base ?: "/dev/zvol", worker_zfs_name(call, volume, NULL));
}

static enum atl_code read_luns(struct worker_call *call, char **ret_text, struct atl_error *err)
{
    static const char script[] =
        "cd \"/sys/kernel/config/target/iscsi/$1/tpgt_${2#tpg}/lun\" 2>/dev/null || "
        "{ echo \"LIO on the server has no target $1 with $2\" >&2; exit 1; }; "
        "find . -type l -printf '%P %l\\n' | while read -r link store; do "
        "read -r device <\"$link/udev_path\"; read -r serial <\"$link/wwn/vpd_unit_serial\"; "
        "serial=${serial#*:}; echo \"${link%%/*} ${store##*/} ${serial##* } $device\"; done; "
        "cd \"../acls/$3\" 2>/dev/null || exit 0; echo acl; "
        "find . -type l -printf '%P %l\\n' | while read -r link lun; do "
        "echo \"map ${lun##*/} ${link%%/*}\"; done";
    const struct atl_tool tool = {.argv = (const char *const[]){"sh", "-c", script, "sh",
                                                                call->settings->target, group_of(call),
                                                                worker_iscsi_initiator(call), NULL},
                                  .timeout = WORKER_ZFS_REPORT_TIMEOUT};
    return worker_zfs_run_remote(call, &tool, ret_text, err);
}

/* Errors: ATL_E_ABSENT, without a text. */
static enum atl_code find_lun(struct worker_call *call, const char *volume, struct worker_lio_lun *ret_lun,
                              struct atl_error *err)
{
    char *luns = NULL;
    ATL_TRY(read_luns(call, &luns, err));
    return worker_lio_find(luns, device_of(call, volume), call->arena, ret_lun) ? ATL_OK : ATL_E_ABSENT;
}

/* targetcli succeeds also if a command has failed, so the caller checks the result. */
static enum atl_code run_targetcli(struct worker_call *call, const char *commands, char **ret_output,
                                   struct atl_error *err)
{
    const struct atl_tool tool = {
        .argv = (const char *const[]){"sh", "-c", "udevadm settle; targetcli 2>&1", NULL},
        .input = atl_arena_format(call->arena, "%s/ saveconfig\nexit\n", commands),
        .timeout = TARGET_TIMEOUT};
    return worker_zfs_run_remote(call, &tool, ret_output, err);
}

static const char *describe_mapping(struct worker_call *call, const char *volume, int number)
{
    char *store = worker_zfs_name(call, volume, NULL);
    for (char *slash = store; (slash = strchr(slash, '/')) != NULL;)
        *slash = '-';
    return atl_arena_format(call->arena,
                            "/backstores/block create name=%s dev=%s\n"
                            "/backstores/block/%s set attribute emulate_tpu=1\n"
                            "/iscsi/%s/%s/luns create /backstores/block/%s%s\n",
                            store, device_of(call, volume), store, call->settings->target, group_of(call),
                            store, number != ANY_LUN ? atl_arena_format(call->arena, " lun=%d", number) : "");
}

/* Gives the volume a LUN, unless it has one. */
static enum atl_code map_volume(struct worker_call *call, const char *volume, int number,
                                struct worker_lio_lun *ret_lun, struct atl_error *err)
{
    char *output = NULL;
    if (strpbrk(device_of(call, volume), " \t\r\n") != NULL)
        return atl_fail(err, ATL_E_INVALID, "zfs-base-path", "zfs-base-path: give a path without spaces");
    enum atl_code code = find_lun(call, volume, ret_lun, err);
    if (code != ATL_E_ABSENT)
        return code;
    code = run_targetcli(call, describe_mapping(call, volume, number), &output, err);
    if (code == ATL_OK)
        code = find_lun(call, volume, ret_lun, err);
    if (code == ATL_E_ABSENT)
        return atl_fail(err, ATL_E_IO, NULL, "targetcli has not created a LUN for '%s'", volume);
    return code;
}

static enum atl_code add_lun(struct worker_call *call, const char *volume, struct atl_error *err)
{
    return map_volume(call, volume, ANY_LUN, &(struct worker_lio_lun){0}, err);
}

/* LIO keeps the zvol open. The removal of the backstore takes its LUN along. */
static enum atl_code remove_lun(struct worker_call *call, const char *volume, struct atl_error *err)
{
    struct worker_lio_lun lun = {0};
    const enum atl_code code = find_lun(call, volume, &lun, err);
    if (code != ATL_OK)
        return code == ATL_E_ABSENT ? ATL_OK : code;
    return run_targetcli(call, atl_arena_format(call->arena, "/backstores/block delete %s\n", lun.backstore),
                         NULL, err);
}

/* --- verbs --- */

static enum atl_code remote_status(struct worker_call *call, struct atl_error *err)
{
    ATL_TRY(worker_zfs_status(call, &(uint64_t){0}, err));
    return read_luns(call, NULL, err);
}

static enum atl_code set_paths(struct worker_call *call, struct atl_error *err)
{
    char *luns = NULL;
    ATL_TRY(read_luns(call, &luns, err));
    for (size_t i = 0; i < call->out->n_volumes; i++) {
        Atoll__Storage__V1__WorkerVolume *volume = call->out->volumes[i];
        struct worker_lio_lun lun = {0};
        const bool is_mapped = worker_lio_find(luns, device_of(call, volume->name), call->arena, &lun) &&
                               lun.mapped != WORKER_LIO_UNMAPPED;
        volume->path = is_mapped ? worker_iscsi_url(call, (unsigned int)lun.mapped) : NULL;
    }
    return ATL_OK;
}

static enum atl_code remote_list(struct worker_call *call, struct atl_error *err)
{
    const enum atl_code code = worker_zfs_list(call, err);
    const char *owner = atl_arena_format(call->arena, "-%" PRIu32 "-", call->in->vmid);
    size_t kept = 0;
    for (size_t i = 0; i < call->out->n_volumes; i++)
        if (call->in->vmid == 0 || strstr(call->out->volumes[i]->name, owner) != NULL)
            call->out->volumes[kept++] = call->out->volumes[i];
    call->out->n_volumes = kept;
    return code == ATL_OK && kept > 0 ? set_paths(call, err) : code;
}

static enum atl_code remote_inspect(struct worker_call *call, struct atl_error *err)
{
    ATL_TRY(worker_zfs_inspect(call, err));
    return set_paths(call, err);
}

static enum atl_code remote_activate(struct worker_call *call, struct atl_error *err)
{
    const struct worker_dataset *dataset = NULL;
    struct worker_lio_lun lun = {0};
    ATL_TRY(worker_zfs_open(call, &dataset, err));
    ATL_TRY(map_volume(call, strrchr(dataset->name, '/') + 1, ANY_LUN, &lun, err));
    if (lun.mapped == WORKER_LIO_UNMAPPED)
        return atl_fail(err, ATL_E_IO, NULL, "the ACL of %s on the server lacks lun%u; map it with targetcli",
                        worker_iscsi_initiator(call), lun.number);
    const unsigned int mapped = (unsigned int)lun.mapped;
    ATL_TRY(worker_iscsi_check_serial(call, mapped, lun.serial, err));
    return worker_iscsi_activate_lun(call, mapped, dataset->size_bytes, err);
}

static enum atl_code remote_deactivate(struct worker_call *call, struct atl_error *err)
{
    ATL_TRY(worker_export_stop(call, err));
    if (call->in->snapshot != NULL)
        ATL_TRY(remove_lun(call, worker_zfs_view(call, call->in->snapshot), err));
    return worker_zfs_close_view(call, err);
}

static enum atl_code remote_resize(struct worker_call *call, struct atl_error *err)
{
    struct worker_datasets datasets = {0};
    ATL_TRY(worker_zfs_resize(call, err));
    ATL_TRY(worker_zfs_describe(call, call->in->volume, &datasets, err));
    return worker_export_grow(call, datasets.items[0].size_bytes, err);
}

/* The volume gets its LUN again when it is activated. */
static enum atl_code remote_rename(struct worker_call *call, struct atl_error *err)
{
    ATL_TRY(worker_export_stop(call, err));
    ATL_TRY(remove_lun(call, call->in->volume, err));
    return worker_zfs_rename(call, err);
}

static enum atl_code remote_remove(struct worker_call *call, struct atl_error *err)
{
    struct worker_datasets datasets = {0};
    ATL_TRY(worker_export_stop(call, err));
    ATL_TRY(worker_zfs_describe(call, call->in->volume, &datasets, err));
    for (size_t i = 1; i < datasets.count; i++)
        if (datasets.items[i].has_clones)
            ATL_TRY(remove_lun(call, worker_zfs_view(call, datasets.items[i].snapshot), err));
    ATL_TRY(remove_lun(call, call->in->volume, err));
    return worker_zfs_remove(call, err);
}

static enum atl_code remote_delete_snapshot(struct worker_call *call, struct atl_error *err)
{
    ATL_TRY(remove_lun(call, worker_zfs_view(call, call->in->snapshot), err));
    return worker_zfs_delete_snapshot(call, err);
}

/* An open zvol keeps its size. The LUN keeps its number, because saved memory names it. */
static enum atl_code remote_rollback(struct worker_call *call, struct atl_error *err)
{
    struct worker_lio_lun lun = {0};
    ATL_TRY(map_volume(call, call->in->volume, ANY_LUN, &lun, err));
    ATL_TRY(worker_zfs_rollback(call, err));
    ATL_TRY(remove_lun(call, call->in->volume, err));
    return map_volume(call, call->in->volume, (int)lun.number, &lun, err);
}

static enum atl_code remote_create(struct worker_call *call, struct atl_error *err)
{
    ATL_TRY(worker_zfs_create(call, err));
    return add_lun(call, call->in->volume, err);
}

const struct worker_verb worker_zfs[] = {
    {ATL_VERB_STATUS, remote_status},
    {ATL_VERB_LIST, remote_list},
    {ATL_VERB_INSPECT, remote_inspect},
    {ATL_VERB_CREATE, remote_create},
    {ATL_VERB_REMOVE, remote_remove},
    {ATL_VERB_RESIZE, remote_resize},
    {ATL_VERB_RENAME, remote_rename},
    {ATL_VERB_ACTIVATE, remote_activate},
    {ATL_VERB_DEACTIVATE, remote_deactivate},
    {ATL_VERB_SNAPSHOT, worker_zfs_snapshot},
    {ATL_VERB_ROLLBACK, remote_rollback},
    {ATL_VERB_DELETE_SNAPSHOT, remote_delete_snapshot},
    {ATL_VERB_PROTECT, worker_zfs_protect},
    {ATL_VERB_CLONE, worker_zfs_clone},
    {0},
};
