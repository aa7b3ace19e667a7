/* The authorizer of every service: which assertions it accepts, and which role may call which method. */
#include "atl_test.h"

#include <fnmatch.h>

#include "atoll/cluster/v1/cluster.atl.h"
#include "atoll/store/v1/identity.pb-c.h"
#include "pure/access/assertion.h"
#include "pure/codec/codec.h"
#include "tree/authorizer.h"

#define NOW 1000

static struct atl_arena arena;
static struct atl_error err;
static struct atl_authorizer *authorizer;
static const uint8_t keys[][ATL_KEY_SIZE] = {{1, 1}, {2, 2}};
static const char *const nodes[] = {"n1", "n2"};

static void set_node_key(const char *node, const uint8_t *secret)
{
    uint8_t public_key[ATL_KEY_SIZE];
    atl_assertion_public(secret, public_key);
    ProtobufCBinaryData key = {.data = public_key, .len = sizeof public_key};
    Atoll__Store__V1__NodeKeys record = ATOLL__STORE__V1__NODE_KEYS__INIT;
    record.n_ed25519 = 1;
    record.ed25519 = &key;
    uint8_t bytes[256];
    size_t size = atoll__store__v1__node_keys__pack(&record, bytes);
    atl_authorizer_update(authorizer, atl_arena_format(&arena, ".state/key/%s", node), (const char *)bytes,
                          size);
}

static int set_up(void **)
{
    static const char users[] = "user:admin@pve:1:0::::::\nacl:1:/:admin@pve:Administrator:\n";
    authorizer = atl_authorizer_new(NULL, NULL);
    atl_authorizer_set_time(authorizer, NOW);
    atl_authorizer_update(authorizer, "user.cfg", users, sizeof users - 1);
    for (size_t i = 0; i < ATL_COUNT(nodes); i++)
        set_node_key(nodes[i], keys[i]);
    return 0;
}

static int tear_down(void **)
{
    atl_authorizer_free(&authorizer);
    atl_arena_done(&arena);
    return 0;
}

static const uint8_t *sign(const char *node, const uint8_t *secret, size_t *ret_size)
{
    const struct atl_assertion assertion = {
        .user = "admin@pve", .node = node, .issued = NOW, .expires = NOW + ATL_ASSERTION_LIFE};
    return atl_assertion_sign(&assertion, secret, &arena, ret_size);
}

static enum atl_code admit(const uint8_t *assertion, size_t size)
{
    const struct atl_guard guard = atl_authorizer_guard(authorizer);
    Atoll__Cluster__V1__ListNodesRequest input = ATOLL__CLUSTER__V1__LIST_NODES_REQUEST__INIT;
    struct atl_principal principal = {.service = "api-gateway"};
    return guard.admit(guard.self, &atl_rpc_cluster_v1_Cluster_ListNodes, &input.base, assertion, size,
                       &arena, &principal, &err);
}

static void assertions_of_a_removed_node_are_refused_even_if_accepted_before(void **)
{
    size_t size = 0;
    size_t other_size = 0;
    const uint8_t *assertion = sign("n2", keys[1], &size);
    const uint8_t *others = sign("n1", keys[0], &other_size);
    assert_atl_ok(admit(assertion, size), &err);
    assert_atl_ok(admit(others, other_size), &err);
    atl_authorizer_update(authorizer, ".state/key/n2", NULL, 0);
    assert_int_equal(admit(assertion, size),
                     ATL_E_UNAUTHENTICATED); /* the cached verification is discarded */
    assert_atl_ok(admit(others, other_size), &err);
    size_t fresh_size = 0;
    const uint8_t *fresh = sign("n2", keys[1], &fresh_size);
    assert_int_equal(admit(fresh, fresh_size), ATL_E_UNAUTHENTICATED);
}

static void a_node_cannot_sign_for_another_node(void **)
{
    size_t size = 0;
    const uint8_t *assertion = sign("n1", keys[1], &size);
    assert_int_equal(admit(assertion, size), ATL_E_UNAUTHENTICATED);
}

struct caller {
    const uint8_t *assertion;
    size_t size;
};

