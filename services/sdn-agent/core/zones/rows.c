/* Shows sections as the rows of answers, with the changes that wait. */
#include <string.h>

#include "atoll/sdn/v1/config.atl.h"
#include "atoll/sdn/v1/zone.msg.h"
#include "core/zones/edit.h"
#include "pure/base/array.h"
#include "pure/codec/json_write.h"

struct params {
    struct atl_arena *arena;
    struct atl_param *items;
    size_t count;
    size_t capacity;
};

static void add_param(struct params *params, const char *name, const char *value)
{
    ATL_PUSH(params->arena, params, (struct atl_param){.name = name, .value = value});
}

static struct params settings_of(enum sdn_config_file file, const struct atl_section *section,
                                 struct atl_arena *arena)
{
    struct params all = {0};
    struct params settings = {.arena = arena};
    if (section != NULL)
        atl_params_encode(sdn_file_kinds[file].table, section->message, arena, &all.items, &all.count);
    for (size_t i = 0; i < all.count; i++)
        if (!sdn_list_has("id type", all.items[i].name))
            add_param(&settings, all.items[i].name, all.items[i].value);
    return settings;
}

/* All values of a setting in one text, or NULL. */
static const char *values_of(const struct params *params, const char *name)
{
    ATL_BUF_AT_EXIT struct atl_buf values = {0};
    for (size_t i = 0; i < params->count; i++)
        if (strcmp(params->items[i].name, name) == 0)
            atl_buf_printf(&values, "%s\n", params->items[i].value);
    return atl_arena_copy_text(params->arena, values.data);
}

static bool is_repeat(const struct params *params, size_t i)
{
    return i > 0 && strcmp(params->items[i].name, params->items[i - 1].name) == 0;
}

/* Returns the JSON object of the settings that differ, or NULL if none does. */
static const char *describe_changes(enum sdn_config_file file, const struct params *old,
                                    const struct params *new)
{
    const struct atl_message *table = sdn_file_kinds[file].table;
    struct params changed = {.arena = new->arena};
    bool differs = false;
    for (size_t i = 0; i < new->count; i++) {
        const char *name = new->items[i].name;
        const char *before = is_repeat(new, i) ? NULL : values_of(old, name);
        if (!is_repeat(new, i))
            differs = before == NULL || strcmp(before, values_of(new, name)) != 0;
        if (differs)
            add_param(&changed, name, new->items[i].value);
    }
    ATL_BUF_AT_EXIT struct atl_buf json = {0};
    ProtobufCMessage *message = NULL;
    if (atl_params_decode(table, changed.items, changed.count, new->arena, &message, NULL) != ATL_OK)
        return "{}"; /* a faulty value; the warnings of the file name it */
    atl_json_encode(table, message, &json, NULL);
    json.length--; /* the closing brace */
    for (size_t i = 0; i < old->count; i++)
        if (!is_repeat(old, i) && values_of(new, old->items[i].name) == NULL)
            atl_json_add(&json, "%s'%s':'deleted'", json.length > 1 ? "," : "", old->items[i].name);
    return json.length > 1 ? atl_arena_format(new->arena, "%.*s}", (int)json.length, json.data) : NULL;
}

static void add_subnet_identity(struct params *row, const char *id)
{
    struct atl_cidr network = {0};
    const bool is_valid = sdn_subnet_network(id, &network);
    add_param(row, "subnet", id);
    add_param(row, "id", id);
    add_param(row, "zone", atl_arena_strndup(row->arena, id, strcspn(id, "-")));
    add_param(row, "cidr", is_valid ? atl_cidr_to_text(&network, row->arena) : id);
    add_param(row, "network", atl_arena_strdup(row->arena, network.text));
    add_param(row, "mask", atl_arena_format(row->arena, "%u", network.prefix));
}

/* Adds the parts of a name OWNER_PART. */
static void add_parts(struct params *row, const char *name, const char *owner, const char *part)
{
    const char *last = strrchr(name, '_');
    add_param(row, owner, last != NULL ? atl_arena_strndup(row->arena, name, (size_t)(last - name)) : name);
    add_param(row, part, last != NULL ? last + 1 : "0");
}

static void add_identity(struct params *row, enum sdn_config_file file, const struct atl_section *section)
{
    add_param(row, "type",
              atl_message_text(sdn_file_kinds[file].table, section->message, "type", row->arena));
    if (file == SDN_FABRICS)
        add_param(row, "protocol", sdn_fabric_protocol((const void *)section->message));
    if (file == SDN_SUBNETS)
        add_subnet_identity(row, section->name);
    else if (file == SDN_ROUTE_RULES)
        add_parts(row, section->name, "route-map-id", "order");
    else if (file == SDN_FABRICS && sdn_fabric_is_member((const void *)section->message))
        add_parts(row, section->name, "fabric_id", "node_id");
    else
        add_param(row, file == SDN_FABRICS || file == SDN_PREFIX_LISTS ? "id" : sdn_file_kinds[file].noun,
                  section->name);
}

