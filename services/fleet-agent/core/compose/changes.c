/* Plans the step of each service; see changes.h. */
#include "core/compose/changes.h"

#include "atoll/lxc/v1/lxc.atl.h"
#include "pure/base/array.h"
#include "pure/base/text.h"

constexpr int DEFAULT_MEMORY_MIB = 1024;
constexpr uint32_t FIRST_START_ORDER =
    1000; /* after the guests that an administrator has ordered, such as a router */

void fleet_changes_note(struct fleet_changes *changes, const struct fleet_service_step *step,
                        const char *code, const char *detail)
{
    atl_preview_add(&changes->preview, ATL_PREVIEW_CHANGES,
                    (struct atl_preview_item){.code = code,
                                              .name = step->service->name,
                                              .vmid = step->container != NULL ? step->container->vmid : 0,
                                              .after = detail});
}

static const char *present_value(const struct fleet_service_step *step, const char *name,
                                 struct atl_arena *arena)
{
    return step->container != NULL
               ? atl_message_text(&atl_msg_lxc_v1_Config, &step->container->config->base, name, arena)
               : NULL;
}

static void plan_setting(struct fleet_service_step *step, const char *name, char *value,
                         struct atl_arena *arena)
{
    const char *present = present_value(step, name, arena);
    if (present == NULL || !atl_setting_same(&atl_msg_lxc_v1_Config, name, present, value))
        atl_map_put(&step->settings, name, value, arena);
}

/* A setting that has left the file goes. One that the file has never had stays as the user has set it. */
static void plan_dropped_settings(const struct fleet_changes *changes, struct fleet_service_step *step)
{
    const Atoll__Compose__V1__ApplyRequest *request = changes->project->request;
    struct atl_arena *arena = changes->project->arena;
    const struct atl_list earlier = atl_list_from_text(
        step->container != NULL ? step->container->config->compose->settings : "memory", arena);
    for (size_t i = 0; i < earlier.count; i++) {
        const char *name = earlier.items[i];
        if (atl_map_get(&step->service->settings, name) != NULL)
            continue;
        if (strcmp(name, "memory") == 0)
            plan_setting(step, name,
                         atl_arena_format(arena, "%" PRIu32,
                                          request->has_memory ? request->memory : DEFAULT_MEMORY_MIB),
                         arena);
        else if (present_value(step, name, arena) != NULL &&
                 (changes->may_change_node || strcmp(name, "startup") != 0))
            atl_list_add(&step->deleted, name, arena);
    }
}

/* The preview names the settings, but not their values, because the variables have passwords. */
static void describe_change(struct fleet_changes *changes, const struct fleet_service_step *step)
{
    ATL_BUF_AT_EXIT struct atl_buf names = {};
    for (size_t i = 0; i < step->settings.count + step->deleted.count; i++)
        atl_buf_printf(&names, "%s%s", i > 0 ? ", " : "",
                       i < step->settings.count ? step->settings.items[i].key
                                                : step->deleted.items[i - step->settings.count]);
    if (names.length > 0)
        fleet_changes_note(changes, step, "service-changes", names.data);
    if (step->has_new_image)
        fleet_changes_note(changes, step, "service-updates", step->service->image);
    if (!step->container->is_running && (names.length > 0 || step->has_new_image ||
                                         !step->service->must_complete || !step->container->has_completed))
        fleet_changes_note(changes, step, "start", NULL);
}

static Atoll__Lxc__V1__Config *decode_settings(const struct fleet_service_step *step, struct atl_arena *arena,
                                               struct atl_errors *errors)
{
    const struct atl_message *table = &atl_msg_lxc_v1_Config;
    struct atl_param *params = atl_arena_array(arena, struct atl_param, step->settings.count + 1);
    ProtobufCMessage *message = NULL;
    for (size_t i = 0; i < step->settings.count; i++)
        params[i] = (struct atl_param){step->settings.items[i].key, step->settings.items[i].value};
    return atl_params_decode(table, params, step->settings.count, arena, &message, errors) == ATL_OK &&
                   atl_validate(table, message, errors) == ATL_OK
               ? (void *)message
               : NULL;
}

