/* The task that creates a container from a template. */
#include <crypt.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "atoll/lxc/v1/helper.msg.h"
#include "atoll/storage/v1/volume.msg.h"
#include "core/ct/image.h"
#include "core/ct/mount_map.h"
#include "core/ct/volume.h"
#include "ct/hooks.h"
#include "ct/task.h"
#include "guest/crash.h"
#include "guest/ha.h"
#include "guest/task_launch.h"
#include "guest/task_volumes.h"
#include "io/loop.h"
#include "io/random.h"
#include "pure/base/text.h"
#include "pure/formats/digest.h"
#include "pure/storage/volid.h"
#include "task/undone.h"
#include "task/wait.h"

constexpr int SALT_BYTES = 16;
constexpr int VOLUMES_MAX = 257;

struct create_op {
    struct compute_ct_task *worker;
    Atoll__Lxc__V1__Config *config;
    const Atoll__Lxc__V1__IdMap *map;
    uint32_t root_id;                 /* owner of the next volume */
    const char *created[VOLUMES_MAX]; /* ids of new volumes, to be freed when the creation fails */
    size_t created_count;
    char *template_path;        /* of a template that the task has downloaded */
    bool is_restore;            /* raises a folder's quota, so that a full volume's files fit */
    bool in_use;                /* the file may name the new volumes */
    Atoll__Lxc__V1__Mount root; /* the root volume */
    char *template_key;         /* see AllocRequest; NULL: the storage must not keep the template's files */
    const Atoll__Storage__V1__AllocatedVolume *allocated_root;
    uint64_t root_bytes; /* as requested; the storage may round it up */
    struct compute_ct_plan plan;
    const char *root_request; /* "local:8"; the volumes of an image get the same */
    bool is_update;           /* worker->doc is the container that gets the new root */
    bool has_image;
};

/* The allocation reports a storage that cannot be used. */
static bool has_quotas(struct compute_ct_task *worker, char *storage)
{
    const Atoll__Storage__V1__CheckReply *status = NULL;
    return compute_guest_check_storage(&worker->guest, storage, NULL, &status, NULL) == ATL_OK &&
           status->quotas;
}

static enum atl_code alloc_volume(struct create_op *create_op, const char *field, const char *store,
                                  uint64_t bytes, const Atoll__Storage__V1__AllocatedVolume **ret_volume,
                                  struct atl_error *err)
{
    struct compute_ct_task *worker = create_op->worker;
    auto request = pb_storage_alloc_request();
    request.storage = atl_arena_strdup(&worker->arena, store);
    request.vmid = worker->vmid;
    pb_storage_alloc_request_set_purpose(&request, "rootdir");
    const bool is_image = bytes > 0 && !has_quotas(worker, request.storage);
    pb_storage_alloc_request_set_format(&request, is_image ? "raw" : "subvol");
    request.size_bytes = create_op->is_restore && !is_image ? atl_volid_filling_quota(bytes) : bytes;
    pb_storage_alloc_request_set_root_id(&request, create_op->root_id);
    /* The copy of a kept image would ignore the bandwidth limit. */
    if (strcmp(field, "rootfs") == 0 && create_op->template_key != NULL &&
        !(is_image && compute_ct_bandwidth_limit(worker->spec->create->bwlimit) > 0))
        request.template_key = create_op->template_key;
    if (is_image)
        pb_storage_alloc_request_set_filesystem(&request, "ext4");
    const Atoll__Storage__V1__AllocatedVolume *volume = NULL;
    ATL_TRY(compute_guest_alloc_volume(&worker->guest, &request, &volume, err));
    if (create_op->created_count >= VOLUMES_MAX)
        return atl_fail(err, ATL_E_LIMIT, field, "more than %d volumes", VOLUMES_MAX);
    create_op->created[create_op->created_count++] = volume->volid;
    atl_task_log(worker->task, "created volume '%s'", volume->volid);
    *ret_volume = volume;
    return ATL_OK;
}

