/* Reads what a service runs: its command, its variables and its health check. */
#include <string.h>

#include "core/compose/project.h"
#include "pure/base/nul_list.h"
#include "pure/base/text.h"

constexpr int ENV_BYTES_MAX = 64 << 10;

struct env_reader {
    struct fleet_reader reader;
    struct atl_map values;
};

/* --- variables --- */

static enum atl_code read_env_file(struct fleet_reader *reader, const struct fleet_yaml *item)
{
    struct fleet_project *project = reader->project;
    const bool is_long = item->kind == FLEET_YAML_MAP;
    const char *path = "";
    bool is_required = true;
    ATL_TRY(fleet_read_keys(project, is_long ? item : NULL, "path required"));
    ATL_TRY(fleet_read_text(project, is_long ? fleet_yaml_get(item, "path") : item, &path));
    ATL_TRY(fleet_read_flag(project, fleet_yaml_get(item, "required"), &is_required));
    atl_list_add(&project->env_files, path, project->arena);

    const bool is_dotenv = strcmp(atl_text_after(path, "./") ?: path, ".env") == 0;
    const char *text = is_dotenv ? project->request->source->dotenv : NULL;
    const char *head = atl_arena_format(project->arena, "%s\n", path);
    for (size_t i = 0; i < project->request->n_attachment; i++)
        text = atl_text_after(project->request->attachment[i], head) ?: text;
    if (text != NULL)
        return fleet_variables_read_file(&project->variables, path, text,
                                         &((struct env_reader *)reader)->values, project->err);
    return is_required && !project->only_lists_paths
               ? fleet_yaml_refuse(item, project->err, "the file '%s' is missing", path)
               : ATL_OK;
}

/* A variable without a value takes that of the caller or of .env, if there is one. */
static void put_variable(struct env_reader *op, const char *name, const char *value)
{
    struct fleet_project *project = op->reader.project;
    value = value ?: fleet_variables_get(&project->variables, name);
    if (value != NULL)
        atl_map_put(&op->values, name, atl_arena_strdup(project->arena, value), project->arena);
}

static enum atl_code read_env_item(struct fleet_reader *reader, const struct fleet_yaml *item)
{
    const char *text = "";
    ATL_TRY(fleet_read_text(reader->project, item, &text));
    const size_t length = strcspn(text, "=");
    put_variable((struct env_reader *)reader, atl_arena_strndup(reader->project->arena, text, length),
                 text[length] == '=' ? text + length + 1 : NULL);
    return ATL_OK;
}

static enum atl_code read_environment(struct env_reader *op, const struct fleet_yaml *node)
{
    if (node == NULL || node->kind != FLEET_YAML_MAP)
        return fleet_read_each(&op->reader, node, read_env_item);
    for (size_t i = 0; i < node->members.count; i++) {
        const char *value = NULL;
        ATL_TRY(
            fleet_read_text(op->reader.project, fleet_yaml_get(node, node->members.items[i].key), &value));
        put_variable(op, node->members.items[i].key, value);
    }
    return ATL_OK;
}

/* The errors name a variable, but never its value. */
static enum atl_code read_variables(struct fleet_reader *reader)
{
    const struct fleet_yaml *environment = fleet_yaml_get(reader->service->place, "environment");
    const struct fleet_yaml *files = fleet_yaml_get(reader->service->place, "env_file");
    struct env_reader op = {.reader = *reader};
    ATL_BUF_AT_EXIT struct atl_buf list = {};
    ATL_TRY(fleet_read_each(&op.reader, files, read_env_file));
    ATL_TRY(read_environment(&op, environment));
    for (size_t i = 0; i < op.values.count; i++) {
        const char *name = op.values.items[i].key;
        const char *value = op.values.items[i].value;
        const char *fault = strpbrk(value, "\r\n") != NULL                    ? "has a line break"
                            : value[atl_nul_list_entry_length(value)] != '\0' ? "has \\0 before NAME="
                                                                              : NULL;
        if (name[0] == '\0' || name[strspn(name, FLEET_NAME_LETTERS)] != '\0')
            fault = "has a name with other characters than letters, digits and _.-";
        if (fault != NULL || list.length > ENV_BYTES_MAX)
            return fleet_yaml_refuse(environment ?: files, reader->project->err,
                                     "a container cannot have the variable '%.60s', because it %s", name,
                                     fault ?: "exceeds the 64 KiB for all");
        atl_buf_printf(&list, "%s%s=%s", i > 0 ? "\\0" : "", name, value);
    }
    return list.length > 0 ? fleet_service_set(reader, environment ?: files, "env", list.data, NULL) : ATL_OK;
}

/* --- commands --- */

