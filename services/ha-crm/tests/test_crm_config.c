/* Requests add, change and remove each kind of section in the files below ha/. */
#include "atl_test.h"
#include "atl_test_disks.h"
#include "atoll/ha/v1/ha.atl.h"
#include "atoll/replication/v1/replica.msg.h"
#include "core/config.h"
#include "core/disks.h"
#include "ha/settings.h"

struct change {
    enum crm_file file;
    const struct atl_message *table; /* of the request */
    const char *params[6][2];
    const char *type; /* type of a new section; NULL: change an existing one */
    const char *id;
    const char *text; /* the file afterwards */
};

/* Decodes a request with its own table, as the bus delivers it. */
static ProtobufCMessage *request_of(const struct change *change, struct atl_arena *arena)
{
    struct atl_param params[6];
    struct atl_errors *errors = atl_arena_new(arena, struct atl_errors);
    ProtobufCMessage *request = NULL;
    size_t count = 0;
    for (; count < 6 && change->params[count][0] != NULL; count++)
        params[count] = (struct atl_param){change->params[count][0], change->params[count][1]};
    if (atl_params_decode(change->table, params, count, arena, &request, errors) != ATL_OK)
        fail_msg("%s: %s", change->id, errors->items[0].text);
    return request;
}

/* Each change applies to the result of the previous change to the same file. */
static const struct change changes[] = {
    {CRM_RESOURCES,
     &atl_msg_ha_v1_AddResourceRequest,
     {{"sid", "vm:100"}, {"state", "stopped"}, {"max_restart", "2"}},
     "vm",
     "100",
     "vm: 100\n\tstate stopped\n\tmax_restart 2\n"},
    {CRM_RESOURCES,
     &atl_msg_ha_v1_AddResourceRequest,
     {{"sid", "101"}, {"type", "ct"}},
     "ct",
     "101",
     "vm: 100\n\tstate stopped\n\tmax_restart 2\n\nct: 101\n"},
    {CRM_RESOURCES,
     &atl_msg_ha_v1_SetResourceRequest,
     {{"sid", "vm:100"}, {"state", "started"}, {"delete", "max_restart"}},
     NULL,
     "vm:100",
     "vm: 100\n\tstate started\n\nct: 101\n"},
    {CRM_RULES,
     &atl_msg_ha_v1_AddRuleRequest,
     {{"rule", "near"},
      {"type", "node-affinity"},
      {"resources", "vm:100"},
      {"nodes", "n1:2,n2"},
      {"strict", "1"}},
     "node-affinity",
     "near",
     "node-affinity: near\n\tresources vm:100\n\tnodes n1:2,n2\n\tstrict 1\n"},
    {CRM_RULES,
     &atl_msg_ha_v1_SetRuleRequest,
     {{"rule", "near"}, {"type", "node-affinity"}, {"disable", "1"}, {"delete", "strict"}},
     NULL,
     "near",
     "node-affinity: near\n\tresources vm:100\n\tnodes n1:2,n2\n\tdisable 1\n"},
    {CRM_RULES,
     &atl_msg_ha_v1_AddRuleRequest,
     {{"rule", "apart"},
      {"type", "resource-affinity"},
      {"resources", "vm:100,ct:101"},
      {"affinity", "negative"}},
     "resource-affinity",
     "apart",
     "node-affinity: near\n\tresources vm:100\n\tnodes n1:2,n2\n\tdisable 1\n\n"
     "resource-affinity: apart\n\tresources vm:100,ct:101\n\taffinity negative\n"},
    {CRM_GROUPS,
     &atl_msg_ha_v1_AddGroupRequest,
     {{"group", "both"}, {"nodes", "n1,n2"}},
     "group",
     "both",
     "group: both\n\tnodes n1,n2\n"},
    {CRM_GROUPS,
     &atl_msg_ha_v1_SetGroupRequest,
     {{"group", "both"}, {"restricted", "1"}},
     NULL,
     "both",
     "group: both\n\tnodes n1,n2\n\trestricted 1\n"},
    {CRM_FENCE,
     &atl_msg_ha_v1_SetFencingRequest,
     {{"node", "n1"}, {"agent", "fence_ipmilan"}, {"options", "ip=10.0.0.5"}, {"password", "hidden"}},
     "device",
     "n1",
     "device: n1\n\tagent fence_ipmilan\n\toptions ip=10.0.0.5\n"},
    {CRM_FENCE,
     &atl_msg_ha_v1_SetFencingRequest,
     {{"node", "n1"}, {"delete", "password,options"}, {"disable", "1"}},
     NULL,
     "n1",
     "device: n1\n\tagent fence_ipmilan\n\tdisable 1\n"},
};

