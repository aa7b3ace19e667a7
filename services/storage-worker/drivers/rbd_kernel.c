/* The type rbd: maps images through the kernel; see ceph.h. The key goes to sysfs, never into an argument. */
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "core/rbd.h"
#include "drivers/ceph.h"
#include "drivers/export.h"
#include "io/fs.h"
#include "io/wait.h"
#include "tool/module.h"

#define BUS "/sys/bus/rbd"

enum atl_code worker_krbd_load(struct worker_call *call, struct atl_error *err)
{
    struct atl_tool tool = atl_module_load("rbd", call->arena);
    tool.timeout = ATL_MINUTE;
    if (access(BUS, F_OK) == 0 || (worker_run(call, &tool, NULL, NULL) == ATL_OK && access(BUS, F_OK) == 0))
        return ATL_OK;
    return atl_fail(err, ATL_E_IO, "krbd", "the kernel of this node has no module rbd; set krbd to 0");
}

/* Returns 0 or an errno. The module has one of two files for each command. */
static int send_command(const struct worker_call *call, const char *command, const char *text)
{
    ATL_CLOSE_AT_EXIT int fd =
        open(atl_arena_format(call->arena, BUS "/%s_single_major", command), O_WRONLY | O_CLOEXEC);
    if (fd < 0)
        fd = open(atl_arena_format(call->arena, BUS "/%s", command), O_WRONLY | O_CLOEXEC);
    worker_expect(ATL_MINUTE);
    return fd >= 0 && write(fd, text, strlen(text)) >= 0 ? 0 : errno;
}

/* --- mappings: two clusters can have the same names, and the kernel reuses the numbers of devices --- */

static const char *link_path(const struct worker_call *call)
{
    return worker_export_path(call, call->in->volume, call->in->snapshot);
}

/* The record identifies the mapping. It is written first, so that a crash leaves no unknown mapping. */
static const char *record_path(const struct worker_call *call)
{
    return atl_arena_format(call->arena, "%s,krbd", link_path(call));
}

static const char *identify_device(const struct worker_call *call, const char *folder)
{
    static const char *const names[] = {"cluster_fsid", "pool", "pool_ns", "name", "current_snap"};
    const char *identity = "";
    for (size_t i = 0; i < ATL_COUNT(names); i++)
        identity =
            atl_arena_format(call->arena, "%s%s\n", identity, worker_read_attribute(call, folder, names[i]));
    return identity;
}

/* Returns the number of the device, or NULL. */
static const char *find_device(const struct worker_call *call, const char *identity)
{
    glob_t found;
    const char *number = NULL;
    if (glob(BUS "/devices/*", GLOB_NOSORT, NULL, &found) != 0)
        return NULL;
    for (size_t i = 0; i < found.gl_pathc && number == NULL; i++)
        if (strcmp(worker_read_attribute(call, found.gl_pathv[i], "name"), call->in->volume) == 0 &&
            strcmp(identify_device(call, found.gl_pathv[i]), identity) == 0)
            number = atl_arena_strdup(call->arena, strrchr(found.gl_pathv[i], '/') + 1);
    globfree(&found);
    return number;
}

static enum atl_code read_monitors(const struct worker_call *call, const struct worker_ceph *ceph,
                                   struct worker_monitors *ret_monitors, struct atl_error *err)
{
    const char *command[] = {"{\"prefix\":\"mon dump\",\"format\":\"json\"}"};
    char *report = NULL;
    size_t size = 0;
    const int result = RADOS(mon_command)(ceph->cluster, command, 1, NULL, 0, &report, &size, NULL, NULL);
    const char *json = result == 0 && size > 0 ? atl_arena_strndup(call->arena, report, size) : "";
    RADOS(buffer_free)(report);
    if (!worker_monitors_read(json, call->arena, ret_monitors))
        return atl_fail(err, ATL_E_IO, NULL, "Ceph does not list its monitors for client.%s", ceph->user);
    return ATL_OK;
}

