/* The guest's own files: recorded text for each kind of system; a second run changes nothing. */
#include "atl_test.h"

#include "atoll/lxc/v1/helper.msg.h"
#include "atoll/lxc/v1/lxc.atl.h"
#include "core/ct/doc.h"
#include "core/ct/helper_spec.h"
#include "core/ct/setup.h"

static const char *old_text(const char *path)
{
    if (strcmp(path, "/etc/hosts") == 0)
        return "127.0.0.1\tlocalhost\n10.9.9.9 other\n";
    if (strcmp(path, "/etc/network/interfaces") == 0)
        return "# by hand\nauto lo\niface lo inet loopback\n\nauto eth0\niface eth0 inet dhcp\n\tmetric 5\n\n"
               "auto wg0\niface wg0 inet static\n\taddress 10.8.0.1/24\n";
    if (strcmp(path, "/etc/shadow") == 0)
        return "bin:*:1:0:99999:7:::\nroot:*:19000:0:99999:7:::\n";
    if (strcmp(path, "/etc/passwd") == 0)
        return "root::0:0:root:/root:/bin/sh\n";
    if (strcmp(path, "/root/.ssh/authorized_keys") == 0)
        return "ssh-ed25519 OLD there";
    if (strcmp(path, "/etc/machine-id") == 0)
        return "0123456789abcdef0123456789abcdef\n";
    return NULL;
}

static const char *installed = ""; /* the guest's network service */

static bool is_installed(const char *path)
{
    return strcmp(path, installed) == 0;
}

static void record(const char *name, const char *config_text, bool first)
{
    struct atl_arena arena = {0};
    struct atl_buf out = {0};
    struct compute_ct_doc doc;
    struct atl_error error = {0};
    char path[256];
    char hash[] = "$6$salt$hash";
    char keys[] = "ssh-ed25519 AAAA me\r\n";
    assert_atl_ok(compute_ct_doc_read(config_text, strlen(config_text), &arena, &doc, &error), &error);
    Atoll__Lxc__V1__Setup *setup =
        compute_ct_setup_build(doc.now->config, 101, "search host.example\nnameserver 192.0.2.53\n", &arena);
    pb_lxc_setup_copy_network(setup, &arena, compute_ct_setup_network(setup->ostype, is_installed));
    if (first) {
        setup->has_first = setup->first = true;
        setup->password_hash = hash;
        setup->ssh_keys = keys;
        setup->password_day = 20000;
    }
    struct compute_ct_file files[COMPUTE_CT_FILES_MAX];
    size_t count = compute_ct_setup_files(setup, &arena, files);
    for (size_t i = 0; i < count; i++) {
        const char *text = compute_ct_setup_text(setup, files[i].path, old_text(files[i].path), &arena);
        atl_buf_printf(&out, "=== %s %o%s\n%s", files[i].path, files[i].mode,
                       files[i].only_existing ? " (if it is there)" : "",
                       text != NULL ? text : "(unchanged)\n");
        if (text != NULL && strcmp(files[i].path, "/root/.ssh/authorized_keys") != 0)
            assert_null(compute_ct_setup_text(setup, files[i].path, text, &arena)); /* a fixed point */
    }
    (void)snprintf(path, sizeof path, "tests/scenario/lxc-setup/%s.txt", name);
    atl_test_golden(path, out.data != NULL ? out.data : "");
    atl_buf_done(&out);
    atl_arena_done(&arena);
}

#define NETS                                                                                                 \
    "net0: name=eth0,bridge=vmbr0,ip=10.0.0.5/24,gw=10.0.0.1,ip6=fd00::5/64,gw6=fd00::1\n"                   \
    "net1: name=eth1,bridge=vmbr0,ip=dhcp,ip6=auto\n"                                                        \
    "net2: name=eth2,bridge=vmbr0,ip=192.0.2.5/32,gw=192.0.2.1\n"
#define ROOT "rootfs: local:101/vm-101-disk-0.raw\n"

static void files_of_each_kind_of_system_are_as_recorded(void **)
{
    record("debian", "hostname: web1.example.org\nostype: debian\n" NETS ROOT, false);
    record("debian-first",
           "hostname: web1\nostype: debian\nnameserver: 10.0.0.2\nsearchdomain: example.org\n" ROOT, true);
    record("alpine", "hostname: web1\nostype: alpine\nnet0: name=eth0,bridge=vmbr0,ip=dhcp\n" ROOT, false);
    record("archlinux", "hostname: web1\nostype: archlinux\n" NETS ROOT, false);
    record("centos", "hostname: web1\nostype: centos\n" NETS ROOT, false);
    record("gentoo", "hostname: web1\nostype: gentoo\n" NETS ROOT, false);
    record("unmanaged", "hostname: web1\nostype: unmanaged\n" NETS ROOT, false);
    record("unmanaged-first", "hostname: web1\nostype: unmanaged\n" NETS ROOT, true);
    record("no-hostname", "ostype: debian\n" ROOT, false);
}

