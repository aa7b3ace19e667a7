/* Container configurations: immediate, pending and rejected changes; parsing of kernel files. */
#include "atl_test.h"

#include "atoll/lxc/v1/lxc.atl.h"
#include "core/ct/backup.h"
#include "core/ct/doc.h"
#include "core/ct/effect.h"
#include "core/ct/env.h"
#include "core/ct/helper_spec.h"
#include "core/ct/hotplug.h"
#include "core/ct/stat.h"
#include "core/ct/volume.h"
#include "core/node/host_info.h"
#include "pure/formats/resolver.h"

static const char base[] = "arch: amd64\ncores: 1\nhostname: ct\nmemory: 512\n"
                           "mp0: local:101/vm-101-disk-1.raw,mp=/srv,size=4G\n"
                           "net0: name=eth0,bridge=vmbr0,hwaddr=BC:24:11:00:00:01,type=veth\n"
                           "ostype: debian\nrootfs: local:101/vm-101-disk-0.raw,size=8G\nswap: 512\n"
                           "unprivileged: 1\nlxc.environment: A=1\n";

static const uint8_t random_bytes[COMPUTE_CT_RANDOM] = {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12};

struct given {
    struct atl_arena arena;
    struct compute_ct_doc doc;
    struct compute_ct_change change;
    struct atl_error error;
    struct atl_buf text;
};

static void read_text(struct given *given, const char *text)
{
    *given = (struct given){0};
    assert_atl_ok(compute_ct_doc_read(text, strlen(text), &given->arena, &given->doc, &given->error),
                  &given->error);
}

static void free_fixture(struct given *given)
{
    atl_arena_done(&given->arena);
    atl_buf_done(&given->text);
}

static enum atl_code update(struct given *given, const char *const *set, const char *remove,
                            const char *revert, bool running)
{
    struct atl_param params[8] = {0};
    size_t count = 0;
    ProtobufCMessage *message = NULL;
    struct atl_errors errors = {0};
    for (; set != NULL && set[2 * count] != NULL; count++)
        params[count] = (struct atl_param){.name = set[2 * count], .value = set[2 * count + 1]};
    assert_int_equal(
        atl_params_decode(&atl_msg_lxc_v1_Config, params, count, &given->arena, &message, &errors), ATL_OK);
    const struct compute_ct_update request = {.set = count > 0 ? (Atoll__Lxc__V1__Config *)message : NULL,
                                              .remove = remove,
                                              .revert = revert,
                                              .running = running,
                                              .random = random_bytes};
    return compute_ct_doc_update(&given->doc, &request, &given->change, &given->error);
}

static const char *encode_doc(struct given *given)
{
    atl_buf_reset(&given->text);
    compute_ct_doc_write(&given->doc, &given->text);
    return given->text.data;
}

#define SET(...) ((const char *const[]){__VA_ARGS__, NULL})

static void file_that_is_read_is_written_the_same(void **)
{
    struct given given;
    read_text(&given, base);
    const char *digest = atl_arena_strdup(&given.arena, given.doc.digest);
    assert_string_equal(encode_doc(&given), base);
    assert_string_equal(given.doc.digest, digest);
    free_fixture(&given);
}

static void runtime_variables_of_proxmox_ve_are_env(void **)
{
    struct given given;
    read_text(&given, "lxc.environment.runtime: A=1 2\nlxc.environment: B=3\nlxc.environment.runtime: C=\n");
    const char *at = given.doc.now->config->env;
    assert_string_equal(compute_ct_env_next(&at, &given.arena), "A=1 2");
    assert_string_equal(compute_ct_env_next(&at, &given.arena), "C=");
    assert_null(compute_ct_env_next(&at, &given.arena));
    assert_null(strstr(encode_doc(&given), "runtime"));
    assert_non_null(strstr(encode_doc(&given), "lxc.environment: B=3\n"));
    free_fixture(&given);
}

