/* Creates a fleet or changes its settings. It refuses at once what would make each member fail. */
#include <ctype.h>

#include "atoll/fleet/v1/fleet.msg.h"
#include "atoll/guest/v1/launch.msg.h"
#include "atoll/lxc/v1/launch.atl.h"
#include "atoll/network/v1/network.msg.h"
#include "atoll/qemu/v1/launch.atl.h"
#include "client/inventory.h"
#include "pure/access/acl_site.h"
#include "pure/base/array.h"
#include "pure/base/number.h"
#include "pure/base/text.h"
#include "pure/codec/preview.h"
#include "pure/config/references.h"

struct definition {
    struct fleet_inventory *inventory;
    Atoll__Fleet__V1__Fleet *settings;
    struct fleet fleet;
    struct atl_subject owner;
};

static bool may_act_as(struct fleet_inventory *inventory, const char *owner)
{
    return atl_may_act_as(inventory->caller, &inventory->subject, owner);
}

enum atl_code fleet_require_owner(struct fleet_inventory *inventory, const Atoll__Fleet__V1__Fleet *settings,
                                  struct atl_error *err)
{
    if (may_act_as(inventory, settings->policy->owner ?: ""))
        return ATL_OK;
    return atl_fail(err, ATL_E_DENIED, NULL,
                    "Permission check failed (only its owner or an administrator may change fleet '%s')",
                    settings->fleet);
}

enum atl_code fleet_require_unmanaged(const Atoll__Fleet__V1__Fleet *settings, struct atl_error *err)
{
    if (settings->part_of == NULL)
        return ATL_OK;
    return atl_fail(err, ATL_E_STATE, NULL, "fleet '%s' is part of the Kubernetes cluster '%s'; change that",
                    settings->fleet, settings->part_of);
}

void fleet_resume(struct fleet *fleet)
{
    fleet->head->is_paused = false;
    fleet->head->failures = 0;
    fleet->head->last_error = fleet->head->failed_node = fleet->head->problem = NULL;
}

/* --- the source --- */

static enum atl_code require_of_owner(struct definition *new, const char *folder, const char *name,
                                      const char *privilege, struct atl_error *err)
{
    return atl_subject_need(&new->owner, atl_arena_format(new->inventory->call->arena, "%s%s", folder, name),
                            (const char *const[]){privilege, NULL}, err);
}

/* A number is a guest. A name is a guest that the owner may clone, or else an image. */
static enum atl_code set_source(struct definition *new, const char *from, struct atl_error *err)
{
    uint64_t vmid = 0;
    const bool is_id = atl_uint_from_text(from, &vmid);
    if (is_id)
        ATL_TRY(require_of_owner(new, "/vms/", from, "VM.Clone", err));
    if (is_id && atl_map_get(&new->inventory->rows, from) == NULL)
        return atl_fail(err, ATL_E_INVALID, "from", "guest %s does not exist", from);

    for (size_t i = 0; !is_id && i < new->inventory->resources->n_entry; i++) {
        const Atoll__Cluster__V1__ResourcesRow *row = new->inventory->resources->entry[i];
        if (!row->has_vmid || !atl_text_is(row->name, from) ||
            require_of_owner(new, "/vms/", atl_path_name(row->id), "VM.Clone", NULL) != ATL_OK)
            continue;
        if (vmid != 0)
            return atl_fail(err, ATL_E_INVALID, "from",
                            "guests %" PRIu64 " and %" PRIu32 " have this name; give an id", vmid, row->vmid);
        vmid = row->vmid;
    }
    pb_fleet_fleet_set_template(new->settings, fleet_format_integer(new->inventory->call, (int64_t)vmid));
    pb_fleet_fleet_set_image(new->settings, vmid != 0 ? NULL : from);
    if (strstr(from, ":vztmpl/") != NULL && new->settings->blueprint->guest == NULL)
        pb_fleet_blueprint_set_guest(new->settings->blueprint, "ct");
    return ATL_OK;
}

static bool makes_containers(const struct definition *new)
{
    return new->settings->image != NULL ? atl_text_is(new->settings->blueprint->guest, "ct")
                                        : new->fleet.source.is_container;
}

