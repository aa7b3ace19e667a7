/* The volumes in a container's file, and the rules for snapshots, clones, templates and moves. */
#include "core/ct/slots.h"

#include <string.h>

#include "atoll/lxc/v1/lxc.msg.h"
#include "core/ct/update.h"
#include "core/ct/volume.h"
#include "core/guest/guest.h"
#include "pure/base/text.h"
#include "pure/guest/import_lock.h"

static const struct atl_message *const config_table = &atl_msg_lxc_v1_Config;

static Atoll__Lxc__V1__Config *config_of(const struct atl_section *section)
{
    return ((Atoll__Lxc__V1__File *)section->message)->config;
}

static bool is_unused(const char *name)
{
    return atl_text_begins(name, "unused");
}

/* --- slots --- */

static const struct compute_ct_slot *find_volume(const struct compute_ct_slot *slots, const char *volume)
{
    for (; slots->name != NULL; slots++)
        if (strcmp(*slots->volume, volume) == 0)
            return slots;
    return NULL;
}

static void add_slot(struct compute_ct_slot *slots, size_t *count, const char *name, char **volume,
                     char **size)
{
    if (*volume == NULL || compute_ct_volume_kind(*volume) != COMPUTE_CT_VOLUME_EXISTING)
        return;
    bool repeated = find_volume(slots, *volume) != NULL;
    slots[(*count)++] =
        (struct compute_ct_slot){.name = name, .volume = volume, .size = size, .repeated = repeated};
}

struct compute_ct_slot *compute_ct_slots(const Atoll__Lxc__V1__Config *config, struct atl_arena *arena)
{
    struct compute_ct_slot *slots =
        atl_arena_array(arena, struct compute_ct_slot, config->n_mp + config->n_unused + 2);
    size_t count = 0;
    if (config->rootfs != NULL)
        add_slot(slots, &count, "rootfs", &config->rootfs->volume, &config->rootfs->size);
    for (size_t i = 0; i < config->n_mp; i++)
        if (config->mp[i]->value != NULL)
            add_slot(slots, &count, atl_arena_format(arena, "mp%" PRIu32, config->mp[i]->index),
                     &config->mp[i]->value->volume, &config->mp[i]->value->size);
    for (size_t i = 0; i < config->n_unused; i++)
        if (config->unused[i]->value != NULL)
            add_slot(slots, &count, atl_arena_format(arena, "unused%" PRIu32, config->unused[i]->index),
                     &config->unused[i]->value->volume, NULL);
    return slots;
}

struct compute_ct_slot *compute_ct_slots_mounted(const Atoll__Lxc__V1__Config *config,
                                                 struct atl_arena *arena)
{
    Atoll__Lxc__V1__Config mounted = *config;
    mounted.n_unused = 0;
    return compute_ct_slots(&mounted, arena);
}

char *compute_ct_slot_volume(const struct compute_ct_doc *doc, const char *name)
{
    for (const struct compute_ct_slot *slot = compute_ct_slots(doc->now->config, doc->arena);
         slot->name != NULL; slot++)
        if (strcmp(slot->name, name) == 0)
            return *slot->volume;
    return NULL;
}

static bool has_user_quota(const Atoll__Lxc__V1__Config *config, const char *volume)
{
    const Atoll__Lxc__V1__Rootfs *rootfs = config->rootfs;
    for (size_t i = 0; i < config->n_mp; i++) {
        const Atoll__Lxc__V1__Mp *mp = config->mp[i]->value;
        if (mp != NULL && mp->quota && mp->volume != NULL && strcmp(mp->volume, volume) == 0)
            return true;
    }
    return rootfs != NULL && rootfs->quota && rootfs->volume != NULL && strcmp(rootfs->volume, volume) == 0;
}

bool compute_ct_volume_needs_image(const struct compute_ct_doc *doc, const char *volume)
{
    return has_user_quota(doc->now->config, volume) ||
           (doc->pending != NULL && has_user_quota(doc->pending->config, volume));
}

