/* Methods that show and regenerate the cloud-init drive of a VM. */
#include <string.h>

#include "atoll/qemu/v1/guest.msg.h"
#include "atoll/qemu/v1/work.msg.h"
#include "bus/handlers.h"
#include "core/vm/cloudinit.h"
#include "io/fs.h"
#include "pure/base/text.h"
#include "vm/task.h"
#include "vm/vm.h"

constexpr int RECORD_MAX = 1 << 20;

static bool load_file(const struct compute_vm_module *qemu, struct atl_request *request, uint32_t vmid,
                      struct compute_file *ret_file)
{
    struct atl_error error = {0};
    if (compute_vm_load_config(qemu, vmid, atl_request_arena(request), ret_file, NULL, &error) == ATL_OK)
        return true;
    atl_request_fail(request, &error, NULL);
    return false;
}

static const Atoll__Qemu__V1__Config *parse_settings(const char *text, struct atl_arena *arena)
{
    struct compute_file file;
    if (compute_file_read(text, strlen(text), arena, &file, NULL) != ATL_OK)
        compute_file_new(arena, &file);
    return file.main->config;
}

static void add_setting(Atoll__Qemu__V1__CloudinitPendingReply *reply, const char *key, const char *written,
                        const char *configured, struct atl_arena *arena)
{
    static const char always_listed[] = "cicustom,cipassword,citype,ciuser,nameserver,searchdomain,sshkeys";
    if (written != NULL && atl_text_is(configured, written) && !compute_list_has(always_listed, key))
        return; /* as in Proxmox VE */
    auto entry = pb_qemu_cloudinit_setting_new(arena);
    bool secret = strcmp(key, "cipassword") == 0;
    pb_qemu_cloudinit_setting_set_key(entry, key);
    if (written != NULL)
        pb_qemu_cloudinit_setting_set_value(entry, secret ? ATL_SECRET_MASK : written);
    if (configured == NULL)
        pb_qemu_cloudinit_setting_set_delete(entry, 1);
    else if (written == NULL || strcmp(written, configured) != 0)
        pb_qemu_cloudinit_setting_set_pending(entry, secret ? ATL_SECRET_MASK : configured);
    pb_qemu_cloudinit_pending_reply_add_entry(reply, arena, NULL, entry);
}

/* A stopped VM has nothing pending, because each start regenerates the drive. */
static void answer_pending(struct atl_request *request, const ProtobufCMessage *input, void *user)
{
    const struct compute_vm_module *qemu = user;
    uint32_t vmid = ((const Atoll__Qemu__V1__GuestRequest *)input)->vmid;
    struct atl_arena *arena = atl_request_arena(request);
    struct compute_file file;
    ATL_BUF_AT_EXIT struct atl_buf record = {0};
    if (!load_file(qemu, request, vmid, &file))
        return;
    const Atoll__Qemu__V1__Config *now =
        parse_settings(compute_cloudinit_settings(file.main->config, arena), arena);
    const Atoll__Qemu__V1__Config *written = now;
    const char *path = compute_vm_note_path(qemu->compute->options.run_dir, vmid, "cloudinit", arena);
    if (compute_vm_state(qemu, vmid) != COMPUTE_STOPPED &&
        atl_fs_read(path, RECORD_MAX, NULL, &record, NULL) == ATL_OK)
        written = parse_settings(record.data ?: "", arena);
    auto reply = pb_qemu_cloudinit_pending_reply();
    size_t count = 0;
    const struct compute_setting *settings = compute_settings(now, arena, &count);
    for (size_t i = 0; i < count; i++)
        add_setting(&reply, settings[i].name, compute_setting_get(written, settings[i].name, arena),
                    settings[i].value, arena);
    settings = compute_settings(written, arena, &count);
    for (size_t i = 0; i < count; i++)
        if (!compute_setting_given(now, settings[i].name))
            add_setting(&reply, settings[i].name, settings[i].value, NULL, arena);
    (void)atl_request_reply(request, &reply.base);
}

static void list_pending(struct compute_vm_module *qemu, struct atl_request *request,
                         const Atoll__Qemu__V1__GuestRequest *in)
{
    compute_vm_refresh_state(qemu, request, &in->base, in->vmid, answer_pending);
}

/* It does nothing for a VM without a cloud-init drive: clients call it for every VM. */
static void regenerate(struct compute_vm_module *qemu, struct atl_request *request,
                       const Atoll__Qemu__V1__GuestRequest *in)
{
    uint32_t vmid = in->vmid;
    struct compute_file file;
    if (!load_file(qemu, request, vmid, &file))
        return;
    Atoll__Qemu__V1__Work *spec = compute_vm_task_spec_new(qemu, request, vmid, atl_request_arena(request));
    pb_qemu_work_set_regenerate(spec, true);
    compute_vm_start_task_and_wait(qemu, request, spec, 0);
}

/* VM.Audit does not allow reading the password or the snippets. */
static void dump(struct compute_vm_module *qemu, struct atl_request *request,
                 const Atoll__Qemu__V1__CloudinitDumpRequest *in)
{
    static const char *const roles[COMPUTE_CLOUDINIT_FILES] = {"user", "network", "meta", "vendor"};
    struct atl_arena *arena = atl_request_arena(request);
    struct compute_cloudinit_info info = {.vmid = in->vmid};
    struct compute_cloudinit drive;
    struct compute_file file;
    if (!load_file(qemu, request, in->vmid, &file))
        return;
    Atoll__Qemu__V1__Config *config = file.main->config;
    bool shows_password = strcmp(in->type, "user") == 0 || compute_is_windows(config);
    if (config->cipassword != NULL && shows_password)
        config->cipassword = atl_arena_strdup(arena, ATL_SECRET_MASK);
    compute_vm_read_host_dns(&info, arena);
    compute_cloudinit_build(config, &info, arena, &drive);
    auto reply = pb_qemu_cloudinit_dump_reply();
    pb_qemu_cloudinit_dump_reply_set_value(&reply, "");
    for (size_t role = 0; role < COMPUTE_CLOUDINIT_FILES; role++)
        if (drive.parts[role] != NULL && strcmp(roles[role], in->type) == 0)
            pb_qemu_cloudinit_dump_reply_set_value(&reply, drive.parts[role]);
    (void)atl_request_reply(request, &reply.base);
}

ATL_HANDLERS(qemu_v1_Cloudinit, struct compute_vm_module, .CloudinitPending = list_pending,
             .CloudinitUpdate = regenerate, .CloudinitDump = dump);

void compute_vm_cloudinit_serve(struct compute_vm_module *qemu)
{
    ATL_SERVE(qemu->compute->bus, qemu_v1_Cloudinit, qemu);
}
