/* Any Compose file and .env give a plan of valid settings, or an error. A form feed separates the two. */
#include "atoll/compose/v1/compose.msg.h"
#include "core/compose/changes.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {};
    auto source = pb_compose_source();
    auto request = pb_compose_apply_request();
    source.dotenv = atl_arena_strndup(&arena, (const char *)data, size);
    source.file = strsep(&source.dotenv, "\f");
    request.source = &source;
    pb_compose_apply_request_set_folder(&request, "fuzz");
    struct fleet_project project = {.arena = &arena, .request = &request};
    struct fleet_changes changes = {.project = &project, .may_change_node = true, .storage = "local"};
    struct atl_error error = {};
    if (fleet_project_read(&project, &error) != ATL_OK || fleet_changes_plan(&changes, &error) != ATL_OK) {
        atl_assert(error.code == ATL_E_INVALID && error.text[0] != '\0');
        return 0;
    }
    for (size_t i = 0; i < changes.steps.count; i++) {
        const Atoll__Lxc__V1__Config *config = changes.steps.items[i].config;
        atl_assert(config->n_mp == changes.steps.items[i].service->mounts.count);
        atl_assert(!config->has_unprivileged && config->features == NULL && config->hookscript == NULL &&
                   config->n_dev == 0);
    }
    return 0;
}
