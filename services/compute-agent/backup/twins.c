/* Compares the guest that a restore brings with the guests of the cluster; see twins.h. */
#include "backup/twins.h"

#include <string.h>

#include "atoll/store/v1/store.msg.h"
#include "core/guest/guest.h"
#include "pure/base/text.h"
#include "pure/codec/guest_identity.h"
#include "pure/formats/lines.h"
#include "pure/guest/import_lock.h"

/* --- the owner --- */

struct atl_backup_owner compute_backup_owner_of(const Atoll__Backup__V1__BackupPlace *place)
{
    const Atoll__Backup__V1__BackupOwner *owner = place->owner;
    if (owner == NULL) /* a path of the host */
        return (struct atl_backup_owner){.vmid = place->vmid};
    return (struct atl_backup_owner){
        .vmid = place->vmid, .is_former = owner->is_former, .pool = owner->pool, .users = owner->users};
}

enum atl_code compute_backup_check_reader(const struct compute_agent *compute, struct atl_request *request,
                                          const Atoll__Backup__V1__BackupPlace *place, uint32_t restored_id,
                                          struct atl_error *err)
{
    const struct atl_principal *principal = atl_request_principal(request);
    const char *storage = atl_arena_format(atl_request_arena(request), "/storage/%.*s",
                                           (int)strcspn(place->volid, ":"), place->volid);
    const struct atl_backup_owner owner = compute_backup_owner_of(place);
    struct atl_subject subject;
    const enum atl_code code = atl_authorizer_require(compute->authorizer, principal, storage,
                                                      (const char *const[]){"Datastore.Allocate", NULL},
                                                      place->has_vmid ? NULL : err);
    if (code == ATL_OK || !place->has_vmid)
        return code;
    ATL_TRY(atl_authorizer_subject(compute->authorizer, principal, &subject, err));
    return atl_backup_owner_check(&owner, &subject, restored_id == place->vmid, err);
}

/* --- the addresses --- */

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

static void list_next_files(struct compute_twin_search *search, const char *after);

static void on_files_listed(const struct atl_reply *reply, void *user)
{
    struct compute_twin_search *search = user;
    if (reply->code != ATL_OK) {
        atl_request_fail(search->request, &reply->error, NULL);
        return;
    }
    const Atoll__Store__V1__ListReply *page = (const void *)reply->output;
    for (size_t i = 0; i < page->n_file; i++) {
        ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
        const ProtobufCBinaryData content = page->file[i]->content;
        const char *text =
            content.len > 0 ? atl_text_decode(content.data, content.len, &scratch, NULL) : NULL;
        compute_nics_compare(search->nics, search->vmid, page->file[i]->path, text ?: "");
    }
    if (page->more && page->n_file > 0)
        list_next_files(search, page->file[page->n_file - 1]->path);
    else
        search->then(search->user);
}

static void list_next_files(struct compute_twin_search *search, const char *after)
{
    static const char *const prefixes[] = {"nodes/*/qemu-server/", "nodes/*/lxc/"};
    auto list = pb_store_list_request();
    pb_store_list_request_set_prefix(&list, prefixes, ATL_COUNT(prefixes));
    pb_store_list_request_set_after(&list, after);
    (void)atl_bus_call(search->compute->bus, &atl_rpc_store_v1_Store_List, &list.base, NULL, on_files_listed,
                       search);
}

void compute_backup_search_twins(const struct compute_twin_search *search)
{
    if (search->nics.count == 0)
        search->then(search->user);
    else
        list_next_files(atl_arena_copy(atl_request_arena(search->request), search, sizeof *search), NULL);
}

bool compute_backup_avoid_twins(struct atl_request *request, struct compute_nics searched,
                                struct compute_nics restored, struct compute_nics given, bool keeps_all)
{
    bool is_copy = false;
    for (struct compute_nic *nic = restored.items; nic < restored.items + restored.count; nic++) {
        const struct compute_nic_conflict conflict = compute_nic_find_conflict(searched, nic);
        const bool stays = keeps_all || compute_nics_find(given, nic->index) != NULL;
        if (conflict.mac_holder != 0 && stays) {
            atl_request_warn(request,
                             ATL_CODED("mac-used",
                                       "net%" PRIu32 ": another guest has the MAC address %s; do not run "
                                       "both in one network, or restore with 'unique'"),
                             nic->index, *nic->mac);
        } else if (conflict.mac_holder != 0) {
            atl_request_warn(request,
                             "net%" PRIu32 ": guest %" PRIu32
                             " has the MAC address %s, so this guest gets a new one",
                             nic->index, conflict.mac_holder, *nic->mac);
            *nic->mac = NULL;
        }
        if (conflict.ip_holder != 0 && !stays)
            atl_request_warn(request, "%s",
                             compute_nic_disconnect(nic, conflict, atl_request_arena(request)));
        is_copy |= !stays && conflict.ip_holder != 0;
    }
    return is_copy;
}

/* --- the identity --- */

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

enum atl_code compute_backup_check_replaced(const struct compute_agent *compute,
                                            const struct compute_backup_return *restore,
                                            struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_file *file = restore->replaced;
    const struct atl_backup_owner *origin = &restore->origin;
    if (file == NULL || restore->allows_other)
        return ATL_OK;
    const enum atl_guest_match match = atl_guest_identity_compare(
        atl_guest_identity_read(restore->config, strlen(restore->config), origin->vmid, &arena),
        atl_guest_identity_read(file->bytes, file->size, restore->vmid, &arena));
    /* A file of the host has no recorded owner, so only its identity shows that the id was reused. */
    struct atl_backup_owner owner = *origin;
    owner.is_former |= match == ATL_GUEST_OTHER && origin->vmid == restore->vmid;
    if (match == ATL_GUEST_SAME ||
        atl_backup_owner_matches(&owner, atl_authorizer_acl(compute->authorizer), restore->vmid))
        return ATL_OK;
    return atl_fail(err, ATL_E_INVALID, "other-guest",
                    "the backup is not of guest %" PRIu32 ", but of a guest with another pool or other "
                    "permissions; check the id, or give other-guest=1",
                    restore->vmid);
}

char *compute_backup_choose_identity(struct atl_request *request, const struct compute_backup_return *restore)
{
    struct atl_arena *arena = atl_request_arena(request);
    const uint32_t origin = restore->origin.vmid;
    const char *saved = atl_guest_identity_read(restore->config, strlen(restore->config), origin, arena);
    if (restore->replaced != NULL)
        warn_about_replaced(request, restore, saved);
    return atl_arena_copy_text(
        arena, atl_guest_identity_of_return(saved, origin != restore->vmid, restore->is_unique));
}
