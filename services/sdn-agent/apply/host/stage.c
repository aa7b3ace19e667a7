/* The verbs that stage changes of the interfaces file, and show them; see host.h. */
#include <string.h>

#include "apply/host/diff.h"
#include "apply/host/files.h"
#include "apply/host/host.h"
#include "atoll/network/v1/network.msg.h"
#include "core/host/edit.h"
#include "core/host/uplink.h"
#include "io/fs.h"
#include "pure/base/fnv.h"

/* In STATE/network-apply: the hashes of the staged text and of the live text that it was made from. */
#define ORIGIN_FILE "staged-from"
constexpr atl_ns LOCK_TIMEOUT = 20 * ATL_SECOND;
constexpr int HASH_DIGITS = 16;
constexpr int MAC_LENGTH = 17;

static const char *format_origin(const struct sdn_call *call, const char *staged, const char *live)
{
    return atl_arena_format(call->arena, "%016" PRIx64 " %016" PRIx64 "\n",
                            atl_fnv64_text(ATL_FNV64_INIT, staged), atl_fnv64_text(ATL_FNV64_INIT, live));
}

/* A staged file that somebody wrote by hand has no known origin. */
static bool is_outdated(const struct sdn_call *call, const char *staged, const char *live)
{
    char saved[64];
    const char *current = format_origin(call, staged, live);
    (void)atl_fs_read_text(sdn_state_path(call, ORIGIN_FILE), saved, sizeof saved, NULL, NULL);
    return strncmp(saved, current, HASH_DIGITS) == 0 && strcmp(saved, current) != 0 &&
           strcmp(staged, live) != 0;
}

enum atl_code sdn_stage_load(const struct sdn_call *call, const struct sdn_host_config *live,
                             struct sdn_host_config **ret_config, struct atl_error *err)
{
    const char *path = sdn_host_find_staged(call->interfaces, call->arena);
    struct sdn_host_config *config = NULL;
    ATL_TRY(sdn_host_load(path ?: call->interfaces, call->arena, &config, err));
    if (is_outdated(call, config->text, live->text))
        return atl_fail(
            err, ATL_E_CONFLICT, NULL,
            "%s was edited after the changes were staged, and they would undo that; discard them with "
            "`atoll network discard`, and stage them again",
            call->interfaces);
    config->path = call->interfaces;
    *ret_config = config;
    return ATL_OK;
}

enum atl_code sdn_stage_discard(const struct sdn_call *call, struct atl_error *err)
{
    ATL_TRY(sdn_host_file_remove(atl_arena_format(call->arena, "%s.new", call->interfaces), err));
    return sdn_host_file_remove(sdn_state_path(call, ORIGIN_FILE), err);
}

static enum atl_code write_staged(const struct sdn_call *call, const char *live, const char *text,
                                  struct atl_error *err)
{
    if (strcmp(live, text) == 0)
        return sdn_stage_discard(call, err);
    ATL_TRY(
        sdn_host_file_write(call, sdn_state_path(call, ORIGIN_FILE), format_origin(call, text, live), err));
    return sdn_host_file_write(call, atl_arena_format(call->arena, "%s.new", call->interfaces), text, err);
}

static enum atl_code read_edited(const struct sdn_call *call, const struct sdn_host_config *before,
                                 const struct sdn_links *links, const char *text,
                                 struct sdn_host_config **ret_config, struct atl_error *err)
{
    struct sdn_host_config *after = NULL;
    ATL_TRY(sdn_host_parse(call->interfaces, text, call->arena, &after, err));
    if (after->file.fault != NULL)
        return atl_fail(err, ATL_E_INVALID, NULL, "the change would make the file faulty: %s",
                        after->file.fault);
    if (after->file.dropped > before->file.dropped)
        return atl_fail(err, ATL_E_LIMIT, "iface",
                        "a node has at most %d interfaces, with %d options in a stanza", SDN_IFACES_MAX,
                        SDN_OPTIONS_MAX);
    const struct sdn_host_conflict *conflict =
        sdn_host_check(&before->file, &after->file, links, call->arena);
    if (conflict != NULL)
        return atl_fail(err, ATL_E_INVALID, conflict->field, "%s", conflict->text);
    *ret_config = after;
    return ATL_OK;
}

enum atl_code sdn_verb_stage_interface(struct sdn_call *call, const ProtobufCMessage *input,
                                       struct atl_error *err)
{
    struct sdn_host_config *live = NULL;
    struct sdn_host_config *staged = NULL;
    struct sdn_state *state = NULL;
    const char *text = NULL;
    ATL_CLOSE_AT_EXIT int lock = -1;
    ATL_TRY(sdn_call_lock(call, SDN_HOST_LOCK, LOCK_TIMEOUT, &lock, err));
    ATL_TRY(sdn_host_load(call->interfaces, call->arena, &live, err));
    ATL_TRY(sdn_stage_load(call, live, &staged, err));
    ATL_TRY(sdn_probe_state(call->arena, &state, err));
    ATL_TRY(sdn_host_edit(staged, &state->links, (const void *)input, call->arena, &text, err));
    ATL_TRY(read_edited(call, staged, &state->links, text, &staged, err));
    return write_staged(call, live->text, text, err);
}

enum atl_code sdn_verb_revert_staged(struct sdn_call *call, const ProtobufCMessage *, struct atl_error *err)
{
    ATL_CLOSE_AT_EXIT int lock = -1;
    ATL_TRY(sdn_call_lock(call, SDN_HOST_LOCK, LOCK_TIMEOUT, &lock, err));
    return sdn_stage_discard(call, err);
}

