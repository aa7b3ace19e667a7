/*
 * The type iscsi: open-iscsi logs in, and the kernel shows each LUN as a device for each path.
 * A volume is CHANNEL.ID.LUN.scsi-WWID. Only the WWID counts, because a target may renumber its LUNs.
 */
#include <glob.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "drivers/iscsi.h"
#include "drivers/mount.h"
#include "io/fs.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

#define MULTIPATH "/sbin/multipath"
constexpr int DISCOVERY_PERIOD_S = 60;
constexpr int SECTOR_BYTES = 512;
constexpr int PORTALS_MAX = 16;

static enum atl_code run_tool(struct worker_call *call, const char *const *argv, char **ret_output,
                              struct atl_error *err)
{
    const struct atl_tool tool = {.argv = argv,
                                  .package =
                                      strcmp(argv[0], "iscsiadm") == 0 ? "open-iscsi" : "multipath-tools",
                                  .timeout = 30 * ATL_SECOND};
    return worker_run(call, &tool, ret_output, err);
}
#define RUN(call, ret_output, err, ...)                                                                      \
    run_tool(call, (const char *const[]){__VA_ARGS__, NULL}, ret_output, err)

/* Returns the matching paths in the arena. NULL ends them. */
static char **find_paths(const struct worker_call *call, const char *folder, const char *pattern)
{
    glob_t found;
    if (glob(atl_arena_format(call->arena, "%s/%s", folder, pattern), 0, NULL, &found) != 0)
        return atl_arena_new(call->arena, char *);
    char **paths = atl_arena_array(call->arena, char *, found.gl_pathc + 1);
    for (size_t i = 0; i < found.gl_pathc; i++)
        paths[i] = atl_arena_strdup(call->arena, found.gl_pathv[i]);
    globfree(&found);
    return paths;
}

static const char *last_part(const char *path)
{
    return strrchr(path, '/') + 1;
}

/* --- sessions --- */

/* Returns the folders of the target's sessions. NULL ends them. */
static char **find_sessions(const struct worker_call *call)
{
    char **sessions = find_paths(call, "/sys/class/iscsi_session", "session*");
    size_t kept = 0;
    for (size_t i = 0; sessions[i] != NULL; i++)
        if (call->settings->target != NULL &&
            strcasecmp(worker_read_attribute(call, sessions[i], "targetname"), call->settings->target) == 0)
            sessions[kept++] = sessions[i];
    sessions[kept] = NULL;
    return sessions;
}

static bool is_logged_in(const struct worker_call *call, const char *session)
{
    return strcmp(worker_read_attribute(call, session, "state"), "LOGGED_IN") == 0;
}

static bool has_session_with(const struct worker_call *call, const struct worker_portal *portal)
{
    for (char **session = find_sessions(call); *session != NULL; session++) {
        const char *connection = find_paths(call, *session, "device/connection*/iscsi_connection/*")[0];
        if (connection != NULL &&
            strcmp(worker_read_attribute(call, connection, "persistent_address"), portal->host) == 0 &&
            strcmp(worker_read_attribute(call, connection, "persistent_port"), portal->port) == 0)
            return true;
    }
    return false;
}

/* Finds new LUNs, and the new sizes of known ones. It also waits for the first scan after a login. */
static void rescan_sessions(struct worker_call *call)
{
    for (char **session = find_sessions(call); *session != NULL; session++)
        if (is_logged_in(call, *session)) /* after a failure, the known LUNs remain */
            (void)RUN(call, NULL, NULL, "iscsiadm", "--mode=session", "--sid",
                      last_part(*session) + strlen("session"), "--rescan");
}

static enum atl_code log_in(struct worker_call *call, const char *address, struct atl_error *err)
{
    struct worker_portal portal = {0};
    if (!worker_portal_read(address, call->arena, &portal) || has_session_with(call, &portal))
        return ATL_OK;
    ATL_TRY(worker_probe_port(portal.host, portal.port, err));
    return RUN(call, NULL, err, "iscsiadm", "--mode=node", "--targetname", call->settings->target, "--portal",
               portal.text, "--login");
}

/* Keeps the records that exist, because an administrator may have put CHAP secrets there. The storage's
 * portal comes first. */
static enum atl_code discover_portals(struct worker_call *call, const struct worker_portal *portal,
                                      const char *ret_portals[PORTALS_MAX], struct atl_error *err)
{
    auto found = pb_storage_worker_reply();
    char *output = NULL;
    size_t count = 0;
    ATL_TRY(worker_probe_port(portal->host, portal->port, err));
    ATL_TRY(RUN(call, &output, err, "iscsiadm", "--mode=discoverydb", "--type=sendtargets", "--portal",
                portal->text, "--discover", "--op=new"));
    worker_targets_read(output, call->arena, &found);
    for (size_t i = 0; i < found.n_findings && count < PORTALS_MAX; i++) {
        if (strcasecmp(found.findings[i]->name, call->settings->target) != 0)
            continue;
        const size_t at = strcmp(found.findings[i]->detail, portal->text) == 0 ? 0 : count;
        ret_portals[count++] = ret_portals[at];
        ret_portals[at] = found.findings[i]->detail;
    }
    if (count == 0)
        return atl_fail(err, ATL_E_IO, "target", "%s does not offer the target %s to this node", portal->text,
                        call->settings->target);
    return ATL_OK;
}