static size_t count_uses(const Atoll__Lxc__V1__Config *config, const char *volume, struct atl_arena *arena)
{
    size_t count = 0;
    for (const struct compute_ct_slot *slot = compute_ct_slots(config, arena); slot->name != NULL; slot++)
        count += strcmp(*slot->volume, volume) == 0;
    return count;
}

static bool is_pending(const struct compute_ct_doc *doc, const char *volume)
{
    return doc->pending != NULL && count_uses(doc->pending->config, volume, doc->arena) > 0;
}

static bool is_listed(char *const *volumes, size_t count, const char *volume)
{
    return ATL_TEXTS_HAVE(volumes, count, volume);
}

char **compute_ct_doc_volumes(const struct compute_ct_doc *doc, size_t *ret_count)
{
    size_t count = 0;
    size_t capacity = 0;
    char **volumes = atl_arena_grow(doc->arena, NULL, count, &capacity, sizeof *volumes);
    for (size_t i = 0; i < doc->count; i++) {
        const struct compute_ct_slot *slot = compute_ct_slots(config_of(&doc->sections[i]), doc->arena);
        for (; slot->name != NULL; slot++) {
            if (is_listed(volumes, count, *slot->volume))
                continue;
            volumes[count++] = *slot->volume;
            volumes = atl_arena_grow(doc->arena, volumes, count, &capacity, sizeof *volumes);
        }
    }
    volumes[count] = NULL;
    *ret_count = count;
    return volumes;
}

const char *compute_ct_snapshot_of_volume(const struct compute_ct_doc *doc, const char *volume)
{
    for (size_t i = 1; i < doc->count; i++)
        if (compute_snapshots_is_snapshot(&doc->sections[i]) &&
            count_uses(config_of(&doc->sections[i]), volume, doc->arena) > 0)
            return doc->sections[i].name;
    return NULL;
}

void compute_ct_replace_volume(struct compute_ct_doc *doc, const char *volume, const char *replacement)
{
    const Atoll__Lxc__V1__File *const files[] = {doc->now, doc->pending};
    for (size_t i = 0; i < ATL_COUNT(files) && files[i] != NULL; i++)
        for (const struct compute_ct_slot *slot = compute_ct_slots(files[i]->config, doc->arena);
             slot->name != NULL; slot++)
            if (strcmp(*slot->volume, volume) == 0)
                *slot->volume = atl_arena_strdup(doc->arena, replacement);
}

/* --- snapshots --- */

struct compute_snapshots compute_ct_snapshots(struct compute_ct_doc *doc)
{
    return (struct compute_snapshots){
        .table = &atl_msg_lxc_v1_File, .sections = &doc->sections, .count = &doc->count, .arena = doc->arena};
}

void compute_ct_roll_back(struct compute_ct_doc *doc, const char *name)
{
    const struct compute_snapshots file = compute_ct_snapshots(doc);
    const struct compute_ct_slot *slot = compute_ct_slots_mounted(doc->now->config, doc->arena);
    compute_snapshots_roll_back(&file, name);
    compute_ct_drop_mounted_unused(doc->now->config);
    for (; slot->name != NULL; slot++)
        if (!is_pending(doc, *slot->volume)) /* without a free slot, the volume stays unlisted */
            (void)compute_ct_add_unused(doc->now->config, *slot->volume, doc->arena);
}

void compute_ct_remove_snapshot(struct compute_ct_doc *doc, const char *name, uint32_t vmid)
{
    const struct compute_snapshots file = compute_ct_snapshots(doc);
    const struct atl_section *snapshot = compute_snapshots_find(&file, name);
    if (snapshot == NULL)
        return;
    const struct compute_ct_slot *slot = compute_ct_slots(config_of(snapshot), doc->arena);
    compute_snapshots_remove(&file, name);
    for (; slot->name != NULL; slot++)
        if (compute_ct_volume_owned(*slot->volume, vmid) && !is_pending(doc, *slot->volume) &&
            compute_ct_snapshot_of_volume(doc, *slot->volume) == NULL)
            (void)compute_ct_add_unused(doc->now->config, *slot->volume, doc->arena); /* as above */
}

/* --- checks --- */

