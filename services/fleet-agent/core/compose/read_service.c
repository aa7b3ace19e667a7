/* Reads the keys of one service. Each key is honoured, has no meaning for a container, or is refused. */
#include <string.h>
#include <strings.h>

#include "core/compose/project.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

static enum atl_code read_image(struct fleet_reader *reader, const struct fleet_yaml *value)
{
    const char *image = "";
    ATL_TRY(fleet_read_text(reader->project, value, &image));
    if (image[0] == '\0' || image[strspn(image, FLEET_NAME_LETTERS ":/@")] != '\0' ||
        atl_text_ends(image, ":"))
        return fleet_yaml_refuse(value, reader->project->err, "'%s' is no reference of an image", image);
    const bool has_tag = strchr(atl_path_name(image), ':') != NULL;
    reader->service->image = has_tag ? image : atl_arena_format(reader->project->arena, "%s:latest", image);
    return ATL_OK;
}

static enum atl_code read_restart(struct fleet_reader *reader, const struct fleet_yaml *value)
{
    const char *policy = "";
    ATL_TRY(fleet_read_text(reader->project, value, &policy));
    if (atl_text_begins(policy, "on-failure:")) {
        fleet_remark(reader->project, value, "the restarts have no limit, but ever longer pauses");
        policy = "on-failure";
    }
    policy = strcmp(policy, "unless-stopped") == 0 ? "always" : strcmp(policy, "false") == 0 ? "no" : policy;
    ATL_TRY(fleet_service_set(reader, value, "restart", policy, NULL));
    return strcmp(policy, "always") == 0 ? fleet_service_set(reader, value, "onboot", "1", NULL) : ATL_OK;
}

static enum atl_code read_memory(struct fleet_reader *reader, const struct fleet_yaml *value)
{
    const char *mebibytes = "0";
    ATL_TRY(fleet_read_mebibytes(reader->project, value, &mebibytes));
    return strcmp(mebibytes, "0") != 0 ? fleet_service_set(reader, value, "memory", mebibytes, NULL) : ATL_OK;
}

static enum atl_code read_grace_period(struct fleet_reader *reader, const struct fleet_yaml *value)
{
    uint32_t seconds = 0;
    ATL_TRY(fleet_read_seconds(reader->project, value, &seconds));
    return fleet_service_set(reader, value, "stop-timeout",
                             atl_arena_format(reader->project->arena, "%" PRIu32, seconds), NULL);
}

/* Gives the text to a setting. An empty text sets nothing. */
static enum atl_code copy_to_setting(struct fleet_reader *reader, const struct fleet_yaml *value,
                                     const char *name, const char *separator)
{
    const char *text = "";
    ATL_TRY(fleet_read_text(reader->project, value, &text));
    return text[0] != '\0' ? fleet_service_set(reader, value, name, text, separator) : ATL_OK;
}

static enum atl_code read_name_server(struct fleet_reader *reader, const struct fleet_yaml *value)
{
    fleet_remark(reader->project, value,
                 "with a name server of its own, %s does not find the other services by name",
                 reader->service->name);
    return copy_to_setting(reader, value, "nameserver", " ");
}

static enum atl_code read_search_domain(struct fleet_reader *reader, const struct fleet_yaml *value)
{
    return copy_to_setting(reader, value, "searchdomain", " ");
}

static enum atl_code read_deploy(struct fleet_reader *reader, const struct fleet_yaml *value)
{
    struct fleet_project *project = reader->project;
    const struct fleet_yaml *resources = fleet_yaml_get(value, "resources");
    const struct fleet_yaml *limits = fleet_yaml_get(resources, "limits");
    const struct fleet_yaml *reservations = fleet_yaml_get(resources, "reservations");
    const char *replicas = "1";
    ATL_TRY(fleet_read_keys(project, value, "resources replicas labels"));
    ATL_TRY(fleet_read_keys(project, resources, "limits reservations"));
    ATL_TRY(fleet_read_keys(project, limits, "cpus memory"));
    ATL_TRY(fleet_read_keys(project, reservations, "cpus memory"));
    ATL_TRY(fleet_read_text(project, fleet_yaml_get(value, "replicas"), &replicas));
    if (strcmp(replicas, "1") != 0)
        return fleet_yaml_refuse(fleet_yaml_get(value, "replicas"), project->err,
                                 "a service has one container; a fleet keeps several");
    if (reservations != NULL)
        fleet_remark(project, reservations, "a container has limits, but no reservations");
    ATL_TRY(read_memory(reader, fleet_yaml_get(limits, "memory")));
    return copy_to_setting(reader, fleet_yaml_get(limits, "cpus"), "cpulimit", NULL);
}

/* Root of a container has all capabilities, but only for what belongs to that container. */
static enum atl_code read_capability(struct fleet_reader *reader, const struct fleet_yaml *value)
{
    static const char *const of_node[] = {"ALL",      "SYS_MODULE", "SYS_RAWIO",
                                          "SYS_TIME", "MAC_ADMIN",  "MAC_OVERRIDE"};
    const char *name = "";
    ATL_TRY(fleet_read_text(reader->project, value, &name));
    name += strncasecmp(name, "CAP_", strlen("CAP_")) == 0 ? strlen("CAP_") : 0;
    for (size_t i = 0; i < ATL_COUNT(of_node); i++)
        if (strcasecmp(name, of_node[i]) == 0)
            return fleet_yaml_refuse(
                value, reader->project->err,
                "%s would reach the node itself; run such a service in a virtual machine", of_node[i]);
    return ATL_OK;
}