/* Answers show a range as an object, not as a property string. */
static void add_ranges(Atoll__Sdn__V1__SubnetRow *row, const Atoll__Sdn__V1__Subnet *subnet,
                       struct atl_arena *arena)
{
    size_t capacity = 0;
    for (size_t i = 0; i < subnet->settings->n_dhcp_range; i++) {
        auto range = pb_sdn_range_row_new(arena);
        range->start_address = subnet->settings->dhcp_range[i]->start_address;
        range->end_address = subnet->settings->dhcp_range[i]->end_address;
        pb_sdn_subnet_row_add_dhcp_range(row, arena, &capacity, range);
    }
}

static void add_state(struct params *row, const struct sdn_view *view, const char *name,
                      const struct params *shown)
{
    const struct atl_section *waiting = sdn_config_find(view->waiting, view->file, name);
    const bool is_new = sdn_config_find(view->shown, view->file, name) == NULL;
    if (waiting == NULL) {
        add_param(row, "state", "deleted");
        return;
    }
    const struct params settings = settings_of(view->file, waiting, row->arena);
    const char *changes = describe_changes(view->file, shown, &settings);
    if (is_new || changes != NULL)
        add_param(row, "state", is_new ? "new" : "changed");
    if (changes != NULL)
        add_param(row, "pending", changes);
}

const struct atl_section *sdn_view_section(const struct sdn_view *view, const char *name)
{
    const struct atl_section *waiting =
        view->waiting != NULL ? sdn_config_find(view->waiting, view->file, name) : NULL;
    return waiting ?: sdn_config_find(view->shown, view->file, name);
}

/* A list that answers always show may be empty, but the decoder would ask for an item. */
static const struct atl_message *with_optional_lists(const struct atl_message *table, struct atl_arena *arena)
{
    struct atl_message *copy = atl_arena_copy(arena, table, sizeof *table);
    struct atl_field *fields = atl_arena_copy(arena, table->fields, table->count * sizeof *fields);
    for (size_t i = 0; i < table->count; i++)
        if ((fields[i].flags & ATL_F_REPEATED) != 0)
            fields[i].flags &= ~(uint32_t)ATL_F_REQUIRED;
    copy->fields = fields;
    return copy;
}

ProtobufCMessage *sdn_view_row(const struct sdn_view *view, const char *name, struct atl_arena *arena)
{
    const struct atl_section *newest = sdn_view_section(view, name);
    if (newest == NULL)
        return NULL;
    const struct atl_section *section = sdn_config_find(view->shown, view->file, name);
    const struct params settings = settings_of(view->file, section, arena);
    struct params all = {.arena = arena};
    add_identity(&all, view->file, newest);
    add_param(&all, "digest", (view->waiting ?: view->shown)->files[view->file].digest);
    if (view->waiting != NULL)
        add_state(&all, view, name, &settings);
    for (size_t i = 0; i < settings.count; i++)
        add_param(&all, settings.items[i].name, settings.items[i].value);
    struct params row = {.arena = arena};
    for (size_t i = 0; i < all.count; i++)
        if (atl_message_field(view->table, all.items[i].name) != NULL &&
            strcmp(all.items[i].name, "dhcp-range") != 0)
            add_param(&row, all.items[i].name, all.items[i].value);
    ProtobufCMessage *message = NULL;
    const struct atl_message *table =
        view->file == SDN_SUBNETS ? with_optional_lists(view->table, arena) : view->table;
    if (atl_params_decode(table, row.items, row.count, arena, &message, NULL) != ATL_OK)
        return NULL;
    if (view->file == SDN_SUBNETS && section != NULL)
        add_ranges((void *)message, (const void *)section->message, arena);
    return message;
}

const char *const *sdn_view_names(const struct sdn_view *view, struct atl_arena *arena)
{
    const struct atl_objects *one = &view->shown->files[view->file];
    const struct atl_objects *other = view->waiting != NULL ? &view->waiting->files[view->file] : one;
    const struct atl_section *const *left = view->shown->by_name[view->file];
    const struct atl_section *const *right = (view->waiting ?: view->shown)->by_name[view->file];
    const char **names = atl_arena_array(arena, const char *, one->count + other->count + 1);
    size_t count = 0;
    for (size_t i = 0, k = 0; i < one->count || k < other->count;) {
        const bool takes_one =
            k == other->count || (i < one->count && strcmp(left[i]->name, right[k]->name) <= 0);
        const char *name = takes_one ? left[i++]->name : right[k++]->name;
        if (count == 0 || strcmp(names[count - 1], name) != 0)
            names[count++] = name;
    }
    return names;
}

bool sdn_config_differs(const struct sdn_config *one, const struct sdn_config *other)
{
    for (enum sdn_config_file file = 0; file < SDN_CONFIG_FILES; file++) {
        if (one->files[file].count != other->files[file].count)
            return true;
        for (size_t i = 0; i < one->files[file].count; i++) {
            ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
            const struct atl_section *left = one->by_name[file][i];
            const struct atl_section *right = other->by_name[file][i];
            const struct params old = settings_of(file, left, &arena);
            const struct params new = settings_of(file, right, &arena);
            if (strcmp(left->name, right->name) != 0 || describe_changes(file, &old, &new) != NULL)
                return true;
        }
    }
    return false;
}
