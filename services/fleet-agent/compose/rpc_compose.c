/* The methods of proto/atoll/compose/v1/compose.proto. */
#include "atoll/compose/v1/compose.msg.h"
#include "atoll/task/v1/task.msg.h"
#include "compose/apply.h"
#include "pure/base/text.h"

static enum atl_code preview_apply(struct atl_oneshot *call, const Atoll__Compose__V1__ApplyRequest *in,
                                   struct atl_error *err)
{
    struct fleet_apply apply = {.call = call, .project.request = in};
    ATL_TRY(fleet_apply_prepare(&apply, err));
    for (size_t i = 0; i < apply.project.remarks.count; i++)
        atl_preview_add_named(&apply.changes.preview, ATL_PREVIEW_CHANGES, "note",
                              apply.project.remarks.items[i]);
    call->output = &atl_preview_answer(&apply.changes.preview)->base;
    return ATL_OK;
}

static enum atl_code check_apply(struct atl_oneshot *call, const Atoll__Compose__V1__ApplyRequest *in,
                                 struct atl_error *err)
{
    struct fleet_apply apply = {.call = call, .project.request = in};
    ATL_TRY(fleet_apply_prepare(&apply, err));
    char *id = atl_arena_strdup(call->arena, apply.pool);
    for (char *at = id; (at = strchr(at, '/')) != NULL;)
        *at = '.';
    call->task_id = id;
    return ATL_OK;
}

/* Two runs at once would both create the missing containers, so the younger one gives way. */
static enum atl_code check_alone(struct atl_oneshot *call, struct atl_error *err)
{
    const struct atl_upid *own = atl_task_parts(call->task);
    auto request = pb_task_list_request();
    const Atoll__Task__V1__ListReply *tasks = NULL;
    pb_task_list_request_set_node(&request, call->node);
    pb_task_list_request_set_typefilter(&request, own->type);
    pb_task_list_request_set_source(&request, "active");
    ATL_TRY(ATL_CALL(fleet_root(call), task_v1_Tasks_List, &request, &tasks, err));
    for (size_t i = 0; i < tasks->n_entry; i++) {
        struct atl_upid other;
        const char *upid = tasks->entry[i]->upid;
        if (atl_upid_from_text(upid, &other, NULL) == ATL_OK && strcmp(other.id, own->id) == 0 &&
            (ATL_COMPARE(other.start, own->start) ?: strcmp(upid, atl_task_upid(call->task))) < 0)
            return atl_fail(err, ATL_E_CONFLICT, NULL, "the task %s is applying this project", upid);
    }
    return ATL_OK;
}

static enum atl_code work_apply(struct atl_oneshot *call, const Atoll__Compose__V1__ApplyRequest *in,
                                struct atl_error *err)
{
    struct fleet_apply apply = {.call = call, .project.request = in};
    ATL_TRY(check_alone(call, err));
    ATL_TRY(fleet_apply_prepare(&apply, err));
    for (size_t i = 0; i < apply.project.remarks.count; i++)
        atl_oneshot_warn(call, apply.project.remarks.items[i]);
    return fleet_apply_run(&apply, err);
}

static enum atl_code list_paths(struct atl_oneshot *call, const Atoll__Compose__V1__ListPathsRequest *in,
                                struct atl_error *err)
{
    auto request = pb_compose_apply_request();
    request.source = in->source;
    struct fleet_project project = {.arena = call->arena, .request = &request, .only_lists_paths = true};
    ATL_TRY(fleet_project_read(&project, err));
    auto reply = pb_compose_path_list_new(call->arena);
    size_t capacity = 0;
    pb_compose_path_list_set_env_file(reply, project.env_files.items, project.env_files.count);
    for (size_t i = 0; i < project.services.count; i++) {
        const struct fleet_service *service = project.services.items[i].value;
        for (size_t k = 0; k < service->mounts.count; k++)
            if (strchr(".~", service->mounts.items[k].source[0]) != NULL)
                pb_compose_path_list_add_mounted(reply, call->arena, &capacity,
                                                 service->mounts.items[k].source);
    }
    call->output = &reply->base;
    return ATL_OK;
}

ATL_ONESHOT(compose_v1_Projects_Apply) = {.answer = check_apply, .work = work_apply};
ATL_ONESHOT(compose_v1_Projects_ApplyPreview) = {.answer = preview_apply};
ATL_ONESHOT(compose_v1_Projects_ListPaths) = {.answer = list_paths};
