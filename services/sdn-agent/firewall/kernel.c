/* The node's addresses, and the settings of the kernel that the rules depend on. */
#include <net/if.h>
#include <string.h>
#include <unistd.h>

#include "apply/client.h"
#include "atoll/network/v1/root.msg.h"
#include "bus/directory.h"
#include "core/firewall/facts.h"
#include "core/firewall/options.h"
#include "drivers/port_links.h"
#include "firewall/state.h"
#include "io/fs.h"
#include "pure/base/fnv.h"
#include "pure/base/text.h"
#include "pure/formats/lines.h"

constexpr atl_ns MODULES_PERIOD = 30 * ATL_SECOND;
constexpr int ROUTES_MAX = 1 << 16;

/* Lists the addresses that lead out of the node. */
static struct sdn_state read_addresses(const struct sdn *sdn, struct atl_arena *arena)
{
    struct sdn_state state = {0};
    size_t count = 0;
    if (sdn_linux_read_addresses(sdn->host, arena, &state, NULL) != ATL_OK)
        return (struct sdn_state){0};
    for (size_t i = 0; i < state.address_count; i++) {
        const struct atl_cidr *address = &state.addresses[i];
        if (atl_text_begins(address->text, "fe80:") || atl_text_begins(address->text, "127.") ||
            strcmp(address->text, "::1") == 0)
            continue;
        state.address_links[count] = state.address_links[i];
        state.addresses[count++] = *address;
    }
    state.address_count = count;
    return state;
}

static const char *find_link(const struct sdn_state *state, const char *text, struct atl_arena *arena)
{
    const struct atl_cidr wanted = atl_cidr_of(text);
    char name[IF_NAMESIZE];
    for (size_t i = 0; i < state->address_count && wanted.text[0] != '\0'; i++)
        if (atl_cidr_order(&state->addresses[i], &wanted) == 0 &&
            if_indextoname((unsigned int)state->address_links[i], name) != NULL)
            return atl_arena_strdup(arena, name);
    return NULL;
}

const char *sdn_fw_link_of(const struct sdn *sdn, const char *address, struct atl_arena *arena)
{
    const struct sdn_state state = read_addresses(sdn, arena);
    return find_link(&state, address, arena);
}

/* The columns of the link, the destination and its length or mask. The default routes come first. */
static void add_default_links(const char *path, const size_t columns[3], struct atl_buf *links)
{
    ATL_BUF_AT_EXIT struct atl_buf table = {0};
    if (atl_fs_read(path, ROUTES_MAX, &(const struct atl_fs_read_options){.truncate = true}, &table, NULL) !=
        ATL_OK)
        return;
    char *rest = table.data;
    for (char *line; (line = strsep(&rest, "\n")) != NULL;) {
        const char *words[10] = {0};
        for (size_t i = 0; i < ATL_COUNT(words); i++)
            words[i] = atl_text_item(&line, "");
        if (words[9] != NULL && strcmp(words[columns[0]], "lo") != 0 &&
            words[columns[1]][strspn(words[columns[1]], "0")] == '\0' &&
            words[columns[2]][strspn(words[columns[2]], "0")] == '\0')
            atl_buf_printf(links, "%s ", words[columns[0]]);
    }
}

static void list_default_links(struct atl_buf *links)
{
    add_default_links("/proc/net/route", (const size_t[]){0, 1, 7}, links);
    add_default_links("/proc/net/ipv6_route", (const size_t[]){9, 0, 1}, links);
}

/* A node without such links takes all of them, so that it stays reachable. */
const char *sdn_fw_local_networks(const struct sdn *sdn, struct atl_arena *arena)
{
    const struct atl_directory_node *own = atl_directory_node(sdn->program->directory, sdn->node);
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    const struct sdn_state state = read_addresses(sdn, &scratch);
    const char *cluster_link = own != NULL ? find_link(&state, own->address, &scratch) : NULL;
    ATL_BUF_AT_EXIT struct atl_buf links = {0};
    ATL_BUF_AT_EXIT struct atl_buf networks = {0};
    list_default_links(&links);
    atl_buf_text(&links, cluster_link ?: "");
    if (own != NULL)
        atl_buf_text(&networks, own->address);
    for (size_t i = 0; i < state.address_count; i++) {
        char name[IF_NAMESIZE];
        if (links.length == 0 || (if_indextoname((unsigned int)state.address_links[i], name) != NULL &&
                                  sdn_list_has(links.data, name)))
            atl_buf_printf(&networks, " %s", atl_cidr_to_text(&state.addresses[i], &scratch));
    }
    return atl_arena_strdup(arena, networks.length > 0 ? networks.data : "");
}

