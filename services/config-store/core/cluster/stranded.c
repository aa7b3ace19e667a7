/* The rules for moving and deleting the configuration of a stranded guest. */
#include "core/cluster/stranded.h"

#include <stdlib.h>
#include <string.h>

#include "core/tree/options.h"
#include "pure/base/text.h"
#include "pure/config/files.h"

static bool is_member(const struct config_stranded *guest, const char *node)
{
    for (const char *const *member = guest->members; *member != NULL; member++)
        if (atl_text_is(*member, node))
            return true;
    return false;
}

/* The last state of a guest stays in the view for a while after its node is lost. */
static bool is_online(const struct config_stranded *guest, const char *node)
{
    size_t count = 0;
    struct config_node_row *const *nodes = config_status_nodes(guest->status, &count);
    for (size_t i = 0; i < count; i++)
        if (atl_text_is(nodes[i]->name, node))
            return nodes[i]->online;
    return false;
}

static bool is_protected(const struct config_file *file)
{
    char value[8];
    char *text = atl_file_plain(file->path, file->bytes, file->size);
    bool found = config_line_value(text, "protection", value, sizeof value) && atl_text_is(value, "1");
    free(text);
    return found;
}

static bool has_running_task(const struct config_stranded *guest, const char *node)
{
    size_t count = 0;
    struct config_task_row *const *tasks = config_status_tasks(guest->status, &count);
    for (size_t i = 0; i < count; i++) {
        const Atoll__Cluster__V1__TasksRow *task = &tasks[i]->row;
        if (!task->has_endtime && atl_text_is(task->node, node) && task->id != NULL &&
            strtoul(task->id, NULL, 10) == guest->vmid)
            return true;
    }
    return false;
}

/* A member keeps its guest unless it reports that the guest is stopped and that nothing works on it. */
static enum atl_code check_idle(const struct config_stranded *guest,
                                const Atoll__Cluster__V1__ResourcesRow *row, struct atl_error *err)
{
    /* HA recovers a resource only after it has fenced its node. */
    if (!is_online(guest, row->node) && (guest->node_is_off || atl_text_is(row->hastate, "recovery")))
        return ATL_OK;
    if (!is_online(guest, row->node))
        return atl_fail(
            err, ATL_E_STATE, NULL,
            "guest %u may still run on node '%s', which does not answer; if that node is switched "
            "off, add --node-is-off 1",
            guest->vmid, row->node);
    if (atl_text_is(row->status, "unknown"))
        return atl_fail(err, ATL_E_STATE, NULL,
                        "guest %u may still run on node '%s', which is online but does not report its guests",
                        guest->vmid, row->node);
    if (!atl_text_is(row->status, "stopped"))
        return atl_fail(err, ATL_E_STATE, NULL, "guest %u runs on node '%s'; migrate it or stop it first",
                        guest->vmid, row->node);
    if (row->lock != NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "guest %u is locked (%s)", guest->vmid, row->lock);
    if (has_running_task(guest, row->node))
        return atl_fail(err, ATL_E_STATE, NULL, "a task works on guest %u; try again when it has ended",
                        guest->vmid);
    if (row->hastate != NULL && !atl_text_is(row->hastate, "error") &&
        !atl_text_is(row->hastate, "stopped") && !atl_text_is(row->hastate, "disabled") &&
        !atl_text_is(row->hastate, "ignored"))
        return atl_fail(err, ATL_E_STATE, NULL, "guest %u is in HA state '%s'; use 'atoll ha relocate'",
                        guest->vmid, row->hastate);
    return ATL_OK;
}

/* Returns NULL if there is no such guest. */
static const Atoll__Cluster__V1__ResourcesRow *find_guest(const struct config_stranded *guest,
                                                          struct atl_arena *arena, const char **ret_path)
{
    const struct config_file *file = config_tree_guest(guest->tree, guest->vmid);
    const struct config_guest_row *found = config_status_find_guest(guest->status, guest->vmid);
    if (file == NULL || found == NULL)
        return NULL;
    struct config_guest_path location = config_guest_path(file->path);
    if (!atl_text_is(found->row.node, location.node))
        return NULL; /* another request has just moved it */
    *ret_path = atl_arena_strdup(arena, file->path);
    return &found->row;
}

