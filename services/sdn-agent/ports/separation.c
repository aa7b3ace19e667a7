/* Keeps the rules that separate guests in the kernel. They stay as they are while the tree is not known. */
#include <string.h>

#include "drivers/port_links.h"
#include "firewall/state.h"
#include "ports/keeper.h"
#include "pure/base/array.h"
#include "pure/codec/guest_identity.h"
#include "pure/config/exemptions.h"
#include "pure/formats/stored_format.h"
#include "zones/zones.h"

static void on_separation_input(const char *path, const struct atl_file *, void *user)
{
    static const char *const inputs[] = {"user.cfg", ATL_EXEMPTIONS_FILE, ATL_STORED_FORMAT_FILE,
                                         "sdn/running/vnets.cfg"};
    struct sdn_separation_state *state = user;
    bool has_changed = sdn_guest_path_vmid(path) != 0;
    for (size_t i = 0; i < ATL_COUNT(inputs); i++)
        has_changed |= strcmp(path, inputs[i]) == 0;
    state->has_inputs &= !has_changed;
    state->is_current &= !has_changed;
}

void sdn_separation_open(struct sdn_port_keeper *keeper)
{
    atl_tree_cache_on_change(keeper->sdn->tree_cache, "", on_separation_input, &keeper->separation);
}

void sdn_separation_close(struct sdn_port_keeper *keeper)
{
    atl_arena_done(&keeper->separation.input_arena);
    atl_arena_done(&keeper->separation.loaded_arena);
}

static void read_separation_inputs(struct sdn_port_keeper *keeper)
{
    struct sdn_separation_state *state = &keeper->separation;
    if (state->has_inputs)
        return;
    const struct atl_file *file = atl_tree_cache_get(keeper->sdn->tree_cache, ATL_EXEMPTIONS_FILE);
    atl_arena_done(&state->input_arena);
    state->exemptions = atl_exemptions_read(file != NULL ? file->bytes : "", &state->input_arena);
    state->nics = sdn_zones_nics(keeper->sdn, &state->input_arena);
    state->has_inputs = true;
}

static bool is_exempt(struct sdn_port_keeper *keeper, uint32_t vmid, const char *kind)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    read_separation_inputs(keeper);
    if (keeper->separation.exemptions.count == 0)
        return false;
    const struct atl_file *file =
        sdn_fw_guest_find(keeper->sdn, atl_arena_format(&arena, "%" PRIu32, vmid), &arena).file;
    return file != NULL &&
           atl_exemptions_have(&keeper->separation.exemptions, kind,
                               atl_guest_identity_read(file->bytes, file->size, vmid, &arena));
}

/* In a vnet that is not VLAN-aware, a tag of a guest leads to no other network. */
void sdn_separation_resolve(struct sdn_port_keeper *keeper, struct sdn_port *port)
{
    struct sdn *sdn = keeper->sdn;
    if (!atl_tree_cache_ready(sdn->tree_cache))
        return;
    const Atoll__Sdn__V1__Vnet *vnet = sdn_config_vnet(sdn_zones_running(sdn), port->bridge);
    port->is_untagged = sdn_stored_format(sdn) >= ATL_STORED_FORMAT_SEPARATION && port->tag == 0 &&
                        port->trunks == NULL && (vnet == NULL || vnet->settings->vlanaware) &&
                        atl_is_in_pool(atl_authorizer_acl(sdn->authorizer), port->vmid) &&
                        !is_exempt(keeper, port->vmid, ATL_EXEMPT_VLANS);
}

static struct sdn_separation compile_separation(struct sdn_port_keeper *keeper,
                                                const struct sdn_port *changed, struct atl_arena *arena)
{
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    struct {
        struct sdn_separated_port *items;
        size_t count;
        size_t capacity;
    } ports = {0};
    if (changed != NULL)
        ATL_PUSH(&scratch, &ports, ((struct sdn_separated_port){.port = changed}));
    for (const struct sdn_plugged *plugged = keeper->plugged; plugged != NULL; plugged = plugged->next)
        if (changed == NULL || strcmp(plugged->record.port.name, changed->name) != 0)
            ATL_PUSH(&scratch, &ports, ((struct sdn_separated_port){.port = &plugged->record.port}));
    if (ports.count == 0 || sdn_stored_format(keeper->sdn) < ATL_STORED_FORMAT_SEPARATION)
        return (struct sdn_separation){0};
    for (size_t i = 0; i < ports.count; i++)
        ports.items[i].is_exempt = is_exempt(keeper, ports.items[i].port->vmid, ATL_EXEMPT_MACS);
    return sdn_separation_compile(ports.items, ports.count, &keeper->separation.nics, arena);
}

enum atl_code sdn_separation_update(struct sdn_port_keeper *keeper, const struct sdn_port *changed,
                                    struct atl_error *err)
{
    ATL_BUF_AT_EXIT struct atl_buf commands = {0};
    struct sdn_separation_state *state = &keeper->separation;
    const uint32_t generation = sdn_nft_generation(keeper->sdn->host);
    const bool is_known = state->is_loaded && generation == state->generation;
    if (!atl_tree_cache_ready(keeper->sdn->tree_cache) || (is_known && state->is_current && changed == NULL))
        return ATL_OK;

    struct atl_arena arena = {0};
    const struct sdn_separation wanted = compile_separation(keeper, changed, &arena);
    sdn_separation_write(&wanted, is_known ? &state->loaded : NULL, &commands);
    atl_arena_done(&state->loaded_arena);
    state->loaded_arena = arena;
    state->loaded = wanted;
    state->generation = generation;
    state->is_current = changed == NULL; /* the change of that port may still fail */
    state->is_loaded = false;
    if (commands.length > 0)
        ATL_TRY(sdn_nft_run(keeper->sdn->host, commands.data, NULL, err));
    state->is_loaded = true;
    return ATL_OK;
}