static void a_stopped_container_applies_all_changes(void **)
{
    struct given given;
    read_text(&given, base);
    assert_atl_ok(
        update(&given, SET("memory", "1024", "net1", "name=eth1,bridge=vmbr1"), "cores", NULL, false),
        &given.error);
    const char *text = encode_doc(&given);
    assert_non_null(strstr(text, "memory: 1024\n"));
    assert_non_null(strstr(text, "hwaddr=BC:24:11:04:05:06"));
    assert_null(strstr(text, "cores"));
    assert_null(strstr(text, "pve:pending"));
    free_fixture(&given);
}

static void a_running_container_applies_limits_and_defers_the_rest(void **)
{
    struct given given;
    read_text(&given, base);
    assert_atl_ok(update(&given, SET("memory", "1024", "hostname", "new", "onboot", "1"), "net0", NULL, true),
                  &given.error);
    assert_true(given.change.limits);
    const char *text = encode_doc(&given);
    assert_non_null(strstr(text, "memory: 1024\n"));
    assert_non_null(strstr(text, "onboot: 1\n"));
    assert_non_null(strstr(text, "hostname: ct\n"));
    const char *pending = strstr(text, "[pve:pending]");
    assert_non_null(pending);
    assert_non_null(strstr(pending, "hostname: new\n"));
    assert_non_null(strstr(pending, "delete: net0\n"));
    /* The next start applies the changes, also after the file is read again. */
    char *copy = atl_arena_strdup(&given.arena, text);
    struct given next;
    read_text(&next, copy);
    Atoll__Lxc__V1__GetPendingReply rows = ATOLL__LXC__V1__GET_PENDING_REPLY__INIT;
    compute_ct_doc_rows(&next.doc, &rows);
    size_t marked = 0;
    for (size_t i = 0; i < rows.n_entry; i++)
        marked += rows.entry[i]->pending != NULL || rows.entry[i]->has_delete_;
    assert_int_equal(marked, 2);
    assert_string_equal(compute_ct_doc_desired(&next.doc)->hostname, "new");
    assert_true(compute_ct_doc_apply_pending(&next.doc));
    text = encode_doc(&next);
    assert_non_null(strstr(text, "hostname: new\n"));
    assert_null(strstr(text, "net0"));
    assert_null(strstr(text, "pending"));
    assert_non_null(strstr(text, "lxc.environment: A=1"));
    free_fixture(&next);
    free_fixture(&given);
}

static void a_pending_change_can_be_reverted(void **)
{
    struct given given;
    read_text(&given, base);
    assert_atl_ok(update(&given, SET("hostname", "new"), "net0", NULL, true), &given.error);
    assert_atl_ok(update(&given, NULL, NULL, "hostname,net0", true), &given.error);
    assert_null(strstr(encode_doc(&given), "pending"));
    /* Setting a value also cancels its pending deletion. */
    assert_atl_ok(update(&given, NULL, "net0", NULL, true), &given.error);
    assert_atl_ok(update(&given, SET("net0", "name=eth0,bridge=vmbr9"), NULL, NULL, true), &given.error);
    const char *text = encode_doc(&given);
    assert_null(strstr(text, "delete:"));
    assert_non_null(strstr(text, "net0: name=eth0,bridge=vmbr9,hwaddr=BC:24:11:00:00:01,type=veth\n"));
    free_fixture(&given);
}

static void volume_of_a_removed_mount_point_becomes_unused_and_can_be_freed(void **)
{
    struct given given;
    read_text(&given, base);
    assert_atl_ok(update(&given, NULL, "mp0", NULL, false), &given.error);
    const char *text = encode_doc(&given);
    assert_non_null(strstr(text, "unused0: local:101/vm-101-disk-1.raw\n"));
    assert_null(strstr(text, "mp0"));
    assert_atl_ok(update(&given, NULL, "unused0", NULL, true), &given.error);
    assert_int_equal(given.change.freed_count, 1);
    assert_string_equal(given.change.freed[0], "local:101/vm-101-disk-1.raw");
    assert_null(strstr(encode_doc(&given), "unused0"));
    free_fixture(&given);
}

