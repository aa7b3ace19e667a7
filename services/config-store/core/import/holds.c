/* Reads and writes the record of waiting objects; see holds.h. */
#include "core/import/holds.h"

#include "atoll/import/v1/pve.msg.h"
#include "core/import/document.h"
#include "pure/base/buf.h"
#include "pure/formats/lines.h"

const struct config_switch config_switches[] = {
    {"storage.cfg", "imported", "1"},
    {"ha/resources.cfg", "state", "ignored"},
    {"jobs.cfg", "enabled", "0"},
    {"replication.cfg", "disable", "1"},
    {NULL, NULL, NULL},
};

const struct config_switch *config_switch_of(const char *path)
{
    for (const struct config_switch *at = config_switches; at->path != NULL; at++)
        if (strcmp(at->path, path) == 0)
            return at;
    return NULL;
}

void config_holds_add(struct config_holds *holds, const char *path, const char *id, const char *value)
{
    atl_map_put(&holds->values, atl_arena_format(holds->arena, "%s %s", path, id),
                atl_arena_strdup(holds->arena, value != NULL && value[0] != '\0' ? value : "-"),
                holds->arena);
}

bool config_holds_find(const struct config_holds *holds, const char *path, const char *id,
                       const char **ret_value)
{
    const char *value = atl_map_get(&holds->values, atl_arena_format(holds->arena, "%s %s", path, id));
    if (value != NULL && ret_value != NULL)
        *ret_value = strcmp(value, "-") != 0 ? value : NULL;
    return value != NULL;
}

struct config_holds config_holds_read(const struct config_tree *tree, struct atl_arena *arena)
{
    struct config_holds holds = {.arena = arena};
    const struct config_file *file = config_tree_get(tree, CONFIG_HOLDS_PATH);
    struct atl_lines lines;
    if (file == NULL || atl_lines_init(&lines, file->bytes, file->size, arena, NULL) != ATL_OK)
        return holds;
    for (char *line; (line = atl_lines_next(&lines)) != NULL;) {
        const char *path = strsep(&line, " ");
        const char *id = strsep(&line, " ");
        if (id != NULL)
            config_holds_add(&holds, path, id, line);
    }
    return holds;
}

char *config_holds_write(const struct config_holds *holds)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    for (size_t i = 0; i < holds->values.count; i++)
        atl_buf_printf(&out, "%s %s\n", holds->values.items[i].key,
                       (const char *)holds->values.items[i].value);
    return atl_arena_strdup(holds->arena, out.length > 0 ? out.data : "");
}

static uint32_t count_lines(const struct config_holds *holds, const char *start)
{
    uint32_t count = 0;
    for (size_t i = 0; i < holds->values.count; i++)
        count += atl_text_after(holds->values.items[i].key, start) != NULL;
    return count;
}

Atoll__Import__V1__Status config_holds_count(const struct config_holds *holds)
{
    auto status = pb_import_status();
    status.waiting = holds->values.count > 0;
    status.guests = count_lines(holds, "guest ");
    status.storages = count_lines(holds, "storage.cfg ");
    status.ha = count_lines(holds, "ha/resources.cfg ");
    status.jobs = count_lines(holds, "jobs.cfg ") + count_lines(holds, "replication.cfg ");
    status.firewall = count_lines(holds, CONFIG_CLUSTER_FIREWALL " ") > 0;
    status.sdn = count_lines(holds, "sdn ") > 0;
    return status;
}
