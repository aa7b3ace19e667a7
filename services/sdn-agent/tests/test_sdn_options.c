/*
 * Each option of the zones and of the firewall acts, is refused, or warns. The options and the types come
 * from the protos, so a new one fails here until it has a value below. Each is written into a file, which is
 * the way with the fewest checks.
 */
#include "atl_test.h"

#include "core/addresses/dnsmasq.h"
#include "core/addresses/subnet.h"
#include "core/firewall/explain.h"
#include "core/firewall/options.h"
#include "core/firewall/paths.h"
#include "core/zones/check.h"
#include "firewall_case.h"
#include "pure/base/text.h"
#include "zones_case.h"

enum outcome { IS_SET_ALREADY, ACTS, IS_REFUSED, WARNS, IS_SILENT, WARNS_BUT_ACTS };

struct sample {
    const char *name; /* NULL ends a list; a part of a property string is OPTION.PART */
    const char *value;
    const char *base; /* for a part: the option's value without it */
};

static const struct sample *find_sample(const struct sample *samples, const char *name)
{
    while (samples->name != NULL && strcmp(samples->name, name) != 0)
        samples++;
    if (samples->name == NULL)
        fail_msg("the option %s has no value in this test", name);
    return samples;
}

static enum outcome judge(const char *before, const char *after, bool warns)
{
    if (strcmp(before, after) != 0)
        return warns ? WARNS_BUT_ACTS : ACTS;
    return warns ? WARNS : IS_SILENT;
}

/* --- zones, vnets, subnets, controllers and fabrics --- */

static const struct sample zone_samples[] = {{"nodes", "n2", NULL},
                                             {"mtu", "1400", NULL},
                                             {"ipam", "box", NULL},
                                             {"dhcp", "dnsmasq", NULL},
                                             {"dns", "names", NULL},
                                             {"reversedns", "names", NULL},
                                             {"dnszone", "other.test", NULL},
                                             {"bridge", "ovs0", NULL},
                                             {"bridge-disable-mac-learning", "1", NULL},
                                             {"tag", "77", NULL},
                                             {"vlan-protocol", "802.1ad", NULL},
                                             {"peers", "10.0.0.1,10.0.0.7", NULL},
                                             {"fabric", "mesh", NULL},
                                             {"vxlan-port", "4790", NULL},
                                             {"local-gateway", "1", NULL},
                                             {"mac", "02:00:00:00:00:77", NULL},
                                             {"controller", "far", NULL},
                                             {"secondary-controllers", "far", NULL},
                                             {"vrf-vxlan", "7777", NULL},
                                             {"exitnodes", "n1,n2", NULL},
                                             {"exitnodes-primary", "n2", NULL},
                                             {"exitnodes-local-routing", "1", NULL},
                                             {"advertise-subnets", "1", NULL},
                                             {"disable-arp-nd-suppression", "1", NULL},
                                             {"rt-import", "65077:77", NULL},
                                             {"dp-id", "7", NULL},
                                             {NULL, NULL, NULL}};

static const struct sample vnet_samples[] = {{"tag", "78", NULL},      {"alias", "Web", NULL},
                                             {"vlanaware", "1", NULL}, {"isolate-ports", "1", NULL},
                                             {"zone", "other", NULL},  {NULL, NULL, NULL}};

#define RANGE "start-address=10.40.0.10,end-address=10.40.0.19"
static const struct sample subnet_samples[] = {
    {"gateway", "10.40.0.254", NULL},
    {"snat", "1", NULL},
    {"dhcp-range", RANGE, NULL},
    {"dhcp-range.start-address", "start-address=10.40.0.11,end-address=10.40.0.19", RANGE},
    {"dhcp-range.end-address", "start-address=10.40.0.10,end-address=10.40.0.18", RANGE},
    {"dhcp-dns-server", "10.40.0.53", NULL},
    {"dnszoneprefix", "web", NULL},
    {"vnet", "v2", NULL},
    {NULL, NULL, NULL}};

