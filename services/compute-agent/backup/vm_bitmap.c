/* Chooses the dirty bitmaps of a backup, and maintains those of images that no guest has open. */
#include <string.h>

#include "atoll/backup/v1/image.msg.h"
#include "backup/vm_backup.h"
#include "io/confine.h"
#include "tool/qemu_img.h"
#include "vm/json.h"

/* A bitmap that was in use when QEMU or the host died lacks changes. */
static bool is_reliable(struct json_object *bitmap)
{
    struct json_object *flags = compute_json_member(bitmap, "flags"); /* only from qemu-img */
    if (flags != NULL)
        return compute_json_count(flags) == 1 &&
               strstr(json_object_to_json_string(flags), "\"auto\"") != NULL;
    return json_object_get_boolean(compute_json_member(bitmap, "recording")) &&
           !json_object_get_boolean(compute_json_member(bitmap, "inconsistent")) &&
           !json_object_get_boolean(compute_json_member(bitmap, "busy"));
}

void compute_vm_choose_bitmap(struct compute_vm_task *worker, struct compute_vm_source *source,
                              struct json_object *bitmaps)
{
    if (source->stem == NULL || worker->spec->backup->read_all)
        return;
    for (size_t i = 0; i < compute_json_count(bitmaps); i++) {
        struct json_object *bitmap = json_object_array_get_idx(bitmaps, i);
        const char *name = compute_json_text(bitmap, "name");
        int64_t time = compute_bitmap_time(name, source->stem);
        if (time <= source->image->base_time)
            continue;
        if (!is_reliable(bitmap)) {
            atl_task_log(worker->task, "%s: the bitmap was not saved properly and is ignored",
                         source->disk->name);
            continue;
        }
        source->image->bitmap = atl_arena_strdup(&worker->arena, name);
        pb_backup_image_disk_set_base_time(source->image, time);
    }
}

const char *compute_vm_new_bitmap(struct compute_vm_task *worker, const struct compute_vm_source *source)
{
    return atl_arena_format(&worker->arena, "%s%" PRId64, source->stem, worker->spec->backup->time);
}

const char **compute_vm_obsolete_bitmaps(struct compute_vm_task *worker, struct json_object *bitmaps,
                                         bool is_complete)
{
    const Atoll__Backup__V1__GuestBackup *backup = worker->spec->backup;
    const char **names = atl_arena_array(&worker->arena, const char *, compute_json_count(bitmaps) + 1);
    size_t count = 0;
    for (size_t i = 0; backup->storage != NULL && i < compute_json_count(bitmaps); i++) {
        const char *name = compute_json_text(json_object_array_get_idx(bitmaps, i), "name");
        int64_t time = compute_bitmap_time(name, compute_bitmap_family(backup->storage, &worker->arena));
        if (time >= 0 && (time == backup->time) != is_complete && strpbrk(name, "\"\\") == NULL)
            names[count++] = atl_arena_strdup(&worker->arena, name);
    }
    return names;
}

/* --- images that are not open --- */

/* Runs the command on the source's image. Only `info` leaves the image as it is. */
static enum atl_code run_qemu_img(struct compute_vm_task *worker, const struct compute_vm_source *source,
                                  struct atl_qemu_img job, char **ret_output, struct atl_error *err)
{
    const bool writes = job.command != ATL_IMG_INFO;
    job.image = source->path;
    job.format = writes ? "qcow2" : source->format;

    struct atl_tool tool = atl_qemu_img(&job, &worker->arena);
    tool.grants[0] = (struct atl_tool_grant){atl_confine_option(job.format, writes), source->path};
    tool.timeout = 5 * ATL_MINUTE;
    return atl_tool_run(&tool, &worker->arena, ret_output, err);
}

static enum atl_code read_info(struct compute_vm_task *worker, const struct compute_vm_source *source,
                               struct json_object **ret_info, struct atl_error *err)
{
    char *output = NULL;
    ATL_TRY(run_qemu_img(worker, source, (struct atl_qemu_img){.command = ATL_IMG_INFO}, &output, err));
    *ret_info = json_tokener_parse(output);
    return ATL_OK;
}

static struct json_object *bitmaps_of(struct json_object *info)
{
    return compute_json_member(compute_json_member(compute_json_member(info, "format-specific"), "data"),
                               "bitmaps");
}

enum atl_code compute_vm_inspect_image(struct compute_vm_task *worker, struct compute_vm_source *source,
                                       struct atl_error *err)
{
    COMPUTE_JSON_AT_EXIT struct json_object *info = NULL;
    ATL_TRY(read_info(worker, source, &info, err));
    source->image->size_bytes = json_object_get_uint64(compute_json_member(info, "virtual-size"));
    if (source->image->size_bytes == 0)
        return atl_fail(err, ATL_E_IO, NULL, "'%s' has no size", source->path);
    compute_vm_choose_bitmap(worker, source, bitmaps_of(info));
    return ATL_OK;
}

void compute_vm_renew_bitmap(struct compute_vm_task *worker, const struct compute_vm_source *source)
{
    COMPUTE_JSON_AT_EXIT struct json_object *info = NULL;
    struct atl_error error = {0};
    enum atl_code code = read_info(worker, source, &info, &error);
    for (const char **name = compute_vm_obsolete_bitmaps(worker, bitmaps_of(info), true);
         code == ATL_OK && *name != NULL; name++) {
        const struct atl_qemu_img removal = {.command = ATL_IMG_REMOVE_BITMAP, .name = *name};
        code = run_qemu_img(worker, source, removal, NULL, &error);
    }

    const struct atl_qemu_img addition = {
        .command = ATL_IMG_ADD_BITMAP, .name = compute_vm_new_bitmap(worker, source), .granularity = "4M"};
    if (code != ATL_OK || run_qemu_img(worker, source, addition, NULL, &error) != ATL_OK)
        atl_task_warn(worker->task, "%s: the next backup reads the whole disk: %s", source->disk->name,
                      error.text);
}

enum atl_code compute_vm_drop_bitmaps(struct compute_vm_task *worker, const struct compute_vm_source *source,
                                      struct atl_error *err)
{
    COMPUTE_JSON_AT_EXIT struct json_object *info = NULL;
    ATL_TRY(read_info(worker, source, &info, err));
    struct json_object *bitmaps = bitmaps_of(info);
    for (size_t i = 0; i < compute_json_count(bitmaps); i++) {
        const struct atl_qemu_img removal = {
            .command = ATL_IMG_REMOVE_BITMAP,
            .name = compute_json_text(json_object_array_get_idx(bitmaps, i), "name")};
        ATL_TRY(run_qemu_img(worker, source, removal, NULL, err));
    }
    return ATL_OK;
}
