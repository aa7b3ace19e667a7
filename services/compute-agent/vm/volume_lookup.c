/* Looks up the volumes that a request names, before anything is written. */
#include <string.h>

#include "atoll/storage/v1/volume.msg.h"
#include "guest/hook.h"
#include "vm/vm.h"

/* The task checks each source again, so a slow one need not use up the time of the request. */
constexpr atl_ns SOURCES_WITHIN = 10 * ATL_SECOND;

struct lookup { /* lives in the arena of the request */
    struct compute_vm_module *qemu;
    struct atl_request *request;
    Atoll__Qemu__V1__Config *set;
    const struct compute_drive *drives;
    size_t count;
    const struct compute_drive *attached; /* before the change */
    size_t attached_count;
    const char *hookscript; /* before the change */
    const char *awaited;    /* a volume that the task downloads, or NULL */
    size_t at;
    atl_ns sources_until; /* monotonic; 0: no source was looked up yet */
    size_t snippet;       /* the role of the next snippet of cicustom */
    void (*then)(void *user);
    void *user;
};

static void look_up_next(struct lookup *lookup);

static void fail_request(const struct lookup *lookup, enum atl_code code, const char *text)
{
    const char *name = lookup->drives[lookup->at].name;
    struct atl_errors *errors = atl_arena_new(atl_request_arena(lookup->request), struct atl_errors);
    struct atl_error error = {0};
    atl_errors_add(errors, name, "%s", text);
    (void)atl_fail(&error, code, name, "%s", text);
    atl_request_fail(lookup->request, &error, code == ATL_E_INVALID ? errors : NULL);
}

static void store_info(struct atl_request *request, const struct compute_drive *item,
                       const Atoll__Storage__V1__VolumeInfo *info)
{
    Atoll__Qemu__V1__Drive *drive = item->drive;
    char size[24];
    if (drive->import_from != NULL || compute_drive_is_cloudinit(drive))
        return;
    compute_size_format(info->size_bytes, size, sizeof size);
    drive->size = atl_arena_strdup(atl_request_arena(request), size);
    if (drive->format != NULL && !compute_drive_is_content(drive) && strcmp(drive->format, info->format) != 0)
        atl_request_warn(request, "%s: format=%s has no effect: the volume is %s", item->name, drive->format,
                         info->format);
}

/* A header of these formats can name any file of the host. storage-agent also refuses them at a start. */
static bool is_image_to_import(const Atoll__Qemu__V1__Drive *drive,
                               const Atoll__Storage__V1__VolumeInfo *info)
{
    return drive->import_from == NULL && compute_drive_is_content(drive) &&
           compute_list_has("qcow2,vmdk", info->format);
}

static void on_path_reply(const struct atl_reply *reply, void *user)
{
    struct lookup *lookup = user;
    const Atoll__Storage__V1__VolumeInfo *info = (const void *)reply->output;
    if (reply->code == ATL_E_DEADLINE && lookup->drives[lookup->at].drive->import_from != NULL) {
        lookup->at++;
        look_up_next(lookup);
    } else if (reply->code != ATL_OK) {
        fail_request(lookup, reply->code, reply->error.text);
    } else if (strcmp(info->format, "subvol") == 0) {
        fail_request(lookup, ATL_E_INVALID, "the volume is a folder of a container, not a disk image");
    } else if (is_image_to_import(lookup->drives[lookup->at].drive, info)) {
        fail_request(lookup, ATL_E_INVALID,
                     "an image to import cannot be attached; write STORAGE:0,import-from=VOLUME");
    } else {
        store_info(lookup->request, &lookup->drives[lookup->at], info);
        compute_state_disk_store(lookup->set, &lookup->drives[lookup->at++]);
        look_up_next(lookup);
    }
}

static bool is_kept(const char *wanted, const char *present)
{
    return wanted == NULL || (present != NULL && strcmp(wanted, present) == 0);
}

/* Copies the size if the drive keeps its volume. Another size or format is checked against the storage. */
static bool reuse_size(struct lookup *lookup, const struct compute_drive *item)
{
    Atoll__Qemu__V1__Drive *drive = item->drive;
    for (size_t i = 0; drive->file != NULL && drive->import_from == NULL && i < lookup->attached_count; i++) {
        const Atoll__Qemu__V1__Drive *old = lookup->attached[i].drive;
        if (strcmp(lookup->attached[i].name, item->name) != 0 || !is_kept(drive->file, old->file) ||
            !is_kept(drive->format, old->format) || !is_kept(drive->size, old->size) ||
            (old->size == NULL && !compute_drive_is_cloudinit(old)))
            continue;
        drive->size = old->size;
        compute_state_disk_store(lookup->set, item);
        return true;
    }
    return false;
}