static const struct sample controller_samples[] = {{"asn", "65077", NULL},
                                                   {"peers", "10.0.0.1,10.0.0.7", NULL},
                                                   {"fabric", "mesh", NULL},
                                                   {"nodes", "n2", NULL},
                                                   {"bgp-mode", "external", NULL},
                                                   {"peer-group-name", "EDGE", NULL},
                                                   {"route-map-in", "mm", NULL},
                                                   {"route-map-out", "mm", NULL},
                                                   {"node", "n2", NULL},
                                                   {"ebgp", "1", NULL},
                                                   {"ebgp-multihop", "7", NULL},
                                                   {"bgp-multipath-as-path-relax", "1", NULL},
                                                   {"loopback", "vmbr1.9", NULL},
                                                   {"isis-domain", "edge", NULL},
                                                   {"isis-net", "49.0002.0000.0000.0077.00", NULL},
                                                   {"isis-ifaces", "eth3", NULL},
                                                   {NULL, NULL, NULL}};

static const struct sample fabric_samples[] = {
    {"ip_prefix", "10.96.0.0/23", NULL},
    {"ip6_prefix", "fd00:96::/56", NULL},
    {"area", "7", NULL},
    {"hello_interval", "7", NULL},
    {"csnp_interval", "7", NULL},
    {"route_filter", "ten", NULL},
    {"redistribute", "source=static", NULL},
    {"redistribute.source", "source=kernel", "source=static"},
    {"redistribute.route-map", "source=static,route-map=mm", "source=static"},
    {"persistent_keepalive", "7", NULL},
    {"ip", "10.96.0.7", NULL},
    {"ip6", "fd00:96::7", NULL},
    {"interfaces", "name=eth1", NULL},
    {"interfaces.name", "name=eth1", "name=eth2"},
    {"interfaces.ip", "name=eth2,ip=10.97.0.0/31", "name=eth2"},
    {"interfaces.ip6", "name=eth2,ip6=fd00:97::1/64", "name=eth2"},
    {"interfaces.hello_multiplier", "name=eth2,hello_multiplier=7", "name=eth2"},
    {"allowed_ips", "10.95.0.0/24", NULL},
    {"endpoint", "10.0.0.7:51820", NULL},
    {"interfaces.listen_port", "name=eth2,listen_port=7", "name=eth2"},
    {"listen_port", "7", NULL},
    {"all_nodes", "1", NULL},
    {"peers", "node=n2,endpoint=10.9.0.2", NULL},
    {"public_key", "BBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBBA=", NULL},
    {"role", "internal", "external"},
    {NULL, NULL, NULL}};

static const struct sample *const samples_by_file[] = {zone_samples, vnet_samples, subnet_samples,
                                                       controller_samples, fabric_samples};

/* The first section of each file is the subject. The others are there to be named. */
static const char *const other_sections[SDN_CONFIG_FILES] = {
    [SDN_ZONES] = "simple: other\n\tmtu 1300\n",
    [SDN_VNETS] = "",
    [SDN_SUBNETS] = "",
    [SDN_CONTROLLERS] = "evpn: far\n\tasn 65009\n\tpeer-group-name FAR\n\tnodes n3\n\tfabric mesh\n",
    [SDN_FABRICS] = ("ospf_fabric: mesh\n\tip_prefix 10.98.0.0/24\n\tarea 0\n\n"
                     "ospf_node: mesh_n1\n\tip 10.98.0.1\n\tinterfaces name=eth3\n\n"
                     "ospf_node: mesh_n2\n\tip 10.98.0.2\n"),
    [SDN_PREFIX_LISTS] = "prefix-list: ten\n\tentries action=permit,prefix=10.0.0.0/8,seq=5\n",
    [SDN_ROUTE_RULES] = "route-map-entry: mm_1\n\taction permit\n"};

struct scene {
    const char *files[SDN_CONFIG_FILES];
    const char *dormant; /* options that wait for a subnet or its gateway, or NULL */
};

#define VNET     "vnet: v1\n\tzone aa\n"
#define TAGGED   VNET "\ttag 7\n"
#define SUBNET   "subnet: aa-10.40.0.0-24\n\tvnet v1\n"
#define ROUTED   SUBNET "\tgateway 10.40.0.1\n"
#define NAMES    "\tdhcp dnsmasq\n\tdnszone lab.test\n"
#define EVPN     "evpn: aa\n\tcontroller ev\n\tvrf-vxlan 100\n\tipam pve\n"
#define SESSIONS "evpn: ev\n\tasn 65000\n"
#define ISIS                                                                                                 \
    "isis: is\n\tnode n1\n\tisis-domain core\n\tisis-ifaces eth0\n\tisis-net 49.0002.0000.0000.0001.00\n"