/* A referenced volume must exist. The size from the storage overrides the size in the request. */
static enum atl_code read_size(struct compute_ct_task *worker, char *volume, char **size,
                               struct atl_error *err)
{
    auto request = pb_storage_path_request();
    const ProtobufCMessage *output = NULL;
    request.volid = volume;
    ATL_TRY(atl_task_call(worker->task, &atl_rpc_storage_v1_Volumes_Path, &request.base, 0, &worker->arena,
                          &output, err));
    uint64_t bytes = ((const Atoll__Storage__V1__VolumeInfo *)output)->size_bytes;
    *size = compute_ct_size_text(bytes, &worker->arena);
    return ATL_OK;
}

/* Creates a volume for STORAGE:SIZE and stores its id and size. Looks up the size of an existing one. */
static enum atl_code create_volume(struct create_op *create_op, const char *field, char **volume, char **size,
                                   struct atl_error *err)
{
    struct compute_ct_task *worker = create_op->worker;
    const Atoll__Storage__V1__AllocatedVolume *created = NULL;
    const char *store = NULL;
    uint64_t bytes = 0;
    if (compute_ct_volume_kind(*volume) == COMPUTE_CT_VOLUME_EXISTING)
        return read_size(worker, *volume, size, err);
    if (compute_ct_volume_kind(*volume) != COMPUTE_CT_VOLUME_NEW)
        return ATL_OK;
    ATL_TRY(compute_ct_volume_new(*volume, field, &worker->arena, &store, &bytes, err));
    ATL_TRY(alloc_volume(create_op, field, store, bytes, &created, err));
    atl_assert(created != NULL);
    *volume = created->volid;
    const bool has_room = create_op->is_restore && strcmp(created->format, "subvol") == 0;
    const uint64_t room_bytes = has_room ? atl_volid_filling_quota(bytes) - bytes : 0;
    *size = compute_ct_size_text(bytes > 0 ? created->size_bytes - room_bytes : 0, &worker->arena);
    if (strcmp(field, "rootfs") == 0) {
        const Atoll__Storage__V1__VolumeInfo *info = NULL;
        ATL_TRY(compute_guest_prepare_volume(&worker->guest, created->volid, NULL, &info, err));
        create_op->allocated_root = created;
        create_op->root_bytes = bytes;
        create_op->root.source = info->path;
        pb_lxc_mount_set_root_id(&create_op->root, create_op->root_id);
        create_op->root.image = strcmp(created->format, "subvol") != 0;
        pb_lxc_mount_set_format(&create_op->root,
                                !create_op->root.image); /* a new folder still needs its owner set */
    }
    return ATL_OK;
}

static enum atl_code create_volumes(struct create_op *create_op, struct atl_error *err)
{
    struct atl_arena *arena = &create_op->worker->arena;
    Atoll__Lxc__V1__Config *config = create_op->config;
    create_op->root_id = compute_ct_mount_root_id(config->rootfs->idmap, create_op->map);
    create_op->root_request = config->rootfs->volume;
    ATL_TRY(create_volume(create_op, "rootfs", &config->rootfs->volume, &config->rootfs->size, err));
    for (size_t i = 0; i < config->n_mp; i++) {
        const char *field = atl_arena_format(arena, "mp%" PRIu32, config->mp[i]->index);
        create_op->root_id = compute_ct_mount_root_id(config->mp[i]->value->idmap, create_op->map);
        ATL_TRY(
            create_volume(create_op, field, &config->mp[i]->value->volume, &config->mp[i]->value->size, err));
    }
    return ATL_OK;
}

enum atl_code compute_ct_create_volumes(struct compute_ct_task *worker, struct atl_error *err)
{
    struct create_op create_op = {
        .worker = worker, .config = worker->doc.now->config, .is_restore = true, .root = pb_lxc_mount()};
    struct compute_ct_host_info host_info;
    const struct atl_line *raw = NULL;
    size_t raw_count = compute_ct_doc_raw(&worker->doc, &raw);
    compute_ct_task_host_info(worker, create_op.config, &host_info);
    create_op.map = compute_ct_map_build(create_op.config, raw, raw_count, &host_info, &worker->arena);
    return create_volumes(&create_op, err);
}