static void unused_volume_that_is_mounted_again_is_not_unused(void **)
{
    struct given given;
    read_text(&given, base);
    assert_atl_ok(update(&given, NULL, "mp0", NULL, false), &given.error);
    assert_atl_ok(update(&given, SET("mp3", "local:101/vm-101-disk-1.raw,mp=/data"), NULL, NULL, false),
                  &given.error);
    const char *text = encode_doc(&given);
    assert_null(strstr(text, "unused0"));
    assert_non_null(strstr(text, "mp3: local:101/vm-101-disk-1.raw,mp=/data"));
    free_fixture(&given);
}

static void invalid_changes_are_rejected_by_name(void **)
{
    struct given given;
    read_text(&given, base);
    assert_int_equal(update(&given, NULL, "nonsense", NULL, false), ATL_E_INVALID);
    assert_string_equal(given.error.field, "delete");
    assert_int_equal(update(&given, NULL, "rootfs", NULL, false), ATL_E_INVALID);
    assert_int_equal(update(&given, SET("memory", "64"), "memory", NULL, false), ATL_E_INVALID);
    assert_string_equal(given.error.field, "memory");
    assert_int_equal(update(&given, SET("unprivileged", "0"), NULL, NULL, false), ATL_E_INVALID);
    assert_string_equal(given.error.text, "Unable to modify read-only option: 'unprivileged'");
    assert_int_equal(update(&given, SET("unprivileged", "1"), NULL, NULL, false), ATL_OK);
    assert_int_equal(update(&given, SET("unused3", "local:101/x"), NULL, NULL, false), ATL_E_INVALID);
    assert_int_equal(update(&given, NULL, NULL, "nonsense", false), ATL_E_INVALID);
    free_fixture(&given);
}

static void locked_or_changed_file_is_refused(void **)
{
    struct given given;
    read_text(&given, base);
    struct compute_ct_update stale = {.digest = "0000000000000000000000000000000000000000",
                                      .random = random_bytes};
    assert_int_equal(compute_ct_doc_update(&given.doc, &stale, &given.change, &given.error), ATL_E_CONFLICT);
    assert_string_equal(given.error.field, "digest");
    compute_ct_doc_set_lock(&given.doc, "backup");
    assert_int_equal(update(&given, SET("memory", "64"), NULL, NULL, false), ATL_E_STATE);
    assert_string_equal(given.error.text, "CT is locked (backup)");
    free_fixture(&given);
}

static void the_halt_signal_matches_the_init_system(void **)
{
    assert_int_equal(
        compute_ct_halt_signal("Name:\tsystemd\nSigBlk:\t7fe3c0fe28014a03\nSigCgt:\t00000001000004ec\n", 34),
        37);
    assert_int_equal(
        compute_ct_halt_signal("Name:\tinit\nSigBlk:\t0000000000000000\nSigCgt:\t0000000020014a03\n", 34),
        30);
    assert_int_equal(compute_ct_halt_signal("Name:\tinit\nSigBlk:\t0\nSigCgt:\t0000000000000a00\n", 34), 12);
    assert_int_equal(compute_ct_halt_signal("", 34), 30);
    assert_int_equal(compute_ct_signal("SIGRTMIN+3", 34), 37);
    assert_int_equal(compute_ct_signal("USR1", 34), 10);
    assert_int_equal(compute_ct_signal("sigwinch", 34), 28);
    assert_int_equal(compute_ct_signal("SIGPWR", 34), 30);
    assert_int_equal(compute_ct_signal("15", 34), 15);
    assert_int_equal(compute_ct_signal("SIGNONSENSE", 34), 0);
}