#define OPEN     "openfabric_fabric: ff\n\tip_prefix 10.96.0.0/24\n"
#define OPEN_N1  "openfabric_node: ff_n1\n\tip 10.96.0.1\n\tinterfaces name=eth2\n"
#define OPEN6    "\tip6_prefix fd00:96::/64\n"
#define OPEN6_N1 "\tip6 fd00:96::1\n"
#define OSPF     "ospf_fabric: ff\n\tip_prefix 10.96.0.0/24\n\tarea 0\n"
#define OSPF_N1  "ospf_node: ff_n1\n\tip 10.96.0.1\n\tinterfaces name=eth2\n"
#define WIRE     "wireguard_fabric: ff\n\tip_prefix 10.96.0.0/24\n"
#define WIRE_N1  "wireguard_node: ff_n1\n\tip 10.96.0.1\n"
#define WIRE_N2  "wireguard_node: ff_n2\n\tip 10.96.0.2\n"
#define WIRE_FAR                                                                                             \
    "wireguard_node: ff_far\n\tip 10.96.0.9\n\trole external\n\tpublic_key "                                 \
    "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=\n"

/* Each type comes bare, and with the settings that others build on. */
static const struct scene scenes[] = {
    {.files = {"simple: aa\n", VNET, SUBNET}},
    {.files = {"simple: aa\n", VNET "\nvnet: v2\n\tzone aa\n", ROUTED}},
    {.files = {"simple: aa\n" NAMES, VNET, ROUTED}},
    {.files = {"simple: aa\n", VNET}, .dormant = "ipam dhcp"},
    {.files = {"vlan: aa\n\tbridge vmbr0\n", TAGGED, ROUTED}},
    {.files = {"vlan: aa\n\tbridge vmbr1\n", TAGGED, ROUTED}},
    {.files = {"qinq: aa\n\tbridge vmbr0\n\ttag 20\n", TAGGED, ROUTED}},
    {.files = {"qinq: aa\n\tbridge vmbr1\n\ttag 20\n", VNET, ROUTED}},
    {.files = {"vxlan: aa\n", TAGGED, ROUTED}},
    {.files = {"vxlan: aa\n\tlocal-gateway 1\n" NAMES, TAGGED, ROUTED}},
    {.files = {EVPN, TAGGED, SUBNET, SESSIONS}, .dormant = "vrf-vxlan"},
    {.files = {EVPN, TAGGED, ROUTED, SESSIONS}},
    {.files = {EVPN "\texitnodes n1,n2\n", TAGGED, ROUTED, SESSIONS}},
    {.files = {[SDN_CONTROLLERS] = "bgp: up\n\tnode n1\n\tasn 65101\n\tpeers 10.0.0.254\n"}},
    {.files = {[SDN_CONTROLLERS] = ISIS}},
    {.files = {[SDN_CONTROLLERS] = ISIS "\n" SESSIONS}},
    {.files = {[SDN_FABRICS] = OPEN OPEN6 "\n" OPEN_N1 OPEN6_N1}},
    {.files = {[SDN_FABRICS] = OPEN_N1 OPEN6_N1 "\n" OPEN OPEN6}},
    {.files = {[SDN_FABRICS] = (OSPF "\n" OSPF_N1)}},
    {.files = {[SDN_FABRICS] = (OSPF_N1 "\n" OSPF)}},
    {.files = {[SDN_FABRICS] = (WIRE "\n" WIRE_N1 "\n" WIRE_N2)}},
    {.files = {[SDN_FABRICS] = (WIRE)}, .dormant = "ip_prefix ip6_prefix persistent_keepalive listen_port"},
    {.files = {[SDN_FABRICS] = (WIRE_N1 "\n" WIRE "\n" WIRE_N2)}, .dormant = "allowed_ips endpoint"},
    {.files = {[SDN_FABRICS] = (WIRE_FAR "\n" WIRE "\n" WIRE_N1)}}};