enum atl_code config_stranded_move(const struct config_stranded *guest, const char *target,
                                   struct atl_arena *arena, struct config_op *ret_op, struct atl_error *err)
{
    const char *path = NULL;
    const Atoll__Cluster__V1__ResourcesRow *row = find_guest(guest, arena, &path);
    if (row == NULL)
        return atl_fail(err, ATL_E_ABSENT, "vmid", "guest %u does not exist", guest->vmid);
    if (!is_member(guest, target))
        return atl_fail(err, ATL_E_INVALID, "target",
                        ATL_CODED("node-not-in-cluster", "node '%s' is not in the cluster"), target);
    if (atl_text_is(row->node, target))
        return atl_fail(err, ATL_E_INVALID, "target", "guest %u is already on node '%s'", guest->vmid,
                        target);
    if (is_member(guest, row->node))
        ATL_TRY(check_idle(guest, row, err));
    const char *below_node = path + strlen("nodes/") + strlen(row->node);
    *ret_op = (struct config_op){
        .kind = CONFIG_RENAME, .path = path, .to = atl_arena_format(arena, "nodes/%s%s", target, below_node)};
    return ATL_OK;
}

enum atl_code config_stranded_check_template(const struct config_stranded *guest, struct atl_arena *arena,
                                             struct atl_error *err)
{
    const char *path = NULL;
    const Atoll__Cluster__V1__ResourcesRow *row = find_guest(guest, arena, &path);
    if (row == NULL || !row->template_ || row->lock != NULL || is_online(guest, row->node))
        return atl_fail(err, ATL_E_STATE, NULL, "guest %u is no unlocked template of an offline node",
                        guest->vmid);
    return ATL_OK;
}

enum atl_code config_stranded_release(const struct config_stranded *guest, struct atl_arena *arena,
                                      struct atl_error *err)
{
    const char *path = NULL;
    const Atoll__Cluster__V1__ResourcesRow *row = find_guest(guest, arena, &path);
    if (row == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "another request has just changed guest %u", guest->vmid);
    if (!is_member(guest, row->node))
        return ATL_OK;
    enum atl_code code = check_idle(guest, row, err);
    if (code == ATL_OK || is_online(guest, row->node))
        return code;
    return atl_fail(err, code, NULL,
                    "guest %u may still run on node '%s', which does not answer; if that node is switched "
                    "off, run 'mkdir /etc/pve/priv/lock/node-off-%s'",
                    guest->vmid, row->node, row->node);
}

enum atl_code config_stranded_forget(const struct config_stranded *guest, bool force, struct atl_arena *arena,
                                     struct config_op *ret_op, struct atl_error *err)
{
    const char *path = NULL;
    const Atoll__Cluster__V1__ResourcesRow *row = find_guest(guest, arena, &path);
    if (row == NULL)
        return atl_fail(err, ATL_E_ABSENT, "vmid", "guest %u does not exist", guest->vmid);
    const char *type = atl_text_is(row->type, "qemu") ? "vm" : "ct";
    if (is_member(guest, row->node))
        return atl_fail(
            err, ATL_E_STATE, NULL,
            "node '%s' is still in the cluster; use 'atoll %s delete %u', or remove the node first",
            row->node, type, guest->vmid);
    if (row->hastate != NULL)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "guest %u is an HA resource; run 'atoll ha resource delete %s:%u' first", guest->vmid,
                        type, guest->vmid);
    if (!force && is_protected(config_tree_guest(guest->tree, guest->vmid)))
        return atl_fail(err, ATL_E_STATE, NULL, "guest %u is protected; add --force 1 to delete it",
                        guest->vmid);
    *ret_op = (struct config_op){.kind = CONFIG_DELETE, .path = path};
    return ATL_OK;
}
