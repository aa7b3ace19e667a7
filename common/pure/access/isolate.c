/* Cuts the copy of a guest off from the network and the host. */
#include "pure/access/isolate.h"

#include <string.h>

#include "pure/base/text.h"

static bool owns_volume(const char *value, uint32_t vmid, struct atl_arena *arena)
{
    const char *volume = atl_arena_strndup(arena, value, strcspn(value, ","));
    const char *name = strchr(volume, ':');
    return volume[0] != '/' && name != NULL &&
           (strstr(name, atl_arena_format(arena, ":%" PRIu32 "/", vmid)) == name ||
            strstr(name, atl_arena_format(arena, "-%" PRIu32 "-", vmid)) != NULL);
}

static bool must_go(const struct atl_message *table, const struct atl_param *option, uint32_t vmid,
                    struct atl_arena *arena)
{
    if (atl_text_begins(option->name, "serial"))
        return strcmp(option->value, "socket") != 0;
    const struct atl_field *field = atl_message_field(table, option->name);
    const unsigned int traits = field != NULL ? field->traits : 0;
    if (field != NULL && field->volume != ATL_VOLUME_NONE && field->volume != ATL_VOLUME_ROOT)
        return !owns_volume(option->value, vmid, arena);
    return (traits & ATL_S_NOT_IN_TEST_RESTORE) != 0;
}

static void set_boot_order(const struct atl_message *table, ProtobufCMessage *settings, const char *order,
                           struct atl_arena *arena)
{
    struct atl_param boot = {"boot", ""};
    ProtobufCMessage *change = NULL;
    for (const char *at = order; *at != '\0' && *at != ','; at += *at == ';') {
        const char *device = atl_arena_strndup(arena, at, strcspn(at, ";,"));
        at += strlen(device);
        if (atl_message_given(table, settings, device))
            boot.value =
                atl_arena_format(arena, "%s%s%s", boot.value, boot.value[0] != '\0' ? ";" : "order=", device);
    }
    (void)atl_message_clear(table, settings, "boot");
    if (boot.value[0] != '\0' && atl_params_decode(table, &boot, 1, arena, &change, NULL) == ATL_OK)
        atl_message_merge(table, settings, change, arena);
}

void atl_guest_isolate(const struct atl_message *table, struct atl_section *section, uint32_t vmid,
                       struct atl_arena *arena)
{
    struct atl_param *options = NULL;
    size_t count = 0;
    const char *order = NULL;
    atl_params_encode(table, section->message, arena, &options, &count);
    for (size_t i = 0; i < count; i++) {
        if (must_go(table, &options[i], vmid, arena))
            (void)atl_message_clear(table, section->message, options[i].name);
        if (strcmp(options[i].name, "boot") == 0)
            order = strstr(options[i].value, "order=");
    }
    if (order != NULL)
        set_boot_order(table, section->message, order + strlen("order="), arena);
    section->unknown_count = 0;
    section->commented_count = 0;
}