static enum atl_code check_image(struct definition *new, struct atl_error *err)
{
    const Atoll__Fleet__V1__Fleet *settings = new->settings;
    if (strstr(settings->image, ":iso/") != NULL)
        return atl_fail(err, ATL_E_INVALID, "from",
                        "install a guest from the ISO image, and name that guest");
    if (settings->blueprint->sshkeys == NULL && !makes_containers(new) &&
        !atl_text_is(settings->type, "kubernetes"))
        atl_oneshot_warn(new->inventory->call,
                         "a cloud image has no password; give sshkeys to log in to the members");
    auto request = pb_guest_preview_request();
    pb_guest_preview_request_set_node(&request, new->fleet.nodes.items[0].name);
    request.image = settings->image;
    request.storage = settings->blueprint->storage;
    const enum atl_code code = atl_client_call(
        fleet_client(fleet_api_of_owner(new->inventory->call, settings)),
        makes_containers(new) ? &atl_rpc_lxc_v1_Launcher_Preview : &atl_rpc_qemu_v1_Launcher_Preview,
        &request.base, NULL, err);
    if (code != ATL_E_INVALID && code != ATL_E_ABSENT)
        return code;
    const struct atl_error cause = *err;
    return atl_fail(err, ATL_E_INVALID, "from", "no guest has this name, and a launch fails: %s", cause.text);
}

static bool is_cloud_init_drive(const Atoll__Qemu__V1__Drive *drive)
{
    return drive != NULL && strstr(drive->file ?: "", "-cloudinit") != NULL &&
           atl_text_is(drive->media, "cdrom");
}

static bool has_cloud_init_drive(const Atoll__Qemu__V1__Config *vm)
{
    bool has_drive = false;
    for (size_t i = 0; i < vm->n_ide; i++)
        has_drive |= is_cloud_init_drive(vm->ide[i]->value);
    for (size_t i = 0; i < vm->n_sata; i++)
        has_drive |= is_cloud_init_drive(vm->sata[i]->value);
    for (size_t i = 0; i < vm->n_scsi; i++)
        has_drive |= is_cloud_init_drive(vm->scsi[i]->value);
    return has_drive;
}

static bool has_fixed_address(const struct atl_guest_settings *settings)
{
    const char *address = settings->ct_net0 != NULL ? settings->ct_net0->ip : NULL;
    if (settings->vm_ipconfig0 != NULL)
        address = settings->vm_ipconfig0->ip;
    return address != NULL && isdigit((unsigned char)address[0]);
}

static enum atl_code check_template(struct definition *new, struct atl_error *err)
{
    struct atl_oneshot *call = new->inventory->call;
    const struct fleet_guest *source = &new->fleet.source;
    const Atoll__Fleet__V1__Blueprint *blueprint = new->settings->blueprint;
    const char *id = fleet_format_integer(call, source->vmid);
    ATL_TRY(require_of_owner(new, "/vms/", id, "VM.Clone", err));
    if (fleet_find_member(&new->fleet, id) != NULL)
        return atl_fail(err, ATL_E_INVALID, "from", "guest %s is a member of this fleet; clone it first", id);
    if (source->is_container && source->is_running)
        return atl_fail(err, ATL_E_INVALID, "from", "container %s runs; shut it down for the copy", id);
    if (blueprint->has_disk_size || (source->is_container && blueprint->sshkeys != NULL))
        return atl_fail(err, ATL_E_INVALID, blueprint->has_disk_size ? "disk-size" : "sshkeys",
                        "a clone takes this from guest %s", id);

    struct atl_guest_config config;
    ATL_TRY(atl_guest_read_config(fleet_root(call), fleet_guest_ref(source), &config, err));
    if (has_fixed_address(&config.settings))
        return atl_fail(err, ATL_E_INVALID, "from",
                        "all members would get the fixed address of guest %s; set it to dhcp", id);
    if (blueprint->sshkeys != NULL && config.vm != NULL && !has_cloud_init_drive(config.vm))
        atl_oneshot_warn(call, "sshkeys has no effect, because the source has no cloud-init drive");
    if (atl_text_is(blueprint->guest, source->is_container ? "vm" : "ct"))
        atl_oneshot_warn(call, "guest has no effect, because a clone is of the same kind as its source");
    if (!fleet_can_spread(&new->fleet))
        atl_oneshot_warn(call, atl_arena_format(call->arena,
                                                "the members stay on node %s, because their storage is "
                                                "local; full=1 or shared storage spreads them",
                                                source->node));
    return ATL_OK;
}

/* --- the other settings --- */