static enum atl_code read_config(enum crm_file file, const char *text, size_t size, struct atl_arena *arena,
                                 struct atl_objects *ret_config, struct atl_error *err)
{
    *ret_config = (struct atl_objects){.collection = &crm_files[file], .arena = arena};
    return atl_objects_read(ret_config, text, size, err);
}

static enum atl_code apply(struct atl_objects *config, const struct change *row,
                           const ProtobufCMessage *request, struct atl_error *err)
{
    struct atl_change change = {.verb = row->type != NULL ? ATL_POST : ATL_PUT,
                                .table = row->table,
                                .input = request,
                                .id = row->id,
                                .type = row->type};
    if (row->file == CRM_RESOURCES && row->type != NULL)
        change.id = atl_arena_format(config->arena, "%s:%s", row->type, row->id);
    return atl_objects_change(config, &change, err);
}

static void sections_are_added_and_changed(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *text[CRM_FILES] = {NULL};
    for (size_t i = 0; i < ATL_COUNT(changes); i++) {
        const struct change *change = &changes[i];
        const char *before = text[change->file];
        struct atl_objects config;
        struct atl_error err = {0};
        struct atl_buf out ATL_BUF_AT_EXIT = {0};
        const ProtobufCMessage *request = request_of(change, &arena);
        assert_int_equal(
            read_config(change->file, before, before != NULL ? strlen(before) : 0, &arena, &config, &err),
            ATL_OK);
        enum atl_code code = apply(&config, change, request, &err);
        if (code != ATL_OK)
            fail_msg("change %zu: %s", i, err.text);
        atl_objects_write(&config, &out);
        assert_string_equal(out.data, change->text);
        if (change->type != NULL)
            assert_int_equal(apply(&config, change, request, &err), ATL_E_EXISTS);
        text[change->file] = change->text;
    }
}

static void invalid_changes_are_refused(void **)
{
    static const struct {
        struct change change;
        enum atl_code code;
        const char *message;
    } rows[] = {
        {{CRM_FENCE, &atl_msg_ha_v1_SetFencingRequest, {{"node", "n2"}, {"disable", "1"}}, NULL, "n2", NULL},
         ATL_E_ABSENT,
         "no such fence device 'n2'"},
        {{CRM_FENCE,
          &atl_msg_ha_v1_SetFencingRequest,
          {{"node", "n1"}, {"delete", "agent"}},
          NULL,
          "n1",
          NULL},
         ATL_E_INVALID,
         "unable to delete required option 'agent'"},
        {{CRM_FENCE,
          &atl_msg_ha_v1_SetFencingRequest,
          {{"node", "n1"}, {"delete", "node"}},
          NULL,
          "n1",
          NULL},
         ATL_E_INVALID,
         "unable to delete required option 'node'"},
        {{CRM_FENCE,
          &atl_msg_ha_v1_SetFencingRequest,
          {{"node", "n1"}, {"delete", "colour"}},
          NULL,
          "n1",
          NULL},
         ATL_E_INVALID,
         "unknown option 'colour'"},
        {{CRM_FENCE,
          &atl_msg_ha_v1_SetFencingRequest,
          {{"node", "n1"}, {"disable", "1"}, {"digest", "0000000000000000000000000000000000000000"}},
          NULL,
          "n1",
          NULL},
         ATL_E_CONFLICT,
         "changed"},
    };
    static const char text[] = "device: n1\n\tagent fence_ipmilan\n";
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    for (size_t i = 0; i < ATL_COUNT(rows); i++) {
        struct atl_objects config;
        struct atl_error err = {0};
        const ProtobufCMessage *request = request_of(&rows[i].change, &arena);
        assert_int_equal(read_config(CRM_FENCE, text, strlen(text), &arena, &config, &err), ATL_OK);
        enum atl_code code = apply(&config, &rows[i].change, request, &err);
        if (code != rows[i].code || strstr(err.text, rows[i].message) == NULL)
            fail_msg("row %zu: %s", i, err.text);
    }
}

