/* Finds the features that are configured for this node, and warns of the packages that they lack. */
#include "tool/features.h"

#include <unistd.h>

#include "atoll/ha/v1/ha.pb-c.h"
#include "atoll/network/v1/network.atl.h"
#include "atoll/network/v1/network.msg.h"
#include "atoll/sdn/v1/config.pb-c.h"
#include "ha/paths.h"
#include "health/checks.h"
#include "io/search_path.h"
#include "pure/base/array.h"
#include "pure/base/text.h"
#include "pure/config/files.h"

#define MULTIPATH_SETTINGS "/etc/multipath.conf"

struct lack {
    const char *package;
    struct atl_list users; /* "storage san" */
};

struct lacks {
    struct atl_oneshot *call;
    struct lack *items;
    size_t count;
    size_t capacity;
};

static void add_lack(struct lacks *lacks, const char *package, const char *noun, const char *name)
{
    struct atl_arena *arena = lacks->call->arena;
    size_t at = 0;
    while (at < lacks->count && strcmp(lacks->items[at].package, package) != 0)
        at++;
    if (at == lacks->count)
        ATL_PUSH(arena, lacks, (struct lack){.package = package});
    atl_list_add(&lacks->items[at].users, atl_arena_format(arena, "%s %s", noun, name), arena);
}

static void need_feature(struct lacks *lacks, enum atl_feature feature, const char *noun, const char *name)
{
    const char *missing[ATL_FEATURE_PACKAGES_MAX];
    const size_t count = atl_feature_find_missing(feature, missing);
    for (size_t i = 0; i < count; i++)
        add_lack(lacks, missing[i], noun, name);
}

/* Without a list, all nodes are meant. */
static bool includes_node(struct atl_oneshot *call, const char *nodes)
{
    const struct atl_list list = atl_list_from_text(nodes, call->arena);
    return list.count == 0 || atl_list_has(&list, call->node);
}

static enum atl_code survey_storages(struct lacks *lacks, struct atl_error *err)
{
    struct node_sections storages = {0};
    ATL_TRY(node_read_sections(lacks->call, "storage.cfg", &storages, err));
    for (size_t i = 0; i < storages.count; i++) {
        const Atoll__Storage__V1__Entry *entry = (const void *)storages.items[i].message;
        if (entry->config != NULL &&
            (entry->config->disable || !includes_node(lacks->call, entry->config->nodes)))
            continue;
        const enum atl_feature feature = atl_feature_of_storage(entry->type, entry->config);
        need_feature(lacks, feature, "storage", entry->storage);
        if ((feature == ATL_FEATURE_ISCSI || feature == ATL_FEATURE_LVM) &&
            access(MULTIPATH_SETTINGS, F_OK) == 0)
            need_feature(lacks, ATL_FEATURE_MULTIPATH, "the file", MULTIPATH_SETTINGS);
    }
    return ATL_OK;
}

static void survey_vms(struct lacks *lacks, const struct node_guests *guests)
{
    for (size_t i = 0; i < guests->count; i++) {
        const struct node_guest_needs *guest = &guests->items[i];
        if (guest->vm == NULL)
            continue;
        if (atl_text_is(guest->vm->arch, "aarch64"))
            need_feature(lacks, ATL_FEATURE_ARM, "VM", guest->id);
        else if (atl_text_is(guest->vm->bios, "ovmf"))
            need_feature(lacks, ATL_FEATURE_UEFI, "VM", guest->id);
        if (guest->vm->tpmstate0 != NULL)
            need_feature(lacks, ATL_FEATURE_TPM, "VM", guest->id);
    }
}

static enum atl_code survey_interfaces(struct lacks *lacks, struct atl_error *err)
{
    auto request = pb_network_list_request();
    const void *output = NULL;
    pb_network_list_request_set_node(&request, lacks->call->node);
    ATL_TRY(atl_oneshot_call(lacks->call, &atl_rpc_network_v1_Network_List, &request.base, &output, err));
    const Atoll__Network__V1__ListReply *interfaces = output;
    for (size_t i = 0; i < interfaces->n_entry; i++)
        if (atl_text_begins(interfaces->entry[i]->type, "OVS"))
            need_feature(lacks, ATL_FEATURE_OPEN_VSWITCH, "interface", interfaces->entry[i]->iface);
    return ATL_OK;
}

static enum atl_code survey_routing(struct lacks *lacks, struct atl_error *err)
{
    struct atl_oneshot *call = lacks->call;
    struct node_sections sections = {0};
    ATL_TRY(node_read_sections(call, ATL_APPLIED_SDN "controllers.cfg", &sections, err));
    for (size_t i = 0; i < sections.count; i++) {
        const Atoll__Sdn__V1__Controller *controller = (const void *)sections.items[i].message;
        const Atoll__Sdn__V1__ControllerSettings *settings = controller->settings;
        if (settings != NULL && includes_node(call, settings->node ?: settings->nodes))
            need_feature(lacks, ATL_FEATURE_FRR, "controller", controller->id);
    }

    ATL_TRY(node_read_sections(call, ATL_APPLIED_SDN "fabrics.cfg", &sections, err));
    for (size_t i = 0; i < sections.count; i++) {
        const Atoll__Sdn__V1__Fabric *member = (const void *)sections.items[i].message;
        const size_t length = strcspn(member->id, "_"); /* the id of a member is FABRIC_NODE */
        if (!atl_text_is(member->type, "wireguard_node") &&
            atl_text_is(atl_text_after(member->id + length, "_"), call->node))
            need_feature(lacks, ATL_FEATURE_FRR, "fabric",
                         atl_arena_strndup(call->arena, member->id, length));
    }
    return ATL_OK;
}

/* Each node can become the manager, which runs the agents. */
static enum atl_code survey_fence_devices(struct lacks *lacks, struct atl_error *err)
{
    struct node_sections devices = {0};
    ATL_TRY(node_read_sections(lacks->call, ATL_HA_FENCE_CFG, &devices, err));
    for (size_t i = 0; i < devices.count; i++) {
        const Atoll__Ha__V1__Fencing *device = (const void *)devices.items[i].message;
        if (!device->disable && device->agent != NULL && !atl_search_path_has(device->agent))
            add_lack(lacks, ATL_FENCE_PACKAGE, "the agent", device->agent);
    }
    return ATL_OK;
}

static enum atl_code survey_features(struct lacks *lacks, struct node_checks *checks, struct atl_error *err)
{
    ATL_TRY(survey_storages(lacks, err));
    ATL_TRY(node_read_guests(lacks->call, checks, err));
    survey_vms(lacks, &checks->guests);
    ATL_TRY(survey_routing(lacks, err));
    ATL_TRY(survey_fence_devices(lacks, err));
    return survey_interfaces(lacks, err);
}

enum atl_code node_check_packages(struct atl_oneshot *call, struct node_checks *checks, struct atl_error *err)
{
    struct lacks lacks = {.call = call};
    const enum atl_code code = survey_features(&lacks, checks, err);
    for (size_t i = 0; i < lacks.count; i++) {
        const struct lack *lack = &lacks.items[i];
        node_add_finding(
            &checks->own,
            &(struct node_finding){.check = &node_package_missing,
                                   .subject = lack->package,
                                   .words = {lack->package, node_name_some(&lack->users, call->arena)}});
    }
    return code;
}
