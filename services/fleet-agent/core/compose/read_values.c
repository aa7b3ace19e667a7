/* Reads the kinds of values that several keys of a Compose file have. */
#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "atoll/lxc/v1/lxc.atl.h"
#include "core/compose/project.h"
#include "pure/base/array.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "pure/formats/command.h"

constexpr int LIST_ITEMS_MAX = 1000;

enum atl_code fleet_read_text(struct fleet_project *project, const struct fleet_yaml *node,
                              const char **ret_text)
{
    struct atl_error cause = {};
    if (node == NULL)
        return ATL_OK;
    if (node->kind != FLEET_YAML_TEXT)
        return fleet_yaml_refuse(node, project->err, "expected a text");
    return fleet_variables_expand(&project->variables, node->text, ret_text, &cause) == ATL_OK
               ? ATL_OK
               : fleet_yaml_refuse(node, project->err, "%s", cause.text);
}

enum atl_code fleet_read_flag(struct fleet_project *project, const struct fleet_yaml *node, bool *ret_flag)
{
    const char *text = NULL;
    ATL_TRY(fleet_read_text(project, node, &text));
    return text == NULL || atl_bool_from_text(text, ret_flag)
               ? ATL_OK
               : fleet_yaml_refuse(node, project->err, "expected true or false");
}

/* Reads digits with an optional fraction. Returns a negative number if there are none. */
static double take_number(const char **at, struct atl_arena *arena)
{
    const size_t length = strspn(*at, "0123456789.");
    double number = 0;
    const bool is_valid = atl_double_from_text(atl_arena_strndup(arena, *at, length), &number);
    *at += length;
    return is_valid ? number : -1;
}

enum atl_code fleet_read_seconds(struct fleet_project *project, const struct fleet_yaml *node,
                                 uint32_t *ret_seconds)
{
    static const struct {
        const char *name;
        double seconds;
    } units[] = {{"us", 1e-6}, {"ms", 1e-3}, {"s", 1}, {"m", 60}, {"h", 3600}};
    const char *at = NULL;
    double sum = 0;
    ATL_TRY(fleet_read_text(project, node, &at));
    if (at == NULL)
        return ATL_OK;
    for (bool goes_on = strcmp(at, "0") != 0; goes_on; goes_on = *at != '\0') {
        const double number = take_number(&at, project->arena);
        const char *name = atl_arena_strndup(project->arena, at, strspn(at, "umsh"));
        auto unit = ATL_FIND(units, ATL_COUNT(units), name, name);
        if (number < 0 || unit == NULL || sum + number * unit->seconds > INT32_MAX)
            return fleet_yaml_refuse(node, project->err, "expected a time such as 30s or 1m30s");
        sum += number * unit->seconds;
        at += strlen(name);
    }
    *ret_seconds = (uint32_t)ceil(sum);
    return ATL_OK;
}

enum atl_code fleet_read_mebibytes(struct fleet_project *project, const struct fleet_yaml *node,
                                   const char **ret_text)
{
    static const char units[] = "kKmMgGtT";
    const char *at = NULL;
    ATL_TRY(fleet_read_text(project, node, &at));
    if (at == NULL)
        return ATL_OK;
    const double number = take_number(&at, project->arena);
    at += *at == ' ';
    const char *unit = *at != '\0' ? strchr(units, *at) : NULL;
    at += unit != NULL;
    if (number < 0 || (*at != '\0' && strcasecmp(at, "b") != 0 && strcasecmp(at, "ib") != 0))
        return fleet_yaml_refuse(node, project->err, "expected a size such as 512m or 2g");
    const int power = unit != NULL ? (int)(unit - units) / 2 + 1 : 0;
    *ret_text = atl_arena_format(project->arena, "%.0f", ceil(ldexp(number, 10 * power - 20)));
    return ATL_OK;
}