static void fence_devices_are_parsed(void **)
{
    static const char text[] = "device: n1\n\tagent fence_ipmilan\n\toptions ip=10.0.0.5,lanplus=1\n\n"
                               "device: n2\n\tagent fence_dummy\n\tdisable 1\n";
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_objects config;
    struct atl_error err = {0};
    assert_int_equal(read_config(CRM_FENCE, text, strlen(text), &arena, &config, &err), ATL_OK);
    const Atoll__Ha__V1__Fencing *first = atl_objects_get(&config, "n1");
    assert_int_equal(config.count, 2);
    assert_string_equal(first->options, "ip=10.0.0.5,lanplus=1");
    assert_true(((const Atoll__Ha__V1__Fencing *)atl_objects_get(&config, "n2"))->disable);
    atl_objects_remove(&config, atl_objects_find(&config, "n1"));
    assert_null(atl_objects_get(&config, "n1"));
}

static void settings_are_read_from_datacenter_cfg(void **)
{
    static const struct {
        const char *text;
        bool watchdogs_alone;
        const char *policy;
        const char *rebalance;
    } rows[] = {
        {NULL, false, "conditional", "off"},
        {"fencing: both\nha: shutdown_policy=freeze\n", false, "freeze", "off"},
        {"keyboard: de\nfencing: watchdog\n", true, "conditional", "off"},
        {"Fencing = watchdog\r\nHA: shutdown-policy = Migrate # ours\r\n", true, "migrate", "off"},
        {"fencing: watchdogs", false, "conditional", "off"},
        {"crs: ha=dynamic,ha-auto-rebalance=1\n", false, "conditional", "act"},
        /* an unimplemented option does not invalidate the rest of the line */
        {"crs: ha-auto-rebalance=1,ha-auto-rebalance-margin=20\n", false, "conditional", "act"},
        {"crs: ha-auto-rebalance=1,colour=red\n", false, "conditional", "off"},
        {"ha: shutdown_policy=explode\n", false, "conditional", "off"},
    };
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    for (size_t i = 0; i < ATL_COUNT(rows); i++) {
        const Atoll__Ha__V1__Settings *settings = atl_ha_settings(rows[i].text, &arena);
        assert_int_equal(settings->watchdogs_alone, rows[i].watchdogs_alone);
        assert_string_equal(settings->shutdown_policy, rows[i].policy);
        assert_string_equal(settings->rebalance, rows[i].rebalance);
    }
}

