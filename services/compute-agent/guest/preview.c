/* The preview of a stop; see preview.h. */
#include "guest/preview.h"

#include "guest/owner.h"

struct stopped_guest {
    uint32_t vmid;
    bool may_run;
};

static void note_stopped_guest(const char *, uint32_t vmid, bool is_known, bool is_running, void *user)
{
    struct stopped_guest *guest = user;
    if (vmid == guest->vmid)
        guest->may_run = is_running || !is_known;
}

void compute_preview_reply_stop(const struct compute_agent *compute, struct atl_request *request,
                                const struct compute_guest_kind *kind, uint32_t vmid)
{
    struct atl_preview preview = {.arena = atl_request_arena(request)};
    const struct compute_module *module = kind == &compute_vm_kind ? &compute_vm_module : &compute_ct_module;
    const struct atl_guest_owners owners = compute_guest_read_owners(compute, preview.arena);
    const struct atl_guest_owner owner = compute_guest_find_owner(compute, &owners, kind, vmid);
    struct stopped_guest guest = {.vmid = vmid, .may_run = true};
    module->each_state(compute_module_state(compute, module), note_stopped_guest, &guest);
    if (owner.ends_with_stop)
        atl_preview_add_removed(
            &preview, (struct atl_preview_item){.code = "desktop", .vmid = vmid, .name = owner.user});
    if (guest.may_run)
        atl_preview_add(&preview, ATL_PREVIEW_CHANGES,
                        (struct atl_preview_item){.code = "stop", .vmid = vmid});
    (void)atl_request_reply(request, &atl_preview_answer(&preview)->base);
}