const char *sdn_fw_facts(const struct sdn_firewall *firewall, struct atl_arena *arena)
{
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    ATL_BUF_AT_EXIT struct atl_buf links = {0};
    ATL_BUF_AT_EXIT struct atl_buf words = {0};
    struct sdn_file file = {0};
    const struct sdn_bridge_configs *bridges = sdn_read_bridges(firewall->sdn, &file, &scratch);
    const struct sdn_state state = read_addresses(firewall->sdn, &scratch);
    const struct sdn_config *zones = sdn_zones_running(firewall->sdn);
    atl_buf_text(&words, sdn_fw_facts_of_file(&file, bridges, &scratch));
    if (firewall->move[0] != '\0' && !sdn_list_has(words.data, firewall->move))
        atl_buf_printf(&words, " %s", firewall->move);
    for (size_t i = 0; i < state.address_count; i++) {
        char name[IF_NAMESIZE];
        if (if_indextoname((unsigned int)state.address_links[i], name) != NULL &&
            sdn_config_vnet(zones, name) == NULL)
            atl_buf_printf(&words, " address=%s=%s", name, atl_cidr_to_text(&state.addresses[i], &scratch));
    }
    list_default_links(&links);
    for (const char *const *link = sdn_list_split(links.data, &scratch); *link != NULL; link++)
        atl_buf_printf(&words, " default=%s", *link);
    return atl_arena_strdup(arena, words.data);
}

static void write_setting(struct sdn_firewall *firewall, const char *name, const char *value)
{
    ATL_FREE_AT_EXIT char *path = atl_format("/proc/sys/net/%s", name);
    char present[32];
    (void)atl_fs_read_text(path, present, sizeof present, NULL, NULL); /* the write reports a failure */
    if (strcmp(atl_text_trim(strsep(&(char *){present}, "\n")), value) != 0)
        (void)atl_fs_write(path, value, strlen(value), NULL, &firewall->kernel_error);
}

/* A setting that the file lacks is left to the host. One that the file has lost returns to its default. */
static void write_tracking(struct sdn_firewall *firewall, const struct sdn_fw_kernel *wanted)
{
    for (size_t i = 0; i < SDN_FW_SYSCTLS; i++) {
        const struct sdn_fw_sysctl sysctl = wanted->sysctls[i];
        ATL_FREE_AT_EXIT char *name = atl_format("netfilter/%s", sysctl.name);
        if (sysctl.is_given || firewall->has_set_sysctl[i])
            write_setting(firewall, name, sysctl.value);
        firewall->has_set_sysctl[i] = sysctl.is_given;
    }
}

static void on_modules(const struct atl_error *error, const ProtobufCMessage *, void *user)
{
    struct sdn_firewall *firewall = user;
    (void)error; /* the settings then fail, and name the module's file */
    firewall->modules = NULL;
    if (firewall->input != NULL)
        sdn_fw_kernel_prepare(firewall);
}

static void load_module(struct sdn_firewall *firewall)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct sdn *sdn = firewall->sdn;
    auto request = pb_network_root_request();
    if (firewall->modules != NULL || atl_loop_now(sdn->loop) < firewall->modules_due)
        return;
    firewall->modules_due = atl_loop_now(sdn->loop) + MODULES_PERIOD;
    request.load_modules = pb_network_load_modules_new(&arena);
    pb_network_load_modules_add_name(request.load_modules, &arena, NULL, "br_netfilter");
    const struct sdn_apply_options options = {
        .run_dir = sdn->program->run_dir, .request = &request, .timeout = MODULES_PERIOD, .user = firewall};
    firewall->modules = sdn_apply_start(sdn->loop, &options, on_modules);
}

/* A helper that the kernel lacks must not keep the rules out, so the helpers have their own transaction. */
static void load_helpers(struct sdn_firewall *firewall, const char *names)
{
    ATL_BUF_AT_EXIT struct atl_buf commands = {0};
    const uint64_t hash = atl_fnv64_text(ATL_FNV64_INIT, names);
    if (hash == firewall->helpers_hash)
        return;
    sdn_fw_helpers_write(names, &commands);
    if (sdn_nft_run(firewall->sdn->host, commands.data, NULL, &firewall->kernel_error) == ATL_OK)
        firewall->helpers_hash = hash;
}

void sdn_fw_kernel_prepare(struct sdn_firewall *firewall)
{
    static const char *const bridge[] = {"bridge/bridge-nf-call-iptables", "bridge/bridge-nf-call-ip6tables",
                                         "bridge/bridge-nf-filter-vlan-tagged"};
    firewall->kernel_error = (struct atl_error){0};
    if (access("/proc/sys/net/bridge", F_OK) < 0)
        load_module(firewall);
    for (size_t i = 0; i < ATL_COUNT(bridge) && firewall->modules == NULL; i++)
        write_setting(firewall, bridge[i], "1");
    const struct sdn_fw_kernel wanted = sdn_fw_kernel_of(firewall->node);
    write_tracking(firewall, &wanted);
    load_helpers(firewall, wanted.helpers);
    if (firewall->log == NULL)
        (void)sdn_fw_log_open(firewall->sdn, &firewall->log, &firewall->kernel_error);
    if (firewall->log != NULL)
        (void)sdn_fw_log_connections(firewall->log, wanted.logs_connections, &firewall->kernel_error);
}