static struct caller log_in(const char *user, const char *token)
{
    const struct atl_assertion assertion = {.user = user,
                                            .token = token,
                                            .node = "n1",
                                            .issued = NOW,
                                            .expires = NOW + ATL_ASSERTION_LIFE,
                                            .has_stamp = true};
    struct caller caller;
    caller.assertion = atl_assertion_sign(&assertion, keys[0], &arena, &caller.size);
    return caller;
}

static void set_users(const char *text)
{
    atl_authorizer_update(authorizer, "user.cfg", text, strlen(text));
}

/* Returns a request with only the parameters that permissions refer to. */
static ProtobufCMessage *new_input(const struct atl_rpc *rpc, struct atl_arena *scratch)
{
    static const struct atl_param known[] = {
        {"node", "n1"},      {"storage", "local"},   {"poolid", "dev"},  {"userid", "other@pve"},
        {"groupid", "team"}, {"realm", "pve"},       {"id", "gpu"},      {"cputype", "fast"},
        {"store", "main"},   {"remote", "far"},      {"zone", "red"},    {"vnet", "red1"},
        {"name", "lab"},     {"controller", "evpn"}, {"fabric", "ring"}, {"fabric_id", "ring"},
        {"node_id", "n1"},   {"route_map_id", "in"}, {"ipam", "pve"},    {"dns", "main"},
        {"site", "b"},       {"fleet", "web"}};
    const ProtobufCMessageDescriptor *descriptor = rpc->input->descriptor;
    char *input = atl_arena_alloc(scratch, descriptor->sizeof_message);
    protobuf_c_message_init(descriptor, input);
    for (size_t i = 0; i < ATL_COUNT(known); i++) {
        const ProtobufCFieldDescriptor *field =
            protobuf_c_message_descriptor_get_field_by_name(descriptor, known[i].name);
        if (field != NULL && field->type == PROTOBUF_C_TYPE_STRING)
            memcpy(input + field->offset, &known[i].value, sizeof known[i].value);
    }
    const ProtobufCFieldDescriptor *vmid =
        protobuf_c_message_descriptor_get_field_by_name(descriptor, "vmid");
    if (vmid != NULL && vmid->label == PROTOBUF_C_LABEL_OPTIONAL && vmid->quantifier_offset != 0) {
        input[vmid->quantifier_offset] = 1;
        input[vmid->offset] = 100; /* the rules are on /, so any id will do */
    }
    return (void *)input;
}

static enum atl_code call(struct caller caller, const struct atl_rpc *rpc)
{
    struct atl_arena scratch ATL_ARENA_AT_EXIT = {0};
    ProtobufCMessage *input = new_input(rpc, &scratch);
    const struct atl_guard guard = atl_authorizer_guard(authorizer);
    struct atl_principal principal = {.service = "api-gateway"};
    return guard.admit(guard.self, rpc, input, caller.assertion, caller.size, &scratch, &principal, &err);
}

static void a_cached_user_or_token_expires(void **)
{
    set_users("user:a@pve:1:1010:\nuser:b@pve:1:0:\ntoken:b@pve!ci:1010:0:\nuser:root@pam:1:1010:\n");
    const struct caller callers[] = {log_in("root@pam", NULL), log_in("a@pve", NULL), log_in("b@pve", "ci")};
    for (int64_t now = 1008; now <= 1011; now++) {
        atl_authorizer_set_time(authorizer, now);
        for (size_t i = 0; i < ATL_COUNT(callers); i++)
            assert_int_equal(admit(callers[i].assertion, callers[i].size),
                             now < 1010 ? ATL_OK : ATL_E_UNAUTHENTICATED);
    }
}

static void tokens_in_one_cache_slot_keep_their_own_rights(void **)
{
    set_users("token:root@pam!all:0:0:\n");
    const char *const audit[] = {"Sys.Audit", NULL};
    const struct atl_principal strong = {.user = "root@pam", .token = "all"};
    for (unsigned int i = 0; i < 20000; i++) { /* many times the number of slots */
        const struct atl_principal other = {.user = "root@pam",
                                            .token = atl_arena_format(&arena, "t%x", i * 2654435761U)};
        assert_atl_ok(atl_authorizer_require(authorizer, &strong, "/", audit, &err), &err);
        assert_int_equal(atl_authorizer_require(authorizer, &other, "/", audit, &err), ATL_E_UNAUTHENTICATED);
    }
}