static enum atl_code check_bridge(struct definition *new, struct atl_error *err)
{
    const char *bridge = new->settings->blueprint->bridge;
    if (bridge == NULL)
        return ATL_OK;
    for (size_t i = 0; i < new->fleet.nodes.count; i++) {
        auto request = pb_network_list_request();
        const Atoll__Network__V1__ListReply *bridges = NULL;
        pb_network_list_request_set_node(&request, new->fleet.nodes.items[i].name);
        pb_network_list_request_set_type(&request, "any_bridge");
        ATL_TRY(ATL_CALL(fleet_client(fleet_api_of_owner(new->inventory->call, new->settings)),
                         network_v1_Network_List, &request, &bridges, err));
        if (ATL_FIND_POINTER(bridges->entry, bridges->n_entry, iface, bridge) != NULL)
            return ATL_OK;
    }
    return atl_fail(err, ATL_E_INVALID, "bridge", "no node has a bridge or vnet '%s' that the owner may use",
                    bridge);
}

static enum atl_code check_source(struct definition *new, struct atl_error *err)
{
    return new->settings->image != NULL ? check_image(new, err) : check_template(new, err);
}

static enum atl_code check_blueprint(struct definition *new, struct atl_error *err)
{
    const Atoll__Fleet__V1__Blueprint *blueprint = new->settings->blueprint;
    if (blueprint->pool == NULL && require_of_owner(new, "/vms", "", "VM.Allocate", NULL) != ATL_OK)
        return atl_fail(err, ATL_E_DENIED, NULL, "Permission check failed (/vms, VM.Allocate); give a pool");
    if (blueprint->pool != NULL &&
        require_of_owner(new, "/pool/", blueprint->pool, "VM.Allocate", NULL) != ATL_OK)
        ATL_TRY(require_of_owner(new, "/vms", "", "VM.Allocate", err));
    if (blueprint->pool != NULL && atl_acl_pool(new->inventory->acl, blueprint->pool) == NULL)
        return atl_fail(err, ATL_E_INVALID, "pool", "pool '%s' does not exist", blueprint->pool);
    if (blueprint->storage != NULL)
        ATL_TRY(require_of_owner(new, "/storage/", blueprint->storage, "Datastore.AllocateSpace", err));
    if (new->fleet.nodes.count == 0 && blueprint->storage != NULL)
        return atl_fail(err, ATL_E_INVALID, "storage",
                        "storage '%s' does not exist, or is active on no usable node", blueprint->storage);
    if (new->fleet.nodes.count == 0)
        return atl_fail(err, ATL_E_INVALID, "nodes",
                        "no node is online, out of maintenance, and has the storage");
    return check_bridge(new, err);
}

/* The users of the group get a card with the caller's title, so the caller must be able to see the group. */
static enum atl_code check_group(struct definition *new, const Atoll__Fleet__V1__Fleet *before,
                                 struct atl_error *err)
{
    const char *group = new->settings->group;
    if (group == NULL || (before != NULL && atl_text_is(before->group, group)))
        return ATL_OK;
    const atl_privs any = atl_priv_from_text("Sys.Audit") | atl_priv_from_text("User.Modify") |
                          atl_priv_from_text("Group.Allocate");
    const char *path = atl_arena_format(new->fleet.arena, "/access/groups/%s", group);
    if (atl_subject_may(&new->inventory->subject, path, any, 0) &&
        atl_acl_group(new->inventory->acl, group) != NULL)
        return ATL_OK;
    return atl_fail(err, ATL_E_INVALID, "group", "group '%s' does not exist, or you lack Sys.Audit on %s",
                    group, path);
}

static enum atl_code check_ha(struct definition *new, const Atoll__Fleet__V1__Fleet *before, bool is_version,
                              struct atl_error *err)
{
    for (size_t i = 0; is_version && !new->settings->policy->ha && i < new->fleet.members.count; i++) {
        const struct fleet_member *member = new->fleet.members.items[i];
        if (member->guest.has_ha && !member->record->has_ha && !member->record->is_base)
            return atl_fail(err, ATL_E_STATE, "ha",
                            "guest %" PRIu32
                            " has an HA resource, which its successor would not get; set ha=1 "
                            "for the fleet, or remove that resource",
                            member->record->vmid);
    }
    if (!new->settings->policy->ha || (!is_version && before != NULL && before->policy->ha))
        return ATL_OK;
    ATL_TRY(require_of_owner(new, "/", "", "Sys.Console", err));
    return new->fleet.storage_is_shared
               ? ATL_OK
               : atl_fail(err, ATL_E_INVALID, "ha", "this needs the members on a shared storage");
}

