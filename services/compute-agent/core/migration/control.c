/* The control channel of a tunnel; see control.h. */
#include "core/migration/control.h"

#include <string.h>

#include "pure/base/array.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/formats/json_read.h"

constexpr int CONNECT_S = 300;
constexpr int SILENCE_S = 3600;
constexpr int STALL_S = 600;
constexpr int CLOSE_S = 30;
constexpr int QUIET_S = 10;

enum atl_code compute_control_take_line(struct atl_buf *input, struct atl_arena *arena, const char **ret_line,
                                        size_t *ret_length, struct atl_error *err)
{
    const char *end = input->length > 0 ? memchr(input->data, '\n', input->length) : NULL;
    const size_t length = end != NULL ? (size_t)(end - input->data) : input->length;
    if (length > COMPUTE_CONTROL_LINE_MAX)
        return atl_fail(err, ATL_E_LIMIT, NULL, "a command is longer than %d bytes",
                        COMPUTE_CONTROL_LINE_MAX);
    *ret_line = NULL;
    if (end == NULL)
        return ATL_OK;
    *ret_line = atl_arena_copy(arena, input->data, length + 1);
    *ret_length = length;
    input->length -= length + 1;
    memmove(input->data, end + 1, input->length);
    return ATL_OK;
}

struct arguments {
    json_object *object;
    struct atl_arena *arena;
    struct atl_error *err;
};

/* Gives NULL for null and for an empty text. */
static enum atl_code read_scalar(const struct arguments *arguments, const char *key, json_object *value,
                                 char **ret_text)
{
    if (json_object_is_type(value, json_type_array) || json_object_is_type(value, json_type_object))
        return atl_fail(arguments->err, ATL_E_INVALID, key, "the value must be a text or a number");
    const char *text = json_object_get_string(value) ?: "";
    if (json_object_is_type(value, json_type_string) &&
        strlen(text) != (size_t)json_object_get_string_len(value))
        return atl_fail(arguments->err, ATL_E_INVALID, key, "the value has a null byte");
    *ret_text = text[0] != '\0' ? atl_arena_strdup(arguments->arena, text) : NULL;
    return ATL_OK;
}

static enum atl_code read_optional(const struct arguments *arguments, const char *key, char **ret_text)
{
    return read_scalar(arguments, key, atl_json_get(arguments->object, key), ret_text);
}

static enum atl_code read_required(const struct arguments *arguments, const char *key, char **ret_text)
{
    ATL_TRY(read_optional(arguments, key, ret_text));
    return *ret_text != NULL ? ATL_OK : atl_fail(arguments->err, ATL_E_INVALID, key, "a value is required");
}

static enum atl_code read_flag(const struct arguments *arguments, const char *key, bool *ret_flag)
{
    char *text = NULL;
    ATL_TRY(read_optional(arguments, key, &text));
    *ret_flag = text != NULL && strcmp(text, "0") != 0 && strcmp(text, "false") != 0;
    return ATL_OK;
}

static enum atl_code add_storages(const struct arguments *arguments, json_object *value,
                                  struct compute_control_command *command)
{
    char *rest = NULL;
    ATL_TRY(read_scalar(arguments, "storages", value, &rest));
    for (char *name = strsep(&rest, ",; "); name != NULL; name = strsep(&rest, ",; ")) {
        if (command->storage_count == COMPUTE_CONTROL_STORAGES_MAX)
            return atl_fail(arguments->err, ATL_E_INVALID, "storages", "the list has more than %d entries",
                            COMPUTE_CONTROL_STORAGES_MAX);
        if (name[0] != '\0')
            command->storages[command->storage_count++] = name;
    }
    return ATL_OK;
}

static enum atl_code read_bwlimit(const struct arguments *arguments, struct compute_control_command *command)
{
    json_object *storages = atl_json_get(arguments->object, "storages");
    if (!json_object_is_type(storages, json_type_array))
        ATL_TRY(add_storages(arguments, storages, command));
    for (size_t i = 0; i < atl_json_length(storages); i++)
        ATL_TRY(add_storages(arguments, atl_json_at(storages, i), command));
    char *text = NULL;
    ATL_TRY(read_optional(arguments, "bwlimit", &text));
    const double limit = atl_json_real(arguments->object, "bwlimit");
    if (text != NULL && (text[strspn(text, "0123456789.e+")] != '\0' || !(limit >= 0 && limit < 1e15)))
        return atl_fail(arguments->err, ATL_E_INVALID, "bwlimit", "the value must be a number of KiB/s");
    command->limit_kib_s = limit > 0 && limit < 1 ? 1 : (uint64_t)limit;
    return ATL_OK;
}

static enum atl_code read_import(const struct arguments *arguments, struct compute_control_command *command)
{
    command->storage_count = 1;
    ATL_TRY(read_required(arguments, "storage", &command->storages[0]));
    ATL_TRY(read_required(arguments, "volname", &command->volname));
    ATL_TRY(read_required(arguments, "format", &command->format));
    ATL_TRY(read_required(arguments, "export_formats", &command->export_formats));
    ATL_TRY(read_optional(arguments, "snapshot", &command->snapshot));
    ATL_TRY(read_flag(arguments, "with_snapshots", &command->with_snapshots));
    return read_flag(arguments, "allow_rename", &command->allow_rename);
}

