/* Turns the answer of import-metadata into parameters; see machine.h. */
#include "core/machine.h"

#include <string.h>

#include "core/link.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"

constexpr int GIB_SHIFT = 30;

struct machine_op {
    struct cli_args *args;
    struct atl_arena *arena;
    const char *storage;
};

/* Returns the value of a parameter for the entry of a map, or NULL to leave it out. */
typedef const char *value_fn(const struct machine_op *op, json_object *entry);

static const char *text_of(json_object *object, const char *key)
{
    return json_object_get_string(json_object_object_get(object, key));
}

static bool is_deleted(struct cli_args *args, const char *name, struct atl_arena *arena)
{
    const char *list = cli_link_value(args, "delete");
    char *at = atl_arena_strdup(arena, list ?: "");
    for (const char *item = atl_text_item(&at, ",;"); item != NULL; item = atl_text_item(&at, ",;"))
        if (strcmp(item, name) == 0)
            return true;
    return false;
}

static enum atl_code add_param(const struct machine_op *op, const char *name, const char *value,
                               struct atl_error *err)
{
    if (value == NULL || is_deleted(op->args, name, op->arena) || cli_args_value(op->args, name) != NULL)
        return ATL_OK;
    return cli_args_add(op->args, atl_arena_strdup(op->arena, name), atl_arena_strdup(op->arena, value), err);
}

static enum atl_code add_map(const struct machine_op *op, json_object *map, value_fn *make_value,
                             struct atl_error *err)
{
    if (!json_object_is_type(map, json_type_object))
        return ATL_OK;
    json_object_object_foreach(map, name, entry)
    {
        ATL_TRY(add_param(op, name, make_value(op, entry), err));
    }
    return ATL_OK;
}

/* The boot order must not name a disk that is left out. */
static const char *boot_order(const struct machine_op *op, const char *order)
{
    char *at = atl_arena_strdup(op->arena, order + strlen("order="));
    const char *kept = NULL;
    for (const char *drive = atl_text_item(&at, ";"); drive != NULL; drive = atl_text_item(&at, ";"))
        if (!is_deleted(op->args, drive, op->arena))
            kept = atl_arena_format(op->arena, "%s%s%s", kept ?: "order=", kept != NULL ? ";" : "", drive);
    return kept;
}

static const char *setting_value(const struct machine_op *, json_object *entry)
{
    return json_object_get_string(entry);
}

static const char *disk_value(const struct machine_op *op, json_object *disk)
{
    const char *format = cli_link_value(op->args, "format");
    const char *option = format != NULL ? atl_arena_format(op->arena, ",format=%s", format) : "";
    const uint64_t size = (uint64_t)json_object_get_int64(json_object_object_get(disk, "size"));
    if (text_of(disk, "volid") != NULL)
        return atl_arena_format(op->arena, "%s:0,import-from=%s%s", op->storage, text_of(disk, "volid"),
                                option);
    return atl_arena_format(op->arena, "%s:%" PRIu64 "%s", op->storage, ((size - 1) >> GIB_SHIFT) + 1,
                            option);
}

static const char *net_value(const struct machine_op *op, json_object *net)
{
    const char *bridge = cli_link_value(op->args, "bridge");
    const char *mac = text_of(net, "macaddr");
    if (text_of(net, "model") == NULL || (bridge == NULL && op->args->link.form == CLI_FORM_OVF))
        return NULL;
    return atl_arena_format(op->arena, "%s%s%s%s%s", text_of(net, "model"), mac != NULL ? "=" : "", mac ?: "",
                            bridge != NULL ? ",bridge=" : "", bridge ?: "");
}

enum atl_code cli_machine_add_params(struct cli_args *args, json_object *metadata, struct atl_arena *arena,
                                     struct atl_error *err)
{
    const struct machine_op op = {args, arena, cli_link_value(args, "storage")};
    json_object *settings = json_object_object_get(metadata, "create-args");
    const char *order = text_of(settings, "boot");
    const char *efi = text_of(metadata, "efi-options");
    if (!json_object_is_type(settings, json_type_object))
        return atl_fail(err, ATL_E_INVALID, NULL, "the answer describes no machine");
    const char *boot = order != NULL && atl_text_begins(order, "order=") ? boot_order(&op, order) : NULL;
    json_object_object_del(settings, "boot");
    enum atl_code code = add_map(&op, settings, setting_value, err);
    if (code == ATL_OK)
        code = add_param(&op, "boot", boot, err);
    if (code == ATL_OK)
        code = add_map(&op, json_object_object_get(metadata, "disks"), disk_value, err);
    if (code == ATL_OK)
        code = add_map(&op, json_object_object_get(metadata, "net"), net_value, err);
    const char *bios = cli_args_value(args, "bios");
    if (code == ATL_OK && efi != NULL && bios != NULL && strcmp(bios, "ovmf") == 0)
        code = add_param(&op, "efidisk0", atl_arena_format(arena, "%s:1,%s", op.storage, efi), err);
    if (code == ATL_OK && cli_link_flag(args, "live-import", false))
        code = add_param(&op, "live-restore", "1", err);
    return code;
}

const char **cli_machine_warnings(struct cli_args *args, json_object *metadata, struct atl_arena *arena)
{
    json_object *list = json_object_object_get(metadata, "warnings");
    const size_t count = json_object_is_type(list, json_type_array) ? json_object_array_length(list) : 0;
    const char **lines = atl_arena_array(arena, const char *, count + 1);
    for (size_t i = 0, kept = 0; i < count; i++) {
        json_object *warning = json_object_array_get_idx(list, i);
        const char *key = text_of(warning, "key");
        if (key != NULL && is_deleted(args, key, arena))
            continue;
        const char *text =
            text_of(warning, "text") != NULL ? text_of(warning, "text") : text_of(warning, "type");
        if (atl_text_is(text_of(warning, "type"), "configuration-chosen"))
            text = atl_arena_format(arena, "the VM gets this size; --configuration chooses one of %s",
                                    text_of(warning, "value") ?: "");
        lines[kept++] = atl_arena_format(arena, "%s%s%s", key ?: "", key != NULL ? ": " : "", text ?: "");
    }
    return lines;
}