/* Returns the first section with this line in place of the option's present one, and the other sections. */
static const char *with_option(const char *text, const char *name, const char *value, struct atl_arena *arena)
{
    const char *end = strstr(text, "\n\n") != NULL ? strstr(text, "\n\n") + 1 : text + strlen(text);
    const char *old = strstr(text, atl_arena_format(arena, "\t%s ", name));
    const bool replaces = old != NULL && old < end;
    return atl_arena_format(arena, "%.*s\t%s %s\n%s", (int)((replaces ? old : end) - text), text, name, value,
                            replaces ? strchr(old, '\n') + 1 : end);
}

static const char *write_case(const struct scene *scene, enum sdn_config_file subject, const char *name,
                              const char *value, struct atl_arena *arena)
{
    const char *text = "";
    for (enum sdn_config_file file = 0; file < SDN_CONFIG_FILES; file++) {
        const char *own = scene->files[file] != NULL ? scene->files[file] : "";
        text = atl_arena_format(arena, "%s== %s\n%s\n%s", text, atl_path_name(sdn_file_kinds[file].path),
                                file == subject && value != NULL ? with_option(own, name, value, arena) : own,
                                other_sections[file]);
    }
    return text;
}

/* What a guest on the vnet v1 gets from the IPAM, DNS and DHCP. */
static void describe_addresses(const struct sdn_config *config, struct atl_buf *out, struct atl_arena *arena)
{
    const struct atl_cidr address = atl_cidr_of("10.40.0.5");
    struct sdn_reservation own = sdn_reservation_of("aa", &address);
    struct sdn_reservations all = {0};
    struct sdn_subnet subnet;
    if (!sdn_subnet_find(config, "v1", &address, &subnet))
        return;
    sdn_subnet_describe(&subnet, "guest", arena, &own);
    const bool has_readers = strcmp(own.ipam, SDN_BUILT_IN_IPAM) != 0 || sdn_reservation_is_in_dns(&own);
    atl_buf_printf(out, "%s %s %s %s\n", own.ipam, own.dns, own.reversedns, has_readers ? own.name : "");

    sdn_reservations_add(&all, &own, arena);
    sdn_reservations_index(&all, arena);
    const char *conf = sdn_dnsmasq_conf(
        &(const struct sdn_dnsmasq){.config = config,
                                    .reservations = &all,
                                    .link = &(const struct sdn_link){.name = "v1"},
                                    .paths = &(const struct sdn_dhcp_paths){.run = "run", .state = "state"}},
        arena);
    atl_buf_text(out, conf != NULL ? conf : "");
    for (size_t i = 0; i < subnet.settings->n_dhcp_range && sdn_subnet_has_dhcp(&subnet); i++)
        atl_buf_printf(out, "%s-%s\n", subnet.settings->dhcp_range[i]->start_address,
                       subnet.settings->dhcp_range[i]->end_address);
}

/* The set of the gateways, and the way between two guests of one node. gate.reach sends packets on that way.
 */
static void describe_firewall(const struct sdn_config *config, struct atl_buf *out, struct atl_arena *arena)
{
    struct sdn_fw_input *input = firewall_case_input("", arena);
    struct sdn_fw_set *set = sdn_fw_set_new(NULL, arena);
    input->zones = config;
    if (sdn_fw_set_fill_automatic(input, "sdn/v1-gateway", set) && set->of[ATL_IPV4].count > 0)
        atl_buf_printf(out, "gateway %" PRIu32 "\n", (uint32_t)set->of[ATL_IPV4].items[0].first);
    const struct sdn_fw_end guest = {
        .node_name = "n1", .input = input, .port = &(const struct sdn_port){.bridge = "v1"}};
    const struct sdn_fw_gap gap =
        sdn_fw_path_find_gap((const struct sdn_fw_end[]){guest, guest}, "10.40.0.5", arena);
    atl_buf_text(out, gap.reason != NULL ? gap.reason : "");
}