static void a_new_stamp_or_a_disabled_root_ends_an_assertion(void **)
{
    const struct caller callers[] = {log_in("a@pve", NULL), log_in("b@pve", "ci"), log_in("root@pam", NULL)};
    for (size_t i = 0; i < ATL_COUNT(callers); i++) {
        set_users("user:a@pve:1:0:\nuser:b@pve:1:0:\ntoken:b@pve!ci:0:0:\n");
        assert_atl_ok(admit(callers[i].assertion, callers[i].size), &err);
        set_users("user:a@pve:1:0::::::7:\nuser:b@pve:1:0:\ntoken:b@pve!ci:0:0::7:\nuser:root@pam:0:0:\n");
        assert_int_equal(admit(callers[i].assertion, callers[i].size), ATL_E_UNAUTHENTICATED);
    }
}

/* --- every REST method of the contract against every kind of caller --- */

#define WORLD   "world"
#define USERS   "*" /* everybody who is logged in; the service filters the answer or checks further */
#define GUEST   "/nodes/{node}/@(qemu|lxc)"
#define STORAGE "/nodes/{node}/storage/{storage}"

/*
 * Patterns of methods, and of the built-in roles on / that may call them besides Administrator. The first
 * matching row counts. The table is written independently of the protos, and a new method falls under the row
 * of its area.
 */
