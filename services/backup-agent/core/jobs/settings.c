/* The options of a backup; see settings.h. */
#include "core/jobs/settings.h"

#include <string.h>

#include "atoll/backup/v1/guest.msg.h"
#include "atoll/backup/v1/vzdump.msg.h"
#include "core/jobs/selection.h"
#include "pure/base/text.h"
#include "pure/codec/pack.h"
#include "pure/formats/lines.h"
#include "pure/storage/retention.h"

constexpr int THREADS_MAX = 256;
constexpr int WAIT_MINUTES_MAX = 1000000;
constexpr int PATTERNS_MAX = 256;

static const struct atl_message *const table = &atl_msg_backup_v1_VzdumpSettings;

void *backup_message_convert(const struct atl_message *from, const void *message,
                             const struct atl_message *to, struct atl_arena *arena)
{
    struct atl_param *params = NULL;
    ProtobufCMessage *result = NULL;
    size_t count = 0;
    size_t kept = 0;
    if (message != NULL)
        atl_params_encode(from, message, arena, &params, &count);
    for (size_t i = 0; i < count; i++)
        if (atl_params_decode(to, &params[i], 1, arena, &result, NULL) == ATL_OK)
            params[kept++] = params[i];
    enum atl_code code = atl_params_decode(to, params, kept, arena, &result, NULL);
    atl_assert(code == ATL_OK);
    return result;
}

Atoll__Backup__V1__VzdumpSettings *backup_settings_copy(const Atoll__Backup__V1__VzdumpSettings *settings,
                                                        struct atl_arena *arena)
{
    auto copy = pb_backup_vzdump_settings_new(arena);
    if (settings != NULL) {
        copy = atl_repack(&settings->base, table, arena);
    }
    if (copy->options == NULL)
        copy->options = pb_backup_vzdump_options_new(arena);
    return copy;
}

/* Returns the reason if the values are not valid. */
static const char *apply(Atoll__Backup__V1__VzdumpSettings *settings, const struct atl_param *params,
                         size_t count, struct atl_arena *arena)
{
    struct atl_errors errors = {0};
    ProtobufCMessage *message = NULL;
    if (atl_params_decode(table, params, count, arena, &message, &errors) != ATL_OK ||
        atl_validate(table, message, &errors) != ATL_OK)
        return atl_arena_strdup(arena, errors.count > 0 ? errors.items[0].text : "invalid value");
    atl_message_merge(table, &settings->base, message, arena);
    return NULL;
}

/* Patterns are separated by blanks and may be quoted. Several lines add up. */
static const char *add_patterns(Atoll__Backup__V1__VzdumpOptions *options, const char *text,
                                struct atl_arena *arena)
{
    for (const char *at = text; *at != '\0'; at += strspn(at, " \t")) {
        bool quoted = *at == '"' || *at == '\'';
        size_t length = quoted ? strcspn(at + 1, *at == '"' ? "\"" : "'") : strcspn(at, " \t");
        if (quoted && at[1 + length] == '\0')
            return "a closing quote is missing";
        if (options->n_exclude_path == PATTERNS_MAX)
            return "too many patterns";
        if (length > 0)
            pb_backup_vzdump_options_add_exclude_path(options, arena, NULL,
                                                      atl_arena_strndup(arena, at + quoted, length));
        at += length + (quoted ? 2 : 0);
    }
    return NULL;
}

static const char *apply_line(Atoll__Backup__V1__VzdumpSettings *settings, const char *key, char *value,
                              struct atl_arena *arena)
{
    if (strcmp(key, "notes-template") != 0)
        (void)atl_text_cut_comment(value);
    value = atl_text_trim(value);
    if (strcmp(key, "exclude-path") == 0)
        return add_patterns(settings->options, value, arena);
    struct atl_param param = {key, atl_text_unquote(value)};
    if (strcmp(key, "maxfiles") == 0) /* Proxmox VE once wrote it */
        param = (struct atl_param){"prune-backups", atl_arena_format(arena, "keep-last=%s", param.value)};
    const struct atl_field *field = atl_message_field(table, param.name);
    if (field == NULL)
        return "unknown option";
    if (param.value[0] == '\0')
        return "the value is missing";
    if (field->values != NULL)
        (void)atl_text_lower(value);
    return apply(settings, &param, 1, arena);
}

static bool concerns_pruning(const char *key)
{
    return strstr(key, "prune") != NULL || strstr(key, "keep") != NULL ||
           atl_text_resembles(key, "prune-backups") || atl_text_resembles(key, "remove") ||
           atl_text_resembles(key, "maxfiles");
}