static const char *describe_effects(const char *text, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    const struct sdn_config config = zones_case_read(text, arena);
    atl_buf_text(&out, zones_case_compile(text, arena));
    describe_addresses(&config, &out, arena);
    describe_firewall(&config, &out, arena);
    return atl_arena_strdup(arena, out.data);
}

static enum outcome try_setting(const struct scene *scene, enum sdn_config_file file, const char *name,
                                const struct sample *sample)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *text = write_case(scene, file, name, sample->value, &arena);
    const struct sdn_config config = zones_case_read(text, &arena);
    const struct atl_section *section = &config.files[file].items[0];
    if (!atl_message_given(sdn_file_kinds[file].table, section->message, name))
        fail_msg("the reader has left out %s %s", name, sample->value);
    const char *before = write_case(scene, file, name, sample->base, &arena);
    if (strcmp(before, text) == 0)
        return IS_SET_ALREADY;
    if (sdn_config_check(&config, true, NULL) != ATL_OK)
        return IS_REFUSED;

    bool warns = false;
    const char *part = strchr(sample->name, '.');
    for (const char *const *line = sdn_section_idle_settings(&config, file, section, &arena); *line != NULL;
         line++)
        warns |= strstr(*line, atl_arena_format(&arena, ": %s has no effect", name)) != NULL ||
                 (part != NULL && strstr(*line, part + 1) != NULL);
    return judge(describe_effects(before, &arena), describe_effects(text, &arena), warns);
}

/* Returns the number of failures. Only an option that is not implemented may act nowhere. */
static size_t check_setting(enum sdn_config_file file, const struct atl_field *field, const char *name)
{
    const struct sample *sample = find_sample(samples_by_file[file], name);
    size_t failures = 0;
    bool acts = (field->flags & ATL_F_NOT_IMPLEMENTED) != 0;
    for (size_t i = 0; i < ATL_COUNT(scenes); i++) {
        if (scenes[i].files[file] == NULL || sdn_list_has(scenes[i].dormant, name))
            continue;
        const enum outcome outcome = try_setting(&scenes[i], file, field->name, sample);
        acts |= outcome == ACTS;
        if (outcome == IS_SILENT || outcome == WARNS_BUT_ACTS) {
            print_error("%s of a %s in scene %zu: %s\n", name, sdn_file_kinds[file].noun, i,
                        outcome == IS_SILENT ? "no effect and no warning" : "a wrong warning");
            failures++;
        }
    }
    if (!acts)
        print_error("%s of a %s acts in no scene\n", name, sdn_file_kinds[file].noun);
    return failures + !acts;
}

static size_t check_field(enum sdn_config_file file, const struct atl_field *field)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    size_t failures = check_setting(file, field, field->name);
    for (size_t i = 0; field->sub != NULL && i < field->sub->count; i++)
        failures += check_setting(file, field,
                                  atl_arena_format(&arena, "%s.%s", field->name, field->sub->fields[i].name));
    return failures;
}

static void each_setting_of_the_zones_acts_is_refused_or_warns(void **)
{
    size_t failures = 0;
    for (enum sdn_config_file file = 0; file < ATL_COUNT(samples_by_file); file++) {
        const struct atl_message *table = sdn_file_kinds[file].table;
        for (const struct atl_field *field = table->fields; field < table->fields + table->count; field++) {
            if ((field->flags & ATL_F_INLINE) == 0 && !sdn_list_has("id type", field->name))
                failures += check_field(file, field);
            for (size_t i = 0; (field->flags & ATL_F_INLINE) != 0 && i < field->sub->count; i++)
                failures += check_field(file, &field->sub->fields[i]);
        }
    }
    assert_int_equal(failures, 0);
}

static bool has_scene(enum sdn_config_file file, const char *type, struct atl_arena *arena)
{
    bool is_found = false;
    for (size_t i = 0; i < ATL_COUNT(scenes); i++) {
        const struct sdn_config config =
            zones_case_read(write_case(&scenes[i], file, "", NULL, arena), arena);
        struct atl_error err = {0};
        assert_atl_ok(sdn_config_check(&config, true, &err), &err);
        is_found |= scenes[i].files[file] != NULL &&
                    atl_text_begins(scenes[i].files[file], atl_arena_format(arena, "%s: ", type));
    }
    return is_found;
}

