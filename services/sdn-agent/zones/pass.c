/* One pass in the worker thread: reads the kernel, compiles, plans and changes. */
#include <stdlib.h>
#include <string.h>

#include "bus/directory.h"
#include "drivers/devices.h"
#include "drivers/port_links.h"
#include "io/fs.h"
#include "pure/base/text.h"
#include "pure/config/exemptions.h"
#include "zones/state.h"

constexpr int ROUNDS_MAX = 5;
constexpr int STEPS_NAMED = 20;
constexpr int RESOLVER_BYTES_MAX = 1 << 16;

struct sdn_node_facts sdn_read_facts(const struct sdn *sdn, bool needs_guests, struct atl_arena *arena)
{
    const struct atl_directory *directory = sdn->program->directory;
    struct sdn_cluster_node *nodes =
        atl_arena_array(arena, struct sdn_cluster_node, atl_directory_count(directory) + 1);
    struct sdn_node_facts facts = {.node = sdn->node, .nodes = nodes};
    for (size_t i = 0; i < atl_directory_count(directory); i++) {
        const struct atl_directory_node *node = atl_directory_at(directory, i);
        const struct atl_file *ends =
            atl_tree_cache_get(sdn->tree_cache, atl_arena_format(arena, SDN_ENDS_FOLDER "%s", node->node));
        if (!node->associate)
            nodes[facts.node_count++] =
                (struct sdn_cluster_node){.name = atl_arena_strdup(arena, node->node),
                                          .address = atl_arena_strdup(arena, node->address),
                                          .ends = ends != NULL ? atl_arena_strdup(arena, ends->bytes) : ""};
    }
    ATL_BUF_AT_EXIT struct atl_buf resolver = {0};
    if (atl_fs_read("/etc/resolv.conf", RESOLVER_BYTES_MAX, NULL, &resolver, NULL) == ATL_OK &&
        resolver.length > 0)
        facts.resolver = atl_arena_strdup(arena, resolver.data);
    sdn_keys_read(sdn, &facts, arena);
    const struct atl_file *exemptions = atl_tree_cache_get(sdn->tree_cache, ATL_EXEMPTIONS_FILE);
    facts.exemptions = atl_exemptions_read(exemptions != NULL ? exemptions->bytes : "", arena);
    facts.format = sdn_stored_format(sdn);
    facts.qemu_uid = sdn->qemu_uid;
    if (needs_guests)
        facts.nics = sdn_zones_nics(sdn, arena);
    return facts;
}

enum atl_code sdn_read_kernel(struct atl_arena *arena, struct sdn_network *ret_kernel, struct atl_error *err)
{
    SDN_DEVICES_AT_EXIT struct sdn_devices *devices = NULL;
    ATL_TRY(sdn_devices_open(&devices, err));
    return sdn_devices_read(devices, arena, ret_kernel, err);
}

static struct sdn_purpose purpose_of(const struct sdn_pass *pass, const struct sdn_change *change)
{
    if (change->address != NULL)
        return change->address->purpose;
    const struct sdn_device *device = change->entry != NULL
                                          ? sdn_network_device(&pass->wanted.network, change->entry->link)
                                          : change->device;
    return device != NULL ? device->purpose : (struct sdn_purpose){0};
}

/* Later failures of a vnet or zone follow from its first one. */
static void note_failure(struct sdn_pass *pass, const struct sdn_change *change, const struct atl_error *err)
{
    struct sdn_problems *problems = &pass->wanted.problems;
    struct sdn_problem problem = {.purpose = purpose_of(pass, change), .is_error = true};
    for (size_t i = problems->count; i > 0; i--) {
        const struct sdn_problem *other = &problems->items[i - 1];
        if (other->is_error && atl_text_is(other->purpose.zone, problem.purpose.zone) &&
            atl_text_is(other->purpose.fabric, problem.purpose.fabric) &&
            (other->purpose.vnet == NULL || atl_text_is(other->purpose.vnet, problem.purpose.vnet)))
            return;
    }
    problem.text =
        atl_arena_format(&pass->arena, "%s failed: %s", sdn_change_to_text(change, &pass->arena), err->text);
    sdn_problems_add(problems, &problem, &pass->arena);
}