Atoll__Backup__V1__VzdumpSettings *backup_settings_parse(const void *bytes, size_t size,
                                                         struct atl_arena *arena,
                                                         struct atl_warnings *warnings)
{
    Atoll__Backup__V1__VzdumpSettings *settings = backup_settings_copy(NULL, arena);
    struct atl_lines lines;
    bool is_text = atl_lines_init(&lines, bytes, size, arena, warnings) == ATL_OK;
    bool may_prune = is_text;
    for (char *line; is_text && (line = atl_lines_next(&lines)) != NULL;) {
        char *key = NULL;
        char *value = NULL;
        line += atl_text_blanks(line);
        if (*line == '\0' || *line == '#')
            continue;
        (void)atl_text_pair(line, &key, &value);
        for (char *at = atl_text_lower(key); (at = strchr(at, '_')) != NULL;)
            *at = '-';
        const char *fault = apply_line(settings, key, atl_arena_strdup(arena, value), arena);
        if (fault != NULL)
            atl_warnings_add(warnings, lines.number, key, "%s; the line is ignored%s", fault,
                             concerns_pruning(key) ? " and nothing is pruned" : "");
        may_prune = may_prune && (fault == NULL || !concerns_pruning(key));
    }
    if (!may_prune)
        pb_backup_vzdump_options_set_remove(settings->options, false);
    return settings;
}

Atoll__Backup__V1__VzdumpSettings *backup_settings_merge(const Atoll__Backup__V1__VzdumpSettings *node,
                                                         const Atoll__Backup__V1__VzdumpSettings *given,
                                                         struct atl_arena *arena)
{
    Atoll__Backup__V1__VzdumpSettings *result = backup_settings_copy(node, arena);
    const Atoll__Backup__V1__VzdumpSettings *over = backup_settings_copy(given, arena);
    Atoll__Backup__V1__VzdumpOptions *options = result->options;
    if (over->options->storage != NULL || over->options->dumpdir != NULL)
        options->storage = options->dumpdir = NULL;
    if (backup_selection_given(over->options)) {
        options->vmid = options->exclude = options->pool = NULL;
        options->all = options->has_all = false;
    }
    atl_message_merge(table, &result->base, &over->base, arena);
    if (options->storage != NULL)
        options->dumpdir = NULL;
    else if (options->dumpdir == NULL)
        options->storage = atl_arena_strdup(arena, "local");
    return result;
}

Atoll__Backup__V1__VzdumpSettings *backup_settings_complete(const Atoll__Backup__V1__VzdumpSettings *settings,
                                                            struct atl_arena *arena)
{
    const struct atl_message *options = &atl_msg_backup_v1_VzdumpOptions;
    Atoll__Backup__V1__VzdumpSettings *result = backup_settings_copy(NULL, arena);
    for (uint32_t i = 0; i < options->count; i++) {
        const struct atl_param param = {options->fields[i].name, options->fields[i].fallback};
        if (param.value != NULL)
            (void)apply(result, &param, 1, arena);
    }
    atl_message_merge(table, &result->base, &backup_settings_copy(settings, arena)->base, arena);
    return result;
}

char *backup_settings_retention(const Atoll__Backup__V1__VzdumpSettings *settings, struct atl_arena *arena)
{
    const char *text = atl_message_text(table, &settings->base, "prune-backups", arena);
    return text != NULL && text[0] != '\0' ? atl_arena_strdup(arena, text) : NULL;
}

enum atl_code backup_settings_check(const Atoll__Backup__V1__VzdumpSettings *settings, struct atl_error *err)
{
    static const struct atl_param variables[] = {
        {"cluster", ""}, {"guestname", ""}, {"node", ""}, {"vmid", ""}};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf notes = {0};
    struct atl_retention retention;
    const Atoll__Backup__V1__VzdumpOptions *options = settings->options;
    if (options->storage != NULL && options->dumpdir != NULL)
        return atl_fail(err, ATL_E_INVALID, "dumpdir", "give either storage or dumpdir, not both");
    if (options->dumpdir != NULL && (options->notes_template != NULL || options->protected_))
        return atl_fail(err, ATL_E_INVALID, options->protected_ ? "protected" : "notes-template",
                        "notes and protection need a storage, not dumpdir");
    if (settings->fleecing != NULL && settings->fleecing->enabled && settings->fleecing->storage == NULL)
        return atl_fail(err, ATL_E_INVALID, "fleecing", "fleecing needs a storage: enabled=1,storage=NAME");
    if (options->script != NULL && options->script[0] != '/' && strstr(options->script, ":snippets/") == NULL)
        return atl_fail(err, ATL_E_INVALID, "script", "give an absolute path or STORAGE:snippets/NAME");
    ATL_TRY(backup_selection_check(options, err));
    if (options->notes_template != NULL)
        ATL_TRY(backup_notes_expand(options->notes_template, variables, ATL_COUNT(variables), &notes, err));
    return atl_retention_parse(backup_settings_retention(settings, &arena), &retention, err);
}

