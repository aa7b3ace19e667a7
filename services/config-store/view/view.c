/* Updates the status view from commits, pushes and the clock. */
#include "view/view.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "atoll/ha/v1/state.atl.h"
#include "atoll/store/v1/status.msg.h"
#include "bus/handlers.h"
#include "core/tree/faults.h"
#include "core/tree/foreseen.h"
#include "core/tree/guest_identities.h"
#include "core/tree/pool_names.h"
#include "ha/paths.h"
#include "ha/shown.h"
#include "pure/base/text.h"
#include "pure/codec/codec.h"
#include "pure/config/files.h"
#include "view/status_relay.h"

constexpr atl_ns TICK = 2 * ATL_SECOND;

struct config_view {
    const struct config_view_observer *observer;
    struct config_service *config;
    struct config_status *status;
    struct config_faults *faults;
    char *options; /* NULL: there is no datacenter.cfg */
    struct atl_timer *tick;
    bool pools_changed;
    bool owners_changed;
    bool has_owners;
};

/* Sets the HA state of a resource (vm:100, ct:101) from the manager's record. */
static void update_ha_state(struct config_view *view, const char *sid, const struct config_file *file)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *colon = strchr(sid, ':');
    if (colon == NULL)
        return;
    const Atoll__Ha__V1__ResourceRecord *resource = NULL;
    if (file != NULL)
        resource = (const void *)atl_unpack(&atl_msg_ha_v1_ResourceRecord, file->bytes, file->size, &arena);
    config_status_hastate(view->status, (uint32_t)strtoul(colon + 1, NULL, 10),
                          atl_text_begins(sid, "vm:") ? "vm" : "ct",
                          resource != NULL ? atl_ha_shown_state(resource) : NULL);
}

static void load_ha_state(struct config_view *view, const struct config_guest_path *guest)
{
    char path[64];
    int prefix = snprintf(path, sizeof path, "%s", ATL_HA_RESOURCE_RECORD);
    (void)snprintf(path + prefix, sizeof path - (size_t)prefix, "%s:%u",
                   guest->type == CONFIG_QEMU ? "vm" : "ct", guest->vmid);
    update_ha_state(view, path + prefix, config_tree_get(config_store_tree(view->config->store), path));
}

static void load_maintenance(struct config_view *view, const char *node)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct config_file *file = config_tree_get(config_store_tree(view->config->store),
                                                     atl_arena_format(&arena, ATL_HA_NODE "%s", node));
    const Atoll__Ha__V1__NodeRecord *record = NULL;
    if (file != NULL)
        record = (const void *)atl_unpack(&atl_msg_ha_v1_NodeRecord, file->bytes, file->size, &arena);
    config_status_maintenance(view->status, node, record != NULL && record->maintenance);
}

static bool has_files_below(const struct config_tree *tree, const char *node, const char *folder)
{
    ATL_FREE_AT_EXIT char *prefix = atl_format("nodes/%s/%s/", node, folder);
    size_t at = config_tree_seek(tree, prefix);
    return at < tree->count && atl_text_begins(tree->files[at]->path, prefix);
}

/* A removed node is listed only while it has guests. */
static void forget_empty_node(struct config_view *view, const struct config_tree *tree, const char *node)
{
    ATL_FREE_AT_EXIT char *key = atl_format(".state/key/%s", node);
    if (strcmp(node, view->config->program->node) != 0 && config_tree_get(tree, key) == NULL &&
        !has_files_below(tree, node, "qemu-server") && !has_files_below(tree, node, "lxc"))
        config_status_forget_node(view->status, node);
}

static void update_guest(struct config_view *view, const struct config_guest_path *guest,
                         const struct config_file *file)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_warnings warnings = {.arena = &arena, .file = file != NULL ? file->path : NULL};
    ATL_FREE_AT_EXIT char *plain =
        file != NULL ? atl_file_read(file->path, file->bytes, file->size, &warnings) : NULL;
    const struct config_tree *tree = config_store_tree(view->config->store);
    const struct config_guest_row *gone =
        file == NULL ? config_status_find_guest(view->status, guest->vmid) : NULL;
    const char *identity = gone != NULL ? atl_arena_copy_text(&arena, gone->row.identity) : NULL;
    config_status_guest(view->status, guest, plain);
    if (file != NULL && config_status_identity(view->status, &(const struct config_guest){guest->vmid, file}))
        view->owners_changed |= view->has_owners;
    if (file != NULL || config_tree_guest(tree, guest->vmid) == NULL) /* otherwise the file has moved */
        config_faults_guest(view->faults, guest->vmid, &warnings);
    if (file == NULL && config_tree_guest(tree, guest->vmid) == NULL)
        view->observer->guest_removed(view->config, guest->vmid, identity);
    if (file == NULL)
        forget_empty_node(view, tree, guest->node);
}

static void on_change(const char *path, const struct config_file *file, void *user)
{
    struct config_view *view = user;
    struct config_guest_path guest = config_guest_path(path);
    if (guest.type != CONFIG_NO_GUEST) {
        view->pools_changed |= config_status_find_guest(view->status, guest.vmid) == NULL;
        update_guest(view, &guest, file);
        load_ha_state(view, &guest);
    } else if (atl_text_begins(path, ATL_HA_RESOURCE_RECORD)) {
        update_ha_state(view, path + strlen(ATL_HA_RESOURCE_RECORD), file);
    } else if (atl_text_begins(path, ATL_HA_NODE)) {
        load_maintenance(view, path + strlen(ATL_HA_NODE));
    } else if (atl_guest_owners_need(path)) {
        view->owners_changed = true;
    } else if (strcmp(path, "datacenter.cfg") == 0) {
        free(view->options);
        view->options = file != NULL ? atl_file_plain(path, file->bytes, file->size) : NULL;
    } else if (strcmp(path, CONFIG_USERS) == 0) {
        view->pools_changed = true;
    } else if (strcmp(path, CONFIG_POOL_NAMES) == 0) {
        config_status_read_pool_names(view->status, config_store_tree(view->config->store));
    } else if (atl_text_begins(path, ".state/key/")) {
        if (file != NULL)
            config_status_node(view->status, path + 11);
        else
            config_status_forget_node(view->status, path + 11);
        load_maintenance(view, path + 11);
    }
    view->observer->file_changed(view->config, path, file);
}