static void each_type_has_a_valid_scene_or_is_not_implemented(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    for (enum sdn_config_file file = 0; file < ATL_COUNT(samples_by_file); file++) {
        for (const char *const *type = atl_message_field(sdn_file_kinds[file].table, "type")->values;
             *type != NULL; type++) {
            const char *text =
                atl_arena_format(&arena, "== %s\n%s: aa\n", atl_path_name(sdn_file_kinds[file].path), *type);
            const struct sdn_config config = zones_case_read(text, &arena);
            if (!has_scene(file, *type, &arena) &&
                sdn_section_check(&config, file, &config.files[file].items[0], NULL) != ATL_E_UNIMPLEMENTED)
                fail_msg("the type %s has no scene", *type);
        }
    }
}

/* --- the firewall --- */

/* A switch gets the opposite of its default. */
static const struct sample firewall_samples[] = {{"policy_in", "REJECT", NULL},
                                                 {"policy_out", "REJECT", NULL},
                                                 {"policy_forward", "DROP", NULL},
                                                 {"log_ratelimit", "0", NULL},
                                                 {"log_ratelimit.enable", "enable=0", NULL},
                                                 {"log_ratelimit.burst", "burst=7", NULL},
                                                 {"log_ratelimit.rate", "rate=7/hour", NULL},
                                                 {"log_level_in", "info", NULL},
                                                 {"log_level_out", "info", NULL},
                                                 {"log_level_forward", "info", NULL},
                                                 {"smurf_log_level", "info", NULL},
                                                 {"tcp_flags_log_level", "info", NULL},
                                                 {"protection_synflood_rate", "7", NULL},
                                                 {"protection_synflood_burst", "7", NULL},
                                                 {"nf_conntrack_max", "77777", NULL},
                                                 {"nf_conntrack_tcp_timeout_established", "77777", NULL},
                                                 {"nf_conntrack_tcp_timeout_syn_recv", "37", NULL},
                                                 {"nf_conntrack_helpers", "ftp", NULL},
                                                 {NULL, NULL, NULL}};

static const char *const firewall_paths[ATL_FW_SCOPES] = {ATL_FW_CLUSTER_PATH, "nodes/n1/host.fw",
                                                          "firewall/100.fw", "sdn/firewall/lab.fw"};
/* The options that others build on are off in the first scene, and on in the second. */
static const char *const firewall_scenes[][ATL_FW_SCOPES] = {
    {"policy_in: ACCEPT\n", "nosmurfs: 0\n", "policy_in: ACCEPT\n", ""},
    {"policy_out: DROP\npolicy_forward: DROP\n", "tcpflags: 1\nprotection_synflood: 1\n",
     "policy_out: DROP\n", "policy_forward: DROP\n"}};

static const char *write_firewall_case(const char *const *scene, enum atl_fw_scope subject, const char *line,
                                       struct atl_arena *arena)
{
    const char *text = "";
    for (enum atl_fw_scope scope = 0; scope < ATL_FW_SCOPES; scope++)
        text =
            atl_arena_format(arena, "%s== %s\n[OPTIONS]\nenable: 1\n%s%s[RULES]\n%s DROP -p 47 -log info\n",
                             text, firewall_paths[scope], scene[scope], scope == subject ? line : "",
                             scope == ATL_FW_VNET ? "FORWARD" : "IN");
    return text;
}

static const char *describe_firewall_effects(const char *text, enum atl_fw_scope scope,
                                             struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    struct sdn_fw_objects objects = firewall_case_compile(text, arena);
    const struct atl_fw_file *node = firewall_case_file(text, firewall_paths[ATL_FW_NODE], arena);
    const struct sdn_fw_input *input = firewall_case_input(text, arena);
    const struct atl_fw_file *own = firewall_case_file(text, firewall_paths[scope], arena);
    const char *open = sdn_fw_why_open(input, own, NULL);
    (void)sdn_fw_objects_plan(&objects, NULL, &out, arena);
    const struct sdn_fw_kernel kernel = sdn_fw_kernel_of(node);
    for (size_t i = 0; i < SDN_FW_SYSCTLS; i++)
        atl_buf_printf(&out, "%s\n", kernel.sysctls[i].value);
    sdn_fw_helpers_write(kernel.helpers, &out);
    atl_buf_printf(&out, "%d %d %s", kernel.logs_connections, atl_fw_stands_alone(own, input->format),
                   open != NULL ? open : "");
    return atl_arena_strdup(arena, out.data);
}