/* Hashes the password for /etc/shadow with SHA-512, which all supported systems accept. */
static char *password_hash(const char *password, struct atl_arena *arena, struct atl_error *err)
{
    char random[SALT_BYTES];
    char setting[CRYPT_GENSALT_OUTPUT_SIZE];
    struct crypt_data *data = atl_arena_new(arena, struct crypt_data);
    if (!atl_random_bytes(random, sizeof random) ||
        crypt_gensalt_rn("$6$", 0, random, sizeof random, setting, sizeof setting) == NULL ||
        crypt_r(password, setting, data) == NULL || data->output[0] == '*') {
        (void)atl_fail(err, ATL_E_INTERNAL, "password", "the password cannot be hashed");
        return NULL;
    }
    return atl_arena_strdup(arena, data->output);
}

/* Returns the rest of the report's line that begins with this word, or NULL. */
static char *find_in_report(const struct atl_buf *report, const char *word, struct atl_arena *arena)
{
    const char *lines = atl_arena_format(arena, "\n%s", report->data ?: "");
    const char *at = strstr(lines, atl_arena_format(arena, "\n%s ", word));
    if (at == NULL)
        return NULL;
    at += strlen(word) + 2;
    return atl_arena_strndup(arena, at, strcspn(at, "\n"));
}

static enum atl_code compile_settings(struct create_op *create_op, struct atl_error *err)
{
    struct compute_ct_task *worker = create_op->worker;
    struct compute_ct_host_info host_info;
    const struct atl_line *raw = NULL;
    const size_t raw_count = create_op->is_update ? compute_ct_doc_raw(&worker->doc, &raw) : 0;
    compute_ct_task_host_info(worker, create_op->config, &host_info);
    create_op->map = compute_ct_map_build(create_op->config, raw, raw_count, &host_info, &worker->arena);
    return compute_ct_compile(create_op->config, raw, raw_count, &host_info, &worker->arena, &create_op->plan,
                              err);
}

static enum atl_code apply_image(struct create_op *create_op, const char *settings, struct atl_error *err)
{
    struct compute_ct_task *worker = create_op->worker;
    Atoll__Lxc__V1__Config *config = create_op->config;
    const Atoll__Lxc__V1__File *pending = create_op->is_update ? worker->doc.pending : NULL;
    create_op->has_image = true;
    atl_task_log(worker->task, "applying the settings of the OCI image");
    ATL_TRY(compute_ct_image_apply(config, settings, worker->spec->create->ostemplate, &worker->arena, err));
    if (config->oci != NULL && config->oci->digest != NULL && !create_op->is_update)
        atl_task_log(worker->task, "the image has the digest %s", config->oci->digest);
    if (!compute_ct_is_application(config))
        return ATL_OK;
    ATL_TRY(compute_ct_image_add_volumes(config, pending != NULL ? pending->config : NULL, settings,
                                         create_op->root_request, &worker->arena, err));
    create_op->root_id = compute_ct_mount_root_id(NULL, create_op->map);
    for (size_t i = 0; i < config->n_mp; i++) {
        Atoll__Lxc__V1__Mp *mp = config->mp[i]->value;
        if (compute_ct_volume_kind(mp->volume) == COMPUTE_CT_VOLUME_NEW)
            ATL_TRY(create_volume(create_op,
                                  atl_arena_format(&worker->arena, "mp%" PRIu32, config->mp[i]->index),
                                  &mp->volume, &mp->size, err));
    }
    return compile_settings(create_op, err);
}

static enum atl_code apply_report(struct create_op *create_op, const struct atl_buf *report,
                                  struct atl_error *err)
{
    struct compute_ct_task *worker = create_op->worker;
    char *ostype = find_in_report(report, "ostype", &worker->arena);
    const char *skipped = find_in_report(report, "skipped", &worker->arena);
    const char *image = find_in_report(report, "image", &worker->arena);
    if (ostype == NULL)
        return atl_fail(err, ATL_E_INTERNAL, NULL, "unpacked the template, but cannot detect its OS type");
    if (create_op->config->ostype == NULL) {
        create_op->config->ostype = ostype;
        if (find_in_report(report, "undetected", &worker->arena) != NULL && image == NULL)
            atl_task_warn(worker->task,
                          "cannot detect the distribution, so Atoll writes no host name, resolver "
                          "or network file; set ostype to choose one");
        atl_task_log(worker->task, "detected the OS type '%s'", ostype);
    }
    if (skipped != NULL)
        atl_task_warn(worker->task, "%s files of the template could not be unpacked", skipped);
    if (!create_op->is_update)
        worker->doc.now->config = create_op->config;
    else if (image == NULL)
        return atl_fail(err, ATL_E_INVALID, "image", "'%s' is no OCI image",
                        worker->spec->create->ostemplate);
    return image != NULL ? apply_image(create_op, image, err) : ATL_OK;
}