static enum atl_code check_changeable(const struct compute_ct_doc *doc, struct atl_error *err)
{
    if (doc->now->config->template_)
        return atl_fail(
            err, ATL_E_STATE, NULL,
            ATL_CODED("template-volumes", "the volumes of a template cannot be changed; clone it first"));
    return compute_guest_check_unlocked(&compute_ct_kind, compute_ct_doc_lock(doc), err);
}

static enum atl_code check_owned(const char *name, const char *volume, uint32_t vmid, struct atl_error *err)
{
    if (compute_ct_volume_owned(volume, vmid))
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL,
                    ATL_CODED("volume-of-other", "%s: volume '%s' belongs to another guest"), name, volume);
}

static enum atl_code check_root_is_volume(const struct compute_ct_doc *doc, struct atl_error *err)
{
    if (compute_ct_slot_volume(doc, "rootfs") != NULL)
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL, "rootfs is not a volume of a storage");
}

static enum atl_code check_all_owned(const struct compute_ct_doc *doc, uint32_t vmid, struct atl_error *err)
{
    enum atl_code code = check_root_is_volume(doc, err);
    const struct compute_ct_slot *slot = compute_ct_slots_mounted(doc->now->config, doc->arena);
    for (; code == ATL_OK && slot->name != NULL; slot++)
        code = check_owned(slot->name, *slot->volume, vmid, err);
    return code;
}

enum atl_code compute_ct_check_snapshot(struct compute_ct_doc *doc, uint32_t vmid, const char *name,
                                        struct atl_error *err)
{
    const struct compute_snapshots file = compute_ct_snapshots(doc);
    ATL_TRY(check_changeable(doc, err));
    ATL_TRY(compute_snapshots_check_name(&file, name, err));
    return check_all_owned(doc, vmid, err);
}

static enum atl_code find_snapshot(struct compute_ct_doc *doc, const char *name, bool complete,
                                   const struct atl_section **ret_section, struct atl_error *err)
{
    const struct compute_snapshots file = compute_ct_snapshots(doc);
    *ret_section = compute_snapshots_require(&file, name, complete, err);
    if (*ret_section != NULL)
        return ATL_OK;
    return compute_snapshots_find(&file, name) != NULL ? ATL_E_STATE : ATL_E_ABSENT;
}

enum atl_code compute_ct_check_has_snapshot(struct compute_ct_doc *doc, const char *name, bool complete,
                                            struct atl_error *err)
{
    const struct atl_section *section = NULL;
    ATL_TRY(compute_guest_check_unlocked(&compute_ct_kind, compute_ct_doc_lock(doc), err));
    return find_snapshot(doc, name, complete, &section, err);
}

enum atl_code compute_ct_check_template(struct compute_ct_doc *doc, uint32_t vmid, bool running,
                                        struct atl_error *err)
{
    const struct compute_snapshots file = compute_ct_snapshots(doc);
    if (running)
        return atl_fail(
            err, ATL_E_STATE, NULL,
            ATL_CODED("template-running-ct", "you can't convert a CT to template if the CT is running"));
    if (compute_snapshots_count(&file) > 0)
        return atl_fail(
            err, ATL_E_STATE, NULL,
            ATL_CODED("template-snapshots", "a container with snapshots cannot become a template"));
    ATL_TRY(compute_guest_check_unlocked(&compute_ct_kind, compute_ct_doc_lock(doc), err));
    return check_all_owned(doc, vmid, err);
}

static bool is_occupied(const struct compute_ct_doc *doc, const char *name)
{
    return atl_message_given(config_table, &doc->now->config->base, name) ||
           (doc->pending != NULL && atl_message_given(config_table, &doc->pending->config->base, name));
}

static const Atoll__Lxc__V1__Mp *find_mp(const Atoll__Lxc__V1__Config *config, const char *name,
                                         struct atl_arena *arena)
{
    for (size_t i = 0; i < config->n_mp; i++)
        if (strcmp(atl_arena_format(arena, "mp%" PRIu32, config->mp[i]->index), name) == 0)
            return config->mp[i]->value;
    return NULL;
}