/* While the storage's portal is down, the records of an earlier discovery name the others. */
static void recall_portals(struct worker_call *call, const char *ret_portals[PORTALS_MAX])
{
    auto found = pb_storage_worker_reply();
    char *output = NULL;
    if (RUN(call, &output, NULL, "iscsiadm", "--mode=node") == ATL_OK)
        worker_targets_read(output, call->arena, &found);
    for (size_t i = 0, count = 0; i < found.n_findings && count < PORTALS_MAX; i++)
        if (strcasecmp(found.findings[i]->name, call->settings->target) == 0)
            ret_portals[count++] = found.findings[i]->detail;
}

/* Without multipath, a second session would only show each LUN twice. */
static enum atl_code add_sessions(struct worker_call *call, const struct worker_portal *portal,
                                  struct atl_error *err)
{
    const char *portals[PORTALS_MAX] = {0};
    const bool wants_all = access(MULTIPATH, X_OK) == 0;
    enum atl_code code = discover_portals(call, portal, portals, err);
    if (code != ATL_OK)
        recall_portals(call, portals);
    for (size_t i = 0; i < PORTALS_MAX && portals[i] != NULL && (wants_all || find_sessions(call)[0] == NULL);
         i++)
        if (log_in(call, portals[i], code == ATL_OK ? err : NULL) != ATL_OK)
            code = ATL_E_IO;
    rescan_sessions(call);
    return find_sessions(call)[0] != NULL ? ATL_OK : code;
}

/* --- LUNs --- */

struct lun {
    const char *name;
    const char *id;
    const char *disk; /* the folder in sysfs of a path, if possible of one that works */
    const char *map;  /* that of its multipath device, or NULL */
    size_t path_count;
};

struct luns {
    struct lun *items;
    size_t count;
    size_t capacity;
};

static const char *find_map(const struct worker_call *call, const char *disk)
{
    for (char **holder = find_paths(call, disk, "holders/dm-*"); *holder != NULL; holder++)
        if (atl_text_begins(worker_read_attribute(call, *holder, "dm/uuid"), "mpath-"))
            return *holder;
    return NULL;
}

static struct lun *find_lun(const struct luns *luns, const char *id)
{
    return ATL_FIND(luns->items, luns->count, id, id);
}

/* disk: .../HOST:CHANNEL:ID:LUN/block/sdX */
static void add_path(const struct worker_call *call, const char *disk, bool works, struct luns *luns)
{
    const char *id = worker_lun_id(worker_read_attribute(call, disk, "device/wwid"), call->arena);
    const char *device = atl_arena_strndup(call->arena, disk, (size_t)(strstr(disk, "/block/") - disk));
    if (id == NULL || strcmp(worker_read_attribute(call, device, "type"), "0") != 0)
        return;
    struct lun *lun = find_lun(luns, id);
    if (lun == NULL) {
        char *name = atl_arena_format(call->arena, "%s.%s", strchr(last_part(device), ':') + 1, id);
        for (char *colon = strchr(name, ':'); colon != NULL; colon = strchr(colon, ':'))
            *colon = '.';
        luns->items = atl_arena_grow(call->arena, luns->items, luns->count, &luns->capacity, sizeof *lun);
        lun = &luns->items[luns->count++];
        *lun = (struct lun){.name = name, .id = id, .disk = disk};
    }
    lun->path_count++;
    lun->disk = works ? disk : lun->disk;
    lun->map = lun->map ?: find_map(call, disk);
}

static struct luns read_luns(const struct worker_call *call)
{
    struct luns luns = {0};
    for (char **session = find_sessions(call); *session != NULL; session++)
        for (char **disk = find_paths(call, *session, "device/target*/*:*:*:*/block/*"); *disk != NULL;
             disk++)
            add_path(call, *disk, is_logged_in(call, *session), &luns);
    return luns;
}

static const char *device_path(const struct worker_call *call, const struct lun *lun)
{
    if (lun->map != NULL)
        return atl_arena_format(call->arena, "/dev/mapper/%s",
                                worker_read_attribute(call, lun->map, "dm/name"));
    return atl_arena_format(call->arena, "/dev/%s", last_part(lun->disk));
}

static uint64_t read_size(const struct worker_call *call, const char *folder)
{
    return strtoull(worker_read_attribute(call, folder, "size"), NULL, 10) * SECTOR_BYTES;
}

/* multipath makes a device only for a known WWID. Its device does not grow with its paths. */
static void update_maps(struct worker_call *call)
{
    const struct luns luns = read_luns(call);
    for (size_t i = 0; i < luns.count; i++) { /* the status reports a missing device */
        const struct lun *lun = &luns.items[i];
        const char *path = device_path(call, lun);
        if (lun->map == NULL && lun->path_count > 1 && RUN(call, NULL, NULL, MULTIPATH, "-a", path) == ATL_OK)
            (void)RUN(call, NULL, NULL, MULTIPATH, path);
        if (lun->map != NULL && read_size(call, lun->map) < read_size(call, lun->disk))
            (void)RUN(call, NULL, NULL, "multipathd", "resize", "map", last_part(path));
    }
}