/*
 * The key changes with the template's file and with the ids that its files get. A file outside the storages
 * has none, so the acceptance test leaves nothing behind.
 */
static char *make_template_key(const struct create_op *create_op)
{
    struct compute_ct_task *worker = create_op->worker;
    const char *path = create_op->template_path ?: worker->spec->template_path;
    const Atoll__Lxc__V1__IdMap map = create_op->map != NULL ? *create_op->map : pb_lxc_id_map();
    struct stat st;
    if (path == NULL || worker->spec->create->ostemplate[0] == '/' ||
        create_op->config->rootfs->idmap != NULL || stat(path, &st) != 0)
        return NULL;
    const char *text = atl_arena_format(
        &worker->arena, "%ju %jd %jd.%ld %jd.%ld %" PRIu32 " %" PRIu32 " %s", (uintmax_t)st.st_ino,
        (intmax_t)st.st_size, (intmax_t)st.st_mtim.tv_sec, st.st_mtim.tv_nsec, (intmax_t)st.st_ctim.tv_sec,
        st.st_ctim.tv_nsec, map.first, map.count, path);
    char *key = atl_arena_alloc(&worker->arena, ATL_DIGEST_SIZE);
    atl_digest(text, strlen(text), key);
    return key;
}

/* Unpacks without the container's settings. The storage keeps the files, unless the report has more to say.
 */
static enum atl_code unpack_staged(struct create_op *create_op, Atoll__Lxc__V1__UnpackSpec spec,
                                   struct atl_buf *report, struct atl_error *err)
{
    struct compute_ct_task *worker = create_op->worker;
    Atoll__Lxc__V1__Mount staging = create_op->root;
    Atoll__Lxc__V1__Mount *mounts[] = {&staging};
    auto request = pb_storage_publish_request();
    const ProtobufCMessage *output = NULL;
    staging.source = create_op->allocated_root->staging_path;
    spec.mount = mounts;
    spec.setup = NULL;
    spec.n_covered = 0;
    ATL_TRY(worker->driver->unpack(&worker->host, worker->vmid, &spec, report, err));
    compute_crash_at_step(worker->task, "ct-create-staged");
    request.volid = create_op->allocated_root->volid;
    pb_storage_publish_request_set_size_bytes(&request, create_op->root_bytes);
    request.template_key = report->length == 0 ? create_op->template_key : NULL;
    const struct atl_task_call call = {
        .rpc = &atl_rpc_storage_v1_Volumes_Publish, .input = &request.base, .to_the_end = true};
    return atl_task_call_at(worker->task, &call, &worker->arena, &output, err);
}

static enum atl_code fill_root(struct create_op *create_op, Atoll__Lxc__V1__UnpackSpec *spec,
                               struct atl_buf *report, struct atl_error *err)
{
    struct compute_ct_task *worker = create_op->worker;
    const Atoll__Storage__V1__AllocatedVolume *root = create_op->allocated_root;
    atl_task_log(worker->task, "%s archive '%s'", root->is_filled ? "reusing the files of" : "extracting",
                 worker->spec->create->ostemplate);
    if (root->staging_path != NULL)
        ATL_TRY(unpack_staged(create_op, *spec, report, err));
    if (root->staging_path != NULL || root->is_filled)
        pb_lxc_unpack_spec_set_archive(spec, "");
    pb_lxc_setup_set_application(spec->setup, find_in_report(report, "image", &worker->arena) != NULL);
    return worker->driver->unpack(&worker->host, worker->vmid, spec, report, err);
}