static void kernel_texts_are_read(void **)
{
    uint64_t bytes_read = 0;
    uint64_t written_bytes = 0;
    compute_ct_io("8:0 Read 100\n8:0 Write 20\n8:16 Read 1\nTotal 121\n", 1, &bytes_read, &written_bytes);
    assert_int_equal(bytes_read, 101);
    assert_int_equal(written_bytes, 20);
    compute_ct_io("8:0 rbytes=5 wbytes=6 rios=1\n8:16 rbytes=1 wbytes=1\n", 2, &bytes_read, &written_bytes);
    assert_int_equal(bytes_read, 6);
    assert_int_equal(written_bytes, 7);
    assert_int_equal(compute_ct_keyed("anon 12\ninactive_file 34\n", "inactive_file"), 34);
    assert_int_equal(compute_ct_keyed("inactive_file_x 34\n", "inactive_file"), 0);
    assert_true(compute_ct_number("max\n") == UINT64_MAX);
    assert_int_equal(compute_ct_number("42\n"), 42);
    assert_true(compute_ct_pressure("some avg10=1.50 avg60=0\nfull avg10=0.25 avg60=0\n", "full") == 0.25);
    uint32_t load[4] = {0};
    compute_ct_cpu_list_count("0-1,3\n", load, 4);
    assert_true(load[0] == 1 && load[1] == 1 && load[2] == 0 && load[3] == 1);
    compute_ct_cpu_list_count("0-18446744073709551615", load, 4);
    assert_int_equal(load[2], 1);
    struct compute_ct_run run;
    assert_true(compute_ct_run_from_text("init 12 345\nmonitor 11 344\n", &run));
    assert_true(run.init == 12 && run.init_start == 345 && run.monitor == 11 && run.monitor_start == 344);
    assert_false(compute_ct_run_from_text("init 1 345\nmonitor 11 344\n", &run));
    assert_false(compute_ct_run_from_text("init x\n", &run));
}

static void node_texts_are_read(void **)
{
    struct atl_arena arena = {0};
    struct compute_node_cpu cpu;
    compute_node_parse_cpuinfo(
        "processor\t: 0\nmodel name\t: A CPU @ 2\ncpu MHz\t\t: 2100.1\nphysical id\t: 0\ncpu cores\t: 2\n"
        "flags\t\t: fpu vmx sse\n\nprocessor\t: 1\nphysical id\t: 1\ncpu cores\t: 2\n",
        &arena, &cpu);
    assert_true(cpu.cpus == 2 && cpu.sockets == 2 && cpu.cores == 2 && cpu.hvm);
    assert_string_equal(cpu.model, "A CPU @ 2");
    struct compute_node_ticks ticks;
    compute_node_parse_ticks("cpu  10 0 5 100 7 0 1 0 0 0\ncpu0 1\n", &ticks);
    assert_true(ticks.busy == 16 && ticks.wait == 7 && ticks.total == 123);
    assert_int_equal(compute_node_parse_meminfo("MemTotal:  10 kB\nMemFree: 3 kB\n", "MemFree"), 3072);
    const char *memory = "MemTotal:  10 kB\nMemAvailable: 2 kB\n";
    assert_int_equal(compute_node_available_memory(memory, ""), 2048);
    assert_int_equal(compute_node_available_memory(
                         memory, "name type data\nc_min  4  1000\nl2_size  4  9\nsize  4  5000\n"),
                     6048);
    assert_int_equal(compute_node_available_memory(memory, "\nc_min  4  1000\nsize  4  500\n"), 2048);
    assert_int_equal(compute_node_available_memory(memory, "\nc_min  4  1000\nsize  4  50000\n"), 10240);
    assert_true(compute_node_parse_pressure(
                    "some avg10=1.00 avg60=25.50 avg300=3.00 total=1\nfull avg10=0.00 avg60=7.00\n") ==
                0.255);
    assert_true(compute_node_parse_pressure("some avg10=1.00\nfull avg60=7.00 \n") < 0);
    assert_true(compute_node_parse_pressure("some avg10=1.00 avg60=-3.00 \n") < 0 &&
                compute_node_parse_pressure("some avg60=x ") < 0);
    assert_true(compute_node_parse_pressure("") < 0 && compute_node_parse_pressure(NULL) < 0);
    char *loads[3];
    compute_node_parse_loadavg("0.12 1.00 2.5 1/2 3\n", &arena, loads);
    assert_string_equal(loads[2], "2.5");
    compute_node_parse_loadavg("", &arena, loads);
    assert_string_equal(loads[0], "0.00");
    struct atl_resolver resolver;
    atl_resolver_from_text("# c\nsearch example.org other\nnameserver 10.0.0.1\nnameserver fd00::1\n", &arena,
                           &resolver);
    assert_string_equal(resolver.search, "example.org");
    assert_string_equal(resolver.servers[1], "fd00::1");
    assert_null(resolver.servers[2]);
    assert_string_equal(compute_node_parse_zone("/usr/share/zoneinfo/Europe/Vienna", "", &arena),
                        "Europe/Vienna");
    assert_string_equal(compute_node_parse_zone("", "Etc/UTC\n", &arena), "Etc/UTC");
    assert_string_equal(compute_node_parse_zone("", "", &arena), "UTC");
    assert_string_equal(compute_ct_option("a: 1\nmac_prefix: 02:11:22\n", "mac_prefix", &arena), "02:11:22");
    atl_arena_done(&arena);
}