enum atl_code fleet_read_process(struct fleet_reader *reader)
{
    const struct fleet_yaml *entrypoint = fleet_yaml_get(reader->service->place, "entrypoint");
    const struct fleet_yaml *command = fleet_yaml_get(reader->service->place, "command");
    ATL_BUF_AT_EXIT struct atl_buf program = {};
    ATL_BUF_AT_EXIT struct atl_buf arguments = {};
    ATL_TRY(fleet_read_command(reader->project, entrypoint, &program));
    ATL_TRY(fleet_read_command(reader->project, command, &arguments));
    const bool drops_entrypoint =
        entrypoint != NULL && (program.length == 0 || strcmp(program.data, "\"\"") == 0);
    if (drops_entrypoint && arguments.length == 0)
        return fleet_yaml_refuse(entrypoint, reader->project->err, "an empty entrypoint needs a command");
    if (entrypoint != NULL && !drops_entrypoint)
        ATL_TRY(fleet_service_set(reader, entrypoint, "entrypoint", program.data, NULL));
    if (arguments.length > 0)
        ATL_TRY(fleet_service_set(reader, command, drops_entrypoint ? "entrypoint" : "command",
                                  arguments.data, NULL));
    return read_variables(reader);
}

/* Appends the keys `command` and `shell` of the setting. A script becomes a word for the shell, so that it
 * may have several lines. */
static enum atl_code read_test(struct fleet_project *project, const struct fleet_yaml *test,
                               struct atl_buf *setting)
{
    ATL_BUF_AT_EXIT struct atl_buf command = {};
    const char *form = "CMD-SHELL";
    struct fleet_yaml words = {.kind = FLEET_YAML_LIST, .list = {.items = &test, .count = 1}};
    if (test->kind == FLEET_YAML_LIST && test->list.count > 0) {
        ATL_TRY(fleet_read_text(project, test->list.items[0], &form));
        words.list = (typeof(words.list)){.items = test->list.items + 1, .count = test->list.count - 1};
    }
    if (strcmp(form, "NONE") == 0) {
        atl_buf_text(setting, ",command=off");
        return ATL_OK;
    }
    if ((strcmp(form, "CMD") != 0 && strcmp(form, "CMD-SHELL") != 0) || words.list.count == 0)
        return fleet_yaml_refuse(test, project->err, "expected CMD or CMD-SHELL with a command, or NONE");
    atl_buf_text(&command, strcmp(form, "CMD") == 0 ? "" : "/bin/sh -c");
    ATL_TRY(fleet_read_command(project, &words, &command));
    if (strstr(command.data, "%2C") != NULL)
        return fleet_yaml_refuse(test, project->err, "a health check cannot have %%2C; write %%2c");
    atl_buf_text(setting, ",shell=0,command=");
    for (const char *at = command.data; *at != '\0'; at++)
        atl_buf_add(setting, *at == ',' ? "%2C" : at, *at == ',' ? strlen("%2C") : 1);
    return ATL_OK;
}

enum atl_code fleet_read_healthcheck(struct fleet_reader *reader, const struct fleet_yaml *value)
{
    static const char *const times[][2] = {
        {"interval", "interval"}, {"timeout", "timeout"}, {"start_period", "start-period"}};
    struct fleet_project *project = reader->project;
    ATL_BUF_AT_EXIT struct atl_buf setting = {};
    const char *retries = "0";
    bool is_off = false;
    ATL_TRY(
        fleet_read_keys(project, value, "test interval timeout retries start_period start_interval disable"));
    ATL_TRY(fleet_read_flag(project, fleet_yaml_get(value, "disable"), &is_off));
    if (is_off)
        return fleet_service_set(reader, value, "healthcheck", "off", NULL);
    if (fleet_yaml_get(value, "test") != NULL)
        ATL_TRY(read_test(project, fleet_yaml_get(value, "test"), &setting));
    if (fleet_yaml_get(value, "start_interval") != NULL)
        fleet_remark(project, fleet_yaml_get(value, "start_interval"),
                     "Atoll chooses the interval of the first health checks itself");
    for (size_t i = 0; i < ATL_COUNT(times); i++) {
        uint32_t seconds = 0;
        ATL_TRY(fleet_read_seconds(project, fleet_yaml_get(value, times[i][0]), &seconds));
        if (seconds > 0)
            atl_buf_printf(&setting, ",%s=%" PRIu32, times[i][1], seconds);
    }
    ATL_TRY(fleet_read_text(project, fleet_yaml_get(value, "retries"), &retries));
    if (strcmp(retries, "0") != 0)
        atl_buf_printf(&setting, ",retries=%s", retries);
    return setting.length > 0 ? fleet_service_set(reader, value, "healthcheck", setting.data + 1, NULL)
                              : ATL_OK;
}