static bool takes_template_files(const struct create_op *create_op, const struct compute_ct_mount *mount)
{
    for (size_t i = 1; i < create_op->created_count; i++) /* the first is the root */
        if (strcmp(create_op->created[i], mount->volume) == 0)
            return !mount->ro && mount->uid_map == NULL;
    return false;
}

/*
 * Gives each new mount point the files that it would hide. The root's copy serves nested mount points. The
 * empty folder of an image counts too, for its owner and mode.
 */
static enum atl_code fill_mount_points(struct create_op *create_op, const struct atl_buf *report,
                                       struct atl_error *err)
{
    struct compute_ct_task *worker = create_op->worker;
    const struct compute_ct_plan *plan = &create_op->plan;
    auto spec = pb_lxc_unpack_spec();
    ATL_BUF_AT_EXIT struct atl_buf unread = {0};
    pb_lxc_unpack_spec_set_archive(&spec, "");
    spec.mount = atl_arena_array(&worker->arena, Atoll__Lxc__V1__Mount *, plan->mount_count);
    spec.mount[spec.n_mount++] = &create_op->root;
    auto map = create_op->map != NULL ? *create_op->map : pb_lxc_id_map();
    spec.map = create_op->map != NULL ? &map : NULL;
    for (size_t i = 1; i < plan->mount_count; i++) {
        const struct compute_ct_mount *mount = &plan->mounts[i];
        const char *word = atl_arena_format(&worker->arena, "covers %zu", i - 1);
        if ((!create_op->has_image && find_in_report(report, word, &worker->arena) == NULL) ||
            !takes_template_files(create_op, mount))
            continue;
        atl_task_log(worker->task, "%s gets the template's files in '%s'", mount->slot, mount->target);
        ATL_TRY(compute_ct_task_mount(worker, mount, &spec.mount[spec.n_mount], err));
        Atoll__Lxc__V1__Mount *volume = spec.mount[spec.n_mount++];
        pb_lxc_mount_copy_inherit(volume, &worker->arena, mount->target);
        pb_lxc_mount_set_inherits_files(volume, true);
        volume->quota = false;
    }
    create_op->root.format = false;
    return spec.n_mount > 1 ? worker->driver->unpack(&worker->host, worker->vmid, &spec, &unread, err)
                            : ATL_OK;
}

static enum atl_code unpack_template(struct create_op *create_op, struct atl_error *err)
{
    struct compute_ct_task *worker = create_op->worker;
    const Atoll__Lxc__V1__CreateRequest *create = worker->spec->create;
    const char *resolv = compute_read_optional_file("/etc/resolv.conf", &worker->arena);
    auto spec = pb_lxc_unpack_spec();
    Atoll__Lxc__V1__Mount *mounts[] = {&create_op->root};
    ATL_BUF_AT_EXIT struct atl_buf report = {0};
    pb_lxc_mount_set_slot(&create_op->root, "rootfs");
    create_op->root.has_image = true;
    spec.archive = create_op->template_path ?: worker->spec->template_path;
    spec.arch = create_op->config->arch;
    pb_lxc_unpack_spec_set_ignore_errors(&spec, create->ignore_unpack_errors);
    pb_lxc_unpack_spec_set_limit_kib_s(&spec, compute_ct_bandwidth_limit(create->bwlimit));
    spec.mount = mounts;
    spec.n_mount = ATL_COUNT(mounts);
    spec.covered = atl_arena_array(&worker->arena, char *, create_op->plan.mount_count);
    for (size_t i = 1; i < create_op->plan.mount_count; i++)
        spec.covered[spec.n_covered++] = atl_arena_strdup(&worker->arena, create_op->plan.mounts[i].target);
    auto map = pb_lxc_id_map();
    if (create_op->map != NULL) {
        map = *create_op->map;
        spec.map = &map;
    }
    spec.setup = compute_ct_setup_build(create_op->config, worker->vmid, resolv, &worker->arena);
    if (create_op->config->ostype == NULL)
        pb_lxc_setup_set_ostype(spec.setup, "");
    pb_lxc_setup_set_first(spec.setup, true);
    spec.setup->ssh_keys = create->ssh_public_keys;
    if (create->password != NULL) {
        spec.setup->password_hash = password_hash(create->password, &worker->arena, err);
        pb_lxc_setup_set_password_day(spec.setup, (uint32_t)(atl_clock_wall_seconds() / 86400));
        if (spec.setup->password_hash == NULL)
            return ATL_E_INTERNAL;
    }
    atl_task_progress(worker->task, 0.2, "unpacking the template");
    worker->host.cancel = atl_task_cancel(worker->task);
    ATL_TRY(fill_root(create_op, &spec, &report, err));
    ATL_TRY(apply_report(create_op, &report, err));
    return fill_mount_points(create_op, &report, err);
}

