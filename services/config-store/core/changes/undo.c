/* The checks that every undo passes. */
#include "core/changes/undo.h"

#include <string.h>

#include "atoll/firewall/v1/common.atl.h"
#include "atoll/lxc/v1/lxc.atl.h"
#include "atoll/qemu/v1/qemu.atl.h"
#include "core/changes/sheets.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/base/upid.h"

void config_undo_add(struct config_undo *undo, const char *name, const char *value)
{
    ATL_PUSH(undo->arena, &undo->params,
             (struct atl_param){atl_arena_strdup(undo->arena, name), atl_arena_strdup(undo->arena, value)});
}

void config_undo_add_guard(struct config_undo *undo, const Atoll__Firewall__V1__Guard *guard)
{
    struct atl_param *params = NULL;
    size_t count = 0;
    if (guard != NULL && atl_message_field(undo->rpc->input, "server-address") != NULL)
        atl_params_encode(&atl_msg_firewall_v1_Guard, &guard->base, undo->arena, &params, &count);
    for (size_t i = 0; i < count; i++)
        config_undo_add(undo, params[i].name, params[i].value);
}

enum atl_code config_undo_decode(const struct config_undo *undo, ProtobufCMessage **ret_input,
                                 struct atl_error *err)
{
    struct atl_errors errors;
    errors.count = errors.dropped = 0;
    if (atl_params_decode(undo->rpc->input, undo->params.items, undo->params.count, undo->arena, ret_input,
                          &errors) == ATL_OK &&
        atl_validate(undo->rpc->input, *ret_input, &errors) == ATL_OK)
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL, "cannot undo the change: %s: %s",
                    errors.count > 0 ? errors.items[0].field : "",
                    errors.count > 0 ? errors.items[0].text : "");
}

enum atl_code config_undo_fail_for_key(const char *key, struct atl_error *err)
{
    return atl_fail(err, ATL_E_STATE, NULL,
                    ATL_CODED("undo-no-method", "cannot undo the change: no method sets '%s'"), key);
}

static enum atl_code fail_for_disk(const char *volume, struct atl_error *err)
{
    return atl_fail(err, ATL_E_STATE, NULL,
                    ATL_CODED("undo-disk-deleted",
                              "cannot undo the change: the disk %s was deleted; look for it in the bin"),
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
            return config_undo_fail_for_key(key, err);
        has_setting = has_setting || !is_side_effect(key);
    }
    return has_setting
               ? ATL_OK
               : atl_fail(err, ATL_E_STATE, NULL,
                          ATL_CODED("undo-unused", "cannot undo the change: it has only unused disks"));
}

/* Other tasks also change the data on the disks, and the old settings would not fit that. */
enum atl_code config_undo_check_task(const char *task, struct atl_error *err)
{
    struct atl_upid upid;
    if (task == NULL || atl_upid_from_text(task, &upid, NULL) != ATL_OK ||
        strcmp(upid.type, "qmconfig") == 0 || strcmp(upid.type, "vzhotplug") == 0)
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL,
                    ATL_CODED("undo-task", "cannot undo the change: it is part of the task %s"), upid.type);
}

enum undo_way { NO_UNDO, UNDO_GUEST, UNDO_RULE, UNDO_OPTIONS, UNDO_PERMISSION, UNDO_OBJECT };

static enum undo_way way_of(const Atoll__Changes__V1__Entry *entry)
{
    if (entry->part == NULL && config_change_kind_of(entry->object).routes != NULL)
        return UNDO_OBJECT;
    if (strcmp(entry->action, "change") != 0)
        return NO_UNDO;
    if (atl_text_is(entry->part, CONFIG_PART_RULES))
        return UNDO_RULE;
    if (entry->part != NULL)
        return strcmp(entry->part, CONFIG_PART_OPTIONS) == 0 ? UNDO_OPTIONS : NO_UNDO;
    if (atl_text_begins(entry->object, "permission/"))
        return UNDO_PERMISSION;
    return atl_text_begins(entry->object, "guest/") ? UNDO_GUEST : NO_UNDO;
}

/* An editor removes only the line of a disk. The ordinary method then looks for the disk on its storage. */
static size_t count_deleted_disks(const Atoll__Changes__V1__Stored *stored)
{
    const char *via = stored->entry->via;
    return atl_text_is(via, "config-fs") || atl_text_is(via, "cli") ? 0 : stored->n_lost_volume;
}

enum atl_code config_undo_check_secrets(const Atoll__Changes__V1__Entry *entry, struct atl_error *err)
{
    for (size_t i = 0; i < entry->n_difference; i++) {
        const Atoll__Changes__V1__Difference *difference = entry->difference[i];
        if (config_lacks_old_value(difference))
            return atl_fail(
                err, ATL_E_STATE, NULL,
                ATL_CODED("undo-secret",
                          "cannot undo the change: the record does not keep the old value of '%s'"),
                difference->key);
        if (strcmp(difference->key, "encryption-key") == 0)
            return atl_fail(
                err, ATL_E_STATE, NULL,
                ATL_CODED("undo-key", "cannot undo the change: that would discard the key of backups"));
    }
    return ATL_OK;
}

