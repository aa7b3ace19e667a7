/* Finds the guests of this node that have an identifier which a restored guest brings along. */
#include "backup/twins.h"

#include <string.h>

#include "core/guest/guest.h"
#include "pure/guest_identity.h"
#include "pure/import_lock.h"
#include "pure/text.h"

struct search {
    const char *text;
    uint32_t except, found;
};

static void search_file(const char *path, const struct atl_file *file, void *user)
{
    struct search *search = user;
    const uint32_t vmid = compute_guest_vmid_from_path(path);
    if (vmid != 0 && vmid != search->except && file->size > 0 &&
        strcasestr(file->bytes, search->text) != NULL)
        search->found = vmid;
}

uint32_t compute_backup_find_twin(const struct compute_agent *compute, uint32_t vmid, const char *text)
{
    const struct compute_guest_kind *const kinds[] = {&compute_vm_kind, &compute_ct_kind};
    struct search search = {.text = text, .except = vmid};
    for (size_t i = 0; i < ATL_COUNT(kinds); i++) {
        char folder[COMPUTE_GUEST_PATH_MAX];
        compute_guest_folder(kinds[i], compute->options.node, folder);
        atl_tree_cache_each(compute->tree_cache, folder, search_file, &search);
    }
    return search.found;
}

void compute_backup_warn_about_mac(const struct compute_agent *compute, struct atl_request *request,
                                   uint32_t vmid, uint32_t index, const char *mac)
{
    if (mac == NULL || compute_backup_find_twin(compute, vmid, mac) == 0)
        return;
    atl_request_warn(request,
                     ATL_CODED("mac-used", "net%" PRIu32 ": another guest has the MAC address %s; do not run "
                                           "both in one network, or restore with 'unique'"),
                     index, mac);
}

bool compute_backup_revives(const Atoll__Backup__V1__BackupPlace *place, uint32_t vmid)
{
    return place->has_vmid && place->vmid == vmid &&
           atl_text_after(place->volid, ATL_IMPORT_STORAGE ":") == NULL;
}

static void warn_about_replaced(struct atl_request *request, const struct compute_backup_return *restore,
                                const char *saved)
{
    const struct atl_file *file = restore->replaced;
    const enum atl_guest_match match = atl_guest_identity_compare(
        saved, atl_guest_identity_read(file->bytes, file->size, restore->vmid, atl_request_arena(request)));
    if (match == ATL_GUEST_OTHER)
        atl_request_warn(request,
                         ATL_CODED("restores-other-guest",
                                   "the backup is of another guest than the guest %" PRIu32
                                   " that it overwrites"),
                         restore->vmid);
    else if (match == ATL_GUEST_UNSURE)
        atl_request_warn(request,
                         ATL_CODED("restores-unsure-guest",
                                   "cannot be sure that the backup is of the guest %" PRIu32
                                   " that it overwrites: one of them has no identity"),
                         restore->vmid);
}

char *compute_backup_choose_identity(struct atl_request *request, const struct compute_backup_return *restore)
{
    struct atl_arena *arena = atl_request_arena(request);
    const uint32_t origin = restore->origin;
    const char *saved = atl_guest_identity_read(restore->config, strlen(restore->config), origin, arena);
    if (restore->replaced != NULL)
        warn_about_replaced(request, restore, saved);
    return atl_arena_copy_text(
        arena, atl_guest_identity_of_return(saved, origin != restore->vmid, restore->is_unique));
}
