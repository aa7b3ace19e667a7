/* /cluster/config/guests: moves or deletes the configuration of a stranded guest. */
#include "core/cluster/stranded.h"

#include "cluster/internal.h"
#include "tree/file_edit.h"
#include "view/view.h"

/* Errors: ATL_E_INVALID if corosync.conf cannot be read. */
static enum atl_code describe_guest(const struct config_edit *edit, uint32_t vmid,
                                    struct config_stranded *ret_guest, struct atl_error *err)
{
    struct config_service *config = edit->config;
    struct atl_arena *arena = atl_request_arena(edit->request);
    struct config_corosync conf = {.count = 0};
    bool alone = config->cluster->members == NULL;
    if (!alone)
        ATL_TRY(config_cluster_conf(config->cluster, arena, &conf, err));
    const char **members = atl_arena_array(arena, const char *, conf.count + 2);
    for (size_t i = 0; i < conf.count; i++)
        members[i] = atl_arena_strdup(arena, conf.nodes[i].name);
    members[conf.count] = config->program->node;
    members[conf.count + 1] = NULL;
    *ret_guest = (struct config_stranded){.tree = config_store_ahead(config->store),
                                          .status = config_view_status(config->view),
                                          .members = members,
                                          .vmid = vmid};
    return ATL_OK;
}

static bool move_guest(struct config_edit *edit, const void *input)
{
    const Atoll__Cluster__V1__MoveGuestRequest *request = input;
    struct atl_arena *arena = atl_request_arena(edit->request);
    struct config_stranded guest;
    struct atl_error error = {0};
    if (describe_guest(edit, request->vmid, &guest, &error) != ATL_OK)
        return config_edit_refuse(edit, &error);
    guest.node_is_off = request->node_is_off;
    if (config_stranded_move(&guest, request->target, arena, &edit->ops[0], &error) != ATL_OK)
        return config_edit_refuse(edit, &error);
    edit->op_count = 1;
    config_edit_finish(edit);
    return true;
}

static bool move_template(struct config_edit *edit, const void *input)
{
    Atoll__Cluster__V1__MoveGuestRequest request = *(const Atoll__Cluster__V1__MoveGuestRequest *)input;
    struct config_stranded guest;
    struct atl_error error = {0};
    if (describe_guest(edit, request.vmid, &guest, &error) != ATL_OK ||
        config_stranded_check_template(&guest, atl_request_arena(edit->request), &error) != ATL_OK)
        return config_edit_refuse(edit, &error);
    request.node_is_off = true;
    return move_guest(edit, &request);
}

static bool forget_guest(struct config_edit *edit, const void *input)
{
    const Atoll__Cluster__V1__ForgetGuestRequest *request = input;
    struct config_stranded guest;
    struct atl_error error = {0};
    if (describe_guest(edit, request->vmid, &guest, &error) != ATL_OK ||
        config_stranded_forget(&guest, request->force, atl_request_arena(edit->request), &edit->ops[0],
                               &error) != ATL_OK)
        return config_edit_refuse(edit, &error);
    edit->op_count = 1;
    atl_acl_remove_guest(edit->acl, request->vmid); /* the next guest with this id inherits nothing */
    return config_edit_finish_users(edit);
}

void config_handle_move_guest(struct config_service *config, struct atl_request *request,
                              const Atoll__Cluster__V1__MoveGuestRequest *in)
{
    config_edit_run(config, request, move_guest, &in->base);
}

void config_handle_move_template(struct config_service *config, struct atl_request *request,
                                 const Atoll__Cluster__V1__MoveGuestRequest *in)
{
    config_edit_run(config, request, move_template, &in->base);
}

void config_handle_forget_guest(struct config_service *config, struct atl_request *request,
                                const Atoll__Cluster__V1__ForgetGuestRequest *in)
{
    config_edit_run(config, request, forget_guest, &in->base);
}