static const char *const table[][2] = {
    {"DELETE /access/ticket", USERS},
    {"* /access/ticket", WORLD},
    {"GET /access/domains", WORLD},
    {"POST /access/openid/*", WORLD},
    {"GET /access/audit", "PVE@(Admin|SysAdmin)"},
    {"GET /access?(/openid|/tfa)", USERS},
    {"GET /access/@(tfa/*|users/{userid}/tfa)", "PVE@(Admin|UserAdmin|Auditor|SysAdmin)"},
    {"* /access/tfa/*", "PVE@(Admin|UserAdmin)"},
    {"POST /access/domains/{realm}/sync*", "PVE@(Admin|UserAdmin)"},
    {"@(POST|PUT) /cluster/jobs/realm-sync/*", "PVE@(Admin|UserAdmin)"},
    {"GET /cluster/login-options", WORLD},
    {"POST /access/vncticket", WORLD},
    {"GET " GUEST "/{vmid}/vncwebsocket", "PVE@(Admin|VMAdmin|VMUser|DesktopUser|VMExec)"},
    {"* " GUEST "/{vmid}/@(vnc*|termproxy|spiceproxy|sendkey)", "PVE@(Admin|VMAdmin|VMUser|DesktopUser)"},
    {"* /nodes/{node}/@(vnc*|termproxy|spiceshell)", "PVE@(Admin|SysAdmin)"},
    {"POST /cluster/config/@(admit/{node}|admit-witness|sync-witness|admit-associate)", WORLD},
    {"GET /access/@(users|groups|roles|roles/{roleid}|acl|permissions)", USERS},
    {"PUT /access/acl", USERS},
    {"GET /@(version|nodes|pools|storage|cluster/@(options|resources|nextid|tasks|ha/status))", USERS},
    {"GET /cluster/@(events|notes)", USERS},
    {"POST /cluster/changes/{id}/blank", ""},
    {"POST /cluster/undo", USERS},
    {"POST /cluster/compose", USERS},
    {"POST /cluster/compose/paths", USERS},
    {"GET /nodes/{node}/missing-paths", ""},
    {"* /cluster/@(bin|changes)*", USERS},
    {"* /cluster/backup-info/@(backups|guests)*", USERS},
    {"GET /cluster/@(fleets|desktops|kubernetes|kubernetes-versions)", USERS},
    {"* /cluster/kubernetes-versions*", ""},
    {"* /cluster/desktops/{fleet}/@(connect|return|rdp)", USERS},
    {"GET /cluster/@(fleets|kubernetes)/*", "PVE@(Admin|VMAdmin|VMUser|DesktopUser|Auditor|TemplateUser)"},
    {"POST /cluster/kubernetes/{name}/volumes", "PVEAdmin"},
    {"* /cluster/@(fleets|desktops|kubernetes)*", "PVE@(Admin|VMAdmin)"},
    {"GET /cluster/sites/identity", WORLD},
    {"* /cluster/sites/claims*", ""},
    {"GET /@(sites|cluster/sites/*)", USERS},
    {"POST /cluster/sites/@(move|bulk|upgrade)", USERS},
    {"* /@(sites/|cluster/recovery)*", ""}, /* only Administrator reaches from / into the sites */
    {"POST " GUEST "/{vmid}/check/command", ""},
    {"POST /nodes/{node}/replication/{id}/recover", ""},
    {"GET /nodes/{node}/replication-check", "PVE@(Admin|VMAdmin|VMUser|DesktopUser|Auditor|TemplateUser)"},
    {"* /@(cluster|nodes/{node})/replication*", USERS},
    {"GET /cluster/jobs?(/schedule-analyze)", USERS},
    {"* /nodes/{node}/vzdump?(/defaults|/extractconfig)", USERS},
    {"GET /nodes/{node}/@(version|subscription|qemu|lxc|network|published-ports|storage|scan)", USERS},
    {"POST /nodes/{node}/@(startall|stopall|suspendall|migrateall|drain)", USERS},
    {"* /nodes/{node}/tasks*", USERS},
    {"GET /nodes/{node}?(/apt|/certificates*)", USERS},
    {"GET /cluster/@(certificate-authority|acme?(/account|/directories|/challenge-schema))", USERS},
    {"GET /?(cluster)", USERS},
    {"GET /cluster/acme/*", ""},
    {"GET /cluster/notifications?(/endpoints)", USERS},
    {"GET /nodes/{node}/notifications", "PVE@(Admin|Auditor)"},
    {"@(GET /cluster/notifications/*|POST /cluster/notifications/targets/*)", "PVE@(Admin|Auditor|Mapping*)"},
    {"@(POST|PUT) /cluster/notifications/endpoints/*", ""},
    {"* /@(cluster|nodes/{node})/notifications/*", "PVEMappingAdmin"},
    {"GET /nodes/{node}/apt/@(update|changelog)", ""},
    {"GET /nodes/{node}/report", "PVE@(Admin|Auditor)"},
    {"GET /nodes/{node}/@(journal|syslog)", "PVE@(Admin|SysAdmin)"},
    {"GET /cluster/@(log|metrics|metrics/prometheus)", USERS},
    {"* /cluster/bulk-action*", USERS},
    {"GET /cluster/firewall?(/explain|/groups|/macros)", USERS},
    {"GET /nodes/{node}?(/@(qemu|lxc)/{vmid})/firewall", USERS},
    {"GET /nodes/{node}/firewall/log", "PVE@(Admin|SysAdmin)"},
    {"GET " GUEST "/{vmid}/?(firewall/)log", "PVE@(Admin|VMAdmin|VMUser|DesktopUser)"},
    {"* /cluster/sdn/vnets/{vnet}?(/subnets*|/firewall*)", USERS},
    {"GET /cluster/sdn/@(controllers|dns|ipams|ipams/{ipam}/status|vnets|zones|subnets)", USERS},
    {"GET /cluster/sdn/@(fabrics/@(all|fabric|node)|prefix-lists|route-maps?(/entries))", USERS},
    {"GET /nodes/{node}/sdn?(/zones|/vnets/*)", USERS},
    {"GET /cluster/sdn/dry-run", "PVE@(Admin|Auditor|SysAdmin)"},
    {"POST /cluster/sdn/check", "PVE@(Admin|Auditor)"},
    {"GET /cluster/sdn/fabrics/node/{fabric_id}/{node_id}", "PVE@(Admin|Auditor)"},
    {"@(POST|PUT|DELETE) /cluster/sdn/fabrics/node/*", ""},
    {"GET /cluster/sdn/@(zones|controllers|ipams|dns)/*", "PVE@(Admin|SDNAdmin)"},
    {"GET */sdn*", "PVE@(Admin|Auditor|SDN*)"},
    {"* /cluster/sdn*", "PVE@(Admin|SDNAdmin)"},
    {"GET /nodes/{node}/lxc/{vmid}@(|/status|/snapshot/{snapname})", USERS},
    {"GET /access/@(users/{userid}|groups/{groupid})", "PVE@(Admin|UserAdmin|Auditor|SysAdmin)"},
    {"* /access/@(users|groups|password)*", "PVE@(Admin|UserAdmin)"},
    {"POST /access/tenants", "PVEAdmin"},
    {"GET /pools*", "PVE@(Admin|Auditor|PoolAdmin|PoolUser)"},
    {"* /pools*", "PVE@(Admin|PoolAdmin)"},
    {"GET /nodes/{node}/qemu/{vmid}?(/agent|/status)", USERS},
    {"GET /cluster/@(mapping?(/pci|/usb|/dir)|qemu?(/custom-cpu-models))", USERS},
    {"GET /nodes/{node}/capabilities?(/qemu?(/cpu|/cpu-flags|/machines))", USERS},
    {"GET /nodes/{node}/hardware?(/pci/{pci-id-or-mapping})", USERS},
    {"GET /nodes/{node}/hardware/usb", ""},
    {"GET /@(cluster/ceph|nodes/{node}/ceph/@(cfg|osd/{osdid}))", USERS},
    {"GET /nodes/{node}/ceph/log", "PVE@(Admin|SysAdmin)"},
    {"GET /cluster/ceph/setup", ""},
    {"GET /cluster/@(export/pve|import/pve/report)", ""},
    {"GET */ceph/@(flags*|cfg/value|cmd-safety|osd/*)", "PVE@(Admin|Auditor|SysAdmin)"},
    {"GET */ceph?(/*)", "PVE@(Admin|Auditor|SysAdmin|DatastoreAdmin|DatastoreUser)"},
    {"* */ceph/*", ""},
    {"GET /nodes/{node}/disks", USERS},
    {"GET /nodes/{node}/disks/*", "PVE@(Admin|Auditor|SysAdmin)"},
    {"* /nodes/{node}/disks/*", ""},
    {"GET /cluster/qemu/cpu-flags", "PVE@(Admin|Auditor|SysAdmin|Mapping*)"},
    {"GET /cluster/@(mapping|qemu)/*", "PVE@(Admin|Auditor|Mapping*)"},
    {"* /cluster/@(mapping|qemu)/*", "PVEMappingAdmin"},
    {"GET /nodes/{node}/@(images?(/check)|aplinfo|launch/*)", USERS},
    {"* /nodes/{node}/@(query-*|storage/{storage}/@(download-url|oci-registry-pull))", ""},
    {"POST /nodes/{node}/aplinfo", "PVE@(Admin|DatastoreAdmin)"},
    {"POST /nodes/{node}/launch/*", "PVE@(Admin|VMAdmin)"},
    {"* " STORAGE "/snippets/*", "PVE@(Admin|DatastoreAdmin)"},
    {"GET /nodes/{node}/backup-stores", USERS},
    {"GET /nodes/{node}/backup-stores/*", "PVE@(Admin|Auditor|DatastoreAdmin|DatastoreUser)"},
    {"@(POST|DELETE) /nodes/{node}/backup-stores?(/{store}?(/connect))", ""},
    {"* /nodes/{node}/backup-stores/*", "PVE@(Admin|DatastoreAdmin)"},
    {"GET /nodes/{node}/s3-endpoints?(/{id})", "PVE@(Admin|Auditor|SysAdmin)"},
    {"* /nodes/{node}/s3-endpoints*", ""},
    {"GET /storage/{storage}/keys", ""},
    {"GET /nodes/{node}/scan/*", "PVE@(Admin|DatastoreAdmin)"},
    {"POST /storage/{storage}/unlock", ""},
    {"POST " STORAGE "/content/{volume}", "PVE@(Admin|Auditor|DatastoreAdmin|DatastoreUser)"},
    {"* /storage*", "PVE@(Admin|DatastoreAdmin)"},
    {"GET " STORAGE "/file-restore/*", "PVE@(Admin|DatastoreAdmin|DatastoreUser)"},
    {"GET " STORAGE "*", "PVE@(Admin|Auditor|DatastoreAdmin|DatastoreUser)"},
    {"* " STORAGE "/@(content*|prunebackups)", "PVE@(Admin|DatastoreAdmin|DatastoreUser)"},
    {"* " STORAGE "*", "PVE@(Admin|DatastoreAdmin)"},
    {"* " GUEST "/{vmid}/agent/@(get-*|info|ping|network-get-interfaces|fsfreeze-status)",
     "PVE@(Admin|VMAdmin|VMUser|Auditor)"},
    {"* " GUEST "/{vmid}/agent/@(file-*|fs*)", "PVE@(Admin|VMAdmin|VMUser)"},
    {"* " GUEST "/{vmid}/agent/@(shutdown|suspend-*)", "PVE@(Admin|VMAdmin|VMUser|DesktopUser)"},
    {"POST " GUEST "/{vmid}/@(exec|copy)", "PVEVMExec"},
    {"* " GUEST "/{vmid}/@(incoming|mtunnel)", ""},
    {"GET " GUEST "/{vmid}/mtunnelwebsocket", USERS},
    {"POST " GUEST "/{vmid}/remote_migrate", ""},
    {"* " GUEST "/{vmid}/@(agent*|migrate|remote_migrate)", "PVE@(Admin|VMAdmin)"},
    {"POST " GUEST "/{vmid}/monitor", "PVE@(Admin|Auditor|SysAdmin)"},
    {"GET " GUEST "/{vmid}/snapshot/{snapname}", USERS},
    {"GET " GUEST "*", "PVE@(Admin|VMAdmin|VMUser|DesktopUser|Auditor|TemplateUser)"},
    {"POST " GUEST "/{vmid}/@(status/*|check)", "PVE@(Admin|VMAdmin|VMUser|DesktopUser)"},
    {"* /nodes/{node}/qemu/{vmid}/@(config|cloudinit)", "PVE@(Admin|VMAdmin|VMUser)"},
    {"* " GUEST "*", "PVE@(Admin|VMAdmin)"},
    {"GET /cluster/ha/fencing/{node}/power", "PVE@(Admin|SysAdmin)"},
    {"GET /cluster/check", "PVE@(Admin|Auditor)"},
    {"GET *", "PVE@(Admin|Auditor|SysAdmin)"},
    {"* /cluster/ha/*", "PVE@(Admin|SysAdmin)"},
    {"*", ""},
};