/* Where the disks of a guest on n2 can be opened, in a cluster of n1, n2 and n3. */
static void disks_limit_the_recovery_nodes(void **)
{
    static const char storages[] = "dir: local\n\tpath /var/lib/vz\n\n"
                                   "dir: pool\n\tpath /srv\n\tshared 1\n\n"
                                   "nfs: nas\n\tserver 10.0.0.9\n\texport /srv\n\tnodes n2,n3\n";
    static const struct {
        const char *config;
        const char *disks_on; /* NULL: all nodes reach them */
        const char *nodes;
    } rows[] = {
        {"memory: 64\nscsi0: pool:100/vm-100-disk-0.raw,size=1G\n", NULL, ""},
        {"scsi0: local:100/vm-100-disk-0.raw,size=1G\n", "'local'", "n2 "},
        {"scsi0: pool:100/a.raw\nefidisk0: local:100/b.raw\n", "'local'", "n2 "},
        {"rootfs: nas:100/a.raw\n", "'nas'", "n2 n3 "},
        {"rootfs: nowhere:100/a.raw\n", "'nowhere'", "n2 "},
        {"scsi0: /dev/sdb\n", "'/dev/sdb'", "n2 "},
        {"scsi0: /dev/sdb,shared=1\n", NULL, ""},
        {"ide2: none,media=cdrom\nscsihw: virtio-scsi-pci\nnet0: virtio=a:b\n", NULL, ""},
        {"scsi0: pool:100/a.raw\nunused0: local:100/b.raw\n\n[old]\nscsi0: local:100/c.raw\n", NULL, ""},
    };
    static const char *const nodes[] = {"n1", "n2", "n3"};
    static char own[] = "n2";
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct crm_storages read = crm_storages_read(storages, &arena);
    for (size_t i = 0; i < ATL_COUNT(rows); i++) {
        Atoll__Ha__V1__GuestView guest = ATOLL__HA__V1__GUEST_VIEW__INIT;
        char got[64] = "";
        guest.node = own;
        crm_disks_index(&read, rows[i].config, nodes, ATL_COUNT(nodes), &arena, &guest);
        for (size_t k = 0; k < guest.n_disk_node; k++)
            (void)snprintf(got + strlen(got), sizeof got - strlen(got), "%s ", guest.disk_node[k]);
        assert_string_equal(got, rows[i].nodes);
        assert_string_equal(guest.disks_on != NULL ? guest.disks_on : "-",
                            rows[i].disks_on != NULL ? rows[i].disks_on : "-");
    }
}

static void only_a_complete_replica_of_all_local_disks_allows_a_node(void **)
{
    static const char *const nodes[] = {"n1", "n2", "n3"};
    static const struct {
        const char *config;
        bool complete;
        size_t node_count;
    } rows[] = {{"scsi0: local:100/a.qcow2\n", true, 2},
                {"scsi0: local:100/a.qcow2\n", false, 1},
                {"scsi0: local:100/a.qcow2\nscsi1: local:100/b.qcow2\n", true, 1}};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct crm_storages storages = crm_storages_read("dir: local\n\tpath /var/lib/vz\n", &arena);
    auto record = pb_replication_record();
    auto replica = pb_replication_replica();
    auto disk = pb_replication_replica_disk();
    pb_replication_replica_disk_set_volid(&disk, "local:100/a.qcow2");
    pb_replication_replica_disk_set_generation(&disk, "0123456789abcdef");
    pb_replication_replica_set_node(&replica, "n3");
    pb_replication_replica_add_disk(&replica, &arena, NULL, &disk);
    atl_replica_put(&record, &replica, &arena);
    storages.replicas = &record;
    for (size_t i = 0; i < ATL_COUNT(rows); i++) {
        Atoll__Ha__V1__GuestView guest = ATOLL__HA__V1__GUEST_VIEW__INIT;
        guest.node = atl_arena_strdup(&arena, "n2");
        replica.complete = rows[i].complete;
        crm_disks_index(&storages, rows[i].config, nodes, ATL_COUNT(nodes), &arena, &guest);
        assert_int_equal(guest.n_disk_node, rows[i].node_count);
        assert_string_equal(guest.disk_node[guest.n_disk_node - 1], rows[i].node_count == 2 ? "n3" : "n2");
    }

    /* The replica is from the time 1000. Its node counts until the guest has run an hour longer. */
    const Atoll__Replication__V1__JobState job = {
        .target = replica.node, .last_sync = 1000, .max_age_s = 3600};
    for (int64_t seen = 4600; seen <= 4601; seen++) {
        Atoll__Ha__V1__GuestView guest = ATOLL__HA__V1__GUEST_VIEW__INIT;
        guest.node = atl_arena_strdup(&arena, "n2");
        crm_storages_judge_replica(&storages, &job, seen, &arena);
        crm_disks_index(&storages, rows[0].config, nodes, ATL_COUNT(nodes), &arena, &guest);
        assert_int_equal(guest.n_disk_node, seen == 4600 ? 2 : 1);
    }
}