static enum atl_code check_policy(struct definition *new, struct atl_error *err)
{
    const Atoll__Fleet__V1__Fleet *settings = new->settings;
    const struct atl_list nodes = atl_list_from_text(settings->policy->nodes, new->fleet.arena);
    for (size_t i = 0; i < nodes.count; i++)
        if (atl_map_get(&new->inventory->rows,
                        atl_arena_format(new->fleet.arena, "node/%s", nodes.items[i])) == NULL)
            return atl_fail(err, ATL_E_INVALID, "nodes", "node '%s' does not exist", nodes.items[i]);

    if (makes_containers(new) && settings->policy->ready_command != NULL)
        ATL_TRY(require_of_owner(new, "/", "", "Sys.Modify", err));
    const char *of_agent = atl_text_is(settings->policy->ready_when, "agent") ? "ready-when" : NULL;
    if (settings->seats->has_idle_minutes)
        of_agent = "idle-minutes";
    if (makes_containers(new) && of_agent != NULL)
        return atl_fail(err, ATL_E_INVALID, of_agent, "this needs a guest agent, and a container has none");
    if (settings->seats->has_peak_minutes && settings->seats->schedule == NULL)
        atl_oneshot_warn(new->inventory->call, "peak-minutes has no effect without a schedule");
    if (settings->seats->idle_action != NULL && !settings->seats->has_idle_minutes)
        atl_oneshot_warn(new->inventory->call, "idle-action has no effect without idle-minutes");
    return ATL_OK;
}

static void warn_about_desktops(const struct definition *new, const Atoll__Fleet__V1__Fleet *before)
{
    struct atl_oneshot *call = new->inventory->call;
    struct atl_error cause = {0};
    if (fleet_check_room(new->inventory, &new->fleet, fleet_limit(new->settings), &cause) == ATL_E_INVALID)
        atl_oneshot_warn(
            call,
            atl_arena_format(call->arena, "%s; lower max, or the fleet pauses at that limit", cause.text));

    const struct atl_group *group = atl_acl_group(new->inventory->acl, new->settings->group ?: "");
    const struct fleet present = {.arena = call->arena, .settings = before ?: new->settings};
    size_t outsiders = 0;
    for (size_t i = 0; group != NULL && i < new->fleet.members.count; i++) {
        struct fleet_member member = *new->fleet.members.items[i];
        fleet_judge_right(&present, new->inventory->acl, &member);
        outsiders += member.has_right && !atl_list_has(&group->members, member.record->user);
    }
    if (outsiders > 0)
        atl_oneshot_warn(
            call, atl_arena_format(call->arena,
                                   "group '%s' lacks %zu of the present users; they lose their desktops%s",
                                   new->settings->group, outsiders,
                                   fleet_is_fresh(new->settings) ? ", and Atoll deletes these" : ""));
}

/* A deletion takes its guest out of each job, and removes a job that has no other. */
static enum atl_code warn_about_backup_jobs(const struct definition *new, struct atl_error *err)
{
    struct atl_oneshot *call = new->inventory->call;
    struct atl_file file;
    struct atl_users jobs = {0};
    ATL_TRY(atl_oneshot_read(call, "jobs.cfg", &file, err));
    const struct atl_linked_file *links =
        atl_linked_file_read("jobs.cfg", file.bytes, file.size, call->arena);
    for (size_t i = 0; links != NULL && i < links->uses.count; i++) {
        const struct atl_use *use = &links->uses.items[i];
        const struct fleet_member *member =
            atl_text_is(use->to.setting, "vmid") ? fleet_find_member(&new->fleet, use->to.name) : NULL;
        if (member != NULL && fleet_is_counted(&new->fleet, member) && fleet_is_outdated(&new->fleet, member))
            atl_users_add(&jobs, use, call->arena);
    }
    if (jobs.count > 0)
        atl_oneshot_warn(
            call, atl_arena_format(call->arena,
                                   "the old members are named by %s; the new ones get no backups, and a "
                                   "job without other guests is removed. Select the members by their pool",
                                   jobs.text));
    return ATL_OK;
}