struct kind {
    const char *user; /* NULL: not logged in */
    const char *token;
    const char *role; /* effective role; NULL: the caller is not accepted */
};

static enum atl_code expected(const struct kind *kind, const struct atl_rpc *rpc, const char *method)
{
    size_t row = 0;
    while (fnmatch(table[row][0], method, FNM_EXTMATCH) != 0)
        row++;
    bool world = strcmp(table[row][1], WORLD) == 0;
    if (kind->role == NULL)
        return world && kind->user == NULL ? ATL_OK : ATL_E_UNAUTHENTICATED;
    if (kind->token != NULL &&
        ((rpc->flags & ATL_R_NO_TOKEN) != 0 || strcmp(method, "PUT /access/password") == 0))
        return ATL_E_DENIED;
    if (kind->token != NULL && /* these need Data.Destroy */
        fnmatch("@(PUT */disks/wipedisk|DELETE "
                "/nodes/{node}/@(disks/directory|disks/zfs|ceph/pool|ceph/fs)/{name})",
                method, FNM_EXTMATCH) == 0)
        return ATL_E_DENIED;
    bool listed = fnmatch(table[row][1], kind->role, FNM_EXTMATCH) == 0;
    return world || listed || strcmp(kind->role, "Administrator") == 0 ? ATL_OK : ATL_E_DENIED;
}