static void show_manager(const struct sdn_call *call, const struct sdn_state *state,
                         Atoll__Network__V1__ChangeStatus *status)
{
    static const char *const engines[] = {"none", "ifupdown", "ifupdown2"};
    const char *uplink = sdn_probe_default_route(call->arena).device;
    const struct sdn_link *link = uplink != NULL ? sdn_links_find(&state->links, uplink) : NULL;
    const enum sdn_engine engine = sdn_engine_find();
    const char *manager = engines[engine];
    struct atl_error problem = {0};
    if (link != NULL && sdn_engine_require_link(link, &manager, &problem) != ATL_OK)
        status->problem = atl_arena_strdup(call->arena, problem.text);
    else if (engine == SDN_ENGINE_NONE)
        pb_network_change_status_set_problem(
            status, "without ifupdown2 or ifupdown, the node can only add and remove bridges without ports");
    pb_network_change_status_set_manager(status, manager);
}

enum atl_code sdn_verb_show_change(struct sdn_call *call, const ProtobufCMessage *, struct atl_error *err)
{
    Atoll__Network__V1__ChangeStatus *status = sdn_status_read(call);
    const char *path = sdn_host_find_staged(call->interfaces, call->arena);
    struct sdn_host_config *live = NULL;
    struct sdn_host_config *staged = NULL;
    struct sdn_state *state = NULL;
    ATL_TRY(sdn_probe_state(call->arena, &state, err));
    ATL_TRY(sdn_host_load(call->interfaces, call->arena, &live, err));
    ATL_TRY(sdn_host_load(path ?: call->interfaces, call->arena, &staged, err));
    show_manager(call, state, status);
    if (staged->file.fault != NULL)
        pb_network_change_status_set_problem(status, staged->file.fault);
    pb_network_change_status_set_changes(status,
                                         sdn_host_diff(live->path, live->text, staged->text, call->arena));
    call->result = &status->base;
    return ATL_OK;
}

static const char *read_mac(const struct sdn_call *call, const char *name)
{
    char text[64];
    (void)atl_fs_read_text(atl_arena_format(call->arena, "/sys/class/net/%s/address", name), text,
                           sizeof text, NULL, NULL);
    return strspn(text, "0123456789abcdef:") == MAC_LENGTH ? atl_arena_strndup(call->arena, text, MAC_LENGTH)
                                                           : NULL;
}

enum atl_code sdn_stage_uplink(const struct sdn_call *call, const struct sdn_host_config *live,
                               Atoll__Network__V1__UplinkPlan *plan, struct sdn_host_config **ret_config,
                               struct atl_error *err)
{
    struct sdn_state *state = NULL;
    const char *text = NULL;
    const char *manager = NULL;
    if (plan->bridge == NULL)
        pb_network_uplink_plan_set_bridge(plan, "vmbr0");
    if (plan->uplink == NULL)
        pb_network_uplink_plan_set_uplink(plan, sdn_probe_default_route(call->arena).device);
    if (plan->uplink == NULL)
        return atl_fail(err, ATL_E_STATE, "uplink", "the node has no default route; name its uplink");
    ATL_TRY(sdn_probe_state(call->arena, &state, err));
    const struct sdn_link *link = sdn_links_find(&state->links, plan->uplink);
    if (link == NULL)
        return atl_fail(err, ATL_E_ABSENT, "uplink",
                        ATL_CODED("no-such-interface", "interface '%s' does not exist"), plan->uplink);
    const struct sdn_uplink_move move = {
        .uplink = link->name, .bridge = plan->bridge, .mac = read_mac(call, link->name)};
    enum atl_code code = sdn_engine_require_link(link, &manager, err);
    if (code == ATL_OK)
        code = sdn_uplink_edit(live, &state->links, &move, call->arena, &text, err);
    const struct sdn_name_list notes = sdn_uplink_notes(live, &move, call->arena);
    for (size_t i = 0; i < notes.count && code == ATL_OK; i++)
        pb_network_uplink_plan_add_notes(plan, call->arena, NULL, notes.items[i]);
    if (code == ATL_OK && sdn_host_find_staged(call->interfaces, call->arena) != NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "other changes are staged; apply or revert them first");
    if (code == ATL_OK && sdn_engine_find() == SDN_ENGINE_NONE)
        return atl_fail(err, ATL_E_STATE, NULL,
                        "a bridge with a port needs ifupdown2 or ifupdown; install one of them");
    return code != ATL_OK ? code : read_edited(call, live, &state->links, text, ret_config, err);
}

enum atl_code sdn_verb_show_uplink(struct sdn_call *call, const ProtobufCMessage *input,
                                   struct atl_error *err)
{
    const Atoll__Network__V1__UplinkRequest *request = (const void *)input;
    auto plan = pb_network_uplink_plan_new(call->arena);
    struct sdn_host_config *live = NULL;
    struct sdn_host_config *after = NULL;
    struct atl_error problem = {0};
    ATL_TRY(sdn_host_load(call->interfaces, call->arena, &live, err));
    plan->bridge = request->bridge;
    plan->uplink = request->uplink;
    pb_network_uplink_plan_set_possible(plan, sdn_stage_uplink(call, live, plan, &after, &problem) == ATL_OK);
    if (after != NULL)
        pb_network_uplink_plan_set_changes(plan,
                                           sdn_host_diff(live->path, live->text, after->text, call->arena));
    else
        plan->problem = atl_arena_strdup(call->arena, problem.text);
    call->result = &plan->base;
    return ATL_OK;
}
