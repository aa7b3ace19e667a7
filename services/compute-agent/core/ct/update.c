/* Applies an update request to a container's configuration file. */
#include "core/ct/update.h"

#include <stdio.h>
#include <string.h>

#include "atoll/lxc/v1/lxc.msg.h"
#include "core/ct/effect.h"
#include "core/ct/volume.h"
#include "core/guest/guest.h"
#include "core/guest/traits.h"
#include "pure/base/text.h"

static const struct atl_message *const config_table = &atl_msg_lxc_v1_Config;

constexpr int UNUSED_MAX = 256;

bool compute_ct_next_name(const char **at, char ret_name[COMPUTE_CT_NAME])
{
    static const char gaps[] = " ,;\t\n!";
    if (*at == NULL)
        return false;
    *at += strspn(*at, gaps);
    size_t length = strcspn(*at, gaps);
    if (length == 0) {
        *at = NULL;
        return false;
    }
    size_t kept = length < COMPUTE_CT_NAME ? length : COMPUTE_CT_NAME - 1;
    memcpy(ret_name, *at, kept);
    ret_name[kept] = '\0';
    *at += length;
    return true;
}

static bool is_never_pending(const char *name)
{
    return compute_setting_has(&atl_msg_lxc_v1_Config, name, ATL_S_AT_ONCE | ATL_S_AS_LIMIT);
}

static bool is_limit(const char *name)
{
    return compute_setting_has(&atl_msg_lxc_v1_Config, name, ATL_S_AS_LIMIT);
}

static bool is_listed(const char *list, const char *key)
{
    char name[COMPUTE_CT_NAME];
    for (const char *at = list; compute_ct_next_name(&at, name);)
        if (strcmp(name, key) == 0)
            return true;
    return false;
}

static void cancel_pending_delete(struct compute_ct_doc *doc, const char *key)
{
    struct atl_buf text = {0};
    char name[COMPUTE_CT_NAME];
    for (const char *at = doc->pending_delete; compute_ct_next_name(&at, name);)
        if (strcmp(name, key) != 0)
            atl_buf_printf(&text, "%s%s", text.length > 0 ? "," : "", name);
    doc->pending_delete = text.length > 0 ? atl_arena_strdup(doc->arena, text.data) : NULL;
    atl_buf_done(&text);
}

static void add_pending_delete(struct compute_ct_doc *doc, const char *key)
{
    if (doc->pending_delete == NULL)
        doc->pending_delete = atl_arena_strdup(doc->arena, key);
    else if (!is_listed(doc->pending_delete, key))
        doc->pending_delete = atl_arena_format(doc->arena, "%s,%s", doc->pending_delete, key);
}

static const Atoll__Lxc__V1__Mp *mp_at(const Atoll__Lxc__V1__Config *config, const char *name)
{
    for (size_t i = 0; i < config->n_mp; i++) {
        char slot[16];
        (void)snprintf(slot, sizeof slot, "mp%" PRIu32, config->mp[i]->index);
        if (strcmp(slot, name) == 0)
            return config->mp[i]->value;
    }
    return NULL;
}

static bool is_mounted(const Atoll__Lxc__V1__Config *config, const char *volume)
{
    if (config->rootfs != NULL && config->rootfs->volume != NULL &&
        strcmp(config->rootfs->volume, volume) == 0)
        return true;
    for (size_t i = 0; i < config->n_mp; i++)
        if (config->mp[i]->value != NULL && config->mp[i]->value->volume != NULL &&
            strcmp(config->mp[i]->value->volume, volume) == 0)
            return true;
    return false;
}

static bool is_referenced(const Atoll__Lxc__V1__Config *config, const char *volume)
{
    if (is_mounted(config, volume))
        return true;
    for (size_t i = 0; i < config->n_unused; i++)
        if (config->unused[i]->value != NULL && strcmp(config->unused[i]->value->volume, volume) == 0)
            return true;
    return false;
}