static void add_volume(struct worker_call *call, const char *name, const struct lun *lun)
{
    const uint64_t size_bytes = read_size(call, lun->map ?: lun->disk);
    pb_storage_worker_volume_set_path(worker_add_volume(call, name, size_bytes), device_path(call, lun));
}

static enum atl_code list_luns(struct worker_call *call, struct atl_error *)
{
    rescan_sessions(call);
    update_maps(call);
    const struct luns luns = read_luns(call);
    for (size_t i = 0; i < luns.count; i++)
        add_volume(call, luns.items[i].name, &luns.items[i]);
    return ATL_OK;
}

/* An existing name may have another of the ids that udev gives the LUN. */
static const struct lun *find_named(const struct worker_call *call)
{
    const char *id = worker_lun_id_of_name(call->in->volume);
    const struct luns luns = read_luns(call);
    if (id == NULL || find_lun(&luns, id) != NULL)
        return id != NULL ? find_lun(&luns, id) : NULL;
    ATL_FREE_AT_EXIT char *device = realpath(atl_arena_format(call->arena, "/dev/disk/by-id/%s", id), NULL);
    if (device == NULL)
        return NULL;
    const char *folder = atl_arena_format(call->arena, "/sys/block/%s", last_part(device));
    const char *path = find_paths(call, folder, "slaves/*")[0];
    id = worker_lun_id(worker_read_attribute(call, path ?: folder, "device/wwid"), call->arena);
    return id != NULL ? find_lun(&luns, id) : NULL;
}

static enum atl_code inspect_lun(struct worker_call *call, struct atl_error *err)
{
    const struct lun *lun = find_named(call);
    if (lun == NULL) {
        rescan_sessions(call);
        update_maps(call);
        lun = find_named(call);
    }
    if (lun == NULL)
        return atl_fail(err, ATL_E_ABSENT, NULL, "volume '%s' does not exist", call->in->volume);
    add_volume(call, call->in->volume, lun);
    return ATL_OK;
}

static enum atl_code activate_lun(struct worker_call *call, struct atl_error *err)
{
    ATL_TRY(inspect_lun(call, err));
    call->out->path = call->out->volumes[0]->path;
    return ATL_OK;
}

/* The session stays, for the other LUNs. */
static enum atl_code deactivate_lun(struct worker_call *, struct atl_error *)
{
    return ATL_OK;
}

/* --- status --- */

/* The time of the file is that of the last discovery. */
static bool claim_discovery(const struct worker_call *call)
{
    struct stat st;
    const char *path = worker_private_path(call, "discoveries", call->in->storage);
    if (stat(path, &st) == 0 && labs(time(NULL) - st.st_mtime) < DISCOVERY_PERIOD_S)
        return false;
    (void)atl_fs_replace(path, "", 0, NULL, NULL); /* without it, each status discovers */
    return true;
}

static void add_warnings(struct worker_call *call, size_t sessions, size_t working)
{
    Atoll__Storage__V1__WorkerStatus *status = call->out->status;
    const struct luns luns = read_luns(call);
    size_t unmapped = 0;
    for (size_t i = 0; i < luns.count; i++)
        unmapped += luns.items[i].path_count > 1 && luns.items[i].map == NULL;
    status->warnings = atl_arena_array(call->arena, char *, 2);
    if (working < sessions)
        status->warnings[status->n_warnings++] =
            atl_arena_format(call->arena, "only %zu of %zu paths to the target work", working, sessions);
    if (unmapped > 0)
        status->warnings[status->n_warnings++] = atl_arena_strdup(
            call->arena,
            "a LUN has several paths but no multipath device, so it fails with one path; check multipathd");
}

static enum atl_code read_status(struct worker_call *call, struct atl_error *err)
{
    struct worker_portal portal = {0};
    size_t count = 0;
    size_t working = 0;
    ATL_TRY(worker_iscsi_read_portal(call, &portal, err));
    enum atl_code code = ATL_OK;
    if (claim_discovery(call) || find_sessions(call)[0] == NULL) {
        code = add_sessions(call, &portal, err);
        update_maps(call);
    }
    if (code != ATL_OK)
        return code;
    for (char **sessions = find_sessions(call); sessions[count] != NULL; count++)
        working += is_logged_in(call, sessions[count]);
    if (working == 0)
        return atl_fail(err, ATL_E_IO, NULL, "no path to the target %s works", call->settings->target);
    call->out->status = pb_storage_worker_status_new(call->arena);
    add_warnings(call, count, working);
    return ATL_OK;
}

const struct worker_verb worker_iscsi[] = {
    {ATL_VERB_STATUS, read_status},
    {ATL_VERB_SCAN, worker_iscsi_scan},
    {ATL_VERB_LIST, list_luns},
    {ATL_VERB_INSPECT, inspect_lun},
    {ATL_VERB_ACTIVATE, activate_lun},
    {ATL_VERB_DEACTIVATE, deactivate_lun},
    {0},
};