/* An older version neither applies nor loses a pending change from a newer version. */
static void unknown_pending_lines_are_kept(void **)
{
    struct given given;
    read_text(&given, "hostname: a\nmemory: 64\n\n[pve:pending]\nx-waits: 1\n");
    assert_int_equal(update(&given, (const char *const[]){"memory", "72", NULL}, NULL, NULL, true), ATL_OK);
    assert_non_null(strstr(encode_doc(&given), "memory: 72\n"));
    assert_non_null(strstr(encode_doc(&given), "[pve:pending]\nx-waits: 1\n"));
    free_fixture(&given);
}

static void unchanged_values_do_not_become_pending(void **)
{
    static const char *const same[][3] = {
        {"hostname", "ct"},
        {"ostype", "debian"},
        {"unprivileged", "1"},
        {"arch", "amd64"},
        {"tty", "2"},
        {"features", "nesting=0"},
        {"rootfs", "local:101/vm-101-disk-0.raw,size=8G"},
        {"mp0", "mp=/srv,volume=local:101/vm-101-disk-1.raw,ro=0"},
        {"net0", "bridge=vmbr0,name=eth0,link_down=0"},
        {"net0", "name=eth0,bridge=vmbr0,hwaddr=bc:24:11:00:00:01,type=veth"}};
    static const char *const other[][3] = {{"hostname", "cu"},
                                           {"tty", "3"},
                                           {"features", "nesting=1"},
                                           {"net0", "name=eth0,bridge=vmbr1"},
                                           {"net0", "name=eth0,bridge=vmbr0,firewall=0"},
                                           {"net0", "name=eth0"}};
    struct given given;
    for (size_t i = 0; i < ATL_COUNT(same); i++) {
        read_text(&given, base);
        assert_atl_ok(update(&given, same[i], NULL, NULL, true), &given.error);
        assert_null(strstr(encode_doc(&given), "pending"));
        free_fixture(&given);
    }
    for (size_t i = 0; i < ATL_COUNT(other); i++) {
        read_text(&given, base);
        assert_atl_ok(update(&given, other[i], NULL, NULL, true), &given.error);
        assert_non_null(strstr(encode_doc(&given), "pending"));
        for (size_t k = 0; k < ATL_COUNT(same); k++) /* the old value reverts the change */
            assert_atl_ok(update(&given, same[k], NULL, NULL, true), &given.error);
        assert_null(strstr(encode_doc(&given), "pending"));
        free_fixture(&given);
    }
}