static enum atl_code set_owner(struct definition *new, const Atoll__Fleet__V1__Fleet *before,
                               struct atl_error *err)
{
    struct fleet_inventory *inventory = new->inventory;
    Atoll__Fleet__V1__Policy *policy = new->settings->policy;
    if (before != NULL)
        ATL_TRY(fleet_require_owner(inventory, before, err));
    pb_fleet_policy_set_owner(policy, policy->owner ?: inventory->caller);
    if (!may_act_as(inventory, policy->owner))
        return atl_fail(err, ATL_E_DENIED, NULL,
                        "Permission check failed (only an administrator may name another owner)");
    const char *owner = policy->owner;
    if (!atl_text_is(owner, "root@pam") && atl_acl_user(inventory->acl, owner) == NULL &&
        atl_acl_token(inventory->acl, owner) == NULL)
        return atl_fail(err, ATL_E_INVALID, "owner", "there is no user or token '%s'", owner);
    atl_subject_assume(&new->owner, inventory->acl, policy->owner, inventory->call->arena);
    return ATL_OK;
}

static void set_defaults(Atoll__Fleet__V1__Fleet *settings)
{
    if (fleet_is_pool(settings))
        pb_fleet_fleet_set_mode(settings, settings->mode ?: "fresh");
    else if (!settings->has_count)
        pb_fleet_fleet_set_count(settings, 1);
}

/* Loads the fleet with its new settings. `old` has the changed head of an update or a rollback, or none. */
static enum atl_code load_definition(struct definition *new, const struct fleet *old, struct atl_error *err)
{
    ATL_TRY(fleet_load(new->inventory, new->settings->fleet, &new->fleet, err));
    if (old->head == NULL)
        return ATL_OK;
    new->fleet.head = old->head;
    new->fleet.head_revision = old->head_revision;
    return old->head->is_deleting
               ? atl_fail(err, ATL_E_STATE, NULL, "fleet '%s' is being deleted", new->settings->fleet)
               : ATL_OK;
}

static enum atl_code check_definition(struct definition *new, const Atoll__Fleet__V1__Fleet *before,
                                      bool is_version, struct atl_error *err)
{
    ATL_TRY(check_group(new, before, err));
    ATL_TRY(check_policy(new, err));
    if (is_version) {
        ATL_TRY(check_blueprint(new, err));
        ATL_TRY(check_source(new, err));
        ATL_TRY(warn_about_backup_jobs(new, err));
        fleet_resume(&new->fleet);
    }
    ATL_TRY(check_ha(new, before, is_version, err));
    if (fleet_is_pool(new->settings))
        warn_about_desktops(new, before);
    else if (is_version)
        return fleet_check_room(new->inventory, &new->fleet, new->settings->count, err);
    return ATL_OK;
}

static enum atl_code define_fleet(struct definition *new, struct atl_change *change, struct atl_error *err)
{
    struct fleet_inventory *inventory = new->inventory;
    struct atl_arena *arena = inventory->call->arena;
    const bool is_new = change->verb == ATL_POST;
    const bool is_update = change->table == &atl_msg_fleet_v1_UpdateRequest;
    struct fleet old = {0};
    if (is_update)
        ATL_TRY(
            fleet_load(inventory, atl_message_text(change->table, change->input, "fleet", arena), &old, err));
    ATL_TRY(atl_objects_change(&inventory->fleets, change, err));
    new->settings = change->after;
    if (is_new || is_update)
        pb_fleet_fleet_set_version(new->settings, is_update ? fleet_begin_update(&old) : 1);
    set_defaults(new->settings);
    ATL_TRY(set_owner(new, change->before, err));
    const char *from = atl_message_text(change->table, change->input, "from", arena);
    if (from != NULL)
        ATL_TRY(set_source(new, from, err));

    ATL_TRY(load_definition(new, &old, err));
    if (is_new && new->fleet.members.count > 0)
        return atl_fail(err, ATL_E_INVALID, "fleet",
                        "a fleet of this name was cut from " FLEET_FILE
                        " and still has members; put its section back");
    if (is_new)
        new->fleet.head = pb_fleet_head_new(arena);
    return check_definition(new, change->before, is_new || is_update, err);
}

enum atl_code fleet_define(struct fleet_inventory *inventory, struct atl_change *change, struct atl_txn *txn,
                           struct atl_error *err)
{
    struct definition new = {.inventory = inventory};
    ATL_TRY(define_fleet(&new, change, err));
    fleet_txn_put_head(txn, &new.fleet);
    return ATL_OK;
}