static enum atl_code plan_service(struct fleet_changes *changes, struct fleet_service_step *step,
                                  struct atl_error *err)
{
    const struct fleet_service *service = step->service;
    struct atl_arena *arena = changes->project->arena;
    ATL_BUF_AT_EXIT struct atl_buf mark = {};
    ATL_BUF_AT_EXIT struct atl_buf mounts = {};
    if (step->container == NULL)
        fleet_changes_note(changes, step, "service-new", service->image);
    atl_buf_printf(&mark, "%s,project=%s,settings=", service->name, changes->project->name);
    for (size_t i = 0; i < service->settings.count; i++) {
        plan_setting(step, service->settings.items[i].key, service->settings.items[i].value, arena);
        atl_buf_printf(&mark, "%s%s", i > 0 ? ";" : "", service->settings.items[i].key);
    }
    plan_dropped_settings(changes, step);
    fleet_changes_plan_mounts(changes, step, &mounts);
    if (step->container != NULL) {
        const Atoll__Lxc__V1__Oci *oci = step->container->config->oci;
        step->has_new_image = oci == NULL || !atl_text_is(oci->image, service->image);
        describe_change(changes, step);
    }
    if (mounts.length > 0)
        atl_buf_printf(&mark, ",mounts=%s", mounts.data);
    plan_setting(step, "compose", atl_arena_strdup(arena, mark.data), arena);

    struct atl_errors errors = {};
    step->config = decode_settings(step, arena, &errors);
    return step->config != NULL ? ATL_OK
                                : fleet_yaml_refuse(service->place, err, "%s: %s", errors.items[0].field,
                                                    errors.items[0].text);
}

/* At a boot of the node, the services start in the order of their dependencies. */
static void order_starts(struct fleet_project *project)
{
    bool has_order = false;
    for (size_t i = 0; i < project->services.count; i++)
        has_order |= ((const struct fleet_service *)project->services.items[i].value)->level > 0;
    for (size_t i = 0; has_order && i < project->services.count; i++) {
        struct fleet_service *service = project->services.items[i].value;
        atl_map_put(&service->settings, "startup",
                    atl_arena_format(project->arena, "order=%" PRIu32, FIRST_START_ORDER + service->level),
                    project->arena);
    }
}

enum atl_code fleet_changes_plan(struct fleet_changes *changes, struct atl_error *err)
{
    struct fleet_project *project = changes->project;
    struct atl_map by_service = {};
    changes->preview.arena = project->arena;
    for (size_t i = 0; i < changes->containers.count; i++) {
        struct fleet_container *container = &changes->containers.items[i];
        const char *name = container->config->compose->service;
        const struct fleet_container *twin = atl_map_get(&by_service, name);
        if (twin != NULL)
            return atl_fail(err, ATL_E_STATE, NULL,
                            "the containers %" PRIu32 " and %" PRIu32
                            " both run the service %s; delete the setting compose of one",
                            twin->vmid, container->vmid, name);
        atl_map_put(&by_service, name, container, project->arena);
        if (atl_map_get(&project->services, name) == NULL && !atl_list_has(&project->resting, name))
            ATL_PUSH(project->arena, &changes->steps, (struct fleet_service_step){.container = container});
    }
    ATL_TRY(fleet_changes_check_mounts(changes, err));
    if (changes->may_change_node)
        order_starts(project);
    for (size_t i = 0; i < project->services.count; i++) {
        struct fleet_service_step step = {.service = project->services.items[i].value,
                                          .container =
                                              atl_map_get(&by_service, project->services.items[i].key)};
        ATL_TRY(plan_service(changes, &step, err));
        ATL_PUSH(project->arena, &changes->steps, step);
    }
    return ATL_OK;
}
