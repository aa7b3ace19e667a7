/* All that comes from another site or its guests: answers, lists, events, settings, invitations and
 * addresses. */
#include <string.h>

#include "core/devices.h"
#include "core/exchange.h"
#include "core/recovery/plan.h"
#include "core/settings.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_lists(json_object *list, const char *text)
{
    for (enum site_list kind = 0; kind < SITE_LISTS; kind++) {
        struct site_rows *rows = site_rows_new("b", kind, list);
        site_rows_free(&rows);
    }
    ATL_JSON_AT_EXIT json_object *event = atl_json_parse(text, strlen(text));
    (void)site_rows_apply(list, atl_json_get(event, "data"));
    (void)site_plan_choose_backup(list, 100, NULL, 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *text = atl_arena_strndup(&arena, (const char *)data, size);
    ATL_JSON_AT_EXIT json_object *list = NULL;
    for (long status = 200; status <= 400; status += 200) {
        const Atoll__Site__V1__Answer *answer = site_answer_read(status, "", text, &arena);
        (void)!site_answer_data(answer, &list, NULL);
        (void)site_answer_task(answer, &arena);
    }
    read_lists(list, text);

    ATL_JSON_AT_EXIT json_object *settings = atl_json_parse(text, strlen(text));
    const struct site_devices devices = site_devices_read(size % 2 == 0 ? "qemu" : "lxc", settings, &arena);
    (void)site_mapping_pairs(&(struct site_mapping){"a:b,c", "v:w", &devices}, &devices, SITE_DISK, &arena);
    (void)site_sockets_listen(text, 22);

    Atoll__Site__V1__Invitation *invitation = NULL;
    struct site_addresses addresses = {0};
    (void)!site_invitation_read(text, &arena, &invitation, NULL);
    if (site_addresses_read(text, &arena, &addresses, NULL) == ATL_OK)
        atl_assert(strpbrk(addresses.items[0].authority, "/@?# \r\n") == NULL);
    atl_assert(strpbrk(site_token_read(text, &arena) ?: "", "\r\n") == NULL);
    return 0;
}
