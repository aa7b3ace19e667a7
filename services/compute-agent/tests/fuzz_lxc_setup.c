/* Generates the files of a hostile guest from any old content without crashing. */
#include <string.h>

#include "core/ct/setup.h"

static bool has_no_file(const char *)
{
    return false;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static char ostypes[][12] = {"debian", "alpine", "archlinux", "centos", "unmanaged", "opensuse"};
    static char name[] = "ct1";
    static char eth[] = "eth0";
    static char address[] = "10.0.0.5/24";
    static char gateway[] = "10.0.1.1";
    static char hash[] = "$6$x";
    static char keys[] = "ssh-ed25519 A";
    struct atl_arena arena = {0};
    Atoll__Lxc__V1__Setup setup = ATOLL__LXC__V1__SETUP__INIT;
    Atoll__Lxc__V1__SetupNet net = ATOLL__LXC__V1__SETUP_NET__INIT;
    Atoll__Lxc__V1__SetupNet *nets[] = {&net};
    if (size < 1 || size > 65536)
        return 0;
    char *old = atl_arena_strndup(&arena, (const char *)data + 1, strnlen((const char *)data + 1, size - 1));
    net.name = eth;
    net.ip = address;
    net.gw = gateway;
    setup.ostype = ostypes[data[0] % ATL_COUNT(ostypes)];
    setup.hostname = name;
    setup.net = nets;
    setup.n_net = 1;
    setup.has_first = setup.first = true;
    setup.password_hash = hash;
    setup.ssh_keys = keys;
    struct compute_ct_file files[COMPUTE_CT_FILES_MAX];
    size_t count = compute_ct_setup_files(&setup, &arena, files);
    for (size_t i = 0; i < count; i++) {
        if (files[i].is_in_home)
            (void)compute_ct_setup_move_home(&files[i], old, &arena);
        (void)compute_ct_setup_text(&setup, files[i].path, old, &arena);
    }
    (void)compute_ct_setup_ostype(old, old, has_no_file);
    atl_arena_done(&arena);
    return 0;
}