static void new_containers_of_each_distribution_are_as_recorded(void **)
{
    static const struct {
        const char *name;
        const char *os_release;
        const char *installed;
    } cases[] = {
        {"new-debian", "ID=debian\n", "/sbin/ifup"},
        {"new-ubuntu", "ID=ubuntu\nID_LIKE=debian\n", "/lib/systemd/systemd-networkd"},
        {"new-alpine", "ID=alpine\n", "/sbin/ifup"},
        {"new-fedora", "ID=fedora\n", "/lib/systemd/systemd-networkd"},
        {"new-rocky", "ID=\"rocky\"\n", "/usr/sbin/NetworkManager"},
        {"new-arch", "ID=arch\n", "/lib/systemd/systemd-networkd"},
        {"new-opensuse", "ID=\"opensuse-leap\"\n", "/usr/sbin/wicked"},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        ATL_FREE_AT_EXIT char *config =
            atl_format("hostname: web1\nostype: %s\n" NETS ROOT,
                       compute_ct_setup_ostype(cases[i].os_release, "", is_installed));
        installed = cases[i].installed;
        record(cases[i].name, config, true);
    }
    installed = "";
}

static void a_system_is_known_by_its_id_its_relatives_or_its_release_file(void **)
{
    static const struct {
        const char *os_release;
        const char *lsb_release;
        const char *file;
        const char *ostype;
    } cases[] = {
        {"ID=kali\n", "", "", "debian"},
        {"ID=\"ol\"\nID_LIKE=\"fedora\"\n", "", "", "centos"},
        {"ID=\"openEuler\"\n", "", "", "centos"},
        {"ID_LIKE=debian\nID=ubuntu\r\n", "", "/etc/debian_version", "ubuntu"},
        {"ID=linuxmint\nID_LIKE='other ubuntu debian'\n", "", "", "ubuntu"},
        {"ID=sled\nID_LIKE=suse", "", "", "opensuse"},
        {"VERSION_ID=debian\nID=debianish\n", "", "", "none"},
        {"", "DISTRIB_ID=Ubuntu\n", "/etc/debian_version", "ubuntu"},
        {"ID=other\n", "", "/etc/debian_version", "debian"},
        {"", "", "/etc/redhat-release", "centos"},
        {"", "", "/etc/alpine-release", "alpine"},
        {"ID=atoll-busybox\n", "", "", "unmanaged"},
        {"", "", "", "none"},
    };
    for (size_t i = 0; i < ATL_COUNT(cases); i++) {
        installed = cases[i].file;
        assert_string_equal(compute_ct_setup_ostype(cases[i].os_release, cases[i].lsb_release, is_installed)
                                ?: "none",
                            cases[i].ostype);
    }
    installed = "";
}

static bool is_clone_setup_empty(const char *config_text)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct compute_ct_doc doc;
    struct atl_error error = {0};
    assert_atl_ok(compute_ct_doc_read(config_text, strlen(config_text), &arena, &doc, &error), &error);
    Atoll__Lxc__V1__Setup *setup = compute_ct_setup_build(doc.now->config, 101, "", &arena);
    pb_lxc_setup_set_first(setup, true);
    return compute_ct_setup_is_empty(setup, &arena);
}

static void only_an_unmanaged_clone_without_a_time_zone_needs_no_setup(void **)
{
    assert_true(is_clone_setup_empty("hostname: web1\nostype: unmanaged\n" NETS ROOT));
    assert_false(is_clone_setup_empty("ostype: unmanaged\ntimezone: Asia/Seoul\n" ROOT));
    assert_false(is_clone_setup_empty("ostype: debian\n" ROOT));
}

static void a_clone_gets_a_new_machine_id_without_a_first_boot(void **)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    auto setup = pb_lxc_setup();
    pb_lxc_setup_set_is_clone(&setup, true);
    assert_string_equal(compute_ct_setup_text(&setup, "/etc/machine-id", "0123\n", &arena), "");
    assert_null(compute_ct_setup_text(&setup, "/etc/machine-id", "uninitialized\n", &arena));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(files_of_each_kind_of_system_are_as_recorded),
        cmocka_unit_test(new_containers_of_each_distribution_are_as_recorded),
        cmocka_unit_test(a_system_is_known_by_its_id_its_relatives_or_its_release_file),
        cmocka_unit_test(only_an_unmanaged_clone_without_a_time_zone_needs_no_setup),
        cmocka_unit_test(a_clone_gets_a_new_machine_id_without_a_first_boot),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
