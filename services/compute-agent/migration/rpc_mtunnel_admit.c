/* Checks the commands of a tunnel with the rights that its owner has now. */
#include <stdlib.h>
#include <string.h>

#include "atoll/qemu/v1/qemu.msg.h"
#include "atoll/remote/v1/tunnel.msg.h"
#include "bus/behalf.h"
#include "core/ct/slots.h"
#include "core/migration/arrival.h"
#include "core/vm/disks.h"
#include "core/vm/request.h"
#include "ct/ct.h"
#include "io/random.h"
#include "migration/mtunnel.h"
#include "pure/codec/guest_identity.h"
#include "pure/config/cluster_options.h"
#include "pure/guest/hardware.h"
#include "pure/guest/tags.h"
#include "vm/vm.h"

struct admission {
    struct compute_agent *compute;
    struct atl_request *request;
    struct atl_arena *arena;
    const Atoll__Remote__V1__AdmitRequest *in;
    uint32_t vmid;
    Atoll__Remote__V1__AdmitReply reply;
};

/* As in a restore, the guest arrives without an order of start that its owner may not set. */
static void choose_startup(struct admission *admission, bool is_vm, char **startup)
{
    if (*startup == NULL || compute_choose_restored_startup(admission->compute, admission->request, is_vm,
                                                            NULL, *startup) != NULL)
        return;
    *startup = NULL;
    pb_remote_admit_reply_add_notice(
        &admission->reply, admission->arena, NULL,
        atl_arena_strdup(admission->arena, "startup: the setting is left out without Sys.Modify on /"));
}

static enum atl_code admit_vm(struct admission *admission, struct atl_buf *out, struct atl_error *err)
{
    struct compute_vm_module *qemu = compute_module_state(admission->compute, &compute_vm_module);
    struct atl_errors *errors = atl_arena_new(admission->arena, struct atl_errors);
    struct compute_file file;
    ATL_TRY(compute_arrival_read_vm(admission->in, admission->arena, &file, err));
    auto create = pb_qemu_create_request();
    Atoll__Qemu__V1__Config *config = create.config = file.main->config;
    create.vmid = admission->vmid;
    atl_hardware_adopt(config, file.main->state->meta, admission->arena);
    choose_startup(admission, true, &config->startup);
    ATL_TRY(
        compute_vm_check_config_permission(qemu, admission->request, create.vmid, NULL, NULL, config, err));
    ATL_TRY(compute_vm_check_create_permission(qemu, admission->request, &create, err));
    ATL_TRY(compute_vm_check_settings(qemu, admission->request, create.vmid, config, err));
    (void)compute_config_check(config, errors); /* errors are counted below */
    compute_request_check(config, config, create.vmid, errors);
    if (errors->count > 0)
        return atl_fail(err, ATL_E_INVALID, errors->items[0].field, "%s", errors->items[0].text);
    for (size_t i = 0; i < config->n_net; i++)
        if (config->net[i]->value != NULL)
            ATL_TRY(compute_mtunnel_find_bridge(admission->compute, &compute_vm_kind, "conf",
                                                config->net[i]->value->bridge, err));
    for (const struct compute_disk *disk = compute_disks(config, admission->arena);
         config->template_ && disk->name != NULL; disk++)
        if (compute_disk_has_state(disk))
            pb_remote_admit_reply_add_to_base(&admission->reply, admission->arena, NULL, *disk->file);
    compute_vm_normalize_tags(qemu, config, admission->arena);
    compute_vm_fill_macs(qemu, config, admission->arena);
    compute_file_write(&file, out);
    return ATL_OK;
}

static enum atl_code check_ct_settings(const struct admission *admission,
                                       const Atoll__Lxc__V1__Config *config, const struct atl_section *raw,
                                       struct atl_error *err)
{
    const struct compute_difference difference = {.kind = &compute_ct_kind,
                                                  .vmid = admission->vmid,
                                                  .after = &config->base,
                                                  .raw_after = raw,
                                                  .brings_files = true};
    ATL_TRY(compute_ct_check_values(config, admission->arena, err));
    return compute_check_settings(admission->compute, admission->request, &difference, err);
}

/* A start applies the pending changes and a rollback a snapshot, so all sections need the owner's rights. */
static enum atl_code check_ct_sections(struct admission *admission, const struct compute_ct_doc *doc,
                                       struct atl_error *err)
{
    for (const struct atl_section *section = doc->sections; section < doc->sections + doc->count; section++) {
        const Atoll__Lxc__V1__File *file = (const void *)section->message;
        if (file->config != NULL)
            choose_startup(admission, false, &file->config->startup);
        if (file == doc->pending)
            ATL_TRY(check_ct_settings(admission, compute_ct_doc_desired(doc), doc->sections, err));
        else
            ATL_TRY(check_ct_settings(admission, file->config, section, err));
    }
    return ATL_OK;
}

