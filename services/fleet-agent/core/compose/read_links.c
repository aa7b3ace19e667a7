/* Reads how a service is reached, and which services it needs. */
#include <string.h>

#include "core/compose/project.h"
#include "pure/base/text.h"

/* --- ports --- */

static enum atl_code read_long_port(struct fleet_project *project, const struct fleet_yaml *item,
                                    const char **ret_text)
{
    static const char *const keys[] = {"host_ip", "published", "target", "protocol"};
    const char *parts[] = {"", "", "", "tcp"};
    ATL_TRY(fleet_read_keys(project, item, "target published host_ip protocol mode name app_protocol"));
    for (size_t i = 0; i < ATL_COUNT(keys); i++)
        ATL_TRY(fleet_read_text(project, fleet_yaml_get(item, keys[i]), &parts[i]));
    const bool needs_brackets = strchr(parts[0], ':') != NULL;
    *ret_text = atl_arena_format(project->arena, "%s%s%s:%s:%s/%s", needs_brackets ? "[" : "", parts[0],
                                 needs_brackets ? "]" : "", parts[1], parts[2], parts[3]);
    return ATL_OK;
}

enum atl_code fleet_read_port(struct fleet_reader *reader, const struct fleet_yaml *value)
{
    const char *text = "";
    ATL_TRY(value->kind == FLEET_YAML_MAP ? read_long_port(reader->project, value, &text)
                                          : fleet_read_text(reader->project, value, &text));
    text = atl_text_after(text, "0.0.0.0:") ?: atl_text_after(text, ":") ?: text;
    const char *colon = strrchr(text, ':');
    if (colon == NULL || colon == text || colon[-1] == ':')
        return fleet_yaml_refuse(value, reader->project->err,
                                 "Atoll picks no random port of the node; name one, as in 8080:80");
    return fleet_service_set(reader, value, "publish", text, ",");
}

/* --- networks --- */

static enum atl_code read_network_alias(struct fleet_reader *reader, const struct fleet_yaml *value)
{
    const char *name = "";
    ATL_TRY(fleet_read_text(reader->project, value, &name));
    atl_map_put(&reader->service->aliases, name, reader->service, reader->project->arena);
    return ATL_OK;
}

static enum atl_code check_network(struct fleet_project *project, const struct fleet_yaml *place,
                                   const char *name)
{
    const struct fleet_yaml *all = fleet_yaml_get(project->top, "networks");
    const struct fleet_yaml *network = fleet_yaml_get(all, name);
    const char *driver = "bridge";
    if (strcmp(name, "default") != 0 && (all == NULL || atl_map_get(&all->members, name) == NULL))
        return fleet_yaml_refuse(place, project->err, "the file does not declare the network '%s'", name);
    if (fleet_yaml_get(network, "external") != NULL && project->request->bridge == NULL &&
        !project->only_lists_paths)
        return fleet_yaml_refuse(fleet_yaml_get(network, "external"), project->err,
                                 "choose the existing network with the option bridge");
    ATL_TRY(fleet_read_keys(project, network, "name driver external attachable labels"));
    ATL_TRY(fleet_read_text(project, fleet_yaml_get(network, "driver"), &driver));
    return strcmp(driver, "bridge") == 0
               ? ATL_OK
               : fleet_yaml_refuse(fleet_yaml_get(network, "driver"), project->err, "Atoll has only bridges");
}

/* value: NULL if the service has no such key. */
enum atl_code fleet_read_networks(struct fleet_reader *reader, const struct fleet_yaml *value)
{
    struct fleet_project *project = reader->project;
    const struct fleet_yaml *place = value ?: reader->service->place;
    struct atl_list names = {};
    ATL_BUF_AT_EXIT struct atl_buf joined = {};
    if (value != NULL && value->kind == FLEET_YAML_TEXT)
        return fleet_yaml_refuse(value, project->err, "expected a list or a map");
    for (size_t i = 0; value != NULL && i < value->list.count; i++) {
        const char *name = "";
        ATL_TRY(fleet_read_text(project, value->list.items[i], &name));
        atl_list_add(&names, name, project->arena);
    }
    for (size_t i = 0; value != NULL && i < value->members.count; i++) {
        const struct fleet_yaml *options = value->members.items[i].value;
        ATL_TRY(fleet_read_keys(project, options, "aliases"));
        ATL_TRY(fleet_read_each(reader, fleet_yaml_get(options, "aliases"), read_network_alias));
        atl_list_add(&names, options->key, project->arena);
    }
    if (names.count == 0)
        atl_list_add(&names, "default", project->arena);

