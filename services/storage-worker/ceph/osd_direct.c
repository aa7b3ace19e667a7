/* Creates an OSD on a whole disk. It serves nodes without systemd, where ceph-volume cannot activate one. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "ceph/node.h"
#include "io/fs.h"
#include "io/random.h"
#include "pure/codec/json_write.h"
#include "pure/formats/json_read.h"

static enum atl_code register_osd(struct worker_ceph_job *node, const char *uuid, struct atl_error *err)
{
    const char *old = node->job->name;
    const char *json = atl_json_format(node->arena, "{'prefix':'osd new','format':'json','uuid':'%s'%s%s}",
                                       uuid, old != NULL ? ",\"id\":" : "", old ?: "");
    char *output = NULL;
    ATL_TRY(worker_ceph_command(node, json, &output, err));

    ATL_JSON_AT_EXIT json_object *answer = atl_json_parse(output, strlen(output));
    if (atl_json_get(answer, "osdid") == NULL)
        return atl_fail(err, ATL_E_IO, NULL, "Ceph has not named the new OSD");
    node->report->text = atl_arena_format(node->arena, "%" PRId64, atl_json_number(answer, "osdid"));
    return ATL_OK;
}

static enum atl_code format_disk(struct worker_ceph_job *node, const char *draft, const char *uuid,
                                 struct atl_error *err)
{
    static const char caps[] =
        "\"mon\",\"allow profile osd\",\"mgr\",\"allow profile osd\",\"osd\",\"allow *\"";
    struct atl_arena *arena = node->arena;
    const char *id = node->report->text;
    const char *class = node->job->layout->crush_device_class;
    ATL_TRY(worker_ceph_fetch_key(node, atl_arena_format(arena, "osd.%s", id), caps,
                                  atl_arena_format(arena, "%s/keyring", draft), err));
    if (class != NULL)
        ATL_TRY(atl_fs_replace(atl_arena_format(arena, "%s/crush_device_class", draft), class, strlen(class),
                               NULL, err));
    if (symlink(node->job->layout->dev, atl_arena_format(arena, "%s/block", draft)) != 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot link the disk to %s: %s", draft, strerror(errno));
    return WORKER_CEPH_RUN(node, err, "ceph-osd", "ceph-osd", "--mkfs", "--id", id, "--osd-uuid", uuid,
                           "--osd-data", draft, "--osd-objectstore=bluestore", "--log-file=/dev/null");
}

/*
 * Removes a failed OSD from Ceph. One that replaces another keeps its place in the CRUSH map for the next
 * try.
 */
static void unregister_osd(struct worker_ceph_job *node)
{
    const char *json =
        atl_json_format(node->arena, "{'prefix':'osd %s-actual','id':%s,'yes_i_really_mean_it':true}",
                        node->job->name != NULL ? "destroy" : "purge", node->report->text);
    (void)worker_ceph_command(node, json, NULL, NULL); /* the caller reports the first failure */
}

enum atl_code worker_ceph_create_direct_osd(struct worker_ceph_job *node, struct atl_error *err)
{
    char uuid[ATL_UUID_SIZE];
    const char *draft = NULL;
    ATL_TRY(worker_ceph_begin_folder(node, "osd", "osd", &draft, err));
    ATL_TRY(register_osd(node, atl_random_uuid(uuid), err));

    enum atl_code code = format_disk(node, draft, uuid, err);
    if (code == ATL_OK)
        code = worker_ceph_commit_folder(node, draft, "osd", node->report->text, err);
    if (code == ATL_OK)
        return worker_ceph_control_daemon(node, ATL_CEPH_CREATE, "osd", node->report->text, err);
    unregister_osd(node);
    return code;
}