static enum atl_code add_device(const struct worker_call *call, const struct worker_ceph *ceph,
                                const struct worker_monitors *monitors, struct atl_error *err)
{
    const char *space = call->settings->namespace_;
    const char *const words[] = {ceph->user, ceph->key, ceph->pool, space};
    for (size_t i = 0; i < ATL_COUNT(words); i++)
        if (words[i] != NULL && !worker_krbd_word_ok(words[i]))
            return atl_fail(err, ATL_E_INVALID, "krbd",
                            "the kernel accepts no blank or comma in the names of Ceph");
    const char *request = atl_arena_format(
        call->arena, "%s name=%s,mount_timeout=20%s%s%s%s%s%s%s %s %s %s", monitors->addresses, ceph->user,
        ceph->key != NULL ? ",secret=" : "", ceph->key ?: "", space != NULL ? ",_pool_ns=" : "", space ?: "",
        monitors->is_v2 ? ",ms_mode=prefer-crc" : "", call->in->read_only ? ",ro" : "",
        call->in->for_windows ? ",rxbounce" : "", ceph->pool, call->in->volume, call->in->snapshot ?: "-");
    const int error = send_command(call, "add", request);
    if (error == 0)
        return ATL_OK;
    return atl_fail(err, ATL_E_IO, NULL, "the kernel cannot map '%s': %s", call->in->volume,
                    error == ENXIO ? "it lacks a feature of the image; dmesg names it" : strerror(error));
}

static enum atl_code link_device(struct worker_call *call, const char *number, struct atl_error *err)
{
    char *path = atl_arena_strdup(call->arena, link_path(call));
    const char *draft = atl_arena_format(call->arena, "%s,link", path);
    if (number == NULL)
        return atl_fail(err, ATL_E_IO, NULL, "the kernel shows no device for '%s'", call->in->volume);
    (void)unlink(draft); /* a crash may have left it */
    if (symlink(atl_arena_format(call->arena, "/dev/rbd%s", number), draft) != 0 || rename(draft, path) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot create '%s': %s", path, strerror(errno));
    call->out->path = path;
    return ATL_OK;
}

enum atl_code worker_krbd_map(struct worker_call *call, const struct worker_ceph *ceph, struct atl_error *err)
{
    struct worker_monitors monitors = {0};
    ATL_TRY(worker_krbd_load(call, err));
    ATL_TRY(read_monitors(call, ceph, &monitors, err));
    const char *identity =
        atl_arena_format(call->arena, "%s\n%s\n%s\n%s\n%s\n", monitors.fsid, ceph->pool,
                         call->settings->namespace_ ?: "", call->in->volume, call->in->snapshot ?: "-");
    worker_export_make_folder(call);
    ATL_TRY(atl_fs_replace(record_path(call), identity, strlen(identity), NULL, err));
    if (find_device(call, identity) == NULL)
        ATL_TRY(add_device(call, ceph, &monitors, err));
    return link_device(call, find_device(call, identity), err);
}

bool worker_krbd_is_mapped(const struct worker_call *call)
{
    char identity[1024];
    return atl_fs_read_text(record_path(call), identity, sizeof identity, NULL, NULL) == ATL_OK &&
           find_device(call, identity) != NULL;
}

/* udev opens a device for a moment after each writer. */
enum atl_code worker_krbd_unmap(struct worker_call *call, struct atl_error *err)
{
    char identity[1024];
    if (atl_fs_read_text(record_path(call), identity, sizeof identity, NULL, NULL) != ATL_OK)
        return ATL_OK;
    const char *number = find_device(call, identity);
    int error = number != NULL ? send_command(call, "remove", number) : 0;
    for (struct atl_wait wait = atl_wait_begin(5 * ATL_SECOND, 50 * ATL_MS);
         error == EBUSY && atl_wait_pause(&wait);)
        error = send_command(call, "remove", number);
    if (error == EBUSY)
        return atl_fail(err, ATL_E_CONFLICT, NULL, "volume '%s' is in use", call->in->volume);
    if (error != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot unmap '%s': %s", call->in->volume, strerror(error));
    (void)unlink(
        record_path(call)); /* one that stays matches no device; worker_export_stop() removes the link */
    return ATL_OK;
}