/* Returns the number of wrong answers. */
static size_t call_all(const struct kind *kind)
{
    static const char *const verbs[] = {"GET", "POST", "PUT", "DELETE"};
    const struct caller caller = kind->user != NULL ? log_in(kind->user, kind->token) : (struct caller){0};
    size_t called = 0;
    size_t wrong = 0;
    for (const struct atl_service *const *service = atl_contract; *service != NULL; service++)
        for (size_t i = 0; i < (*service)->count; i++) {
            const struct atl_rpc *rpc = &(*service)->rpcs[i];
            if (rpc->path == NULL || strncmp(rpc->name, "atoll.test.", 11) == 0)
                continue;
            const char *method = atl_arena_format(&arena, "%s %s", verbs[rpc->verb], rpc->path);
            enum atl_code code = call(caller, rpc);
            called++;
            if (code == expected(kind, rpc, method))
                continue;
            print_error("%s: %s as %s\n", method, atl_code_to_text(code),
                        kind->role != NULL ? kind->role : "nobody");
            wrong++;
        }
    assert_true(called > 160);
    return wrong;
}

static void every_role_calls_its_methods_and_no_others(void **)
{
    size_t wrong = 0;
    for (size_t i = 0; atl_builtin_role_at(i) != NULL; i++) {
        const char *role = atl_builtin_role_at(i)->name;
        set_users(atl_arena_format(
            &arena,
            "user:direct@pve:1:0:\nuser:member@pve:1:0:\nuser:admin@pve:1:0:\ngroup:team:member@pve:\n"
            "token:direct@pve!full:0:0:\ntoken:direct@pve!wide:0:1:\ntoken:admin@pve!narrow:0:1:\n"
            "acl:1:/:admin@pve,direct@pve!wide:Administrator:\n"
            "acl:1:/:direct@pve,@team,admin@pve!narrow:%s:\n",
            role));
        const struct kind kinds[] = {{"direct@pve", NULL, role},
                                     {"member@pve", NULL, role},
                                     {"direct@pve", "full", role},
                                     {"direct@pve", "wide", role},
                                     {"admin@pve", "narrow", role}};
        for (size_t k = 0; k < ATL_COUNT(kinds); k++)
            wrong += call_all(&kinds[k]);
    }
    assert_int_equal(wrong, 0);
}

