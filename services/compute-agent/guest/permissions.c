/* Permission checks that VMs and containers share. */
#include <string.h>

#include "compute.h"
#include "core/guest/startup.h"
#include "guest/reach.h"
#include "guest/tags.h"
#include "tree/cache_text.h"

bool compute_is_root(const struct atl_request *request)
{
    const struct atl_principal *principal = atl_request_principal(request);
    return principal->user == NULL || (strcmp(principal->user, "root@pam") == 0 && principal->token == NULL);
}

enum atl_code compute_check_needs(const struct compute_agent *compute, const struct atl_request *request,
                                  const struct compute_need *needs, struct atl_error *err)
{
    for (const struct compute_need *need = needs; need->path != NULL; need++) {
        struct atl_error cause = {0};
        enum atl_code code = atl_authorizer_require(compute->authorizer, atl_request_principal(request),
                                                    need->path, need->any, &cause);
        if (code != ATL_OK && need->reason != NULL)
            return atl_fail(err, code, need->field, "%s for %s", cause.text, need->reason);
        if (code != ATL_OK)
            return atl_fail_as(err, code, NULL, cause.text, cause.coding);
    }
    return ATL_OK;
}

static struct compute_vnets read_vnets(const struct compute_agent *compute)
{
    return (struct compute_vnets){
        .applied = atl_tree_cache_plain(atl_tree_cache_get(compute->tree_cache, "sdn/running/vnets.cfg")),
        .pending = atl_tree_cache_plain(atl_tree_cache_get(compute->tree_cache, "sdn/vnets.cfg"))};
}

enum atl_code compute_check_settings(const struct compute_agent *compute, struct atl_request *request,
                                     const struct compute_difference *difference, struct atl_error *err)
{
    struct compute_difference complete = *difference;
    complete.vnets = read_vnets(compute);
    const bool knows_tags = compute_tags_describe(compute, request, &complete);
    const enum atl_code code = compute_check_needs(
        compute, request, compute_settings_needs(&complete, atl_request_arena(request)), err);
    if (code != ATL_OK && !knows_tags)
        return atl_fail(err, ATL_E_UNAVAILABLE, NULL,
                        "the node is still reading the tags of the cluster; try again");
    ATL_TRY(code);
    ATL_TRY(compute_check_reach(compute, request, &complete, err));
    return compute_check_claims(compute, request, &complete, err);
}

enum atl_code compute_require_host(const struct compute_agent *compute, const struct atl_request *request,
                                   const char *field, const char *action, struct atl_error *err)
{
    static const char *const modify[] = {"Sys.Modify", NULL};
    const struct compute_need needs[] = {{.path = "/", .any = modify, .field = field, .reason = action}, {0}};
    return compute_check_needs(compute, request, needs, err);
}

bool compute_may_modify_host(const struct compute_agent *compute, const struct atl_request *request)
{
    return compute_require_host(compute, request, NULL, NULL, NULL) == ATL_OK;
}

char *compute_choose_restored_startup(const struct compute_agent *compute, struct atl_request *request,
                                      bool is_vm, char *present, char *saved)
{
    if (!compute_startup_needs_host(is_vm, present, saved) || compute_may_modify_host(compute, request))
        return saved;
    atl_request_warn(request, "startup: the setting is not restored without Sys.Modify on /");
    return present;
}

static enum atl_code require_on_guest(const struct compute_agent *compute, struct atl_request *request,
                                      uint32_t vmid, const char *privilege, struct atl_error *err)
{
    return atl_authorizer_require(compute->authorizer, atl_request_principal(request),
                                  atl_arena_format(atl_request_arena(request), "/vms/%" PRIu32, vmid),
                                  (const char *const[]){privilege, NULL}, err);
}

enum atl_code compute_check_overwrite(const struct compute_agent *compute, struct atl_request *request,
                                      uint32_t vmid, const ProtobufCMessage *settings, bool starts,
                                      struct atl_error *err)
{
    if (require_on_guest(compute, request, vmid, "VM.Allocate", NULL) == ATL_OK)
        return ATL_OK;
    ATL_TRY(require_on_guest(compute, request, vmid, "VM.Backup", err));
    if (settings != NULL && protobuf_c_message_get_packed_size(settings) > 0)
        ATL_TRY(require_on_guest(compute, request, vmid, "VM.Allocate", err));
    return starts ? require_on_guest(compute, request, vmid, "VM.PowerMgmt", err) : ATL_OK;
}

enum atl_code compute_check_bridge_permission(struct compute_agent *compute, struct atl_request *request,
                                              const char *bridge, struct atl_error *err)
{
    static const char *const use_bridge[] = {"SDN.Use", NULL};
    const struct compute_vnets vnets = read_vnets(compute);
    const char *path = compute_bridge_path(&vnets, bridge, atl_request_arena(request));
    return atl_authorizer_require(compute->authorizer, atl_request_principal(request), path, use_bridge, err);
}

enum atl_code compute_check_pool_permission(struct compute_agent *compute, struct atl_request *request,
                                            const char *pool, struct atl_error *err)
{
    static const char *const may_add[] = {"VM.Allocate", "Pool.Allocate", NULL};
    if (pool == NULL || pool[0] == '\0')
        return ATL_OK;
    return atl_authorizer_require(compute->authorizer, atl_request_principal(request),
                                  atl_arena_format(atl_request_arena(request), "/pool/%s", pool), may_add,
                                  err);
}