/* Copies one word as a shell would read it. Returns the rest, or NULL if a quote is not closed. */
static const char *copy_shell_word(const char *at, struct atl_buf *word)
{
    char quote = '\0';
    for (; *at != '\0' && (quote != '\0' || strchr(" \t\r\n", *at) == NULL); at++) {
        if (quote == '\0' && (*at == '"' || *at == '\''))
            quote = *at;
        else if (*at == quote)
            quote = '\0';
        else if (*at == '\\' && quote != '\'' && at[1] != '\0')
            atl_buf_char(word, *++at);
        else
            atl_buf_char(word, *at);
    }
    return quote == '\0' ? at : NULL;
}

enum atl_code fleet_read_command(struct fleet_project *project, const struct fleet_yaml *node,
                                 struct atl_buf *command)
{
    const char *at = "";
    if (node != NULL && node->kind == FLEET_YAML_LIST) {
        for (size_t i = 0; i < node->list.count; i++) {
            ATL_TRY(fleet_read_text(project, node->list.items[i], &at));
            atl_command_add(command, at);
        }
        return ATL_OK;
    }
    ATL_TRY(fleet_read_text(project, node, &at));
    for (at += strspn(at, " \t\r\n"); *at != '\0'; at += strspn(at, " \t\r\n")) {
        ATL_BUF_AT_EXIT struct atl_buf word = {};
        at = copy_shell_word(at, &word);
        if (at == NULL)
            return fleet_yaml_refuse(node, project->err, "the closing quote is missing");
        atl_command_add(command, word.data ?: "");
    }
    return ATL_OK;
}

enum atl_code fleet_read_each(struct fleet_reader *reader, const struct fleet_yaml *node, fleet_key_fn *fn)
{
    if (node == NULL)
        return ATL_OK;
    if (node->kind == FLEET_YAML_TEXT)
        return fn(reader, node);
    if (node->kind != FLEET_YAML_LIST || node->list.count > LIST_ITEMS_MAX)
        return fleet_yaml_refuse(node, reader->project->err, "expected a list of at most %d items",
                                 LIST_ITEMS_MAX);
    for (size_t i = 0; i < node->list.count; i++)
        ATL_TRY(fn(reader, node->list.items[i]));
    return ATL_OK;
}

enum atl_code fleet_read_keys(struct fleet_project *project, const struct fleet_yaml *node, const char *known)
{
    if (node == NULL || node->kind == FLEET_YAML_NULL)
        return ATL_OK;
    if (node->kind != FLEET_YAML_MAP)
        return fleet_yaml_refuse(node, project->err, "expected a map");
    const struct atl_list keys = atl_list_from_text(known, project->arena);
    for (size_t i = 0; i < node->members.count; i++) {
        const struct fleet_yaml *member = node->members.items[i].value;
        if (member->kind != FLEET_YAML_NULL && !atl_text_begins(member->key, "x-") &&
            !atl_list_has(&keys, member->key))
            return fleet_yaml_refuse(member, project->err, "Atoll cannot honour this key here");
    }
    return ATL_OK;
}

enum atl_code fleet_service_set(struct fleet_reader *reader, const struct fleet_yaml *place, const char *name,
                                const char *value, const char *separator)
{
    struct atl_arena *arena = reader->project->arena;
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {};
    const char *present = separator != NULL ? atl_map_get(&reader->service->settings, name) : NULL;
    char *whole = present != NULL ? atl_arena_format(arena, "%s%s%s", present, separator, value)
                                  : atl_arena_strdup(arena, value);
    struct atl_errors errors = {};
    ProtobufCMessage *config = NULL;
    if (atl_params_decode(&atl_msg_lxc_v1_Config, &(struct atl_param){name, whole}, 1, &scratch, &config,
                          &errors) != ATL_OK ||
        atl_validate(&atl_msg_lxc_v1_Config, config, &errors) != ATL_OK)
        return fleet_yaml_refuse(place, reader->project->err,
                                 "the setting %s of a container cannot take this: %s", name,
                                 errors.items[0].text);
    atl_map_put(&reader->service->settings, name, whole, arena);
    return ATL_OK;
}

void fleet_remark(struct fleet_project *project, const struct fleet_yaml *place, const char *format, ...)
{
    char text[ATL_TEXT_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    atl_list_append(&project->remarks, atl_arena_format(project->arena, "line %zu: %s", place->line, text),
                    project->arena);
}