static enum atl_code check_path_is_free(const struct compute_ct_doc *target, const Atoll__Lxc__V1__Mp *mp,
                                        struct atl_error *err)
{
    const Atoll__Lxc__V1__Config *config = compute_ct_doc_desired(target);
    for (size_t i = 0; mp != NULL && mp->mp != NULL && i < config->n_mp; i++) {
        const Atoll__Lxc__V1__Mp *other = config->mp[i]->value;
        if (other != NULL && other->mp != NULL &&
            strcmp(compute_ct_path_tidy(other->mp, target->arena),
                   compute_ct_path_tidy(mp->mp, target->arena)) == 0)
            return atl_fail(err, ATL_E_INVALID, "target-volume",
                            "the other container already mounts mp%" PRIu32
                            " at '%s'; move the volume to unusedN",
                            config->mp[i]->index, mp->mp);
    }
    return ATL_OK;
}

static enum atl_code check_give(const struct compute_ct_doc *doc, const struct compute_ct_doc *target,
                                const Atoll__Lxc__V1__MoveVolumeRequest *request, struct atl_error *err)
{
    const char *name = request->target_volume ?: request->volume;
    const char *volume = compute_ct_slot_volume(doc, request->volume);
    atl_assert(volume != NULL); /* the caller has found it */
    if (request->target_vmid == request->vmid)
        return atl_fail(err, ATL_E_INVALID, "target-vmid", "the volume already belongs to this container");
    if (strcmp(request->volume, "rootfs") == 0)
        return atl_fail(err, ATL_E_INVALID, "volume", "a container cannot give away its root volume");
    if (is_occupied(target, name))
        return atl_fail(err, ATL_E_INVALID, "target-volume", "CT %" PRIu32 " already has %s",
                        request->target_vmid, name);
    if (is_unused(request->volume) && !is_unused(name))
        return atl_fail(err, ATL_E_INVALID, "target-volume",
                        "an unused volume has no path; move it to unusedN");
    if (count_uses(doc->now->config, volume, doc->arena) > 1 || is_pending(doc, volume))
        return atl_fail(err, ATL_E_STATE, NULL, "another mount point or a pending change uses '%s'", volume);
    ATL_TRY(atl_digest_check(target->digest, request->target_digest, err));
    if (!is_unused(name))
        ATL_TRY(check_path_is_free(target, find_mp(doc->now->config, request->volume, doc->arena), err));
    return check_changeable(target, err);
}

enum atl_code compute_ct_check_move(const struct compute_ct_doc *doc, const struct compute_ct_doc *target,
                                    const Atoll__Lxc__V1__MoveVolumeRequest *request, bool running,
                                    struct atl_error *err)
{
    const char *volume = compute_ct_slot_volume(doc, request->volume);
    if ((request->storage != NULL) == (target != NULL))
        return atl_fail(err, ATL_E_INVALID, "storage", "give either storage or target-vmid");
    if (volume == NULL)
        return atl_fail(err, ATL_E_INVALID, "volume", "%s is not set, or is a path of the host",
                        request->volume);
    ATL_TRY(check_changeable(doc, err));
    ATL_TRY(atl_digest_check(doc->digest, request->digest, err));
    ATL_TRY(check_owned(request->volume, volume, request->vmid, err));
    const char *snapshot = compute_ct_snapshot_of_volume(doc, volume);
    if (running && !is_unused(request->volume))
        return atl_fail(err, ATL_E_STATE, NULL,
                        ATL_CODED("move-running-ct", "cannot move volumes of a running container"));
    if (snapshot != NULL && (request->delete_ || target != NULL))
        return atl_fail(err, ATL_E_STATE, NULL,
                        ATL_CODED("snapshot-needs-volume", "snapshot '%s' needs the volume '%s'"), snapshot,
                        volume);
    if (target != NULL)
        return check_give(doc, target, request, err);
    if (strcmp(compute_ct_volume_store(volume, doc->arena), request->storage) == 0)
        return atl_fail(err, ATL_E_INVALID, "storage",
                        ATL_CODED("volume-there", "the volume is already on storage '%s'"), request->storage);
    return ATL_OK;
}

/* --- clones and moves --- */