    for (size_t i = 0; i < names.count; i++) {
        ATL_TRY(check_network(project, place, names.items[i]));
        atl_buf_printf(&joined, "%s\n", names.items[i]);
    }
    project->networks = project->networks ?: atl_arena_strdup(project->arena, joined.data);
    return atl_text_is(project->networks, joined.data)
               ? ATL_OK
               : fleet_yaml_refuse(place, project->err,
                                   "all services share one network, so Atoll cannot separate them; give all "
                                   "the same networks");
}

/* --- other services --- */

/* Sets *ret_service to NULL if a service that is not required is missing. */
static enum atl_code add_need(struct fleet_reader *reader, const struct fleet_yaml *place, const char *name,
                              bool is_required, struct fleet_service **ret_service)
{
    struct fleet_project *project = reader->project;
    *ret_service = atl_map_get(&project->services, name);
    if (*ret_service != NULL)
        atl_map_put(&reader->service->needs, name, atl_arena_copy(project->arena, place, sizeof *place),
                    project->arena);
    return *ret_service != NULL || !is_required
               ? ATL_OK
               : fleet_yaml_refuse(place, project->err, "the file has no active service '%s'", name);
}

enum atl_code fleet_read_link(struct fleet_reader *reader, const struct fleet_yaml *value)
{
    struct fleet_service *other = NULL;
    const char *text = "";
    ATL_TRY(fleet_read_text(reader->project, value, &text));
    const size_t length = strcspn(text, ":");
    ATL_TRY(add_need(reader, value, atl_arena_strndup(reader->project->arena, text, length), true, &other));
    if (other != NULL && text[length] == ':')
        atl_map_put(&other->aliases, text + length + 1, other, reader->project->arena);
    return ATL_OK;
}

static enum atl_code read_short_dependency(struct fleet_reader *reader, const struct fleet_yaml *value)
{
    const char *name = "";
    ATL_TRY(fleet_read_text(reader->project, value, &name));
    return add_need(reader, value, name, true, &(struct fleet_service *){});
}

static enum atl_code read_long_dependency(struct fleet_reader *reader, const struct fleet_yaml *value)
{
    struct fleet_project *project = reader->project;
    struct fleet_service *other = NULL;
    const char *condition = "service_started";
    bool is_required = true;
    bool restarts = false;
    ATL_TRY(fleet_read_keys(project, value, "condition required restart"));
    ATL_TRY(fleet_read_text(project, fleet_yaml_get(value, "condition"), &condition));
    ATL_TRY(fleet_read_flag(project, fleet_yaml_get(value, "required"), &is_required));
    ATL_TRY(fleet_read_flag(project, fleet_yaml_get(value, "restart"), &restarts));
    ATL_TRY(add_need(reader, value, value->key, is_required, &other));
    const bool must_get_healthy = strcmp(condition, "service_healthy") == 0;
    const bool must_complete = strcmp(condition, "service_completed_successfully") == 0;
    if (!must_get_healthy && !must_complete && strcmp(condition, "service_started") != 0)
        return fleet_yaml_refuse(value, project->err, "'%s' is no known condition", condition);
    if (other == NULL)
        return ATL_OK;
    other->must_get_healthy |= must_get_healthy;
    other->must_complete |= must_complete;
    if (restarts)
        atl_list_add(&reader->service->restarts_with, other->name, project->arena);
    return ATL_OK;
}

enum atl_code fleet_read_dependencies(struct fleet_reader *reader, const struct fleet_yaml *value)
{
    for (size_t i = 0; i < value->members.count; i++)
        ATL_TRY(read_long_dependency(reader, value->members.items[i].value));
    return value->kind == FLEET_YAML_MAP ? ATL_OK : fleet_read_each(reader, value, read_short_dependency);
}
