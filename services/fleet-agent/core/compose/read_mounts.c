/* Reads the volumes of a service. */
#include <string.h>

#include "core/compose/project.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

/* Removes empty parts and ".", so that two spellings of a path give one volume. A relative path gets "./". */
static const char *tidy_path(const char *path, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf tidy = {};
    atl_buf_text(&tidy, path[0] == '/' ? "" : path[0] == '~' ? "~" : ".");
    char *rest = atl_arena_strdup(arena, path + (path[0] == '~'));
    for (const char *part; (part = strsep(&rest, "/")) != NULL;)
        if (part[0] != '\0' && strcmp(part, ".") != 0)
            atl_buf_printf(&tidy, "/%s", part);
    return atl_arena_strdup(arena, tidy.length > 0 ? tidy.data : "/");
}

static enum atl_code read_short_mount(struct fleet_project *project, struct fleet_mount *mount)
{
    static const char *const meaningless[] = {"rw",        "z",          "Z",       "cached",
                                              "delegated", "consistent", "private", "rprivate"};
    const char *text = "";
    ATL_TRY(fleet_read_text(project, mount->place, &text));
    char *rest = atl_arena_strdup(project->arena, text);
    mount->target = strsep(&rest, ":");
    if (rest == NULL)
        return ATL_OK;
    mount->source = mount->target;
    mount->target = strsep(&rest, ":");
    for (const char *option; (option = strsep(&rest, ",")) != NULL;) {
        mount->is_read_only |= strcmp(option, "ro") == 0;
        if (strcmp(option, "ro") != 0 && !ATL_TEXTS_HAVE(meaningless, ATL_COUNT(meaningless), option))
            return fleet_yaml_refuse(mount->place, project->err, "Atoll cannot honour the option '%s'",
                                     option);
    }
    return ATL_OK;
}

static enum atl_code read_long_mount(struct fleet_project *project, struct fleet_mount *mount)
{
    const struct fleet_yaml *item = mount->place;
    const char *type = "volume";
    ATL_TRY(fleet_read_text(project, fleet_yaml_get(item, "type"), &type));
    if (strcmp(type, "volume") != 0 && strcmp(type, "bind") != 0)
        return fleet_yaml_refuse(item, project->err, "Atoll has no mounts of the type '%s'", type);
    ATL_TRY(fleet_read_keys(project, item, "type source target read_only bind consistency"));
    ATL_TRY(fleet_read_keys(project, fleet_yaml_get(item, "bind"), "create_host_path selinux"));
    ATL_TRY(fleet_read_text(project, fleet_yaml_get(item, "source"), &mount->source));
    ATL_TRY(fleet_read_text(project, fleet_yaml_get(item, "target"), &mount->target));
    if (strcmp(type, "bind") == 0)
        mount->source =
            mount->source != NULL && mount->source[0] != '\0' ? tidy_path(mount->source, project->arena) : "";
    return fleet_read_flag(project, fleet_yaml_get(item, "read_only"), &mount->is_read_only);
}

static enum atl_code check_named_volume(struct fleet_project *project, const struct fleet_mount *mount)
{
    const struct fleet_yaml *all = fleet_yaml_get(project->top, "volumes");
    const struct fleet_yaml *volume = fleet_yaml_get(all, mount->source);
    const char *driver = "local";
    bool is_external = false;
    if (all == NULL || atl_map_get(&all->members, mount->source) == NULL)
        return fleet_yaml_refuse(mount->place, project->err,
                                 "the file does not declare the volume '%s'; a folder begins with ./ or /",
                                 mount->source);
    ATL_TRY(fleet_read_keys(project, volume, "name driver external labels"));
    ATL_TRY(fleet_read_text(project, fleet_yaml_get(volume, "driver"), &driver));
    ATL_TRY(fleet_read_flag(project, fleet_yaml_get(volume, "external"), &is_external));
    return strcmp(driver, "local") == 0 && !is_external
               ? ATL_OK
               : fleet_yaml_refuse(
                     volume, project->err,
                     "Atoll makes each volume itself, so it can be neither external nor of a driver");
}

enum atl_code fleet_read_mount(struct fleet_reader *reader, const struct fleet_yaml *value)
{
    struct fleet_project *project = reader->project;
    struct fleet_service *service = reader->service;
    struct fleet_mount mount = {.target = "", .place = value};
    ATL_TRY(value->kind == FLEET_YAML_MAP ? read_long_mount(project, &mount)
                                          : read_short_mount(project, &mount));
    if (mount.target[0] != '/' || strchr(mount.target, ',') != NULL || atl_text_is(mount.source, ""))
        return fleet_yaml_refuse(value, project->err,
                                 "expected SOURCE:TARGET, with an absolute target that has no comma");
    mount.target = tidy_path(mount.target, project->arena);
    if (mount.source == NULL)
        mount.source = atl_arena_format(project->arena, ":%s", mount.target);
    else if (strchr("./~", mount.source[0]) != NULL)
        mount.source = tidy_path(mount.source, project->arena);
    else
        ATL_TRY(check_named_volume(project, &mount));

    if (atl_text_ends(mount.source, "/docker.sock") || atl_text_ends(mount.source, "/podman.sock"))
        return fleet_yaml_refuse(
            value, project->err,
            "the node has no Docker, and its socket would give the service the whole node");
    if (strcmp(mount.source, mount.target) == 0 &&
        (strcmp(mount.source, "/etc/localtime") == 0 || strcmp(mount.source, "/etc/timezone") == 0))
        return fleet_service_set(reader, value, "timezone", "host", NULL);
    if (ATL_FIND(service->mounts.items, service->mounts.count, target, mount.target) != NULL)
        return fleet_yaml_refuse(value, project->err, "another volume has the target '%s'", mount.target);
    if (service->mounts.count == FLEET_SERVICE_MOUNTS_MAX)
        return fleet_yaml_refuse(value, project->err, "a service has at most %d volumes",
                                 FLEET_SERVICE_MOUNTS_MAX);
    ATL_PUSH(project->arena, &service->mounts, mount);
    return ATL_OK;
}