static void a_block_with_a_faulty_header_outlives_the_section_before_it(void **)
{
    static const char text[] = "vm: 100\n\nvm: 101 102\n\tstate stopped\n";
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    struct atl_objects config;
    assert_int_equal(read_config(CRM_RESOURCES, text, strlen(text), &arena, &config, NULL), ATL_OK);
    atl_objects_remove(&config, atl_objects_find(&config, "vm:100"));
    atl_objects_write(&config, &out);
    assert_int_equal(read_config(CRM_RESOURCES, out.data, out.length, &arena, &config, NULL), ATL_OK);
    atl_buf_reset(&out);
    atl_objects_write(&config, &out);
    assert_string_equal(out.data, "\nvm: 101 102\n\tstate stopped\n");
}

static void a_volume_is_found_anywhere_in_its_line(void **)
{
    static const char *const nodes[] = {"n1", "n2"};
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const struct crm_storages storages = crm_storages_read("dir: local\n\tpath /a\n", &arena);
    Atoll__Ha__V1__GuestView guest = ATOLL__HA__V1__GUEST_VIEW__INIT;
    guest.node = atl_arena_strdup(&arena, "n2");
    crm_disks_index(&storages, "scsi0: size=4G,file=local:100/a.raw\n", nodes, ATL_COUNT(nodes), &arena,
                    &guest);
    assert_int_equal(guest.n_disk_node, 1);
    assert_string_equal(guest.disks_on, "'local'");
}

static void a_node_whose_storage_has_failed_is_left_out(void **)
{
    static const char *const nodes[] = {"n1", "n2", "n3"};
    static const char config[] = "scsi0: ceph:vm-100-disk-0\n";
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct crm_storages storages = crm_storages_read("rbd: ceph\n\tpool a\n", &arena);
    Atoll__Ha__V1__GuestView guest = ATOLL__HA__V1__GUEST_VIEW__INIT;
    guest.node = atl_arena_strdup(&arena, "n1");
    crm_storages_report(&storages, "ceph", "n2", false, &arena);
    crm_disks_index(&storages, config, nodes, ATL_COUNT(nodes), &arena, &guest);
    assert_int_equal(guest.n_disk_node, 0);
    assert_string_equal(guest.disks_cause,
                        "scsi0 (ceph:vm-100-disk-0) is on a storage that is inactive on the other nodes");
    guest.disks_on = guest.disks_cause = NULL;
    crm_storages_report(&storages, "ceph", "n3", true, &arena);
    crm_disks_index(&storages, config, nodes, ATL_COUNT(nodes), &arena, &guest);
    assert_int_equal(guest.n_disk_node, 1);
    assert_string_equal(guest.disk_node[0], "n3");
    assert_null(guest.disks_cause);
}

static void each_kind_of_disk_ties_a_guest_to_its_node(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena scratch = {0};
    static const char *const nodes[] = {"n1", "n2"};
    const struct crm_storages storages = crm_storages_read("dir: local\n\tpath /a\n", &scratch);
    for (const struct atl_test_disk *disk = atl_test_disks(&scratch); disk->path != NULL; disk++) {
        Atoll__Ha__V1__GuestView guest = ATOLL__HA__V1__GUEST_VIEW__INIT;
        guest.node = atl_arena_strdup(&scratch, "n1");
        crm_disks_index(&storages, disk->text, nodes, ATL_COUNT(nodes), &scratch, &guest);
        assert_int_equal(guest.n_disk_node, 1);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_node_whose_storage_has_failed_is_left_out),
        cmocka_unit_test(sections_are_added_and_changed),
        cmocka_unit_test(invalid_changes_are_refused),
        cmocka_unit_test(fence_devices_are_parsed),
        cmocka_unit_test(settings_are_read_from_datacenter_cfg),
        cmocka_unit_test(a_block_with_a_faulty_header_outlives_the_section_before_it),
        cmocka_unit_test(a_volume_is_found_anywhere_in_its_line),
        cmocka_unit_test(disks_limit_the_recovery_nodes),
        cmocka_unit_test(only_a_complete_replica_of_all_local_disks_allows_a_node),
        cmocka_unit_test(each_kind_of_disk_ties_a_guest_to_its_node),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
