/* Writes and parses the texts of atoll-rrd. */
#include "core/metrics/history.h"

#include <string.h>

#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/codec/guest_identity.h"
#include "pure/guest/bin.h"

void config_history_name(struct atl_buf *out, enum config_kind kind, const char *node, const char *storage,
                         uint32_t vmid)
{
    atl_buf_text(out, config_kinds[kind].name);
    atl_buf_char(out, '-');
    if (kind == CONFIG_KIND_GUEST)
        atl_buf_uint(out, vmid);
    else
        atl_buf_text(out, node);
    if (kind == CONFIG_KIND_STORAGE)
        atl_buf_printf(out, "@%s", storage);
}

bool config_history_kind(const char *name, enum config_kind *ret_kind)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._@-";
    size_t length = strspn(name, allowed);
    if (name[length] != '\0' || length > CONFIG_HISTORY_NAME_MAX)
        return false;
    for (size_t kind = 0; kind < CONFIG_KINDS; kind++) {
        size_t prefix = strlen(config_kinds[kind].name);
        if (strncmp(name, config_kinds[kind].name, prefix) == 0 && name[prefix] == '-') {
            *ret_kind = (enum config_kind)kind;
            return true;
        }
    }
    return false;
}

/* A stopped guest has only its sizes, so that charts show a gap. */
static bool is_stored(const struct config_sample *sample, enum config_figure figure)
{
    bool stopped = sample->kind == CONFIG_KIND_GUEST && sample->row->status != NULL &&
                   strcmp(sample->row->status, "stopped") == 0;
    bool is_size = figure == CONFIG_MAXCPU || figure == CONFIG_MAXMEM || figure == CONFIG_MAXDISK ||
                   figure == CONFIG_DISK;
    return config_value_known(sample->value[figure]) && (!stopped || is_size);
}

void config_history_write_line(const struct config_sample *sample, struct atl_buf *out)
{
    const struct config_metrics_of_kind *table = &config_kinds[sample->kind];
    config_history_name(out, sample->kind, sample->row->node, sample->row->storage, sample->row->vmid);
    if (sample->known)
        atl_buf_text(out, sample->up ? " +" : " =");
    for (size_t i = 0; sample->known && i < table->count; i++) {
        if (table->metrics[i].history == NULL)
            continue;
        atl_buf_char(out, ':');
        if (is_stored(sample, table->metrics[i].figure))
            config_value_write(out, sample->value[table->metrics[i].figure]);
        else
            atl_buf_char(out, 'U');
    }
    atl_buf_char(out, '\n');
}

bool config_history_parse_line(char *line, struct config_history_line *ret_line)
{
    struct config_history_line parsed = {.name = strsep(&line, " ")};
    if (!config_history_kind(parsed.name, &parsed.kind))
        return false;
    if (line != NULL) {
        if ((line[0] != '+' && line[0] != '=') || line[1] != ':')
            return false;
        parsed.create = line[0] == '+';
        parsed.values = line + 1;
        if (parsed.values[strspn(parsed.values, "0123456789.:U")] != '\0')
            return false;
    }
    *ret_line = parsed;
    return true;
}

struct atl_list config_history_binned_guests(const struct config_tree *tree, struct atl_arena *arena)
{
    struct atl_list identities = {0};
    for (size_t at = config_tree_seek(tree, ATL_BIN_FOLDER);
         at < tree->count && atl_text_begins(tree->files[at]->path, ATL_BIN_FOLDER); at++) {
        ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
        const struct config_file *file = tree->files[at];
        const Atoll__Bin__V1__Record *record = atl_bin_read(file->path, file->bytes, file->size, &scratch);
        const char *identity =
            record != NULL && record->config.len > 0
                ? atl_guest_identity_read(record->config.data, record->config.len, record->vmid, arena)
                : NULL;
        if (identity != NULL)
            atl_list_append(&identities, identity, arena);
    }
    atl_list_sort(&identities);
    return identities;
}

static ProtobufCMessage *new_message(const ProtobufCMessageDescriptor *descriptor, struct atl_arena *arena)
{
    ProtobufCMessage *message = atl_arena_alloc(arena, descriptor->sizeof_message);
    protobuf_c_message_init(descriptor, message);
    return message;
}

/* Sets an optional field of eight bytes. */
static void set_field(ProtobufCMessage *message, const char *name, const void *value)
{
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(message->descriptor, name);
    const protobuf_c_boolean given = 1;
    atl_assert(field != NULL);
    memcpy((char *)message + field->offset, value, sizeof(double));
    memcpy((char *)message + field->quantifier_offset, &given, sizeof given);
}

static void parse_values(char *values, enum config_kind kind, ProtobufCMessage *row)
{
    for (size_t i = 0; i < config_kinds[kind].count && values != NULL; i++) {
        const struct config_metric *metric = &config_kinds[kind].metrics[i];
        double value = 0;
        if (metric->history == NULL || !atl_double_from_text(strsep(&values, ":"), &value) ||
            !config_value_known(value))
            continue;
        if (metric->figure >= CONFIG_FRACTIONS) /* some clients decode bytes as integers */
            value = (double)(uint64_t)(value + 0.5);
        set_field(row, metric->history, &value);
    }
}

ProtobufCMessage *config_history_parse_rows(char *text, enum config_kind kind,
                                            const struct atl_message *reply, struct atl_arena *arena)
{
    const ProtobufCFieldDescriptor *list = &reply->descriptor->fields[0];
    ProtobufCMessage **rows = NULL;
    size_t count = 0;
    size_t capacity = 0;
    while (text != NULL) {
        char *line = strsep(&text, "\n");
        int64_t time = 0;
        if (!atl_int_from_text(strsep(&line, ":"), &time))
            continue;
        rows = atl_arena_grow(arena, rows, count, &capacity, sizeof(ProtobufCMessage *));
        rows[count] = new_message(list->descriptor, arena);
        set_field(rows[count], "time", &time);
        parse_values(line, kind, rows[count++]);
    }
    ProtobufCMessage *message = new_message(reply->descriptor, arena);
    memcpy((char *)message + list->offset, &rows, sizeof rows);
    memcpy((char *)message + list->quantifier_offset, &count, sizeof count);
    return message;
}

void config_history_write_image(const char *bytes, size_t size, struct atl_buf *out)
{
    static const char digits[] = "0123456789abcdef";
    atl_buf_char(out, '"');
    for (size_t i = 0; i < size; i++) {
        uint8_t byte = (uint8_t)bytes[i];
        const char escape[] = {'\\', 'u', '0', '0', digits[byte >> 4], digits[byte & 15]};
        if (byte >= ' ' && byte <= '~' && byte != '"' && byte != '\\')
            atl_buf_char(out, bytes[i]);
        else
            atl_buf_add(out, escape, sizeof escape);
    }
    atl_buf_char(out, '"');
}