enum atl_code compute_ct_clone_doc(struct compute_ct_doc *source, const Atoll__Lxc__V1__CloneRequest *request,
                                   bool running, struct compute_ct_doc *ret_clone, struct atl_error *err)
{
    const struct compute_snapshots file = compute_ct_snapshots(source);
    const struct atl_section *section = &source->sections[0];
    const char *lock = compute_ct_doc_lock(source);
    if (request->snapname == NULL || compute_guest_lock_is(lock, "destroyed") ||
        compute_guest_lock_is(lock, ATL_IMPORT_LOCK))
        ATL_TRY(compute_guest_check_unlocked(&compute_ct_kind, lock, err));
    else
        ATL_TRY(find_snapshot(source, request->snapname, true, &section, err));
    if (running && request->snapname == NULL)
        return atl_fail(
            err, ATL_E_STATE, NULL,
            ATL_CODED("clone-running-ct", "a running container can be cloned only from a snapshot"));
    struct compute_ct_doc clone;
    compute_ct_doc_new(NULL, source->arena, &clone);
    clone.sections[0] = compute_snapshots_copy_settings(&file, section, ATL_S_NOT_IN_CLONE);
    clone.now = (Atoll__Lxc__V1__File *)clone.sections[0].message;
    Atoll__Lxc__V1__Config *config = clone.now->config;
    config->description = request->description ?: source->now->config->description;
    config->display_name = request->display_name;
    if (request->hostname != NULL)
        config->hostname = request->hostname;
    for (size_t i = 0; i < config->n_net; i++)
        if (config->net[i]->value != NULL)
            config->net[i]->value->hwaddr = NULL;
    ATL_TRY(check_root_is_volume(&clone, err));
    *ret_clone = clone;
    return ATL_OK;
}

void compute_ct_give_volume(struct compute_ct_doc *doc, const char *name, struct compute_ct_doc *target,
                            const char *target_name, const char *volume, bool target_running)
{
    const Atoll__Lxc__V1__Mp *mp = find_mp(doc->now->config, name, doc->arena);
    struct atl_param param = {.name = target_name, .value = volume};
    struct atl_errors errors = {0};
    ProtobufCMessage *change = NULL;
    if (mp != NULL && !is_unused(target_name)) {
        ATL_BUF_AT_EXIT struct atl_buf text = {0};
        Atoll__Lxc__V1__Mp moved = *mp;
        moved.volume = atl_arena_strdup(doc->arena, volume);
        moved.idmap = NULL; /* the options that depend on the container's ids stay behind */
        moved.has_quota = false;
        atl_property_encode(&atl_msg_lxc_v1_Mp, &moved.base, &text);
        param.value = atl_arena_strdup(target->arena, text.data);
    }
    (void)atl_message_clear(config_table, &doc->now->config->base, name); /* the caller has checked it */
    if (is_occupied(target, target_name) ||
        atl_params_decode(config_table, &param, 1, target->arena, &change, &errors) != ATL_OK) {
        (void)compute_ct_add_unused(target->now->config, volume, target->arena); /* as above */
        return;
    }
    bool waits = target_running && !is_unused(target_name);
    if (waits && target->pending == NULL)
        target->pending = compute_ct_file_new(target->arena);
    atl_message_merge(config_table, &(waits ? target->pending : target->now)->config->base, change,
                      target->arena);
}

enum atl_code compute_ct_check_replace(const struct compute_ct_doc *doc, uint32_t vmid, bool running,
                                       bool passes_lock, struct atl_error *err)
{
    if (running)
        return atl_fail(err, ATL_E_STATE, "force",
                        ATL_CODED("ct-runs", "CT %" PRIu32 " is running; stop it first"), vmid);
    if (doc->now->config->protection)
        return atl_fail_for(
            err, ATL_REASON_GUEST_IS_PROTECTED, "force",
            ATL_CODED("ct-overwrite-protected", "can't overwrite CT %" PRIu32 " - protection mode enabled"),
            vmid);
    return passes_lock ? ATL_OK
                       : compute_guest_check_unlocked(&compute_ct_kind, compute_ct_doc_lock(doc), err);
}