/* Answers a preview instead, if the call is one. */
static enum atl_code commit_definition(struct definition *new, struct atl_error *err)
{
    struct atl_oneshot *call = new->inventory->call;
    if (atl_rpc_is_preview(call->rpc)) {
        fleet_foresee(&new->fleet);
        return fleet_answer_preview(call, &new->fleet, 1, err);
    }
    ATL_TXN_AT_EXIT struct atl_txn txn;
    atl_txn_init(&txn);
    fleet_txn_put_head(&txn, &new->fleet);
    fleet_txn_put_settings(&txn, new->inventory);
    call->task_id = new->settings->fleet;
    return atl_oneshot_commit(call, &txn, err);
}

/* The nodes of Kubernetes may get another image or size, but the cluster decides all else. */
static bool renews_nodes(const Atoll__Fleet__V1__Fleet *before, const Atoll__Fleet__V1__Fleet *after)
{
    const Atoll__Fleet__V1__Blueprint *blueprint = after->blueprint;
    return after->image != NULL && blueprint->guest == NULL && blueprint->full && !blueprint->has_vlan &&
           atl_text_is(blueprint->bridge, before->blueprint->bridge ?: "") &&
           atl_text_is(blueprint->name_pattern, before->blueprint->name_pattern ?: "");
}

enum atl_code fleet_answer_change(struct atl_oneshot *call, struct atl_change change, struct atl_error *err)
{
    struct fleet_inventory inventory = {.call = call};
    struct definition new = {.inventory = &inventory};
    change.table = call->rpc->input;
    ATL_TRY(fleet_inventory_read(&inventory, err));
    ATL_TRY(define_fleet(&new, &change, err));
    if (change.type != NULL && strcmp(change.type, new.settings->type) != 0)
        return atl_fail(err, ATL_E_INVALID, "fleet", "fleet '%s' is not of the type %s", change.id,
                        change.type);
    if (change.table == &atl_msg_fleet_v1_UpdateRequest && !renews_nodes(change.before, new.settings))
        ATL_TRY(fleet_require_unmanaged(new.settings, err));
    return commit_definition(&new, err);
}

/* --- rollback --- */

/* An ordinary guest may have been edited since its copy, and the id of a template may have another guest. */
static enum atl_code check_previous_source(struct definition *new, const char *identity,
                                           struct atl_error *err)
{
    const struct fleet_member *base = fleet_find_base(&new->fleet);
    const struct fleet_guest *source = &new->fleet.source;
    if (base != NULL && base->record->phase == FLEET_READY && base->guest.presence != FLEET_ABSENT)
        return ATL_OK;
    if (new->settings->image != NULL ||
        (source->is_template && identity != NULL && atl_text_is(source->identity, identity)))
        return check_source(new, err);
    return atl_fail(err, ATL_E_STATE, NULL,
                    "the template of version %" PRIu32 " is gone; update the fleet instead",
                    new->settings->version);
}

enum atl_code fleet_answer_rollback(struct atl_oneshot *call, const char *name, struct atl_error *err)
{
    struct fleet_inventory inventory = {.call = call};
    struct definition new = {.inventory = &inventory};
    struct fleet old;
    ATL_TRY(fleet_open(&inventory, name, &old, err));
    new.settings = atl_objects_get(&inventory.fleets, name);
    ATL_TRY(set_owner(&new, old.settings, err));
    const Atoll__Fleet__V1__Fleet *previous = fleet_previous(&old);
    const char *identity = old.head->previous_identity;
    if (previous == NULL)
        return atl_fail(err, ATL_E_STATE, NULL, "fleet '%s' has no previous version", name);

    const Atoll__Fleet__V1__Fleet present = *new.settings;
    fleet_begin_rollback(&old);
    new.settings->version = previous->version;
    new.settings->blueprint = previous->blueprint;
    new.settings->template_ = previous->template_;
    new.settings->image = previous->image;
    ATL_TRY(load_definition(&new, &old, err));
    ATL_TRY(check_blueprint(&new, err));
    ATL_TRY(check_previous_source(&new, identity, err));
    if (new.settings->image == NULL &&
        new.fleet.source.presence == FLEET_ABSENT) { /* only its copy is left */
        new.settings->template_ = present.template_;
        new.settings->image = present.image;
    }
    ATL_TRY(warn_about_backup_jobs(&new, err));
    fleet_resume(&new.fleet);
    return commit_definition(&new, err);
}