static enum atl_code read_arguments(const struct arguments *arguments,
                                    struct compute_control_command *command)
{
    switch (command->verb) {
    case COMPUTE_CONTROL_BWLIMIT:
        return read_bwlimit(arguments, command);
    case COMPUTE_CONTROL_TICKET:
        return read_required(arguments, "path", &command->path);
    case COMPUTE_CONTROL_IMPORT:
        return read_import(arguments, command);
    case COMPUTE_CONTROL_CONFIG:
        ATL_TRY(read_required(arguments, "conf", &command->conf));
        return read_optional(arguments, "firewall-config", &command->firewall);
    case COMPUTE_CONTROL_QUIT:
        return read_flag(arguments, "cleanup", &command->cleanup);
    default:
        return ATL_OK;
    }
}

enum atl_code compute_control_parse(const char *line, size_t length, struct atl_arena *arena,
                                    struct compute_control_command *ret_command, struct atl_error *err)
{
    static const struct verb_row {
        const char *name;
        enum compute_control_verb verb;
    } verbs[] = {
        {"version", COMPUTE_CONTROL_VERSION},
        {"bwlimit", COMPUTE_CONTROL_BWLIMIT},
        {"ticket", COMPUTE_CONTROL_TICKET},
        {"disk-import", COMPUTE_CONTROL_IMPORT},
        {"query-disk-import", COMPUTE_CONTROL_QUERY},
        {"config", COMPUTE_CONTROL_CONFIG},
        {"start", COMPUTE_CONTROL_START},
        {"stop", COMPUTE_CONTROL_STOP},
        {"unlock", COMPUTE_CONTROL_UNLOCK},
        {"quit", COMPUTE_CONTROL_QUIT},
        {"disk", COMPUTE_CONTROL_LIVE},
        {"nbdstop", COMPUTE_CONTROL_LIVE},
        {"resume", COMPUTE_CONTROL_LIVE},
        {"fstrim", COMPUTE_CONTROL_LIVE},
    };
    ATL_JSON_AT_EXIT json_object *object = atl_json_parse(line, length);
    const struct arguments arguments = {.object = object, .arena = arena, .err = err};
    char *name = NULL;
    if (object == NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "a command must be a JSON object on one line");
    ATL_TRY(read_required(&arguments, "cmd", &name));
    const struct verb_row *row = ATL_FIND(verbs, ATL_COUNT(verbs), name, name);
    if (row == NULL)
        return atl_fail(err, ATL_E_INVALID, "cmd", "unknown command '%.40s'", name);
    struct compute_control_command command = {
        .verb = row->verb,
        .name = row->name,
        .storages = atl_arena_array(arena, char *, COMPUTE_CONTROL_STORAGES_MAX)};
    ATL_TRY(read_arguments(&arguments, &command));
    *ret_command = command;
    return ATL_OK;
}

const char *compute_control_socket(const struct compute_guest_kind *kind, uint32_t vmid, bool for_disks,
                                   struct atl_arena *arena)
{
    return atl_arena_format(arena, "%s%" PRIu32 ".%s",
                            kind == &compute_vm_kind ? "/run/qemu-server/" : "/run/pve/ct-", vmid,
                            for_disks ? "storage" : "mtunnel");
}

uint64_t compute_control_lower_limit(uint64_t one, uint64_t other)
{
    return one == 0 || (other != 0 && other < one) ? other : one;
}

enum atl_code compute_control_check_times(const struct compute_control_times *times, atl_ns now,
                                          struct atl_error *err)
{
    const atl_ns silent_s = (now - times->heard_at) / ATL_SECOND;
    if (!times->is_connected && silent_s >= CONNECT_S)
        return atl_fail(err, ATL_E_DEADLINE, NULL, "the source has not connected within %d s", CONNECT_S);
    if (times->has_quit && silent_s >= CLOSE_S)
        return atl_fail(err, ATL_E_DEADLINE, NULL, "the source has not closed the tunnel");
    if (times->stream_at != 0 && now - times->stream_at >= STALL_S * ATL_SECOND)
        return atl_fail(err, ATL_E_DEADLINE, NULL, "the source has sent no data of the volume for %d s",
                        STALL_S);
    if (silent_s >= SILENCE_S) /* long, because the source may wait for a container to shut down */
        return atl_fail(err, ATL_E_DEADLINE, NULL, "the source has sent nothing for %d s", SILENCE_S);
    return ATL_OK;
}

bool compute_control_is_stream_over(atl_ns first_query_at, atl_ns stream_at, atl_ns query_at)
{
    return stream_at != 0 && query_at - stream_at >= QUIET_S * ATL_SECOND &&
           query_at - first_query_at >= QUIET_S * ATL_SECOND;
}