static void callers_without_rights_reach_only_the_open_methods(void **)
{
    set_users("user:plain@pve:1:0:\nuser:off@pve:0:0:\nuser:old@pve:1:999:\nuser:admin@pve:1:0:\n"
              "token:off@pve!full:0:0:\ntoken:old@pve!full:0:0:\ntoken:admin@pve!old:999:0:\n"
              "token:admin@pve!bare:0:1:\ntoken:root@pam!bare:0:1:\n"
              "acl:1:/:off@pve,old@pve,admin@pve:Administrator:\n");
    static const struct kind kinds[] = {{"plain@pve", NULL, "NoAccess"},
                                        {"admin@pve", "bare", "NoAccess"},
                                        {"root@pam", "bare", "NoAccess"},
                                        {"off@pve", NULL, NULL},
                                        {"off@pve", "full", NULL},
                                        {"old@pve", NULL, NULL},
                                        {"old@pve", "full", NULL},
                                        {"admin@pve", "old", NULL},
                                        {"admin@pve", "gone", NULL},
                                        {"gone@pve", NULL, NULL},
                                        {NULL, NULL, NULL}};
    for (size_t i = 0; i < ATL_COUNT(kinds); i++)
        assert_int_equal(call_all(&kinds[i]), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(assertions_of_a_removed_node_are_refused_even_if_accepted_before,
                                        set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_node_cannot_sign_for_another_node, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_cached_user_or_token_expires, set_up, tear_down),
        cmocka_unit_test_setup_teardown(tokens_in_one_cache_slot_keep_their_own_rights, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_new_stamp_or_a_disabled_root_ends_an_assertion, set_up, tear_down),
        cmocka_unit_test_setup_teardown(every_role_calls_its_methods_and_no_others, set_up, tear_down),
        cmocka_unit_test_setup_teardown(callers_without_rights_reach_only_the_open_methods, set_up,
                                        tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