bool compute_ct_add_unused(Atoll__Lxc__V1__Config *config, const char *volume, struct atl_arena *arena)
{
    if (compute_ct_volume_kind(volume) != COMPUTE_CT_VOLUME_EXISTING || is_referenced(config, volume))
        return true;
    bool is_occupied[UNUSED_MAX] = {false};
    for (size_t i = 0; i < config->n_unused; i++)
        if (config->unused[i]->index < UNUSED_MAX)
            is_occupied[config->unused[i]->index] = true;
    for (uint32_t index = 0; index < UNUSED_MAX; index++) {
        if (is_occupied[index])
            continue;
        auto slot = pb_lxc_unused_slot_new(arena);
        slot->index = index;
        slot->value = pb_lxc_unused_new(arena);
        slot->value->volume = atl_arena_strdup(arena, volume);
        Atoll__Lxc__V1__UnusedSlot **all =
            atl_arena_array(arena, Atoll__Lxc__V1__UnusedSlot *, config->n_unused + 1);
        for (size_t i = 0; i < config->n_unused; i++)
            all[i] = config->unused[i];
        all[config->n_unused++] = slot;
        config->unused = all;
        return true;
    }
    return false;
}

void compute_ct_drop_mounted_unused(Atoll__Lxc__V1__Config *config)
{
    size_t kept = 0;
    for (size_t i = 0; i < config->n_unused; i++)
        if (config->unused[i]->value == NULL || !is_mounted(config, config->unused[i]->value->volume))
            config->unused[kept++] = config->unused[i];
    config->n_unused = kept;
}

static bool clear_setting(struct compute_ct_doc *doc, const char *name)
{
    Atoll__Lxc__V1__Config *now = doc->now->config;
    const Atoll__Lxc__V1__Mp *mp = mp_at(now, name);
    const char *volume = mp != NULL ? mp->volume : NULL;
    (void)atl_message_clear(config_table, &now->base, name); /* may be unset */
    return volume == NULL || compute_ct_add_unused(now, volume, doc->arena);
}

/* Merges settings into the current configuration. Replaced volumes become unused. */
static bool merge_now(struct compute_ct_doc *doc, const Atoll__Lxc__V1__Config *set)
{
    Atoll__Lxc__V1__Config *now = doc->now->config;
    const char *replaced[UNUSED_MAX];
    size_t count = 0;
    for (size_t i = 0; i < set->n_mp && count < UNUSED_MAX; i++) {
        char name[16];
        (void)snprintf(name, sizeof name, "mp%" PRIu32, set->mp[i]->index);
        const Atoll__Lxc__V1__Mp *old = mp_at(now, name);
        if (old != NULL && old->volume != NULL)
            replaced[count++] = old->volume;
    }
    atl_message_merge(config_table, &now->base, &set->base, doc->arena);
    compute_ct_drop_mounted_unused(now);
    bool ok = true;
    for (size_t i = 0; i < count; i++)
        ok = compute_ct_add_unused(now, replaced[i], doc->arena) && ok;
    return ok;
}

bool compute_ct_doc_has_pending(const struct compute_ct_doc *doc)
{
    return doc->pending != NULL || doc->pending_delete != NULL;
}

bool compute_ct_doc_apply_pending(struct compute_ct_doc *doc)
{
    char name[COMPUTE_CT_NAME];
    if (!compute_ct_doc_has_pending(doc))
        return false;
    for (const char *at = doc->pending_delete; compute_ct_next_name(&at, name);)
        (void)clear_setting(doc, name); /* without a free slot, the volume stays unlisted */
    if (doc->pending != NULL)
        (void)merge_now(doc, doc->pending->config);
    doc->pending = NULL;
    doc->pending_delete = NULL;
    return true;
}

static Atoll__Lxc__V1__Config *decode_config(const struct atl_param *params, size_t count,
                                             struct atl_arena *arena)
{
    struct atl_errors errors = {0};
    ProtobufCMessage *message = NULL;
    if (atl_params_decode(config_table, params, count, arena, &message, &errors) != ATL_OK)
        return NULL;
    return (Atoll__Lxc__V1__Config *)message;
}

void compute_ct_doc_apply_one(struct compute_ct_doc *doc, const char *name)
{
    Atoll__Lxc__V1__Config *pending = doc->pending != NULL ? doc->pending->config : NULL;
    const struct atl_param param = {
        .name = name,
        .value = pending != NULL ? atl_message_text(config_table, &pending->base, name, doc->arena) : NULL};
    const Atoll__Lxc__V1__Config *one = param.value != NULL ? decode_config(&param, 1, doc->arena) : NULL;
    cancel_pending_delete(doc, name);
    if (one == NULL) {
        (void)clear_setting(doc, name); /* without a free slot, the volume stays unlisted */
        return;
    }
    (void)merge_now(doc, one);
    (void)atl_message_clear(config_table, &pending->base, name); /* it is set */
}