static void update_owners(struct config_view *view)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct config_tree *tree = config_store_ahead(view->config->store);
    const struct atl_guest_owners owners = config_tree_read_owners(tree, &arena);
    view->has_owners = owners.members.count + owners.plans.count > 0;
    for (size_t i = 0; i < tree->guest_count; i++)
        if (config_status_owner(view->status, &tree->guests[i], &owners))
            view->observer->file_changed(view->config, tree->guests[i].file->path, tree->guests[i].file);
}

static void on_commit(void *user)
{
    struct config_view *view = user;
    if (view->owners_changed)
        update_owners(view);
    view->owners_changed = false;
    if (view->pools_changed)
        config_status_pools(view->status, atl_authorizer_acl(view->config->authorizer));
    view->pools_changed = false;
    view->observer->committed(view->config);
}

static void on_tick(void *user)
{
    struct config_view *view = user;
    config_status_tick(view->status, atl_loop_now(view->config->loop));
}

/*
 * Returns the agent that sent the push: a local one, or a remote one relayed by its config-store. Returns
 * NULL for any other sender.
 */
static const char *source_of(const struct config_service *config, const struct atl_principal *principal,
                             const Atoll__Store__V1__PushRequest *push)
{
    bool relayed = strcmp(principal->service, "config-store") == 0;
    const char *node = principal->node ?: config->program->node;
    if (strcmp(push->node, node) != 0 || relayed != (principal->node != NULL))
        return NULL;
    return relayed ? push->source : principal->service;
}

static enum atl_code handle_push(struct config_service *config, struct atl_request *request,
                                 const Atoll__Store__V1__PushRequest *push, struct atl_error *err)
{
    auto reply = pb_store_push_reply();
    const struct atl_principal *principal = atl_request_principal(request);
    const char *source = source_of(config, principal, push);
    if (source == NULL)
        return atl_fail(err, ATL_E_DENIED, "node", "an agent may report only on its own node, '%s'",
                        config->program->node);
    bool fits = config_status_push(config->view->status, source, push, atl_loop_now(config->loop));
    if (push->n_storage > 0)
        config_status_storage_pools(config->view->status, atl_authorizer_acl(config->authorizer));
    config->view->observer->pushed(config, push);
    bool missed = principal->node == NULL && config_status_relay_send(config->status_relay, source, push);
    pb_store_push_reply_set_want_full(&reply, !fits || missed);
    return atl_request_reply(request, &reply.base);
}

ATL_HANDLERS(store_v1_Status, struct config_service, .Push_try = handle_push);

struct config_view *config_view_new(struct config_service *config,
                                    const struct config_view_observer *observer)
{
    struct config_view *view = atl_new0(struct config_view);
    view->observer = observer;
    view->config = config;
    view->status = config_status_new();
    view->faults = config_faults_new();
    config_status_node(view->status, config->program->node);
    const struct config_tree *tree = config_store_tree(config->store);
    for (size_t i = 0; i < tree->count; i++)
        on_change(tree->files[i]->path, tree->files[i], view);
    on_commit(view);
    config_store_on_commit(config->store, on_change, on_commit, view);
    view->tick = atl_loop_timer(config->loop, TICK, TICK, on_tick, view);
    ATL_SERVE(config->bus, store_v1_Status, config);
    return view;
}

void config_view_free(struct config_view **pointer)
{
    struct config_view *view = *pointer;
    *pointer = NULL;
    if (view == NULL)
        return;
    atl_timer_free(view->tick);
    config_status_free(&view->status);
    config_faults_free(&view->faults);
    free(view->options);
    free(view);
}

void config_view_member(struct config_view *view, const char *node, bool online)
{
    config_status_node(view->status, node);
    config_status_member(view->status, node, online);
}

struct config_status *config_view_status(struct config_view *view)
{
    /* This applies the queued changes now. A later call would free rows that the caller has borrowed. */
    (void)config_store_tree(view->config->store);
    return view->status;
}

const char *config_view_options(const struct config_view *view)
{
    return view->options ?: "";
}

static void add_warning(const char *text, void *request)
{
    atl_request_warn(request, "%s", text);
}

void config_view_warn(struct config_view *view, struct atl_request *request)
{
    const struct atl_principal *principal = atl_request_principal(request);
    if (principal->user == NULL)
        return;
    const struct config_tree *tree = config_store_tree(view->config->store);
    struct atl_subject subject;
    if (atl_authorizer_subject(view->config->authorizer, principal, &subject, NULL) != ATL_OK)
        return;
    const struct config_fault_list list = config_faults_list(view->faults, tree, &subject);
    for (size_t i = 0; i < list.count; i++)
        atl_request_warn(request, "%s", list.lines[i]);
    config_status_each_warning(view->status, &subject, add_warning, request);
    if (list.more)
        atl_request_warn(request, "there are more warnings about files; correct these to see the next");
}