enum atl_code config_undo_check_kind(const Atoll__Changes__V1__Stored *stored, struct atl_error *err)
{
    const Atoll__Changes__V1__Entry *entry = stored->entry;
    const enum undo_way way = way_of(entry);
    if (way == NO_UNDO)
        return atl_fail(err, ATL_E_STATE, NULL,
                        ATL_CODED("undo-kind", "a change of this kind cannot be undone"));
    if (count_deleted_disks(stored) > 0)
        return fail_for_disk(stored->lost_volume[0], err);
    ATL_TRY(config_undo_check_task(entry->task, err));
    if (entry->truncated || (way == UNDO_RULE && entry->n_difference != 1) ||
        (way == UNDO_PERMISSION && !config_undo_fits_one_grant(entry)))
        return atl_fail(
            err, ATL_E_STATE, NULL,
            ATL_CODED("undo-too-large", "cannot undo the change: it has too many parts for one call"));
    ATL_TRY(config_undo_check_secrets(entry, err));
    return way == UNDO_GUEST ? check_settings(entry, err) : ATL_OK;
}

enum atl_code config_undo_plan(struct config_undo *undo, const struct config_tree *tree,
                               struct atl_error *err)
{
    ATL_TRY(config_undo_check_kind(undo->stored, err));
    const enum undo_way way = way_of(undo->stored->entry);
    if (way == UNDO_PERMISSION) {
        config_undo_plan_permission(undo);
        return ATL_OK;
    }
    if (way == UNDO_RULE || way == UNDO_OPTIONS)
        return (way == UNDO_RULE ? config_undo_plan_rule : config_undo_plan_options)(undo, tree, err);
    return (way == UNDO_GUEST ? config_undo_plan_guest : config_undo_plan_object)(undo, tree, err);
}

enum atl_code config_undo_check_sibling(const struct config_undo *undo,
                                        const Atoll__Changes__V1__Entry *sibling, struct atl_error *err)
{
    if (way_of(undo->stored->entry) != UNDO_PERMISSION || strcmp(sibling->action, "delete") != 0)
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL,
                    ATL_CODED("undo-part-of-removal",
                              "cannot undo the change alone: it is a part of the removal of %s; "
                              "'atoll undo %s' brings all of that back"),
                    sibling->object, undo->stored->entry->id);
}

/* Any later setting stands against the undo of a creation or a removal. */
static const char *find_changed_key(const Atoll__Changes__V1__Entry *entry,
                                    const Atoll__Changes__V1__Entry *later)
{
    for (size_t i = 0; i < later->n_difference; i++) {
        const char *key = later->difference[i]->key;
        if (strcmp(entry->action, "change") != 0 ||
            (!is_side_effect(key) &&
             ATL_FIND_POINTER(entry->difference, entry->n_difference, key, key) != NULL))
            return key;
    }
    return NULL;
}

enum atl_code config_undo_check_later(const struct config_undo *undo,
                                      const Atoll__Changes__V1__Stored *stored, struct atl_error *err)
{
    const Atoll__Changes__V1__Entry *entry = undo->stored->entry;
    const Atoll__Changes__V1__Entry *later = stored->entry;
    const bool is_same = strcmp(later->object, entry->object) == 0;
    if (strcmp(later->action, "create") == 0 && (is_same || atl_list_has(&undo->named, later->object)))
        return atl_fail(
            err, ATL_E_STATE, NULL,
            ATL_CODED("undo-created-again", "cannot undo the change: %s was created again, in %s"),
            later->object, later->id);
    if (!is_same)
        return ATL_OK;
    if (strcmp(later->action, "delete") == 0)
        return atl_fail(err, ATL_E_STATE, NULL,
                        ATL_CODED("undo-object-deleted", "cannot undo the change: its object was deleted"));
    for (size_t i = 0; i < count_deleted_disks(stored); i++) /* a newer disk may have its name */
        if (atl_list_has(&undo->volumes, stored->lost_volume[i]))
            return fail_for_disk(stored->lost_volume[i], err);

    const char *key = atl_text_is(later->part, entry->part) ? find_changed_key(entry, later) : NULL;
    if (key == NULL)
        return ATL_OK;
    return atl_fail(
        err, ATL_E_STATE, NULL,
        ATL_CODED("undo-changed-later", "cannot undo the change: %s '%s' was changed again%s%s, in %s"),
        way_of(entry) == UNDO_RULE ? "the rule" : "the setting", key, later->user != NULL ? " by " : "",
        later->user ?: "", later->id);
}
