/* Writes the cloud-init drive of a virtual machine before it starts. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/vm/cloudinit.h"
#include "guest/hook.h"
#include "io/fs.h"
#include "io/process.h"
#include "pure/base/text.h"
#include "tool/qemu_img.h"
#include "vm/task.h"

constexpr int IMAGE_MAX = 4 << 20;
constexpr int SNIPPET_MAX = 768 << 10;

/* Temporary folder with the files of the drive. */
struct staging {
    char path[4096];
};

static void remove_staging(struct staging *staging)
{
    static const char *const names[] = {"openstack/latest/user_data",
                                        "openstack/latest/meta_data.json",
                                        "openstack/latest/network_data.json",
                                        "openstack/latest/vendor_data.json",
                                        "openstack/content/0000",
                                        "user-data",
                                        "network-config",
                                        "meta-data",
                                        "vendor-data",
                                        "context.sh",
                                        "ovf-env.xml",
                                        "image.iso",
                                        "image.qcow2"};
    static const char *const folders[] = {"openstack/latest", "openstack/content", "openstack", "."};
    char path[4352];
    if (staging->path[0] == '\0')
        return;
    for (size_t i = 0; i < ATL_COUNT(names); i++) {
        (void)snprintf(path, sizeof path, "%s/%s", staging->path, names[i]);
        (void)unlink(path); /* only the files of one format exist */
    }
    for (size_t i = 0; i < ATL_COUNT(folders) - 1; i++) {
        (void)snprintf(path, sizeof path, "%s/%s", staging->path, folders[i]);
        (void)rmdir(path);
    }
    (void)rmdir(staging->path);
}

static enum atl_code write_file(const char *folder, const char *name, const char *text, struct atl_error *err)
{
    char path[4352];
    (void)snprintf(path, sizeof path, "%s/%s", folder, name);
    for (char *at = path + strlen(folder) + 1; (at = strchr(at, '/')) != NULL; at++) {
        *at = '\0';
        (void)mkdir(path, 0700); /* it may exist */
        *at = '/';
    }
    const struct atl_fs_write_options options = {.open_flags = O_CREAT | O_EXCL, .mode = 0600};
    return atl_fs_write(path, text, strlen(text), &options, err);
}

static enum atl_code build_image(const struct staging *staging, const char *label, struct atl_error *err)
{
    char image[4200];
    (void)snprintf(image, sizeof image, "%s/image.iso", staging->path);
    const char *const argv[] = {"genisoimage", "-quiet", "-J",          "-R", "-input-charset",
                                "utf-8",       "-V",     label,         "-m", "image.iso",
                                "-o",          image,    staging->path, NULL};
    const struct atl_process_options options = {.argv = argv, .capture = 65536, .timeout = 30 * ATL_SECOND};
    struct atl_error error = {0};
    enum atl_code code = atl_process_run(&options, NULL, NULL, &error);
    return code == ATL_OK ? ATL_OK
                          : atl_fail(err, code, NULL, "cannot create the cloud-init drive: %s", error.text);
}

/* qemu-img reads only the staged file, not the volume, which QEMU's user can change. */
static enum atl_code convert_image(const char *from, const char *to, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    if (truncate(from, IMAGE_MAX) < 0)
        return atl_fail(err, ATL_E_IO, NULL, "cannot create the cloud-init drive: %s", strerror(errno));

    const struct atl_qemu_img job = {
        .command = ATL_IMG_CONVERT, .image = from, .format = "raw", .target = to, .target_format = "qcow2"};
    struct atl_tool tool = atl_qemu_img(&job, &arena);
    tool.timeout = 30 * ATL_SECOND;
    return atl_tool_run(&tool, &arena, NULL, err);
}

static enum atl_code copy_image(const struct staging *staging, const struct compute_volume *volume,
                                struct atl_arena *arena, struct atl_error *err)
{
    const bool is_qcow2 = strcmp(volume->format, "qcow2") == 0;
    const char *iso = atl_arena_format(arena, "%s/image.iso", staging->path);
    const char *qcow2 = atl_arena_format(arena, "%s/image.qcow2", staging->path);
    ATL_BUF_AT_EXIT struct atl_buf image = {0};
    struct atl_error error = {0};
    enum atl_code code = atl_fs_read(iso, IMAGE_MAX - 1, NULL, &image, &error);
    if (code == ATL_OK && is_qcow2) {
        atl_buf_done(&image);
        code = convert_image(iso, qcow2, &error);
    }
    if (code == ATL_OK && is_qcow2)
        code = atl_fs_read(qcow2, 2 * (size_t)IMAGE_MAX, NULL, &image, &error);
    if (code == ATL_OK)
        code = atl_fs_write(volume->path, image.data, image.length,
                            &(const struct atl_fs_write_options){.sync = true}, &error);
    return code == ATL_OK ? ATL_OK
                          : atl_fail(err, ATL_E_IO, NULL, "cannot write the cloud-init drive '%s': %s",
                                     volume->path, error.text);
}