static enum outcome try_option(const char *const *scene, enum atl_fw_scope scope,
                               const struct atl_field *field, const char *sample)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *before = write_firewall_case(scene, scope, "", &arena);
    const struct atl_fw_file *old = firewall_case_file(before, firewall_paths[scope], &arena);
    const char *value = atl_fw_is_on(old, field->name) ? "0" : "1";
    if (field->kind != ATL_KIND_BOOL && strcmp(field->name, "enable") != 0)
        value = find_sample(firewall_samples, sample)->value;
    if (atl_text_is(atl_fw_option(old, field->name), value))
        return IS_SET_ALREADY;

    const char *text =
        write_firewall_case(scene, scope, atl_arena_format(&arena, "%s: %s\n", field->name, value), &arena);
    const struct atl_fw_file *file = firewall_case_file(text, firewall_paths[scope], &arena);
    const struct atl_fw_entry *entry =
        atl_fw_entry_find(atl_fw_section_find(file, ATL_FW_OPTIONS, NULL), field->name);
    struct atl_warnings warnings = {.arena = &arena};
    assert_null(entry->fault.text);
    sdn_fw_options_check(firewall_case_file(text, ATL_FW_CLUSTER_PATH, &arena), file, &warnings);
    bool warns = false;
    for (size_t i = 0; i < warnings.count; i++)
        warns |= warnings.items[i].line == entry->line;
    return judge(describe_firewall_effects(before, scope, &arena),
                 describe_firewall_effects(text, scope, &arena), warns);
}

static size_t check_option(enum atl_fw_scope scope, const struct atl_field *field, const char *sample)
{
    size_t failures = 0;
    for (size_t i = 0; i < ATL_COUNT(firewall_scenes); i++) {
        const enum outcome outcome = try_option(firewall_scenes[i], scope, field, sample);
        if (outcome == IS_SILENT || outcome == WARNS_BUT_ACTS) {
            print_error("%s of %s in scene %zu: %s\n", sample, firewall_paths[scope], i,
                        outcome == IS_SILENT ? "no effect and no warning" : "a wrong warning");
            failures++;
        }
    }
    return failures;
}

static void each_option_of_the_firewall_acts_or_warns(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    size_t failures = 0;
    for (enum atl_fw_scope scope = 0; scope < ATL_FW_SCOPES; scope++) {
        const struct atl_message *table = atl_fw_options_table(scope);
        for (const struct atl_field *field = table->fields; field < table->fields + table->count; field++) {
            failures += check_option(scope, field, field->name);
            for (size_t i = 0; field->sub != NULL && i < field->sub->count; i++)
                failures += check_option(
                    scope, field, atl_arena_format(&arena, "%s.%s", field->name, field->sub->fields[i].name));
        }
    }
    assert_int_equal(failures, 0);
}

static void a_timeout_beyond_the_kernels_limit_is_capped_with_a_warning(void **)
{
    static const char text[] = "[OPTIONS]\nnf_conntrack_tcp_timeout_established: 999999999\n";
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct atl_fw_file *node =
        atl_fw_file_read(firewall_paths[ATL_FW_NODE], text, strlen(text), &arena);
    struct atl_warnings warnings = {.arena = &arena};
    assert_string_equal(sdn_fw_kernel_of(node).sysctls[1].value, "2000000");
    sdn_fw_options_check(firewall_case_file("", ATL_FW_CLUSTER_PATH, &arena), node, &warnings);
    assert_int_equal(warnings.count, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_type_has_a_valid_scene_or_is_not_implemented),
        cmocka_unit_test(each_setting_of_the_zones_acts_is_refused_or_warns),
        cmocka_unit_test(each_option_of_the_firewall_acts_or_warns),
        cmocka_unit_test(a_timeout_beyond_the_kernels_limit_is_capped_with_a_warning)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