static enum atl_code admit_ct(struct admission *admission, struct atl_buf *out, struct atl_error *err)
{
    const struct compute_ct_module *module = compute_module_state(admission->compute, &compute_ct_module);
    struct atl_arena *arena = admission->arena;
    struct compute_ct_doc doc;
    ATL_TRY(compute_arrival_read_ct(admission->in, arena, &doc, err));
    ATL_TRY(check_ct_sections(admission, &doc, err));
    Atoll__Lxc__V1__Config *config = doc.now->config;
    for (size_t i = 0; i < config->n_net; i++)
        if (config->net[i]->value != NULL)
            ATL_TRY(compute_mtunnel_find_bridge(admission->compute, &compute_ct_kind, "conf",
                                                config->net[i]->value->bridge, err));
    uint8_t random[COMPUTE_CT_RANDOM];
    atl_random_bytes_or_abort(random, sizeof random);
    compute_ct_fill_macs(config, NULL, random, compute_ct_mac_prefix(module, arena), arena);
    config->tags =
        atl_tags_normalize(config->tags, compute_datacenter(admission->compute, "tag-style", arena), arena);
    const struct compute_ct_host_info host_info = compute_ct_read_host_info(module, admission->vmid, arena);
    const struct atl_line *raw = NULL;
    const size_t raw_count = compute_ct_doc_raw(&doc, &raw);
    struct compute_ct_plan plan;
    ATL_TRY(compute_ct_compile(config, raw, raw_count, &host_info, arena, &plan, err));
    for (const struct compute_ct_slot *slot = compute_ct_slots_mounted(config, arena);
         config->template_ && slot->name != NULL; slot++)
        if (!slot->repeated)
            pb_remote_admit_reply_add_to_base(&admission->reply, arena, NULL, *slot->volume);
    compute_ct_doc_write(&doc, out);
    return ATL_OK;
}

static enum atl_code check_owner(const struct admission *admission, struct atl_error *err)
{
    static const char *const allocate[] = {"VM.Allocate", NULL};
    static const char *const incoming[] = {"Sys.Incoming", NULL};
    const struct compute_need needs[] = {
        {.path = atl_arena_format(admission->arena, "/vms/%" PRIu32, admission->vmid), .any = allocate},
        {.path = "/", .any = incoming},
        {0}};
    ATL_TRY(compute_check_needs(admission->compute, admission->request, needs, err));
    for (size_t i = 0; i < admission->in->n_storage; i++)
        ATL_TRY(compute_mtunnel_check_storage(admission->compute, admission->request,
                                              admission->in->storage[i], err));
    return ATL_OK;
}

enum atl_code compute_mtunnel_admit(struct compute_agent *compute, struct atl_request *request,
                                    const Atoll__Remote__V1__AdmitRequest *in, struct atl_error *err)
{
    struct atl_upid task;
    ATL_TRY(atl_upid_from_text(in->upid, &task, err));
    if (!atl_tree_cache_ready(compute->tree_cache))
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL, "the node is still reading the configuration");
    atl_request_act_for(request, task.user);
    struct admission admission = {.compute = compute,
                                  .request = request,
                                  .arena = atl_request_arena(request),
                                  .in = in,
                                  .vmid = (uint32_t)strtoul(task.id, NULL, 10),
                                  .reply = pb_remote_admit_reply()};
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    ATL_TRY(check_owner(&admission, err));
    if (in->config != NULL)
        ATL_TRY((strcmp(task.type, compute_vm_kind.tunnel_task) == 0 ? admit_vm : admit_ct)(&admission, &text,
                                                                                            err));
    if (text.data != NULL) { /* a guest that returns from Proxmox VE has kept its line */
        const char *identity = atl_guest_identity_read(in->config, strlen(in->config), 0, admission.arena);
        admission.reply.config =
            atl_guest_identity_write(text.data, identity, admission.vmid, admission.arena);
    }
    pb_remote_admit_reply_set_may_modify_host(&admission.reply, compute_may_modify_host(compute, request));
    pb_remote_admit_reply_set_limit_kib_s(
        &admission.reply, atl_cluster_limit_kib_s(compute_datacenter_text(compute), ATL_TRANSFER_MIGRATION));
    return atl_request_reply(request, &admission.reply.base);
}
