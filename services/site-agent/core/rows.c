/* Turns the JSON lists of a site into rows. */
#include "core/rows.h"

#include <stdlib.h>

#include "atoll/cluster/v1/cluster.atl.h"
#include "atoll/cluster/v1/warnings.atl.h"
#include "atoll/site/v1/view.atl.h"
#include "pure/base/text.h"
#include "pure/codec/pack.h"
#include "pure/formats/letters.h"

static const struct atl_message *const tables[SITE_LISTS] = {
    [SITE_RESOURCES] = &atl_msg_cluster_v1_ResourcesRow,
    [SITE_TASKS] = &atl_msg_cluster_v1_TasksRow,
    [SITE_WARNINGS] = &atl_msg_cluster_v1_Warning,
    [SITE_UPDATES] = &atl_msg_site_v1_NodeUpdates,
};
static const char *const keys[SITE_LISTS] = {"id", "upid", "id", "node"};

struct site_row site_row_describe(enum site_list list, json_object *entry)
{
    return (struct site_row){.list = list,
                             .type = atl_json_text(entry, "type"),
                             .node = atl_json_text(entry, "node"),
                             .pool = atl_json_text(entry, "pool"),
                             .storage = atl_json_text(entry, "storage"),
                             .upid = atl_json_text(entry, "upid"),
                             .identity = atl_json_text(entry, "identity"),
                             .vmid = (uint32_t)atl_json_number(entry, "vmid"),
                             .is_running = strcmp(atl_json_text(entry, "status"), "running") == 0};
}

bool site_row_has_type(const struct site_row *row, const char *type)
{
    return type == NULL || strcmp(row->type, type) == 0 || (row->vmid != 0 && strcmp(type, "vm") == 0);
}

json_object *site_row_reduce(json_object *entry)
{
    static const char *const kept[] = {"id", "type", "node", "status"};
    json_object *reduced = json_object_new_object();
    for (size_t i = 0; i < ATL_COUNT(kept); i++)
        (void)json_object_object_add(reduced, kept[i], json_object_new_string(atl_json_text(entry, kept[i])));
    return reduced;
}

/* The data is NULL for an entry that does not fit. */
static ProtobufCBinaryData pack_entry(enum site_list list, json_object *entry, struct atl_arena *arena)
{
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    const char *text = json_object_to_json_string_ext(entry, JSON_C_TO_STRING_PLAIN);
    ProtobufCMessage *message = NULL;
    if (atl_json_text(entry, keys[list])[0] == '\0' ||
        atl_json_decode(tables[list], text, strlen(text), &scratch, &message, NULL) != ATL_OK)
        return (ProtobufCBinaryData){0};
    return atl_pack(message, arena);
}

static const char *list_words(const char *site, json_object *entry, struct atl_arena *arena)
{
    static const char *const searched[] = {"id", "name", "display-name", "node", "pool", "tags",
                                           "ip", "mac",  "status",       "type", "text"};
    ATL_BUF_AT_EXIT struct atl_buf words = {0};
    atl_buf_text(&words, site);
    for (size_t i = 0; i < ATL_COUNT(searched); i++) {
        atl_buf_char(&words, ' ');
        atl_buf_text(&words, atl_json_text(entry, searched[i]));
    }
    atl_letters_fold(words.data);
    return atl_arena_strdup(arena, words.data);
}

static void add_row(struct site_rows *rows, const char *site, enum site_list list, json_object *entry)
{
    struct site_row *row = &rows->items[rows->count];
    *row = site_row_describe(list, entry);
    row->packed = pack_entry(list, entry, &rows->arena);
    if (row->packed.data == NULL)
        return;

    const char **texts[] = {&row->type, &row->node, &row->pool, &row->storage, &row->upid, &row->identity};
    for (size_t i = 0; i < ATL_COUNT(texts); i++)
        *texts[i] = atl_arena_strdup(&rows->arena, *texts[i]);
    row->words = list_words(site, entry, &rows->arena);
    rows->count++;

    if (row->vmid != 0)
        atl_map_put(&rows->guests, atl_arena_format(&rows->arena, "%" PRIu32, row->vmid), row, &rows->arena);
    if (strcmp(row->type, "node") != 0)
        return;
    ATL_JSON_AT_EXIT json_object *reduced = site_row_reduce(entry);
    row->reduced = pack_entry(list, reduced, &rows->arena);
}

struct site_rows *site_rows_new(const char *site, enum site_list list, json_object *array)
{
    struct site_rows *rows = atl_new0(struct site_rows);
    const size_t count = atl_json_length(array);
    rows->items = atl_arena_array(&rows->arena, struct site_row, count + 1);
    for (size_t i = 0; i < count; i++)
        add_row(rows, site, list, atl_json_at(array, i));
    rows->answer =
        atl_arena_format(&rows->arena, "{\"data\":%s}",
                         count > 0 ? json_object_to_json_string_ext(array, JSON_C_TO_STRING_PLAIN) : "[]");
    return rows;
}

void site_rows_free(struct site_rows **rows)
{
    if (*rows == NULL)
        return;
    atl_arena_done(&(*rows)->arena);
    free(ATL_STEAL(*rows));
}

static void merge_entry(json_object *entry, json_object *change)
{
    json_object_object_foreach(change, name, value)
    {
        if (value == NULL)
            json_object_object_del(entry, name);
        else
            (void)json_object_object_add(entry, name, json_object_get(value));
    }
}

bool site_rows_apply(json_object *resources, json_object *changes)
{
    ATL_JSON_AT_EXIT json_object *by_id = atl_json_index(resources, "id");
    for (size_t i = 0; i < atl_json_length(changes); i++) {
        json_object *change = atl_json_at(changes, i);
        json_object *entry = atl_json_member(by_id, atl_json_text(change, "id"), json_type_object);
        if (entry == NULL || !json_object_is_type(change, json_type_object) ||
            atl_json_number(change, "gone") != 0)
            return false;
        merge_entry(entry, change);
    }
    return true;
}
