/* Reads the settings of a guest, and loses none; see guest.h. */
#include "core/guest.h"

#include "atoll/lxc/v1/lxc.msg.h"
#include "atoll/qemu/v1/qemu.msg.h"
#include "pure/base/array.h"

const struct atl_message *site_guest_table(const char *type)
{
    return strcmp(type, "lxc") == 0 ? &atl_msg_lxc_v1_File : &atl_msg_qemu_v1_File;
}

static struct site_guest_settings read_vm_settings(const Atoll__Qemu__V1__Config *vm, struct atl_params all)
{
    return (struct site_guest_settings){
        .vm = vm, .tags = vm->tags ?: "", .onboot = vm->onboot, .protection = vm->protection, .all = all};
}

static struct site_guest_settings read_ct_settings(const Atoll__Lxc__V1__Config *ct, struct atl_params all)
{
    return (struct site_guest_settings){
        .ct = ct, .tags = ct->tags ?: "", .onboot = ct->onboot, .protection = ct->protection, .all = all};
}

struct site_guest_settings site_guest_settings_from_reply(const ProtobufCMessage *reply,
                                                          struct atl_arena *arena)
{
    if (reply->descriptor == atl_msg_qemu_v1_GetConfigReply.descriptor)
        return read_vm_settings(((const Atoll__Qemu__V1__GetConfigReply *)reply)->config
                                    ?: pb_qemu_config_new(arena),
                                atl_remote_members(&atl_msg_qemu_v1_GetConfigReply, reply, arena));

    atl_assert(reply->descriptor == atl_msg_lxc_v1_GetConfigReply.descriptor);
    const Atoll__Lxc__V1__GetConfigReply *ct = (const void *)reply;
    struct site_guest_settings settings =
        read_ct_settings(ct->config ?: pb_lxc_config_new(arena),
                         atl_remote_members(&atl_msg_lxc_v1_GetConfigReply, reply, arena));
    settings.has_raw_lxc = ct->lxc != NULL;
    return settings;
}

enum atl_code site_guest_settings_from_file(const char *type, const char *file, struct atl_arena *arena,
                                            struct site_guest_settings *ret_settings, struct atl_error *err)
{
    const struct atl_message *table = site_guest_table(type);
    struct atl_section *sections = NULL;
    size_t count = 0;
    if (atl_guest_decode(table, file, strlen(file), arena, &sections, &count, NULL) != ATL_OK || count == 0)
        return atl_fail(err, ATL_E_STATE, NULL, "its settings are not the file of a guest");

    struct atl_params all = {0};
    atl_params_encode(table, sections->message, arena, &all.items, &all.count);
    all.capacity = all.count;
    /* Takes a line with an unknown property as it is written, because the other site may know the property.
     */
    for (size_t i = 0; i < sections->commented_count; i++) {
        const struct atl_line *line = &sections->commented[i];
        struct atl_param *setting = ATL_FIND(all.items, all.count, name, line->key);
        if (setting != NULL && strchr(line->value, '#') == NULL)
            setting->value = line->value;
    }
    for (size_t i = 0; i < sections->unknown_count; i++) {
        const struct atl_line *line = &sections->unknown[i];
        if (line->key != NULL && line->value != NULL && site_guest_setting(&all, line->key) == NULL)
            ATL_PUSH(arena, &all, (struct atl_param){line->key, line->value});
    }
    *ret_settings = table == &atl_msg_lxc_v1_File
                        ? read_ct_settings(((const Atoll__Lxc__V1__File *)sections->message)->config, all)
                        : read_vm_settings(((const Atoll__Qemu__V1__File *)sections->message)->config, all);
    return ATL_OK;
}

char *site_guest_settings_to_file(const struct site_guest_settings *settings, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    struct atl_params all = {0};
    if (settings->vm != NULL)
        atl_params_encode(&atl_msg_qemu_v1_Config, &settings->vm->base, arena, &all.items, &all.count);
    else
        atl_params_encode(&atl_msg_lxc_v1_Config, &settings->ct->base, arena, &all.items, &all.count);
    for (size_t i = 0; i < all.count; i++)
        if (strcmp(all.items[i].name, "description") != 0 && strchr(all.items[i].value, '\n') == NULL)
            atl_buf_printf(&text, "%s: %s\n", all.items[i].name, all.items[i].value);
    return atl_arena_strdup(arena, text.length > 0 ? text.data : "\n");
}

const char *site_guest_setting(const struct atl_params *all, const char *name)
{
    const struct atl_param *setting = ATL_FIND(all->items, all->count, name, name);
    return setting != NULL ? setting->value : NULL;
}

enum atl_code site_guest_decode(const char *type, const struct atl_params *texts, struct atl_arena *arena,
                                ProtobufCMessage **ret_config, struct atl_error *err)
{
    const struct atl_message *table =
        strcmp(type, "lxc") == 0 ? &atl_msg_lxc_v1_Config : &atl_msg_qemu_v1_Config;
    struct atl_errors errors = {0};
    if (atl_params_decode(table, texts->items, texts->count, arena, ret_config, &errors) == ATL_OK)
        return ATL_OK;
    (void)atl_fail(err, ATL_E_STATE, NULL, "%s: %s", errors.items[0].field, errors.items[0].text);
    return ATL_E_STATE;
}