void compute_ct_drop_empty(Atoll__Lxc__V1__Config *config, struct atl_arena *arena)
{
    struct atl_param *params = NULL;
    size_t count = 0;
    atl_params_encode(config_table, &config->base, arena, &params, &count);
    for (size_t i = 0; i < count; i++)
        if (params[i].value[0] == '\0')
            (void)atl_message_clear(config_table, &config->base, params[i].name); /* it is set */
}

static void copy_name(char *to, const char *name)
{
    (void)atl_copy(to, ATL_FIELD_MAX, name);
}

static enum atl_code remove_setting(struct compute_ct_doc *doc, const struct compute_ct_update *update,
                                    const char *name, struct compute_ct_change *change, struct atl_error *err)
{
    Atoll__Lxc__V1__Config *now = doc->now->config;
    if (atl_message_field(config_table, name) == NULL)
        return atl_fail(err, ATL_E_INVALID, "delete", ATL_CODED("unknown-setting", "unknown setting '%s'"),
                        name);
    if (strcmp(name, "rootfs") == 0 || strcmp(name, "unprivileged") == 0 || strcmp(name, "arch") == 0 ||
        strcmp(name, "ostype") == 0)
        return atl_fail(err, ATL_E_INVALID, "delete",
                        ATL_CODED("option-required", "unable to delete required option '%s'"), name);
    if (update->set != NULL && atl_message_given(config_table, &update->set->base, name)) {
        char field[ATL_FIELD_MAX];
        copy_name(field, name);
        return atl_fail(err, ATL_E_INVALID, field, "you can't use '-%s' and -delete %s at the same time",
                        name, name);
    }
    if (doc->pending != NULL)
        (void)atl_message_clear(config_table, &doc->pending->config->base, name); /* may be unset */
    if (!atl_message_given(config_table, &now->base, name))
        return ATL_OK;
    if (update->running && !is_never_pending(name)) {
        add_pending_delete(doc, name);
        return ATL_OK;
    }
    if (atl_text_begins(name, "unused")) {
        const char *volume = atl_message_text(config_table, &now->base, name, doc->arena);
        const char **all = atl_arena_array(doc->arena, const char *, change->freed_count + 1);
        for (size_t i = 0; i < change->freed_count; i++)
            all[i] = change->freed[i];
        all[change->freed_count++] = atl_arena_strndup(doc->arena, volume, strcspn(volume, ","));
        change->freed = all;
    }
    change->limits = change->limits || is_limit(name);
    if (!clear_setting(doc, name))
        return atl_fail(err, ATL_E_LIMIT, "delete", "all slots from unused0 to unused255 are occupied");
    return ATL_OK;
}

static enum atl_code check_settable(const struct compute_ct_doc *doc, const char *name, const char *value,
                                    struct atl_error *err)
{
    char field[ATL_FIELD_MAX];
    copy_name(field, name);
    if (compute_ct_same_effect(doc->now->config, name, value, doc->arena))
        return ATL_OK;
    if (strcmp(name, "unprivileged") == 0 || strcmp(name, "arch") == 0)
        return atl_fail(err, ATL_E_INVALID, field,
                        ATL_CODED("option-read-only", "Unable to modify read-only option: '%s'"), name);
    if (atl_text_begins(name, "unused"))
        return atl_fail(err, ATL_E_INVALID, field, "unused volumes can be deleted or used, but not set");
    return ATL_OK;
}

/* Applies the settings that can change immediately, and makes the others pending. */
static enum atl_code apply_settings(struct compute_ct_doc *doc, const struct compute_ct_update *update,
                                    struct compute_ct_change *change, struct atl_error *err)
{
    struct atl_param *params = NULL;
    size_t count = 0;
    if (update->running && update->set->template_ && !doc->now->config->template_)
        return atl_fail(
            err, ATL_E_INVALID, "template",
            ATL_CODED("template-stop-ct", "a running container cannot become a template; stop it first"));
    atl_params_encode(config_table, &update->set->base, doc->arena, &params, &count);
    struct atl_param *live = atl_arena_array(doc->arena, struct atl_param, count + 1);
    struct atl_param *later = atl_arena_array(doc->arena, struct atl_param, count + 1);
    size_t live_count = 0;
    size_t later_count = 0;
    for (size_t i = 0; i < count; i++) {
        const bool is_empty = params[i].value[0] == '\0';
        if (is_empty)
            ATL_TRY(remove_setting(doc, &(const struct compute_ct_update){.running = update->running},
                                   params[i].name, change, err));
        else
            ATL_TRY(check_settable(doc, params[i].name, params[i].value, err));
        if (is_empty)
            continue;
        cancel_pending_delete(doc, params[i].name);
        if (update->running && !is_never_pending(params[i].name) &&
            !compute_ct_same_effect(doc->now->config, params[i].name, params[i].value, doc->arena)) {
            later[later_count++] = params[i];
            continue;
        }
        live[live_count++] = params[i];
        change->limits = change->limits || is_limit(params[i].name);
        if (doc->pending != NULL)
            (void)atl_message_clear(config_table, &doc->pending->config->base,
                                    params[i].name); /* may be unset */
    }
    Atoll__Lxc__V1__Config *now = decode_config(live, live_count, doc->arena);
    Atoll__Lxc__V1__Config *wait = decode_config(later, later_count, doc->arena);
    if (now == NULL || wait == NULL)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "cannot convert the parsed settings");
    if (!merge_now(doc, now))
        return atl_fail(err, ATL_E_LIMIT, NULL, "all slots from unused0 to unused255 are occupied");
    if (later_count > 0 && doc->pending == NULL)
        doc->pending = compute_ct_file_new(doc->arena);
    if (later_count > 0)
        atl_message_merge(config_table, &doc->pending->config->base, &wait->base, doc->arena);
    return ATL_OK;
}