/* A missing snippet is no error, because clients may write it after the configuration. */
static void on_snippet_reply(const struct atl_reply *reply, void *user)
{
    struct lookup *lookup = user;
    if (reply->code != ATL_OK)
        atl_request_warn(lookup->request, "cicustom: %s; the VM cannot start without this snippet",
                         reply->error.text);
    look_up_next(lookup);
}

/* Returns false if no snippet is left. */
static bool look_up_snippet(struct lookup *lookup)
{
    const Atoll__Qemu__V1__Cicustom *custom = lookup->set != NULL ? lookup->set->cicustom : NULL;
    if (custom == NULL)
        return false;
    char *const volids[] = {custom->user, custom->network, custom->meta, custom->vendor};
    const struct atl_call_options options = {.deadline = 2 * ATL_SECOND};
    auto path = pb_storage_path_request();
    while (path.volid == NULL && lookup->snippet < ATL_COUNT(volids))
        path.volid = volids[lookup->snippet++];
    if (path.volid == NULL)
        return false;
    (void)atl_bus_call(lookup->qemu->compute->bus, &atl_rpc_storage_v1_Volumes_Path, &path.base, &options,
                       on_snippet_reply, lookup);
    return true;
}

/* Returns the time for the lookup of a drive. A source that has none left gets a value below 1. */
static atl_ns time_for(struct lookup *lookup, const Atoll__Qemu__V1__Drive *drive)
{
    if (drive->import_from == NULL)
        return 10 * ATL_SECOND;
    if (lookup->sources_until == 0)
        lookup->sources_until = atl_clock_monotonic() + SOURCES_WITHIN;
    return lookup->sources_until - atl_clock_monotonic();
}

static void look_up_next(struct lookup *lookup)
{
    for (; lookup->at < lookup->count; lookup->at++) {
        const Atoll__Qemu__V1__Drive *drive = lookup->drives[lookup->at].drive;
        const struct atl_call_options options = {.deadline = time_for(lookup, drive)};
        auto path = pb_storage_path_request();
        struct compute_new_volume fresh;
        char storage[101];
        path.volid = compute_drive_is_new(drive, &fresh) ? drive->import_from : drive->file;
        pb_storage_path_request_set_to_import(&path, path.volid == drive->import_from);
        if (path.volid == NULL || options.deadline <= 0 ||
            !compute_volume_storage(path.volid, storage, sizeof storage) ||
            (lookup->awaited != NULL && strcmp(path.volid, lookup->awaited) == 0) ||
            reuse_size(lookup, &lookup->drives[lookup->at]))
            continue;
        (void)atl_bus_call(lookup->qemu->compute->bus, &atl_rpc_storage_v1_Volumes_Path, &path.base, &options,
                           on_path_reply, lookup);
        return;
    }
    if (look_up_snippet(lookup))
        return;
    compute_guest_check_hookscript(lookup->qemu->compute, lookup->request, lookup->hookscript,
                                   lookup->set != NULL ? lookup->set->hookscript : NULL, lookup->then,
                                   lookup->user);
}

void compute_vm_look_up_changed_volumes(struct compute_vm_module *qemu, struct atl_request *request,
                                        const Atoll__Qemu__V1__Config *now, Atoll__Qemu__V1__Config *set,
                                        void (*then)(void *user), void *user)
{
    struct lookup *lookup = atl_arena_new(atl_request_arena(request), struct lookup);
    *lookup = (struct lookup){.qemu = qemu, .request = request, .set = set, .then = then, .user = user};
    if (set != NULL)
        lookup->drives = compute_drives_and_state(set, atl_request_arena(request), &lookup->count);
    if (now != NULL) {
        lookup->attached = compute_drives_and_state(now, atl_request_arena(request), &lookup->attached_count);
        lookup->hookscript = now->hookscript;
    }
    look_up_next(lookup);
}

void compute_vm_look_up_volumes(struct compute_vm_module *qemu, struct atl_request *request,
                                Atoll__Qemu__V1__Config *set, void (*then)(void *user), void *user)
{
    compute_vm_look_up_changed_volumes(qemu, request, NULL, set, then, user);
}

void compute_vm_look_up_other_volumes(struct compute_vm_module *qemu, struct atl_request *request,
                                      Atoll__Qemu__V1__Config *set, const char *awaited,
                                      void (*then)(void *user), void *user)
{
    struct lookup *lookup = atl_arena_new(atl_request_arena(request), struct lookup);
    *lookup = (struct lookup){
        .qemu = qemu, .request = request, .set = set, .awaited = awaited, .then = then, .user = user};
    lookup->drives = compute_drives_and_state(set, atl_request_arena(request), &lookup->count);
    look_up_next(lookup);
}