static void unused_volume_that_is_needed_or_protected_is_not_freed(void **)
{
    static const char *const mount[] = {"mp1", "local:101/a.raw,mp=/a", NULL};
    static const char *const same[] = {"unused0", "local:101/a.raw", NULL};
    static const char *const other[] = {"unused0", "local:102/a.raw", NULL};
    struct given given;
    for (int running = 0; running < 2; running++) {
        read_text(&given, "unused0: local:101/a.raw\n");
        assert_atl_ok(update(&given, mount, "unused0", NULL, running), &given.error);
        assert_int_equal(given.change.freed_count, 0);
        free_fixture(&given);
    }
    read_text(&given, "protection: 1\nunused0: local:101/a.raw\n");
    assert_atl_ok(update(&given, same, NULL, NULL, false), &given.error);
    assert_int_equal(update(&given, other, NULL, NULL, false), ATL_E_INVALID);
    assert_int_equal(update(&given, NULL, "unused0", NULL, false), ATL_E_STATE);
    free_fixture(&given);
}

static void own_id_map_decides_who_owns_the_volumes(void **)
{
    const struct compute_ct_host_info host_info = {.map_first = 100000, .map_count = 65536};
    const struct atl_line *raw = NULL;
    struct given given;
    read_text(&given, "arch: amd64\nlxc.idmap: g 0 300000 2000\nlxc.idmap: u 0 200000 1000\n");
    size_t count = compute_ct_doc_raw(&given.doc, &raw);
    Atoll__Lxc__V1__Config *config = given.doc.now->config;
    for (int unprivileged = 0; unprivileged < 2; unprivileged++) {
        config->has_unprivileged = config->unprivileged = unprivileged;
        const Atoll__Lxc__V1__IdMap *map = compute_ct_map_build(config, raw, count, &host_info, &given.arena);
        assert_true(map != NULL && map->first == 200000 && map->count == 1000);
        map = compute_ct_map_build(config, NULL, 0, &host_info, &given.arena);
        assert_int_equal(map != NULL ? map->first : 0, unprivileged ? 100000 : 0);
    }
    free_fixture(&given);
}

static void volume_of_a_withdrawn_mount_point_becomes_unused(void **)
{
    struct given given;
    for (int revert = 0; revert < 2; revert++) {
        read_text(&given, base);
        assert_atl_ok(update(&given, SET("mp1", "local:101/a.raw,mp=/a"), NULL, NULL, true), &given.error);
        assert_atl_ok(update(&given, SET("cores", "2"), NULL, NULL, true), &given.error);
        assert_null(strstr(encode_doc(&given), "unused"));
        assert_atl_ok(update(&given, NULL, revert ? NULL : "mp1", revert ? "mp1" : NULL, true), &given.error);
        assert_non_null(strstr(encode_doc(&given), "unused0: local:101/a.raw\n"));
        free_fixture(&given);
    }
}

static void settings_without_effect_are_named(void **)
{
    static const char *const cases[][2] = {
        {base, NULL},
        {"net1: name=e,firewall=1\n", NULL},
        {"net0: name=e,ip=dhcp,gw=10.0.0.1\n", "net0: gw has"},
        {"net0: name=e,gw6=fd00::1\n", "net0: gw6 has"},
        {"net0: name=e,ip=10.0.0.2/8\nostype: gentoo\n", "net0: the address has"},
        {"net0: name=e,ip=10.0.0.2/8,host-managed=1\nostype: gentoo\n", NULL},
        {"net0: name=e,ip=10.0.0.2/8,gw=10.0.0.1\nnameserver: 10.0.0.1\nostype: debian\n", NULL},
        {"nameserver: 10.0.0.1\nostype: unmanaged\n", "nameserver has"},
        {"searchdomain: a.test\nostype: unmanaged\n", "searchdomain has"},
        {"rootfs: local:101/a.raw,acl=0\n", "rootfs: acl=0 has"},
        {"mp2: local:101/a.raw,mp=/a,acl=0\n", "mp2: acl=0 has"},
        {"cmode: shell\n", NULL}};
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        struct given given;
        read_text(&given, cases[i][0]);
        char **texts = compute_ct_without_effect(given.doc.now->config, &given.arena);
        if (cases[i][1] != NULL)
            assert_true(texts[0] != NULL && strstr(texts[0], cases[i][1]) != NULL);
        assert_null(texts[cases[i][1] != NULL ? 1 : 0]);
        free_fixture(&given);
    }
}