static const struct compute_volume *drive_volume(struct compute_vm_task *worker,
                                                 const struct compute_machine *machine)
{
    const struct compute_drive *drive = compute_cloudinit_drive(worker->file.main->config, &worker->arena);
    return drive != NULL ? compute_machine_volume(machine, drive->name) : NULL;
}

void compute_vm_read_host_dns(struct compute_cloudinit_info *info, struct atl_arena *arena)
{
    char line[512];
    FILE *file = fopen("/etc/resolv.conf", "re");
    if (file == NULL)
        return;
    while (fgets(line, sizeof line, file) != NULL) {
        line[strcspn(line, "\n")] = '\0';
        if (atl_text_begins(line, "nameserver ") && info->nameserver == NULL)
            info->nameserver = atl_arena_strdup(arena, line + 11);
        else if (atl_text_begins(line, "search "))
            info->searchdomain = atl_arena_strdup(arena, line + 7);
    }
    (void)fclose(file);
}

static enum atl_code read_snippets(struct compute_vm_task *worker, struct compute_cloudinit_info *info,
                                   struct atl_error *err)
{
    const Atoll__Qemu__V1__Cicustom *custom = worker->file.main->config->cicustom;
    if (custom == NULL || compute_guest_assumes(&worker->guest, "cicustom"))
        return ATL_OK;
    const char *const volids[COMPUTE_CLOUDINIT_FILES] = {custom->user, custom->network, custom->meta,
                                                         custom->vendor};
    for (size_t role = 0; role < COMPUTE_CLOUDINIT_FILES; role++) {
        ATL_BUF_AT_EXIT struct atl_buf text = {0};
        struct atl_error error = {0};
        const char *path = "";
        if (volids[role] == NULL)
            continue;
        enum atl_code code = compute_guest_find_snippet(&worker->guest, volids[role], &path, &error);
        if (code == ATL_OK)
            code = atl_fs_read(path, SNIPPET_MAX, NULL, &text, &error);
        if (code != ATL_OK)
            return atl_fail(err, code, "cicustom", "cicustom: cannot read '%s': %s", volids[role],
                            error.text);
        info->custom[role] = atl_arena_strdup(&worker->arena, text.data ?: "");
        if (strlen(info->custom[role]) != text.length)
            return atl_fail(err, ATL_E_INVALID, "cicustom", "cicustom: '%s' is not a text file",
                            volids[role]);
    }
    return ATL_OK;
}

/* The method that lists the pending values compares the configuration with this record. */
static void record_settings(struct compute_vm_task *worker)
{
    const char *text = compute_cloudinit_settings(worker->file.main->config, &worker->arena);
    const char *path =
        compute_vm_note_path(atl_task_run_dir(worker->task), worker->spec->vmid, "cloudinit", &worker->arena);
    const struct atl_fs_write_options options = {.open_flags = O_CREAT | O_TRUNC, .mode = 0600};
    (void)atl_fs_write(path, text, strlen(text), &options,
                       NULL); /* without it, nothing is shown as pending */
}

enum atl_code compute_vm_write_cloudinit(struct compute_vm_task *worker,
                                         const struct compute_machine *machine, struct atl_error *err)
{
    const struct compute_volume *volume = drive_volume(worker, machine);
    if (volume == NULL || volume->path == NULL)
        return ATL_OK;
    struct compute_cloudinit_info info = {.vmid = worker->spec->vmid};
    struct compute_cloudinit cloudinit;
    compute_vm_read_host_dns(&info, &worker->arena);
    ATL_TRY(read_snippets(worker, &info, err));
    compute_cloudinit_build(worker->file.main->config, &info, &worker->arena, &cloudinit);
    if (cloudinit.warning != NULL)
        compute_guest_notice(&worker->guest, "%s", cloudinit.warning);
    if (worker->guest.check != NULL)
        return ATL_OK;
    ATL_CLEANUP(remove_staging) struct staging staging;
    (void)snprintf(staging.path, sizeof staging.path, "%.4000s/cloudinit-XXXXXX", machine->run_dir);
    if (mkdtemp(staging.path) == NULL) {
        int reason = errno;
        staging.path[0] = '\0';
        return atl_fail(err, ATL_E_IO, NULL, "cannot create a folder in '%s': %s", machine->run_dir,
                        strerror(reason));
    }
    for (size_t i = 0; i < cloudinit.count; i++)
        ATL_TRY(write_file(staging.path, cloudinit.files[i].path, cloudinit.files[i].text, err));
    ATL_TRY(build_image(&staging, cloudinit.label, err));
    ATL_TRY(copy_image(&staging, volume, &worker->arena, err));
    record_settings(worker);
    return ATL_OK;
}
