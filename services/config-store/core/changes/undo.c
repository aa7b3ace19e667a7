/* The checks that every undo passes. */
#include "core/changes/undo.h"

#include <string.h>

#include "atoll/lxc/v1/lxc.atl.h"
#include "atoll/qemu/v1/qemu.atl.h"
#include "pure/array.h"
#include "pure/text.h"
#include "pure/upid.h"

void config_undo_add(struct config_undo *undo, const char *name, const char *value)
{
    ATL_PUSH(undo->arena, &undo->params,
             (struct atl_param){atl_arena_strdup(undo->arena, name), atl_arena_strdup(undo->arena, value)});
}

enum atl_code config_undo_fail_for_disk(const char *volume, struct atl_error *err)
{
    return atl_fail(err, ATL_E_STATE, NULL,
                    ATL_CODED("undo-disk-deleted", "cannot undo the change: the disk %s was deleted"),
                    volume);
}

/* Atoll sets and removes unusedN when a disk is detached or attached. */
static bool is_side_effect(const char *key)
{
    return atl_text_begins(key, "unused");
}

static enum atl_code check_settings(const Atoll__Changes__V1__Entry *entry, struct atl_error *err)
{
    bool has_setting = false;
    for (size_t i = 0; i < entry->n_difference; i++) {
        const char *key = entry->difference[i]->key;
        if (atl_message_field(&atl_msg_qemu_v1_Config, key) == NULL &&
            atl_message_field(&atl_msg_lxc_v1_Config, key) == NULL)
            return atl_fail(err, ATL_E_STATE, NULL,
                            ATL_CODED("undo-no-method", "cannot undo the change: no method sets '%s'"), key);
        has_setting = has_setting || !is_side_effect(key);
    }
    return has_setting
               ? ATL_OK
               : atl_fail(err, ATL_E_STATE, NULL,
                          ATL_CODED("undo-unused", "cannot undo the change: it has only unused disks"));
}

/* Other tasks also change the data on the disks, and the old settings would not fit that. */
static enum atl_code check_task(const char *task, struct atl_error *err)
{
    struct atl_upid upid;
    if (task == NULL || atl_upid_from_text(task, &upid, NULL) != ATL_OK ||
        strcmp(upid.type, "qmconfig") == 0 || strcmp(upid.type, "vzhotplug") == 0)
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL,
                    ATL_CODED("undo-task", "cannot undo the change: it is part of the task %s"), upid.type);
}

enum atl_code config_undo_check_kind(const Atoll__Changes__V1__Entry *entry, struct atl_error *err)
{
    const bool is_rule = atl_text_is(entry->part, CONFIG_PART_RULES);
    if (strcmp(entry->action, "change") != 0 ||
        (!is_rule && (entry->part != NULL || !atl_text_begins(entry->object, "guest/"))))
        return atl_fail(err, ATL_E_STATE, NULL,
                        ATL_CODED("undo-kind",
                                  "only a change of a guest's settings or of a firewall rule can be undone"));
    ATL_TRY(check_task(entry->task, err));
    if (entry->truncated || (is_rule && entry->n_difference != 1))
        return atl_fail(
            err, ATL_E_STATE, NULL,
            ATL_CODED("undo-too-large", "cannot undo the change: it has too many parts for one call"));

    for (size_t i = 0; i < entry->n_difference; i++)
        if (entry->difference[i]->hidden && entry->difference[i]->before != NULL)
            return atl_fail(
                err, ATL_E_STATE, NULL,
                ATL_CODED("undo-secret",
                          "cannot undo the change: the record does not keep the old value of '%s'"),
                entry->difference[i]->key);
    return is_rule ? ATL_OK : check_settings(entry, err);
}

enum atl_code config_undo_plan(struct config_undo *undo, const struct config_tree *tree,
                               struct atl_error *err)
{
    const Atoll__Changes__V1__Entry *entry = undo->stored->entry;
    if (entry->part == NULL && strcmp(entry->action, "change") == 0 && undo->stored->n_lost_volume > 0)
        return config_undo_fail_for_disk(undo->stored->lost_volume[0], err);
    ATL_TRY(config_undo_check_kind(entry, err));
    return entry->part != NULL ? config_undo_plan_rule(undo, tree, err)
                               : config_undo_plan_guest(undo, tree, err);
}

enum atl_code config_undo_check_later(const struct config_undo *undo, const Atoll__Changes__V1__Stored *later,
                                      struct atl_error *err)
{
    const Atoll__Changes__V1__Entry *entry = undo->stored->entry;
    for (size_t i = 0; i < later->n_lost_volume; i++) /* a newer disk may have its name */
        if (atl_list_has(&undo->volumes, later->lost_volume[i]))
            return config_undo_fail_for_disk(later->lost_volume[i], err);
    if (!atl_text_is(later->entry->part, entry->part))
        return ATL_OK;

    for (size_t i = 0; i < entry->n_difference; i++) {
        const char *key = entry->difference[i]->key;
        if (!is_side_effect(key) &&
            ATL_FIND_POINTER(later->entry->difference, later->entry->n_difference, key, key) != NULL)
            return atl_fail(err, ATL_E_STATE, NULL,
                            ATL_CODED("undo-changed-later",
                                      "cannot undo the change: %s '%s' was changed again%s%s, in %s"),
                            entry->part != NULL ? "the rule" : "the setting", key,
                            later->entry->user != NULL ? " by " : "", later->entry->user ?: "",
                            later->entry->id);
    }
    return ATL_OK;
}