static void a_restore_is_live_only_if_no_open_can_miss_its_file(void **)
{
    static const struct {
        const char *text, *kernel;
        bool is_live;
    } cases[] = {
        {"rootfs: local:8\nfeatures: keyctl=1\nmp0: /srv,mp=/srv,ro=1\n", "6.1.0-9-amd64", true},
        {"rootfs: local:8\nfeatures: nesting=1\n", "6.4.16", false},
        {"rootfs: local:8\nfeatures: mount=overlay\n", "5.15.0", false},
        {"rootfs: local:8\nfeatures: nesting=1\n", "6.12.9+bpo", true},
        {"rootfs: local:8\nfeatures: nesting=1\n", "7.0", true},
        {"rootfs: local:8,quota=1\n", "7.0", false},
        {"rootfs: local:8\nmp0: local:1,mp=/srv,ro=1\n", "7.0", false},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        struct given given;
        read_text(&given, cases[i].text);
        assert_int_equal(compute_ct_live_restore_obstacle(given.doc.now->config, cases[i].kernel) == NULL,
                         cases[i].is_live);
        free_fixture(&given);
    }
}

static void no_mount_point_hides_another(void **)
{
    struct given given;
    read_text(&given, "mp0: /a,mp=/srv/db/log\nmp1: /b,mp=/srvx\nmp2: /c,mp=//srv/\nmp3: /d,mp=/srv/db\n"
                      "[pve:pending]\nmp4: /e,mp=/opt/app\nmp5: /f,mp=/opt\nmp6: /g,mp=/srvx/y/z\n");
    for (const Atoll__Lxc__V1__MpSlot *const *slot =
             compute_ct_order_mounts(given.doc.now->config, &given.arena);
         *slot != NULL; slot++)
        atl_buf_printf(&given.text, "%" PRIu32, (*slot)->index);
    for (const struct compute_ct_plug *plug = compute_ct_plan_hotplug(&given.doc); plug->name != NULL; plug++)
        atl_buf_printf(&given.text, " %s", plug->name);
    assert_string_equal(given.text.data, "2301 mp5 mp4 mp6");
    free_fixture(&given);
    read_text(&given, "mp0: /a,mp=/srv/db\n[pve:pending]\nmp1: /b,mp=/srv\n");
    assert_null(compute_ct_plan_hotplug(&given.doc)->name);
    free_fixture(&given);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(file_that_is_read_is_written_the_same),
        cmocka_unit_test(runtime_variables_of_proxmox_ve_are_env),
        cmocka_unit_test(a_stopped_container_applies_all_changes),
        cmocka_unit_test(a_running_container_applies_limits_and_defers_the_rest),
        cmocka_unit_test(a_pending_change_can_be_reverted),
        cmocka_unit_test(volume_of_a_removed_mount_point_becomes_unused_and_can_be_freed),
        cmocka_unit_test(unused_volume_that_is_mounted_again_is_not_unused),
        cmocka_unit_test(unknown_pending_lines_are_kept),
        cmocka_unit_test(invalid_changes_are_rejected_by_name),
        cmocka_unit_test(locked_or_changed_file_is_refused),
        cmocka_unit_test(the_halt_signal_matches_the_init_system),
        cmocka_unit_test(kernel_texts_are_read),
        cmocka_unit_test(unchanged_values_do_not_become_pending),
        cmocka_unit_test(unused_volume_that_is_needed_or_protected_is_not_freed),
        cmocka_unit_test(own_id_map_decides_who_owns_the_volumes),
        cmocka_unit_test(volume_of_a_withdrawn_mount_point_becomes_unused),
        cmocka_unit_test(settings_without_effect_are_named),
        cmocka_unit_test(a_restore_is_live_only_if_no_open_can_miss_its_file),
        cmocka_unit_test(node_texts_are_read),
        cmocka_unit_test(no_mount_point_hides_another),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