static void run_changes(struct sdn_pass *pass, struct sdn_devices *devices, const struct sdn_changes *changes)
{
    for (size_t i = 0; i < changes->count; i++) {
        const struct sdn_change *change = &changes->items[i];
        struct atl_error err = {0};
        if (sdn_devices_change(devices, change, &err) != ATL_OK)
            note_failure(pass, change, &err);
        else if (change->entry == NULL && pass->step_count++ < STEPS_NAMED)
            atl_buf_printf(&pass->steps, "%s%s", pass->step_count > 1 ? ", " : "",
                           sdn_change_to_text(change, &pass->arena));
    }
}

static enum atl_code run_rounds(struct sdn_pass *pass, struct atl_error *err)
{
    SDN_DEVICES_AT_EXIT struct sdn_devices *devices = NULL;
    ATL_TRY(sdn_devices_open(&devices, err));
    for (int round = 0; round < ROUNDS_MAX; round++) {
        const bool borrows = round == 0 && pass->base != NULL;
        if (borrows)
            pass->kernel = pass->base->kernel;
        else
            ATL_TRY(sdn_devices_read(devices, &pass->arena, &pass->kernel, err));
        pass->facts.kernel = &pass->kernel;
        pass->wanted = sdn_compile(&pass->snapshot->config, &pass->facts, &pass->arena);
        const struct sdn_changes changes =
            sdn_plan_changes(&pass->wanted.network, &pass->kernel, &pass->arena);
        const size_t problem_count = pass->wanted.problems.count;
        pass->is_settled = pass->base == NULL && changes.count == 0;
        if (borrows && changes.only_removes) /* a guest may just have joined the bridge */
            continue;
        run_changes(pass, devices, &changes);
        if (borrows && pass->wanted.problems.count > problem_count)
            continue;
        if (!changes.only_removes)
            return ATL_OK;
        ATL_TRY(sdn_devices_sweep(devices, err));
    }
    return atl_fail(err, ATL_E_STATE, NULL, "another program keeps changing the links of the zones");
}

void sdn_pass_run(struct sdn_pass *pass)
{
    struct atl_error err = {0};
    if (run_rounds(pass, &err) != ATL_OK)
        sdn_pass_report(pass, true, err.text);
}

void sdn_pass_report(struct sdn_pass *pass, bool is_error, const char *text)
{
    const struct sdn_problem problem = {.text = atl_arena_strdup(&pass->arena, text), .is_error = is_error};
    sdn_problems_add(&pass->wanted.problems, &problem, &pass->arena);
}

void sdn_pass_free(struct sdn_pass **pass)
{
    if (*pass == NULL)
        return;
    sdn_snapshot_release(&(*pass)->snapshot);
    atl_buf_done(&(*pass)->steps);
    atl_arena_done(&(*pass)->arena);
    free(ATL_STEAL(*pass));
}

enum atl_code sdn_zones_teardown(const struct sdn *sdn, struct atl_error *err)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    SDN_DEVICES_AT_EXIT struct sdn_devices *devices = NULL;
    struct sdn_network kernel = {0};
    ATL_TRY(sdn_devices_open(&devices, err));
    ATL_TRY(sdn_devices_read(devices, &arena, &kernel, err));
    for (size_t i = 0; i < kernel.address_count; i++)
        if (kernel.addresses[i].is_own)
            ATL_TRY(sdn_devices_change(
                devices,
                &(const struct sdn_change){.kind = SDN_REMOVE_ADDRESS, .address = &kernel.addresses[i]},
                err));
    bool has_links = false;
    for (size_t i = 0; i < kernel.device_count; i++) {
        if (kernel.devices[i].owner == SDN_FOREIGN)
            continue;
        has_links = true;
        ATL_TRY(sdn_devices_change(
            devices, &(const struct sdn_change){.kind = SDN_REMOVE_DEVICE, .device = &kernel.devices[i]},
            err));
    }
    if (has_links)
        ATL_TRY(sdn_devices_sweep(devices, err));
    ATL_TRY(sdn_nft_run(sdn->host, sdn_tunnel_rules_removal, NULL, err));
    return sdn_nft_run(sdn->host, sdn_zone_rules_removal, NULL, err);
}