/* Creates and fills the volumes, and puts the configuration into worker->doc. */
static enum atl_code fill_container(struct create_op *create_op, struct atl_error *err)
{
    struct compute_ct_task *worker = create_op->worker;
    const struct compute_ct_plan *plan = &create_op->plan;
    create_op->root = pb_lxc_mount();
    ATL_TRY(compile_settings(create_op, err)); /* for the ids */
    create_op->template_key = make_template_key(create_op);
    enum atl_code code = create_volumes(create_op, err);
    if (code == ATL_OK && create_op->root.source == NULL)
        code =
            atl_fail(err, ATL_E_INVALID, "rootfs",
                     ATL_CODED("ct-needs-root", "a new container needs a new root volume, such as local:8"));
    if (code == ATL_OK)
        code = compile_settings(create_op, err);
    if (code == ATL_OK) {
        pb_lxc_mount_copy_uid_map(&create_op->root, &worker->arena, plan->mounts[0].uid_map);
        pb_lxc_mount_copy_gid_map(&create_op->root, &worker->arena, plan->mounts[0].gid_map);
    }
    if (code == ATL_OK && atl_task_stopped(worker->task))
        code = atl_fail(err, ATL_E_CANCELLED, NULL, "interrupted by signal");
    if (code == ATL_OK)
        code = unpack_template(create_op, err);
    if (atl_task_stopped(worker->task))
        code = atl_fail(err, ATL_E_CANCELLED, NULL, "interrupted by signal");
    compute_crash_at_step(worker->task, "ct-create-unpacked");
    return code;
}

/* The write of the file checks the limits of the pool too, but only after the download and the unpacking. */
static enum atl_code check_pool_limits(const struct create_op *create_op, struct atl_error *err)
{
    struct compute_ct_task *worker = create_op->worker;
    Atoll__Lxc__V1__Config *config = create_op->config;
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct compute_ct_doc doc;
    for (size_t i = 0; i < config->n_mp; i++) {
        Atoll__Lxc__V1__Mp *mp = config->mp[i]->value;
        if (compute_ct_volume_kind(mp->volume) == COMPUTE_CT_VOLUME_EXISTING)
            ATL_TRY(read_size(worker, mp->volume, &mp->size, err));
    }
    compute_ct_doc_new(config, &worker->arena, &doc);
    compute_ct_doc_write(&doc, &text);
    return compute_guest_check_file(&worker->guest, &text, err);
}

enum atl_code compute_ct_fill_from_template(struct compute_ct_task *worker, struct atl_error *err)
{
    struct create_op create_op = {.worker = worker, .config = worker->spec->create->config};
    ATL_TRY(check_pool_limits(&create_op, err));
    compute_ct_doc_new(NULL, &worker->arena, &worker->doc);
    enum atl_code code = fill_container(&create_op, err);
    worker->driver->clean(&worker->host, worker->vmid);
    return code;
}

enum atl_code compute_ct_fill_new_root(struct compute_ct_task *worker, Atoll__Lxc__V1__Config *config,
                                       struct atl_error *err)
{
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    const uint64_t bytes = config->rootfs->size != NULL ? compute_ct_size_bytes(config->rootfs->size) : 0;
    ATL_TRY(compute_guest_call_volume(&worker->guest, &atl_rpc_storage_v1_Volumes_Path,
                                      worker->spec->create->ostemplate, &info, err));
    struct create_op create_op = {
        .worker = worker, .config = config, .template_path = info->path, .is_update = true};
    config->rootfs->volume = compute_ct_volume_request(
        compute_ct_volume_store(config->rootfs->volume, &worker->arena), bytes, &worker->arena);
    if (!atl_text_is(config->ostype, "unmanaged"))
        config->ostype = NULL; /* the new image may have another distribution */
    return fill_container(&create_op, err);
}