static enum atl_code read_network_mode(struct fleet_reader *reader, const struct fleet_yaml *value)
{
    const char *mode = "";
    ATL_TRY(fleet_read_text(reader->project, value, &mode));
    return strcmp(mode, "bridge") == 0
               ? ATL_OK
               : fleet_yaml_refuse(value, reader->project->err,
                                   "each container has its own interface, so that the firewall and a "
                                   "failover cover it; use ports, or the option bridge");
}

struct service_key {
    const char *name;
    fleet_key_fn *read, *read_item;
    const char *setting;      /* takes the text */
    const char *unless_false; /* the reason to refuse a true value */
};

static const struct service_key service_keys[] = {
    {"image", .read = read_image},
    {"restart", .read = read_restart},
    {"healthcheck", .read = fleet_read_healthcheck},
    {"depends_on", .read = fleet_read_dependencies},
    {"mem_limit", .read = read_memory},
    {"stop_grace_period", .read = read_grace_period},
    {"deploy", .read = read_deploy},
    {"network_mode", .read = read_network_mode},
    {"ports", .read_item = fleet_read_port},
    {"volumes", .read_item = fleet_read_mount},
    {"links", .read_item = fleet_read_link},
    {"dns", .read_item = read_name_server},
    {"dns_search", .read_item = read_search_domain},
    {"cap_add", .read_item = read_capability},
    {"user", .setting = "user"},
    {"working_dir", .setting = "workdir"},
    {"cpus", .setting = "cpulimit"},
    {"privileged",
     .unless_false = "it would give the service the whole node; run such a service in a virtual machine"},
    {"read_only", .unless_false = "Atoll cannot honour this key"},
    {"init", .unless_false = "Atoll cannot honour this key"},
};
static const char *const keys_read_apart[] = {"command",  "entrypoint", "environment",    "env_file",
                                              "networks", "hostname",   "container_name", "profiles"};
/* The services reach all ports of each other, and each has a console and a log. */
static const char *const meaningless_keys[] = {"expose",     "labels", "annotations", "logging", "tty",
                                               "stdin_open", "attach", "pull_policy", "develop"};

static enum atl_code read_key(struct fleet_reader *reader, const struct fleet_yaml *value)
{
    struct atl_error *err = reader->project->err;
    const struct service_key *key = ATL_FIND(service_keys, ATL_COUNT(service_keys), name, value->key);
    bool is_true = false;
    if (value->kind == FLEET_YAML_NULL || atl_text_begins(value->key, "x-") ||
        ATL_TEXTS_HAVE(keys_read_apart, ATL_COUNT(keys_read_apart), value->key) ||
        ATL_TEXTS_HAVE(meaningless_keys, ATL_COUNT(meaningless_keys), value->key))
        return ATL_OK;
    if (key == NULL)
        return fleet_yaml_refuse(value, err, "%s",
                                 strcmp(value->key, "build") == 0
                                     ? "Atoll builds no images; push the image to a registry, and name it"
                                     : "Atoll cannot honour this key");
    if (key->read != NULL)
        return key->read(reader, value);
    if (key->read_item != NULL)
        return fleet_read_each(reader, value, key->read_item);
    if (key->setting != NULL)
        return copy_to_setting(reader, value, key->setting, NULL);
    ATL_TRY(fleet_read_flag(reader->project, value, &is_true));
    return is_true ? fleet_yaml_refuse(value, err, "%s", key->unless_false) : ATL_OK;
}

/* A host name has no underscore, but the aliases may. */
static enum atl_code read_names(struct fleet_reader *reader)
{
    static const char *const keys[] = {"container_name", "hostname"};
    struct fleet_service *service = reader->service;
    struct atl_arena *arena = reader->project->arena;
    const struct fleet_yaml *place = service->place;
    const char *name = service->name;
    atl_map_put(&service->aliases, name, service, arena);
    for (size_t i = 0; i < ATL_COUNT(keys); i++) {
        place = fleet_yaml_get(service->place, keys[i]) ?: place;
        ATL_TRY(fleet_read_text(reader->project, fleet_yaml_get(service->place, keys[i]), &name));
        atl_map_put(&service->aliases, name, service, arena);
    }
    char *hostname = atl_arena_strdup(arena, name);
    for (char *at = hostname; (at = strchr(at, '_')) != NULL;)
        *at = '-';
    return fleet_service_set(reader, place, "hostname", hostname, NULL);
}

enum atl_code fleet_read_service(struct fleet_reader *reader)
{
    const struct fleet_yaml *place = reader->service->place;
    for (size_t i = 0; i < place->members.count; i++)
        ATL_TRY(read_key(reader, place->members.items[i].value));
    if (reader->service->image == NULL)
        return fleet_yaml_refuse(place, reader->project->err, "the service has no image");
    ATL_TRY(read_names(reader));
    ATL_TRY(fleet_read_networks(reader, fleet_yaml_get(place, "networks")));
    return fleet_read_process(reader);
}