static char *join_with_blanks(const char *list, struct atl_arena *arena)
{
    if (list == NULL)
        return NULL;
    char *joined = atl_arena_strdup(arena, list);
    size_t length = 0;
    for (const char *at = list + strspn(list, ",; "); *at != '\0'; at += strspn(at, ",; ")) {
        const size_t word = strcspn(at, ",; ");
        if (length > 0)
            joined[length++] = ' ';
        memcpy(joined + length, at, word);
        length += word;
        at += word;
    }
    joined[length] = '\0';
    return joined;
}

void compute_ct_normalize(Atoll__Lxc__V1__Config *set, struct atl_arena *arena)
{
    set->nameserver = join_with_blanks(set->nameserver, arena);
    set->searchdomain = join_with_blanks(set->searchdomain, arena);
    for (size_t i = 0; i < set->n_net; i++)
        if (set->net[i]->value != NULL && set->net[i]->value->type == NULL)
            set->net[i]->value->type = atl_arena_strdup(arena, "veth");
}

void compute_ct_fill_macs(Atoll__Lxc__V1__Config *config, const Atoll__Lxc__V1__Config *old,
                          const uint8_t *random, const char *prefix, struct atl_arena *arena)
{
    for (size_t i = 0; i < config->n_net && i < COMPUTE_CT_RANDOM / 6; i++) {
        Atoll__Lxc__V1__NetSlot *slot = config->net[i];
        if (slot->value == NULL || slot->value->hwaddr != NULL)
            continue;
        for (size_t j = 0; old != NULL && j < old->n_net; j++)
            if (old->net[j]->index == slot->index && old->net[j]->value != NULL)
                slot->value->hwaddr = old->net[j]->value->hwaddr;
        if (slot->value->hwaddr != NULL)
            continue;
        char mac[COMPUTE_MAC_TEXT];
        compute_mac_text(prefix, random + 6 * i, mac);
        slot->value->hwaddr = atl_arena_strdup(arena, mac);
    }
}

/* Includes current and pending interfaces, so that a repeated request gets the same MAC addresses. */
static const Atoll__Lxc__V1__Config *all_nets(const struct compute_ct_doc *doc)
{
    struct compute_ct_doc undeleted = *doc;
    undeleted.pending_delete = NULL;
    return compute_ct_doc_desired(&undeleted);
}

/* Does any section, a snapshot included, mount the volume? */
static bool is_needed(const struct compute_ct_doc *doc, const char *volume)
{
    for (size_t i = 0; i < doc->count; i++)
        if (is_mounted(((const Atoll__Lxc__V1__File *)doc->sections[i].message)->config, volume))
            return true;
    return doc->pending != NULL && is_mounted(doc->pending->config, volume);
}

/* Deleting unusedN destroys the volume. If a mount point needs the volume, only the entry is removed. */
static enum atl_code check_freed(const struct compute_ct_doc *doc, struct compute_ct_change *change,
                                 struct atl_error *err)
{
    const char **freed = atl_arena_array(doc->arena, const char *, change->freed_count + 1);
    size_t count = 0;
    for (size_t i = 0; i < change->freed_count; i++)
        if (!is_needed(doc, change->freed[i]))
            freed[count++] = change->freed[i];
    if (count > 0 && doc->now->config->has_protection && doc->now->config->protection)
        return atl_fail_for(
            err, ATL_REASON_GUEST_IS_PROTECTED, NULL,
            ATL_CODED("volume-protected", "can't remove volume '%s' - protection mode enabled"), freed[0]);
    change->freed = freed;
    change->freed_count = count;
    return ATL_OK;
}