static enum atl_code download_template(struct create_op *create_op, struct atl_error *err)
{
    struct compute_ct_task *worker = create_op->worker;
    const Atoll__Image__V1__Launch *launch = worker->spec->launch;
    const Atoll__Storage__V1__VolumeInfo *info = NULL;
    if (launch == NULL || launch->download == NULL)
        return ATL_OK;
    ATL_TRY(compute_guest_download_image(worker->task, launch, err));
    ATL_TRY(compute_guest_call_volume(&worker->guest, &atl_rpc_storage_v1_Volumes_Path,
                                      launch->download->volid, &info, err));
    create_op->template_path = info->path;
    return ATL_OK;
}

static enum atl_code create_container(struct create_op *create_op, struct atl_error *err)
{
    struct compute_ct_task *worker = create_op->worker;
    ATL_TRY(check_pool_limits(create_op, err));
    ATL_TRY(download_template(create_op, err));
    ATL_TRY(fill_container(create_op, err));
    compute_ct_doc_set_lock(&worker->doc, worker->spec->create->lock);
    enum atl_code code = compute_ct_write_config(worker, err);
    create_op->in_use = compute_guest_may_be_written(code);
    return code;
}

static enum atl_code receive_container(struct compute_ct_task *worker, struct atl_error *err)
{
    struct atl_error error = {0};
    ATL_TRY(compute_ct_hooks.receive(&worker->guest, worker->spec->incoming, err));
    if (worker->spec->incoming->start && (compute_ct_read_config(worker, &error) != ATL_OK ||
                                          compute_ct_start_guest(worker, &error) != ATL_OK))
        atl_task_warn_undone(worker->task, "%s", error.text);
    return ATL_OK;
}

enum atl_code compute_ct_finish_create(struct compute_ct_task *worker, struct atl_error *err)
{
    bool start = worker->spec->create->has_start && worker->spec->create->start;
    if (!start || worker->spec->create->ha_managed) /* otherwise the start logs them */
        compute_ct_task_notices(worker);
    if (worker->spec->create->has_ha_managed &&
        worker->spec->create->ha_managed) /* the HA manager starts it */
        return compute_ha_add(worker->task, &compute_ct_kind, worker->vmid, start, err);
    if (!start || worker->has_started_early)
        return ATL_OK;
    struct atl_error error = {0};
    if (compute_ct_start_guest(worker, &error) == ATL_OK)
        return ATL_OK;
    if (compute_ct_is_application(worker->doc.now->config) && !worker->spec->create->restore)
        return atl_fail_from(err, &error, "%s; the container was created, and is stopped", error.text);
    atl_task_warn_undone(worker->task, "%s", error.text); /* clients take a failure for a missing container */
    return ATL_OK;
}

enum atl_code compute_ct_task_create(struct atl_task *task, struct atl_error *err)
{
    COMPUTE_CT_TASK_AT_EXIT struct compute_ct_task worker = {.lock_fd = -1};
    ATL_TRY(compute_ct_task_init(&worker, task, err));
    ATL_TRY(compute_ct_read_config(&worker, err));
    ATL_TRY(compute_guest_check_reserved(&worker.guest, compute_ct_doc_lock(&worker.doc), err));
    if (worker.spec->clone != NULL)
        return compute_ct_clone(&worker, err);
    if (worker.spec->incoming != NULL)
        return receive_container(&worker, err);
    if (worker.spec->create->restore)
        return compute_ct_hooks.restore_new(&worker, err);
    struct create_op create_op = {.worker = &worker, .config = worker.spec->create->config};
    enum atl_code code = create_container(&create_op, err);
    worker.driver->clean(&worker.host, worker.vmid);
    if (code != ATL_OK) {
        if (!create_op.in_use)
            compute_guest_undo_create(&worker.guest, create_op.created, create_op.created_count);
        return code;
    }
    return compute_ct_finish_create(&worker, err);
}
