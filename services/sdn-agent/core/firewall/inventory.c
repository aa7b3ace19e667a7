/* Writes and reads the list of loaded objects; see objects.h. */
#include <stdlib.h>
#include <string.h>

#include "core/firewall/objects.h"

/* Each object is a line: three digits, the name, and after a tab each, its sets and its parts (default 1). */
constexpr int DIGITS = 3;

void sdn_fw_inventory_write(const struct sdn_fw_objects *loaded, struct atl_buf *out)
{
    atl_buf_printf(out, "%" PRIu64 "\n", sdn_fw_frame_hash());
    for (const struct sdn_fw_object *object = loaded->items; object < loaded->items + loaded->count; object++)
        atl_buf_printf(out, "%d%d%d%s\t%s\t%" PRIu32 "\n", (int)object->kind, (int)object->table,
                       object->keeps_old, object->name, object->uses ?: "", object->parts);
}

static bool read_object(char *line, struct sdn_fw_object *ret_object)
{
    char *tab = strchr(line, '\t');
    if (tab == NULL || strspn(line, "012") < DIGITS || line[1] == '2')
        return false;
    *tab = '\0';
    char *rest = tab + 1;
    const char *uses = strsep(&rest, "\t");
    const unsigned long parts = rest != NULL ? strtoul(rest, NULL, 10) : 1;
    if (parts >> SDN_FW_PARTS != 0 || (parts == 0 && line[0] - '0' != SDN_FW_NAMED_SET))
        return false;
    *ret_object = (struct sdn_fw_object){.kind = (enum sdn_fw_kind)(line[0] - '0'),
                                         .table = (enum sdn_fw_table)(line[1] - '0'),
                                         .keeps_old = line[2] != '0',
                                         .name = line + DIGITS,
                                         .uses = uses,
                                         .parts = (uint32_t)parts};
    return ret_object->kind != SDN_FW_ELEMENT || strchr(ret_object->name, ' ') != NULL;
}

bool sdn_fw_inventory_read(const char *text, struct atl_arena *arena, struct sdn_fw_objects *ret_loaded)
{
    struct sdn_fw_objects loaded = {0};
    char *rest = atl_arena_strdup(arena, text);
    if (strcmp(strsep(&rest, "\n"), atl_arena_format(arena, "%" PRIu64, sdn_fw_frame_hash())) != 0)
        return false;
    while (rest != NULL && *rest != '\0') {
        struct sdn_fw_object object;
        if (!read_object(strsep(&rest, "\n"), &object))
            return false;
        sdn_fw_objects_add(&loaded, &object, arena);
    }
    *ret_loaded = loaded;
    return true;
}