/* Returns the volumes of the pending mount points, NULL-terminated. */
static const char **pending_volumes(const struct compute_ct_doc *doc)
{
    const Atoll__Lxc__V1__Config *config = doc->pending != NULL ? doc->pending->config : NULL;
    const char **volumes = atl_arena_array(doc->arena, const char *, config != NULL ? config->n_mp + 1 : 1);
    for (size_t i = 0, count = 0; config != NULL && i < config->n_mp; i++)
        if (config->mp[i]->value != NULL && config->mp[i]->value->volume != NULL)
            volumes[count++] = config->mp[i]->value->volume;
    return volumes;
}

/* The volume of a reverted pending mount point becomes unusedN, unless it is being freed. */
static enum atl_code remember_reverted_volumes(struct compute_ct_doc *doc, const char *const *volumes,
                                               const struct compute_ct_change *change, struct atl_error *err)
{
    for (; *volumes != NULL; volumes++) {
        bool freed = false;
        for (size_t i = 0; i < change->freed_count; i++)
            freed = freed || strcmp(change->freed[i], *volumes) == 0;
        if (!freed && !is_needed(doc, *volumes) &&
            !compute_ct_add_unused(doc->now->config, *volumes, doc->arena))
            return atl_fail(err, ATL_E_LIMIT, NULL, "all slots from unused0 to unused255 are occupied");
    }
    return ATL_OK;
}

static enum atl_code check_still_template(const Atoll__Lxc__V1__Config *config, struct atl_error *err)
{
    const char *root = config->rootfs != NULL ? config->rootfs->volume : NULL;
    if ((config->has_template_ && config->template_) || root == NULL || root[0] == '/')
        return ATL_OK;
    const char *name =
        strrchr(root, strchr(root, '/') != NULL ? '/' : ':'); /* a linked clone also names its base */
    if (name == NULL || !atl_text_begins(name + 1, "base"))
        return ATL_OK;
    return atl_fail(err, ATL_E_INVALID, "template",
                    "the volumes of a template are read-only; clone it instead");
}

static enum atl_code check_digest_and_lock(const struct compute_ct_doc *doc,
                                           const struct compute_ct_update *update, struct atl_error *err)
{
    ATL_TRY(atl_digest_check(doc->digest, update->digest, err));
    return compute_guest_check_unlocked(&compute_ct_kind, compute_ct_doc_lock(doc), err);
}

enum atl_code compute_ct_doc_update(struct compute_ct_doc *doc, const struct compute_ct_update *update,
                                    struct compute_ct_change *ret_change, struct atl_error *err)
{
    struct compute_ct_change change = {0};
    char name[COMPUTE_CT_NAME];
    ATL_TRY(check_digest_and_lock(doc, update, err));
    bool was_template = doc->now->config->template_;
    const char **old_pending = pending_volumes(doc);
    for (const char *at = update->revert; compute_ct_next_name(&at, name);) {
        if (atl_message_field(config_table, name) == NULL)
            return atl_fail(err, ATL_E_INVALID, "revert",
                            ATL_CODED("unknown-setting", "unknown setting '%s'"), name);
        if (doc->pending != NULL)
            (void)atl_message_clear(config_table, &doc->pending->config->base, name); /* may be unset */
        cancel_pending_delete(doc, name);
    }
    for (const char *at = update->remove; compute_ct_next_name(&at, name);) {
        if (strcmp(name, "lock") == 0)
            continue; /* check_digest_and_lock() has found none */
        ATL_TRY(remove_setting(doc, update, name, &change, err));
    }
    if (update->set != NULL) {
        auto set = pb_lxc_config_new(doc->arena);
        atl_message_merge(config_table, &set->base, &update->set->base, doc->arena);
        compute_ct_normalize(set, doc->arena);
        compute_ct_fill_macs(set, all_nets(doc), update->random, update->mac_prefix, doc->arena);
        struct compute_ct_update filled = *update;
        filled.set = set;
        ATL_TRY(apply_settings(doc, &filled, &change, err));
    }
    if (was_template)
        ATL_TRY(check_still_template(doc->now->config, err));
    ATL_TRY(check_freed(doc, &change, err));
    ATL_TRY(remember_reverted_volumes(doc, old_pending, &change, err));
    *ret_change = change;
    return ATL_OK;
}