static uint32_t clamp(int64_t value, uint32_t min, uint32_t max)
{
    if (value < min)
        return min;
    return value > max ? max : (uint32_t)value;
}

static void set_compression(Atoll__Backup__V1__GuestBackup *request,
                            const Atoll__Backup__V1__VzdumpOptions *options, uint32_t cores)
{
    int64_t threads = 1;
    if (strcmp(options->compress, "0") == 0)
        return;
    pb_backup_guest_backup_set_compress(request,
                                        strcmp(options->compress, "1") == 0 ? "lzo" : options->compress);
    if (strcmp(options->compress, "zstd") == 0)
        threads = options->zstd == 0 ? cores / 2 : options->zstd;
    if (strcmp(options->compress, "gzip") == 0)
        threads = options->pigz == 1 ? cores / 2 : options->pigz;
    pb_backup_guest_backup_set_threads(request, clamp(threads, 1, THREADS_MAX));
}

Atoll__Backup__V1__GuestBackup *backup_settings_request(const Atoll__Backup__V1__VzdumpSettings *settings,
                                                        uint32_t cores, struct atl_arena *arena)
{
    const Atoll__Backup__V1__VzdumpOptions *options = backup_settings_complete(settings, arena)->options;
    const Atoll__Backup__V1__Performance *performance = settings->performance;
    auto request = pb_backup_guest_backup_new(arena);
    request->storage = options->storage;
    request->dumpdir = options->dumpdir;
    request->mode = options->mode;
    request->tmpdir = options->tmpdir;
    request->exclude_path = options->exclude_path;
    request->n_exclude_path = options->n_exclude_path;
    request->change_detection = options->pbs_change_detection_mode;
    set_compression(request, options, cores);
    pb_backup_guest_backup_set_bwlimit(request, clamp(options->bwlimit, 0, UINT32_MAX));
    pb_backup_guest_backup_set_ionice(request, (uint32_t)options->ionice);
    pb_backup_guest_backup_set_stopwait_minutes(request, clamp(options->stopwait, 0, WAIT_MINUTES_MAX));
    pb_backup_guest_backup_set_stdexcludes(request, options->stdexcludes);
    pb_backup_guest_backup_set_read_all(request, options->read_all);
    if (settings->fleecing != NULL && settings->fleecing->enabled)
        request->fleecing_storage = settings->fleecing->storage;
    if (performance != NULL && performance->has_max_workers)
        pb_backup_guest_backup_set_max_workers(request, (uint32_t)performance->max_workers);
    if (performance != NULL && performance->has_pbs_entries_max)
        pb_backup_guest_backup_set_entries_max(request, (uint64_t)performance->pbs_entries_max);
    return request;
}

static const char *find_variable(const char *name, size_t length, const struct atl_param *variables,
                                 size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (strlen(variables[i].name) == length && strncmp(variables[i].name, name, length) == 0)
            return variables[i].value;
    return NULL;
}

enum atl_code backup_notes_expand(const char *template, const struct atl_param *variables, size_t count,
                                  struct atl_buf *out, struct atl_error *err)
{
    atl_buf_text(out, "");
    for (const char *at = template; *at != '\0'; at++) {
        size_t length = atl_text_begins(at, "{{") ? strcspn(at + 2, "{} \t") : 0;
        if (length > 0 && atl_text_begins(at + 2 + length, "}}")) {
            const char *value = find_variable(at + 2, length, variables, count);
            if (value == NULL)
                return atl_fail(err, ATL_E_INVALID, "notes-template",
                                "unknown variable '%.*s'; use cluster, guestname, node or vmid", (int)length,
                                at + 2);
            atl_buf_text(out, value);
            at += length + 3;
        } else if (at[0] == '\\' && (at[1] == 'n' || at[1] == '\\')) {
            atl_buf_char(out, *++at == 'n' ? '\n' : '\\');
        } else {
            atl_buf_char(out, *at);
        }
    }
    return ATL_OK;
}
