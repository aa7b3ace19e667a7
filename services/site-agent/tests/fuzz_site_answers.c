/* All that comes from another site or its guests: answers, lists, events, settings, invitations and
 * addresses. */
#include <string.h>

#include "atoll/storage/v1/storage.msg.h"
#include "core/exchange.h"
#include "core/recovery/plan.h"
#include "core/settings.h"
#include "core/tunnel.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_lists(json_object *list, const char *text)
{
    for (enum site_list kind = 0; kind < SITE_LISTS; kind++) {
        struct site_rows *rows = site_rows_new("b", kind, list);
        site_rows_free(&rows);
    }
    ATL_JSON_AT_EXIT json_object *event = atl_json_parse(text, strlen(text));
    (void)site_rows_apply(list, atl_json_get(event, "data"));
}

static const void *read_reply(const struct atl_rpc *rpc, const char *text, struct atl_arena *arena)
{
    const ProtobufCMessage *reply = NULL;
    return atl_remote_reply_read(rpc, text, strlen(text), arena, &reply, NULL) == ATL_OK ? reply : NULL;
}

static void use_devices(const char *type, struct site_devices devices, struct atl_arena *arena)
{
    (void)site_devices_check(type, &devices, arena, NULL);
    (void)site_mapping_pairs(&(struct site_mapping){"a:b,c", "v:w", &devices}, &devices, SITE_DISK, arena);
}

static void read_guest(bool is_vm, const char *text, struct atl_arena *arena)
{
    const char *type = is_vm ? "qemu" : "lxc";
    const ProtobufCMessage *reply =
        read_reply(is_vm ? &atl_rpc_qemu_v1_Qemu_GetConfig : &atl_rpc_lxc_v1_Lxc_GetConfig, text, arena);
    struct site_guest_settings settings = {0};
    if (reply != NULL)
        settings = site_guest_settings_from_reply(reply, arena);
    else if (site_guest_settings_from_file(type, text, arena, &settings, NULL) != ATL_OK)
        return;
    (void)site_tunnel_find_host_need(&settings, pb_storage_list_reply_new(arena), arena);
    use_devices(type, site_devices_read(type, &settings.all, arena), arena);
    use_devices(type, site_devices_from_text(type, text, arena), arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *text = atl_arena_strndup(&arena, (const char *)data, size);
    ATL_JSON_AT_EXIT json_object *list = NULL;
    for (long status = 200; status <= 400; status += 200) {
        const Atoll__Site__V1__Answer *answer = site_answer_read(status, "", text, &arena);
        (void)site_answer_data(answer, &list, NULL);
        (void)site_answer_task(answer, &arena);
    }
    read_lists(list, text);

    const Atoll__Storage__V1__ListContentReply *backups =
        read_reply(&atl_rpc_storage_v1_Storage_ListContent, text, &arena);
    if (backups != NULL)
        (void)site_plan_choose_backup(backups, (struct site_backup_choice){.vmid = 100});
    read_guest(size % 2 == 0, text, &arena);
    (void)site_sockets_listen(text, 22);

    Atoll__Site__V1__Invitation *invitation = NULL;
    struct site_addresses addresses = {0};
    (void)site_invitation_read(text, &arena, &invitation, NULL);
    if (site_addresses_read(text, &arena, &addresses, NULL) == ATL_OK)
        atl_assert(strpbrk(addresses.items[0].authority, "/@?# \r\n") == NULL);
    atl_assert(strpbrk(site_token_read(text, &arena) ?: "", "\r\n") == NULL);
    return 0;
}
